//! The history of a run with versions: every operation of every client, with its answer and its times.

use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::sim::SimWorld;
use parking_lot::Mutex;

use super::super::ETag;

/// The version id by which clients know a version.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum VersionName {
    /// The version id `null`. Writes use it while versioning is off or suspended.
    Null,
    Id(String),
    /// The version has an id other than `null`, but no client has seen that id yet.
    UnknownId,
}

impl VersionName {
    /// Parses a version id from a response.
    pub(crate) fn of(text: &str) -> Self {
        if text == "null" { Self::Null } else { Self::Id(text.to_owned()) }
    }

    /// Returns the version id as it is written in requests.
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Null => "null",
            Self::Id(id) => id,
            Self::UnknownId => panic!("a request cannot name a version whose id no client knows"),
        }
    }
}

/// A version as a client saw it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Seen {
    /// No version.
    Nothing,
    Object(ETag, VersionName),
    /// A delete marker.
    Marker(VersionName),
}

impl Seen {
    pub(crate) fn name(&self) -> Option<&VersionName> {
        match self {
            Self::Nothing => None,
            Self::Object(_, name) | Self::Marker(name) => Some(name),
        }
    }

    pub(crate) fn body(&self) -> Option<&ETag> {
        match self {
            Self::Object(etag, _) => Some(etag),
            Self::Nothing | Self::Marker(_) => None,
        }
    }
}

/// A write's precondition, evaluated against the latest version. A delete marker counts as a missing object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Condition {
    Unconditional,
    /// The key has no version, or its latest version is a delete marker.
    Absent,
    /// The latest version has this ETag.
    Matches(ETag),
}

/// A change to the lock of a version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LockChange {
    /// Sets a retention that cannot be lifted and lasts beyond the end of the run.
    Retain,
    /// Sets a legal hold.
    Hold,
    /// Lifts the legal hold.
    Release,
}

/// An operation on a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum VersionAct {
    /// Makes a new latest version: a PUT, an append or a CompleteMultipartUpload. `name` is the new version id, or
    /// `None` if the client did not learn it.
    Write {
        body: ETag,
        condition: Condition,
        name: Option<VersionName>,
    },
    /// Deletes the key. In a versioned bucket, this adds a delete marker.
    Delete {
        condition: Condition,
        marker: Option<VersionName>,
    },
    DeleteVersion {
        name: VersionName,
        was_marker: bool,
    },
    ReadLatest(Seen),
    ReadVersion(VersionName, Seen),
    Lock(VersionName, LockChange),
    /// Moves the latest version to the key with index `to`. `name` is the new version id, or `None` if the client did
    /// not learn it.
    Rename {
        to: usize,
        name: Option<VersionName>,
    },
    /// Lists all versions of each key of the family, newest first.
    List(Vec<Vec<Seen>>),
}

/// The result of an operation, as far as the client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum VersionOutcome {
    /// The operation took effect.
    Done,
    /// The condition did not hold, or the target does not exist.
    Refused,
    /// Refused because of a lock.
    Locked,
    /// The client got no answer, or a server error. The operation may have taken effect, or may still do so.
    Unknown,
}

/// One operation of one client.
#[derive(Clone, Debug)]
pub(crate) struct VersionEntry {
    pub(crate) client: usize,
    /// Index in `FAMILIES`. A family is a group of keys that one operation, such as a rename, can change together.
    pub(crate) family: usize,
    /// Index of the key in its family.
    pub(crate) key: usize,
    pub(crate) act: VersionAct,
    pub(crate) outcome: VersionOutcome,
    pub(crate) began: Duration,
    pub(crate) ended: Duration,
}

/// An attempt to switch versioning on or to suspend it.
#[derive(Clone, Debug)]
pub(crate) struct Switch {
    pub(crate) is_on: bool,
    pub(crate) outcome: VersionOutcome,
    pub(crate) began: Duration,
    pub(crate) ended: Duration,
}

/// The history of a run. Clones share it.
#[derive(Clone)]
pub(crate) struct VersionHistory {
    world: SimWorld,
    seen: Arc<Mutex<(Vec<VersionEntry>, Vec<Switch>)>>,
}

impl VersionHistory {
    pub(crate) fn new(world: &SimWorld) -> Self {
        Self { world: world.clone(), seen: Arc::default() }
    }

    pub(crate) fn now(&self) -> Duration {
        self.world.elapsed()
    }

    /// Records an operation that began at `began` and ends now.
    pub(crate) fn note(
        &self,
        client: usize,
        (family, key): (usize, usize),
        act: VersionAct,
        outcome: VersionOutcome,
        began: Duration,
    ) {
        let entry = VersionEntry { client, family, key, act, outcome, began, ended: self.now() };
        self.seen.lock().0.push(entry);
    }

    /// Records a change of versioning that began at `began` and ends now.
    pub(crate) fn note_switch(&self, is_on: bool, outcome: VersionOutcome, began: Duration) {
        let ended = self.now();
        self.seen.lock().1.push(Switch { is_on, outcome, began, ended });
    }

    pub(crate) fn entries(&self) -> Vec<VersionEntry> {
        self.seen.lock().0.clone()
    }

    pub(crate) fn switches(&self) -> Vec<Switch> {
        self.seen.lock().1.clone()
    }
}
