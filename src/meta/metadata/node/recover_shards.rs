//! Recovers a cluster in which several members have survived, as with five voters or more than three metadata nodes.
//! Works offline, on the directories of all survivors at once.
//!
//! # Invariants
//! A data shard that still has a majority stays as it is. In each other shard, the survivor with the newest log
//! continues alone, and the other copies are deleted: their members would wait for the lost voters at every start. All
//! survivors refuse the lost nodes from then on.
//!
//! The root shard continues alone even if it has a majority, because it must record the recovery before any fragment is
//! deleted, and only a sole member can change its rows offline. It loses nothing in that case: the newest log of a
//! majority has every committed entry. The other copies of the root shard are deleted, or they could elect a leader.
//!
//! # Crash
//! The first step records in each directory that the lost nodes are *given up* (excluded for good). A log entry is
//! deleted only after the rows that it changed are durable. The data shards come last, so one of them lacks its
//! majority until the root shard is done. So the recovery may be repeated after a crash at any step.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use cairn_catalog::format::Release;
use cairn_journal::OnFence;
use cairn_runtime::disk::Disk;
use cairn_runtime::kv::Kv;
use cairn_runtime::{Context, boxed};
use cairn_types::{NodeId, ShardId};

use super::identity::{give_up_members, read_identity, write_identity};
use super::recover::{RecoverError, RecoveredShard, Survivor, last_change_of};
use super::renumber::RecoveryTimes;
use super::{NodeSettings, join};
use crate::limits::STOP_GRACE;
use crate::log::{LogStore, open_log};
use crate::raft::LogIdRecord;
use crate::state::ShardState;

/// The files of a metadata node that is not running.
pub struct MemberFiles {
    pub disk: Arc<dyn Disk>,
    pub kv: Arc<dyn Kv>,
    /// The release that applies the rest of the log.
    pub release: Release,
}

/// Report of [`recover_shards`]. It is empty if every shard still had a majority.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct RecoveredShards {
    /// The shards that have lost their majority, by the survivor that continues alone in them.
    pub alone: BTreeMap<NodeId, Vec<RecoveredShard>>,
    /// The survivor that has the only copy of the root shard from now on.
    pub root_member: Option<NodeId>,
    pub given_up: BTreeSet<NodeId>,
}

/// Changes the shards so that `survivors` form a majority in each of them. The survivors must be distinct nodes of one
/// cluster, and none of them may be quarantined.
#[boxed]
pub async fn recover_shards(context: &Context, survivors: Vec<MemberFiles>) -> Result<RecoveredShards, RecoverError> {
    let context = Context { tasks: context.tasks.child(), ..context.clone() };
    let mut nodes = Vec::new();
    for files in survivors {
        nodes.push(StoppedNode::open(&context, files).await?);
    }
    let recovered = plan(&nodes);
    if !recovered.given_up.is_empty() {
        let given_up: Vec<NodeId> = recovered.given_up.iter().copied().collect();
        for node in &nodes {
            give_up_members(&node.files.disk, &given_up).await.map_err(RecoverError::Write)?;
        }
    }
    let lone_nodes = nodes.iter().filter(|node| recovered.alone.contains_key(&node.id));
    let last_change = lone_nodes.map(|node| last_change_of(node.shards.values())).min().flatten();
    let times = RecoveryTimes { now: context.clock.wall(), last_change };
    if let Some(kept) = nodes.iter().find(|node| Some(node.id) == recovered.root_member) {
        kept.continue_alone(ShardId::ROOT, &nodes, times).await?;
        kept.make_durable().await?;
    }
    for node in &nodes {
        for alone in recovered.alone.get(&node.id).into_iter().flatten().filter(|alone| alone.shard != ShardId::ROOT) {
            node.continue_alone(alone.shard, &nodes, times).await?;
        }
        // Do this even if nothing changed above: an earlier recovery might have crashed halfway through this step.
        node.make_durable().await?;
    }
    for node in &nodes {
        node.log.close().await;
    }
    context.tasks.shutdown(STOP_GRACE).await;
    Ok(recovered)
}

/// Returns the number of voters of the root shard, as a stopped member knows them; 0 if it has no copy of that shard.
#[boxed]
pub async fn root_voters(context: &Context, member: MemberFiles) -> Result<usize, RecoverError> {
    let shards = read_shards(context, member).await?;
    Ok(shards.get(&ShardId::ROOT).map_or(0, |root| root.membership.voter_ids().count()))
}

/// Returns what a recovery from this stopped member alone would keep of each shard. The member may be quarantined.
#[boxed]
pub async fn preview_recovery(context: &Context, member: MemberFiles) -> Result<Vec<RecoveredShard>, RecoverError> {
    Ok(read_shards(context, member).await?.into_values().map(|shard| shard.report).collect())
}

