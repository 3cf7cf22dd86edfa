//! A cache of derived signing keys.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;

use parking_lot::Mutex;

use super::scope::Scope;
use super::{SecretKey, SigningKey};

/// Caches signing keys by access key, day, region and service: deriving a key costs as much as verifying several
/// requests.
///
/// # Invariants
///
/// A cached key is used only for the secret that it was derived from, so a changed secret takes effect at once.
///
/// # Limits
///
/// Holds at most `capacity` keys and drops the oldest first. When requests are verified, a key is cached only after a
/// signature has matched it. So an attacker cannot flood the cache with forged requests that name many different dates.
pub struct SigningKeyCache {
    capacity: usize,
    cached: Mutex<CachedKeys>,
}

#[derive(Default)]
struct CachedKeys {
    keys: BTreeMap<String, Entry>,
    order: VecDeque<String>,
}

struct Entry {
    secret: SecretKey,
    key: SigningKey,
}

impl SigningKeyCache {
    /// Creates a cache that holds at most `capacity` keys. A capacity of 0 is treated as 1.
    pub fn new(capacity: usize) -> Self {
        Self { capacity: capacity.max(1), cached: Mutex::default() }
    }

    /// Finds or derives the key of a scope, and passes it to `check`. A derived key is cached if `check` succeeds.
    ///
    /// # Errors
    ///
    /// The errors of `check`.
    pub(super) fn checked<T, E>(
        &self,
        access_key: &str,
        scope: &Scope,
        secret: &SecretKey,
        check: impl FnOnce(SigningKey) -> Result<T, E>,
    ) -> Result<T, E> {
        let name = [access_key, scope.as_str()].join("/");
        if let Some(key) = self.find(&name, secret) {
            return check(key);
        }
        let key = SigningKey::of_scope(secret, scope);
        let checked = check(key.clone())?;
        self.keep(name, Entry { secret: secret.clone(), key });
        Ok(checked)
    }

    /// Returns the key of a scope, from the cache or newly derived.
    pub(super) fn key(&self, access_key: &str, scope: &Scope, secret: &SecretKey) -> SigningKey {
        let key = self.checked(access_key, scope, secret, Ok::<_, Infallible>);
        key.unwrap_or_else(|never| match never {})
    }

    fn find(&self, name: &str, secret: &SecretKey) -> Option<SigningKey> {
        let cached = self.cached.lock();
        cached.keys.get(name).filter(|entry| entry.secret.equals(secret)).map(|entry| entry.key.clone())
    }

    fn keep(&self, name: String, entry: Entry) {
        let mut cached = self.cached.lock();
        if cached.keys.insert(name.clone(), entry).is_some() {
            return;
        }
        cached.order.push_back(name);
        if cached.order.len() > self.capacity
            && let Some(oldest) = cached.order.pop_front()
        {
            cached.keys.remove(&oldest);
        }
    }
}

impl Default for SigningKeyCache {
    fn default() -> Self {
        Self::new(crate::limits::SIGNING_KEYS_DEFAULT)
    }
}

#[cfg(test)]
mod tests {
    use super::SigningKeyCache;
    use crate::auth::scope::Scope;
    use crate::auth::{SecretKey, SigningKey};

    fn secret(text: &str) -> SecretKey {
        SecretKey::new(text.to_owned())
    }

    #[test]
    fn a_cached_key_signs_like_a_derived_one() {
        let (cache, scope) = (SigningKeyCache::new(2), Scope::new("20130524", "us-east-1", "s3"));
        let derived = SigningKey::of_scope(&secret("s"), &scope).sign(b"m");
        assert_eq!(cache.key("AK", &scope, &secret("s")).sign(b"m"), derived);
        assert_eq!(cache.key("AK", &scope, &secret("s")).sign(b"m"), derived);
    }

    #[test]
    fn a_changed_secret_gets_a_new_key() {
        let (cache, scope) = (SigningKeyCache::new(2), Scope::new("20130524", "us-east-1", "s3"));
        let old = cache.key("AK", &scope, &secret("old")).sign(b"m");
        let new = cache.key("AK", &scope, &secret("new")).sign(b"m");
        assert_ne!(old, new);
        assert_eq!(new, SigningKey::of_scope(&secret("new"), &scope).sign(b"m"));
    }

    #[test]
    fn a_key_is_not_cached_if_verification_fails() {
        let (cache, scope) = (SigningKeyCache::new(3), Scope::new("20130524", "us-east-1", "s3"));
        let refused: Result<(), ()> = cache.checked("AK", &scope, &secret("s"), |_| Err(()));
        assert_eq!((refused, cache.cached.lock().keys.len()), (Err(()), 0));
        assert_eq!(cache.checked("AK", &scope, &secret("s"), |_| Ok::<_, ()>(7)), Ok(7));
        assert_eq!(cache.cached.lock().keys.len(), 1);
    }

    #[test]
    fn the_cache_keeps_no_more_than_its_capacity() {
        let (cache, scope) = (SigningKeyCache::new(3), Scope::new("20130524", "us-east-1", "s3"));
        for number in 0..10 {
            cache.key(&format!("AK{number}"), &scope, &secret("s"));
        }
        let cached = cache.cached.lock();
        assert_eq!((cached.keys.len(), cached.order.len()), (3, 3));
        assert!(cached.keys.keys().any(|name| name.starts_with("AK9/")));
    }
}
