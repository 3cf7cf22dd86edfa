//! Finds the replicas whose source has lost the original, for example because the source's bucket was created again.
//!
//! A comparison at the source finds these replicas too, and with fewer calls. But it needs a rule there.

use std::sync::Arc;

use cairn_catalog::query::{Exported, VersionCursor, VersionFilter};
use cairn_catalog::rows::BucketAddress;
use cairn_runtime::{Instant, boxed};

use crate::Replication;
use crate::site::{LocalBucket, SiteError};

/// A count of replicas whose source has neither the original nor a record of its removal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostOriginals {
    pub counted: u64,
    /// `false` if the time was up, or if the source runs release 0.1.0. There may be more replicas then.
    pub is_complete: bool,
}

impl LostOriginals {
    /// Describes the replicas. Returns `None` if there certainly are none.
    pub fn words(self) -> Option<String> {
        let replicas = "replicas whose originals the other bucket has lost";
        match (self.counted, self.is_complete) {
            (0, true) => None,
            (0, false) => Some(format!("any {replicas} (their number is unknown)")),
            (count, true) => Some(format!("{count} {replicas}")),
            (count, false) => Some(format!("at least {count} {replicas}")),
        }
    }
}

/// Asks `source` about each replica that `bucket` has received from it. If `until` is set, the count stops at that
/// time.
#[boxed]
pub async fn count_lost_originals(
    replication: &Replication,
    bucket: &Arc<LocalBucket>,
    source: &BucketAddress,
    until: Option<Instant>,
) -> Result<LostOriginals, SiteError> {
    let (filter, counterpart) = (VersionFilter::ReplicasOf(source.clone()), replication.counterpart(bucket, source));
    let (mut from, mut counted) = (VersionCursor::start(), 0);
    while !from.is_end() && until.is_none_or(|until| replication.context.clock.now() < until) {
        let page = replication.objects.list_fingerprints(&bucket.view, &filter, from.clone()..VersionCursor::end());
        let page = page.await?;
        let names: Vec<_> = page.entries.into_iter().map(|entry| entry.name).collect();
        let Some(absent) = counterpart.lacks(&names).await? else { break };
        let names: Vec<_> = names.into_iter().zip(absent).filter_map(|(name, lacks)| lacks.then_some(name)).collect();
        let is_lost = |state: &&Exported| matches!(state, Exported::Version(one) if !one.row.is_removed_at_source());
        counted += replication.objects.export(&bucket.view, &names, 0).await?.iter().filter(is_lost).count() as u64;
        from = page.next;
    }
    Ok(LostOriginals { counted, is_complete: from.is_end() })
}
