//! Leads a rotation of the cluster key. Any gateway can take any step, because the cluster's row holds the state.
//!
//! # Crash
//! A key that this process makes is durable before it is announced. An announced key encrypts nothing until every
//! process has found it in its own key file or setting. From the announcement to the switch, either key starts a
//! process.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use async_trait::async_trait;
use cairn_admin_listener::backup_file::backup_mark;
use cairn_admin_listener::{
    AdvanceKeyRotation, ClusterKeyLine, ClusterKeyPage, ClusterKeyState, KeyChanger, ProcedureError,
};
use cairn_catalog::query::MemberNode;
use cairn_directories::hex;
use cairn_metadata::MetadataError;
use cairn_model::SingleKey;
use cairn_model::key_history::{AnnounceError, KeyHistory};
use cairn_model::limits::KEY_ROTATIONS_MAX;
use cairn_types::{ErrorKind, HasKind, NodeId, NodeState};

use super::keeper::{KeyKeeper, Turn};
use super::place::KeyPlace;
use crate::register;

/// How long a cancellation waits until all processes have seen the old key again, and its pause between two looks.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(4);
const REPORT_PAUSE: Duration = Duration::from_millis(200);

const CHANGED_MEANWHILE: &str = "the cluster's keys have changed meanwhile: run the command again";

#[async_trait]
impl KeyChanger for KeyKeeper {
    async fn show(&self) -> Result<ClusterKeyPage, ProcedureError> {
        self.page(&mut *self.turn.lock().await, false).await.map_err(failed)
    }

    async fn begin(&self, new_key: Option<SingleKey>) -> Result<ClusterKeyPage, ProcedureError> {
        let turn = &mut *self.turn.lock().await;
        self.announce(turn, new_key).await.map_err(failed)?;
        self.page(turn, false).await.map_err(failed)
    }

    async fn advance(&self, order: AdvanceKeyRotation) -> Result<ClusterKeyPage, ProcedureError> {
        let turn = &mut *self.turn.lock().await;
        self.take_steps(turn, &order).await.map_err(failed)?;
        self.page(turn, order.skips_stopped).await.map_err(failed)
    }

    async fn cancel(&self) -> Result<ClusterKeyPage, ProcedureError> {
        let turn = &mut *self.turn.lock().await;
        self.withdraw(turn).await.map_err(failed)?;
        self.page(turn, false).await.map_err(failed)
    }

    async fn end_sessions(&self) -> Result<ClusterKeyPage, ProcedureError> {
        let turn = &mut *self.turn.lock().await;
        self.refuse_old_tokens(turn).await.map_err(failed)?;
        self.page(turn, false).await.map_err(failed)
    }

    async fn add(&self, key: SingleKey) -> Result<ClusterKeyPage, ProcedureError> {
        let turn = &mut *self.turn.lock().await;
        self.add_earlier(turn, &key).await.map_err(failed)?;
        self.page(turn, false).await.map_err(failed)
    }
}

fn failed(error: anyhow::Error) -> ProcedureError {
    ProcedureError::new(error.downcast_ref::<MetadataError>().map_or(ErrorKind::Conflict, HasKind::kind), error)
}

impl KeyKeeper {
    /// Announces `given`, or a new key. Does nothing if the command repeats a rotation that has begun.
    async fn announce(&self, turn: &mut Turn, given: Option<SingleKey>) -> Result<()> {
        let history = self.refresh(turn).await?;
        if let Some(next) = &history.keys.next {
            ensure!(
                given.as_ref().is_none_or(|given| given.id() == next.id),
                "a rotation to key {} is under way: finish it, or run `cairn admin cluster-key cancel`",
                hex(&next.id)
            );
            return Ok(());
        }
        if given.as_ref().map_or(history.keys.is_switching, |given| given.id() == history.present) {
            return Ok(());
        }
        let next = given.clone().unwrap_or_else(|| SingleKey::generate(&self.context.entropy));
        let announced = history.clone().announce(&self.key.held(), &next, &self.context.entropy)?;
        if given.is_none() || matches!(self.place, KeyPlace::Disks(_)) {
            let step = match self.place {
                KeyPlace::Disks(_) => "the cluster key stays, because a disk cannot take the new one",
                KeyPlace::Configured(_) => "give the new key with --new-key-file, because this process cannot store it",
            };
            self.place.keep(&next, &history.present).await.context(step)?;
            self.key.follow(&history, &[next])?;
        }
        ensure!(self.store(&announced).await?, CHANGED_MEANWHILE);
        Ok(())
    }

    /// Switches to the announced key, and ends the rotation, each as soon as all processes are ready.
    async fn take_steps(&self, turn: &mut Turn, order: &AdvanceKeyRotation) -> Result<()> {
        let mut history = self.refresh(turn).await?;
        if history.keys.next.as_ref().is_some_and(|next| hex(&next.id) == order.id) {
            let held = self.key.held();
            // This process may have got no key yet. It then has no report, and holds the switch up.
            let Some(next) = &held.next else { return Ok(()) };
            self.place.promote(&self.key, next).await.context("cannot move the new key from its file `.kept`")?;
            history = self.refresh(turn).await?;
            let is_same = history.keys.next.as_ref().is_some_and(|next| hex(&next.id) == order.id);
            if !is_same || !self.waiting_for(&history, order.skips_stopped).await?.is_empty() {
                return Ok(());
            }
            let mut switched = history.switch(self.context.clock.wall());
            // The metadata from a backup has forgotten the later keys. They must never be stored under an older key,
            // so they have waited for this one.
            let cluster = self.client().cluster_row(self.deadline()).await?;
            if cluster.is_some_and(|cluster| cluster.restore.is_some()) {
                switched = switched.add(next, &held.spare, &self.context.entropy);
            }
            self.store(&switched).await?;
            history = self.refresh(turn).await?;
        }
        if history.keys.is_switching && self.waiting_for(&history, true).await?.is_empty() {
            self.store(&history.settle()).await?;
        }
        Ok(())
    }

