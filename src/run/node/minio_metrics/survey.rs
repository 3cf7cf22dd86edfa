//! Collects the figures that concern the whole cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_admin::usage::{ClusterUsage, visit_usage};
use cairn_admin_listener::{ClusterVerdict, Detail, DiskLine, StatusPage, StatusSource};
use cairn_catalog::rows::Quota;
use cairn_metadata::MetadataClient;
use cairn_model::usage::bucket_label;
use cairn_runtime::Instant;
use cairn_types::NodeId;

use crate::minio_pages::is_online;
use crate::status::{ClusterStatus, device_shares};

/// Longest time for the usage of all buckets. By default, Prometheus waits ten seconds for a page.
const USAGE_WAIT_MAX: Duration = Duration::from_secs(8);
/// Most buckets whose usage has samples of its own. They make a page of 5 MB. The totals include all buckets.
const LISTED_BUCKETS_MAX: usize = 10_000;

pub(super) struct Health {
    /// `None` if the metadata does not answer, so that the nodes and disks are unknown.
    pub(super) status: Option<StatusPage>,
    pub(super) takes_writes: bool,
    node: NodeId,
}

impl Health {
    pub(super) async fn survey(source: Arc<ClusterStatus>, node: NodeId) -> Arc<Self> {
        let (status, verdict) = futures::join!(source.status(Detail::Brief), source.verdict(None));
        let status = Some(status).filter(|status| !status.disks.is_empty());
        Arc::new(Self { status, takes_writes: matches!(verdict, ClusterVerdict::Fine), node })
    }

    /// Returns the disks of each node, by its address. The address of this process is `None`.
    pub(super) fn disks_by_server(&self) -> BTreeMap<Option<&str>, Vec<&DiskLine>> {
        let mut servers = BTreeMap::<_, Vec<_>>::new();
        for status in self.status.iter() {
            for disk in &status.disks {
                let other = status.nodes.iter().find(|line| line.node == disk.node && line.node != self.node.0);
                servers.entry(other.map(|line| line.address.as_str())).or_default().push(disk);
            }
        }
        servers
    }
}

/// Adds up a figure of the disks that work. A device with several disks counts once.
pub(super) fn raw_bytes(status: &StatusPage, bytes: fn(&[&DiskLine]) -> u64) -> u64 {
    let online: Vec<&DiskLine> = status.disks.iter().filter(|disk| is_online(disk)).collect();
    device_shares(&status.nodes, &online, bytes).into_iter().sum()
}

pub(super) struct Usage {
    pub(super) counted: Instant,
    pub(super) total: Amounts,
    pub(super) buckets: Vec<(String, Amounts)>,
}

pub(super) struct Amounts {
    pub(super) buckets: u64,
    pub(super) bytes: u64,
    pub(super) objects: u64,
    pub(super) versions: u64,
    pub(super) markers: u64,
    pub(super) quota_bytes: Option<u64>,
}

impl Usage {
    /// Returns `None` if a shard does not answer, because the sums would then be too low.
    pub(super) async fn survey(client: MetadataClient) -> Option<Arc<Self>> {
        let counted = client.context().clock.now();
        let mut buckets = Vec::new();
        let total = visit_usage(&client, counted + USAGE_WAIT_MAX, &mut |row, usage| {
            if buckets.len() < LISTED_BUCKETS_MAX {
                let amounts = Amounts {
                    buckets: 1,
                    bytes: usage.bytes.values().sum(),
                    objects: usage.objects,
                    versions: usage.versions,
                    markers: usage.markers,
                    quota_bytes: Quota::of_bucket(&row.settings).bytes,
                };
                buckets.push((bucket_label(&row.namespace, &row.name), amounts));
            }
        })
        .await;
        let ClusterUsage { buckets: count, objects, versions, markers, bytes, .. } = total.ok()?;
        let total =
            Amounts { buckets: count, bytes: bytes.values().sum(), objects, versions, markers, quota_bytes: None };
        Some(Arc::new(Self { counted, total, buckets }))
    }
}
