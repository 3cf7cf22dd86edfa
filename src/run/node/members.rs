//! The metadata members of `cairn server`, each on a data directory of its own. A member is opened when its directory
//! is mounted, and closed when the directory goes away. `member_changes` decides which members are added and removed.
//!
//! # Invariants
//! A member that was given up (excluded for good, for example because it was replaced) never runs again, even if its
//! directory returns.
//!
//! # Concurrency
//! Work on a directory runs in a task, and each directory has at most one such task. So a device that hangs does not
//! block the others.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_catalog::rows::{ClusterRow, NodeProfile};
use cairn_directories as directories;
use cairn_jobs::Problem;
use cairn_metadata::limits::VOTERS_DEFAULT;
use cairn_metadata::{
    HealthBoard, IdentityRecord, MetadataClient, MetadataCopies, MetadataNode, NodeStatus, ShardStatus, add_member,
};
use cairn_runtime::disk::names_full;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Instant, OnExit, TaskHandle, files, kv};
use cairn_types::{ClusterId, NodeId, ShardId};
use futures::future::join_all;
use parking_lot::Mutex;

use super::directory_use::{ExaminedDirectory, absolute};
use super::examine::{in_directory, is_being_read, join_until, make_space_on_all};
use super::lost_majority::{ServerPlaces, SteadyMessage, server_advice};
use super::open_member::{MemberOpener, OpenMember, identity_in, set_aside};
use crate::founding::FounderNode;
use crate::{divergence, format0, register};

/// Pause between two checks of the directories, and the longest wait for one check.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Pause before a directory is tried again after an error.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Longest wait for a new member to open and join. The member copies the rows afterwards.
const ADD_WAIT_MAX: Duration = Duration::from_secs(15);

/// If a server makes no progress for this time, it logs that it lacks a majority.
const MAJORITY_NOTICE_AFTER: Duration = Duration::from_secs(5);

/// Replaces `MAJORITY_NOTICE_AFTER` at the start, once every directory has answered. A second check confirms it.
const QUICK_NOTICE_AFTER: Duration = Duration::from_millis(500);

/// The metadata members that run in this process; clones share them. The members must be stopped before the process
/// ends, even if the start of the process failed. Otherwise their tasks log errors when their files are closed.
#[derive(Clone, Default)]
pub struct RunningMembers {
    open: Arc<Mutex<BTreeMap<PathBuf, OpenMember>>>,
    /// The message for the operator while too many members are gone.
    lost_majority: Arc<Mutex<SteadyMessage>>,
    /// The setting `cluster-key-file`, which a restore needs too.
    key_file: Arc<OnceLock<PathBuf>>,
    /// The directories that have the note of `divergence`.
    diverged: Arc<Mutex<BTreeSet<PathBuf>>>,
}

impl RunningMembers {
    /// Returns the `HealthBoard` of the member that leads the root shard, if that member runs in this process. The
    /// healer reads the reports of the storage nodes from this board.
    pub(crate) fn leading_board(&self) -> Option<Arc<HealthBoard>> {
        self.all().iter().map(MetadataNode::health_board).find(|board| board.is_leading())
    }

    /// Returns each member with its data directory.
    pub fn by_directory(&self) -> Vec<(PathBuf, MetadataNode)> {
        self.open.lock().iter().map(|(path, member)| (path.clone(), member.node.clone())).collect()
    }

    pub(super) fn all(&self) -> Vec<MetadataNode> {
        self.open.lock().values().map(|member| member.node.clone()).collect()
    }

    /// Returns why the server is not ready: some shard lacks a majority of working members. Slow and full members
    /// count as working, because they still serve some requests.
    pub(super) fn obstacle(&self) -> Option<String> {
        let members: Vec<OpenMember> = self.open.lock().values().cloned().collect();
        let status = |member: &OpenMember| {
            let mut status = member.node.status();
            if kv::lasting_failure(member.engine()).is_some() {
                status.shards.clear();
            }
            status
        };
        let ShardId(shard) = shard_without_majority(&members.iter().map(status).collect::<Vec<_>>())?;
        let advice = self.lost_majority().unwrap_or_else(|| "see the log and `cairn admin status`".to_owned());
        Some(format!("shard {shard} lacks a majority of working members: {advice}"))
    }

