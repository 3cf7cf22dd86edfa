//! Reads and changes the stored progress of a migration, and holds the rules by which a pass moves on.
//!
//! Every write names the version that its author has read. So replicators and the operator's commands need no lock.

mod hold;
#[cfg(test)]
mod tests;

use std::mem::take;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::command::PutJobPlace;
use cairn_catalog::reply::Refusal;
use cairn_imports::progress::{
    Amount, Control, Disposal, Division, Findings, Holder, JOB, PassKind, PassState, Places, RangeState, Stage,
};
use cairn_metadata::{MetadataError, Route};
use cairn_model::Model;
use cairn_model::buckets::{Migration, Phase};
use cairn_remotes::Volume;
use cairn_runtime::boxed;
use cairn_runtime::pause::doubled;
use cairn_types::record::Record;
use cairn_types::{BucketId, UnixMillis};

use self::hold::{Leftovers, Losses};
use crate::buckets::deadline;
use crate::hidden::{HiddenChoice, HiddenFate};
use crate::limits::{
    BYTES_PER_WORK, CHANGE_ATTEMPTS_MAX, FAILURES_BYTES_MAX, FAILURES_MAX, PASS_PAUSE_DOUBLINGS_MAX, PASS_PAUSE_FACTOR,
    PASS_PAUSE_MAX, PASS_PAUSE_MIN, RANGE_WORK_MIN, UNSETTLED_MAX,
};
use crate::verify::{Summary, Tally};

/// The places of one migration.
#[derive(Clone, Copy)]
pub(crate) struct Ledger<'a> {
    pub(crate) model: &'a Model,
    pub(crate) bucket: BucketId,
    pub(crate) migration: &'a Migration,
    /// The roster's epoch for a replicator, whose writes end with that epoch. 0 for the operator.
    pub(crate) epoch: u64,
}

/// Changes the control record. It can be called several times, each time with newer progress.
pub(crate) type Edit<'a> = dyn Fn(&mut Progress) + Sync + 'a;

impl Ledger<'_> {
    #[boxed]
    pub(crate) async fn read(&self) -> Result<Progress, MetadataError> {
        let places = Places::read(self.model, self.bucket, deadline(self.model)).await?;
        let Migration { id, started, phase, ref outcome, .. } = *self.migration;
        let first = Control { migration: id, started, ..Control::decode(outcome.clone()).unwrap_or_default() };
        let is_own = |stored: &Control| match phase {
            Phase::Starting | Phase::Running | Phase::Finishing => (stored.migration, stored.started) == (id, started),
            Phase::Auditing => stored.pass.id == first.pass.id,
            Phase::Detaching => false,
        };
        let control = places.control().filter(is_own).unwrap_or(first);
        Ok(Progress { ranges: places.ranges(&control), control, places })
    }

    /// Applies `edit` to the newest progress, and returns the result.
    #[boxed]
    pub(crate) async fn change(&self, edit: &Edit<'_>) -> Result<Progress, MetadataError> {
        let mut attempts = 1..CHANGE_ATTEMPTS_MAX;
        loop {
            let mut progress = self.read().await?;
            let before = progress.control.clone();
            edit(&mut progress);
            if progress.control == before {
                return Ok(progress);
            }
            match self.put(0, progress.version_of(0), progress.control.encode()).await {
                Err(MetadataError::Refused(Refusal::VersionDiffers(_))) if attempts.next().is_some() => {}
                stored => return stored.map(|_| progress),
            }
        }
    }

    /// Replaces one place, and returns its new version. Empty bytes remove the place.
    #[boxed]
    pub(crate) async fn put(&self, part: u8, expected: u64, place: Bytes) -> Result<u64, MetadataError> {
        let Self { model, bucket, epoch, .. } = *self;
        let put = PutJobPlace { job: JOB.to_owned(), bucket, epoch, expected, place, part, ..PutJobPlace::default() };
        model.objects().session().submit(Route::ROOT, put, deadline(model)).await
    }
}

#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(crate) control: Control,
    /// The state of each range in the newest pass.
    pub(crate) ranges: Vec<RangeState>,
    pub(crate) places: Places,
}

/// Returns a pass that begins now, for [`Progress::begin`].
pub(crate) fn new_pass(model: &Model, kind: PassKind, order: Bytes) -> PassState {
    let context = model.context();
    PassState { id: context.entropy.u64().max(1), kind, began: context.clock.wall(), order, ..PassState::default() }
}

impl Progress {
    pub(crate) fn version_of(&self, part: u8) -> u64 {
        self.places.0.get(&part).map_or(0, |row| row.version)
    }

