//! One region: a `cairn server`, or a cluster with one process of each kind. Regions call each other over TLS, as real
//! ones do.

use std::net::IpAddr;

use cairn_admin_listener::AdminOperation;
use cairn_model::admin::AccountReference;
use cairn_regions::admin::region::{Endpoints, InviteRegion, JoinRegion};
use cairn_runtime::sim::{SimNode, SimWorld};
use cairn_types::MIB;

use crate::client::S3Client;
use crate::cluster::{Shape, SimCluster};

const SERVER: Shape = Shape { data_shards: 2, upload_bytes: 64 * MIB, ..Shape::SERVER };
pub(super) const PROCESSES: Shape = Shape { metadata: 1, gateways: 1, replicators: 1, ..SERVER };

pub(crate) struct Region {
    pub(crate) s3: S3Client,
    name: String,
    pub(crate) cluster: SimCluster,
}

impl Region {
    pub(crate) async fn start(world: &SimWorld, name: &str) -> Self {
        // Servers are cheaper to simulate, so only every fourth seed has clusters.
        let shape = if world.seed() % 4 == 1 { PROCESSES } else { SERVER };
        Self::start_as(world, name, shape).await
    }

    pub(crate) async fn start_as(world: &SimWorld, name: &str, shape: Shape) -> Self {
        Self::of(name, SimCluster::start_with_prefix(world, &format!("{name}-"), shape).await)
    }

    pub(crate) fn of(name: &str, cluster: SimCluster) -> Self {
        Self { s3: S3Client::new(cluster.endpoints()).with_clock(cluster.clock()), name: name.to_owned(), cluster }
    }

    /// Links `other` to this region, and carries these accounts there.
    pub(crate) async fn link(&self, other: &Self, accounts: Vec<AccountReference>) {
        let invite = InviteRegion { name: Some(self.name()), endpoints: other.endpoints(), valid_for_seconds: 600 };
        let token = other.administer(invite).await.unwrap().token;
        self.administer(JoinRegion { token, name: other.name(), endpoints: self.endpoints(), accounts }).await.unwrap();
    }

    /// Returns the name under which the other regions know this one.
    pub(crate) fn name(&self) -> String {
        self.name.clone()
    }

    pub(crate) fn endpoints(&self) -> Endpoints {
        Endpoints { urls: vec![format!("https://{}", self.cluster.endpoints()[0])], ca: None }
    }

    pub(crate) fn addresses(&self) -> Vec<IpAddr> {
        self.cluster.hosts().map(SimNode::address).collect()
    }

    /// Cuts the power of all machines.
    pub(crate) async fn crash(&self) {
        futures::future::join_all(self.cluster.hosts().map(SimNode::crash)).await;
    }

    /// Sends a request to the admin API, as `cairn admin` does. An error is the text of the refusal.
    pub(crate) async fn administer<O: AdminOperation>(&self, operation: O) -> Result<O::Answer, String> {
        self.cluster.admin(&operation).await
    }
}
