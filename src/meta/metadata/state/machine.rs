//! Implements the state machine of openraft (the Raft library). It applies committed log entries to the rows of a
//! shard, and builds and installs snapshots.

use std::io;
use std::sync::Arc;

use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_catalog::query::{GetFormat, TypedQuery};
use cairn_catalog::reply::Reply;
use cairn_runtime::Clock;
use futures::{FutureExt, Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend};

use super::apply::{Step, apply_steps};
use super::shard_state::{Progress, ShardState};
use super::snapshot::{ShardSnapshot, SnapshotReader};
use crate::learners::Learners;
use crate::limits::{APPLY_BYTES_MAX, APPLY_ENTRIES_MAX};
use crate::raft::{Entry, LogId, Outcome, RaftSnapshot, RaftTypes, SnapshotMeta, StoredMembership};
use crate::rounds::Rounds;

/// One member of a shard's Raft group.
pub(crate) type ShardRaft = openraft::Raft<RaftTypes, ShardMachine>;

/// Lets all shards of a node share one flush of the key-value engine. The `bool` says whether the flush succeeded.
pub(crate) type FlushRounds = Rounds<bool>;

pub(crate) struct ShardMachine {
    state: Arc<ShardState>,
    flushes: Arc<FlushRounds>,
    clock: Clock,
    learners: Option<Arc<Learners>>,
}

/// Builds a snapshot for Raft. Raft deletes log entries only after it has a snapshot that includes them. Here the rows
/// on disk serve as that snapshot. So building one copies nothing: it flushes the key-value engine to disk, and notes
/// the last entry that the flushed rows include.
pub(crate) struct FlushedState {
    state: Arc<ShardState>,
    flushes: Arc<FlushRounds>,
    progress: Progress,
}

impl ShardMachine {
    pub(crate) fn new(state: Arc<ShardState>, flushes: Arc<FlushRounds>, clock: Clock) -> Self {
        Self { state, flushes, clock, learners: None }
    }

    /// Makes the machine wait for `learners` before it applies an entry.
    pub(crate) fn with_learners(self, learners: Arc<Learners>) -> Self {
        Self { learners: Some(learners), ..self }
    }

    async fn wait_for_learners(&self, entries: &[Entry]) {
        let (Some(learners), Some(last)) = (&self.learners, entries.last()) else { return };
        let changed = entries.iter().rev().find_map(|entry| match &entry.payload {
            EntryPayload::Membership(membership) => Some(membership),
            EntryPayload::Blank | EntryPayload::Normal(_) => None,
        });
        let applied = self.state.progress().membership;
        learners.wait_for(last.log_id.index(), changed.unwrap_or_else(|| applied.membership())).await;
    }

    /// Tells the learners when the shard has the format from which they may be reported as in step.
    async fn note_format(&self) {
        let Some(learners) = self.learners.as_ref().filter(|learners| learners.awaits_format()) else { return };
        // If the row cannot be read now, the next batch tries again.
        let Ok(answer) = self.state.answer(Arc::new(GetFormat.into_query())).await else { return };
        if GetFormat::unpack(answer).expect("every shard answers the query for its format").format
            >= METADATA_COPIES_FORMAT
        {
            learners.note_format();
        }
    }

    async fn install(&self, meta: &SnapshotMeta, snapshot: ShardSnapshot) -> io::Result<()> {
        let replace = match snapshot {
            ShardSnapshot::Received(replace) => replace,
            ShardSnapshot::View(mut reader) => {
                let mut replace = self.state.parts.kv.begin_replace(reader.ranges()).await?;
                while !reader.is_done() {
                    replace.append(reader.next().await?).await?;
                }
                replace
            }
        };
        self.state.install(replace).await?;
        if self.state.applied() != meta.last_log_id {
            return Err(io::Error::other("the rows of a snapshot do not end at the entry that the snapshot names"));
        }
        Ok(())
    }
}

/// Returns the entries that are ready, as many as fit into one batch of rows. Returns an empty list at the end of the
/// stream.
async fn next_batch<S>(entries: &mut S) -> io::Result<Vec<EntryResponder<RaftTypes>>>
where
    S: Stream<Item = io::Result<EntryResponder<RaftTypes>>> + Unpin,
{
    let mut batch = Vec::new();
    let mut bytes = 0;
    let mut next = entries.next().await;
    while let Some(item) = next {
        let item = item?;
        bytes += command_bytes(&item.0);
        batch.push(item);
        if batch.len() >= APPLY_ENTRIES_MAX || bytes >= APPLY_BYTES_MAX {
            break;
        }
        next = entries.next().now_or_never().flatten();
    }
    Ok(batch)
}

fn command_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

fn meta_of(progress: &Progress) -> SnapshotMeta {
    SnapshotMeta { last_log_id: progress.applied, last_membership: progress.membership.clone() }
}

impl RaftStateMachine<RaftTypes> for ShardMachine {
    type SnapshotData = ShardSnapshot;
    type SnapshotBuilder = FlushedState;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let progress = self.state.progress();
        Ok((progress.applied, progress.membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<RaftTypes>>> + Unpin + OptionalSend,
    {
        loop {
            self.state.set_applying_since(Some(self.clock.now()));
            let batch = next_batch(&mut entries).await?;
            if batch.is_empty() {
                self.state.set_applying_since(None);
                return Ok(());
            }
            let (entries, responders): (Vec<Entry>, Vec<_>) = batch.into_iter().unzip();
            self.wait_for_learners(&entries).await;
            let steps = entries.into_iter().map(Step::of).collect::<io::Result<Vec<_>>>()?;
            let replies: Vec<Reply> = apply_steps(&self.state, steps).await?;
            for (responder, reply) in responders.into_iter().zip(replies) {
                if let Some(responder) = responder {
                    responder.send(Outcome(reply));
                }
            }
            self.note_format().await;
        }
    }

    async fn get_snapshot_builder(&mut self) -> FlushedState {
        let progress = self.state.progress();
        FlushedState { state: Arc::clone(&self.state), flushes: Arc::clone(&self.flushes), progress }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: ShardSnapshot) -> io::Result<()> {
        self.install(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        let progress = self.state.progress();
        if progress.applied.is_none() {
            return Ok(None);
        }
        let reader = SnapshotReader::open(Arc::clone(&self.state)).await?;
        Ok(Some(Snapshot { meta: meta_of(&progress), snapshot: ShardSnapshot::View(reader) }))
    }
}

impl RaftSnapshotBuilder<RaftTypes> for FlushedState {
    type SnapshotData = ShardSnapshot;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let mut meta = meta_of(&self.progress);
        if self.flushes.join().await == Some(true) {
            self.state.set_flushed(self.progress.applied);
        } else {
            // An error would stop the member. Instead, return a snapshot that is no newer than the last one: Raft then
            // keeps the log, and the next flush may work.
            meta.last_log_id = self.state.flushed();
        }
        // The reader sees the current rows, which are at least as new as `meta` says.
        let reader = SnapshotReader::open(Arc::clone(&self.state)).await?;
        Ok(Snapshot { meta, snapshot: ShardSnapshot::View(reader) })
    }
}
