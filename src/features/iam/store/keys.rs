//! Access keys and service accounts. An empty user name stands for the account itself.

use cairn_catalog::format::KEY_TERMS_FORMAT;
use cairn_catalog::limits::{PUBLIC_KEYS_PER_USER_MAX, SERVICE_ACCOUNTS_PER_USER_MAX};
use cairn_catalog::query::{FindAccessKey, ListAccessKeys};
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, ServiceAccount};
use cairn_model::admin::{AdminError, Entity, LISTED_MAX};
use cairn_model::failover::{is_carried, require_format_of_copy};
use cairn_model::identity::KeyPair;
use cairn_model::{SecretOwner, unfinished_upgrade};
use cairn_runtime::boxed;
use cairn_s3::auth::SecretKey;

use super::{Holder, HolderKind, Transaction, UseHistory};

impl Transaction {
    /// Returns a user's keys with the service accounts and the public keys, but without the keys that this transaction
    /// has deleted.
    #[boxed]
    pub async fn keys_of(&self, user: &str) -> Result<Vec<(String, AccessKeyRow)>, AdminError> {
        let (account, user) = (self.account.id.clone(), user.to_owned());
        let list = ListAccessKeys { account, user, max: LISTED_MAX, with_service_accounts: true, ..Default::default() };
        let mut keys = self.ask(list).await?.entries;
        keys.retain(|(id, _)| !matches!(self.change.keys.get(id), Some(None)));
        Ok(keys)
    }

