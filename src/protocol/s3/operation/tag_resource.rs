//! `TagResource`: `POST /v20180820/tags/{arn}`
//!
//! This operation belongs to S3 Control, a separate API of AWS. An ARN names a resource, as in `arn:aws:s3:::photos`.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{ControlPath, GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::response::NoContent;
use crate::tagging::{TagHolder, TagSet, parse_tags};
use crate::xml::{Document, missing, unexpected};

/// Adds or changes tags of a bucket. The body holds the tags ([`TagResource::parse_tags`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TagResource {
    /// `None` if the ARN names something other than a bucket.
    pub bucket: Option<BucketName>,
}

impl S3Operation for TagResource {
    const NAME: OperationName<Self> = OperationName::Api("TagResource");
    const ROUTE: S3Route = S3Route::POST;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = ControlPath;
    type Output = NoContent;

    fn parse(_: RequestParameters<'_>, path: ControlPath) -> Result<Self, S3Error> {
        Ok(Self { bucket: path.tagged_bucket()? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        self.bucket.as_ref()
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

impl TagResource {
    /// Reads the body.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `MissingRequestBodyError`; the errors of [`TagSet::new`].
    pub fn parse_tags(body: &[u8]) -> Result<TagSet, S3Error> {
        let mut document = Document::open(body, "TagResourceRequest")?;
        let mut pairs = None;
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "Tags" if pairs.is_none() => pairs = Some(parse_tags(&mut document)?),
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        TagSet::new(TagHolder::Bucket, pairs.ok_or_else(|| missing("Tags"))?)
    }
}
