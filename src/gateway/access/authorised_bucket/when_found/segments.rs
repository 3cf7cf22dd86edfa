//! Finds the segments of a large object.
//!
//! # Invariants
//! Each segment, and each listing of a prefix, gets an access check of its own, as if the request had named it. Segments
//! lie in buckets with the namespace and the owner of the manifest's bucket. So no other account can supply bytes by
//! taking the name of a deleted bucket.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, ListPosition, ListedObject};
use cairn_catalog::rows::{LargeBody, SegmentPrefix, VersionKind};
use cairn_dialects::Reach;
use cairn_model::buckets::{Bucket, Freshness, Moment, QualifiedName};
use cairn_objects::ListRequest;
use cairn_policy::Action;
use cairn_runtime::boxed;
use cairn_runtime::permits::BytePermit;
use cairn_s3::address::Namespace;
use cairn_s3::large_object::{ObjectSegment, Segment, without_part_count};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};

use super::{Admitted, AuthorisedBucket, ObjectCheck, Symlinks, WhenFound, indirect_read};
use crate::access::authorised_bucket::{BeforeServing, BucketRequirements, look_up, retry_on_change};
use crate::access::right::{READ, Right, RightTarget, ServedIn};
use crate::limits::{DYNAMIC_SEGMENTS_MAX, SEGMENT_LIST_BYTES_UNCOUNTED};
use crate::request::Exchange;

/// The most entries that one query of a shard returns, less the one that shows whether there are more.
const PAGE_SEGMENTS: u32 = cairn_catalog::limits::ENTRIES_PER_QUERY_MAX as u32 - 1;

/// Looks up the segments of the manifests in one bucket, with the rights of a request.
#[derive(Clone)]
pub(crate) struct SegmentFinder {
    pub(super) exchange: Exchange,
    namespace: Namespace,
    /// The bucket of the manifest.
    home: Arc<Bucket>,
    is_through_style: bool,
}

/// The segments of one manifest, and their memory.
#[derive(Default)]
pub(crate) struct SegmentList {
    pub(crate) segments: Vec<Segment>,
    pub(super) permits: Vec<BytePermit>,
}

/// Says what a lookup does if the segment is itself a link or a manifest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NamedBy {
    /// The segment is what a GET of its key returns.
    StaticManifest,
    /// The segment is what the listing has shown. So a dynamic manifest has only its own bytes.
    Listing,
    /// A link is followed. A manifest is returned itself, to check a writer's rights on its contents.
    Writer,
}

impl<C: ObjectCheck> AuthorisedBucket<C> {
    pub(crate) fn segment_finder(&self) -> SegmentFinder {
        SegmentFinder {
            exchange: self.exchange.clone(),
            namespace: self.name.namespace.clone(),
            home: Arc::clone(&self.bucket),
            is_through_style: self.rights.iter().any(|right| right.is_through_style),
        }
    }
}

impl SegmentFinder {
    /// Finds the latest version of a segment, and joins it if it is a large object.
    ///
    /// # Errors
    /// Those of a GET of the segment; `InvalidSegment` for a bucket of another owner.
    #[boxed]
    pub(crate) async fn find(
        &self,
        name: &BucketName,
        key: &ObjectKey,
        named_by: NamedBy,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        let found = self.try_find(name, key, named_by, body.clone()).await;
        if let Err(error) = &found {
            self.log_refusal(name, key, &body, error).await;
        }
        found
    }

    /// Writes a line into the access log of the segments' bucket, if `error` denies access to `key` there.
    pub(super) async fn log_refusal(&self, name: &BucketName, key: &ObjectKey, body: &BodyRange, error: &S3Error) {
        if error.code != S3ErrorCode::AccessDenied {
            return;
        }
        let mut exchange = self.exchange.clone();
        exchange.renew_deadline();
        let name = QualifiedName { namespace: self.namespace.clone(), name: name.clone() };
        if let Ok(bucket) = look_up(&exchange, &name, Moment::ANY_CACHED).await {
            exchange.begin_line(&bucket, indirect_read(body), key).end(&bucket, Err(error));
        }
    }

    /// Returns the name of the manifest's bucket.
    pub(super) fn home(&self) -> &BucketName {
        &self.home.access.name
    }

    async fn try_find(
        &self,
        name: &BucketName,
        key: &ObjectKey,
        named_by: NamedBy,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        // A style lifts the protection of originals only in its own bucket.
        let is_through_style = self.is_through_style && *name == self.home.access.name;
        let right = Right { is_through_style, ..Right::on_version(READ, key, None) };
        let mut bucket = self.authorise::<WhenFound>(name, right).await?;
        bucket.object_check.is_for_segment = true;
        let symlinks = match named_by {
            NamedBy::StaticManifest => Symlinks::Follow,
            NamedBy::Listing => Symlinks::Keep,
            NamedBy::Writer => Symlinks::FollowToManifest,
        };
        let found = bucket.find_with(symlinks, key, None, body).await?;
        self.require_same_owner(&bucket)?;
        Ok(found)
    }

