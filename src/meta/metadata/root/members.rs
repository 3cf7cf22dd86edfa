//! Keeps the members of the [wanted shape](super::shape) in every shard. Asks all metadata nodes which shards they
//! host, and lets [`plan`](super::plan) choose the next steps. Then tells the leaders of the shards to carry out these
//! steps. Active only on the leader of the root shard.
//!
//! # Crash
//! The next leader sees the same members and continues the work. It does not know how long a voter was silent before
//! the election, so it waits the full [`REPLACE_AFTER`](crate::limits::REPLACE_AFTER) again before it replaces a silent
//! voter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::command::{MapChange, SetMaps};
use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_catalog::query::{GetMembers, Members};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::MapKind;
use cairn_placement::ShardMap;
use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};
use cairn_types::record::Record;
use cairn_types::{NodeId, NodeState, ShardId, UnixMillis};

use super::plan::{Host, Member, ShardView, Step, Survey, VoterCount, lacking_voters, next_steps};
use super::shape::{
    MetadataCopies, ShapeFacts, ShapeReader, ShardShape, places_in_zones, room_for_member, wanted_shape,
};
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::limits::{BACKGROUND_TIMEOUT, HELLO_TIMEOUT, MEMBERS_CHECK_INTERVAL};
use crate::node::Node;
use crate::service::{ChangeMembersCall, NodeStatus, ServiceError, ShardStatus};

/// Runs on every node until shutdown, but is active only on the leader of the root shard.
pub(crate) async fn run_members(node: Arc<Node>) {
    let context = node.context().clone();
    let client = MetadataClient::new(context.clone(), node.directory().clone());
    let mut listening: Option<Heard> = None;
    let mut facts = ShapeReader::default();
    loop {
        let pause = context.clock.sleep_about(MEMBERS_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        let Some(term) = node.led_root().and_then(|root| root.led_term()) else {
            listening = None;
            continue;
        };
        let known = listening.take().filter(|heard| heard.term == term);
        let heard = listening.insert(known.unwrap_or_else(|| Heard::new(term, context.clock.now())));
        if let Err(error) = turn(&node, &client, heard, &mut facts).await {
            tracing::info!(%error, "the members of the shards could not be checked; the next check tries again");
        }
    }
}

async fn turn(
    node: &Node,
    client: &MetadataClient,
    heard: &mut Heard,
    facts: &mut ShapeReader,
) -> Result<(), MetadataError> {
    let clock = &node.context().clock;
    let deadline = clock.now() + BACKGROUND_TIMEOUT;
    let map = client.refresh_shard_map(deadline).await?;
    let registered = registered(client, deadline).await?;
    let format = facts.format(client, deadline).await?;
    let parity = facts.parity(client, map.hosts.len(), deadline).await?;
    // Ask the nodes last. The reads above can take seconds, and the plan needs fresh answers.
    let statuses = client.status(clock.now() + HELLO_TIMEOUT).await;
    let statuses: Vec<NodeStatus> = statuses.into_iter().filter_map(|(node, status)| of_host(node, status)).collect();
    let now = clock.now();
    let deadline = now + BACKGROUND_TIMEOUT;
    heard.note(&statuses, now);
    let hosts = hosts(&map, &registered, &statuses, clock.wall());
    let shards = std::iter::once(ShardId::ROOT).chain(map.shards.iter().map(|shard| shard.id));
    let has_all_shapes = format >= METADATA_COPIES_FORMAT;
    let zones = if has_all_shapes { zones(&registered) } else { BTreeMap::new() };
    let of_hosts: Vec<&str> = map.hosts.iter().map(|host| zones.get(host).map_or("", String::as_str)).collect();
    let facts = ShapeFacts { format, places: places_in_zones(&of_hosts), parity, copies: node.settings().copies };
    let survey = Survey {
        shape: shape(node.server_shape(), facts, &map, &statuses),
        has_all_shapes,
        zones,
        led_for: now.duration_since(heard.since),
        replace_after: node.settings().replace_after,
        has_free_directory: node.has_free_directory(),
        allows_one_voter: node.server_shape() == Some(ShardShape::Single),
        hosts,
        shards: shards.map(|shard| view(shard, &statuses, heard, now)).collect(),
    };
    node.health_board().set_voters(heard.term, VoterCount { shape: survey.shape, lacks: lacking_voters(&survey) });
    futures::future::join_all(next_steps(&survey).into_iter().map(|step| take(node, step, deadline))).await;
    record_members(client, &map, &survey, deadline).await
}

/// Returns the shape towards which the shards are planned. If the nodes disagree on `metadata-copies`, the larger shape
/// wins. Otherwise each election in the root shard could add or delete members.
fn shape(of_server: Option<ShardShape>, facts: ShapeFacts, map: &ShardMap, statuses: &[NodeStatus]) -> ShardShape {
    if facts.format < METADATA_COPIES_FORMAT {
        return ShardShape::Three;
    }
    let wish = |copies: MetadataCopies| wanted_shape(ShapeFacts { copies, ..facts });
    let hosts = statuses.iter().filter(|status| map.hosts.contains(&status.node));
    of_server.unwrap_or_else(|| hosts.map(|status| wish(status.metadata_copies)).fold(wish(facts.copies), Ord::max))
}

fn zones(registered: &Members) -> BTreeMap<NodeId, String> {
    let with_zone = registered.nodes.iter().filter(|known| !known.row.profile.zone.is_empty());
    with_zone.map(|known| (known.node, known.row.profile.zone.clone())).collect()
}

/// Returns the status if the node can hold members. Returns `None` if the call failed, if another node answered at the
/// address, or if the node is quarantined (its stored state cannot be trusted).
pub(crate) fn of_host(node: NodeId, status: Result<NodeStatus, ServiceError>) -> Option<NodeStatus> {
    status.ok().filter(|status| status.node == node && status.quarantine.is_empty())
}

async fn registered(client: &MetadataClient, deadline: Instant) -> Result<Members, MetadataError> {
    client.query(Route::ROOT, GetMembers, deadline).await
}

/// A member of a shard on a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Seat {
    shard: ShardId,
    node: NodeId,
}

