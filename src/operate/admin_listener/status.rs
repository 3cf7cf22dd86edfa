//! The status page of a cluster: the JSON document that `cairn admin status` fetches and prints.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use cairn_jobs::{Problem, Scope};
use cairn_metadata::MetadataError;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_text::output::printable;
use cairn_types::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::heal_page::HealPage;
use super::may_fail::MayFail;
use super::problems::problems;
use super::procedures::JobLine;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// Leaves `garbage_rows` out. Counting them takes seconds after a mass deletion, which is too much for polling.
    /// Unused jobs are asked less often.
    Brief,
    Full,
}

#[async_trait]
pub trait StatusSource: Send + Sync + 'static {
    /// Collects the status of all nodes. A node that does not answer in time is reported as down.
    async fn status(&self, detail: Detail) -> StatusPage;

    /// Returns the healer's summary.
    async fn heal(&self) -> Result<HealPage, MetadataError>;

    /// Surveys all nodes to find out whether the cluster accepts writes. If `leaving` is set, also checks whether it is
    /// safe to stop that node now.
    async fn verdict(&self, leaving: Option<NodeId>) -> ClusterVerdict;
}

/// The answer to a health check. The strings are reasons for operators.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClusterVerdict {
    Fine,
    Unavailable(String),
    /// The cluster accepts writes, but the node that was asked about must not stop now.
    NodeNeeded(String),
}

/// The status of a cluster. A count is `None` if it is unknown because a shard did not answer.
#[derive(Serialize, Deserialize, Default, Debug)]
pub struct StatusPage {
    /// The id of the cluster. `None` before the cluster is created.
    pub cluster: Option<String>,
    pub region: Option<String>,
    pub nodes: Vec<NodeLine>,
    pub disks: Vec<DiskLine>,
    pub shards: Vec<ShardLine>,
    /// Empty unless a disk has a label or a class has its own pool.
    #[serde(default)]
    pub pools: Vec<PoolLine>,
    /// The room for objects in the default pool. `None` while the cluster map cannot be read.
    #[serde(default)]
    pub space: Option<UsableSpace>,
    /// How many placement groups exist, and how many are impaired. `None` while the cluster map cannot be read.
    pub groups: Option<GroupCounts>,
    /// The exact number of versions and parts whose rows list a fragment as missing.
    pub degraded_versions: Option<u64>,
    /// Number of blobs below full redundancy, including those with a fragment on a missing disk. The number comes from
    /// the healer's summary.
    pub degraded_blobs: Option<u64>,
    /// Those of `degraded_blobs` that have too few fragments to be read now.
    #[serde(default)]
    pub unreadable_blobs: Option<u64>,
    /// Reasons why places cannot leave their disks, with advice for the operator.
    #[serde(default)]
    pub obstacles: Vec<String>,
    /// Deleted objects and parts whose space is still to be freed.
    pub garbage_rows: Option<u64>,
    /// The background jobs. Only gateways and `cairn server` list them, and only from format 2 on.
    #[serde(default)]
    pub jobs: Vec<JobLine>,
    /// The automatic backups. Only gateways and `cairn server` know them, and only while the root shard answers.
    #[serde(default)]
    pub backup: Option<BackupLine>,
    /// While a restore is unfinished: the time at which its backup was taken.
    pub unfinished_restore: Option<String>,
    /// If too many metadata members are gone: the advice, with the command that continues without them.
    #[serde(default)]
    pub lost_majority: Option<String>,
    /// Shards whose members have written different rows for the same commands.
    #[serde(default)]
    pub diverged_shards: Vec<u32>,
    /// The upgrade to a new release that is under way. `None` if there is none.
    pub upgrade: Option<UpgradeLine>,
    /// How many more disks may fail without loss of data, whichever they are: `may_fail.disks.without_loss.count`.
    #[serde(default)]
    pub disks_may_fail: Option<u8>,
    /// `None` while a shard has no leader, a disk is not yet compared with the others, or a restore is unfinished.
    #[serde(default)]
    pub may_fail: Option<MayFail>,
    /// The storage classes whose pools refuse uploads, because too few disks take writes.
    #[serde(default)]
    pub classes_without_uploads: Vec<String>,
    /// Everything that an operator must act on, the most basic problem first.
    #[serde(default)]
    pub problems: Vec<ProblemLine>,
    /// Things that an operator should know, but that do not make `--check` fail.
    #[serde(default)]
    pub notices: Vec<ProblemLine>,
    /// The problems and notices that do not follow from the other fields, such as those of jobs and rules.
    #[serde(skip)]
    pub reported: Vec<Problem>,
}