    /// Lists the segments of a dynamic large object. `place` must be [seen from](SegmentPrefix::seen_from) its bucket.
    ///
    /// # Errors
    /// `AccessDenied`; `NoSuchKey` if the segments' bucket is missing; `InvalidSegment`; `SlowDown`.
    #[boxed]
    pub(crate) async fn list(&self, place: &SegmentPrefix) -> Result<SegmentList, S3Error> {
        self.list_pages(place).await.map_err(|error| match error.code {
            S3ErrorCode::NoSuchBucket | S3ErrorCode::InvalidBucketName => {
                let message = format!("The bucket {} with the segments of this object does not exist.", place.bucket);
                S3Error::with_message(S3ErrorCode::NoSuchKey, message)
            }
            _ => error,
        })
    }

    async fn list_pages(&self, place: &SegmentPrefix) -> Result<SegmentList, S3Error> {
        let right = Right::on(Action::ListBucket, RightTarget::Listing(place.prefix.clone()));
        let mut bucket = self.authorise::<BeforeServing>(&place.bucket, right).await?;
        let mut list = SegmentList::default();
        let mut next = Some(ListPosition::Start);
        // During a migration, a page can be short or empty.
        for _ in 0..DYNAMIC_SEGMENTS_MAX / 10 {
            let Some(after) = next else { return Ok(list) };
            let prefix = Bytes::copy_from_slice(place.prefix.as_bytes());
            let request = ListRequest { prefix, delimiter: Bytes::new(), after, max: PAGE_SEGMENTS };
            bucket.exchange.renew_deadline();
            let page = retry_on_change!(bucket, bucket.list_objects(request.clone()))?;
            self.require_same_owner(&bucket)?;
            if list.segments.len() + page.entries.len() > DYNAMIC_SEGMENTS_MAX as usize {
                break;
            }
            let first = list.segments.len();
            for listed in page.entries {
                list.segments.push(listed_segment(&place.bucket, listed)?);
            }
            list.permits.extend(self.hold(memory_of(&list.segments[first..]))?);
            next = page.next;
        }
        Err(invalid_segment(format!("A dynamic large object can have at most {DYNAMIC_SEGMENTS_MAX} segments.")))
    }

    /// Reserves memory for a list of segments.
    pub(super) fn hold(&self, bytes: u64) -> Result<Option<BytePermit>, S3Error> {
        if bytes <= SEGMENT_LIST_BYTES_UNCOUNTED {
            return Ok(None);
        }
        let is_anonymous = self.exchange.caller.identity().is_none();
        self.exchange.gateway.answers().hold_segment_list(is_anonymous, bytes).map(Some)
    }

    async fn authorise<C: ObjectCheck>(&self, name: &BucketName, right: Right) -> Result<AuthorisedBucket<C>, S3Error> {
        if self.exchange.facts.parts.extensions.get() == Some(&Reach::NamedBucket) && *name != self.home.access.name {
            let message = "The key of a container does not open segments in another one. Use a key of the account.";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
        }
        // A download takes far longer than one deadline allows.
        let mut exchange = self.exchange.clone();
        exchange.renew_deadline();
        let requirements = BucketRequirements {
            name: QualifiedName { namespace: self.namespace.clone(), name: name.clone() },
            rights: vec![right],
            served_in: ServedIn::AnyRegion,
            expected_owner: None,
            freshness: Freshness::Cached,
        };
        let mut bucket = AuthorisedBucket::<C>::find(&exchange, requirements).await?;
        while let Err(refusal) = self.require_same_owner(&bucket) {
            bucket.refuse_or_reload(refusal).await?;
        }
        Ok(bucket)
    }

    fn require_same_owner<C: ObjectCheck>(&self, bucket: &AuthorisedBucket<C>) -> Result<(), S3Error> {
        if bucket.access().owner == self.home.access.owner {
            return Ok(());
        }
        Err(invalid_segment(format!("The segments' bucket {} belongs to another account.", bucket.name())))
    }
}

fn listed_segment(bucket: &BucketName, listed: ListedObject) -> Result<Segment, S3Error> {
    let ListedObject { key, summary, .. } = listed;
    // These stand for objects outside the prefix, on which the writer's rights were never checked.
    if summary.kind == VersionKind::Symlink || matches!(summary.large.as_deref(), Some(LargeBody::Static(_))) {
        let message =
            format!("/{bucket}/{key} is a symlink or a static large object, and cannot be a dynamic segment.");
        return Err(invalid_segment(message));
    }
    let size = summary.size;
    let hash = without_part_count(&summary.etag).to_owned();
    Ok(Segment::Object(ObjectSegment { bucket: bucket.clone(), key, hash, size, ..ObjectSegment::default() }))
}

/// Estimates the memory of `segments` in bytes.
pub(super) fn memory_of(segments: &[Segment]) -> u64 {
    let on_heap = |segment: &Segment| match segment {
        Segment::Data(bytes) => bytes.len(),
        Segment::Object(object) => {
            let texts = [object.bucket.as_str(), object.key.as_str(), &object.hash, &object.content_type];
            texts.map(str::len).iter().sum()
        }
    };
    (size_of_val(segments) + segments.iter().map(on_heap).sum::<usize>()) as u64
}

pub(super) fn invalid_segment(message: String) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidSegment, message)
}
