//! Merges the listing of a bucket with that of its source. All I/O is behind [`Sides`].
//!
//! # Invariants
//! A name is judged only when both sides have been read up to it. So a page can end early, but it skips nothing.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use bytes::Bytes;
use cairn_catalog::query::{KeyState, ListPosition};
use cairn_catalog::rows::{HeadRow, MigrationId};
use cairn_model::buckets::Migration;
use cairn_objects::{ListPage, ListRequest};
use cairn_remotes::limits::PAGE_ENTRIES_MAX;
use cairn_runtime::boxed;
use cairn_sources::{Entry, ListQuery, Page, Versions};
use cairn_types::ObjectKey;

use super::ThroughError;
use crate::limits::FIRST_PAGE_ENTRIES_MIN;
use crate::selected;

/// After a common prefix, this character makes a marker that skips nearly all keys with the prefix.
const LAST_CHARACTER: &str = "\u{10ffff}";

pub(super) trait Sides: Sync {
    fn migration(&self) -> &Migration;

    #[boxed]
    async fn here(&self, request: ListRequest) -> Result<ListPage<KeyState>, ThroughError>;

    #[boxed]
    async fn at_source(&self, query: ListQuery<'_>) -> Result<Page, ThroughError>;

    /// Returns whether the last pass has covered a key. The key lacks the migration's prefix.
    fn is_covered(&self, key: &[u8]) -> bool;

    /// Returns the head that clients see if this bucket is the truth for the key. It lacks the hidden copies.
    #[boxed]
    async fn unhidden(&self, key: &ObjectKey, head: HeadRow) -> Result<Option<HeadRow>, ThroughError>;

    /// Returns the head that clients see of an unclaimed key that the source does not list.
    #[boxed]
    async fn unlisted(&self, key: &ObjectKey, head: HeadRow) -> Result<Option<HeadRow>, ThroughError>;

    /// Returns whether a delete marker can be a hidden copy.
    #[boxed]
    async fn may_hide_markers(&self) -> bool;

    /// Returns whether the request has used up its work.
    fn is_spent(&self) -> bool;
}

pub(super) enum Shown {
    Stored(HeadRow),
    /// The key's present state at the source, and the latest copy.
    Listed {
        entry: Entry,
        copy: Option<HeadRow>,
    },
}

pub(super) fn is_claimed(state: &KeyState, migration: MigrationId) -> bool {
    state.has_tombstone || state.head.as_ref().is_some_and(|head| head.summary.migration != Some(migration))
}

/// Returns one page. If the work is used up, the page is short, and `next` can lie beyond its last name.
pub(super) async fn merge(
    sides: &dyn Sides,
    request: ListRequest,
) -> Result<ListPage<(ObjectKey, Shown)>, ThroughError> {
    let mut page = ListPage { entries: Vec::new(), prefixes: Vec::new(), next: Some(request.after.clone()) };
    let (max, mut has_advanced) = (request.max as usize, false);
    let mut walk = Walk::new(sides, request);
    loop {
        let pair = match walk.next().await? {
            Step::Name(pair) => pair,
            Step::Spent if has_advanced => return Ok(page),
            Step::Spent => return Err(ThroughError::Unavailable("the source's listing does not advance".to_owned())),
            Step::End => return Ok(ListPage { next: None, ..page }),
        };
        let (name, is_full) = (pair.name.clone(), page.entries.len() + page.prefixes.len() == max);
        if pair.is_prefix() {
            match has_object_below(sides, &pair).await? {
                Some(false) => {}
                _ if is_full => return Ok(page),
                None if has_advanced => return Ok(page),
                // If a whole request cannot decide, an empty folder is better than a missing one.
                Some(true) | None => page.prefixes.push(name.clone()),
            }
            page.next = Some(ListPosition::AfterPrefix(name));
        } else {
            match shown(sides, *pair).await? {
                Some(_) if is_full => return Ok(page),
                entry => page.entries.extend(entry),
            }
            page.next = Some(ListPosition::AfterKey(name));
        }
        has_advanced = true;
    }
}

/// Decides whether and how a key is listed.
async fn shown(sides: &dyn Sides, pair: Pair) -> Result<Option<(ObjectKey, Shown)>, ThroughError> {
    let migration = sides.migration();
    let is_own = pair.name.strip_prefix(migration.prefix.as_bytes()).is_none_or(|key| sides.is_covered(key))
        || migration.excludes(&pair.name)
        || pair.here.as_ref().is_some_and(|state| is_claimed(state, migration.id));
    let Ok(key) = ObjectKey::parse(pair.name.to_vec()) else { return Ok(None) };
    let is_object = |head: &HeadRow| !head.is_marked();
    let stored = match (pair.at_source, pair.here.and_then(|state| state.head)) {
        (_, Some(head)) if is_own => sides.unhidden(&key, head).await?,
        (Some(Listed::Key(entry)), head) if !is_own && selected(migration, std::slice::from_ref(&entry)) > 0 => {
            return Ok(Some((key, Shown::Listed { entry, copy: head.filter(is_object) })));
        }
        (None, Some(head)) => sides.unlisted(&key, head).await?,
        _ => None,
    };
    Ok(stored.filter(is_object).map(|head| (key, Shown::Stored(head))))
}

/// Returns whether some key with a common prefix is listed; `None` if the work is used up first.
async fn has_object_below(sides: &dyn Sides, pair: &Pair) -> Result<Option<bool>, ThroughError> {
    let has_deletes = pair.here.as_ref().is_some_and(|state| state.has_marker || state.has_tombstone);
    let has_object = pair.here.as_ref().is_some_and(|state| state.has_object);
    match pair.at_source {
        Some(_) if !has_deletes && sides.migration().since.is_none() && sides.migration().exclude.is_empty() => {
            return Ok(Some(true));
        }
        None if source_prefix(sides.migration(), &pair.name).is_none() => return Ok(Some(has_object)),
        None if !has_object && !sides.may_hide_markers().await => return Ok(Some(false)),
        Some(_) | None => {}
    }
    let below = ListRequest { prefix: pair.name.clone(), delimiter: Bytes::new(), after: ListPosition::Start, max: 0 };
    let mut walk = Walk::new(sides, below);
    walk.source_after.take_if(|_| pair.at_source.is_none());
    loop {
        match walk.next().await? {
            Step::Name(key) => {
                if shown(sides, *key).await?.is_some() {
                    return Ok(Some(true));
                }
            }
            Step::Spent => return Ok(None),
            Step::End => return Ok(Some(false)),
        }
    }
}

/// Returns the prefix of the source's keys that have `prefix` here; `None` if there can be none.
pub(super) fn source_prefix(migration: &Migration, prefix: &[u8]) -> Option<String> {
    let prefix = str::from_utf8(prefix).ok()?;
    migration.source_key(if migration.prefix.starts_with(prefix) { &migration.prefix } else { prefix })
}

pub(super) enum Listed {
    Key(Entry),
    /// All versions of a key, newest first.
    Versions(Vec<Entry>),
    Prefix,
}

/// A key or common prefix, as each side lists it.
pub(super) struct Pair {
    pub(super) name: Bytes,
    pub(super) here: Option<KeyState>,
    pub(super) at_source: Option<Listed>,
}

impl Pair {
    pub(super) fn is_prefix(&self) -> bool {
        matches!(self.at_source, Some(Listed::Prefix)) || self.here.as_ref().is_some_and(|state| state.is_prefix)
    }
}

pub(super) enum Step {
    Name(Box<Pair>),
    Spent,
    End,
}

/// Reads both sides in order. All its names are those of this bucket.
pub(super) struct Walk<'a> {
    sides: &'a dyn Sides,
    versions: Versions,
    request: ListRequest,
    here: VecDeque<KeyState>,
    /// Where the next page begins; `None` at the end.
    here_after: Option<ListPosition>,
    at_source: VecDeque<(Bytes, Listed)>,
    source_after: Option<Bytes>,
    /// The greatest name that has come from the source.
    passed: Bytes,
}

