//! Opens a node's Raft log: reads all its records in order (the *replay*), and detects faults that make the log
//! untrustworthy.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_journal::{
    Damage, FileId, Journal, JournalOptions, OnFence, OpenJournalError, ReadJournalError, ReplayDepth, ReplayStep,
    ReplayedRecord,
};
use cairn_runtime::Context;
use cairn_runtime::disk::Disk;
use cairn_runtime::write_watch::WriteWatch;
use cairn_types::record::{FieldError, Record};
use cairn_types::{NodeId, ShardId};

use super::entries::Entries;
use super::records::{
    CHECKPOINT, CheckpointHead, CutHead, ENTRY, FORGET, ForgetHead, GENERATION, GenerationRecord, PURGE, TRUNCATE,
    VOTE, VoteHead, decode_entry,
};
use super::store::LogStore;
use super::tail::{Hole, Tail};

#[derive(Debug, thiserror::Error)]
pub enum OpenLogError {
    #[error("the journal of the log could not be opened")]
    Journal(#[from] OpenJournalError),
    #[error("the journal of the log could not be read")]
    Read(#[from] ReadJournalError),
}

/// A reason why a log cannot be trusted. A single fault is enough to quarantine the node, which then neither votes nor
/// answers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LogFault {
    #[error("the log is damaged: {0}")]
    Damage(Damage),
    #[error("a sync of the log failed earlier")]
    Fenced,
    #[error("the log of shard {shard} has a hole: {hole}")]
    Hole { shard: ShardId, hole: Hole },
    #[error("a record of the log cannot be decoded: {0}")]
    Record(FieldError),
    #[error("the log has a record of the unknown kind {0}")]
    Kind(u16),
}

pub(crate) struct OpenedLog {
    pub(crate) store: Arc<LogStore>,
    /// The faults found during the replay. Empty if the log can be trusted.
    pub(crate) faults: Vec<LogFault>,
}

impl OpenedLog {
    /// Returns whether nothing was ever written.
    pub(crate) fn is_empty(&self) -> bool {
        self.faults.is_empty() && self.store.is_empty()
    }
}

/// Opens the log of a node. After a failed sync a log is *fenced*: it accepts no more writes. With [`OnFence::Lift`],
/// such a log can be written again.
pub(crate) async fn open_log(
    context: &Context,
    disk: Arc<dyn Disk>,
    file_bytes: u64,
    on_fence: OnFence,
) -> Result<OpenedLog, OpenLogError> {
    let options = JournalOptions { file_bytes, on_fence, ..JournalOptions::for_logs() };
    let (journal, recovered) = Journal::open(disk, context.entropy.clone(), &context.tasks, options).await?;
    let mut contents = LogContents { files: journal.files(), ..LogContents::default() };
    contents.faults.extend(recovered.damage.iter().cloned().map(LogFault::Damage));
    if recovered.is_fenced {
        contents.faults.push(LogFault::Fenced);
    }
    let mut replay = journal.replay(ReplayDepth::Whole);
    while let Some(step) = replay.next().await? {
        match step {
            ReplayStep::Record(record) => contents.take(record),
            ReplayStep::Damage(damage) => contents.faults.push(LogFault::Damage(damage)),
            ReplayStep::FlushEnd(_) | ReplayStep::FileEnd(_) => {}
        }
    }
    contents.check_beginnings();
    let store =
        Arc::new(LogStore::new(journal, WriteWatch::new(context.clock.clone()), contents.tails, contents.generations));
    Ok(OpenedLog { store, faults: contents.faults })
}

/// The contents of the log that the replay has read so far.
#[derive(Default)]
struct LogContents {
    /// All files, ascending.
    files: Vec<FileId>,
    tails: BTreeMap<ShardId, Tail>,
    generations: BTreeMap<NodeId, GenerationRecord>,
    /// For each shard, the entries that precede its first hole (a gap in the log indexes). A hole is harmless if a
    /// later record says that the missing entries were purged (deleted because they were no longer needed). Otherwise
    /// the missing entries are lost. `check_beginnings` then drops the entries after the hole and restores the entries
    /// from this map.
    before_holes: BTreeMap<ShardId, Entries>,
    faults: Vec<LogFault>,
}

impl LogContents {
    fn take(&mut self, record: ReplayedRecord) {
        let result = match record.kind {
            ENTRY => self.entry(record),
            VOTE => self.vote(&record),
            TRUNCATE => self.truncate(&record),
            PURGE => self.purge(&record),
            CHECKPOINT => self.checkpoint(&record),
            GENERATION => self.generation(&record),
            FORGET => self.forget(&record),
            other => {
                self.faults.push(LogFault::Kind(other));
                Ok(())
            }
        };
        if let Err(error) = result {
            self.faults.push(LogFault::Record(error));
        }
    }

