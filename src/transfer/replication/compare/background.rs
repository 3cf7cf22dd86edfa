//! The comparison that a replicator runs in the background: for a backfill, after a gap or a recovery, and once a day.
//!
//! A reader has a *gap* if the feed lacks changes that the destination needs. In a *recovery*, a cluster continues from
//! an older copy of its metadata, and its *recovery mark* (a number) changes. The versions that the cluster has lost
//! are then *fetched back* from the destination.
//!
//! The first stage compares the versions that were written in this bucket. But the feed may also have lost changes that
//! clients made to replicas in this bucket. Those changes must go back to the replicas' source. So after a gap or a
//! recovery, two more stages send all such changes again.
//!
//! # Crash
//! After every step, the comparison stores its position in the reader's row. The next replicator continues from there.

use bytes::Bytes;
use cairn_catalog::command::{ComparisonNote, Mended, SetBucketDocument};
use cairn_catalog::limits::SET_ASIDE_PER_READER_MAX;
use cairn_catalog::query::{Exported, ListedReader, VersionCursor, VersionFilter};
use cairn_catalog::rows::{FeedEvent, Findings, GapCause, ReaderRow, RecoveryMarks, VersionName};
use cairn_metadata::set_bucket_document;
use cairn_runtime::boxed;
use cairn_types::record::{Record, record, record_enum};
use cairn_types::{BucketId, Digest128, DigestBuilder, ShardId, UnixMillis};

use super::repair::Resend;
use super::verdict::Loss;
use super::{Comparison, ComparisonOptions, Counts, Progress, Tally, deadline, doubt_about};
use crate::limits::{
    COMPARISON_PERIOD, FETCH_BACK_PAUSE, MEND_YIELD_LAG, MEND_YIELD_PAUSE, MEND_YIELD_PAUSES_MAX, OVERFLOW_PAUSE,
    RULE_STORE_WAIT,
};
use crate::ship::Shipper;
use crate::site::{SiteError, delivery};

record_enum! {
    pub enum Stage {
        1 => OwnVersions,
        2 => ChangedReplicas,
        3 => RemovedReplicas,
        4 => Done,
    }
}

record! {
    /// The value of `ReaderRow::resume`.
    pub struct Resume {
        /// Digest of the rules, gaps, recovery marks and destination. If any of them changes, the comparison begins
        /// again.
        1 => pub basis: Digest128,
        2 => pub stage: Stage,
        3 => pub cursor: VersionCursor,
        /// Whether a difference was found before the cursor.
        4 => pub has_differences: bool,
        /// The findings for the versions before the cursor.
        5 => pub findings: Findings,
        /// Number of skipped replicas before the cursor; absent if it is unknown. Always absent before format 2.
        6 => pub skipped_replicas: Option<u64>,
    }
}

/// Returns whether a reader needs [`mend_route`]. `marks` are the present recovery marks of the two clusters.
pub fn is_due(reader: &ReaderRow, marks: RecoveryMarks, now: UnixMillis) -> bool {
    let age = now.0.saturating_sub(reader.compared_at.max(reader.added).0);
    let period = if reader.findings.must_fetch_back { FETCH_BACK_PAUSE } else { COMPARISON_PERIOD };
    let is_old = u128::from(age) >= period.as_millis();
    // While the refused versions fill their rows, every comparison ends with a new gap. So pause between them.
    let is_overflowing = reader.failed >= SET_ASIDE_PER_READER_MAX
        && u128::from(now.0.saturating_sub(reader.compared_at.0)) < OVERFLOW_PAUSE.as_millis();
    reader.gap.is_some_and(|gap| gap.cause != GapCause::Overflow || !is_overflowing)
        || reader.resume.is_some()
        || reader.marks != marks
        || is_old
}

/// Returns whether there might still be lost versions to fetch back. `own_mark` is this cluster's recovery mark.
pub(super) fn has_lost_versions(reader: &ReaderRow, own_mark: u64) -> bool {
    reader.marks.source != own_mark || reader.findings.must_fetch_back
}

