//! Collects the status page: the data that `cairn admin status` prints. All nodes are asked at the same time, and a
//! node that does not answer in time counts as down.

mod doubts;
mod lines;
mod links;
mod may_fail;
mod members;
mod needed_voter;
mod processes;
mod space;
mod symptoms;
mod verdict;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use cairn_admin_listener::{
    BackupLine, ClusterVerdict, Detail, HealPage, JobLine, StatusPage, StatusSource, obstacles,
};
use cairn_catalog::query::{GetCluster, GetMembers, GetOpenSessions, ListDegraded, ListGarbage, Members, OpenSessions};
use cairn_catalog::rows;
use cairn_jobs::{Overview, Problem, ProblemKind, Scope};
use cairn_metadata::{Health, MetadataClient, MetadataError, NodeStatus, Redundancy, Route, ServiceError};
use cairn_placement::PlacementTable;
use cairn_rpc::{HttpTransport, Peer, Transport};
use cairn_runtime::{Context, Instant};
use cairn_storage::{DiskStatus, FragmentService, RemoteStorage};
use cairn_types::{DiskId, GroupCount, NodeId, ShardId};

use self::lines::Responses;
use self::may_fail::{Answers, Stored, classes_without_uploads};
use self::processes::OwnProblems;
use super::backups::Backups;
use super::lost_majority::cluster_advice;
use super::members::RunningMembers;
use super::process::Process;

pub(super) use self::doubts::DoubtProblems;
pub(super) use self::lines::shown_role;
pub(super) use self::links::LinkProblems;
pub(super) use self::needed_voter::ShardsInNeed;
pub(super) use self::processes::ProcessProblems;
pub(super) use self::space::{free_of_device, shares as device_shares, size_of_device};
pub(super) use self::verdict::metadata_obstacle;

const PAGE_WAIT_MAX: Duration = Duration::from_secs(4);
/// Longest time that the status page waits for the healer's count of blobs that lack a fragment. After an election in
/// the root shard, this count is unavailable until the healer's next turn.
const SUMMARY_WAIT_MAX: Duration = Duration::from_secs(3);
/// Like `SUMMARY_WAIT_MAX`, but for `cairn admin heal status`. This wait is longer, so that a new leader has time to
/// find out which disks are missing.
const NEW_LEADER_WAIT_MAX: Duration = Duration::from_secs(15);

/// Asks the whole cluster for its status.
pub(crate) struct ClusterStatus {
    context: Context,
    client: MetadataClient,
    transport: Arc<dyn Transport>,
    local: Option<(NodeId, Arc<dyn FragmentService>)>,
    /// Empty except in `cairn server`.
    own_members: RunningMembers,
    data_shards: u32,
    /// Set only in gateways and `cairn server`.
    jobs: OnceLock<Arc<Overview>>,
    backups: OnceLock<Arc<Backups>>,
    own: OwnProblems,
    /// Whether this is a `cairn server` that keeps the cluster key in its data directories.
    pub(super) keeps_key_on_disks: bool,
    /// The setting `cluster-key-file` of a `cairn server`, as an absolute path.
    pub(super) key_file: Option<PathBuf>,
}

impl ClusterStatus {
    /// Also starts to watch this process for problems. `local` is the storage node of this process, if it has one.
    pub(crate) fn new(
        process: &Process,
        client: MetadataClient,
        local: Option<(NodeId, Arc<dyn FragmentService>)>,
    ) -> Self {
        let context = process.context.clone();
        Self {
            transport: Arc::new(HttpTransport::new(context.clone(), process.security())),
            own: OwnProblems::watch(process, client.clone()),
            context,
            client,
            local,
            own_members: process.metadata.clone(),
            data_shards: process.platform.sizes().data_shards,
            jobs: OnceLock::new(),
            keeps_key_on_disks: false,
            key_file: None,
            backups: OnceLock::new(),
        }
    }

    pub(super) fn show_jobs(&self, overview: Arc<Overview>, backups: Arc<Backups>) {
        self.jobs.get_or_init(|| overview);
        self.backups.get_or_init(|| backups);
    }

    async fn backup(&self, deadline: Instant) -> Option<BackupLine> {
        self.backups.get()?.line(deadline).await
    }

