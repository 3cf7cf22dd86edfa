//! Finds a key that the source serves, but leaves out of its listings. MinIO hides `a/b` while the key `a` exists.
//!
//! This file serves the client that names such a key. Passes and the proof read it through `second_look`.

use bytes::Bytes;
use cairn_catalog::rows::VersionRow;
use cairn_remotes::{Provenance, is_plain_key};
use cairn_runtime::boxed;
use cairn_sources::{Entry, EntryKind, ObjectHead, ObjectName, SourceError};
use cairn_types::ObjectKey;

use crate::error::ImportError;
use crate::importer::Importer;
use crate::plan::{KeySides, listed_as};

pub(crate) const NO_PLACE: &str = "the source hides the key from its listings, so the order of its versions is unknown";

impl Importer {
    /// Works like [`Self::read_key`]. For a hidden key, the entries are its latest version and the version `id`.
    #[boxed]
    pub(crate) async fn read_named_key(&self, key: &ObjectKey, id: Option<&str>) -> Result<KeySides, ImportError> {
        let sides = self.read_key(key).await?;
        let name = self.migration().source_key(key.as_str()).unwrap_or_default();
        let is_nested = name.contains('/') && !name.ends_with('/') && is_plain_key(&name);
        if !(sides.entries.is_empty() && is_nested && self.source().hides_nested_keys().await?) {
            return Ok(sides);
        }
        let mut entries = Vec::from_iter(self.entry_by_head(ObjectName::latest(&name), &sides.rows).await?);
        let floor = entries.first().and_then(|latest| self.copy_below(latest, &sides.rows));
        entries.extend(floor.filter(|floor| Some(floor.id()) != id));
        if id.is_some() && entries.first().map(Entry::id) != id {
            let older = self.entry_by_head(ObjectName { key: &name, version_id: id }, &sides.rows).await?;
            entries.extend(older.map(|entry| Entry { kind: EntryKind::Unreadable(NO_PLACE.to_owned()), ..entry }));
        }
        if entries.is_empty() {
            return Ok(sides);
        }
        // The key can also have been written since the first listing. A listing has the more exact time.
        let again = self.read_key(key).await?;
        Ok(if again.entries.is_empty() { KeySides { entries, ..sides } } else { again })
    }

    pub(crate) async fn entry_by_head(
        &self,
        name: ObjectName<'_>,
        rows: &[VersionRow],
    ) -> Result<Option<Entry>, SourceError> {
        let head = match self.source().head(name).await {
            Err(SourceError::Missing) => return Ok(None),
            head => head?,
        };
        let copy = rows.iter().find(|row| self.rules().owns(row) && describes(&head, row));
        let modified = copy.map(|copy| listed_as(copy).modified).or(head.modified);
        Ok(Some(Entry { modified, ..Entry::of_head(name, &head) }))
    }

    /// Returns the entry of the newest copy, if it is from the same second as `latest`. A HEAD has whole seconds, so
    /// only this entry makes the plan place `latest` above that copy.
    fn copy_below(&self, latest: &Entry, rows: &[VersionRow]) -> Option<Entry> {
        let copy = rows.iter().find(|row| self.rules().owns(row))?;
        let listed = listed_as(copy);
        (listed.id != latest.id() && listed.modified.seconds() == latest.modified?.seconds())
            .then(|| entry_of_copy(&latest.key, copy))
    }
}

/// Returns the original of `copy` as a noncurrent version of the source's key.
pub(crate) fn entry_of_copy(key: &Bytes, copy: &VersionRow) -> Entry {
    let listed = listed_as(copy);
    Entry {
        key: key.clone(),
        kind: if copy.is_marker() { EntryKind::DeleteMarker } else { EntryKind::Object },
        version_id: Some(listed.id),
        size: Some(copy.facts.size),
        modified: Some(listed.modified),
        etag: listed.etag,
        ..Entry::default()
    }
}

/// Returns whether a HEAD shows the original of `copy`. After `false`, a listing decides.
pub(crate) fn describes(head: &ObjectHead, copy: &VersionRow) -> bool {
    let listed = listed_as(copy);
    if copy.is_marker() || listed.id != head.version_id {
        return false;
    }
    // A HEAD has whole seconds, and within one second the same bytes can be written again with other metadata.
    let mut user = head.user.clone();
    Provenance::take(&mut user);
    !listed.id.is_empty()
        || listed.etag.eq_ignore_ascii_case(&head.etag)
            && head.size == Some(copy.facts.size)
            && head.modified.is_some_and(|time| time.seconds() == listed.modified.seconds())
            && (&user, &head.headers) == (&copy.meta.user, &copy.meta.headers)
}
