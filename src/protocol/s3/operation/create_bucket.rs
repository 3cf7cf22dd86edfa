//! `CreateBucket`: `PUT /b`

use cairn_types::s3::{ObjectOwnership, StorageClass};
use cairn_types::{BucketName, ObjectKey};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::acl::RequestedAcl;
use crate::configuration::{Compartment, parse_ownership_header};
use crate::dialect::Dialect;
use crate::encryption::BucketEncryption;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::CONFIGURATION_BODY_BYTES_MAX;
use crate::oss::bucket::parse_configuration;
use crate::oss::bucket_encryption;
use crate::response::{IntoResponse, Response};
use crate::tagging::{TagHolder, TagSet, parse_tags};
use crate::xml::{Document, unexpected};

/// Creates a bucket. The body may hold its region and its tags ([`CreateBucketConfiguration::parse`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreateBucket {
    pub bucket: BucketName,
    /// `x-amz-object-ownership`.
    pub object_ownership: Option<ObjectOwnership>,
    pub acl: RequestedAcl,
    /// `x-amz-bucket-object-lock-enabled`: objects can be locked. This also turns versioning on.
    pub object_lock: bool,
    /// `x-oss-bucket-tagging`. S3 has the tags in the body.
    tags: TagSet,
    /// The default encryption, which only OSS's headers can name.
    pub encryption: Option<BucketEncryption>,
    pub compartment: NewCompartment,
    /// Whether a bucket that the caller already owns gives `BucketAlreadyOwnedByYou`, and stays as it is.
    pub only_if_missing: bool,
    dialect: Dialect,
}

/// The compartment of a new bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NewCompartment {
    DefaultForS3,
    DefaultForSwift,
    Named(Compartment),
}

impl S3Operation for CreateBucket {
    const NAME: OperationName<Self> = OperationName::Api("CreateBucket");
    const ROUTE: S3Route = S3Route::PUT;
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::OssEncryption]);
    const IS_WRITE: bool = true;

    type Resource = BucketName;
    type Output = CreateBucketOutput;

    fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let ownership = request.headers.nonempty("x-amz-object-ownership")?;
        let encryption = match request.dialect() {
            Dialect::S3 => None,
            Dialect::Oss => bucket_encryption::of_headers(request.headers)?,
        };
        Ok(Self {
            bucket,
            encryption,
            object_ownership: ownership.map(parse_ownership_header).transpose()?,
            acl: RequestedAcl::of_new_bucket(request.headers)?,
            object_lock: object_lock(request)?,
            tags: header_tags(request)?,
            compartment: NewCompartment::DefaultForS3,
            only_if_missing: false,
            dialect: request.dialect(),
        })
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

impl CreateBucket {
    /// Reads the body.
    pub fn configuration(&self, body: &[u8]) -> Result<CreateBucketConfiguration, S3Error> {
        match self.dialect {
            Dialect::S3 => CreateBucketConfiguration::parse(body),
            Dialect::Oss => Ok(CreateBucketConfiguration { tags: self.tags.clone(), ..parse_configuration(body)? }),
        }
    }

    /// Returns whether the request succeeds for a bucket that the caller already owns.
    pub fn is_repeatable_in(&self, region: &str) -> bool {
        !self.only_if_missing && (self.dialect == Dialect::Oss || region == "us-east-1")
    }

    /// Returns whether a repeated request replaces the bucket's ACL. In S3 it does so even if it names no ACL.
    pub fn resets_acl(&self) -> bool {
        self.dialect == Dialect::S3 || self.acl != RequestedAcl::Unspecified
    }
}

fn header_tags(request: RequestParameters<'_>) -> Result<TagSet, S3Error> {
    let name = "x-oss-bucket-tagging";
    TagSet::parse_header_of(TagHolder::OssBucket, name, request.headers.nonempty(name)?.unwrap_or_default())
}

fn object_lock(request: RequestParameters<'_>) -> Result<bool, S3Error> {
    let name = "x-amz-bucket-object-lock-enabled";
    match request.headers.nonempty(name)? {
        None => Ok(false),
        Some(text) if text.eq_ignore_ascii_case("true") => Ok(true),
        Some(text) if text.eq_ignore_ascii_case("false") => Ok(false),
        Some(text) => Err(S3Error::invalid_argument(name, text, "Invalid boolean value")),
    }
}

/// The body of `CreateBucket`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct CreateBucketConfiguration {
    /// `LocationConstraint`. `None` if the element is absent or empty.
    pub location: Option<String>,
    pub tags: TagSet,
    pub default_class: StorageClass,
}

