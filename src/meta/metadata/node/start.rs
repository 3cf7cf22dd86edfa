//! Starts a node. Each start has a higher *generation* number than the one before. The node votes and acknowledges
//! entries in a shard only after a majority of that shard has recorded the new generation.
//!
//! This rule detects a node that runs on an old copy of its directory. Such a node might have forgotten votes and
//! entries. A peer refuses the node if the peer has seen a later start of it. The node is then *quarantined*: it
//! neither votes nor answers.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::OnExit;
use cairn_runtime::gauges;
use cairn_runtime::select::{Either, select};
use cairn_types::{ErrorKind, HasKind, NodeId, ShardId};

use super::identity::{HostedShard, IdentityRecord, write_identity};
use super::shard::newest_membership;
use super::{Node, Shard, compare, feed_space, flush, lag_notes, renewals, step_down, trusted_time};
use crate::learners::learners_of;
use crate::limits::{HELLO_PAUSE, HELLO_TIMEOUT, LATE_HELLO_PAUSE, LEARNER_WAIT_MAX};
use crate::log::GenerationRecord;
use crate::raft::{Membership, SenderStart};
use crate::root;
use crate::service::{HelloCall, ServiceError, ShardStatus};
use crate::state::ShardState;

/// The voter sets of a shard: normally one, but two during a membership change. A majority of each set must record the
/// node's new generation.
pub(super) type Majorities = Vec<BTreeSet<NodeId>>;

/// Starts the node. If this fails, the node is quarantined, with the error as the reason.
pub(super) async fn start(node: Arc<Node>) {
    match try_start(&node).await {
        Ok(true) => {
            node.started.send_replace(true);
            tracing::info!("the metadata node has started");
        }
        Ok(false) => {}
        Err(error) => {
            tracing::error!(%error, "the metadata node could not start");
            *node.quarantine.lock() = Some(format!("could not start: {error}"));
        }
    }
}

/// Begins a new generation and tells the peers. Starts each shard once a majority of its voters knows the generation.
/// Returns `false` if the node was quarantined or stopped meanwhile.
async fn try_start(node: &Arc<Node>) -> io::Result<bool> {
    let (identity, start) = begin_generation(node).await?;
    let mut waiting = Vec::new();
    for hosted in &identity.shards {
        let state = Arc::new(ShardState::open(node.state_parts(&identity, hosted.shard)).await?);
        let membership = newest_membership(&node.log.shard(hosted.shard), &state);
        let majorities = majorities(&identity, *hosted, &membership);
        node.voters_at_start.lock().insert(hosted.shard, majorities.clone());
        let learners = learners_of(identity.node, &membership);
        waiting.push(WaitingShard { shard: hosted.shard, state, majorities, learners });
    }
    let tasks = &node.context.tasks;
    gauges::register(&node.me(), Node::read_gauges);
    tasks.spawn("metadata flusher", OnExit::Report, flush::run(node.me()));
    tasks.spawn("notes of lags", OnExit::Report, lag_notes::run(node.me()));
    tasks.spawn("digest comparison", OnExit::Report, compare::run(node.me()));
    tasks.spawn("fitness to lead", OnExit::Report, node.me().run_until_leaving(step_down::run(node.me())));
    tasks.spawn("space of feeds", OnExit::Report, node.me().run_until_leaving(feed_space::run(node.me())));
    tasks.spawn("trusted time", OnExit::Report, node.me().run_until_leaving(trusted_time::run(node.me())));
    tasks.spawn("root duties", OnExit::Report, node.me().run_until_leaving(root::run(node.me())));
    tasks.spawn("members of shards", OnExit::Report, node.me().run_until_leaving(root::run_members(node.me())));
    let mut announcement = Announcement::new(&identity, start, &waiting);
    announcement.call.is_rehearsal = node.settings.is_rehearsal;
    let mut asked = node.context.clock.now();
    loop {
        if !announcement.tell(node).await {
            return Ok(false);
        }
        start_known(node, &announcement, &mut waiting).await?;
        if node.quarantine.lock().is_some() {
            return Ok(false);
        }
        if waiting.is_empty() {
            break;
        }
        if node.context.clock.now() >= asked + LATE_HELLO_PAUSE {
            learn_voters(node, &mut announcement, &mut waiting).await;
            asked = node.context.clock.now();
        }
        if is_over_after(node, HELLO_PAUSE).await {
            return Ok(false);
        }
    }
    tasks.spawn("metadata renewals", OnExit::Report, renewals::run(node.me(), announcement.call.clone()));
    tasks.spawn("metadata announcement", OnExit::Ignore, announcement.finish(node.me()));
    Ok(true)
}

