//! Each test runs in the simulator, and then on real sockets.

use std::io;
use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::production::ProductionRuntime;
use cairn_runtime::sim::SimWorld;
use futures::{StreamExt, stream};

use super::{LOOPBACK, Server, TIMEOUTS, post, request};
use crate::{HttpError, RequestBody, Timeouts};

fn on_both_networks(test: impl AsyncFn(&Server)) {
    let simulate = || {
        SimWorld::run(1, async |world: SimWorld| {
            let node = world.add_node("server");
            test(&*Server::start(&node.context(), node.address(), None).await).await;
        })
    };
    assert_eq!(simulate().digest, simulate().digest, "one seed gives one run");
    let runtime = ProductionRuntime::new(1).unwrap();
    runtime.block_on(async { test(&*Server::start(&runtime.context(), LOOPBACK, None).await).await });
}

#[test]
fn a_connection_that_the_server_closed_in_the_pool_is_replaced() {
    on_both_networks(async |server| {
        let client = server.client(TIMEOUTS);
        post(&client, "/close").await.unwrap();
        server.sees_a_close().await;
        assert_eq!(post(&client, "/").await.unwrap(), b"hello");
        assert_eq!((server.accepted(), server.requests.lock().len()), (2, 2));
    });
}

#[test]
fn a_request_whose_reused_connection_breaks_is_never_repeated() {
    on_both_networks(async |server| {
        let client = server.client(TIMEOUTS);
        post(&client, "/").await.unwrap();
        assert!(matches!(post(&client, "/nothing/close").await, Err(HttpError::Broken(_))));
        assert_eq!(server.requests.lock().len(), 2);
    });
}

#[test]
fn a_stalled_head_or_body_times_out_and_closes_the_connection() {
    on_both_networks(async |server| {
        let client = server.client(Timeouts { stall: Duration::from_millis(100), ..TIMEOUTS });
        for path in ["/nothing", "/half"] {
            assert!(matches!(post(&client, path).await, Err(HttpError::Stalled(_))), "{path}");
            server.sees_a_close().await;
        }
    });
}

#[test]
fn an_oversized_head_or_body_is_refused_before_its_end() {
    on_both_networks(async |server| {
        let client = server.client(TIMEOUTS);
        assert!(matches!(post(&client, "/long-body").await, Err(HttpError::TooLarge { bytes_max: 5 })));
        server.sees_a_close().await;
        assert!(matches!(post(&client, "/long-head").await, Err(HttpError::Broken(_))));
    });
}

#[test]
fn a_cut_body_and_another_protocol_are_different_failures() {
    on_both_networks(async |server| {
        let client = server.client(TIMEOUTS);
        let cut = post(&client, "/half/close").await.unwrap_err();
        assert!(matches!(cut, HttpError::Broken(_)) && !cut.is_not_http(), "{cut:?}");
        assert!(post(&client, "/other-protocol").await.unwrap_err().is_not_http());
    });
}

#[test]
fn an_abandoned_request_or_answer_leaves_the_next_request_intact() {
    on_both_networks(async |server| {
        let client = server.client(TIMEOUTS);
        drop(client.send(request("/half")).await.unwrap());
        assert_eq!(post(&client, "/").await.unwrap(), b"hello");
        assert!(Context::current().clock.within(Duration::from_millis(50), post(&client, "/nothing")).await.is_err());
        assert_eq!(post(&client, "/").await.unwrap(), b"hello");
    });
}

#[test]
fn a_failing_body_returns_its_own_error_and_leaves_the_request_incomplete() {
    on_both_networks(async |server| {
        let pieces = stream::iter([Ok("half".into()), Err(io::Error::other("lost").into())]).boxed();
        let sent = server.client(TIMEOUTS).send(request("/").map(|_| RequestBody::Stream(pieces))).await;
        assert!(matches!(sent, Err(HttpError::Body(own)) if own.is::<io::Error>()));
        server.sees_a_close().await;
        assert!(server.requests.lock().is_empty());
    });
}
