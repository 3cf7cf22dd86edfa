//! The janitor deletes the rows that replication no longer needs: removal rows, and abandoned arriving uploads. An
//! *arriving upload* collects the parts of a large version that comes from another bucket.
//!
//! # Invariants
//! A removal row stays as long as another bucket holds the version, unless that copy is marked as removed.
//! The row also stays if the other bucket is unreachable, and for `UNLINKED_REMOVAL_KEPT` if its region is not linked.
//! Without the row, a comparison could bring the version back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::format::SHARED_REMOVALS_FORMAT;
use cairn_catalog::query::{Exported, ListedRemoval, VersionCursor};
use cairn_catalog::rows::{BucketAddress, RemovalRow, SOURCE_DOCUMENT, VersionName};
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_metadata::DeletionPermit;
use cairn_runtime::boxed;
use cairn_types::{ShardId, UnixMillis};
use futures::{StreamExt, TryStreamExt, stream};

use super::deadline;
use crate::Replication;
use crate::limits::{
    ARRIVING_UPLOAD_AGE_MAX, DUE_SEARCH_PAUSE, JANITOR_PERIOD, REMOVALS_FORGOTTEN_AT_ONCE, UNLINKED_REMOVAL_KEPT,
};
use crate::link::LinkError;
use crate::remote::{abort_unneeded_uploads, has_open_uploads, last_drop, remote_of, sends_removal};
use crate::replicator::is_in_use;
use crate::rules::Rules;
use crate::site::delivery::{self, Cursors, LastChange};
use crate::site::{LocalBucket, SiteError, reason};

/// Runs the janitor once in each period.
pub struct JanitorJob(pub Replication);

impl ProblemSource for JanitorJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for JanitorJob {
    /// The first pass runs soon after the start, because a replicator may be restarted more often than once a day.
    fn plan(&self) -> Plan {
        Plan {
            name: "replication-janitor",
            runs_on: RunsOn::Coordinator,
            first_pause: DUE_SEARCH_PAUSE,
            pause: JANITOR_PERIOD,
            retry_pause: DUE_SEARCH_PAUSE,
            overdue_after: 3 * JANITOR_PERIOD,
            busy_percent: 100,
            in_doubt: InDoubt::Waits,
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(is_in_use(&self.0).await? || has_open_uploads(&self.0).await? || has_arriving_uploads(&self.0).await?)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(vec!["removes abandoned transfers, and the records of delivered deletes".to_owned()])
    }

    #[boxed]
    async fn run(&self, _: &Pass) -> Result<(), JobError> {
        // The replicator may be on the roster only for another job.
        if self.has_work().await? {
            run_janitor(&self.0).await?;
        }
        Ok(())
    }
}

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
    let mut result = abort_unneeded_uploads(replication).await;
    for id in buckets {
        if let Some(bucket) = replication.active_bucket(id).await? {
            let permit = client.permit_deletion(deadline(replication)).await?;
            let aborted = abort_old_uploads(replication, &permit, &bucket, ARRIVING_UPLOAD_AGE_MAX).await;
            result = forget_removals(replication, &permit, &bucket).await.and(aborted).and(result);
        }
    }
    result
}

pub(super) async fn abort_old_uploads(
    replication: &Replication,
    permit: &DeletionPermit,
    bucket: &LocalBucket,
    age: Duration,
) -> Result<(), SiteError> {
    let (objects, mut from) = (&replication.objects, VersionCursor::start());
    while !from.is_end() {
        let page = objects.list_arriving_uploads(&bucket.view, &from).await?;
        for upload in page.entries {
            if permit.now().since(upload.row.begun) >= age {
                let aborted = objects.abort_arriving_upload(&bucket.view, &upload.name, upload.row.upload).await;
                aborted.map_err(|error| SiteError::unavailable(&error))?;
            }
        }
        from = page.next;
    }
    Ok(())
}

