//! The metadata members of `cairn server`, each on a data directory of its own.
//!
//! # Invariants
//! Only an operator can give up (permanently exclude) a member. The operator runs `cairn admin metadata recover` or
//! `remove`, or removes the disk that held the member. A member that is merely absent is not replaced. A member that
//! was given up never runs again, even if its directory returns.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_catalog::command::{CommandBody, SetNodeState};
use cairn_catalog::query::{MemberNode, Members as Registered};
use cairn_catalog::rows::{DiskRow, DiskState, NodeState};
use cairn_metadata::{
    Directory, HealthBoard, IdentityRecord, MetadataClient, MetadataNode, NodeParts, NodeSettings, Route, StartError,
    add_member, read_identity, remove_member,
};
use cairn_placement::ShardMap;
use cairn_runtime::disk::Disk;
use cairn_runtime::production::{KvBudget, KvProfile, OpenDiskError, RocksKv};
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant};
use cairn_types::{ClusterId, NodeId, UnixMillis};

use super::register;
use super::status::{ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES};
use crate::directories;
use crate::founding::FounderNode;

/// Number of metadata members. With fewer directories than this, there is a single member.
const MEMBERS: usize = 3;

/// Timeout for one attempt to replace members. It is long because a new member must copy all rows.
const COMPLETE_MAX: Duration = Duration::from_secs(600);

/// Interval between checks for members that must be replaced.
const COMPLETE_PAUSE: Duration = Duration::from_secs(10);

/// The metadata members that run in this process; clones share them. They must be stopped before the process ends, even
/// if its start failed: otherwise their tasks log errors when their files are closed.
#[derive(Clone, Default)]
pub(crate) struct RunningMembers(Arc<Mutex<Vec<MetadataNode>>>);

impl RunningMembers {
    fn add(&self, node: MetadataNode) {
        self.0.lock().expect("no thread panics while it holds the lock").push(node);
    }

    fn remove(&self, node: NodeId) {
        let is_other = |member: &MetadataNode| member.identity().is_none_or(|identity| identity.node != node);
        self.0.lock().expect("no thread panics while it holds the lock").retain(is_other);
    }

    /// Returns the `HealthBoard` of the root shard's leader, or `None` if the leader is not in this process.
    pub(crate) fn leading_board(&self) -> Option<Arc<HealthBoard>> {
        self.all().iter().map(MetadataNode::health_board).find(|board| board.is_leading())
    }

    fn all(&self) -> Vec<MetadataNode> {
        self.0.lock().expect("no thread panics while it holds the lock").clone()
    }

    /// Stops all members concurrently. If they stopped one by one, the last members would keep trying to reach a
    /// majority.
    pub(crate) async fn stop(&self) {
        let nodes = std::mem::take(&mut *self.0.lock().expect("no thread panics while it holds the lock"));
        futures::future::join_all(nodes.iter().map(MetadataNode::stop)).await;
    }
}

/// Opens and replaces the metadata members of this process.
pub(crate) struct Members {
    nodes: RunningMembers,
    pub(crate) client: MetadataClient,
    /// Memory that all key-value engines of this process share.
    pub(crate) budget: KvBudget,
    directory: Directory,
    context: Context,
    /// Members that an operator has given up.
    given_up: BTreeSet<NodeId>,
    /// Members that the last check found missing. They may return with their disks.
    awaited: Vec<NodeId>,
    /// New members that are open but not yet added to the shards, keyed by directory. If an attempt fails, the next
    /// attempt reuses them.
    new_members: BTreeMap<PathBuf, MetadataNode>,
}

/// A metadata member that exists on disk but is not running.
struct StoppedMember {
    data_directory: PathBuf,
    disk: Arc<dyn Disk>,
    identity: IdentityRecord,
}

/// Returns the number of metadata members for a number of data directories.
fn member_count(directories: usize) -> usize {
    if directories >= MEMBERS { MEMBERS } else { 1 }
}

