//! Tests of gRPC calls over real TCP on this machine. The calls cannot be simulated, because tonic and h2 have clocks
//! of their own.

mod shared_stream;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context as PollContext, Poll};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_runtime::net::{BoxStream, Listener, Net, Network};
use cairn_runtime::production::ProductionRuntime;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_tls::Authority;
use cairn_types::{Address, ErrorKind, HasKind, Role};
use futures::future::{join, join_all};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;

use crate::limits::{CONNECT_WAIT_MAX, CONTROL_BYTES_MAX, PING_AFTER, PING_WAIT_MAX};
use crate::test_security::security;
use crate::{CallError, Caller, Failure, GrpcTransport, Handler, Message, Router, Security, Transport, serve_grpc};

/// A service whose answer depends on the method's name.
#[derive(Default)]
struct Scripted {
    waiting: Notify,
    go_on: Notify,
}

#[async_trait]
impl Handler for Scripted {
    async fn handle(&self, _: &Caller, method: &str, message: Message, _: Instant) -> Result<Message, Failure> {
        match method {
            "echo" => Ok(message),
            "wait" => {
                self.waiting.notify_one();
                self.go_on.notified().await;
                Ok(message)
            }
            _ => Err(Failure { kind: ErrorKind::Busy, detail: message.head, text: "not now".to_owned() }),
        }
    }
}

/// A network that imitates the effect of a long outage: existing connections stay silent forever, but new connections
/// work.
struct Silenceable {
    inner: Net,
    outages: Arc<AtomicU64>,
}

struct SilenceableStream {
    inner: BoxStream,
    outages: Arc<AtomicU64>,
    /// Number of outages before the connection was made.
    before: u64,
}

impl SilenceableStream {
    fn is_silent(&self) -> bool {
        self.outages.load(Ordering::Relaxed) > self.before
    }
}

#[async_trait]
impl Network for Silenceable {
    async fn connect(&self, address: &Address) -> io::Result<BoxStream> {
        let inner = self.inner.connect(address).await?;
        let outages = Arc::clone(&self.outages);
        Ok(Box::new(SilenceableStream { inner, before: outages.load(Ordering::Relaxed), outages }))
    }

    async fn listen(&self, address: SocketAddr) -> io::Result<Arc<dyn Listener>> {
        self.inner.listen(address).await
    }
}

impl AsyncRead for SilenceableStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_silent() { Poll::Pending } else { Pin::new(&mut self.inner).poll_read(context, buffer) }
    }
}

impl AsyncWrite for SilenceableStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut PollContext<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        // Pretend that the write succeeded. A real kernel also buffers bytes that it cannot deliver.
        if self.is_silent() {
            Poll::Ready(Ok(bytes.len()))
        } else {
            Pin::new(&mut self.inner).poll_write(context, bytes)
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}

struct Served {
    address: SocketAddr,
    script: Arc<Scripted>,
    transport: Arc<GrpcTransport>,
}

impl Served {
    /// Starts the server under its own task owner, so that it can be stopped without stopping the client.
    async fn start(mut context: Context) -> Self {
        let transport = Arc::new(GrpcTransport::new(context.clone(), Security::NONE));
        context.tasks = context.tasks.child();
        let listener = context.net.listen((Ipv4Addr::LOCALHOST, 0).into()).await.expect("a port is free");
        let address = listener.local_address().expect("it is bound");
        let script = Arc::<Scripted>::default();
        let router = Router::new(Security::NONE).with("script", Arc::clone(&script) as Arc<dyn Handler>);
        context.tasks.spawn("serve", OnExit::Ignore, serve_grpc(context.clone(), listener, router));
        Self { address, script, transport }
    }

    async fn call(&self, method: &'static str, message: Message, patience: Duration) -> Result<Message, CallError> {
        let deadline = Context::current().clock.now() + patience;
        self.transport.call(&self.address.into(), method, message, deadline).await
    }
}

const PATIENCE: Duration = Duration::from_secs(20);

fn run<F: Future<Output = ()>>(test: impl FnOnce(Context) -> F) {
    let runtime = ProductionRuntime::new(2).expect("threads");
    runtime.block_on(test(runtime.context()));
    runtime.shutdown(Duration::from_secs(1));
}

#[test]
fn messages_arrive_as_they_were_sent_both_ways() {
    run(|context| async move {
        let served = Served::start(context).await;
        for (head, payload) in [(0, 0), (5, 0), (0, 70_000), (2_000_000, 3_000_000)] {
            let payload = vec![Bytes::from(vec![1; payload / 2]), Bytes::from(vec![2; payload - payload / 2])];
            let sent = Message { head: Bytes::from(vec![7; head]), payload };
            let got = served.call("script/echo", sent.clone(), PATIENCE).await.unwrap();
            assert_eq!(got.head, sent.head);
            assert!(got.into_payload() == sent.into_payload());
        }
    });
}

#[test]
fn a_failure_arrives_with_its_kind_detail_and_text() {
    run(|context| async move {
        let served = Served::start(context).await;
        let message = Message::of(Bytes::from_static(b"why"));
        let refused = served.call("script/else", message, PATIENCE).await.unwrap_err();
        let expected =
            Failure { kind: ErrorKind::Busy, detail: Bytes::from_static(b"why"), text: "not now".to_owned() };
        assert_eq!(refused, CallError::Failed(expected));
        let unknown = served.call("nobody/echo", Message::default(), PATIENCE).await.unwrap_err();
        assert_eq!(unknown.kind(), ErrorKind::Invalid);
        let large = Message::of(Bytes::from(vec![0; CONTROL_BYTES_MAX]));
        assert_eq!(served.call("script/echo", large, PATIENCE).await.unwrap_err().kind(), ErrorKind::Invalid);
    });
}

