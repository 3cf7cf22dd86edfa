//! A load generator for any S3 endpoint, and the benchmarks that measure Cairn's own performance
//! (`docs/internals/benchmarks.md`).
//!
//! # Invariants
//! In an open loop (a fixed request rate), the latency of an operation is measured from its scheduled start, even if it
//! had to wait for a free connection. So if the server stalls, the latency of every request that was due meanwhile
//! includes the stall. (Leaving those delays out is a common mistake, known as "coordinated omission".)
//!
//! The client checks the status of every answer, the length of each object that it reads, and the number of keys in
//! each complete listing. A wrong answer counts as an error and not as an operation.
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
mod delays;
mod drive;
mod events;
#[cfg(test)]
mod fake_server;
mod figure;
mod floor;
mod healing;
mod identity;
mod keys;
mod lifecycle;
pub mod limits;
mod load;
mod logs;
mod operation;
mod oss;
mod outcome;
mod payload;
mod pieces;
mod random;
mod replication;
mod select;
mod server_process;
mod server_use;
mod signature;
mod size;
mod table;
mod target;
mod tenants;
mod tls_cost;
mod website;

#[cfg(test)]
mod tests;

pub use arguments::BenchArguments;
pub use command::run;