    /// Finds a key of any account.
    #[boxed]
    pub(crate) async fn find_key(&self, id: &str) -> Result<Option<AccessKeyRow>, AdminError> {
        Ok(self.find(FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() }).await?.map(|found| found.key))
    }

    /// Returns a key of this account.
    pub async fn key(&self, id: &str) -> Result<AccessKeyRow, AdminError> {
        let row = self.find_key(id).await?.filter(|row| row.account == self.account.id);
        row.ok_or_else(|| AdminError::NotFound(Entity::Key(id.to_owned())))
    }

    pub async fn use_history(&self) -> Result<UseHistory, AdminError> {
        Ok(UseHistory { is_carried: is_carried(&self.model, &self.account.id).await? })
    }

    /// Stores `pair` as an active key. Fails with [`AdminError::Exists`] if its id is in use.
    pub async fn add_key(
        &mut self,
        user: &str,
        pair: &KeyPair,
        service: Option<ServiceAccount>,
    ) -> Result<AccessKeyRow, AdminError> {
        self.add_key_like(user, pair, AccessKeyRow { service, ..AccessKeyRow::default() }).await
    }

    /// Like [`Transaction::add_key`], for a key with the kind, the name and the expiry of `terms`.
    #[boxed]
    pub async fn add_key_like(
        &mut self,
        user: &str,
        pair: &KeyPair,
        terms: AccessKeyRow,
    ) -> Result<AccessKeyRow, AdminError> {
        if !user.is_empty() {
            self.holder(HolderKind::User, user).await?;
        }
        if self.find_key(&pair.access_key).await?.is_some() {
            return Err(AdminError::Exists(Entity::Key(pair.access_key.clone())));
        }
        // An older gateway refuses a signature that is not ASCII.
        if !pair.access_key.is_ascii() {
            self.require_minio_users("An access key that is not ASCII").await?;
        }
        let upgrade = unfinished_upgrade(&self.model, KEY_TERMS_FORMAT).await?;
        if terms.has_terms() {
            if terms.has_expired(self.now()) {
                return Err(AdminError::Invalid("the expiry must be a time in the future".to_owned()));
            }
            // An older gateway, here or in the other region, would accept the key after its expiry.
            if let Some(advice) = upgrade {
                let feature = "An access key with a name or an expiry";
                return Err(AdminError::NeedsUpgrade(format!("{feature} needs a finished upgrade. {advice}")));
            }
            require_format_of_copy(&self.model, &self.account.id, KEY_TERMS_FORMAT).await?;
        }
        let has_use_history = upgrade.is_none();
        let mut row =
            AccessKeyRow { account: self.account.id.clone(), user: user.to_owned(), has_use_history, ..terms };
        self.set_secret(&pair.access_key, &mut row, &pair.secret);
        self.put_key(&pair.access_key, row.clone()).await.map(|()| row)
    }

    pub fn has_secret(&self, id: &str, row: &AccessKeyRow, secret: &SecretKey) -> bool {
        let stored = self.model.cluster_key().unwrap(SecretOwner::of_row(id, row), &row.wrapped_secret);
        stored.is_ok_and(|stored| stored.equals(secret))
    }

    /// With another secret the key counts as new, which ends the tokens that it has asked for.
    pub(crate) fn set_secret(&self, id: &str, row: &mut AccessKeyRow, secret: &SecretKey) {
        if !self.has_secret(id, row, secret) {
            row.wrapped_secret = self.model.cluster_key().wrap(SecretOwner::of_row(id, row), secret);
            row.created = self.now();
        }
    }

    #[boxed]
    pub async fn put_key(&mut self, id: &str, row: AccessKeyRow) -> Result<(), AdminError> {
        self.keep_within_caller_end(id, &row).await?;
        if row.state == AccessKeyState::Active && row.service.is_none() {
            if row.has_expired(self.now()) {
                return Err(AdminError::Refused(format!("access key '{id}' has expired: make a new key")));
            }
            self.disable_expired_keys(&row.user).await?;
        }
        let others = self.keys_beside(id, &row).await?;
        if row.state == AccessKeyState::Inactive {
            self.keep_administrator(&row, &others)?;
        }
        if !row.fits_beside(&others) {
            return Err(match row.service {
                Some(_) => {
                    AdminError::Limit(format!("a user has at most {SERVICE_ACCOUNTS_PER_USER_MAX} service accounts"))
                }
                None if row.public_key.is_some() => AdminError::Limit(format!(
                    "a user has at most {PUBLIC_KEYS_PER_USER_MAX} public keys: delete one first"
                )),
                None => AdminError::TooManyKeys,
            });
        }
        self.change.keys.insert(id.to_owned(), Some(row));
        Ok(())
    }

    #[boxed]
    pub async fn delete_key(&mut self, id: &str, row: &AccessKeyRow) -> Result<(), AdminError> {
        if row.user.is_empty() {
            self.keep_administrator(row, &self.keys_beside(id, row).await?)?;
        }
        self.change.keys.insert(id.to_owned(), None);
        Ok(())
    }

    async fn keys_beside(&self, id: &str, row: &AccessKeyRow) -> Result<Vec<AccessKeyRow>, AdminError> {
        let others = self.keys_of(&row.user).await?.into_iter().filter(|(other, _)| other != id);
        Ok(others.map(|(other, row)| self.change.keys.get(&other).cloned().flatten().unwrap_or(row)).collect())
    }

    /// Frees the places of expired keys among the active ones. The shard counts those without a look at the time.
    async fn disable_expired_keys(&mut self, user: &str) -> Result<(), AdminError> {
        for (id, row) in self.keys_of(user).await? {
            if row.state == AccessKeyState::Active && row.service.is_none() && row.has_expired(self.now()) {
                self.change.keys.insert(id, Some(AccessKeyRow { state: AccessKeyState::Inactive, ..row }));
            }
        }
        Ok(())
    }

    /// Refuses a new secret, a new expiry or the enabling of a key, if that key would outlast the caller's own.
    async fn keep_within_caller_end(&self, id: &str, row: &AccessKeyRow) -> Result<(), AdminError> {
        let Some(end) = self.caller_end.filter(|end| row.outlasts(*end)) else { return Ok(()) };
        let before = self.find_key(id).await?;
        let verb = match before.filter(|old| old.wrapped_secret == row.wrapped_secret && old.end() == row.end()) {
            None => "make",
            Some(old) if old.state == AccessKeyState::Inactive && row.state == AccessKeyState::Active => "enable",
            Some(_) => return Ok(()),
        };
        Err(AdminError::Denied(format!(
            "your access key expires at {end}, so it can only {verb} keys that expire by then"
        )))
    }

    /// Refuses to end the last active key of an administrator that has no expiry. Sooner or later, no key would be left
    /// to ask for a new one.
    fn keep_administrator(&self, ended: &AccessKeyRow, others: &[AccessKeyRow]) -> Result<(), AdminError> {
        let administers = |row: &AccessKeyRow| {
            self.account.row.administrator && row.user.is_empty() && row.is_ordinary() && row.valid_until.is_none()
        };
        if administers(ended) && !others.iter().any(|row| administers(row) && row.state == AccessKeyState::Active) {
            let has_expiring =
                others.iter().any(|row| row.valid_until.is_some() && row.state == AccessKeyState::Active);
            return Err(AdminError::Protected(if has_expiring {
                "it is the last active administrator key without an expiry: make another such key first"
            } else {
                "it is the last active administrator key: make another one first"
            }));
        }
        Ok(())
    }

    /// Encrypts the secrets of a user again, because each is bound to the user's name.
    pub(super) async fn move_keys(&mut self, user: &Holder, name: &str) -> Result<(), AdminError> {
        for (id, mut row) in self.keys_of(&user.name).await? {
            let key = self.model.cluster_key();
            let secret = key.unwrap(SecretOwner::of_row(&id, &row), &row.wrapped_secret);
            let secret =
                secret.map_err(|error| AdminError::Refused(format!("delete access key '{id}' first: {error}")))?;
            row.user = name.to_owned();
            row.wrapped_secret = key.wrap(SecretOwner::of_row(&id, &row), &secret);
            self.change.keys.insert(id, Some(row));
        }
        Ok(())
    }
}
