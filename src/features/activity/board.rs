//! Keeps the reports of gateways in memory, and answers readers.

use std::collections::BTreeMap;

use cairn_runtime::select::select3;
use cairn_runtime::{Context, Instant, boxed, watch};
use parking_lot::Mutex;

use crate::history::{History, Sample};
use crate::limits::{
    READ_WAIT_MAX, REPORT_PAUSE, RUNS_MAX, TRACE_ABANDONED_AFTER, TRACE_REPORT_PAUSE, TRACE_UNREAD_MAX, TRACES_MAX,
    WINDOW,
};
use crate::line::TraceFilter;
use crate::messages::{Answer, BoardAnswer, BoardCall, Call, Lines, Orders, Report, TraceOrder};
use crate::overview::{ActivityPage, Run};
use crate::queue::Queue;

pub struct Board {
    context: Context,
    opened: Instant,
    state: Mutex<State>,
    /// Wakes the gateways that wait for the answer to a report.
    new_trace: watch::Sender<()>,
    /// Wakes the readers of traces.
    new_batch: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    runs: BTreeMap<u64, Run>,
    traces: BTreeMap<u64, Queue>,
}

impl Board {
    pub fn new(context: Context) -> Self {
        Self {
            opened: context.clock.now(),
            context,
            state: Mutex::default(),
            new_trace: watch::Sender::new(()),
            new_batch: watch::Sender::new(()),
        }
    }

    /// Answers within two seconds.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    #[boxed]
    pub async fn answer(&self, call: BoardCall) -> BoardAnswer {
        let now = self.context.clock.now();
        self.state.lock().forget_old(now);
        BoardAnswer(match call.0 {
            Call::Report(report) => Answer::Orders(self.report(report).await),
            Call::Overview => {
                let state = self.state.lock();
                Answer::Overview(Box::new(ActivityPage::of(&Vec::from_iter(state.runs.values()), self.opened, now)))
            }
            Call::Start(filter) => self.start(filter).await,
            Call::Read { trace, from } => {
                if let Some(queue) = self.state.lock().traces.get_mut(&trace) {
                    queue.confirm(from);
                    queue.last_read = now;
                }
                let has_news = |state: &State| state.traces.get(&trace).is_none_or(|queue| !queue.is_empty());
                self.wait(&self.new_batch, self.context.clock.sleep(READ_WAIT_MAX), &has_news).await;
                self.lines(trace)
            }
        })
    }

    pub(crate) fn samples_of(&self, run: u64) -> Vec<Sample> {
        self.state.lock().runs.get(&run).map(|run| run.history.samples().collect()).unwrap_or_default()
    }

    /// Holds the answer back until the next report is due. So a gateway learns of a new trace at once.
    async fn report(&self, report: Report) -> Orders {
        let followed: Vec<u64> = report.batches.iter().map(|batch| batch.trace).collect();
        let is_first = report.has_history;
        let needs_history = !self.state.lock().take(report, self.context.clock.now());
        if !followed.is_empty() {
            self.new_batch.send_replace(());
        }
        if !is_first && !needs_history {
            let pause = if followed.is_empty() { REPORT_PAUSE } else { TRACE_REPORT_PAUSE };
            let has_new = |state: &State| state.traces.keys().any(|trace| !followed.contains(trace));
            self.wait(&self.new_trace, self.context.clock.sleep_about(pause), &has_new).await;
        }
        let state = self.state.lock();
        let traces = state.traces.iter().map(|(&trace, queue)| TraceOrder { trace, filter: queue.filter.clone() });
        Orders { needs_history, traces: traces.collect() }
    }

    /// Answers once the gateways follow the trace, so that it has every request that the caller sends afterwards.
    async fn start(&self, filter: TraceFilter) -> Answer {
        let (trace, now) = (self.context.entropy.u64(), self.context.clock.now());
        if !self.state.lock().open(trace, Queue::new(filter, now)) {
            return Answer::TooManyTraces;
        }
        self.new_trace.send_replace(());
        let have_all_joined = |state: &State| {
            let mut reporting = state.runs.iter().filter(|(_, run)| run.is_reporting(now));
            state.traces.get(&trace).is_none_or(|queue| reporting.all(|(run, _)| queue.matched.contains_key(run)))
        };
        self.wait(&self.new_batch, self.context.clock.sleep(READ_WAIT_MAX), &have_all_joined).await;
        self.lines(trace)
    }

