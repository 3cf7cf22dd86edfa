//! `ListBuckets`: `GET /`

use cairn_types::s3::StorageClass;
use cairn_types::{BucketName, ObjectKey, UnixMillis};

use super::arguments::{PageStart, RequestParameters, parse_count};
use super::routing::{GuardedHeaders, S3Route, ServiceRoot};
use super::{BodyKind, BucketVersion, Contents, OperationName, S3Operation};
use crate::configuration::Compartment;
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::limits::LIST_BUCKETS_MAX;
use crate::oss::bucket::write_bucket;
use crate::oss::bucket_filter::TagFilter;
use crate::response::{IntoResponse, Owner, Response};
use crate::xml::XmlWriter;

/// Lists the caller's buckets, ordered by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListBuckets {
    pub prefix: String,
    /// If set, only the buckets of this region are listed.
    pub region: Option<String>,
    /// If set, only the buckets with these tags are listed.
    pub tags: Option<TagFilter>,
    /// Last bucket that the client has seen.
    pub position: Option<PageStart>,
    pub max_buckets: u32,
    /// Whether the client asked for pagination. If not, the response lists all buckets, as in S3.
    pub is_paged: bool,
    /// Whether each entry gets its [`BucketDetails`]. Only Swift and OCI ask for them.
    pub with_details: bool,
}

impl S3Operation for ListBuckets {
    const NAME: OperationName<Self> = OperationName::Api("ListBuckets");
    const ROUTE: S3Route = S3Route::GET;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = ServiceRoot;
    type Output = ListBucketsOutput;

    fn parse(request: RequestParameters<'_>, _: ServiceRoot) -> Result<Self, S3Error> {
        // `mc watch` without a bucket wants events, so a listing would be a wrong response.
        if request.query.has("events") {
            return Err(S3Error::not_implemented_parameter("events"));
        }
        // `GET /?Action=…` is a call to another AWS service (STS or IAM). Do not answer it with a list of buckets.
        if request.query.has("Action") {
            return Err(S3Error::not_implemented_parameter("Action"));
        }
        let prefix = request.query.get("prefix").unwrap_or("").to_owned();
        if request.dialect() == Dialect::Oss {
            let position = request.query.nonempty("marker").map(|name| PageStart::AfterKey(name.to_owned()));
            let tags = TagFilter::of(request.query)?;
            return match request.max_keys()? {
                0 => Err(S3Error::invalid_argument("max-keys", "0", "max-keys must be at least 1")),
                max_buckets => {
                    Ok(Self { prefix, region: None, tags, position, max_buckets, is_paged: true, with_details: false })
                }
            };
        }
        let max = request.query.nonempty("max-buckets");
        let token = request.query.nonempty("continuation-token");
        Ok(Self {
            prefix,
            region: request.query.nonempty("bucket-region").map(str::to_owned),
            tags: None,
            position: token.map(|token| PageStart::from_token(token, "")).transpose()?,
            max_buckets: max.map_or(Ok(LIST_BUCKETS_MAX), parse_max_buckets)?,
            is_paged: max.is_some() || token.is_some(),
            with_details: false,
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        None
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

impl ListBuckets {
    /// Returns the token for the page that begins after the bucket `name`.
    pub fn token_after(name: &str) -> String {
        PageStart::AfterKey(name.to_owned()).to_token("")
    }
}

fn parse_max_buckets(text: &str) -> Result<u32, S3Error> {
    match parse_count("max-buckets", text)? {
        count @ 1..=LIST_BUCKETS_MAX => Ok(count),
        _ => {
            let message = format!("Argument max-buckets must be an integer between 1 and {LIST_BUCKETS_MAX}");
            Err(S3Error::invalid_argument("max-buckets", text, message))
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListBucketsOutput {
    pub request: ListBuckets,
    /// The caller's account.
    pub owner: Owner,
    /// The host and port at which the client has reached the service.
    pub endpoint: String,
    /// Ordered by name.
    pub buckets: Vec<BucketEntry>,
    pub is_truncated: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BucketEntry {
    pub name: BucketName,
    /// Time of the bucket's creation.
    pub created: UnixMillis,
    pub region: String,
    pub default_class: StorageClass,
    pub details: Option<BucketDetails>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BucketDetails {
    pub contents: Contents,
    pub compartment: Compartment,
    pub version: BucketVersion,
}

impl IntoResponse for ListBucketsOutput {
    fn into_response(self) -> Response {
        let request = &self.request;
        let mut xml = XmlWriter::new("ListAllMyBucketsResult");
        self.owner.write(&mut xml, "Owner");
        xml.open("Buckets");
        for bucket in &self.buckets {
            xml.open("Bucket").text("Name", bucket.name.as_str()).value("CreationDate", bucket.created);
            xml.text("BucketRegion", &bucket.region).close();
        }
        xml.close();
        if !request.prefix.is_empty() {
            xml.text("Prefix", &request.prefix);
        }
        if let (true, Some(last)) = (self.is_truncated, self.buckets.last()) {
            xml.text("ContinuationToken", &ListBuckets::token_after(last.name.as_str()));
        }
        Response::document(xml)
    }

    fn into_oss_response(self) -> Response {
        let request = &self.request;
        let mut xml = XmlWriter::in_dialect("ListAllMyBucketsResult", Dialect::Oss);
        xml.text("Prefix", &request.prefix).text("Marker", request.position.as_ref().map_or("", PageStart::as_str));
        xml.value("MaxKeys", request.max_buckets).value("IsTruncated", self.is_truncated);
        xml.optional("NextMarker", self.buckets.last().filter(|_| self.is_truncated).map(|last| last.name.as_str()));
        self.owner.write(&mut xml, "Owner");
        xml.open("Buckets");
        for bucket in &self.buckets {
            write_bucket(xml.open("Bucket"), bucket, &self.endpoint);
            xml.close();
        }
        Response::document(xml)
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{BucketName, UnixMillis};
    use http::Method;

    use super::{BucketEntry, ListBuckets, ListBucketsOutput};
    use crate::operation::Operation;
    use crate::operation::testing::{OWNER, request};
    use crate::response::{IntoResponse, Owner};

    #[test]
    fn buckets_are_paged_by_token() {
        let Operation::ListBuckets(listing) = request(&Method::GET, "/?max-buckets=1&prefix=b", &[]) else {
            panic!("buckets")
        };
        let bucket = BucketEntry {
            default_class: super::StorageClass::Standard,
            name: BucketName::parse("bkt").expect("name"),
            created: UnixMillis(0),
            region: "eu-1".into(),
            details: None,
        };
        let output = ListBucketsOutput {
            request: listing,
            endpoint: String::new(),
            owner: Owner::example(),
            buckets: vec![bucket],
            is_truncated: true,
        };
        let token = ListBuckets::token_after("bkt");
        assert_eq!(
            output.into_response().bare(),
            format!(
                "<ListAllMyBucketsResult>{OWNER}<Buckets><Bucket><Name>bkt</Name>\
                 <CreationDate>1970-01-01T00:00:00.000Z</CreationDate><BucketRegion>eu-1</BucketRegion></Bucket>\
                 </Buckets>\
                 <Prefix>b</Prefix><ContinuationToken>{token}</ContinuationToken></ListAllMyBucketsResult>"
            )
        );
        let next = format!("/?continuation-token={token}");
        let Operation::ListBuckets(next) = request(&Method::GET, &next, &[]) else { panic!("buckets") };
        assert_eq!(next.position.expect("a position").as_str(), "bkt");
    }
}