    /// Returns which directories are missing and which command continues without them, if too many members are gone.
    pub(crate) fn lost_majority(&self) -> Option<String> {
        self.lost_majority.lock().shown()
    }

    /// Returns a problem for each member that was set aside, and may have changes that the server lacks.
    pub(crate) fn divergences(&self) -> Vec<Problem> {
        self.diverged.lock().iter().map(|path| divergence::problem(path)).collect()
    }

    /// Names the configured file of the cluster key, for the command that [`RunningMembers::lost_majority`] prints.
    pub(super) fn name_key_file(&self, file: &Path) {
        self.key_file.get_or_init(|| absolute(file).into());
    }

    fn get(&self, path: &Path) -> Option<OpenMember> {
        self.open.lock().get(path).cloned()
    }

    /// Stops all members concurrently. If they stopped one by one, the last members would keep trying to reach a
    /// majority.
    pub async fn stop(&self) {
        let members = std::mem::take(&mut *self.open.lock());
        join_all(members.values().map(|member| member.node.stop())).await;
    }
}

/// The metadata of this process: its members and their directories.
pub(crate) struct Members {
    pub client: MetadataClient,
    pub(super) cluster: ClusterId,
    pub(super) opener: MemberOpener,
    pub(super) running: RunningMembers,
    pub(super) given_up: Mutex<BTreeSet<NodeId>>,
    /// After a restore from a backup: all members with lower ids are given up too.
    given_up_below: Mutex<NodeId>,
    /// The result of the last check of each directory, by absolute path.
    found: Mutex<BTreeMap<PathBuf, Found>>,
    /// Directories that a task is using right now.
    busy: Mutex<BTreeSet<PathBuf>>,
}

/// Whether a data directory holds a metadata member, or could take one.
enum Found {
    Member,
    /// A disk that has no member, and has enough free space for one.
    FreeDisk(FreeDisk),
    FullDisk,
    /// A member that was given up. It is set aside once another member runs, and can be compared with it.
    GivenUp,
    NoDisk,
    Failure {
        reason: String,
        retry: Instant,
    },
}

/// A data directory that can take a new member.
#[derive(Clone)]
pub(super) struct FreeDisk {
    pub(super) path: PathBuf,
    /// The random bytes that identify the directory.
    pub(super) claim: Bytes,
    /// Free bytes beyond the reserve.
    pub(super) room_bytes: u64,
}

/// Returns the number of members that found a cluster. `member_changes` adds the others right afterwards.
fn founder_count(disks: usize) -> usize {
    if disks >= VOTERS_DEFAULT { VOTERS_DEFAULT } else { 1 }
}

impl Members {
    fn new(mut opener: MemberOpener, running: &RunningMembers, cluster: ClusterId) -> Arc<Self> {
        opener.settings.heartbeat = cairn_metadata::limits::LOCAL_HEARTBEAT;
        // Until `member_changes` has chosen the shape, and in offline commands, the shards keep all members.
        opener.settings.copies = MetadataCopies::Five;
        Arc::new(Self {
            client: MetadataClient::new(opener.context.clone(), opener.directory.clone()),
            cluster,
            opener,
            running: running.clone(),
            given_up: Mutex::default(),
            given_up_below: Mutex::default(),
            found: Mutex::default(),
            busy: Mutex::default(),
        })
    }

