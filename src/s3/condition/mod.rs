//! The conditions that a request may set, such as `If-Match`.
//!
//! # Invariants
//!
//! Conditions of reads are evaluated here. Conditions of writes are only *parsed* here: they are evaluated when the
//! write is committed, so that exactly one of several concurrent conditional creates succeeds (invariant C4 in
//! `docs/architecture.md`).

mod delete;
mod etag;
mod read;
mod rename;
mod write;

pub use delete::DeleteConditions;
pub use etag::{ETag, ETagMatch};
pub use read::{ReadConditions, UnmetCondition};
pub use rename::RenamePreconditions;
pub use write::WritePrecondition;
