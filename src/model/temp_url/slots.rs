//! Seals and opens the two keys of an account or a bucket, and decides who sees them.

use bytes::Bytes;
use cairn_encryption::{KeyRing, WRAP_NONCE_BYTES};
use cairn_policy::Principal;
use cairn_runtime::Entropy;
use cairn_s3::operation::{KeyChange, TempUrlKey};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::{Record, record};
use cairn_types::{BucketId, CanonicalId};

use super::{DOCUMENT, KeyScope, SigningKey};
use crate::Model;
use crate::buckets::Bucket;
use crate::identity::{Delegation, Identities, Identity};
use crate::sharing;

const PURPOSE: &str = "temporary URL keys";

record! {
    /// `docs/internals/formats/bucket-metadata.md` describes the document.
    pub struct StoredKeys {
        1 => pub first: Option<StoredKey>,
        2 => pub second: Option<StoredKey>,
    }
}

record! {
    pub struct StoredKey {
        1 => pub sealed: Bytes,
        /// An encoded [`Delegation`].
        2 => pub delegation: Bytes,
    }
}

/// The account or the bucket that has the keys.
#[derive(Clone, Copy)]
struct KeyHolder<'a> {
    account: &'a CanonicalId,
    /// `None` for the keys of the account itself.
    bucket: Option<BucketId>,
}

/// The two keys of one holder. A key that cannot be opened, as after the loss of the cluster key, counts as unset.
pub struct KeySlots<'a> {
    holder: KeyHolder<'a>,
    ring: KeyRing,
    entropy: Entropy,
    stored: [Option<StoredKey>; 2],
}

impl<'a> KeySlots<'a> {
    pub fn of_account(model: &Model, account: &'a CanonicalId, document: Option<&Bytes>) -> Self {
        Self::of(model, KeyHolder { account, bucket: None }, document)
    }

    pub fn of_bucket(model: &Model, bucket: &'a Bucket) -> Self {
        Self::of(model, KeyHolder { account: &bucket.access.owner, bucket: Some(bucket.id) }, bucket.document(DOCUMENT))
    }

    fn of(model: &Model, holder: KeyHolder<'a>, document: Option<&Bytes>) -> Self {
        Self::new(model.cluster_key().wrapping(PURPOSE), model.context().entropy.clone(), holder, document)
    }

    fn new(ring: KeyRing, entropy: Entropy, holder: KeyHolder<'a>, document: Option<&Bytes>) -> Self {
        let stored = StoredKeys::decode(document.cloned().unwrap_or_default()).unwrap_or_default();
        Self { holder, ring, entropy, stored: [stored.first, stored.second] }
    }

    pub(super) fn open(&self) -> [Option<SigningKey>; 2] {
        self.stored.each_ref().map(|stored| self.open_one(stored.as_ref()?))
    }

    /// Returns the keys that `caller` may see. A key counts as unset once the access key that has set it is deleted.
    pub async fn shown_to(&self, caller: &Identity, identities: &Identities) -> [Option<TempUrlKey>; 2] {
        let mut shown = [None, None];
        for (slot, key) in shown.iter_mut().zip(self.open()) {
            if let Some(key) = key.filter(|key| self.belongs_to(key, caller))
                && !identities.is_deleted(&key.delegation).await
            {
                *slot = Some(key.key);
            }
        }
        shown
    }

    /// Returns whether `changes` replace or remove a key that `caller` may not see.
    pub fn touches_foreign_key(&self, changes: &[Option<KeyChange>; 2], caller: &Identity) -> bool {
        let mut touched = self.open().into_iter().zip(changes).filter_map(|(key, change)| change.as_ref().and(key));
        touched.any(|key| !self.belongs_to(&key, caller))
    }

    /// Returns the document after `changes`; `None` if no key is left. Setting a key again changes no byte.
    ///
    /// # Errors
    /// `InvalidArgument` for a bad key; `AccessDenied` if `caller` cannot lend its rights to a key.
    pub fn changed(&self, changes: &[Option<KeyChange>; 2], caller: &Identity) -> Result<Option<Bytes>, S3Error> {
        // The owner sees every key. With the key of a stranger, it could use that stranger's rights.
        self.changed_by(changes, Delegation::of(caller).filter(|it| it.account == *self.holder.account).as_ref())
    }

    fn changed_by(
        &self,
        changes: &[Option<KeyChange>; 2],
        delegation: Option<&Delegation>,
    ) -> Result<Option<Bytes>, S3Error> {
        let mut slots = self.stored.clone();
        for ((slot, present), change) in slots.iter_mut().zip(self.open()).zip(changes) {
            match change {
                None => {}
                Some(KeyChange::Remove) => *slot = None,
                Some(KeyChange::Set(key)) => {
                    key.check()?;
                    let message = "Only a stored access key of the owning account can set a key for temporary URLs.";
                    let refusal = || S3Error::with_message(S3ErrorCode::AccessDenied, message);
                    let delegation = delegation.ok_or_else(refusal)?;
                    if present.is_none_or(|present| present.key != *key || present.delegation != *delegation) {
                        *slot = Some(self.seal(key, delegation));
                    }
                }
            }
        }
        let [first, second] = slots;
        let has_key = first.is_some() || second.is_some();
        Ok(has_key.then(|| StoredKeys { first, second, ..StoredKeys::default() }.encode()))
    }

