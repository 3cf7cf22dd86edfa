//! Responses to bucket operations.

use cairn_types::BucketName;
use http::StatusCode;

use super::Response;
use crate::operation::ObjectOwnership;
use crate::xml::XmlWriter;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreateBucketOutput {
    pub bucket: BucketName,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HeadBucketOutput {
    pub bucket: BucketName,
    pub region: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GetBucketLocationOutput {
    pub region: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GetBucketOwnershipControlsOutput {
    pub object_ownership: ObjectOwnership,
}

/// Returns the response to a successful delete or abort: status 204 and nothing else.
pub fn no_content() -> Response {
    Response::empty(StatusCode::NO_CONTENT)
}

impl CreateBucketOutput {
    pub fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("location", &format!("/{}", self.bucket));
        response.head.text("x-amz-bucket-arn", &format!("arn:aws:s3:::{}", self.bucket));
        response
    }
}

impl HeadBucketOutput {
    pub fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("content-type", "application/xml");
        response.head.text("x-amz-bucket-region", &self.region);
        response.head.text("x-amz-bucket-arn", &format!("arn:aws:s3:::{}", self.bucket));
        response.head.text("x-amz-access-point-alias", "false");
        response
    }
}

impl GetBucketOwnershipControlsOutput {
    pub fn into_response(self) -> Response {
        let mut xml = XmlWriter::new("OwnershipControls");
        xml.open("Rule").text("ObjectOwnership", self.object_ownership.as_str()).close();
        Response::document(xml)
    }
}

impl GetBucketLocationOutput {
    /// Builds the response. As in S3, `us-east-1` is reported as an empty `LocationConstraint`.
    pub fn into_response(self) -> Response {
        let region = if self.region == "us-east-1" { "" } else { self.region.as_str() };
        let mut xml = XmlWriter::new("LocationConstraint");
        xml.content(region);
        Response::document(xml)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::BucketName;

    use super::{
        CreateBucketOutput, GetBucketLocationOutput, GetBucketOwnershipControlsOutput, HeadBucketOutput,
        ObjectOwnership, no_content,
    };

    #[test]
    fn create_and_head_bucket_return_their_results_in_headers() {
        let bucket = BucketName::parse("bkt").expect("name");
        let created = CreateBucketOutput { bucket: bucket.clone() }.into_response();
        assert_eq!(created.head.headers["location"], "/bkt");
        assert_eq!(created.head.headers["x-amz-bucket-arn"], "arn:aws:s3:::bkt");
        let head = HeadBucketOutput { bucket, region: "eu-1".into() }.into_response();
        assert_eq!(head.head.headers["x-amz-bucket-region"], "eu-1");
        assert_eq!(no_content().head.status.as_u16(), 204);
    }

    #[test]
    fn the_ownership_setting_is_wrapped_in_a_rule_element() {
        let output = GetBucketOwnershipControlsOutput { object_ownership: ObjectOwnership::ObjectWriter };
        let rule =
            "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>";
        assert_eq!(output.into_response().bare(), rule);
    }

    #[test]
    fn us_east_1_is_reported_as_an_empty_location() {
        let location = |region: &str| GetBucketLocationOutput { region: region.into() }.into_response().bare();
        assert_eq!(location("us-east-1"), "<LocationConstraint></LocationConstraint>");
        assert_eq!(location("eu-1"), "<LocationConstraint>eu-1</LocationConstraint>");
    }
}
