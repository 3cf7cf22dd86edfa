//! A load generator for any S3 endpoint, and the standard table of Cairn's own performance.
//!
//! # Invariants
//! In an open loop (a fixed request rate), the latency of an operation is measured from its scheduled start, even if it
//! had to wait for a free connection. So a server that stalls cannot hide the requests that it delayed (no "coordinated
//! omission"). The status of every answer is checked. So are the length of each object that is read, and the number of
//! keys in each complete listing. A wrong answer counts as an error and not as an operation.
//!
//! # Limits
//! See [`limits`]. The client must use little CPU, because it shares a machine with the server. So it uses one thread
//! by default, keep-alive connections, one payload with precomputed digests, and fixed-size histograms.
//!
//! # Not here
//! Tests of correctness under faults (`tests/`). This crate only measures. It never runs inside the simulator, so it
//! may read real clocks.

mod arguments;
mod command;
mod connection;
mod drive;
#[cfg(test)]
mod fake_server;
mod floor;
mod healing;
mod keys;
pub mod limits;
mod load;
mod operation;
mod outcome;
mod payload;
mod pieces;
mod random;
mod replication;
mod server_process;
mod server_use;
mod signature;
mod size;
mod table;
mod target;
mod tls_cost;

#[cfg(test)]
mod tests;

pub use arguments::BenchArguments;
pub use command::run;
