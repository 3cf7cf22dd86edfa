//! `GetObjectAttributes`

use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::Nothing;
use cairn_objects::ObjectRead;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetObjectAttributes, ObjectAttribute};
use cairn_s3::range::PartNumber;
use cairn_s3::response::{AttributesPart, GetObjectAttributesOutput};

use super::encryption::unlocked;
use super::lookup::find_object;
use super::rows::{facts, wire_class};
use crate::encryption::check_customer_key;
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, retry_on_bucket_change};

/// `GET /b/k?attributes`
pub(crate) async fn get_object_attributes(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    get: GetObjectAttributes,
) -> Result<Answer, S3Error> {
    let body = BodyRange::Nothing(Nothing::default());
    let found = find_object(exchange, bucket, (&get.key, get.version_id), body).await?;
    let shows_checksums = get.wants(ObjectAttribute::Checksum) || get.wants(ObjectAttribute::ObjectParts);
    let found = if shows_checksums {
        unlocked(exchange, found, get.customer_key.as_ref()).await?
    } else {
        check_customer_key(found.version().meta.encryption.as_ref(), get.customer_key.as_ref())?;
        found
    };
    let (parts, is_truncated) = parts(exchange, bucket, &get, &found).await?;
    let mut object = facts(bucket.bucket(), found.version());
    object.settings.storage_class = wire_class(found.version().meta.class);
    Ok(GetObjectAttributesOutput { object, parts, is_truncated }.into_response(&get).into())
}

/// Returns the requested parts, and whether there are more. Skips parts that were uploaded but not listed in
/// `CompleteMultipartUpload`.
async fn parts(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    get: &GetObjectAttributes,
    found: &ObjectRead,
) -> Result<(Vec<AttributesPart>, bool), S3Error> {
    let Some(place) = found.upload_place().filter(|_| get.wants(ObjectAttribute::ObjectParts)) else {
        return Ok((Vec::new(), false));
    };
    let objects = exchange.gateway.objects();
    let max = get.max_parts as usize;
    let mut after = u16::try_from(get.part_number_marker).unwrap_or(u16::MAX);
    let mut parts = Vec::new();
    loop {
        let window = (after, get.max_parts.saturating_add(1));
        let page = retry_on_bucket_change!(bucket, |view| objects.object_parts(&view, &get.key, place, window))?;
        for row in page.parts {
            after = row.number;
            let number = PartNumber::new(row.number).filter(|_| place.parts.contains(row.number));
            let Some(number) = number else { continue };
            if parts.len() == max {
                return Ok((parts, true));
            }
            let size = row.part.size;
            let checksum = found.part_checksum(row.part).map_err(|error| Refused::from(error).into_answer())?;
            parts.push(AttributesPart { number, size, checksum });
        }
        if !page.more {
            return Ok((parts, false));
        }
    }
}