async fn forget_removals(
    replication: &Replication,
    permit: &DeletionPermit,
    bucket: &Arc<LocalBucket>,
) -> Result<(), SiteError> {
    // Disabled rules count too, because they can be enabled again.
    let rules = Rules::of_documents(&bucket.documents).map_err(|error| SiteError::Unavailable(error.to_string()))?;
    let destinations: BTreeSet<_> = rules.rules.into_iter().map(|rule| rule.destination).collect();
    let mut from = VersionCursor::start();
    while !from.is_end() {
        let page = replication.objects.list_removals(&bucket.view, &from).await?;
        let Needs { held: needed, unlinked } = find_needs(replication, bucket, &destinations, &page.entries).await?;
        let waits = |entry: &ListedRemoval| unlinked.contains(&entry.name) && awaits_link(&entry.row, permit.now());
        let unneeded = page.entries.iter().filter(|entry| !needed.contains(&entry.name) && !waits(entry));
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

/// The removal rows that other buckets may still need.
#[derive(Default)]
struct Needs {
    /// Another bucket holds the version, and only the row says that the version was removed.
    held: BTreeSet<VersionName>,
    /// The region of the other bucket is not linked, but may be linked again.
    unlinked: BTreeSet<VersionName>,
}

/// Returns whether a row still waits for a region that is not linked. The wait begins when the row is marked.
pub(super) fn awaits_link(row: &RemovalRow, now: UnixMillis) -> bool {
    row.unneeded_since.is_some_and(|since| now.since(since) < UNLINKED_REMOVAL_KEPT)
}

/// Asks the other buckets which of the removed versions they hold. For a replica, the other bucket is its source. For a
/// version that was written in `bucket`, it is any of `destinations`.
async fn find_needs(
    replication: &Replication,
    bucket: &Arc<LocalBucket>,
    destinations: &BTreeSet<BucketAddress>,
    removals: &[ListedRemoval],
) -> Result<Needs, SiteError> {
    let mut questions: BTreeMap<&BucketAddress, Vec<&ListedRemoval>> = BTreeMap::new();
    for entry in removals {
        let mut others: BTreeSet<&BucketAddress> = entry.row.source.iter().chain(&entry.row.sent_by).collect();
        others.extend(destinations.iter().filter(|_| entry.row.source.is_none()));
        let adopting =
            bucket.routes.iter().filter(|route| entry.row.source.iter().any(|of| route.selection.adopts(of)));
        others.extend(adopting.map(|route| &route.destination));
        for other in others {
            questions.entry(other).or_default().push(entry);
        }
    }
    let mut needs = Needs::default();
    for (other, entries) in questions {
        match needed_by(replication, bucket, other, &entries).await {
            Ok(names) => needs.held.extend(names),
            Err(SiteError::Link(LinkError::NotLinked)) => {
                for ListedRemoval { name, row, .. } in entries {
                    // A rule keeps its undelivered changes until it is disabled, and the removal may be one of them.
                    let has_rule = row.source.is_none() && destinations.contains(other);
                    let names = if has_rule { &mut needs.held } else { &mut needs.unlinked };
                    names.insert(name.clone());
                }
            }
            // The other bucket is gone, and its versions with it.
            Err(SiteError::Refused(failure)) if failure.reason == reason::DST_BUCKET_NOT_FOUND => {}
            Err(error) => return Err(error),
        }
    }
    Ok(needs)
}

/// Returns whether a bucket has an arriving upload, as a read from its origin leaves one. A migration removes its own.
async fn has_arriving_uploads(replication: &Replication) -> Result<bool, SiteError> {
    let client = replication.metadata();
    for shard in client.data_shards(deadline(replication)).await? {
        let shares = client.untidy_shares(shard, deadline(replication)).await?;
        if shares.iter().any(|share| share.row.arriving_uploads > 0 && !share.row.keeps_tombstones) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the removals that a remote has yet to get. Nothing is fetched back from a remote, so it needs no other row.
async fn needed_by_remote(
    replication: &Replication,
    bucket: &LocalBucket,
    other: &BucketAddress,
    entries: &[&ListedRemoval],
) -> Result<Vec<VersionName>, SiteError> {
    let Some(route) = bucket.route_to(other) else { return Ok(Vec::new()) };
    let (view, deadline) = (&bucket.view, deadline(replication));
    let sent =
        entries.iter().filter(|entry| sends_removal(&route.selection, view.versioning, &entry.name.key, &entry.row));
    let names: Vec<_> = sent.map(|entry| entry.name.clone()).collect();
    let tracked =
        Cursors::read(&replication.objects, view, route.reader, &names, deadline).await?.export(deadline).await?;
    let readers = delivery::readers(replication.metadata(), view.id, route.reader, deadline).await?;
    let has_gap = readers.iter().any(|(_, reader)| reader.row.gap.is_some());
    let needed =
        names.into_iter().zip(tracked).filter(|(_, tracked)| has_gap || tracked.delivery != LastChange::Passed);
    let mut needed: Vec<_> = needed.map(|(name, _)| name).collect();
    // The source keeps a version whose delete was dropped. Only the row keeps a migration from copying it back.
    if bucket.documents.iter().any(|(name, _)| name == SOURCE_DOCUMENT) {
        let dropped = last_drop(replication, bucket, route).await?;
        needed.extend(entries.iter().filter(|entry| entry.row.removed <= dropped).map(|entry| entry.name.clone()));
    }
    Ok(needed)
}

/// Returns the removed versions that `other` holds, except the replicas that stay for good and have their mark.
async fn needed_by(
    replication: &Replication,
    bucket: &Arc<LocalBucket>,
    other: &BucketAddress,
    entries: &[&ListedRemoval],
) -> Result<Vec<VersionName>, SiteError> {
    if remote_of(other).is_some() {
        return needed_by_remote(replication, bucket, other, entries).await;
    }
    let counterpart = replication.counterpart(bucket, other);
    let names: Vec<_> = entries.iter().map(|entry| entry.name.clone()).collect();
    let answers = counterpart.holds(&names).await?;
    // Before format 2, this cluster can go back to a release that does not know the mark.
    let format = replication.metadata().format(ShardId::ROOT, deadline(replication)).await?.format;
    let (mut needed, mut staying) = (Vec::new(), Vec::new());
    for (ListedRemoval { name, row, .. }, is_held) in entries.iter().copied().zip(answers) {
        let travels = (row.marker && !row.expired)
            || bucket.route_to(other).is_some_and(|route| route.selection.selects_removal(&name.key, row));
        let is_adopted = |source| bucket.route_to(other).is_some_and(|route| route.selection.adopts(source));
        let stays = row.source.as_ref().is_none_or(is_adopted) && !travels && format >= SHARED_REMOVALS_FORMAT;
        let names = if stays { &mut staying } else { &mut needed };
        names.extend(is_held.then(|| name.clone()));
    }
    let replicas = counterpart.export(&staying).await?;
    for (name, replica) in staying.into_iter().zip(replicas) {
        if !matches!(replica, Exported::Version(replica) if replica.row.is_removed_at_source()) {
            needed.push(name);
        }
    }
    Ok(needed)
}
