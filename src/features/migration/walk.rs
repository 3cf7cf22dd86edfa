//! Walks the source and the bucket side by side, one key at a time. The memory is a few pages and one key.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::BucketScope;
use cairn_catalog::query::{CursorRange, ListTombstones, VersionCursor, WalkVersions};
use cairn_catalog::rows::{TombstoneRow, VersionRow};
use cairn_imports::limits::KEY_ROWS_MAX;
use cairn_imports::progress::{Amount, KeySpan};
use cairn_imports::{ImportError, Importer, KeySides, selected};
use cairn_metadata::Route;
use cairn_model::buckets::Migration;
use cairn_remotes::limits::{EMPTY_PAGES_MAX, PAGE_ENTRIES_MAX};
use cairn_runtime::boxed;
use cairn_sources::{Cursor, Entry, ListQuery, Page, Source, Versions};
use cairn_text::output::printable;
use cairn_types::ObjectKey;

use crate::buckets::deadline;
use crate::limits::{LISTED_KEY_BYTES_MAX, SHOWN_KEY_BYTES_MAX};
use crate::second_listing::SecondListing;
use crate::task::{Task, spawn};

/// The keys of the source. The next page is read while the caller works on this one.
pub(crate) struct SourceKeys {
    source: Arc<dyn Source>,
    migration: Arc<Migration>,
    versions: Versions,
    /// The bounds, as keys of the source.
    after: Bytes,
    last: Option<Bytes>,
    /// The greatest key that the source has listed.
    passed: Option<Bytes>,
    entries: VecDeque<Entry>,
    next_page: Option<Task<Page>>,
}

impl SourceKeys {
    /// Begins to list `span`, with a first page of `first_page` entries.
    pub(crate) fn new(source: Arc<dyn Source>, migration: Arc<Migration>, span: KeySpan, first_page: usize) -> Self {
        Self::of(migration.versions(), source, migration, span, first_page)
    }

    /// Works like [`Self::new`], with the listing that shows `versions`.
    pub(crate) fn of(
        versions: Versions,
        source: Arc<dyn Source>,
        migration: Arc<Migration>,
        span: KeySpan,
        first_page: usize,
    ) -> Self {
        let at_source = |key: Bytes| Bytes::from([migration.source_prefix.as_bytes(), &key].concat());
        let (passed, last) = (span.after.map(at_source), span.last.map(at_source));
        let after = passed.clone().unwrap_or_default();
        let mut keys =
            Self { source, migration, versions, after, last, passed, entries: VecDeque::new(), next_page: None };
        keys.ask(None, first_page.min(PAGE_ENTRIES_MAX));
        keys
    }

    /// Returns the next key with its entries. After an error, begin a new listing.
    pub(crate) async fn next(&mut self) -> Result<Option<KeySides>, ImportError> {
        if self.entries.is_empty() {
            self.fill().await?;
        }
        let Some(first) = self.entries.front() else { return Ok(None) };
        let key = self.migration.local_key(&first.key).expect("each page is checked for the prefix");
        let count = self.entries.iter().take_while(|entry| entry.key == first.key).count();
        Ok(Some(KeySides { key, entries: self.entries.drain(..count).collect(), ..KeySides::default() }))
    }

    /// Returns whether the next key is on another page.
    pub(crate) fn is_at_end_of_page(&self) -> bool {
        self.entries.is_empty() && self.next_page.is_some()
    }

    fn ask(&mut self, cursor: Option<Cursor>, max: usize) {
        let (source, migration, after) = (Arc::clone(&self.source), Arc::clone(&self.migration), self.after.clone());
        let versions = self.versions;
        let list = async move {
            let prefix = migration.source_prefix.as_str();
            Ok(source.list(ListQuery { prefix, delimiter: "", after: &after, versions, max }, cursor).await?)
        };
        self.next_page = Some(spawn("migration listing", Box::pin(list)));
    }

