//! Ships the changes that were set aside, independently of the feed. Slow changes are shipped at once. Refused changes
//! are retried with growing pauses.

use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::{AdvanceReader, ClearedChange, SetAsideChange};
use cairn_catalog::keys::set_aside_key;
use cairn_catalog::query::ListSetAside;
use cairn_catalog::rows::{FeedEvent, SetAsideReason, VersionName, lane_of};
use cairn_metadata::MetadataError;
use cairn_types::UnixMillis;

use super::{Member, ShareReader, Work};
use crate::limits::{
    ASIDE_SCAN_PAUSE_MAX, ASIDE_SCAN_PAUSE_PER_ROW, BATCH_CHANGES_MAX, BATCHED_BODY_BYTES_MAX, BROKEN_RETRY_PAUSES,
    JOB_RETRY_PAUSE, REFUSED_RETRY_PAUSES,
};
use crate::remote::{self, Queue};
use crate::replicator::jobs::Next;
use crate::replicator::{change_of, growing_pause};
use crate::ship::{ShipOutcome, Shipper};
use crate::site::SiteError;
use crate::site::delivery::read_set_aside;

/// Reads the reader's set-aside rows once, and starts a transfer for those that are due. Does not wait for the
/// transfers to end, because one large version may take hours.
pub(super) async fn scan(member: &Arc<Member>, name: ShareReader) -> Result<Next, SiteError> {
    let Work { shipper, peer } = match member.load(name.route).await? {
        Continue(work) => work,
        Break(next) => return Ok(next),
    };
    member.replication.sites.require_no_doubt(&shipper.route.destination).await?;
    let work = Arc::new(Work { shipper: Shipper { throttle: shipper.throttle.background(), ..shipper }, peer });
    let (bucket, reader) = (name.route.bucket, name.route.reader);
    let lanes = member.assignment.lanes(bucket);
    let (mut after, mut rows, mut next_try) = (Some(Bytes::new()), 0, None);
    while let Some(from) = after {
        let query = ListSetAside { bucket, reader, after: from, max: BATCH_CHANGES_MAX as u32 };
        // Note the running transfers before the query. If a transfer ends during the query, the query may still list
        // its deleted row, and the transfer must not start again.
        let running = member.transfers.lock().clone();
        let mut page = member.metadata().set_aside(name.shard, query, member.deadline()).await?;
        (after, rows) = (page.next, rows + page.changes.len() as u32);
        page.changes.retain(|change| lanes.contains(&lane_of(&change.key)));
        next_try = page.changes.iter().map(|change| change.row.next_try).chain(next_try).min();
        let wall = member.clock().wall();
        page.changes.retain(|change| is_due(change, wall) && !running.contains(&(name, version_of(change))));
        for changes in into_transfers(page.changes) {
            Transfer::start(member, name, &work, changes).await;
        }
    }
    // Sleep here, so that a wake-up cannot shorten this pause. If the pause were returned as `Next::After`, a wake-up
    // would end it.
    member.clock().sleep(ASIDE_SCAN_PAUSE_PER_ROW * rows).await;
    Ok(next_try.map_or(Next::Done, |next_try| {
        let pause = Duration::from_millis(next_try.0.saturating_sub(member.clock().wall().0));
        Next::After(pause.clamp(JOB_RETRY_PAUSE, ASIDE_SCAN_PAUSE_MAX))
    }))
}

/// Gives each new row the time of the client's change whose row it will replace. A remote gets some changes of tags and
/// locks only if they are at least as late as the row.
pub(super) async fn inherit_times(
    member: &Member,
    name: ShareReader,
    changes: &mut [SetAsideChange],
) -> Result<(), MetadataError> {
    let (bucket, reader) = (name.route.bucket, name.route.reader);
    let later = changes.iter().filter(|change| change.row.event != FeedEvent::Published);
    let wanted = later.map(|change| set_aside_key(bucket, &change.key, change.order, reader)).collect();
    let stored = read_set_aside(member.metadata(), name.shard, bucket, reader, wanted, member.deadline()).await?;
    let of_clients = stored.into_iter().filter(|(_, row)| row.sequence > 0);
    let mut times: BTreeMap<_, _> = of_clients.map(|(version, row)| (version, row.time)).collect();
    for change in changes {
        change.row.time = change.row.time.min(*times.entry(version_of(change)).or_insert(change.row.time));
    }
    Ok(())
}