    /// Returns the jobs, and the problems that the jobs and the standing rules report.
    async fn jobs(&self, detail: Detail, deadline: Instant) -> (Vec<JobLine>, Vec<Problem>) {
        let Some(overview) = self.jobs.get() else {
            let text = "only a gateway knows the problems of jobs, rules and other processes: ask one for its status";
            return (Vec::new(), vec![Problem { kind: ProblemKind::Unknown, scope: Scope::Other, text: text.into() }]);
        };
        let list = async { if detail == Detail::Brief { overview.list_recent().await } else { overview.list().await } };
        let jobs = self.context.clock.until(deadline, list).await.ok().and_then(Result::ok);
        let problems = overview.problems(jobs.as_deref(), deadline).await;
        (jobs.into_iter().flatten().map(JobLine::from).collect(), problems)
    }

    /// Returns the readable disks and their openings, as the storage nodes report them.
    pub(super) async fn working_disks(&self) -> BTreeMap<DiskId, u64> {
        let deadline = || self.context.clock.now() + PAGE_WAIT_MAX;
        let members = self.registered(deadline()).await;
        let responses = Responses { storage: self.storage(&members, deadline()).await, ..Responses::default() };
        responses.working_disks().map(|disk| (disk.disk, disk.opening)).collect()
    }

    /// Returns the registered nodes and disks, and the responses of those that answered.
    async fn members(&self, deadline: Instant) -> (Members, Responses) {
        let members = async {
            let members = self.registered(deadline).await;
            let storage = self.storage(&members, deadline).await;
            (members, storage)
        };
        let (answers, (members, storage), sessions) =
            futures::join!(self.client.status(deadline), members, self.sessions(deadline));
        let successors = successors(&answers);
        let metadata = own_answers(answers);
        let in_session = sessions.sessions.iter().map(|session| session.row.node).collect();
        (members, Responses { metadata, successors, storage, in_session, sessions })
    }

    /// Returns the command that continues without the missing metadata members, if too many are gone.
    fn lost_majority(&self, responses: &Responses) -> Option<String> {
        let of_cluster = || cluster_advice(&responses.metadata.values().collect::<Vec<_>>(), self.data_shards);
        self.own_members.lost_majority().or_else(of_cluster)
    }

    async fn registered(&self, deadline: Instant) -> Members {
        self.client.query(Route::ROOT, GetMembers, deadline).await.unwrap_or_default()
    }

    async fn cluster(&self, deadline: Instant) -> Option<rows::ClusterRow> {
        self.client.query(Route::ROOT, GetCluster, deadline).await.ok()?.cluster
    }

    /// Returns the registered sessions. Every gateway has one while it runs.
    async fn sessions(&self, deadline: Instant) -> OpenSessions {
        self.client.query(Route::ROOT, GetOpenSessions, deadline).await.unwrap_or_default()
    }

    async fn storage(&self, members: &Members, deadline: Instant) -> BTreeMap<NodeId, Vec<DiskStatus>> {
        let nodes = members.nodes.iter().filter(|member| member.row.profile.roles.iter().any(|role| role == "storage"));
        let asked = nodes.map(async |member| {
            let disks = match &self.local {
                Some((local, disks)) if *local == member.node => disks.status(deadline).await.ok(),
                _ => self.remote_disks(&member.row.profile, deadline).await,
            };
            Some((member.node, disks?))
        });
        futures::future::join_all(asked).await.into_iter().flatten().collect()
    }

    async fn remote_disks(&self, node: &rows::NodeProfile, deadline: Instant) -> Option<Vec<DiskStatus>> {
        let peer = Peer::named(node.address.parse().ok()?, &node.name);
        let remote = RemoteStorage::new(self.context.clone(), Arc::clone(&self.transport), peer);
        remote.status(deadline).await.ok()
    }

    /// Returns the healer's summary; `None` while there is none.
    async fn summary(&self) -> Option<Health> {
        self.client.health(self.context.clock.now() + SUMMARY_WAIT_MAX).await.ok()
    }

    /// Returns the numbers of blobs in the placement groups, and the ids of all shards.
    async fn stored(&self, deadline: Instant) -> Option<(Vec<GroupCount>, Vec<ShardId>)> {
        let map = self.client.shard_map(deadline).await.ok()?;
        let shards = map.shards.iter().map(|shard| shard.id).chain([ShardId::ROOT]).collect();
        Some((self.client.all_group_counts(deadline).await.ok()?, shards))
    }

