use std::time::Duration;

use cairn_catalog::limits::JOB_PART_BYTES_MAX;
use cairn_imports::progress::{
    Amount, Control, Division, Failure, Findings, Holder, Mark, PassKind, PassState, RangeState, Stage,
};
use cairn_types::UnixMillis;
use cairn_types::record::Record;

use super::{Progress, Summary, Volume, add_findings, pause_after};
use crate::limits::{LISTED_KEY_BYTES_MAX, UNSETTLED_BYTES_MAX};

/// Returns a pass whose only range is copied.
fn copied(findings: Findings) -> Progress {
    let mut progress = Progress::default();
    progress.begin(PassState { id: 1, ..PassState::default() });
    progress.ranges.push(RangeState { stage: Stage::Copying, is_done: true, findings, ..RangeState::default() });
    progress
}

/// Returns a pass that has found `removals` new losses among 1,000 keys.
fn lost(removals: u64) -> Progress {
    let hidden = Volume { keys: removals, versions: removals, bytes: 0 };
    copied(Findings { removals, hidden, present: 1_000, listed: 1, ..Findings::default() })
}

#[test]
fn a_pass_hides_copies_unless_it_is_held_or_the_format_has_no_marks() {
    for (removals, can_hide, expected) in
        [(100, true, (Stage::Removing, 0)), (100, false, (Stage::Idle, 0)), (101, true, (Stage::Idle, 101))]
    {
        let mut progress = lost(removals);
        progress.end_copying(UnixMillis(1), can_hide);
        assert_eq!((progress.control.pass.stage, progress.control.held_removals), expected);
        assert!(!progress.control.pass.is_freeing);
    }
}

#[test]
fn after_a_restore_even_one_removal_waits_until_a_pass_finds_none_or_it_is_allowed() {
    for (removals, allowed, is_held) in [(1, 0, true), (0, 0, false), (1, 1, false), (2, 1, true)] {
        let mut progress = lost(removals);
        progress.control.holds_all_removals = true;
        progress.control.hidden = Volume { keys: allowed, versions: allowed, bytes: 0 };
        progress.control.allowed_removals = allowed;
        progress.end_copying(UnixMillis(1), true);
        assert_eq!(progress.control.held_removals > 0, is_held, "{removals} removals, {allowed} allowed");
        assert_eq!(progress.control.holds_all_removals, is_held);
    }
}

#[test]
fn copies_are_freed_only_after_a_verdict_that_detaches() {
    for (may_detach, stages) in [(false, vec![Stage::Idle]), (true, vec![Stage::Removing, Stage::Detaching])] {
        let mut progress = lost(1);
        progress.control.pass.kind = PassKind::Finish;
        progress.end_copying(UnixMillis(1), true);
        progress.end_removing(UnixMillis(2));
        assert_eq!((progress.control.pass.stage, progress.control.pass.is_freeing), (Stage::Verifying, false));
        let summary = Summary { hidden: progress.control.hidden.into(), ..Summary::default() };
        progress.end_proof(summary, may_detach, UnixMillis(3));
        let mut seen = vec![progress.control.pass.stage];
        if progress.control.pass.is_freeing {
            progress.end_removing(UnixMillis(4));
            seen.push(progress.control.pass.stage);
        }
        assert_eq!(seen, stages);
    }
}

#[test]
fn a_pass_that_makes_way_for_a_comparison_keeps_its_counts_and_is_repeated() {
    let mut progress = copied(Findings::default());
    progress.ranges[0].copied.versions = 7;
    progress.begin(PassState { id: 2, kind: PassKind::Verify, ..PassState::default() });
    assert_eq!((progress.copied().versions, progress.control.complete_pass), (7, 0));
    assert!(progress.control.is_pass_requested);
}

#[test]
fn the_pause_grows_with_the_length_of_a_pass_and_while_nothing_changes() {
    let pauses = [(1, 0), (1, 1), (1, 99), (100, 0), (90_000, 0)]
        .map(|(seconds, idle)| pause_after(Duration::from_secs(seconds), idle).as_secs());
    assert_eq!(pauses, [30, 60, 960, 400, 3_600]);
}

#[test]
fn a_range_with_many_failures_fits_into_its_place_and_still_covers_them_all() {
    let filled = |bytes| vec![1; bytes].into();
    let (cursor, tally, bookmark) = (Some(filled(LISTED_KEY_BYTES_MAX)), filled(4_096), filled(2_048));
    let mut state = RangeState { cursor, tally, bookmark, ..RangeState::default() };
    let keys: Vec<_> = (0..500).map(|number| format!("{number:0UNSETTLED_BYTES_MAX$}")).collect();
    for key in &keys {
        let failures = vec![Failure { key: key.clone(), reason: "r".repeat(22), ..Failure::default() }];
        let unsettled = vec![key.clone().into()];
        add_findings(&mut state.findings, Findings { set_aside: 1, failures, unsettled, ..Findings::default() });
    }
    // The rest is for the numbers.
    assert!(state.encode().len() < JOB_PART_BYTES_MAX - 300);
    assert_eq!(state.findings.set_aside, 500);
    assert!(keys.iter().all(|key| state.findings.unsettled.iter().any(|prefix| key.as_bytes().starts_with(prefix))));
}

#[test]
fn the_stored_form_of_the_places_never_changes() {
    let (amount, holder, time) = (Amount { versions: 1, bytes: 2 }, Holder { epoch: 3, place: 4 }, UnixMillis(5));
    let (mark, stage) = (Mark { key: "m".into(), amount }, Stage::Verifying);
    let failure = Failure { key: "k".into(), is_conflict: true, reason: "r".into(), ..Failure::default() };
    let mut findings = Findings { set_aside: 1, conflicts: 2, removals: 3, present: 4, ..Findings::default() };
    (findings.failures, findings.unsettled) = (vec![failure], vec!["".into()]);
    let mut pass = PassState { id: 1, number: 2, kind: PassKind::Finish, stage, began: time, ..PassState::default() };
    (pass.order, pass.samples) = ("o".into(), vec![(time, amount)]);
    let mut division = Division { ends: vec![mark.clone()], is_complete: true, doublings: 5, ..Division::default() };
    (division.surveyed, division.candidates) = (Some(mark.clone()), vec![mark]);
    let control = Control {
        migration: cairn_catalog::rows::MigrationId { number: 1 },
        started: time,
        pass,
        division,
        leader: holder,
        is_pass_requested: true,
        next_pass: UnixMillis(7),
        idle_passes: 8,
        complete_pass: 9,
        completed: Some(UnixMillis(10)),
        findings: findings.clone(),
        total: Some(Amount::default()),
        copied: amount,
        removed_versions: 14,
        held_removals: 15,
        allowed_removals: 16,
        stopped: Some("s".into()),
        problem: Some((holder, "p".into())),
        proof: "{}".into(),
        is_proof_outdated: true,
        ..Control::default()
    };
    let range = RangeState {
        pass: 1,
        stage,
        holder,
        cursor: Some("".into()),
        is_done: true,
        walked: amount,
        ahead: amount.plus(amount),
        findings,
        copied: Amount { versions: 9, bytes: 9 },
        removed_versions: 10,
        removed_keys: 11,
        tally: "t".into(),
        files: 13,
        bookmark: "b".into(),
        ..RangeState::default()
    };
    assert_eq!(Control::decode(control.encode()).as_ref(), Ok(&control));
    assert_eq!(RangeState::decode(range.encode()).as_ref(), Ok(&range));
    assert_eq!(format!("{:x}\n{:x}\n", control.encode(), range.encode()), include_str!("golden.hex"));
}
