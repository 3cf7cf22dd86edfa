//! Replication between buckets, in one cluster or in two linked regions.

pub mod compare;
pub mod homes;
pub mod limits;
pub mod link;
pub mod regions;
mod replication;
pub mod replicator;
pub mod rules;
pub mod ship;
pub mod site;
pub mod status;
pub mod testing;
pub mod throttle;

pub use replication::{Replication, ReplicationParts};

#[cfg(test)]
mod tests;
