//! Decides which work a key needs in a stage, and what each failure of that work means. [`super::key`] does the work.

use std::time::Duration;

use bytes::Bytes;
use cairn_imports::ImportError;
use cairn_imports::progress::{Disposal, PassState, Stage};

use super::retry_pause;
use crate::limits::KEY_ATTEMPTS_MAX;

/// The result of comparing the two listings of a key.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct KeyFacts {
    /// Whether the plan has nothing to copy and nothing to report.
    pub(super) is_settled: bool,
    pub(super) has_copy: bool,
    /// Whether the source no longer lists a version that was copied.
    pub(super) has_removals: bool,
    /// Whether the copy of such a version is not hidden yet.
    pub(super) needs_mark: bool,
    /// Whether the copy of such a version is hidden.
    pub(super) has_mark: bool,
    /// Whether the source has removed the key's delete marker, and so has its object again.
    pub(super) is_undeleted: bool,
    /// Whether a hidden copy must be shown again.
    pub(super) has_returned: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum KeyTask {
    Copy,
    /// Copy, and read the tags, ACLs and locks again, because no listing shows their changes.
    CopyAndRefresh,
    Hide,
    /// Destroy the hidden copies.
    Free,
    /// Keep the hidden copies, except for the delete markers that would cover an object of the source.
    FreeMarkers,
    Compare,
}

/// Returns `None` if the key needs no request.
pub(super) fn task(pass: &PassState, facts: KeyFacts) -> Option<KeyTask> {
    match pass.stage {
        Stage::Copying if pass.is_finishing() => {
            (!facts.is_settled || facts.has_copy).then_some(KeyTask::CopyAndRefresh)
        }
        Stage::Copying => (!facts.is_settled || facts.has_returned).then_some(KeyTask::Copy),
        Stage::Removing if pass.is_freeing && pass.disposal == Some(Disposal::Keep) => {
            facts.is_undeleted.then_some(KeyTask::FreeMarkers)
        }
        // A key that the source has lost after the proof must not take the turn of a hidden one.
        Stage::Removing if pass.is_freeing && pass.has_marks => facts.has_mark.then_some(KeyTask::Free),
        Stage::Removing if pass.is_freeing => facts.has_removals.then_some(KeyTask::Free),
        Stage::Removing => facts.needs_mark.then_some(KeyTask::Hide),
        Stage::Verifying => Some(KeyTask::Compare),
        Stage::Confirming => (!facts.is_settled || facts.has_removals).then_some(KeyTask::Compare),
        Stage::Idle | Stage::Preparing | Stage::Detaching => None,
    }
}

/// The meaning of a failed attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cause {
    /// The whole turn has to end.
    EndsTurn,
    /// Other keys fail too.
    Outage,
    /// The source has failed for this key again. The key is at fault only if the source serves other objects.
    OutageOrKey,
    /// The source has failed for this key, and the attempt counts against the key.
    KeyAtSource,
    /// The body was cut or damaged, or the key has changed.
    Key,
    /// Another attempt would fail in the same way.
    Lasting,
}

/// The step after a failed attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Retry {
    After(Duration),
    SetAside,
    /// The key stays unfinished in the window, for a later turn.
    MakeWay,
    EndTurn,
}

/// Counts the failed attempts at one key.
#[derive(Default, Debug)]
pub(super) struct Attempts {
    outages: u32,
    faults: u32,
    /// The position within the key that the comparison had reached when the faults began to count.
    bookmark: Option<Bytes>,
}

impl Cause {
    /// Settles [`Self::OutageOrKey`]. `source_works` says whether the source has just served another object.
    pub(super) fn by_witness(source_works: bool) -> Self {
        if source_works { Self::KeyAtSource } else { Self::OutageOrKey }
    }

    /// Returns whether the operator should see the failure while it lasts.
    pub(super) fn is_shown(self) -> bool {
        matches!(self, Self::Outage | Self::OutageOrKey | Self::KeyAtSource)
    }
}

impl Attempts {
    /// Sorts a failure. `was_listed` is false if even the listing of the key has failed.
    pub(super) fn cause(&self, error: &ImportError, was_listed: bool) -> Cause {
        match error {
            ImportError::Stale(_) | ImportError::BadListing(_) => Cause::EndsTurn,
            ImportError::SourceOutage(_) if was_listed && self.outages == 0 => Cause::KeyAtSource,
            ImportError::SourceOutage(_) if was_listed => Cause::OutageOrKey,
            ImportError::SourceOutage(_) | ImportError::Outage(_) => Cause::Outage,
            ImportError::TryAgain(_) | ImportError::Changed => Cause::Key,
            ImportError::SetAside(_) => Cause::Lasting,
        }
    }

