//! Decides whose turn it is. Walks wait in one queue, and moves in one queue for each class. Unfinished work goes to
//! the back of its queue, so a huge bucket delays another by one turn.
//!
//! The schedule is only a cache of a few hundred bytes for each bucket. The first turn of a bucket fills it from the
//! stored place.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cairn_catalog::query::VersionCursor;
use cairn_types::s3::StorageClass;
use cairn_types::{BucketId, UnixMillis};

use crate::buckets::Reasons;
use crate::limits::{MOVING_BUCKETS_PER_CLASS, WALKS_AT_ONCE};
use crate::progress::{DueMoves, Progress};

#[derive(Default)]
pub(crate) struct Schedule {
    buckets: BTreeMap<BucketId, Entry>,
    walks: Queue,
    moves: BTreeMap<StorageClass, Queue>,
    /// The newest request of an operator; 0 if there was none.
    request: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct WalkOrder {
    pub(crate) bucket: BucketId,
    pub(crate) reasons: Reasons,
    pub(crate) request: u64,
}

#[derive(Default)]
pub(crate) struct WalkReport {
    pub(crate) name: Option<String>,
    /// `None` if the place could not be read or stored.
    pub(crate) state: Option<WalkState>,
    pub(crate) is_interrupted: bool,
    /// Whether the bucket's account is disabled.
    pub(crate) is_paused: bool,
    pub(crate) problems: Vec<String>,
}

/// The stored state of the running walk of a bucket, or of its last walk.
#[derive(Clone, Default)]
pub(crate) struct WalkState {
    pub(crate) began: UnixMillis,
    pub(crate) is_done: bool,
    pub(crate) request: u64,
    pub(crate) next_walk: Option<UnixMillis>,
    /// The earliest date of an action that is not done. It may lie in the future.
    pub(crate) oldest_action: Option<UnixMillis>,
    pub(crate) moves: Vec<DueMoves>,
}

pub(crate) struct MoveOrder {
    pub(crate) bucket: BucketId,
    pub(crate) reasons: Reasons,
    pub(crate) request: u64,
    pub(crate) class: StorageClass,
    pub(crate) from: VersionCursor,
}

#[derive(Default)]
pub(crate) struct MoveReport {
    pub(crate) next: VersionCursor,
    pub(crate) moved: usize,
    /// Whether a move is still due, because the shard has refused it or it has to wait. That is no problem.
    pub(crate) has_leftovers: bool,
    pub(crate) is_interrupted: bool,
    /// Whether the bucket's account is disabled.
    pub(crate) is_paused: bool,
    pub(crate) problem: Option<String>,
}

#[derive(Default)]
struct Entry {
    reasons: Reasons,
    /// The order of the last turn of the walk.
    ordered: Option<WalkOrder>,
    name: Option<String>,
    walk: WalkState,
    /// The request that the last complete walk has served.
    served: u64,
    is_interrupted: bool,
    problems: Vec<String>,
    rounds: BTreeMap<StorageClass, Round>,
}

/// One round of moves to a class: from the first version that a walk has found due, to the end of the bucket.
struct Round {
    /// The start of that walk, and the request that it serves.
    walk: UnixMillis,
    request: u64,
    due_since: UnixMillis,
    /// The last request for which these moves have succeeded or failed.
    served: u64,
    next: VersionCursor,
    /// Set if a move of this round has failed or is left over: when the next round may begin.
    retry_at: Option<UnixMillis>,
    /// The last failure. It stays until a whole round succeeds.
    problem: Option<String>,
}

impl Schedule {
    /// Forgets the turns of the last pass, which were dropped with it.
    pub(crate) fn begin_pass(&mut self) {
        self.walks = Queue::default();
        self.moves.clear();
    }

    /// Forgets the due actions of all buckets. The next turn of a bucket reads them again.
    pub(crate) fn forget_dates(&mut self) {
        for entry in self.buckets.values_mut() {
            *entry = Entry { reasons: entry.reasons, name: entry.name.take(), ..Entry::default() };
        }
    }

