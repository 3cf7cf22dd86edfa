//! Does the work of a stage for one key.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use cairn_imports::progress::{Amount, Failure, Stage};
use cairn_imports::{Absence, ImportError, KeyPlan, KeySides, RowFate, SetAside, Wanted, listed_as};
use cairn_runtime::boxed;
use cairn_text::output::printable;
use cairn_types::ObjectKey;
use parking_lot::Mutex;

use super::Halt;
use super::key_step::{self, Attempts, Cause, KeyFacts, KeyTask, Retry};
use super::turn::Turn;
use super::window::{Stretch, Window};
use crate::buckets::deadline;
use crate::limits::{FAILURE_TEXT_BYTES_MAX, LISTED_VERSION_BYTES, UNSETTLED_BYTES_MAX};
use crate::verify::Examined;
use crate::walk::{amount_of, shown};

pub(super) struct KeyWork {
    turn: Arc<Turn>,
    window: Arc<Mutex<Window>>,
    sides: KeySides,
    task: KeyTask,
    /// Whether both sides must be read again before the next attempt.
    is_outdated: bool,
    /// Whether the work may read bodies.
    reads_bodies: bool,
    result: Stretch,
}

impl KeyWork {
    /// Enters a key into the window. Returns `None` if the key needs no request.
    pub(super) fn begin(turn: &Arc<Turn>, window: &Arc<Mutex<Window>>, sides: KeySides) -> Option<Self> {
        let migration = turn.importer.migration();
        let plan = turn.importer.plan(&sides);
        let stage = turn.pass.stage;
        let absence = Absence::of(&sides, &plan);
        let facts = KeyFacts {
            is_settled: plan.is_settled(),
            has_copy: sides.rows.iter().any(|row| row.migration() == Some(migration.id)),
            has_removals: plan.removals() > 0,
            needs_mark: absence.needs_mark,
            has_mark: absence.has_mark,
            is_undeleted: absence.undone_markers > 0,
            has_returned: absence.has_returned,
        };
        let mut result = Stretch { walked: amount_of(migration, &sides.entries), ..Stretch::default() };
        if stage == Stage::Copying {
            result.findings.present = facts.has_copy.into();
            let copies = sides.rows.iter().filter(|row| row.migration() == Some(migration.id));
            result.findings.present_bytes = copies.map(|row| row.facts.size).fold(0, u64::saturating_add);
            result.findings.listed = (!sides.entries.is_empty()).into();
            result.findings.removals = facts.needs_mark.into();
            result.findings.hidden = absence.volume;
            result.findings.undone = absence.undone();
        }
        let Some(task) = key_step::task(&turn.pass, facts) else {
            end(turn, window, sides.key, result);
            return None;
        };
        window.lock().begin(sides.key.clone());
        Some(Self {
            turn: Arc::clone(turn),
            window: Arc::clone(window),
            task,
            is_outdated: stage == Stage::Copying && would_go_back(&sides, &plan),
            reads_bodies: stage == Stage::Verifying || !facts.is_settled,
            result,
            sides,
        })
    }

    /// Returns the bytes that the key may have in flight.
    pub(super) fn bytes(&self) -> u64 {
        let listed = (self.sides.entries.len() + self.sides.rows.len()) as u64 * LISTED_VERSION_BYTES;
        listed.saturating_add(if self.reads_bodies { self.result.walked.bytes } else { 0 })
    }

    /// Tries until the key is done or set aside. An outage is waited out. If the turn has to make way meanwhile, the
    /// key stays unfinished in the window.
    pub(super) async fn run(mut self) -> Result<(), Halt> {
        let turn = Arc::clone(&self.turn);
        let mut attempts = Attempts::default();
        while let Err(error) = self.attempt().await {
            let reached = turn.verifier.as_ref().map(|verifier| verifier.bookmark(&self.sides.key));
            attempts.note_bookmark(reached, &error);
            let mut cause = attempts.cause(&error, !self.is_outdated);
            if cause.is_shown() {
                let problem = format!("{error} (at the key '{}')", shown(&self.sides.key));
                turn.failing.lock().insert(self.sides.key.clone(), problem);
            }
            if cause == Cause::OutageOrKey {
                cause = Cause::by_witness(turn.witness.source_works(&turn, &self.sides.entries).await);
            }
            match attempts.count(cause, turn.is_closing()) {
                Retry::After(pause) => turn.clock().sleep(pause).await,
                Retry::SetAside => {
                    self.set_aside(&error.to_string());
                    break;
                }
                Retry::MakeWay => return Ok(()),
                Retry::EndTurn => return Err(error.into()),
            }
            self.is_outdated = true;
        }
        if attempts.had_outage() {
            turn.failing.lock().remove(&self.sides.key);
            turn.has_advanced.store(true, Ordering::Relaxed);
        }
        end(&turn, &self.window, self.sides.key, self.result);
        Ok(())
    }

