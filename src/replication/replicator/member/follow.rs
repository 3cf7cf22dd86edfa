//! Follows one feed for one reader: reads pages, sends batches and moves the cursors, all at the same time. The
//! decisions are in `schedule`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::AdvanceReader;
use cairn_catalog::query::{FeedPage, FollowFeed};
use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_runtime::Instant;
use cairn_runtime::select::{Either3, select3};
use futures::future::{AbortHandle, BoxFuture, abortable};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::sync::Notify;

use super::{Job, Member, ShareReader, Work};
use crate::limits::{ADVANCE_PAUSE, FEED_PAGE_CHANGES, FEED_TURN, JOB_RETRY_PAUSE};
use crate::replicator::jobs::Next;
use crate::replicator::schedule::{BatchId, Schedule, Shipment};
use crate::ship::ShipOutcome;
use crate::site::SiteError;

/// Ships the feed until everything is delivered, or until this feed must give way to waiting feeds. One such stretch
/// of work is a "turn".
pub(super) async fn take_turn(member: &Arc<Member>, name: ShareReader, woken: &Notify) -> Result<Next, SiteError> {
    let Some(work) = member.load(name.route).await? else { return Ok(Next::Done) };
    let peer = Arc::clone(&work.peer);
    let _place = peer.feeds.acquire().await;
    let Some(reader) = member.reader(name).await? else { return Ok(Next::Done) };
    // The reader does not know the destination bucket's id yet. The job `Mend` looks it up and stores it.
    if reader.row.findings.destination == Default::default() && member.assignment.looks_after(name.route.bucket) {
        member.wake(Job::Mend(name.route));
    }
    let lanes = member.assignment.lanes(name.route.bucket);
    if lanes.iter().all(|lane| reader.row.cursor(*lane) >= reader.head) {
        return Ok(Next::Done);
    }
    let now = member.clock().now();
    let turn = Turn {
        schedule: Schedule::new(reader.id, lanes.iter().map(|lane| (*lane, reader.row.cursor(*lane))).collect()),
        member,
        name,
        work: &work,
        lanes,
        calls: FuturesUnordered::new(),
        sending: BTreeMap::new(),
        has_unread: true,
        is_reading: false,
        storing: Storing::PossibleFrom(now),
        yield_from: now + FEED_TURN,
        ending: None,
    };
    turn.run(woken).await
}

struct Turn<'a> {
    member: &'a Arc<Member>,
    name: ShareReader,
    work: &'a Work,
    lanes: Vec<u8>,
    schedule: Schedule,
    calls: FuturesUnordered<BoxFuture<'a, Event>>,
    /// For each batch that is being sent, the handle that cancels it.
    sending: BTreeMap<BatchId, AbortHandle>,
    /// Whether the feed might have changes that this turn has not requested yet.
    has_unread: bool,
    is_reading: bool,
    storing: Storing,
    /// From this time on, the turn ends if other feeds wait.
    yield_from: Instant,
    ending: Option<Ending>,
}

#[derive(Clone, Copy)]
enum Storing {
    Running,
    PossibleFrom(Instant),
}

/// The way in which a turn ends early. Either way the progress is stored first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    /// Reads no further page, and delivers the changes that were read.
    Drain,
    /// Drops the undelivered changes. The next turn begins after this pause, and reads them again.
    Abandon(Duration),
}

/// The result of one of `Turn::calls`.
enum Event {
    Read(Result<FeedPage, MetadataError>),
    Shipped(BatchId, Result<Vec<ShipOutcome>, SiteError>),
    Stored(Result<AdvanceReader, MetadataError>),
    Cancelled,
}

