//! Checks that a writer may read everything that a key will stand for: the segments of its manifest, those of nested
//! manifests, and the objects that take their place in a replica.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::{EncryptionMode, LargeBody, SegmentPrefix};
use cairn_model::buckets::QualifiedName;
use cairn_objects::ReadRequest;
use cairn_policy::{BucketAccess, BucketRef, ObjectState, Reach, Setting};
use cairn_runtime::boxed;
use cairn_s3::encryption::CustomerKey;
use cairn_s3::large_object::Segment;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};
use futures::future::try_join_all;
use http::StatusCode;

use super::edit::refusal;
use super::encryption::unlocked;
use super::symlink::{Link, require_in_destinations};
use crate::access::{
    AuthorisedBucket, NamedBy, NewSetting, SegmentFinder, SegmentList, WhenFound, retry_on_change, too_intricate,
};
use crate::limits::{JOINED_SEGMENTS_MAX, SEGMENT_LOOKUPS_AT_ONCE};
use crate::request::{Exchange, catalog_failed};

/// The other objects that one object stands for.
enum Contents {
    None,
    Prefix(SegmentPrefix),
    Segments(Arc<SegmentList>),
}

/// Checks that the caller may list a prefix that `key` will stand for, and read every key under it. Of a bucket that
/// does not exist yet, only the name counts.
///
/// # Errors
/// `AccessDenied`; `InvalidRequest` for a bucket of another owner.
#[boxed]
pub(crate) async fn require_for_prefix(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    place: &SegmentPrefix,
) -> Result<(), S3Error> {
    let mut exchange = bucket.exchange().clone();
    exchange.renew_deadline();
    let name = QualifiedName { namespace: bucket.qualified_name().namespace.clone(), name: place.bucket.clone() };
    let found = exchange.gateway.buckets().find(&name, exchange.began, exchange.deadline).await;
    let found = found.map_err(|error| catalog_failed(&error))?;
    let names = BucketRef { namespace: name.namespace.as_str(), name: &name.name };
    let by_name = BucketAccess::private(names, bucket.access().owner.clone());
    let access = found.as_ref().map_or(&by_name, |found| &found.access);
    NewSetting::on_prefix(access, place.prefix.as_str()).require(&exchange, Setting::DynamicManifest)?;
    if access.owner != by_name.owner {
        return Err(refusal("The segments must be in a bucket of the account that owns the manifest's bucket."));
    }
    if place.bucket == *bucket.name() {
        require_in_destinations(bucket, key, &[Reach::Prefix(place.prefix.as_str())]).await.map_err(explain)?;
    }
    Ok(())
}

/// A replica of `key` takes the segments of its own bucket from the destination. Checks that the caller is not denied
/// them there.
///
/// # Errors
/// `AccessDenied`
#[boxed]
pub(crate) async fn require_in_replicas(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    segments: &[Segment],
) -> Result<(), S3Error> {
    let mut reaches = Vec::new();
    for segment in segments {
        if let Segment::Object(object) = segment
            && object.bucket == *bucket.name()
        {
            reaches.push(Reach::Object { key: &object.key, state: ObjectState::Unread });
        }
    }
    require_in_destinations(bucket, key, &reaches).await.map_err(explain)
}

fn explain(error: S3Error) -> S3Error {
    let message = "The replica of this large object would give away objects that the destination's policy denies you.";
    if error.code == S3ErrorCode::AccessDenied { S3Error::with_message(error.code, message) } else { error }
}

/// Checks that the caller could have written the manifest `large`, which is stored under `link.target`, to `link.key`.
///
/// # Errors
/// As [`require_for_contents`].
#[boxed]
pub(crate) async fn require_for_stored(
    bucket: &AuthorisedBucket,
    link: Link<'_>,
    large: &LargeBody,
) -> Result<(), S3Error> {
    match large {
        LargeBody::Dynamic(place) => require_for_prefix(bucket, link.key, &place.seen_from(bucket.name())).await,
        LargeBody::Static(_) => {
            require_for_contents(bucket, link.key, vec![(bucket.name().clone(), link.target.clone())], None).await
        }
    }
}

