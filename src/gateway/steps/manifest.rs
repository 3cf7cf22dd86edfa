//! Checks a new manifest of a large object. As with a symlink, its writer must be allowed to read what it stands for:
//! an application might copy the object, or sign a URL for it.

use std::fmt::Write;

use bytes::Bytes;
use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{EncryptionMode, LargeBody, SegmentPrefix, StaticManifest};
use cairn_model::buckets::Bucket;
use cairn_model::encryption::check_customer_key;
use cairn_runtime::boxed;
use cairn_s3::auth::uri_encode_path;
use cairn_s3::encryption::CustomerKey;
use cairn_s3::large_object::{
    NewSegment, ObjectSegment, Segment, joined_etag, joined_size, without_part_count, write_stored,
};
use cairn_s3::limits::{MANIFEST_BYTES_MAX, STATIC_SEGMENTS_MAX};
use cairn_s3::operation::PutObject;
use cairn_s3::range::RequestRange;
use cairn_s3::replication::Switch;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use cairn_types::{BucketName, ObjectKey};
use futures::{StreamExt, TryStreamExt, stream};

use super::bucket_configuration::replication;
use super::edit::refusal;
use super::manifest_contents::{require_for_contents, require_in_replicas};
use crate::access::{AuthorisedBucket, NamedBy, SegmentFinder, too_intricate};
use crate::limits::{JOINED_BYTES_MAX, JOINED_SEGMENTS_MAX, MANIFEST_DEPTH_MAX, SEGMENT_LOOKUPS_AT_ONCE};

/// A static manifest whose segments were all found.
pub(crate) struct CheckedManifest {
    pub(crate) json: Bytes,
    /// The ETag of the joined object.
    pub(crate) etag: ETag,
    /// Lacks the ETag of `json`, which depends on the encryption.
    pub(crate) row: StaticManifest,
}

/// A segment that was looked up.
struct Found {
    /// The error is a line of the refusal.
    segment: Result<Segment, String>,
    /// The segments and levels of manifests within this segment.
    segments: u32,
    depth: u32,
}

/// Refuses a manifest that a migration would write back. The source would get only the manifest's own bytes.
pub(crate) fn refuse_write_back(bucket: &Bucket, key: &ObjectKey) -> Result<(), S3Error> {
    let writes_back = replication::stored(bucket)?.rules.iter().any(|rule| {
        rule.options.write_back.is_some()
            && (rule.s3.status == Switch::Enabled || bucket.migration().is_some())
            && rule.prefixes().iter().any(|prefix| key.as_str().starts_with(prefix))
    });
    if writes_back {
        return Err(refusal(
            "A bucket whose migration writes back takes no large objects, because the source would get the manifest in \
             place of the bytes. Upload the object in one piece, or with a multipart upload.",
        ));
    }
    Ok(())
}

/// Returns the joined size of the objects under the prefix of a new dynamic manifest, without the object `key` that the
/// manifest replaces. A prefix that cannot be joined at present has 0 bytes.
#[boxed]
pub(crate) async fn present_size(
    bucket: &AuthorisedBucket,
    key: &ObjectKey,
    place: &SegmentPrefix,
) -> Result<u64, S3Error> {
    let mut list = match bucket.segment_finder().list(place).await {
        Ok(list) => list,
        Err(error) if matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::InvalidSegment) => return Ok(0),
        Err(error) => return Err(error),
    };
    list.segments
        .retain(|segment| !matches!(segment, Segment::Object(old) if old.bucket == *bucket.name() && old.key == *key));
    joined_size(&list.segments)
        .filter(|size| *size <= JOINED_BYTES_MAX)
        .ok_or_else(|| S3ErrorCode::EntityTooLarge.into())
}

