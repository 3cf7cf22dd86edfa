//! `PostObject`: `POST /b` with a form

use cairn_types::{BucketName, ObjectKey};
use http::header::CONTENT_TYPE;

use super::arguments::{DocumentChecksums, RequestParameters};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, PutObjectOutput, S3Operation};
use crate::address::encode_key;
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::form::{CreatedObject, FormBoundary, SuccessAction};
use crate::response::{IntoResponse, Response};

/// Writes an object from a form that a browser posts. The object key, the settings and the signature are fields in the
/// body ([`crate::form`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostObject {
    pub bucket: BucketName,
    /// Separates the fields in the body.
    pub boundary: FormBoundary,
}

impl S3Operation for PostObject {
    const NAME: OperationName<Self> = OperationName::Own("PostObject");
    const ROUTE: S3Route = S3Route::POST;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = PostObjectOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let content_type = request.headers.text(CONTENT_TYPE.as_str())?.unwrap_or_default();
        let boundary = FormBoundary::of_content_type(content_type)?
            .ok_or_else(|| S3Error::not_implemented_header("Content-Type"))?;
        // A checksum header would cover the whole form, not only its file. We do not compute that checksum, so refuse
        // the request rather than leave it unchecked.
        if DocumentChecksums::parse(request)? != DocumentChecksums::default() {
            return Err(S3Error::not_implemented_header("Content-MD5"));
        }
        Ok(Self { bucket, boundary })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::Form
    }

    fn has_customer_key(&self) -> bool {
        // A form carries the customer's encryption key in its fields, not in headers. The fields are parsed later, as a
        // `PutObject`.
        false
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct PostObjectOutput {
    /// The status or the redirect that the form asks for.
    pub success: SuccessAction,
    /// The URL to which the form was posted.
    pub bucket_url: String,
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// The result of storing the object. Its headers are added to the response, as for `PutObject`.
    pub stored: PutObjectOutput,
}

impl IntoResponse for PostObjectOutput {
    fn into_response(self) -> Response {
        self.respond(Dialect::S3)
    }

    fn into_oss_response(mut self) -> Response {
        self.stored.etag.text.make_ascii_uppercase();
        self.respond(Dialect::Oss)
    }
}

impl PostObjectOutput {
    fn respond(self, dialect: Dialect) -> Response {
        let (bucket, key) = (self.bucket.as_str(), self.key.as_str());
        let location = format!("{}/{}", self.bucket_url.trim_end_matches('/'), encode_key(key));
        let created = CreatedObject { location: &location, bucket, key, etag: &self.stored.etag };
        let mut response = self.success.into_response(&created);
        for (name, value) in &dialect.respond(self.stored).head.headers {
            response.head.headers.entry(name).or_insert_with(|| value.clone());
        }
        response
    }
}