impl Members {
    fn new(context: &Context, nodes: &RunningMembers) -> Self {
        let directory = Directory::new();
        Self {
            nodes: nodes.clone(),
            client: MetadataClient::new(context.clone(), directory.clone()),
            budget: KvBudget::new(ENGINE_CACHE_BYTES, WRITE_BUFFER_BYTES),
            directory,
            context: context.clone(),
            given_up: BTreeSet::new(),
            awaited: Vec::new(),
            new_members: BTreeMap::new(),
        }
    }

    /// Opens the members in these directories. A member that cannot be opened is logged and skipped. Fails if no member
    /// can be opened.
    pub(crate) async fn open(context: &Context, data: &[PathBuf], nodes: &RunningMembers) -> Result<Self> {
        let mut members = Self::new(context, nodes);
        let all = stopped_members(data).await?;
        members.given_up = all.iter().flat_map(|stopped| &stopped.identity.given_up).copied().collect();
        if !all.is_empty() && all.iter().all(|stopped| members.given_up.contains(&stopped.identity.node)) {
            bail!(
                "all metadata members in these directories were given up: mount the disk of the member that was kept, \
                 and start again"
            );
        }
        let mut failed = None;
        for StoppedMember { data_directory, disk, identity } in all {
            if members.given_up.contains(&identity.node) {
                drop(disk);
                directories::set_metadata_aside(&data_directory, identity.node)?;
                tracing::warn!(
                    "{} contains metadata member {}, which was given up: it is moved aside and not used",
                    data_directory.display(),
                    identity.node.0
                );
            } else if let Err(error) = members.add(&data_directory, disk).await {
                tracing::error!(
                    "the metadata in {} is not used, because it cannot be opened: {error:#}",
                    data_directory.display()
                );
                failed = Some(error);
            }
        }
        match (members.nodes.all().is_empty(), failed) {
            (false, _) => Ok(members),
            (true, Some(error)) => Err(error),
            (true, None) => bail!(
                "no directory contains a metadata member, and without the metadata no object can be found: mount the \
                 missing disks and start again"
            ),
        }
    }

    /// Opens the members of a new cluster. If an earlier attempt crashed, the members that it created keep their ids,
    /// and its cluster id is returned.
    pub(crate) async fn open_first(
        context: &Context,
        data: &[PathBuf],
        nodes: &RunningMembers,
    ) -> Result<(Self, Option<ClusterId>, Vec<FounderNode>)> {
        let founder_ids: BTreeSet<NodeId> = (1..=member_count(data.len()) as u64).map(NodeId).collect();
        let begun = stopped_members(data).await?;
        let cluster = begun.first().map(|stopped| stopped.identity.cluster);
        let taken: BTreeSet<NodeId> = begun.iter().map(|stopped| stopped.identity.node).collect();
        if begun.iter().any(|stopped| !stopped.identity.founders.iter().eq(&founder_ids)) {
            bail!(
                "an earlier first start did not finish, and it had other data directories: start the server with \
                 those, or empty all directories"
            );
        }
        let taken_directories: Vec<PathBuf> = begun.iter().map(|stopped| stopped.data_directory.clone()).collect();
        let free = data.iter().filter(|directory| !taken_directories.contains(directory));
        let members = Self::new(context, nodes);
        let mut founders = Vec::new();
        for stopped in begun {
            founders.push(founder(context, &stopped.data_directory, stopped.identity.node)?);
            members.add(&stopped.data_directory, stopped.disk).await?;
        }
        for (data_directory, node) in free.zip(founder_ids.difference(&taken)) {
            let disk = directories::open(data_directory, directories::METADATA)?;
            let member = members.add(data_directory, disk).await?;
            members.directory.put(*node, member.service());
            founders.push(founder(context, data_directory, *node)?);
        }
        Ok((members, cluster, founders))
    }

