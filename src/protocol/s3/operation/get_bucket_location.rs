//! `GetBucketLocation`: `GET /b?location`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::error::S3Error;
use crate::oss::bucket::location_of;
use crate::response::{IntoResponse, Response};
use crate::xml::XmlWriter;

/// Asks for the region of a bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketLocation {
    pub bucket: BucketName,
}

impl S3Operation for GetBucketLocation {
    const NAME: OperationName<Self> = OperationName::Api("GetBucketLocation");
    const ROUTE: S3Route = S3Route::GET.sub_resource("location");
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = GetBucketLocationOutput;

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
pub struct GetBucketLocationOutput {
    pub region: String,
}

impl IntoResponse for GetBucketLocationOutput {
    /// Builds the response. As in S3, `us-east-1` is reported as an empty `LocationConstraint`.
    fn into_response(self) -> Response {
        let region = if self.region == "us-east-1" { "" } else { self.region.as_str() };
        let mut xml = XmlWriter::new("LocationConstraint");
        xml.content(region);
        Response::document(xml)
    }

    fn into_oss_response(self) -> Response {
        Self { region: location_of(&self.region) }.into_response()
    }
}

#[cfg(test)]
mod tests {
    use super::GetBucketLocationOutput;
    use crate::response::IntoResponse;

    #[test]
    fn us_east_1_is_reported_as_an_empty_location() {
        let location = |region: &str| GetBucketLocationOutput { region: region.into() }.into_response().bare();
        assert_eq!(location("us-east-1"), "<LocationConstraint></LocationConstraint>");
        assert_eq!(location("eu-1"), "<LocationConstraint>eu-1</LocationConstraint>");
    }
}
