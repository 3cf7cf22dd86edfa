//! Checks a walk against the source's listing of current keys, and adds the keys that the listing of versions lacks.
//!
//! Three kinds of key are read one by one: a key about which the two listings differ, a key that the operator has
//! named, and a copied key that MinIO may hide below another key. All other keys cost only their line in a page.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cairn_imports::progress::KeySpan;
use cairn_imports::{ImportError, Importer, KeySides, Sighting};
use cairn_remotes::{ListingStyle, RemoteBucket};
use cairn_runtime::boxed;
use cairn_sources::{Entry, SourceError, Versions};
use cairn_types::ObjectKey;
use cairn_types::planted::Bug;

use crate::settings;
use crate::walk::SourceKeys;

pub(crate) struct SecondListing {
    importer: Importer,
    /// The keys that are left.
    span: KeySpan,
    first_page: usize,
    current: Current,
    /// The named keys that are left, as local keys.
    named: VecDeque<Bytes>,
    parents: Parents,
}

/// The listing of current keys.
enum Current {
    /// It begins at the first copy that the listing of versions lacks, before that copy counts as gone.
    OnDemand,
    Due,
    Running {
        keys: Box<SourceKeys>,
        next: Option<KeySides>,
    },
    /// The source has only one listing.
    Absent,
}

impl SecondListing {
    pub(crate) fn new(importer: Importer, span: KeySpan, first_page: usize) -> Self {
        let migration = importer.migration();
        let is_in_span = |key: &Bytes| {
            let relative = Some(key.slice(migration.prefix.len()..));
            span.after < relative && (span.last.is_none() || relative <= span.last)
        };
        let named = settings::named_keys(importer.bucket(), migration);
        let named = named.iter().filter_map(|key| migration.local_key(key.as_bytes())).filter(is_in_span).collect();
        let begin = [migration.source_prefix.as_bytes(), span.after.as_deref().unwrap_or_default()].concat();
        let parents = Parents { begin, ..Parents::default() };
        let current = if migration.source.is_s3() { Current::OnDemand } else { Current::Absent };
        Self { importer, span, first_page, current, named, parents }
    }

    /// Lets the listing of current keys run from the first key on.
    pub(crate) fn check_all_keys(&mut self) {
        if matches!(self.current, Current::OnDemand) {
            self.current = Current::Due;
        }
    }

    /// Returns the next key. `walked` is the walk's next key, and is taken unless another key comes first.
    pub(crate) async fn next(&mut self, walked: &mut Option<KeySides>) -> Result<Option<KeySides>, ImportError> {
        let is_demanded =
            matches!(self.current, Current::OnDemand) && walked.iter().any(|sides| self.seems_gone(sides));
        if is_demanded || matches!(self.current, Current::Due) {
            self.begin().await?;
        }
        let mut listed = &mut None;
        if let Current::Running { keys, next } = &mut self.current {
            if next.is_none() {
                *next = keys.next().await?;
            }
            listed = next;
        }
        let candidates = walked.iter().chain(listed.iter()).map(|sides| &sides.key).chain(self.named.front());
        let Some(key) = candidates.min().cloned() else { return Ok(None) };
        let current = listed.take_if(|listed| listed.key == key).and_then(|listed| listed.entries.into_iter().next());
        let is_named = self.named.front() == Some(&key);
        if is_named {
            self.named.pop_front();
        }
        self.span.after = Some(key.slice(self.importer.migration().prefix.len()..));
        let mut sides =
            walked.take_if(|sides| sides.key == key).unwrap_or_else(|| KeySides { key, ..KeySides::default() });
        let sighting = match self.current {
            Current::Running { .. } => Sighting::of(&sides.entries, current.as_ref()),
            Current::OnDemand | Current::Due | Current::Absent => Sighting::Listed,
        };
        if sighting != Sighting::Listed {
            sides = cross_check(&self.importer, sides, sighting, current).await?;
        } else if sides.entries.is_empty()
            && (is_named || self.seems_gone(&sides) && self.may_be_hidden(&sides).await?)
        {
            sides = read_by_name(&self.importer, sides).await?;
        }
        if let Some(entry) = sides.entries.first() {
            self.parents.note(&entry.key);
        }
        Ok(Some(sides))
    }

    fn seems_gone(&self, sides: &KeySides) -> bool {
        sides.entries.is_empty() && sides.rows.iter().any(|row| row.migration() == Some(self.importer.migration().id))
    }

