//! The *cluster key*, which encrypts secrets before they are stored in the catalog (the cluster's metadata). To *wrap*
//! a secret means to encrypt it.
//!
//! # Invariants
//! A secret is stored only in encrypted form. The encryption binds the secret to its access key id, account and user:
//! decryption needs the same three values. So the secret cannot be decrypted if it is moved to another row, or if its
//! row is given to another owner. [`ClusterKey`] is wiped from memory when dropped. It has no `Debug`, so it cannot be
//! logged (X5 in `docs/internals/invariants.md`). `docs/internals/formats/secrets.md` describes the format.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use aes_gcm::aead::{Aead, Payload};
use bytes::Bytes;
use cairn_catalog::rows::AccessKeyRow;
use cairn_encryption::{KeyRing, OtherKey, RingKeys};
use cairn_runtime::Entropy;
use cairn_s3::auth::SecretKey;
use cairn_types::{CanonicalId, ErrorKind, HasKind};
use parking_lot::RwLock;
use zeroize::Zeroizing;

use crate::key_history::{HeldKeys, KeyHistory};
use crate::single_key::{ClusterKeyError, KEY_ID_BYTES, SingleKey};

/// The version of the format; the first byte of a wrapped secret.
const VERSION: u8 = 2;
const NONCE_BYTES: usize = 12;
const HEAD_BYTES: usize = 1 + KEY_ID_BYTES + NONCE_BYTES;

/// A cluster's key for secrets, with the earlier keys that it opens. Every gateway is configured with the key; the
/// catalog never sees it. Clones share the keys, so a rotation reaches all of them.
#[derive(Clone)]
pub struct ClusterKey {
    state: Arc<RwLock<State>>,
    entropy: Entropy,
}

struct State {
    held: Arc<HeldKeys>,
    /// The rings that were handed out, by purpose.
    rings: BTreeMap<&'static str, KeyRing>,
}

/// The access key that a secret belongs to, and the owner of that key.
#[derive(Clone, Copy)]
pub struct SecretOwner<'a> {
    pub access_key: &'a str,
    pub account: &'a CanonicalId,
    /// Empty for a key of the account itself.
    pub user: &'a str,
}

impl<'a> SecretOwner<'a> {
    /// Describes a key of the account itself.
    pub fn of_account(access_key: &'a str, account: &'a CanonicalId) -> Self {
        Self { access_key, account, user: "" }
    }

    pub fn of_row(access_key: &'a str, row: &'a AccessKeyRow) -> Self {
        Self { access_key, account: &row.account, user: &row.user }
    }

    /// Returns the bytes that AES-GCM authenticates together with the secret. Each name is preceded by its length, so
    /// that ("ab", "c") and ("a", "bc") give different bytes.
    fn associated_data(self) -> Vec<u8> {
        let names = [self.access_key, &self.account.digits, self.user];
        names.iter().flat_map(|name| (name.len() as u32).to_be_bytes().into_iter().chain(name.bytes())).collect()
    }
}

/// None of the keys of a process opens the present key of its cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WrongClusterKey {
    #[error("the cluster key has changed: this process has the earlier key {given}, and needs key {present}")]
    Earlier { given: String, present: String },
    #[error(
        "the cluster key is that of another cluster, or of another time: the metadata needs key {present}, not {given}"
    )]
    Foreign { given: String, present: String },
}

/// A wrapped secret cannot be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableSecret {
    /// The bytes were written by a newer build, or are not a wrapped secret at all.
    #[error("the secret has an unknown format")]
    Form,
    #[error("the secret was wrapped with another cluster key")]
    OtherKey,
    #[error("the secret was wrapped with a cluster key that is lost")]
    LostKey,
    #[error("the secret is damaged or belongs to another access key, account or user")]
    Damaged,
}

impl ClusterKey {
    /// Parses a cluster key from 64 hexadecimal digits. `wrap` later takes its random nonces from `entropy`.
    pub fn parse(text: &str, entropy: Entropy) -> Result<Self, ClusterKeyError> {
        Ok(Self::new(SingleKey::parse(text)?, Vec::new(), entropy))
    }

    /// Returns a key that encrypts with `present` and also decrypts with `spare`, until [`ClusterKey::follow`] is
    /// called.
    pub fn new(present: SingleKey, spare: Vec<SingleKey>, entropy: Entropy) -> Self {
        let held = Arc::new(HeldKeys { present, next: None, earlier: Vec::new(), spare, lost: Vec::new() });
        Self { state: Arc::new(RwLock::new(State { held, rings: BTreeMap::new() })), entropy }
    }

    /// Returns the id of the key that encrypts. The id does not reveal the key.
    pub fn id(&self) -> Bytes {
        self.held().present.id()
    }