    /// Returns whether the migration is still in the pass and stage of `pass`.
    pub(crate) fn is_at(&self, pass: &PassState) -> bool {
        (self.control.pass.id, self.control.pass.stage) == (pass.id, pass.stage)
    }

    pub(crate) fn is_pass_due(&self, now: UnixMillis) -> bool {
        // A pass that lies too far ahead was timed by a wrong clock.
        let wait = self.control.next_pass.since(now);
        self.control.is_pass_requested || wait.is_zero() || wait > 2 * PASS_PAUSE_MAX
    }

    /// Returns the ranges in which the present stage has work left, each with its holder.
    pub(crate) fn open_ranges(&self) -> Vec<(usize, Holder)> {
        let stage = self.control.pass.stage;
        let open = |(range, state): (usize, &RangeState)| match state.stage == stage {
            true => (!state.is_done).then_some((range, state.holder)),
            false => (stage != Stage::Removing || keys_to_remove(&self.control.pass, state) > 0)
                .then_some((range, Holder::default())),
        };
        self.ranges.iter().enumerate().filter_map(open).collect()
    }

    /// Returns the open ranges that no other replicator holds.
    pub(crate) fn ranges_for(&self, me: Holder) -> Vec<usize> {
        let free = self.open_ranges().into_iter().filter(|(_, holder)| *holder == me || holder.epoch != me.epoch);
        free.map(|(range, _)| range).collect()
    }

    /// Returns the amount with which the pass has dealt in its present stage.
    pub(crate) fn walked(&self) -> Amount {
        match self.control.pass.stage {
            Stage::Idle | Stage::Removing | Stage::Detaching if self.control.complete_pass > 0 => {
                self.control.total.unwrap_or_default()
            }
            Stage::Idle => self.copied(),
            stage => {
                let in_stage = self.ranges.iter().filter(|state| state.stage == stage);
                in_stage.map(|state| state.walked.plus(state.ahead)).fold(Amount::default(), Amount::plus)
            }
        }
    }

    pub(crate) fn copied(&self) -> Amount {
        self.ranges.iter().map(|state| state.copied).fold(self.control.copied, Amount::plus)
    }

    pub(crate) fn removed_versions(&self) -> u64 {
        self.control.removed_versions + self.ranges.iter().map(|state| state.removed_versions).sum::<u64>()
    }

    /// Returns the findings of the newest pass so far.
    pub(crate) fn findings(&self) -> Findings {
        let mut sum = Findings::default();
        self.ranges.iter().for_each(|state| add_findings(&mut sum, state.findings.clone()));
        sum
    }

    /// Says why the migration into `bucket` does not advance.
    pub(crate) fn trouble(&self, bucket: &str) -> Option<String> {
        match &self.control {
            Control { stopped, .. } if crate::identity::is_astray(&self.control) => stopped.clone(),
            Control { stopped: Some(reason), .. } => {
                Some(format!("{reason}. The migration is stopped until `cairn migrate resume {bucket}`"))
            }
            Control { problem: Some((_, problem)), .. } => Some(problem.clone()),
            Control { held_removals: 0, .. } => None,
            Control { held_removals, hidden, .. } => Some(format!(
                "the source no longer lists versions of {held_removals} copied keys, with {} bytes. Clients see all \
                 copies, and no pass removes one. If the source has lost them, mend it: the next pass ends the hold. If \
                 the source was emptied after the move, keep the copies with `cairn migrate finish {bucket} \
                 --keep-hidden`. If the keys must go, hide them with `cairn migrate resume {bucket} --allow-removals`, \
                 or free them for good with `cairn migrate finish {bucket} --yes`",
                hidden.bytes
            )),
        }
    }

    /// Ends the newest pass, complete or not. The control record then stands without the rows of the ranges.
    pub(crate) fn close_pass(&mut self) {
        (self.control.copied, self.control.removed_versions) = (self.copied(), self.removed_versions());
        let control = &mut self.control;
        control.is_pass_requested |= (Stage::Preparing..=Stage::Removing).contains(&control.pass.stage);
        control.pass = PassState { number: control.pass.number, ..PassState::default() };
        (control.stopped, control.problem) = (None, None);
        self.ranges.clear();
    }

    /// Drops the orders and decisions from before a restore. The source may have been emptied since, so the next pass
    /// hides nothing without the operator.
    pub(crate) fn forget_orders(&mut self) {
        if self.control.pass.stage != Stage::Detaching {
            self.close_pass();
        }
        self.control.allowed_removals = 0;
        self.control.accepted_losses = Volume::default();
        self.control.held_removals = 0;
        self.control.holds_all_removals = true;
    }