    async fn fill(&mut self) -> Result<(), ImportError> {
        for _ in 0..EMPTY_PAGES_MAX {
            let Some(page) = self.next_page.take() else { return Ok(()) };
            let Page { mut entries, next, .. } = page.await?;
            self.check(&entries)?;
            if next.is_some() && (self.last.is_none() || self.passed < self.last) {
                self.ask(next, PAGE_ENTRIES_MAX);
            }
            entries.retain(|entry| self.last.as_ref().is_none_or(|last| entry.key <= *last));
            if !entries.is_empty() {
                self.entries = entries.into();
                return Ok(());
            }
        }
        Err(ImportError::BadListing(format!("the listing does not end: {EMPTY_PAGES_MAX} pages in a row are empty")))
    }

    /// Checks that a page continues the listing. In an unsorted listing, copied keys would look deleted.
    fn check(&mut self, entries: &[Entry]) -> Result<(), ImportError> {
        for key in entries.chunk_by(|one, other| one.key == other.key).map(|versions| &versions[0].key) {
            let fault = match self.passed.replace(key.clone()) {
                Some(before) if *key <= before => format!("is not sorted: '{}' stands before", shown(&before)),
                _ if !key.starts_with(self.migration.source_prefix.as_bytes()) => "leaves its prefix at".to_owned(),
                _ if key.len() > LISTED_KEY_BYTES_MAX => format!("has a key of {} bytes:", key.len()),
                _ => continue,
            };
            return Err(ImportError::BadListing(format!("the listing {fault} '{}'", shown(key))));
        }
        Ok(())
    }
}

/// The keys that have a version at the source, or a version or tombstone here.
pub(crate) struct Walk {
    importer: Importer,
    source: SourceKeys,
    /// The source's next key, while local keys come before it.
    listed: Option<KeySides>,
    rows: Table<VersionRow>,
    tombstones: Table<TombstoneRow>,
    end: VersionCursor,
    second: SecondListing,
    /// The next key of the first listing or of this bucket, while keys of `second` come before it.
    paired: Option<KeySides>,
}

/// The rows of a local table that are read and not yet handed out.
struct Table<Row> {
    read: VecDeque<(ObjectKey, Row)>,
    next: VersionCursor,
}

impl<Row> Table<Row> {
    fn first_key(&self) -> Option<&[u8]> {
        self.read.front().map(|(key, _)| key.as_bytes())
    }

    fn take(&mut self, key: &[u8]) -> impl Iterator<Item = Row> {
        let count = self.read.iter().take_while(|(other, _)| other.as_bytes() == key).count();
        self.read.drain(..count).map(|(_, row)| row)
    }
}

impl Walk {
    pub(crate) fn new(importer: Importer, span: KeySpan, first_page: usize) -> Self {
        let prefix = importer.migration().prefix.as_bytes();
        let position = |key: &[u8], suffix: &[u8]| VersionCursor { raw: [prefix, key, suffix].concat().into() };
        // No local key has a NUL, so the bytes from a NUL on do not move the position.
        let behind = |key: &Bytes| position(key.split(|byte| *byte == 0).next().unwrap_or_default(), &[1]);
        let prefix_end = position(b"", &[0xff]);
        let start = span.after.as_ref().map_or_else(|| position(b"", b""), behind);
        Self {
            end: span.last.as_ref().map(behind).filter(|end| *end < prefix_end).unwrap_or(prefix_end),
            rows: Table { read: VecDeque::new(), next: start.clone() },
            tombstones: Table { read: VecDeque::new(), next: start },
            second: SecondListing::new(importer.clone(), span.clone(), first_page),
            paired: None,
            source: SourceKeys::new(Arc::clone(importer.source()), Arc::clone(importer.migration()), span, first_page),
            listed: None,
            importer,
        }
    }

    /// Checks every key against the source's listing of current keys.
    pub(crate) fn checked(mut self) -> Self {
        self.second.check_all_keys();
        self
    }

    /// Returns both sides of the next key. After an error or a cancelled call, begin a new walk.
    pub(crate) async fn next(&mut self) -> Result<Option<KeySides>, ImportError> {
        if self.paired.is_none() {
            self.paired = self.next_pair().await?;
        }
        self.second.next(&mut self.paired).await
    }

