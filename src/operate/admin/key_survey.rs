//! Lists the access keys of all accounts and users.

use cairn_catalog::query::{ListAccountUsers, ListAccounts, ListIdentityDocuments, NamedAccount};
use cairn_catalog::rows::AccountState;
use cairn_iam::store::Transaction;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Perform};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::key::KeyInfo;

/// A page ends after this many accounts and users, because the keys of each take one query.
const OWNERS_PER_PAGE_MAX: u32 = 100;

/// Lists the access keys of all accounts and their users, sorted by account and user.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListAllKeys {
    /// The value `next` of the page before.
    #[serde(default)]
    pub after: Option<KeyOwner>,
}

#[derive(Serialize, Deserialize, Clone)]
#[serde(deny_unknown_fields)]
pub struct KeyOwner {
    /// The name of the account.
    pub account: String,
    /// Empty for the account itself.
    pub user: String,
}

#[derive(Serialize, Deserialize, Default)]
pub struct KeyPage {
    pub keys: Vec<OwnedKey>,
    /// Present if more pages may follow, also after a page without keys.
    pub next: Option<KeyOwner>,
}

#[derive(Serialize, Deserialize)]
pub struct OwnedKey {
    /// The name of the account.
    pub account: String,
    /// Whether the key may administer the cluster without a role.
    pub administrator: bool,
    /// Whether the key is refused because its account or its user is disabled.
    pub owner_disabled: bool,
    pub key: KeyInfo,
}

impl Perform for ListAllKeys {
    type Answer = KeyPage;

    fn about(&self) -> String {
        "all access keys".to_owned()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<KeyPage, AdminError> {
        let mut survey = Survey { by, keys: Vec::new(), room: OWNERS_PER_PAGE_MAX, last: None };
        if let Some(KeyOwner { account, user }) = &self.after {
            match by.account(Some(&AccountReference::parse(account)?)).await {
                Err(AdminError::NotFound(_)) => {}
                found => survey.add_account(found?, Some(user)).await?,
            }
        }
        let after = self.after.map(|owner| owner.account).unwrap_or_default();
        let accounts = by.ask(ListAccounts { after, max: OWNERS_PER_PAGE_MAX, ..ListAccounts::default() }).await?;
        for account in accounts.entries {
            if survey.room > 0 {
                survey.add_account(account, None).await?;
            }
        }
        let next = survey.last.filter(|_| survey.room == 0 || accounts.more);
        Ok(KeyPage { keys: survey.keys, next })
    }
}

struct Survey<'a> {
    by: &'a Administrator,
    keys: Vec<OwnedKey>,
    /// The number of further owners that fit on the page.
    room: u32,
    last: Option<KeyOwner>,
}

impl Survey<'_> {
    /// Adds the account's own keys and those of its users, or only those of the users after the name `after`.
    async fn add_account(&mut self, account: NamedAccount, after: Option<&str>) -> Result<(), AdminError> {
        let store = Transaction::open(&self.by.model, account).await?;
        let history = store.use_history().await?;
        let list = ListIdentityDocuments {
            account: store.account.id.clone(),
            after: after.unwrap_or_default().to_owned(),
            max: self.room,
            ..ListIdentityDocuments::default()
        };
        let page = self.by.ask(ListAccountUsers(list)).await?;
        let itself = after.is_none().then(|| (String::new(), false));
        let users = page.entries.into_iter().map(|user| (user.name, user.row.is_disabled));
        let row = &store.account.row;
        for (user, is_disabled) in itself.into_iter().chain(users).take(self.room as usize) {
            for (id, key) in store.keys_of(&user).await? {
                self.keys.push(OwnedKey {
                    account: row.name.clone(),
                    administrator: row.administrator && user.is_empty() && key.is_ordinary(),
                    owner_disabled: is_disabled || row.state == AccountState::Disabled,
                    key: KeyInfo::of(id, &key, history, store.now()),
                });
            }
            self.room -= 1;
            self.last = Some(KeyOwner { account: row.name.clone(), user });
        }
        // Large users can fill the shard's answer before this page is full.
        if page.more {
            self.room = 0;
        }
        Ok(())
    }
}
