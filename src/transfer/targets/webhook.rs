//! Posts each message to a URL.

use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_http_client::{
    AnswerBody, Endpoint, HttpClient, HttpError, Origin, OutboundAllow, RequestBody, Reuse, Timeouts, Trust,
};
use cairn_runtime::Context;
use hmac::{Hmac, KeyInit, Mac};
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri};
use sha2::Sha256;

use crate::limits::{ACKNOWLEDGEMENT_WAIT_MAX, ANSWER_BODY_WAIT_MAX, ANSWER_BYTES_MAX};
use crate::{Fault, Message, PublishError, Publisher, Settings, no_acknowledgement};

const TIMEOUTS: Timeouts =
    Timeouts { connect: ACKNOWLEDGEMENT_WAIT_MAX, tcp_handshake: None, stall: ACKNOWLEDGEMENT_WAIT_MAX };

pub(crate) struct Webhook {
    client: HttpClient,
    path: Uri,
    headers: HeaderMap,
    signer: Option<Hmac<Sha256>>,
    /// Whether the last request was answered. Only then can the client have an idle connection.
    has_answered: AtomicBool,
}

impl Webhook {
    pub(crate) fn new(context: &Context, settings: &Settings, allowed: Option<OutboundAllow>) -> Result<Self, String> {
        let parse = |text: String| text.parse::<Uri>().map_err(|error| format!("the URL is not valid: {error}"));
        let mark = if settings.query.0.is_empty() { "" } else { "?" };
        let path = parse(format!("/{}{mark}{}", settings.path, settings.query.0))?;
        let origin = Origin::of(&parse(settings.endpoint())?).map_err(|error| error.to_string())?;
        let trust = settings.tls_config()?.map_or_else(|| Trust::SystemAnd(Vec::new()), Trust::Prepared);
        let mut endpoint = Endpoint::new(origin, &trust).map_err(|error| error.to_string())?;
        if let Some(allowed) = allowed {
            endpoint = endpoint.only_within(allowed);
        }
        let key = Some(settings.signing_key.0.as_bytes()).filter(|key| !key.is_empty());
        Ok(Self {
            client: HttpClient::new(context, endpoint, TIMEOUTS, Reuse::UntilShutdown),
            path,
            headers: headers(settings)?,
            signer: key.map(|key| Hmac::new_from_slice(key).expect("HMAC takes keys of any length")),
            has_answered: AtomicBool::new(false),
        })
    }

    async fn post(&self, body: &Bytes) -> Result<StatusCode, PublishError> {
        let clock = self.client.clock();
        let mut answer = match clock.within(ACKNOWLEDGEMENT_WAIT_MAX, self.send(body)).await {
            Err(_) | Ok(Err(HttpError::Stalled(_))) => return Err(PublishError::new(0, &no_acknowledgement())),
            Ok(Err(error)) => {
                let fault = if matches!(error, HttpError::Broken(_)) { Fault::Error } else { Fault::Outage };
                let reason = format!("the request to the webhook failed: {error}");
                return Err(PublishError { fault, ..PublishError::new(0, &reason) });
            }
            Ok(Ok(answer)) => answer,
        };
        if answer.body().announced_bytes() != Some(0) {
            let _ = clock.within(ANSWER_BODY_WAIT_MAX, answer.body_mut().read_to_end(ANSWER_BYTES_MAX)).await;
        }
        Ok(answer.status())
    }

    async fn send(&self, body: &Bytes) -> Result<Response<AnswerBody>, HttpError> {
        let may_be_stale = self.has_answered.load(Ordering::Relaxed);
        let mut answer = self.client.send(self.request(body)).await;
        if may_be_stale && matches!(answer, Err(HttpError::Broken(_))) {
            answer = self.client.send(self.request(body)).await;
        }
        self.has_answered.store(answer.is_ok(), Ordering::Relaxed);
        answer
    }

    fn request(&self, body: &Bytes) -> Request<RequestBody> {
        let mut request = Request::new(RequestBody::Whole(body.clone()));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.path.clone();
        *request.headers_mut() = self.headers.clone();
        if let Some(signer) = self.signer.clone() {
            let signature = format!("sha256={}", hex::encode(signer.chain_update(body).finalize().into_bytes()));
            request.headers_mut().insert("x-cairn-signature", signature.try_into().expect("digits fit in a header"));
        }
        request
    }
}

fn headers(settings: &Settings) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(USER_AGENT, HeaderValue::from_static("cairn"));
    let login = match (settings.user.as_str(), settings.secret.0.as_str()) {
        ("", "") => return Ok(headers),
        // A token such as `Splunk 1234` names its own scheme, as in MinIO.
        ("", token) if token.contains(' ') => token.to_owned(),
        ("", token) => format!("Bearer {token}"),
        (user, password) => format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))),
    };
    let mut login = HeaderValue::from_bytes(login.as_bytes()).map_err(|_| "the token has a control character")?;
    login.set_sensitive(true);
    headers.insert(AUTHORIZATION, login);
    Ok(headers)
}

#[async_trait]
impl Publisher for Webhook {
    async fn publish(&self, messages: &[Message]) -> Result<(), PublishError> {
        for (taken, message) in messages.iter().enumerate() {
            let status = self.post(&message.body).await.map_err(|error| PublishError { taken, ..error })?;
            if !status.is_success() {
                let advice = if status.is_redirection() { "; Cairn follows no redirect" } else { "" };
                let error = PublishError::new(taken, &format!("the webhook answered {status}{advice}"));
                return Err(PublishError { fault: fault_of(status), ..error });
            }
        }
        Ok(())
    }
}

/// A wrong token, a missing route, overload and the complaints of a proxy concern all events.
fn fault_of(status: StatusCode) -> Fault {
    match status.as_u16() {
        401 | 403 | 404 | 405 | 407 | 408 | 421 | 425 | 429 => Fault::Outage,
        400..500 => Fault::Refusal,
        500..600 => Fault::Error,
        _ => Fault::Outage,
    }
}

#[cfg(test)]
mod tests {
    use super::{Fault, StatusCode, fault_of};

    #[test]
    fn only_a_complaint_about_the_event_is_a_refusal() {
        let fault = |status| fault_of(StatusCode::from_u16(status).unwrap());
        assert_eq!([400, 409, 413, 415, 422].map(fault), [Fault::Refusal; 5]);
        assert_eq!([307, 401, 403, 404, 405, 407, 408, 421, 425, 429].map(fault), [Fault::Outage; 10]);
        assert_eq!([500, 503].map(fault), [Fault::Error; 2]);
    }
}
