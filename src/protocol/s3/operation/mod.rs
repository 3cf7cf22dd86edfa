//! The S3 operations. Each has its own file with its route, its request and its response.
//!
//! [`S3Request::parse`] takes the head of a request: method, path, query and headers. `routing` finds the operation,
//! and [`S3Operation::parse`] reads the rest. For example, `DELETE /b/k?versionId=null` becomes a [`DeleteObject`].
//!
//! To add an operation, follow the steps under "Add an S3 operation" in `CONTRIBUTING.md`.
//!
//! # Invariants
//!
//! A sub-resource is a query parameter that selects an operation, such as `?acl`. A request with an unknown
//! sub-resource is never mistaken for another operation (invariant X1 in `docs/internals/invariants.md`). A write is
//! refused if its query has a parameter that the operation does not read. Unknown headers are ignored, except those
//! that are unsafe to ignore, such as conditions (`crate::header`). Callers can trust the parsed names, numbers and ids
//! without checking them again.
//!
//! # Not here
//!
//! Signatures are checked in `auth`, and object bodies are decoded in `payload`. Decisions that depend on the stored
//! state of a bucket or object are left to the caller.

mod arguments;
mod definition;
mod routing;
#[cfg(test)]
mod testing;

// The table could generate these lines, but rustfmt skips files whose `mod` line comes from a macro.
mod abort_multipart_upload;
mod append_object;
mod clean_restored_object;
mod complete_multipart_upload;
mod copy_object;
mod create_bucket;
mod create_multipart_upload;
mod delete_account_public_access_block;
mod delete_bucket;
mod delete_bucket_configuration;
mod delete_object;
mod delete_object_tagging;
mod delete_objects;
mod describe_account;
mod describe_bucket;
mod describe_regions;
mod get_account_public_access_block;
mod get_bucket_acl;
mod get_bucket_configuration;
mod get_bucket_info;
mod get_bucket_location;
mod get_bucket_stat;
mod get_object;
mod get_object_acl;
mod get_object_attributes;
mod get_object_legal_hold;
mod get_object_retention;
mod get_object_tagging;
mod get_part;
mod get_symlink;
mod head_bucket;
mod head_object;
mod list_buckets;
mod list_multipart_uploads;
mod list_object_versions;
mod list_objects;
mod list_objects_v2;
mod list_parts;
mod list_tags_for_resource;
mod listen_bucket_notification;
mod post_bucket_logging;
mod post_bucket_replication;
mod post_object;
mod preflight;
mod process_object;
mod put_account_public_access_block;
mod put_bucket_acl;
mod put_bucket_configuration;
mod put_object;
mod put_object_acl;
mod put_object_legal_hold;
mod put_object_retention;
mod put_object_tagging;
mod put_symlink;
mod rename_object;
mod restore_object;
mod select_object_content;
mod sts;
mod tag_resource;
mod untag_resource;
mod update_account;
mod update_bucket;
mod update_object_encryption;
mod upload_part;
mod upload_part_copy;

use cairn_types::{BucketName, ObjectKey};

pub use arguments::{
    BucketConfiguration, DocumentChecksums, KeyEncoding, ListScope, ObjectSettings, ObjectTarget, PageStart,
};
pub use arguments::{KeyChange, Metadata, MetadataChange, TempUrlKey};
pub(crate) use arguments::{RequestParameters, WhenUnset};
pub use definition::{BodyKind, OperationName, S3Operation, document_too_large};
pub use routing::S3Request;
pub(crate) use routing::control_path;

pub use crate::referer::RefererHosts;

