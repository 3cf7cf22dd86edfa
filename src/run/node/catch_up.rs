//! Makes a storage node report "not ready" while it lacks fragments that belong on its disks. A rolling restart then
//! waits for full redundancy before it stops the next node.
//!
//! A check is expensive, because it asks every shard. So the checks end a minute after the node has caught up. They
//! begin again if the node might have missed writes: for example, when its disks have changed, or when the node was
//! paused or cut off from the network.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_admin_listener::Readiness;
use cairn_metadata::limits::SILENCE_MAX;
use cairn_repair::{Backlog, Filler};
use cairn_runtime::select::select;
use cairn_runtime::{Instant, OnExit};
use cairn_storage::{DiskStatus, FragmentService};
use cairn_types::DiskId;

use super::local_disks::LocalDisks;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Longest time for a check. It is long enough for a shard to elect a new leader.
const CHECK_MAX: Duration = Duration::from_secs(10);

/// Time for which the checks go on after the node has caught up. Gateways might still fail to reach the node for a
/// while, and the node then misses more fragments. For example, a DNS cache can keep the node's old address for 30 s.
const SETTLING_TIME: Duration = Duration::from_secs(60);

pub(super) struct CatchUp {
    pub(super) disks: Arc<LocalDisks>,
    pub(super) filler: Arc<Filler>,
    pub(super) readiness: Readiness,
}

/// The result of a check.
enum Progress {
    CaughtUp,
    /// Fragments are missing, but the node cannot rebuild them for now. The node counts as ready, and goes on checking:
    /// when other disks return, it might be able to rebuild them.
    Exhausted,
    /// Fragments are missing. The string is the explanation for the operator.
    Behind(String),
    /// A shard did not answer.
    Unknown(String),
}

/// The results of the recent checks. They are reset whenever the node might have missed writes.
#[derive(Default)]
struct Checks {
    first_caught_up: Option<Instant>,
    are_done: bool,
    /// Why the node is not ready; `None` if it is ready.
    obstacle: Option<String>,
}

impl Checks {
    fn note(&mut self, progress: Progress, now: Instant) {
        self.obstacle = match progress {
            Progress::CaughtUp => {
                self.are_done = now >= *self.first_caught_up.get_or_insert(now) + SETTLING_TIME;
                None
            }
            Progress::Exhausted => None,
            // Once the node has caught up, a silent shard alone does not change its readiness.
            Progress::Unknown(_) if self.first_caught_up.is_some() => return,
            Progress::Behind(reason) | Progress::Unknown(reason) => Some(reason),
        };
    }
}

impl CatchUp {
    pub(super) fn start(self) {
        self.readiness.wait_for(|| Some("the node checks whether it has missed fragments".to_owned()));
        self.disks.options.context.tasks.clone().spawn("catch up", OnExit::Report, async move {
            select(self.disks.options.context.tasks.shutdown_requested(), self.check_always()).await;
        });
    }

    async fn check_always(&self) {
        let (clock, client) = (&self.disks.options.context.clock, &self.disks.options.client);
        let (mut checks, mut known_states) = (Checks::default(), Vec::new());
        loop {
            let began = clock.now();
            let mut disks = self.disks.storage().status(began + CHECK_MAX).await.unwrap_or_default();
            disks.retain(|disk| !disk.has_failed());
            let states: Vec<_> = disks.iter().map(|disk| (disk.disk, disk.takes_writes())).collect();
            if states != known_states {
                (checks, known_states) = (Checks::default(), states);
            }
            if !checks.are_done {
                checks.note(self.check(&disks, began + CHECK_MAX).await, began);
                let reason = checks.obstacle.clone();
                self.readiness.wait_for(move || reason.clone());
            }
            clock.sleep_about(CHECK_INTERVAL).await;
            // Begin the checks again if this node cannot reach the root shard, or if this round took very long, for
            // example because the process was paused. In both cases, writes might have gone on without this node.
            if client.is_root_leaderless() || clock.now() >= began + SILENCE_MAX {
                checks = Checks::default();
            }
        }
    }

    async fn check(&self, disks: &[DiskStatus], deadline: Instant) -> Progress {
        let working: BTreeSet<DiskId> = disks.iter().map(|disk| disk.disk).collect();
        for (disk, store) in self.disks.storage().stores() {
            if working.contains(&disk) && store.may_have_unknown_losses() {
                return Progress::Behind(format!("disk {} was damaged: the node looks for lost fragments", disk.0));
            }
        }
        if let Some(new) = disks.iter().find(|disk| self.filler.awaits_audit(disk)) {
            let disk = new.disk.0;
            return Progress::Behind(format!("disk {disk} is being compared with the other disks and all shards"));
        }
        let (backlog, blobs) = match self.filler.backlog(&working, deadline).await {
            Ok(Some(found)) => found,
            Ok(None) => return Progress::CaughtUp,
            Err(error) => return Progress::Unknown(format!("cannot count the missed fragments: {error}")),
        };
        Progress::Behind(match backlog {
            Backlog::Exhausted => return Progress::Exhausted,
            Backlog::OnOtherNode => format!("{blobs} blobs are only on the other node, until a gateway spreads them"),
            Backlog::Filling(disk) if disks.iter().any(|one| one.disk == disk && one.takes_writes()) => {
                format!("disk {} catches up on {blobs} blobs: `cairn admin heal status` shows the progress", disk.0)
            }
            Backlog::Filling(DiskId(disk)) => {
                format!("disk {disk} lacks fragments of {blobs} blobs, and refuses writes: see `cairn admin status`")
            }
            Backlog::LostDisk(DiskId(disk)) => format!(
                "disk {disk} is missing, and {blobs} blobs wait for it to be mounted or rebuilt: see `cairn admin heal \
                 status`"
            ),
        })
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test only needs some `Instant`, and never waits")]
mod tests {
    use super::{Checks, Instant, Progress, SETTLING_TIME};

    #[test]
    fn writes_that_miss_a_node_soon_after_its_start_make_it_unready_again() {
        let (mut checks, start) = (Checks::default(), Instant::now());
        checks.note(Progress::CaughtUp, start);
        checks.note(Progress::Unknown("an election".to_owned()), start);
        assert!(checks.obstacle.is_none() && !checks.are_done);
        checks.note(Progress::Behind("5 blobs".to_owned()), start + SETTLING_TIME);
        assert!(checks.obstacle.is_some() && !checks.are_done);
        checks.note(Progress::CaughtUp, start + SETTLING_TIME);
        assert!(checks.obstacle.is_none() && checks.are_done);
    }
}
