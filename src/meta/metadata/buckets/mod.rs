//! Creates, configures and deletes buckets across shards. The root shard has the list of buckets; every shard that
//! holds keys of a bucket must know the bucket's configuration version.
//!
//! # Invariants
//! A change is acknowledged once every shard of the bucket has recorded it (E5 in docs/internals/invariants.md). A
//! bucket is deleted only after every shard has found it empty and has stopped accepting writes to it (C6).
//!
//! # Crash
//! Every step may be repeated. If a caller crashes while it creates or changes a bucket, some shards may lack the new
//! configuration. The next caller that notices this completes the work ([`record_configuration`]). The leader of the
//! root shard completes interrupted deletions.

mod configure;
mod create;
mod delete;
mod readers;

use cairn_catalog::command::BucketScope;
use cairn_catalog::reply::BucketChanged;
use cairn_runtime::Instant;
use cairn_types::LogIndex;

pub use configure::{record_configuration, set_bucket_document};
pub use create::{NewBucket, create_bucket};
pub use delete::delete_bucket;
pub(crate) use delete::{Submitter, delete_with};

use crate::client::MetadataClient;
use crate::limits::BACKGROUND_TIMEOUT;

/// Returns the deadline for the next step of a change that has begun. With slow disks, the earlier steps may have used
/// up the caller's time. A half-finished change would be worse than a late answer.
fn next_step_deadline(client: &MetadataClient, deadline: Instant) -> Instant {
    deadline.max(client.context().clock.now() + BACKGROUND_TIMEOUT)
}

/// A bucket's id and configuration version, as read from the root shard.
#[derive(Clone, Copy)]
struct BucketLookup {
    scope: BucketScope,
    /// The log index of the root shard at the time when `scope` was read.
    at: LogIndex,
}

impl From<BucketChanged> for BucketLookup {
    fn from(BucketChanged { bucket, config_version, at, .. }: BucketChanged) -> Self {
        Self { scope: BucketScope { bucket, config_version }, at }
    }
}
