//! `?ownershipControls`. The object ownership rule is stored in two forms. The first is a setting in the bucket's row,
//! which every write reads. The second is a document, which exists only if the rule was set explicitly.

use bytes::Bytes;
use cairn_catalog::rows::{BucketSettings, Ownership};
use cairn_s3::configuration::OwnershipControls;
use cairn_s3::operation::{BucketConfiguration, ObjectOwnership};
use cairn_s3::response::{GetBucketOwnershipControlsOutput, Response};
use cairn_s3::{S3Error, S3ErrorCode};

use super::{Change, unreadable_document};
use crate::buckets::Bucket;

pub(super) fn shown(bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    use ObjectOwnership::{BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter};
    let kind = BucketConfiguration::OwnershipControls;
    let Some(stored) = bucket.document(kind.parameter()) else { return Ok(None) };
    let all = [BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter];
    let known = all.into_iter().find(|known| known.as_str().as_bytes() == &stored[..]);
    let object_ownership = known.ok_or_else(|| unreadable_document(kind))?;
    Ok(Some(GetBucketOwnershipControlsOutput { object_ownership }.into_response()))
}

/// Sets the rule.
///
/// # Errors
/// `InvalidBucketAclWithObjectOwnership` if the rule disables ACLs while the bucket's ACL grants something to anyone
/// but the owner.
pub(super) fn change(bucket: &Bucket, document: &[u8]) -> Result<Change, S3Error> {
    let OwnershipControls { object_ownership } = OwnershipControls::parse(document)?;
    let ownership = setting(object_ownership);
    let access = &bucket.access;
    let grants_others = access.acl.as_ref().is_some_and(|acl| acl.grants_others(&access.owner));
    if ownership == Ownership::BucketOwnerEnforced && grants_others {
        return Err(S3ErrorCode::InvalidBucketAclWithObjectOwnership.into());
    }
    let settings = BucketSettings { ownership, ..bucket.settings.clone() };
    Ok(Change::with_settings(Bytes::from_static(object_ownership.as_str().as_bytes()), settings))
}

/// Removes the rule. Then the account that writes an object owns it.
pub(super) fn removal(bucket: &Bucket) -> Change {
    Change::removal_with(BucketSettings { ownership: Ownership::ObjectWriter, ..bucket.settings.clone() })
}

pub(in crate::handlers) fn setting(rule: ObjectOwnership) -> Ownership {
    match rule {
        ObjectOwnership::ObjectWriter => Ownership::ObjectWriter,
        ObjectOwnership::BucketOwnerPreferred => Ownership::BucketOwnerPreferred,
        ObjectOwnership::BucketOwnerEnforced => Ownership::BucketOwnerEnforced,
    }
}
