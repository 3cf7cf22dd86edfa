//! Presents the manifest of a large object as a version whose body is the joined segments.
//!
//! # Invariants
//! A segment is read only if it has the size and the ETag that its list names. So a stream returns exactly the bytes
//! that the large object's ETag stands for, or ends with an error. Segments are opened one at a time.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{BodyFacts, EncryptionMode, LargeBody, SegmentPrefix};
use cairn_encryption::SealingKey;
use cairn_objects::{ForeignBody, OpenVersion, StreamError};
use cairn_runtime::boxed;
use cairn_s3::encryption::CustomerKey;
use cairn_s3::large_object::{ObjectSegment, Segment, joined_etag, joined_size, parse_stored, without_part_count};
use cairn_s3::limits::MANIFEST_BYTES_MAX;
use cairn_s3::{S3Error, S3ErrorCode};
use futures::future::{self, BoxFuture};
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt};
use tokio::sync::OnceCell;

use super::segments::{NamedBy, SegmentFinder, SegmentList, invalid_segment, memory_of};
use super::{Admitted, AuthorisedBucket, WhenFound};
use crate::limits::{ANSWER_PIECE_BYTES, JOINED_BYTES_MAX, JOINED_SEGMENTS_MAX, MANIFEST_DEPTH_MAX};
use crate::request::CallFailure;
use crate::steps::encryption::unlocked;

type Pieces = BoxStream<'static, Result<Bytes, S3Error>>;

/// The body of a large object.
#[derive(Clone)]
pub(crate) struct Joined(Arc<Shared>);

struct Shared {
    finder: SegmentFinder,
    manifest: OpenVersion,
    size: u64,
    named_by: NamedBy,
    /// A static manifest is read with the first byte, so a HEAD costs no more than that of any object.
    list: OnceCell<Arc<SegmentList>>,
    keys: OnceLock<Keys>,
    /// The destination, if the request is a copy.
    copy_to: OnceLock<AuthorisedBucket>,
}

struct Keys {
    of_manifest: Option<SealingKey>,
    /// Opens each segment that has a customer's key.
    of_customer: Option<CustomerKey>,
}

/// How far one stream has gone into nested manifests.
#[derive(Clone, Default)]
struct Nesting {
    depth: u32,
    /// The entries of all lists that the stream has used.
    segments: Arc<AtomicUsize>,
}

impl AuthorisedBucket<WhenFound> {
    /// Replaces the body of an admitted manifest by its segments.
    #[boxed]
    pub(super) async fn join(&self, admitted: Admitted, body: &BodyRange) -> Result<Admitted, S3Error> {
        let finder = self.segment_finder();
        let version = admitted.version();
        let (size, etag, list) = match version.large() {
            None => return Ok(admitted),
            Some(LargeBody::Static(manifest)) => (Some(manifest.size), version.facts.etag.clone(), None),
            Some(LargeBody::Dynamic(place)) => {
                let list = self.list_all(&finder, &place.seen_from(self.name()), body).await?;
                (
                    joined_size(&list.segments).map(|size| size.max(place.size)),
                    joined_etag(&list.segments),
                    Some(Arc::new(list)),
                )
            }
        };
        let size = size.filter(|size| *size <= JOINED_BYTES_MAX);
        let size = size.ok_or_else(|| invalid_segment("The segments are too large together.".to_owned()))?;
        if !self.object_check.is_for_segment {
            self.exchange.note_object_size(size);
        }
        let joined = Joined(Arc::new(Shared {
            finder,
            manifest: admitted.found.clone(),
            size,
            named_by: if list.is_some() { NamedBy::Listing } else { NamedBy::StaticManifest },
            list: OnceCell::new_with(list),
            keys: OnceLock::new(),
            copy_to: OnceLock::new(),
        }));
        let facts = BodyFacts { size, etag, ..BodyFacts::default() };
        let found = admitted.found.with_body(facts, Arc::new(joined.clone()));
        // Each segment is billed in its own class.
        Ok(Admitted { link: admitted.link, joined: Some(joined), ..Admitted::new(found) })
    }

    /// Lets the next lookup find a dynamic large object that has lost segments. Only for a request that reads no bytes.
    pub(crate) fn accept_missing_segments(&mut self) {
        self.object_check.accepts_missing_segments = true;
    }

    /// Lists the segments of a dynamic manifest. Fails if they have fewer bytes than when the manifest was written.
    async fn list_all(
        &self,
        finder: &SegmentFinder,
        place: &SegmentPrefix,
        body: &BodyRange,
    ) -> Result<SegmentList, S3Error> {
        let is_lenient = self.object_check.accepts_missing_segments && matches!(body, BodyRange::Nothing);
        let list = match finder.list(place).await {
            Ok(list) => list,
            Err(error) if error.code == S3ErrorCode::NoSuchKey && place.size > 0 => SegmentList::default(),
            Err(error) if error.code == S3ErrorCode::InvalidSegment && is_lenient => SegmentList::default(),
            Err(error) => {
                finder.log_refusal(&place.bucket, &place.prefix, body, &error).await;
                return Err(error);
            }
        };
        match joined_size(&list.segments) {
            Some(size) if size < place.size && !is_lenient => Err(invalid_segment(format!(
                "The segments under /{}/{} have {size} of this object's {} bytes. Upload the missing segments, or PUT \
                 the manifest again.",
                place.bucket, place.prefix, place.size
            ))),
            Some(_) | None => Ok(list),
        }
    }
}

