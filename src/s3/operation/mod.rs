//! Parses requests into typed operations. Each S3 operation has its own file.
//!
//! [`S3Request::parse`] takes the head of a request: method, path, query and headers. `dispatch` finds the operation,
//! and the `parse` function of its type reads the rest. For example, `DELETE /b/k?versionId=null` becomes a
//! [`DeleteObject`].
//!
//! # Invariants
//!
//! A request with an unknown sub-resource is never served as another operation (invariant X1 in
//! `docs/architecture.md`). A write is refused if its query has a parameter that the operation does not read. Unknown
//! headers are ignored, except those that are unsafe to ignore, such as conditions (`crate::header`). `crate::names`
//! lists all known names. Callers can trust the parsed names, numbers and ids without checking them again.
//!
//! # Not here
//!
//! Signatures are checked in `auth`, and object bodies are decoded in `payload`. Decisions that depend on the stored
//! state of a bucket or object are left to the caller.

mod abort_multipart_upload;
mod bucket_configuration;
mod complete_multipart_upload;
mod copy_object;
mod copy_tags;
mod create_bucket;
mod create_multipart_upload;
mod customer_keys;
mod delete_object;
mod delete_objects;
mod dispatch;
mod document_checksums;
mod get_object;
mod get_object_attributes;
mod list_buckets;
mod list_multipart_uploads;
mod list_object_versions;
mod list_objects;
mod list_objects_v2;
mod list_parts;
mod list_position;
mod list_scope;
mod object_lock_setting;
mod object_settings;
mod parameters;
mod post_object;
mod preflight;
mod put_object;
mod rename_object;
mod resource_tags;
mod sts;
mod unread;
mod upload_part;
mod upload_part_copy;
mod write_bucket_configuration;
mod write_object_setting;

use cairn_types::{AccountId, BucketName, ObjectKey, VersionId};

pub use abort_multipart_upload::AbortMultipartUpload;
pub use bucket_configuration::{BucketConfiguration, GetBucketConfiguration, UnsetAnswer};
pub use complete_multipart_upload::{CompleteMultipartUpload, CompletedPart};
pub use copy_object::{CopyMetadata, CopyObject};
pub use copy_tags::CopyTags;
pub use create_bucket::{CreateBucket, CreateBucketConfiguration, ObjectOwnership};
pub use create_multipart_upload::CreateMultipartUpload;
pub use delete_object::DeleteObject;
pub use delete_objects::{DeleteEntry, DeleteObjects, DeleteTarget, DeleteTargets};
pub use document_checksums::DocumentChecksums;
pub use get_object::{ChecksumMode, IfRange, ObjectRead, ResponseOverrides, Selection};
pub use get_object_attributes::{GetObjectAttributes, ObjectAttribute};
pub use list_buckets::ListBuckets;
pub use list_multipart_uploads::ListMultipartUploads;
pub use list_object_versions::ListObjectVersions;
pub use list_objects::ListObjects;
pub use list_objects_v2::ListObjectsV2;
pub use list_parts::ListParts;
pub use list_position::ListPosition;
pub use list_scope::{KeyEncoding, ListScope};
pub use object_lock_setting::ObjectLockSetting;
pub use object_settings::ObjectSettings;
pub use post_object::PostObject;
pub use preflight::PreflightRequest;
pub use put_object::PutObject;
pub use rename_object::RenameObject;
pub use resource_tags::{ListResourceTags, UntagResource, parse_resource_tags};
pub use sts::StsAction;
pub use upload_part::UploadPart;
pub use upload_part_copy::UploadPartCopy;
pub use write_bucket_configuration::{DeleteBucketConfiguration, PutBucketAcl, PutBucketConfiguration};
pub use write_object_setting::{PutObjectAcl, PutObjectDocument, PutObjectRetention};

use crate::acl::RequestedAcl;
use crate::address::{Addressing, Namespace};
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::limits;
use crate::lock::RequestedLock;
use crate::names::{OPERATIONS_NOT_BUILT, has};

#[derive(Clone, PartialEq, Debug)]
pub struct S3Request {
    pub operation: Operation,
    /// Namespace of the bucket's name. `None`: the request names no namespace, so the sender's own namespace applies.
    pub namespace: Option<Namespace>,
    /// `x-amz-expected-bucket-owner`: the request gets `AccessDenied` if another account owns the bucket.
    pub expected_bucket_owner: Option<AccountId>,
    /// `x-amz-request-payer: requester`: the sender agrees to pay for the request.
    pub is_requester_paying: bool,
    /// Names of unknown `x-amz-*` headers, which were ignored. The gateway counts and logs them.
    pub ignored_headers: Vec<String>,
}

