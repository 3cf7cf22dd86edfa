//! Calls between the processes of a cluster.
//!
//! A call consists of a method name, a head (the encoded arguments) and a payload of raw bytes. There are two
//! transports: gRPC (tonic) for calls to metadata nodes, HTTP/1.1 for calls to storage nodes. A simulation uses
//! HTTP/1.1 for all calls, because the libraries tonic and h2 use their own clocks and randomness. Services are
//! independent of the transport: they implement [`Handler`] to answer calls and use [`Transport`] to make them.
//!
//! No call outlives its deadline (L3 in `docs/internals/invariants.md`). A [`CallError`] says whether the call may have
//! taken effect. [`Security`] ensures that a handler only sees calls that the caller's certificate allows (X7).
//!
//! # Limits
//! `limits.rs`: message sizes, connections per peer, bytes being received per process.

mod grpc;
mod handler;
mod handshakes;
mod http;
pub mod limits;
mod message;
mod security;
#[cfg(test)]
mod test_security;
mod transport;

pub use grpc::{GrpcTransport, serve_grpc};
pub use handler::{Handler, Router};
pub use http::{HttpTransport, serve_http, serve_within};
pub use message::{Failure, Message, Method};
pub use security::{Caller, MethodRight, Peer, Security};
pub use transport::{CallClass, CallError, Transport};
