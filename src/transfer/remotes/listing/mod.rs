//! Lists a bucket in the order of the keys' bytes, whatever its server's habits are.

mod answer;
mod corrections;
mod folders;
mod generations;
mod marker;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use bytes::Bytes;
use cairn_http_client::HttpError;
use cairn_runtime::boxed;
use cairn_types::UnixMillis;

use self::answer::{Answer, Marker, Operation, unsorted};
use crate::bucket::RemoteBucket;
use crate::call::Call;
use crate::error::{CallError, printable_key};
use crate::limits::{EMPTY_PAGES_MAX, KEY_VERSIONS_GUESS, KEY_VERSIONS_MAX, PAGE_ENTRIES_MAX};
use crate::operation::Reading;
use crate::server::ListingStyle;

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Versions {
    /// The objects that a plain GET finds, without their ids.
    #[default]
    Current,
    /// All versions and delete markers. A server that lacks ListObjectVersions shows its objects as null versions.
    All,
}

#[derive(Clone, Copy, Debug)]
pub struct ListQuery<'a> {
    pub prefix: &'a str,
    /// Empty for none.
    pub delimiter: &'a str,
    /// Only keys and common prefixes above these bytes are listed. They need not be a key.
    pub after: &'a [u8],
    pub versions: Versions,
    /// The wanted number of entries. A page can have fewer or more.
    pub max: usize,
}

impl Default for ListQuery<'_> {
    fn default() -> Self {
        Self { prefix: "", delimiter: "", after: b"", versions: Versions::Current, max: PAGE_ENTRIES_MAX }
    }
}

/// An object, a version or a delete marker.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Listed {
    pub key: Bytes,
    /// `None` if the listing shows no versions. Empty for the null version.
    pub version_id: Option<String>,
    pub is_latest: bool,
    pub is_marker: bool,
    pub size: u64,
    /// As given, without quotes.
    pub etag: String,
    pub modified: UnixMillis,
    /// The time at which the version was deleted or replaced. Only Google tells it.
    pub deleted: Option<UnixMillis>,
    /// Empty for the standard class.
    pub class: String,
}

/// Only the last page can be empty.
#[derive(Default, Debug)]
pub struct ListedPage {
    /// Sorted by key. All versions of a key are on one page, newest first.
    pub entries: Vec<Listed>,
    pub prefixes: Vec<Bytes>,
    /// `None` at the end.
    pub next: Option<ListCursor>,
}

/// Continues a listing. That is cheaper for some servers than a new listing after the last key.
#[derive(Clone, Default, Debug)]
pub struct ListCursor {
    marker: Marker,
    /// The greatest key or common prefix that the server has passed.
    passed: Bytes,
    /// The versions of `passed` so far. More may follow.
    held: Vec<Listed>,
    lacks_versions: bool,
    has_generations: bool,
}

impl RemoteBucket {
    /// Returns the first page of `query`, or the page at `cursor`.
    #[boxed]
    pub async fn list(&self, query: ListQuery<'_>, cursor: Option<ListCursor>) -> Result<ListedPage, CallError> {
        if self.listing_style() == ListingStyle::Folders {
            return self.list_folders(query, cursor).await;
        }
        // If the prefix is a key, MinIO ends a listing with `max-keys=1` there.
        self.list_as_served(ListQuery { max: query.max.max(2), ..query }, cursor).await
    }

    /// Returns the versions of one key, newest first. Usually takes one small request.
    #[boxed]
    pub async fn versions_of(&self, key: &str, versions: Versions) -> Result<Vec<Listed>, CallError> {
        let max = if versions == Versions::All { KEY_VERSIONS_GUESS } else { 1 };
        // The delimiter spares the server the folders whose names begin with the key.
        let query = ListQuery { prefix: key, delimiter: "/", after: b"", versions, max };
        let mut page = match self.listing_style() {
            ListingStyle::Folders => self.list_folders(query, None).await?,
            ListingStyle::V1 | ListingStyle::V2 => self.list_as_served(query, None).await?,
        };
        page.entries.retain(|entry| entry.key == key);
        Ok(page.entries)
    }

    #[boxed]
    async fn list_as_served(&self, query: ListQuery<'_>, cursor: Option<ListCursor>) -> Result<ListedPage, CallError> {
        let prefix = query.prefix.as_bytes();
        if query.after > prefix && !query.after.starts_with(prefix) {
            return Ok(ListedPage::default());
        }
        let mut cursor = cursor.unwrap_or_else(|| ListCursor::after(query.after, prefix));
        let mut max = query.max.min(PAGE_ENTRIES_MAX);
        for _ in 0..EMPTY_PAGES_MAX {
            let operation = match self.listing_style() {
                _ if query.versions == Versions::All && !cursor.lacks_versions => Operation::Versions,
                ListingStyle::V1 => Operation::ObjectsV1,
                ListingStyle::V2 | ListingStyle::Folders => Operation::ObjectsV2,
            };
            let is_first = matches!(cursor.marker, Marker::After(_));
            let text = match self.send(&request(ListQuery { max, ..query }, operation, &cursor.marker)).await {
                Ok(answer) => answer.into_body(),
                Err(error) if is_first && operation == Operation::Versions && error.is_not_implemented() => {
                    cursor.lacks_versions = true;
                    continue;
                }
                Err(error) if is_first && error.is_impossible_key() => {
                    // MinIO refuses `a/./b`, as a prefix and as a marker. Begin earlier, until only the prefix is left.
                    let Some((_, shorter)) = cursor.passed.split_last() else { return Ok(ListedPage::default()) };
                    let folder = shorter.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
                    cursor = ListCursor::after(&shorter[..folder], prefix);
                    continue;
                }
                Err(CallError::Http(HttpError::TooLarge { .. })) => return Err(CallError::endless()),
                Err(error) => return Err(error),
            };
            let page = self.page_of(Answer::parse(&text, operation)?, cursor, query).await?;
            match page.next {
                Some(next) if page.entries.is_empty() && page.prefixes.is_empty() => cursor = next,
                _ => return Ok(page),
            }
            max = (max * 8).min(PAGE_ENTRIES_MAX);
        }
        Err(CallError::endless())
    }

