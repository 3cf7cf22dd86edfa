//! The two lists in which a bucket names the other buckets that it trusts.
//!
//! The first list of a bucket B holds its *sources*: they may deliver versions to B. The second list holds the buckets
//! that have B's *consent*: they may also ask B to turn versioning on, and to add a rule that replicates back to them.
//! Consent is a separate permission, because such a rule lets the other region read B.
//!
//! # Invariants
//! A bucket of this cluster lists a bucket of a linked region in only three cases. First, this cluster's administrator
//! has added the entry. Second, the linked region has created this cluster's bucket. Third, both buckets belong to the
//! same *carried account* (an account that exists in both regions).

use cairn_catalog::command::{SetBucketDocument, VersionCheck};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketAddress;
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_replication::site::{Acceptance, AcceptedSource, AcceptedSources, LocalBucket, SOURCES_DOCUMENT};
use cairn_types::CanonicalId;
use cairn_types::record::{Record, record};

use super::places::{Pair, bucket_text, change_bucket, deadline};
use crate::limits::{ACCEPTED_BUCKETS_MAX, CREATED_BUCKETS_MAX, CREATION_COUNTED_MIN};

/// The bucket document that holds [`Consents`].
pub(crate) const CONSENTS_DOCUMENT: &str = "replication-consents";

record! {
    pub struct Consents {
        1 => pub buckets: Vec<BucketAddress>,
    }
}

/// Returns the owner of a bucket of this cluster or of a linked region.
pub(crate) async fn owner_of(model: &Model, address: &BucketAddress) -> Result<CanonicalId, AdminError> {
    let described = model.replication().sites.of(address.cluster).describe(address).await?;
    described.map(|bucket| bucket.owner).ok_or_else(|| AdminError::NotFound(Entity::Bucket(bucket_text(address))))
}

/// Returns whether `other` has the consent of `bucket`. Two buckets of the same cluster always have each other's
/// consent, because they have the same administrator.
pub(crate) fn has_consent(bucket: &LocalBucket, other: &BucketAddress) -> bool {
    other.cluster == bucket.address.cluster || consents_of(bucket).buckets.contains(other)
}

/// Reads the buckets that have the consent of `bucket`. A missing or unreadable document counts as an empty list.
fn consents_of(bucket: &LocalBucket) -> Consents {
    bucket.document(CONSENTS_DOCUMENT).and_then(|bytes| Consents::decode(bytes.clone()).ok()).unwrap_or_default()
}

pub(crate) async fn set_consent(model: &Model, pair: Pair<'_>, is_given: bool) -> Result<(), AdminError> {
    change_bucket(model, pair.here, |bucket| {
        let mut list = consents_of(bucket);
        if list.buckets.contains(pair.there) == is_given {
            return Ok(None);
        }
        list.buckets.retain(|other| other != pair.there);
        list.buckets.extend(is_given.then(|| pair.there.clone()));
        stored_list(CONSENTS_DOCUMENT, &list, list.buckets.len()).map(Some)
    })
    .await
}

/// Lists `pair.there` as a source of `pair.here`. The closure `acceptance` returns the entry's `Acceptance`, which says
/// why the source is trusted. Its argument is the present `Acceptance` if `pair.there` is already listed with the same
/// owner, and `None` otherwise.
pub(crate) async fn list_source(
    model: &Model,
    pair: Pair<'_>,
    owner: &CanonicalId,
    acceptance: impl Fn(Option<Acceptance>) -> Acceptance + Send + Sync,
) -> Result<(), AdminError> {
    change_source(model, pair, |_, known| {
        let acceptance = acceptance(known.filter(|known| known.owner == *owner).map(|known| known.acceptance));
        Some(AcceptedSource { bucket: pair.there.clone(), owner: owner.clone(), acceptance, ..Default::default() })
    })
    .await
}

/// Lists `pair.there` as a source of `pair.here`, at the request of the other region. The entry is stored only if
/// the consent is still in force, so a request that races with a revocation cannot add the source again.
pub(crate) async fn list_asking_source(model: &Model, pair: Pair<'_>, owner: &CanonicalId) -> Result<(), AdminError> {
    change_source(model, pair, |bucket, _| asked_entry(bucket, pair.there, owner)).await
}

/// Returns the entry to store when `other` asks to be a source of `bucket`. Without consent, that is the present entry,
/// if any.
fn asked_entry(bucket: &LocalBucket, other: &BucketAddress, owner: &CanonicalId) -> Option<AcceptedSource> {
    let known = bucket.sources().find(other).cloned();
    if !has_consent(bucket, other) {
        return known;
    }
    // If the asking region created this bucket, its entry stays `Creator`, even if `owner` has changed. The region must
    // not be able to change its own entry to `Agreed`, which would claim that an administrator here has agreed.
    let is_creator = known.is_some_and(|known| known.acceptance == Acceptance::Creator);
    let acceptance = if is_creator { Acceptance::Creator } else { Acceptance::Agreed };
    Some(AcceptedSource { bucket: other.clone(), owner: owner.clone(), acceptance, ..Default::default() })
}

/// If `there` is a *standby*, makes it a full source of `here`. A standby is a destination that may send versions back
/// only after a failover. Called when this cluster's administrator hands the bucket over to the other region.
pub(crate) async fn agree_to_standby(
    model: &Model,
    here: &BucketAddress,
    there: &BucketAddress,
) -> Result<(), AdminError> {
    change_source(model, Pair { here, there }, |_, known| {
        known.cloned().map(|known| match known.acceptance {
            Acceptance::Standby => AcceptedSource { acceptance: Acceptance::Agreed, ..known },
            Acceptance::Creator | Acceptance::Agreed => known,
        })
    })
    .await
}