impl CreateBucketConfiguration {
    /// Reads the body. An empty body stands for the default configuration.
    ///
    /// # Errors
    ///
    /// `MalformedXML`; `NotImplemented` for a directory bucket (a special type at AWS); the errors of [`TagSet::new`].
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        if body.trim_ascii().is_empty() {
            return Ok(Self::default());
        }
        let mut document = Document::open(body, "CreateBucketConfiguration")?;
        let (mut location, mut tags) = (None, None);
        while let Some(name) = document.next_child()? {
            match name.as_str() {
                "LocationConstraint" if location.is_none() => location = Some(document.text()?.trim().to_owned()),
                "Tags" if tags.is_none() => tags = Some(parse_tags(&mut document)?),
                "Location" | "Bucket" => {
                    let message = format!("The element <{name}> is for directory buckets, which are not implemented");
                    return Err(S3Error::with_message(S3ErrorCode::NotImplemented, message));
                }
                _ => return Err(unexpected(&name)),
            }
        }
        document.finish()?;
        let tags = TagSet::new(TagHolder::Bucket, tags.unwrap_or_default())?;
        Ok(Self { location: location.filter(|text| !text.is_empty()), tags, ..Self::default() })
    }

    /// Checks that the requested region, if any, is this cluster's region.
    ///
    /// # Errors
    ///
    /// `InvalidLocationConstraint`.
    pub fn check_region(&self, region: &str) -> Result<(), S3Error> {
        match self.location.as_deref() {
            None => Ok(()),
            Some(location) if location == region => Ok(()),
            // `EU` is an old name of `eu-west-1`. No other region of S3 has two names.
            Some("EU") if region == "eu-west-1" => Ok(()),
            Some(other) => {
                Err(S3Error::new(S3ErrorCode::InvalidLocationConstraint).element("LocationConstraint", other))
            }
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreateBucketOutput {
    pub bucket: BucketName,
}

impl IntoResponse for CreateBucketOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("location", &format!("/{}", self.bucket));
        response.head.text("x-amz-bucket-arn", &format!("arn:aws:s3:::{}", self.bucket));
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::BucketName;

    use super::{CreateBucketConfiguration, CreateBucketOutput};
    use crate::error::S3ErrorCode;
    use crate::response::IntoResponse;

    fn body(inner: &str) -> String {
        format!(
            "<CreateBucketConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
             {inner}</CreateBucketConfiguration>"
        )
    }

    #[test]
    fn the_location_is_read_and_checked() {
        for (inner, location) in [
            ("", None),
            ("<LocationConstraint/>", None),
            ("<LocationConstraint>eu-central-1</LocationConstraint>", Some("eu-central-1")),
            ("<LocationConstraint> moon </LocationConstraint><Tags/>", Some("moon")),
        ] {
            let configuration = CreateBucketConfiguration::parse(body(inner).as_bytes()).expect(inner);
            assert_eq!(configuration.location.as_deref(), location);
            let refused = configuration.check_region("eu-central-1").err().map(|error| error.code);
            assert_eq!(refused, (location == Some("moon")).then_some(S3ErrorCode::InvalidLocationConstraint));
        }
        assert_eq!(CreateBucketConfiguration::parse(b""), Ok(CreateBucketConfiguration::default()));
        let ireland = CreateBucketConfiguration { location: Some("EU".into()), ..CreateBucketConfiguration::default() };
        assert!(ireland.check_region("eu-west-1").is_ok() && ireland.check_region("us-east-1").is_err());
    }

    #[test]
    fn faulty_and_unsupported_configurations_are_refused() {
        for (inner, code) in [
            ("<Tags><Tag><Key>aws:a</Key><Value>b</Value></Tag></Tags>", S3ErrorCode::InvalidTag),
            ("<Location><Name>x</Name></Location>", S3ErrorCode::NotImplemented),
            ("<Bucket><Type>Directory</Type></Bucket>", S3ErrorCode::NotImplemented),
            ("<LocationConstrain>x</LocationConstrain>", S3ErrorCode::MalformedXML),
            ("<LocationConstraint/><LocationConstraint/>", S3ErrorCode::MalformedXML),
            ("x", S3ErrorCode::MalformedXML),
        ] {
            assert_eq!(
                CreateBucketConfiguration::parse(body(inner).as_bytes()).expect_err(inner).code,
                code,
                "{inner}"
            );
        }
        let root = CreateBucketConfiguration::parse(b"<Other/>").expect_err("root");
        assert_eq!(root.code, S3ErrorCode::MalformedXML);
    }

    #[test]
    fn the_result_is_in_headers() {
        let bucket = BucketName::parse("bkt").expect("name");
        let created = CreateBucketOutput { bucket }.into_response();
        assert_eq!(created.head.headers["location"], "/bkt");
        assert_eq!(created.head.headers["x-amz-bucket-arn"], "arn:aws:s3:::bkt");
    }
}
