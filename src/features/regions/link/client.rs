//! The [`Link`] of a real cluster: finds another region's address and the secret key of the link, and calls the region
//! over HTTPS.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_metadata::{Doubt, MetadataClient};
use cairn_model::Components;
use cairn_replication::link::{Link, LinkBody, LinkError};
use cairn_replication::regions::{Region, Regions};
use cairn_types::ClusterId;
use parking_lot::Mutex;

use super::peer::{CallingCluster, LinkPeer};
use super::secrets::LinkSecrets;
use crate::limits::REHEARSAL_CHECK_WAIT_MAX;

/// Returns the link for [`cairn_model::Model::new`].
pub fn http_link(components: &Components, regions: Regions) -> Arc<dyn Link> {
    let Components { context, cluster, cluster_key, objects } = components;
    let secrets = LinkSecrets::new(cluster_key, context.entropy.clone());
    Arc::new(HttpLink::new(objects.session().client().clone(), *cluster, regions, secrets))
}

/// Fails in a rehearsal, which neither makes nor answers calls. It has the id and the link keys of the real cluster.
pub(super) async fn refuse_rehearsal(client: &MetadataClient) -> Result<(), LinkError> {
    match client.is_rehearsal(client.context().clock.now() + REHEARSAL_CHECK_WAIT_MAX).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(LinkError::Local(format!("the link is cut: {}", Doubt::Rehearsal))),
        Err(error) => Err(LinkError::Local(format!("cannot read the metadata: {error}"))),
    }
}

struct HttpLink {
    client: MetadataClient,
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
    fn new(client: MetadataClient, cluster: ClusterId, regions: Regions, secrets: LinkSecrets) -> Self {
        Self { client, cluster, regions, secrets, peers: Mutex::default() }
    }

    /// Returns the pool of connections to a region. Starts a new pool if the region's endpoints, CA certificates or key
    /// have changed.
    async fn peer(&self, cluster: ClusterId) -> Result<Arc<LinkPeer>, LinkError> {
        refuse_rehearsal(&self.client).await?;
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
        let peer = LinkPeer::new(self.client.context().clone(), &caller, cluster, &region.contact)
            .map_err(LinkError::Local)?;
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
