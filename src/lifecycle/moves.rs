//! One turn of the moves from a bucket to one class.
//!
//! Moves can take days, and a tier can hang. So they follow the walk with a cursor of their own, and read their pages
//! again. A version that fails is passed over, and tried again later.

use std::future::ready;

use cairn_catalog::command::ClassChange;
use cairn_catalog::query::{VersionCursor, WalkedVersion};
use cairn_catalog::reply::ActionOutcome;
use cairn_catalog::rows::BodyPlace;
use cairn_jobs::JobError;
use cairn_runtime::Instant;
use cairn_types::s3::StorageClass;
use futures::stream::{self, StreamExt};

use crate::limits::{MOVES_PER_TURN_AT_ONCE, RESTED_WORK_MAX, TURN};
use crate::ruled_bucket::RuledBucket;
use crate::schedule::{MoveOrder, MoveReport};
use crate::turn::{Interruption, Turns};

pub(crate) async fn take_turn(turns: &Turns<'_>, order: &MoveOrder) -> MoveReport {
    let mut report = MoveReport { next: order.from.clone(), ..MoveReport::default() };
    if let Err(interruption) = load_and_move(turns, order, &mut report).await {
        report.is_interrupted = true;
        report.is_paused = matches!(interruption, Interruption::Paused);
        report.problem = turns.problem_of(order.bucket, interruption).await.or(report.problem);
    }
    report
}

async fn load_and_move(turns: &Turns<'_>, order: &MoveOrder, report: &mut MoveReport) -> Result<(), Interruption> {
    let loaded = turns.load(order.bucket).await?;
    let moves = Moves { turns, ruled: loaded.ruled(turns.model), class: order.class };
    let pages = moves.ruled.version_pages(order.reasons.has_bytes_for_tiers.then(String::new).as_slice());
    let end = turns.clock().now() + TURN;
    while !report.next.is_end() && turns.clock().now() < end {
        turns.require_enabled(&loaded.bucket).await?;
        let began = turns.clock().now();
        let page = pages.versions(&report.next).await?;
        let due = page.entries.iter().filter_map(|version| moves.due(version));
        let (with_bytes, in_place): (Vec<_>, Vec<_>) = due.partition(|due| moves.may_move_bytes(&due.version.row.body));
        report.moved += moves.change_classes(in_place).await?;
        turns.rest(began).await;
        report.next = moves.move_until(end, &with_bytes, report).await?.unwrap_or(page.next);
    }
    Ok(())
}

struct Moves<'a> {
    turns: &'a Turns<'a>,
    ruled: RuledBucket<'a>,
    class: StorageClass,
}

struct Move<'a> {
    version: &'a WalkedVersion,
    change: ClassChange,
}

impl Moves<'_> {
    fn due<'v>(&self, version: &'v WalkedVersion) -> Option<Move<'v>> {
        let verdict = self.ruled.verdict(version, self.turns.clock().wall());
        let due = self.ruled.due_move(version, &verdict).filter(|due| due.class == self.class)?;
        Some(Move { version, change: ClassChange { decision: self.ruled.decision(version, due.at), class: due.class } })
    }

    fn may_move_bytes(&self, body: &BodyPlace) -> bool {
        let map = self.ruled.map;
        let involves_tier = map.tier_of(self.class).is_some() || body.tier().is_some();
        !matches!(body, BodyPlace::Inline(_)) && (involves_tier || map.pools().any(|pool| !pool.is_default()))
    }

    /// Changes the class of versions whose bytes stay, many in one command. Returns the number of changes.
    async fn change_classes(&self, due: Vec<Move<'_>>) -> Result<usize, Interruption> {
        if due.is_empty() {
            return Ok(0);
        }
        let (versions, changes): (Vec<_>, Vec<_>) = due.into_iter().map(|due| (due.version, due.change)).unzip();
        let outcomes = self.turns.model.objects().change_classes(&self.ruled.view, changes).await?;
        self.turns.count(&outcomes);
        self.turns.log_versions(self.ruled.bucket, &versions, &outcomes);
        Ok(outcomes.iter().filter(|outcome| outcome.is_done()).count())
    }

    /// Begins moves until `end`, but at least one, and waits for them. Returns the position of the first that is left.
    async fn move_until(
        &self,
        end: Instant,
        due: &[Move<'_>],
        report: &mut MoveReport,
    ) -> Result<Option<VersionCursor>, Interruption> {
        let in_time = stream::iter(0..due.len()).take_while(|at| ready(*at == 0 || self.turns.clock().now() < end));
        let running = in_time.map(|at| self.move_gently(&due[at])).buffer_unordered(MOVES_PER_TURN_AT_ONCE);
        let results: Vec<_> = running.collect().await;
        let moved = results.iter().filter(|result| **result == Ok(ActionOutcome::Moved)).count();
        report.moved += moved;
        if moved < results.len() {
            // If a new configuration was the reason, the next turn must look at these versions again.
            self.turns.model.objects().confirm_rules(&self.ruled.view).await?;
        }
        let left = due.get(results.len()).map(|left| VersionCursor::before(&left.version.key, left.version.row.order));
        report.problem = report.problem.take().or_else(|| results.into_iter().find_map(Result::err));
        Ok(left)
    }

    /// Moves a version, and then rests for as long. An error is the text for the operator.
    async fn move_gently(&self, due: &Move<'_>) -> Result<ActionOutcome, String> {
        let clock = self.turns.clock();
        let began = clock.now();
        let result = self.move_bytes(due).await;
        match result {
            Ok(outcome) => {
                self.turns.count(&[outcome]);
                self.turns.log_versions(self.ruled.bucket, &[due.version], &[outcome]);
            }
            Err(_) => self.turns.count_as("failed", 1),
        }
        clock.sleep((clock.now() - began).min(RESTED_WORK_MAX)).await;
        result
            .map_err(|error| format!("cannot move {:?} to {}: {error}", due.version.key.as_str(), self.class.as_str()))
    }

    async fn move_bytes(&self, due: &Move<'_>) -> Result<ActionOutcome, JobError> {
        let (objects, view, row) = (self.turns.model.objects(), &self.ruled.view, &due.version.row);
        if let Some(tier) = self.ruled.map.tier_of(self.class) {
            let mover = self.turns.model.tier_mover();
            return match mover.transition(view, due.change.decision.clone(), row, self.class, tier).await {
                Ok(()) => Ok(ActionOutcome::Moved),
                Err(error) if error.is_overtaken() => Ok(ActionOutcome::Changed),
                Err(error) => Err(error.into()),
            };
        }
        if row.body.tier().is_some() {
            objects.confirm_rules(view).await?;
            objects.recall(view.id, &due.version.key, row, self.class).await?;
        }
        Ok(objects.transition(view, due.change.clone()).await?)
    }
}