    fn entry(&mut self, record: ReplayedRecord) -> Result<(), FieldError> {
        // The payload is missing only if it is damaged. Skip the entry: the next step of the replay reports the damage,
        // which quarantines the node.
        let Some(payload) = record.payload else { return Ok(()) };
        let (shard, entry) = decode_entry(record.head, payload)?;
        let (id, index, file) = (entry.log_id, entry.log_id.index(), record.place.position.file);
        let tail = self.tails.entry(shard).or_default();
        if tail.purged().is_some_and(|purged| index <= purged.index()) {
            return Ok(());
        }
        if tail.has(entry.log_id) {
            // This is a second copy of a known entry, written so that an older file could be deleted. Only note its new
            // location.
            tail.stored(id, record.place);
            return Ok(());
        }
        if tail.last().is_some_and(|last| index > last.index() + 1) {
            if tail.file_of_last().is_some_and(|last| has_all_between(&self.files, last, file)) {
                // No file is missing, so the entries in the gap were never written: they were refused because the
                // device was full. The refusal stopped the shard, so this entry was never acknowledged. Skip it.
                return Ok(());
            }
            let before = tail.take_entries();
            self.before_holes.entry(shard).or_insert(before);
        }
        tail.put(entry, record.place);
        Ok(())
    }

    fn vote(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let head = VoteHead::decode(record.head.clone())?;
        self.tails.entry(head.shard).or_default().set_vote(head.vote.to_vote());
        Ok(())
    }

    fn truncate(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let head = CutHead::decode(record.head.clone())?;
        let keep = head.at.map(|at| at.to_log_id()).transpose()?;
        self.tails.entry(head.shard).or_default().truncate_after(keep);
        Ok(())
    }

    fn purge(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let head = CutHead::decode(record.head.clone())?;
        if let Some(at) = head.at {
            self.tails.entry(head.shard).or_default().purge(at.to_log_id()?);
        }
        Ok(())
    }

    fn checkpoint(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let head = CheckpointHead::decode(record.head.clone())?;
        for shard in head.shards {
            let tail = self.tails.entry(shard.shard).or_default();
            if let Some(vote) = shard.vote {
                tail.set_vote(vote.to_vote());
            }
            if let Some(purged) = shard.purged {
                tail.purge(purged.to_log_id()?);
            }
        }
        self.generations = head.generations.into_iter().map(|start| (start.node, start)).collect();
        Ok(())
    }

    fn generation(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let start = GenerationRecord::decode(record.head.clone())?;
        self.generations.insert(start.node, start);
        Ok(())
    }

    fn forget(&mut self, record: &ReplayedRecord) -> Result<(), FieldError> {
        let head = ForgetHead::decode(record.head.clone())?;
        self.tails.entry(head.shard).or_default().forget();
        self.before_holes.remove(&head.shard);
        Ok(())
    }

    /// Checks that the first entry of each shard directly follows the last purged one. If there is a hole between them,
    /// adds a fault and keeps only the entries before the hole.
    fn check_beginnings(&mut self) {
        for (shard, tail) in &mut self.tails {
            let expected = tail.purged().map_or(0, |purged| purged.index() + 1);
            let Some(found) = tail.first_index() else { continue };
            if found != expected {
                self.faults.push(LogFault::Hole { shard: *shard, hole: Hole { expected, found } });
                let before = self.before_holes.remove(shard).unwrap_or_default();
                tail.put_before_hole(before);
            }
        }
    }
}

/// Returns whether all files from `first` to `last` exist.
fn has_all_between(files: &[FileId], first: FileId, last: FileId) -> bool {
    files.iter().filter(|file| (first..=last).contains(file)).count() as u64 == last.0 - first.0 + 1
}
