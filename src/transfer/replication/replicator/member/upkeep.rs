//! Compares and repairs a destination when that is due. The work is in the module `compare`.
//!
//! A cluster's *recovery mark* is a number that changes whenever its metadata is recovered or restored. Each reader
//! stores the marks of both clusters from its last comparison. If a mark has changed since then, versions may have been
//! lost, and a comparison is due.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;

use cairn_catalog::command::{ComparisonNote, NoteComparison, OpenGap};
use cairn_catalog::query::ListedReader;
use cairn_catalog::rows::{Findings, GapCause, ReaderRow, RecoveryMarks};
use cairn_types::{BucketId, ConfigVersion, ShardId};

use super::{Job, Member};
use crate::compare::{is_due, mend_route};
use crate::limits::{DUE_SEARCH_PAUSE, JOB_RETRY_PAUSE, MEND_RETRY_PAUSE};
use crate::replicator::jobs::Next;
use crate::replicator::lost_readers::after_recovery;
use crate::replicator::meter::RouteName;
use crate::ship::Shipper;
use crate::site::SiteError;

/// Compares and repairs the destination of a reader, if that is due.
pub(super) async fn mend(member: &Arc<Member>, name: RouteName) -> Result<Next, SiteError> {
    let own_mark = member.metadata().recovery_mark(member.deadline()).await?;
    let mut readers = member.metadata().readers_of(name.bucket, member.deadline()).await?;
    readers.retain(|(_, reader)| reader.id == name.reader);
    if !readers.iter().any(|(_, reader)| needs_comparison(member, &reader.row, own_mark)) {
        // On an error, just retry later. If the destination does not answer, the job that ships versions reports that.
        let noted = note_destination(member, &readers).await;
        return Ok(noted.map_or(Next::After(MEND_RETRY_PAUSE), |()| Next::Done));
    }
    // It can be hours until the comparison starts. So if there was a recovery, record it now, by opening a *gap* in the
    // reader. The gap means: until the comparison is done, any version might be missing at the destination.
    let lacks_gap = |row: &ReaderRow| {
        row.marks != present_marks(member, row, own_mark) && row.gap.is_none_or(|gap| gap.cause < GapCause::Backfill)
    };
    if readers.iter().any(|(_, reader)| lacks_gap(&reader.row)) {
        let (cause, after_config) = (GapCause::Recovery, ConfigVersion::default());
        let gap = OpenGap { bucket: name.bucket, reader: name.reader, cause, after_config };
        member.metadata().open_gap(gap, member.deadline()).await?;
    }
    let work = match member.load(name).await? {
        Continue(work) => work,
        Break(next) => return Ok(next),
    };
    let _place = work.peer.mends.acquire().await;
    let shipper = Shipper { throttle: work.shipper.throttle.background(), ..work.shipper };
    member.unless_paused(&shipper.source.row.owner, mend_route(&shipper)).await.transpose()?;
    // A new gap may have opened meanwhile.
    Ok(Next::After(JOB_RETRY_PAUSE))
}

/// Stores the destination bucket's id in each reader that lacks it. `replication status` can then detect that this
/// bucket was deleted and created again.
async fn note_destination(member: &Member, readers: &[(ShardId, ListedReader)]) -> Result<(), SiteError> {
    for (shard, reader) in readers.iter().filter(|(_, reader)| reader.row.findings.destination == BucketId::default()) {
        let address = &reader.row.destination;
        let Some(found) = member.replication.destination_id(address).await? else { break };
        let note = ComparisonNote::Found(Findings { destination: found, ..reader.row.findings });
        let command = NoteComparison { bucket: reader.bucket, reader: reader.id, note, ..NoteComparison::default() };
        member.metadata().note_comparison(*shard, command, member.deadline()).await?;
    }
    Ok(())
}

/// Starts the comparisons that are not triggered by a feed: the daily ones, and those after a recovery of the source
/// or the destination.
pub(super) async fn search_due(member: &Arc<Member>) -> Result<Next, SiteError> {
    let client = member.metadata();
    let own_mark = client.recovery_mark(member.deadline()).await?;
    for shard in client.data_shards(member.deadline()).await? {
        for reader in client.readers_in(shard, None, member.deadline()).await? {
            if member.assignment.looks_after(reader.bucket) && needs_comparison(member, &reader.row, own_mark) {
                member.wake(Job::Mend(RouteName { bucket: reader.bucket, reader: reader.id }));
            }
        }
    }
    if member.assignment.is_coordinator() {
        let checked = *member.checked_mark.lock();
        let checked = after_recovery(&member.replication, member.notifier.as_deref(), checked).await?;
        *member.checked_mark.lock() = checked;
    }
    Ok(Next::After(DUE_SEARCH_PAUSE))
}

fn needs_comparison(member: &Member, reader: &ReaderRow, own_mark: u64) -> bool {
    is_due(reader, present_marks(member, reader, own_mark), member.clock().wall())
}

fn present_marks(member: &Member, reader: &ReaderRow, own_mark: u64) -> RecoveryMarks {
    let cluster = reader.destination.cluster;
    let destination = match member.peer(cluster).recovery_mark() {
        _ if cluster == member.replication.cluster => own_mark,
        Some(mark) => mark,
        // The region has not answered yet, so assume that its mark is unchanged. When it first answers, `search_due`
        // runs again.
        None => reader.marks.destination,
    };
    RecoveryMarks { source: own_mark, destination }
}
