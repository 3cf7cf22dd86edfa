//! Client side of gRPC.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_runtime::trace::Span;
use cairn_runtime::{Context, Elapsed, Instant};
use cairn_tls::CertificateFacts;
use cairn_types::{ErrorKind, Role};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use super::proto;
use super::proto::call_response::Outcome;
use super::proto::peer_client::PeerClient;
use super::shared_stream::SharedStream;
use crate::limits::{
    CONNECT_WAIT_MAX, CONTROL_BYTES_MAX, CONTROL_HANDSHAKE_WAIT_MAX, CONTROL_PEERS_MAX, PING_AFTER, PING_WAIT_MAX,
    SHARED_STREAM_RETRY,
};
use crate::message::{Failure, Message, Method};
use crate::security::{Peer, Security, refused_server};
use crate::transport::{CallError, Transport};

/// Upper limit for the overhead of a message: the method's name, and the numbers and lengths in the encoding.
const ENVELOPE_BYTES_MAX: usize = 1_024;

/// Makes calls over gRPC. Each peer has one HTTP/2 connection, which is opened on first use and reopened if it breaks.
///
/// An unresponsive connection is closed quickly, so that calls work again soon after a network outage. A new connection
/// works at once. On an old one, the kernel might wait two minutes before it retransmits.
pub struct GrpcTransport {
    context: Context,
    security: Security,
    clients: Mutex<Clients>,
}

#[derive(Default)]
struct Clients {
    /// The value of [`Security::version`] when the clients were made. When that value changes, all clients are
    /// replaced, so that new TLS handshakes take place.
    security_version: u64,
    by_peer: BTreeMap<Peer, Client>,
}

struct Client {
    calls: PeerClient<Channel>,
    /// The certificate that the server showed in the last handshake.
    certificate: Arc<Mutex<Option<CertificateFacts>>>,
    /// The stream for frequent calls, and the time at which it was opened.
    shared: Option<(SharedStream, Instant)>,
}

/// The gRPC stream on which a call should travel.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    Own,
    Shared,
}

impl GrpcTransport {
    /// Creates a transport. With TLS, it accepts only metadata nodes as servers.
    pub fn new(context: Context, security: Security) -> Self {
        Self { context, security, clients: Mutex::default() }
    }

    fn with_client<T>(&self, peer: &Peer, work: impl FnOnce(&mut Client) -> T) -> T {
        let mut clients = self.clients.lock();
        let security_version = self.security.version();
        if clients.security_version != security_version || clients.by_peer.len() > CONTROL_PEERS_MAX {
            // Each old connection closes when its last call has ended.
            *clients = Clients { security_version, by_peer: BTreeMap::new() };
        }
        work(clients.by_peer.entry(peer.clone()).or_insert_with(|| self.client(peer)))
    }

    #[cfg(test)]
    pub(super) fn has_open_stream(&self, peer: &Peer) -> bool {
        self.with_client(peer, |client| client.shared.as_ref().is_some_and(|(stream, _)| stream.is_open()))
    }

    fn client(&self, peer: &Peer) -> Client {
        let certificate = Arc::new(Mutex::new(None));
        let parts = (self.security.clone(), self.context.clone(), peer.clone(), Arc::clone(&certificate));
        let connect = move |_| {
            let (security, Context { clock, net, .. }, peer, certificate) = parts.clone();
            async move {
                let late = |elapsed: Elapsed| io::Error::new(io::ErrorKind::TimedOut, elapsed.to_string());
                let socket = clock.within(CONNECT_WAIT_MAX, net.connect(&peer.address)).await.map_err(late)??;
                let handshake = security.connect(socket, &peer, Role::Metadata);
                let (stream, shown) = clock.within(CONTROL_HANDSHAKE_WAIT_MAX, handshake).await.map_err(late)??;
                *certificate.lock() = shown;
                Ok::<_, io::Error>(TokioIo::new(stream))
            }
        };
        // The scheme is `http` because tonic gets a stream that is already encrypted.
        let endpoint = Endpoint::from_shared(format!("http://{peer}"))
            .expect("an address makes a valid URI")
            .http2_keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(PING_WAIT_MAX)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(8 << 20)
            .initial_connection_window_size(16 << 20);
        let calls = PeerClient::new(endpoint.connect_with_connector_lazy(tower::service_fn(connect)))
            .max_decoding_message_size(CONTROL_BYTES_MAX);
        Client { calls, certificate, shared: None }
    }

