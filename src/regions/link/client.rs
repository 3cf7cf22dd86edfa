//! The [`Link`] of a real cluster: finds another region's address and the secret key of the link, and calls the region
//! over HTTPS.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_model::Components;
use cairn_replication::link::{Link, LinkBody, LinkError};
use cairn_replication::regions::{Region, Regions};
use cairn_runtime::Context;
use cairn_types::ClusterId;
use parking_lot::Mutex;

use super::peer::{CallingCluster, LinkPeer};
use super::secrets::LinkSecrets;

/// Returns the link for [`cairn_model::Model::new`].
pub fn http_link(components: &Components, regions: Regions) -> Arc<dyn Link> {
    let Components { context, cluster, cluster_key, .. } = components;
    let secrets = LinkSecrets::new(cluster_key, context.entropy.clone());
    Arc::new(HttpLink::new(context.clone(), *cluster, regions, secrets))
}

struct HttpLink {
    context: Context,
    cluster: ClusterId,
    regions: Regions,
    secrets: LinkSecrets,
    peers: Mutex<BTreeMap<ClusterId, KnownPeer>>,
}

struct KnownPeer {
    /// The region's settings at the time when `peer` was made. They are compared with the current ones to notice
    /// changes.
    region: Arc<Region>,
    peer: Arc<LinkPeer>,
}

impl HttpLink {
    fn new(context: Context, cluster: ClusterId, regions: Regions, secrets: LinkSecrets) -> Self {
        Self { context, cluster, regions, secrets, peers: Mutex::default() }
    }

    /// Returns the pool of connections to a region. Starts a new pool if the region's endpoints, CA certificates or key
    /// have changed.
    async fn peer(&self, cluster: ClusterId) -> Result<Arc<LinkPeer>, LinkError> {
        let found = self.regions.find(cluster).await;
        let found = found.map_err(|error| LinkError::Local(format!("cannot read the linked regions: {error}")))?;
        let mut peers = self.peers.lock();
        let Some(region) = found else {
            peers.remove(&cluster);
            return Err(LinkError::NotLinked);
        };
        if let Some(known) = peers.get(&cluster)
            && known.region.contact == region.contact
            && known.region.key_digest == region.key_digest
        {
            return Ok(Arc::clone(&known.peer));
        }
        let key = self.secrets.key_of(&region).map_err(|error| LinkError::Local(error.to_string()))?;
        let caller = CallingCluster { cluster: self.cluster, key: &key, invitation: None };
        let peer = LinkPeer::new(self.context.clone(), &caller, cluster, &region.contact).map_err(LinkError::Local)?;
        peers.insert(cluster, KnownPeer { region, peer: Arc::clone(&peer) });
        Ok(peer)
    }
}

#[async_trait]
impl Link for HttpLink {
    async fn call(
        &self,
        region: ClusterId,
        service: &'static str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<(Bytes, LinkBody), LinkError> {
        self.peer(region).await?.call(service, head, body).await
    }
}
