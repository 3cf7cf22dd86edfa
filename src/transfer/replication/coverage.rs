//! The replicas that a bucket holds from third buckets, and whether they get another copy.
//!
//! A rule sends the versions that were written in its bucket. It does not send replicas on, so no version can travel in
//! a circle. But after the loss of a region, the replicas from there are the only copies. So a rule for existing
//! versions *adopts* the replicas of every region that was removed: it sends them like the bucket's own versions, with
//! their ids. Every other replica from a third bucket is *skipped*. Skipped replicas are counted, and stop a handover.

use std::collections::BTreeSet;
use std::ops::Range;

use cairn_catalog::query::VersionCursor;
use cairn_runtime::{Instant, boxed};
use cairn_types::ClusterId;

use crate::compare::Tally;
use crate::limits::REPLICATOR_WAIT_MAX;
use crate::rules::{NewRule, ReplicationRoute};
use crate::site::{ANNOUNCED_PREFIX, LocalBucket, SiteError};
use crate::{Replication, homes};

/// Says how skipped replicas can get a second copy.
pub const SKIPPED_REPLICAS_REMEDY: &str = "if their region is lost, run `cairn admin region remove` for it, finish \
     any upgrade, and repeat `cairn admin replication enable` with --existing";

/// Says how a source gets the versions again that it has lost.
pub const FETCH_BACK_REMEDY: &str = "to copy them back, run `cairn admin replication verify BUCKET --repair \
     --fetch-back` in the region that wrote them, which needs a rule for the other bucket";

/// Returns `rule` with the regions that it adopts as a rule of `bucket`: all regions that this cluster was linked with,
/// and that are removed now. A rule adopts nothing if it leaves out existing versions, or before format 2.
#[boxed]
pub async fn adopting(replication: &Replication, bucket: &LocalBucket, rule: NewRule) -> Result<NewRule, SiteError> {
    if !rule.existing || !replication.has_second_copy_format().await? {
        return Ok(rule);
    }
    // A removed region leaves its traces. The bucket's list is not enough, because a policy can admit a source too.
    let (client, deadline) = (replication.metadata(), deadline(replication));
    let mut regions: BTreeSet<_> = bucket.sources().sources.iter().map(|source| source.bucket.cluster).collect();
    regions.extend(homes::read_all(client, deadline).await?.into_keys());
    let announcements = client.region_documents(ANNOUNCED_PREFIX, deadline).await?;
    regions.extend(announcements.iter().filter_map(|one| ClusterId::parse(one.name.strip_prefix(ANNOUNCED_PREFIX)?)));
    let linked = replication.regions.all_now().await?;
    regions.retain(|cluster| *cluster != replication.cluster && linked.iter().all(|region| region.cluster != *cluster));
    Ok(NewRule { adopted: regions.into_iter().collect(), ..rule })
}

/// A count of skipped replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SkippedReplicas {
    pub counted: u64,
    /// `false` if the time was up, or if a metadata node runs release 0.1.0. There may be more replicas then.
    pub is_complete: bool,
}

impl SkippedReplicas {
    pub fn exact(self) -> Option<u64> {
        self.is_complete.then_some(self.counted)
    }

    /// Describes the replicas. Returns `None` if there certainly are none.
    pub fn words(self) -> Option<String> {
        match (self.counted, self.is_complete) {
            (0, true) => None,
            (0, false) => Some("any replicas from other buckets (their number is unknown)".to_owned()),
            (count, true) => Some(format!("{count} replicas from other buckets")),
            (count, false) => Some(format!("at least {count} replicas from other buckets")),
        }
    }
}

/// Counts the replicas in `range` that `route` skips. Stops at the time `until`, but always sends one query.
#[boxed]
pub(crate) async fn count_skipped_replicas(
    replication: &Replication,
    source: &LocalBucket,
    route: &ReplicationRoute,
    mut range: Range<VersionCursor>,
    until: Option<Instant>,
) -> Result<SkippedReplicas, SiteError> {
    let (filter, mut counted) = (route.filter(), 0);
    while !range.is_empty() {
        let digest = replication.objects.digest_start(&source.view, &filter, range.clone()).await?;
        let Some(skipped) = digest.skipped_replicas else { break };
        (counted, range.start) = (counted + skipped, digest.end);
        if until.is_some_and(|until| replication.context.clock.now() >= until) {
            break;
        }
    }
    Ok(SkippedReplicas { counted, is_complete: range.is_empty() })
}

/// Counts the replicas of a bucket that `route` skips. If `until` is set, the count stops at that time.
#[boxed]
pub async fn skipped_replicas(
    replication: &Replication,
    source: &LocalBucket,
    route: &ReplicationRoute,
    until: Option<Instant>,
) -> Result<SkippedReplicas, SiteError> {
    count_skipped_replicas(replication, source, route, VersionCursor::start()..VersionCursor::end(), until).await
}

/// Versions that lack a good second copy, although a comparison of the listings does not name them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MissingCopies {
    pub versions: u64,
    /// A description with the remedy.
    pub words: String,
}

/// Returns the skipped replicas of a finished comparison, and the bodies that an earlier deep comparison has found
/// different. A handover must refuse unless the administrator accepts these versions.
pub fn missing_copies(tally: &Tally) -> Vec<MissingCopies> {
    let (skipped, bodies) = (tally.skipped_replicas.unwrap_or(0), tally.unread_different_bodies);
    let kinds = [
        (skipped, format!("{skipped} replicas from other buckets are not sent on ({SKIPPED_REPLICAS_REMEDY})")),
        (bodies, explain_different_bodies(bodies)),
    ];
    let missing = kinds.into_iter().filter(|(versions, _)| *versions > 0);
    missing.map(|(versions, words)| MissingCopies { versions, words }).collect()
}

/// Describes the finding of a deep comparison, and its remedy.
pub fn explain_different_bodies(count: u64) -> String {
    format!(
        "a deep comparison found {count} bodies that differ or cannot be read: run `cairn admin replication verify \
         --deep --repair`"
    )
}

fn deadline(replication: &Replication) -> Instant {
    replication.context.clock.now() + REPLICATOR_WAIT_MAX
}