    /// Takes the present list of buckets, and queues all due work. Returns the names of the buckets that have left.
    pub(crate) fn look(
        &mut self,
        buckets: &BTreeMap<BucketId, Reasons>,
        request: Option<u64>,
        now: UnixMillis,
    ) -> Vec<String> {
        self.request = request.unwrap_or(self.request);
        let left = self.buckets.extract_if(.., |bucket, _| !buckets.contains_key(bucket));
        let left = left.map(|(bucket, entry)| entry.name(bucket)).collect();
        for (&bucket, &reasons) in buckets {
            let entry = self.buckets.entry(bucket).or_default();
            entry.reasons = reasons;
            let has_news = entry.ordered != Some(WalkOrder { bucket, reasons, request: self.request });
            let is_due = entry.walk.next_walk.is_some_and(|next| next <= now) || now < entry.walk.began;
            if has_news || is_due || entry.is_interrupted || !entry.walk.is_done {
                self.walks.push(bucket);
            }
            entry.begin_rounds(now);
            for (class, _) in entry.rounds.iter().filter(|(_, round)| !round.next.is_end()) {
                self.moves.entry(*class).or_default().push(bucket);
            }
        }
        left
    }

    pub(crate) fn next_walk(&mut self) -> Option<WalkOrder> {
        let order =
            |bucket| Some(WalkOrder { bucket, reasons: self.buckets.get(&bucket)?.reasons, request: self.request });
        self.walks.start(WALKS_AT_ONCE, order)
    }

    pub(crate) fn next_moves(&mut self) -> Option<MoveOrder> {
        self.moves.iter_mut().find_map(|(&class, queue)| {
            queue.start(MOVING_BUCKETS_PER_CLASS, |bucket| {
                let entry = self.buckets.get(&bucket)?;
                let from = entry.rounds.get(&class)?.next.clone();
                Some(MoveOrder { bucket, reasons: entry.reasons, request: self.request, class, from })
            })
        })
    }

    pub(crate) fn walked(&mut self, order: WalkOrder, report: WalkReport, now: UnixMillis) {
        self.walks.end(order.bucket);
        let Some(entry) = self.buckets.get_mut(&order.bucket) else { return };
        if report.is_paused {
            return entry.pause(order.request);
        }
        entry.ordered = Some(order);
        entry.name = report.name.or_else(|| entry.name.take());
        entry.is_interrupted = report.is_interrupted;
        entry.problems = report.problems;
        if let Some(state) = report.state {
            entry.served = if state.is_done { state.request } else { entry.served };
            entry.walk = state;
        }
        if !entry.is_interrupted && (!entry.walk.is_done || entry.walk.request < self.request) {
            self.walks.push(order.bucket);
        }
        for class in entry.begin_rounds(now) {
            self.moves.entry(class).or_default().push(order.bucket);
        }
    }

    pub(crate) fn moved(&mut self, order: &MoveOrder, report: MoveReport, retry_at: UnixMillis) {
        let queue = self.moves.entry(order.class).or_default();
        queue.end(order.bucket);
        if report.is_paused {
            if let Some(entry) = self.buckets.get_mut(&order.bucket) {
                entry.pause(order.request);
            }
            return;
        }
        let round = self.buckets.get_mut(&order.bucket).and_then(|entry| entry.rounds.get_mut(&order.class));
        let Some(round) = round.filter(|round| round.next == order.from) else { return };
        // A full pool or a dead tier fails every move. Such a round goes on only at the next look.
        let is_stuck = report.is_interrupted || (report.problem.is_some() && report.moved == 0);
        round.next = report.next;
        if report.problem.is_some() && is_stuck {
            round.served = order.request;
        } else if round.next.is_end() {
            round.served = round.served.max(round.request);
        }
        if report.problem.is_some() {
            (round.problem, round.retry_at) = (report.problem, Some(retry_at));
        } else if report.has_leftovers {
            round.retry_at = Some(retry_at);
        } else if round.next.is_end() && round.retry_at.is_none() {
            round.problem = None;
        }
        if !round.next.is_end() && !is_stuck {
            queue.push(order.bucket);
            // Only a turn of the walk writes the stored place, even if the walk itself is done.
            self.walks.push(order.bucket);
        }
    }

    /// Advances the moves of a walk to the cursors of their rounds, so that they go on from there after a crash.
    pub(crate) fn skip_done_moves(&self, bucket: BucketId, progress: &mut Progress) {
        let Some(entry) = self.buckets.get(&bucket) else { return };
        for due in &mut progress.moves {
            let Some(round) = entry.rounds.get(&due.class) else { continue };
            let is_of_this_walk = (round.walk, round.request) == (progress.began, progress.request);
            // A failed version must stay ahead of the cursor. A round that began at the end would serve no request.
            if is_of_this_walk && round.retry_at.is_none() && !round.next.is_end() {
                due.from = round.next.clone();
            }
        }
    }

    /// Returns whether every bucket has had the walk and the moves that the operator asked for, or has failed at them.
    pub(crate) fn has_served(&self, request: u64) -> bool {
        self.request == request && self.buckets.values().all(|entry| entry.has_served(request))
    }

