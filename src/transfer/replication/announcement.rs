//! Tells a linked region what it still lacks, so that its operator can decide on a takeover after this region is lost.
//!
//! The feed counts the undelivered changes. But a reader with a *gap* lacks versions that only a comparison can find,
//! for example during a backfill. So an announcement also names each *incomplete* bucket: a destination whose reader
//! has a gap, or whose last comparison left differences, or whose own source still takes objects from another store.

use std::collections::BTreeMap;

use cairn_catalog::query::{FindBucket, ListedReader};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, GapCause, ReaderRow, SourceKind};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::{Instant, boxed};
use cairn_types::planted::Bug;
use cairn_types::{BucketId, ClusterId};

use crate::Replication;
use crate::limits::{ANNOUNCE_WAIT_MAX, ANNOUNCED_BUCKETS_MAX, IDLE_READERS_PAUSE_PER_READER, REPLICATOR_WAIT_MAX};
use crate::link::LinkError;
use crate::remote::{label, remote_of};
use crate::site::{Incomplete, IncompleteBucket, RegionBacklog, SiteError};
use crate::status::{Undelivered, backlogs};

/// All that one region is told.
#[derive(Clone, Debug)]
pub(crate) struct Announcement {
    backlog: RegionBacklog,
    incomplete: Incomplete,
}

impl Announcement {
    /// Sends the announcement, and returns the region's recovery mark.
    pub(crate) async fn send(&self, replication: &Replication, region: ClusterId) -> Result<u64, SiteError> {
        replication.sites.of(region).announce(self.backlog, &self.incomplete).await
    }
}

/// The undelivered work of all buckets.
#[derive(Default)]
pub(crate) struct Backlog {
    pub(crate) undelivered: BTreeMap<ClusterId, Undelivered>,
    /// The same without the buckets of disabled accounts, whose wait must raise no alert.
    pub(crate) running: BTreeMap<ClusterId, Undelivered>,
    /// The incomplete destinations, each with the cause.
    incomplete: BTreeMap<BucketAddress, &'static str>,
    /// The label in the metrics of each remote that has a reader.
    pub(crate) remotes: BTreeMap<ClusterId, String>,
}

impl Backlog {
    /// Notes the reader's destination if it is incomplete.
    pub(crate) fn note(&mut self, reader: &ReaderRow) {
        self.remotes.extend(remote_of(&reader.destination).map(|name| (reader.destination.cluster, label(name))));
        if let Some(cause) = cause_of(reader).filter(|_| !Bug::GapsNotAnnounced.is_planted()) {
            self.incomplete.insert(reader.destination.clone(), cause);
        }
    }

    pub(crate) fn announcement(&self, region: ClusterId) -> Announcement {
        let there = || self.incomplete.iter().filter(|(address, _)| address.cluster == region);
        let named = |(address, cause): (&BucketAddress, &&str)| {
            let name = match address.namespace.as_str() {
                "" => address.name.clone(),
                namespace => format!("{namespace}:{}", address.name),
            };
            IncompleteBucket { name, cause: (*cause).to_owned(), ..IncompleteBucket::default() }
        };
        let buckets = there().take(ANNOUNCED_BUCKETS_MAX).map(named).collect();
        Announcement {
            backlog: self.undelivered.get(&region).map(Undelivered::announced).unwrap_or_default(),
            incomplete: Incomplete { count: Some(there().count() as u64), buckets, ..Incomplete::default() },
        }
    }
}

/// Returns why a reader's destination might lack more than the reader's undelivered changes.
fn cause_of(reader: &ReaderRow) -> Option<&'static str> {
    Some(match reader.gap.map(|gap| gap.cause) {
        Some(GapCause::Backfill) => "its backfill had not ended",
        Some(GapCause::Cut) => "the queue of changes had run out of space",
        Some(GapCause::Overflow) => "more versions were refused or slow than could be listed",
        Some(GapCause::Resync) => "its resync had not ended",
        Some(GapCause::Recovery) => "the comparison after a recovery had not ended",
        None if reader.different_bodies > 0 => "a deep comparison had found bodies that differ or cannot be read",
        None if reader.findings.differs => "the last comparison had left differences",
        None if reader.skipped_replicas > Some(0) => {
            "its source holds replicas from other buckets that are not sent on"
        }
        None => return None,
    })
}

