//! Confirms all cached access keys of an account with two queries, in place of one lookup for each key.
//!
//! Every change to an account's users, keys and policies raises its *revision*, and every change to the account itself
//! raises the version of its row. If two checks find the same numbers, nothing has changed between them. A key that was
//! looked up after the first check is then as fresh as the second check.

use std::sync::Arc;

use cairn_catalog::query::{FindAccount, FindIdentityDocument};
use cairn_catalog::rows::{AccountRow, REVISION_KIND};
use cairn_metadata::limits::RECOVERY_GAP;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::collections::FixedMap;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::{CanonicalId, LogIndex};
use parking_lot::Mutex;

use crate::limits::{ACCOUNTS_KEPT_MAX, DUE_KEYS_FOR_CHECK, IDENTITY_WAIT_MAX, REVISION_CHECK_PAUSE};

pub(super) struct Revisions {
    context: Context,
    metadata: MetadataClient,
    accounts: Mutex<FixedMap<CanonicalId, Watched>>,
}

struct Watched {
    /// Requests whose keys were due for a refresh, since `counted_from`.
    due_keys: u32,
    counted_from: Instant,
    unchanged: Option<Unchanged>,
}

/// A time during which an account had one revision.
struct Unchanged {
    revision: Revision,
    /// The end of the first check that found the revision.
    from: Instant,
    /// The start of the last such check.
    until: Instant,
}

struct Revision {
    account: AccountRow,
    number: u64,
    at: LogIndex,
}

impl Revision {
    /// Returns whether nothing has changed since `earlier`. A restore or a recovery can use a number again, and shows
    /// as a jump of the log index.
    fn continues(&self, earlier: &Self) -> bool {
        let is_same_log = self.at.0.checked_sub(earlier.at.0).is_some_and(|entries| entries < RECOVERY_JUMP_MIN);
        is_same_log && self.number == earlier.number && self.account == earlier.account
    }
}

/// Far above the entries between two checks, and far below the jump of a recovery or a restore.
const RECOVERY_JUMP_MIN: u64 = RECOVERY_GAP >> 16;

impl Revisions {
    pub(super) fn new(context: Context, metadata: MetadataClient) -> Arc<Self> {
        Arc::new(Self { context, metadata, accounts: Mutex::default() })
    }

    /// Returns the latest time at which a key of `account` is known to be unchanged, if its lookup began at `asked`.
    /// Call it for a key that is due for a refresh. Many such calls start a check in the background.
    pub(super) fn confirm(self: &Arc<Self>, account: &CanonicalId, asked: Instant) -> Instant {
        let now = self.context.clock.now();
        let mut accounts = self.accounts.lock();
        let Some(watched) = accounts.get_mut(account) else {
            if accounts.len() >= ACCOUNTS_KEPT_MAX {
                accounts.clear();
            }
            accounts.insert(account.clone(), Watched { due_keys: 1, counted_from: now, unchanged: None });
            return asked;
        };
        if now >= watched.counted_from + REVISION_CHECK_PAUSE {
            watched.due_keys = 0;
            watched.counted_from = now;
        }
        watched.due_keys = watched.due_keys.saturating_add(1);
        let needs_check = watched.due_keys == DUE_KEYS_FOR_CHECK;
        let unchanged = watched.unchanged.as_ref().filter(|unchanged| unchanged.from < asked);
        let confirmed = unchanged.map_or(asked, |unchanged| unchanged.until.max(asked));
        drop(accounts);
        if needs_check {
            self.context.tasks.spawn("revision check", OnExit::Ignore, Arc::clone(self).check(account.clone()));
        }
        confirmed
    }

    async fn check(self: Arc<Self>, account: CanonicalId) {
        let began = self.context.clock.now();
        // After a failure the keys grow older, and each is looked up by itself. An account of format 1 has no revision.
        let Ok(revision) = self.read(&account, began + IDENTITY_WAIT_MAX).await else { return };
        let mut accounts = self.accounts.lock();
        let Some(watched) = accounts.get_mut(&account) else { return };
        let earlier = watched.unchanged.take().filter(|earlier| revision.continues(&earlier.revision));
        let from = earlier.map_or_else(|| self.context.clock.now(), |earlier| earlier.from);
        watched.unchanged = Some(Unchanged { revision, from, until: began });
    }

    async fn read(&self, account: &CanonicalId, deadline: Instant) -> Result<Revision, MetadataError> {
        let query = FindAccount { id: account.clone(), ..FindAccount::default() };
        let found = self.metadata.query(Route::ROOT, query, deadline).await?;
        let query = FindIdentityDocument {
            account: account.clone(),
            kind: REVISION_KIND.to_owned(),
            ..FindIdentityDocument::default()
        };
        let revision = self.metadata.query_at(Route::ROOT, query, deadline).await?;
        Ok(Revision { account: found.row, number: revision.answer.version, at: revision.at })
    }
}

#[cfg(test)]
mod tests {
    use super::{AccountRow, LogIndex, RECOVERY_GAP, Revision};

    #[test]
    fn the_same_number_after_a_recovery_is_another_revision() {
        let at = |index| Revision { account: AccountRow::default(), number: 7, at: LogIndex(index) };
        let continued = [1_000, 5_000, 999, 900 + RECOVERY_GAP].map(|index| at(index).continues(&at(1_000)));
        assert_eq!(continued, [true, true, false, false]);
    }
}
