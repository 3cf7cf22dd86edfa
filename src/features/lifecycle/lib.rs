//! The *walk*: the background job that reads the versions of buckets in key order, applies their lifecycle rules, and
//! feeds their inventories. `docs/internals/design/lifecycle.md` gives the reasons for its design.
//!
//! The work is cut into short *turns*, so that buckets share a replicator. A turn of a walk (`walk`) expires versions,
//! and only notes where moves are due. A turn of moves (`moves`) takes versions to one class. `schedule` decides whose
//! turn it is, and `job` runs the turns. `idle_uploads` is a job of its own, which needs no rule.
//!
//! # Invariants
//! Nothing here is trusted with a removal: each action names the facts that it was decided on, and the shard checks
//! them. Memory does not grow with the number of versions, of a bucket or of a key.
//!
//! # Crash
//! Each turn of a walk ends with one write of its place and its inventory checkpoint. All else may be repeated.

mod access_log;
mod aftermath;
mod all_versions;
mod buckets;
mod expiry;
mod idle_uploads;
mod job;
mod limits;
mod moves;
mod pages;
pub mod preview;
mod progress;
mod ruled_bucket;
mod schedule;
mod timing;
mod turn;
mod walk;

pub use idle_uploads::IdleUploadsJob;
pub use job::WalkJob;
