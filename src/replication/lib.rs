//! Replication between buckets, in one cluster or in two linked regions.
//!
//! To begin reading: `rules` says which versions go where, `replicator` follows the changes, `ship` sends them, `site`
//! receives them, and `compare` finds and repairs differences. docs/internals/tour.md has a tour.

pub mod announcement;
pub mod compare;
pub mod coverage;
pub mod destinations;
pub mod homes;
pub mod limits;
pub mod link;
pub mod regions;
mod replication;
pub mod replicator;
mod reports;
pub mod rules;
pub mod ship;
pub mod site;
pub mod status;
pub mod throttle;

pub use replication::{Replication, ReplicationParts};

#[cfg(test)]
mod tests;