impl Admitted {
    /// Returns the body of a large object whose manifest was followed.
    pub(crate) fn joined(&self) -> Option<&Joined> {
        self.joined.as_ref()
    }

    /// Works like [`Self::named`], but a manifest has its stored size and ETag.
    pub(crate) fn named_as_stored(&self) -> &OpenVersion {
        match (&self.link, &self.joined) {
            (None, Some(joined)) => &joined.0.manifest,
            _ => self.named(),
        }
    }
}

impl Joined {
    pub(super) fn unlock(&self, of_manifest: Option<SealingKey>, of_customer: Option<&CustomerKey>) {
        self.0.keys.get_or_init(|| Keys { of_manifest, of_customer: of_customer.cloned() });
    }

    /// Makes each segment pass the access check of a copy to `destination`, as if the copy had named that segment.
    pub(in crate::access) fn copy_to(&self, destination: &AuthorisedBucket) {
        self.0.copy_to.get_or_init(|| destination.clone());
    }

    /// Returns the segments. A static manifest must be unlocked.
    pub(crate) async fn list(&self) -> Result<Arc<SegmentList>, S3Error> {
        self.0.list.get_or_try_init(|| self.read_manifest()).await.cloned()
    }

    async fn read_manifest(&self) -> Result<Arc<SegmentList>, S3Error> {
        let Shared { finder, manifest, keys, .. } = &*self.0;
        let key = keys.get().and_then(|keys| keys.of_manifest.clone());
        read_list(finder, manifest.clone().unlocked(key).map_err(failed)?).await.map(Arc::new)
    }

    fn stream(&self, range: Range<u64>, outer: Nesting) -> Pieces {
        let this = self.clone();
        let opening = async move {
            let list = this.list().await?;
            let nesting = outer.enter(list.segments.len())?;
            let cuts = cuts(&list.segments, &range);
            let open = move |(index, bytes): (usize, Range<u64>)| match &list.segments[index] {
                Segment::Data(data) => copied_pieces(data, bytes, Arc::clone(&list)).map(Ok).boxed(),
                Segment::Object(object) => {
                    this.clone().open(object.clone(), bytes, nesting.clone()).try_flatten_stream().boxed()
                }
            };
            Ok(stream::iter(cuts).flat_map(open))
        };
        opening.try_flatten_stream().boxed()
    }

    /// Streams `bytes` of the object that `segment` names.
    async fn open(self, segment: ObjectSegment, bytes: Range<u64>, nesting: Nesting) -> Result<Pieces, S3Error> {
        let Shared { finder, named_by, keys, copy_to, .. } = &*self.0;
        let found = finder.find(&segment.bucket, &segment.key, *named_by, BodyRange::From(bytes.start)).await;
        let found = found.map_err(|error| match error.code {
            S3ErrorCode::NoSuchKey
            | S3ErrorCode::NoSuchBucket
            | S3ErrorCode::InvalidBucketName
            | S3ErrorCode::InvalidTargetType => {
                invalid_segment(format!("The segment {} is missing. Upload the object again.", segment.path()))
            }
            _ => error,
        })?;
        let facts = &found.version().facts;
        if facts.size != segment.size || without_part_count(&facts.etag) != segment.hash {
            return Err(invalid_segment(format!("The segment {} has changed.", segment.path())));
        }
        if let Some(destination) = copy_to.get() {
            destination.check_copied_segment(&segment.bucket, found.followed_to().unwrap_or(&segment.key)).await?;
            found.joined().inspect(|inner| inner.copy_to(destination));
        }
        let customer = keys.get().and_then(|keys| keys.of_customer.as_ref());
        let encryption = found.version().meta.encryption.as_ref();
        let needs_customer = encryption.is_some_and(|row| row.mode == EncryptionMode::Customer);
        let mut exchange = finder.exchange.clone();
        exchange.renew_deadline();
        let found = unlocked(&exchange, found, customer.filter(|_| needs_customer)).await?;
        found.check_readable().map_err(|error| {
            let mut error = failed(error);
            error.message = format!("The segment {} is archived. Restore each segment first.", segment.path()).into();
            error
        })?;
        if let Some(inner) = found.joined() {
            return Ok(inner.stream(bytes, nesting));
        }
        let retrieval = found.retrieval().clone();
        Ok(found.stream(bytes).inspect_ok(move |piece| retrieval.count(piece.len() as u64)).map_err(failed).boxed())
    }
}

impl ForeignBody for Joined {
    fn read(&self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, StreamError>> {
        self.stream(range, Nesting::default()).map_err(StreamError::Segment).boxed()
    }

    fn parts_count(&self) -> Option<u32> {
        None
    }

    fn find_part(&self, _: u16) -> BoxFuture<'_, Result<Range<u64>, StreamError>> {
        future::ok(0..self.0.size).boxed()
    }
}

