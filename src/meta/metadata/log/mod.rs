//! The Raft log of a node: one log on disk for all shards.
//!
//! # Invariants
//! A vote is durable before it is given (R7 in docs/internals/invariants.md). Appends complete in order, and each only
//! after it is synced. So a member counts towards the majority for an entry only when its copy of the entry is durable.
//!
//! If the synced part of the log is damaged or lacks an entry, the node is quarantined: it no longer votes or answers
//! (R8). A full device can refuse an entry. Such an entry does not count as missing: the refusal stops the shard, so no
//! later entry is acknowledged.
//!
//! A file is deleted only when no shard needs its entries. A file also holds other facts: each shard's vote and last
//! purged entry, and each node's *generation* (a counter of the node's starts). Before the file is deleted, a
//! *checkpoint* record saves these facts in a later file.
//!
//! # Concurrency
//! The journal has a single writer, which keeps the order of the calls. It writes the appends, votes, truncations and
//! purges of all shards, with one write and one sync for everything that is queued. (A truncation removes the newest
//! entries of a shard; a purge removes the oldest.) Entries stay in memory until they are purged. If the log grows
//! long, however, the oldest entries are dropped from memory and read from disk when needed.
//!
//! # Crash
//! A restart replays the log from the oldest file. A checkpoint contains exactly the votes and purges that result from
//! all records before it.
//!
//! The records are described in `docs/internals/formats/raft.md`.

mod entries;
mod open;
mod records;
mod storage;
mod store;
mod stretches;
mod tail;
#[cfg(test)]
mod tests;

pub use open::OpenLogError;
pub(crate) use open::{LogFault, OpenedLog, open_log};
pub(crate) use records::GenerationRecord;
pub(crate) use storage::ShardLogStorage;
pub(crate) use store::{LogStore, ShardLog};
#[cfg(test)]
pub(crate) use stretches::STRETCH_BYTES;
