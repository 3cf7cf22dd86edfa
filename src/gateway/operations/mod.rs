//! The S3 operations. Each has one file, which says what access the operation needs and what it does. The file of the
//! same name in `src/protocol/s3/operation/` has its route, its request and its response.
//!
//! Three operations do not implement [`Serve`], because their sender cannot be authenticated from the request's head:
//! `post_object`, `preflight` and `sts`. `pipeline/dispatch.rs` calls them directly. `website` serves the website port.

// The table of operations could generate these lines, but rustfmt skips files whose `mod` line comes from a macro.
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
mod website;

use cairn_s3::S3Error;
use cairn_s3::operation::S3Operation;

#[cfg(test)]
pub(crate) use create_bucket::create_bucket;
pub(crate) use post_object::{PostedFile, serve_post};
pub(crate) use preflight::serve_preflight;
pub(crate) use sts::serve_sts;
pub(crate) use website::serve_page;

use crate::access::Access;
use crate::request::{Body, ConditionSource, Exchange};

/// Says what an operation needs and what it does.
///
/// No item has a default, so a new operation does not compile until it states all of them.
pub(crate) trait Serve: S3Operation {
    /// The kind of access, which also says when access is decided. The table in `access/mod.rs` lists the kinds.
    type Access: Access;
    /// Where policy conditions find their values: only in the request's head, or also in its document.
    const CONDITION_SOURCE: ConditionSource;

    /// Returns the access that this request needs, with the rights that are known from the request's head.
    fn access(&self) -> Self::Access;

    /// Performs the operation. `granted` is the result of the access decision, usually an `AuthorisedBucket`.
    async fn serve(
        self,
        exchange: &Exchange,
        granted: &mut <Self::Access as Access>::Granted,
        body: Body<'_>,
    ) -> Result<<Self::Access as Access>::Reply<Self::Output>, S3Error>;
}

#[cfg(test)]
mod tests;
