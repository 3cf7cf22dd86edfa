//! The `?replication` document of a bucket: which versions are copied to which other buckets.
//!
//! S3 has two schemas for this document. In the first, a rule has a `Prefix`. In the second, it has a `Filter`, a
//! `Priority` and `DeleteMarkerReplication`.
//!
//! # Invariants
//!
//! A client gets back exactly the XML elements that it sent, because Terraform compares the returned configuration with
//! its own. There is one exception: a rule that is sent without an id gets a generated one, as on AWS.
//!
//! # Not here
//!
//! This module does not know whether a destination exists. `cairn-replication` stores the rules and applies them.

mod check;
mod filter;
mod read;
mod rule;
mod status;
mod write;

pub use filter::{Conditions, Exclusion, Filter, RuleScope, Tag};
pub use rule::{
    BucketArn, Destination, ReplicationConfiguration, ReplicationRule, SourceSelection, Switch, TimedSwitch,
};
pub use status::{ReplicationStatus, ShownReplication};

#[cfg(test)]
mod tests;
