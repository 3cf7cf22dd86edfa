//! Sends the counters and the lines of one gateway to one board, again and again.

use cairn_runtime::Instant;

use crate::activity::{Activity, BoardPlace};
use crate::counts::Counts;
use crate::history::Sample;
use crate::limits::{RETRY_PAUSE, TRACE_UNREAD_MAX};
use crate::messages::{Answer, Call, Report};

/// The board of a reporter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Link {
    Own,
    /// The metadata node at this position in `Peers::boards`.
    Metadata(usize),
}

#[derive(Clone, Copy)]
pub(crate) struct Reporter<'a> {
    pub(crate) activity: &'a Activity,
    pub(crate) run: u64,
    pub(crate) started: Instant,
    pub(crate) read_counts: fn() -> Counts,
}

impl Reporter<'_> {
    /// Reports until shutdown. The board sets the pace, because it answers when the next report is due.
    pub(crate) async fn report_to(self, link: Link) {
        let Self { activity, started, .. } = self;
        let (clock, tracer) = (&activity.context.clock, &activity.own.tracer);
        let mut needs_history = true;
        let mut answered = started;
        // During a shutdown the own board answers at once, so a further round would never yield.
        while !activity.context.tasks.is_shutting_down() {
            let place = self.wait_for_place(link).await;
            let answer = activity.call(place.as_ref(), Call::Report(self.report(link, needs_history))).await;
            if let Some(Answer::Orders(orders)) = answer {
                needs_history = orders.needs_history;
                answered = clock.now();
                tracer.follow(link, orders.traces);
                activity.note_reached(link, place);
                continue;
            }
            needs_history = true;
            activity.note_reached(link, None);
            if clock.now() - answered > TRACE_UNREAD_MAX {
                tracer.follow(link, Vec::new());
            }
            clock.sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns `None` for the gateway's own board.
    async fn wait_for_place(self, link: Link) -> Option<BoardPlace> {
        let Link::Metadata(position) = link else { return None };
        let mut peers = self.activity.peers.subscribe();
        loop {
            let place = peers.borrow_and_update().boards.get(position).cloned();
            if place.is_some() {
                return place;
            }
            self.activity.note_reached(link, None);
            self.activity.own.tracer.follow(link, Vec::new());
            peers.changed().await.expect("the activity owns the sender");
        }
    }

    fn report(self, link: Link, has_history: bool) -> Report {
        let Self { activity, run, started, read_counts } = self;
        let mut samples = Vec::new();
        if has_history {
            samples.push(Sample::default());
            samples.extend(activity.board.samples_of(run));
        }
        let uptime_ms = (activity.context.clock.now() - started).as_millis() as u64;
        samples.push(Sample { uptime_ms, counts: read_counts() });
        let batches = activity.own.tracer.take_batches(link);
        Report { node: activity.own.node.0, name: activity.own.name.clone(), run, samples, has_history, batches }
    }
}