    /// Counts a failure. An outage is waited out, unless the turn has to make way for other buckets.
    pub(super) fn count(&mut self, cause: Cause, is_turn_closing: bool) -> Retry {
        self.outages = self.outages.saturating_add(cause.is_shown().into());
        match cause {
            Cause::EndsTurn => return Retry::EndTurn,
            Cause::Outage | Cause::OutageOrKey if is_turn_closing => return Retry::MakeWay,
            Cause::Outage | Cause::OutageOrKey => {}
            Cause::KeyAtSource | Cause::Key => self.faults += 1,
            Cause::Lasting => self.faults = KEY_ATTEMPTS_MAX,
        }
        if self.faults >= KEY_ATTEMPTS_MAX {
            Retry::SetAside
        } else {
            Retry::After(retry_pause(self.outages.max(self.faults)))
        }
    }

    /// Gives the key all its attempts again if a comparison has advanced within the key, unless the key has changed.
    /// `reached` is `None` in a stage that compares nothing.
    pub(super) fn note_bookmark(&mut self, reached: Option<Bytes>, error: &ImportError) {
        if reached != self.bookmark && *error != ImportError::Changed {
            self.bookmark = reached;
            self.faults = 0;
        }
    }

    pub(super) fn had_outage(&self) -> bool {
        self.outages > 0
    }
}

#[cfg(test)]
mod tests {
    use cairn_imports::ImportError;
    use cairn_imports::progress::{PassKind, PassState, Stage};

    use super::{Attempts, Cause, KeyFacts, KeyTask, Retry, task};
    use crate::limits::{KEY_ATTEMPTS_MAX, RETRY_PAUSE_FIRST, RETRY_PAUSE_MAX};

    const NEW: KeyFacts = KeyFacts {
        is_settled: false,
        has_copy: false,
        has_removals: false,
        needs_mark: false,
        has_mark: false,
        is_undeleted: false,
        has_returned: false,
    };
    const COPIED: KeyFacts = KeyFacts { is_settled: true, has_copy: true, ..NEW };
    const GONE: KeyFacts = KeyFacts { has_removals: true, needs_mark: true, ..COPIED };
    const WRITTEN_BY_CLIENT: KeyFacts = KeyFacts { has_copy: false, ..COPIED };

    fn tasks(kind: PassKind, stage: Stage) -> [Option<KeyTask>; 4] {
        let pass = PassState { kind, stage, ..PassState::default() };
        [NEW, COPIED, GONE, WRITTEN_BY_CLIENT].map(|facts| task(&pass, facts))
    }

    #[test]
    fn a_pass_copies_only_the_unsettled_keys() {
        assert_eq!(tasks(PassKind::Copy, Stage::Copying), [Some(KeyTask::Copy), None, None, None]);
    }

    #[test]
    fn the_last_pass_also_refreshes_every_copy() {
        let refresh = Some(KeyTask::CopyAndRefresh);
        assert_eq!(tasks(PassKind::Finish, Stage::Copying), [refresh, refresh, refresh, None]);
    }

    #[test]
    fn a_copy_is_hidden_only_in_its_own_stage_and_only_if_the_source_lacks_it() {
        assert_eq!(tasks(PassKind::Finish, Stage::Removing), [None, None, Some(KeyTask::Hide), None]);
        assert_eq!(tasks(PassKind::Finish, Stage::Preparing), [None; 4]);
    }

    #[test]
    fn a_hidden_copy_needs_work_only_if_its_original_returns_or_after_the_proof() {
        let pass = |stage, is_freeing| PassState { stage, is_freeing, ..PassState::default() };
        let hidden = KeyFacts { needs_mark: false, has_mark: true, ..GONE };
        let freeing = PassState { is_freeing: true, has_marks: true, ..pass(Stage::Removing, true) };
        assert_eq!([task(&freeing, hidden), task(&freeing, GONE)], [Some(KeyTask::Free), None]);
        let keeping = PassState { disposal: Some(super::Disposal::Keep), ..freeing };
        let undeleted = KeyFacts { is_undeleted: true, ..hidden };
        assert_eq!([task(&keeping, hidden), task(&keeping, undeleted)], [None, Some(KeyTask::FreeMarkers)]);
        assert_eq!(task(&pass(Stage::Removing, false), hidden), None);
        assert_eq!(task(&pass(Stage::Removing, true), hidden), Some(KeyTask::Free));
        assert_eq!(task(&pass(Stage::Copying, false), KeyFacts { has_returned: true, ..COPIED }), Some(KeyTask::Copy));
    }

