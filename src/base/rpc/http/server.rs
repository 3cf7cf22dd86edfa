//! Answers the calls of other Cairn processes over HTTP/1.1.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::buffers::BufferPool;
use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_runtime::select::{Either, select};
use cairn_runtime::trace::Span;
use cairn_runtime::{Context, Instant, OnExit, boxed};
use cairn_types::ErrorKind;

use super::codec::{Afterwards, AnswerHeaders, Lengths, MALFORMED, RequestHeaders};
use super::wire::Wire;
use crate::handler::Router;
use crate::limits::{
    ACCEPT_PAUSE, ALIGNED_PAYLOAD_BYTES_MIN, CALL_WAIT_MAX, RECEIVE_POOL_BYTES, RECEIVING_BYTES_MAX,
    SMALL_CALL_BYTES_MAX, TRANSFER_WAIT_MAX,
};
use crate::message::{Failure, Message};
use crate::security::Caller;

/// Answers calls on `listener` until shutdown is requested. Calls in progress are allowed to finish.
#[boxed]
pub async fn serve_http(context: Context, listener: Arc<dyn Listener>, router: Router) {
    serve_within(context, listener, router, ByteBudget::new(RECEIVING_BYTES_MAX)).await;
}

/// Like [`serve_http`], but with `receiving` as the budget for request bytes held in memory.
#[boxed]
pub async fn serve_within(context: Context, listener: Arc<dyn Listener>, router: Router, receiving: ByteBudget) {
    let receiving = receiving.shown_as("received_call_bytes");
    let buffers = BufferPool::new(RECEIVE_POOL_BYTES);
    let server = Arc::new(Server { context: context.clone(), router, receiving, buffers });
    loop {
        match select(context.tasks.shutdown_requested(), listener.accept()).await {
            Either::Left(()) => return,
            Either::Right(Ok((socket, from))) => {
                let server = Arc::clone(&server);
                context.tasks.spawn("rpc serve", OnExit::Ignore, async move { server.connection(socket, from).await });
            }
            Either::Right(Err(error)) => {
                tracing::warn!(%error, "a connection could not be accepted");
                context.clock.sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

struct Server {
    context: Context,
    router: Router,
    receiving: ByteBudget,
    buffers: BufferPool,
}

/// A call whose body may be read.
struct Admitted {
    method: String,
    lengths: Lengths,
    deadline: Instant,
    /// The memory for the body. It stays reserved until the handler has finished.
    _room: Option<BytePermit>,
}

impl Server {
    /// Answers the calls of one connection, one after the other. A handler runs to its end even if the caller closes the
    /// connection.
    async fn connection(&self, socket: BoxStream, from: SocketAddr) {
        let Some((stream, caller)) = self.router.security.accept(socket, from).await else { return };
        let (mut wire, mut shutdown) = (Wire::new(stream), pin!(self.context.tasks.shutdown_requested()));
        while let Either::Right(Ok(request)) = select(shutdown.as_mut(), wire.headers()).await {
            match self.answer(&mut wire, &caller, request).await {
                Ok(Afterwards::KeepOpen) => {}
                Ok(Afterwards::Close) => break,
                Err(error) => return tracing::debug!(%error, "connection ended"),
            }
        }
        // The caller may be gone already.
        let _ = self.in_time(wire.close()).await;
    }

    async fn answer(&self, wire: &mut Wire, caller: &Caller, request: RequestHeaders) -> io::Result<Afterwards> {
        let RequestHeaders { method, lengths, remaining, traceparent } = request;
        let deadline = self.context.clock.now() + remaining.min(CALL_WAIT_MAX);
        let call = match self.admit(caller, method, lengths, deadline).await {
            Ok(call) => call,
            Err(refusal) => return self.refuse(wire, lengths, refusal).await,
        };
        let span = Span::incoming_call(&call.method, || traceparent.as_deref());
        let message = self.in_time(wire.body(call.lengths, &self.buffers)).await?;
        if call.lengths.payload >= ALIGNED_PAYLOAD_BYTES_MIN {
            metrics::counter!("cairn_copied_bytes_total", "step" => "receive").increment(call.lengths.payload as u64);
        }
        let outcome = span.run(self.router.handle(caller, &call.method, message, call.deadline)).await;
        drop(call);
        let afterwards = if self.context.tasks.is_shutting_down() { Afterwards::Close } else { Afterwards::KeepOpen };
        self.send(wire, outcome, afterwards).await?;
        Ok(afterwards)
    }

    /// Checks a call, and reserves the memory for its body.
    async fn admit(
        &self,
        caller: &Caller,
        method: Option<String>,
        lengths: Option<Lengths>,
        deadline: Instant,
    ) -> Result<Admitted, Failure> {
        let invalid = |text: &str| Failure::plain(ErrorKind::Invalid, text);
        let method = method.ok_or_else(|| invalid("the URL path does not name an RPC method"))?;
        caller.admit(&method)?;
        let lengths = lengths.ok_or_else(|| invalid(MALFORMED))?;
        let no_room = |_| Failure::plain(ErrorKind::Busy, "the node receives too many bytes at once; try again later");
        let room = match lengths.total() {
            0..=SMALL_CALL_BYTES_MAX => None,
            bytes => Some(self.context.clock.until(deadline, self.receiving.take(bytes)).await.map_err(no_room)?),
        };
        Ok(Admitted { method, lengths, deadline, _room: room })
    }

    /// Answers a call whose body is unread. Skips a small body, so that the connection can carry the next call.
    async fn refuse(&self, wire: &mut Wire, lengths: Option<Lengths>, refusal: Failure) -> io::Result<Afterwards> {
        let small = lengths.filter(|lengths| lengths.total() <= SMALL_CALL_BYTES_MAX);
        let afterwards = if small.is_some() { Afterwards::KeepOpen } else { Afterwards::Close };
        self.send(wire, Err(refusal), afterwards).await?;
        if let Some(lengths) = small {
            self.in_time(wire.body(lengths, &self.buffers)).await?;
        }
        Ok(afterwards)
    }

    async fn send(&self, wire: &mut Wire, outcome: Result<Message, Failure>, afterwards: Afterwards) -> io::Result<()> {
        let (failure, message) = match outcome {
            Ok(message) => (None, message),
            Err(Failure { kind, detail, text }) => {
                (Some(kind), Message { head: detail, payload: vec![Bytes::from(text)] })
            }
        };
        self.in_time(wire.send(&AnswerHeaders::encode(failure, &message, afterwards), &message)).await
    }

    async fn in_time<T>(&self, transfer: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        self.context.clock.within(TRANSFER_WAIT_MAX, transfer).await.map_err(|_| io::ErrorKind::TimedOut)?
    }
}
