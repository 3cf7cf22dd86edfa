//! The conditions that a request may set, such as `If-Match`.
//!
//! # Invariants
//!
//! Conditions of reads are evaluated here. Conditions of writes are only *parsed* here: they are evaluated when the
//! write is committed. So exactly one client succeeds if several clients create the same key with `If-None-Match: *`
//! (invariant C4 in `docs/internals/invariants.md`).

mod delete;
mod etag;
mod read;
mod write;

pub use delete::DeletePreconditions;
pub use etag::ETagMatch;
pub use read::{ReadConditions, UnmetCondition};
pub(crate) use write::read_precondition;
pub use write::{RenamePreconditions, precondition_failed};