/// Replaces the entry for `pair.there` among the sources of `pair.here`. `None` stands for no entry.
pub(crate) async fn change_source(
    model: &Model,
    pair: Pair<'_>,
    change: impl Fn(&LocalBucket, Option<&AcceptedSource>) -> Option<AcceptedSource> + Send + Sync,
) -> Result<(), AdminError> {
    change_bucket(model, pair.here, |bucket| {
        let mut list: AcceptedSources = bucket.sources();
        let entry = change(bucket, list.find(pair.there));
        if entry.as_ref() == list.find(pair.there) {
            return Ok(None);
        }
        list.sources.retain(|source| source.bucket != *pair.there);
        list.sources.extend(entry);
        stored_list(SOURCES_DOCUMENT, &list, list.sources.len()).map(Some)
    })
    .await
}

fn stored_list(name: &str, list: &impl Record, length: usize) -> Result<SetBucketDocument, AdminError> {
    if length > ACCEPTED_BUCKETS_MAX {
        return Err(AdminError::Refused(format!("a bucket accepts at most {ACCEPTED_BUCKETS_MAX} other buckets")));
    }
    let document = (length > 0).then(|| list.encode());
    Ok(SetBucketDocument { sub_resource: name.to_owned(), document, ..Default::default() })
}

/// The region of `pair.there` may create a limited number of buckets in this cluster's root account. This function
/// counts `pair.here` as one of them. Each counted bucket has a *region document*, a named row in the root shard.
///
/// Near the limit, creations that run at the same time might all be refused. A refused creation does not delete its
/// document, because a parallel creation of the same bucket may need it. `require_room` removes such documents
/// later.
///
/// # Errors
/// Fails if the region has already created too many buckets that no administrator has accepted.
pub(crate) async fn count_creation(model: &Model, pair: Pair<'_>) -> Result<(), AdminError> {
    require_room(model, pair).await?;
    let (session, any) = (model.objects().session(), VersionCheck::Any);
    let stored = session.put_region_document(&creation_name(pair), any, pair.here.encode(), deadline(model)).await;
    stored.map_err(AdminError::Catalog)?;
    // Check again, now that our document is stored. If two creations run at the same time, at least one of them sees
    // the document of the other.
    require_room(model, pair).await
}

/// Checks that the limit allows `pair.here` in addition to the other buckets that [`count_creation`] has counted.
async fn require_room(model: &Model, pair: Pair<'_>) -> Result<(), AdminError> {
    let others = model.metadata().region_documents(&creations_prefix(pair), deadline(model)).await;
    let (mut others, own_name) = (others.map_err(AdminError::Catalog)?, creation_name(pair));
    others.retain(|entry| entry.name != own_name);
    let mut count = others.len();
    if count < CREATED_BUCKETS_MAX {
        return Ok(());
    }
    // Remove the entries whose buckets were deleted or never created. Skip recent entries, because the creation of
    // their buckets may still be running.
    let (session, now) = (model.objects().session(), model.context().clock.wall());
    others.retain(|entry| now.since(entry.row.modified) > CREATION_COUNTED_MIN);
    for entry in others {
        let Ok(address) = BucketAddress::decode(entry.row.document) else { continue };
        if model.replication().bucket(&address).await?.is_some() {
            continue;
        }
        let unchanged = VersionCheck::Is(entry.row.version);
        match session.delete_region_document(&entry.name, unchanged, deadline(model)).await {
            Ok(()) => count -= 1,
            Err(MetadataError::Refused(Refusal::NoSuchEntity | Refusal::VersionDiffers(_))) => {}
            Err(error) => return Err(AdminError::Catalog(error)),
        }
    }
    if count < CREATED_BUCKETS_MAX {
        return Ok(());
    }
    Err(AdminError::Refused(format!(
        "a region can create at most {CREATED_BUCKETS_MAX} buckets for root. For more, the administrator there must \
         agree to some of them with `cairn admin replication accept`, or create this bucket and accept it"
    )))
}

/// Takes `pair.here` out of the count of [`count_creation`].
pub(crate) async fn free_creation(model: &Model, pair: Pair<'_>) -> Result<(), AdminError> {
    let (session, any) = (model.objects().session(), VersionCheck::Any);
    match session.delete_region_document(&creation_name(pair), any, deadline(model)).await {
        Ok(()) | Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(()),
        Err(error) => Err(AdminError::Catalog(error)),
    }
}

fn creations_prefix(pair: Pair<'_>) -> String {
    format!("created/{}/", pair.there.cluster)
}

fn creation_name(pair: Pair<'_>) -> String {
    creations_prefix(pair) + &bucket_text(pair.here)
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::BucketFound;
    use cairn_types::ClusterId;

    use super::{
        Acceptance, BucketAddress, CONSENTS_DOCUMENT, CanonicalId, Consents, LocalBucket, Record, asked_entry,
    };

    #[test]
    fn a_source_that_asks_after_a_revocation_is_not_listed() {
        let other = BucketAddress { cluster: ClusterId([2; 16]), namespace: String::new(), name: "photos".to_owned() };
        let owner = CanonicalId { digits: "ab".to_owned() };
        let mut bucket = LocalBucket::of(ClusterId([1; 16]), BucketFound::default());
        assert_eq!(asked_entry(&bucket, &other, &owner), None);

        let consents = Consents { buckets: vec![other.clone()], ..Consents::default() };
        bucket.documents.push((CONSENTS_DOCUMENT.to_owned(), consents.encode()));
        assert_eq!(asked_entry(&bucket, &other, &owner).map(|entry| entry.acceptance), Some(Acceptance::Agreed));
    }
}
