//! Asks the source about one key in other ways than ListObjectVersions: by the listing of current keys, and by name.

use bytes::Bytes;
use cairn_catalog::rows::VersionRow;
use cairn_runtime::boxed;
use cairn_sources::{Entry, EntryKind, ObjectName, SourceError, Versions};
use cairn_types::ObjectKey;

use crate::error::ImportError;
use crate::hidden::entry_of_copy;
use crate::importer::Importer;
use crate::limits::CROSS_CHECKS_MAX;
use crate::plan::{KeySides, is_copy_of, listed_as};

/// Says how the source has shown a key.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Sighting {
    /// The listing of versions is right about the key, as far as anybody has checked.
    #[default]
    Listed,
    /// The pages of versions differed from those of current keys. Asked for this key alone, both listings agree.
    SkippedInVersions,
    /// The pages of current keys lacked the key. Asked for this key alone, both listings agree.
    SkippedInCurrent,
    /// Only the listing of current keys shows the key. The entries come from HEADs.
    OnlyCurrent,
    /// The listing of current keys lacks a key whose latest version is an object.
    OnlyVersions,
    /// The two listings show different objects as the current one.
    OtherLatest,
    /// Only a listing that names the key shows its versions.
    ListedByName,
    /// No listing shows the key. The entries come from HEADs, so older versions without a copy stay unknown.
    ServedByName,
}

impl Sighting {
    /// Compares the versions of a key, newest first, with its entry in the listing of current keys.
    pub fn of(versions: &[Entry], current: Option<&Entry>) -> Self {
        let latest = versions.first().filter(|latest| latest.is_latest && !latest.is_marker());
        match (latest, current) {
            (None, None) => Self::Listed,
            (None, Some(_)) if versions.is_empty() => Self::OnlyCurrent,
            (Some(_), None) => Self::OnlyVersions,
            (Some(latest), Some(current)) if has_same_content(latest, current) => Self::Listed,
            (_, Some(_)) => Self::OtherLatest,
        }
    }
}

fn has_same_content(one: &Entry, other: &Entry) -> bool {
    let lacks_etag = one.etag.is_empty() || other.etag.is_empty();
    one.size == other.size && (lacks_etag || one.etag.eq_ignore_ascii_case(&other.etag))
}

impl Importer {
    /// Reads both sides of a key again, in the way in which `sides` was found.
    #[boxed]
    pub async fn read_anew(&self, sides: &KeySides) -> Result<KeySides, ImportError> {
        let key = sides.object_key()?;
        match sides.sighting {
            Sighting::Listed => self.read_key(&key).await,
            Sighting::SkippedInVersions | Sighting::SkippedInCurrent => self.cross_check(&key, sides.sighting).await,
            Sighting::OnlyCurrent | Sighting::OnlyVersions | Sighting::OtherLatest => {
                self.cross_check(&key, Sighting::Listed).await
            }
            Sighting::ListedByName | Sighting::ServedByName => self.read_by_name(&key).await,
        }
    }

    /// Reads a key by both listings. The result has the sighting `if_agreed` unless they contradict each other while
    /// the key stays the same.
    #[boxed]
    pub async fn cross_check(&self, key: &ObjectKey, if_agreed: Sighting) -> Result<KeySides, ImportError> {
        let mut sides = self.read_key(key).await?;
        let Some(name) = self.migration().source_key(key.as_str()) else { return Ok(sides) };
        for _ in 0..CROSS_CHECKS_MAX {
            let current = self.source().versions_of(&name, Versions::Current).await?;
            let sighting = Sighting::of(&sides.entries, current.first());
            if sighting == Sighting::Listed {
                return Ok(KeySides { sighting: if_agreed, ..sides });
            }
            let before = std::mem::replace(&mut sides, self.read_key(key).await?);
            if before.entries != sides.entries {
                continue;
            }
            if sighting == Sighting::OnlyCurrent {
                sides.entries = self.entries_by_head(&name, &sides.rows).await?;
            }
            // Without entries, the key has come and gone between two listings of its versions.
            if !sides.entries.is_empty() {
                return Ok(KeySides { sighting, ..sides });
            }
        }
        Ok(sides)
    }