    /// Generates a random key as text.
    pub fn generate(entropy: &Entropy) -> Zeroizing<String> {
        SingleKey::generate(entropy).text()
    }

    pub fn held(&self) -> Arc<HeldKeys> {
        Arc::clone(&self.state.read().held)
    }

    /// Encrypts with the present key of `history` from now on, and decrypts with every key that can be opened. `found`
    /// has keys that the process may not know yet. After an error, nothing has changed.
    pub fn follow(&self, history: &KeyHistory, found: &[SingleKey]) -> Result<(), WrongClusterKey> {
        let before = self.held();
        let known: Vec<SingleKey> = before.all().chain(found).cloned().collect();
        let Some(held) = history.open(&known) else {
            let given = before.present.to_string();
            let present = hex::encode(&history.present);
            return Err(match history.earlier(&before.present.id()) {
                Some(_) => WrongClusterKey::Earlier { given, present },
                None => WrongClusterKey::Foreign { given, present },
            });
        };
        if held != *before {
            let mut state = self.state.write();
            state.rings.iter().for_each(|(purpose, ring)| ring.replace(ring_keys(&held, purpose)));
            state.held = Arc::new(held);
        }
        Ok(())
    }

    /// Returns whether the cluster has had another key before the present one.
    pub(crate) fn has_changed(&self) -> bool {
        let held = self.held();
        !(held.earlier.is_empty() && held.lost.is_empty())
    }

    /// Derives the keys for one purpose. Data wrapped for one purpose cannot be unwrapped for another.
    pub fn wrapping(&self, purpose: &'static str) -> KeyRing {
        let State { held, rings } = &mut *self.state.write();
        rings.entry(purpose).or_insert_with(|| KeyRing::new(ring_keys(held, purpose))).clone()
    }

    /// Encrypts the secret of an access key.
    pub fn wrap(&self, owner: SecretOwner<'_>, secret: &SecretKey) -> Bytes {
        let nonce = self.entropy.bytes::<NONCE_BYTES>();
        let payload = Payload { msg: secret.expose().as_bytes(), aad: &owner.associated_data() };
        let key = &self.held().present;
        let sealed = key.cipher().encrypt(&nonce.into(), payload).expect("a secret is far below AES-GCM's limit");
        let mut wrapped = Vec::with_capacity(HEAD_BYTES + sealed.len());
        wrapped.push(VERSION);
        wrapped.extend_from_slice(&key.id());
        wrapped.extend_from_slice(&nonce);
        wrapped.extend_from_slice(&sealed);
        wrapped.into()
    }

    /// Decrypts the secret of an access key.
    pub fn unwrap(&self, owner: SecretOwner<'_>, wrapped: &[u8]) -> Result<SecretKey, UnreadableSecret> {
        let (version, rest) = wrapped.split_first().ok_or(UnreadableSecret::Form)?;
        let (id, rest) = rest.split_first_chunk::<KEY_ID_BYTES>().ok_or(UnreadableSecret::Form)?;
        let (nonce, sealed) = rest.split_first_chunk::<NONCE_BYTES>().ok_or(UnreadableSecret::Form)?;
        if *version != VERSION {
            return Err(UnreadableSecret::Form);
        }
        let held = self.held();
        let Some(key) = held.all().find(|key| key.id() == id[..]) else {
            let is_lost = held.lost.iter().any(|lost| *lost == id[..]);
            return Err(if is_lost { UnreadableSecret::LostKey } else { UnreadableSecret::OtherKey });
        };
        let payload = Payload { msg: sealed, aad: &owner.associated_data() };
        let opened = key.cipher().decrypt(&(*nonce).into(), payload).map_err(|_| UnreadableSecret::Damaged)?;
        String::from_utf8(opened).map(SecretKey::new).map_err(|_| UnreadableSecret::Damaged)
    }
}

fn ring_keys(held: &HeldKeys, purpose: &str) -> RingKeys {
    let other = |key: &SingleKey, used_until| OtherKey { key: key.wrapping(purpose), used_until };
    // Another process may have switched to the next key already.
    let next = held.next.iter().map(|key| other(key, u64::MAX));
    let earlier = held.earlier.iter().map(|(key, retired)| other(key, retired.0));
    let others = next.chain(earlier).chain(held.spare.iter().map(|key| other(key, 0))).collect();
    RingKeys { present: held.present.wrapping(purpose), others, has_lost_key: !held.lost.is_empty() }
}

impl HasKind for UnreadableSecret {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Form | Self::OtherKey | Self::LostKey | Self::Damaged => ErrorKind::Corrupt,
        }
    }
}

impl fmt::Display for ClusterKey {
    /// Prints the key's id for messages, never the key itself.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.held().present.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;
    use cairn_s3::auth::SecretKey;
    use cairn_types::{CanonicalId, UnixMillis};