impl S3Request {
    /// Parses a request. Operations that are known but not implemented get `NotImplemented`; a faulty request gets the
    /// same error code as in AWS.
    pub fn parse(head: &RequestHead<'_>, addressing: &Addressing) -> Result<Self, S3Error> {
        let request = Self::parse_any(head, addressing)?;
        if has(OPERATIONS_NOT_BUILT, request.operation.name()) {
            return Err(S3Error::not_implemented_operation());
        }
        request.operation.refuse_lock_without_checksum()?;
        Ok(request)
    }

    /// Parses a request even if its operation is not implemented.
    pub(crate) fn parse_any(head: &RequestHead<'_>, addressing: &Addressing) -> Result<Self, S3Error> {
        dispatch::parse(head, addressing)
    }
}

/// Target of an operation that needs to know only the bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BucketTarget {
    pub bucket: BucketName,
}

/// Target of an operation that needs to know only the object and, optionally, a version id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ObjectTarget {
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// `None`: the latest version.
    pub version_id: Option<VersionId>,
}

/// An S3 operation with all arguments from the request's path, query and headers.
// Each request has one `Operation`, on the stack of its handler. Boxing the large variants would cost an allocation and
// save nothing.
#[allow(clippy::large_enum_variant)]
#[derive(Clone, PartialEq, Debug)]
pub enum Operation {
    /// `GET /`
    ListBuckets(ListBuckets),
    /// `POST /` with a URL-encoded form, for STS (AWS's Security Token Service). The action is in the body
    /// ([`StsAction::parse`]).
    Sts,
    /// `GET /v20180820/tags/{arn}`
    ListResourceTags(ListResourceTags),
    /// `POST /v20180820/tags/{arn}`: the tags are in the body ([`parse_resource_tags`]).
    TagResource(ListResourceTags),
    /// `DELETE /v20180820/tags/{arn}?tagKeys`
    UntagResource(UntagResource),
    /// `OPTIONS`
    Preflight(PreflightRequest),

    /// `PUT /b`
    CreateBucket(CreateBucket),
    /// `HEAD /b`
    HeadBucket(BucketTarget),
    /// `DELETE /b`
    DeleteBucket(BucketTarget),
    /// `GET /b?location`
    GetBucketLocation(BucketTarget),
    /// `GET /b?acl`
    GetBucketAcl(BucketTarget),
    /// `GET /b?versioning`, `?policy` and so on
    GetBucketConfiguration(GetBucketConfiguration),
    /// `PUT /b?versioning`, `?policy` and so on
    PutBucketConfiguration(PutBucketConfiguration),
    /// `DELETE /b?policy`, `?tagging` and so on
    DeleteBucketConfiguration(DeleteBucketConfiguration),
    /// `PUT /b?acl`
    PutBucketAcl(PutBucketAcl),
    /// `GET /b`
    ListObjects(ListObjects),
    /// `GET /b?list-type=2`
    ListObjectsV2(ListObjectsV2),
    /// `GET /b?versions`
    ListObjectVersions(ListObjectVersions),
    /// `GET /b?uploads`
    ListMultipartUploads(ListMultipartUploads),
    /// `POST /b?delete`
    DeleteObjects(DeleteObjects),
    /// `POST /b` with a form
    PostObject(PostObject),

    /// `PUT /b/k`
    PutObject(PutObject),
    /// `PUT /b/k` with `x-amz-copy-source`
    CopyObject(CopyObject),
    /// `GET /b/k`
    GetObject(ObjectRead),
    /// `HEAD /b/k`
    HeadObject(ObjectRead),
    /// `DELETE /b/k`
    DeleteObject(DeleteObject),
    /// `GET /b/k?attributes`
    GetObjectAttributes(GetObjectAttributes),
    /// `GET /b/k?acl`
    GetObjectAcl(ObjectTarget),
    /// `GET /b/k?tagging`
    GetObjectTagging(ObjectTarget),
    /// `GET /b/k?retention`, `?legal-hold`
    GetObjectLockSetting(ObjectTarget, ObjectLockSetting),
    /// `PUT /b/k?acl`
    PutObjectAcl(PutObjectAcl),
    /// `PUT /b/k?tagging`
    PutObjectTagging(PutObjectDocument),
    /// `DELETE /b/k?tagging`
    DeleteObjectTagging(ObjectTarget),
    /// `PUT /b/k?retention`
    PutObjectRetention(PutObjectRetention),
    /// `PUT /b/k?legal-hold`
    PutObjectLegalHold(PutObjectDocument),
    /// `PUT /b/k?renameObject`
    RenameObject(RenameObject),