impl StatusPage {
    /// Fills `problems` and `notices` from the other fields.
    pub fn list_problems(&mut self) {
        let (notices, found): (Vec<_>, Vec<_>) = problems(self).into_iter().partition(Problem::is_notice);
        self.problems = found.into_iter().map(ProblemLine::from).collect();
        self.notices = notices.into_iter().map(ProblemLine::from).collect();
    }
}

#[derive(Serialize, Deserialize, Debug)]
pub struct ProblemLine {
    /// The label `kind` of the metric `cairn_problems`.
    pub kind: String,
    /// `cluster` if `--check=cluster` fails for the problem, `other` if only `--check` does, and `notice` for a notice.
    #[serde(default)]
    pub scope: String,
    /// One line. Control characters are escaped.
    pub text: String,
}

impl ProblemLine {
    /// Returns whether `--check=cluster` fails for the problem. Release 0.2.0 sends no scope, and only such problems.
    pub fn concerns_cluster(&self) -> bool {
        matches!(self.scope.as_str(), "cluster" | "")
    }
}

impl From<Problem> for ProblemLine {
    fn from(problem: Problem) -> Self {
        let scope = match problem.scope {
            Scope::Cluster => "cluster",
            Scope::Other => "other",
            Scope::Notice => "notice",
        };
        Self { kind: problem.kind.label().to_owned(), scope: scope.to_owned(), text: printable(&problem.text) }
    }
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct NodeLine {
    pub node: u64,
    pub name: String,
    /// The roles, separated by spaces.
    pub role: String,
    /// The node's network address. Empty for a metadata member inside `cairn server`, which has none.
    pub address: String,
    /// The node's setting `zone`; empty if it has none.
    #[serde(default)]
    pub zone: String,
    /// Set if another metadata node answers at this node's address: its id, or 0 if its directory is empty.
    #[serde(default)]
    pub answers_as: Option<u64>,
    pub up: bool,
}

impl NodeLine {
    /// The role that the page shows for a replicator.
    pub const REPLICATOR: &str = "replicator";

    /// Returns the roles with which the node has registered. Unlike the shown role, they never depend on whether the
    /// node runs, so a metric with this label stays one series.
    pub(crate) fn registered_role(&self) -> &str {
        if self.role == Self::REPLICATOR { "gateway" } else { &self.role }
    }
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct DiskLine {
    pub disk: u64,
    pub node: u64,
    /// `active`, `fenced` (only serves reads) or `draining`; `failed` if the disk cannot be read; `missing` if its node
    /// has started without it; `down` if its node does not answer.
    pub state: String,
    /// The directory where the disk was most recently mounted.
    pub directory: String,
    /// Disks of one machine with the same value share a device.
    #[serde(default)]
    pub device: String,
    /// Size of the device.
    pub capacity_bytes: u64,
    /// Free space of the device; 0 if the disk is full.
    #[serde(default)]
    pub free_bytes: u64,
    /// Bytes occupied by fragments, including deleted fragments whose space is not yet reclaimed.
    pub used_bytes: u64,
    /// Payload bytes of the fragments that are not deleted.
    pub live_bytes: u64,
    pub fragments: u64,
    /// Bytes that must become free before a full disk takes new data; 0 if the disk is not full.
    #[serde(default)]
    pub missing_bytes: u64,
    /// Whether writes have recently waited for the device for seconds.
    #[serde(default)]
    pub is_slow: bool,
    /// Above 0 while the only disk of `cairn server` is idle, and is not probed so that it can sleep. `state` is then
    /// this many seconds old.
    #[serde(default)]
    pub unchecked_seconds: u64,
}

impl DiskLine {
    /// Groups disks by their device. A disk whose device is unknown is alone in its group.
    pub fn by_device<'a>(nodes: &[NodeLine], disks: &[&'a Self]) -> Vec<Vec<&'a Self>> {
        // The name of a device is unique only within one machine.
        let hosts: BTreeMap<u64, Option<&str>> =
            nodes.iter().map(|line| (line.node, line.address.rsplit_once(':').map(|(host, _)| host))).collect();
        let mut devices: BTreeMap<_, Vec<&Self>> = BTreeMap::new();
        for line in disks {
            let unnamed = line.device.is_empty().then_some(line.disk);
            devices.entry((hosts.get(&line.node), line.device.as_str(), unnamed)).or_default().push(line);
        }
        devices.into_values().collect()
    }
}

