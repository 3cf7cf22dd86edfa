//! The table of the condition keys that each operation has.
//!
//! A client can add parameters and headers that its operation ignores. Such a value must not satisfy a condition. For
//! example, `?prefix=home/ann/` on a GET of Bob's object must not match `s3:prefix`. So a key that is not in the
//! operation's row is absent. A row may list a key only if the operation obeys or refuses every value of that key.
//!
//! The rows follow AWS's Service Authorization Reference. `docs/reference/conditions.md` shows them, and names the
//! differences.

use cairn_policy::{Action, KeyGroup};
use cairn_s3::acl::RequestedAcl;
use cairn_s3::operation::{CopyMetadata, Operation};

use crate::request::OperationKeys;

pub(crate) const NO_KEYS: OperationKeys = OperationKeys {
    actions: &[],
    of_request: &[],
    of_upload: &[],
    creates_object: None,
    replaces_metadata: false,
    has_callback: false,
};

/// The actions that a write needs for the object and for its settings.
const NEW_OBJECT: &[Action] = &[
    Action::PutObject,
    Action::PutObjectAcl,
    Action::PutObjectTagging,
    Action::PutObjectRetention,
    Action::PutObjectLegalHold,
];
const NEW_BUCKET: &[Action] = &[
    Action::CreateBucket,
    Action::PutBucketAcl,
    Action::PutBucketOwnershipControls,
    Action::PutBucketObjectLockConfiguration,
    Action::PutBucketVersioning,
    Action::TagResource,
];
const DELETION: &[Action] = &[Action::DeleteObject, Action::DeleteObjectVersion, Action::BypassGovernanceRetention];
const READING: &[Action] =
    &[Action::GetObject, Action::GetObjectVersion, Action::GetObjectAttributes, Action::GetObjectVersionAttributes];

pub(crate) fn condition_keys_of(operation: &Operation) -> OperationKeys {
    // A form names its callback in a field, which is read later.
    let has_callback = match operation {
        Operation::PutObject(put) => put.callback.is_some(),
        Operation::CompleteMultipartUpload(complete) => complete.callback.is_some(),
        _ => false,
    };
    OperationKeys { has_callback, ..row_of(operation) }
}

