//! The operator's steps with disks and storage nodes.

use std::collections::BTreeSet;

use cairn_admin::{AddDisk, DrainDisk, RemoveDisk, RemoveNode, ReplaceDisk};
use cairn_metadata::Health;
use cairn_runtime::sim::log;
use cairn_types::DiskId;

use super::Operator;
use crate::cluster::{Bay, Drive};
use crate::oracle::{CLAIM_LAG, says_drained};

/// A disk, and where its drive is mounted.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub(super) disk: DiskId,
    pub(super) machine: usize,
    directory: String,
}

impl Operator<'_> {
    pub(super) async fn outgrow_first_disk(&self) {
        let (first, adds_nodes) = (self.any_disk(), self.chance(1, 3));
        for _ in 0..3 + self.index(3) {
            if adds_nodes { self.add_node().await } else { self.add_disk(first.machine).await }
        }
        self.take_away(first).await;
    }

    pub(super) async fn add_disk(&self, machine: usize) {
        let machine = self.cluster.machine(machine);
        self.repeat("the start of a node", async || machine.is_running().then_some(()).ok_or("it is down")).await;
        let directory = machine.new_directory();
        machine.insert_for_command(&directory);
        self.command(AddDisk { node: machine.node().0, directory, unmounted: false }).await;
    }

    pub(super) async fn add_node(&self) {
        self.cluster.start_storage(self.cluster.add_machine(1)).await;
    }

    pub(super) async fn take_away(&self, site: Site) {
        self.with_outage(async {
            self.drain(&site, self.wants_narrower()).await;
            self.command(RemoveDisk { disk: site.disk.0, lose: 0 }).await;
        })
        .await;
        self.oracle.check_removal(site.disk).await;
        self.pull(&site);
        self.retire_if_empty(site.machine).await;
    }

    /// Decides whether to pass `--narrower`. At least three failure domains remain, so blobs keep two spare fragments.
    pub(super) fn wants_narrower(&self) -> bool {
        self.domains() > 3 && self.chance(1, 3)
    }

    /// Drains a disk, and waits for "drained: it can be removed". If too few failure domains would be left, follows the
    /// advice of the refusal.
    pub(super) async fn drain(&self, site: &Site, narrower: bool) {
        self.repeat("disk/drain", async || {
            let drained = self.cluster.admin(&DrainDisk { disk: site.disk.0, narrower }).await;
            if drained.as_ref().is_err_and(|refusal| refusal.contains("add one or pass --narrower")) {
                self.add_disk(site.machine).await;
                self.wait_for("is made again", |_| true).await;
            }
            drained
        })
        .await;
        let is_drained = |health: &Health| health.disks.iter().any(|line| line.disk == site.disk && says_drained(line));
        self.wait_for("says that the disk is drained", is_drained).await;
    }

    pub(super) async fn replace_disk(&self) {
        let site = self.let_a_disk_die().await;
        self.cluster.machine(site.machine).insert_for_command(&site.directory);
        let replace = ReplaceDisk { disk: site.disk.0, unmounted: false, lose: 0 };
        self.with_outage(async { drop(self.command(replace).await) }).await;
    }

    /// Removes a dead disk. Adds a disk later, so that the cluster keeps its failure domains.
    pub(super) async fn remove_dead_disk(&self) {
        let site = self.let_a_disk_die().await;
        self.command(RemoveDisk { disk: site.disk.0, lose: 0 }).await;
        self.clock.sleep(self.seconds(0, 10)).await;
        self.add_disk(site.machine).await;
    }

    async fn let_a_disk_die(&self) -> Site {
        self.wait_until_healed().await;
        let site = self.any_disk();
        self.pull(&site);
        self.note_fault();
        self.clock.sleep(self.seconds(0, 8)).await;
        site
    }

    /// Carries a disk to a new machine, or to a free bay of a running one. If that empties the old machine, the cluster
    /// has lost a failure domain. The operator then adds a node, but not at once.
    pub(super) async fn move_disk(&self) {
        let site = self.any_disk();
        let others: Vec<usize> = self.machines().into_iter().filter(|other| *other != site.machine).collect();
        let is_new = self.chance(1, 4);
        let target = if is_new { self.cluster.add_machine(0) } else { others[self.index(others.len())] };
        let (from, to) = (self.cluster.machine(site.machine), self.cluster.machine(target));
        log(format!("{site:?} moves to storage node {target}"));
        if from.bays().len() == 1 {
            from.crash().await;
        }
        to.crash().await;
        to.insert(&to.new_directory(), self.pull(&site));
        self.clock.sleep(self.seconds(0, 8)).await;
        self.start_again(target).await;
        if self.retire_if_empty(site.machine).await && !is_new {
            self.clock.sleep(CLAIM_LAG + self.seconds(0, 10)).await;
            self.add_node().await;
        }
    }

    /// Takes a snapshot of a disk. Some writes later, the node starts with the copy.
    pub(super) async fn put_back_old_copy(&self) {
        let site = self.any_disk();
        let machine = self.cluster.machine(site.machine);
        let bay = machine.bays().into_iter().find(|bay| bay.directory == site.directory);
        let copy = bay.expect("the disk is mounted").drive.copy();
        self.clock.sleep(self.seconds(4, 12)).await;
        self.wait_until_healed().await;
        machine.crash().await;
        log(format!("{site:?} goes back in time"));
        self.pull(&site);
        machine.insert(&site.directory, copy);
        self.start_and_wait_until_ready(site.machine).await;
    }

    pub(super) async fn restart_node(&self) {
        let machine = self.any_disk().machine;
        self.cluster.machine(machine).crash().await;
        self.clock.sleep(self.seconds(1, 20)).await;
        self.start_and_wait_until_ready(machine).await;
    }

    async fn start_again(&self, machine: usize) {
        self.cluster.start_storage(machine).await;
        self.note_fault();
        // The node may stop again before the next regular picture. The oracle would then see one long outage.
        self.oracle.look().await;
    }

    async fn start_and_wait_until_ready(&self, machine: usize) {
        self.start_again(machine).await;
        let is_ready = async || self.oracle.is_ready(machine).await.then_some(()).ok_or(machine);
        self.repeat("the readiness of a node", is_ready).await;
    }

    /// Runs `work`. In one of three cases, a storage node loses its power for a while meanwhile.
    pub(super) async fn with_outage(&self, work: impl Future<Output = ()>) {
        let outage = async {
            if self.chance(1, 3) {
                let machine = self.any_disk().machine;
                self.clock.sleep(self.seconds(0, 5)).await;
                self.cluster.machine(machine).crash().await;
                self.clock.sleep(self.seconds(1, 12)).await;
                self.start_again(machine).await;
            }
        };
        futures::future::join(work, outage).await;
    }

    /// Switches a machine without drives off, and removes its node. Returns whether the machine was empty.
    async fn retire_if_empty(&self, machine: usize) -> bool {
        let machine = self.cluster.machine(machine);
        let is_empty = machine.bays().is_empty();
        if is_empty {
            machine.crash().await;
            self.command(RemoveNode { node: machine.node().0, lose: 0 }).await;
        }
        is_empty
    }

    fn pull(&self, site: &Site) -> Drive {
        log(format!("{site:?} is pulled"));
        self.cluster.machine(site.machine).pull(&site.directory)
    }

    pub(super) fn any_disk(&self) -> Site {
        let mut sites = self.sites();
        sites.swap_remove(self.index(sites.len()))
    }

    /// Returns the number of failure domains: nodes, or the disks of the only node.
    fn domains(&self) -> usize {
        match self.machines().len() {
            1 => self.sites().len(),
            nodes => nodes,
        }
    }

    fn machines(&self) -> BTreeSet<usize> {
        self.sites().iter().map(|site| site.machine).collect()
    }

    fn sites(&self) -> Vec<Site> {
        let machines = self.cluster.machines().into_iter().enumerate();
        let site = |machine, bay: Bay| Some(Site { disk: bay.drive.disk?, machine, directory: bay.directory });
        machines
            .flat_map(|(index, machine)| machine.bays().into_iter().filter_map(move |bay| site(index, bay)))
            .collect()
    }
}
