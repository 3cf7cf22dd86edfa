//! Starts the background work of `compare` when it is due: comparisons that mend a destination, and the janitor.

use std::sync::Arc;

use cairn_catalog::rows::{ReaderRow, RecoveryMarks};

use super::jobs::Next;
use super::member::{Job, Member};
use super::meter::RouteName;
use crate::compare::{is_due, mend_route, run_janitor};
use crate::limits::{DUE_SEARCH_PAUSE, JANITOR_PERIOD, JOB_RETRY_PAUSE};
use crate::ship::Shipper;
use crate::site::SiteError;

/// Compares and mends the destination of a route, if that is due.
pub(super) async fn mend(member: &Arc<Member>, name: RouteName) -> Result<Next, SiteError> {
    let own_mark = member.metadata().recovery_mark(member.deadline()).await?;
    let readers = member.metadata().readers_of(name.bucket, member.deadline()).await?;
    if !readers.iter().any(|(_, reader)| reader.id == name.reader && needs_comparison(member, &reader.row, own_mark)) {
        return Ok(Next::Done);
    }
    let Some(work) = member.load(name).await? else { return Ok(Next::Done) };
    let _place = work.peer.mends.acquire().await;
    mend_route(&Shipper { throttle: work.shipper.throttle.background(), ..work.shipper }).await?;
    // A new gap may have opened meanwhile.
    Ok(Next::After(JOB_RETRY_PAUSE))
}

/// Wakes the comparisons that no news announce: the daily ones, and those after a recovery of either side.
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
    Ok(Next::After(DUE_SEARCH_PAUSE))
}

fn needs_comparison(member: &Member, reader: &ReaderRow, own_mark: u64) -> bool {
    let cluster = reader.destination.cluster;
    let destination = match member.peer(cluster).recovery_mark() {
        _ if cluster == member.replication.cluster => own_mark,
        Some(mark) => mark,
        // The region's first answer starts another search.
        None => reader.marks.destination,
    };
    is_due(reader, RecoveryMarks { source: own_mark, destination }, member.clock().wall())
}

/// Runs the janitor once in each period. The first pass comes soon, because a member may never get a day old.
pub(super) async fn run_janitor_daily(member: Arc<Member>) {
    let mut pause = DUE_SEARCH_PAUSE;
    loop {
        member.clock().sleep(pause).await;
        pause = match run_janitor(&member.replication).await {
            Ok(()) => JANITOR_PERIOD,
            Err(error) => {
                tracing::info!(%error, "old removal rows could not be cleaned up; trying again later");
                DUE_SEARCH_PAUSE
            }
        };
    }
}