/// Compares the shipper's source and destination from start to end, repairs the destination, and closes the reader's
/// gap. Changes that the destination refuses are set aside. If they find no room, the comparison goes on, and the shard
/// opens a new gap at the end. Returns only the findings of this call, even if an earlier call has done a part of the
/// work.
///
/// # Errors
/// [`SiteError::Waits`] while the cluster is in doubt. Lost versions are fetched back nevertheless, but the gap stays
/// open, and the comparison begins again when the doubt has ended.
///
/// # Cancel safety
/// Cancel-safe. At most one step is repeated.
#[boxed]
pub async fn mend_route(shipper: &Shipper) -> Result<Tally, SiteError> {
    let Shipper { replication, source, route, .. } = shipper;
    let marks = RecoveryMarks {
        source: replication.metadata().recovery_mark(deadline(replication)).await?,
        destination: replication.destination_mark(&route.destination).await?,
    };
    let readers =
        delivery::readers(replication.metadata(), source.view.id, route.reader, deadline(replication)).await?;
    let gaps = || readers.iter().filter_map(|(_, reader)| reader.row.gap);
    if gaps().any(|gap| gap.after_config >= source.view.config_version) {
        return Err(await_new_configuration(shipper).await);
    }
    let is_recovering = readers.iter().any(|(_, reader)| has_lost_versions(&reader.row, marks.source));
    let loss = match readers.iter().any(|(_, reader)| reader.row.marks != marks) {
        true => Loss::Recovery,
        false => gaps().next().map_or(Loss::None, |_| Loss::Gap),
    };
    let doubt = doubt_about(replication, &route.destination).await?;
    if let Some(doubt) = doubt.clone().filter(|_| !is_recovering || route.remote().is_some()) {
        return Err(SiteError::Waits(doubt));
    }
    let comparison = Comparison {
        shipper: shipper.clone(),
        counterpart: replication.counterpart(source, &route.destination),
        options: ComparisonOptions { repair: true, ..ComparisonOptions::default() },
        is_recovered: is_recovering,
        is_recovering,
        loss,
        retries_failures: false,
        may_fetch_bodies: false,
        doubt,
    };
    mend_from_last_position(&comparison, &readers, marks).await
}

async fn mend_from_last_position(
    comparison: &Comparison,
    readers: &[(ShardId, ListedReader)],
    marks: RecoveryMarks,
) -> Result<Tally, SiteError> {
    let Shipper { replication, source, route, .. } = &comparison.shipper;
    let returns_changes = comparison.loss != Loss::None && route.remote().is_none() && comparison.doubt.is_none();
    let mut resume = Resume::of(comparison, readers, marks, comparison.destination_id().await?);
    let was_done = resume.stage == Stage::Done;
    let mut progress = Progress { cursor: resume.cursor.raw.to_vec(), ..Progress::default() };
    progress.tally.skipped_replicas = match (resume.stage, resume.cursor == VersionCursor::start()) {
        (Stage::OwnVersions, true) => replication.has_second_copy_format().await?.then_some(0),
        _ => resume.skipped_replicas,
    };
    while resume.stage != Stage::Done {
        comparison.note(readers, ComparisonNote::Reached(resume.encode())).await?;
        comparison.yield_to_new_writes().await?;
        resume.cursor = match resume.stage {
            Stage::OwnVersions => comparison.compare_some(&mut progress).await.map(|()| progress.cursor())?,
            Stage::ChangedReplicas => comparison.return_changes(resume.cursor).await?,
            Stage::RemovedReplicas => comparison.return_removals(&resume.cursor).await?,
            Stage::Done => break,
        };
        resume.skipped_replicas = progress.tally.skipped_replicas;
        resume.has_differences |= progress.tally.unequal > 0;
        resume.findings.differs |= progress.tally.lasting > 0;
        resume.findings.must_fetch_back |= progress.tally.unfetched > 0;
        if resume.cursor.is_end() {
            resume.cursor = VersionCursor::start();
            resume.stage = match resume.stage {
                Stage::OwnVersions if returns_changes => Stage::ChangedReplicas,
                Stage::ChangedReplicas => Stage::RemovedReplicas,
                Stage::OwnVersions | Stage::RemovedReplicas | Stage::Done => Stage::Done,
            };
        }
    }
    if let Some(doubt) = &comparison.doubt {
        if !was_done {
            comparison.note(readers, ComparisonNote::Reached(resume.encode())).await?;
        }
        return Err(SiteError::Waits(doubt.clone()));
    }
    let counts = Counts { skipped_replicas: resume.skipped_replicas, ..Counts::default() };
    comparison.note_findings(readers, resume.findings, counts).await?;
    let mended = Mended { config_version: source.view.config_version, marks, equal: !resume.has_differences };
    comparison.note(readers, ComparisonNote::Mended(mended)).await?;
    Ok(progress.tally)
}

