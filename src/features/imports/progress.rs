//! The stored progress of a migration (`docs/internals/formats/migration-progress.md`). Replicators write it, and
//! gateways learn from it which keys no longer need the source.
//!
//! All keys here are *relative*: they lack the migration's prefix, and so are equal on both sides.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::ListJobPlaces;
use cairn_catalog::rows::{JobPlaceRow, MigrationId};
use cairn_metadata::{MetadataError, Route};
use cairn_model::Model;
use cairn_remotes::Volume;
use cairn_runtime::{Instant, boxed};
use cairn_types::record::{Record, record, record_enum};
use cairn_types::{BucketId, ConfigVersion, UnixMillis};
use parking_lot::Mutex;

use crate::limits::COVERAGE_AGE_MAX;

/// The name of the job whose places hold the progress.
pub const JOB: &str = "migrate";

record! {
    #[derive(Copy)]
    pub struct Amount without unknown {
        1 => pub versions: u64,
        2 => pub bytes: u64,
    }
}

record! {
    /// A replicator during one epoch of the roster. Its claims end with the epoch.
    #[derive(Copy, Eq, PartialOrd, Ord)]
    pub struct Holder without unknown {
        1 => pub epoch: u64,
        2 => pub place: u64,
    }
}

record_enum! {
    pub enum PassKind {
        1 => Copy,
        /// Only compares.
        2 => Verify,
        /// Copies, reads tags and locks again, compares, and detaches the source if both sides are equal.
        3 => Finish,
        /// Like `Finish`, but detaches in spite of findings.
        4 => ForcedFinish,
    }
}

record_enum! {
    /// The operator's choice for the hidden copies.
    pub enum Disposal {
        1 => Keep,
        2 => Free,
    }
}

record_enum! {
    /// A pass goes through some of these stages, in this order, and returns to `Idle`.
    pub enum Stage {
        1 => Idle,
        /// The bucket's settings are copied.
        2 => Preparing,
        /// Versions are copied, and the copies without an original are counted.
        3 => Copying,
        /// Those copies are hidden. The stage comes once more before `Detaching`, and then frees them.
        4 => Removing,
        5 => Verifying,
        /// Both sides are listed once more, to find the changes during the comparison.
        7 => Confirming,
        6 => Detaching,
    }
}

record! {
    /// The newest pass.
    pub struct PassState {
        /// Random. Ties the rows of ranges to this pass.
        1 => pub id: u64,
        2 => pub number: u64,
        3 => pub kind: PassKind,
        4 => pub stage: Stage,
        5 => pub began: UnixMillis,
        /// The encoded order of the comparison.
        6 => pub order: Bytes,
        /// The walked amount at up to two recent moments of this stage, oldest first. The rate follows from them.
        7 => pub samples: Vec<(UnixMillis, Amount)>,
        30 => pub disposal: Option<Disposal>,
        /// The number of hidden versions that the operator was shown.
        31 => pub free_up_to: Option<u64>,
        /// Whether the proof has ended, and the stage `Removing` frees the hidden copies.
        32 => pub is_freeing: bool,
        /// Whether hidden copies are findings: the migration is held, and the operator has made no choice.
        33 => pub doubts_absences: bool,
        /// Whether the cluster's format had the marks of hidden copies when the copying ended.
        34 => pub has_marks: bool,
    }
}

record! {
    /// A key of the source, with the amount up to and including that key.
    pub struct Mark without unknown {
        1 => pub key: Bytes,
        2 => pub amount: Amount,
    }
}

record! {
    /// The key ranges. A *survey* of the source's listing adds them one by one, while the first ones are copied.
    pub struct Division {
        /// The last key of each range.
        1 => pub ends: Vec<Mark>,
        /// Whether the survey has ended. One more range then holds all keys after the last end.
        2 => pub is_complete: bool,
        /// The last key that the survey has seen.
        3 => pub surveyed: Option<Mark>,
        /// Evenly spaced keys after the last end, from which further ends are chosen.
        4 => pub candidates: Vec<Mark>,
        /// Number of times that the distance between candidates has doubled.
        5 => pub doublings: u32,
    }
}

record! {
    pub struct Failure {
        /// The local key: printable, and perhaps shortened.
        1 => pub key: String,
        /// Otherwise a version of the key is set aside.
        2 => pub is_conflict: bool,
        3 => pub reason: String,
    }
}

record! {
    /// Counts keys by their result in one pass.
    pub struct Findings {
        1 => pub set_aside: u64,
        2 => pub conflicts: u64,
        /// Keys with a copy that the source no longer lists, and that is not hidden yet.
        3 => pub removals: u64,
        /// Keys that had a copy before the pass.
        4 => pub present: u64,
        /// The first failures.
        5 => pub failures: Vec<Failure>,
        /// Prefixes that cover all keys which are set aside, in conflict, or waiting for a removal.
        6 => pub unsettled: Vec<Bytes>,
        /// All copies that the source no longer lists.
        30 => pub hidden: Volume,
        /// The bytes of the copies that `present` counts.
        31 => pub present_bytes: u64,
        /// Keys that the source lists.
        32 => pub listed: u64,
        /// The delete markers among `hidden` whose removal has brought an object back, and the keys that lack no more.
        33 => pub undone: Volume,
    }
}

