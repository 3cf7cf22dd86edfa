//! Keeps the keys `a` and `a/b` from meeting at a server that stores objects in folders, and notices if they
//! have met nevertheless.

use cairn_remotes::{CallError, ListQuery, ObjectName, Refusal, Versions, printable};
use cairn_runtime::boxed;
use cairn_types::ObjectKey;

use super::Outbound;
use super::plan::KeyState;
use super::survey::read_failed;
use crate::site::{SiteError, SiteRefusal, reason};

/// The server's way with the keys `a` and `a/b`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Nesting {
    Free,
    /// MinIO lists nothing below `a` while that key has a version or a delete marker. The key `a/` is stored apart.
    Hides,
    /// SeaweedFS turns the object `a` into a folder, and fails to store `a` where a folder is. Versions with an id
    /// are stored apart.
    Destroys,
}

pub(super) fn is_below(key: &ObjectKey, folder: &ObjectKey) -> bool {
    key.as_str().strip_prefix(folder.as_str()).is_some_and(|rest| rest.starts_with('/'))
}

impl Nesting {
    /// Returns the names that must be folders for `key`: `a` and `a/b` for `a/b/c`.
    fn folders_of(self, key: &str) -> Vec<&str> {
        let path = match self {
            Self::Free => "",
            Self::Hides => key.strip_suffix('/').unwrap_or(key),
            Self::Destroys => key,
        };
        path.match_indices('/').map(|(at, _)| &path[..at]).collect()
    }
}

impl Outbound {
    /// Refuses a key that is new to the remote, if the remote has an object above or below it.
    #[boxed]
    pub(super) async fn require_room(&self, key: &str) -> Result<(), SiteError> {
        let other = match self.object_above(key).await? {
            Some(name) => format!("the object '{}'", printable(name)),
            None if self.has_keys_below(key).await? => format!("the keys below '{}/'", printable(key)),
            None => return Ok(()),
        };
        Err(SiteError::refused(
            reason::DST_KEY_NOT_SUPPORTED,
            format!("the remote cannot hold this key beside {other}"),
        ))
    }

    /// Notes that the remote holds `key`. From then on, `require_room` refuses the names of its folders.
    pub(super) fn note_folders_of(&self, key: &str) {
        self.folders.lock().extend(self.nesting.folders_of(key).into_iter().map(str::to_owned));
    }

    /// Returns why no listing shows a key that the remote holds. A restore would miss that key.
    #[boxed]
    pub(super) async fn explain_hidden(&self, state: &KeyState) -> Result<Option<String>, SiteError> {
        if self.nesting != Nesting::Hides || state.entries.iter().all(|entry| entry.is_marker) {
            return Ok(None);
        }
        for name in self.nesting.folders_of(&state.remote_key) {
            let is_folder = self.folders.lock().contains(name);
            if !is_folder && self.hides_keys_below(name).await? {
                return Ok(Some(format!("the remote lists nothing below its object '{}'", printable(name))));
            }
        }
        self.note_folders_of(&state.remote_key);
        Ok(None)
    }

    /// Judges a folder that is known to hold a key. Its listing helps if the access key may not read the object `name`.
    async fn hides_keys_below(&self, name: &str) -> Result<bool, SiteError> {
        if let Some(is_object) = self.is_object(name).await.map_err(|error| read_failed(&error))? {
            return Ok(is_object);
        }
        match self.has_keys_below(name).await {
            Err(SiteError::Refused(_)) => Ok(false),
            has_keys => Ok(!has_keys?),
        }
    }

    /// Refuses the changes that need the history of a key which HEAD has found but its listing lacks. A plan would
    /// send the older versions again, and would count their removals as done.
    pub(super) fn refuse_hidden_history(&self, state: &mut KeyState) {
        if self.nesting != Nesting::Hides || !state.keeps_history || !state.remote_key.contains('/') {
            return;
        }
        let current = state.versions.iter().position(|version| state.counterpart(version).is_some());
        let unknown = match current {
            Some(at) => &state.versions[..at],
            // The first write of a client goes on top of the source's own object.
            None if state.writes_back.is_some() && state.entries.iter().any(|top| !top.is_from(state.bucket)) => &[],
            None => &state.versions[..],
        };
        let removed = state.removals.iter().map(|removal| removal.name.order);
        let message = "the remote does not list this key's versions: remove the object that has the name of its folder";
        for order in unknown.iter().map(|version| version.order).chain(removed) {
            state.refused.insert(order, SiteRefusal::new(reason::DST_KEY_NOT_SUPPORTED, message));
        }
    }

    /// Returns an object whose name `key` needs for a folder.
    async fn object_above<'k>(&self, key: &'k str) -> Result<Option<&'k str>, SiteError> {
        for name in self.nesting.folders_of(key) {
            let is_folder = self.folders.lock().contains(name);
            if !is_folder && self.is_object(name).await.map_err(|error| read_failed(&error))? == Some(true) {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// Returns `None` if the remote does not tell: an access key that is limited to `a/` gets 403 for `a`.
    #[boxed]
    async fn is_object(&self, name: &str) -> Result<Option<bool>, CallError> {
        match self.remote(0).await.open(&ObjectName::latest(name).head()).await {
            Err(CallError::Refused(Refusal { status: 403, is_delete_marker: false, .. })) => Ok(None),
            Err(CallError::Refused(Refusal { status: 404, is_delete_marker: false, has_request_id: true, .. })) => {
                Ok(Some(false))
            }
            // SeaweedFS also answers for a folder.
            Ok(answer) if !answer.headers().contains_key("etag") => Ok(Some(false)),
            Ok(_) | Err(CallError::Refused(Refusal { status: 400..=405, .. })) => {
                let versions = self.remote(0).await.versions_of(name, Versions::All).await?;
                let mut ids = versions.iter().map(|version| version.version_id.as_deref().unwrap_or_default());
                Ok(Some(ids.any(|id| self.nesting == Nesting::Hides || id.is_empty())))
            }
            Err(error) => Err(error),
        }
    }

    async fn has_keys_below(&self, key: &str) -> Result<bool, SiteError> {
        let is_stored_apart = self.nesting == Nesting::Destroys && self.keeps_history;
        if self.nesting == Nesting::Free || is_stored_apart || key.ends_with('/') {
            return Ok(false);
        }
        let prefix = format!("{key}/");
        let query = ListQuery { prefix: &prefix, delimiter: "/", versions: Versions::All, max: 2, after: b"" };
        let page = self.remote(0).await.list(query, None).await.map_err(|error| read_failed(&error))?;
        let mut names = page.entries.iter().map(|entry| &entry.key).chain(&page.prefixes);
        Ok(page.next.is_some() || names.any(|name| self.nesting == Nesting::Destroys || *name != prefix))
    }
}
