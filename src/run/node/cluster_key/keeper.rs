//! Keeps the cluster key of a running gateway, replicator or server in step with the cluster's row.
//!
//! # Concurrency
//! A rotation switches only if every open session has reported the new key, and the switch fails if the row has changed
//! since the sessions were listed. A starting process opens its session, and then reads the row and reports, all before
//! it serves. So either the rotation waits for that process, or the process sees the switch.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_catalog::format::KEY_ROTATION_FORMAT;
use cairn_catalog::query::GetOpenSessions;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::KeyHolder;
use cairn_directories::cluster_key::{StoredKeys, advise_on};
use cairn_metadata::{MetadataClient, MetadataError, Route, WriterSession};
use cairn_model::key_history::{HeldKeys, KeyHistory, RunningProcess};
use cairn_model::{ClusterKey, SingleKey, WrongClusterKey};
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit, boxed};
use cairn_types::{NodeId, ShardId};

use super::place::{KeyPlace, copy_to_disks};
use super::problems::ONLY_IN_MEMORY;
use crate::process::Process;
use crate::{replicator, s3_edge};

/// Pause between two reads of the row and of the key file.
const USUAL_PAUSE: Duration = Duration::from_secs(3);

/// The same pause during a rotation.
const ROTATION_PAUSE: Duration = Duration::from_millis(500);

/// Pause between two checks of the copies on the disks, unless the keys or the disks change.
const COPY_CHECK_PAUSE: Duration = Duration::from_secs(600);

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(30);

pub(crate) struct KeyKeeper {
    pub(super) context: Context,
    pub(super) key: ClusterKey,
    pub(super) place: KeyPlace,
    session: WriterSession,
    pub(super) node: NodeId,
    /// Whether this is `cairn server`. Any other session is then left over from a crash.
    pub(super) is_only_process: bool,
    pub(super) turn: tokio::sync::Mutex<Turn>,
    pub(super) files: parking_lot::Mutex<FileState>,
}

/// What the last look at the key files has found.
#[derive(Clone, Default)]
pub(super) struct FileState {
    /// Whether the process could not start again.
    pub(super) lacks_key: bool,
    /// Whether only the file `.kept` has the present key.
    pub(super) has_key_aside: bool,
    /// Why the copies on the disks are not up to date.
    pub(super) copy_fault: Option<String>,
}

/// The right to read and change the keys of this process.
#[derive(Default)]
pub(super) struct Turn {
    /// `None` unless the last attempt to copy the keys to the disks succeeded.
    copied: Option<Copied>,
}

struct Copied {
    keys: Arc<HeldKeys>,
    files: Vec<PathBuf>,
    when: Instant,
}

/// The inputs of [`KeyKeeper::start`].
pub(crate) struct KeeperParts {
    pub(crate) key: ClusterKey,
    pub(crate) place: KeyPlace,
    pub(crate) session: WriterSession,
    pub(crate) node: NodeId,
    pub(crate) is_only_process: bool,
}

impl KeyKeeper {
    /// Checks the key once more, and starts the task that follows its changes. Call this before the process serves.
    #[boxed]
    pub(crate) async fn start(process: &Process, parts: KeeperParts) -> Result<Arc<Self>> {
        let KeeperParts { key, place, session, node, is_only_process } = parts;
        let context = process.context.clone();
        let keeper = Arc::new(Self {
            context,
            key,
            place,
            session,
            node,
            is_only_process,
            turn: Default::default(),
            files: Default::default(),
        });
        if !is_only_process {
            let refreshed = keeper.refresh(&mut *keeper.turn.lock().await).await;
            refreshed.map_err(|error| error.downcast_ref().map(advise_on).unwrap_or(error))?;
        }
        let own = Arc::clone(&keeper);
        let platform = Arc::clone(&process.platform);
        keeper.context.tasks.spawn("watch the cluster key", OnExit::Report, async move {
            let watch = async {
                let wrong = own.watch().await;
                tracing::error!("this process stops: {}", advise_on(&wrong));
                // Exit at once, because an orderly stop would go on writing with a key that others may lack.
                platform.exit().await
            };
            select(own.context.tasks.shutdown_requested(), watch).await;
        });
        Ok(keeper)
    }

    /// Returns only if the cluster has got a key that this process lacks.
    async fn watch(&self) -> WrongClusterKey {
        let mut pause = USUAL_PAUSE;
        loop {
            self.context.clock.sleep_about(pause).await;
            let refreshed = self.refresh(&mut *self.turn.lock().await).await;
            match refreshed.map_err(anyhow::Error::downcast::<WrongClusterKey>) {
                Ok(history) => pause = if history.is_rotating() { ROTATION_PAUSE } else { USUAL_PAUSE },
                Err(Ok(wrong)) => return wrong,
                // Other tasks already log that the root shard does not answer.
                Err(Err(error)) => tracing::debug!("cannot follow the cluster key: {error:#}"),
            }
        }
    }

