//! Adds the metadata and tags of each object to a listing, for MinIO's extension `metadata=true`.
//!
//! # Invariants
//! The right to list shows no metadata. Each object is looked up with the rights of HeadObject and GetObjectTagging.

use cairn_catalog::query::BodyRange;
use cairn_model::encryption::{check_customer_key, shown_encryption};
use cairn_s3::header::UserMetadata;
use cairn_s3::response::{ListedMetadata, ObjectEntry};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey, VersionId};
use futures::future::try_join_all;

use crate::access::{Access, DecidedWhenFound, READ, READ_TAGS, Right, ServedIn, Symlinks};
use crate::limits::{LISTED_METADATA_BYTES_MAX, LISTED_METADATA_LOOKUPS_MAX};
use crate::request::Exchange;

/// An object in a page, and its version id if the listing shows versions.
pub(crate) type ListedObject<'a> = (&'a mut ObjectEntry, Option<VersionId>);

/// Adds metadata to the entries of a page. `object_of` returns `None` for common prefixes and delete markers. Returns
/// whether the page was shortened to keep the answer small.
pub(crate) async fn add_metadata<E: Send>(
    exchange: &Exchange,
    bucket: &BucketName,
    entries: &mut Vec<E>,
    object_of: fn(&mut E) -> Option<ListedObject<'_>>,
) -> Result<bool, S3Error> {
    let (mut done, mut bytes) = (0, 0);
    for batch in entries.chunks_mut(LISTED_METADATA_LOOKUPS_MAX) {
        if bytes >= LISTED_METADATA_BYTES_MAX {
            break;
        }
        done += batch.len();
        let mut lookups = Vec::new();
        for (object, version) in batch.iter_mut().filter_map(object_of) {
            lookups.push(fill(exchange, bucket, object, version));
        }
        bytes += try_join_all(lookups).await?.into_iter().sum::<usize>();
    }
    let is_shortened = done < entries.len();
    entries.truncate(done);
    Ok(is_shortened)
}

/// Sets the metadata of one object, and returns its size in bytes.
async fn fill(
    exchange: &Exchange,
    bucket: &BucketName,
    object: &mut ObjectEntry,
    version: Option<VersionId>,
) -> Result<usize, S3Error> {
    object.metadata = match look_up(exchange, bucket, object, version).await {
        Ok(metadata) => metadata.map(Box::new),
        Err(error) => match error.code {
            S3ErrorCode::AccessDenied
            | S3ErrorCode::NoSuchKey
            | S3ErrorCode::NoSuchVersion
            | S3ErrorCode::MethodNotAllowed => None,
            _ => return Err(error),
        },
    };
    Ok(object.metadata.as_ref().map_or(0, |metadata| metadata.xml_bytes()))
}

/// Returns `None` if the object was replaced after it was listed, or if only its customer key (SSE-C) may show it.
async fn look_up(
    exchange: &Exchange,
    bucket: &BucketName,
    listed: &ObjectEntry,
    version_id: Option<VersionId>,
) -> Result<Option<ListedMetadata>, S3Error> {
    let key = ObjectKey::parse(listed.key.clone()).expect("a listed key is valid");
    let rights = vec![Right::on_version(READ, &key, version_id.clone())];
    let access = DecidedWhenFound { bucket: bucket.clone(), rights, served_in: ServedIn::AnyRegion };
    let mut bucket = access.authorise(exchange, None).await?;
    let found = bucket.find_with(Symlinks::Keep, &key, version_id.clone(), BodyRange::Nothing).await?;
    let (version, meta) = (found.version(), &found.version().meta);
    let is_listed = version.last_modified() == listed.last_modified && version.facts.etag == listed.etag;
    if !is_listed || check_customer_key(meta.encryption.as_ref(), None).is_err() {
        return Ok(None);
    }
    let may_read_tags = bucket.may_on_version(&Right::on_version(READ_TAGS, &key, version_id), version);
    let tags = if may_read_tags { meta.tags.as_slice() } else { &[] };
    let (user, encryption) = (
        UserMetadata::from_pairs(meta.user.clone()),
        shown_encryption(meta.encryption.as_ref().filter(|_| meta.large.is_none()), None),
    );
    Ok(Some(ListedMetadata::new(&meta.headers, &user, encryption.as_ref(), tags)))
}
