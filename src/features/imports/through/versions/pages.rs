//! Fills a page with the versions of both sides. All I/O is behind [`Histories`].
//!
//! # Invariants
//! A key is judged only with all its versions from both sides. So a page can end early, but it skips nothing.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, ListedVersion, VersionCursor, VersionPosition};
use cairn_objects::{ListPage, ListRequest};
use cairn_runtime::boxed;
use cairn_types::ObjectKey;

use super::key::after_marker;
use crate::KeySides;
use crate::through::ThroughError;
use crate::through::merge::{Listed, Pair, Sides, Step, Walk};

pub(super) trait Histories: Sync {
    /// Lists the keys and common prefixes of both sides.
    fn names(&self) -> &dyn Sides;

    /// Reads this bucket's side of `first`, and of some following keys up to `last`.
    #[boxed]
    async fn stretch(&self, first: &ObjectKey, last: &ObjectKey) -> Result<Stretch, ThroughError>;

    /// Reads a key on both sides, and returns its listed versions, newest first.
    #[boxed]
    async fn of_key(&self, key: &ObjectKey) -> Result<Vec<ListedVersion>, ThroughError>;

    /// Does the same for a key whose sides were read.
    #[boxed]
    async fn of_sides(&self, key: &ObjectKey, sides: KeySides) -> Result<Vec<ListedVersion>, ThroughError>;
}

/// The rows and tombstones of neighbouring keys.
#[derive(Default)]
pub(in crate::through) struct Stretch {
    pub(super) keys: BTreeMap<ObjectKey, KeySides>,
    /// The keys that end before this position are complete.
    pub(super) until: VersionCursor,
}

impl Stretch {
    pub(in crate::through) fn take(&mut self, key: &ObjectKey) -> KeySides {
        self.keys.remove(key).unwrap_or_default()
    }
}

/// Returns one page. If the work is used up, the page is short, and `next` can lie beyond its last name.
pub(super) async fn merge_versions(
    histories: &dyn Histories,
    mut request: ListRequest,
) -> Result<ListPage<ListedVersion>, ThroughError> {
    let mut page = Filling::new(&request);
    if let ListPosition::AfterVersion(marker) = request.after.clone() {
        request.after = ListPosition::AfterKey(marker.key.clone());
        if let Ok(key) = ObjectKey::parse(marker.key.clone())
            && key.as_bytes().starts_with(&request.prefix)
            && !page.add_key(&key, after_marker(histories.of_key(&key).await?, &marker))
        {
            return Ok(page.page);
        }
    }
    let mut walk = KeyWalk::new(histories, request, true);
    loop {
        let has_room = match walk.next().await? {
            Found::Key(key, versions) => page.add_key(&key, versions),
            Found::Prefix(pair) => {
                let has_versions = has_versions_below(histories, &pair).await?;
                page.add_prefix(pair.name, has_versions)
            }
            Found::Spent if page.has_advanced => false,
            Found::Spent => return Err(ThroughError::Unavailable("the source's listing does not advance".to_owned())),
            Found::End => return Ok(ListPage { next: None, ..page.page }),
        };
        if !has_room {
            return Ok(page.page);
        }
    }
}

struct Filling {
    page: ListPage<ListedVersion>,
    max: usize,
    has_advanced: bool,
}

impl Filling {
    fn new(request: &ListRequest) -> Self {
        let page = ListPage { entries: Vec::new(), prefixes: Vec::new(), next: Some(request.after.clone()) };
        Self { page, max: request.max as usize, has_advanced: false }
    }

    fn is_full(&self) -> bool {
        self.page.entries.len() + self.page.prefixes.len() == self.max
    }

    /// Returns whether all versions have fitted.
    fn add_key(&mut self, key: &ObjectKey, versions: Vec<ListedVersion>) -> bool {
        let name = Bytes::copy_from_slice(key.as_bytes());
        for version in versions {
            if self.is_full() {
                return false;
            }
            let position = VersionPosition { key: name.clone(), order: Some(version.order), ..Default::default() };
            self.page.next = Some(ListPosition::AfterVersion(position));
            self.page.entries.push(version);
        }
        self.pass(ListPosition::AfterKey(name))
    }

