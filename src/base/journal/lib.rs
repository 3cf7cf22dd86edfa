//! An append-only log on one disk, with group commit and crash recovery. Fragment segments and Raft logs are built on
//! it.
//!
//! The writer collects many appends into one *flush*: a single write followed by a single sync. All parts of a flush
//! have digests. The digests are seeded with a random per-file salt, so old bytes in reused disk space never look
//! valid. A finished file ends with a *seal*: a flush without records, which says that nothing follows.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`. S1: acknowledged records survive a crash; any other append survives
//! completely or not at all. S3: recovery may be interrupted and repeated. S4: after a failed write or sync, no further
//! append is acknowledged. S6: damage in a flush that is known to be synced is always reported. It is never mistaken
//! for a write that a crash left unfinished (a *torn* write). A synced sector is overwritten only when its file is
//! reused, with a new id and a new salt.
//!
//! # Crash
//! Recovery reads the newest file, truncates it after its last good flush and seals it. New records always go to a new
//! file.
//!
//! A failed write or sync leaves a *fence* file, which stores the end of the last durable flush. The journal is then
//! read-only. Opening it with [`OnFence::Lift`] makes it writable again, and discards all bytes after that flush. Those
//! bytes cannot be trusted: after a failed sync, the operating system might return bytes that never reached the disk,
//! and a later sync might falsely report success.
//!
//! A lack of space fences nothing, even if it hits a write, as it can on a copy-on-write file system. The journal cuts
//! the failed write off, and goes on when there is space again.
//!
//! # Limits
//! See [`limits`]. The queue of appends is bounded: if it is full, an append is refused as busy.
//!
//! The file format is described in `docs/internals/formats/journal.md`.

mod bytes_at;
mod compose;
mod error;
mod fence;
mod file_header;
mod files;
mod flush;
mod frame;
#[cfg(test)]
mod golden;
mod journal;
pub mod limits;
mod options;
mod position;
mod queue;
mod read;
mod record;
mod recovery;
mod replay;
mod roll;
mod walk;
mod window;
mod writer;

pub use error::{AppendError, Damage, OpenJournalError, ReadJournalError, ReleaseError};
pub use journal::{Journal, Pending};
pub use options::{JournalOptions, OnFence, PayloadCheck, Reserve};
pub use position::{FileId, Position, RecordPlace};
pub use read::Head;
pub use record::{JournalRecord, RecordPayload};
pub use recovery::{Cut, JournalRecovered};
pub use replay::{Replay, ReplayDepth, ReplayStep, ReplayedRecord};
