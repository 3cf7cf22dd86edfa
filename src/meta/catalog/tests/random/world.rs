//! A shard together with a simple model of its expected state. `World::step` applies a random operation to both.
#![allow(clippy::wildcard_imports, reason = "commands and rows are used throughout these tests")]

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::reply::Reply;
use cairn_catalog::rows::*;
use cairn_types::s3::{Retention, RetentionMode};
use cairn_types::{BlobId, GroupId, UnixMillis, UploadId, VersionOrder};

use crate::support::*;

pub(crate) const KEYS: [&str; 6] = ["a", "a/1", "a/2", "a/2/x", "b", "ba"];
const SESSION: u64 = 7;

/// Kind of precondition that a command has.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Conditional {
    Absent,
    Exists,
    Matches,
    Differs,
    None,
}

/// Kind of lock that a command sets.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Lock {
    None,
    Governance,
    Compliance,
    Hold,
}

/// A random operation. `key` is an index into `KEYS`, and `pick` chooses among the existing versions, uploads, runs or
/// earlier commands. The methods that `World::step` calls explain the other fields.
#[derive(Clone, Debug)]
pub(crate) enum Op {
    Put { key: usize, staged: Option<(u8, u8)>, when: Conditional, lock: Lock },
    Delete { key: usize, pick: Option<u8>, when: Conditional, bypass: bool },
    Replace { key: usize },
    Update { key: usize, pick: Option<u8>, when: Conditional, lock: Lock, flag: bool },
    Append { key: usize, staged: bool, fault: u8 },
    Rename { from: usize, to: usize, source: Conditional, target: Conditional },
    Create { key: usize },
    Part { pick: u8, number: u16, staged: bool },
    Complete { pick: u8, subset: u8, late: bool },
    Abort { pick: u8 },
    Mode { enabled: bool },
    Repeat { pick: u8 },
    Clock { back: bool },
    Fragment { pick: u8, index: u8, present: bool },
    Swap { pick: u8, missing: u8, fault: u8 },
    Collect,
}

/// A piece of a body.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Piece {
    Bytes(Bytes),
    Blob(BlobId),
}

#[derive(Clone, Debug, PartialEq, Default)]
pub(crate) struct Version {
    pub(crate) order: VersionOrder,
    pub(crate) reserved_id: Option<VersionOrder>,
    pub(crate) null: bool,
    pub(crate) marker: bool,
    pub(crate) etag: String,
    pub(crate) size: u64,
    pub(crate) owner: String,
    pub(crate) tags: Vec<(String, String)>,
    pub(crate) lock: Option<ObjectLock>,
    pub(crate) appends: u32,
    pub(crate) upload: Option<UploadId>,
    pub(crate) body: Vec<Piece>,
}

impl Version {
    pub(crate) fn id(&self) -> VersionOrder {
        self.reserved_id.unwrap_or(self.order)
    }

    pub(crate) fn is_locked(&self, now: u64, bypass: bool) -> bool {
        let Some(lock) = &self.lock else { return false };
        let lasts = |retention: Retention| retention.until.0 > now;
        let firm = |retention: Retention| retention.mode == RetentionMode::Compliance || !bypass;
        lock.legal_hold || lock.retention.is_some_and(|retention| lasts(retention) && firm(retention))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Upload {
    pub(crate) key: usize,
    /// For each part number: the attempt that uploaded the part, its size and its body.
    pub(crate) parts: BTreeMap<u16, (AttemptId, u64, Vec<Piece>)>,
    pub(crate) done: bool,
}

pub(crate) struct World {
    pub(crate) shard: Shard,
    pub(crate) mode: VersioningMode,
    pub(crate) number: u64,
    sequence: u64,
    /// Versions of each key, oldest first.
    pub(crate) keys: BTreeMap<usize, Vec<Version>>,
    pub(crate) uploads: Vec<(UploadId, Upload)>,
    sent: Vec<(u64, CommandBody, Reply)>,
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            shard: Shard::with_bucket(),
            mode: VersioningMode::Off,
            number: 0,
            sequence: 0,
            keys: BTreeMap::new(),
            uploads: Vec::new(),
            sent: Vec::new(),
        }
    }