    /// Begins a pass in place of the newest one.
    pub(crate) fn begin(&mut self, pass: PassState) {
        self.close_pass();
        let (control, kind, now) = (&mut self.control, pass.kind, pass.began);
        control.pass = PassState { number: control.pass.number + 1, ..pass };
        control.is_pass_requested &= kind == PassKind::Verify;
        if kind != PassKind::Copy {
            control.proof.clear();
            control.needs_hidden_choice = false;
            control.pass.doubts_absences = control.held_removals > 0;
        }
        // New keys often all fall into one range, so a source that has doubled is divided anew.
        let surveyed = control.division.surveyed.as_ref().map_or(0, |mark| work_of(mark.amount));
        if control.division.is_complete && control.total.map_or(0, work_of) / 2 > surveyed.max(RANGE_WORK_MIN) {
            control.division = Division::default();
        }
        let stage = match kind {
            PassKind::Verify => Stage::Verifying,
            // `start` has just copied the settings.
            PassKind::Copy if control.pass.number == 1 => Stage::Copying,
            PassKind::Copy | PassKind::Finish | PassKind::ForcedFinish => Stage::Preparing,
        };
        self.enter(stage, now);
    }

    pub(crate) fn enter(&mut self, stage: Stage, now: UnixMillis) {
        (self.control.pass.stage, self.control.pass.samples) = (stage, vec![(now, Amount::default())]);
        self.control.problem = None;
    }

    /// Decides about the hold, once all ranges are copied. `can_hide` is false in the middle of an upgrade, when the stage
    /// `Removing` would let an older replicator destroy copies.
    pub(crate) fn end_copying(&mut self, now: UnixMillis, can_hide: bool) {
        let findings = self.findings();
        let total = self.walked();
        let control = &mut self.control;
        if let Some(counted) =
            control.total.filter(|counted| control.complete_pass == 0 && counted.versions > total.versions)
        {
            control.first_count = control.first_count.max(counted.versions);
        }
        control.total = Some(total);
        if control.allowed_removals > 0 {
            control.accepted_losses = Volume { keys: take(&mut control.allowed_removals), ..control.hidden };
        }
        // A replicator of release 0.2.0 counts only `removals`.
        control.hidden = Volume { keys: findings.hidden.keys.max(findings.removals), ..findings.hidden };
        let lost = control.hidden.minus(findings.undone);
        control.accepted_losses = control.accepted_losses.at_most(lost);
        let mut present = Volume { keys: findings.present, versions: 0, bytes: findings.present_bytes };
        // New keys at the source must not make the loss look small.
        if control.held_removals > 0 && control.held_among.keys > 0 {
            present = present.at_most(control.held_among);
        }
        let losses = Losses {
            present,
            hidden: lost,
            accepted: control.accepted_losses,
            unheld_keys: control.unheld_keys,
            is_listing_empty: findings.listed == 0 && total.versions == 0,
            is_restored: control.holds_all_removals,
        };
        let is_held = losses.hold().is_some();
        control.holds_all_removals &= is_held;
        control.held_removals = if is_held { control.hidden.keys } else { 0 };
        control.held_among = if is_held { present } else { Volume::default() };
        control.unheld_keys = if is_held { control.unheld_keys } else { lost.keys };
        control.pass.has_marks = can_hide;
        control.pass.doubts_absences = is_held && control.pass.disposal.is_none();
        let hides = can_hide && findings.removals > 0 && !control.pass.doubts_absences;
        if hides { self.enter(Stage::Removing, now) } else { self.end_removing(now) }
    }

    /// Stores the verdict of a comparison. If `may_detach`, the hidden copies are freed or kept as the order says.
    pub(crate) fn end_proof(&mut self, mut summary: Summary, may_detach: bool, now: UnixMillis) {
        let control = &mut self.control;
        let leftovers = Leftovers {
            is_held: control.held_removals > 0,
            counted: control.hidden.versions,
            proved: summary.hidden.versions,
        };
        let fate = leftovers.fate(control.pass.kind, HiddenChoice::of(&control.pass));
        control.needs_hidden_choice = control.pass.is_finishing() && fate.is_none();
        if control.pass.doubts_absences {
            summary.hidden = control.hidden.into();
        }
        let next = match fate.filter(|_| may_detach) {
            None => Stage::Idle,
            Some(HiddenFate::Freed) if summary.hidden.versions > 0 => Stage::Removing,
            Some(HiddenFate::Kept) if control.pass.has_marks && control.findings.undone.versions > 0 => {
                summary.hidden.fate = HiddenFate::Kept;
                control.pass.disposal = Some(Disposal::Keep);
                Stage::Removing
            }
            Some(_) if summary.hidden.keys == 0 => Stage::Detaching,
            Some(fate) => {
                summary.hidden.fate = fate;
                Stage::Detaching
            }
        };
        control.pass.is_freeing = next == Stage::Removing;
        control.proof = json_of(&summary);
        control.is_proof_outdated = false;
        self.enter(next, now);
    }