/// Looks up each segment of the static manifest that `put` writes, with the caller's rights.
///
/// # Errors
/// `InvalidRequest`, with one line for each bad segment; `BadDigest` if the joined ETag is not `expected`.
#[boxed]
pub(crate) async fn check_static(
    bucket: &AuthorisedBucket,
    put: &PutObject,
    wanted: &[NewSegment],
    expected: Option<&ETag>,
) -> Result<CheckedManifest, S3Error> {
    check_names(put, wanted)?;
    let finder = bucket.segment_finder();
    let customer = put.settings.encryption.customer_key();
    let look_up = |index: usize| look_up(&finder, &wanted[index], index + 1 == wanted.len(), customer);
    let mut lookups = stream::iter(0..wanted.len()).map(look_up).buffered(SEGMENT_LOOKUPS_AT_ONCE);
    let mut row = StaticManifest::default();
    let mut segments = Vec::new();
    let mut problems = String::new();
    let mut nested = Vec::new();
    while let Some(found) = lookups.try_next().await? {
        row.segments = row.segments.saturating_add(found.segments).saturating_add(1);
        row.depth = row.depth.max(found.depth.saturating_add(1));
        if row.segments > JOINED_SEGMENTS_MAX || row.depth > MANIFEST_DEPTH_MAX {
            return Err(refusal(too_intricate()));
        }
        if let Ok(Segment::Object(object)) = &found.segment
            && found.depth > 0
        {
            nested.push((object.bucket.clone(), object.key.clone()));
        }
        match found.segment {
            Ok(segment) => segments.push(segment),
            Err(line) => writeln!(problems, "{line}").expect("a string takes any text"),
        }
    }
    if !problems.is_empty() {
        return Err(refusal(problems.trim_end()));
    }
    require_in_replicas(bucket, &put.key, &segments).await?;
    require_for_contents(bucket, &put.key, nested, customer).await?;
    let etag = joined_etag(&segments);
    if expected.is_some_and(|expected| !without_part_count(expected).eq_ignore_ascii_case(without_part_count(&etag))) {
        return Err(S3Error::with_message(S3ErrorCode::BadDigest, "The ETag is not that of the segments."));
    }
    let json = write_stored(&segments);
    let size = joined_size(&segments).filter(|size| *size <= JOINED_BYTES_MAX && json.len() <= MANIFEST_BYTES_MAX);
    row.size = size.ok_or(S3ErrorCode::EntityTooLarge)?;
    Ok(CheckedManifest { json, etag, row })
}

fn check_names(put: &PutObject, wanted: &[NewSegment]) -> Result<(), S3Error> {
    let mut count = 0;
    for segment in wanted {
        let NewSegment::Object { bucket, key, .. } = segment else { continue };
        if (bucket, key) == (&put.bucket, &put.key) {
            return Err(refusal("A manifest cannot be its own segment."));
        }
        count += 1;
    }
    if !(1..=STATIC_SEGMENTS_MAX).contains(&count) {
        return Err(refusal(format!("A static manifest must name 1 to {STATIC_SEGMENTS_MAX} objects.")));
    }
    Ok(())
}