record! {
    /// Part 0 of the job's places: the state of the whole migration.
    pub struct Control {
        /// With `started`, tells this row from one that an earlier migration has left behind.
        1 => pub migration: MigrationId,
        2 => pub started: UnixMillis,
        3 => pub pass: PassState,
        4 => pub division: Division,
        /// The replicator that surveys the source, and moves the pass from stage to stage.
        5 => pub leader: Holder,
        /// Whether the next pass begins without a pause.
        6 => pub is_pass_requested: bool,
        7 => pub next_pass: UnixMillis,
        /// Passes in a row that have changed nothing.
        8 => pub idle_passes: u32,
        /// Number, end and findings of the newest pass that has copied all ranges.
        9 => pub complete_pass: u64,
        10 => pub completed: Option<UnixMillis>,
        11 => pub findings: Findings,
        /// The selected versions of the source, as last counted.
        12 => pub total: Option<Amount>,
        /// Sums over the passes before the newest one.
        13 => pub copied: Amount,
        14 => pub removed_versions: u64,
        /// The keys of `hidden` while the migration is held, and otherwise 0.
        15 => pub held_removals: u64,
        16 => pub allowed_removals: u64,
        /// The reason why nothing runs until `resume`.
        17 => pub stopped: Option<String>,
        /// A failure that may pass by itself, and the replicator that has met it.
        18 => pub problem: Option<(Holder, String)>,
        /// The summary of the newest comparison, as JSON.
        19 => pub proof: Bytes,
        /// Whether a pass has found a difference since that comparison.
        20 => pub is_proof_outdated: bool,
        /// Whether even one removal waits for the operator. Set when a suspended migration is resumed.
        21 => pub holds_all_removals: bool,
        /// The copies that the source no longer lists, as last counted.
        30 => pub hidden: Volume,
        /// The part of them that the operator has accepted with `resume --allow-removals`.
        31 => pub accepted_losses: Volume,
        /// Their keys in the last pass that was not held.
        32 => pub unheld_keys: u64,
        /// Whether the last `finish` has not detached, because its order did not cover the hidden copies.
        33 => pub needs_hidden_choice: bool,
        /// The versions that the survey had counted, if the first pass then met fewer. Otherwise 0.
        80 => pub first_count: u64,
        /// All copies at the time when the hold began.
        34 => pub held_among: Volume,
    }
}

record! {
    /// Part n + 1 of the job's places: the state of range n.
    pub struct RangeState {
        1 => pub pass: u64,
        2 => pub stage: Stage,
        3 => pub holder: Holder,
        /// The stage has dealt with this key and all keys before it.
        4 => pub cursor: Option<Bytes>,
        5 => pub is_done: bool,
        /// The amount up to the cursor.
        6 => pub walked: Amount,
        /// The amount that is done behind an unfinished key.
        7 => pub ahead: Amount,
        8 => pub findings: Findings,
        9 => pub copied: Amount,
        10 => pub removed_versions: u64,
        11 => pub removed_keys: u64,
        /// For a comparison: its encoded counts, its files so far, and its place in the first unfinished key.
        12 => pub tally: Bytes,
        13 => pub files: u32,
        14 => pub bookmark: Bytes,
    }
}

impl Amount {
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self { versions: self.versions.saturating_add(other.versions), bytes: self.bytes.saturating_add(other.bytes) }
    }

    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self { versions: self.versions.saturating_sub(other.versions), bytes: self.bytes.saturating_sub(other.bytes) }
    }
}

impl Stage {
    /// Returns whether the stage writes a report, and changes nothing.
    pub fn compares(self) -> bool {
        matches!(self, Self::Verifying | Self::Confirming)
    }
}

impl PassState {
    pub fn is_finishing(&self) -> bool {
        self.stage != Stage::Idle && matches!(self.kind, PassKind::Finish | PassKind::ForcedFinish)
    }
}

/// The keys above `after`, up to and including `last`. An absent bound is open.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct KeySpan {
    pub after: Option<Bytes>,
    pub last: Option<Bytes>,
}

impl Division {
    pub fn ranges(&self) -> usize {
        self.ends.len() + usize::from(self.is_complete)
    }

    pub fn span(&self, range: usize) -> KeySpan {
        let end = |range: usize| Some(self.ends.get(range)?.key.clone());
        KeySpan { after: range.checked_sub(1).and_then(end), last: end(range) }
    }
}

/// The places of one bucket, by part. An unreadable place counts as empty, so its work is done again.
#[derive(Clone, Default)]
pub struct Places(pub BTreeMap<u8, JobPlaceRow>);

impl Places {
    #[boxed]
    pub async fn read(model: &Model, bucket: BucketId, deadline: Instant) -> Result<Self, MetadataError> {
        let query = ListJobPlaces { job: JOB.to_owned(), bucket };
        Ok(Self(model.metadata().query(Route::ROOT, query, deadline).await?.places.into_iter().collect()))
    }

