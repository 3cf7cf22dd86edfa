//! `?ownershipControls`. The object ownership rule is stored in two forms. The first is a setting in the bucket's row,
//! which every write reads. The second is a document, which exists only if the rule was set explicitly.

use bytes::Bytes;
use cairn_catalog::rows::BucketSettings;
use cairn_model::buckets::Bucket;
use cairn_s3::configuration::OwnershipControls;
use cairn_s3::operation::{BucketConfiguration, GetBucketOwnershipControlsOutput};
use cairn_s3::response::{IntoResponse, Response};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ObjectOwnership;

use super::{Change, unreadable_document};

const KIND: BucketConfiguration = BucketConfiguration::OwnershipControls;

/// Returns the rule, or `None` if it was not set explicitly.
pub(crate) fn response(bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    let Some(stored) = bucket.document(KIND.parameter()) else { return Ok(None) };
    let known = str::from_utf8(stored).ok().and_then(ObjectOwnership::from_name);
    let object_ownership = known.ok_or_else(|| unreadable_document(KIND))?;
    Ok(Some(GetBucketOwnershipControlsOutput { object_ownership }.into_response()))
}

/// Sets the rule.
///
/// # Errors
/// `InvalidBucketAclWithObjectOwnership` if the rule disables ACLs while the bucket's ACL grants something to anyone
/// but the owner.
pub(crate) fn change(bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    let OwnershipControls { object_ownership: ownership } = OwnershipControls::parse(document)?;
    let access = &bucket.access;
    let grants_others = access.acl.as_ref().is_some_and(|acl| acl.grants_others(&access.owner));
    if ownership == ObjectOwnership::BucketOwnerEnforced && grants_others {
        return Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into());
    }
    let settings = BucketSettings { ownership, ..bucket.settings.clone() };
    Ok(Change::set(KIND, document_to_store(ownership)).with_settings(settings))
}

/// Removes the rule. Then the account that writes an object owns it.
pub(crate) fn removal(bucket: &Bucket) -> Change {
    Change::remove(KIND)
        .with_settings(BucketSettings { ownership: ObjectOwnership::ObjectWriter, ..bucket.settings.clone() })
}

pub(crate) fn document_to_store(ownership: ObjectOwnership) -> Bytes {
    Bytes::from_static(ownership.as_str().as_bytes())
}
