//! Client side of HTTP/1.1.

use async_trait::async_trait;
use cairn_runtime::buffers::BufferPool;
use cairn_runtime::trace::{self, Span, TRACEPARENT};
use cairn_runtime::{Context, Instant};
use cairn_types::ErrorKind;
use http::header::{CONTENT_LENGTH, HOST};
use http::{Request, Response};
use hyper::body::Incoming;

use super::codec::{HEAD_LENGTH, KIND, PATH_PREFIX, Pieces, REMAINING_MS, number, receive};
use super::pool::{Connection, Pool};
use crate::limits::RECEIVE_POOL_BYTES;
use crate::message::{Failure, Message, Method};
use crate::security::{Peer, Security};
use crate::transport::{CallClass, CallError, Transport};

/// Makes calls over HTTP/1.1. A connection carries one call at a time. For each peer, the transport keeps one pool of
/// connections per [`CallClass`].
pub struct HttpTransport {
    context: Context,
    security: Security,
    pool: Pool,
    buffers: BufferPool,
}

impl HttpTransport {
    /// Creates a transport. With TLS, it accepts only storage nodes as servers.
    pub fn new(context: Context, security: Security) -> Self {
        let pool = Pool::new(context.clone(), security.clone());
        Self { context, security, pool, buffers: BufferPool::new(RECEIVE_POOL_BYTES) }
    }

    /// Sets the maximum number of calls of one class that run at once to one disk of a peer. Further calls wait.
    #[must_use]
    pub fn with_disk_calls_max(mut self, calls: usize) -> Self {
        self.pool.connections_per_disk = calls;
        self
    }

    /// Sends a request and reads the answer. If the peer has closed a pooled connection, sends the request again on a
    /// new one.
    async fn exchange(
        &self,
        mut connection: Connection,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        let mut request = self.request(peer, method, message, deadline);
        loop {
            let mut refused = match connection.sender.try_send_request(request).await {
                Ok(response) => return self.answer(peer, connection, response).await,
                Err(refused) => refused,
            };
            let reason = refused.error().to_string();
            // hyper hands a request back only if not one byte of it was sent.
            let Some(unsent) = refused.take_message() else {
                return Err(CallError::Lost { peer: peer.address.clone(), reason });
            };
            if !connection.reused {
                return Err(CallError::Unreachable { peer: peer.address.clone(), reason });
            }
            connection = self.pool.replace(connection, deadline).await?;
            request = unsent;
        }
    }

    fn request(&self, peer: &Peer, method: Method, message: Message, deadline: Instant) -> Request<Pieces> {
        let remaining = deadline.saturating_duration_since(self.context.clock.now()).as_millis() as u64;
        let mut request = Request::post(format!("{PATH_PREFIX}{method}"));
        if let Some(span) = trace::current() {
            request = request.header(TRACEPARENT, span.to_string());
        }
        request
            .header(HOST, peer.to_string())
            .header(HEAD_LENGTH, message.head.len())
            // hyper omits this header for an empty body, but the server needs it.
            .header(CONTENT_LENGTH, message.head.len() + message.payload_bytes())
            .header(REMAINING_MS, remaining)
            .body(Pieces::new(message))
            .expect("method names and numbers are valid in a request head")
    }

    async fn answer(
        &self,
        peer: &Peer,
        connection: Connection,
        response: Response<Incoming>,
    ) -> Result<Message, CallError> {
        let (head, body) = response.into_parts();
        let received = receive(&head.headers, body, &self.buffers).await;
        let message =
            received.map_err(|error| CallError::Lost { peer: peer.address.clone(), reason: error.to_string() })?;
        self.pool.give_back(connection);
        if head.status.is_success() {
            return Ok(message);
        }
        let kind = number(&head.headers, KIND).map_or(ErrorKind::Unknown, ErrorKind::from_wire);
        let detail = message.head.clone();
        let text = String::from_utf8_lossy(&message.into_payload()).into_owned();
        let failure = Failure { kind, detail, text };
        self.security.log_distrust(peer, &failure);
        Err(CallError::Failed(failure))
    }
}

#[async_trait]
impl Transport for HttpTransport {
    async fn call(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.call_of_class(CallClass::Control, peer, method, message, deadline).await
    }

    async fn call_of_class(
        &self,
        class: CallClass,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        message.check_size().map_err(CallError::Failed)?;
        let call = async {
            let connection = self.pool.take(peer, class, deadline).await?;
            let exchange = self.exchange(connection, peer, method, message, deadline);
            self.context
                .clock
                .until(deadline, exchange)
                .await
                .unwrap_or_else(|_| Err(CallError::Deadline { peer: peer.address.clone() }))
        };
        Span::outgoing_call(method).with_text("cairn.peer", peer).run(call).await
    }
}