/// When each member was last seen running.
struct Heard {
    /// Term in which this node leads. The times are worthless in any other term.
    term: u64,
    /// When this leader started watching. Silence before this time does not count.
    since: Instant,
    last: BTreeMap<Seat, Instant>,
}

impl Heard {
    fn new(term: u64, since: Instant) -> Self {
        Self { term, since, last: BTreeMap::new() }
    }

    fn note(&mut self, statuses: &[NodeStatus], now: Instant) {
        for status in statuses {
            for shard in status.shards.iter().filter(|shard| status.has_working_member(shard.shard)) {
                self.last.insert(Seat { shard: shard.shard, node: status.node }, now);
            }
        }
    }

    fn last(&self, seat: Seat) -> Instant {
        self.last.get(&seat).copied().unwrap_or(self.since)
    }
}

/// Describes the metadata nodes that the shard map lists as hosts.
fn hosts(map: &ShardMap, registered: &Members, statuses: &[NodeStatus], wall: UnixMillis) -> BTreeMap<NodeId, Host> {
    let room = room_for_member(statuses.iter().map(|status| status.rows_bytes).max().unwrap_or_default());
    let host = |node: &NodeId| {
        let row = registered.nodes.iter().find(|known| known.node == *node).map(|known| &known.row);
        let host = Host {
            is_wanted: row.is_none_or(|row| row.state == NodeState::Active),
            is_up: statuses.iter().any(|status| status.node == *node && status.is_started && !status.is_full),
            is_held: row.is_some_and(|row| row.held_until > wall),
            is_stuck: statuses.iter().any(|status| status.node == *node && is_stuck(status)),
            lacks_room: statuses.iter().any(|status| status.node == *node && status.room_bytes <= room),
        };
        (*node, host)
    };
    map.hosts.iter().map(host).collect()
}

/// Returns whether a node's log or key-value engine seems to hang. The engine shows two signs: a member is stalled, or
/// the node holds a member for which it reports no status.
///
/// The second sign matters after the stalled members were removed from their shards: the node has stopped them, but
/// cannot delete their rows. A healthy node shows this sign only briefly, while it starts or deletes a member. If a
/// member never starts, the node is told to delete that member, so the sign disappears in this case too.
fn is_stuck(status: &NodeStatus) -> bool {
    let is_reported = |hosted: &ShardId| status.shards.iter().any(|shard| shard.shard == *hosted);
    status.is_stalled() || status.is_log_stuck || !status.hosted.iter().all(is_reported)
}

