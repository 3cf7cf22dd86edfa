//! Reads one key on both sides. The remote is read first, so it never holds a newer copy than the versions read here.

use std::collections::BTreeMap;
use std::ops::Range;

use cairn_catalog::command::BucketScope;
use cairn_catalog::query::{
    CursorRange, ListRemovals, ListedRemoval, RemovalPage, VersionCursor, WalkPage, WalkVersions,
};
use cairn_catalog::rows::{RemovalRow, VersioningMode};
use cairn_metadata::Route;
use cairn_remotes::{CallError, Fault, Listed, ObjectHead, ObjectName, Provenance, Versions};
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, UnixMillis, VersionOrder};
use futures::future::try_join_all;

use super::plan::{Entry, InHand, KeyState, sends_removal};
use super::setup::identity_of;
use super::{Outbound, failed, unless_missing};
use crate::limits::{COMPARED_VERSIONS_AT_ONCE, REMOTE_CLOCK_ERROR_MS, REMOTE_HEADS_AT_ONCE, REMOTE_HISTORY_MAX};
use crate::ship::Shipper;
use crate::site::{SiteError, reason};

impl Outbound {
    /// Reads a key back to its *anchor*: our newest copy of a version from before the time `since`. So a new version
    /// costs one HEAD, however long the history is.
    #[boxed]
    pub(super) async fn survey(&self, key: &ObjectKey, since: u64, in_hand: InHand) -> Result<KeyState, SiteError> {
        let mut state = self.blank_state(key, in_hand)?;
        let is_described = match self.remote(0).await.head(ObjectName::latest(&state.remote_key)).await {
            Ok(head) => {
                state.entries.push(self.entry_of(&state.remote_key, head));
                true
            }
            Err(CallError::Refused(refusal)) if refusal.is_delete_marker => !state.keeps_history,
            Err(error) if error.fault() == Fault::Missing => true,
            Err(error) if hides_metadata(&error) => false,
            Err(error) => return Err(read_failed(&error)),
        };
        if is_described {
            self.read_own(&mut state, since).await?;
            if !needs_listing(&state, since) {
                return Ok(state);
            }
        }
        let exists = !is_described || !state.entries.is_empty();
        let is_listed = self.read_entries(&mut state, since).await?;
        self.read_own(&mut state, since).await?;
        if exists && !is_listed {
            self.refuse_hidden_history(&mut state);
        }
        Ok(state)
    }

    fn blank_state(&self, key: &ObjectKey, in_hand: InHand) -> Result<KeyState, SiteError> {
        Ok(KeyState {
            key: key.clone(),
            remote_key: self.remote_key(key)?,
            bucket: identity_of(&self.shipper.source),
            // MinIO and SeaweedFS keep no versions of a folder object.
            keeps_history: self.keeps_history && !key.as_str().ends_with('/'),
            writes_back: self.shipper.route.write_back.as_ref().map(|back| back.migration),
            versions: Vec::new(),
            removals: Vec::new(),
            entries: Vec::new(),
            refused: BTreeMap::new(),
            in_hand,
            overrules: false,
        })
    }

    fn entry_of(&self, key: &str, head: ObjectHead) -> Entry {
        let stored = self.own_time(head.modified.unwrap_or_default());
        // In a backup, a copy with another MD5 is still ours: a comparison reads its bytes to find out more.
        let provenance = match self.shipper.route.write_back {
            Some(_) => Provenance::of_copy(key.as_bytes(), &head),
            None => Provenance::written_for(key.as_bytes(), head.size.unwrap_or(0), &head.user),
        };
        Entry { stored, provenance, head, ..Entry::default() }
    }

    /// Returns whether the listing has the key.
    async fn read_entries(&self, state: &mut KeyState, since: u64) -> Result<bool, SiteError> {
        let versions = if state.keeps_history { Versions::All } else { Versions::Current };
        let listed = self.remote(0).await.versions_of(&state.remote_key, versions).await;
        let (listed, mut entries) = (listed.map_err(|error| read_failed(&error))?, Vec::new());
        for chunk in listed.chunks(REMOTE_HEADS_AT_ONCE) {
            let (known, heads) = (entries.len(), chunk.iter().map(|listed| self.describe(&state.remote_key, listed)));
            entries.extend(try_join_all(heads).await?.into_iter().flatten());
            if let Some(anchor) = entries[known..].iter().position(|entry| is_anchor(state, entry, since)) {
                entries.truncate(known + anchor + 1);
                break;
            }
            check_length(entries.len())?;
        }
        // A listing can lack an object that HEAD has found.
        if !entries.is_empty() {
            entries.reverse();
            state.entries = entries;
        }
        Ok(!listed.is_empty())
    }