/// The table of operations. Passes all lines to the macro `$generate`.
///
/// Each line lists a file, the operation in that file, and the file's other exported items. [`Operation`], the
/// router and the gateway's dispatch are generated from the table.
///
/// The router takes the first line whose route matches. So `CopyObject`, a PUT with the header `x-amz-copy-source`,
/// must come before `PutObject`. A test fails if an earlier line matches the requests that are meant for a later line.
#[macro_export]
macro_rules! with_operations {
    ($generate:ident) => {
        $generate! {
            // Objects
            get_object::{
                GetObject, ObjectRead, RequestedBytes, ChecksumMode, IfRange, ResponseOverrides, GetObjectOutput
            },
            head_object::{HeadObject, HeadObjectOutput},
            copy_object::{CopyObject, CopyMetadata, CopyTags, SelfCopy, CopyObjectOutput},
            put_object::{PutObject, PutObjectOutput},
            post_object::{PostObject, PostObjectOutput},
            delete_object::{DeleteObject, DeleteObjectOutput},
            delete_objects::{
                DeleteObjects, DeleteTargets, DeleteEntry, DeleteTarget, DeleteObjectsOutput, DeleteResult,
                DeleteOutcome
            },
            append_object::{AppendObject, AppendObjectOutput},
            put_symlink::{PutSymlink},
            get_symlink::{GetSymlink, GetSymlinkOutput},
            rename_object::{RenameObject, RenameObjectOutput},
            get_object_attributes::{GetObjectAttributes, ObjectAttribute, GetObjectAttributesOutput, AttributesPart},
            // Multipart uploads
            create_multipart_upload::{CreateMultipartUpload, CreateMultipartUploadOutput},
            upload_part_copy::{UploadPartCopy, UploadPartCopyOutput},
            upload_part::{UploadPart, UploadPartOutput},
            complete_multipart_upload::{CompleteMultipartUpload, CompletedPart, CompleteMultipartUploadOutput},
            abort_multipart_upload::{AbortMultipartUpload},
            get_part::{GetPart, GetPartOutput, UploadStatus},
            list_parts::{ListParts, ListPartsOutput, PartEntry},
            list_multipart_uploads::{ListMultipartUploads, ListMultipartUploadsOutput, UploadListEntry, UploadEntry},
            // Events
            listen_bucket_notification::{ListenBucketNotification, ListenBucketNotificationOutput},
            // Listings
            list_objects_v2::{ListObjectsV2, ListObjectsV2Output},
            list_objects::{ListObjects, ListObjectsOutput},
            list_object_versions::{ListObjectVersions, ListObjectVersionsOutput, VersionListEntry, VersionEntry},
            describe_regions::{DescribeRegions, DescribeRegionsOutput, RegionEntry},
            list_buckets::{ListBuckets, ListBucketsOutput, BucketEntry, BucketDetails},
            // Settings of objects
            get_object_acl::{GetObjectAcl, GetObjectAclOutput},
            put_object_acl::{PutObjectAcl, PutObjectAclOutput},
            get_object_tagging::{GetObjectTagging, GetObjectTaggingOutput},
            put_object_tagging::{PutObjectTagging, PutObjectTaggingOutput},
            delete_object_tagging::{DeleteObjectTagging, DeleteObjectTaggingOutput},
            get_object_retention::{GetObjectRetention, GetObjectRetentionOutput},
            put_object_retention::{PutObjectRetention},
            get_object_legal_hold::{GetObjectLegalHold, GetObjectLegalHoldOutput},
            put_object_legal_hold::{PutObjectLegalHold},
            update_object_encryption::{UpdateObjectEncryption},
            restore_object::{RestoreObject, RestoreObjectOutput},
            clean_restored_object::{CleanRestoredObject, CleanRestoredObjectOutput},
            select_object_content::{SelectObjectContent, SelectObjectContentOutput},
            process_object::{ProcessObject, ProcessObjectOutput},
            // Buckets
            create_bucket::{CreateBucket, NewCompartment, CreateBucketConfiguration, CreateBucketOutput},
            head_bucket::{HeadBucket, HeadBucketOutput},
            delete_bucket::{DeleteBucket},
            get_bucket_info::{GetBucketInfo, GetBucketInfoOutput},
            get_bucket_stat::{GetBucketStat, GetBucketStatOutput},
            get_bucket_location::{GetBucketLocation, GetBucketLocationOutput},
            get_bucket_acl::{GetBucketAcl},
            put_bucket_acl::{PutBucketAcl, PutBucketAclOutput},
            post_bucket_logging::{PostBucketLogging},
            post_bucket_replication::{PostBucketReplication, RuleEdit, PostBucketReplicationOutput},
            get_bucket_configuration::{GetBucketConfiguration, UnsetAnswer, GetBucketOwnershipControlsOutput},
            put_bucket_configuration::{PutBucketConfiguration, PutBucketConfigurationOutput},
            delete_bucket_configuration::{DeleteBucketConfiguration},
            // Other APIs on the S3 port
            get_account_public_access_block::{GetAccountPublicAccessBlock},
            put_account_public_access_block::{PutAccountPublicAccessBlock},
            delete_account_public_access_block::{DeleteAccountPublicAccessBlock, DeleteAccountPublicAccessBlockOutput},
            list_tags_for_resource::{ListTagsForResource, ListTagsForResourceOutput},
            tag_resource::{TagResource},
            untag_resource::{UntagResource},
            sts::{Sts, QueryApi, QueryOutput, sts_error_response},
            preflight::{PreflightRequest},
            // Buckets and accounts, as only Swift and OCI see them
            describe_bucket::{DescribeBucket, DescribeBucketOutput, BucketVersion, Contents, PublicAccess},
            update_bucket::{UpdateBucket, UpdateBucketOutput},
            describe_account::{DescribeAccount, DescribeAccountOutput},
            update_account::{UpdateAccount, UpdateAccountOutput},
        }
    };
}

macro_rules! define_operation_enum {
    ($($file:ident::{$operation:ident $(, $export:ident)*},)+) => {
        $(pub use $file::{$operation $(, $export)*};)+

        /// Any S3 operation, with all arguments from the request's path, query and headers.
        // Each request has one `Operation`, on the stack of its handler. Boxing the large variants would cost an
        // allocation and save nothing.
        #[allow(clippy::large_enum_variant)]
        #[derive(Clone, PartialEq, Debug)]
        pub enum Operation {
            $($operation($operation),)+
        }

        /// Each method forwards to the constant or method with the same name in the operation's [`S3Operation`]
        /// implementation.
        impl Operation {
            pub fn name(&self) -> &'static str {
                match self { $(Self::$operation(operation) => $operation::NAME.of(operation),)+ }
            }

            pub fn is_write(&self) -> bool {
                match self { $(Self::$operation(_) => $operation::IS_WRITE,)+ }
            }

            pub fn bucket(&self) -> Option<&BucketName> {
                match self { $(Self::$operation(operation) => operation.bucket(),)+ }
            }

            pub fn key(&self) -> Option<&ObjectKey> {
                match self { $(Self::$operation(operation) => operation.key(),)+ }
            }

            pub fn body(&self) -> BodyKind {
                match self { $(Self::$operation(operation) => operation.body(),)+ }
            }

            pub fn has_customer_key(&self) -> bool {
                match self { $(Self::$operation(operation) => operation.has_customer_key(),)+ }
            }
        }
    };
}

with_operations!(define_operation_enum);