/// Returns whether the pause of a change is over. A pause of more than twice the maximum also counts as over, because
/// it must have been computed with a wrong clock.
fn is_due(change: &SetAsideChange, wall: UnixMillis) -> bool {
    let pause = Duration::from_millis(change.row.next_try.0.saturating_sub(wall.0));
    pause.is_zero() || pause > 2 * REFUSED_RETRY_PAUSES.end
}

/// Groups changes into transfers. Small refused versions are sent together, because there can be thousands of them if
/// the destination bucket is missing. So are the small versions that a comparison has found (sequence 0). Every other
/// version is sent alone, so that it cannot delay others.
fn into_transfers(changes: Vec<SetAsideChange>) -> Vec<Vec<SetAsideChange>> {
    let (together, alone): (Vec<_>, Vec<_>) = changes.into_iter().partition(|change| {
        (change.row.has_failed() || change.row.sequence == 0) && change.row.size <= BATCHED_BODY_BYTES_MAX
    });
    let together = Some(together).filter(|together| !together.is_empty());
    together.into_iter().chain(alone.into_iter().map(|change| vec![change])).collect()
}

fn version_of(change: &SetAsideChange) -> VersionName {
    VersionName { key: change.key.clone(), order: change.order }
}

/// One attempt to ship some set-aside versions. They are listed in `Member::transfers` while this value lives.
struct Transfer {
    member: Arc<Member>,
    name: ShareReader,
    work: Arc<Work>,
    changes: Vec<SetAsideChange>,
}

impl Transfer {
    /// Waits until the destination's region has room for another transfer, then starts it in a task of its own.
    async fn start(member: &Arc<Member>, name: ShareReader, work: &Arc<Work>, changes: Vec<SetAsideChange>) {
        let place = Arc::clone(&work.peer.transfers).acquire_owned().await;
        member.transfers.lock().extend(changes.iter().map(|change| (name, version_of(change))));
        let transfer = Self { member: Arc::clone(member), name, work: Arc::clone(work), changes };
        member.jobs.spawn("set-aside transfer", async move {
            transfer.run().await;
            drop(place);
        });
    }

    async fn run(self) {
        let Self { member, name, work, changes } = &self;
        let owner = &work.shipper.source.row.owner;
        // The transfer can have waited long for its place.
        if member.replication.host.is_paused(owner).await.unwrap_or(false) {
            return;
        }
        let Some(result) = member.unless_paused(owner, self.ship()).await else { return };
        let progress = match &result {
            Ok(outcomes) => {
                member.meter.shipped(name.route, &work.peer, outcomes);
                after_answer(changes, outcomes, member.clock().wall())
            }
            Err(SiteError::SourceChanged | SiteError::Replaced | SiteError::Waits(_)) => return,
            Err(error) => {
                member.meter.failed(name.route, error);
                after_break(changes, member.clock().wall())
            }
        };
        if let Err(error) = member.advance(*name, progress).await {
            tracing::debug!(%error, "the result of a transfer could not be stored; the transfer will be repeated");
        }
        if result.is_err() {
            // Hold the transfer's permit a little longer. This limits the rate of attempts on an unreachable region.
            member.clock().sleep(JOB_RETRY_PAUSE).await;
        }
    }

    async fn ship(&self) -> Result<Vec<ShipOutcome>, SiteError> {
        let (shipper, changes) = (&self.work.shipper, self.changes.iter().map(change_of).collect::<Vec<_>>());
        if shipper.route.remote().is_some() {
            return remote::ship(shipper, &changes, Queue::Aside).await;
        }
        let mut outcomes = match changes.len() {
            1 if self.changes[0].row.size > BATCHED_BODY_BYTES_MAX => vec![ShipOutcome::TooLarge],
            _ => shipper.ship(&changes).await?,
        };
        for (outcome, change) in outcomes.iter_mut().zip(&changes) {
            if matches!(outcome, ShipOutcome::TooLarge) {
                *outcome = shipper.ship_large(change).await?;
            }
        }
        Ok(outcomes)
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let mut transfers = self.member.transfers.lock();
        for change in &self.changes {
            transfers.remove(&(self.name, version_of(change)));
        }
    }
}