    /// Opens the members of an existing cluster, and waits until the root shard answers. There is no time limit: if
    /// most members are missing, this waits until enough of their disks are mounted.
    pub(super) async fn open(
        mut opener: MemberOpener,
        data: &[ExaminedDirectory],
        running: &RunningMembers,
    ) -> Result<(Arc<Self>, ClusterRow)> {
        opener.settings.is_rehearsal = data.iter().any(|one| one.is_rehearsal);
        let cluster = data.iter().find_map(ExaminedDirectory::cluster).context("no directory holds a Cairn disk")?;
        let members = Self::new(opener, running, cluster);
        make_space_on_all(data).await;
        // Read the lists of given-up members before any member runs. Otherwise two given-up members could start and
        // elect a leader of their own.
        let disks = data.iter().filter(|one| one.cluster().is_some()).map(|one| identity_in(&one.directory));
        let identities = join_until(disks, |read| 2 * read.iter().flatten().count() >= read.len()).await;
        let identities = identities.into_iter().filter_map(|read| read?.ok()?).filter(|one| one.cluster == cluster);
        identities.for_each(|identity| members.learn_given_up(identity));
        let paths: Vec<PathBuf> = data.iter().map(|one| one.path().into()).collect();
        let row = members.wait_for_majority(&paths).await;
        Ok((members, row))
    }

    /// Opens the members of a new cluster. If an earlier first start crashed, the cluster and its members keep their
    /// ids.
    pub(super) async fn open_first(
        opener: MemberOpener,
        data: &[PathBuf],
        running: &RunningMembers,
    ) -> Result<(Arc<Self>, Vec<FounderNode>)> {
        let ids: Vec<NodeId> = (1..=founder_count(data.len()) as u64).map(NodeId).collect();
        let (mut cluster, mut begun, mut free) =
            (ClusterId(opener.context.entropy.bytes()), BTreeMap::new(), Vec::new());
        for path in data.iter().map(|path| PathBuf::from(absolute(path))) {
            match identity_in(&path).await? {
                Some(identity) if identity.founders != ids => bail!(
                    "an earlier first start did not finish, and used other data directories: start the server with \
                     those directories, or empty all directories"
                ),
                Some(identity) => {
                    cluster = identity.cluster;
                    begun.insert(identity.node, path);
                }
                None => free.push(path),
            }
        }
        let members = Self::new(opener, running, cluster);
        let (mut free, mut founders) = (free.into_iter(), Vec::new());
        for node in ids {
            let path = begun.remove(&node).or_else(|| free.next()).context("two directories hold the same member")?;
            members.opener.directory.put(node, members.open_in(&path).await?.service());
            // The member uses the claim (the identifying random bytes) of its directory. So if the first start is
            // repeated, it registers the same node again.
            let claim = directories::claim(&path, &members.opener.context.entropy)?;
            founders.push(FounderNode { node, profile: member_profile(&path), claim });
        }
        Ok((members, founders))
    }

    async fn wait_for_majority(self: &Arc<Self>, paths: &[PathBuf]) -> ClusterRow {
        let context = &self.opener.context;
        loop {
            self.check_directories(paths).await;
            let until = context.clock.now() + CHECK_INTERVAL;
            // Wait briefly for all members to start. Otherwise the first status page could show a slower one as failed.
            join_all(self.running.all().iter().map(|member| member.started(until))).await;
            let have_all_answered = self.busy.lock().is_empty();
            self.note_majority(paths, if have_all_answered { QUICK_NOTICE_AFTER } else { MAJORITY_NOTICE_AFTER });
            if let Ok(row) = register::cluster(context, &self.client, context.clock.now() + CHECK_INTERVAL).await {
                self.note_majority(paths, MAJORITY_NOTICE_AFTER);
                return row;
            }
        }
    }

    /// Logs once that too many members are gone, after the cause has stayed the same for `patience`.
    fn note_majority(&self, paths: &[PathBuf], patience: Duration) {
        let message = self.advice(paths).map(|advice| {
            let troubles: String = paths.iter().filter_map(|path| self.trouble(path)).collect();
            // A full disk has lost nothing, so advise no command that would give up its member.
            if paths.iter().any(|path| self.is_full(path)) {
                return format!(
                    "{troubles}Free some space, or destroy the snapshots that hold it, and mount any missing disk: \
                     the server then goes on by itself"
                );
            }
            format!("{troubles}Mount the missing disks: the server then goes on by itself. {advice}")
        });
        let now = self.opener.context.clock.now();
        if let Some(message) = self.running.lost_majority.lock().note(message, now, patience) {
            tracing::error!("waiting for a majority of the metadata members. {message}");
        }
    }

