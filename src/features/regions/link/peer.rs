//! The calls to one other cluster.
//!
//! A call consists of a *head* (a message of limited size) and a *body* (a stream of any length). So does its answer.
//! Head and body are both sent in the HTTP body.

use std::sync::Arc;

use bytes::Bytes;
use cairn_http_client::limits::BUFFER_BYTES_MAX;
use cairn_http_client::{AnswerBody, ConnectError, Endpoint, HttpClient, HttpError, RequestBody, Reuse, Timeouts};
use cairn_model::other_regions::{PATH_PREFIX, VERSIONS};
use cairn_replication::limits::{LINK_HEAD_BYTES_MAX, LINK_STALL_MAX};
use cairn_replication::link::{LinkBody, LinkError};
use cairn_replication::regions::Contact;
use cairn_runtime::Context;
use cairn_tls::HandshakeError;
use cairn_types::{Address, ClusterId};
use futures::{StreamExt, TryStreamExt, stream};
use http::header::AUTHORIZATION;
use http::{HeaderMap, Request, StatusCode};

use super::contact::CheckedContact;
use super::secrets::LinkSecret;
use super::wire::{self, FROM, HEAD_BYTES, INVITATION, TO, Versions};
use crate::limits::{LINK_CONNECT_MAX, LINK_MESSAGE_CHARS_MAX};

/// The cluster that makes the calls, and the secrets that authenticate it.
pub(super) struct CallingCluster<'a> {
    pub(super) cluster: ClusterId,
    pub(super) key: &'a LinkSecret,
    pub(super) invitation: Option<&'a LinkSecret>,
}

pub(super) struct LinkPeer {
    client: HttpClient,
    /// The headers that are the same in all calls.
    headers: HeaderMap,
}

impl LinkPeer {
    /// # Errors
    /// Says why `contact` cannot be used.
    pub(super) fn new(
        context: Context,
        caller: &CallingCluster<'_>,
        cluster: ClusterId,
        contact: &Contact,
    ) -> Result<Arc<Self>, String> {
        let mut headers = HeaderMap::new();
        headers.insert(VERSIONS, wire::value_of(Versions::OWN));
        headers.insert(FROM, wire::value_of(caller.cluster));
        headers.insert(TO, wire::value_of(cluster));
        headers.insert(AUTHORIZATION, caller.key.header_value("Bearer "));
        headers.extend(caller.invitation.map(|secret| (INVITATION, secret.header_value(""))));
        let CheckedContact { addresses, connector } = CheckedContact::of(contact, cluster)?;
        let timeouts = Timeouts { connect: LINK_CONNECT_MAX, tcp_handshake: None, stall: LINK_STALL_MAX };
        let client =
            HttpClient::new(&context, Endpoint::of_region(addresses, connector), timeouts, Reuse::UntilShutdown);
        Ok(Arc::new(Self { client, headers }))
    }

    /// As [`cairn_replication::link::Link::call`].
    pub(super) async fn call(
        &self,
        service: &str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<(Bytes, LinkBody), LinkError> {
        if head.len() > LINK_HEAD_BYTES_MAX {
            return Err(LinkError::Local(format!("the header of a call to the service {service} is too large")));
        }
        let mut request = Request::post(format!("{PATH_PREFIX}{service}"))
            .body(())
            .expect("the name of a service is valid in a path");
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().insert(HEAD_BYTES, wire::value_of(head.len()));
        let sent = self.client.send(request.map(|()| request_body(head, body))).await;
        let (parts, mut answer) = sent.map_err(link_error)?.into_parts();
        if parts.status != StatusCode::OK || wire::versions_of(&parts.headers).is_none() {
            // Close this connection instead of reusing it. A new connection might reach another endpoint, or another
            // gateway behind a load balancer.
            answer.close_afterwards();
            let message = read_message(&mut answer).await;
            return Err(refusal(&parts, answer.address(), service, message));
        }
        let no_head = || LinkError::Service("the region's answer has no valid header".to_owned());
        wire::split_head(link_body(answer), wire::head_bytes_of(&parts.headers).ok_or_else(no_head)?).await
    }
}

/// Returns the HTTP body of a call. A large head is streamed too, so that its progress is noticed on a slow network.
fn request_body(head: Bytes, body: LinkBody) -> RequestBody {
    if head.len() <= BUFFER_BYTES_MAX && wire::is_empty(&body) {
        return RequestBody::Whole(head);
    }
    RequestBody::Stream(stream::iter([Ok(head)]).chain(body).err_into().boxed())
}

fn link_body(answer: AnswerBody) -> LinkBody {
    let next = |mut answer: AnswerBody| async move {
        Ok(answer.next_piece().await.map_err(link_error)?.map(|piece| (piece, answer)))
    };
    stream::try_unfold(answer, next).fuse().boxed()
}

fn link_error(error: HttpError) -> LinkError {
    match error {
        HttpError::NotSent { address, cause } => match cause {
            ConnectError::Region(HandshakeError::OtherCluster) => LinkError::OtherCluster(address.to_string()),
            ConnectError::Region(HandshakeError::Untrusted(fault)) => LinkError::WrongCa(format!("{address}: {fault}")),
            ConnectError::TimedOut(_) => {
                let seconds = LINK_CONNECT_MAX.as_secs();
                LinkError::Unreachable(format!("{address}: no TLS connection within {seconds} seconds"))
            }
            cause => LinkError::Unreachable(format!("{address}: {cause}")),
        },
        HttpError::Stalled(_) => LinkError::TimedOut,
        HttpError::Broken(error) => wire::broken(&error),
        HttpError::Body(own) => *own.downcast().expect("the body of a call fails with a LinkError"),
        HttpError::TooLarge { .. } => LinkError::Service(error.to_string()),
    }
}

/// Returns the error for an answer whose status is not a success. `message` is the start of its body.
fn refusal(answer: &http::response::Parts, address: &Address, service: &str, message: String) -> LinkError {
    let Some(versions) = wire::versions_of(&answer.headers) else {
        return LinkError::Unreachable(format!("{address} answers {}, but not as a region would", answer.status));
    };
    match answer.status {
        StatusCode::UNAUTHORIZED => LinkError::KeyRefused,
        StatusCode::MISDIRECTED_REQUEST => LinkError::OtherCluster(address.to_string()),
        StatusCode::UPGRADE_REQUIRED => LinkError::IncompatibleRelease(format!(
            "it speaks the link versions {versions}, and this cluster speaks {}",
            Versions::OWN
        )),
        StatusCode::NOT_IMPLEMENTED => LinkError::IncompatibleRelease(format!("it has no service {service}")),
        _ => LinkError::Service(message),
    }
}

/// Reads the text that explains a refusal.
async fn read_message(answer: &mut AnswerBody) -> String {
    let mut text = Vec::new();
    while text.len() < LINK_MESSAGE_CHARS_MAX
        && let Ok(Some(piece)) = answer.next_piece().await
    {
        text.extend_from_slice(&piece);
    }
    wire::printable(&text)
}
