//! Tools for programs that rewrite the metadata while no node runs: one reads a log without changing it, and one turns
//! a set of rows into a member.

use std::io;
use std::sync::Arc;

use cairn_journal::OnFence;
use cairn_runtime::disk::Disk;
use cairn_runtime::{Context, boxed};
use cairn_types::{ClusterId, Generation, NodeId, ShardId};

use super::identity::{HostedShard, IdentityRecord, write_identity};
use super::{MemberFiles, NodeSettings, join};
use crate::limits::STOP_GRACE;
use crate::log::{LogFault, OpenLogError, OpenedLog, open_log};
use crate::raft::{EntryRecord, LogIdRecord, Membership, Vote};
use crate::state::ShardState;

/// The log of a stopped node, opened for reading. No byte of its files changes.
pub struct StoppedLog {
    context: Context,
    opened: OpenedLog,
}

impl StoppedLog {
    #[boxed]
    pub async fn open(context: &Context, disk: Arc<dyn Disk>) -> Result<Self, OpenLogError> {
        let context = Context { tasks: context.tasks.child(), ..context.clone() };
        let opened = open_log(&context, disk, NodeSettings::default().log_file_bytes, OnFence::Assume).await?;
        Ok(Self { context, opened })
    }

    /// Returns why the log may lack acknowledged entries; `None` if it has all of them.
    pub fn fault(&self) -> Option<String> {
        self.opened.faults.iter().find(|fault| **fault != LogFault::Fenced).map(ToString::to_string)
    }

    /// Returns the last start of `node` that the log knows.
    pub fn generation(&self, node: NodeId) -> Generation {
        self.opened.store.generation(node).map(|start| start.generation).unwrap_or_default()
    }

    /// Returns the last entry that was removed from the front of a shard's log.
    pub fn purged(&self, shard: ShardId) -> Option<LogIdRecord> {
        self.opened.store.shard(shard).purged().map(LogIdRecord::of)
    }

    /// Returns the entries that may follow the committed entry `after`. An entry of an earlier term cannot follow it.
    #[boxed]
    pub async fn entries_after(&self, shard: ShardId, after: LogIdRecord) -> io::Result<Vec<EntryRecord>> {
        let entries = self.opened.store.entries_from(shard, after.index_plus_1).await?;
        Ok(entries.iter().map(EntryRecord::of).filter(|entry| entry.log_id > after).collect())
    }

    #[boxed]
    pub async fn close(self) {
        self.opened.store.close().await;
        self.context.tasks.shutdown(STOP_GRACE).await;
    }
}

/// The only member of all shards of a cluster.
pub struct FirstMember {
    pub cluster: ClusterId,
    pub node: NodeId,
    pub shards: Vec<ShardId>,
    /// The entry that counts as applied last, in every shard.
    pub start: LogIdRecord,
}

/// Makes a member of `files`, whose engine has the rows of all shards, and whose log is empty. The identity file is
/// written last.
#[boxed]
pub async fn begin_alone(context: &Context, files: MemberFiles, member: FirstMember) -> io::Result<()> {
    let (MemberFiles { disk, kv, release }, FirstMember { cluster, node, shards, start }) = (files, member);
    // The member has not founded its shards, so it has a `since`. A release of format 0 cannot decode this field, and
    // therefore refuses to open the member.
    let shards = shards.into_iter().map(|shard| HostedShard { shard, since: Some(start) }).collect();
    let identity = IdentityRecord { cluster, node, shards, ..IdentityRecord::default() };
    let at = start.to_log_id().map_err(io::Error::other)?;

    let context = Context { tasks: context.tasks.child(), ..context.clone() };
    let opened = open_log(&context, Arc::clone(&disk), NodeSettings::default().log_file_bytes, OnFence::Keep).await;
    let store = opened.map_err(io::Error::other)?.store;
    let written = async {
        for hosted in &identity.shards {
            let state = ShardState::open(join::state_parts(&identity, hosted.shard, &kv, release)).await?;
            state.continue_from(at, Membership::new_with_defaults(vec![[node].into()], [node]), Vec::new()).await?;
            let log = store.shard(hosted.shard);
            log.forget_up_to(Some(at));
            store.save_vote(hosted.shard, &log, Vote::new(start.term, node)).await?;
        }
        kv.flush().await?;
        store.write_checkpoint().await
    };
    let written = written.await;
    store.close().await;
    context.tasks.shutdown(STOP_GRACE).await;
    written?;
    write_identity(&disk, &identity).await
}
