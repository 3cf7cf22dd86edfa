//! Tests of the HTTP transport on the simulated network.

mod handshakes;
mod server;
mod support;
mod transport;
