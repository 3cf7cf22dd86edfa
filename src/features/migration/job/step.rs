//! Decides a worker's next step from the stored state. [`super::worker`] does the step.

use std::time::Duration;

use cairn_imports::progress::{Holder, PassKind, PassState, Stage};
use cairn_model::buckets::{Migration, Phase};
use cairn_types::UnixMillis;

use super::source_check::is_check_due;
use crate::limits::START_GRACE;
use crate::progress::Progress;

/// The course of a step, chosen before the worker opens the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Course {
    /// A restored migration keeps its phase, and leaves the source alone, until the operator resumes or cancels it.
    StaySuspended,
    FollowPhase(PhaseWork),
    Rest,
    /// Open the source, and do the work that [`pass_work`] chooses.
    JoinPass,
}

/// Chooses the first course that applies. For example, a paused migration still completes its start.
pub(super) fn course(migration: &Migration, progress: &Progress, now: UnixMillis) -> Course {
    if migration.is_suspended() {
        Course::StaySuspended
    } else if let Some(work) = phase_work(migration, &progress.control.pass, now) {
        Course::FollowPhase(work)
    } else if rest(migration, progress, now).is_some() {
        Course::Rest
    } else {
        Course::JoinPass
    }
}

/// The work that brings the phase in the bucket's document into line with the progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PhaseWork {
    /// The command `start` is probably still at work.
    AwaitStart,
    /// The command `start` has crashed.
    CompleteStart,
    Enter(Phase),
    Detach,
}

/// Returns `None` if the phase agrees with the pass.
fn phase_work(migration: &Migration, pass: &PassState, now: UnixMillis) -> Option<PhaseWork> {
    let age = Duration::from_millis(now.0.abs_diff(migration.started.0));
    match (migration.phase, pass.stage) {
        (Phase::Detaching, _) | (_, Stage::Detaching) | (Phase::Auditing, Stage::Idle) => Some(PhaseWork::Detach),
        (Phase::Starting, _) if age < START_GRACE => Some(PhaseWork::AwaitStart),
        (Phase::Starting, _) => Some(PhaseWork::CompleteStart),
        (Phase::Running, _) if pass.is_finishing() => Some(PhaseWork::Enter(Phase::Finishing)),
        (Phase::Finishing, _) if !pass.is_finishing() => Some(PhaseWork::Enter(Phase::Running)),
        _ => None,
    }
}

/// The reason why no worker calls the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Rest {
    Paused,
    /// The migration waits for the operator.
    Stopped,
    BetweenPasses,
}

/// Returns `None` if a pass runs or is due. A `verify` runs in a paused migration too, because it changes nothing.
fn rest(migration: &Migration, progress: &Progress, now: UnixMillis) -> Option<Rest> {
    let pass = &progress.control.pass;
    let is_idle = pass.stage == Stage::Idle;
    if migration.paused && (is_idle || pass.kind != PassKind::Verify) {
        Some(Rest::Paused)
    } else if progress.control.stopped.is_some() {
        Some(Rest::Stopped)
    } else if is_idle && !progress.is_pass_due(now) {
        Some(Rest::BetweenPasses)
    } else {
        None
    }
}

/// The step of a worker that has opened the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PassWork {
    AwaitOthers,
    /// Wait for one of the remote's turns.
    TakeTurn,
    /// Check who answers at the source's address, and then do the duty.
    CheckSourceBefore(Duty),
    Do(Duty),
}

/// Chooses the step within a pass. `checked_pass` is the pass of the worker's last check of the source.
pub(super) fn pass_work(progress: &Progress, me: Holder, has_turn: bool, checked_pass: u64) -> PassWork {
    let control = &progress.control;
    match duty(progress, me) {
        None => PassWork::AwaitOthers,
        Some(_) if !has_turn => PassWork::TakeTurn,
        Some(duty) if control.leader == me && is_check_due(control, duty, checked_pass) => {
            PassWork::CheckSourceBefore(duty)
        }
        Some(duty) => PassWork::Do(duty),
    }
}

/// One replicator's share of a pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Duty {
    /// Nobody leads in this epoch of the roster.
    TakeLead,
    /// Walk the free ranges. The leader also divides the keys.
    Walk,
    /// Move the pass to its next stage.
    Advance,
}

