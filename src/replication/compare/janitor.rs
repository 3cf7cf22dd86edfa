//! The janitor deletes the rows that replication no longer needs: removal rows, and abandoned arriving uploads. An
//! *arriving upload* collects the parts of a large version that comes from another bucket.
//!
//! # Invariants
//! A removal row stays as long as another bucket holds the version. The row also stays if the other bucket is
//! unreachable. Without the row, a comparison could bring the version back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::query::{ListedRemoval, VersionCursor};
use cairn_catalog::rows::{BucketAddress, VersionName};
use cairn_runtime::boxed;
use cairn_types::UnixMillis;
use futures::{StreamExt, TryStreamExt, stream};

use super::deadline;
use crate::Replication;
use crate::limits::{ARRIVING_UPLOAD_AGE_MAX, REMOVALS_FORGOTTEN_AT_ONCE};
use crate::link::LinkError;
use crate::rules::Rules;
use crate::site::{LocalBucket, SiteError, reason};

/// Cleans up every bucket once. A removal row is deleted when two consecutive passes find that it is not needed. If the
/// cleanup of one bucket fails, the other buckets are still cleaned up. The last error is returned.
///
/// # Cancel safety
/// Cancel-safe.
#[boxed]
pub async fn run_janitor(replication: &Replication) -> Result<(), SiteError> {
    let (client, mut buckets) = (replication.metadata(), BTreeSet::new());
    for shard in client.data_shards(deadline(replication)).await? {
        buckets.extend(client.untidy_shares(shard, deadline(replication)).await?.iter().map(|share| share.bucket));
    }
    let mut result = Ok(());
    for id in buckets {
        if let Some(bucket) = replication.bucket_by_id(id).await? {
            let aborted = abort_old_uploads(replication, &bucket, replication.context.clock.wall()).await;
            result = forget_removals(replication, &bucket).await.and(aborted).and(result);
        }
    }
    result
}

pub(super) async fn abort_old_uploads(
    replication: &Replication,
    bucket: &LocalBucket,
    now: UnixMillis,
) -> Result<(), SiteError> {
    let (objects, mut from) = (&replication.objects, VersionCursor::start());
    while !from.is_end() {
        let page = objects.list_arriving_uploads(&bucket.view, &from).await?;
        for upload in page.entries {
            if u128::from(now.0.saturating_sub(upload.row.begun.0)) >= ARRIVING_UPLOAD_AGE_MAX.as_millis() {
                let aborted = objects.abort_arriving_upload(&bucket.view, &upload.name, upload.row.upload).await;
                aborted.map_err(|error| SiteError::unavailable(&error))?;
            }
        }
        from = page.next;
    }
    Ok(())
}

async fn forget_removals(replication: &Replication, bucket: &Arc<LocalBucket>) -> Result<(), SiteError> {
    // Disabled rules count too, because they can be enabled again.
    let rules = Rules::of_documents(&bucket.documents).map_err(|error| SiteError::Unavailable(error.to_string()))?;
    let destinations: BTreeSet<_> = rules.rules.into_iter().map(|rule| rule.destination).collect();
    let mut from = VersionCursor::start();
    while !from.is_end() {
        let page = replication.objects.list_removals(&bucket.view, &from).await?;
        let needed = held_elsewhere(replication, bucket, &destinations, &page.entries).await?;
        let unneeded = page.entries.iter().filter(|entry| !needed.contains(&entry.name));
        let commands: Vec<_> = unneeded.map(|entry| forget(replication, bucket, &entry.name)).collect();
        stream::iter(commands).buffered(REMOVALS_FORGOTTEN_AT_ONCE).try_collect::<()>().await?;
        // An earlier pass may have marked a row as unneeded. If the row is needed after all, clear that mark.
        let marked = page.entries.iter().filter(|entry| entry.row.unneeded_since.is_some());
        for entry in marked.filter(|entry| needed.contains(&entry.name)) {
            let kept = replication.objects.keep_removal(&bucket.view, &entry.name).await;
            kept.map_err(|error| SiteError::unavailable(&error))?;
        }
        from = page.next;
    }
    Ok(())
}

async fn forget(replication: &Replication, bucket: &LocalBucket, name: &VersionName) -> Result<(), SiteError> {
    let forgotten = replication.objects.forget_removal(&bucket.view, name).await;
    forgotten.map(drop).map_err(|error| SiteError::unavailable(&error))
}

/// Returns the removed versions that another bucket still holds. For a replica, that bucket is its source. For a
/// version that was written in `bucket`, it is any of `destinations`.
async fn held_elsewhere(
    replication: &Replication,
    bucket: &Arc<LocalBucket>,
    destinations: &BTreeSet<BucketAddress>,
    removals: &[ListedRemoval],
) -> Result<BTreeSet<VersionName>, SiteError> {
    let mut questions: BTreeMap<&BucketAddress, Vec<VersionName>> = BTreeMap::new();
    for ListedRemoval { name, row, .. } in removals {
        let mut others: BTreeSet<&BucketAddress> = row.source.iter().chain(&row.sent_by).collect();
        others.extend(destinations.iter().filter(|_| row.source.is_none()));
        for other in others {
            questions.entry(other).or_default().push(name.clone());
        }
    }
    let mut held = BTreeSet::new();
    for (other, names) in questions {
        match replication.counterpart(bucket, other).holds(&names).await {
            Ok(answers) => held.extend(names.into_iter().zip(answers).filter(|pair| pair.1).map(|pair| pair.0)),
            // The region may be linked again later, so assume that it still holds the versions.
            Err(SiteError::Link(LinkError::NotLinked)) => held.extend(names),
            // The other bucket is gone, and its versions with it.
            Err(SiteError::Refused(failure)) if failure.reason == reason::DST_BUCKET_NOT_FOUND => {}
            Err(error) => return Err(error),
        }
    }
    Ok(held)
}
