//! Tests of frequent calls, which share one gRPC stream.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::{Context, OnExit};
use cairn_tls::{Authority, KnownPeers, Refusals};
use cairn_types::{ErrorKind, HasKind, Role};
use futures::future::{join, join_all};
use futures::stream::{BoxStream, unfold};
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use super::{PATIENCE, Served, Silenceable, Stalled, run};
use crate::grpc::proto::call_response::Outcome;
use crate::grpc::proto::peer_server::{Peer, PeerServer};
use crate::grpc::proto::{CallRequest, CallResponse, NumberedRequest, NumberedResponse, Success};
use crate::grpc::server::Accepted;
use crate::limits::{SHARED_CALL_BYTES_MAX, SHARED_CALLS_MAX};
use crate::test_security::{credentials, security_of};
use crate::{CallError, Failure, GrpcTransport, Message, Security, Transport};

impl Served {
    async fn frequent(&self, method: &'static str, head: impl Into<Bytes>) -> Result<Bytes, CallError> {
        let (peer, deadline) = (self.address.into(), Context::current().clock.now() + PATIENCE);
        Ok(self.transport.call_frequent(&peer, method, Message::of(head.into()), deadline).await?.head)
    }

    /// Makes calls until the next one will use the shared stream.
    async fn open_stream(&self) {
        let open = async {
            while !self.transport.has_open_stream(&self.address.into()) {
                self.frequent("script/echo", "").await.unwrap();
            }
        };
        Context::current().clock.within(PATIENCE, open).await.expect("the stream opens");
    }
}

#[test]
fn each_call_gets_its_own_answer_beyond_the_limits_of_the_stream() {
    run(|context| async move {
        let served = Served::start(context).await;
        served.open_stream().await;
        let small = (0..3 * SHARED_CALLS_MAX).map(|number| Bytes::from(number.to_string()));
        let heads: Vec<Bytes> = small.chain([0, 1].map(|more| vec![7; SHARED_CALL_BYTES_MAX + more].into())).collect();
        let answers = join_all(heads.iter().map(|head| served.frequent("script/echo", head.clone()))).await;
        assert!(answers.into_iter().map(Result::unwrap).eq(heads));
    });
}

#[test]
fn a_waiting_call_delays_no_other_and_a_failure_arrives_whole() {
    run(|context| async move {
        let served = Served::start(context).await;
        served.open_stream().await;
        let others = async {
            served.script.waiting.notified().await;
            let expected = Failure { kind: ErrorKind::Busy, detail: "why".into(), text: "not now".to_owned() };
            assert_eq!(served.frequent("script/else", "why").await, Err(CallError::Failed(expected)));
            served.script.go_on.notify_one();
        };
        assert_eq!(join(served.frequent("script/wait", "slow"), others).await.0.unwrap(), "slow");
    });
}

#[test]
fn a_server_that_stops_answers_the_calls_under_way_and_does_not_wait_for_the_stream() {
    run(|context| async move {
        let tasks = context.tasks.child();
        let mut served = Served::start(Context { tasks: tasks.clone(), ..context.clone() }).await;
        served.transport = Arc::new(GrpcTransport::new(context.clone(), Security::NONE));
        served.open_stream().await;
        let stop = async {
            served.script.waiting.notified().await;
            let release = async {
                while served.transport.has_open_stream(&served.address.into()) {
                    context.clock.sleep(Duration::from_millis(1)).await;
                }
                served.script.go_on.notify_one();
            };
            context
                .clock
                .within(PATIENCE, join(tasks.shutdown(2 * PATIENCE), release))
                .await
                .expect("the server stops");
        };
        assert_eq!(join(served.frequent("script/wait", "x"), stop).await.0.unwrap(), "x");
    });
}

#[test]
fn a_client_that_stops_does_not_wait_for_its_stream() {
    run(|context| async move {
        let (mut served, tasks) = (Served::start(context.clone()).await, context.tasks.child());
        served.transport =
            Arc::new(GrpcTransport::new(Context { tasks: tasks.clone(), ..context.clone() }, Security::NONE));
        served.open_stream().await;
        context.clock.within(PATIENCE, tasks.shutdown(2 * PATIENCE)).await.expect("the client stops");
        assert_eq!(served.frequent("script/echo", "late").await.unwrap(), "late");
    });
}