/// Works like [`require_for_stored`] if the target of a symlink is a manifest at present.
#[boxed]
pub(crate) async fn require_for_target(bucket: &AuthorisedBucket, link: Link<'_>) -> Result<(), S3Error> {
    // This lookup writes no line into the access log, and fetches nothing from an origin.
    let request = ReadRequest { key: link.target.clone(), target: LookupTarget::from(None), body: BodyRange::Nothing };
    let mut probe = bucket.clone();
    let large = match retry_on_change!(probe, |view| probe.objects().open(&view, request.clone())) {
        Ok(found) => found.version().large().cloned(),
        Err(error) if error.code.status() == StatusCode::NOT_FOUND => None,
        Err(error) => return Err(error),
    };
    match large {
        Some(large) => require_for_stored(bucket, link, &large).await,
        None => Ok(()),
    }
}

/// Checks that the caller may read the objects in `waiting`, and everything that they stand for. Skips missing objects.
///
/// # Errors
/// `AccessDenied`; `InvalidRequest` for too many segments; the errors of a read of a manifest.
#[boxed]
pub(crate) async fn require_for_contents(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    mut waiting: Vec<(BucketName, ObjectKey)>,
    customer: Option<&CustomerKey>,
) -> Result<(), S3Error> {
    let finder = bucket.segment_finder();
    waiting.sort();
    waiting.dedup();
    let mut seen = BTreeSet::new();
    while !waiting.is_empty() {
        let batch = waiting.split_off(waiting.len().saturating_sub(SEGMENT_LOOKUPS_AT_ONCE));
        let mut lookups = Vec::new();
        for (name, object) in &batch {
            lookups.push(contents_of(&finder, bucket.exchange(), name, object, customer));
        }
        for contents in try_join_all(lookups).await? {
            match contents {
                Contents::None => {}
                Contents::Prefix(place) => require_for_prefix(bucket, key, &place).await?,
                Contents::Segments(list) => {
                    require_in_replicas(bucket, key, &list.segments).await?;
                    for segment in &list.segments {
                        if let Segment::Object(object) = segment
                            && seen.insert((object.bucket.clone(), object.key.clone()))
                        {
                            waiting.push((object.bucket.clone(), object.key.clone()));
                        }
                    }
                }
            }
        }
        if seen.len() > JOINED_SEGMENTS_MAX as usize {
            return Err(refusal(too_intricate()));
        }
    }
    Ok(())
}

#[boxed]
async fn contents_of(
    finder: &SegmentFinder,
    exchange: &Exchange,
    name: &BucketName,
    key: &ObjectKey,
    customer: Option<&CustomerKey>,
) -> Result<Contents, S3Error> {
    let large = match finder.find(name, key, NamedBy::Writer, BodyRange::Nothing).await {
        Ok(found) => found.version().large().cloned(),
        Err(error) if error.code.status() == StatusCode::NOT_FOUND => None,
        Err(error) => return Err(error),
    };
    match &large {
        None => return Ok(Contents::None),
        Some(LargeBody::Dynamic(place)) => return Ok(Contents::Prefix(place.seen_from(name))),
        Some(LargeBody::Static(_)) => {}
    }
    let found = finder.find(name, key, NamedBy::StaticManifest, BodyRange::From(0)).await?;
    let needs_customer =
        found.version().meta.encryption.as_ref().is_some_and(|row| row.mode == EncryptionMode::Customer);
    let mut exchange = exchange.clone();
    exchange.renew_deadline();
    let found = unlocked(&exchange, found, customer.filter(|_| needs_customer)).await?;
    let joined = found.joined().filter(|_| found.version().large() == large.as_ref());
    joined.ok_or(S3ErrorCode::OperationAborted)?.list().await.map(Contents::Segments)
}

/// Says, for a message, where the segments of the manifest `key` are.
#[boxed]
pub(crate) async fn place_of_segments(
    bucket: &AuthorisedBucket<WhenFound>,
    key: &ObjectKey,
    large: &LargeBody,
    is_latest: bool,
) -> String {
    if let LargeBody::Dynamic(place) = large {
        return format!("which are under /{}/{}", place.seen_from(bucket.name()).bucket, place.prefix);
    }
    let all = "which Swift lists with ?multipart-manifest=get";
    let finder = bucket.segment_finder();
    if is_latest
        && let Ok(Contents::Segments(list)) = contents_of(&finder, bucket.exchange(), bucket.name(), key, None).await
    {
        for segment in &list.segments {
            if let Segment::Object(first) = segment {
                return format!("{all}. The first is {}", first.path());
            }
        }
    }
    all.to_owned()
}