#[test]
fn a_peer_is_unreachable_until_its_server_starts() {
    run(|context| async move {
        let listener = context.net.listen((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
        let address = listener.local_address().unwrap();
        drop(listener);
        let transport = GrpcTransport::new(context.clone(), Security::NONE);
        let deadline = context.clock.now() + PATIENCE;
        let refused = transport.call(&address.into(), "script/echo", Message::default(), deadline).await.unwrap_err();
        assert!(matches!(refused, CallError::Unreachable { .. }), "{refused}");

        let listener = context.net.listen(address).await.unwrap();
        let router = Router::new(Security::NONE).with("script", Arc::<Scripted>::default());
        context.tasks.spawn("serve", OnExit::Ignore, serve_grpc(context.clone(), listener, router));
        transport.call(&address.into(), "script/echo", Message::default(), deadline).await.unwrap();
    });
}

#[test]
fn a_call_ends_at_its_deadline() {
    run(|context| async move {
        let served = Served::start(context).await;
        let late = served.call("script/wait", Message::default(), Duration::from_millis(50)).await;
        assert_eq!(late, Err(CallError::Deadline { peer: served.address.into() }));
        served.script.go_on.notify_one();
    });
}

#[test]
fn shutdown_finishes_calls_under_way() {
    run(|context| async move {
        let mut inner = context.clone();
        inner.tasks = context.tasks.child();
        let served = Arc::new(Served::start(inner.clone()).await);
        let calling = Arc::clone(&served);
        let call = context.tasks.spawn("call", OnExit::Ignore, async move {
            calling.call("script/wait", Message::of(Bytes::from_static(b"x")), PATIENCE).await
        });
        served.script.waiting.notified().await;
        let stop = context.tasks.spawn("stop", OnExit::Ignore, async move { inner.tasks.shutdown(PATIENCE).await });
        served.script.go_on.notify_one();
        assert_eq!(call.await.unwrap().unwrap().head, "x");
        stop.await.unwrap();
        let refused = served.call("script/echo", Message::default(), PATIENCE).await.unwrap_err();
        // The error is `Unknown` if the client has not noticed yet that the connection is gone.
        assert!(refused.kind().is_retriable(), "{refused}");
    });
}

#[test]
fn a_connection_that_an_outage_has_silenced_is_replaced() {
    run(|context| async move {
        let outages = Arc::<AtomicU64>::default();
        let net = Arc::new(Silenceable { inner: Arc::clone(&context.net), outages: Arc::clone(&outages) });
        let served = Served::start(Context { net, ..context }).await;
        served.call("script/echo", Message::default(), PATIENCE).await.unwrap();
        outages.fetch_add(1, Ordering::Relaxed);
        let silent = Context::current().clock.now();
        let patience = Duration::from_millis(200);
        while served.call("script/echo", Message::default(), patience).await.is_err() {
            let passed = Context::current().clock.now() - silent;
            assert!(passed < PING_AFTER + PING_WAIT_MAX + PATIENCE, "the connection is still used after {passed:?}");
        }
    });
}

/// A server whose kernel accepts connections, while the process is too busy to read from them.
struct Stalled {
    context: Context,
    listener: Arc<dyn Listener>,
    transport: GrpcTransport,
}

impl Stalled {
    async fn new(context: Context, of_client: Security) -> Self {
        let listener = context.net.listen((Ipv4Addr::LOCALHOST, 0).into()).await.expect("a port is free");
        Self { transport: GrpcTransport::new(context.clone(), of_client), context, listener }
    }

    async fn echo(&self, patience: Duration) -> Result<Message, CallError> {
        let peer = self.listener.local_address().expect("it is bound").into();
        self.transport.call(&peer, "script/echo", Message::default(), self.context.clock.now() + patience).await
    }

    fn resume(&self, of_server: Security) {
        let router = Router::new(of_server).with("script", Arc::<Scripted>::default());
        let serve = serve_grpc(self.context.clone(), Arc::clone(&self.listener), router);
        self.context.tasks.spawn("serve", OnExit::Ignore, serve);
    }
}

#[test]
fn calls_that_gave_up_on_a_busy_server_do_not_break_the_connection_of_the_others() {
    run(|context| async move {
        let server = Stalled::new(context, Security::NONE).await;
        let impatient = async {
            join_all((0..60).map(|_| server.echo(Duration::from_millis(200)))).await;
            server.context.clock.sleep(Duration::from_millis(50)).await;
            server.resume(Security::NONE);
        };
        join(server.echo(PATIENCE), impatient).await.0.unwrap();
    });
}

#[test]
fn a_call_waits_for_the_handshake_of_a_busy_server() {
    run(|context| async move {
        let authority = Authority::generate().unwrap();
        let of_server = security(&context, &authority, Role::Metadata);
        let server = Stalled::new(context.clone(), security(&context, &authority, Role::Gateway)).await;
        let resume = async {
            context.clock.sleep(CONNECT_WAIT_MAX + Duration::from_millis(200)).await;
            server.resume(of_server);
        };
        join(server.echo(PATIENCE), resume).await.0.unwrap();
    });
}