    async fn page_of(
        &self,
        mut answer: Answer,
        mut cursor: ListCursor,
        query: ListQuery<'_>,
    ) -> Result<ListedPage, CallError> {
        if self.listing_style() == ListingStyle::Folders && !answer.is_encoded {
            self.correct_names(&mut answer, query).await?;
        }
        cursor.has_generations |= answer.has_generations;
        if !cursor.has_generations {
            return cursor.advance(answer, query);
        }
        self.vendor().note_google();
        let mut page = cursor.advance(answer, query)?;
        page.translate_generations(self.has_versioning().await?);
        Ok(page)
    }
}

fn request(query: ListQuery<'_>, operation: Operation, marker: &Marker) -> Call<'static> {
    let (call, after) = match operation {
        Operation::ObjectsV1 => (Call::read(Reading::ListObjects, ""), "marker"),
        Operation::ObjectsV2 => (Call::read(Reading::ListObjects, "").query("list-type", "2"), "start-after"),
        Operation::Versions => (Call::read(Reading::ListVersions, ""), "key-marker"),
    };
    let call = call.query("encoding-type", "url").query("max-keys", query.max.to_string());
    let call = call.query("prefix", query.prefix).optional_query("delimiter", query.delimiter);
    match marker {
        Marker::After(key) => call.optional_query(after, key),
        Marker::Token(token) => call.query("continuation-token", token),
        Marker::Given { key, version_id } => call.query(after, key).optional_query("version-id-marker", version_id),
        Marker::Generation { key, generation } => {
            call.query("marker", key).optional_query("generation-marker", generation)
        }
    }
}

impl ListCursor {
    /// Returns a place at or shortly before `after`. Servers refuse a marker that is no text, or outside of the prefix.
    fn after(after: &[u8], prefix: &[u8]) -> Self {
        let text = after.utf8_chunks().next().and_then(|chunk| chunk.valid().split('\0').next()).unwrap_or_default();
        let passed = if text.as_bytes().starts_with(prefix) { Bytes::from(text.to_owned()) } else { Bytes::new() };
        Self { marker: Marker::After(passed.clone()), passed, ..Self::default() }
    }

    /// Checks that `answer` continues the listing, and returns the keys that are complete.
    fn advance(self, answer: Answer, query: ListQuery<'_>) -> Result<ListedPage, CallError> {
        let answer = answer.sorted()?.with_agreed_marker(&self.marker, query.prefix.as_bytes().max(&self.passed[..]));
        if answer.next.as_ref() == Some(&self.marker) {
            return Err(CallError::endless());
        }
        if let Some(first) = answer.entries.first().filter(|first| first.key < self.passed) {
            return Err(unsorted(&first.key, &self.passed));
        }
        let passed = answer.last_name().unwrap_or(&self.passed).max(&self.passed).clone();
        let Answer { entries: mut new, mut prefixes, next, .. } = answer;
        let mut entries = self.held;
        let rest: Vec<_> = new.drain(..new.partition_point(|entry| entry.key == self.passed)).collect();
        if !entries.is_empty() {
            // MinIO begins the key again if the version in the marker was deleted.
            let had_latest = entries.iter().any(|held| held.is_latest);
            if !self.has_generations && had_latest && rest.first().is_some_and(|first| first.is_latest) {
                entries.clear();
            }
            let repeated: BTreeSet<_> = rest.iter().map(|entry| &entry.version_id).collect();
            entries.retain(|entry| !repeated.contains(&entry.version_id));
            entries.extend(rest);
        }
        if entries.len() > KEY_VERSIONS_MAX {
            let key = printable_key(&self.passed);
            return Err(CallError::BadListing(format!("has more than {KEY_VERSIONS_MAX} versions of the key '{key}'")));
        }
        entries.append(&mut new);
        let is_wanted = |name: &Bytes| name.starts_with(query.prefix.as_bytes()) && &name[..] > query.after;
        entries.retain(|entry| is_wanted(&entry.key));
        prefixes.retain(|prefix| is_wanted(prefix) && *prefix > self.passed);
        let next = next.map(|marker| {
            let complete = entries.partition_point(|entry| entry.key < passed || entry.version_id.is_none());
            Self {
                marker,
                held: entries.split_off(complete),
                passed,
                lacks_versions: self.lacks_versions,
                has_generations: self.has_generations,
            }
        });
        // SeaweedFS can list the null version after older ones, although it is the latest.
        for versions in entries.chunk_by_mut(|one, other| one.key == other.key).filter(|_| !self.has_generations) {
            if let Some(latest) = versions.iter().position(|version| version.is_latest) {
                versions[..=latest].rotate_right(1);
            }
        }
        Ok(ListedPage { entries, prefixes, next })
    }
}