    fn lines(&self, trace: u64) -> Answer {
        let now = self.context.clock.now();
        let State { runs, traces } = &mut *self.state.lock();
        let Some(queue) = traces.get_mut(&trace) else { return Answer::NoSuchTrace };
        queue.last_read = now;
        let (lines, next) = queue.page();
        let followers = queue.matched.keys().filter_map(|run| runs.get(run)).filter(|run| run.is_reporting(now));
        let followers = followers.map(|run| run.node).collect();
        Answer::Lines(Lines { trace, lines, next, dropped: queue.dropped, followers })
    }

    async fn wait(
        &self,
        signal: &watch::Sender<()>,
        time_up: impl Future<Output = ()>,
        is_ready: &(dyn Fn(&State) -> bool + Sync),
    ) {
        let mut changes = signal.subscribe();
        let until_ready = async { while !is_ready(&self.state.lock()) && changes.changed().await.is_ok() {} };
        select3(until_ready, time_up, self.context.tasks.shutdown_requested()).await;
    }
}

impl State {
    fn forget_old(&mut self, now: Instant) {
        self.runs.retain(|_, run| now - run.heard < WINDOW);
        self.traces.retain(|_, queue| now - queue.last_read < TRACE_UNREAD_MAX);
        for queue in self.traces.values_mut() {
            queue.matched.retain(|run, _| self.runs.contains_key(run));
        }
    }

    /// Takes a report. Returns whether the board has the history of the sender.
    fn take(&mut self, report: Report, now: Instant) -> bool {
        let Report { node, name, run, samples, has_history, batches } = report;
        for batch in batches {
            if let Some(queue) = self.traces.get_mut(&batch.trace) {
                queue.add(run, &name, batch);
            }
        }
        if self.runs.len() >= RUNS_MAX
            && !self.runs.contains_key(&run)
            && let Some((&oldest, _)) = self.runs.iter().min_by_key(|(_, run)| run.heard)
        {
            self.runs.remove(&oldest);
        }
        let new = || Run { node, name, history: History::default(), has_history, heard: now };
        let run = self.runs.entry(run).or_insert_with(new);
        samples.into_iter().for_each(|sample| run.history.add(sample));
        run.heard = now;
        run.has_history |= has_history;
        run.has_history
    }

    /// Adds a trace. Returns false if the board is full.
    fn open(&mut self, trace: u64, queue: Queue) -> bool {
        if self.traces.len() >= TRACES_MAX {
            let oldest = self.traces.iter().min_by_key(|(_, other)| other.last_read);
            let Some((&abandoned, _)) =
                oldest.filter(|(_, other)| queue.last_read - other.last_read >= TRACE_ABANDONED_AFTER)
            else {
                return false;
            };
            self.traces.remove(&abandoned);
        }
        self.traces.insert(trace, queue);
        true
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::{Answer, Board, BoardCall, Call, RUNS_MAX, Report, TraceFilter};
    use super::{TRACE_ABANDONED_AFTER, TRACE_UNREAD_MAX, TRACES_MAX, WINDOW};

    async fn start(board: &Board) -> Option<u64> {
        match board.answer(BoardCall(Call::Start(TraceFilter::default()))).await.0 {
            Answer::Lines(lines) => Some(lines.trace),
            _ => None,
        }
    }

    #[test]
    fn a_full_board_refuses_a_trace_until_another_is_abandoned_and_unread_traces_end() {
        sim::run(1, |context| async move {
            let board = Board::new(context.clone());
            for _ in 0..TRACES_MAX {
                start(&board).await.unwrap();
            }
            assert_eq!(start(&board).await, None);
            context.clock.sleep(TRACE_ABANDONED_AFTER).await;
            let trace = start(&board).await.unwrap();
            assert_eq!(board.state.lock().traces.len(), TRACES_MAX);

            context.clock.sleep(TRACE_UNREAD_MAX).await;
            assert!(matches!(board.answer(BoardCall(Call::Read { trace, from: 0 })).await.0, Answer::NoSuchTrace));
            assert!(board.state.lock().traces.is_empty());
        });
    }

    #[test]
    fn a_gateway_that_starts_again_and_again_cannot_fill_the_board() {
        sim::run(1, |context| async move {
            let board = Board::new(context.clone());
            for run in 0..300 {
                let (samples, batches) = (Vec::new(), Vec::new());
                let report = Report { node: 1, name: String::new(), run, samples, has_history: false, batches };
                let answer = board.answer(BoardCall(Call::Report(report))).await.0;
                assert!(matches!(answer, Answer::Orders(orders) if orders.needs_history));
            }
            assert_eq!(board.state.lock().runs.len(), RUNS_MAX);
            context.clock.sleep(WINDOW).await;
            board.answer(BoardCall(Call::Overview)).await;
            assert!(board.state.lock().runs.is_empty());
        });
    }
}
