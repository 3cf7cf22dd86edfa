//! Creates, configures and deletes buckets across shards. The root shard has the list of buckets; every shard that
//! holds keys of a bucket must know the bucket's configuration version.
//!
//! # Invariants
//! E5: a change is acknowledged once every shard of the bucket has recorded it. C6: a bucket is deleted only after
//! every shard has found it empty and sealed it.
//!
//! # Crash
//! Every step may be repeated. A caller may crash while it creates or changes a bucket. The work is then completed by
//! the next caller that finds a shard without the new configuration ([`record_configuration`]). The leader of the root
//! shard completes interrupted deletions.

mod configure;
mod create;
mod delete;
mod readers;
mod submitter;

use cairn_catalog::command::BucketScope;
use cairn_catalog::reply::{BucketChanged, Reply};
use cairn_types::{LogIndex, ShardId};

pub use configure::{record_configuration, set_bucket_document};
pub use create::{NewBucket, create_bucket};
pub use delete::delete_bucket;
pub(crate) use delete::delete_with;
pub(crate) use submitter::Submitter;

use crate::error::MetadataError;

/// A bucket's id and configuration version, as read from the root shard.
#[derive(Clone, Copy)]
struct BucketLookup {
    scope: BucketScope,
    /// The log index of the root shard at the time when `scope` was read.
    at: LogIndex,
}

/// Extracts the bucket's id and configuration version from a reply of the root shard.
fn lookup_of_reply(reply: Reply) -> Result<BucketLookup, MetadataError> {
    match reply {
        Reply::BucketChanged(BucketChanged { bucket, config_version, at, .. }) => {
            Ok(BucketLookup { scope: BucketScope { bucket, config_version }, at })
        }
        _ => Err(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }),
    }
}
