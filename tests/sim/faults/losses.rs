//! Destroys disks and metadata nodes while clients work, and waits until the cluster has healed itself.
//!
//! Only one disk is destroyed at a time. A second storage node may be down for a while: 4+2 survives the loss of two
//! disks.

use std::collections::BTreeSet;
use std::time::Duration;

use cairn_metadata::Health;
use cairn_runtime::Context;
use cairn_runtime::sim::{Random, log};
use cairn_types::{BlobId, BucketId, DiskId, ShardId};

use crate::checks::{
    assert_kept, blobs_of_missing_disks_count, is_healed, is_missing, nothing_is_lacking, only_commands_remove_disks,
};
use crate::cluster::{Link, Shape, SimCluster};

/// Time limit for healing. Most of this time is spent waiting for nodes that are down.
const HEALED_WITHIN: Duration = Duration::from_secs(200);

/// `Losses::destroy` can also stop a second storage node and disconnect a gateway. After the healer has noticed the
/// lost disk, these two faults go on for a random time in this range. That is long enough for the healer to assign the
/// disk's data to other disks, but too short for the gateway's session to expire.
const AWAY_MIN_MS: u64 = 5_000;
const AWAY_MAX_MS: u64 = 12_000;

/// Injects disk losses into a run.
pub(crate) struct Losses<'a> {
    cluster: &'a SimCluster,
    random: Random,
    /// A bucket whose objects never change. When a disk is lost, at least this bucket's blobs on that disk must be
    /// counted as in danger.
    kept: BucketId,
    removed: BTreeSet<DiskId>,
}

impl<'a> Losses<'a> {
    pub(crate) fn new(cluster: &'a SimCluster, random: Random, kept: BucketId) -> Self {
        Self { cluster, random, kept, removed: BTreeSet::new() }
    }

    /// Destroys the disk of a storage node, and returns when the cluster has healed. The node comes back with an empty
    /// disk, either at once or only after the cluster has healed without it. Two more faults can happen, each by
    /// chance: a second storage node is down for a while, and a gateway is cut off from the metadata nodes.
    pub(crate) async fn destroy(&mut self, index: usize) {
        let (cluster, nodes) = (self.cluster, self.cluster.storage.len());
        let (disk, lost) = (cluster.disk_of(index).await, self.kept_blobs_of(index).await);
        let returns_at_once = self.random.chance(1, 2);
        let away = self.random.chance(1, 3).then(|| (index + 1 + self.random.index(nodes - 1)) % nodes);
        let cut = self.random.chance(1, 2).then(|| self.random.index(cluster.gateways.len()));
        log(format!(
            "loss of {disk}: node {index}, at once back: {returns_at_once}, also away: {away:?}, cut: {cut:?}"
        ));
        cluster.destroy_disk(index).await;
        if let Some(gateway) = cut {
            cluster.set_gateway_link(gateway, Link::Cut);
        }
        if let Some(node) = away {
            cluster.storage[node].crash().await;
        }
        if returns_at_once {
            cluster.start_storage(index).await;
        }
        let noticed = self.wait_until("notices the loss", |health| is_missing(health, disk)).await;
        assert_kept("E8", blobs_of_missing_disks_count(&noticed, lost));
        self.sleep_while_places_move().await;
        if let Some(gateway) = cut {
            cluster.set_gateway_link(gateway, Link::Whole);
        }
        if let Some(node) = away {
            cluster.start_storage(node).await;
        }
        self.wait_until("heals", is_healed).await;
        if !returns_at_once {
            cluster.start_storage(index).await;
        }
        self.removed.insert(disk);
        cluster.remove_disk(disk).await;
    }

    /// Destroys one of the metadata nodes that the cluster began with, and replaces it with a spare node. Returns when
    /// every shard has three voting members.
    pub(crate) async fn destroy_metadata(&self, index: usize) {
        log(format!("loss of metadata node {index}"));
        self.cluster.destroy_metadata(index).await;
        self.cluster.start_metadata(index).await;
        self.cluster.leader(ShardId::ROOT).await;
        self.cluster.add_metadata(Shape::HEALING.metadata + index).await.expect("a spare node joins");
        self.cluster.remove_metadata(index).await.expect("other nodes take over");
        self.wait_until("has three voters in every shard", |health| health.fewest_voters == Some(3)).await;
    }

    /// Keeps a storage node powered off until its data is rebuilt elsewhere. Then starts the node with its old disk.
    pub(crate) async fn return_late(&mut self, index: usize) {
        let disk = self.cluster.disk_of(index).await;
        log(format!("{disk} returns after its data has moved"));
        self.cluster.storage[index].crash().await;
        self.wait_until("notices the loss", |health| is_missing(health, disk)).await;
        self.wait_until("heals", is_healed).await;
        self.cluster.start_storage(index).await;
        self.wait_until("uses the disk again", |health| !is_missing(health, disk)).await;
    }

    /// Waits until the healer reports full redundancy, then verifies that the disks really hold every fragment. Clients
    /// must not write in the meantime.
    pub(crate) async fn nothing_is_lacking(&self) {
        self.wait_until("heals", is_healed).await;
        assert_kept("D7", nothing_is_lacking(&self.cluster.verify_redundancy().await));
    }

    /// Counts the blobs of the `kept` bucket that have a fragment on the given storage node.
    async fn kept_blobs_of(&self, index: usize) -> u64 {
        let stored = self.cluster.fragments_of(index).await;
        let kept = stored.iter().filter(|stored| stored.is_in_place && stored.fragment.label.bucket == self.kept);
        kept.map(|stored| stored.fragment.id.blob).collect::<BTreeSet<BlobId>>().len() as u64
    }

    async fn sleep_while_places_move(&mut self) {
        let pause = Duration::from_millis(AWAY_MIN_MS + self.random.below(AWAY_MAX_MS - AWAY_MIN_MS));
        Context::current().clock.sleep(pause).await;
        self.wait_until("answers", |_| true).await;
    }

    /// Polls the healer's summary until `is_so` returns true, and returns that summary. `what` describes the awaited
    /// event for the timeout message, for example "heals".
    async fn wait_until(&self, what: &str, is_so: impl Fn(&Health) -> bool) -> Health {
        let clock = Context::current().clock;
        let end = clock.now() + HEALED_WITHIN;
        loop {
            let health = self.cluster.health().await;
            assert_kept("removal", only_commands_remove_disks(&health, &self.removed));
            if is_so(&health) {
                return health;
            }
            assert!(clock.now() < end, "healing is broken: it takes too long until the cluster {what}: {health:?}");
        }
    }
}