/// Returns the command that removes the rows of delivered versions, and gives refused versions a longer pause.
fn after_answer(changes: &[SetAsideChange], outcomes: &[ShipOutcome], wall: UnixMillis) -> AdvanceReader {
    let mut progress = AdvanceReader::default();
    for (change, outcome) in changes.iter().zip(outcomes) {
        match outcome {
            ShipOutcome::Delivered { .. } | ShipOutcome::NothingToDo => {
                let (key, order, sequence) = (change.key.clone(), change.order, change.row.sequence);
                progress.cleared.push(ClearedChange { key, order, sequence });
            }
            ShipOutcome::Refused(failure) => {
                let mut change = postponed(change, &REFUSED_RETRY_PAUSES, wall);
                change.row.reason = SetAsideReason::Failed(failure.to_string());
                progress.set_aside.push(change);
            }
            ShipOutcome::TooLarge => progress.set_aside.push(postponed(change, &BROKEN_RETRY_PAUSES, wall)),
        }
    }
    progress
}

/// Returns the command that postpones the next attempt for the versions of a broken transfer. Their stored failure
/// reasons stay unchanged.
fn after_break(changes: &[SetAsideChange], wall: UnixMillis) -> AdvanceReader {
    let set_aside = changes.iter().map(|change| postponed(change, &BROKEN_RETRY_PAUSES, wall)).collect();
    AdvanceReader { set_aside, ..AdvanceReader::default() }
}

fn postponed(change: &SetAsideChange, pauses: &std::ops::Range<Duration>, wall: UnixMillis) -> SetAsideChange {
    let mut change = change.clone();
    change.row.attempts = change.row.attempts.saturating_add(1);
    change.row.next_try = UnixMillis(wall.0 + growing_pause(pauses, change.row.attempts).as_millis() as u64);
    change
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::SetAsideRow;

    use super::{
        SetAsideChange, SetAsideReason, ShipOutcome, UnixMillis, after_answer, after_break, into_transfers, is_due,
    };
    use crate::site::SiteRefusal;

    fn change(reason: SetAsideReason, size: u64) -> SetAsideChange {
        SetAsideChange {
            row: SetAsideRow { reason, size, sequence: 7, ..SetAsideRow::default() },
            ..SetAsideChange::default()
        }
    }

    fn slow() -> SetAsideReason {
        SetAsideReason::Slow
    }

    #[test]
    fn the_pause_of_a_refused_version_doubles_up_to_five_minutes() {
        let (mut version, wall, mut pauses) = (change(slow(), 1), UnixMillis(1_000), Vec::new());
        for _ in 0..11 {
            let refused = ShipOutcome::Refused(SiteRefusal::new("DstBucketNotFound", "gone"));
            version = after_answer(&[version], &[refused], wall).set_aside.remove(0);
            assert!(!is_due(&version, wall) && is_due(&version, version.row.next_try));
            pauses.push((version.row.next_try.0 - wall.0) / 1_000);
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
        assert_eq!(version.row.reason, SetAsideReason::Failed("DstBucketNotFound: gone".into()));
        let progress = after_answer(&[version], &[ShipOutcome::Delivered { bytes: 1 }], wall);
        assert_eq!((progress.set_aside.len(), progress.cleared[0].sequence), (0, 7));
    }

    #[test]
    fn a_broken_transfer_is_no_refusal() {
        let progress = after_break(&[change(slow(), 1)], UnixMillis(1_000));
        assert_eq!(
            (&progress.set_aside[0].row.reason, progress.set_aside[0].row.next_try),
            (&slow(), UnixMillis(2_000))
        );
    }

    #[test]
    fn only_small_refused_versions_travel_together() {
        let refused = |size| change(SetAsideReason::Failed("TooEarly".into()), size);
        let transfers =
            into_transfers(vec![change(slow(), 1), refused(2), refused(1 << 40), refused(3), change(slow(), 4)]);
        let sizes: Vec<Vec<u64>> =
            transfers.iter().map(|changes| changes.iter().map(|one| one.row.size).collect()).collect();
        assert_eq!(sizes, [vec![2, 3], vec![1], vec![1 << 40], vec![4]]);
    }
}
