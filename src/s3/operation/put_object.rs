//! `PutObject`: `PUT /b/k`

use cairn_types::{AccountId, BucketName, ObjectKey};
use http::HeaderMap;

use super::parameters::RequestParameters;
use super::{ObjectSettings, Operation, unread};
use crate::checksum::{BodyChecksum, ContentMd5};
use crate::condition::WritePrecondition;
use crate::error::S3Error;
use crate::header::{RequestHeaders, StandardHeaders, UserMetadata, check_header_names};
use crate::query::Query;
use crate::tagging::TagSet;

/// Writes an object, or appends to one, with the bytes of one body.
#[derive(Clone, PartialEq, Debug)]
pub struct PutObject {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub headers: StandardHeaders,
    pub user_metadata: UserMetadata,
    pub tags: TagSet,
    /// ACL, storage class, redirect, encryption and lock.
    pub settings: ObjectSettings,
    /// `x-amz-write-offset-bytes`: append the body to the existing object, whose size in bytes must be this number.
    pub write_offset: Option<u64>,
    /// Conditions on the current version of the key (`If-Match`, `If-None-Match`).
    pub precondition: WritePrecondition,
    /// `Content-MD5`.
    pub content_md5: Option<ContentMd5>,
    /// Expected checksum of the body, sent in a header or in a trailer after the body.
    pub checksum: Option<BodyChecksum>,
}

impl PutObject {
    /// Returns whether the client sent a checksum of the body. A request without a checksum must not create an object
    /// with a retention or a legal hold.
    pub fn has_body_checksum(&self) -> bool {
        self.content_md5.is_some() || self.checksum.is_some()
    }

    /// Reads the fields of a posted form as if they were headers. `tags` come from the form's `tagging` field. Also
    /// returns the account that must own the bucket, if the form names one.
    pub(crate) fn of_form(
        bucket: BucketName,
        key: ObjectKey,
        fields: &HeaderMap,
        tags: Option<TagSet>,
    ) -> Result<(Self, Option<AccountId>), S3Error> {
        let query = Query::default();
        let headers = RequestHeaders::new(fields, &query)?;
        check_header_names(&headers)?;
        let request = RequestParameters { query: &query, headers: &headers };
        let mut put = Self::parse(request, bucket, key)?;
        let owner = request.owner("x-amz-expected-bucket-owner")?;
        if let Some(tags) = tags {
            put.tags = tags;
        }
        let operation = Operation::PutObject(put);
        unread::refuse_unread_headers(&operation, request)?;
        operation.refuse_lock_without_checksum()?;
        match operation {
            Operation::PutObject(put) => Ok((put, owner)),
            _ => Err(S3Error::not_implemented_operation()),
        }
    }

    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        if request.headers.has("content-range") {
            return Err(S3Error::not_implemented_header("Content-Range"));
        }
        let all = request.headers.all();
        Ok(Self {
            bucket,
            key,
            headers: StandardHeaders::from_request(all),
            user_metadata: UserMetadata::from_request(all)?,
            tags: request.tags()?,
            settings: ObjectSettings::parse(request)?,
            write_offset: write_offset(request)?,
            precondition: WritePrecondition::parse(request.headers)?,
            content_md5: ContentMd5::from_headers(all)?,
            checksum: BodyChecksum::from_headers(all)?,
        })
    }
}

fn write_offset(request: RequestParameters<'_>) -> Result<Option<u64>, S3Error> {
    let name = "x-amz-write-offset-bytes";
    let Some(text) = request.headers.nonempty(name)? else { return Ok(None) };
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    let offset = text.parse().ok().filter(|_| is_number);
    offset.map(Some).ok_or_else(|| S3Error::invalid_argument(name, text, format!("{name} is not an offset")))
}