    async fn call_on(
        &self,
        lane: Lane,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        check_size(&message)?;
        let remaining = deadline.saturating_duration_since(self.context.clock.now());
        let head = message.head.clone();
        let mut span = Span::outgoing_call(method).with_text("cairn.peer", peer);
        let request = proto::CallRequest {
            method: method.to_owned(),
            remaining_ms: remaining.as_millis() as u64,
            head,
            payload: message.into_payload(),
            traceparent: span.id().map(|id| id.to_string()).unwrap_or_default(),
        };
        let outcome = self.context.clock.until(deadline, self.exchange(lane, peer, request)).await;
        if !matches!(outcome, Ok(Ok(_))) {
            span.mark_failed();
        }
        let outcome = outcome.map_err(|_| CallError::Deadline { peer: peer.address.clone() })?;
        if let Err(CallError::Failed(failure)) = &outcome {
            self.security.log_distrust(peer, failure);
        }
        outcome
    }

    /// Makes a call on a stream of its own. If the call was meant for the shared stream, opens that stream afterwards:
    /// the peer is then known to be reachable, so the attempt delays no other call.
    async fn call_alone(
        &self,
        lane: Lane,
        peer: &Peer,
        request: proto::CallRequest,
    ) -> Result<proto::CallResponse, CallError> {
        let mut calls = self.with_client(peer, |client| client.calls.clone());
        let response = calls.call(request).await.map_err(|status| transport_error(peer, &status))?;
        if lane == Lane::Shared {
            let now = self.context.clock.now();
            let is_over =
                |(stream, opened): &(SharedStream, Instant)| stream.is_closed() && now >= *opened + SHARED_STREAM_RETRY;
            self.with_client(peer, |client| {
                if client.shared.as_ref().is_none_or(is_over) {
                    client.shared = Some((SharedStream::open(&self.context, client.calls.clone()), now));
                }
            });
        }
        Ok(response.into_inner())
    }

    async fn exchange(&self, lane: Lane, peer: &Peer, request: proto::CallRequest) -> Result<Message, CallError> {
        let sent = match lane {
            Lane::Own => None,
            Lane::Shared => self.with_client(peer, |client| client.shared.as_ref()?.0.send(&request)),
        };
        let lost = || CallError::Lost { peer: peer.address.clone(), reason: "the connection has ended".to_owned() };
        let response = match sent {
            Some(sent) => sent.response().await.ok_or_else(lost)?,
            // Boxed, because the future is large and seldom needed.
            None => Box::pin(self.call_alone(lane, peer, request)).await?,
        };
        match response.outcome {
            Some(Outcome::Success(success)) => {
                Ok(Message { head: success.head, payload: Some(success.payload).into_iter().collect() })
            }
            Some(Outcome::Failure(failure)) => Err(CallError::Failed(Failure {
                kind: u8::try_from(failure.kind).map_or(ErrorKind::Unknown, ErrorKind::from_wire),
                detail: failure.detail,
                text: failure.text,
            })),
            None => Err(CallError::Lost { peer: peer.address.clone(), reason: "the answer has no result".to_owned() }),
        }
    }
}

/// Refuses a message that is too large for the peer.
fn check_size(message: &Message) -> Result<(), CallError> {
    let bytes = message.head.len() + message.payload_bytes();
    if bytes + ENVELOPE_BYTES_MAX <= CONTROL_BYTES_MAX {
        return Ok(());
    }
    let text = format!("a control call of {bytes} bytes is too large");
    Err(CallError::Failed(Failure::plain(ErrorKind::Invalid, text)))
}

fn transport_error(peer: &Peer, status: &Status) -> CallError {
    if let Some(failure) = causes(status).filter_map(|cause| cause.downcast_ref()).find_map(refused_server) {
        return CallError::Failed(failure);
    }
    // tonic reports a failure to connect as `Unavailable`, with a connect error as its source. After any other error,
    // the request may have reached the peer.
    let never_sent = status.code() == Code::Unavailable && mentions_connect(status);
    let reason = status.message().to_owned();
    if never_sent {
        CallError::Unreachable { peer: peer.address.clone(), reason }
    } else {
        CallError::Lost { peer: peer.address.clone(), reason }
    }
}

fn mentions_connect(status: &Status) -> bool {
    causes(status).any(|cause| cause.to_string().contains("tcp connect error") || cause.is::<tonic::ConnectError>())
}

fn causes(status: &Status) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(status.source(), |cause| (*cause).source())
}

#[async_trait]
impl Transport for GrpcTransport {
    /// Returns the certificate that `peer` showed on its latest connection. Returns `None` without TLS, or if this
    /// transport has dropped its client for `peer`. To learn who sent an answer, use this method before another call to
    /// `peer` begins: that call might reconnect and get a different certificate.
    fn certificate_of(&self, peer: &Peer) -> Option<CertificateFacts> {
        self.clients.lock().by_peer.get(peer)?.certificate.lock().clone()
    }

    async fn call(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.call_on(Lane::Own, peer, method, message, deadline).await
    }

    async fn call_frequent(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.call_on(Lane::Shared, peer, method, message, deadline).await
    }
}