    async fn add(&self, data_directory: &Path, disk: Arc<dyn Disk>) -> Result<MetadataNode> {
        let rows = directories::engine(data_directory, directories::ROWS);
        let kv = RocksKv::open(&rows, KvProfile::Metadata, &self.budget);
        let kv = Arc::new(kv.with_context(|| format!("cannot open {}", rows.display()))?);
        let parts = NodeParts { context: self.context.clone(), disk, kv, directory: self.directory.clone() };
        let opened = MetadataNode::open(parts, NodeSettings::default()).await;
        let member = opened.with_context(|| format!("cannot open the metadata in {}", data_directory.display()))?;
        self.nodes.add(member.clone());
        Ok(member)
    }

    /// Waits until the members are ready to serve requests. Fails with advice for the operator if there is no majority.
    pub(crate) async fn started(&self, deadline: Instant) -> Result<()> {
        let (mut usable, mut has_majority, mut quarantined) = (0, true, Vec::new());
        for member in self.nodes.all() {
            match member.started(deadline).await {
                Ok(()) => usable += 1,
                Err(StartError::NoMajority) => (usable, has_majority) = (usable + 1, false),
                Err(StartError::Quarantined(reason)) => {
                    let node = member.identity().map(|identity| identity.node.0).unwrap_or_default();
                    tracing::error!("metadata member {node} is quarantined and takes no part: {reason}");
                    quarantined.push(node);
                }
                Err(error) => return Err(error).context("cannot start the metadata"),
            }
        }
        if !has_majority || usable == 0 {
            bail!(
                "too few metadata members: more than half of them are needed, and only {usable} can be used. Mount \
                 the missing disks and start again. If the disks are lost for good, or the members quarantined, run \
                 `cairn admin metadata recover --data …`: the last member then continues alone, and the command says \
                 which changes may be lost"
            );
        }
        for node in quarantined {
            tracing::error!(
                "to replace metadata member {node}, stop the server, run `cairn admin metadata remove {node} --data \
                 …` and start the server again"
            );
        }
        Ok(())
    }

    /// Replaces members that were given up, until the process stops. S3 is served meanwhile: a new member may need
    /// minutes to catch up.
    pub(crate) async fn complete(mut self, data: Vec<PathBuf>) {
        let tasks = Context::current().tasks;
        select(tasks.shutdown_requested(), self.complete_always(&data)).await;
    }

    async fn complete_always(&mut self, data: &[PathBuf]) {
        let clock = self.context.clock.clone();
        loop {
            if let Err(error) = self.replace_given_up(data, clock.now() + COMPLETE_MAX).await {
                tracing::warn!(
                    "cannot check or replace the metadata members: {error:#}. Next attempt in {} seconds. If a member \
                     is missing, one more failure may stop the cluster",
                    COMPLETE_PAUSE.as_secs()
                );
            }
            clock.sleep(COMPLETE_PAUSE).await;
        }
    }