impl<'a> Walk<'a> {
    fn new(sides: &'a dyn Sides, request: ListRequest) -> Self {
        let (passed, source_after) = match &request.after {
            ListPosition::AfterKey(key) => (key.clone(), key.clone()),
            ListPosition::AfterPrefix(prefix) => (prefix.clone(), beyond(prefix)),
            _ => Default::default(),
        };
        Self {
            sides,
            versions: Versions::Current,
            here: VecDeque::new(),
            here_after: Some(request.after.clone()),
            at_source: VecDeque::new(),
            source_after: Some(source_after),
            passed,
            request: ListRequest { max: (request.max + 1).max(FIRST_PAGE_ENTRIES_MIN), ..request },
        }
    }

    /// Begins a walk that reads all versions from the source, or leaves the source out.
    pub(super) fn of_versions(sides: &'a dyn Sides, request: ListRequest, asks_source: bool) -> Self {
        let mut walk = Self { versions: Versions::All, ..Self::new(sides, request) };
        walk.source_after.take_if(|_| !asks_source);
        walk
    }

    /// Returns the last of this bucket's keys that were read ahead, and that come before its next common prefix.
    pub(super) fn last_key_before_prefix(&self) -> Option<&Bytes> {
        self.here.iter().take_while(|state| !state.is_prefix).last().map(|state| &state.name)
    }