/// A shard whose member on this node has not started yet.
struct WaitingShard {
    shard: ShardId,
    state: Arc<ShardState>,
    majorities: Majorities,
    /// Empty unless this node is the sole voter.
    learners: Vec<NodeId>,
}

/// Starts each shard in which a majority knows the node's new generation, and removes it from `waiting`. Also removes
/// shards that the node no longer hosts, and shards whose member is already running.
async fn start_known(node: &Node, announcement: &Announcement, waiting: &mut Vec<WaitingShard>) -> io::Result<()> {
    let _changing = node.changing.lock().await;
    let identity = node.identity.lock().clone().expect("only a node with an identity starts");
    if node.quarantine.lock().is_some() {
        return Ok(());
    }
    for next in std::mem::take(waiting) {
        let hosted = identity.hosted(next.shard).filter(|_| node.shard(next.shard).is_none());
        let Some(hosted) = hosted else { continue };
        if next.majorities.iter().all(|set| announcement.is_known_to_most(set)) {
            let shard = Shard::start(node, &identity, hosted, next.state).await?;
            node.shards.write().insert(next.shard, Arc::new(shard));
        } else {
            waiting.push(next);
        }
    }
    Ok(())
}

/// Asks the peers for the voters of each waiting shard. An answer counts only if the peer has applied entries that this
/// node lacks. This node's own list of voters might be outdated: perhaps all the other voters were replaced while the
/// node was down.
async fn learn_voters(node: &Node, announcement: &mut Announcement, waiting: &mut [WaitingShard]) {
    let own = announcement.call.node;
    let mut peers = compare::peer_statuses(node).await;
    peers.retain(|peer| peer.cluster == announcement.call.cluster && !node.has_given_up(peer.node));
    for next in waiting {
        let last = node.log.shard(next.shard).last().max(next.state.applied()).map_or(0, |id| id.index());
        let is_ahead = |theirs: &&ShardStatus| theirs.shard == next.shard && theirs.applied.0 > last;
        let newest = peers.iter().flat_map(|peer| &peer.shards).filter(is_ahead).max_by_key(|theirs| theirs.applied);
        let Some(newest) = newest.filter(|newest| !newest.is_joint) else { continue };
        let voters: BTreeSet<NodeId> =
            newest.members.iter().filter(|member| member.is_voter).map(|member| member.node).collect();
        if voters.contains(&own) {
            announcement.missing.extend(voters.iter().filter(|voter| **voter != own));
            next.majorities = vec![voters];
            node.voters_at_start.lock().insert(next.shard, next.majorities.clone());
        }
    }
}

/// Raises the generation, first in the log and then in the identity file. Returns the new identity, and the
/// record of this start.
async fn begin_generation(node: &Node) -> io::Result<(IdentityRecord, GenerationRecord)> {
    let _changing = node.changing.lock().await;
    let mut identity = node.identity.lock().clone().expect("only a node with an identity starts");
    let known = node.log.generation(identity.node).unwrap_or_default();
    identity.generation = identity.generation.max(known.generation).next();
    let start = GenerationRecord {
        node: identity.node,
        generation: identity.generation,
        start: Bytes::copy_from_slice(&node.context.entropy.bytes::<16>()),
        renewals: known.renewals,
        ..GenerationRecord::default()
    };
    node.log.record_generation(start.clone()).await?;
    write_identity(&node.disk, &identity).await?;
    *node.identity.lock() = Some(identity.clone());
    node.start.get_or_init(|| SenderStart {
        id: start.start.clone(),
        renewals: start.renewals,
        ..SenderStart::default()
    });
    Ok((identity, start))
}

/// Returns the voters of a shard, from the log or the rows. In a new member, both might still be empty. Then returns
/// the shard's first voters, or an empty set if this node is not one of them.
fn majorities(identity: &IdentityRecord, hosted: HostedShard, membership: &Membership) -> Majorities {
    let sets = membership.get_joint_config().clone();
    if sets.iter().all(BTreeSet::is_empty) { vec![identity.first_voters(hosted)] } else { sets }
}