    /// Returns two counts: the versions and parts that lack a fragment, and the rows of the garbage table. A count is
    /// `None` if a shard does not answer.
    async fn counts(&self, detail: Detail, deadline: Instant) -> (Option<u64>, Option<u64>) {
        let Ok(map) = self.client.shard_map(deadline).await else { return (None, None) };
        let shards: Vec<ShardId> = map.shards.iter().map(|shard| shard.id).collect();
        if detail == Detail::Brief {
            return (self.degraded(&shards, deadline).await, None);
        }
        futures::join!(self.degraded(&shards, deadline), self.garbage(&shards, deadline))
    }

    /// Counts the runs whose rows list a fragment as missing. A run is the list of blobs of one version or part.
    async fn degraded(&self, shards: &[ShardId], deadline: Instant) -> Option<u64> {
        // Queries that travel together wake each idle node once, instead of once for each shard.
        let asked = shards.iter().map(|shard| self.degraded_in(*shard, deadline));
        futures::future::join_all(asked).await.into_iter().sum()
    }

    async fn degraded_in(&self, shard: ShardId, deadline: Instant) -> Option<u64> {
        let (mut runs, mut query) = (0, ListDegraded { max: 1_000, ..ListDegraded::default() });
        loop {
            let page = self.client.query(Route::Shard(shard), query.clone(), deadline).await.ok()?;
            runs += page.entries.len() as u64;
            if page.next.is_empty() {
                return Some(runs);
            }
            query.after = page.next;
        }
    }

    async fn garbage(&self, shards: &[ShardId], deadline: Instant) -> Option<u64> {
        let mut rows = 0;
        for shard in shards {
            let mut query = ListGarbage { max: 1_000, ..ListGarbage::default() };
            loop {
                let Ok(page) = self.client.query(Route::Shard(*shard), query.clone(), deadline).await else {
                    return None;
                };
                rows += page.entries.len() as u64;
                match page.entries.last() {
                    Some(last) if page.more => query.after = last.id,
                    _ => break,
                }
            }
        }
        Some(rows)
    }
}

/// Returns the number of blobs below full redundancy, including those on missing disks; `None` while it is unknown.
fn endangered_blobs(health: &Health) -> Option<u64> {
    match &health.redundancy {
        Redundancy::Known(blobs) => Some(blobs.unreadable + blobs.by_spare_fragments.values().sum::<u64>()),
        Redundancy::Unknown(_) => None,
    }
}

fn unreadable_blobs(health: &Health) -> Option<u64> {
    match &health.redundancy {
        Redundancy::Known(blobs) => Some(blobs.unreadable),
        Redundancy::Unknown(_) => None,
    }
}

/// Returns the status of each metadata node that answers.
pub(super) async fn ask_metadata(client: &MetadataClient, deadline: Instant) -> BTreeMap<NodeId, NodeStatus> {
    own_answers(client.status(deadline).await)
}

type MetadataAnswer = (NodeId, Result<NodeStatus, ServiceError>);

/// Checks the id in each answer. If a node's directory was wiped, a different node now answers at its address.
fn own_answers(answers: Vec<MetadataAnswer>) -> BTreeMap<NodeId, NodeStatus> {
    let own = |(node, status): MetadataAnswer| Some((node, status.ok().filter(|status| status.node == node)?));
    answers.into_iter().filter_map(own).collect()
}

/// Returns the nodes at whose addresses an empty node answers, or a node that also answers under its own id.
fn successors(answers: &[MetadataAnswer]) -> BTreeMap<NodeId, NodeId> {
    let answered = || answers.iter().filter_map(|(asked, status)| Some((*asked, status.as_ref().ok()?)));
    let is_known = |other: &NodeStatus| {
        answered().any(|(asked, own)| asked == other.node && own.node == other.node && own.name == other.name)
    };
    let others = answered().filter(|(asked, status)| status.node != *asked);
    let successors = others.filter(|(_, status)| status.node == NodeId(0) || is_known(status));
    successors.map(|(asked, status)| (asked, status.node)).collect()
}

