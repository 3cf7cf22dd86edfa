//! Random commands that write, replace and delete versions.
#![allow(clippy::wildcard_imports, reason = "commands and rows are used throughout these tests")]

use cairn_catalog::command::*;
use cairn_catalog::reply::{Deleted, Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_types::UnixMillis;
use cairn_types::s3::{Precondition, StorageClass, VersionSelector};

use super::world::{Conditional, KEYS, Lock, Version, World, pieces_of};
use crate::support::*;

/// Why the model expects a command to be refused.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ExpectedRefusal {
    Failed,
    NoKey,
    Locked,
}

/// Returns whether a refusal is the expected one.
pub(crate) fn agrees(refusal: &Refusal, expected: ExpectedRefusal) -> bool {
    match expected {
        ExpectedRefusal::Failed => matches!(refusal, Refusal::PreconditionFailed),
        ExpectedRefusal::NoKey => matches!(refusal, Refusal::NoSuchKey),
        ExpectedRefusal::Locked => matches!(refusal, Refusal::Locked),
    }
}

/// Returns a precondition of the kind `when`, and the refusal that the shard should answer with, if any. `present` is
/// the existing version that the precondition is checked against.
pub(crate) fn precondition(when: Conditional, present: Option<&Version>) -> (Precondition, Option<ExpectedRefusal>) {
    let unless = |there: bool, because| (!there).then_some(because);
    match when {
        Conditional::Absent => (Precondition::Absent, unless(present.is_none(), ExpectedRefusal::Failed)),
        Conditional::Exists => (Precondition::Exists, unless(present.is_some(), ExpectedRefusal::NoKey)),
        Conditional::Matches => {
            let asked = present.map_or("none", |version| &version.etag);
            (Precondition::Matches(etag(asked)), unless(present.is_some(), ExpectedRefusal::NoKey))
        }
        Conditional::Differs => {
            let because = if present.is_some() { ExpectedRefusal::Failed } else { ExpectedRefusal::NoKey };
            (Precondition::Matches(etag("another")), Some(because))
        }
        Conditional::None => (Precondition::Unconditional, None),
    }
}

fn delete_conditions(when: Conditional, present: Option<&Version>) -> (DeleteConditions, Option<ExpectedRefusal>) {
    let mut conditions = DeleteConditions::default();
    let expected = match (when, present) {
        (Conditional::Exists, _) => {
            conditions.etag = Some(ETagCondition::Any);
            present.is_none().then_some(ExpectedRefusal::NoKey)
        }
        (Conditional::Matches, Some(version)) => {
            conditions.etag = Some(ETagCondition::Is(etag(&version.etag)));
            conditions.size = Some(version.size);
            conditions.last_modified = Some(UnixMillis(version.order.time));
            None
        }
        (Conditional::Matches, None) => {
            conditions.size = Some(7);
            conditions.last_modified = Some(UnixMillis(1));
            None
        }
        (Conditional::Differs, _) => {
            conditions.etag = Some(ETagCondition::Is(etag("another")));
            Some(if present.is_some() { ExpectedRefusal::Failed } else { ExpectedRefusal::NoKey })
        }
        (Conditional::Absent, _) => {
            conditions.size = Some(u64::MAX);
            present.is_some().then_some(ExpectedRefusal::Failed)
        }
        (Conditional::None, _) => None,
    };
    (conditions, expected)
}

impl World {
    /// Publishes a new version. If `staged` is `None`, the body is inline (stored with the metadata). Otherwise the
    /// first number in `staged` decides the number of blobs, and the second is a bit mask of the last blob's missing
    /// fragments.
    pub(crate) fn put(&mut self, key: usize, staged: Option<(u8, u8)>, (when, lock): (Conditional, Lock)) {
        let tag = format!("e{}", self.number);
        let body = match staged {
            None => inline(&tag),
            Some((blobs, missing)) => {
                let mut staged = self.staged(1 + u64::from(blobs) % 70, 10);
                let place = staged.blobs.last_mut().expect("a blob");
                place.missing = place.geometry.indexes().filter(|index| missing & 1 << index.get() != 0).collect();
                Body::Run(staged)
            }
        };
        let (precondition, expected) = precondition(when, self.latest(key));
        let expected = expected.or_else(|| self.null_is_locked(key).then_some(ExpectedRefusal::Locked));
        let mut command = put(KEYS[key], self.mode, &tag, body);
        command.precondition = precondition;
        command.meta.lock = self.lock(lock);
        let (size, body, lock) = (command.facts.size, pieces_of(&command.body), command.meta.lock.clone());
        match (self.send(publish(command)), expected) {
            (Reply::Refused(refusal), Some(expected)) if agrees(&refusal, expected) => {}
            (Reply::Published(done), None) => {
                let null = self.mode != VersioningMode::Enabled;
                assert_eq!(done.null, null);
                let version = Version { order: done.order, null, etag: tag, size, lock, body, ..Version::default() };
                self.add(key, version);
            }
            (reply, expected) => panic!("{reply:?}, expected {expected:?}"),
        }
    }