#[derive(Serialize, Deserialize, Debug)]
pub struct PoolLine {
    /// `STANDARD` for the default pool.
    pub class: String,
    /// Pools with the same label share their disks, and so their free bytes.
    pub label: String,
    pub geometry: String,
    /// `disks`, `nodes` or `zones`: no two fragments of a blob share one.
    pub across: String,
    pub disks: Vec<u64>,
    /// Free space of the disks that take writes.
    pub free_bytes: u64,
    /// Whether enough disks work and have room for a new blob.
    pub takes_writes: bool,
    /// Whether the pool depends on a single disk or node, although the default pool survives such a failure.
    pub is_fragile: bool,
}

/// Bytes of objects, without their parity. A device that holds several disks counts once.
#[derive(Serialize, Deserialize, Debug, PartialEq, Eq)]
pub struct UsableSpace {
    /// An estimate of the bytes that still fit.
    pub free_bytes: u64,
    /// The bytes that would fit if the same disks were empty.
    pub total_bytes: u64,
}

#[derive(Serialize, Deserialize, Debug, PartialEq, Eq)]
pub struct GroupCounts {
    pub all: u64,
    /// Number of groups with a disk that is down or gone. Their objects have less redundancy.
    pub impaired: u64,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct ShardLine {
    /// The id of the shard; 0 is the root shard.
    pub shard: u32,
    pub leader: Option<u64>,
    pub members: Vec<MemberLine>,
}

#[derive(Serialize, Deserialize, Default, Debug)]
pub struct MemberLine {
    pub node: u64,
    /// Number of log entries by which the member lags behind the leader. `None` if the shard has no leader.
    pub lag_entries: Option<u64>,
    /// Why the member has failed; `None` if it is healthy. A failed member still counts as a member. So if one of three
    /// members has failed, the other two are both needed for a majority.
    #[serde(default)]
    pub failure: Option<String>,
    /// Whether the member is still starting, or lags many log entries behind its leader. If so, its node fails the
    /// health check `ready`.
    #[serde(default)]
    pub is_catching_up: bool,
    /// Whether the member only receives the log, and does not count for a majority.
    #[serde(default)]
    pub is_learner: bool,
    /// Whether this is the learner of a sole voter, and has every acknowledged write.
    #[serde(default)]
    pub is_in_step: bool,
    /// Whether the syncs of the member's log have recently taken seconds.
    #[serde(default)]
    pub is_slow: bool,
}

/// The last automatic backup of the metadata, and the last download of one.
#[derive(Serialize, Deserialize, Default, Debug)]
pub struct BackupLine {
    /// The setting `backup-to` of the process that answers, or `data directories`. `None` if backups are off.
    pub to: Option<String>,
    /// When the last complete backup began. `None` if there is none.
    pub taken: Option<String>,
    pub age_seconds: Option<u64>,
    pub bytes: Option<u64>,
    /// Its copies, each as a path or as `REMOTE/BUCKET/KEY`.
    pub files: Vec<String>,
    /// When `metadata/backup` last handed out a whole backup, to the command or to the console. `None` if no such
    /// time is known. Cairn cannot tell whether the file was kept.
    #[serde(default)]
    pub downloaded: Option<String>,
    #[serde(default)]
    pub downloaded_age_seconds: Option<u64>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct UpgradeLine {
    /// The new release.
    pub release: String,
    /// Whether the cluster can still return to the old release. False once `cairn cluster upgrade finish` has begun.
    pub can_roll_back: bool,
}

/// Lets callers share the result of one survey, which asks every node for its state. A survey is expensive, and anybody
/// can trigger one by requesting a health check or the metrics.
///
/// Holds the last result and its time. The lock is held during a survey, so concurrent callers share that survey.
pub struct SurveyCache<T>(Arc<Mutex<Option<(Instant, T)>>>);

impl<T> Default for SurveyCache<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone + Send + 'static> SurveyCache<T> {
    /// Returns the last result if it is younger than `age_max`, and otherwise runs `survey`. Returns `None` if the
    /// process stops.
    ///
    /// # Cancel safety
    /// The survey runs in its own task, so it goes on if the caller is dropped. Otherwise a client could start any
    /// number of surveys by hanging up after each request.
    pub async fn get(
        &self,
        context: &Context,
        age_max: Duration,
        survey: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let clock = context.clock.clone();
        let mut last = Arc::clone(&self.0).lock_owned().await;
        if let Some((made, result)) = &*last
            && clock.now() < *made + age_max
        {
            return Some(result.clone());
        }
        let task = context.tasks.spawn("cluster survey", OnExit::Ignore, async move {
            let result = survey.await;
            *last = Some((clock.now(), result.clone()));
            result
        });
        task.await.ok()
    }
}
