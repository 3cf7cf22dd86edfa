//! Changes this region's copy of an account until it equals the original.
//!
//! An `Image` holds everything about the account that is copied. The pure functions [`wanted_copy`] and [`differing`]
//! compare images, and decide what to change. The original comes from another region, so it is checked first.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use cairn_catalog::command::{
    CommandBody, DeleteAccessKey, DeleteAccount, DeleteUser, PutAccessKey, PutAccount, PutIdentityDocument, PutUser,
    VersionCheck,
};
use cairn_catalog::query::FindAccessKey;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, AccountRow, BucketAddress, POLICY_KIND, QuotaHolder};
use cairn_metadata::{MetadataError, Route, quota};
use cairn_model::SecretOwner;
use cairn_model::admin::{AccountName, Email, NamespaceName, PolicyName, UserName, UserPath};
use cairn_model::failover::note_deletion;
use cairn_model::identity::documents::CARRIED_KINDS;
use cairn_model::kms::{KeyError, KeyId, KeyName, KeySettings, is_transit_name};
use cairn_model::limits::{
    ACCESS_KEY_BYTES_MAX, GROUPS_PER_USER_MAX, KEY_ROTATION_DAYS, KEY_SHARES_MAX, KEY_VERSIONS_MAX,
    POLICIES_PER_USER_MAX,
};
use cairn_s3::auth::SecretKey;
use cairn_types::CanonicalId;

use super::image::{Image, Side, StoredAccount};
use super::{HomeError, PeerRegion, run_each};
use crate::pairs::places::bucket_after_deletion;

/// A part of an account that differs. The variants are in the order in which the copy is changed: revocations come
/// first. A new policy is written before the rows of the users are changed. An old policy is removed afterwards.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum AccountPart {
    RevokedKey(String),
    Account,
    Policy(String),
    /// A group, role or other identity document, by kind and name.
    Document((String, String)),
    User(String),
    ActiveKey(String),
    RemovedUser(String),
    RemovedDocument((String, String)),
    RemovedPolicy(String),
    KmsKey(String),
    Bucket(String),
    RemovedAccount,
}

impl fmt::Display for AccountPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Account | Self::RemovedAccount => f.write_str("the account"),
            Self::RevokedKey(id) | Self::ActiveKey(id) => write!(f, "access key '{id}'"),
            Self::Policy(name) | Self::RemovedPolicy(name) => write!(f, "policy '{name}'"),
            Self::User(name) | Self::RemovedUser(name) => write!(f, "user '{name}'"),
            Self::Document((kind, name)) | Self::RemovedDocument((kind, name)) => write!(f, "{kind} '{name}'"),
            Self::KmsKey(name) => write!(f, "KMS key '{name}'"),
            Self::Bucket(name) => write!(f, "the configuration of bucket '{name}'"),
        }
    }
}

/// Checks the row of an account that another region sends.
pub(super) fn check_account(row: &AccountRow) -> Result<(), HomeError> {
    if row.administrator {
        return Err(HomeError::Refused("an administrator is never carried".to_owned()));
    }
    let is_valid = AccountName::parse(&row.name).is_ok()
        && Email::parse(&row.email).is_ok()
        && (row.namespace.is_empty() || NamespaceName::parse(&row.namespace).is_ok())
        && (1..1_000_000_000_000).contains(&row.account.number);
    if is_valid { Ok(()) } else { Err(invalid()) }
}