async fn look_up(
    finder: &SegmentFinder,
    wanted: &NewSegment,
    is_last: bool,
    customer: Option<&CustomerKey>,
) -> Result<Found, S3Error> {
    let (bucket, key, etag, size, range) = match wanted {
        NewSegment::Data(bytes) => {
            return Ok(Found { segment: Ok(Segment::Data(bytes.clone())), segments: 0, depth: 0 });
        }
        NewSegment::Object { bucket, key, etag, size, range } => (bucket, key, etag.as_ref(), *size, *range),
    };
    let found = finder.find(bucket, key, NamedBy::StaticManifest, BodyRange::Nothing).await.and_then(|found| {
        let encryption = found.version().meta.encryption.as_ref();
        let needs_customer = encryption.is_some_and(|row| row.mode == EncryptionMode::Customer);
        check_customer_key(encryption, customer.filter(|_| needs_customer)).map(|()| found)
    });
    let found = match found {
        Ok(found) => found,
        Err(error) if error.code.status().is_client_error() => {
            return Ok(Found {
                segment: Err(line(bucket, key, &error.code.status().to_string())),
                segments: 0,
                depth: 0,
            });
        }
        Err(error) => return Err(error),
    };
    let version = found.version();
    let (segments, depth) = match (version.large(), found.joined()) {
        (Some(LargeBody::Static(manifest)), _) => (manifest.segments, manifest.depth),
        (_, Some(joined)) => (joined.list().await?.segments.len() as u32, 1),
        (_, None) => (0, 0),
    };
    let content_type = found.headers().content_type.unwrap_or(Bytes::from_static(b"application/octet-stream"));
    let object = ObjectSegment {
        bucket: bucket.clone(),
        key: key.clone(),
        hash: without_part_count(&version.facts.etag).to_owned(),
        size: version.facts.size,
        range: None,
        content_type: String::from_utf8_lossy(&content_type).into_owned(),
        // Swift writes microseconds and no zone.
        last_modified: version.last_modified().to_string().replace('Z', "000"),
        is_static_manifest: matches!(version.large(), Some(LargeBody::Static(_))),
    };
    let segment = Expected { etag, size, range, is_last }.check(object);
    Ok(Found { segment: segment.map_err(|reason| line(bucket, key, reason)), segments, depth })
}

fn line(bucket: &BucketName, key: &ObjectKey, reason: &str) -> String {
    format!("/{bucket}/{}, {reason}", uri_encode_path(key.as_bytes()))
}

/// A client's statements about a segment.
#[derive(Clone, Copy, Default)]
struct Expected<'a> {
    etag: Option<&'a ETag>,
    size: Option<u64>,
    range: Option<RequestRange>,
    is_last: bool,
}

impl Expected<'_> {
    /// Cuts `object` to the range. The errors have the words that clients of Swift know.
    fn check(self, mut object: ObjectSegment) -> Result<Segment, &'static str> {
        if let Some(range) = self.range {
            let range = range.resolve(object.size).map_err(|_| "Unsatisfiable Range")?;
            object.range = Some(range).filter(|range| range.len < object.size);
        }
        if object.size == 0 && !self.is_last {
            Err("Too small; each segment must be at least 1 byte.")
        } else if self.size.is_some_and(|size| size != object.size) {
            Err("Size Mismatch")
        } else if self.etag.is_some_and(|etag| !without_part_count(etag).eq_ignore_ascii_case(&object.hash)) {
            Err("Etag Mismatch")
        } else {
            Ok(Segment::Object(object))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ETag, Expected, ObjectSegment, RequestRange, Segment};

    const HASH: &str = "d41d8cd98f00b204e9800998ecf8427e";

    fn object(size: u64) -> ObjectSegment {
        ObjectSegment { size, hash: HASH.to_owned(), ..ObjectSegment::default() }
    }

    #[test]
    fn a_segment_must_be_what_the_client_expects() {
        let nothing = Expected::default();
        let with_count = ETag::new(format!("{HASH}-2"));
        assert!(Expected { etag: Some(&with_count), size: Some(5), ..nothing }.check(object(5)).is_ok());
        assert_eq!(Expected { etag: Some(&ETag::new("e")), ..nothing }.check(object(5)), Err("Etag Mismatch"));
        assert_eq!(Expected { size: Some(4), ..nothing }.check(object(5)), Err("Size Mismatch"));
        assert!(nothing.check(object(0)).is_err());
        assert!(Expected { is_last: true, ..nothing }.check(object(0)).is_ok());
    }

    #[test]
    fn a_range_is_resolved_and_dropped_if_it_covers_the_object() {
        let cut = |range| Expected { range: Some(range), ..Expected::default() }.check(object(5));
        assert_eq!(cut(RequestRange::Last(2)).map(|segment| segment.length()), Ok(2));
        assert_eq!(cut(RequestRange::FromTo(0, 9)), Ok(Segment::Object(object(5))));
        assert_eq!(cut(RequestRange::From(5)), Err("Unsatisfiable Range"));
    }
}
