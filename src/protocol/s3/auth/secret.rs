//! Secret keys, the signing keys derived from them, and a cache of those signing keys.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;

use cairn_types::Hashed;
use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use super::scope::{OSS_TERMINATOR, Scope};
use crate::lower_hex::lower_hex;

/// The secret of an access key. Has no `Debug` and is wiped when dropped.
#[derive(Clone)]
pub struct SecretKey {
    text: Zeroizing<String>,
    /// SHA-256 of the secret. The signing key cache compares fingerprints to detect that a secret has changed.
    fingerprint: Zeroizing<[u8; 32]>,
}

/// The derived key for one secret, day, region and service. Has no `Debug`; its state is wiped when dropped.
#[derive(Clone)]
pub struct SigningKey(Hmac<Sha256>);

impl SecretKey {
    pub fn new(text: String) -> Self {
        let fingerprint = Zeroizing::new(Sha256::digest(text.as_bytes()).into());
        Self { text: Zeroizing::new(text), fingerprint }
    }

    /// Returns the secret itself, for computing signatures and for showing it once to its owner.
    pub fn expose(&self) -> &str {
        &self.text
    }

    /// Returns whether both secrets are equal, in constant time.
    pub fn equals(&self, other: &Self) -> bool {
        self.fingerprint.ct_eq(other.fingerprint.as_slice()).into()
    }
}

impl SigningKey {
    /// Derives the key with the four HMAC steps that SigV4 specifies.
    pub fn derive(secret: &SecretKey, date: &str, region: &str, service: &str) -> Self {
        Self::chain("AWS4", secret, [date, region, service, "aws4_request"])
    }

    fn chain(prefix: &str, secret: &SecretKey, scope: [&str; 4]) -> Self {
        let [date, region, service, terminator] = scope;
        let start = Zeroizing::new(format!("{prefix}{}", secret.expose()));
        let date_key = Zeroizing::new(keyed(start.as_bytes(), date.as_bytes()));
        let region_key = Zeroizing::new(keyed(date_key.as_slice(), region.as_bytes()));
        let service_key = Zeroizing::new(keyed(region_key.as_slice(), service.as_bytes()));
        let key = Zeroizing::new(keyed(service_key.as_slice(), terminator.as_bytes()));
        Self(mac(key.as_slice()))
    }

    pub(super) fn of_scope(secret: &SecretKey, scope: &Scope) -> Self {
        let prefix = if scope.terminator() == OSS_TERMINATOR { "aliyun_v4" } else { "AWS4" };
        Self::chain(prefix, secret, [scope.date(), scope.region(), scope.service(), scope.terminator()])
    }

    /// Returns the signature of `message` in lower-case hexadecimal digits.
    pub fn sign(&self, message: &[u8]) -> String {
        let mut mac = self.0.clone();
        mac.update(message);
        lower_hex(&mac.finalize().into_bytes())
    }
}

/// Returns whether two byte strings are equal. The running time depends only on their lengths, not their contents.
pub(crate) fn equal_in_constant_time(left: &[u8], right: &[u8]) -> bool {
    left.ct_eq(right).into()
}

pub(super) fn keyed(key: &[u8], message: &[u8]) -> [u8; 32] {
    let mut mac = mac(key);
    mac.update(message);
    mac.finalize().into_bytes().into()
}

fn mac(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC takes keys of any length")
}

/// Caches signing keys, because deriving one costs as much as verifying several requests. There is one signing key for
/// each combination of access key and scope (day, region and service).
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
    keys: BTreeMap<Hashed<String>, Entry>,
    order: VecDeque<Hashed<String>>,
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
        let name = Hashed::new([access_key, scope.as_str()].join("/"));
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

    fn find(&self, name: &Hashed<String>, secret: &SecretKey) -> Option<SigningKey> {
        let cached = self.cached.lock();
        cached.keys.get(name).filter(|entry| entry.secret.equals(secret)).map(|entry| entry.key.clone())
    }

    fn keep(&self, name: Hashed<String>, entry: Entry) {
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
        assert!(cached.keys.keys().any(|name| name.key().starts_with("AK9/")));
    }
}
