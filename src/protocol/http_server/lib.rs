//! The server side of HTTP connections, for the S3 port, the link between regions and the admin port.
//!
//! [`connections`] bounds the number of open connections. [`entrance`] reads the PROXY header and makes the TLS
//! handshake. [`http1`] reads requests and writes answers.
//!
//! # Invariants
//! X2 in `docs/internals/invariants.md`: the memory and the time that a client can occupy are bounded.
//!
//! # Cancel safety
//! Dropping the future that serves a connection closes the connection, and drops its running request.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The meaning of a request (`cairn-gateway`, `cairn-regions`, `cairn-admin-listener`), and calls between the nodes of
//! one cluster (`cairn-rpc`).

pub mod connections;
pub mod entrance;
pub mod http1;
pub mod limits;
mod refusal_log;

pub use refusal_log::RefusalLog;
