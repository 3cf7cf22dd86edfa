//! A PUT that writes the manifest of a large object. A manifest is a small object, so all rules for new objects apply.

use cairn_catalog::format::LARGE_OBJECTS_FORMAT;
use cairn_catalog::rows::{LargeBody, SegmentPrefix, StaticManifest};
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::large_object::NewManifest;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_types::ObjectKey;

use super::{NewKind, output, publish, stage_body};
use crate::access::AuthorisedBucket;
use crate::request::{Exchange, Payload};
use crate::steps::edit::refusal;
use crate::steps::encryption::new_encryption;
use crate::steps::format::require_format;
use crate::steps::manifest::{check_static, present_size, refuse_write_back};
use crate::steps::manifest_contents::require_for_prefix;
use crate::steps::new_object::{Protection, SentChecksum};
use crate::steps::quota::{NewBytes, require_room};

pub(super) async fn store(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    mut put: PutObject,
    manifest: NewManifest,
    mut payload: Payload<'_>,
) -> Result<PutObjectOutput, S3Error> {
    require_format(exchange, LARGE_OBJECTS_FORMAT, "A large object").await?;
    bucket.reload_and_authorise().await?;
    refuse_object_lock(bucket.configuration())?;
    refuse_write_back(bucket.configuration(), &put.key)?;
    let written_in = Some(bucket.name().clone());
    let mut exchange = exchange.clone();
    let mut joined_etag = None;
    let mut large = match manifest {
        NewManifest::Dynamic { bucket: name, prefix } => {
            let prefix = ObjectKey::parse(prefix).map_err(|_| refusal("The prefix of the segments must be a key."))?;
            let place = SegmentPrefix { bucket: name, prefix, ..SegmentPrefix::default() };
            require_for_prefix(bucket, &put.key, &place).await?;
            let size = present_size(bucket, &put.key, &place).await?;
            LargeBody::Dynamic(SegmentPrefix { size, written_in, ..place })
        }
        NewManifest::Static { segments, etag } => {
            let checked = check_static(bucket, &put, &segments, etag.as_ref()).await?;
            payload = Payload::of_bytes(checked.json);
            put.content_md5 = None;
            put.checksum = None;
            joined_etag = Some(checked.etag);
            LargeBody::Static(StaticManifest { written_in, ..checked.row })
        }
    };
    // The lookups may have used up the deadline.
    exchange.renew_deadline();
    bucket.authorise_again().await?;
    let protection = Protection::checked(&exchange, bucket, &put.key, &put.settings, SentChecksum::NoBody).await?;
    let encryption = new_encryption(&exchange, bucket, &put.settings.encryption).await?;
    require_room(bucket, &put.key, NewBytes::Version(&put.precondition), payload.length()).await?;
    let mut body = stage_body(&exchange, bucket, &put, encryption.as_ref(), payload).await?;
    if let (LargeBody::Static(row), Some(etag)) = (&mut large, joined_etag) {
        // The row has the ETag that clients see, so that the shard can decide their conditional writes.
        row.own_etag = body.staged.etag();
        body.staged = body.staged.with_etag(etag);
    }
    if let LargeBody::Dynamic(place) = &mut large
        && place.bucket == *bucket.name()
        && put.key.as_str().starts_with(place.prefix.as_str())
    {
        // The manifest is one of its own segments.
        place.size = place.size.saturating_add(body.staged.measured().size);
    }
    let published = publish(bucket, put, &protection, encryption, &body, NewKind::Manifest(Box::new(large))).await?;
    Ok(output(published, &body))
}

fn refuse_object_lock(bucket: &Bucket) -> Result<(), S3Error> {
    if bucket.settings.object_lock {
        return Err(refusal(
            "A bucket with object lock takes no large objects, because a lock on a manifest would not protect its \
             segments. Use a multipart upload instead.",
        ));
    }
    Ok(())
}