async fn read_shards(context: &Context, member: MemberFiles) -> Result<BTreeMap<ShardId, Survivor>, RecoverError> {
    let context = Context { tasks: context.tasks.child(), ..context.clone() };
    let node = StoppedNode::open(&context, member).await?;
    node.log.close().await;
    context.tasks.shutdown(STOP_GRACE).await;
    Ok(node.shards)
}

/// Decides which survivor continues alone in each shard that has lost its majority, and which nodes are given up.
fn plan(nodes: &[StoppedNode]) -> RecoveredShards {
    let mut recovered = RecoveredShards::default();
    let shards: BTreeSet<ShardId> = nodes.iter().flat_map(|node| node.shards.keys().copied()).collect();
    for shard in shards {
        let copies: BTreeMap<NodeId, &Survivor> =
            nodes.iter().filter_map(|node| Some((node.id, node.shards.get(&shard)?))).collect();
        let (node, newest) = copies.iter().max_by_key(|(_, copy)| copy.log.last()).expect("a node has the shard");
        if shard == ShardId::ROOT {
            recovered.root_member = Some(*node);
        }
        let mut report = newest.report.clone();
        report.lost_members.retain(|member| nodes.iter().all(|node| node.id != *member));
        recovered.given_up.extend(&report.lost_members);
        let has_majority = |voters: &BTreeSet<NodeId>| {
            2 * voters.iter().filter(|voter| copies.contains_key(voter)).count() > voters.len()
        };
        if !newest.membership.get_joint_config().iter().all(has_majority) {
            recovered.alone.entry(*node).or_default().push(report);
        }
    }
    if recovered.alone.is_empty() { RecoveredShards::default() } else { recovered }
}

struct StoppedNode {
    id: NodeId,
    files: MemberFiles,
    log: Arc<LogStore>,
    /// The shards that the node has finished copying.
    shards: BTreeMap<ShardId, Survivor>,
}

impl StoppedNode {
    async fn open(context: &Context, files: MemberFiles) -> Result<Self, RecoverError> {
        let identity = read_identity(files.disk.as_ref()).await.map_err(RecoverError::Identity)?;
        let identity = identity.ok_or(RecoverError::NoCluster)?;
        let file_bytes = NodeSettings::default().log_file_bytes;
        let opened = open_log(context, Arc::clone(&files.disk), file_bytes, OnFence::Keep).await;
        let log = opened.map_err(RecoverError::Log)?.store;
        let mut shards = BTreeMap::new();
        for hosted in &identity.shards {
            match Survivor::examine(&log, &identity, hosted.shard, &files.kv, files.release).await {
                Err(RecoverError::Incomplete { .. }) => {}
                copy => drop(shards.insert(hosted.shard, copy?)),
            }
        }
        Ok(Self { id: identity.node, files, log, shards })
    }

    /// Makes this node the only member of `shard`, and deletes the copies of the other `nodes`.
    async fn continue_alone(&self, shard: ShardId, nodes: &[Self], times: RecoveryTimes) -> Result<(), RecoverError> {
        let kept = &self.shards[&shard];
        for other in nodes.iter().filter(|node| node.id != self.id) {
            other.delete_copy(shard, kept.log.last().map(LogIdRecord::of)).await.map_err(RecoverError::Write)?;
        }
        kept.continue_alone(&self.log, self.id, times).await
    }

    /// Makes the rows durable, and then the new start of each shard's log.
    async fn make_durable(&self) -> Result<(), RecoverError> {
        self.files.kv.flush().await.map_err(RecoverError::Rows)?;
        self.log.write_checkpoint().await.map(drop).map_err(RecoverError::Write)
    }

    /// Deletes this node's copy of a shard, if it has one, in the order of `hosting.rs`. `kept` is the last
    /// entry of the copy that stays. After a crash, a half-deleted copy votes for no log that ends before `kept`.
    async fn delete_copy(&self, shard: ShardId, kept: Option<LogIdRecord>) -> io::Result<()> {
        let MemberFiles { disk, kv, release } = &self.files;
        let Some(mut identity) = read_identity(disk.as_ref()).await? else { return Ok(()) };
        let Some(hosted) = identity.shards.iter_mut().find(|hosted| hosted.shard == shard) else {
            return Ok(());
        };
        hosted.since = hosted.since.max(kept);
        write_identity(disk, &identity).await?;
        self.log.forget(shard).await?;
        ShardState::open(join::state_parts(&identity, shard, kv, *release)).await?.give_up().await?;
        identity.shards.retain(|hosted| hosted.shard != shard);
        write_identity(disk, &identity).await
    }
}
