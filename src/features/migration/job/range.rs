//! Walks one key range, starts a task for each key with work, and stores the cursor.

use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use cairn_catalog::reply::Refusal;
use cairn_imports::progress::{Amount, KeySpan, RangeState, Stage};
use cairn_metadata::MetadataError;
use cairn_runtime::select::{Either, Either3, select, select3};
use cairn_types::record::Record;
use futures::stream::{FuturesUnordered, TryStreamExt};
use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;

use super::Halt;
use super::key::KeyWork;
use super::turn::Turn;
use super::window::Window;
use super::worker::unreadable;
use crate::limits::{BUSY_LOOK_PAUSE, CHECKPOINT_PAUSE, REPORT_CHECKPOINT_PAUSE, WAITING_LINES_BYTES_MAX};
use crate::progress::{Progress, add_findings, keys_to_remove};
use crate::task::{Task, spawn};
use crate::verify::Tally;
use crate::walk::Walk;

pub(super) struct ClaimedRange {
    turn: Arc<Turn>,
    part: u8,
    span: KeySpan,
    /// The size of a page that probably holds the whole range.
    first_page: usize,
    /// The stored place, and its version.
    state: RangeState,
    version: u64,
    window: Arc<Mutex<Window>>,
}

impl ClaimedRange {
    /// Returns `None` if another replicator was faster.
    pub(super) async fn claim(turn: Arc<Turn>, progress: &Progress, range: usize) -> Result<Option<Self>, Halt> {
        let (part, division) = (range as u8 + 1, &progress.control.division);
        let (pass, stage, holder) = (turn.pass.id, turn.pass.stage, turn.view.crew.me);
        let mut state = RangeState { pass, holder, ..progress.ranges[range].clone() };
        if state.stage != stage {
            state = RangeState { stage, cursor: None, is_done: false, walked: Amount::default(), ..state };
            state.bookmark.clear();
            state.removed_keys = 0;
        }
        let version = match turn.view.ledger().put(part, progress.version_of(part), state.encode()).await {
            Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => return Ok(None),
            stored => stored?,
        };
        let mut span = division.span(range);
        span.after = state.cursor.clone().or(span.after);
        let before = division.ends[..range].last().map_or(0, |end| end.amount.versions);
        let versions = division.ends.get(range).map(|end| (end.amount.versions - before) as usize);
        let first_page = versions.map_or(usize::MAX, |versions| versions + versions / 8 + 2);
        Ok(Some(Self { turn, part, span, first_page, state, version, window: Arc::default() }))
    }

    /// Works until the range is done or the turn ends. `permit` is held while the range is listed.
    pub(super) async fn run(mut self, permit: OwnedSemaphorePermit) -> Result<(), Halt> {
        let turn = Arc::clone(&self.turn);
        if let Some(verifier) = &turn.verifier {
            verifier.resume(self.state.bookmark.clone());
        }
        let walk = Walk::new(turn.importer.clone(), self.span.clone(), self.first_page);
        let is_for_proof = turn.pass.is_finishing() || turn.pass.stage.compares();
        let feeder = Feeder {
            turn: Arc::clone(&turn),
            window: Arc::clone(&self.window),
            walk: if is_for_proof { walk.checked() } else { walk },
            removals_left: keys_to_remove(&turn.pass, &self.state).saturating_sub(self.state.removed_keys),
        };
        let mut keys = spawn("migration walk", Box::pin(feeder.run(permit)));
        let pause = if turn.verifier.is_some() { REPORT_CHECKPOINT_PAUSE } else { CHECKPOINT_PAUSE };
        let result = loop {
            match select3(&mut keys, turn.ended(), turn.clock().sleep(pause)).await {
                Either3::First(result) => break result,
                Either3::Second(()) => break Ok(Reached::Midway),
                Either3::Third(()) => self.store(Reached::Midway).await?,
            }
        };
        drop(keys);
        let stored = self.store(*result.as_ref().unwrap_or(&Reached::Midway)).await;
        result.and(stored)
    }