    use super::{ClusterKey, KeyHistory, SecretOwner, SingleKey, UnreadableSecret, WrongClusterKey};

    const TEXT: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

    #[test]
    fn a_secret_decrypts_only_for_its_own_access_key_account_and_user() {
        sim::run(1, |context| async move {
            let key = ClusterKey::parse(TEXT, context.entropy.clone()).unwrap();
            let account = CanonicalId { digits: "c0ffee".to_owned() };
            let owner = SecretOwner { access_key: "AKIA", account: &account, user: "ann" };
            let other = ClusterKey::parse(&ClusterKey::generate(&context.entropy), context.entropy.clone()).unwrap();
            let wrapped = key.wrap(owner, &SecretKey::new("secret".to_owned()));
            assert_eq!(
                key.unwrap(owner, &wrapped).ok().map(|secret| secret.expose().to_owned()),
                Some("secret".into())
            );
            for stranger in [
                SecretOwner { access_key: "AKIB", ..owner },
                SecretOwner { account: &CanonicalId { digits: "beef".to_owned() }, ..owner },
                SecretOwner { user: "", ..owner },
                SecretOwner { account: &CanonicalId { digits: "c0ffeea".to_owned() }, user: "nn", ..owner },
            ] {
                assert_eq!(key.unwrap(stranger, &wrapped).err(), Some(UnreadableSecret::Damaged));
            }
            assert_eq!(other.unwrap(owner, &wrapped).err(), Some(UnreadableSecret::OtherKey));
            assert_ne!(wrapped, key.wrap(owner, &SecretKey::new("secret".to_owned())), "every nonce is new");
        });
    }

    #[test]
    fn every_changed_byte_is_noticed() {
        sim::run(2, |context| async move {
            let key = ClusterKey::parse(TEXT, context.entropy.clone()).unwrap();
            let account = CanonicalId { digits: "c0ffee".to_owned() };
            let owner = SecretOwner { access_key: "AKIA", account: &account, user: "ann" };
            let wrapped = key.wrap(owner, &SecretKey::new("secret".to_owned()));
            for place in 0..wrapped.len() {
                let mut changed = wrapped.to_vec();
                changed[place] ^= 1;
                assert!(key.unwrap(owner, &changed).is_err(), "byte {place}");
                assert!(key.unwrap(owner, &wrapped[..place]).is_err(), "cut at {place}");
            }
        });
    }

    #[test]
    fn the_format_of_wrapped_secrets_never_changes() {
        sim::run(3, |context| async move {
            let key = ClusterKey::parse(TEXT, context.entropy.clone()).unwrap();
            let account = CanonicalId { digits: "c0ffee".to_owned() };
            let owner = SecretOwner { access_key: "AKIA", account: &account, user: "ann" };
            let stored = hex::decode(include_str!("golden/wrapped_secret.hex").trim()).unwrap();
            let secret = key.unwrap(owner, &stored).ok().map(|secret| secret.expose().to_owned());
            assert_eq!(secret.as_deref(), Some("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"));
        });
    }

    #[test]
    fn secrets_follow_a_rotation_and_name_a_lost_key() {
        sim::run(5, |context| async move {
            let entropy = &context.entropy;
            let key = ClusterKey::parse(TEXT, entropy.clone()).unwrap();
            let stale = ClusterKey::parse(TEXT, entropy.clone()).unwrap();
            let account = CanonicalId::default();
            let owner = SecretOwner::of_account("AKIA", &account);
            let secret = SecretKey::new("secret".to_owned());
            let before = key.wrap(owner, &secret);
            let first = KeyHistory { present: key.id(), keys: Default::default() };
            let new = SingleKey::generate(entropy);
            let rotated = first.clone().announce(&key.held(), &new, entropy).unwrap().switch(UnixMillis(1));
            key.follow(&rotated, std::slice::from_ref(&new)).unwrap();
            assert!(key.unwrap(owner, &before).is_ok());
            assert_eq!(stale.unwrap(owner, &key.wrap(owner, &secret)).err(), Some(UnreadableSecret::OtherKey));
            assert!(matches!(stale.follow(&rotated, &[]), Err(WrongClusterKey::Earlier { .. })));

            let replaced = ClusterKey::new(new.clone(), Vec::new(), entropy.clone());
            replaced.follow(&first.replace(&new, UnixMillis(1)), &[]).unwrap();
            assert_eq!(replaced.unwrap(owner, &before).err(), Some(UnreadableSecret::LostKey));
        });
    }

    #[test]
    fn invalid_cluster_keys_are_refused() {
        sim::run(4, |context| async move {
            for text in ["", "00", &TEXT[1..], &"g".repeat(64)] {
                assert!(ClusterKey::parse(text, context.entropy.clone()).is_err(), "{text}");
            }
        });
    }
}