    async fn next_pair(&mut self) -> Result<Option<KeySides>, ImportError> {
        if self.listed.is_none() {
            self.listed = self.source.next().await?;
        }
        self.fill().await?;
        let local = [self.rows.first_key(), self.tombstones.first_key()].into_iter().flatten().min();
        let listed = self.listed.take_if(|listed| local.is_none_or(|local| listed.key[..] <= *local));
        let only_here = || Some(KeySides { key: Bytes::copy_from_slice(local?), ..KeySides::default() });
        let Some(mut sides) = listed.or_else(only_here) else { return Ok(None) };
        while [self.rows.first_key(), self.tombstones.first_key()].contains(&Some(&sides.key[..])) {
            sides.rows.extend(self.rows.take(&sides.key));
            sides.tombstones.extend(self.tombstones.take(&sides.key));
            if sides.rows.len() + sides.tombstones.len() > KEY_ROWS_MAX {
                let key = shown(&sides.key);
                return Err(ImportError::BadListing(format!("the key '{key}' has over {KEY_ROWS_MAX} versions here")));
            }
            self.fill().await?;
        }
        Ok(Some(sides))
    }

    /// Reads until the next row of both tables is known. Tombstones are read only as far as versions were read before.
    /// Otherwise a delete between the two reads would show in neither table.
    async fn fill(&mut self) -> Result<(), ImportError> {
        while self.rows.read.is_empty() && self.rows.next < self.end {
            self.read_rows().await?;
        }
        while self.tombstones.read.is_empty() && self.tombstones.next < self.tombstones_end() {
            self.read_tombstones().await?;
        }
        Ok(())
    }

    /// Returns the position before the first key whose versions are not all read.
    fn tombstones_end(&self) -> VersionCursor {
        let next = &(&self.rows.next).min(&self.end).raw;
        VersionCursor { raw: next.slice(..next.iter().position(|byte| *byte == 0).unwrap_or(next.len())) }
    }

    #[boxed]
    async fn read_rows(&mut self) -> Result<(), ImportError> {
        let (model, scope, from) = (self.importer.model(), self.scope(), &self.rows.next);
        let (until, max) = (self.end.clone(), PAGE_ENTRIES_MAX as u32);
        let query = WalkVersions { scope, from: from.clone(), until, max, ..WalkVersions::default() };
        let page = model.metadata().query(Route::Key(scope.bucket, &from.raw), query, deadline(model)).await?;
        let read = page.entries.into_iter().map(|entry| (entry.key, entry.row)).collect();
        self.rows = Table { read, next: page.next };
        Ok(())
    }

    #[boxed]
    async fn read_tombstones(&mut self) -> Result<(), ImportError> {
        let (model, scope, from) = (self.importer.model(), self.scope(), &self.tombstones.next);
        let range = CursorRange { scope, from: from.clone(), until: self.tombstones_end(), ..CursorRange::default() };
        let query = ListTombstones { range, ..ListTombstones::default() };
        let page = model.metadata().query(Route::Key(scope.bucket, &from.raw), query, deadline(model)).await?;
        let read = page.entries.into_iter().map(|entry| (entry.key, entry.row)).collect();
        self.tombstones = Table { read, next: page.next };
        Ok(())
    }

    fn scope(&self) -> BucketScope {
        BucketScope { bucket: self.importer.bucket().id, config_version: self.importer.bucket().config_version }
    }
}

/// Returns the amount of a key's entries that the migration selects.
pub(crate) fn amount_of(migration: &Migration, entries: &[Entry]) -> Amount {
    let one = |entry: &Entry| Amount { versions: 1, bytes: entry.size.unwrap_or(0) };
    entries[..selected(migration, entries)].iter().map(one).fold(Amount::default(), Amount::plus)
}

/// Returns a key for a message.
pub(crate) fn shown(key: &[u8]) -> String {
    printable(&String::from_utf8_lossy(&key[..key.len().min(SHOWN_KEY_BYTES_MAX)]))
}
