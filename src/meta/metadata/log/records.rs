//! Records in the journal of a metadata node (docs/internals/formats/raft.md). Each has a kind, a *head* with its
//! fields, and possibly a payload.
//!
//! A *truncation* removes the newest entries of a shard's log, and a *purge* removes the oldest. A node's *generation*
//! is a number that grows with each start of the node.

use bytes::Bytes;
use cairn_journal::{JournalRecord, RecordPayload};
use cairn_types::record::{FieldError, Record, record, record_enum};
use cairn_types::{Generation, NodeId, ShardId};
use openraft::EntryPayload;

use crate::raft::{Entry, LogIdRecord, MembershipRecord, Proposal, VoteRecord};

/// A log entry. The head is an [`EntryHead`]; the payload is the command or the membership.
pub(crate) const ENTRY: u16 = 1;
/// A vote. The head is a [`VoteHead`].
pub(crate) const VOTE: u16 = 2;
/// A truncation. The head is a [`CutHead`] that names the last entry to keep.
pub(crate) const TRUNCATE: u16 = 3;
/// A purge. The head is a [`CutHead`] that names the last entry to remove.
pub(crate) const PURGE: u16 = 4;
/// A checkpoint: the vote and last purged entry of every shard, and the generation of every known node. The head is a
/// [`CheckpointHead`].
pub(crate) const CHECKPOINT: u16 = 5;
/// A start of this node or of a peer. The head is a [`GenerationRecord`].
pub(crate) const GENERATION: u16 = 6;
/// Cancels all earlier entries and purges of a shard that the node no longer hosts. The head is a [`ForgetHead`].
pub(crate) const FORGET: u16 = 7;

record_enum! {
    /// Type of an entry's payload.
    pub enum EntryKind {
        /// No payload.
        1 => Blank,
        2 => Command,
        3 => Membership,
    }
}

record! {
    /// Head of an entry.
    #[derive(Copy, Eq)]
    pub struct EntryHead without unknown {
        1 => pub shard: ShardId,
        2 => pub log_id: LogIdRecord,
        3 => pub kind: EntryKind,
    }
}

record! {
    /// Head of a vote.
    #[derive(Copy, Eq)]
    pub struct VoteHead without unknown {
        1 => pub shard: ShardId,
        2 => pub vote: VoteRecord,
    }
}

record! {
    /// Head of a truncation or purge.
    #[derive(Copy, Eq)]
    pub struct CutHead without unknown {
        1 => pub shard: ShardId,
        /// The last entry that a truncation keeps, or the last that a purge removes. `None` means that a truncation
        /// keeps no entry.
        2 => pub at: Option<LogIdRecord>,
    }
}

record! {
    /// Head of a [`FORGET`] record. The record does not cancel the shard's vote.
    #[derive(Copy, Eq)]
    pub struct ForgetHead without unknown {
        1 => pub shard: ShardId,
    }
}

record! {
    /// A start of a node's process.
    #[derive(Eq)]
    pub struct GenerationRecord {
        1 => pub node: NodeId,
        2 => pub generation: Generation,
        /// Random bytes that distinguish this start from others.
        3 => pub start: Bytes,
        /// The node's count of renewals (`node/renewals.rs`), over all its starts. Always 0 before format 2.
        4 => pub renewals: u64,
    }
}

impl GenerationRecord {
    /// Returns whether this record shows that another start of the node runs on an old copy of its directory. That
    /// start has the random bytes `start`, and began with the count `renewals`.
    pub(crate) fn refutes(&self, generation: Generation, start: &Bytes, renewals: u64) -> bool {
        let is_same = self.generation == generation && self.start == *start;
        !is_same && (generation <= self.generation || renewals < self.renewals)
    }
}

record! {
    #[derive(Copy, Eq)]
    pub struct ShardCheckpoint without unknown {
        1 => pub shard: ShardId,
        2 => pub vote: Option<VoteRecord>,
        /// Last entry purged.
        3 => pub purged: Option<LogIdRecord>,
    }
}

record! {
    /// Head of a checkpoint.
    #[derive(Eq)]
    pub struct CheckpointHead {
        /// The state of each shard's log, sorted by shard id.
        1 => pub shards: Vec<ShardCheckpoint>,
        /// The last known start of each node.
        2 => pub generations: Vec<GenerationRecord>,
    }
}

/// Converts an entry to a journal record, without copying the command's bytes.
pub(crate) fn entry_record(shard: ShardId, entry: &Entry) -> JournalRecord {
    let (kind, payload) = match &entry.payload {
        EntryPayload::Blank => (EntryKind::Blank, Bytes::new()),
        EntryPayload::Normal(proposal) => (EntryKind::Command, proposal.0.clone()),
        EntryPayload::Membership(membership) => (EntryKind::Membership, MembershipRecord::of(membership).encode()),
    };
    let head = EntryHead { shard, log_id: LogIdRecord::of(entry.log_id), kind };
    let payload = if payload.is_empty() { RecordPayload::None } else { RecordPayload::Plain(vec![payload]) };
    JournalRecord { kind: ENTRY, head: head.encode(), payload }
}

/// Decodes the result of [`entry_record`].
pub(crate) fn decode_entry(head: Bytes, payload: Bytes) -> Result<(ShardId, Entry), FieldError> {
    let head = EntryHead::decode(head)?;
    let payload = match head.kind {
        EntryKind::Blank => EntryPayload::Blank,
        EntryKind::Command => EntryPayload::Normal(Proposal(payload)),
        EntryKind::Membership => EntryPayload::Membership(MembershipRecord::decode(payload)?.into_membership()),
    };
    Ok((head.shard, Entry { log_id: head.log_id.to_log_id()?, payload }))
}

/// Makes a record without payload.
pub(crate) fn head_record(kind: u16, head: &impl Record) -> JournalRecord {
    JournalRecord::of_head(kind, head.encode())
}