#[test]
fn a_call_on_a_silenced_stream_is_lost_and_the_stream_is_replaced() {
    run(|context| async move {
        let outages = Arc::<AtomicU64>::default();
        let net = Arc::new(Silenceable { inner: Arc::clone(&context.net), outages: Arc::clone(&outages) });
        let served = Served::start(Context { net, ..context }).await;
        served.open_stream().await;
        outages.fetch_add(1, Ordering::Relaxed);
        let lost = served.frequent("script/echo", "").await.unwrap_err();
        assert!(matches!(lost, CallError::Lost { .. }), "{lost}");
        // The next call may still find the old connection.
        let _ = served.frequent("script/echo", "").await;
        served.open_stream().await;
        assert_eq!(served.frequent("script/echo", "again").await.unwrap(), "again");
    });
}

#[test]
fn a_caller_that_is_trusted_again_can_make_long_calls_at_once() {
    run(|context| async move {
        let authority = Authority::generate().unwrap();
        let (of_server, of_client) = (credentials(&authority, Role::Metadata), credentials(&authority, Role::Gateway));
        let removed = [of_client.certificate().identity].into();
        of_server.learn(KnownPeers { refusals: Refusals { removed, ..Refusals::default() }, ..KnownPeers::default() });
        let server = Stalled::new(context.clone(), security_of(&context, of_client)).await;
        server.resume(security_of(&context, of_server.clone()));
        let (peer, deadline) = (server.listener.local_address().unwrap().into(), context.clock.now() + PATIENCE);
        let echo =
            |len| server.transport.call_frequent(&peer, "script/echo", Message::of(vec![7; len].into()), deadline);
        for _ in 0..10 {
            assert_eq!(echo(1).await.unwrap_err().kind(), ErrorKind::Denied);
        }
        of_server.learn(KnownPeers::default());
        assert_eq!(echo(16 << 10).await.unwrap().head.len(), 16 << 10);
    });
}

/// A server of an older release. It counts the streams that it has refused.
struct WithoutStreams(Arc<AtomicU64>);

#[tonic::async_trait]
impl Peer for WithoutStreams {
    async fn call(&self, request: Request<CallRequest>) -> Result<Response<CallResponse>, Status> {
        let success = Success { head: request.into_inner().head, payload: Bytes::new() };
        Ok(Response::new(CallResponse { outcome: Some(Outcome::Success(success)) }))
    }

    type CallsStream = BoxStream<'static, Result<NumberedResponse, Status>>;

    async fn calls(&self, _: Request<Streaming<NumberedRequest>>) -> Result<Response<Self::CallsStream>, Status> {
        self.0.fetch_add(1, Ordering::Relaxed);
        Err(Status::unimplemented(""))
    }
}

#[test]
fn frequent_calls_reach_a_server_of_an_older_release() {
    run(|context| async move {
        let mut served = Served::start(context.clone()).await;
        let listener = context.net.listen((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
        served.address = listener.local_address().unwrap();
        let incoming = unfold(listener, async |listener| {
            let (socket, from) = listener.accept().await.ok()?;
            let (stream, caller) = Security::NONE.accept(socket, from).await?;
            Some((Ok::<_, std::io::Error>(Accepted::new(stream, caller)), listener))
        });
        let (refused, tasks) = (Arc::<AtomicU64>::default(), context.tasks.clone());
        let server = Server::builder().add_service(PeerServer::new(WithoutStreams(Arc::clone(&refused))));
        let stop = async move { tasks.shutdown_requested().await };
        context.tasks.spawn("serve", OnExit::Ignore, server.serve_with_incoming_shutdown(incoming, stop));
        // The second refusal shows that the client tries again, as it must after an upgrade of the server.
        let calls = async {
            while refused.load(Ordering::Relaxed) < 2 {
                assert_eq!(served.frequent("script/echo", "old").await.unwrap(), "old");
            }
        };
        context.clock.within(PATIENCE, calls).await.unwrap();
    });
}
