//! The admin operations on regions, replication and failover. [`cairn_model::admin`] has the rules of the admin API.

pub mod failover;
pub mod reclaim;
pub mod region;
pub mod replication;

pub use crate::pairs::places::BucketReference;
pub use crate::pairs::rules::RuleOptions;
