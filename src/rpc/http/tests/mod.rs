//! Tests of the HTTP transport on the simulated network.

mod server;
mod support;
mod transport;
