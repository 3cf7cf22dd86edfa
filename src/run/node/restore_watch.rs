//! Notices when the cluster has forgotten this process or one of its disks. That happens if the metadata is restored
//! from a backup, or recovered from a member, that is older than the registration of the process or the disk.
//!
//! A process keeps its node id for as long as it runs, and registers its disks only when it opens them. So a process
//! that the cluster has forgotten exits, and registers again at its next start. All other processes keep running.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use cairn_catalog::rows::{ClusterRestore, ClusterRow, NodeProfile};
use cairn_metadata::MetadataClient;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_storage::StorageNode;
use cairn_types::NodeId;

use super::platform::Platform;
use crate::register;

/// Pause between two checks, and the longest wait for one.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// The information that a gateway or a storage node has registered with the cluster.
pub(super) struct Registration {
    pub(super) node: NodeId,
    pub(super) profile: NodeProfile,
    pub(super) storage: Option<Arc<StorageNode>>,
    /// The result of [`last_restore`] when this process last looked.
    pub(super) restore: Option<ClusterRestore>,
}

/// Returns a value that changes with each restore or recovery, but not when one is finished.
pub(super) fn last_restore(cluster: &ClusterRow) -> Option<ClusterRestore> {
    cluster.restore.clone().map(|restore| ClusterRestore { is_finished: false, ..restore })
}

impl Registration {
    pub(super) fn watch(mut self, context: &Context, platform: Arc<dyn Platform>, client: MetadataClient) {
        let Context { clock, tasks, .. } = context.clone();
        let watch = async move {
            // Ignore errors: other tasks already log that the root shard does not answer.
            while !self.is_forgotten(&client, clock.now() + CHECK_INTERVAL).await.unwrap_or(false) {
                clock.sleep_about(CHECK_INTERVAL).await;
            }
            tracing::error!("this process stops because the restored metadata does not know it: start it again");
            // Exiting without an orderly stop is safe, because it has the same effect as a crash.
            platform.exit().await
        };
        context.tasks.spawn("watch for a restore", OnExit::Report, async move {
            select(tasks.shutdown_requested(), watch).await;
        });
    }

    /// Returns whether a new restore has happened, and the restored metadata lacks this node or one of its disks. A
    /// node whose row has an outdated profile, such as an old address, counts as forgotten too.
    async fn is_forgotten(&mut self, client: &MetadataClient, deadline: Instant) -> Result<bool> {
        let restore = client.cluster_row(deadline).await?.as_ref().and_then(last_restore);
        if restore == self.restore {
            return Ok(false);
        }
        let stores: Vec<_> = self.storage.iter().flat_map(|storage| storage.stores()).map(|(disk, _)| disk).collect();
        let members = register::members(client, deadline).await?;
        self.restore = restore;
        let has_node = members.nodes.iter().any(|known| known.node == self.node && known.row.profile == self.profile);
        let has_disk = |disk| members.disks.iter().any(|known| known.disk == disk && known.row.node == self.node);
        Ok(!(has_node && stores.into_iter().all(has_disk)))
    }
}
