//! Headers and query parameters that several operations read.

use cairn_types::{AccountId, UploadId, VersionId};

use crate::address::parse_version_id;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::query::Query;
use crate::tagging::TagSet;

/// An id that no real upload can have. An id begins with the upload's start time, and bytes of `0xff` stand for a time
/// that is far in the future.
const NONEXISTENT_UPLOAD: UploadId = UploadId([0xff; 16]);

/// The query and the headers of a request.
#[derive(Clone, Copy)]
pub(super) struct RequestParameters<'a> {
    pub(super) query: &'a Query,
    pub(super) headers: &'a RequestHeaders<'a>,
}

impl RequestParameters<'_> {
    /// Reads `versionId`.
    pub(super) fn version_id(&self) -> Result<Option<VersionId>, S3Error> {
        match self.query.get("versionId") {
            None => Ok(None),
            Some("") => Err(S3Error::invalid_argument("versionId", "", "Version id cannot be the empty string")),
            Some(text) => version_id("versionId", text).map(Some),
        }
    }

    /// Reads `uploadId`. Malformed text becomes the id of an upload that does not exist. So the client gets
    /// `NoSuchUpload`, but only after the bucket and the caller's rights were checked.
    pub(super) fn upload_id(&self) -> UploadId {
        self.query.get("uploadId").and_then(UploadId::parse).unwrap_or(NONEXISTENT_UPLOAD)
    }

    /// Reads a number of entries. Returns `max` if the parameter is absent, empty or larger than `max`.
    pub(super) fn count(&self, name: &'static str, max: u32) -> Result<u32, S3Error> {
        let Some(text) = self.query.nonempty(name) else { return Ok(max) };
        parse_count(name, text).map(|count| count.min(max))
    }

    /// Reads `x-amz-tagging`.
    pub(super) fn tags(&self) -> Result<TagSet, S3Error> {
        TagSet::parse_header(self.headers.text("x-amz-tagging")?.unwrap_or_default())
    }

    /// Reads an account id from `x-amz-expected-bucket-owner` or `x-amz-source-expected-bucket-owner`.
    pub(super) fn owner(&self, name: &'static str) -> Result<Option<AccountId>, S3Error> {
        let Some(text) = self.headers.nonempty(name)? else { return Ok(None) };
        let is_account_id = text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = text.parse().ok().filter(|_| is_account_id);
        number
            .map(|number| Some(AccountId { number }))
            .ok_or_else(|| S3ErrorCode::InvalidBucketOwnerAWSAccountID.into())
    }
}

/// Parses a version id. `name` is the parameter or the XML element that held it; the error repeats this name.
pub(super) fn version_id(name: &'static str, text: &str) -> Result<VersionId, S3Error> {
    parse_version_id(text).ok_or_else(|| invalid_version_id(name, text))
}

pub(super) fn invalid_version_id(name: &'static str, text: &str) -> S3Error {
    S3Error::invalid_argument(name, text, "Invalid version id specified")
}

/// Parses a number from 0 to `i32::MAX`.
pub(super) fn parse_count(name: &'static str, text: &str) -> Result<u32, S3Error> {
    let number: Option<u32> = text.parse::<i32>().ok().and_then(|number| u32::try_from(number).ok());
    number.filter(|_| text.bytes().all(|byte| byte.is_ascii_digit())).ok_or_else(|| {
        let message = format!("Argument {name} must be an integer between 0 and {}", i32::MAX);
        S3Error::invalid_argument(name, text, message)
    })
}
