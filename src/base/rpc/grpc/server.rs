//! Server side of gRPC.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll, ready};

use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::{Clock, Context, boxed};
use futures::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::transport::Server;
use tonic::transport::server::Connected;

use super::proto::peer_server::PeerServer;
use super::service::Service;
use crate::handler::Router;
use crate::limits::{
    ABANDONED_CALLS_MAX, ACCEPT_PAUSE, CONTROL_BYTES_MAX, HANDSHAKES_MAX, SMALL_CALL_BYTES_MAX, TRUST_CHECK_BYTES,
};
use crate::security::{Caller, Security};

/// Answers calls on `listener` until shutdown is requested. Calls in progress are allowed to finish.
#[boxed]
pub async fn serve_grpc(context: Context, listener: Arc<dyn Listener>, router: Router) {
    let incoming = connections(context.clock.clone(), listener, router.security.clone());
    let service = PeerServer::new(Service::new(context.clone(), router)).max_decoding_message_size(CONTROL_BYTES_MAX);
    let shutdown = {
        let tasks = context.tasks.clone();
        async move { tasks.shutdown_requested().await }
    };
    let served = Server::builder()
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(16 << 20)
        .http2_max_pending_accept_reset_streams(Some(ABANDONED_CALLS_MAX))
        .tcp_nodelay(true)
        .add_service(SizeGuard(service))
        .serve_with_incoming_shutdown(incoming, shutdown)
        .await;
    if let Err(error) = served {
        tracing::error!(
            %error,
            "the gRPC server for control calls stopped: other nodes cannot reach this one until it is restarted"
        );
    }
}

/// Restricts a caller to small messages if its certificate was refused when it connected, and is still refused.
/// tonic reserves memory for the announced length before the message arrives, so such a caller could otherwise fill the
/// memory.
#[derive(Clone)]
struct SizeGuard(PeerServer<Service>);

impl NamedService for SizeGuard {
    const NAME: &'static str = <PeerServer<Service> as NamedService>::NAME;
}

impl tower::Service<http::Request<Body>> for SizeGuard {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = tonic::codegen::BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut PollContext<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        if request.extensions().get().is_some_and(Caller::is_refused_since_connecting) {
            return self.0.clone().max_decoding_message_size(SMALL_CALL_BYTES_MAX as usize).call(request);
        }
        self.0.call(request)
    }
}

/// Returns the connections whose handshake has succeeded. Handshakes run concurrently, so a silent client delays
/// nobody.
fn connections(
    clock: Clock,
    listener: Arc<dyn Listener>,
    security: Security,
) -> impl Stream<Item = io::Result<Accepted>> + Send {
    let sockets = futures::stream::repeat(()).then(move |()| accept(clock.clone(), Arc::clone(&listener)));
    let handshakes = sockets.boxed().map(move |(socket, from)| {
        let security = security.clone();
        async move { security.accept(socket, from).await.map(|(stream, caller)| Ok(Accepted::new(stream, caller))) }
    });
    // When `HANDSHAKES_MAX` handshakes are running, each new handshake displaces an old one. For that, the new
    // handshake must be able to start. So this buffer must hold more than `HANDSHAKES_MAX`.
    handshakes.buffer_unordered(2 * HANDSHAKES_MAX).filter_map(std::future::ready).boxed()
}

async fn accept(clock: Clock, listener: Arc<dyn Listener>) -> (BoxStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => tracing::warn!(%error, "a connection could not be accepted"),
        }
        clock.sleep(ACCEPT_PAUSE).await;
    }
}

/// Wraps a connection in the traits that tonic needs.
pub(super) struct Accepted {
    stream: BoxStream,
    caller: Caller,
    /// Bytes that have arrived after the last check of the caller.
    unchecked_bytes: usize,
    /// Whether the caller was trusted at the last check.
    was_trusted: bool,
}

impl Accepted {
    pub(super) fn new(stream: BoxStream, caller: Caller) -> Self {
        Self { stream, caller, unchecked_bytes: 0, was_trusted: true }
    }

    /// Counts received bytes, and checks after every `TRUST_CHECK_BYTES` whether the caller is still trusted. Fails if
    /// two checks in a row refuse the caller. The normal check of a call happens only when the whole call has arrived,
    /// so a refused caller could otherwise fill the memory with unfinished calls.
    fn count_received(&mut self, bytes: usize) -> io::Result<()> {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < TRUST_CHECK_BYTES {
            return Ok(());
        }
        let is_trusted = self.caller.is_trusted();
        if !is_trusted && !self.was_trusted {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        (self.unchecked_bytes, self.was_trusted) = (0, is_trusted);
        Ok(())
    }
}

impl Connected for Accepted {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        Poll::Ready(self.count_received(buffer.filled().len() - before))
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut PollContext<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
