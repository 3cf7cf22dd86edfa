//! Object lock, which protects versions from being deleted.
//!
//! A *retention* protects a version until a date. It has a mode: in governance mode a caller with a special permission
//! may override it, and in compliance mode nobody may. A *legal hold* protects a version until the hold is turned off.
//!
//! # Invariants
//!
//! The mode and the date of a retention always come together. Dates are only parsed here. This crate has no clock, so
//! the caller checks that a date lies in the future ([`check_retention_date`]). The shard that stores the version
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
