//! Object lock, which protects versions from being deleted.
//!
//! # Invariants
//!
//! The mode and the date of a retention always come together. Dates are only parsed here. This crate has no clock, so
//! the caller checks that they lie in the future ([`check_retention_date`]). The shard that stores the version
//! decides whether a retention may be shortened.

mod bucket_lock;
mod version_lock;

pub use bucket_lock::{DefaultRetention, ObjectLockConfiguration, RetentionPeriod};
pub use version_lock::{
    GovernanceBypass, LegalHold, RequestedLock, check_retention_date, no_lock_configuration, parse_retention,
    retention_xml,
};

#[cfg(test)]
mod tests;