/// Returns the image that the copy of the account `id` must get. Fails if `original` holds anything that the admin API
/// of this region would not have created.
pub(super) fn wanted_copy(id: &CanonicalId, mut original: Image, copy: &Image) -> Result<Image, HomeError> {
    let Some(row) = &original.account else {
        return Ok(Image { kms_keys: wanted_kms_keys(&BTreeMap::new(), &copy.kms_keys), ..Image::default() });
    };
    check_account(row)?;
    // The 12-digit id must not change. KMS keys are looked up by this id, so a new id could give access to the KMS keys
    // of another account.
    let keeps_number = copy.account.as_ref().is_some_and(|copy| copy.account == row.account);
    let users_are_valid = original.users.iter().all(|(name, user)| {
        UserName::parse(name).is_ok()
            && (user.path.is_empty() || UserPath::parse(&user.path).is_ok())
            && user.policies.len() <= POLICIES_PER_USER_MAX
            && user.groups.len() <= GROUPS_PER_USER_MAX
    });
    let keys_are_valid = original
        .keys
        .iter()
        .all(|(name, key)| name.len() <= ACCESS_KEY_BYTES_MAX && key.row.account == *id && key.row.expires.is_none());
    let kms_keys_are_valid = original.kms_keys.iter().all(|(name, key)| {
        KeyName::parse(name).is_some()
            && (1..=KEY_VERSIONS_MAX as u64).contains(&key.versions)
            && key.shared_with.len() <= KEY_SHARES_MAX
            && (key.rotate_days == 0
                || u32::try_from(key.rotate_days).is_ok_and(|days| KEY_ROTATION_DAYS.contains(&days)))
            && key.transit.as_ref().is_none_or(|transit| {
                is_transit_name(&transit.service)
                    && is_transit_name(&transit.name)
                    && !KeySettings::is_default_key(name)
            })
    });
    let policies_are_valid = original.policies.keys().all(|name| PolicyName::from_minio(name).is_ok())
        && original
            .documents
            .keys()
            .all(|(kind, name)| CARRIED_KINDS.contains(&kind.as_str()) && !name.contains(char::is_control));
    if !(keeps_number && users_are_valid && keys_are_valid && kms_keys_are_valid && policies_are_valid) {
        return Err(invalid());
    }
    original.keys.retain(|_, key| !key.secret.is_empty());
    original.kms_keys = wanted_kms_keys(&original.kms_keys, &copy.kms_keys);
    for (name, bucket) in &mut original.buckets {
        if let Some(copy) = copy.buckets.get(name) {
            *bucket = std::mem::take(bucket).wanted_for(copy);
        }
    }
    Ok(original)
}

fn wanted_kms_keys(
    original: &BTreeMap<String, KeySettings>,
    copy: &BTreeMap<String, KeySettings>,
) -> BTreeMap<String, KeySettings> {
    let wanted = |name: &String| Some((name.clone(), KeySettings::wanted(name, original.get(name), copy.get(name))?));
    original.keys().chain(copy.keys()).filter_map(wanted).collect()
}

fn invalid() -> HomeError {
    HomeError::Refused("the other region has sent an account that is not valid".to_owned())
}

/// Returns the items in which `copy` differs from `wanted`, in the order in which they must be changed.
pub(super) fn differing(wanted: &Image, copy: &Image) -> BTreeSet<AccountPart> {
    let mut items = BTreeSet::new();
    if wanted.account != copy.account {
        items.insert(if wanted.account.is_some() { AccountPart::Account } else { AccountPart::RemovedAccount });
    }
    items.extend(names_that_differ(&wanted.keys, &copy.keys).map(|id| match wanted.keys.get(&id) {
        Some(key) if key.row.state == AccessKeyState::Active || !copy.keys.contains_key(&id) => {
            AccountPart::ActiveKey(id)
        }
        _ => AccountPart::RevokedKey(id),
    }));
    // A key cannot change its user, so the copy is removed and made again.
    for id in wanted.keys.keys().filter(|id| has_other_user(id, wanted, copy)) {
        items.extend([AccountPart::RevokedKey(id.clone()), AccountPart::ActiveKey(id.clone())]);
    }
    items.extend(names_that_differ(&wanted.users, &copy.users).map(|name| match wanted.users.contains_key(&name) {
        true => AccountPart::User(name),
        false => AccountPart::RemovedUser(name),
    }));
    items.extend(names_that_differ(&wanted.policies, &copy.policies).map(|name| {
        if wanted.policies.contains_key(&name) { AccountPart::Policy(name) } else { AccountPart::RemovedPolicy(name) }
    }));
    items.extend(names_that_differ(&wanted.documents, &copy.documents).map(|name| {
        if wanted.documents.contains_key(&name) {
            AccountPart::Document(name)
        } else {
            AccountPart::RemovedDocument(name)
        }
    }));
    items.extend(names_that_differ(&wanted.kms_keys, &copy.kms_keys).map(AccountPart::KmsKey));
    items.extend(names_that_differ(&wanted.buckets, &copy.buckets).map(AccountPart::Bucket));
    items
}

