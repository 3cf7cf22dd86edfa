//! The operator's steps with disks and storage nodes.

use std::collections::BTreeSet;

use cairn_admin::disk::{AddDisk, AdmitDisk, DrainDisk, RemoveDisk, ReplaceDisk};
use cairn_admin::node::RemoveNode;
use cairn_admin_listener::AdminOperation;
use cairn_metadata::Health;
use cairn_runtime::sim::log;
use cairn_types::{DiskId, UnixMillis};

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

    /// Runs `disk add`, and then adds the directory to `data`.
    pub(super) async fn add_disk(&self, index: usize) {
        let machine = self.cluster.machine(index);
        self.repeat("the start of a node", async || machine.is_running().then_some(()).ok_or("it is down")).await;
        let directory = machine.new_directory();
        machine.mount(&directory, machine.new_drive());
        let add = AddDisk { node: machine.node().0, directory: directory.clone(), unmounted: false };
        let needs_restart = self.is_restart_advised(&add).await;
        machine.configure(&directory);
        if needs_restart {
            machine.stop().await;
            self.start_again(index).await;
        }
    }

    /// Repeats a command until it succeeds, or advises a restart. A node gives that advice when it has lost all disks
    /// that were in `data` at its start.
    async fn is_restart_advised<O: AdminOperation>(&self, operation: &O) -> bool {
        self.repeat(O::PATH, async || match self.cluster.admin(operation).await {
            Err(refusal) if refusal.contains("add the directory to `data`, and restart the node") => Ok(true),
            answer => answer.map(|_| false),
        })
        .await
    }

    /// Runs a command for a disk whose directory is in `data`. Restarts the node first if the command asks for that.
    pub(super) async fn command_at<O: AdminOperation>(&self, site: &Site, operation: O) {
        if self.is_restart_advised(&operation).await {
            self.cluster.machine(site.machine).stop().await;
            self.start_again(site.machine).await;
            self.command(operation).await;
        }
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
        self.pull_for_good(&site);
        self.retire_if_empty(site.machine).await;
    }

    /// Decides whether to pass `--narrower`. At least three failure domains remain, so blobs keep two spare fragments.
    pub(super) fn wants_narrower(&self) -> bool {
        self.domains() > 3 && self.chance(1, 3)
    }

    /// Drains a disk, and waits for "drained: it can be removed". If too few failure domains would be left, follows the
    /// advice of the refusal.
    pub(super) async fn drain(&self, site: &Site, narrower: bool) {
        self.cluster.machine(site.machine).expect_a_member_to_stop();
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
        let machine = self.cluster.machine(site.machine);
        machine.mount(&site.directory, machine.new_drive());
        let replace = ReplaceDisk { disk: site.disk.0, unmounted: false, lose: 0 };
        self.with_outage(self.command_at(&site, replace)).await;
    }

    /// Removes a dead disk. Adds a disk later, so that the cluster keeps its failure domains.
    pub(super) async fn remove_dead_disk(&self) {
        let site = self.let_a_disk_die().await;
        self.command(RemoveDisk { disk: site.disk.0, lose: 0 }).await;
        self.clock.sleep(self.seconds(0, 10)).await;
        self.add_disk(site.machine).await;
    }

    /// Unmounts a disk, and mounts it again later. The process must leave the bare mount point alone, also at a start.
    pub(super) async fn unmount_disk(&self) {
        self.wait_until_healed().await;
        let site = self.any_disk();
        let (machine, drive) = (self.cluster.machine(site.machine), self.pull(&site));
        self.clock.sleep(self.seconds(0, 8)).await;
        if self.chance(1, 2) {
            machine.crash().await;
            self.start_again(site.machine).await;
        }
        let is_removed = self.chance(1, 3);
        if is_removed {
            self.command(RemoveDisk { disk: site.disk.0, lose: 0 }).await;
        }
        self.clock.sleep(self.seconds(3, 12)).await;
        log(format!("{site:?} is mounted again"));
        machine.mount(&site.directory, drive);
        if is_removed {
            self.command_at(&site, AdmitDisk { disk: site.disk.0 }).await;
        }
        let is_used = async || machine.bays().iter().all(|bay| bay.is_served).then_some(()).ok_or(&site);
        self.repeat("the return of a disk", is_used).await;
        self.note_fault();
        self.oracle.look().await;
    }

    async fn let_a_disk_die(&self) -> Site {
        self.wait_until_healed().await;
        let site = self.any_disk();
        self.pull(&site);
        self.note_fault();
        self.clock.sleep(self.seconds(0, 8)).await;
        site
    }

    /// Carries a disk to a free bay of another node. If that empties the old machine, the cluster has lost a failure
    /// domain. The operator then adds a node, but not at once.
    pub(super) async fn move_disk(&self) {
        let site = self.any_disk();
        if self.chance(1, 4) {
            return self.replace_machine(site.machine).await;
        }
        let target = self.other_machine(site.machine);
        let (from, to) = (self.cluster.machine(site.machine), self.cluster.machine(target));
        log(format!("{site:?} moves to storage node {target}"));
        // Sometimes the old node is switched off for the work, and starts again with the directory still in `data`.
        let restarts = from.bays().len() > 1 && self.chance(1, 2);
        if from.bays().len() == 1 || restarts {
            from.crash().await;
        }
        to.crash().await;
        to.install(self.pull(&site));
        if restarts {
            self.start_again(site.machine).await;
        }
        from.unconfigure(&site.directory);
        self.clock.sleep(self.seconds(0, 8)).await;
        self.start_again(target).await;
        if self.retire_if_empty(site.machine).await {
            self.clock.sleep(CLAIM_LAG + self.seconds(0, 10)).await;
            self.add_node().await;
        }
    }

    /// Carries the disks and the certificate of a failed machine to a new one, which has another address.
    async fn replace_machine(&self, old: usize) {
        self.cluster.machine(old).crash().await;
        let new = self.cluster.add_successor(&self.cluster.machine(old));
        log(format!("storage node {old} moves to machine {new}"));
        for site in self.sites().iter().filter(|site| site.machine == old) {
            self.cluster.machine(new).install(self.pull_for_good(site));
        }
        self.clock.sleep(self.seconds(0, 8)).await;
        self.start_again(new).await;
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
        machine.mount(&site.directory, copy);
        self.start_and_wait_until_ready(site.machine).await;
    }

    pub(super) async fn restart_node(&self) {
        let machine = self.any_disk().machine;
        self.cluster.machine(machine).crash().await;
        self.clock.sleep(self.seconds(1, 20)).await;
        self.start_and_wait_until_ready(machine).await;
    }

    pub(super) async fn restart_in_turn(&self) {
        let first = self.any_disk().machine;
        for machine in [first, self.other_machine(first)] {
            self.repeat("the permission to stop", async || self.oracle.ask_may_stop(machine).await).await;
            self.cluster.machine(machine).stop().await;
            self.clock.sleep(self.seconds(1, 12)).await;
            self.start_again(machine).await;
        }
    }

    /// Starts a node, and returns the time of the oracle's first picture afterwards.
    async fn start_again(&self, machine: usize) -> UnixMillis {
        self.cluster.start_storage(machine).await;
        self.note_fault();
        // The node may stop again before the next regular picture. The oracle would then see one long outage.
        self.oracle.look().await
    }

    async fn start_and_wait_until_ready(&self, machine: usize) {
        let started = self.start_again(machine).await;
        self.repeat("the readiness of a node", async || self.oracle.ask_ready(machine, started).await).await;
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

    /// Pulls a drive, and takes its directory out of `data`.
    fn pull_for_good(&self, site: &Site) -> Drive {
        self.cluster.machine(site.machine).unconfigure(&site.directory);
        self.pull(site)
    }

    fn other_machine(&self, machine: usize) -> usize {
        let others: Vec<usize> = self.machines().into_iter().filter(|other| *other != machine).collect();
        others[self.index(others.len())]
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