/// Returns `None` while other replicators hold all the work.
fn duty(progress: &Progress, me: Holder) -> Option<Duty> {
    let control = &progress.control;
    let stage = control.pass.stage;
    let leads = control.leader == me;
    let is_walking = matches!(stage, Stage::Copying | Stage::Removing) || stage.compares();
    let must_divide = leads && !control.division.is_complete;
    if control.leader.epoch != me.epoch {
        Some(Duty::TakeLead)
    } else if is_walking && (must_divide || !progress.ranges_for(me).is_empty()) {
        Some(Duty::Walk)
    } else if leads && (!is_walking || progress.open_ranges().is_empty()) {
        Some(Duty::Advance)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use cairn_imports::progress::{Holder, PassKind, PassState, RangeState, Stage};
    use cairn_model::buckets::{Migration, Phase};
    use cairn_types::UnixMillis;

    use super::{Course, Duty, PassWork, PhaseWork, Rest, course, duty, pass_work, phase_work, rest};
    use crate::limits::START_GRACE;
    use crate::progress::Progress;

    const NOW: UnixMillis = UnixMillis(1_000_000);
    const LEADER: Holder = Holder { epoch: 3, place: 0 };
    const OTHER: Holder = Holder { epoch: 3, place: 1 };

    fn in_phase(phase: Phase) -> Migration {
        Migration { phase, started: NOW, ..Migration::default() }
    }

    fn pass(kind: PassKind, stage: Stage) -> PassState {
        PassState { kind, stage, ..PassState::default() }
    }

    /// Returns a pass whose one range is free.
    fn progress(kind: PassKind, stage: Stage) -> Progress {
        let mut progress = Progress { ranges: vec![RangeState::default()], ..Progress::default() };
        progress.control.pass = pass(kind, stage);
        progress.control.leader = LEADER;
        progress.control.division.is_complete = true;
        progress
    }

    #[test]
    fn a_suspended_migration_neither_detaches_nor_verifies() {
        let suspended = Migration { paused: true, restored: true, ..in_phase(Phase::Running) };
        for stage in [Stage::Detaching, Stage::Verifying] {
            assert_eq!(course(&suspended, &progress(PassKind::Verify, stage), NOW), Course::StaySuspended);
        }
    }

    #[test]
    fn a_paused_migration_follows_its_phase_before_it_rests() {
        let paused = Migration { paused: true, ..in_phase(Phase::Finishing) };
        let at = |stage| course(&paused, &progress(PassKind::Finish, stage), NOW);
        assert_eq!(at(Stage::Detaching), Course::FollowPhase(PhaseWork::Detach));
        assert_eq!(at(Stage::Copying), Course::Rest);
    }

    #[test]
    fn a_running_migration_joins_its_pass() {
        let copying = progress(PassKind::Copy, Stage::Copying);
        assert_eq!(course(&in_phase(Phase::Running), &copying, NOW), Course::JoinPass);
    }

    #[test]
    fn a_start_is_left_to_its_command_for_a_while_and_then_completed() {
        let idle = pass(PassKind::Copy, Stage::Idle);
        let later = UnixMillis(NOW.0 + START_GRACE.as_millis() as u64);
        assert_eq!(phase_work(&in_phase(Phase::Starting), &idle, NOW), Some(PhaseWork::AwaitStart));
        assert_eq!(phase_work(&in_phase(Phase::Starting), &idle, later), Some(PhaseWork::CompleteStart));
    }

    #[test]
    fn the_phase_is_finishing_exactly_while_a_last_pass_runs() {
        let last = pass(PassKind::Finish, Stage::Copying);
        let refused = pass(PassKind::Finish, Stage::Idle);
        assert_eq!(phase_work(&in_phase(Phase::Running), &last, NOW), Some(PhaseWork::Enter(Phase::Finishing)));
        assert_eq!(phase_work(&in_phase(Phase::Finishing), &last, NOW), None);
        assert_eq!(phase_work(&in_phase(Phase::Finishing), &refused, NOW), Some(PhaseWork::Enter(Phase::Running)));
        assert_eq!(phase_work(&in_phase(Phase::Running), &refused, NOW), None);
    }

    #[test]
    fn the_source_is_detached_after_the_verdict_after_a_crash_and_after_an_audit() {
        let work = |phase, stage| phase_work(&in_phase(phase), &pass(PassKind::Verify, stage), NOW);
        assert_eq!(work(Phase::Finishing, Stage::Detaching), Some(PhaseWork::Detach));
        assert_eq!(work(Phase::Detaching, Stage::Idle), Some(PhaseWork::Detach));
        assert_eq!(work(Phase::Auditing, Stage::Idle), Some(PhaseWork::Detach));
        assert_eq!(work(Phase::Auditing, Stage::Verifying), None);
    }

    #[test]
    fn a_paused_migration_only_verifies() {
        let paused = Migration { paused: true, ..in_phase(Phase::Running) };
        assert_eq!(rest(&paused, &progress(PassKind::Copy, Stage::Copying), NOW), Some(Rest::Paused));
        assert_eq!(rest(&paused, &progress(PassKind::Verify, Stage::Idle), NOW), Some(Rest::Paused));
        assert_eq!(rest(&paused, &progress(PassKind::Verify, Stage::Verifying), NOW), None);
    }

    #[test]
    fn a_stopped_migration_rests_in_the_middle_of_a_pass() {
        let mut stopped = progress(PassKind::Copy, Stage::Copying);
        stopped.control.stopped = Some("the listing is not sorted".to_owned());
        assert_eq!(rest(&in_phase(Phase::Running), &stopped, NOW), Some(Rest::Stopped));
    }

    #[test]
    fn the_next_pass_waits_for_its_time_or_for_a_request() {
        let running = in_phase(Phase::Running);
        let mut idle = progress(PassKind::Copy, Stage::Idle);
        idle.control.next_pass = UnixMillis(NOW.0 + 1);
        assert_eq!(rest(&running, &idle, NOW), Some(Rest::BetweenPasses));
        assert_eq!(rest(&running, &idle, idle.control.next_pass), None);
        idle.control.is_pass_requested = true;
        assert_eq!(rest(&running, &idle, NOW), None);
    }

    #[test]
    fn only_a_worker_with_a_duty_takes_a_turn() {
        let preparing = progress(PassKind::Copy, Stage::Preparing);
        assert_eq!(pass_work(&preparing, LEADER, false, 0), PassWork::TakeTurn);
        assert_eq!(pass_work(&preparing, OTHER, false, 0), PassWork::AwaitOthers);
        assert_eq!(pass_work(&preparing, OTHER, true, 0), PassWork::AwaitOthers);
    }

    #[test]
    fn only_the_leader_checks_the_source_of_a_new_pass_and_only_in_its_turn() {
        let mut copying = progress(PassKind::Copy, Stage::Copying);
        copying.control.pass.id = 7;
        assert_eq!(pass_work(&copying, LEADER, false, 6), PassWork::TakeTurn);
        assert_eq!(pass_work(&copying, LEADER, true, 6), PassWork::CheckSourceBefore(Duty::Walk));
        assert_eq!(pass_work(&copying, LEADER, true, 7), PassWork::Do(Duty::Walk));
        assert_eq!(pass_work(&copying, OTHER, true, 6), PassWork::Do(Duty::Walk));
    }

    #[test]
    fn a_new_epoch_needs_a_new_leader_first() {
        let copying = progress(PassKind::Copy, Stage::Copying);
        assert_eq!(duty(&copying, Holder { epoch: 4, place: 0 }), Some(Duty::TakeLead));
    }

    #[test]
    fn any_replicator_walks_a_free_range_and_only_the_leader_divides() {
        let mut copying = progress(PassKind::Copy, Stage::Copying);
        assert_eq!([LEADER, OTHER].map(|me| duty(&copying, me)), [Some(Duty::Walk); 2]);
        copying.ranges.clear();
        copying.control.division.is_complete = false;
        assert_eq!([LEADER, OTHER].map(|me| duty(&copying, me)), [Some(Duty::Walk), None]);
    }

    #[test]
    fn the_leader_advances_once_all_ranges_are_done() {
        let mut copying = progress(PassKind::Copy, Stage::Copying);
        copying.ranges[0] = RangeState { stage: Stage::Copying, holder: OTHER, ..RangeState::default() };
        assert_eq!(duty(&copying, LEADER), None);
        copying.ranges[0].is_done = true;
        assert_eq!([LEADER, OTHER].map(|me| duty(&copying, me)), [Some(Duty::Advance), None]);
        assert_eq!(duty(&progress(PassKind::Copy, Stage::Preparing), LEADER), Some(Duty::Advance));
    }
}
