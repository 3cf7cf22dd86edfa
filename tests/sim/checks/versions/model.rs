//! A model of S3 versioning: the versions of each key, newest first, and how operations change them. The model covers
//! one family, which is a group of keys that one operation, such as a rename, can change together. The linearizability
//! check compares every answer with this model.

use crate::workload::versions::{
    Condition, FAMILIES, LockChange, Seen, VersionAct, VersionEntry, VersionName, VersionOutcome, Versioning,
};

use super::super::search::Operation;
use crate::workload::ETag;
use std::time::Duration;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::checks) struct Version {
    name: VersionName,
    /// `None` for a delete marker.
    body: Option<ETag>,
    is_retained: bool,
    is_held: bool,
}

impl Version {
    fn new(name: VersionName, body: Option<ETag>) -> Self {
        Self { name, body, is_retained: false, is_held: false }
    }

    fn is_locked(&self) -> bool {
        self.is_retained || self.is_held
    }
}

/// The versions of each key of a family, newest first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::checks) struct Versions(Vec<Vec<Version>>);

/// Returns the ids that a new version may have. If the answer showed an id, that id is the only candidate. Otherwise
/// the candidates depend on the bucket's versioning.
fn possible_names(versioning: Versioning, shown: Option<&VersionName>) -> Vec<VersionName> {
    match (shown, versioning) {
        (Some(name), _) => vec![name.clone()],
        (None, Versioning::Off) => vec![VersionName::Null],
        (None, Versioning::On) => vec![VersionName::UnknownId],
        (None, Versioning::Switched) => vec![VersionName::Null, VersionName::UnknownId],
    }
}

impl Versions {
    /// Returns the state at the start, when no key has a version.
    pub(super) fn none(family: usize) -> Self {
        Self(FAMILIES[family].keys.iter().map(|_| Vec::new()).collect())
    }

    fn latest(&self, key: usize) -> Option<&Version> {
        self.0[key].first()
    }

    fn latest_body(&self, key: usize) -> Option<&ETag> {
        self.latest(key)?.body.as_ref()
    }

    fn holds(&self, key: usize, condition: &Condition) -> bool {
        match condition {
            Condition::Unconditional => true,
            Condition::Absent => self.latest_body(key).is_none(),
            Condition::Matches(etag) => self.latest_body(key) == Some(etag),
        }
    }

    fn find(&self, key: usize, name: &VersionName) -> Option<usize> {
        self.0[key].iter().position(|version| version.name == *name)
    }

    /// Adds a version as the latest. A key has at most one version with the id `null`, so a new null version replaces
    /// the old one. Returns `None` if the old one is locked.
    fn with(&self, key: usize, version: Version) -> Option<Self> {
        let mut after = self.clone();
        let versions = &mut after.0[key];
        if version.name == VersionName::Null {
            if versions.iter().any(|before| before.name == VersionName::Null && before.is_locked()) {
                return None;
            }
            versions.retain(|before| before.name != VersionName::Null);
        }
        versions.insert(0, version);
        Some(after)
    }

    fn without(&self, key: usize, place: usize) -> Self {
        let mut after = self.clone();
        after.0[key].remove(place);
        after
    }

    fn null_is_locked(&self, key: usize) -> bool {
        self.0[key].iter().any(|version| version.name == VersionName::Null && version.is_locked())
    }

    fn write(&self, key: usize, body: &ETag, name: VersionName) -> Option<Self> {
        self.with(key, Version::new(name, Some(body.clone())))
    }

    /// Deletes a key. In a versioned bucket, this adds a delete marker.
    fn delete(&self, key: usize, versioning: Versioning, marker: VersionName) -> Option<Self> {
        match (versioning, self.0[key].is_empty()) {
            (Versioning::Off, true) => Some(self.clone()),
            (Versioning::Off, false) => Some(self.without(key, 0)),
            (Versioning::On | Versioning::Switched, _) => self.with(key, Version::new(marker, None)),
        }
    }

    fn rename(&self, (from, to): (usize, usize), versioning: Versioning, name: VersionName) -> Option<Self> {
        let version = self.latest(from).filter(|version| !version.is_locked())?;
        let body = version.body.clone()?;
        let taken = self.without(from, 0);
        // Versioning cannot be switched in the middle of a rename. So the delete marker at the old key has the id
        // `null` if and only if the moved version has that id.
        let marker = if name == VersionName::Null { VersionName::Null } else { VersionName::UnknownId };
        let left = match versioning {
            Versioning::Off => taken,
            Versioning::On | Versioning::Switched => taken.with(from, Version::new(marker, None))?,
        };
        left.write(to, &body, name)
    }

    fn lock(&self, key: usize, place: usize, change: LockChange) -> Self {
        let mut after = self.clone();
        let version = &mut after.0[key][place];
        match change {
            LockChange::Retain => version.is_retained = true,
            LockChange::Hold => version.is_held = true,
            LockChange::Release => version.is_held = false,
        }
        after
    }

    /// Compares the version at index `place` of a key with what a client saw; returns `None` if they differ. If the
    /// model did not know the version's id yet, the returned state has the id that the client saw.
    fn seen(&self, key: usize, place: usize, seen: &Seen) -> Option<Self> {
        let version = self.0[key].get(place)?;
        let name = seen.name().filter(|_| version.body.as_ref() == seen.body())?;
        if version.name == *name {
            return Some(self.clone());
        }
        // If the version's id is still unknown, adopt the id that the client saw, unless another version of the key
        // already has that id.
        let can_get_id =
            version.name == VersionName::UnknownId && *name != VersionName::Null && self.find(key, name).is_none();
        can_get_id.then(|| {
            let mut after = self.clone();
            after.0[key][place].name = name.clone();
            after
        })
    }

