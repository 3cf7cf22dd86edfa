//! Ships the versions that a feed names to another bucket. The decisions are in `schedule`.

use std::collections::BTreeMap;
use std::ops::ControlFlow::{Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::AdvanceReader;
use cairn_catalog::query::{FeedPage, FollowFeed};
use cairn_catalog::rows::ReaderKind;
use cairn_runtime::Instant;
use futures::FutureExt;
use futures::future::{AbortHandle, BoxFuture, abortable};
use tokio::sync::Notify;

use super::follow::{self, Courier, Ending};
use super::{Job, Member, ShareReader, Work};
use crate::limits::{ADVANCE_PAUSE, DISABLED_LOOK_PAUSE, DOUBT_LOOK_PAUSE, JOB_RETRY_PAUSE};
use crate::replicator::jobs::Next;
use crate::replicator::schedule::{BatchId, Schedule, Shipment};
use crate::ship::ShipOutcome;
use crate::site::SiteError;

pub(super) async fn take_turn(member: &Arc<Member>, name: ShareReader, woken: &Notify) -> Result<Next, SiteError> {
    let work = match member.load(name.route).await? {
        Continue(work) => Arc::new(work),
        Break(next) => return Ok(next),
    };
    member.replication.sites.require_no_doubt(&work.shipper.route.destination).await?;
    let _place = work.peer.feeds.acquire().await;
    let Some(reader) = member.reader(ReaderKind::Replication, name).await? else { return Ok(Next::Done) };
    // The reader does not know the destination bucket's id yet. The job `Mend` looks it up and stores it.
    if reader.row.findings.destination == Default::default() && member.assignment.looks_after(name.route.bucket) {
        member.wake(Job::Mend(name.route));
    }
    let lanes = member.assignment.lanes(name.route.bucket);
    if lanes.iter().all(|lane| reader.row.cursor(*lane) >= reader.head) {
        return Ok(Next::Done);
    }
    let mut schedule = Schedule::new(reader.id, lanes.iter().map(|lane| (*lane, reader.row.cursor(*lane))).collect());
    if work.shipper.route.remote().is_some() {
        schedule.lead_to_remote(work.shipper.route.write_back.as_ref().map(|back| back.migration));
    }
    let courier = VersionCourier { member, name, work: &work, lanes, schedule, sending: BTreeMap::new() };
    let turn = member.unless_paused(&work.shipper.source.row.owner, follow::take_turn(member, name, courier, woken));
    Ok(turn.await.transpose()?.unwrap_or(Next::After(DISABLED_LOOK_PAUSE)))
}

struct VersionCourier<'a> {
    member: &'a Arc<Member>,
    name: ShareReader,
    work: &'a Arc<Work>,
    lanes: Vec<u8>,
    schedule: Schedule,
    /// For each batch that is being sent, the handle that cancels it.
    sending: BTreeMap<BatchId, AbortHandle>,
}

impl VersionCourier<'_> {
    fn abandon(&mut self, pause: Duration) -> Ending {
        std::mem::take(&mut self.sending).values().for_each(AbortHandle::abort);
        Ending::Abandon(pause)
    }
}

impl Courier for VersionCourier<'_> {
    /// `None` for a batch that was cancelled.
    type Outcome = Option<(BatchId, Result<Vec<ShipOutcome>, SiteError>)>;

    fn next_page(&mut self, has_news: bool) -> Option<FollowFeed> {
        let after = self.schedule.read_position();
        (has_news && self.schedule.has_room()).then(|| FollowFeed {
            after,
            lanes: self.lanes.clone(),
            ..FollowFeed::default()
        })
    }

    fn add_page(&mut self, page: FeedPage) -> Option<Ending> {
        // If the bucket's configuration has changed, start again with the new rules: they may select changes that the
        // old rules skip.
        if page.config_version > self.work.shipper.source.row.config_version {
            return Some(self.abandon(Duration::ZERO));
        }
        self.schedule.add_page(page);
        None
    }

    fn next_delivery(&mut self, now: Instant) -> Option<BoxFuture<'static, Self::Outcome>> {
        self.schedule.set_slow_batches_aside(now);
        self.sending.extract_if(.., |id, _| !self.schedule.awaits(*id)).for_each(|(_, batch)| batch.abort());
        let Shipment { id, changes, bytes } = self.schedule.next_shipment(now)?;
        let work = Arc::clone(self.work);
        let (call, cancel) = abortable(async move {
            let _memory = work.peer.batch_memory.take(bytes).await;
            (id, work.shipper.ship(&changes).await)
        });
        self.sending.insert(id, cancel);
        Some(call.map(Result::ok).boxed())
    }

    fn delivered(&mut self, outcome: Self::Outcome) -> Option<Ending> {
        let (id, result) = outcome?;
        self.sending.remove(&id);
        let (meter, clock) = (&self.member.meter, self.member.clock());
        match result {
            Ok(outcomes) => {
                meter.shipped(self.name.route, &self.work.peer, &outcomes);
                self.schedule.answered(id, outcomes, clock.wall());
            }
            Err(SiteError::SourceChanged) => return Some(self.abandon(ADVANCE_PAUSE)),
            // Another replicator has taken over. This one learns its new lanes within a second.
            Err(SiteError::Replaced) => return Some(self.abandon(JOB_RETRY_PAUSE)),
            Err(SiteError::Waits(_)) => return Some(self.abandon(DOUBT_LOOK_PAUSE)),
            Err(error) => {
                meter.failed(self.name.route, &error);
                self.schedule.failed(id, clock.now());
            }
        }
        None
    }

    fn next_timer(&self) -> Option<Instant> {
        self.schedule.next_timer()
    }

    fn give_way(&mut self) -> Option<Ending> {
        let others_wait = self.work.peer.feeds.available_permits() == 0;
        others_wait.then(|| if self.schedule.is_failing() { self.abandon(JOB_RETRY_PAUSE) } else { Ending::Drain })
    }

    fn when_settled(&self) -> Option<Next> {
        self.schedule.is_settled().then_some(Next::Done)
    }

    fn leads_to_remote(&self) -> bool {
        self.work.shipper.route.remote().is_some()
    }

    fn has_progress(&self) -> bool {
        self.schedule.has_progress()
    }

    fn progress(&self) -> AdvanceReader {
        self.schedule.progress()
    }

    fn stored(&mut self, progress: &AdvanceReader) {
        self.schedule.stored(progress);
        if !progress.set_aside.is_empty() {
            self.member.wake(Job::Aside(self.name));
        }
    }
}