    /// Withdraws the announced key, unless a running process would then fail to start again.
    async fn withdraw(&self, turn: &mut Turn) -> Result<()> {
        let give_up = self.context.clock.now() + REPORT_WAIT_MAX;
        let (history, lagging) = loop {
            let history = self.refresh(turn).await?;
            ensure!(history.keys.next.is_some(), "no key is announced. After the switch, only another rotation helps");
            self.place.promote(&self.key, &self.key.held().present).await.context("cannot put the old key back")?;
            let lagging = history.lagging(&self.running().await?, |holder| holder.stores_present);
            if lagging.is_empty() || self.context.clock.now() >= give_up {
                break (history, lagging);
            }
            self.context.clock.sleep(REPORT_PAUSE).await;
        };
        if let Some(node) = lagging.first() {
            bail!(
                "{} has not reported the present key {}: put that key back into its key file or setting, and run the \
                 command again",
                name_of(&self.nodes().await?, *node),
                self.key
            );
        }
        ensure!(self.store(&history.settle()).await?, CHANGED_MEANWHILE);
        Ok(())
    }

    async fn refuse_old_tokens(&self, turn: &mut Turn) -> Result<()> {
        let history = self.refresh(turn).await?;
        ensure!(!history.is_rotating(), "a rotation is under way: finish it first");
        ensure!(!history.keys.earlier.is_empty(), "the cluster has no earlier key: rotate the key first");
        ensure!(self.store(&history.end_sessions()).await?, CHANGED_MEANWHILE);
        Ok(())
    }

    async fn add_earlier(&self, turn: &mut Turn, key: &SingleKey) -> Result<()> {
        let history = self.refresh(turn).await?;
        ensure!(!history.is_rotating(), "a rotation is under way: finish it first");
        ensure!(key.id() != history.present, "key {key} is the present key");
        let has_room = history.earlier(&key.id()).is_some() || history.keys.earlier.len() < KEY_ROTATIONS_MAX;
        ensure!(has_room, AnnounceError::TooManyKeys);
        let added = history.add(&self.key.held().present, std::slice::from_ref(key), &self.context.entropy);
        ensure!(self.store(&added).await?, CHANGED_MEANWHILE);
        Ok(())
    }

    /// Names the processes that keep the rotation from its next step.
    async fn waiting_for(&self, history: &KeyHistory, skips_stopped: bool) -> Result<Vec<String>> {
        if !history.is_rotating() {
            return Ok(Vec::new());
        }
        let running = self.running().await?;
        let nodes = self.nodes().await?;
        if history.keys.is_switching {
            let lagging = history.lagging(&running, |holder| holder.encrypts_with == history.present);
            return Ok(lagging.iter().map(|node| format!("{} has not switched yet", name_of(&nodes, *node))).collect());
        }
        let cause = self.files.lock().copy_fault.as_ref().map(|fault| format!(": {fault}")).unwrap_or_default();
        let lacks = |node| format!("{} has not stored the new key{cause}", name_of(&nodes, node));
        let mut waiting: Vec<String> =
            history.lagging(&running, |holder| holder.stores_next).into_iter().map(lacks).collect();
        let is_stopped = |one: &&MemberNode| {
            one.row.profile.has_role("gateway")
                && one.row.state != NodeState::Removed
                && running.iter().all(|process| process.node != one.node)
        };
        if !(skips_stopped || self.is_only_process) {
            let stopped = nodes.iter().filter(is_stopped).filter(|one| !history.had_stored_next(one.node));
            waiting.extend(stopped.map(|one| format!("{} is stopped", name_of(&nodes, one.node))));
        }
        Ok(waiting)
    }

    async fn nodes(&self) -> Result<Vec<MemberNode>> {
        Ok(register::members(self.client(), self.deadline()).await?.nodes)
    }

    async fn page(&self, turn: &mut Turn, skips_stopped: bool) -> Result<ClusterKeyPage> {
        let history = self.refresh(turn).await?;
        let held = self.key.held();
        let line = |id: &[u8], state| ClusterKeyLine {
            id: hex(id),
            state,
            retired: history.earlier(id).map(|earlier| earlier.retired.0).filter(|retired| *retired > 0),
            backup_mark: held.all().find(|key| key.id() == id).map(backup_mark),
        };
        let mut keys = vec![line(&history.present, ClusterKeyState::Present)];
        keys.extend(history.keys.next.iter().map(|next| line(&next.id, ClusterKeyState::Announced)));
        // A key that only this process has is still lost for the cluster.
        let lost = history.open(std::slice::from_ref(&held.present)).map(|opened| opened.lost).unwrap_or_default();
        for earlier in history.keys.earlier.iter().rev() {
            let state = if lost.contains(&earlier.id) { ClusterKeyState::Lost } else { ClusterKeyState::Earlier };
            keys.push(line(&earlier.id, state));
        }
        Ok(ClusterKeyPage {
            keys,
            is_rotating: history.is_rotating(),
            waiting_for: self.waiting_for(&history, skips_stopped).await?,
            files: self.place.files().iter().map(|file| file.display().to_string()).collect(),
        })
    }
}

pub(super) fn name_of(nodes: &[MemberNode], node: NodeId) -> String {
    let name = nodes.iter().find(|one| one.node == node).map_or("a process", |one| one.row.profile.name.as_str());
    format!("{name} (node {})", node.0)
}
