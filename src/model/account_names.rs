//! A cache of accounts by canonical id (the 64 hexadecimal digits by which ACLs name an account).

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_types::{AccountId, CanonicalId};
use parking_lot::RwLock;

use crate::limits::ACCOUNT_NAMES_KEPT_MAX;

/// The attributes of an account that never change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownAccount {
    pub name: Arc<str>,
    /// The 12-digit id.
    pub number: AccountId,
}

/// The accounts that were looked up; `None` for an id that does not exist. Entries never expire, because an account
/// never changes its name. Ids are random, so a newly created account will not get an id that is cached as unknown.
#[derive(Default)]
pub struct AccountNames(RwLock<BTreeMap<CanonicalId, Option<KnownAccount>>>);

impl AccountNames {
    /// Returns the result of an earlier lookup, if there was one.
    pub fn get(&self, id: &CanonicalId) -> Option<Option<KnownAccount>> {
        self.0.read().get(id).cloned()
    }

    /// Remembers the result of a lookup.
    pub fn keep(&self, id: CanonicalId, found: Option<KnownAccount>) {
        let mut names = self.0.write();
        if names.len() >= ACCOUNT_NAMES_KEPT_MAX {
            // The cache rarely fills up. Clearing it costs only one new lookup for each account in use.
            names.clear();
        }
        names.insert(id, found);
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{AccountId, CanonicalId};

    use super::{AccountNames, KnownAccount};
    use crate::limits::ACCOUNT_NAMES_KEPT_MAX;

    #[test]
    fn the_cache_of_accounts_is_bounded() {
        let names = AccountNames::default();
        let id = |number: usize| CanonicalId { digits: number.to_string() };
        let someone = KnownAccount { name: "someone".into(), number: AccountId::default() };
        assert_eq!(names.get(&id(0)), None);
        names.keep(id(0), Some(someone.clone()));
        (1..ACCOUNT_NAMES_KEPT_MAX).for_each(|number| names.keep(id(number), None));
        assert_eq!((names.get(&id(0)), names.get(&id(1))), (Some(Some(someone)), Some(None)));
        names.keep(id(ACCOUNT_NAMES_KEPT_MAX), None);
        assert_eq!((names.0.read().len(), names.get(&id(0))), (1, None));
    }
}