    #[boxed]
    async fn attempt(&mut self) -> Result<(), ImportError> {
        if self.is_outdated && ObjectKey::parse(self.sides.key.clone()).is_ok() {
            self.sides = self.turn.importer.read_anew(&self.sides).await?;
        }
        self.is_outdated = false;
        match self.task {
            KeyTask::Copy | KeyTask::CopyAndRefresh => self.copy().await,
            KeyTask::Hide => self.hide().await,
            KeyTask::Free | KeyTask::FreeMarkers => self.free().await,
            KeyTask::Compare => self.compare().await,
        }
    }

    async fn compare(&mut self) -> Result<(), ImportError> {
        let verifier = self.turn.verifier.as_ref().expect("a turn that compares has a verifier");
        let examined = verifier.examine(&self.sides).await?;
        self.report(examined);
        Ok(())
    }

    async fn hide(&self) -> Result<(), ImportError> {
        let hidden = self.turn.importer.hide(&self.sides).await?;
        self.window.lock().removed_keys += u64::from(hidden > 0);
        Ok(())
    }

    async fn free(&self) -> Result<(), ImportError> {
        let importer = &self.turn.importer;
        // The worker begins no turn without a permit, so a refusal here is rare and brief.
        let permit = importer.model().metadata().permit_deletion(deadline(importer.model())).await;
        let permit = permit.map_err(|refusal| ImportError::Outage(refusal.to_string()))?;
        let removed = match self.task {
            KeyTask::FreeMarkers => importer.free_markers(&permit, &self.sides).await?,
            _ => importer.free(&permit, &self.sides).await?,
        };
        let mut window = self.window.lock();
        window.removed_versions += removed;
        window.removed_keys += u64::from(removed > 0);
        Ok(())
    }

    async fn copy(&mut self) -> Result<(), ImportError> {
        self.turn.importer.reveal(&self.sides).await?;
        let mut copied = self.turn.importer.copy(&self.sides, Wanted::All).await?;
        {
            let mut window = self.window.lock();
            window.copied = window.copied.plus(Amount { versions: copied.versions, bytes: copied.bytes });
        }
        if self.task == KeyTask::CopyAndRefresh {
            copied.set_aside.extend(self.turn.importer.refresh(&self.sides).await?);
        }
        match copied.set_aside.first() {
            Some(SetAside { version_id, reason }) if matches!(version_id.as_str(), "" | "null") => {
                self.set_aside(reason)
            }
            Some(SetAside { version_id, reason }) => {
                self.set_aside(&format!("{reason} (version {})", printable(version_id)));
            }
            None => {}
        }
        if let Some(conflict) = copied.conflict {
            let failure = Failure { is_conflict: true, ..self.failure(&conflict.to_string()) };
            self.result.findings.conflicts = 1;
            self.result.findings.failures.push(failure);
        }
        Ok(())
    }

    fn report(&mut self, examined: Examined) {
        let Examined { mut tally, lines } = examined;
        if self.turn.pass.stage == Stage::Confirming {
            if tally.findings.is_empty() {
                return;
            }
            // The comparison has counted the source's versions and bodies already.
            tally = tally.only_findings();
        }
        (self.result.tally, self.result.lines) = (tally, lines);
    }

    fn set_aside(&mut self, reason: &str) {
        if let Some(verifier) = &self.turn.verifier {
            return self.report(verifier.give_up(&self.sides, reason));
        }
        let failure = self.failure(reason);
        self.result.findings.set_aside = 1;
        self.result.findings.failures.push(failure);
    }

    fn failure(&self, reason: &str) -> Failure {
        let shortened = |text: &str| text[..text.floor_char_boundary(FAILURE_TEXT_BYTES_MAX)].to_owned();
        Failure { key: shortened(&shown(&self.sides.key)), reason: shortened(reason), ..Failure::default() }
    }
}

/// Hands the result of a key to the window.
fn end(turn: &Turn, window: &Mutex<Window>, key: Bytes, mut result: Stretch) {
    let findings = &mut result.findings;
    if findings.set_aside + findings.removals + findings.conflicts > 0 {
        let mut prefix = turn.relative(&key);
        prefix.truncate(UNSETTLED_BYTES_MAX);
        findings.unsettled.push(prefix);
    }
    window.lock().end(key, result);
}

/// Returns whether the plan replaces a copy with a version that is not newer. A gateway may have made that copy after
/// the page of the source was read.
fn would_go_back(sides: &KeySides, plan: &KeyPlan) -> bool {
    let listed = sides.entries.iter().find(|entry| entry.id().is_empty()).and_then(|entry| entry.modified);
    let mut replaced = sides.rows.iter().zip(&plan.rows).filter(|(_, fate)| matches!(fate, RowFate::Replaced));
    replaced.any(|(row, _)| listed.is_some_and(|listed| listed <= listed_as(row).modified))
}
