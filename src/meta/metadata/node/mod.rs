//! A metadata node: members of some shards, with one log and one key-value engine for all of them.
//!
//! # Invariants
//! A quarantined node neither votes nor answers, even after a restart (invariant R8 in docs/internals/invariants.md).
//!
//! Each start of a node has a higher *generation* number. A restarted node takes part in a shard only after a majority
//! of that shard has recorded the new generation. So peers notice if a node runs on an old copy of its directory.
//!
//! An operator can *give up* a member, which declares it lost for good. If that member returns, the others refuse it,
//! and it quarantines itself.
//!
//! A node with an empty directory waits to be invited; it never forms a cluster by itself.
//!
//! # Crash
//! A node whose log cannot be written stops answering until it is restarted. If the entries of one shard cannot be
//! applied, only this shard stops.

mod answers;
mod clock_watch;
mod compare;
mod export;
mod feed_space;
mod flush;
mod heartbeats;
mod hosting;
mod identity;
mod join;
mod lag_notes;
mod members;
mod offline;
mod open;
mod peers;
mod recover;
mod recover_shards;
mod rehearsal;
mod renewals;
mod renumber;
mod restart;
mod restore;
mod restored_rows;
mod service;
mod settings;
mod shard;
mod start;
mod status;
mod step_down;
mod trusted_time;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use cairn_runtime::disk::Disk;
use cairn_runtime::kv::Kv;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::{Context, Instant, boxed, watch};
use cairn_types::{FormatNumber, Generation, LogIndex, NodeId, ShardId};
use parking_lot::{Mutex, RwLock};

use self::flush::LogSpace;
use self::identity::write_identity;
pub use self::identity::{HostedShard, IdentityRecord, NodeIdentity, give_up_members, read_identity};
pub use self::offline::{FirstMember, StoppedLog, begin_alone};
pub use self::open::{OpenNodeError, StoppedMember, examine_member};
pub use self::recover::{RecoverError, Recovered, RecoveredShard, recover};
pub use self::recover_shards::{MemberFiles, RecoveredShards, preview_recovery, recover_shards, root_voters};
pub use self::restore::{Restore, RestoreError, RestoredMember};
pub use self::settings::NodeSettings;
pub(crate) use self::shard::Shard;
pub use self::start::StartError;
use crate::limits::STOP_GRACE;
use crate::log::LogStore;
use crate::raft::SenderStart;
use crate::root::{HealthBoard, Leases, ShardShape};
use crate::service::{Directory, MetadataService, NodeStatus};
use crate::state::FlushRounds;

/// Resources from which a node is built.
pub struct NodeParts {
    pub context: Context,
    /// Directory of the log and of the identity file.
    pub disk: Arc<dyn Disk>,
    /// Key-value engine that stores the rows. It must hold rows of this node only.
    pub kv: Arc<dyn Kv>,
    /// Services of the other nodes. The node adds itself once it has an id.
    pub directory: Directory,
}

/// A metadata node. It is cheap to clone, and all clones are the same node.
#[derive(Clone)]
pub struct MetadataNode(Arc<Node>);

pub(crate) struct Node {
    me: Weak<Node>,
    /// A context with a task group of its own, so that stopping the node stops only the node's tasks.
    context: Context,
    disk: Arc<dyn Disk>,
    kv: Arc<dyn Kv>,
    directory: Directory,
    settings: NodeSettings,
    log: Arc<LogStore>,
    flushes: Arc<FlushRounds>,
    identity: Mutex<Option<IdentityRecord>>,
    quarantine: Mutex<Option<String>>,
    shards: RwLock<BTreeMap<ShardId, Arc<Shard>>>,
    receiving: peers::Receiving,
    exports: export::Exports,
    started: watch::Sender<bool>,
    /// Set when the generation of this start has been recorded on the node's own disk.
    start: OnceLock<SenderStart>,
    /// Whether the node is about to stop.
    is_leaving: watch::Sender<bool>,
    has_free_directory: AtomicBool,
    server_shape: Mutex<Option<ShardShape>>,
    directory_format: Mutex<FormatNumber>,
    /// Held while the identity or a generation changes.
    changing: tokio::sync::Mutex<()>,
    leases: Leases,
    health: Arc<HealthBoard>,
    /// Limits the total size of the commands that are proposed but not answered yet.
    budget: ByteBudget,
    space: LogSpace,
    /// Shards whose member on this node has stopped, with the reason.
    failed: Mutex<BTreeMap<ShardId, String>>,
    /// The voters of each shard, as this node knew them when it started.
    voters_at_start: Mutex<BTreeMap<ShardId, start::Majorities>>,
    /// For each shard in which this node has lagged as a learner: the last entry that the sole voter had applied.
    lags: watch::Sender<BTreeMap<ShardId, LogIndex>>,
    /// The data directory, for messages to the operator.
    path: OnceLock<String>,
}

