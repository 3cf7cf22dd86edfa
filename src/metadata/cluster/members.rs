//! Adds and removes metadata nodes.

use std::collections::BTreeSet;

use cairn_catalog::query::{Answer, Query};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{ClusterRow, Nothing};
use cairn_placement::ShardMap;
use cairn_runtime::Instant;
use cairn_types::{ErrorKind, HasKind, NodeId, ShardId};

use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::limits::{HELLO_TIMEOUT, MEMBERS_CHECK_INTERVAL, RETRY_PAUSE_MAX};
use crate::root::set_shard_map;
use crate::service::{JoinCall, ServiceError};

#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    #[error("metadata node {node} did not join")]
    Join {
        node: NodeId,
        #[source]
        source: ServiceError,
    },
    #[error("there is no cluster yet")]
    NoCluster,
    #[error("shard {shard} would keep one voter: add a metadata node first")]
    LastVoters { shard: ShardId },
    /// The wait timed out, but the root's leader carries on with the removal. Call again to keep waiting.
    #[error("shard {shard} still has a member on metadata node {node}: its replacement is not up to date yet")]
    Unfinished { node: NodeId, shard: ShardId },
    #[error("the shard map could not be read or changed")]
    Map(#[from] MetadataError),
}

impl HasKind for MemberError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Join { source, .. } => source.kind(),
            Self::NoCluster => ErrorKind::NotFound,
            Self::LastVoters { .. } => ErrorKind::Conflict,
            Self::Unfinished { .. } => ErrorKind::Busy,
            Self::Map(source) => source.kind(),
        }
    }
}

/// Registers a metadata node: from now on it may hold members of shards, and the root's leader decides which. The
/// client's directory must list the node under the id that the root shard gave it (`RegisterNode`). May be repeated.
pub async fn add_member(client: &MetadataClient, node: NodeId, deadline: Instant) -> Result<(), MemberError> {
    let cluster = cluster_row(client, deadline).await?;
    let failed = |source| MemberError::Join { node, source };
    let service = client.directory().get(node).ok_or(ServiceError::Unreachable).map_err(failed)?;
    let call = JoinCall { cluster: cluster.cluster, node, region: cluster.region, ..JoinCall::default() };
    service.join(call, deadline).await.map_err(failed)?;
    change_hosts(client, deadline, |hosts| {
        if !hosts.contains(&node) {
            hosts.push(node);
            hosts.sort_unstable();
        }
    })
    .await
}

/// Takes a node out of every shard, and returns once no shard has a member there. The root's leader first creates
/// replacement members on other nodes, if any are available. May be repeated, and the node may be added again.
pub async fn remove_member(client: &MetadataClient, node: NodeId, deadline: Instant) -> Result<(), MemberError> {
    let map = client.refresh_shard_map(deadline).await?;
    let answers = client.status(client.context().clock.now() + HELLO_TIMEOUT).await;
    let up: Vec<NodeId> = answers.into_iter().filter(|(_, status)| status.is_ok()).map(|(node, _)| node).collect();
    if let Some(shard) = shards_of(&map, node).find(|shard| voters_left(&map, *shard, node, &up) < 2) {
        return Err(MemberError::LastVoters { shard });
    }
    change_hosts(client, deadline, |hosts| hosts.retain(|host| *host != node)).await?;
    loop {
        let map = client.refresh_shard_map(deadline).await?;
        let Some(shard) = shards_of(&map, node).next() else { return Ok(()) };
        if client.context().clock.now() + MEMBERS_CHECK_INTERVAL >= deadline {
            return Err(MemberError::Unfinished { node, shard });
        }
        client.context().clock.sleep(RETRY_PAUSE_MAX).await;
    }
}

/// Returns the shards that have a member on `node`.
fn shards_of(map: &ShardMap, node: NodeId) -> impl Iterator<Item = ShardId> {
    let all = std::iter::once(ShardId::ROOT).chain(map.shards.iter().map(|shard| shard.id));
    all.filter(move |shard| map.members(*shard).is_some_and(|members| members.contains(&node)))
}

/// Returns how many voters a shard can have without `node`: its other members, and the metadata nodes that are up.
fn voters_left(map: &ShardMap, shard: ShardId, node: NodeId, up: &[NodeId]) -> usize {
    let free = map.hosts.iter().filter(|host| up.contains(host));
    let others = map.members(shard).into_iter().flatten().chain(free).filter(|other| **other != node);
    others.collect::<BTreeSet<_>>().len()
}

async fn cluster_row(client: &MetadataClient, deadline: Instant) -> Result<ClusterRow, MemberError> {
    match client.query(Route::ROOT, Query::Cluster(Nothing::default()), deadline).await? {
        Answer::Cluster(state) => state.cluster.ok_or(MemberError::NoCluster),
        _ => Err(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT }.into()),
    }
}

/// Changes the metadata nodes on the shard map; tries again if somebody else changed the map meanwhile.
async fn change_hosts(
    client: &MetadataClient,
    deadline: Instant,
    change: impl Fn(&mut Vec<NodeId>),
) -> Result<(), MemberError> {
    loop {
        let before = client.refresh_shard_map(deadline).await?;
        let mut map = ShardMap::clone(&before);
        change(&mut map.hosts);
        if map == *before {
            return Ok(());
        }
        map.epoch = before.epoch.next();
        match set_shard_map(client, &before, &map, deadline).await {
            Err(MetadataError::Refused(Refusal::EpochChanged(_))) => {
                client.context().clock.sleep(RETRY_PAUSE_MAX).await;
            }
            result => return Ok(result?),
        }
    }
}
