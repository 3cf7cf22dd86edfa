//! The rows of the shards, and the state machine that applies Raft's entries to them.
//!
//! # Invariants
//! Members that have applied the same log index have the same rows (E7 in docs/internals/invariants.md). Therefore an
//! entry's changes, its index and the *running digest* (a hash of all writes so far, which members compare) are written
//! in one batch.
//!
//! An entry is first applied to the rows, then those rows are flushed to disk, and only then is the entry purged
//! (deleted) from the log (R6). This holds because Raft purges the log only up to its last snapshot, and a snapshot
//! covers only flushed entries.
//!
//! A refused command gets a reply, but an error while applying stops the member. A full disk does not stop the member:
//! writes to the key-value engine wait for space, and flushes are retried.
//!
//! # Crash
//! After a crash, the engine has the rows as of some earlier batch, and the log has the later entries. A received
//! snapshot replaces all rows of the shard in one step, or not at all.
//!
//! # Concurrency
//! Entries are first applied on the state machine's task, which reads only cached rows. An entry that needs other rows
//! is retried on a thread that is allowed to block.

mod apply;
mod machine;
mod misses;
mod shard_state;
mod snapshot;
mod view;

pub(crate) use machine::{FlushRounds, ShardMachine, ShardRaft};
pub(crate) use shard_state::{ShardState, StateParts, row_ranges};
pub(crate) use snapshot::{ShardSnapshot, SnapshotReader, rows_digest};
pub(crate) use view::Blocking;
