//! The metadata state machine, as pure functions. The crate `metadata` keeps the rows of a shard in a key-value engine
//! and calls this crate: [`apply`](apply::apply) takes one committed command and returns the rows to write and the
//! reply; [`answer`](answer::answer) answers a query from the rows.
//!
//! # Invariants
//! [`apply`](apply::apply) is deterministic: given the same rows, `ShardContext`, log index and command, every member
//! computes the same writes and the same reply. A refusal is a reply, never an error. These invariants from
//! `docs/internals/invariants.md` depend on this crate: E1 (a command takes effect at most once), E2 (a run has one
//! holder), E3 (abandoned blobs are never added), E5 (later requests obey a recorded configuration), E8 (counters are
//! exact), E9 (a feed's reader is marked if it misses a change), E10 (tables are bounded) and C1–C6 (consistency).
//!
//! # Crash
//! The caller writes the changes of one command and its log index in one batch. So a crash never leaves a command half
//! applied.
//!
//! # Limits
//! See [`limits`]. A command writes a bounded number of rows. A query reads a bounded number of rows and says where it
//! stopped.
//!
//! # Not here
//! The crate `metadata` has the Raft log, the batching of commands and the key-value engine. Documents, policies and
//! maps are opaque bytes in this crate.

pub mod answer;
pub mod apply;
pub mod command;
pub mod format;
pub mod keys;
pub mod limits;
pub mod query;
pub mod reply;
pub mod rows;
pub mod state;