    /// Returns `None` if the version is gone.
    #[boxed]
    async fn describe(&self, key: &str, listed: &Listed) -> Result<Option<Entry>, SiteError> {
        let mut head =
            ObjectHead { version_id: listed.version_id.clone().unwrap_or_default(), ..ObjectHead::default() };
        if !listed.is_marker {
            let name = ObjectName { key, version_id: listed.version_id.as_deref() };
            match unless_missing(self.remote(0).await.head(name).await) {
                Ok(Some(found)) => head = found,
                Ok(None) => return Ok(None),
                Err(error) if hides_metadata(&error) => head.etag.clone_from(&listed.etag),
                Err(error) => return Err(read_failed(&error)),
            }
        }
        head.modified = head.modified.max(Some(listed.modified));
        Ok(Some(Entry { is_marker: listed.is_marker, ..self.entry_of(key, head) }))
    }

    /// Reads this bucket's versions and removal rows, back to the anchor among `state.entries`.
    #[boxed]
    pub(super) async fn read_own(&self, state: &mut KeyState, since: u64) -> Result<(), SiteError> {
        let anchor = state.entries.first().filter(|entry| state.keeps_history && is_anchor(state, entry, since));
        let (key, oldest) = (&state.key, anchor.and_then(|entry| entry.provenance.as_ref()).map(|of| of.modified.0));
        let end = match oldest.and_then(|time| time.checked_sub(1)) {
            Some(time) => VersionCursor::before(key, VersionOrder { time, ..VersionOrder::default() }),
            None => VersionCursor::after_key(key),
        };
        let (mut versions, mut from) = (Vec::new(), VersionCursor::before_key(key));
        while from < end && (state.keeps_history || versions.is_empty()) {
            let page = self.own_versions(from..end.clone()).await?;
            versions.extend(page.entries.into_iter().map(|walked| walked.row));
            from = page.next;
            check_length(versions.len())?;
        }
        let (mut removals, mut from) = (Vec::new(), VersionCursor::before_key(key));
        while from < end && (state.keeps_history || versions.is_empty()) {
            let page = self.own_removals(from..end.clone()).await?;
            removals.extend(page.entries);
            from = page.next;
            if !state.keeps_history {
                // Only the last removal says why the key is gone.
                removals = Vec::from_iter(removals.into_iter().max_by_key(|last| (last.row.removed, last.name.order)));
                from = end.clone();
            }
            removals.retain(|removal| self.sends_removal(key, &removal.row));
            check_length(removals.len())?;
        }
        versions.truncate(if state.keeps_history { usize::MAX } else { 1 });
        versions.retain(|version| {
            Some(version.order.time) > oldest || anchor.is_some_and(|entry| entry.is_copy_of(version))
        });
        versions.retain(|version| state.is_import(version) || self.shipper.route.selection.selects(key, version));
        if let Some(latest) = versions.first().filter(|_| !state.keeps_history) {
            removals.extend(self.removal_above(key, latest.order).await?);
        }
        versions.reverse();
        removals.reverse();
        (state.versions, state.removals) = (versions, removals);
        if self.is_folder(&state.key) {
            adopt_folder(state);
        }
        Ok(())
    }

    /// Returns the newest version above `latest` whose removal travels.
    async fn removal_above(&self, key: &ObjectKey, latest: VersionOrder) -> Result<Option<ListedRemoval>, SiteError> {
        if self.shipper.source.view.versioning == VersioningMode::Off {
            return Ok(None);
        }
        let page = self.own_removals(VersionCursor::before_key(key)..VersionCursor::before(key, latest)).await?;
        Ok(page.entries.into_iter().find(|removal| self.sends_removal(key, &removal.row)))
    }

    pub(crate) fn sends_removal(&self, key: &ObjectKey, row: &RemovalRow) -> bool {
        sends_removal(&self.shipper.route.selection, self.shipper.source.view.versioning, key, row)
    }

