//! One turn of the moves from a bucket to one class.
//!
//! Moves can take days, and a tier can hang. So they follow the walk with a cursor of their own, and read their pages
//! again. A version that fails is passed over, and tried again later. A tier that fails ends the round, because each
//! failed move leaves a row in the metadata.

use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::{ClassChange, Decision};
use cairn_catalog::query::{FindBucket, VersionCursor, WalkedVersion};
use cairn_catalog::reply::ActionOutcome;
use cairn_jobs::JobError;
use cairn_metadata::DeletionPermit;
use cairn_model::Model;
use cairn_objects::{Decider, DueTransition, ObjectError, RuledView, TransitionError};
use cairn_runtime::{Instant, boxed};
use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;
use futures::stream::{self, StreamExt};

use crate::limits::{RESTED_WORK_MAX, TURN};
use crate::pages::read_again;
use crate::ruled_bucket::{Destination, RuledBucket};
use crate::schedule::{MoveOrder, MoveReport};
use crate::turn::{Interruption, Loaded, Turns};

pub(crate) async fn take_turn(turns: &Turns<'_>, order: &MoveOrder) -> MoveReport {
    let mut report = MoveReport { next: order.from.clone(), ..MoveReport::default() };
    if let Err(interruption) = load_and_move(turns, order, &mut report).await {
        report.is_interrupted = !turns.can_go_on(order.bucket, &interruption).await;
        report.is_paused = matches!(interruption, Interruption::Paused);
        report.problem = turns.problem_of(order.bucket, interruption).await.or(report.problem);
    }
    report
}

async fn load_and_move(turns: &Turns<'_>, order: &MoveOrder, report: &mut MoveReport) -> Result<(), Interruption> {
    let loaded = turns.load(order.bucket).await?;
    let moves = Moves { turns, ruled: loaded.ruled(turns.model), class: order.class, is_tier_down: false.into() };
    let pages = moves.ruled.version_pages(order.reasons.has_bytes_for_tiers.then(String::new).as_slice());
    let end = turns.clock().now() + TURN;
    while !report.next.is_end() && turns.clock().now() < end {
        turns.require_enabled(&loaded.bucket).await?;
        let began = turns.clock().now();
        let permit = turns.model.objects().permit_actions().await?;
        let page = pages.versions(&report.next).await?;
        let due = page.entries.iter().filter_map(|version| Move::due(&moves.ruled, version, order.class, permit.now()));
        let due = due.collect();
        let single = moves.change_classes(&permit, due, report).await?;
        turns.rest(began).await;
        report.next = moves.move_until(end, &single, report).await?.unwrap_or(page.next);
    }
    Ok(())
}

struct Moves<'a> {
    turns: &'a Turns<'a>,
    ruled: RuledBucket<'a>,
    class: StorageClass,
    /// Set once the tier of the class has turned out to take no uploads, or a doubt forbids them.
    is_tier_down: AtomicBool,
}

struct Move<'a> {
    version: &'a WalkedVersion,
    change: ClassChange,
    /// Whether a due expiration waits for this move.
    is_expired: bool,
}

/// How the move of one version has ended.
#[derive(PartialEq, Eq)]
enum Ending {
    Moved,
    /// The move is not due any more.
    Dropped,
    /// The move is still due, and nothing has failed.
    LeftOver,
    /// Holds the text for the operator.
    Failed(String),
}

impl<'a> Move<'a> {
    fn due(ruled: &RuledBucket<'_>, version: &'a WalkedVersion, class: StorageClass, now: UnixMillis) -> Option<Self> {
        let verdict = ruled.verdict(version, now);
        let due = ruled.due_move(version, &verdict, now).filter(|due| due.class == class)?;
        let change = ClassChange { decision: ruled.decision(version, due.at), class };
        Some(Self { version, change, is_expired: verdict.then.is_some() })
    }
}

/// Decides on a move again, by the bucket's present rules.
struct Review(Model);

impl Decider for Review {
    #[boxed]
    async fn decide_again(&self, change: &ClassChange) -> Result<Option<(RuledView, Decision)>, ObjectError> {
        let Decision { scope, order, class: former_class, .. } = &change.decision;
        let model = &self.0;
        let now = model.objects().permit_actions().await?.now();
        let loaded = Loaded::find(model, FindBucket { bucket: scope.bucket, ..FindBucket::default() }).await?;
        let version = read_again(model.metadata(), scope.bucket, &scope.key, *order).await?;
        // With another class, the version may have other bytes than those that were moved.
        let Some(version) = version.filter(|version| version.row.meta.class == *former_class) else { return Ok(None) };
        let ruled = loaded.ruled(model);
        let due = Move::due(&ruled, &version, change.class, now);
        Ok(due.map(|due| (ruled.ruled_view.clone(), due.change.decision)))
    }
}

