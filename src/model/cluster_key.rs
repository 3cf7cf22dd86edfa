//! The *cluster key*, which encrypts secrets before they are stored in the catalog (the cluster's metadata). To *wrap*
//! a secret means to encrypt it.
//!
//! # Invariants
//! A secret is stored only in encrypted form. The encryption binds the secret to its access key id, account and user:
//! decryption needs the same three values. So the secret cannot be decrypted if it is moved to another row, or if its
//! row is given to another owner. [`ClusterKey`] is wiped from memory when dropped. It has no `Debug`, so it cannot be
//! logged (X5 in `docs/internals/invariants.md`). `docs/internals/formats/secrets.md` describes the format.

use std::fmt;

use aes_gcm::aead::{Aead, KeyInit, Payload};
use aes_gcm::{Aes256Gcm, Key};
use bytes::Bytes;
use cairn_catalog::rows::AccessKeyRow;
use cairn_encryption::WrappingKey;
use cairn_runtime::Entropy;
use cairn_s3::auth::SecretKey;
use cairn_types::{CanonicalId, ErrorKind, HasKind};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

/// The version of the format; the first byte of a wrapped secret.
const VERSION: u8 = 2;
const KEY_ID_BYTES: usize = 8;
const NONCE_BYTES: usize = 12;
const HEAD_BYTES: usize = 1 + KEY_ID_BYTES + NONCE_BYTES;

/// A cluster's key for secrets: 32 random bytes. Every gateway is configured with it; the catalog never sees it.
pub struct ClusterKey {
    cipher: Aes256Gcm,
    id: [u8; KEY_ID_BYTES],
    wrapping: WrappingKey,
    entropy: Entropy,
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

/// The text is not a cluster key. The error never shows the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a cluster key must be 64 hexadecimal digits")]
pub struct ClusterKeyError;

/// A wrapped secret cannot be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableSecret {
    /// The bytes were written by a newer build, or are not a wrapped secret at all.
    #[error("the secret has an unknown format")]
    Form,
    #[error("the secret was wrapped with another cluster key")]
    OtherKey,
    #[error("the secret is damaged or belongs to another access key, account or user")]
    Damaged,
}

impl ClusterKey {
    /// Parses a cluster key from 64 hexadecimal digits. `wrap` later takes its random nonces from `entropy`.
    pub fn parse(text: &str, entropy: Entropy) -> Result<Self, ClusterKeyError> {
        let mut key = Zeroizing::new([0; 32]);
        hex::decode_to_slice(text.trim(), key.as_mut_slice()).map_err(|_| ClusterKeyError)?;
        let digest: [u8; 32] = Sha256::digest(key.as_slice()).into();
        let mut id = [0; KEY_ID_BYTES];
        id.copy_from_slice(&digest[..KEY_ID_BYTES]);
        let cipher = Aes256Gcm::new(<&Key<Aes256Gcm>>::from(&*key));
        Ok(Self { cipher, id, wrapping: WrappingKey::new(key), entropy })
    }

    /// Returns an id that identifies the key without revealing it.
    pub fn id(&self) -> Bytes {
        Bytes::copy_from_slice(&self.id)
    }

    /// Generates a random key as text.
    pub fn generate(entropy: &Entropy) -> Zeroizing<String> {
        let key = Zeroizing::new(entropy.bytes::<32>());
        Zeroizing::new(hex::encode(key.as_slice()))
    }

    /// Derives a key for one purpose. Data wrapped for one purpose cannot be unwrapped for another.
    pub fn wrapping(&self, purpose: &str) -> WrappingKey {
        self.wrapping.for_purpose(purpose)
    }

    /// Encrypts the secret of an access key.
    pub fn wrap(&self, owner: SecretOwner<'_>, secret: &SecretKey) -> Bytes {
        let nonce = self.entropy.bytes::<NONCE_BYTES>();
        let payload = Payload { msg: secret.expose().as_bytes(), aad: &owner.associated_data() };
        let sealed = self.cipher.encrypt(&nonce.into(), payload).expect("a secret is far below AES-GCM's limit");
        let mut wrapped = Vec::with_capacity(HEAD_BYTES + sealed.len());
        wrapped.push(VERSION);
        wrapped.extend_from_slice(&self.id);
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
        if *id != self.id {
            return Err(UnreadableSecret::OtherKey);
        }
        let payload = Payload { msg: sealed, aad: &owner.associated_data() };
        let opened = self.cipher.decrypt(&(*nonce).into(), payload).map_err(|_| UnreadableSecret::Damaged)?;
        String::from_utf8(opened).map(SecretKey::new).map_err(|_| UnreadableSecret::Damaged)
    }
}

impl HasKind for UnreadableSecret {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Form | Self::OtherKey | Self::Damaged => ErrorKind::Corrupt,
        }
    }
}

impl fmt::Display for ClusterKey {
    /// Prints the key's id for messages, never the key itself.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.id))
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;
    use cairn_s3::auth::SecretKey;
    use cairn_types::CanonicalId;

    use super::{ClusterKey, SecretOwner, UnreadableSecret};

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
    fn invalid_cluster_keys_are_refused() {
        sim::run(4, |context| async move {
            for text in ["", "00", &TEXT[1..], &"g".repeat(64)] {
                assert!(ClusterKey::parse(text, context.entropy.clone()).is_err(), "{text}");
            }
        });
    }
}