    /// Returns whether the page goes on after the prefix. `has_versions` is `None` if the work ran out first.
    fn add_prefix(&mut self, name: Bytes, has_versions: Option<bool>) -> bool {
        match has_versions {
            Some(false) => {}
            _ if self.is_full() => return false,
            None if self.has_advanced => return false,
            // If a whole request cannot decide, an empty folder is better than a missing one.
            Some(true) | None => self.page.prefixes.push(name.clone()),
        }
        self.pass(ListPosition::AfterPrefix(name))
    }

    fn pass(&mut self, position: ListPosition) -> bool {
        self.page.next = Some(position);
        self.has_advanced = true;
        true
    }
}

/// Returns whether some version with a common prefix is listed; `None` if the work is used up first.
async fn has_versions_below(histories: &dyn Histories, pair: &Pair) -> Result<Option<bool>, ThroughError> {
    let migration = histories.names().migration();
    let selects_all = migration.since.is_none() && !migration.latest_only && migration.exclude.is_empty();
    if pair.at_source.is_some() && selects_all && pair.here.as_ref().is_none_or(|state| !state.has_tombstone) {
        return Ok(Some(true));
    }
    let below = ListRequest { prefix: pair.name.clone(), delimiter: Bytes::new(), after: ListPosition::Start, max: 0 };
    let mut walk = KeyWalk::new(histories, below, pair.at_source.is_some());
    loop {
        match walk.next().await? {
            Found::Key(_, versions) if versions.is_empty() => {}
            Found::Key(..) | Found::Prefix(_) => return Ok(Some(true)),
            Found::Spent => return Ok(None),
            Found::End => return Ok(Some(false)),
        }
    }
}

enum Found {
    Key(ObjectKey, Vec<ListedVersion>),
    Prefix(Box<Pair>),
    Spent,
    End,
}

/// Adds the versions to the names of a [`Walk`].
struct KeyWalk<'a> {
    histories: &'a dyn Histories,
    names: Walk<'a>,
    stretch: Stretch,
    has_name: bool,
}

impl<'a> KeyWalk<'a> {
    fn new(histories: &'a dyn Histories, request: ListRequest, asks_source: bool) -> Self {
        let names = Walk::of_versions(histories.names(), request, asks_source);
        Self { histories, names, stretch: Stretch::default(), has_name: false }
    }

    async fn next(&mut self) -> Result<Found, ThroughError> {
        let pair = match self.names.next().await? {
            Step::Name(pair) if pair.is_prefix() => {
                self.has_name = true;
                return Ok(Found::Prefix(pair));
            }
            // A key can cost requests of its own. The first name is always read, so that the listing advances.
            Step::Name(_) if self.has_name && self.histories.names().is_spent() => return Ok(Found::Spent),
            Step::Name(pair) => *pair,
            Step::Spent => return Ok(Found::Spent),
            Step::End => return Ok(Found::End),
        };
        self.has_name = true;
        let key = ObjectKey::parse(pair.name).expect("a walk hands out only valid keys");
        if pair.here.is_some() && self.stretch.until < VersionCursor::after_key(&key) {
            let last = self.names.last_key_before_prefix().and_then(|last| ObjectKey::parse(last.clone()).ok());
            self.stretch = self.histories.stretch(&key, last.as_ref().unwrap_or(&key)).await?;
        }
        let mut sides = if pair.here.is_some() { self.stretch.take(&key) } else { KeySides::default() };
        if let Some(Listed::Versions(entries)) = pair.at_source {
            sides.entries = entries;
        }
        let versions = self.histories.of_sides(&key, sides).await?;
        Ok(Found::Key(key, versions))
    }
}