    /// Returns the first page of this bucket's versions in `range`.
    #[boxed]
    pub(crate) async fn own_versions(&self, range: Range<VersionCursor>) -> Result<WalkPage, SiteError> {
        let (replication, scope) = (&self.shipper.replication, self.scope());
        let (from, until, max) = (range.start.clone(), range.end, COMPARED_VERSIONS_AT_ONCE as u32);
        let query = WalkVersions { scope, from, until, max, ..WalkVersions::default() };
        Ok(replication
            .metadata()
            .query(Route::Key(scope.bucket, &range.start.raw), query, replication.deadline())
            .await?)
    }

    /// Returns the first page of this bucket's removal rows in `range`.
    #[boxed]
    pub(crate) async fn own_removals(&self, range: Range<VersionCursor>) -> Result<RemovalPage, SiteError> {
        let (replication, scope) = (&self.shipper.replication, self.scope());
        let query =
            ListRemovals(CursorRange { scope, from: range.start.clone(), until: range.end, ..CursorRange::default() });
        Ok(replication
            .metadata()
            .query(Route::Key(scope.bucket, &range.start.raw), query, replication.deadline())
            .await?)
    }

    fn scope(&self) -> BucketScope {
        let Shipper { source, .. } = &self.shipper;
        BucketScope { bucket: source.view.id, config_version: source.view.config_version }
    }
}

/// Lets a folder at the remote count as the copy of an empty folder object, or of a deleted one.
fn adopt_folder(state: &mut KeyState) {
    let (version_id, order, etag) = match (state.versions.last(), state.removals.last()) {
        (Some(version), _) => (version.id(), version.order, version.facts.etag.text.clone()),
        (None, Some(removal)) => (removal.row.id(removal.name.order), removal.name.order, String::new()),
        (None, None) => return,
    };
    if let Some(folder) = state.entries.last_mut().filter(|entry| entry.head.size == Some(0)) {
        let (bucket, modified) = (state.bucket, UnixMillis(order.time));
        folder.provenance = Some(Provenance {
            bucket,
            version_id,
            modified,
            etag,
            has_opaque_etag: false,
            symlink_target: None,
            large: None,
        });
        folder.head.user = state.versions.last().map(|version| version.meta.user.clone()).unwrap_or_default();
    }
}

fn is_anchor(state: &KeyState, entry: &Entry, since: u64) -> bool {
    // A client of a migration's source can copy an old version above the copy of a version that was delivered before.
    let may_cover = state.writes_back.is_some()
        && entry.stored.0 + REMOTE_CLOCK_ERROR_MS >= since
        && !state.in_hand.values().any(|change| change.is_new);
    !may_cover && entry.provenance.as_ref().is_some_and(|of| of.bucket == state.bucket && of.modified.0 < since)
}

/// Returns whether a plan needs more than the answer to HEAD.
fn needs_listing(state: &KeyState, since: u64) -> bool {
    let current = state.entries.last();
    let foreign = current.filter(|entry| !entry.is_from(state.bucket));
    if !state.keeps_history {
        // HEAD tells only the second. A listing may tell which of two writes was later.
        let is_close = |entry: &Entry| entry.stored.0.abs_diff(state.last_change()) < REMOTE_CLOCK_ERROR_MS;
        return foreign.is_some_and(is_close);
    }
    let is_single = match &state.versions[..] {
        [only] => state.removals.is_empty() && current.is_none_or(|entry| entry.is_copy_of(only)),
        _ => false,
    };
    !is_single && !current.is_some_and(|entry| is_anchor(state, entry, since))
}

/// Returns whether the object is somebody else's, with SSE-C.
fn hides_metadata(error: &CallError) -> bool {
    error.fault() == Fault::Refused && error.has_status(400)
}

fn check_length(versions: usize) -> Result<(), SiteError> {
    if versions > REMOTE_HISTORY_MAX {
        let message = format!("more than {REMOTE_HISTORY_MAX} versions of the key would have to be compared");
        return Err(SiteError::refused(reason::INVALID_VERSION, message));
    }
    Ok(())
}

pub(super) fn read_failed(error: &CallError) -> SiteError {
    failed(reason::DST_GET_NOT_PERMITTED, error)
}