/// Returns whether the home has deleted an access key, and has given its id to another user of the account.
fn has_other_user(id: &str, wanted: &Image, copy: &Image) -> bool {
    wanted.keys.get(id).zip(copy.keys.get(id)).is_some_and(|(wanted, copy)| wanted.row.user != copy.row.user)
}

fn names_that_differ<'a, K: Ord + Clone, T: PartialEq>(
    wanted: &'a BTreeMap<K, T>,
    copy: &'a BTreeMap<K, T>,
) -> impl Iterator<Item = K> + 'a {
    wanted.keys().chain(copy.keys()).filter(|name| wanted.get(*name) != copy.get(*name)).cloned()
}

/// A copy of an account, and the image that it must get.
pub(super) struct Mirror<'a> {
    pub(super) peer: &'a PeerRegion,
    pub(super) id: &'a CanonicalId,
    pub(super) copy: StoredAccount,
    pub(super) wanted: Image,
    /// `Original` if `copy` is the account in its home, which takes the account back.
    pub(super) side: Side,
}

impl Mirror<'_> {
    pub(super) fn items(&self) -> BTreeSet<AccountPart> {
        differing(&self.wanted, &self.copy.image)
    }

    /// Changes every item that differs. An item that fails does not hold back the others. A row is written only if it
    /// still has the version that was read. So a delayed round of copying cannot undo the changes of a newer round.
    pub(super) async fn apply(&self) -> Result<(), HomeError> {
        let items: Vec<AccountPart> = self.items().into_iter().collect();
        let kinds: Vec<&[AccountPart]> =
            items.chunk_by(|first, second| std::mem::discriminant(first) == std::mem::discriminant(second)).collect();
        let mut result = Ok(());
        for items in kinds {
            result = result.and(run_each(items.iter().map(|item| self.change_named(item)).collect()).await);
        }
        if !items.is_empty() {
            self.peer.model.identities().note_change(self.id);
        }
        result.and(self.enforce_quota().await)
    }

    /// Makes the shards obey a changed quota. This needs every shard, so it comes after the revocations.
    async fn enforce_quota(&self) -> Result<(), HomeError> {
        let rows = self.wanted.account.as_ref().zip(self.copy.image.account.as_ref());
        if rows.is_some_and(|(wanted, copy)| wanted.quota != copy.quota) {
            quota::enforce(self.peer.model.objects().session(), &QuotaHolder::Account(self.id.clone())).await?;
        }
        Ok(())
    }

    async fn change_named(&self, item: &AccountPart) -> Result<(), HomeError> {
        match self.change(item).await {
            Ok(()) => Ok(()),
            // Another round of copying is changing the same account. The next round will compare the account again.
            Err(
                HomeError::Catalog(MetadataError::Refused(
                    Refusal::VersionDiffers(_) | Refusal::ConfigurationChanged(_),
                ))
                | HomeError::Keys(KeyError::Catalog(MetadataError::Refused(Refusal::VersionDiffers(_)))),
            ) => Ok(()),
            Err(error) => Err(HomeError::Refused(format!("{item} of account {} cannot be copied: {error}", self.id))),
        }
    }

    async fn change(&self, item: &AccountPart) -> Result<(), HomeError> {
        let (account, wanted, versions) = (self.id.clone(), &self.wanted, &self.copy.versions);
        let command = match item {
            AccountPart::KmsKey(name) => return self.change_kms_key(name).await,
            AccountPart::Bucket(name) => return self.change_bucket(name).await,
            AccountPart::RevokedKey(id) if has_other_user(id, wanted, &self.copy.image) => delete_key(id),
            AccountPart::RevokedKey(id) => self.key_command(id)?,
            AccountPart::ActiveKey(id) => {
                self.refuse_foreign_key(id).await?;
                self.key_command(id)?
            }
            AccountPart::Account => {
                let (check, row) = (unchanged(versions.account.as_ref()), wanted.account.clone().ok_or_else(invalid)?);
                CommandBody::PutAccount(PutAccount { id: account, check, row, ..PutAccount::default() }.into())
            }
            AccountPart::RemovedAccount => {
                let number = self.copy.image.account.as_ref().ok_or_else(invalid)?.account;
                note_deletion(&self.peer.model, self.id, number).await?;
                CommandBody::DeleteAccount(DeleteAccount { id: account, ..DeleteAccount::default() })
            }
            AccountPart::User(name) => {
                let (check, row) = (unchanged(versions.users.get(name)), wanted.users[name].clone());
                CommandBody::PutUser(PutUser { account, name: name.clone(), check, row, ..PutUser::default() }.into())
            }
            AccountPart::RemovedUser(name) => {
                CommandBody::DeleteUser(DeleteUser { account, name: name.clone(), ..DeleteUser::default() })
            }
            AccountPart::Policy(name) | AccountPart::RemovedPolicy(name) => {
                self.document_command((POLICY_KIND.to_owned(), name.clone()), wanted.policies.get(name))
            }
            AccountPart::Document(name) | AccountPart::RemovedDocument(name) => {
                self.document_command(name.clone(), wanted.documents.get(name))
            }
        };
        let is_removal =
            matches!(item, AccountPart::RevokedKey(_) | AccountPart::RemovedUser(_) | AccountPart::RemovedAccount);
        match self.peer.model.objects().session().submit(Route::ROOT, command, self.peer.deadline()).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) if is_removal => Ok(()),
            other => Ok(other.map(drop)?),
        }
    }

    fn document_command(&self, place: (String, String), document: Option<&Bytes>) -> CommandBody {
        let check = unchanged(self.copy.versions.documents.get(&place));
        let ((kind, name), account, document) = (place, self.id.clone(), document.cloned());
        CommandBody::PutIdentityDocument(Box::new(PutIdentityDocument {
            account,
            kind,
            name,
            check,
            document,
            ..Default::default()
        }))
    }

    /// Fails if another account of this region has an access key with this id. Administrators can choose ids.
    async fn refuse_foreign_key(&self, id: &str) -> Result<(), HomeError> {
        let find = FindAccessKey { id: id.to_owned(), ..FindAccessKey::default() };
        match self.peer.model.metadata().query(Route::ROOT, find, self.peer.deadline()).await {
            Ok(found) if found.key.account != *self.id => Err(HomeError::Refused(
                "another account has an access key with this id in the receiving region: delete one of the two keys"
                    .to_owned(),
            )),
            Ok(_) | Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn key_command(&self, id: &str) -> Result<CommandBody, HomeError> {
        let Some(key) = self.wanted.keys.get(id) else { return Ok(delete_key(id)) };
        let version = self.copy.versions.keys.get(id).filter(|_| !has_other_user(id, &self.wanted, &self.copy.image));
        let secret = SecretKey::new(String::from_utf8(key.secret.to_vec()).map_err(|_| invalid())?);
        let wrapped_secret = self.peer.model.cluster_key().wrap(SecretOwner::of_row(id, &key.row), &secret);
        let put = PutAccessKey {
            id: id.to_owned(),
            row: AccessKeyRow { wrapped_secret, ..key.row.clone() },
            // This check also prevents overwriting another account's access key that has the same id.
            check: unchanged(version),
            ..PutAccessKey::default()
        };
        Ok(CommandBody::PutAccessKey(put.into()))
    }

    async fn change_kms_key(&self, name: &str) -> Result<(), HomeError> {
        let account = self.copy.image.account.as_ref().ok_or_else(invalid)?.account;
        let id = KeyId { account, name: KeyName::parse(name).ok_or_else(invalid)? };
        let wanted = self.wanted.kms_keys.get(name).cloned().unwrap_or_else(KeySettings::of_new_default_key);
        Ok(self.peer.model.key_catalog().give_settings(&id, &wanted).await?)
    }

    async fn change_bucket(&self, name: &str) -> Result<(), HomeError> {
        let namespace = self.copy.image.account.as_ref().ok_or_else(invalid)?.namespace.clone();
        let address = BucketAddress { cluster: self.peer.ends().here, namespace, name: name.to_owned() };
        // A bucket that is being deleted refuses changes. A copy has a next round, which finds the difference again.
        let model = &self.peer.model;
        let found = match self.side {
            Side::Copy => model.replication().bucket(&address).await?.filter(|bucket| !bucket.is_being_deleted()),
            Side::Original => bucket_after_deletion(model, &address).await?,
        };
        match found {
            Some(bucket) if bucket.row.owner == *self.id => match (self.side, self.wanted.buckets.get(name)) {
                (Side::Copy, wanted) => self.peer.copy_configuration(&bucket, wanted).await,
                (Side::Original, Some(wanted)) => self.peer.set_configuration(&bucket, wanted).await,
                (Side::Original, None) => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

fn delete_key(id: &str) -> CommandBody {
    CommandBody::DeleteAccessKey(DeleteAccessKey { id: id.to_owned(), ..DeleteAccessKey::default() })
}

/// Returns the condition that a row still has the version that was read, or is still absent.
fn unchanged(version: Option<&u64>) -> VersionCheck {
    version.map_or_else(|| VersionCheck::Absent, |version| VersionCheck::Is(*version))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_catalog::rows::{HolderRow, KmsKeyState, TransitKey};
    use cairn_types::AccountId;

    use super::super::image::KeyImage;
    use super::{
        AccessKeyRow, AccessKeyState, AccountPart, AccountRow, CanonicalId, Image, KeySettings, differing, wanted_copy,
    };

    fn id() -> CanonicalId {
        CanonicalId { digits: "ab".repeat(32) }
    }

    fn key(state: AccessKeyState) -> KeyImage {
        let row = AccessKeyRow { account: id(), state, ..AccessKeyRow::default() };
        KeyImage { row, secret: Bytes::from_static(b"secret"), ..KeyImage::default() }
    }

    fn shop() -> Image {
        let (name, email) = ("shop".to_owned(), "shop@example.org".to_owned());
        let row = AccountRow { account: AccountId { number: 123_456_789_012 }, name, email, ..AccountRow::default() };
        Image { account: Some(row), ..Image::default() }
    }

    fn changes(original: Image, copy: &Image) -> Vec<AccountPart> {
        differing(&wanted_copy(&id(), original, copy).unwrap(), copy).into_iter().collect()
    }

    #[test]
    fn revocations_come_first_and_rows_follow_the_rows_that_they_need() {
        let (mut original, mut copy) = (shop(), shop());
        original.policies.insert("new".into(), Bytes::new());
        original.users.insert("ann".into(), HolderRow::default());
        original.keys.insert("A".into(), key(AccessKeyState::Active));
        original.keys.insert("D".into(), key(AccessKeyState::Inactive));
        copy.keys.insert("D".into(), key(AccessKeyState::Active));
        copy.keys.insert("X".into(), key(AccessKeyState::Active));
        copy.users.insert("bob".into(), HolderRow::default());
        copy.policies.insert("old".into(), Bytes::new());
        let expected = [
            AccountPart::RevokedKey("D".into()),
            AccountPart::RevokedKey("X".into()),
            AccountPart::Policy("new".into()),
            AccountPart::User("ann".into()),
            AccountPart::ActiveKey("A".into()),
            AccountPart::RemovedUser("bob".into()),
            AccountPart::RemovedPolicy("old".into()),
        ];
        assert_eq!(changes(original.clone(), &copy), expected);
        assert_eq!(changes(original.clone(), &original), []);
    }

    #[test]
    fn a_key_whose_id_went_to_another_user_is_removed_and_made_again() {
        for state in [AccessKeyState::Active, AccessKeyState::Inactive] {
            let (mut original, mut copy, mut moved) = (shop(), shop(), key(state));
            moved.row.user = "ann".into();
            original.keys.insert("K".into(), moved);
            copy.keys.insert("K".into(), key(AccessKeyState::Active));
            assert_eq!(
                changes(original, &copy),
                [AccountPart::RevokedKey("K".into()), AccountPart::ActiveKey("K".into())]
            );
        }
    }

    #[test]
    fn a_region_cannot_send_an_administrator_or_reach_another_account() {
        let attacks: [fn(&mut Image); 5] = [
            |image| image.account.as_mut().unwrap().administrator = true,
            |image| image.account.as_mut().unwrap().account.number += 1,
            |image| image.keys.get_mut("A").unwrap().row.account.digits = "cd".repeat(32),
            |image| drop(image.users.insert("a\nb".into(), HolderRow::default())),
            |image| drop(image.kms_keys.insert("k".into(), KeySettings { versions: u64::MAX, ..Default::default() })),
        ];
        let mut honest = shop();
        honest.keys.insert("A".into(), key(AccessKeyState::Active));
        assert!(wanted_copy(&id(), honest.clone(), &shop()).is_ok());
        for (number, attack) in attacks.into_iter().enumerate() {
            let mut image = honest.clone();
            attack(&mut image);
            assert!(wanted_copy(&id(), image, &shop()).is_err(), "attack {number}");
        }
    }

    #[test]
    fn a_kms_key_is_never_deleted_or_shortened_because_the_home_lacks_it() {
        let with_versions = |versions| KeySettings { versions, ..KeySettings::default() };
        let (mut original, mut copy) = (shop(), shop());
        original.kms_keys.insert("rotated".into(), with_versions(1));
        copy.kms_keys.insert("rotated".into(), with_versions(3));
        copy.kms_keys.insert("stranded".into(), with_versions(2));
        let wanted = wanted_copy(&id(), original, &copy).unwrap().kms_keys;
        assert_eq!(wanted["rotated"], with_versions(3));
        assert_eq!(wanted["stranded"], KeySettings { state: KmsKeyState::Disabled, ..with_versions(2) });
    }

    #[test]
    fn a_transit_key_never_becomes_a_built_in_key() {
        let built_in = KeySettings { versions: 1, ..KeySettings::default() };
        let transit = Some(TransitKey { service: "vault".into(), name: "t".into(), ..TransitKey::default() });
        let (mut original, mut copy) = (shop(), shop());
        original.kms_keys.insert("k".into(), KeySettings { transit, ..built_in.clone() });
        let sent = original.clone().into_sent();
        assert!(sent.kms_keys.is_empty(), "an older release must not see the key");
        assert_eq!(sent.into_received(), original);
        copy.kms_keys.insert("k".into(), built_in.clone());
        let wanted = wanted_copy(&id(), original, &copy).unwrap().kms_keys;
        assert_eq!(wanted["k"], KeySettings { state: KmsKeyState::Disabled, ..built_in });
    }

    #[test]
    fn a_deleted_account_loses_its_keys_before_its_row() {
        let mut copy = shop();
        copy.keys.insert("A".into(), key(AccessKeyState::Active));
        assert_eq!(
            changes(Image::default(), &copy),
            [AccountPart::RevokedKey("A".into()), AccountPart::RemovedAccount]
        );
    }
}
