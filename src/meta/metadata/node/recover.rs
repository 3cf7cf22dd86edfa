//! Recovers a cluster that has lost most of its metadata members: one survivor continues alone. Works offline, on the
//! survivor's directory, and only on an operator's request.
//!
//! # Invariants
//! Everything in the survivor's log is kept, also the entries that it has not seen committed: a sole voter acknowledges
//! a command before its learner hears of the commit.
//!
//! If the survivor lacks a command, that command is lost; the report names the last entry that is kept. The lost
//! commands might have allocated ids. Such ids are never allocated again, and version numbers never decrease. No
//! fragment is deleted until an operator has finished the recovery like a restore.
//!
//! # Crash
//! All entries of the log are durably applied to the rows before the old log files are deleted. The last step rewrites
//! the identity file, which ends a quarantine (the state in which a node neither votes nor answers). So recovery may be
//! repeated after a crash at any step.

use std::io;
use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody};
use cairn_catalog::format::Release;
use cairn_journal::OnFence;
use cairn_runtime::disk::Disk;
use cairn_runtime::kv::Kv;
use cairn_runtime::{Context, boxed};
use cairn_types::record::Record;
use cairn_types::{ClusterId, ErrorKind, HasKind, LogIndex, NodeId, ShardId, UnixMillis};
use openraft::EntryPayload;
use openraft::vote::leader_id_std::CommittedLeaderId;

use super::identity::{IdentityRecord, read_identity, write_identity};
use super::renumber::{RecoveryTimes, recovery_writes};
use super::shard::newest_membership;
use super::{NodeSettings, join};
use crate::limits::{LAST_CHANGE_ENTRIES_MAX, RECOVERY_GAP, STOP_GRACE};
use crate::log::{LogStore, OpenLogError, ShardLog, open_log};
use crate::raft::{LogId, Membership, Vote};
use crate::state::ShardState;

/// Reason why recovery failed. The directory is unchanged, or recovery may be repeated.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// The identity file cannot be read, or is damaged.
    #[error("the identity file of the metadata directory could not be read")]
    Identity(#[source] io::Error),
    #[error("the metadata directory belongs to no cluster")]
    NoCluster,
    #[error("the log of the metadata directory could not be opened")]
    Log(#[source] OpenLogError),
    /// The rows cannot be read or written.
    #[error("the rows of the metadata directory could not be read or written")]
    Rows(#[source] io::Error),
    /// Entries are missing between the last applied entry and the start of the log, so the log cannot be applied.
    #[error("entries {from} to {to} of shard {shard} are neither in the log nor in the rows")]
    Gap {
        shard: ShardId,
        /// First lost entry.
        from: u64,
        /// Last lost entry.
        to: u64,
    },
    #[error("this member has not finished copying shard {shard}: bring another member back")]
    Incomplete { shard: ShardId },
    /// The log or the identity could not be written.
    #[error("the log or the identity file of the metadata directory could not be written")]
    Write(#[source] io::Error),
}

impl HasKind for RecoverError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Identity(_) | Self::Gap { .. } => ErrorKind::Corrupt,
            Self::NoCluster | Self::Incomplete { .. } => ErrorKind::NotFound,
            Self::Log(_) | Self::Rows(_) | Self::Write(_) => ErrorKind::Unavailable,
        }
    }
}

/// Report of a recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recovered {
    /// The surviving member.
    pub node: NodeId,
    pub cluster: ClusterId,
    /// Faults of the member's log. Entries after a fault may be lost.
    pub faults: Vec<String>,
    pub shards: Vec<RecoveredShard>,
}

/// A shard with the survivor as its only member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecoveredShard {
    pub shard: ShardId,
    /// The last entry that is kept. Later entries, which only other members acknowledged, are lost.
    pub last: LogIndex,
    /// The time of the last command that is kept. `None` if the log no longer has that command.
    pub last_change: Option<UnixMillis>,
    /// The other members that the shard had.
    pub lost_members: Vec<NodeId>,
    /// Whether the survivor was the learner of a sole voter.
    pub was_learner: bool,
    /// The number of entries that such a voter had reported as applied, and that the survivor lacks. The voter may have
    /// applied further entries without being able to report them, so 0 proves nothing.
    pub lacked_entries: u64,
}

/// Makes the member in this directory the only member of each of its shards, and ends its quarantine. Its node must not
/// be running, and the other members must never run again.
#[boxed]
pub async fn recover(
    context: &Context,
    disk: Arc<dyn Disk>,
    kv: Arc<dyn Kv>,
    release: Release,
) -> Result<Recovered, RecoverError> {
    let context = Context { tasks: context.tasks.child(), ..context.clone() };
    let mut identity =
        read_identity(disk.as_ref()).await.map_err(RecoverError::Identity)?.ok_or(RecoverError::NoCluster)?;
    let file_bytes = NodeSettings::default().log_file_bytes;
    let opened = open_log(&context, Arc::clone(&disk), file_bytes, OnFence::Lift).await.map_err(RecoverError::Log)?;
    let mut survivors = Vec::new();
    for hosted in &identity.shards {
        survivors.push(Survivor::examine(&opened.store, &identity, hosted.shard, &kv, release).await?);
    }
    // Record the lost members first: a repeated recovery finds only the survivor in the membership.
    identity.add_given_up(survivors.iter().flat_map(|survivor| survivor.report.lost_members.iter().copied()));
    write_identity(&disk, &identity).await.map_err(RecoverError::Write)?;
    let times = RecoveryTimes { now: context.clock.wall(), last_change: last_change_of(survivors.iter()) };
    for survivor in &survivors {
        survivor.continue_alone(&opened.store, identity.node, times).await?;
    }
    kv.flush().await.map_err(RecoverError::Rows)?;
    opened.store.discard_old_files().await.map_err(RecoverError::Write)?;
    let known = opened.store.generation(identity.node).map(|start| start.generation).unwrap_or_default();
    identity.generation = known;
    identity.quarantine.clear();
    identity.founders.clear();
    identity.lags.clear();
    write_identity(&disk, &identity).await.map_err(RecoverError::Write)?;
    opened.store.close().await;
    context.tasks.shutdown(STOP_GRACE).await;
    let faults = opened.faults.iter().map(ToString::to_string).collect();
    let shards = survivors.into_iter().map(|survivor| survivor.report).collect();
    Ok(Recovered { node: identity.node, cluster: identity.cluster, faults, shards })
}

