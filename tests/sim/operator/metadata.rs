//! The operator's steps with metadata nodes. Each step begins and ends with three nodes.

use std::ops::Range;
use std::time::Duration;

use cairn_admin::{AdmitDisk, RemoveNode};
use cairn_metadata::{add_member, remove_member};
use cairn_runtime::sim::log;

use super::Operator;
use crate::checks::assert_kept;
use crate::cluster::{Shape, deadline, metadata_id};

/// A member that runs has each acknowledged command within this time.
const REPLICATION_TIME: Duration = Duration::from_secs(1);

/// The indexes of the metadata nodes.
pub(super) struct MetadataNodes {
    members: Vec<usize>,
    spares: Range<usize>,
}

impl MetadataNodes {
    pub(super) fn of(shape: Shape) -> Self {
        Self { members: (0..shape.metadata).collect(), spares: shape.metadata..shape.metadata + shape.spare_metadata }
    }
}

impl Operator<'_> {
    /// Replaces a metadata node. The new node is added before or after the removal.
    pub(super) async fn remove_metadata_node(&self) {
        let (leaving, adds_first) = (self.take_member(), self.chance(1, 3));
        if adds_first {
            self.add_metadata_node().await;
        }
        let kill = async {
            if self.chance(2, 3) {
                let members = self.metadata.borrow().members.clone();
                let victim = members[self.index(members.len())];
                self.clock.sleep(self.seconds(0, 2)).await;
                self.cluster.kill_metadata(victim).await;
                self.clock.sleep(self.seconds(10, 15)).await;
                self.cluster.start_metadata(victim).await;
            }
        };
        futures::future::join(self.remove_for_good(leaving), kill).await;
        if !adds_first {
            self.add_metadata_node().await;
        }
        self.wait_for_three_voters().await;
    }

    /// Loses two metadata nodes, and recovers from the third. That node may have missed some writes, or a whole drain.
    pub(super) async fn recover_metadata(&self) {
        self.wait_until_healed().await;
        let lost = [self.take_member(), self.take_member()];
        let survivor = self.metadata.borrow().members[0];
        let last_known = self.clock.now() - REPLICATION_TIME;
        self.cluster.crash_metadata(survivor).await;
        let drained = self.chance(1, 2).then(|| self.any_disk());
        match &drained {
            Some(site) => self.drain(site, self.wants_narrower()).await,
            None => self.clock.sleep(self.seconds(0, 10)).await,
        }
        let recovery = async {
            for node in lost {
                self.cluster.crash_metadata(node).await;
            }
            self.clock.sleep(self.seconds(1, 5)).await;
            self.writers.ledger().forget_after(last_known);
            self.cluster.recover_metadata(survivor).await;
            self.cluster.start_metadata(survivor).await;
            self.restart_forgotten_nodes().await;
            self.check_and_finish_restore().await;
        };
        self.oracle.pause_during(recovery).await;
        self.note_fault();
        if let Some(site) = drained {
            self.command(AdmitDisk { disk: site.disk.0 }).await;
        }
        for _ in lost {
            self.add_metadata_node().await;
        }
        for node in lost {
            self.remove_for_good(node).await;
        }
        self.wait_for_three_voters().await;
    }

    /// Restarts the storage nodes with a disk that the recovered metadata does not know. A real process exits in this
    /// case, and its supervisor starts it again.
    async fn restart_forgotten_nodes(&self) {
        let known = self.repeat("disk list", async || self.cluster.registered_disks().await).await;
        for (index, machine) in self.cluster.machines().iter().enumerate() {
            if machine.bays().iter().filter_map(|bay| bay.drive.disk).any(|disk| !known.contains(&disk)) {
                machine.crash().await;
                self.cluster.start_storage(index).await;
            }
        }
    }

    /// Runs `check-restore`, deletes the objects that it calls lost, and runs `finish-restore`.
    async fn check_and_finish_restore(&self) {
        let complete = async || {
            let check = self.cluster.check_restore().await?;
            let is_complete = check.not_stored.is_empty() && check.disks_down.is_empty();
            if is_complete { Ok(check) } else { Err(format!("{check:?}")) }
        };
        for lost in self.repeat("check-restore", complete).await.lost {
            let key = lost.key.as_str();
            let is_kept = self.writers.ledger().lengths().contains_key(key);
            assert_kept("D1", if is_kept { Err(format!("check-restore calls {key:?} lost")) } else { Ok(()) });
            self.repeat("a delete", async || self.writers.delete(key).await.then_some(()).ok_or(key)).await;
        }
        self.cluster.finish_restore().await;
    }

    /// Runs `metadata remove`, stops the node when that command says so, and runs `node remove`.
    async fn remove_for_good(&self, node: usize) {
        log(format!("metadata remove {}", metadata_id(node)));
        let remove = async || remove_member(&self.cluster.catalog, metadata_id(node), deadline()).await;
        self.repeat("metadata remove", remove).await;
        self.cluster.crash_metadata(node).await;
        self.command(RemoveNode { node: metadata_id(node).0, lose: 0 }).await;
    }

    async fn add_metadata_node(&self) {
        let spare = self.metadata.borrow_mut().spares.next().expect("the script has counted the spare nodes");
        log(format!("metadata add {}", metadata_id(spare)));
        let add = async || add_member(&self.cluster.catalog, metadata_id(spare), deadline()).await;
        self.repeat("metadata add", add).await;
        self.metadata.borrow_mut().members.push(spare);
    }

    async fn wait_for_three_voters(&self) {
        self.note_fault();
        self.wait_for("says \"3 voters each\"", |health| health.fewest_voters == Some(3)).await;
    }

    /// Chooses a member, and takes it off the operator's list.
    fn take_member(&self) -> usize {
        let members = &mut self.metadata.borrow_mut().members;
        members.swap_remove(self.index(members.len()))
    }
}
