//! Finds the keys that can have signed a temporary URL, for a request whose sender is unknown.
//!
//! # Invariants
//! A change takes effect at once in the process that made it, and within 5 s elsewhere. Requests for one account or
//! one bucket name share a single lookup, also if it finds nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_metadata::MetadataError;
use cairn_replication::homes;
use cairn_runtime::{Instant, boxed};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketId, CanonicalId, ConfigVersion, HasKind};
use parking_lot::Mutex;

use super::{KeySlots, SigningKey};
use crate::buckets::{Bucket, QualifiedName};
use crate::identity::documents::TEMP_URL_KEYS_KIND;
use crate::limits::{IDENTITY_FIRST_WAIT_MAX, IDENTITY_FRESH_MAX, TEMP_URL_HOLDERS_KEPT_MAX};
use crate::{AccountDocument, Model, log_and_convert};

#[derive(Default)]
struct KeyCache(Mutex<BTreeMap<Place, Entry>>);

/// The lock is held during a lookup, so that other requests wait for its result.
type Entry = Arc<tokio::sync::Mutex<Option<Found>>>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Account(CanonicalId),
    Bucket(QualifiedName),
}

struct Found {
    /// When the lookup began.
    asked: Instant,
    /// The configuration that the keys come from, if the place is an existing bucket.
    bucket: Option<(BucketId, ConfigVersion)>,
    keys: Vec<SigningKey>,
}

/// Returns the keys of the account `owner` and of its bucket. A missing or foreign bucket adds none.
///
/// # Errors
/// `ServiceUnavailable` if the root shard does not answer.
#[boxed]
pub async fn signing_keys(
    model: &Model,
    owner: &CanonicalId,
    bucket: &QualifiedName,
) -> Result<Vec<SigningKey>, S3Error> {
    let deadline = model.context().clock.now() + IDENTITY_FIRST_WAIT_MAX;
    let mut keys = Vec::new();
    for place in [Place::Account(owner.clone()), Place::Bucket(bucket.clone())] {
        let found = keys_at(model, &place, deadline).await.map_err(|error| {
            if error.kind().is_retriable() { S3ErrorCode::ServiceUnavailable.into() } else { log_and_convert(&error) }
        })?;
        // Only a caller of the owning account can set a key, so the delegation names the bucket's owner.
        keys.extend(found.into_iter().filter(|key| key.delegation.account == *owner));
    }
    Ok(keys)
}

/// Makes the next request read the account's keys again.
pub fn forget_account_keys(model: &Model, account: &CanonicalId) {
    model.shared(KeyCache::default).0.lock().remove(&Place::Account(account.clone()));
}

/// Makes the next request read the bucket's keys again.
pub fn forget_bucket_keys(model: &Model, bucket: &QualifiedName) {
    model.shared(KeyCache::default).0.lock().remove(&Place::Bucket(bucket.clone()));
}

impl KeyCache {
    fn entry(&self, place: &Place) -> Entry {
        let mut entries = self.0.lock();
        if entries.len() >= TEMP_URL_HOLDERS_KEPT_MAX && !entries.contains_key(place) {
            // Clearing the cache costs only one new lookup for each place in use.
            entries.clear();
        }
        Arc::clone(entries.entry(place.clone()).or_default())
    }
}

async fn keys_at(model: &Model, place: &Place, deadline: Instant) -> Result<Vec<SigningKey>, MetadataError> {
    let clock = &model.context().clock;
    let arrived = clock.now();
    let entry = model.shared(KeyCache::default).entry(place);
    let mut known = entry.lock().await;
    // The cache of buckets notices a deletion in this process.
    let cached_bucket = match place {
        Place::Account(_) => None,
        Place::Bucket(name) => model.buckets().cached(name).as_deref().map(version_of),
    };
    let is_fresh = |found: &&Found| arrived < found.asked + IDENTITY_FRESH_MAX && found.bucket == cached_bucket;
    if let Some(found) = known.as_ref().filter(is_fresh) {
        return Ok(found.keys.clone());
    }
    Ok(known.insert(look_up(model, place, deadline).await?).keys.clone())
}

async fn look_up(model: &Model, place: &Place, deadline: Instant) -> Result<Found, MetadataError> {
    let asked = model.context().clock.now();
    let open = |slots: KeySlots<'_>| slots.open().into_iter().flatten().collect();
    Ok(match place {
        Place::Account(account) => {
            let document = AccountDocument::read(model, account, TEMP_URL_KEYS_KIND, deadline).await?;
            let is_usable = document.content.is_some() && is_at_home(model, account, deadline).await?;
            let slots = KeySlots::of_account(model, account, document.content.as_ref().filter(|_| is_usable));
            Found { asked, bucket: None, keys: open(slots) }
        }
        Place::Bucket(name) => {
            let bucket = model.buckets().find(name, model.buckets().moment(), deadline).await?;
            let keys = bucket.as_deref().map(|bucket| open(KeySlots::of_bucket(model, bucket))).unwrap_or_default();
            Found { asked, bucket: bucket.as_deref().map(version_of), keys }
        }
    })
}

/// A former home removes the account's keys, but only some time after it has learned of the failover.
async fn is_at_home(model: &Model, account: &CanonicalId, deadline: Instant) -> Result<bool, MetadataError> {
    let links = homes::read_all(model.metadata(), deadline).await?;
    Ok(links.iter().all(|(peer, homes)| homes.home_of(account) != Some(*peer)))
}

fn version_of(bucket: &Bucket) -> (BucketId, ConfigVersion) {
    (bucket.id, bucket.config_version)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use cairn_catalog::query::{Answer, Query};
    use cairn_catalog::reply::Refusal;
    use cairn_runtime::sim;
    use futures::future::join_all;

    use super::{Arc, CanonicalId, IDENTITY_FRESH_MAX, QualifiedName, forget_account_keys, signing_keys};
    use crate::fake_root::FakeRoot;

    #[test]
    fn a_flood_shares_its_lookups_until_they_are_old_or_a_key_changes() {
        sim::run(1, |context| async move {
            let lookups = Arc::new(AtomicUsize::new(0));
            let counter = Arc::clone(&lookups);
            let root = FakeRoot::new(move |query| {
                let refusal = match query {
                    Query::FindBucket(_) => Refusal::NoSuchBucket,
                    Query::FindIdentityDocument(_) => Refusal::NoSuchEntity,
                    _ => return Ok(Answer::Refused(Refusal::NoSuchEntity)),
                };
                counter.fetch_add(1, Ordering::Relaxed);
                Ok(Answer::Refused(refusal))
            });
            let model = root.model(&context).await;
            let owner = CanonicalId { digits: "c0ffee".to_owned() };
            let bucket = QualifiedName::parse("missing").unwrap();
            let lookups_of_flood = async || {
                let found = join_all((0..100).map(|_| signing_keys(&model, &owner, &bucket))).await;
                assert!(found.into_iter().all(|keys| keys == Ok(Vec::new())));
                lookups.swap(0, Ordering::Relaxed)
            };
            assert_eq!(lookups_of_flood().await, 2);
            assert_eq!(lookups_of_flood().await, 0);
            forget_account_keys(&model, &owner);
            assert_eq!(lookups_of_flood().await, 1);
            context.clock.sleep(IDENTITY_FRESH_MAX).await;
            assert_eq!(lookups_of_flood().await, 2);
        });
    }
}
