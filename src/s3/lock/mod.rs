//! Object lock, which protects versions from being deleted.
//!
//! # Invariants
//!
//! The mode and the date of a retention always come together. Dates are only parsed here. This crate has no clock, so
//! the caller checks that they lie in the future ([`Retention::check_future`]). The shard that stores the version
//! decides whether a retention may be shortened.

mod bucket_lock;
mod legal_hold;
mod request;
mod retention;

pub use bucket_lock::{DefaultRetention, ObjectLockConfiguration, RetentionPeriod};
pub use legal_hold::LegalHold;
pub use request::{GovernanceBypass, RequestedLock};
pub use retention::{Retention, RetentionMode};

#[cfg(test)]
mod tests;