    /// `POST /b/k?uploads`
    CreateMultipartUpload(CreateMultipartUpload),
    /// `PUT /b/k?partNumber&uploadId`
    UploadPart(UploadPart),
    /// `PUT /b/k?partNumber&uploadId` with `x-amz-copy-source`
    UploadPartCopy(UploadPartCopy),
    /// `POST /b/k?uploadId`
    CompleteMultipartUpload(CompleteMultipartUpload),
    /// `DELETE /b/k?uploadId`
    AbortMultipartUpload(AbortMultipartUpload),
    /// `GET /b/k?uploadId`
    ListParts(ListParts),
}

/// How an operation uses the body of its request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestBody {
    /// The body is not read.
    None,
    /// A document, read into memory. A body longer than `bytes_max` gets `MaxMessageLengthExceeded`. The document's
    /// parser decides whether an empty body is allowed.
    Document { bytes_max: usize },
    /// The bytes of an object or a part, streamed.
    Payload,
    /// A form, streamed: first its fields, then the object's bytes.
    Form,
}

impl Operation {
    /// Returns the operation's name in S3's API, for logs and metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Self::ListBuckets(_) => "ListBuckets",
            Self::Sts => "Sts",
            Self::ListResourceTags(_) => "ListTagsForResource",
            Self::TagResource(_) => "TagResource",
            Self::UntagResource(_) => "UntagResource",
            Self::Preflight(_) => "Preflight",
            Self::CreateBucket(_) => "CreateBucket",
            Self::HeadBucket(_) => "HeadBucket",
            Self::DeleteBucket(_) => "DeleteBucket",
            Self::GetBucketLocation(_) => "GetBucketLocation",
            Self::GetBucketAcl(_) => "GetBucketAcl",
            Self::GetBucketConfiguration(request) => request.kind.operation_name(),
            Self::PutBucketConfiguration(request) => request.kind.put_operation_name().unwrap_or("Unknown"),
            Self::DeleteBucketConfiguration(request) => request.kind.delete_operation_name().unwrap_or("Unknown"),
            Self::PutBucketAcl(_) => "PutBucketAcl",
            Self::ListObjects(_) => "ListObjects",
            Self::ListObjectsV2(_) => "ListObjectsV2",
            Self::ListObjectVersions(_) => "ListObjectVersions",
            Self::ListMultipartUploads(_) => "ListMultipartUploads",
            Self::DeleteObjects(_) => "DeleteObjects",
            Self::PostObject(_) => "PostObject",
            Self::PutObject(_) => "PutObject",
            Self::CopyObject(_) => "CopyObject",
            Self::GetObject(_) => "GetObject",
            Self::HeadObject(_) => "HeadObject",
            Self::DeleteObject(_) => "DeleteObject",
            Self::GetObjectAttributes(_) => "GetObjectAttributes",
            Self::GetObjectAcl(_) => "GetObjectAcl",
            Self::GetObjectTagging(_) => "GetObjectTagging",
            Self::GetObjectLockSetting(_, kind) => kind.operation_name(),
            Self::PutObjectAcl(_) => "PutObjectAcl",
            Self::PutObjectTagging(_) => "PutObjectTagging",
            Self::DeleteObjectTagging(_) => "DeleteObjectTagging",
            Self::PutObjectRetention(_) => "PutObjectRetention",
            Self::PutObjectLegalHold(_) => "PutObjectLegalHold",
            Self::RenameObject(_) => "RenameObject",
            Self::CreateMultipartUpload(_) => "CreateMultipartUpload",
            Self::UploadPart(_) => "UploadPart",
            Self::UploadPartCopy(_) => "UploadPartCopy",
            Self::CompleteMultipartUpload(_) => "CompleteMultipartUpload",
            Self::AbortMultipartUpload(_) => "AbortMultipartUpload",
            Self::ListParts(_) => "ListParts",
        }
    }

    /// Returns the bucket that the request names.
    pub fn bucket(&self) -> Option<&BucketName> {
        match self {
            Self::ListBuckets(_) | Self::Sts => None,
            Self::ListResourceTags(request) | Self::TagResource(request) => request.bucket.as_ref(),
            Self::UntagResource(request) => request.bucket.as_ref(),
            Self::Preflight(request) => Some(&request.bucket),
            Self::CreateBucket(request) => Some(&request.bucket),
            Self::HeadBucket(request)
            | Self::DeleteBucket(request)
            | Self::GetBucketLocation(request)
            | Self::GetBucketAcl(request) => Some(&request.bucket),
            Self::GetBucketConfiguration(request) => Some(&request.bucket),
            Self::PutBucketConfiguration(request) => Some(&request.bucket),
            Self::DeleteBucketConfiguration(request) => Some(&request.bucket),
            Self::PutBucketAcl(request) => Some(&request.bucket),
            Self::PostObject(request) => Some(&request.bucket),
            Self::ListObjects(request) => Some(&request.bucket),
            Self::ListObjectsV2(request) => Some(&request.bucket),
            Self::ListObjectVersions(request) => Some(&request.bucket),
            Self::ListMultipartUploads(request) => Some(&request.bucket),
            Self::DeleteObjects(request) => Some(&request.bucket),
            other => other.object().map(|(bucket, _)| bucket),
        }
    }

    /// Returns the bucket and the key of the object that the request names.
    pub fn object(&self) -> Option<(&BucketName, &ObjectKey)> {
        let (bucket, key) = match self {
            Self::PutObject(request) => (&request.bucket, &request.key),
            Self::CopyObject(request) => (&request.bucket, &request.key),
            Self::GetObject(request) | Self::HeadObject(request) => (&request.bucket, &request.key),
            Self::DeleteObject(request) => (&request.bucket, &request.key),
            Self::GetObjectAttributes(request) => (&request.bucket, &request.key),
            Self::GetObjectAcl(request)
            | Self::GetObjectTagging(request)
            | Self::DeleteObjectTagging(request)
            | Self::GetObjectLockSetting(request, _) => (&request.bucket, &request.key),
            Self::PutObjectAcl(PutObjectAcl { object, .. })
            | Self::PutObjectTagging(PutObjectDocument { object, .. })
            | Self::PutObjectLegalHold(PutObjectDocument { object, .. })
            | Self::PutObjectRetention(PutObjectRetention { object, .. }) => (&object.bucket, &object.key),
            Self::RenameObject(request) => (&request.bucket, &request.key),
            Self::CreateMultipartUpload(request) => (&request.bucket, &request.key),
            Self::UploadPart(request) => (&request.bucket, &request.key),
            Self::UploadPartCopy(request) => (&request.bucket, &request.key),
            Self::CompleteMultipartUpload(request) => (&request.bucket, &request.key),
            Self::AbortMultipartUpload(request) => (&request.bucket, &request.key),
            Self::ListParts(request) => (&request.bucket, &request.key),
            Self::ListBuckets(_)
            | Self::Sts
            | Self::ListResourceTags(_)
            | Self::TagResource(_)
            | Self::UntagResource(_)
            | Self::Preflight(_)
            | Self::CreateBucket(_)
            | Self::HeadBucket(_)
            | Self::DeleteBucket(_)
            | Self::GetBucketLocation(_)
            | Self::GetBucketAcl(_)
            | Self::GetBucketConfiguration(_)
            | Self::PutBucketConfiguration(_)
            | Self::DeleteBucketConfiguration(_)
            | Self::PutBucketAcl(_)
            | Self::ListObjects(_)
            | Self::ListObjectsV2(_)
            | Self::ListObjectVersions(_)
            | Self::ListMultipartUploads(_)
            | Self::DeleteObjects(_)
            | Self::PostObject(_) => return None,
        };
        Some((bucket, key))
    }

    pub fn body(&self) -> RequestBody {
        match self {
            Self::PutObject(_) | Self::UploadPart(_) => RequestBody::Payload,
            Self::Sts => RequestBody::Document { bytes_max: limits::STS_BODY_BYTES_MAX },
            Self::PutBucketConfiguration(put) if put.kind == BucketConfiguration::Replication => {
                RequestBody::Document { bytes_max: limits::REPLICATION_BODY_BYTES_MAX }
            }
            Self::CreateBucket(_)
            | Self::PutBucketConfiguration(_)
            | Self::PutBucketAcl(_)
            | Self::PutObjectAcl(_)
            | Self::PutObjectTagging(_)
            | Self::PutObjectRetention(_)
            | Self::PutObjectLegalHold(_)
            | Self::TagResource(_) => RequestBody::Document { bytes_max: limits::CONFIGURATION_BODY_BYTES_MAX },
            Self::PostObject(_) => RequestBody::Form,
            Self::DeleteObjects(_) => RequestBody::Document { bytes_max: limits::DELETE_OBJECTS_BODY_BYTES_MAX },
            Self::CompleteMultipartUpload(_) => RequestBody::Document { bytes_max: limits::COMPLETE_BODY_BYTES_MAX },
            Self::ListBuckets(_)
            | Self::ListResourceTags(_)
            | Self::UntagResource(_)
            | Self::Preflight(_)
            | Self::HeadBucket(_)
            | Self::DeleteBucket(_)
            | Self::GetBucketLocation(_)
            | Self::GetBucketAcl(_)
            | Self::GetBucketConfiguration(_)
            | Self::DeleteBucketConfiguration(_)
            | Self::ListObjects(_)
            | Self::ListObjectsV2(_)
            | Self::ListObjectVersions(_)
            | Self::ListMultipartUploads(_)
            | Self::CopyObject(_)
            | Self::GetObject(_)
            | Self::HeadObject(_)
            | Self::DeleteObject(_)
            | Self::GetObjectAttributes(_)
            | Self::GetObjectAcl(_)
            | Self::GetObjectTagging(_)
            | Self::GetObjectLockSetting(..)
            | Self::DeleteObjectTagging(_)
            | Self::RenameObject(_)
            | Self::CreateMultipartUpload(_)
            | Self::UploadPartCopy(_)
            | Self::AbortMultipartUpload(_)
            | Self::ListParts(_) => RequestBody::None,
        }
    }

    /// Returns the settings that the request's headers give a new object. `None` if the operation reads no such
    /// headers.
    pub fn settings(&self) -> Option<&ObjectSettings> {
        match self {
            Self::PutObject(request) => Some(&request.settings),
            Self::CopyObject(request) => Some(&request.settings),
            Self::CreateMultipartUpload(request) => Some(&request.settings),
            _ => None,
        }
    }

    /// Returns the ACL that the request's headers ask for. `None` if the operation reads no such headers.
    pub fn acl(&self) -> Option<&RequestedAcl> {
        match self {
            Self::CreateBucket(request) => Some(&request.acl),
            Self::PutBucketAcl(request) => Some(&request.acl),
            Self::PutObjectAcl(request) => Some(&request.acl),
            other => other.settings().map(|settings| &settings.acl),
        }
    }

    /// Refuses a `PutObject` that locks its object but sends no checksum. Otherwise data corrupted in transit could
    /// stay locked for years.
    fn refuse_lock_without_checksum(&self) -> Result<(), S3Error> {
        match self {
            Self::PutObject(put) if !put.settings.lock.is_none() && !put.has_body_checksum() => {
                Err(RequestedLock::unproved_body())
            }
            _ => Ok(()),
        }
    }

    pub fn is_write(&self) -> bool {
        match self {
            Self::CreateBucket(_)
            | Self::TagResource(_)
            | Self::UntagResource(_)
            | Self::PutBucketConfiguration(_)
            | Self::DeleteBucketConfiguration(_)
            | Self::PutBucketAcl(_)
            | Self::PostObject(_)
            | Self::PutObjectAcl(_)
            | Self::PutObjectTagging(_)
            | Self::DeleteObjectTagging(_)
            | Self::PutObjectRetention(_)
            | Self::PutObjectLegalHold(_)
            | Self::RenameObject(_)
            | Self::DeleteBucket(_)
            | Self::DeleteObjects(_)
            | Self::PutObject(_)
            | Self::CopyObject(_)
            | Self::DeleteObject(_)
            | Self::CreateMultipartUpload(_)
            | Self::UploadPart(_)
            | Self::UploadPartCopy(_)
            | Self::CompleteMultipartUpload(_)
            | Self::AbortMultipartUpload(_) => true,
            Self::ListBuckets(_)
            | Self::Sts
            | Self::ListResourceTags(_)
            | Self::Preflight(_)
            | Self::HeadBucket(_)
            | Self::GetBucketLocation(_)
            | Self::GetBucketAcl(_)
            | Self::GetBucketConfiguration(_)
            | Self::ListObjects(_)
            | Self::ListObjectsV2(_)
            | Self::ListObjectVersions(_)
            | Self::ListMultipartUploads(_)
            | Self::GetObject(_)
            | Self::HeadObject(_)
            | Self::GetObjectAttributes(_)
            | Self::GetObjectAcl(_)
            | Self::GetObjectTagging(_)
            | Self::GetObjectLockSetting(..)
            | Self::ListParts(_) => false,
        }
    }
}

/// Returns the error for a body that is longer than the operation allows.
pub fn document_too_large(bytes_max: usize) -> S3Error {
    S3Error::new(S3ErrorCode::MaxMessageLengthExceeded).element("MaxMessageLengthBytes", bytes_max.to_string())
}
