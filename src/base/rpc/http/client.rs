//! Client side of HTTP/1.1.

use std::io;

use async_trait::async_trait;
use cairn_runtime::buffers::BufferPool;
use cairn_runtime::trace::Span;
use cairn_runtime::{Context, Instant};
use cairn_types::ErrorKind;

use super::codec::{Afterwards, AnswerHeaders, RequestHeaders};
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
        loop {
            let remaining = deadline.saturating_duration_since(self.context.clock.now());
            let headers = RequestHeaders::encode(peer, method, &message, remaining);
            let Err(unsent) = connection.wire.send(&headers, &message).await else { break };
            // A peer that refuses a long call answers at once, and closes the connection.
            if let Ok((AnswerHeaders { failure: Some(kind), .. }, answer)) = self.receive(&mut connection).await {
                return Err(self.failure(peer, kind, answer));
            }
            // The call had no effect, because a peer acts only on a complete request.
            if !connection.reused {
                return Err(CallError::Unreachable { peer: peer.address.clone(), reason: unsent.to_string() });
            }
            connection = self.pool.replace(connection, deadline).await?;
        }
        drop(message);
        let lost = |error: io::Error| CallError::Lost { peer: peer.address.clone(), reason: error.to_string() };
        let (headers, answer) = self.receive(&mut connection).await.map_err(lost)?;
        if headers.afterwards == Afterwards::KeepOpen {
            self.pool.give_back(connection);
        }
        match headers.failure {
            None => Ok(answer),
            Some(kind) => Err(self.failure(peer, kind, answer)),
        }
    }

    async fn receive(&self, connection: &mut Connection) -> io::Result<(AnswerHeaders, Message)> {
        let headers: AnswerHeaders = connection.wire.headers().await?;
        let answer = connection.wire.body(headers.lengths, &self.buffers).await?;
        Ok((headers, answer))
    }

    fn failure(&self, peer: &Peer, kind: ErrorKind, answer: Message) -> CallError {
        let detail = answer.head.clone();
        let failure = Failure { kind, detail, text: String::from_utf8_lossy(&answer.into_payload()).into_owned() };
        self.security.log_distrust(peer, &failure);
        CallError::Failed(failure)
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
