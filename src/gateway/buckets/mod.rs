//! A cache of buckets and their configuration.
//!
//! # Invariants
//! C7, E5: a cached configuration is used only if a shard checks its version. The shard refuses the request if the
//! version is outdated, or if the bucket is being deleted. A missing bucket is not cached. Policies are compiled once
//! for each version of a bucket's configuration.

mod access;
mod bucket;
mod directory;

pub(crate) use access::Unreadable;
pub(crate) use bucket::Bucket;
pub(crate) use directory::{Buckets, Freshness, Moment, QualifiedName};