/// Describes a shard, based on the status of its leader. If two members claim to lead, uses the one with the higher
/// term.
fn view(shard: ShardId, statuses: &[NodeStatus], heard: &Heard, now: Instant) -> ShardView {
    let reports = statuses.iter().flat_map(|status| {
        let of_shard = status.shards.iter().filter(move |reported| reported.shard == shard);
        of_shard.map(move |reported| (status.node, reported))
    });
    let leading = reports.filter(|(node, reported)| reported.leader == Some(*node));
    let Some((leader, status)) = leading.max_by_key(|(_, reported)| reported.term) else {
        return ShardView { shard, leader: None, is_joint: false, members: BTreeMap::new(), strays: BTreeSet::new() };
    };
    let members = members(status, statuses, heard, now);
    let holders = statuses.iter().filter(|status| status.hosted.contains(&shard));
    let strays = holders.map(|status| status.node).filter(|node| !members.contains_key(node)).collect();
    ShardView { shard, leader: Some(leader), is_joint: status.is_joint, members, strays }
}

fn members(status: &ShardStatus, hosts: &[NodeStatus], heard: &Heard, now: Instant) -> BTreeMap<NodeId, Member> {
    let member = |member: &crate::service::MemberStatus| {
        let last = heard.last(Seat { shard: status.shard, node: member.node });
        let silence = now.duration_since(last);
        let is_unfit_to_lead = hosts
            .iter()
            .any(|host| host.node == member.node && (host.is_short || host.is_log_slow || host.is_stalled()));
        let has_answered = hosts.iter().any(|host| host.node == member.node && host.has_working_member(status.shard));
        (member.node, Member { is_voter: member.is_voter, lag: member.lag, has_answered, silence, is_unfit_to_lead })
    };
    status.members.iter().map(member).collect()
}

/// Asks a shard's leader to carry out a step. If the step fails, the next check plans again.
async fn take(node: &Node, step: Step, deadline: Instant) {
    let Some(service) = node.directory().get(step.leader) else { return };
    tracing::info!(shard = %step.shard, change = ?step.change, "changing the members of a shard");
    let call = ChangeMembersCall { shard: step.shard, change: step.change, ..ChangeMembersCall::default() };
    let answer = node.context().clock.until(deadline, service.change_members(call, deadline)).await;
    if let Err(error) = answer.unwrap_or(Err(ServiceError::Unknown)) {
        tracing::info!(
            shard = %step.shard, %error,
            "cannot change the members of a shard; the next check plans the change again"
        );
    }
}

/// Writes the current members to the shard map, where clients look them up.
async fn record_members(
    client: &MetadataClient,
    map: &ShardMap,
    survey: &Survey,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let mut next = map.clone();
    for shard in survey.shards.iter().filter(|shard| shard.leader.is_some()) {
        let members: Vec<NodeId> = shard.members.keys().copied().collect();
        if shard.shard == ShardId::ROOT {
            next.root_members = members;
        } else if let Some(known) = next.shards.iter_mut().find(|known| known.id == shard.shard) {
            known.members = members;
        }
    }
    if next == *map {
        return Ok(());
    }
    next.epoch = map.epoch.next();
    match set_shard_map(client, map, &next, deadline).await {
        // The next check writes the members to the newer map.
        Err(MetadataError::Refused(Refusal::EpochChanged(_))) => Ok(()),
        result => result,
    }
}

/// Replaces the shard map `before` with `next`. Refused if the map has changed in the meantime.
pub(crate) async fn set_shard_map(
    client: &MetadataClient,
    before: &ShardMap,
    next: &ShardMap,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let (expected, document) = (before.epoch, next.encode());
    let change = MapChange { kind: MapKind::Shards, expected, document, ..MapChange::default() };
    let command = SetMaps { maps: vec![change], ..SetMaps::default() };
    client.submit(Route::ROOT, command, deadline).await
}