    /// Returns the command that continues without the missing members; `None` if each shard has a majority.
    fn advice(&self, paths: &[PathBuf]) -> Option<String> {
        // A directory that fails or hangs would make the command fail or hang too.
        let is_usable = |path: &&PathBuf| {
            self.running.get(path).is_some()
                || self.found.lock().get(*path).is_some_and(|found| !matches!(found, Found::Failure { .. }))
        };
        let with_member = |path: &PathBuf| (path.clone(), self.running.get(path).map(|member| member.node.status()));
        let directories: BTreeMap<_, _> = paths.iter().filter(is_usable).map(with_member).collect();
        if directories.is_empty() {
            return Some("No data directory can be used: mend one of them first".to_owned());
        }
        let places = ServerPlaces { directories: &directories, key_file: self.running.key_file.get() };
        server_advice(&places, self.opener.data_shards)
    }

    /// Returns whether the member in a directory cannot be opened for lack of space.
    fn is_full(&self, path: &Path) -> bool {
        matches!(self.found.lock().get(path), Some(Found::Failure { reason, .. }) if names_full(reason))
    }

    /// Describes the problem of a directory for the log, for example "/srv/disk1 is empty. ".
    fn trouble(&self, path: &Path) -> Option<String> {
        let quarantine = self.running.get(path).and_then(|member| member.node.quarantine());
        let trouble = match self.found.lock().get(path) {
            None => "does not answer".to_owned(),
            Some(Found::NoDisk) => "is empty".to_owned(),
            Some(Found::Failure { reason, .. }) if names_full(reason) => "is full".to_owned(),
            Some(Found::Failure { reason, .. }) => {
                format!("cannot be used: {reason}. It may have the newest changes, so keep a copy of it")
            }
            Some(Found::Member) => format!("has a quarantined member: {}", quarantine?),
            Some(Found::FreeDisk(_) | Found::FullDisk | Found::GivenUp) => return None,
        };
        Some(format!("{} {trouble}. ", path.display()))
    }

    /// Checks the directories of a running server, and reports a lost majority.
    pub(super) async fn check(self: &Arc<Self>, paths: &[PathBuf]) {
        self.check_directories(paths).await;
        self.note_majority(paths, MAJORITY_NOTICE_AFTER);
    }

    /// Opens the members in mounted directories, and closes members that were given up or whose disk was unmounted.
    /// Slow checks finish in the background.
    async fn check_directories(self: &Arc<Self>, paths: &[PathBuf]) {
        let paths: BTreeSet<PathBuf> = self.running.open.lock().keys().chain(paths).cloned().collect();
        self.found.lock().retain(|path, _| paths.contains(path));
        let begin = |path: &PathBuf| self.work_on(path, Arc::clone(self).check_one(path.clone()));
        // Do not wait for the check of a directory that `examine` is still reading. That directory hangs, and the
        // server has already waited for it during startup.
        let checks: Vec<_> = paths.iter().filter_map(|path| begin(path).filter(|_| !is_being_read(path))).collect();
        let _ = self.opener.context.clock.within(CHECK_INTERVAL, join_all(checks)).await;
    }

    /// Runs `work` in a task, and stores the result in `found`. Does nothing and returns `None` if another task works
    /// on the directory, or if the directory failed less than `RETRY_PAUSE` ago.
    fn work_on(
        self: &Arc<Self>,
        path: &Path,
        work: impl Future<Output = Result<Found>> + Send + 'static,
    ) -> Option<TaskHandle<()>> {
        let now = self.opener.context.clock.now();
        let has_failed = matches!(self.found.lock().get(path), Some(Found::Failure { retry, .. }) if now < *retry);
        if has_failed || !self.busy.lock().insert(path.to_owned()) {
            return None;
        }
        let (members, path) = (Arc::clone(self), path.to_owned());
        Some(self.opener.context.tasks.spawn("metadata directory", OnExit::Ignore, async move {
            if let Either::Right(found) = select(members.opener.context.tasks.shutdown_requested(), work).await {
                members.note(&path, found);
                members.busy.lock().remove(&path);
            }
        }))
    }

