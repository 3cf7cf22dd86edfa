//! Changes the configuration of a bucket.

use cairn_catalog::command::{BucketScope, RecordConfiguration, SetBucketDocument};
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::Refusal;
use cairn_runtime::{Instant, boxed};
use cairn_types::BucketId;

use super::{BucketLookup, next_step_deadline};
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::session::WriterSession;

/// Sets or removes a sub-resource of a bucket, such as its policy. Returns once every shard of the bucket has the new
/// configuration version. From then on, the shards refuse commands that are based on the old configuration.
#[boxed]
pub async fn set_bucket_document(
    session: &WriterSession,
    change: SetBucketDocument,
    deadline: Instant,
) -> Result<BucketScope, MetadataError> {
    let lookup = BucketLookup::from(session.submit(Route::ROOT, change, deadline).await?);
    record(session, lookup, deadline).await
}

/// Records the current configuration version of a bucket in every shard of the bucket. This finishes the work of a
/// caller that crashed while it was creating or changing the bucket. If a shard already has this version or a newer
/// one, nothing changes there.
#[boxed]
pub async fn record_configuration(
    session: &WriterSession,
    bucket: BucketId,
    deadline: Instant,
) -> Result<BucketScope, MetadataError> {
    let lookup = look_up(session.client(), bucket, deadline).await?;
    record(session, lookup, deadline).await
}

/// Records a configuration version in every shard of the bucket.
///
/// This must not bring back a bucket that was deleted after `lookup` was read from the root shard. A shard remembers
/// deleted buckets only for a while. So if `lookup` is too old, the shard cannot tell whether the bucket was deleted in
/// the meantime. It refuses with `LookupTooOld`. This function then looks the bucket up again and retries.
pub(super) async fn record(
    session: &WriterSession,
    mut lookup: BucketLookup,
    deadline: Instant,
) -> Result<BucketScope, MetadataError> {
    let deadline = next_step_deadline(session.client(), deadline);
    loop {
        match record_in_shards(session, lookup, deadline).await {
            Ok(()) => return Ok(lookup.scope),
            Err(MetadataError::Refused(Refusal::LookupTooOld(_))) => {
                lookup = look_up(session.client(), lookup.scope.bucket, deadline).await?;
            }
            Err(error) => return Err(error),
        }
    }
}

async fn record_in_shards(
    session: &WriterSession,
    lookup: BucketLookup,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let BucketLookup { scope, at } = lookup;
    let map = session.client().shard_map(deadline).await?;
    for shard in map.shards_of(scope.bucket) {
        let command = RecordConfiguration { scope, known_at: at };
        match session.submit(Route::Shard(shard.id), command, deadline).await {
            // The shard already has a newer version, which replaces this one.
            Ok(()) | Err(MetadataError::Refused(Refusal::StaleConfiguration(_))) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

pub(super) async fn look_up(
    client: &MetadataClient,
    bucket: BucketId,
    deadline: Instant,
) -> Result<BucketLookup, MetadataError> {
    let query = FindBucket { bucket, ..FindBucket::default() };
    let answered = client.query_at(Route::ROOT, query, deadline).await?;
    let scope = BucketScope { bucket, config_version: answered.answer.row.config_version };
    Ok(BucketLookup { scope, at: answered.at })
}
