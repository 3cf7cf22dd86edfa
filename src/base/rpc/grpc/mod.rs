//! The gRPC transport, which is used for calls to metadata nodes ("control calls"). The protocol is in
//! `proto/cairn/rpc/v1/peer.proto`.

mod client;
mod server;
mod service;
mod shared_stream;
#[cfg(test)]
mod tests;

pub use client::GrpcTransport;
pub use server::serve_grpc;

#[allow(unreachable_pub, clippy::all, reason = "generated from proto/")]
mod proto {
    // `make fix` writes this file.
    include!("cairn.rpc.v1.rs");
}
