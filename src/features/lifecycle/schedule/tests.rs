use std::iter::from_fn;

use super::{
    BucketId, DueMoves, MoveReport, Progress, Reasons, Schedule, StorageClass, UnixMillis, VersionCursor,
    WALKS_AT_ONCE, WalkReport, WalkState,
};

const NOW: UnixMillis = UnixMillis(100);
const RETRY: UnixMillis = UnixMillis(150);
const NEXT_WALK: UnixMillis = UnixMillis(200);
const DUE_SINCE: UnixMillis = UnixMillis(7);

fn look(schedule: &mut Schedule, buckets: u64, request: Option<u64>, now: UnixMillis) {
    schedule.look(&(1..=buckets).map(|id| (BucketId(id), Reasons::default())).collect(), request, now);
}

/// Finishes all queued walks, each of which finds moves to `classes`. Returns the number of walks.
fn finish_walks(schedule: &mut Schedule, began: UnixMillis, classes: &[StorageClass]) -> usize {
    let finish = || {
        let order = schedule.next_walk()?;
        let moves = classes.iter().map(|&class| DueMoves { class, since: DUE_SINCE, ..DueMoves::default() }).collect();
        let (request, next_walk) = (order.request, Some(NEXT_WALK));
        let state = WalkState { began, is_done: true, request, next_walk, oldest_action: None, moves };
        schedule.walked(order, WalkReport { state: Some(state), ..WalkReport::default() }, began);
        Some(())
    };
    from_fn(finish).count()
}

fn finish_moves(schedule: &mut Schedule) -> VersionCursor {
    let order = schedule.next_moves().unwrap();
    schedule.moved(&order, MoveReport { next: VersionCursor::end(), moved: 1, ..MoveReport::default() }, RETRY);
    order.from
}

#[test]
fn huge_buckets_delay_another_by_one_turn() {
    let (mut schedule, last) = (Schedule::default(), WALKS_AT_ONCE as u64 + 1);
    look(&mut schedule, last, None, NOW);
    let running: Vec<_> = from_fn(|| schedule.next_walk()).collect();
    assert_eq!(running.len(), WALKS_AT_ONCE);
    for (ended, next) in [(0, last), (1, 1)] {
        schedule.walked(running[ended], WalkReport { state: Some(WalkState::default()), ..WalkReport::default() }, NOW);
        assert_eq!(schedule.next_walk().unwrap().bucket, BucketId(next));
    }
}

#[test]
fn a_walked_bucket_gets_no_turn_until_it_is_due_or_the_clock_is_set_back() {
    let mut schedule = Schedule::default();
    for (now, walks) in [(NOW, 1), (RETRY, 0), (NEXT_WALK, 1), (NOW, 1)] {
        look(&mut schedule, 1, None, now);
        assert_eq!(finish_walks(&mut schedule, now, &[]), walks);
    }
}

#[test]
fn moves_that_hang_delay_neither_walks_nor_other_classes() {
    let mut schedule = Schedule::default();
    look(&mut schedule, 9, None, NOW);
    finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    assert!((1..9).contains(&from_fn(|| schedule.next_moves()).count()));
    look(&mut schedule, 9, None, NEXT_WALK);
    assert_eq!(finish_walks(&mut schedule, NEXT_WALK, &[StorageClass::Glacier, StorageClass::DeepArchive]), 9);
    assert_eq!(schedule.next_moves().unwrap().class, StorageClass::DeepArchive);
}

#[test]
fn a_failed_move_is_passed_over_and_stays_visible_until_a_later_round_succeeds() {
    let mut schedule = Schedule::default();
    let shown = |schedule: &Schedule| (schedule.standing(BucketId(1)).unwrap().1, schedule.oldest_action());
    look(&mut schedule, 1, None, NOW);
    finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    let (order, next) = (schedule.next_moves().unwrap(), VersionCursor { raw: "b".into() });
    let failed = MoveReport { next: next.clone(), problem: Some("full".into()), ..MoveReport::default() };
    schedule.moved(&order, failed, RETRY);
    assert!(schedule.next_moves().is_none(), "a turn without any success is followed by a pause");
    look(&mut schedule, 1, None, NOW);
    assert_eq!(finish_moves(&mut schedule), next);
    look(&mut schedule, 1, None, NOW);
    assert!(schedule.next_moves().is_none());
    look(&mut schedule, 1, None, RETRY);
    assert_eq!(shown(&schedule), (Some("full".into()), Some(DUE_SINCE)));
    assert_eq!(finish_moves(&mut schedule), VersionCursor::start());
    assert_eq!(shown(&schedule), (None, None));
}