impl Turn<'_> {
    async fn run(mut self, woken: &Notify) -> Result<Next, SiteError> {
        loop {
            let clock = self.member.clock();
            let now = clock.now();
            self.yield_if_others_wait(now);
            self.start_calls(now);
            if let Some(next) = self.end() {
                return Ok(next);
            }
            let timer = self.next_timer(now);
            let calls = &mut self.calls;
            let call = async {
                match calls.next().await {
                    Some(event) => event,
                    None => std::future::pending().await,
                }
            };
            match select3(call, woken.notified(), clock.sleep_until(timer)).await {
                Either3::First(event) => match self.handle(event) {
                    Ok(()) => {}
                    // The shard has dropped rows of the feed, or another member has moved the cursors. The next turn
                    // reads the cursors again.
                    Err(MetadataError::Refused(Refusal::UnknownFeedPosition)) => {
                        return Ok(Next::After(ADVANCE_PAUSE));
                    }
                    Err(error) => return Err(error.into()),
                },
                Either3::Second(()) => self.has_unread = true,
                Either3::Third(()) => {}
            }
        }
    }

    fn yield_if_others_wait(&mut self, now: Instant) {
        if now < self.yield_from || self.work.peer.feeds.available_permits() > 0 {
            return;
        }
        match self.ending {
            None | Some(Ending::Drain) if self.schedule.is_failing() => self.abandon(JOB_RETRY_PAUSE),
            None => self.ending = Some(Ending::Drain),
            Some(_) => {}
        }
    }

    fn start_calls(&mut self, now: Instant) {
        if !matches!(self.ending, Some(Ending::Abandon(_))) {
            self.schedule.set_slow_batches_aside(now);
            let set_aside = self.sending.extract_if(.., |id, _| !self.schedule.awaits(*id));
            set_aside.for_each(|(_, batch)| batch.abort());
            while let Some(shipment) = self.schedule.next_shipment(now) {
                self.send(shipment);
            }
        }
        if self.ending.is_none() && self.has_unread && !self.is_reading && self.schedule.has_room() {
            self.read();
        }
        if self.schedule.has_progress() && matches!(self.storing, Storing::PossibleFrom(from) if from <= now) {
            self.store();
        }
    }

    /// Returns `None` while this turn has work left. Otherwise the result says whether and when to start another turn.
    fn end(&self) -> Option<Next> {
        if self.schedule.has_progress() || matches!(self.storing, Storing::Running) {
            return None;
        }
        match self.ending {
            Some(Ending::Abandon(pause)) => Some(Next::After(pause)),
            _ if self.is_reading || !self.schedule.is_settled() => None,
            Some(Ending::Drain) => Some(Next::After(Duration::ZERO)),
            None => Some(Next::Done),
        }
    }

    fn next_timer(&self, now: Instant) -> Instant {
        let store = match self.storing {
            Storing::PossibleFrom(from) if self.schedule.has_progress() => Some(from),
            _ => None,
        };
        let batches = self.schedule.next_timer().filter(|_| !matches!(self.ending, Some(Ending::Abandon(_))));
        store.into_iter().chain(batches).fold(now + FEED_TURN, Instant::min)
    }

    fn read(&mut self) {
        (self.has_unread, self.is_reading) = (false, true);
        let (member, ShareReader { shard, route }) = (self.member, self.name);
        let (after, lanes) = (self.schedule.read_position(), self.lanes.clone());
        let query = FollowFeed { bucket: route.bucket, after, max: FEED_PAGE_CHANGES, lanes };
        self.calls.push(member.metadata().follow_feed(shard, query, member.deadline()).map(Event::Read).boxed());
    }

    fn send(&mut self, Shipment { id, changes, bytes }: Shipment) {
        let Work { shipper, peer } = self.work;
        let (call, cancel) = abortable(async move {
            let _memory = peer.batch_memory.take(bytes).await;
            Event::Shipped(id, shipper.ship(&changes).await)
        });
        self.sending.insert(id, cancel);
        self.calls.push(call.map(|event| event.unwrap_or(Event::Cancelled)).boxed());
    }

    fn store(&mut self) {
        self.storing = Storing::Running;
        let (member, name, progress) = (self.member, self.name, self.schedule.progress());
        let store = async move { member.advance(name, progress.clone()).await.map(|()| progress) };
        self.calls.push(store.map(Event::Stored).boxed());
    }

    fn handle(&mut self, event: Event) -> Result<(), MetadataError> {
        match event {
            Event::Read(page) => {
                let page = page?;
                self.is_reading = false;
                self.has_unread |= page.more;
                // If the bucket's configuration has changed, start again with the new rules: they may select changes
                // that the old rules skip.
                if page.config_version > self.work.shipper.source.row.config_version {
                    self.abandon(Duration::ZERO);
                } else {
                    self.schedule.add_page(page);
                }
            }
            Event::Shipped(id, result) => self.shipped(id, result),
            Event::Stored(progress) => {
                let progress = progress?;
                self.storing = Storing::PossibleFrom(self.member.clock().now() + ADVANCE_PAUSE);
                self.schedule.stored(&progress);
                if !progress.set_aside.is_empty() {
                    self.member.wake(Job::Aside(self.name));
                }
            }
            Event::Cancelled => {}
        }
        Ok(())
    }

    fn shipped(&mut self, id: BatchId, result: Result<Vec<ShipOutcome>, SiteError>) {
        self.sending.remove(&id);
        let (meter, clock) = (&self.member.meter, self.member.clock());
        match result {
            Ok(outcomes) => {
                meter.shipped(self.name.route, &self.work.peer, &outcomes);
                self.schedule.answered(id, outcomes, clock.wall());
            }
            Err(SiteError::SourceChanged) => self.abandon(ADVANCE_PAUSE),
            // Another replicator has taken over. This one learns its new lanes within a second.
            Err(SiteError::Replaced) => self.abandon(JOB_RETRY_PAUSE),
            Err(error) => {
                meter.failed(self.name.route, &error);
                self.schedule.failed(id, clock.now());
            }
        }
    }

    fn abandon(&mut self, pause: Duration) {
        self.ending = Some(Ending::Abandon(pause));
        std::mem::take(&mut self.sending).values().for_each(AbortHandle::abort);
    }
}
