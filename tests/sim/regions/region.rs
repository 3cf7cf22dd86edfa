//! One region: a `cairn server`, or a cluster with one process of each kind. Regions call each other over TLS, as real
//! ones do.

use std::net::IpAddr;

use cairn_admin_listener::AdminOperation;
use cairn_regions::admin::region::Endpoints;
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_types::MIB;

use crate::client::S3Client;
use crate::cluster::{Shape, SimCluster};

const SERVER: Shape = Shape { data_shards: 2, upload_bytes: 64 * MIB, ..Shape::SERVER };
const PROCESSES: Shape = Shape { metadata: 1, gateways: 1, replicators: 1, ..SERVER };

pub(super) struct Region {
    pub(super) s3: S3Client,
    name: String,
    cluster: SimCluster,
}

impl Region {
    pub(super) async fn start(world: &SimWorld, name: &str) -> Self {
        // Servers are cheaper to simulate, so only every fourth seed has clusters.
        let shape = if world.seed() % 4 == 1 { PROCESSES } else { SERVER };
        let cluster = SimCluster::start_with_prefix(world, &format!("{name}-"), shape).await;
        Self { s3: S3Client::new(cluster.endpoints()), name: name.to_owned(), cluster }
    }

    /// Returns the name under which the other regions know this one.
    pub(super) fn name(&self) -> String {
        self.name.clone()
    }

    pub(super) fn endpoints(&self) -> Endpoints {
        Endpoints { urls: vec![format!("https://{}", self.cluster.endpoints()[0])], ca: None }
    }

    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.cluster.hosts().map(SimNode::address).collect()
    }

    /// Cuts the power of all machines.
    pub(super) async fn crash(&self) {
        futures::future::join_all(self.cluster.hosts().map(SimNode::crash)).await;
    }

    /// Sends a request to the admin API, as `cairn admin` does. An error is the text of the refusal.
    pub(super) async fn administer<O: AdminOperation>(&self, operation: O) -> Result<O::Answer, String> {
        self.cluster.admin(&operation).await
    }
}