impl Resume {
    /// Returns the position at which an earlier comparison stopped, if that comparison had the same `basis`. Otherwise
    /// returns the start.
    fn of(
        comparison: &Comparison,
        readers: &[(ShardId, ListedReader)],
        marks: RecoveryMarks,
        destination: BucketId,
    ) -> Self {
        let mut basis = DigestBuilder::new(0);
        basis.update(&comparison.shipper.route.selection.encode());
        if comparison.doubt.is_some() {
            basis.update(b"in doubt");
        }
        basis.update(&marks.encode());
        basis.update(&destination.0.to_be_bytes());
        readers.iter().for_each(|(_, reader)| basis.update(&reader.row.gap_id().to_be_bytes()));
        let findings = Findings { destination, ..Findings::default() };
        let start = Self { basis: basis.finish(), findings, ..Self::default() };
        let stored = |bytes: Option<Bytes>| Self::decode(bytes?).ok().filter(|stored| stored.basis == start.basis);
        readers.first().and_then(|(_, reader)| stored(reader.row.resume.clone())).unwrap_or_else(|| start.clone())
    }
}

/// Waits until a new rule is stored. When a rule is added, its gap is recorded first and the rule afterwards. If the
/// rule is still missing after a while, the process that was storing it has crashed. This function then raises the
/// configuration version, so that a comparison can close the gap.
async fn await_new_configuration(shipper: &Shipper) -> SiteError {
    let (replication, view) = (&shipper.replication, &shipper.source.view);
    let clock = &replication.context.clock;
    let given_up = clock.now() + RULE_STORE_WAIT;
    while clock.now() < given_up {
        clock.sleep(MEND_YIELD_PAUSE).await;
        match replication.bucket_by_id(view.id).await {
            Ok(Some(bucket)) if bucket.view.config_version == view.config_version => {}
            Ok(_) => return SiteError::SourceChanged,
            Err(error) => return error,
        }
    }
    let raise = SetBucketDocument { bucket: view.id, expected: view.config_version, ..SetBucketDocument::default() };
    let raised = set_bucket_document(replication.session(), raise, deadline(replication)).await;
    raised.map_or_else(SiteError::from, |_| SiteError::SourceChanged)
}

impl Comparison {
    /// Waits while the delivery of new writes is behind. The wait is bounded, so the comparison ends even if the
    /// delivery never catches up.
    async fn yield_to_new_writes(&self) -> Result<(), SiteError> {
        let clock = &self.replication().context.clock;
        for _ in 0..MEND_YIELD_PAUSES_MAX {
            let lag = clock.wall().0.saturating_sub(self.delivered_until().await?.0);
            if self.doubt.is_some() || u128::from(lag) < MEND_YIELD_LAG.as_millis() {
                break;
            }
            clock.sleep(MEND_YIELD_PAUSE).await;
        }
        Ok(())
    }

    /// Reads one page of the replicas that came from the destination, and sends back the changes that clients have made
    /// to these replicas in this bucket. Returns where the next page begins.
    async fn return_changes(&self, from: VersionCursor) -> Result<VersionCursor, SiteError> {
        let Shipper { replication, source, route, .. } = &self.shipper;
        if !route.selection.filters.iter().any(|filter| filter.replica_modifications) {
            return Ok(VersionCursor::end());
        }
        let filter = VersionFilter::ReplicasOf(route.destination.clone());
        let page = replication.objects.list_fingerprints(&source.view, &filter, from..VersionCursor::end()).await?;
        let names: Vec<_> = page.entries.into_iter().map(|entry| entry.name).collect();
        let states = replication.objects.export(&source.view, &names, 0).await?;
        // A replica's field `feed` is set only when a client of this bucket changes it.
        let is_changed = |state: &Exported| matches!(state, Exported::Version(replica) if replica.row.feed.is_some());
        let changed = names.into_iter().zip(&states).filter(|(_, state)| is_changed(state));
        self.send_again(changed.map(|(name, _)| name).collect(), FeedEvent::Changed).await?;
        Ok(page.next)
    }

    /// Does the same as `return_changes` for the replicas that clients have removed.
    async fn return_removals(&self, from: &VersionCursor) -> Result<VersionCursor, SiteError> {
        let Shipper { replication, source, route, .. } = &self.shipper;
        if !route.selection.filters.iter().any(|filter| filter.removals || filter.markers) {
            return Ok(VersionCursor::end());
        }
        let mut page = replication.objects.list_removals(&source.view, from).await?;
        page.entries
            .retain(|entry| entry.row.source.as_ref() == Some(&route.destination) && entry.row.sent_by.is_none());
        self.send_again(page.entries.into_iter().map(|entry| entry.name).collect(), FeedEvent::Removed).await?;
        Ok(page.next)
    }

    async fn send_again(&self, names: Vec<VersionName>, event: FeedEvent) -> Result<(), SiteError> {
        let shipments: Vec<_> =
            names.into_iter().map(|name| Resend { name, event, size: 0, set_aside: None }).collect();
        self.deliver(&shipments).await.map(drop)
    }
}