    /// Deletes the version that `pick` chooses. If `pick` is `None`, deletes the key without naming a version. `bypass`
    /// says whether to bypass a governance retention.
    pub(crate) fn delete(&mut self, key: usize, pick: Option<u8>, (when, bypass): (Conditional, bool)) {
        let target = match (pick, self.pick(key, pick)) {
            (None, _) => VersionSelector::Latest,
            (Some(_), Some(version)) if !version.null => VersionSelector::Ordered(version.id()),
            (Some(_), _) => VersionSelector::Null,
        };
        let marks = pick.is_none() && self.mode != VersioningMode::Off;
        let gone = self.pick(key, pick).filter(|version| !marks && (pick.is_some() || version.null));
        let present = self.pick(key, pick).filter(|version| !version.marker);
        let (conditions, expected) = delete_conditions(when, present.as_ref());
        let locked = match marks {
            true => self.null_is_locked(key),
            false => gone.as_ref().is_some_and(|version| version.is_locked(self.shard.now, bypass)),
        };
        let command = DeleteObject {
            scope: scope(KEYS[key]),
            versioning: self.mode,
            target,
            conditions,
            bypass_governance: bypass,
            ..DeleteObject::default()
        };
        let reply = self.send(CommandBody::DeleteObject(Box::new(command)));
        match (reply, expected.or_else(|| locked.then_some(ExpectedRefusal::Locked))) {
            (Reply::Refused(refusal), Some(expected)) if agrees(&refusal, expected) => {}
            (Reply::Deleted(deleted), None) if marks => self.marked(key, &deleted),
            (Reply::Deleted(deleted), None) => {
                assert_eq!(deleted.version.map(|version| version.order), gone.as_ref().map(|version| version.order));
                assert_eq!(deleted.marker, gone.as_ref().is_some_and(|version| version.marker));
                if let Some(version) = gone {
                    self.remove(key, version.order);
                }
            }
            (reply, expected) => panic!("{reply:?}, expected {expected:?}"),
        }
    }

    fn marked(&mut self, key: usize, deleted: &Deleted) {
        let written = deleted.version.as_ref().expect("a marker");
        assert!(deleted.marker && deleted.written);
        let (order, null) = (written.order, written.null);
        assert_eq!(null, self.mode == VersioningMode::Suspended);
        self.add(key, Version { order, null, marker: true, ..Version::default() });
    }

    pub(crate) fn replace(&mut self, key: usize) {
        let Some(source) = self.pick(key, None) else { return };
        let owner = format!("o{}", self.number);
        let meta = ObjectMeta {
            owner: cairn_types::CanonicalId { digits: owner.clone() },
            class: StorageClass::StandardIa,
            ..ObjectMeta::default()
        };
        let command = ReplaceMetadata {
            scope: scope(KEYS[key]),
            versioning: self.mode,
            source: source.order,
            meta,
            ..ReplaceMetadata::default()
        };
        let replaceable = source.null && !source.marker && self.mode != VersioningMode::Enabled;
        match self.send(CommandBody::ReplaceMetadata(Box::new(command))) {
            Reply::Published(done) => {
                assert!(replaceable && !source.is_locked(self.shard.now, false));
                let version = Version { order: done.order, owner, tags: Vec::new(), lock: None, ..source };
                self.add(key, version);
            }
            Reply::Refused(Refusal::SourceChanged) => assert!(!replaceable),
            Reply::Refused(Refusal::Locked) => assert!(replaceable && source.is_locked(self.shard.now, false)),
            other => panic!("{other:?}"),
        }
    }
}
