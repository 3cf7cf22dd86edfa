//! Rebuilds lost fragments, moves data between disks, and deletes fragments that no row references.
//!
//! A [`Healer`] runs beside the leader of the root shard. It decides which disk gets which place of a placement group,
//! and counts the blobs in danger. A [`Filler`] runs on each storage node. It gives the node's disks the fragments that
//! they lack, in the order set by the healer.
//!
//! [`DegradedMarks`] notes in the catalog (the metadata) which fragments the disks found damaged.
//!
//! A [`Collector`] does three things. It deletes the fragments of runs that are on the garbage tables of the shards. It
//! searches ("sweeps") the disks for fragments that are not referenced by any row, for example those of a crashed
//! gateway. And it corrects a blob's row if a fragment is listed as missing but has reached its disk after all. The
//! collector's in-memory state is only an optimisation, so a collector may be restarted at any time, and several may
//! run at once.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`.
//!
//! - D5: the last copy of a fragment is deleted only in two cases. Either a garbage row owns its run, or the blob's
//!   shard has confirmed that no run references the blob and none ever will. That confirmation must come after the disk
//!   has listed the fragment. A fragment's age, a clock or an earlier answer of the shard is never enough.
//! - D7: a former disk keeps its fragments until the new disk has them all.
//! - D8: once writes have stopped, one complete round of garbage collection leaves no unreferenced fragment on the
//!   disks that are up.
//! - E10: a garbage row is kept for readers for at most one day. A disk that is down never delays the row's removal.
//!
//! # Crash
//! Fragments are deleted before the row that names them. After a crash at any point the row is still there, and the
//! next round deletes the rest. Deleting a fragment twice is harmless.
//!
//! # Limits
//! See [`limits`].
//!
//! # Not here
//! A deleted bucket leaves a mark (a "seal") in the shards. The leader of the root shard removes these marks
//! (`cairn-metadata`). Compaction frees the disk space of deleted fragments (`cairn-storage`).

mod collector;
mod degraded;
mod disks;
mod error;
mod fill;
mod garbage;
mod heal;
mod jobs;
pub mod limits;
mod map;
mod marks;
mod places;
mod report;
mod restored;
mod round;
mod sweep;
mod verify;

#[cfg(test)]
mod tests;

pub use collector::{Collector, CollectorSettings};
pub use error::{CollectError, DiskStep, ShardStep};
pub use fill::{Backlog, Filler};
pub use heal::{Healer, HealerSettings, LeadingBoard};
pub use map::{change_map, grow_map};
pub use marks::DegradedMarks;
pub use report::CollectionReport;
pub use restored::{BlobStore, CheckPosition, LostObject, RestoreCheck};
pub use verify::VerifiedRedundancy;