#[async_trait]
impl StatusSource for ClusterStatus {
    async fn status(&self, detail: Detail) -> StatusPage {
        let deadline = self.context.clock.now() + PAGE_WAIT_MAX;
        // All questions are asked at the same time, so that one slow node does not delay the questions to other nodes.
        let ((members, responses), cluster, format, map, (degraded_versions, garbage), summary, jobs, backup, stored) = futures::join!(
            self.members(deadline),
            self.cluster(deadline),
            self.client.format(ShardId::ROOT, deadline),
            self.client.cluster_map(deadline),
            self.counts(detail, deadline),
            self.summary(),
            self.jobs(detail, deadline),
            self.backup(deadline),
            self.stored(deadline)
        );
        let has_root = cluster.is_some();
        let disks = lines::disks(&members, &responses);
        // The map of an unfinished restore may be outdated, so it cannot prove that nothing is endangered.
        let is_map_trusted = cluster.as_ref().is_some_and(|row| row.unfinished_restore().is_none());
        let degraded_blobs = summary.as_ref().and_then(endangered_blobs).filter(|blobs| *blobs > 0 || is_map_trusted);
        let map = map.ok().flatten().map(|(_, map)| map);
        let nodes = lines::nodes(&members, &responses);
        let table = map.clone().map(|map| PlacementTable::new(Arc::new(map)));
        let classes_without_uploads =
            table.iter().flat_map(|table| classes_without_uploads(table, &responses)).collect();
        let space = table.as_ref().map(|table| space::usable(table, &nodes, &disks));
        let answers = Answers { members: &members, responses: &responses, nodes: &nodes, summary: summary.as_ref() };
        let may_fail = match (table, stored, &cluster, &format) {
            (Some(table), Some((counts, shards)), Some(cluster), Ok(root)) if is_map_trusted => {
                let key = self.key_copies(cluster, &members, &responses).await;
                answers.may_fail(Stored { table, counts, shards, key, format: root.format })
            }
            _ => None,
        };
        let (jobs, mut reported) = jobs;
        reported.extend(self.own.list(&nodes));
        reported.extend(self.own_members.divergences());
        reported.extend(members::of_full_devices(&responses));
        reported.extend(
            format.iter().filter_map(|root| members::of_upgrade(&members, root.format, self.context.clock.wall())),
        );
        StatusPage {
            space,
            disks_may_fail: may_fail.as_ref().map(|numbers| numbers.disks.without_loss.count),
            may_fail,
            classes_without_uploads,
            // The admin listener derives them from the other fields.
            problems: Vec::new(),
            notices: Vec::new(),
            cluster: cluster.as_ref().map(|row| row.cluster.to_string()),
            unfinished_restore: cluster
                .as_ref()
                .and_then(|row| Some(row.unfinished_restore()?.backup_taken.to_string())),
            region: cluster.map(|row| row.region_name),
            nodes,
            groups: map.as_ref().map(|map| lines::groups(map, &disks)),
            pools: map.map(|map| lines::pools(map, &disks, &responses)).unwrap_or_default(),
            disks,
            shards: lines::shards(&responses),
            degraded_versions,
            degraded_blobs,
            unreadable_blobs: degraded_blobs.and(summary.as_ref()).and_then(unreadable_blobs),
            obstacles: summary.as_ref().map(obstacles).unwrap_or_default(),
            garbage_rows: garbage,
            backup,
            jobs,
            reported,
            // A shard that has answered has a majority, even if some of its members were too slow for this page.
            lost_majority: self.lost_majority(&responses).filter(|_| degraded_versions.is_none() || !has_root),
            diverged_shards: lines::diverged_shards(&responses),
            upgrade: format.ok().and_then(|root| lines::upgrade(&root, &members, &responses)),
        }
    }

    async fn verdict(&self, leaving: Option<NodeId>) -> ClusterVerdict {
        let verdict = self.survey(leaving).await;
        verdict.unwrap_or_else(|error| ClusterVerdict::Unavailable(format!("the metadata does not answer: {error}")))
    }

    async fn heal(&self) -> Result<HealPage, MetadataError> {
        let deadline = self.context.clock.now() + NEW_LEADER_WAIT_MAX;
        let (health, is_restoring) =
            futures::try_join!(self.client.health(deadline), self.client.has_unfinished_restore(deadline))?;
        let page = HealPage::from(&health);
        Ok(if is_restoring { page.during_restore() } else { page })
    }
}
