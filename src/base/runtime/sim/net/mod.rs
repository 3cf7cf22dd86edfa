//! A network in memory: streams between simulated nodes, with latency, partitions, resets and power failures.
//!
//! # Invariants
//! The bytes of a stream arrive in order or not at all. All randomness comes from the seed of the run. A cut link holds
//! bytes back until it is restored, as TCP would, so the application needs deadlines of its own. A host without power
//! does not answer. Its peers get a reset when the host is back, or after [`KEEPALIVE`].
//!
//! # Limits
//! [`PIPE_BYTES_MAX`] for each direction of a stream, [`BACKLOG_MAX`] connections that wait to be accepted.

mod connection;
mod fabric;
mod faults;
mod network;
mod stream;

use std::time::Duration;

pub(super) use self::fabric::Fabric;
pub use self::faults::SimNet;
pub(super) use self::network::NodeNetwork;

/// Maximum number of bytes in flight in one direction of a stream. Further writes wait.
const PIPE_BYTES_MAX: usize = 256 * 1024;
/// Writes are split into chunks of at most this size. Each chunk gets its own random latency.
const CHUNK_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of connections that wait to be accepted by one listener.
const BACKLOG_MAX: usize = 1_024;
/// This long after a host loses power, its peers reset their connections to that host.
const KEEPALIVE: Duration = Duration::from_secs(60);