    fn note(&self, path: &Path, found: Result<Found>) {
        let mut all = self.found.lock();
        let found = found.unwrap_or_else(|error| {
            if !matches!(all.get(path), Some(Found::Failure { .. })) {
                tracing::error!("{} is not used for metadata: {error:#}", path.display());
            }
            Found::Failure { reason: format!("{error:#}"), retry: self.opener.context.clock.now() + RETRY_PAUSE }
        });
        all.insert(path.to_owned(), found);
    }

    async fn check_one(self: Arc<Self>, path: PathBuf) -> Result<Found> {
        if self.keeps_running(&path).await? {
            if self.running.diverged.lock().contains(&path) {
                self.read_divergence(&path).await?;
            }
            return Ok(Found::Member);
        }
        self.close_in(&path).await;
        self.read_divergence(&path).await?;
        if self.running.all().iter().any(is_working) {
            let cluster = self.cluster;
            in_directory(&path, move |path| format0::set_straggler_aside(path, cluster)).await?;
        }
        let Some(identity) = identity_in(&path).await? else { return in_directory(&path, without_member).await };
        if identity.cluster != self.cluster {
            bail!("its member belongs to another cluster, {}", identity.cluster);
        }
        if self.is_given_up(identity.node) {
            let running = self.running.all();
            if running.is_empty() {
                return Ok(Found::GivenUp);
            }
            divergence::note(&self.opener.context, &path, &identity, &running).await?;
            self.read_divergence(&path).await?;
            set_aside(&path, identity.node).await?;
            return in_directory(&path, without_member).await;
        }
        if self.opener.directory.get(identity.node).is_some() {
            bail!("its member, {}, already runs in another directory: remove the copy", identity.node.0);
        }
        self.learn_given_up(identity);
        self.open_in(&path).await?;
        Ok(Found::Member)
    }

    async fn read_divergence(&self, path: &Path) -> Result<()> {
        let has_note = in_directory(path, |path| Ok(files::exists(&path.join(directories::DIVERGED)))).await?;
        let mut diverged = self.running.diverged.lock();
        if has_note {
            diverged.insert(path.to_owned());
        } else {
            diverged.remove(path);
        }
        Ok(())
    }

    /// Returns whether a member runs in the directory and should keep running. If so, also tells that member which
    /// other members were given up.
    async fn keeps_running(&self, path: &Path) -> Result<bool> {
        let Some(member) = self.running.get(path) else { return Ok(false) };
        let given_up = self.given_up.lock().clone();
        if member.id().is_none_or(|id| self.is_given_up(id)) || member.has_left(path).await? {
            return Ok(false);
        }
        if member.should_reopen(path).await {
            return Ok(false);
        }
        if let Err(error) = member.node.give_up(&given_up).await {
            tracing::warn!(%error, "cannot record in {} which metadata members were given up", path.display());
        }
        Ok(true)
    }

    fn learn_given_up(&self, identity: IdentityRecord) {
        self.given_up.lock().extend(identity.given_up);
        let mut below = self.given_up_below.lock();
        *below = identity.given_up_below.max(*below);
    }

    fn is_given_up(&self, member: NodeId) -> bool {
        member < *self.given_up_below.lock() || self.given_up.lock().contains(&member)
    }

    async fn open_in(&self, path: &Path) -> Result<MetadataNode> {
        let member = self.opener.open(path).await?;
        self.running.open.lock().insert(path.to_owned(), member.clone());
        Ok(member.node)
    }

    async fn close_in(&self, path: &Path) {
        let Some(member) = self.running.open.lock().remove(path) else { return };
        if let Some(id) = member.id() {
            self.opener.directory.remove(id);
        }
        // Tell the other members at once, so that the status stops counting this member as a voter. If the status still
        // showed "3 voters", an operator might remove another disk.
        self.running.all().iter().for_each(|other| other.health_board().forget_voters());
        member.close().await;
    }