#[test]
fn a_refused_move_counts_as_due_without_a_problem_and_gets_another_round() {
    let mut schedule = Schedule::default();
    look(&mut schedule, 1, None, NOW);
    finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    let order = schedule.next_moves().unwrap();
    let refused = MoveReport { next: VersionCursor::end(), has_leftovers: true, ..MoveReport::default() };
    schedule.moved(&order, refused, RETRY);
    assert_eq!((schedule.standing(BucketId(1)).unwrap().1, schedule.oldest_action()), (None, Some(DUE_SINCE)));
    look(&mut schedule, 1, None, RETRY);
    assert_eq!(finish_moves(&mut schedule), VersionCursor::start());
    assert_eq!(schedule.oldest_action(), None);
}

#[test]
fn a_turn_of_the_walk_stores_the_cursor_of_its_own_moves_unless_one_has_failed() {
    for (began, problem, stored) in [(NOW, None, "b"), (NOW, Some("full".into()), ""), (NEXT_WALK, None, "")] {
        let mut schedule = Schedule::default();
        look(&mut schedule, 1, None, NOW);
        finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
        let (order, next) = (schedule.next_moves().unwrap(), VersionCursor { raw: "b".into() });
        schedule.moved(&order, MoveReport { next, moved: 1, problem, ..MoveReport::default() }, RETRY);

        let bucket = schedule.next_walk().unwrap().bucket;
        let moves = vec![DueMoves { class: StorageClass::Glacier, ..DueMoves::default() }];
        let mut progress = Progress { began, moves, ..Progress::default() };
        schedule.skip_done_moves(bucket, &mut progress);
        assert_eq!(progress.moves[0].from.raw, stored);
    }
}

#[test]
fn a_request_waits_for_its_moves_although_their_cursor_cannot_be_stored() {
    let mut schedule = Schedule::default();
    look(&mut schedule, 1, Some(1), NOW);
    finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    let (order, next) = (schedule.next_moves().unwrap(), VersionCursor { raw: "b".into() });
    schedule.moved(&order, MoveReport { next, moved: 1, ..MoveReport::default() }, RETRY);
    let (order, problems) = (schedule.next_walk().unwrap(), vec!["timeout".into()]);
    schedule.walked(order, WalkReport { is_interrupted: true, problems, ..WalkReport::default() }, NOW);
    assert!(!schedule.has_served(1));
    finish_moves(&mut schedule);
    assert!(schedule.has_served(1));
}

#[test]
fn a_request_fails_with_a_later_walk_that_would_have_to_begin_its_moves() {
    let mut schedule = Schedule::default();
    for request in [None, Some(1)] {
        look(&mut schedule, 1, request, NOW);
        finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    }
    look(&mut schedule, 1, Some(1), NEXT_WALK);
    let state = Some(WalkState { began: NEXT_WALK, request: 1, ..WalkState::default() });
    let (order, problems) = (schedule.next_walk().unwrap(), vec!["timeout".into()]);
    schedule.walked(
        order,
        WalkReport { name: None, state, is_interrupted: true, is_paused: false, problems },
        NEXT_WALK,
    );
    finish_moves(&mut schedule);
    assert!(schedule.has_served(1));
}

#[test]
fn a_request_is_served_only_by_a_walk_and_moves_that_begin_after_it() {
    let mut schedule = Schedule::default();
    for request in [None, Some(5)] {
        look(&mut schedule, 1, request, NOW);
        assert_eq!(finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]), 1);
    }
    for is_served in [false, true] {
        finish_moves(&mut schedule);
        assert_eq!(schedule.has_served(5), is_served);
        look(&mut schedule, 1, Some(5), NOW);
    }
}

#[test]
fn a_paused_bucket_is_not_overdue_holds_up_no_request_and_gets_a_turn_at_each_look() {
    let mut schedule = Schedule::default();
    look(&mut schedule, 1, Some(1), NOW);
    finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]);
    let order = schedule.next_moves().unwrap();
    schedule.moved(&order, MoveReport { is_interrupted: true, is_paused: true, ..MoveReport::default() }, RETRY);
    assert!(schedule.has_served(1) && schedule.oldest_action().is_none() && schedule.next_moves().is_none());

    look(&mut schedule, 1, Some(2), NOW);
    let order = schedule.next_walk().unwrap();
    schedule.walked(order, WalkReport { is_interrupted: true, is_paused: true, ..WalkReport::default() }, NOW);
    assert!(schedule.has_served(2) && schedule.next_walk().is_none());

    look(&mut schedule, 1, None, NOW);
    assert_eq!(finish_walks(&mut schedule, NOW, &[StorageClass::Glacier]), 1);
    assert!(schedule.next_moves().is_some());
}
