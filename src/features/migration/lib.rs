//! Runs migrations, and proves their result (`docs/operate/migrate.md`).
//!
//! The operations in [`admin`] store orders. [`MigrateJob`] carries them out in the replicators, in *passes*: a pass
//! walks the source and the bucket side by side, and copies the differences or [verifies](verify) each key.
//!
//! # Invariants
//! A stored cursor never passes a key that is neither done nor counted as set aside. An outage sets nothing aside.
//! A copy whose original is gone is hidden. It is freed only after the proof of `finish`.
//!
//! # Crash
//! A replicator stores nothing of its own, and every step may be repeated.
//!
//! # Not here
//! The plan and the copy of one key (`cairn-imports`), and the calls to a source (`cairn-sources`).

pub mod admin;
mod buckets;
pub mod expiry;
pub mod hidden;
mod identity;
mod job;
pub mod limits;
mod own_object;
mod phases;
pub mod plan;
mod problems;
mod progress;
mod proof_error;
mod second_listing;
pub mod settings;
mod task;
pub mod verify;
mod walk;
mod write_back;

pub use job::MigrateJob;
pub use proof_error::ProofError;