impl MetadataNode {
    /// Returns the bytes that the entries of all shards take in memory.
    #[cfg(test)]
    pub(crate) fn log_bytes(&self) -> u64 {
        self.0.log.bytes()
    }

    /// Folds all durable entries of the log, as the next check of the memory would.
    #[cfg(test)]
    pub(crate) fn fold_log(&self) {
        self.0.log.shrink(0);
    }

    /// Returns the running member of `shard`.
    #[cfg(test)]
    pub(crate) fn member(&self, shard: ShardId) -> Arc<Shard> {
        self.0.shard(shard).expect("the node runs a member of the shard")
    }

    /// Opens the node in a directory. A node with an identity starts by itself; a node without one waits to be invited.
    /// A damaged log is not an error here: the node opens, but is quarantined.
    #[boxed]
    pub async fn open(parts: NodeParts, settings: NodeSettings) -> Result<Self, OpenNodeError> {
        open::open(parts, settings).await.map(Self)
    }

    /// Returns the node's identity; `None` while the node waits to be invited.
    pub fn identity(&self) -> Option<NodeIdentity> {
        self.0.identity.lock().as_ref().map(IdentityRecord::identity)
    }

    /// Returns the reason for the quarantine; `None` if the node is not quarantined.
    pub fn quarantine(&self) -> Option<String> {
        self.0.quarantine.lock().clone()
    }

    /// Returns the generation of the last start of `peer` that this node has heard of.
    pub fn known_generation(&self, peer: NodeId) -> Option<Generation> {
        self.0.log.generation(peer).map(|start| start.generation)
    }

    pub fn service(&self) -> Arc<dyn MetadataService> {
        Arc::clone(&self.0) as Arc<dyn MetadataService>
    }

    /// Returns the state that this node shares with the healer: the reports of the storage nodes, and the work that the
    /// healer has planned. It is empty while another node leads the root shard.
    pub fn health_board(&self) -> Arc<HealthBoard> {
        Arc::clone(&self.0.health)
    }

    pub fn status(&self) -> NodeStatus {
        self.0.present_status()
    }

    /// Returns a number that changes whenever the node's log gets an entry, even if the entry is not durable yet.
    pub fn log_mark(&self) -> u64 {
        self.0.log_mark()
    }

    /// Notes that the node's disk may be asleep, so that the wait for its spin-up does not count as slow.
    pub fn expect_spin_up(&self) {
        self.0.log.writes().expect_spin_up();
    }

    /// Notes whether this process has an unused directory in which it can start another metadata node. A `cairn server`
    /// can have such a directory. The healer's summary counts it as a free node.
    pub fn set_has_free_directory(&self, has_one: bool) {
        self.0.has_free_directory.store(has_one, Ordering::Relaxed);
    }

    /// Notes the shape that `cairn server` has chosen. It follows from the server's disks, which the number of metadata
    /// nodes does not show while a member is being replaced.
    pub fn set_server_shape(&self, shape: ShardShape) {
        *self.0.server_shape.lock() = Some(shape);
    }

    /// Notes the format number that the process has durably written to the node's directory. The node shows the number
    /// in its status, so that an upgrade can wait until the number is written.
    pub fn set_directory_format(&self, format: FormatNumber) {
        *self.0.directory_format.lock() = format;
    }

    /// Names the node's data directory in its status, so that other processes can print a command for it.
    pub fn show_directory(&self, path: String) {
        self.0.path.get_or_init(|| path);
    }