impl Nesting {
    /// Goes into a manifest with `count` segments.
    fn enter(self, count: usize) -> Result<Self, S3Error> {
        let total = self.segments.fetch_add(count, Ordering::Relaxed) + count;
        if self.depth >= MANIFEST_DEPTH_MAX || total > JOINED_SEGMENTS_MAX as usize {
            return Err(invalid_segment(too_intricate()));
        }
        Ok(Self { depth: self.depth + 1, ..self })
    }
}

/// Reads the segments that an unlocked static manifest names, as seen from its present bucket.
pub(super) async fn read_list(finder: &SegmentFinder, manifest: OpenVersion) -> Result<SegmentList, S3Error> {
    let damaged = || invalid_segment("The manifest of this large object cannot be understood.".to_owned());
    let Some(LargeBody::Static(row)) = manifest.version().large() else { return Err(damaged()) };
    if manifest.size() > MANIFEST_BYTES_MAX as u64 {
        return Err(damaged());
    }
    // The bytes, their JSON values and the list exist at the same time.
    let _while_parsing = finder.hold(3 * manifest.size())?;
    let json = manifest.stream(0..manifest.size()).map_ok(Vec::from).try_concat().await.map_err(failed)?;
    let mut segments = parse_stored(&json).filter(|list| joined_size(list) == Some(row.size)).ok_or_else(damaged)?;
    for segment in &mut segments {
        if let Segment::Object(object) = segment
            && row.written_in.as_ref() == Some(&object.bucket)
        {
            object.bucket = finder.home().clone();
        }
    }
    let permits = finder.hold(memory_of(&segments))?.into_iter().collect();
    Ok(SegmentList { segments, permits })
}

/// Streams `range` of `data`, and keeps `permit` until the end. Each piece is a copy, because a slice in the queue of a
/// stalled connection would keep all of `data` in memory after the permit is gone.
pub(super) fn copied_pieces<P: Send + 'static>(
    data: &Bytes,
    range: Range<u64>,
    permit: P,
) -> BoxStream<'static, Bytes> {
    let rest = data.slice(range.start as usize..range.end as usize);
    let next = |(mut rest, permit): (Bytes, P)| {
        let piece = Bytes::copy_from_slice(&rest.split_to(ANSWER_PIECE_BYTES.min(rest.len())));
        future::ready((!piece.is_empty()).then_some((piece, (rest, permit))))
    };
    stream::unfold((rest, permit), next).boxed()
}

/// Returns the message for a large object that passes the limits on nesting.
pub(crate) fn too_intricate() -> String {
    format!(
        "A large object can have at most {MANIFEST_DEPTH_MAX} levels of manifests, with {JOINED_SEGMENTS_MAX} segments \
         in all."
    )
}

/// Returns the segments that hold bytes of `range`: the index of each, and the offsets within its object or data.
fn cuts(segments: &[Segment], range: &Range<u64>) -> Vec<(usize, Range<u64>)> {
    let mut cuts = Vec::new();
    let mut start = 0;
    for (index, segment) in segments.iter().enumerate() {
        let end = start + segment.length();
        let wanted = range.start.max(start)..range.end.min(end);
        if !wanted.is_empty() {
            let skipped = if let Segment::Object(object) = segment { object.bytes().offset } else { 0 };
            cuts.push((index, wanted.start - start + skipped..wanted.end - start + skipped));
        }
        start = end;
    }
    cuts
}

fn failed(error: StreamError) -> S3Error {
    CallFailure::from(error).into()
}

#[cfg(test)]
mod tests {
    use cairn_s3::range::ByteRange;

    use super::{JOINED_SEGMENTS_MAX, MANIFEST_DEPTH_MAX, Nesting, ObjectSegment, Segment, cuts};

    #[test]
    fn a_range_is_cut_along_segments_and_skips_empty_ones() {
        let object = |size, range| Segment::Object(ObjectSegment { size, range, ..ObjectSegment::default() });
        let middle = Some(ByteRange { offset: 10, len: 3 });
        let segments = [object(4, None), object(0, None), object(20, middle), Segment::Data("xy".into())];
        assert_eq!(cuts(&segments, &(0..9)), [(0, 0..4), (2, 10..13), (3, 0..2)]);
        assert_eq!(cuts(&segments, &(3..5)), [(0, 3..4), (2, 10..11)]);
        assert_eq!(cuts(&segments, &(7..8)), [(3, 0..1)]);
    }

    #[test]
    fn depth_is_counted_along_a_path_and_segments_over_all_paths() {
        let enter = |levels| (0..levels).try_fold(Nesting::default(), |nesting, _| nesting.enter(1));
        assert!(enter(MANIFEST_DEPTH_MAX).is_ok());
        assert!(enter(MANIFEST_DEPTH_MAX + 1).is_err());
        let top = Nesting::default().enter(2).expect("within the limits");
        assert!(top.clone().enter(JOINED_SEGMENTS_MAX as usize - 2).is_ok());
        assert!(top.enter(1).is_err());
    }
}
