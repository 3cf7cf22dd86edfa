//! The wrapping keys of one purpose: one key that encrypts, and further keys that only decrypt.

use std::sync::{Arc, PoisonError, RwLock};

use bytes::Bytes;
use zeroize::Zeroizing;

use crate::wrapping_key::{UnwrapError, WRAP_NONCE_BYTES, WrappingKey};

/// Keys that can be replaced while they are in use. Clones share the keys.
#[derive(Clone, Debug)]
pub struct KeyRing(Arc<RwLock<Arc<RingKeys>>>);

/// The keys of a ring at one moment.
#[derive(Debug)]
pub struct RingKeys {
    /// Encrypts everything new.
    pub present: WrappingKey,
    /// The likeliest key comes first.
    pub others: Vec<OtherKey>,
    /// Whether some stored secrets were encrypted with a key that is missing for good.
    pub has_lost_key: bool,
}

/// A key that only decrypts.
#[derive(Debug)]
pub struct OtherKey {
    pub key: WrappingKey,
    /// The last time at which any process may encrypt with the key, in milliseconds since 1970.
    pub used_until: u64,
}

impl RingKeys {
    /// Returns all keys, beginning with the present one.
    pub fn all(&self) -> impl Iterator<Item = &WrappingKey> {
        std::iter::once(&self.present).chain(self.others.iter().map(|other| &other.key))
    }

    /// Returns the key that `wrapped` names. For an unknown name, returns the present key, which refuses `wrapped`.
    pub fn key_of(&self, wrapped: &[u8]) -> &WrappingKey {
        self.all().find(|key| key.has_wrapped(wrapped)).unwrap_or(&self.present)
    }

    /// Returns [`OtherKey::used_until`] for the key that `wrapped` names. The present key has no end.
    pub fn used_until(&self, wrapped: &[u8]) -> u64 {
        self.others.iter().find(|other| other.key.has_wrapped(wrapped)).map_or(u64::MAX, |other| other.used_until)
    }
}

impl KeyRing {
    pub fn new(keys: RingKeys) -> Self {
        Self(Arc::new(RwLock::new(Arc::new(keys))))
    }

    pub fn replace(&self, keys: RingKeys) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(keys);
    }

    /// Returns the keys as they are now. Work that uses a key twice must take both uses from one result.
    pub fn keys(&self) -> Arc<RingKeys> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Encrypts with the present key. See [`WrappingKey::wrap`].
    pub fn wrap(&self, context: &[&[u8]], nonce: [u8; WRAP_NONCE_BYTES], secret: &[u8]) -> Bytes {
        self.keys().present.wrap(context, nonce, secret)
    }

    /// Decrypts with the key that has encrypted `wrapped`.
    pub fn unwrap(&self, context: &[&[u8]], wrapped: &[u8]) -> Result<Zeroizing<Vec<u8>>, UnwrapError> {
        self.keys().key_of(wrapped).unwrap(context, wrapped)
    }

    /// Returns whether a lost key explains an error of [`KeyRing::unwrap`].
    pub fn is_lost(&self, error: UnwrapError) -> bool {
        error == UnwrapError::OtherKey && self.keys().has_lost_key
    }
}

impl From<WrappingKey> for KeyRing {
    fn from(present: WrappingKey) -> Self {
        Self::new(RingKeys { present, others: Vec::new(), has_lost_key: false })
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyRing, OtherKey, RingKeys, UnwrapError, WrappingKey};

    #[test]
    fn every_clone_encrypts_with_the_new_key_and_still_decrypts_with_the_old_one() {
        let key = |seed| WrappingKey::new([seed; 32].into());
        let ring = KeyRing::from(key(1));
        let clone = ring.clone();
        let old = clone.wrap(&[b"a"], [0; 12], b"old");
        let others = vec![OtherKey { key: key(1), used_until: 7 }];
        ring.replace(RingKeys { present: key(2), others, has_lost_key: false });
        let new = clone.wrap(&[b"a"], [0; 12], b"new");

        assert_eq!(*clone.unwrap(&[b"a"], &old).unwrap(), b"old");
        assert_eq!(*clone.unwrap(&[b"a"], &new).unwrap(), b"new");
        assert_eq!(key(1).unwrap(&[b"a"], &new).err(), Some(UnwrapError::OtherKey));
        assert_eq!(clone.keys().used_until(&old), 7);
        assert_eq!(clone.keys().used_until(&new), u64::MAX);
    }
}
