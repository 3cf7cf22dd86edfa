//! `PostBucketReplication`: OSS's `POST /b?replication&comp=add` and `POST /b?replication&comp=delete`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::{DocumentChecksums, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::response::{EmptyOk, IntoResponse, Response};

/// Adds or removes one replication rule. The bucket's other rules stay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostBucketReplication {
    pub bucket: BucketName,
    pub edit: RuleEdit,
    pub checksums: DocumentChecksums,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RuleEdit {
    Add,
    Remove,
}

impl S3Operation for PostBucketReplication {
    const NAME: OperationName<Self> = OperationName::ByKind(|post| match post.edit {
        RuleEdit::Add => "PutBucketReplication",
        RuleEdit::Remove => "DeleteBucketReplication",
    });
    const ROUTE: S3Route = S3Route::POST.sub_resource("replication").parameters(&["comp"]).only(Dialect::Oss);
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = PostBucketReplicationOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let edit = match request.query.get("comp").unwrap_or_default() {
            "add" => RuleEdit::Add,
            "delete" => RuleEdit::Remove,
            other => return Err(S3Error::invalid_argument("comp", other, "comp must be add or delete")),
        };
        Ok(Self { bucket, edit, checksums: DocumentChecksums::parse(request)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::Document { bytes_max: CONFIGURATION_BODY_BYTES_MAX }
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostBucketReplicationOutput {
    /// The id of the rule that was added.
    pub added: Option<String>,
}

impl IntoResponse for PostBucketReplicationOutput {
    fn into_response(self) -> Response {
        let mut response = EmptyOk.into_response();
        response.head.optional("x-oss-replication-rule-id", self.added);
        response
    }
}