    #[boxed]
    async fn begin(&mut self) -> Result<(), ImportError> {
        let remote = remote_of(&self.importer).await?;
        self.current = Current::Absent;
        if Bug::ProofReadsOneListing.is_planted() {
            return Ok(());
        }
        // The client makes the current keys of such a server from its listing of versions.
        if remote.is_some_and(|remote| remote.listing_style() != ListingStyle::Folders) {
            let source = Arc::clone(self.importer.source());
            let migration = Arc::clone(self.importer.migration());
            let keys = SourceKeys::of(Versions::Current, source, migration, self.span.clone(), self.first_page);
            self.current = Current::Running { keys: Box::new(keys), next: None };
        }
        Ok(())
    }

    /// Returns whether the source hides nested keys, and has a key such as `a` above the key `a/b`.
    #[boxed]
    async fn may_be_hidden(&mut self, sides: &KeySides) -> Result<bool, ImportError> {
        let source = self.importer.source();
        let migration = self.importer.migration();
        let Some(name) = str::from_utf8(&sides.key).ok().and_then(|key| migration.source_key(key)) else {
            return Ok(false);
        };
        let hides = match self.parents.source_hides {
            Some(known) => known,
            None => *self.parents.source_hides.insert(source.hides_nested_keys().await?),
        };
        for parent in name.match_indices('/').map(|(at, _)| &name[..at]).filter(|parent| hides && !parent.is_empty()) {
            let exists = match self.parents.exists(parent) {
                Some(known) => known,
                None => {
                    let exists = !source.versions_of(parent, Versions::All).await?.is_empty();
                    self.parents.asked.insert(parent.to_owned(), exists);
                    exists
                }
            };
            if exists {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[boxed]
async fn cross_check(
    importer: &Importer,
    sides: KeySides,
    sighting: Sighting,
    current: Option<Entry>,
) -> Result<KeySides, ImportError> {
    let if_agreed =
        if sighting == Sighting::OnlyVersions { Sighting::SkippedInCurrent } else { Sighting::SkippedInVersions };
    if let Some(key) = selected_key(importer, &sides) {
        match importer.cross_check(&key, if_agreed).await {
            Err(ImportError::SetAside(_)) => {}
            checked => return checked,
        }
    }
    // The plan leaves such a key out or sets it aside, and needs only one entry for that.
    Ok(if sides.entries.is_empty() { KeySides { entries: Vec::from_iter(current), ..sides } } else { sides })
}

#[boxed]
async fn read_by_name(importer: &Importer, sides: KeySides) -> Result<KeySides, ImportError> {
    let Some(key) = selected_key(importer, &sides) else { return Ok(sides) };
    match importer.read_by_name(&key).await {
        Err(ImportError::SetAside(_)) => Ok(sides),
        read => read,
    }
}

/// Returns `None` for a key that is invalid or excluded.
fn selected_key(importer: &Importer, sides: &KeySides) -> Option<ObjectKey> {
    ObjectKey::parse(sides.key.clone()).ok().filter(|_| !importer.migration().excludes(&sides.key))
}

/// Returns the source's bucket, if the source is an S3 remote.
pub(crate) async fn remote_of(importer: &Importer) -> Result<Option<RemoteBucket>, SourceError> {
    let Some(address) = importer.migration().source.as_s3() else { return Ok(None) };
    let bucket = importer.model().remotes().bucket(&address.remote, &address.bucket).await?;
    Ok(Some(bucket.with_loop_mark().pinned_to(address.pin.as_ref())))
}

/// The keys of the source with which later keys can begin. Each list holds only beginnings of one key.
#[derive(Default)]
struct Parents {
    source_hides: Option<bool>,
    /// The walk sees the keys above this one.
    begin: Vec<u8>,
    walked: Vec<Bytes>,
    /// Beginnings of `begin`, and whether each is a key.
    asked: BTreeMap<String, bool>,
}

impl Parents {
    fn note(&mut self, key: &Bytes) {
        while self.walked.last().is_some_and(|last| !key.starts_with(last)) {
            self.walked.pop();
        }
        self.walked.push(key.clone());
    }

    /// Returns whether a beginning of the walk's present key is a key; `None` if only the source can tell.
    fn exists(&self, parent: &str) -> Option<bool> {
        if parent.as_bytes() <= &self.begin[..] {
            return self.asked.get(parent).copied();
        }
        Some(self.walked.iter().any(|key| key == parent))
    }
}

#[cfg(test)]
mod tests {
    use super::Parents;

    #[test]
    fn a_parent_is_remembered_across_the_keys_that_sort_between_it_and_its_children() {
        let mut parents = Parents { begin: b"a/1".to_vec(), ..Parents::default() };
        for key in ["a/2", "b", "b-1", "b.txt"] {
            parents.note(&key.into());
        }
        assert_eq!(["a", "b", "b/c"].map(|parent| parents.exists(parent)), [None, Some(true), Some(false)]);
        parents.note(&"c".into());
        assert_eq!(parents.walked, ["c"]);
    }
}