    #[test]
    fn the_proof_compares_every_key_and_its_confirmation_only_those_that_differ() {
        let compare = Some(KeyTask::Compare);
        assert_eq!(tasks(PassKind::Finish, Stage::Verifying), [compare; 4]);
        assert_eq!(tasks(PassKind::Finish, Stage::Confirming), [compare, None, compare, None]);
    }

    #[test]
    fn each_error_has_its_cause() {
        let cause = |error| Attempts::default().cause(&error, true);
        assert_eq!(cause(ImportError::BadListing("unsorted".into())), Cause::EndsTurn);
        assert_eq!(cause(ImportError::Outage("no quorum".into())), Cause::Outage);
        assert_eq!(cause(ImportError::TryAgain("cut".into())), Cause::Key);
        assert_eq!(cause(ImportError::Changed), Cause::Key);
        assert_eq!(cause(ImportError::SetAside("archived".into())), Cause::Lasting);
    }

    #[test]
    fn an_error_of_the_source_counts_against_the_key_once_and_then_needs_a_witness() {
        let error = ImportError::SourceOutage("500".into());
        let mut attempts = Attempts::default();
        assert_eq!(attempts.cause(&error, false), Cause::Outage);
        assert_eq!(attempts.cause(&error, true), Cause::KeyAtSource);
        attempts.count(Cause::KeyAtSource, false);
        assert_eq!(attempts.cause(&error, true), Cause::OutageOrKey);
    }

    #[test]
    fn an_error_of_the_source_sets_a_key_aside_only_if_the_source_serves_another_object() {
        let last_retry = |source_works, is_turn_closing| {
            let mut attempts = Attempts { faults: KEY_ATTEMPTS_MAX - 1, ..Attempts::default() };
            attempts.count(Cause::by_witness(source_works), is_turn_closing)
        };
        assert_eq!(last_retry(true, false), Retry::SetAside);
        assert!(matches!(last_retry(false, false), Retry::After(_)));
        assert_eq!(last_retry(false, true), Retry::MakeWay);
    }

    #[test]
    fn the_attempts_count_anew_only_if_the_comparison_of_an_unchanged_key_advances() {
        let is_set_aside = |before: Option<&'static str>, reached: Option<&'static str>, error: &ImportError| {
            let mut attempts = Attempts { outages: 0, faults: KEY_ATTEMPTS_MAX - 1, bookmark: before.map(Into::into) };
            attempts.note_bookmark(reached.map(Into::into), error);
            attempts.count(Cause::Key, false) == Retry::SetAside
        };
        let cut = ImportError::TryAgain("cut".into());
        assert!(!is_set_aside(Some("1 MiB"), Some("2 MiB"), &cut));
        assert!(is_set_aside(Some("1 MiB"), Some("1 MiB"), &cut));
        assert!(is_set_aside(Some("1 MiB"), Some("2 MiB"), &ImportError::Changed));
        assert!(is_set_aside(None, None, &cut));
    }

    #[test]
    fn a_comparison_that_sticks_at_one_bookmark_runs_out_of_attempts() {
        let mut attempts = Attempts::default();
        let mut fail = || {
            attempts.note_bookmark(Some("1 MiB".into()), &ImportError::TryAgain("cut".into()));
            attempts.count(Cause::Key, false)
        };
        for _ in 1..KEY_ATTEMPTS_MAX {
            assert!(matches!(fail(), Retry::After(_)));
        }
        assert_eq!(fail(), Retry::SetAside);
    }

    #[test]
    fn an_outage_never_sets_a_key_aside_but_makes_way_for_other_buckets() {
        let mut attempts = Attempts::default();
        let retries: Vec<_> = (0..100).map(|_| attempts.count(Cause::Outage, false)).collect();
        assert_eq!([retries[0], retries[99]], [Retry::After(RETRY_PAUSE_FIRST), Retry::After(RETRY_PAUSE_MAX)]);
        assert_eq!(attempts.count(Cause::Outage, true), Retry::MakeWay);
    }

    #[test]
    fn a_bad_listing_or_a_new_configuration_ends_the_turn() {
        assert_eq!(Attempts::default().count(Cause::EndsTurn, false), Retry::EndTurn);
    }

    #[test]
    fn a_key_is_set_aside_after_its_last_attempt_or_at_once_for_a_lasting_reason() {
        let mut attempts = Attempts::default();
        for _ in 1..KEY_ATTEMPTS_MAX {
            assert!(matches!(attempts.count(Cause::Key, true), Retry::After(_)));
        }
        assert_eq!(attempts.count(Cause::Key, true), Retry::SetAside);
        assert_eq!(Attempts::default().count(Cause::Lasting, false), Retry::SetAside);
    }
}