    /// Stores the cursor, after the lines of the report that it passes.
    async fn store(&mut self, reached: Reached) -> Result<(), Halt> {
        let (turn, mut state) = (&self.turn, RangeState { is_done: reached == Reached::End, ..self.state.clone() });
        let (passed, unfinished) = {
            let mut window = self.window.lock();
            state.ahead = window.ahead();
            state.copied = state.copied.plus(take(&mut window.copied));
            state.removed_versions += take(&mut window.removed_versions);
            state.removed_keys += take(&mut window.removed_keys);
            (window.take_passed(), window.first_in_flight().cloned())
        };
        if let Some(last) = &passed.last {
            state.cursor = Some(turn.relative(last));
            turn.has_advanced.store(true, Ordering::Relaxed);
        }
        state.walked = state.walked.plus(passed.walked);
        add_findings(&mut state.findings, passed.findings);
        if let Some(verifier) = &turn.verifier {
            let mut tally = Tally::decode(state.tally).map_err(unreadable)?;
            tally.add(&passed.tally);
            state.tally = tally.encode();
            state.bookmark = unfinished.map_or(state.bookmark, |key| verifier.bookmark(&key));
            if !passed.lines.is_empty() {
                verifier.write_lines(self.part, state.files, &passed.lines).await?;
                state.files += 1;
            }
        }
        if state != self.state {
            self.version = turn.view.ledger().put(self.part, self.version, state.encode()).await?;
            self.count(&state);
            self.state = state;
        }
        Ok(())
    }

    /// Adds the difference to the stored state to the job's report and to the metrics.
    fn count(&self, new: &RangeState) {
        let (old, copied) = (&self.state, new.copied.minus(self.state.copied));
        let walked = if new.stage == Stage::Verifying { "verified" } else { "compared" };
        for (outcome, versions) in [
            (walked, new.walked.minus(old.walked).versions),
            ("copied", copied.versions),
            ("removed", new.removed_versions - old.removed_versions),
        ] {
            self.turn.view.crew.pass.count(outcome, versions);
            metrics::counter!("cairn_migration_versions_total", "outcome" => outcome).increment(versions);
        }
        for (kind, keys) in [
            ("set_aside", new.findings.set_aside - old.findings.set_aside),
            ("conflict", new.findings.conflicts - old.findings.conflicts),
        ] {
            metrics::counter!("cairn_migration_failed_keys_total", "kind" => kind).increment(keys);
        }
        metrics::counter!("cairn_migration_copied_bytes_total").increment(copied.bytes);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reached {
    Midway,
    End,
}

struct Feeder {
    turn: Arc<Turn>,
    window: Arc<Mutex<Window>>,
    walk: Walk,
    /// A range hides or frees no more keys than the pass has counted. The source may have lost further keys since.
    removals_left: u64,
}

impl Feeder {
    async fn run(mut self, permit: OwnedSemaphorePermit) -> Result<Reached, Halt> {
        let mut in_flight = FuturesUnordered::new();
        let reached = loop {
            let failure = async {
                match wait_for_all(&mut in_flight).await {
                    Ok(()) => std::future::pending().await,
                    Err(halt) => halt,
                }
            };
            match select(failure, self.start_next()).await {
                Either::Left(halt) | Either::Right(Err(halt)) => return Err(halt),
                Either::Right(Ok(Either::Left(task))) => in_flight.push(task),
                Either::Right(Ok(Either::Right(reached))) => break reached,
            }
        };
        // The next range begins while the last keys of this one are in flight.
        drop((permit, self.walk));
        self.turn.wake.notify_one();
        wait_for_all(&mut in_flight).await?;
        let has_unfinished_key = self.window.lock().first_in_flight().is_some();
        Ok(if has_unfinished_key { Reached::Midway } else { reached })
    }

    /// Starts the next key that has work, or says where the walk has ended.
    async fn start_next(&mut self) -> Result<Either<Task<(), Halt>, Reached>, Halt> {
        let (turn, is_removing) = (&self.turn, self.turn.pass.stage == Stage::Removing);
        while !is_removing || self.removals_left > 0 {
            while self.window.lock().line_bytes() > WAITING_LINES_BYTES_MAX {
                if turn.is_closing() {
                    return Ok(Either::Right(Reached::Midway));
                }
                turn.clock().sleep(BUSY_LOOK_PAUSE).await;
            }
            let Some(sides) = self.walk.next().await? else { break };
            // A turn that has waited for a slow listing still handles a key, so that every turn advances.
            if turn.is_closing() && (turn.has_advanced.load(Ordering::Relaxed) || !turn.failing.lock().is_empty()) {
                return Ok(Either::Right(Reached::Midway));
            }
            let Some(work) = KeyWork::begin(turn, &self.window, sides) else { continue };
            self.removals_left -= u64::from(is_removing);
            let permits = turn.admit(work.bytes()).await;
            let run = async move {
                let _permits = permits;
                work.run().await
            };
            return Ok(Either::Left(spawn("migration key", Box::pin(run))));
        }
        Ok(Either::Right(Reached::End))
    }
}

async fn wait_for_all(tasks: &mut FuturesUnordered<Task<(), Halt>>) -> Result<(), Halt> {
    while tasks.try_next().await?.is_some() {}
    Ok(())
}