    /// Returns the name of a bucket, and its problems if it has any.
    pub(crate) fn standing(&self, bucket: BucketId) -> Option<(String, Option<String>)> {
        let entry = self.buckets.get(&bucket)?;
        let of_moves = entry.rounds.values().filter_map(|round| round.problem.as_ref());
        let problems: Vec<&str> = entry.problems.iter().chain(of_moves).map(String::as_str).collect();
        Some((entry.name(bucket), (!problems.is_empty()).then(|| problems.join("; "))))
    }

    /// Returns the earliest date of an action that is not done. It may lie in the future.
    pub(crate) fn oldest_action(&self) -> Option<UnixMillis> {
        let rounds = self.buckets.values().flat_map(|entry| entry.rounds.values());
        let moves = rounds.filter(|round| !round.next.is_end() || round.has_failed()).map(|round| round.due_since);
        self.buckets.values().filter_map(|entry| entry.walk.oldest_action).chain(moves).min()
    }

    /// Returns whether the present round of moves to `class`, or the one before it, has passed over a version.
    pub(crate) fn has_failed_moves(&self, bucket: BucketId, class: StorageClass) -> bool {
        self.buckets.get(&bucket).and_then(|entry| entry.rounds.get(&class)).is_some_and(Round::has_failed)
    }

    pub(crate) fn running_walks(&self) -> usize {
        self.walks.running
    }
}

impl Round {
    fn has_failed(&self) -> bool {
        self.problem.is_some() || self.retry_at.is_some()
    }
}

impl Entry {
    fn name(&self, bucket: BucketId) -> String {
        self.name.clone().unwrap_or_else(|| bucket.to_string())
    }

    /// Forgets the due actions and the problems, so that they raise no alarm and hold up no operator's request. Each
    /// look then orders a turn, which reads the stored place again once the account is enabled.
    fn pause(&mut self, request: u64) {
        *self = Self { reasons: self.reasons, name: self.name.take(), served: request, ..Self::default() };
    }

    /// Begins the rounds that the walk asks for, and returns their classes. A round that has begun runs to its end, so
    /// that failing versions at its start cannot keep it from the later ones.
    fn begin_rounds(&mut self, now: UnixMillis) -> Vec<StorageClass> {
        let WalkState { began, is_done, request, ref moves, .. } = self.walk;
        self.rounds.retain(|class, _| !is_done || moves.iter().any(|due| due.class == *class));
        let mut begun = Vec::new();
        for due in moves {
            let (mut served, mut problem) = (0, None);
            if let Some(round) = self.rounds.get_mut(&due.class) {
                round.due_since = if is_done { due.since } else { round.due_since.min(due.since) };
                let has_news = (round.walk, round.request) != (began, request);
                if !round.next.is_end() || !(has_news || round.retry_at.is_some_and(|at| at <= now)) {
                    continue;
                }
                (served, problem) = (round.served, round.problem.take());
            }
            let round = Round {
                walk: began,
                request,
                due_since: due.since,
                served,
                next: due.from.clone(),
                retry_at: None,
                problem,
            };
            self.rounds.insert(due.class, round);
            begun.push(due.class);
        }
        begun
    }

    fn has_served(&self, request: u64) -> bool {
        let was_ordered = self.ordered.is_some_and(|order| order.request >= request);
        let has_failed = was_ordered && self.is_interrupted && !self.problems.is_empty();
        let is_over = |round: &Round| round.served >= request;
        // Until the next walk, turns only store cursors. Their failures say nothing about the moves.
        let is_walked = self.served >= request;
        let only_stores = is_walked && self.walk.is_done;
        (has_failed && !only_stores) || (is_walked && self.rounds.values().all(is_over))
    }
}

/// The buckets that wait for a turn, in the order of their arrival.
#[derive(Default)]
struct Queue {
    waiting: VecDeque<BucketId>,
    /// The buckets that wait or run.
    members: BTreeSet<BucketId>,
    running: usize,
}

impl Queue {
    fn push(&mut self, bucket: BucketId) {
        if self.members.insert(bucket) {
            self.waiting.push_back(bucket);
        }
    }

    /// Starts the turn of the first bucket for which `order` still finds work.
    fn start<T>(&mut self, at_once: usize, order: impl Fn(BucketId) -> Option<T>) -> Option<T> {
        while self.running < at_once {
            let bucket = self.waiting.pop_front()?;
            if let Some(order) = order(bucket) {
                self.running += 1;
                return Some(order);
            }
            self.members.remove(&bucket);
        }
        None
    }

    fn end(&mut self, bucket: BucketId) {
        self.running -= usize::from(self.members.remove(&bucket));
    }
}