    /// Reads the cluster's row and the key files, adopts their keys, and reports if that is due. Returns the row's
    /// history, with the report.
    #[boxed]
    pub(super) async fn refresh(&self, turn: &mut Turn) -> Result<KeyHistory> {
        loop {
            let cluster = self.client().cluster_row(self.deadline()).await?;
            let history = KeyHistory::of(&cluster.context("the cluster is not initialised")?);
            let stored = self.place.read().await;
            let found: Vec<SingleKey> = stored.all().cloned().collect();
            let before = self.key.id();
            self.key.follow(&history, &found)?;
            if self.key.id() != before {
                tracing::info!("this process encrypts with cluster key {} from now on", self.key);
            }
            let is_on_disks = self.copy(turn, &history).await;
            let holder = self.holder(&history, &stored, is_on_disks);
            let own = history.keys.holders.iter().find(|old| old.session == holder.session);
            if own == (history.is_rotating() || holder.lacks_key).then_some(&holder)
                || !self.can_report(&history).await?
            {
                return Ok(history);
            }
            let running = self.running().await?;
            self.store(&history.report(holder, &running)).await?;
        }
    }

    /// Returns the report of this process, and notes the state of its key files for the status page.
    fn holder(&self, history: &KeyHistory, stored: &StoredKeys, is_on_disks: bool) -> KeyHolder {
        let held = self.key.held();
        // Only the key file itself counts: the folder around a mounted file may vanish with a container.
        let stores = |key: &SingleKey| is_on_disks || stored.main.contains(key);
        let starts = |key: &SingleKey| *key == held.present || Some(key) == held.next.as_ref();
        let lacks_key = matches!(self.place, KeyPlace::Configured(_)) && !stored.all().any(starts);
        let mut files = self.files.lock();
        if lacks_key && !files.lacks_key {
            let faults: String = stored.faults.iter().map(|fault| format!("{fault:#}. ")).collect();
            tracing::error!("{faults}This process {ONLY_IN_MEMORY}");
        }
        files.lacks_key = lacks_key;
        files.has_key_aside = !history.is_rotating() && !stores(&held.present) && stored.kept.contains(&held.present);
        KeyHolder {
            session: self.session.id(),
            node: self.node,
            stores_present: stores(&held.present),
            stores_next: held.next.as_ref().is_some_and(stores),
            encrypts_with: held.present.id(),
            lacks_key,
            ..KeyHolder::default()
        }
    }

    async fn can_report(&self, history: &KeyHistory) -> Result<bool> {
        Ok(history.keys.version > 0
            || self.client().format(ShardId::ROOT, self.deadline()).await?.format >= KEY_ROTATION_FORMAT)
    }

    /// Brings the copies on the disks up to date. Returns whether the keys are kept there, and all copies are good.
    async fn copy(&self, turn: &mut Turn, history: &KeyHistory) -> bool {
        let KeyPlace::Disks(disks) = &self.place else { return false };
        let now = Copied { keys: self.key.held(), files: self.place.files(), when: self.context.clock.now() };
        let is_recent =
            |last: &Copied| last.keys == now.keys && last.files == now.files && now.when < last.when + COPY_CHECK_PAUSE;
        if !history.is_rotating() && turn.copied.as_ref().is_some_and(is_recent) {
            return true;
        }
        let fault = copy_to_disks(disks, &self.key).await.err().map(|error| format!("{error:#}"));
        if let Some(fault) = fault.as_ref().filter(|_| self.files.lock().copy_fault.is_none()) {
            tracing::warn!("cannot keep a copy of the cluster key on every disk: {fault}");
        }
        turn.copied = fault.is_none().then_some(now);
        self.files.lock().copy_fault = fault;
        turn.copied.is_some()
    }

    /// Stores a changed history. Returns `false` if another process has changed the row first.
    pub(super) async fn store(&self, history: &KeyHistory) -> Result<bool> {
        match self.client().submit(Route::ROOT, history.command(), self.deadline()).await {
            Ok(_) => Ok(true),
            Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => Ok(false),
            Err(error) => Err(error).context("cannot store the cluster's keys"),
        }
    }

    pub(super) async fn running(&self) -> Result<Vec<RunningProcess>> {
        if self.is_only_process {
            return Ok(vec![RunningProcess { session: self.session.id(), node: self.node }]);
        }
        Ok(running_processes(self.client(), self.deadline()).await?)
    }

    pub(super) fn client(&self) -> &MetadataClient {
        self.session.client()
    }

    pub(super) fn deadline(&self) -> Instant {
        self.context.clock.now() + ANSWER_WAIT_MAX
    }
}

/// Returns the gateways and replicators with an open session. The session of a killed process stays for 30 s.
pub(super) async fn running_processes(
    client: &MetadataClient,
    deadline: Instant,
) -> Result<Vec<RunningProcess>, MetadataError> {
    let mut sessions = client.query(Route::ROOT, GetOpenSessions, deadline).await?.sessions;
    sessions.retain(|one| [s3_edge::SESSION_PURPOSE, replicator::SESSION_PURPOSE].contains(&one.row.purpose.as_str()));
    Ok(sessions.iter().map(|one| RunningProcess { session: one.session, node: one.row.node }).collect())
}
