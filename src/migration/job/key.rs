//! Does the work of a stage for one key, and decides what each failure means.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use cairn_imports::progress::{Amount, Failure, Stage};
use cairn_imports::{ImportError, KeyPlan, KeySides, RowFate, SetAside, Wanted, listed_as};
use cairn_runtime::boxed;
use cairn_text::output::printable;
use cairn_types::ObjectKey;
use parking_lot::Mutex;

use super::turn::Turn;
use super::window::{Stretch, Window};
use super::{Halt, retry_pause};
use crate::buckets::deadline;
use crate::limits::{FAILURE_TEXT_BYTES_MAX, KEY_ATTEMPTS_MAX, LISTED_VERSION_BYTES, UNSETTLED_BYTES_MAX};
use crate::verify::Examined;
use crate::walk::{amount_of, shown};

pub(super) struct KeyWork {
    turn: Arc<Turn>,
    window: Arc<Mutex<Window>>,
    sides: KeySides,
    /// Whether both sides must be read again before the next attempt.
    is_outdated: bool,
    /// Whether the work may read bodies.
    reads_bodies: bool,
    result: Stretch,
}

impl KeyWork {
    /// Enters a key into the window. Returns `None` if the key needs no request.
    pub(super) fn begin(turn: &Arc<Turn>, window: &Arc<Mutex<Window>>, sides: KeySides) -> Option<Self> {
        let (migration, plan, stage) = (turn.importer.migration(), turn.importer.plan(&sides), turn.pass.stage);
        let mut work = Self {
            turn: Arc::clone(turn),
            window: Arc::clone(window),
            is_outdated: stage == Stage::Copying && would_go_back(&sides, &plan),
            reads_bodies: stage == Stage::Verifying || !plan.is_settled(),
            result: Stretch { walked: amount_of(migration, &sides.entries), ..Stretch::default() },
            sides,
        };
        let has_copy = work.sides.rows.iter().any(|row| row.migration() == Some(migration.id));
        let has_work = match stage {
            Stage::Copying => {
                let findings = &mut work.result.findings;
                (findings.present, findings.removals) = (has_copy.into(), (plan.removals() > 0).into());
                !plan.is_settled() || has_copy && turn.pass.is_finishing()
            }
            Stage::Removing => plan.removals() > 0,
            Stage::Confirming => !plan.is_settled() || plan.removals() > 0,
            _ => true,
        };
        if !has_work {
            work.end();
            return None;
        }
        window.lock().begin(work.sides.key.clone());
        Some(work)
    }

    /// Returns the bytes that the key may have in flight.
    pub(super) fn bytes(&self) -> u64 {
        let listed = (self.sides.entries.len() + self.sides.rows.len()) as u64 * LISTED_VERSION_BYTES;
        listed.saturating_add(if self.reads_bodies { self.result.walked.bytes } else { 0 })
    }

    /// Tries until the key is done or set aside. An outage is waited out. If the turn has to make way meanwhile, the
    /// key stays unfinished in the window.
    pub(super) async fn run(mut self) -> Result<(), Halt> {
        let (turn, mut outages, mut faults, mut bookmark) = (Arc::clone(&self.turn), 0_u32, 0, None);
        while let Err(error) = self.attempt().await {
            // The attempts count anew while a comparison advances within the key.
            let reached = turn.verifier.as_ref().map(|verifier| verifier.bookmark(&self.sides.key));
            if reached != bookmark && error != ImportError::Changed {
                (bookmark, faults) = (reached, 0);
            }
            match error {
                ImportError::Stale(_) | ImportError::BadListing(_) => return Err(error.into()),
                ImportError::SourceOutage(_) | ImportError::Outage(_) => {
                    let problem = format!("{error} (at the key '{}')", shown(&self.sides.key));
                    turn.failing.lock().insert(self.sides.key.clone(), problem);
                    outages = outages.saturating_add(1);
                    // Outdated sides mean that even the key's listing has failed.
                    let may_be_broken = matches!(error, ImportError::SourceOutage(_)) && !self.is_outdated;
                    if may_be_broken && (outages == 1 || turn.witness.source_works(&turn, &self.sides.entries).await) {
                        faults += 1;
                    } else if turn.is_closing() {
                        return Ok(());
                    }
                }
                ImportError::TryAgain(_) | ImportError::Changed => faults += 1,
                ImportError::SetAside(_) => faults = KEY_ATTEMPTS_MAX,
            }
            if faults >= KEY_ATTEMPTS_MAX {
                self.set_aside(&error.to_string());
                break;
            }
            turn.clock().sleep(retry_pause(outages.max(faults))).await;
            self.is_outdated = true;
        }
        if outages > 0 {
            turn.failing.lock().remove(&self.sides.key);
            turn.has_advanced.store(true, Ordering::Relaxed);
        }
        self.end();
        Ok(())
    }

    #[boxed]
    async fn attempt(&mut self) -> Result<(), ImportError> {
        let importer = &self.turn.importer;
        if self.is_outdated
            && let Ok(key) = ObjectKey::parse(self.sides.key.clone())
        {
            self.sides = importer.read_key(&key).await?;
        }
        self.is_outdated = false;
        if let Some(verifier) = &self.turn.verifier {
            let examined = verifier.examine(&self.sides).await?;
            self.report(examined);
        } else if self.turn.pass.stage == Stage::Removing {
            // The worker begins no turn without a permit, so a refusal here is rare and brief.
            let permit = importer.model().metadata().permit_deletion(deadline(importer.model())).await;
            let permit = permit.map_err(|refusal| ImportError::Outage(refusal.to_string()))?;
            let removed = importer.remove(&permit, &self.sides).await?;
            let mut window = self.window.lock();
            window.removed_versions += removed;
            window.removed_keys += u64::from(removed > 0);
        } else {
            self.copy().await?;
        }
        Ok(())
    }

    async fn copy(&mut self) -> Result<(), ImportError> {
        let mut copied = self.turn.importer.copy(&self.sides, Wanted::All).await?;
        {
            let mut window = self.window.lock();
            window.copied = window.copied.plus(Amount { versions: copied.versions, bytes: copied.bytes });
        }
        if self.turn.pass.is_finishing() {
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

    fn end(mut self) {
        let findings = &mut self.result.findings;
        if findings.set_aside + findings.removals + findings.conflicts > 0 {
            let mut prefix = self.turn.relative(&self.sides.key);
            prefix.truncate(UNSETTLED_BYTES_MAX);
            findings.unsettled.push(prefix);
        }
        self.window.lock().end(self.sides.key, self.result);
    }
}

/// Returns whether the plan replaces a copy with a version that is not newer. A gateway may have made that copy after
/// the page of the source was read.
fn would_go_back(sides: &KeySides, plan: &KeyPlan) -> bool {
    let listed = sides.entries.iter().find(|entry| entry.id().is_empty()).and_then(|entry| entry.modified);
    let mut replaced = sides.rows.iter().zip(&plan.rows).filter(|(_, fate)| matches!(fate, RowFate::Replaced));
    replaced.any(|(row, _)| listed.is_some_and(|listed| listed <= listed_as(row).modified))
}