    pub fn control(&self) -> Option<Control> {
        Control::decode(self.0.get(&0)?.place.clone()).ok()
    }

    /// Returns the state of each range in the pass of `control`.
    pub fn ranges(&self, control: &Control) -> Vec<RangeState> {
        let stored = |part| RangeState::decode(self.0.get(&part)?.place.clone()).ok();
        let state = |part| stored(part).filter(|state| state.pass == control.pass.id).unwrap_or_default();
        (1..=u8::MAX).take(control.division.ranges()).map(state).collect()
    }
}

/// The keys that the last pass has covered. Requests for them no longer need the source.
#[derive(Default, Debug)]
pub struct Covered {
    /// Neighbouring spans are joined.
    spans: Vec<KeySpan>,
    unsettled: Vec<Bytes>,
}

impl Covered {
    fn of(control: &Control, ranges: Vec<RangeState>) -> Self {
        let mut covered = Self::default();
        for (range, state) in ranges.into_iter().enumerate().filter(|_| control.pass.is_finishing()) {
            let mut span = control.division.span(range);
            if state.stage <= Stage::Copying && !state.is_done {
                let Some(cursor) = state.cursor else { continue };
                span.last = Some(cursor);
            }
            covered.unsettled.extend(state.findings.unsettled);
            match covered.spans.last_mut() {
                Some(before) if before.last == span.after => before.last = span.last,
                _ => covered.spans.push(span),
            }
        }
        covered
    }

    pub fn key(&self, key: &[u8]) -> bool {
        self.has_span(key, |last| key <= last) && !self.unsettled.iter().any(|open| key.starts_with(open))
    }

    /// Returns whether all keys with this prefix are covered.
    pub fn prefix(&self, prefix: &[u8]) -> bool {
        self.has_span(prefix, |last| prefix < last && !last.starts_with(prefix))
            && !self.unsettled.iter().any(|open| prefix.starts_with(open) || open.starts_with(prefix))
    }

    fn has_span(&self, first: &[u8], reaches: impl Fn(&[u8]) -> bool) -> bool {
        let begins_before = |span: &&KeySpan| span.after.as_deref().is_none_or(|after| after < first);
        self.spans.iter().filter(begins_before).any(|span| span.last.as_deref().is_none_or(&reaches))
    }
}

/// A gateway's cache of the covered keys. It holds only the buckets that were asked for recently.
#[derive(Default)]
pub struct Coverage(Mutex<BTreeMap<(BucketId, ConfigVersion), Cached>>);

struct Cached {
    asked: Instant,
    covered: Arc<Covered>,
}

impl Coverage {
    /// Returns the covered keys of a migration that is finishing. If they cannot be read, none are covered.
    #[boxed]
    pub async fn of(&self, model: &Model, bucket: BucketId, id: MigrationId, version: ConfigVersion) -> Arc<Covered> {
        let (name, now) = ((bucket, version), model.context().clock.now());
        if let Some(cached) = self.0.lock().get_mut(&name) {
            if now < cached.asked + COVERAGE_AGE_MAX {
                return Arc::clone(&cached.covered);
            }
            // Other requests use the old answer while this one reads the new one.
            cached.asked = now;
        }
        let places = Places::read(model, bucket, now + COVERAGE_AGE_MAX).await.unwrap_or_default();
        let control = places.control().filter(|control| control.migration == id).unwrap_or_default();
        let covered = Arc::new(Covered::of(&control, places.ranges(&control)));
        let mut all = self.0.lock();
        all.retain(|_, cached| now < cached.asked + 2 * COVERAGE_AGE_MAX);
        all.insert(name, Cached { asked: now, covered: Arc::clone(&covered) });
        covered
    }
}

#[cfg(test)]
mod tests {
    use super::{Control, Covered, Mark, PassKind, RangeState, Stage};

    #[test]
    fn only_the_settled_keys_behind_the_cursors_of_a_last_pass_are_covered() {
        let mut control = Control::default();
        control.division.ends = ["c/5", "m", "t"].map(|key| Mark { key: key.into(), ..Mark::default() }).into();
        (control.division.is_complete, control.pass.stage) = (true, Stage::Copying);
        let mut done = RangeState { stage: Stage::Copying, is_done: true, ..RangeState::default() };
        done.findings.unsettled.push("b/secret".into());
        let midway = RangeState { cursor: Some("f/5".into()), is_done: false, ..done.clone() };
        let ranges = vec![done.clone(), midway, RangeState::default(), done];
        assert!(!Covered::of(&control, ranges.clone()).key(b"a"));

        control.pass.kind = PassKind::Finish;
        let covered = Covered::of(&control, ranges);
        let keys = ["", "b/open", "b/secret", "f/5", "f/6", "n", "t", "z"].map(|key| covered.key(key.as_bytes()));
        assert_eq!(keys, [true, true, false, true, false, false, false, true]);
        let prefixes = ["", "b/", "c/", "f/", "f/5", "t", "u"].map(|prefix| covered.prefix(prefix.as_bytes()));
        assert_eq!(prefixes, [false, false, true, false, false, false, true]);
    }
}
