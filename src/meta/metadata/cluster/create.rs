//! Creates a cluster. This happens only on request, never automatically.
//!
//! # Crash
//! After a crash, call again with the same [`NewCluster`] to complete the work. A node that already belongs to another
//! cluster refuses to join.

use std::collections::BTreeSet;

use bytes::Bytes;
use cairn_catalog::command::{InitCluster, RegisterNode, SetRange, SetRegionNumber};
use cairn_catalog::format::FIRST_FORMAT;
use cairn_catalog::query::GetCluster;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{NodeProfile, RangeRow};
use cairn_placement::ShardMap;
use cairn_runtime::{Instant, boxed};
use cairn_types::{ErrorKind, HasKind, NodeId, ShardId};

use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::limits::VOTERS_DEFAULT;
use crate::root::set_shard_map;
use crate::service::{JoinClusterCall, ServiceError};

/// One of the first metadata nodes of a cluster.
#[derive(Clone, Debug)]
pub struct Founder {
    pub node: NodeId,
    pub profile: NodeProfile,
    /// Random bytes from the identity file of the node's process. The root shard uses them to recognise the node.
    pub claim: Bytes,
}

#[derive(Clone, Debug)]
pub struct NewCluster {
    /// The cluster id, the region, and the first account with its access key.
    pub init: InitCluster,
    /// The first metadata nodes. The three with the lowest ids become the first voting members of all shards. The
    /// leader of the root shard later gives the shards their shape, and spreads them over the nodes.
    pub founders: Vec<Founder>,
    /// Number of shards besides the root shard; see [`crate::limits::DATA_SHARDS`].
    pub data_shards: u32,
}

#[derive(Debug, thiserror::Error)]
pub enum CreateClusterError {
    /// There is no founder, or a founder appears twice.
    #[error("a new cluster needs at least one metadata node, and no node may be listed twice")]
    Founders,
    #[error("metadata node {node} did not join")]
    Join {
        node: NodeId,
        #[source]
        source: ServiceError,
    },
    /// The nodes joined, but the shards do not answer.
    #[error("cannot write the initial metadata of the new cluster")]
    Commands(#[from] MetadataError),
}

impl HasKind for CreateClusterError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Founders => ErrorKind::Invalid,
            Self::Join { source, .. } => source.kind(),
            Self::Commands(source) => source.kind(),
        }
    }
}

/// Creates a cluster: asks the founders to join, writes the first rows and sets the shard map. `client.directory()`
/// must list every founder under the id in `Founder::node`.
#[boxed]
pub async fn create_cluster(
    client: &MetadataClient,
    new: NewCluster,
    deadline: Instant,
) -> Result<(), CreateClusterError> {
    let nodes: BTreeSet<NodeId> = new.founders.iter().map(|founder| founder.node).collect();
    if nodes.is_empty() || nodes.len() != new.founders.len() {
        return Err(CreateClusterError::Founders);
    }
    let voters: Vec<NodeId> = nodes.iter().copied().take(VOTERS_DEFAULT).collect();
    let mut map = ShardMap::initial(new.data_shards.max(1), &voters);
    map.hosts = nodes.iter().copied().collect();
    for node in nodes {
        join(client, &new, &map, node, deadline).await?;
    }
    // A new cluster begins with the newest format that all founders know. An existing cluster keeps its format.
    let oldest = new.founders.iter().map(|founder| &founder.profile.release).min_by_key(|release| release.format);
    if let Some(release) = oldest.filter(|release| release.format > FIRST_FORMAT)
        && !cluster_exists(client, deadline).await?
    {
        client.require_release(release.clone(), deadline).await?;
        client.raise_format(&map, release.format, deadline).await?;
    }
    client.submit(Route::ROOT, new.init.clone(), deadline).await?;
    for founder in &new.founders {
        register(client, &new, founder, deadline).await?;
    }
    // Every shard needs the region number, which is part of each version id. Use the number that the root shard has
    // stored. An earlier attempt may have stored one that differs from the number in `new`.
    let region = client.cluster_row(deadline).await?.map_or(new.init.region, |cluster| cluster.region);
    for shard in &map.shards {
        client.submit(Route::Shard(shard.id), SetRegionNumber(region), deadline).await?;
        let range = RangeRow { start: shard.range.start.clone(), end: shard.range.end.clone() };
        client.submit(Route::Shard(shard.id), SetRange(range), deadline).await?;
    }
    set_map(client, &map, deadline).await
}

async fn cluster_exists(client: &MetadataClient, deadline: Instant) -> Result<bool, MetadataError> {
    let state = client.query(Route::ROOT, GetCluster, deadline).await?;
    Ok(state.cluster.is_some())
}

async fn join(
    client: &MetadataClient,
    new: &NewCluster,
    map: &ShardMap,
    node: NodeId,
    deadline: Instant,
) -> Result<(), CreateClusterError> {
    let failed = |source| CreateClusterError::Join { node, source };
    let service = client.directory().get(node).ok_or(ServiceError::Unreachable).map_err(failed)?;
    let mut call = JoinClusterCall { cluster: new.init.cluster, node, ..JoinClusterCall::default() };
    if map.root_members.contains(&node) {
        call.shards = std::iter::once(ShardId::ROOT).chain(map.shards.iter().map(|shard| shard.id)).collect();
        call.founders = map.root_members.clone();
    }
    service.join(call, deadline).await.map_err(failed)?;
    Ok(())
}

async fn register(
    client: &MetadataClient,
    new: &NewCluster,
    founder: &Founder,
    deadline: Instant,
) -> Result<(), CreateClusterError> {
    let command = RegisterNode {
        cluster: new.init.cluster,
        claim: founder.claim.clone(),
        node: founder.node,
        profile: founder.profile.clone(),
        ..RegisterNode::default()
    };
    client.submit(Route::ROOT, command, deadline).await?;
    Ok(())
}

async fn set_map(client: &MetadataClient, map: &ShardMap, deadline: Instant) -> Result<(), CreateClusterError> {
    match set_shard_map(client, &ShardMap::default(), map, deadline).await {
        // An earlier attempt has set the map.
        Err(MetadataError::Refused(Refusal::EpochChanged(_))) => Ok(()),
        result => Ok(result?),
    }
}
