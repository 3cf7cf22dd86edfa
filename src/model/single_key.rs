//! One of the keys that a cluster has in the course of its life.

use std::fmt;

use aes_gcm::aead::KeyInit;
use aes_gcm::{Aes256Gcm, Key};
use bytes::Bytes;
use cairn_encryption::WrappingKey;
use cairn_runtime::Entropy;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

pub(crate) const KEY_ID_BYTES: usize = 8;
const EARLIER_KEYS_PURPOSE: &str = "earlier cluster keys";

/// 32 random bytes. They are wiped when dropped. `Display` shows only the id, and there is no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct SingleKey {
    id: [u8; KEY_ID_BYTES],
    secret: Zeroizing<[u8; 32]>,
}

/// The text is not a cluster key. The error never shows the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a cluster key must be 64 hexadecimal digits")]
pub struct ClusterKeyError;

impl SingleKey {
    /// Parses 64 hexadecimal digits.
    pub fn parse(text: &str) -> Result<Self, ClusterKeyError> {
        let mut secret = Zeroizing::new([0; 32]);
        hex::decode_to_slice(text.trim(), secret.as_mut_slice()).map_err(|_| ClusterKeyError)?;
        Ok(Self::new(secret))
    }

    pub fn generate(entropy: &Entropy) -> Self {
        Self::new(Zeroizing::new(entropy.bytes()))
    }

    fn new(secret: Zeroizing<[u8; 32]>) -> Self {
        let digest: [u8; 32] = Sha256::digest(secret.as_slice()).into();
        Self { id: *digest.first_chunk().expect("a digest is longer than an id"), secret }
    }

    /// Returns an id that identifies the key without revealing it.
    pub fn id(&self) -> Bytes {
        Bytes::copy_from_slice(&self.id)
    }

    /// Returns the 64 digits of the key itself.
    pub fn text(&self) -> Zeroizing<String> {
        Zeroizing::new(hex::encode(self.secret.as_slice()))
    }

    /// Derives a key for one purpose. Data wrapped for one purpose cannot be unwrapped for another.
    pub fn wrapping(&self, purpose: &str) -> WrappingKey {
        WrappingKey::new(self.secret.clone()).for_purpose(purpose)
    }

    /// Returns the cipher for the secrets of access keys.
    pub(crate) fn cipher(&self) -> Aes256Gcm {
        Aes256Gcm::new(<&Key<Aes256Gcm>>::from(&*self.secret))
    }

    /// Encrypts an earlier key with this one.
    pub(crate) fn wrap_key(&self, earlier: &Self, entropy: &Entropy) -> Bytes {
        self.wrapping(EARLIER_KEYS_PURPOSE).wrap(&[&earlier.id], entropy.bytes(), earlier.secret.as_slice())
    }

    /// Decrypts the earlier key with this `id`. Returns `None` if another key has encrypted it.
    pub(crate) fn unwrap_key(&self, id: &Bytes, wrapped: &[u8]) -> Option<Self> {
        let secret = self.wrapping(EARLIER_KEYS_PURPOSE).unwrap(&[&id[..]], wrapped).ok()?;
        Some(Self::new(Zeroizing::new(secret.as_slice().try_into().ok()?)))
    }
}

impl fmt::Display for SingleKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.id))
    }
}