    /// Reads a key that the listing of the whole bucket lacks.
    #[boxed]
    pub async fn read_by_name(&self, key: &ObjectKey) -> Result<KeySides, ImportError> {
        let sides = self.read_key(key).await?;
        match self.migration().source_key(key.as_str()).filter(|_| sides.entries.is_empty()) {
            Some(name) => {
                let entries = self.entries_by_head(&name, &sides.rows).await?;
                Ok(KeySides { entries, sighting: Sighting::ServedByName, ..sides })
            }
            None => Ok(KeySides { sighting: Sighting::ListedByName, ..sides }),
        }
    }

    /// Returns the latest version of the source's key `name`, and below it the originals of the copies in `rows`.
    async fn entries_by_head(&self, name: &str, rows: &[VersionRow]) -> Result<Vec<Entry>, SourceError> {
        let key = Bytes::from(name.to_owned());
        let copies: Vec<_> = rows.iter().filter(|row| self.rules().owns(row)).collect();
        let latest = match self.entry_by_head(ObjectName::latest(name), rows).await {
            Err(SourceError::Refused(reason)) => return Ok(as_last_seen(&key, &copies, reason)),
            latest => latest?,
        };
        // The copies above that of the latest version have lost their originals.
        let top = latest.as_ref().and_then(|latest| copies.iter().position(|copy| is_copy_of(copy, latest)));
        let mut older = Vec::new();
        for copy in copies.iter().skip(top.unwrap_or(0)).filter(|_| self.rules().is_versioned) {
            let id = listed_as(copy).id;
            let is_latest = latest.as_ref().is_some_and(|latest| latest.id() == id);
            // HEAD calls every delete marker missing.
            if !is_latest
                && (copy.is_marker() || self.may_have(ObjectName { key: name, version_id: Some(&id) }).await?)
            {
                older.push(entry_of_copy(&key, copy));
            }
        }
        if latest.is_none() {
            if older.iter().all(Entry::is_marker) {
                return Ok(Vec::new());
            }
            older[0].is_latest = older[0].is_marker();
        }
        Ok(latest.into_iter().chain(older).collect())
    }

    async fn may_have(&self, name: ObjectName<'_>) -> Result<bool, SourceError> {
        match self.source().head(name).await {
            Ok(_) | Err(SourceError::Refused(_)) => Ok(true),
            Err(SourceError::Missing) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Returns the entries of a key that the source refuses to describe. A refusal takes no copy's original away.
fn as_last_seen(key: &Bytes, copies: &[&VersionRow], reason: String) -> Vec<Entry> {
    let mut entries: Vec<_> = copies.iter().map(|copy| entry_of_copy(key, copy)).collect();
    if entries.is_empty() {
        entries.push(Entry { key: key.clone(), kind: EntryKind::Unreadable(reason), ..Entry::default() });
    }
    entries[0].is_latest = true;
    entries
}

#[cfg(test)]
mod tests {
    use super::{Entry, EntryKind, Sighting};

    #[test]
    fn the_listings_agree_if_the_latest_object_is_the_current_one() {
        let object = |etag: &str| Entry { is_latest: true, size: Some(1), etag: etag.to_owned(), ..Entry::default() };
        let marker = Entry { kind: EntryKind::DeleteMarker, ..object("") };
        let noncurrent = Entry { is_latest: false, ..object("a") };
        for (versions, current, expected) in [
            (vec![], None, Sighting::Listed),
            (vec![object("a")], Some(object("A")), Sighting::Listed),
            (vec![object("a")], Some(object("")), Sighting::Listed),
            (vec![marker.clone(), noncurrent.clone()], None, Sighting::Listed),
            (vec![noncurrent.clone()], None, Sighting::Listed),
            (vec![], Some(object("a")), Sighting::OnlyCurrent),
            (vec![object("a")], None, Sighting::OnlyVersions),
            (vec![object("a")], Some(object("b")), Sighting::OtherLatest),
            (vec![object("a")], Some(Entry { size: Some(2), ..object("a") }), Sighting::OtherLatest),
            (vec![marker], Some(object("a")), Sighting::OtherLatest),
            (vec![noncurrent], Some(object("a")), Sighting::OtherLatest),
        ] {
            assert_eq!(Sighting::of(&versions, current.as_ref()), expected, "{versions:?} and {current:?}");
        }
    }
}
