//! Tags of buckets in AWS's S3 Control API: `GET`, `POST`, `DELETE /v20180820/tags/{arn}`
//!
//! Terraform reads and writes the tags of every bucket through this API. The same path could name an object in a bucket
//! `v20180820`. The header `x-amz-account-id` tells the two apart, because no operation on objects has it.

use cairn_types::BucketName;

use super::parameters::RequestParameters;
use crate::address::{parse_bucket, percent_decode};
use crate::error::{S3Error, S3ErrorCode};
use crate::tagging::{TagHolder, TagSet, parse_tags};
use crate::xml::{Document, malformed};

/// `UntagResource`: removes tags from a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UntagResource {
    /// `None` if the ARN names something other than a bucket.
    pub bucket: Option<BucketName>,
    /// Keys of the tags to remove.
    pub keys: Vec<String>,
}

impl UntagResource {
    pub(super) fn parse(rest: &str, request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let ListResourceTags { bucket } = ListResourceTags::parse(rest)?;
        let keys = request.query.iter().filter(|(name, _)| *name == "tagKeys").map(|(_, key)| key.to_owned()).collect();
        Ok(Self { bucket, keys })
    }
}

/// Reads the body of `TagResource`: tags to add or to change.
///
/// # Errors
///
/// `MalformedXML`; `MissingRequestBodyError`; the errors of [`TagSet::new`].
pub fn parse_resource_tags(body: &[u8]) -> Result<TagSet, S3Error> {
    let mut document = Document::open(body, "TagResourceRequest")?;
    let mut pairs = None;
    while let Some(name) = document.next_child()? {
        match name.as_str() {
            "Tags" if pairs.is_none() => pairs = Some(parse_tags(&mut document)?),
            _ => return Err(malformed()),
        }
    }
    document.finish()?;
    TagSet::new(TagHolder::Bucket, pairs.ok_or_else(malformed)?)
}

/// `ListTagsForResource` and `TagResource`: the tags of a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListResourceTags {
    /// `None` if the ARN names something other than a bucket.
    pub bucket: Option<BucketName>,
}

impl ListResourceTags {
    /// Returns the decoded path after `/v20180820/`, and `None` for other paths. The path is decoded first because a
    /// proxy can change its percent-encoding without breaking the signature. Such a change must not select a different
    /// operation.
    pub(crate) fn control_path(path: &str) -> Option<String> {
        let decoded = percent_decode(path).ok()?;
        std::str::from_utf8(&decoded).ok()?.strip_prefix("/v20180820/").map(str::to_owned)
    }

    /// Parses the path from [`ListResourceTags::control_path`].
    pub(super) fn parse(rest: &str) -> Result<Self, S3Error> {
        let arn = rest.strip_prefix("tags/").ok_or_else(S3Error::not_implemented_operation)?;
        let invalid = || S3Error::with_message(S3ErrorCode::InvalidRequest, "The resource ARN is not valid");
        let resource = arn.strip_prefix("arn:").and_then(|rest| rest.splitn(5, ':').nth(4)).ok_or_else(invalid)?;
        let is_bucket = !resource.is_empty() && !resource.contains(['/', ':']);
        Ok(Self { bucket: if is_bucket { Some(parse_bucket(resource.as_bytes())?) } else { None } })
    }
}