/// One shard of the surviving member.
pub(super) struct Survivor {
    pub(super) log: Arc<ShardLog>,
    state: ShardState,
    /// The newest membership that this member knows.
    pub(super) membership: Membership,
    pub(super) report: RecoveredShard,
}

impl Survivor {
    /// Finds out which entries of a shard are kept. Changes nothing that is stored.
    pub(super) async fn examine(
        store: &LogStore,
        identity: &IdentityRecord,
        shard: ShardId,
        kv: &Arc<dyn Kv>,
        release: Release,
    ) -> Result<Self, RecoverError> {
        let state =
            ShardState::open(join::state_parts(identity, shard, kv, release)).await.map_err(RecoverError::Rows)?;
        let progress = state.progress();
        let log = store.shard(shard);
        if progress.applied > log.last() {
            // The rows are ahead of the log, so no entry of the log is needed any more.
            log.forget_up_to(progress.applied);
        }
        check_gap(shard, progress.applied, log.purged())?;
        if !identity.hosted(shard).is_some_and(|hosted| hosted.is_copied(log.last())) {
            return Err(RecoverError::Incomplete { shard });
        }
        let membership = newest_membership(&log, &state);
        let lost_members = membership.nodes().map(|(node, _)| *node).filter(|node| *node != identity.node).collect();
        let last = LogIndex(log.last().map(|id| id.index()).unwrap_or_default());
        let last_change = last_change(store, shard, last).await.map_err(RecoverError::Rows)?;
        let was_learner = membership.voter_ids().count() == 1 && !membership.voter_ids().eq([identity.node]);
        let lag = identity.lags.iter().find(|lag| lag.shard == shard);
        let lacked_entries = lag.map_or(0, |lag| lag.applied.0.saturating_sub(last.0));
        let report = RecoveredShard { shard, last, last_change, lost_members, was_learner, lacked_entries };
        Ok(Self { log, state, membership, report })
    }

    /// Applies the rest of the log, and makes `node` the only member. Then skips [`RECOVERY_GAP`] log indexes, because
    /// the lost members might have used some of them. An index must not be used twice, because the ids of sessions,
    /// garbage rows and versions contain it. In the root shard, the counters for ids and versions are advanced as well.
    pub(super) async fn continue_alone(
        &self,
        store: &LogStore,
        node: NodeId,
        times: RecoveryTimes,
    ) -> Result<(), RecoverError> {
        let last = self.log.last();
        let next = next_index(self.state.applied());
        self.state
            .apply_entries(store.entries_from(self.report.shard, next).await.map_err(RecoverError::Rows)?)
            .await
            .map_err(RecoverError::Rows)?;
        let voted = self.log.vote().map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(last.map_or(0, |id| **id.committed_leader_id())) + 1;
        let at = LogId::new(CommittedLeaderId::new(term), next_index(last) + RECOVERY_GAP);
        let members = Membership::new_with_defaults(vec![[node].into()], [node]);
        let raised = recovery_writes(self.state.parts.kv.as_ref(), self.report.shard, times).await;
        let raised = raised.map_err(RecoverError::Rows)?;
        self.state.continue_from(at, members, raised).await.map_err(RecoverError::Rows)?;
        self.log.forget_up_to(Some(at));
        store.save_vote(self.report.shard, &self.log, Vote::new(term, node)).await.map_err(RecoverError::Write)
    }
}

/// Returns when a node last stored a command, in any of its shards. An idle shard's last command may be much older.
pub(super) fn last_change_of<'a>(shards: impl Iterator<Item = &'a Survivor>) -> Option<UnixMillis> {
    shards.filter_map(|shard| shard.report.last_change).max()
}

/// Returns the time of the last command in a shard's log, which ends at `last`.
async fn last_change(store: &LogStore, shard: ShardId, last: LogIndex) -> io::Result<Option<UnixMillis>> {
    let entries = store.entries_from(shard, last.0.saturating_sub(LAST_CHANGE_ENTRIES_MAX)).await?;
    Ok(entries.into_iter().rev().find_map(|entry| match entry.payload {
        EntryPayload::Normal(proposal) => {
            let command = Command::decode(proposal.0).ok()?;
            (!matches!(command.body, CommandBody::NoteClock(_))).then_some(command.proposed_at)
        }
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    }))
}

/// Checks that no entry is missing between the last applied entry and the start of the log.
fn check_gap(shard: ShardId, applied: Option<LogId>, purged: Option<LogId>) -> Result<(), RecoverError> {
    let (next, begins) = (next_index(applied), next_index(purged));
    if next < begins {
        return Err(RecoverError::Gap { shard, from: next, to: begins - 1 });
    }
    Ok(())
}

fn next_index(id: Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index() + 1)
}
