//! The Raft log of a node: one log on disk for all shards.
//!
//! # Invariants
//! R7: a vote is durable before it is given. An append completes only after its flush is synced, in the order of the
//! appends, so a leader counts only durable entries. R8: damage in the synced part of the log, or a missing entry,
//! quarantines the node. An entry that was refused because the device was full does not count as missing: the refusal
//! stops the shard, so no later entry is acknowledged. A file is deleted only when no shard needs its entries, and when
//! its votes, purges and generations have been copied to a later file.
//!
//! # Concurrency
//! The journal has a single writer, which keeps the order of the calls. Appends, votes, truncations and purges of all
//! shards go through it, with one write and one sync for everything that is queued. Entries stay in memory until they
//! are purged. If the log grows long, however, the oldest commands are dropped from memory and read from disk when
//! needed.
//!
//! # Crash
//! A restart replays the log from the oldest file. Each checkpoint records every shard's vote and purge point as of the
//! checkpoint's position in the log.
//!
//! The records are described in `docs/formats/raft.md`.

mod entries;
mod open;
mod reader;
mod records;
mod storage;
mod store;
mod tail;
#[cfg(test)]
mod tests;

pub(crate) use entries::ENTRY_BYTES;
pub use open::OpenLogError;
pub(crate) use open::{OpenedLog, open_log};
pub(crate) use records::GenerationRecord;
pub(crate) use storage::ShardLogStorage;
pub(crate) use store::{LogStore, ShardLog};