    /// Replaces the members that were given up, and logs those that are absent. The steps are: add members that an
    /// earlier attempt has started, start new members in free directories, then remove the old ones. Every step can be
    /// repeated, so a crash or an error in between does no harm.
    async fn replace_given_up(&mut self, data: &[PathBuf], deadline: Instant) -> Result<()> {
        // Once a new member has an identity, the loop over the running members below handles it.
        self.new_members.retain(|_, member| member.identity().is_none());
        let registered = register::members(&self.client, deadline).await?;
        let map = self.client.refresh_shard_map(deadline).await?;
        let (mut here, mut leaving) = (BTreeSet::new(), Vec::new());
        for member in self.nodes.all() {
            let Some(identity) = member.identity() else { continue };
            if member.quarantine().is_some() && lost_its_disk(identity.node, &registered) {
                // The disk failed while the member ran, and an operator has removed the disk.
                member.stop().await;
                self.nodes.remove(identity.node);
                continue;
            }
            if is_on_draining_disk(identity.node, &registered) {
                leaving.push(member);
                continue;
            }
            here.insert(identity.node);
            if !map.hosts.contains(&identity.node) && member.quarantine().is_none() {
                add_member(&self.client, identity.node, deadline).await.context("cannot add a metadata member")?;
            }
        }
        let is_leaving =
            |node: &NodeId| leaving.iter().any(|member| member.identity().is_some_and(|known| known.node == *node));
        let absent = map.hosts.iter().copied().filter(|member| !here.contains(member) && !is_leaving(member));
        let is_given_up = |member: &NodeId| self.given_up.contains(member) || lost_its_disk(*member, &registered);
        let (gone, awaited): (Vec<NodeId>, Vec<NodeId>) = absent.partition(is_given_up);
        self.given_up.extend(&gone);
        if !awaited.is_empty() && awaited != self.awaited {
            let names: Vec<String> = awaited.iter().map(|node| node.0.to_string()).collect();
            tracing::error!(
                "{} of {} metadata members are missing ({}): mount their disks and start again, or give up lost disks \
                 with `cairn admin disk remove`",
                awaited.len(),
                map.hosts.len(),
                names.join(", ")
            );
        }
        self.awaited.clone_from(&awaited);
        let seats = member_count(data.len()).saturating_sub(here.len() + awaited.len());
        let is_free = |data_directory: &&PathBuf| {
            !directories::has_metadata(data_directory)
                && has_working_disk(data_directory, &registered)
                && !is_directory_of(data_directory, &awaited, &registered)
        };
        let free: Vec<&PathBuf> = data.iter().filter(is_free).take(seats).collect();
        for data_directory in free {
            let claim = self.new_claim(data_directory, &map, &registered)?;
            self.add_new(data_directory, claim, deadline).await?;
        }
        self.move_off(leaving, member_count(data.len()), deadline).await?;
        for member in self.nodes.all() {
            member.give_up(&self.given_up).await.context("cannot record which members were given up")?;
        }
        for node in gone {
            // Remove the member from the shards last. If an earlier step fails, the next attempt still finds the member
            // in the shard map and repeats all steps.
            let removed = CommandBody::SetNodeState(SetNodeState { node, state: NodeState::Removed });
            self.client
                .submit(Route::ROOT, removed, deadline)
                .await
                .context("cannot remove a metadata member that was given up")?;
            remove_member(&self.client, node, deadline)
                .await
                .context("cannot remove a metadata member that was given up")?;
            tracing::warn!("removed metadata member {}, which was given up", node.0);
        }
        Ok(())
    }

    /// Removes each member whose disk is being drained, provided that at least `enough` other members exist.
    async fn move_off(&mut self, leaving: Vec<MetadataNode>, enough: usize, deadline: Instant) -> Result<()> {
        for member in leaving {
            let Some(identity) = member.identity() else { continue };
            let map = self.client.refresh_shard_map(deadline).await?;
            let others = map.hosts.iter().filter(|host| **host != identity.node).count();
            if others < enough {
                continue;
            }
            remove_member(&self.client, identity.node, deadline)
                .await
                .context("cannot move a metadata member off a disk that is being drained")?;
            let removed = CommandBody::SetNodeState(SetNodeState { node: identity.node, state: NodeState::Removed });
            self.client.submit(Route::ROOT, removed, deadline).await.context("cannot remove a metadata member")?;
            member.stop().await;
            self.nodes.remove(identity.node);
            self.given_up.insert(identity.node);
            tracing::info!("metadata member {} has left its disk, which is being drained", identity.node.0);
        }
        Ok(())
    }

    /// Returns the claim (the identifying random bytes) for a new member in this directory. It is the directory's claim
    /// plus a random suffix, which distinguishes the new member from earlier members in the same directory. If an
    /// earlier attempt already registered the new member, its claim is reused.
    fn new_claim(&self, data_directory: &Path, map: &ShardMap, registered: &Registered) -> Result<Bytes> {
        let directory = directories::claim(data_directory, &self.context.entropy)?;
        let is_begun = |node: &&MemberNode| {
            let is_former = map.hosts.contains(&node.node) || self.given_up.contains(&node.node);
            node.row.claim.starts_with(&directory) && node.row.state != NodeState::Removed && !is_former
        };
        let begun = registered.nodes.iter().find(is_begun).map(|node| node.row.claim.clone());
        Ok(begun.unwrap_or_else(|| [&directory[..], &self.context.entropy.bytes::<8>()].concat().into()))
    }

