//! Opens a metadata directory, and decides whether it can be trusted. If not, its node is *quarantined*: it neither
//! votes nor answers.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use cairn_journal::OnFence;
use cairn_runtime::disk::Disk;
use cairn_runtime::permits::ByteBudget;
use cairn_runtime::{Context, OnExit, boxed, watch};
use cairn_types::{ErrorKind, HasKind, ShardId};
use parking_lot::{Mutex, RwLock};

use super::export::Exports;
use super::flush::LogSpace;
use super::identity::{HostedShard, IdentityRecord, read_identity};
use super::{Node, NodeParts, NodeSettings, peers, start};
use crate::limits::STOP_GRACE;
use crate::log::{OpenLogError, OpenedLog, open_log};
use crate::root::{HealthBoard, Leases};
use crate::rounds::Rounds;

#[derive(Debug, thiserror::Error)]
pub enum OpenNodeError {
    /// The identity file cannot be read, or is damaged.
    #[error("the identity file of the metadata directory could not be read")]
    Identity(#[source] io::Error),
    #[error("the log of the metadata directory could not be opened")]
    Log(#[source] OpenLogError),
    /// The directory has a log but no identity file.
    #[error("the metadata directory has a log but no identity file")]
    LogWithoutIdentity,
}

impl HasKind for OpenNodeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Identity(_) | Self::LogWithoutIdentity => ErrorKind::Corrupt,
            Self::Log(_) => ErrorKind::Unavailable,
        }
    }
}

pub(super) async fn open(parts: NodeParts, settings: NodeSettings) -> Result<Arc<Node>, OpenNodeError> {
    let context = Context { tasks: parts.context.tasks.child(), ..parts.context.clone() };
    let identity = read_identity(parts.disk.as_ref()).await.map_err(OpenNodeError::Identity)?;
    let opened = open_log(&context, Arc::clone(&parts.disk), settings.log_file_bytes, OnFence::Keep)
        .await
        .map_err(OpenNodeError::Log)?;
    if identity.is_none() && !opened.is_empty() {
        return Err(OpenNodeError::LogWithoutIdentity);
    }
    opened.store.wait_out_shortages();
    let quarantine = identity.as_ref().and_then(|identity| quarantine_of(identity, &opened));
    let node = Arc::new_cyclic(|me| build(me, context, parts, settings, identity, &opened, quarantine.clone()));
    match (node.identity.lock().as_ref(), quarantine) {
        (None, _) => {}
        (Some(identity), Some(reason)) => {
            node.directory.put(identity.node, node.me());
            tracing::error!(node = %identity.node, reason, "the metadata node is quarantined");
        }
        (Some(identity), None) => {
            node.directory.put(identity.node, node.me());
            node.context.tasks.spawn("metadata start", OnExit::Ignore, start::start(node.me()));
        }
    }
    Ok(node)
}

/// A member whose node is not running, as found in its directory.
#[derive(Clone, Debug)]
pub struct StoppedMember {
    pub identity: IdentityRecord,
    /// Shards that the member has finished copying from their leaders. The list is computed from the log. The log
    /// of a quarantined member might be damaged, so for such a member the list has all its shards. The recovery later
    /// checks whether each shard is complete.
    pub copied: Vec<ShardId>,
    /// Reason why the node would be quarantined if it ran; `None` if it would not be.
    pub quarantine: Option<String>,
}

/// Examines the member in a directory; `None` if there is none. Its node must not be running.
#[boxed]
pub async fn examine_member(context: &Context, disk: Arc<dyn Disk>) -> Result<Option<StoppedMember>, OpenNodeError> {
    let Some(identity) = read_identity(disk.as_ref()).await.map_err(OpenNodeError::Identity)? else { return Ok(None) };
    let context = Context { tasks: context.tasks.child(), ..context.clone() };
    let file_bytes = NodeSettings::default().log_file_bytes;
    let opened = open_log(&context, disk, file_bytes, OnFence::Keep).await.map_err(OpenNodeError::Log)?;
    let quarantine = quarantine_of(&identity, &opened);
    let is_copied =
        |hosted: &&HostedShard| quarantine.is_some() || hosted.is_copied(opened.store.shard(hosted.shard).last());
    let copied = identity.shards.iter().filter(is_copied).map(|hosted| hosted.shard).collect();
    opened.store.close().await;
    context.tasks.shutdown(STOP_GRACE).await;
    Ok(Some(StoppedMember { identity, copied, quarantine }))
}

/// Returns the reason why the directory cannot be trusted; `None` if it can.
fn quarantine_of(identity: &IdentityRecord, opened: &OpenedLog) -> Option<String> {
    if !identity.quarantine.is_empty() {
        return Some(identity.quarantine.clone());
    }
    if let Some(fault) = opened.faults.first() {
        return Some(fault.to_string());
    }
    // Each start raises the generation number of the node. The number is written to the log first, then to the identity
    // file. So a log with a lower generation than the identity file is an old copy, or has lost records.
    let known = opened.store.generation(identity.node).map(|start| start.generation).unwrap_or_default();
    (known < identity.generation).then(|| {
        "the metadata log is older than the identity file: the log is an old copy, or has lost records".to_owned()
    })
}

#[allow(clippy::too_many_arguments, reason = "the one place that puts the node together")]
fn build(
    me: &Weak<Node>,
    context: Context,
    parts: NodeParts,
    settings: NodeSettings,
    identity: Option<IdentityRecord>,
    opened: &OpenedLog,
    quarantine: Option<String>,
) -> Node {
    let kv = Arc::clone(&parts.kv);
    let flushes = Rounds::new(context.tasks.clone(), move || {
        let kv = Arc::clone(&kv);
        async move {
            let flushed = kv.flush().await;
            if let Err(error) = &flushed {
                tracing::warn!(
                    %error,
                    "the rows of the metadata could not be flushed; the log keeps them until a flush succeeds"
                );
            }
            flushed.is_ok()
        }
    });
    let log_reserve_bytes = settings.log_reserve_bytes;
    let leader = Weak::clone(me);
    let led_term = move || leader.upgrade()?.shard(ShardId::ROOT)?.led_term();
    Node {
        me: Weak::clone(me),
        budget: ByteBudget::new(settings.proposed_bytes_max).shown_as("proposed_bytes"),
        leases: Leases::new(settings.lease),
        health: Arc::new(HealthBoard::new(context.clock.clone(), led_term)),
        context,
        disk: parts.disk,
        kv: parts.kv,
        directory: parts.directory,
        settings,
        log: Arc::clone(&opened.store),
        flushes,
        identity: Mutex::new(identity),
        quarantine: Mutex::new(quarantine),
        shards: RwLock::default(),
        receiving: peers::Receiving::default(),
        exports: Exports::default(),
        started: watch::Sender::new(false),
        start: OnceLock::new(),
        is_leaving: watch::Sender::new(false),
        has_free_directory: AtomicBool::new(false),
        server_shape: Mutex::default(),
        directory_format: Mutex::default(),
        changing: tokio::sync::Mutex::default(),
        space: LogSpace::new(log_reserve_bytes),
        failed: Mutex::default(),
        voters_at_start: Mutex::default(),
        lags: watch::Sender::new(BTreeMap::new()),
        path: OnceLock::new(),
    }
}
