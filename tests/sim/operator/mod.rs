//! The operator follows the procedures of `docs/operate/`, and believes what Cairn says. It pulls a disk when
//! Cairn says that the disk can be pulled. It lets the next disk die as soon as status says that all is healed.
//!
//! # Limits
//! Apart from these claims, nothing keeps the operator from destroying data. So a lost object is the fault of a claim.

mod disks;
mod metadata;
mod script;

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::time::Duration;

use cairn_admin_listener::{AdminOperation, MayFail, ShowStatus};
use cairn_metadata::Health;
use cairn_runtime::sim::{Random, log};
use cairn_runtime::{Clock, Context};
use cairn_types::UnixMillis;

use self::metadata::MetadataNodes;
pub(crate) use self::script::{Script, Step};
use crate::cluster::{Shape, SimCluster};
use crate::oracle::{CLAIM_LAG, Oracle, says_healed};
use crate::workload::{SlowUpload, Writers};

/// Longest wait for anything that the manual promises.
const PATIENCE: Duration = Duration::from_secs(150);

/// Pause before the operator looks at the status again, or repeats a command.
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Operator<'a> {
    cluster: &'a SimCluster,
    oracle: &'a Oracle<'a>,
    writers: &'a Writers,
    shape: Shape,
    clock: Clock,
    random: RefCell<Random>,
    metadata: RefCell<MetadataNodes>,
    /// The operator ignores older summaries, because they cannot know its last action.
    trusts_from: Cell<UnixMillis>,
}

impl<'a> Operator<'a> {
    pub(crate) fn new(cluster: &'a SimCluster, shape: Shape, oracle: &'a Oracle<'a>, writers: &'a Writers) -> Self {
        let clock = Context::current().clock;
        let (random, metadata) = (cluster.world.random().into(), MetadataNodes::of(shape).into());
        Self { cluster, oracle, writers, shape, trusts_from: clock.wall().into(), clock, random, metadata }
    }

    /// Takes the steps at random moments. Most of them begin during a slow upload, which ends within the step, after
    /// it, or after a later step.
    pub(crate) async fn follow(&self, steps: &[Step]) {
        let mut uploads: Vec<SlowUpload> = Vec::new();
        for step in steps {
            if self.chance(3, 4) {
                let duration = if self.chance(1, 3) { self.seconds(1, 20) } else { PATIENCE };
                uploads.push(self.writers.begin_slow_upload(duration));
            }
            self.clock.sleep(self.seconds(0, 3)).await;
            log(format!("step {step:?}"));
            Box::pin(self.take(*step)).await;
            for upload in std::mem::take(&mut uploads) {
                if self.chance(2, 3) { upload.finish().await } else { uploads.push(upload) }
            }
        }
        for upload in uploads {
            upload.finish().await;
        }
    }

    async fn take(&self, step: Step) {
        match step {
            Step::OutgrowFirstDisk => self.outgrow_first_disk().await,
            Step::AddDisk => self.with_outage(self.add_disk(self.any_disk().machine)).await,
            Step::AddNode => self.add_node().await,
            Step::TakeDiskAway => self.take_away(self.any_disk()).await,
            Step::ReplaceDisk => self.replace_disk().await,
            Step::RemoveDeadDisk => self.remove_dead_disk().await,
            Step::UnmountDisk => self.unmount_disk().await,
            Step::MoveDisk => self.move_disk().await,
            Step::PutBackOldCopy => self.put_back_old_copy().await,
            Step::RestartNode => self.restart_node().await,
            Step::RestartInTurn => self.restart_in_turn().await,
            Step::RemoveMetadataNode => self.remove_metadata_node().await,
            Step::RecoverMetadata => self.recover_metadata().await,
            Step::RestoreMetadata => self.restore_metadata().await,
        }
    }

    /// Waits for "blobs below full redundancy: 0 (all places whole, …)". The members of a server live on its disks,
    /// so there the line must also say "3 voters each".
    pub(crate) async fn wait_until_healed(&self) {
        let has_voters = |health: &Health| !self.shape.is_server() || health.fewest_voters == Some(3);
        self.wait_for("says that all is healed", |health| says_healed(health) && has_voters(health)).await;
    }

    /// Waits until the status knows how many disks, nodes and zones may fail, and returns these numbers.
    pub(crate) async fn read_may_fail(&self) -> MayFail {
        let read = async || self.cluster.admin(&ShowStatus).await?.may_fail.ok_or_else(|| "unknown".to_owned());
        self.repeat("until status says what may fail", read).await
    }

    /// Waits for a summary that is made from now on, and for which `is_so` holds.
    async fn wait_for(&self, what: &str, is_so: impl Fn(&Health) -> bool) {
        let from = self.trusts_from.get().max(self.clock.wall());
        self.repeat(&format!("until status {what}"), async || {
            let health = self.oracle.summary();
            if health.made >= from && is_so(&health) { Ok(()) } else { Err(health) }
        })
        .await;
    }

    /// Notes a fault that Cairn cannot know yet.
    fn note_fault(&self) {
        self.trusts_from.set(UnixMillis(self.clock.wall().0 + CLAIM_LAG.as_millis() as u64));
    }

    /// Repeats a command until it succeeds.
    async fn command<O: AdminOperation>(&self, operation: O) -> O::Answer {
        self.repeat(O::PATH, async || self.cluster.admin(&operation).await).await
    }

    async fn repeat<T, E: Debug>(&self, what: &str, attempt: impl AsyncFn() -> Result<T, E>) -> T {
        let end = self.clock.now() + PATIENCE;
        loop {
            match attempt().await {
                Ok(value) => return value,
                Err(last) => assert!(self.clock.now() < end, "progress is broken: {what} takes too long: {last:?}"),
            }
            self.clock.sleep(PAUSE).await;
        }
    }

    fn chance(&self, numerator: u64, denominator: u64) -> bool {
        self.random.borrow_mut().chance(numerator, denominator)
    }

    fn index(&self, count: usize) -> usize {
        self.random.borrow_mut().index(count)
    }

    /// Returns a random time between two numbers of seconds.
    fn seconds(&self, least: u64, most: u64) -> Duration {
        Duration::from_millis(least * 1_000 + self.random.borrow_mut().below((most - least) * 1_000))
    }
}