    pub(crate) fn step(&mut self, op: Op) {
        match op {
            Op::Put { key, staged, when, lock } => self.put(key, staged, (when, lock)),
            Op::Delete { key, pick, when, bypass } => self.delete(key, pick, (when, bypass)),
            Op::Replace { key } => self.replace(key),
            Op::Update { key, pick, when, lock, flag } => self.update((key, pick), when, (lock, flag)),
            Op::Append { key, staged, fault } => self.append(key, staged, fault),
            Op::Rename { from, to, source, target } => self.rename((from, to), (source, target)),
            Op::Create { key } => self.create(key),
            Op::Part { pick, number, staged } => self.part(pick, number, staged),
            Op::Complete { pick, subset, late } => self.complete(pick, subset, late),
            Op::Abort { pick } => self.abort(pick),
            Op::Mode { enabled } => {
                self.mode = if enabled { VersioningMode::Enabled } else { VersioningMode::Suspended };
            }
            Op::Repeat { pick } => self.repeat(pick),
            Op::Clock { back } => {
                self.shard.now = if back { self.shard.now.saturating_sub(500) } else { self.shard.now + 700 }
            }
            Op::Fragment { pick, index, present } => self.fragment(pick, index, present),
            Op::Swap { pick, missing, fault } => self.swap(pick, missing, fault),
            Op::Collect => {
                self.collect();
                self.check_bodies();
            }
        }
    }

    pub(crate) fn send(&mut self, body: CommandBody) -> Reply {
        self.number += 1;
        let reply = self.shard.send(SESSION, self.number, body.clone());
        self.sent.push((self.number, body, reply.clone()));
        reply
    }

    /// Creates a run of `count` new blobs of `length` bytes each. The blobs are spread over 40 placement groups.
    pub(crate) fn staged(&mut self, count: u64, length: u64) -> StagedRun {
        let first = self.sequence + 1;
        self.sequence += count;
        let mut staged = run(SESSION, first, count, length);
        for place in &mut staged.blobs {
            place.group = GroupId(place.blob.sequence.0 as u32 % 40);
        }
        staged
    }

    pub(crate) fn latest(&self, key: usize) -> Option<&Version> {
        self.keys.get(&key).and_then(|versions| versions.last()).filter(|version| !version.marker)
    }

    /// Returns whether a write to `key` would replace a locked null version (the one with the id `null`). Always false
    /// while versioning is enabled.
    pub(crate) fn null_is_locked(&self, key: usize) -> bool {
        let null = self.keys.get(&key).and_then(|versions| versions.iter().find(|version| version.null));
        self.mode != VersioningMode::Enabled && null.is_some_and(|version| version.is_locked(self.shard.now, false))
    }

    pub(crate) fn add(&mut self, key: usize, version: Version) {
        let versions = self.keys.entry(key).or_default();
        if let Some(last) = versions.last() {
            assert!(last.order < version.order, "C3: a new version must have a higher order");
        }
        if version.null {
            versions.retain(|version| !version.null);
        }
        versions.push(version);
    }

    pub(crate) fn remove(&mut self, key: usize, order: VersionOrder) {
        let versions = self.keys.entry(key).or_default();
        versions.retain(|version| version.order != order);
        if versions.is_empty() {
            self.keys.remove(&key);
        }
    }

    /// Returns the key's latest version if `pick` is `None`. Otherwise uses `pick` as an index, modulo the number of
    /// versions.
    pub(crate) fn pick(&self, key: usize, pick: Option<u8>) -> Option<Version> {
        let versions = self.keys.get(&key)?;
        match pick {
            None => versions.last().cloned(),
            Some(pick) => Some(versions[usize::from(pick) % versions.len()].clone()),
        }
    }

    pub(crate) fn lock(&self, lock: Lock) -> Option<ObjectLock> {
        let until = UnixMillis(self.shard.now + 1_000);
        let retained = |mode| ObjectLock { retention: Some(Retention { mode, until }), ..ObjectLock::default() };
        match lock {
            Lock::None => None,
            Lock::Governance => Some(retained(RetentionMode::Governance)),
            Lock::Compliance => Some(retained(RetentionMode::Compliance)),
            Lock::Hold => Some(ObjectLock { legal_hold: true, ..ObjectLock::default() }),
        }
    }

    /// Sends an earlier command again. The command must get the same reply as before and change nothing (invariant E1
    /// in `docs/internals/invariants.md`).
    fn repeat(&mut self, pick: u8) {
        let Some((number, body, reply)) = self.sent.get(usize::from(pick) % self.sent.len().max(1)).cloned() else {
            return;
        };
        let before = self.shard.state.clone();
        assert_eq!(self.shard.send(SESSION, number, body), reply);
        assert_eq!(before, self.shard.state);
    }
}

/// Returns the pieces of a command's body.
pub(crate) fn pieces_of(body: &Body) -> Vec<Piece> {
    match body {
        Body::Inline(bytes) => vec![Piece::Bytes(bytes.clone())],
        Body::Run(staged) => staged.blobs.iter().map(|blob| Piece::Blob(blob.blob)).collect(),
    }
}
