//! The `?lifecycle` document of a bucket: when versions expire or move to a colder class, and when uploads are aborted.
//!
//! A [`LifecycleConfiguration`] is the document. A [`Lifecycle`] is compiled from it, for fast look-ups by key.
//!
//! # Invariants
//!
//! Only [`Lifecycle::plan`] decides what happens to a version or upload. The walk, the preview and the headers all
//! call it, so they cannot disagree.
//!
//! A client gets back the XML elements that it sent, because Terraform compares them with its own. A rule without an
//! id gets one, and a transition without a time gets 0 days. An unknown element is refused: ignoring a condition would
//! widen a rule that deletes data.
//!
//! MinIO's own actions work on every server. Forms that AWS refuses as mistakes need [`Grammar::Minio`].
//!
//! # Not here
//!
//! Locks and pending replication can hold an action back. The shard checks those when it applies the action.

mod check;
mod compiled;
mod filter;
mod headers;
mod json;
mod minio;
mod plan;
mod read;
mod rule;
mod write;

pub use compiled::Lifecycle;
pub use filter::{Conditions, Exclusion, Scope};
pub use headers::{MINIMUM_SIZE_HEADER, RemovalNotice};
pub use minio::{MinioActions, ToTier};
pub use plan::{Action, Content, Day, Layout, Plan, Standing, Step, Subject, Terms};
pub use read::{Grammar, unknown_destination};
pub(crate) use read::{in_range, parse_date};
pub use rule::{
    Expiration, LifecycleConfiguration, LifecycleRule, MinimumSize, NoncurrentAge, NoncurrentTransition, Transition,
    When, coldness,
};
pub(crate) use write::write_when;

/// The name of the bucket document that holds the rules.
pub const DOCUMENT: &str = "lifecycle";

#[cfg(test)]
mod tests;
