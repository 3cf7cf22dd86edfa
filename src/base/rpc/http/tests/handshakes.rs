//! Tests of calls that must wait for a TLS handshake. Every call does so after a certificate was replaced or revoked.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_tls::Authority;
use cairn_types::Role;

use super::support::{Scripted, call};
use crate::limits::CONNECT_WAIT_MAX;
use crate::test_security::security;
use crate::{CallError, HttpTransport, Message, Router, Transport, serve_http};

/// Time for which the server is too busy to answer. Its kernel still accepts connections.
const BUSY_FOR: Duration = CONNECT_WAIT_MAX.saturating_mul(2);

/// Starts a server that is silent for [`BUSY_FOR`]. Returns a client and the server's address.
async fn busy_server(world: &SimWorld) -> (HttpTransport, SocketAddr) {
    let (authority, node) = (Authority::generate().unwrap(), world.add_node("server"));
    let (context, address) = (node.context(), SocketAddr::new(node.address(), 7_000));
    let listener = context.net.listen(address).await.unwrap();
    let router = Router::new(security(&context, &authority, Role::Storage)).with("script", Arc::<Scripted>::default());
    node.spawn("serve", async move {
        context.clock.sleep(BUSY_FOR).await;
        serve_http(context, listener, router).await;
    });
    let here = Context::current();
    (HttpTransport::new(here.clone(), security(&here, &authority, Role::Gateway)), address)
}

#[test]
fn a_call_waits_for_the_handshake_of_a_busy_server() {
    SimWorld::run(1, |world| async move {
        let (transport, address) = busy_server(&world).await;
        call(&transport, address, "script/echo", Message::default()).await.unwrap();
    });
}

#[test]
fn a_server_whose_handshake_misses_the_deadline_is_late_and_not_unreachable() {
    SimWorld::run(2, |world| async move {
        let (transport, address) = busy_server(&world).await;
        let clock = Context::current().clock;
        let deadline = clock.now() + CONNECT_WAIT_MAX / 2;
        let late = transport.call(&address.into(), "script/echo", Message::default(), deadline).await;
        assert_eq!(late, Err(CallError::Deadline { peer: address.into() }));
        assert_eq!(clock.now(), deadline);
    });
}