    pub(super) async fn next(&mut self) -> Result<Step, ThroughError> {
        while self.here.is_empty() && self.here_after.is_some()
            || self.at_source.is_empty() && self.source_after.is_some()
        {
            if self.sides.is_spent() {
                return Ok(Step::Spent);
            }
            if let Some(after) = self.here_after.take_if(|_| self.here.is_empty()) {
                let page = self.sides.here(ListRequest { after, ..self.request.clone() }).await?;
                (self.here, self.here_after) = (page.entries.into(), page.next);
            }
            if let Some(after) = self.source_after.take_if(|_| self.at_source.is_empty()) {
                self.read_source(after).await?;
            }
            // A further page is needed where names are hidden, and those tend to come in long runs.
            self.request.max = (self.request.max * 8).min(PAGE_ENTRIES_MAX as u32);
        }
        let fronts = [self.here.front().map(|state| &state.name), self.at_source.front().map(|(name, _)| name)];
        let Some(name) = fronts.into_iter().flatten().min().cloned() else { return Ok(Step::End) };
        let [is_here, is_at_source] = fronts.map(|front| front == Some(&name));
        let here = if is_here { self.here.pop_front() } else { None };
        let at_source = if is_at_source { self.at_source.pop_front().map(|(_, listed)| listed) } else { None };
        Ok(Step::Name(Box::new(Pair { name, here, at_source })))
    }

    async fn read_source(&mut self, mut after: Bytes) -> Result<(), ThroughError> {
        let migration = self.sides.migration();
        let Some(prefix) = source_prefix(migration, &self.request.prefix) else { return Ok(()) };
        let marker = match after.strip_prefix(migration.prefix.as_bytes()) {
            Some(rest) => [migration.source_prefix.as_bytes(), rest].concat(),
            None if &after[..] < migration.prefix.as_bytes() => Vec::new(),
            None => return Ok(()),
        };
        // Not every store knows other delimiters. And one could begin in our prefix, which the source does not see.
        let delimiter = if self.request.delimiter == "/" { "/" } else { "" };
        let max = self.request.max as usize;
        let query = ListQuery { prefix: &prefix, delimiter, after: &marker, versions: self.versions, max };
        let page = self.sides.at_source(query).await?;
        let listed = |entries: &[Entry]| match self.versions {
            Versions::Current => Listed::Key(entries[0].clone()),
            Versions::All => Listed::Versions(entries.to_vec()),
        };
        let keys = page.entries.chunk_by(|one, other| one.key == other.key);
        let keys = keys.map(|entries| (entries[0].key.clone(), listed(entries)));
        let mut names: Vec<_> = keys.chain(page.prefixes.into_iter().map(|name| (name, Listed::Prefix))).collect();
        names.sort_by(|(left, _), (right, _)| left.cmp(right));
        for (name, listed) in names {
            let Some(name) = migration.local_key(&name) else { continue };
            let common = self.common_prefix(&name);
            after = after.max(name.clone()).max(common.as_deref().map(beyond).unwrap_or_default());
            let (name, listed) = common.map_or((name, listed), |common| (common, Listed::Prefix));
            if name > self.passed && ObjectKey::parse(name.to_vec()).is_ok() {
                self.passed = name.clone();
                self.at_source.push_back((name, listed));
            }
        }
        self.source_after = page.next.map(|_| after);
        Ok(())
    }

    fn common_prefix(&self, name: &Bytes) -> Option<Bytes> {
        let ListRequest { prefix, delimiter, .. } = &self.request;
        let rest = name.get(prefix.len()..).filter(|_| !delimiter.is_empty())?;
        let position = rest.windows(delimiter.len()).position(|window| window == &delimiter[..])?;
        Some(name.slice(..prefix.len() + position + delimiter.len()))
    }
}

fn beyond(prefix: &[u8]) -> Bytes {
    [prefix, LAST_CHARACTER.as_bytes()].concat().into()
}