impl Moves<'_> {
    fn destination(&self, due: &Move<'_>) -> Destination<'_> {
        Destination::of(self.ruled.map, self.class, &due.version.row.body)
    }

    /// Changes the class of versions whose bytes stay, many in one command. Returns the moves to make one by one: those
    /// that move bytes, and those that the shard has refused.
    async fn change_classes<'v>(
        &self,
        permit: &DeletionPermit,
        due: Vec<Move<'v>>,
        report: &mut MoveReport,
    ) -> Result<Vec<Move<'v>>, Interruption> {
        let stays = |due: &Move<'_>| self.destination(due) == Destination::SamePlace;
        let changes = due.iter().filter(|due| stays(due)).map(|due| due.change.clone()).collect();
        let outcomes = self.turns.model.objects().change_classes(permit, &self.ruled.ruled_view, changes).await?;
        let mut outcomes = outcomes.into_iter();
        let is_done = |due: &Move<'_>| stays(due) && outcomes.next() == Some(ActionOutcome::Moved);
        let (done, single): (Vec<_>, Vec<_>) = due.into_iter().partition(is_done);
        done.iter().for_each(|due| self.record(due, ActionOutcome::Moved));
        report.moved += done.len();
        let expired: Vec<_> = done.iter().filter(|due| due.is_expired).map(|due| due.version).collect();
        self.hide(&expired).await?;
        Ok(single)
    }

    /// Expires the versions that have waited for their move. The next walk finds those that the shard refuses.
    async fn hide(&self, versions: &[&WalkedVersion]) -> Result<(), Interruption> {
        if versions.is_empty() {
            return Ok(());
        }
        let permit = self.turns.model.objects().permit_actions().await?;
        let due = self.turns.due_expiries(&self.ruled, versions, permit.now()).await?;
        self.turns.expire(&permit, &self.ruled, due).await.map(drop)
    }

    /// Begins moves until `end`, but at least one, and waits for them. Returns the position from which to go on, unless
    /// that is the next page.
    async fn move_until(
        &self,
        end: Instant,
        due: &[Move<'_>],
        report: &mut MoveReport,
    ) -> Result<Option<VersionCursor>, Interruption> {
        let is_tier_down = || self.is_tier_down.load(Ordering::Relaxed);
        let may_begin = |at: &usize| ready(*at == 0 || (self.turns.clock().now() < end && !is_tier_down()));
        let running = stream::iter(0..due.len())
            .take_while(may_begin)
            .map(|at| async move { (at, self.move_gently(&due[at]).await) })
            .buffer_unordered(self.turns.model.settings().lifecycle_moves);
        let endings: Vec<_> = running.collect().await;
        let left = due.get(endings.len()).map(|left| VersionCursor::before(&left.version.key, left.version.row.order));
        let has_moved_all = endings.iter().all(|(_, ending)| *ending == Ending::Moved);
        let mut expired = Vec::new();
        for (at, ending) in endings {
            match ending {
                Ending::Moved => {
                    report.moved += 1;
                    expired.extend(due[at].is_expired.then_some(due[at].version));
                }
                Ending::Dropped => {}
                Ending::LeftOver => report.has_leftovers = true,
                Ending::Failed(problem) => report.problem = report.problem.take().or(Some(problem)),
            }
        }
        self.hide(&expired).await?;
        if is_tier_down() {
            return Ok(Some(VersionCursor::end()));
        }
        if !has_moved_all {
            // If new rules were the reason, the next turn must look at these versions again.
            self.turns.model.objects().confirm_rules(&self.ruled.ruled_view).await?;
        }
        Ok(left)
    }

    /// Moves a version, and then rests for as long.
    async fn move_gently(&self, due: &Move<'_>) -> Ending {
        let clock = self.turns.clock();
        let began = clock.now();
        let review = Box::new(Review(self.turns.model.clone()));
        let mut transition = DueTransition::new(self.ruled.ruled_view.clone(), due.change.clone(), Some(review));
        let result = self.move_bytes(due, &mut transition).await;
        match result {
            Ok(Some(outcome)) => self.record(due, outcome),
            Ok(None) => {}
            Err(_) => self.turns.count_as("failed", 1),
        }
        clock.sleep((clock.now() - began).min(RESTED_WORK_MAX)).await;
        match result {
            Ok(Some(ActionOutcome::Moved)) => Ending::Moved,
            Ok(None | Some(ActionOutcome::NotDue)) => Ending::LeftOver,
            Ok(_) if transition.is_out_of_tries() => Ending::LeftOver,
            Ok(_) => Ending::Dropped,
            Err(error) => {
                let key = due.version.key.as_str();
                Ending::Failed(format!("cannot move {key:?} to {}: {error}", self.class.as_str()))
            }
        }
    }

    /// Returns `None` if the move waits for the end of a doubt.
    async fn move_bytes(
        &self,
        due: &Move<'_>,
        transition: &mut DueTransition,
    ) -> Result<Option<ActionOutcome>, JobError> {
        let objects = self.turns.model.objects();
        let result = match self.destination(due) {
            Destination::SamePlace => objects.change_class(transition).await.map_err(TransitionError::Object),
            Destination::Pool => objects.transition(transition).await,
            Destination::Tier(tier) => return self.move_to_tier(due, transition, tier).await,
        };
        match result {
            Err(TransitionError::Object(ObjectError::Bucket(_))) => Ok(Some(ActionOutcome::Changed)),
            result => Ok(Some(result?)),
        }
    }

    async fn move_to_tier(
        &self,
        due: &Move<'_>,
        transition: &mut DueTransition,
        tier: &str,
    ) -> Result<Option<ActionOutcome>, JobError> {
        let mover = self.turns.model.tier_mover();
        let Err(error) = mover.transition(transition, &due.version.row, tier).await else {
            return Ok(Some(ActionOutcome::Moved));
        };
        if error.is_overtaken() {
            return Ok(Some(error.refused_as().unwrap_or(ActionOutcome::Changed)));
        }
        if error.is_waiting() {
            self.is_tier_down.store(true, Ordering::Relaxed);
            return Ok(None);
        }
        if error.is_caused_by(tier) && !self.is_tier_down.load(Ordering::Relaxed) && !mover.takes_uploads(tier).await {
            self.is_tier_down.store(true, Ordering::Relaxed);
        }
        Err(error.into())
    }

    fn record(&self, due: &Move<'_>, outcome: ActionOutcome) {
        self.turns.count(&[outcome]);
        self.turns.log_versions(self.ruled.bucket, &[due.version], &[outcome]);
    }
}
