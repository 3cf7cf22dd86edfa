//! Signs requests for our own clients: the benchmark, the command-line tools and tests.
//!
//! # Not here
//!
//! A signer does not send anything: it changes headers or returns a query. The caller must send exactly what was
//! signed.

mod chunk_framer;
mod signer;

pub use chunk_framer::ChunkFramer;
pub use signer::{SignedPolicy, Signer, UnsignedRequest};
