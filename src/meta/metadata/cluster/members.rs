//! Adds and removes metadata nodes.

use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::ClusterRow;
use cairn_placement::ShardMap;
use cairn_runtime::{Instant, boxed};
use cairn_types::{ErrorKind, HasKind, NodeId, ShardId};

use crate::client::MetadataClient;
use crate::error::MetadataError;
use crate::limits::{HELLO_TIMEOUT, MEMBERS_CHECK_INTERVAL, RETRY_PAUSE_MAX};
use crate::root::{of_host, set_shard_map};
use crate::service::{JoinClusterCall, NodeStatus, ServiceError};

#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    #[error("metadata node {node} did not join")]
    Join {
        node: NodeId,
        #[source]
        source: ServiceError,
    },
    #[error(
        "only one of the cluster and metadata node {0} is a rehearsal. Start a new node of a rehearsal with \
         --rehearsal, and a new node of a real cluster with an empty directory"
    )]
    Rehearsal(NodeId),
    #[error("there is no cluster yet")]
    NoCluster,
    #[error("shard {} would be left with too few voters: add a node first", shard.0)]
    LastVoters { shard: ShardId },
    /// The wait timed out, but the leader of the root shard continues the removal. Call again to keep waiting.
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
            Self::LastVoters { .. } | Self::Rehearsal(_) => ErrorKind::Conflict,
            Self::Unfinished { .. } => ErrorKind::Busy,
            Self::Map(source) => source.kind(),
        }
    }
}

/// Adds a metadata node to `ShardMap::hosts`, the list of nodes that are allowed to hold members of shards. The leader
/// of the root shard then decides which shards the node gets. `client.directory()` must list the node under the id that
/// the command `RegisterNode` assigned. This call may be repeated.
#[boxed]
pub async fn add_member(client: &MetadataClient, node: NodeId, deadline: Instant) -> Result<(), MemberError> {
    let cluster = cluster_row(client, deadline).await?;
    let failed = |source| MemberError::Join { node, source };
    let service = client.directory().get(node).ok_or(ServiceError::Unreachable).map_err(failed)?;
    if service.status(deadline).await.map_err(failed)?.is_rehearsal != client.is_rehearsal(deadline).await? {
        return Err(MemberError::Rehearsal(node));
    }
    let given_up_below = cluster.restore.map(|restore| restore.node).unwrap_or_default();
    let call = JoinClusterCall { cluster: cluster.cluster, node, given_up_below, ..JoinClusterCall::default() };
    service.join(call, deadline).await.map_err(failed)?;
    change_hosts(client, deadline, |hosts| {
        if !hosts.contains(&node) {
            hosts.push(node);
            hosts.sort_unstable();
        }
    })
    .await
}

/// Takes a node out of every shard, and returns once no shard has a member there. If other nodes are available, the
/// leader of the root shard first creates replacement members on them. This call may be repeated, and the node may be
/// added again later.
#[boxed]
pub async fn remove_member(client: &MetadataClient, node: NodeId, deadline: Instant) -> Result<(), MemberError> {
    remove_member_keeping(client, node, 2, deadline).await
}

/// Like [`remove_member`], but at least `others_min` other working nodes must remain, instead of two. One is always
/// enough beside a learner that has failed, because the shard then loses nothing that it still has.
#[boxed]
pub async fn remove_member_keeping(
    client: &MetadataClient,
    node: NodeId,
    others_min: usize,
    deadline: Instant,
) -> Result<(), MemberError> {
    let map = client.refresh_shard_map(deadline).await?;
    let answers = client.status(client.context().clock.now() + HELLO_TIMEOUT).await;
    let own = answers.iter().find(|(host, _)| *host == node).and_then(|(_, status)| of_host(node, status.clone()));
    let others = answers.into_iter().filter(|(host, _)| *host != node && map.hosts.contains(host));
    let others: Vec<NodeStatus> = others.filter_map(|(host, status)| of_host(host, status)).collect();
    let lacks_voters = |shard: &ShardId| {
        let has_failed = own.as_ref().is_none_or(|own| !own.has_working_member(*shard));
        let needed = if has_failed && is_learner(node, *shard, &others) { 1 } else { others_min };
        others.iter().filter(|other| can_vote(other, *shard)).count() < needed
    };
    if let Some(shard) = shards_of(&map, node).find(lacks_voters) {
        return Err(MemberError::LastVoters { shard });
    }
    change_hosts(client, deadline, |hosts| hosts.retain(|host| *host != node)).await?;
    loop {
        let map = match client.refresh_shard_map(deadline).await {
            // If the leader of the root shard was on the removed node, an election is under way. Use the last known map
            // and keep waiting.
            Err(MetadataError::Unavailable { .. }) => client.shard_map(deadline).await?,
            map => map?,
        };
        let Some(shard) = shards_of(&map, node).next() else { return Ok(()) };
        if client.context().clock.now() + MEMBERS_CHECK_INTERVAL >= deadline {
            return Err(MemberError::Unfinished { node, shard });
        }
        client.context().clock.sleep(RETRY_PAUSE_MAX).await;
    }
}

/// Returns whether one of `others` leads `shard`, and has `node` as a learner.
fn is_learner(node: NodeId, shard: ShardId, others: &[NodeStatus]) -> bool {
    let led = others.iter().flat_map(|other| other.shards.iter().filter(|one| one.leader == Some(other.node)));
    led.filter(|one| one.shard == shard).flat_map(|one| &one.members).any(|one| one.node == node && !one.is_voter)
}

/// Returns whether a node has a working member of `shard`, or could start one.
fn can_vote(host: &NodeStatus, shard: ShardId) -> bool {
    match host.shards.iter().any(|member| member.shard == shard) {
        true => host.has_working_member(shard),
        false => !host.is_full && !host.is_stalled(),
    }
}

/// Returns the shards that have a member on `node`.
pub fn shards_of(map: &ShardMap, node: NodeId) -> impl Iterator<Item = ShardId> {
    let all = std::iter::once(ShardId::ROOT).chain(map.shards.iter().map(|shard| shard.id));
    all.filter(move |shard| map.members(*shard).is_some_and(|members| members.contains(&node)))
}

async fn cluster_row(client: &MetadataClient, deadline: Instant) -> Result<ClusterRow, MemberError> {
    client.cluster_row(deadline).await?.ok_or(MemberError::NoCluster)
}

/// Applies `change` to `ShardMap::hosts` and stores the new map. Tries again if somebody else changed the map
/// meanwhile.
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
