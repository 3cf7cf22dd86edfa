//! Lets tests destroy and remove the disks of a simulated cluster, and list their fragments.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::SetDiskState;
use cairn_catalog::query::GetMembers;
use cairn_catalog::rows::DiskState;
use cairn_metadata::{Health, MetadataError, Route};
use cairn_placement::ClusterMap;
use cairn_repair::VerifiedRedundancy;
use cairn_rpc::{HttpTransport, Security, Transport};
use cairn_runtime::Context;
use cairn_storage::limits::LIST_FRAGMENTS_MAX;
use cairn_storage::{FragmentService, ListRange, ListedFragment, RemoteStorage};
use cairn_types::DiskId;

use super::installation::node_address;
use super::{SimCluster, deadline};

/// Interval at which the healer's summary is polled.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// A fragment that a storage node has.
pub(crate) struct StoredFragment {
    pub(crate) fragment: ListedFragment,
    /// Whether the cluster map assigns the fragment to this disk. If not, this is an old copy left behind by a move.
    pub(crate) is_in_place: bool,
}

impl SimCluster {
    /// Cuts the power of a storage node and destroys its disk. The next start of the node finds a bare mount point,
    /// and an empty drive in another directory.
    pub(crate) async fn destroy_disk(&self, index: usize) {
        let machine = self.machine(index);
        machine.crash().await;
        for bay in machine.bays() {
            machine.pull(&bay.directory);
            machine.install(machine.new_drive());
        }
    }

    /// Removes a disk from the cluster, as an operator would after discarding it.
    pub(crate) async fn remove_disk(&self, disk: DiskId) {
        let remove = SetDiskState { disk, state: DiskState::Removed, ..SetDiskState::default() };
        let removed = self.catalog.submit(Route::ROOT, remove, deadline()).await;
        removed.expect("the root shard removes a disk");
    }

    /// Returns the disk that a storage node registered last.
    pub(crate) async fn disk_of(&self, index: usize) -> DiskId {
        let members = self.catalog.query(Route::ROOT, GetMembers, deadline()).await.expect("the root shard answers");
        let name = self.storage[index].name();
        let node = members.nodes.iter().find(|node| node.row.profile.name == name).expect("the node is registered");
        let disks = members.disks.iter().filter(|disk| disk.row.node == node.node);
        disks.map(|disk| disk.disk).max().expect("the node has a disk")
    }

    /// Returns all disks that the root shard knows.
    pub(crate) async fn registered_disks(&self) -> Result<Vec<DiskId>, MetadataError> {
        let members = self.catalog.query(Route::ROOT, GetMembers, deadline()).await?;
        Ok(members.disks.iter().map(|disk| disk.disk).collect())
    }

    /// Waits for a fresh health summary: the healer must have begun to compute it after this call.
    pub(crate) async fn health(&self) -> Health {
        let clock = Context::current().clock;
        let called = clock.wall();
        loop {
            let health = self.catalog.health(deadline()).await.expect("the healer makes summaries");
            if health.made > called {
                return health;
            }
            clock.sleep(LOOK_INTERVAL).await;
        }
    }

    /// Checks which fragments of each blob are really on the disks.
    pub(crate) async fn verify_redundancy(&self) -> VerifiedRedundancy {
        self.collector.verify_redundancy(deadline()).await.expect("redundancy can be verified")
    }

    /// Returns a client of a storage node. The client runs on the same simulated node as the test.
    pub(crate) fn storage_service(&self, index: usize) -> RemoteStorage {
        let context = Context::current();
        let transport: Arc<dyn Transport> = Arc::new(HttpTransport::new(context.clone(), Security::NONE));
        RemoteStorage::new(context, transport, node_address(&self.storage[index]).into())
    }

    /// Returns the fragments of a storage node.
    pub(crate) async fn fragments_of(&self, index: usize) -> Vec<StoredFragment> {
        let (_, map) = self.catalog.cluster_map(deadline()).await.expect("the root answers").expect("there is a map");
        let (service, disk) = (self.storage_service(index), self.disk_of(index).await);
        let listed = service.list(disk, ListRange::default(), LIST_FRAGMENTS_MAX, deadline()).await;
        let listed = listed.expect("every storage node runs");
        assert!(listed.len() < LIST_FRAGMENTS_MAX, "a run has so few fragments that one page lists them");
        let stored = |fragment| StoredFragment { is_in_place: is_in_place(&map, disk, &fragment), fragment };
        listed.into_iter().map(stored).collect()
    }
}

/// Returns whether the cluster map assigns the fragment to `disk`.
fn is_in_place(map: &ClusterMap, disk: DiskId, fragment: &ListedFragment) -> bool {
    let place = usize::from(fragment.id.index.get());
    map.group(fragment.group).is_some_and(|group| group.disks.get(place) == Some(&disk))
}
