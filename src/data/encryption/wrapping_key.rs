//! Keys that encrypt ("wrap") other keys.

use std::fmt;

use aes_gcm::aead::{Aead, KeyInit, Payload};
use aes_gcm::{Aes256Gcm, Key};
use bytes::Bytes;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::derive::{KEY_BYTES, derive};

/// The version of the format. It is the first byte of a wrapped secret.
const VERSION: u8 = 1;
const KEY_ID_BYTES: usize = 8;
pub const WRAP_NONCE_BYTES: usize = 12;

/// A key of 256 bits that encrypts other keys. Wiped when dropped; not shown by `Debug`.
#[derive(Clone)]
pub struct WrappingKey {
    key: Zeroizing<[u8; KEY_BYTES]>,
    id: [u8; KEY_ID_BYTES],
}

/// Why a wrapped secret cannot be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnwrapError {
    /// A newer version of Cairn wrote the secret, or the bytes are not a wrapped secret.
    #[error("the wrapped secret has an unknown format; a newer version may have written it")]
    Form,
    #[error("the secret was wrapped with another key")]
    OtherKey,
    /// The bytes were changed, or the secret was wrapped with another `context`.
    #[error("the secret is damaged or belongs to something else")]
    Damaged,
}

impl WrappingKey {
    pub fn new(key: Zeroizing<[u8; KEY_BYTES]>) -> Self {
        let digest: [u8; 32] = Sha256::new_with_prefix(b"cairn key id").chain_update(key.as_slice()).finalize().into();
        let mut id = [0; KEY_ID_BYTES];
        id.copy_from_slice(&digest[..KEY_ID_BYTES]);
        Self { key, id }
    }

    /// Derives another key for `purpose`. The derived key reveals nothing about this one.
    pub fn for_purpose(&self, purpose: &str) -> Self {
        Self::new(derive(self.key.as_slice(), b"", &[b"cairn purpose ", purpose.as_bytes()]))
    }

    /// Derives a secret from this key and `seed`. The same seed always gives the same secret, and the secret reveals
    /// nothing about this key.
    pub fn derive_secret(&self, seed: &[u8]) -> Zeroizing<[u8; KEY_BYTES]> {
        derive(self.key.as_slice(), b"", &[b"cairn secret ", seed])
    }

    /// Encrypts `secret`. `context` says what the secret belongs to, for example an object's encryption id. Decryption
    /// needs the same `context`. `nonce` must be random.
    pub fn wrap(&self, context: &[&[u8]], nonce: [u8; WRAP_NONCE_BYTES], secret: &[u8]) -> Bytes {
        let payload = Payload { msg: secret, aad: b"" };
        let sealed =
            self.cipher(context).encrypt(&nonce.into(), payload).expect("a secret is far below AES-GCM's size limit");
        [&[VERSION][..], &self.id, &nonce, &sealed].concat().into()
    }

    /// Decrypts the result of [`WrappingKey::wrap`].
    pub fn unwrap(&self, context: &[&[u8]], wrapped: &[u8]) -> Result<Zeroizing<Vec<u8>>, UnwrapError> {
        let (version, rest) = wrapped.split_first().ok_or(UnwrapError::Form)?;
        let (id, rest) = rest.split_first_chunk::<KEY_ID_BYTES>().ok_or(UnwrapError::Form)?;
        let (nonce, sealed) = rest.split_first_chunk::<WRAP_NONCE_BYTES>().ok_or(UnwrapError::Form)?;
        if *version != VERSION {
            return Err(UnwrapError::Form);
        }
        if *id != self.id {
            return Err(UnwrapError::OtherKey);
        }
        let opened = self.cipher(context).decrypt(&(*nonce).into(), Payload { msg: sealed, aad: b"" });
        opened.map(Zeroizing::new).map_err(|_| UnwrapError::Damaged)
    }

    /// Returns the id that everything wrapped with this key carries. The id reveals nothing about the key.
    pub fn id(&self) -> &[u8] {
        &self.id
    }

    /// Returns the id of the key that the result of [`WrappingKey::wrap`] names, without verifying anything.
    pub fn id_of(wrapped: &[u8]) -> Option<&[u8]> {
        wrapped.get(1..=KEY_ID_BYTES)
    }

    pub(crate) fn has_wrapped(&self, wrapped: &[u8]) -> bool {
        Self::id_of(wrapped) == Some(self.id())
    }

    /// Returns the nonce in the result of [`WrappingKey::wrap`], without verifying anything.
    pub fn nonce_of(wrapped: &[u8]) -> Option<[u8; WRAP_NONCE_BYTES]> {
        wrapped.get(1 + KEY_ID_BYTES..)?.first_chunk().copied()
    }

    /// Derives the cipher for one `context`. Each context has its own key, so it is harmless if two contexts happen to
    /// use the same nonce. The length of each piece of `context` is an input too, so that the pieces "ab", "c" give
    /// another key than "a", "bc".
    fn cipher(&self, context: &[&[u8]]) -> Aes256Gcm {
        let lengths: Vec<[u8; 8]> = context.iter().map(|piece| (piece.len() as u64).to_be_bytes()).collect();
        let mut info: Vec<&[u8]> = vec![b"cairn wrap"];
        for (length, piece) in lengths.iter().zip(context) {
            info.extend([&length[..], piece]);
        }
        let key = derive(self.key.as_slice(), b"", &info);
        Aes256Gcm::new(<&Key<Aes256Gcm>>::from(&*key))
    }
}

impl fmt::Debug for WrappingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WrappingKey")
    }
}
