//! `HeadBucket`: `HEAD /b`

use cairn_types::{BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::{IntoResponse, Response};

/// Asks whether a bucket exists and the caller may list it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HeadBucket {
    pub bucket: BucketName,
}

impl S3Operation for HeadBucket {
    const NAME: OperationName<Self> = OperationName::Api("HeadBucket");
    const ROUTE: S3Route = S3Route::HEAD;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = HeadBucketOutput;

    fn parse(_: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self { bucket })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        None
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HeadBucketOutput {
    pub bucket: BucketName,
    pub region: String,
    /// Cairn's own headers with the size of the bucket, if the request has asked for them.
    pub usage: Vec<(&'static str, u64)>,
}

impl IntoResponse for HeadBucketOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("content-type", "application/xml");
        response.head.text("x-amz-bucket-region", &self.region);
        response.head.text("x-amz-bucket-arn", &format!("arn:aws:s3:::{}", self.bucket));
        response.head.text("x-amz-access-point-alias", "false");
        for (name, count) in self.usage {
            response.head.text(name, &count.to_string());
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::BucketName;

    use super::HeadBucketOutput;
    use crate::response::IntoResponse;

    #[test]
    fn the_result_is_in_headers() {
        let bucket = BucketName::parse("bkt").expect("name");
        let head = HeadBucketOutput { bucket, region: "eu-1".into(), usage: Vec::new() }.into_response();
        assert_eq!(head.head.headers["x-amz-bucket-region"], "eu-1");
    }
}
