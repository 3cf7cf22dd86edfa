//! Gives the dynamic large objects in a listing the size and the ETag of their segments. Tools trust listed sizes, and
//! would copy such an object as an empty file.
//!
//! # Invariants
//! Each prefix is listed with the caller's rights. No object is listed with less than the size that it had when its
//! manifest was written.

use cairn_catalog::rows::SegmentPrefix;
use cairn_s3::large_object::{LargeObject, joined_etag, joined_size};
use cairn_s3::response::{ObjectEntry, ObjectType};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use futures::future::try_join_all;

use super::listed_metadata::ListedObject;
use crate::access::{AuthorisedBucket, SegmentFinder};
use crate::limits::{DYNAMIC_SEGMENTS_MAX, JOINED_BYTES_MAX, LISTED_SEGMENTS_MAX, SEGMENT_LOOKUPS_AT_ONCE};

/// Resolves the dynamic manifests of a page. Returns whether the page was shortened to bound the work.
pub(crate) async fn join_dynamic<E: Send>(
    bucket: &AuthorisedBucket,
    entries: &mut Vec<E>,
    object_of: fn(&mut E) -> Option<ListedObject<'_>>,
) -> Result<bool, S3Error> {
    let mut manifests = Vec::new();
    for (index, entry) in entries.iter_mut().enumerate() {
        if let Some((object, _)) = object_of(entry)
            && let Some(place) = place_of(object)
        {
            manifests.push((index, object, place));
        }
    }
    let mut cost = 0;
    let mut end = None;
    for batch in manifests.chunks_mut(SEGMENT_LOOKUPS_AT_ONCE) {
        if cost >= LISTED_SEGMENTS_MAX {
            end = Some(batch[0].0);
            break;
        }
        let finder = bucket.segment_finder();
        let mut lookups = Vec::new();
        for (_, object, place) in batch {
            lookups.push(resolve(&finder, object, place));
        }
        cost += Box::pin(try_join_all(lookups)).await?.into_iter().sum::<usize>();
    }
    entries.truncate(end.unwrap_or(entries.len()));
    Ok(end.is_some())
}

fn place_of(object: &ObjectEntry) -> Option<SegmentPrefix> {
    let manifest = object.large.as_ref()?;
    let LargeObject::Dynamic { container, prefix } = &manifest.object else { return None };
    let prefix = ObjectKey::parse(prefix.clone()).ok()?;
    Some(SegmentPrefix { bucket: container.clone(), prefix, size: manifest.joined_size, ..SegmentPrefix::default() })
}

/// Returns the number of segments that were listed, or an upper bound.
async fn resolve(finder: &SegmentFinder, object: &mut ObjectEntry, place: &SegmentPrefix) -> Result<usize, S3Error> {
    object.size = object.size.max(place.size);
    let list = match finder.list(place).await {
        Ok(list) => list,
        Err(error) if error.code == S3ErrorCode::InvalidSegment => return Ok(DYNAMIC_SEGMENTS_MAX as usize),
        Err(error) if matches!(error.code.status().as_u16(), 403 | 404) => return Ok(0),
        Err(error) => return Err(error),
    };
    if let Some(size) = joined_size(&list.segments).filter(|size| *size <= JOINED_BYTES_MAX) {
        object.size = size.max(place.size);
        object.etag = joined_etag(&list.segments);
        object.object_type = ObjectType::Multipart;
    }
    Ok(list.segments.len())
}