/// Finds the backlog again and again. Remembers the idle readers in between, because listing all readers is costly.
#[derive(Default)]
pub(crate) struct BacklogSearch {
    /// The destinations that were incomplete at the last listing of all readers, although their readers had no gap.
    idle: BTreeMap<BucketAddress, &'static str>,
    idle_remotes: BTreeMap<ClusterId, String>,
    next_listing: Option<Instant>,
}

impl BacklogSearch {
    pub(crate) async fn run(&mut self, replication: &Replication) -> Result<Backlog, MetadataError> {
        // Read the gaps first. A comparison stores its findings before it closes its gap, so one of the two is seen.
        let mut backlog = backlogs(replication).await?;
        let (client, now) = (replication.metadata(), replication.context.clock.now());
        if self.next_listing.is_none_or(|next| now >= next) {
            let (mut idle, mut readers) = (Backlog::default(), 0);
            let mut sources = BTreeMap::new();
            for shard in client.data_shards(now + REPLICATOR_WAIT_MAX).await? {
                let listed = client.readers_in(shard, None, now + REPLICATOR_WAIT_MAX).await?;
                listed.iter().filter(|reader| reader.row.gap.is_none()).for_each(|reader| idle.note(&reader.row));
                idle.incomplete.extend(fed_by_sources(replication, &listed, &mut sources).await?);
                readers += listed.len() as u32;
            }
            self.idle_remotes = idle.remotes;
            (self.idle, self.next_listing) = (idle.incomplete, Some(now + IDLE_READERS_PAUSE_PER_READER * readers));
        }
        for (address, cause) in &self.idle {
            backlog.incomplete.entry(address.clone()).or_insert(cause);
        }
        backlog.remotes.extend(self.idle_remotes.clone());
        Ok(backlog)
    }
}

/// Returns the destinations in other regions whose bucket has a migration or an origin. `known` saves repeated queries.
async fn fed_by_sources(
    replication: &Replication,
    readers: &[ListedReader],
    known: &mut BTreeMap<BucketId, Option<SourceKind>>,
) -> Result<Vec<(BucketAddress, &'static str)>, MetadataError> {
    let mut destinations = Vec::new();
    for ListedReader { bucket, row, .. } in readers {
        if row.destination.cluster == replication.cluster || remote_of(&row.destination).is_some() {
            continue;
        }
        if !known.contains_key(bucket) {
            let query = FindBucket { bucket: *bucket, ..FindBucket::default() };
            let deadline = replication.context.clock.now() + REPLICATOR_WAIT_MAX;
            let source = match replication.metadata().query(Route::ROOT, query, deadline).await {
                Err(MetadataError::Refused(Refusal::NoSuchBucket)) => None,
                found => SourceKind::of(&found?.documents),
            };
            known.insert(*bucket, source);
        }
        destinations.extend(known[bucket].map(|source| (row.destination.clone(), source.cause())));
    }
    Ok(destinations)
}

/// Tells a region its backlog at once. Call this after a new rule has begun a backfill. Otherwise the region believes
/// an older announcement until a replicator sends the next one.
#[boxed]
pub async fn announce_now(replication: &Replication, region: ClusterId) -> Result<(), SiteError> {
    let announcement = BacklogSearch::default().run(replication).await?.announcement(region);
    let answer = replication.context.clock.within(ANNOUNCE_WAIT_MAX, announcement.send(replication, region)).await;
    answer.unwrap_or(Err(SiteError::Link(LinkError::TimedOut))).map(drop)
}