    fn listed(&self, lists: &[Vec<Seen>]) -> Option<Self> {
        let mut after = self.clone();
        for (key, list) in lists.iter().enumerate() {
            if list.len() != self.0[key].len() {
                return None;
            }
            for (place, seen) in list.iter().enumerate() {
                after = after.seen(key, place, seen)?;
            }
        }
        Some(after)
    }
}

impl Operation for VersionEntry {
    type State = Versions;

    fn began(&self) -> Duration {
        self.began
    }

    fn ended(&self) -> Duration {
        self.ended
    }

    fn is_unknown(&self) -> bool {
        self.outcome == VersionOutcome::Unknown
    }

    fn only_observes(&self) -> bool {
        matches!(self.outcome, VersionOutcome::Refused | VersionOutcome::Locked)
            || matches!(self.act, VersionAct::ReadLatest(_) | VersionAct::ReadVersion(..) | VersionAct::List(_))
    }

    fn after(&self, state: &Versions) -> Vec<Versions> {
        let same = |fits: bool| if fits { vec![state.clone()] } else { Vec::new() };
        match self.outcome {
            VersionOutcome::Done | VersionOutcome::Unknown => done(self, state),
            VersionOutcome::Refused => same(is_refused(self, state)),
            VersionOutcome::Locked => same(is_locked(self, state)),
        }
    }
}

/// Returns the possible states after an operation that took effect.
fn done(entry: &VersionEntry, state: &Versions) -> Vec<Versions> {
    let (key, versioning) = (entry.key, FAMILIES[entry.family].versioning);
    let each = |shown: &Option<VersionName>, act: &dyn Fn(VersionName) -> Option<Versions>| -> Vec<Versions> {
        possible_names(versioning, shown.as_ref()).into_iter().filter_map(act).collect()
    };
    let one = |after: Option<Versions>| after.into_iter().collect();
    match &entry.act {
        VersionAct::Write { condition, .. } | VersionAct::Delete { condition, .. } if !state.holds(key, condition) => {
            Vec::new()
        }
        VersionAct::Write { body, name, .. } => each(name, &|name| state.write(key, body, name)),
        VersionAct::Delete { marker, .. } => each(marker, &|marker| state.delete(key, versioning, marker)),
        VersionAct::Rename { to, name } => each(name, &|name| state.rename((key, *to), versioning, name)),
        VersionAct::DeleteVersion { name, was_marker } => one(delete_version(entry, state, (name, *was_marker))),
        VersionAct::ReadLatest(Seen::Nothing) => one(state.0[key].is_empty().then(|| state.clone())),
        VersionAct::ReadLatest(seen) => one(state.seen(key, 0, seen)),
        VersionAct::ReadVersion(name, Seen::Nothing) => one(state.find(key, name).is_none().then(|| state.clone())),
        VersionAct::ReadVersion(name, seen) => {
            one(state.find(key, name).and_then(|place| state.seen(key, place, seen)))
        }
        VersionAct::Lock(name, change) => one(state.find(key, name).map(|place| state.lock(key, place, *change))),
        VersionAct::List(lists) => one(state.listed(lists)),
    }
}

/// Returns the state after a delete by version id, or `None` if the answer contradicts `state`. Deleting a missing
/// version succeeds and changes nothing. `was_marker` is checked only if the client got an answer.
fn delete_version(
    entry: &VersionEntry,
    state: &Versions,
    (name, was_marker): (&VersionName, bool),
) -> Option<Versions> {
    let is_done = entry.outcome == VersionOutcome::Done;
    match state.find(entry.key, name) {
        None => (!is_done || !was_marker).then(|| state.clone()),
        Some(place) => {
            let version = &state.0[entry.key][place];
            let fits = !version.is_locked() && (!is_done || version.body.is_none() == was_marker);
            fits.then(|| state.without(entry.key, place))
        }
    }
}

/// Returns whether the operation must be refused in `state`, because its condition is false or its target is missing.
fn is_refused(entry: &VersionEntry, state: &Versions) -> bool {
    match &entry.act {
        VersionAct::Write { condition, .. } | VersionAct::Delete { condition, .. } => {
            !state.holds(entry.key, condition)
        }
        VersionAct::Rename { .. } => state.latest_body(entry.key).is_none(),
        VersionAct::Lock(name, _) => state.find(entry.key, name).is_none(),
        VersionAct::DeleteVersion { .. }
        | VersionAct::ReadLatest(_)
        | VersionAct::ReadVersion(..)
        | VersionAct::List(_) => false,
    }
}

/// Returns whether an object lock in `state` explains why the operation was refused.
fn is_locked(entry: &VersionEntry, state: &Versions) -> bool {
    let key = entry.key;
    match &entry.act {
        VersionAct::DeleteVersion { name, .. } => {
            state.find(key, name).is_some_and(|place| state.0[key][place].is_locked())
        }
        VersionAct::Write { .. } | VersionAct::Delete { .. } => state.null_is_locked(key),
        VersionAct::Rename { to, .. } => {
            let latest = state.latest(key).is_some_and(Version::is_locked);
            latest || state.null_is_locked(key) || state.null_is_locked(*to)
        }
        VersionAct::Lock(..) | VersionAct::ReadLatest(_) | VersionAct::ReadVersion(..) | VersionAct::List(_) => false,
    }
}