    /// Durably notes members that were given up for good. If the directory of such a member turns up again, this node
    /// refuses to work with it. If this node is one of `members`, it quarantines itself.
    #[boxed]
    pub async fn give_up(&self, members: &BTreeSet<NodeId>) -> io::Result<()> {
        let changing = self.0.changing.lock().await;
        if self.quarantine().is_none() && self.identity().is_some_and(|own| members.contains(&own.node)) {
            let reason = "a peer knows that this node was given up: the directory is an old copy";
            // Set the quarantine while the lock is held, so that no shard starts afterwards.
            *self.0.quarantine.lock() = Some(reason.to_owned());
            drop(changing);
            self.0.quarantine_for(reason).await;
            return Ok(());
        }
        let noted = {
            let mut identity = self.0.identity.lock();
            let Some(identity) = identity.as_mut() else { return Ok(()) };
            let before = identity.given_up.len();
            identity.add_given_up(members.iter().copied());
            (identity.given_up.len() > before).then(|| identity.clone())
        };
        match noted {
            Some(identity) => write_identity(&self.0.disk, &identity).await,
            None => Ok(()),
        }
    }

    /// Waits until a majority of each shard has recorded this start of the node, and the node's shards are running.
    #[boxed]
    pub async fn started(&self, deadline: Instant) -> Result<(), StartError> {
        if let Some(reason) = self.quarantine() {
            return Err(StartError::Quarantined(reason));
        }
        let mut started = self.0.started.subscribe();
        let waited = self.0.context.clock.until(deadline, started.wait_for(|started| *started)).await;
        match (waited, self.quarantine()) {
            (Ok(Ok(_)), _) => Ok(()),
            (_, Some(reason)) => Err(StartError::Quarantined(reason)),
            (_, None) if self.identity().is_none() => Err(StartError::NotInvited),
            (_, None) => Err(StartError::NoMajority),
        }
    }

    /// Stops the node: its shards, then its log, then its tasks.
    #[boxed]
    pub async fn stop(&self) {
        // Remove the node from `directory` (the list of the nodes' services) first. On a slow disk, the node may be
        // opened again before this stop ends, and a later removal would then remove the new node.
        if let Some(identity) = self.identity() {
            self.0.directory.remove(identity.node);
        }
        self.0.stop_shards().await;
        if let Err(error) = self.0.kv.flush().await {
            tracing::warn!(%error, "the rows could not be flushed; the next start applies them from the log");
        }
        self.0.log.close().await;
        self.0.context.tasks.shutdown(STOP_GRACE).await;
    }
}

impl Node {
    fn me(&self) -> Arc<Self> {
        self.me.upgrade().expect("a node is only used through an Arc")
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.directory
    }

    pub(crate) fn settings(&self) -> &NodeSettings {
        &self.settings
    }

    pub(crate) fn has_free_directory(&self) -> bool {
        self.has_free_directory.load(Ordering::Relaxed)
    }

    pub(crate) fn server_shape(&self) -> Option<ShardShape> {
        *self.server_shape.lock()
    }

    pub(crate) fn leases(&self) -> &Leases {
        &self.leases
    }

    pub(crate) fn health_board(&self) -> &HealthBoard {
        &self.health
    }

    /// Returns the root shard, if this node leads it.
    pub(crate) fn led_root(&self) -> Option<Arc<Shard>> {
        self.shard(ShardId::ROOT).filter(|root| root.is_leader())
    }

    fn has_begun(&self) -> bool {
        self.start.get().is_some()
    }

    /// Returns whether an operator gave up a member for good.
    fn has_given_up(&self, node: NodeId) -> bool {
        self.identity.lock().as_ref().is_some_and(|identity| identity.has_given_up(node))
    }

    fn shard(&self, shard: ShardId) -> Option<Arc<Shard>> {
        self.shards.read().get(&shard).cloned()
    }

    fn all_shards(&self) -> Vec<Arc<Shard>> {
        self.shards.read().values().cloned().collect()
    }

    fn log_mark(&self) -> u64 {
        self.all_shards()
            .iter()
            .filter_map(|shard| shard.log.last())
            .fold(0, |sum, last| sum.wrapping_add(last.index()))
    }

    /// Stops all shards; they no longer answer calls.
    async fn stop_shards(&self) {
        let shards = std::mem::take(&mut *self.shards.write());
        for shard in shards.values() {
            shard.stop().await;
        }
    }
}