    async fn add_new(&mut self, data_directory: &Path, claim: Bytes, deadline: Instant) -> Result<()> {
        let member = match self.new_members.get(data_directory) {
            Some(member) => member.clone(),
            None => self.add(data_directory, directories::open(data_directory, directories::METADATA)?).await?,
        };
        self.new_members.insert(data_directory.to_owned(), member.clone());
        let profile = founder(&self.context, data_directory, NodeId(0))?.profile;
        let cluster = register::cluster(&self.context, &self.client, deadline).await?.cluster;
        let node = register::node(&self.client, cluster, claim, profile, deadline).await?;
        self.directory.put(node, member.service());
        add_member(&self.client, node, deadline).await.context("cannot add a metadata member")?;
        tracing::info!("added metadata member {} in {}", node.0, data_directory.display());
        Ok(())
    }
}

/// Reads the members in these directories. A member that cannot be read is logged and skipped.
async fn stopped_members(data: &[PathBuf]) -> Result<Vec<StoppedMember>> {
    let mut found = Vec::new();
    for data_directory in data.iter().filter(|directory| directories::has_metadata(directory)) {
        match read_member(data_directory).await {
            Ok(Some((disk, identity))) => {
                found.push(StoppedMember { data_directory: data_directory.clone(), disk, identity })
            }
            Ok(None) => {}
            Err(error) if matches!(error.downcast_ref(), Some(OpenDiskError::InUse { .. })) => return Err(error),
            Err(error) => tracing::error!(
                "the metadata in {} is not used, because it cannot be opened: {error:#}",
                data_directory.display()
            ),
        }
    }
    Ok(found)
}

async fn read_member(data_directory: &Path) -> Result<Option<(Arc<dyn Disk>, IdentityRecord)>> {
    let disk = directories::open(data_directory, directories::METADATA)?;
    let identity = read_identity(disk.as_ref()).await?;
    Ok(identity.map(|identity| (disk, identity)))
}

/// Describes one of the cluster's initial members. The member uses its directory's claim, so that a retry after a crash
/// registers the same node.
fn founder(context: &Context, data_directory: &Path, node: NodeId) -> Result<FounderNode> {
    let profile =
        register::profile(&format!("metadata in {}", data_directory.display()), String::new(), &["metadata"], "");
    Ok(FounderNode { node, profile, claim: directories::claim(data_directory, &context.entropy)? })
}

/// Returns whether a member lived in the directory of a disk that an operator has removed.
fn lost_its_disk(member: NodeId, registered: &Registered) -> bool {
    let removed = registered.disks.iter().filter(|disk| disk.row.state == DiskState::Removed);
    removed.into_iter().any(|disk| lived_in(member, &disk.row.claim, registered))
}

/// Returns whether a member lives in the directory of a disk that is being drained.
fn is_on_draining_disk(member: NodeId, registered: &Registered) -> bool {
    let mut draining = registered.disks.iter().filter(|disk| disk.row.state == DiskState::Draining);
    draining.any(|disk| lived_in(member, &disk.row.claim, registered))
}

/// Returns whether the directory holds an active disk. Returns `false` for the mount point of a missing disk.
fn has_working_disk(data_directory: &Path, registered: &Registered) -> bool {
    let Some(claim) = directories::known_claim(data_directory).ok().flatten() else { return false };
    let is_working = |row: &DiskRow| row.state == DiskState::Active && row.missing_since == UnixMillis(0);
    registered.disks.iter().any(|disk| disk.row.claim == claim && is_working(&disk.row))
}

/// Returns whether one of these members lived in the directory.
fn is_directory_of(data_directory: &Path, members: &[NodeId], registered: &Registered) -> bool {
    let claim = directories::known_claim(data_directory).ok().flatten();
    claim.is_some_and(|claim| members.iter().any(|member| lived_in(*member, &claim, registered)))
}

/// Returns whether a member lived in the directory with this claim.
fn lived_in(member: NodeId, directory: &Bytes, registered: &Registered) -> bool {
    registered.nodes.iter().any(|node| node.node == member && node.row.claim.starts_with(directory))
}