/// Returns the row of an operation. A new operation does not compile until it has one.
fn row_of(operation: &Operation) -> OperationKeys {
    use KeyGroup::{
        Acl, CopySource, CustomerKey, Delimiter, Encryption, IfMatch, IfNoneMatch, LegalHold, MaxKeys,
        MetadataDirective, Ownership, Prefix, Retention, Storage, Tags,
    };
    match operation {
        Operation::PutObject(_) => {
            creates_object(&[Acl, Tags, Storage, Retention, LegalHold, Encryption, CustomerKey, IfMatch, IfNoneMatch])
        }
        Operation::ProcessObject(_) => creates_object(&[Acl, Tags, Storage, Encryption, IfMatch, IfNoneMatch]),
        Operation::PostObject(_) => {
            creates_object(&[Acl, Tags, Storage, Retention, LegalHold, Encryption, CustomerKey])
        }
        Operation::AppendObject(_) => creates_object(&[Acl, Tags, Storage, Encryption]),
        Operation::PutSymlink(_) => creates_object(&[Acl, Tags, Storage, Encryption, IfNoneMatch]),
        Operation::CopyObject(copy) => OperationKeys {
            replaces_metadata: copy.metadata != CopyMetadata::Copy,
            ..creates_object(&[
                Acl,
                Tags,
                Storage,
                Retention,
                LegalHold,
                Encryption,
                CustomerKey,
                IfMatch,
                IfNoneMatch,
                CopySource,
                MetadataDirective,
            ])
        },
        // A rename presents the settings that the object keeps.
        Operation::RenameObject(_) => {
            creates_object(&[Acl, Tags, Storage, Encryption, CustomerKey, IfMatch, IfNoneMatch])
        }

        Operation::CreateMultipartUpload(_) => {
            prepares_object(&[Acl, Tags, Storage, Retention, LegalHold, Encryption, CustomerKey])
        }
        Operation::UploadPart(_) => with_upload(prepares_object(&[])),
        Operation::UploadPartCopy(_) => with_upload(prepares_object(&[CopySource])),
        // The ACL of the request replaces that of the upload.
        Operation::CompleteMultipartUpload(complete) if complete.acl != RequestedAcl::Unspecified => {
            with_upload(creates_object(&[Acl, IfMatch, IfNoneMatch]))
        }
        Operation::CompleteMultipartUpload(_) => with_upload(creates_object(&[IfMatch, IfNoneMatch])),

        Operation::GetObject(_)
        | Operation::HeadObject(_)
        | Operation::GetObjectAttributes(_)
        | Operation::SelectObjectContent(_) => keys(READING, &[CustomerKey]),
        Operation::DeleteObject(_) | Operation::DeleteObjects(_) => keys(DELETION, &[IfMatch]),
        Operation::PutObjectAcl(_) => keys(&[Action::PutObjectAcl, Action::PutObjectVersionAcl], &[Acl]),
        Operation::PutObjectTagging(_) => keys(&[Action::PutObjectTagging, Action::PutObjectVersionTagging], &[Tags]),
        Operation::PutObjectRetention(_) => {
            keys(&[Action::PutObjectRetention, Action::BypassGovernanceRetention], &[Retention])
        }
        Operation::PutObjectLegalHold(_) => keys(&[Action::PutObjectLegalHold], &[LegalHold]),
        Operation::UpdateObjectEncryption(_) => keys(&[Action::UpdateObjectEncryption], &[Encryption]),

        Operation::ListObjects(_) | Operation::ListObjectsV2(_) => {
            keys(&[Action::ListBucket], &[Prefix, Delimiter, MaxKeys])
        }
        Operation::ListObjectVersions(_) => keys(&[Action::ListBucketVersions], &[Prefix, Delimiter, MaxKeys]),
        Operation::ListMultipartUploads(_) => keys(&[Action::ListBucketMultipartUploads], &[Prefix, Delimiter]),
        Operation::ListBuckets(_) => keys(&[Action::ListAllMyBuckets], &[Prefix]),

        Operation::CreateBucket(_) => keys(NEW_BUCKET, &[Acl, Ownership]),
        Operation::PutBucketAcl(_) | Operation::UpdateBucket(_) => keys(&[Action::PutBucketAcl], &[Acl]),

        Operation::AbortMultipartUpload(_)
        | Operation::GetPart(_)
        | Operation::GetSymlink(_)
        | Operation::ListParts(_)
        | Operation::GetObjectAcl(_)
        | Operation::GetObjectTagging(_)
        | Operation::DeleteObjectTagging(_)
        | Operation::GetObjectRetention(_)
        | Operation::GetObjectLegalHold(_)
        | Operation::RestoreObject(_)
        | Operation::CleanRestoredObject(_)
        | Operation::HeadBucket(_)
        | Operation::DeleteBucket(_)
        | Operation::GetBucketInfo(_)
        | Operation::GetBucketStat(_)
        | Operation::DescribeBucket(_)
        | Operation::DescribeAccount(_)
        | Operation::UpdateAccount(_)
        | Operation::DescribeRegions(_)
        | Operation::GetBucketLocation(_)
        | Operation::GetBucketAcl(_)
        | Operation::PostBucketLogging(_)
        | Operation::PostBucketReplication(_)
        | Operation::GetBucketConfiguration(_)
        | Operation::PutBucketConfiguration(_)
        | Operation::DeleteBucketConfiguration(_)
        | Operation::GetAccountPublicAccessBlock(_)
        | Operation::PutAccountPublicAccessBlock(_)
        | Operation::DeleteAccountPublicAccessBlock(_)
        | Operation::ListTagsForResource(_)
        | Operation::ListenBucketNotification(_)
        | Operation::TagResource(_)
        | Operation::UntagResource(_)
        | Operation::Sts(_)
        | Operation::PreflightRequest(_) => NO_KEYS,
    }
}

fn keys(actions: &'static [Action], of_request: &'static [KeyGroup]) -> OperationKeys {
    OperationKeys { actions, of_request, ..NO_KEYS }
}

fn creates_object(of_request: &'static [KeyGroup]) -> OperationKeys {
    OperationKeys { creates_object: Some(true), ..keys(NEW_OBJECT, of_request) }
}

fn prepares_object(of_request: &'static [KeyGroup]) -> OperationKeys {
    OperationKeys { creates_object: Some(false), ..keys(NEW_OBJECT, of_request) }
}

/// Adds the settings that the upload got when it began. SDKs cannot repeat them in later requests.
fn with_upload(row: OperationKeys) -> OperationKeys {
    let of_upload = &[
        KeyGroup::Acl,
        KeyGroup::Tags,
        KeyGroup::Storage,
        KeyGroup::Retention,
        KeyGroup::LegalHold,
        KeyGroup::Encryption,
        KeyGroup::CustomerKey,
    ];
    OperationKeys { of_upload, ..row }
}