    /// Returns the directories that can take a new member.
    pub(super) fn free_directories(&self) -> Vec<FreeDisk> {
        let busy = self.busy.lock().clone();
        let free = |(path, found): (&PathBuf, &Found)| match found {
            Found::FreeDisk(disk) if !busy.contains(path) => Some(disk.clone()),
            _ => None,
        };
        self.found.lock().iter().filter_map(free).collect()
    }

    /// Adds a new member in the free directory `path`. `claim` is the claim of that directory. A failure is logged.
    pub(super) async fn add(self: &Arc<Self>, path: &Path, claim: Bytes) {
        if let Some(task) = self.work_on(path, Arc::clone(self).add_in(path.to_owned(), claim)) {
            let _ = self.opener.context.clock.within(ADD_WAIT_MAX, task).await;
        }
    }

    async fn add_in(self: Arc<Self>, path: PathBuf, directory_claim: Bytes) -> Result<Found> {
        let context = &self.opener.context;
        // A member that has lost its identity file may have left a log or rows here.
        in_directory(&path, |path| directories::set_metadata_aside(path, NodeId(0))).await?;
        let member = self.open_in(&path).await?;
        // Append random bytes to the claim. The same claim always gets the same node id, so with the directory's claim
        // alone, the new member could get the id of an earlier member in this directory.
        let claim = [&directory_claim[..], &context.entropy.bytes::<8>()].concat().into();
        let deadline = context.clock.now() + ADD_WAIT_MAX;
        let node = register::node(&self.client, self.cluster, claim, member_profile(&path), deadline).await?;
        self.opener.directory.put(node, member.service());
        let added = add_member(&self.client, node, deadline).await;
        if member.identity().is_none() {
            self.opener.directory.remove(node);
        }
        added.context("cannot add a metadata member")?;
        tracing::info!("added metadata member {} in {}", node.0, path.display());
        Ok(Found::Member)
    }
}

/// Returns whether a member takes part in all of its shards.
pub(super) fn is_working(member: &MetadataNode) -> bool {
    let status = member.status();
    status.is_started && status.quarantine.is_empty() && status.shards.iter().all(|shard| shard.failure.is_empty())
}

/// Returns a shard in which at most half of the voters run. `members` are the statuses of all members that are open.
fn shard_without_majority(members: &[NodeStatus]) -> Option<ShardId> {
    let hosted = members.iter().flat_map(|member| member.hosted.iter().copied());
    let shards: BTreeSet<ShardId> = hosted.chain([ShardId::ROOT]).collect();
    shards.into_iter().find(|shard| {
        let mut running: BTreeMap<NodeId, &ShardStatus> = BTreeMap::new();
        for member in members.iter().filter(|member| member.quarantine.is_empty()) {
            let own = member.shards.iter().find(|own| own.shard == *shard && own.failure.is_empty());
            running.extend(own.map(|own| (member.node, own)));
        }
        // The member with the longest log knows the newest voters.
        let Some(newest) = running.values().max_by_key(|own| own.last) else { return true };
        let voters = || newest.members.iter().filter(|member| member.is_voter);
        2 * voters().filter(|voter| running.contains_key(&voter.node)).count() <= voters().count()
    })
}

/// Examines a directory that has no member.
fn without_member(path: &Path) -> Result<Found> {
    let Some(claim) = directories::known_claim(path)? else { return Ok(Found::NoDisk) };
    let space = files::space(path)?;
    Ok(match space.free_bytes.checked_sub(kv::reserve_bytes(space.total_bytes)) {
        Some(room_bytes) => Found::FreeDisk(FreeDisk { path: path.to_owned(), claim, room_bytes }),
        None => Found::FullDisk,
    })
}

pub fn member_profile(path: &Path) -> NodeProfile {
    register::profile(&format!("metadata in {}", path.display()), String::new(), &["metadata"], "")
}