    /// Returns whether `caller` has at least the rights that `key` lends. A service account has fewer than its user.
    fn belongs_to(&self, key: &SigningKey, caller: &Identity) -> bool {
        let is_same_holder = match caller.principal() {
            Principal::Account { id, .. } => *id == key.delegation.account,
            Principal::User { id, user_id, .. } => {
                *id == key.delegation.account && !user_id.is_empty() && *user_id == key.delegation.key.user_id
            }
            _ => false,
        };
        (is_same_holder && caller.is_plain_key()) || Delegation::of(caller).as_ref() == Some(&key.delegation)
    }

    fn seal(&self, key: &TempUrlKey, delegation: &Delegation) -> StoredKey {
        let delegation = delegation.encode();
        let nonce = self.entropy.bytes::<WRAP_NONCE_BYTES>();
        let sealed = self.with_context(&delegation, |context| self.ring.wrap(context, nonce, &key.0));
        StoredKey { sealed, delegation, ..StoredKey::default() }
    }

    fn open_one(&self, stored: &StoredKey) -> Option<SigningKey> {
        let opened = self.with_context(&stored.delegation, |context| self.ring.unwrap(context, &stored.sealed));
        let key = opened.inspect_err(|error| tracing::debug!(%error, "a key for temporary URLs is unreadable")).ok()?;
        Some(SigningKey {
            key: TempUrlKey(Bytes::copy_from_slice(&key)),
            scope: if self.holder.bucket.is_some() { KeyScope::Bucket } else { KeyScope::Account },
            delegation: Delegation::decode(stored.delegation.clone()).ok()?,
        })
    }

    /// Binds a sealed key to its holder and its delegation, so that a changed row cannot give it other rights.
    fn with_context<T>(&self, delegation: &[u8], run: impl FnOnce(&[&[u8]]) -> T) -> T {
        let bucket = self.holder.bucket.map_or(0, |bucket| bucket.0).to_be_bytes();
        run(&[self.holder.account.digits.as_bytes(), &bucket, delegation])
    }
}

/// Returns the number of keys in the document of an account or a bucket.
pub fn count_keys(document: Option<&Bytes>) -> usize {
    let stored = StoredKeys::decode(document.cloned().unwrap_or_default()).unwrap_or_default();
    [stored.first, stored.second].iter().flatten().count()
}

/// Logs stored changes. `holder` names the account or the bucket.
pub fn log_key_changes(changes: &[Option<KeyChange>; 2], holder: &str, caller: &Identity) {
    for (number, change) in (1..).zip(changes) {
        let operation = match change {
            None => continue,
            Some(KeyChange::Set(_)) => "SetTempUrlKey",
            Some(KeyChange::Remove) => "RemoveTempUrlKey",
        };
        sharing::log_change(operation, &format!("key {number} of {holder}"), caller.access_key());
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::{
        BucketId, Bytes, CanonicalId, Delegation, KeyChange, KeyHolder, KeySlots, PURPOSE, Record, S3ErrorCode,
        StoredKey, StoredKeys, TempUrlKey,
    };
    use crate::{ClusterKey, SingleKey};

    #[test]
    fn a_key_is_sealed_for_one_holder_and_outlasts_a_rotation() {
        sim::run(1, |context| async move {
            let entropy = &context.entropy;
            let earlier = SingleKey::generate(entropy);
            let before = ClusterKey::new(earlier.clone(), Vec::new(), entropy.clone());
            let after = ClusterKey::new(SingleKey::generate(entropy), vec![earlier], entropy.clone());
            let account = CanonicalId { digits: "c0ffee".to_owned() };
            let slots = |key: &ClusterKey, bucket, document: Option<&Bytes>| {
                KeySlots::new(key.wrapping(PURPOSE), entropy.clone(), KeyHolder { account: &account, bucket }, document)
            };
            let delegation = Delegation { account: account.clone(), ..Delegation::default() };
            let set = [None, Some(KeyChange::Set(TempUrlKey("secret".into())))];
            let document = slots(&before, None, None).changed_by(&set, Some(&delegation)).unwrap().unwrap();
            assert!(!document.windows(6).any(|part| part == b"secret"));
            assert_eq!(slots(&after, Some(BucketId(7)), Some(&document)).open(), [None, None]);

            let stored = slots(&after, None, Some(&document));
            let [None, Some(opened)] = stored.open() else { panic!("only the second key is set") };
            assert_eq!(opened.key.0, "secret");
            assert_eq!(opened.delegation, delegation);
            assert_eq!(stored.changed_by(&set, Some(&delegation)), Ok(Some(document.clone())));
            assert_eq!(stored.changed_by(&set, None).map_err(|error| error.code), Err(S3ErrorCode::AccessDenied));
            assert_eq!(stored.changed_by(&[None, Some(KeyChange::Remove)], None), Ok(None));

            let mut forged = StoredKeys::decode(document).unwrap();
            forged.second.as_mut().unwrap().delegation = Delegation::default().encode();
            assert_eq!(slots(&after, None, Some(&forged.encode())).open(), [None, None]);
        });
    }

    #[test]
    fn the_stored_form_never_changes() {
        let key =
            |sealed: &'static str| StoredKey { sealed: sealed.into(), delegation: "d".into(), ..StoredKey::default() };
        let stored = StoredKeys { first: Some(key("a")), second: Some(key("b")), ..StoredKeys::default() };
        assert_eq!(hex::encode(stored.encode()), "0a060a016112016412060a0162120164");
    }
}
