//! Tests that need the simulator's clock, or a network that drops packets.

use std::net::SocketAddr;
use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use futures::future::try_join_all;
use futures::{StreamExt, stream};

use super::{Server, TIMEOUTS, post, request};
use crate::limits::{COMMAND_TIMEOUTS, IDLE_CONNECTIONS_MAX, IDLE_MAX, NEXT_ADDRESS_WAIT};
use crate::{Endpoint, HttpClient, HttpError, RequestBody, Reuse};

fn simulate(test: impl AsyncFnOnce(&SimWorld, &Server)) {
    SimWorld::run(1, |world| async move {
        let node = world.add_node("server");
        test(&world, &*Server::start(&node.context(), node.address(), None).await).await;
    });
}

/// Returns an address that drops all packets.
fn silent(world: &SimWorld) -> Endpoint {
    let ip = world.add_node("silent").address();
    world.net().cut(world.node("test").unwrap().address(), ip);
    Endpoint::plain(SocketAddr::new(ip, 80).into())
}

/// Holds `count` answers at the same time, so that each needs a connection.
async fn occupy(client: &HttpClient, count: usize) {
    for mut answer in try_join_all((0..count).map(|_| client.send(request("/")))).await.unwrap() {
        answer.body_mut().read_to_end(5).await.unwrap();
    }
}

#[test]
fn the_pool_keeps_a_limited_number_of_connections_for_a_limited_time() {
    simulate(async |_, server| {
        let client = server.client(TIMEOUTS);
        for _ in 0..2 {
            occupy(&client, IDLE_CONNECTIONS_MAX + 1).await;
        }
        assert_eq!(server.accepted(), IDLE_CONNECTIONS_MAX + 2);
        client.clock().sleep(IDLE_MAX).await;
        post(&client, "/").await.unwrap();
        assert_eq!(server.accepted(), IDLE_CONNECTIONS_MAX + 3);
    });
}

#[test]
fn one_failure_closes_the_idle_connections() {
    for path in ["/nothing/close", "/half/close"] {
        simulate(async |_, server| {
            let client = server.client(TIMEOUTS);
            occupy(&client, 3).await;
            post(&client, path).await.unwrap_err();
            post(&client, "/").await.unwrap();
            assert_eq!(server.accepted(), 4, "{path}");
        });
    }
}

#[test]
fn a_slow_upload_goes_on_while_its_pieces_move() {
    simulate(async |_, server| {
        let pieces = stream::iter(0..4).then(|_| async {
            Context::current().clock.sleep(TIMEOUTS.stall / 2).await;
            Ok("a".into())
        });
        server.client(TIMEOUTS).send(request("/").map(|_| RequestBody::Stream(pieces.boxed()))).await.unwrap();
        let head = format!("POST / HTTP/1.1\r\nhost: {}\r\ntransfer-encoding: chunked\r\n\r\n", server.address);
        assert_eq!(*server.requests.lock(), [head + &"1\r\na\r\n".repeat(4) + "0\r\n\r\n"]);
    });
}

#[test]
fn a_request_to_a_silent_host_fails_in_time_as_not_sent() {
    for (timeouts, seconds) in [(TIMEOUTS, 10), (COMMAND_TIMEOUTS, 5)] {
        simulate(async |world, _| {
            let client = HttpClient::new(&Context::current(), silent(world), timeouts, Reuse::Never);
            assert!(matches!(post(&client, "/").await, Err(HttpError::NotSent { .. })));
            assert_eq!(world.elapsed().as_secs(), seconds);
        });
    }
}

#[test]
fn the_next_address_takes_over_from_a_silent_one() {
    simulate(async |world, server| {
        let mut endpoint = silent(world);
        endpoint.addresses.push(server.address.into());
        post(&HttpClient::new(&Context::current(), endpoint, TIMEOUTS, Reuse::Never), "/").await.unwrap();
        assert!(world.elapsed() < 2 * NEXT_ADDRESS_WAIT);
        assert!(server.requests.lock()[0].contains(&format!("host: {}", server.address)));
    });
}

#[test]
fn a_shutdown_closes_the_pool_but_lets_single_requests_through() {
    simulate(async |world, server| {
        let context = Context { tasks: Context::current().tasks.child(), ..Context::current() };
        let [pooled, single] = [Reuse::UntilShutdown, Reuse::Never]
            .map(|reuse| HttpClient::new(&context, Endpoint::plain(server.address.into()), TIMEOUTS, reuse));
        post(&pooled, "/").await.unwrap();
        post(&single, "/").await.unwrap();
        context.tasks.shutdown(Duration::from_secs(10)).await;
        assert!(world.elapsed() < Duration::from_secs(1));
        assert_eq!(post(&single, "/").await.unwrap(), b"hello");
    });
}
