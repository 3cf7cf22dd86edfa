//! The cluster, the settings of its features and the operator's steps. All follow from the seed, before the run begins.

use std::time::Duration;

use cairn_runtime::sim::Random;
use cairn_types::MIB;

use super::objects::DAY;
use crate::cluster::Shape;
use crate::operator::Step as DiskStep;

const HOUR: Duration = Duration::from_secs(3_600);
const WEEK: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The steps of the clock. The gate tolerates the first, and the second only at a start.
const JUMPS: [Duration; 4] =
    [Duration::from_secs(40 * 60), HOUR.saturating_mul(5), WEEK.saturating_mul(3), WEEK.saturating_mul(60)];

pub(super) const SERVER: Shape = Shape { upload_bytes: 64 * MIB, day: DAY, ..Shape::SERVER };
const PROCESSES: Shape = Shape { metadata: 1, gateways: 1, replicators: 1, ..SERVER };

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    /// Takes the backup that a later step restores.
    BackUp,
    /// Deletes or disables a key of the carried account.
    RevokeKey,
    /// Finishes the migration, and empties its source.
    FinishMigration,
    /// Loses the metadata, restores the backup, and runs `check-restore`.
    Restore,
    /// Runs `finish-restore`, and then ends the doubts that the restore has left.
    FinishRestore,
    /// Starts snapshots of all disks beside the cluster, and switches them off later.
    StartCopy(CopyStart),
    /// Sets the clocks of the cluster ahead, and right again.
    MoveClock(Jump),
    /// Cuts the power of the cluster. That must raise no doubt.
    LosePower,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CopyStart {
    /// The copy may be the first to use the tier and the link.
    AtOnce,
    /// The original has used the tier and the link by then. The copy's clients delete all that they know.
    Later,
    /// The copy starts at once, as a rehearsal. Its clients delete all that they know.
    Rehearsal,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Jump {
    pub(super) ahead: Duration,
    pub(super) restart: Restart,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Restart {
    Never,
    /// The machines boot with the wrong clock.
    AtJump,
    /// The processes see the jump, and start again while the clock is wrong.
    AfterJump,
}

#[derive(Clone)]
pub(crate) struct Script {
    pub(super) shape: Shape,
    pub(super) has_versioned_logs: bool,
    pub(super) has_versioned_source: bool,
    pub(super) replicates_deletes: bool,
    pub(super) has_one_writer: bool,
    /// The tier's `--keep-deleted`.
    pub(super) keep_deleted_seconds: u64,
    pub(crate) steps: Vec<Step>,
    /// The step that the operator of disks takes at the end.
    pub(super) disk_step: Option<DiskStep>,
}

impl Jump {
    pub(crate) fn is_tolerated(self) -> bool {
        self.ahead <= if self.restart == Restart::AtJump { WEEK } else { HOUR }
    }
}

impl Script {
    pub(crate) fn of(seed: u64) -> Self {
        let mut random = Random::new(seed);
        // Servers are cheaper to simulate, so only every fourth seed has a process for each role.
        let shape = if seed % 4 == 2 { PROCESSES } else { SERVER };
        // The metadata members on several disks cost more time than all other steps.
        let disk_step = (seed % 10 == 8)
            .then(|| [DiskStep::ReplaceDisk, DiskStep::TakeDiskAway, DiskStep::AddDisk][random.index(3)]);
        Self {
            shape: Shape {
                data_shards: 1 + random.below(2) as u32,
                disks_per_node: if disk_step.is_some() { 4 } else { 1 },
                ..shape
            },
            has_versioned_logs: random.chance(1, 2),
            has_versioned_source: random.chance(1, 2),
            replicates_deletes: random.chance(1, 2),
            has_one_writer: random.chance(1, 2),
            keep_deleted_seconds: 1 + random.below(4),
            steps: draw_steps(&mut random),
            disk_step,
        }
    }

    /// Returns whether the restore undoes `step`.
    pub(crate) fn undoes(&self, step: Step) -> bool {
        between(&self.steps, Step::BackUp, Step::Restore).is_some_and(|undone| undone.contains(&step))
    }
}

/// Returns each kind of step once, in an order that an operator can follow.
fn draw_steps(random: &mut Random) -> Vec<Step> {
    use Step::{BackUp, FinishMigration, FinishRestore, LosePower, MoveClock, Restore, RevokeKey, StartCopy};
    let restart = [Restart::Never, Restart::AtJump, Restart::AfterJump][random.index(3)];
    let jump = Jump { ahead: JUMPS[random.index(JUMPS.len())], restart };
    let start = [CopyStart::AtOnce, CopyStart::Later, CopyStart::Later, CopyStart::Rehearsal][random.index(4)];
    let mut steps =
        vec![BackUp, RevokeKey, FinishMigration, Restore, FinishRestore, StartCopy(start), MoveClock(jump), LosePower];
    loop {
        steps.sort_by_cached_key(|_| random.u64());
        let undone = between(&steps, BackUp, Restore);
        let unfinished = between(&steps, Restore, FinishRestore);
        if undone.is_some_and(|steps| steps.len() >= 2)
            && unfinished.is_some_and(|steps| !steps.contains(&FinishMigration))
        {
            return steps;
        }
    }
}

/// Returns the steps between two others, or `None` if `last` comes first.
fn between(steps: &[Step], first: Step, last: Step) -> Option<&[Step]> {
    let place = |wanted: Step| steps.iter().position(|step| *step == wanted);
    steps.get(place(first)? + 1..place(last)?)
}