/// Tells the peers about this start of the node.
struct Announcement {
    call: HelloCall,
    /// Peers that do not know about the start yet.
    missing: BTreeSet<NodeId>,
    /// The learners of the shards in which this node is the sole voter. Only they can notice an old copy of it.
    learners: BTreeSet<NodeId>,
}

impl Announcement {
    fn new(identity: &IdentityRecord, start: GenerationRecord, shards: &[WaitingShard]) -> Self {
        let call = HelloCall {
            cluster: identity.cluster,
            node: identity.node,
            generation: identity.generation,
            start: start.start,
            renewals_at_start: start.renewals,
            renewals: start.renewals,
            ..HelloCall::default()
        };
        let voters = shards.iter().flat_map(|shard| &shard.majorities).flatten().copied();
        let learners: BTreeSet<NodeId> = shards.iter().flat_map(|shard| &shard.learners).copied().collect();
        let missing = voters.chain(learners.iter().copied()).filter(|peer| *peer != identity.node).collect();
        Self { call, missing, learners }
    }

    /// Keeps trying to reach the remaining peers. This node must not run if its directory is an old copy, or if an
    /// operator has declared it lost for good. A remaining peer might be the only one that knows this.
    async fn finish(mut self, node: Arc<Node>) {
        // A sole voter serves nothing while its first entry waits for the learner. Ask often until well after that
        // wait, so that an old copy is stopped before it serves.
        let hurry_until = node.context.clock.now() + 2 * LEARNER_WAIT_MAX;
        while !self.missing.is_empty() {
            let hurries = node.context.clock.now() < hurry_until && !self.missing.is_disjoint(&self.learners);
            if is_over_after(&node, if hurries { HELLO_PAUSE } else { LATE_HELLO_PAUSE }).await {
                return;
            }
            self.missing.retain(|peer| !node.has_given_up(*peer));
            if !self.tell(&node).await {
                return;
            }
        }
    }

    /// Contacts each remaining peer once. If a peer refuses the start, quarantines this node and returns `false`.
    async fn tell(&mut self, node: &Node) -> bool {
        let answers = self.missing.iter().map(|peer| hello(node, *peer, self.call.clone()));
        for (peer, answer) in futures::future::join_all(answers).await {
            match answer {
                Ok(()) => {
                    self.missing.remove(&peer);
                }
                Err(ServiceError::StaleGeneration) => {
                    let reason = "a peer has seen a later start or later writes of this node, or knows that the node \
                                  was given up: the directory is an old copy";
                    node.quarantine_for(reason).await;
                    return false;
                }
                Err(error) => {
                    tracing::debug!(%peer, %error, "another metadata node has not recorded this node's start yet")
                }
            }
        }
        true
    }

    fn is_known_to_most(&self, set: &BTreeSet<NodeId>) -> bool {
        set.is_empty() || 2 * set.difference(&self.missing).count() > set.len()
    }
}

/// Pauses; returns whether the node must stop.
async fn is_over_after(node: &Node, pause: Duration) -> bool {
    let pause = node.context.clock.sleep(pause);
    matches!(select(node.context.tasks.shutdown_requested(), pause).await, Either::Left(()))
}

pub(super) async fn hello(node: &Node, peer: NodeId, call: HelloCall) -> (NodeId, Result<(), ServiceError>) {
    let Some(service) = node.directory.get(peer) else { return (peer, Err(ServiceError::Unreachable)) };
    let deadline = node.context.clock.now() + HELLO_TIMEOUT;
    let answer = node.context.clock.until(deadline, service.hello(call, deadline)).await;
    let answer = answer.unwrap_or(Err(ServiceError::Unknown));
    // An answer from a different node at the peer's address does not count.
    (peer, answer.and_then(|answer| if answer.node == peer { Ok(()) } else { Err(ServiceError::Foreign) }))
}

/// Reason why a node has not started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    #[error("the node waits to be invited to a cluster")]
    NotInvited,
    #[error("the node did not reach a majority of each of its shards in time")]
    NoMajority,
    #[error("the node is quarantined: {0}")]
    Quarantined(String),
}

impl HasKind for StartError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotInvited | Self::NoMajority => ErrorKind::Unavailable,
            Self::Quarantined(_) => ErrorKind::Corrupt,
        }
    }
}