    fn end_freeing(&mut self, now: UnixMillis) {
        if let Ok(mut summary) = serde_json::from_slice::<Summary>(&self.control.proof) {
            if self.control.pass.disposal != Some(Disposal::Keep) {
                summary.hidden.fate = HiddenFate::Freed;
            }
            summary.hidden.freed_versions = self.ranges.iter().map(|state| state.removed_versions).sum();
            self.control.proof = json_of(&summary);
        }
        self.enter(Stage::Detaching, now);
    }

    /// Records the pass as complete, and sets the time of the next one. After the proof, detaches instead.
    pub(crate) fn end_removing(&mut self, now: UnixMillis) {
        if self.control.pass.is_freeing {
            return self.end_freeing(now);
        }
        let findings = self.findings();
        let was_idle = self.ranges.iter().all(|state| state.copied.versions == 0)
            && findings.hidden == self.control.findings.hidden;
        self.control.findings = findings;
        let control = &mut self.control;
        control.complete_pass = control.pass.number;
        control.completed = Some(now);
        control.is_proof_outdated |= !was_idle || !control.findings.unsettled.is_empty();
        control.idle_passes = if was_idle { control.idle_passes.saturating_add(1) } else { 0 };
        let pause = pause_after(now.since(control.pass.began), control.idle_passes);
        control.next_pass = UnixMillis(now.0 + pause.as_millis() as u64);
        self.enter(if self.control.pass.is_finishing() { Stage::Verifying } else { Stage::Idle }, now);
    }
}

/// Returns the most keys whose copies the stage `Removing` hides or frees in one range. The source may have lost further
/// keys since they were counted.
pub(crate) fn keys_to_remove(pass: &PassState, range: &RangeState) -> u64 {
    match pass.is_freeing {
        true if pass.disposal == Some(Disposal::Keep) => range.findings.undone.versions,
        true => Tally::decode(range.tally.clone()).map_or(0, |tally| tally.hidden.keys),
        false => range.findings.removals,
    }
}

fn json_of(summary: &Summary) -> Bytes {
    serde_json::to_vec(summary).expect("a summary has a JSON form").into()
}

fn pause_after(pass: Duration, idle_passes: u32) -> Duration {
    let shortest = doubled(PASS_PAUSE_MIN, idle_passes.min(PASS_PAUSE_DOUBLINGS_MAX), PASS_PAUSE_MAX);
    pass.saturating_mul(PASS_PAUSE_FACTOR).clamp(shortest, PASS_PAUSE_MAX)
}

/// Returns one number for the effort of copying an amount.
pub(crate) fn work_of(amount: Amount) -> u64 {
    amount.versions.saturating_add(amount.bytes / BYTES_PER_WORK)
}

/// Adds the findings of later keys, and keeps the sum within its limits.
pub(crate) fn add_findings(sum: &mut Findings, later: Findings) {
    sum.set_aside += later.set_aside;
    sum.conflicts += later.conflicts;
    sum.removals += later.removals;
    sum.present += later.present;
    sum.present_bytes = sum.present_bytes.saturating_add(later.present_bytes);
    sum.listed += later.listed;
    sum.hidden = sum.hidden.plus(later.hidden);
    sum.undone = sum.undone.plus(later.undone);
    for failure in later.failures {
        let bytes: usize = sum.failures.iter().chain([&failure]).map(|kept| kept.key.len() + kept.reason.len()).sum();
        if sum.failures.len() < FAILURES_MAX && bytes <= FAILURES_BYTES_MAX {
            sum.failures.push(failure);
        }
    }
    for prefix in later.unsettled {
        // A full list shortens its last prefix until that also covers the new one.
        match sum.unsettled.get_mut(UNSETTLED_MAX - 1) {
            Some(last) => last.truncate(last.iter().zip(&prefix).take_while(|(one, other)| one == other).count()),
            None => sum.unsettled.push(prefix),
        }
    }
}
