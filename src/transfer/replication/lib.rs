//! Replication between buckets, in one cluster or in two linked regions, and to any S3 server (`remote`).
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
pub mod problems;
pub mod regions;
pub mod remote;
mod replication;
pub mod replicator;
mod reports;
pub mod rules;
pub mod ship;
pub mod site;
pub mod stamps;
pub mod status;

pub use cairn_remotes::throttle;
pub use replication::{Replication, ReplicationParts};

#[cfg(test)]
mod tests;
