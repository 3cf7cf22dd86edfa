//! Remembers which accounts this process has changed, so that a change need not visit every cached identity.

use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::collections::FixedMap;
use cairn_types::CanonicalId;
use parking_lot::RwLock;

use crate::limits::CHANGED_ACCOUNTS_KEPT_MAX;

/// The changes are numbered from 1.
#[derive(Default)]
pub(super) struct Changes {
    count: AtomicU64,
    latest: RwLock<Latest>,
}

#[derive(Default)]
struct Latest {
    by_account: FixedMap<CanonicalId, u64>,
    /// The changes up to this number are forgotten, so each counts as a change of every account.
    forgotten: u64,
}

impl Changes {
    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::SeqCst)
    }

    pub(super) fn note(&self, account: &CanonicalId) {
        let mut latest = self.latest.write();
        let before = self.count.fetch_add(1, Ordering::SeqCst);
        if latest.by_account.len() >= CHANGED_ACCOUNTS_KEPT_MAX {
            latest.by_account.clear();
            latest.forgotten = before;
        }
        latest.by_account.insert(account.clone(), before + 1);
    }

    /// Returns whether the account may have changed since [`Changes::count`] returned `count`.
    pub(super) fn has_changed(&self, account: &CanonicalId, count: u64) -> bool {
        if self.count() == count {
            return false;
        }
        let latest = self.latest.read();
        latest.by_account.get(account).copied().unwrap_or(latest.forgotten) > count
    }
}

#[cfg(test)]
mod tests {
    use super::{CHANGED_ACCOUNTS_KEPT_MAX, CanonicalId, Changes};

    fn account(number: usize) -> CanonicalId {
        CanonicalId { digits: number.to_string() }
    }

    #[test]
    fn a_change_concerns_only_its_account_and_is_never_missed() {
        let changes = Changes::default();
        changes.note(&account(0));
        assert!(changes.has_changed(&account(0), 0));
        assert!(!changes.has_changed(&account(1), 0));
        changes.note(&account(1));
        assert!(!changes.has_changed(&account(0), 1));
        (2..=CHANGED_ACCOUNTS_KEPT_MAX).for_each(|number| changes.note(&account(number)));
        assert_eq!(changes.latest.read().by_account.len(), 1);
        assert!(changes.has_changed(&account(0), 0));
    }
}
