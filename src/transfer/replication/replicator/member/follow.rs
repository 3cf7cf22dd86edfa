//! Follows one feed for one reader: reads pages, delivers changes and moves the cursors, all at the same time. A
//! [`Courier`] makes the decisions: `versions` has the one that replicates, and `cairn-events` the one that notifies.

use std::time::Duration;

use cairn_catalog::command::AdvanceReader;
use cairn_catalog::query::{FeedPage, FollowFeed};
use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_runtime::Instant;
use cairn_runtime::select::{Either3, select3};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::sync::Notify;

use super::{Member, ShareReader, aside};
use crate::limits::{ADVANCE_PAUSE, FEED_PAGE_CHANGES, FEED_TURN};
use crate::replicator::jobs::Next;

/// Delivers the changes of some lanes of one feed.
pub trait Courier: Send {
    /// The result of one delivery.
    type Outcome: Send + 'static;

    /// Returns the position and the lanes of the page to read now. `has_news` says that the feed may have changes
    /// beyond the last page.
    fn next_page(&mut self, has_news: bool) -> Option<FollowFeed>;

    /// Takes the requested page, unless the turn must end.
    fn add_page(&mut self, page: FeedPage) -> Option<Ending>;

    /// Returns a delivery that can begin now.
    fn next_delivery(&mut self, now: Instant) -> Option<BoxFuture<'static, Self::Outcome>>;

    fn delivered(&mut self, outcome: Self::Outcome) -> Option<Ending>;

    /// Returns the time at which [`Courier::next_delivery`] has work without any other event.
    fn next_timer(&self) -> Option<Instant>;

    /// Decides whether a turn that has used up its time must end.
    fn give_way(&mut self) -> Option<Ending>;

    /// Returns `None` while changes wait in memory. Otherwise says when the feed needs another turn.
    fn when_settled(&self) -> Option<Next>;

    fn leads_to_remote(&self) -> bool;

    fn has_progress(&self) -> bool;

    /// Returns the command that stores the progress, without bucket and reader.
    fn progress(&self) -> AdvanceReader;

    /// Notes that the shard has applied the last command from [`Courier::progress`].
    fn stored(&mut self, progress: &AdvanceReader);
}

/// The way in which a turn ends early. Either way the progress is stored first.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// Reads no further page, and waits until the courier is settled.
    Drain,
    /// Drops the undelivered changes. The next turn begins after this pause, and reads them again.
    Abandon(Duration),
}

/// Follows the feed until everything is delivered, or until the courier gives way. One such stretch of work is a
/// "turn".
pub(super) async fn take_turn(
    member: &Member,
    name: ShareReader,
    courier: impl Courier,
    woken: &Notify,
) -> Result<Next, MetadataError> {
    let now = member.clock().now();
    let turn = Turn {
        member,
        name,
        courier,
        calls: FuturesUnordered::new(),
        has_unread: true,
        is_reading: false,
        storing: Storing::PossibleFrom(now),
        yield_from: now + FEED_TURN,
        ending: None,
    };
    turn.run(woken).await
}

struct Turn<'a, C: Courier> {
    member: &'a Member,
    name: ShareReader,
    courier: C,
    calls: FuturesUnordered<BoxFuture<'a, Event<C::Outcome>>>,
    /// Whether the feed might have changes that this turn has not requested yet.
    has_unread: bool,
    is_reading: bool,
    storing: Storing,
    /// From this time on, the courier may give way.
    yield_from: Instant,
    ending: Option<Ending>,
}

#[derive(Clone, Copy)]
enum Storing {
    Running,
    PossibleFrom(Instant),
}

/// The result of one of `Turn::calls`.
enum Event<Outcome> {
    Read(Result<FeedPage, MetadataError>),
    Delivered(Outcome),
    Stored(Result<AdvanceReader, MetadataError>),
}

impl<C: Courier> Turn<'_, C> {
    async fn run(mut self, woken: &Notify) -> Result<Next, MetadataError> {
        loop {
            let clock = self.member.clock();
            let now = clock.now();
            if now >= self.yield_from && !self.is_abandoned() {
                self.ending = self.courier.give_way().or(self.ending);
            }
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
                    Ok(ending) => self.ending = ending.or(self.ending),
                    // The shard has dropped rows of the feed, or another member has moved the cursors. The next turn
                    // reads the cursors again.
                    Err(MetadataError::Refused(Refusal::UnknownFeedPosition)) => {
                        return Ok(Next::After(ADVANCE_PAUSE));
                    }
                    Err(error) => return Err(error),
                },
                Either3::Second(()) => self.has_unread = true,
                Either3::Third(()) => {}
            }
        }
    }

    fn is_abandoned(&self) -> bool {
        matches!(self.ending, Some(Ending::Abandon(_)))
    }

    fn start_calls(&mut self, now: Instant) {
        while !self.is_abandoned()
            && let Some(delivery) = self.courier.next_delivery(now)
        {
            self.calls.push(delivery.map(Event::Delivered).boxed());
        }
        if self.ending.is_none()
            && !self.is_reading
            && let Some(query) = self.courier.next_page(self.has_unread)
        {
            self.read(query);
        }
        if self.courier.has_progress() && matches!(self.storing, Storing::PossibleFrom(from) if from <= now) {
            self.store();
        }
    }

    /// Returns `None` while this turn has work left. Otherwise the result says whether and when to start another turn.
    fn end(&self) -> Option<Next> {
        if self.courier.has_progress() || matches!(self.storing, Storing::Running) {
            return None;
        }
        match self.ending {
            Some(Ending::Abandon(pause)) => Some(Next::After(pause)),
            _ if self.is_reading => None,
            Some(Ending::Drain) => self.courier.when_settled().and(Some(Next::After(Duration::ZERO))),
            None => self.courier.when_settled(),
        }
    }

    fn next_timer(&self, now: Instant) -> Instant {
        let store = match self.storing {
            Storing::PossibleFrom(from) if self.courier.has_progress() => Some(from),
            _ => None,
        };
        let deliveries = self.courier.next_timer().filter(|_| !self.is_abandoned());
        store.into_iter().chain(deliveries).fold(now + FEED_TURN, Instant::min)
    }

    fn read(&mut self, query: FollowFeed) {
        (self.has_unread, self.is_reading) = (false, true);
        let (member, ShareReader { shard, route }) = (self.member, self.name);
        let query = FollowFeed { bucket: route.bucket, max: FEED_PAGE_CHANGES, ..query };
        self.calls.push(member.metadata().follow_feed(shard, query, member.deadline()).map(Event::Read).boxed());
    }

    fn store(&mut self) {
        self.storing = Storing::Running;
        let (member, name, mut progress) = (self.member, self.name, self.courier.progress());
        let leads_to_remote = self.courier.leads_to_remote();
        let store = async move {
            if leads_to_remote {
                aside::inherit_times(member, name, &mut progress.set_aside).await?;
            }
            member.advance(name, progress.clone()).await.map(|()| progress)
        };
        self.calls.push(store.map(Event::Stored).boxed());
    }

    fn handle(&mut self, event: Event<C::Outcome>) -> Result<Option<Ending>, MetadataError> {
        Ok(match event {
            Event::Read(page) => {
                let page = page?;
                self.is_reading = false;
                self.has_unread |= page.more;
                self.courier.add_page(page)
            }
            Event::Delivered(outcome) => self.courier.delivered(outcome),
            Event::Stored(progress) => {
                self.courier.stored(&progress?);
                self.storing = Storing::PossibleFrom(self.member.clock().now() + ADVANCE_PAUSE);
                None
            }
        })
    }
}
