//! The HTTP/1.1 client for everything outside the cluster: other regions, S3 servers, receivers of traces, Kubernetes,
//! and an operator's requests to an admin port. The processes of one cluster call each other with `cairn-rpc`.
//!
//! An [`Endpoint`] says where a server is and which certificate it must show. An [`HttpClient`] sends requests to one
//! endpoint. Sockets, timers and tasks come from `cairn-runtime`, so the client also runs in the simulator.
//!
//! # Invariants
//! A request is sent at most once: the client never retries and follows no redirect. Only the caller knows whether a
//! request is safe to repeat, and [`HttpError`] says whether the server may have received it. The server's certificate
//! is checked before the first byte of a request is sent.
//!
//! # Limits
//! [`limits`], and the [`Timeouts`] of each client. The caller bounds the number of requests in flight.

mod answer;
mod client;
mod connection;
mod endpoint;
mod error;
pub mod limits;
mod outbound;
mod pool;
mod proxy;
mod request;
#[cfg(test)]
mod tests;
mod tls;

pub use answer::AnswerBody;
pub use client::{HttpClient, Reuse};
pub use endpoint::{Endpoint, Origin, UrlError};
pub use error::{BodyError, ConnectError, HttpError};
pub use limits::Timeouts;
pub use outbound::OutboundAllow;
pub use proxy::{Bypass, OutboundProxy};
pub use request::RequestBody;
pub use tls::{Trust, system_authorities};
