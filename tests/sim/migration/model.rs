//! The model of a key: its versions as if there were only one store. It calls no code of the migration.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use cairn_runtime::sim::Random;
use cairn_types::UnixMillis;
use md5::{Digest, Md5};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Versioning {
    Off,
    On,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Body(pub(crate) Bytes);

#[derive(Clone, Debug)]
pub(crate) struct Version {
    pub(super) id: String,
    /// `None` for a delete marker.
    pub(super) body: Option<Body>,
    /// The time at the source. `None` for a version that was written in Cairn.
    pub(super) time: Option<UnixMillis>,
}

/// The versions of a key, newest first.
#[derive(Clone, Default, Debug)]
pub(crate) struct History(pub(super) Vec<Version>);

#[derive(Clone, Debug)]
pub(crate) enum Change {
    Put(Body),
    Delete,
    DeleteVersion(String),
}

#[derive(Default, Debug)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) history: History,
    /// Whether its client has ever changed the key in Cairn.
    pub(super) was_changed: bool,
    /// Whether its client has deleted a version of the source, or the key of an unversioned bucket, in Cairn.
    pub(super) has_tombstone: bool,
    /// Every body and delete marker that the source has had. During an outage, Cairn serves the one that it saw last.
    pub(super) once_at_source: Vec<Option<Body>>,
    /// The ids that Cairn was seen to store, and that its client has not deleted since.
    pub(super) stored: BTreeSet<String>,
}

impl Body {
    /// Every fourth body is too long to be stored in the metadata.
    pub(super) fn random(random: &mut Random) -> Self {
        Self(format!("{:08x}", random.u64() as u32).repeat(if random.chance(1, 4) { 700 } else { 1 }).into())
    }

    pub(super) fn etag(&self) -> String {
        hex::encode(Md5::digest(&self.0))
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.etag())
    }
}

impl History {
    /// `id` is that of the new version, or `None` without versioning.
    pub(super) fn apply(&mut self, change: Change, id: Option<String>, time: Option<UnixMillis>) {
        match (change, id) {
            (Change::Put(body), Some(id)) => self.0.insert(0, Version { id, body: Some(body), time }),
            (Change::Delete, Some(id)) => self.0.insert(0, Version { id, body: None, time }),
            (Change::Put(body), None) => self.0 = vec![Version { id: "null".to_owned(), body: Some(body), time }],
            (Change::Delete, None) => self.0.clear(),
            (Change::DeleteVersion(id), _) => self.0.retain(|version| version.id != id),
        }
    }

    pub(super) fn current(&self) -> Option<&Body> {
        self.0.first()?.body.as_ref()
    }
}

impl Key {
    /// Whether Cairn alone decides about the key. A client that removes all its own versions has undone its claim.
    pub(super) fn is_claimed(&self) -> bool {
        self.has_tombstone || self.history.0.first().is_some_and(|latest| latest.time.is_none())
    }

    /// Notes a change that Cairn has acknowledged. `id` is the version id of the answer.
    pub(super) fn change_in_cairn(&mut self, change: Change, id: Option<String>) {
        self.has_tombstone |= match &change {
            Change::Put(_) => false,
            Change::Delete => id.is_none(),
            Change::DeleteVersion(id) => self.history.0.iter().any(|old| old.id == *id && old.time.is_some()),
        };
        let is_erasure = matches!(change, Change::DeleteVersion(_)) || id.is_none();
        self.history.apply(change, id, None);
        if is_erasure {
            // A client that removes a version may take the hidden copies of its key along.
            self.stored.retain(|id| self.history.0.iter().any(|version| version.id == *id));
        }
        self.was_changed = true;
    }

    /// Checks the ETag that Cairn shows as current. `None` means that Cairn calls the key missing.
    pub(super) fn check(&self, shown: Option<&str>) {
        let expected = self.history.current().map(Body::etag);
        let symptom = match (self.was_changed, expected.as_deref(), shown) {
            (_, expected, shown) if expected == shown => return,
            (true, None, _) => "a deleted key is back",
            (true, Some(_), _) => "a client's write is replaced",
            (false, _, None) => "a key of the source reads as missing",
            (false, _, Some(_)) => "an outdated copy is served",
        };
        panic!("{symptom}: Cairn shows {shown:?} for {self:?}");
    }
}
