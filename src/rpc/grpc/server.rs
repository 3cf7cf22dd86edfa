//! Server side of gRPC.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll};
use std::time::Duration;

use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::{Clock, Context};
use futures::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::Server;
use tonic::transport::server::Connected;
use tonic::{Request, Response, Status};

use super::proto;
use super::proto::call_response::Outcome;
use super::proto::peer_server::{Peer, PeerServer};
use crate::handler::Router;
use crate::limits::{ACCEPT_PAUSE, CALL_WAIT_MAX, CONTROL_BYTES_MAX, HANDSHAKES_MAX};
use crate::message::Message;
use crate::security::{Caller, Security};

/// Answers calls on `listener` until shutdown is requested. Calls in progress are allowed to finish.
pub async fn serve_grpc(context: Context, listener: Arc<dyn Listener>, router: Router) {
    let incoming = connections(context.clock.clone(), listener, router.security.clone());
    let service =
        PeerServer::new(Service { context: context.clone(), router }).max_decoding_message_size(CONTROL_BYTES_MAX);
    let shutdown = {
        let tasks = context.tasks.clone();
        async move { tasks.shutdown_requested().await }
    };
    let served = Server::builder()
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(16 << 20)
        .tcp_nodelay(true)
        .add_service(service)
        .serve_with_incoming_shutdown(incoming, shutdown)
        .await;
    if let Err(error) = served {
        tracing::error!(
            %error,
            "the gRPC server for control calls stopped: other nodes cannot reach this one until it is restarted"
        );
    }
}

struct Service {
    context: Context,
    router: Router,
}

#[tonic::async_trait]
impl Peer for Service {
    async fn call(&self, request: Request<proto::CallRequest>) -> Result<Response<proto::CallResponse>, Status> {
        let caller = request.extensions().get::<Caller>().expect("every connection has a caller").clone();
        let request = request.into_inner();
        let deadline = self.context.clock.now() + Duration::from_millis(request.remaining_ms).min(CALL_WAIT_MAX);
        let payload = Some(request.payload).into_iter().filter(|payload| !payload.is_empty()).collect();
        let message = Message { head: request.head, payload };
        let handled = match caller.admit(&request.method) {
            Ok(()) => {
                self.router.handle_owned(&self.context.tasks, caller, request.method, message, deadline, ()).await
            }
            Err(refusal) => Err(refusal),
        };
        let outcome = match handled {
            Ok(answer) => {
                Outcome::Success(proto::Success { head: answer.head.clone(), payload: answer.into_payload() })
            }
            Err(failure) => Outcome::Failure(proto::Failure {
                kind: u32::from(failure.kind.to_wire()),
                detail: failure.detail,
                text: failure.text,
            }),
        };
        Ok(Response::new(proto::CallResponse { outcome: Some(outcome) }))
    }
}

/// Returns the connections whose handshake has succeeded. Handshakes run side by side, so a silent client delays nobody.
fn connections(
    clock: Clock,
    listener: Arc<dyn Listener>,
    security: Security,
) -> impl Stream<Item = io::Result<Accepted>> + Send {
    let sockets = futures::stream::repeat(()).then(move |()| accept(clock.clone(), Arc::clone(&listener)));
    let handshakes = sockets.boxed().map(move |(socket, from)| {
        let security = security.clone();
        async move { security.accept(socket, from).await.map(|(stream, caller)| Ok(Accepted { stream, caller })) }
    });
    handshakes.buffer_unordered(HANDSHAKES_MAX).filter_map(std::future::ready).boxed()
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
struct Accepted {
    stream: BoxStream,
    caller: Caller,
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
        Pin::new(&mut self.stream).poll_read(context, buffer)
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
