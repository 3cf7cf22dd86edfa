//! Signs upload callbacks, and sends each to one receiver.
//!
//! # Invariants
//! A callback reaches only the addresses in `outbound-allow`, and follows no redirect. It has a connection of its own
//! and waits in no queue, so a hanging receiver delays only its uploader. The limit of S3 connections bounds the
//! callbacks in flight.

use std::sync::OnceLock;

use bytes::Bytes;
use cairn_catalog::format::IAM_FORMAT;
use cairn_http_client::{Endpoint, HttpClient, Origin, RequestBody, Reuse, Timeouts, Trust};
use cairn_model::kms::CallbackKey;
use cairn_model::{Chain, Model, unfinished_upgrade};
use cairn_s3::oss::callback::{Callback, CallbackMessage};
use cairn_s3::{S3Error, S3ErrorCode};
use http::{Request, StatusCode, Uri};
use serde::de::IgnoredAny;

use crate::limits::{ANSWER_BYTES_UNCOUNTED, CALLBACK_ANSWER_BYTES_MAX, CALLBACK_WAIT_MAX};
use crate::request::{AnswerRoom, catalog_failed};

/// The reason why a callback has failed. The uploader sees its text.
pub(crate) type Failure = Box<dyn std::error::Error + Send + Sync>;

pub(crate) struct Callbacks {
    model: Model,
    key: CallbackKey,
    /// The system's authorities. Reading them takes longer than a callback.
    trust: OnceLock<Trust>,
}

impl Callbacks {
    pub(crate) fn new(model: Model) -> Self {
        Self { key: CallbackKey::new(&model), trust: OnceLock::new(), model }
    }

    /// Makes sure that a callback can be signed. An upload calls this before it stores anything.
    pub(crate) async fn prepare(&self) -> Result<(), S3Error> {
        if self.key.is_loaded() { Ok(()) } else { self.public_key().await.map(drop) }
    }

    /// Returns the public key as PEM.
    pub(crate) async fn public_key(&self) -> Result<String, S3Error> {
        if !self.key.is_loaded() {
            // The key is an identity document of a kind that format 1 lacks.
            let advice = unfinished_upgrade(&self.model, IAM_FORMAT).await;
            if let Some(advice) = advice.map_err(|error| catalog_failed(&error))? {
                let message = format!("Callbacks work once the upgrade to this release is finished. {advice}");
                return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
            }
        }
        self.key.public_pem().await.map_err(|error| {
            tracing::warn!(error = %Chain(&error), "callbacks cannot be signed");
            S3Error::with_message(S3ErrorCode::ServiceUnavailable, error.to_string())
        })
    }

    /// Returns the receiver's JSON. A large answer is counted in `room` as it arrives.
    pub(crate) async fn send(
        &self,
        callback: &Callback,
        url: &Uri,
        message: &CallbackMessage<'_>,
        room: &mut AnswerRoom,
    ) -> Result<Bytes, Failure> {
        let signature = self.key.sign(&message.text_to_sign(url)).await?;
        let (client, request) = (self.client(url)?, callback.request(url, message, &signature)?);
        let in_time = client.clock().within(CALLBACK_WAIT_MAX, post(&client, request, room)).await;
        in_time.map_err(|_| format!("the receiver has not answered within {CALLBACK_WAIT_MAX:?}"))?
    }

    fn client(&self, url: &Uri) -> Result<HttpClient, Failure> {
        let (origin, system) = (Origin::of(url)?, Trust::SystemAnd(Vec::new()));
        if origin.is_https() && self.trust.get().is_none() {
            let config = system.client_config()?;
            self.trust.get_or_init(|| Trust::Prepared(config));
        }
        let allowed = self.model.settings().outbound_allow.clone();
        let endpoint = Endpoint::new(origin, self.trust.get().unwrap_or(&system))?.only_within(allowed);
        let wait = CALLBACK_WAIT_MAX;
        let timeouts = Timeouts { connect: wait, tcp_handshake: Some(wait / 2), stall: wait };
        Ok(HttpClient::new(self.model.context(), endpoint, timeouts, Reuse::Never))
    }
}

async fn post(client: &HttpClient, request: Request<Bytes>, room: &mut AnswerRoom) -> Result<Bytes, Failure> {
    let mut answer = client.send(request.map(RequestBody::Whole)).await?;
    if answer.status() != StatusCode::OK {
        return Err(format!("the receiver has answered with the status {}", answer.status().as_u16()).into());
    }
    let mut json = Vec::new();
    while let Some(piece) = answer.body_mut().next_piece().await? {
        let bytes = json.len() + piece.len();
        if bytes > CALLBACK_ANSWER_BYTES_MAX {
            return Err(format!("the receiver's answer has more than {CALLBACK_ANSWER_BYTES_MAX} bytes").into());
        }
        if bytes > ANSWER_BYTES_UNCOUNTED && !room.try_grow_to(bytes as u64) {
            return Err("the memory for large answers is used up".into());
        }
        json.extend_from_slice(&piece);
    }
    serde_json::from_slice::<IgnoredAny>(&json).map_err(|_| "the receiver's answer is not JSON")?;
    Ok(json.into())
}
