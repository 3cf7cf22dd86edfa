//! Fills an empty metadata directory from a backup. Its node is then the only member of all shards, and new members
//! copy the rows from it.
//!
//! # Invariants
//! No id, epoch or version is given out twice, even if one backup is restored twice. A restore makes all these counters
//! skip ahead. If they skipped by a fixed amount, both restores would continue with the same numbers. So the amount
//! grows with the age of the backup (docs/internals/design/metadata.md#numbers-after-a-restore).
//!
//! # Crash
//! The identity file is written last. After a crash before that step, the directory is unusable, and the caller must
//! start again with an empty one.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::rows::NodeProfile;
use cairn_journal::OnFence;
use cairn_runtime::kv::{self, KvWrite};
use cairn_runtime::{Context, boxed};
use cairn_types::{NodeId, ShardId, UnixMillis};
use openraft::vote::leader_id_std::CommittedLeaderId;

use super::identity::{HostedShard, IdentityRecord, write_identity};
use super::restored_rows::{NewStart, cluster_row};
use super::{MemberFiles, NodeSettings, join};
use crate::client::{BackupHeader, BackupPiece};
use crate::limits::{RESTORE_NUMBERS_PER_MILLI, STOP_GRACE};
use crate::log::{LogStore, OpenLogError, open_log};
use crate::raft::{LogId, Membership, Vote};
use crate::state::ShardState;

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("the backup is damaged: a piece of shard {0} is missing, repeated or from another backup")]
    WrongPiece(ShardId),
    #[error("the backup is cut off: it lacks rows of shard {0}")]
    CutOff(ShardId),
    #[error("the backup was taken at {taken}, but the clock of this machine says {now}: set the clock")]
    Clock { taken: UnixMillis, now: UnixMillis },
    #[error("cannot create the log in the metadata directory")]
    Log(#[from] OpenLogError),
    #[error("cannot write the restored metadata to the metadata directory")]
    Files(#[from] io::Error),
}

/// The data under which the restored node is registered in the root shard.
#[derive(Clone)]
pub struct RestoredMember {
    pub profile: NodeProfile,
    /// Random bytes by which the root shard recognises the node.
    pub claim: Bytes,
}

/// A restore in progress.
pub struct Restore {
    files: MemberFiles,
    header: BackupHeader,
    /// The number of the next piece, for each shard that is incomplete.
    awaited: BTreeMap<ShardId, u64>,
}

impl Restore {
    /// Begins a restore. `files` must be empty.
    pub fn new(files: MemberFiles, header: BackupHeader) -> Self {
        Self { awaited: header.sources.iter().map(|source| (source.shard, 0)).collect(), files, header }
    }

    #[boxed]
    pub async fn add(&mut self, piece: BackupPiece) -> Result<(), RestoreError> {
        if piece.backup != self.header.id || self.awaited.get(&piece.shard) != Some(&piece.number) {
            return Err(RestoreError::WrongPiece(piece.shard));
        }
        self.files.kv.write(piece.rows.into_iter().map(|row| KvWrite::Put(row.key, row.value)).collect()).await?;
        match piece.is_last {
            true => self.awaited.remove(&piece.shard),
            false => self.awaited.insert(piece.shard, piece.number + 1),
        };
        Ok(())
    }

    /// Gives the directory the identity of a new node, and returns the node's id.
    #[boxed]
    pub async fn finish(self, context: &Context, member: RestoredMember) -> Result<NodeId, RestoreError> {
        if let Some(shard) = self.awaited.keys().next() {
            return Err(RestoreError::CutOff(*shard));
        }
        let MemberFiles { disk, kv, release } = self.files;
        let cluster = kv::read(kv.as_ref(), cluster_row).await??;
        let shards =
            self.header.sources.iter().map(|source| HostedShard { shard: source.shard, since: None }).collect();
        let identity = IdentityRecord { cluster: cluster.cluster, shards, ..IdentityRecord::default() };
        let mut states = Vec::new();
        for hosted in &identity.shards {
            states.push(ShardState::open(join::state_parts(&identity, hosted.shard, &kv, release)).await?);
        }
        let highest = states.iter().filter_map(ShardState::applied).map(|id| id.index()).max().unwrap_or_default();
        let now = context.clock.wall();
        let number = first_number(&self.header, highest, now)?;
        // The new node id is about the current time in milliseconds, so it is above every id that was given out after
        // the backup.
        let node = NodeId(number / RESTORE_NUMBERS_PER_MILLI).max(cluster.next_node);
        let start = NewStart { number, node, member, backup_taken: self.header.taken, now };

        let context = Context { tasks: context.tasks.child(), ..context.clone() };
        let file_bytes = NodeSettings::default().log_file_bytes;
        let store = open_log(&context, Arc::clone(&disk), file_bytes, OnFence::Keep).await?.store;
        for state in &states {
            continue_alone(state, &store, start.clone()).await?;
        }
        kv.flush().await?;
        store.write_checkpoint().await?;
        store.close().await;
        context.tasks.shutdown(STOP_GRACE).await;
        write_identity(&disk, &IdentityRecord { node, given_up_below: node, ..identity }).await?;
        Ok(node)
    }
}

/// Returns a number above every log index, epoch and version that the cluster can have reached by `now`. `highest` is
/// the highest log index in the backup. `highest` affects the result only if the clock was ahead during an earlier
/// restore.
fn first_number(header: &BackupHeader, highest: u64, now: UnixMillis) -> Result<u64, RestoreError> {
    let taken = header.taken;
    if now <= taken || now.0 >= i64::MAX as u64 / RESTORE_NUMBERS_PER_MILLI {
        return Err(RestoreError::Clock { taken, now });
    }
    Ok(highest.max(taken.0 * RESTORE_NUMBERS_PER_MILLI) + (now.0 - taken.0) * RESTORE_NUMBERS_PER_MILLI)
}

async fn continue_alone(state: &ShardState, store: &LogStore, start: NewStart) -> io::Result<()> {
    let (shard, node) = (state.parts.shard, start.node);
    let term = state.applied().map_or(0, |id| **id.committed_leader_id()) + 1;
    let at = LogId::new(CommittedLeaderId::new(term), start.number);
    let changes = kv::read(state.parts.kv.as_ref(), move |view| start.changes(view, shard)).await??;
    state.continue_from(at, Membership::new_with_defaults(vec![[node].into()], [node]), changes).await?;
    let log = store.shard(shard);
    log.forget_up_to(Some(at));
    store.save_vote(shard, &log, Vote::new(term, node)).await
}

#[cfg(test)]
mod tests {
    use super::{BackupHeader, UnixMillis, first_number};

    #[test]
    fn a_later_restore_begins_with_higher_numbers_whichever_backup_it_uses() {
        let first = |taken, highest, now| {
            let header = BackupHeader { taken: UnixMillis(taken), ..BackupHeader::default() };
            first_number(&header, highest, UnixMillis(now)).ok()
        };
        let earlier = first(1_000, 70, 5_000).unwrap();
        for (taken, highest) in [(1_000, 70), (500, 20), (4_000, 90), (5_500, earlier + 30)] {
            assert!(first(taken, highest, 6_000).unwrap() > earlier + 1_000_000);
        }
        assert!(first(1_000, 1 << 60, 2_000).unwrap() > 1 << 60, "an earlier restore had a clock far ahead");
        assert_eq!(first(1_000, 70, 999), None);
    }
}
