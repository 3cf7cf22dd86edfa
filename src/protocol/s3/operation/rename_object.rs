//! `RenameObject`: `PUT /b/k?renameObject`

use cairn_types::{BucketName, ObjectKey, VersionId};
use http::StatusCode;

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::address::{form_decode, parse_key};
use crate::condition::{ReadConditions, RenamePreconditions};
use crate::error::S3Error;
use crate::limits::CLIENT_TOKEN_BYTES_MAX;
use crate::response::{IntoResponse, Response};

const SOURCE: &str = "x-amz-rename-source";
const TOKEN: &str = "x-amz-client-token";

/// A rename refuses headers with these prefixes. A renamed object keeps its ACL, tags, storage class and redirect, so
/// these headers would have no effect. Ignoring them would let a client get around a policy. For example, a policy may
/// demand `x-amz-acl: private` for writes. If the header were ignored, a client could send it to satisfy the policy,
/// and move a public object to the protected key.
const KEPT_SETTINGS: &[&str] =
    &["x-amz-acl", "x-amz-grant-", "x-amz-tagging", "x-amz-storage-class", "x-amz-website-redirect-location"];

/// Gives an object another key in the same bucket, without copying its bytes.
#[derive(Clone, PartialEq, Debug)]
pub struct RenameObject {
    pub bucket: BucketName,
    /// The new key.
    pub key: ObjectKey,
    /// The old key.
    pub source: ObjectKey,
    /// Conditions on the object to rename.
    pub source_conditions: ReadConditions,
    /// Conditions on the object that currently exists at the destination key, if any.
    pub destination_conditions: RenamePreconditions,
    /// Idempotency token. A repeated request with the same token gets the first response again and changes nothing.
    pub client_token: Option<String>,
}

impl S3Operation for RenameObject {
    const NAME: OperationName<Self> = OperationName::Api("RenameObject");
    const ROUTE: S3Route = S3Route::PUT.sub_resource("renameObject");
    const HEADERS: GuardedHeaders =
        GuardedHeaders::reads(&[Guarded::RenameSource, Guarded::WriteConditions]).refuses(KEPT_SETTINGS);
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = RenameObjectOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        let source = parse_source(&bucket, request.headers.nonempty(SOURCE)?.unwrap_or_default())?;
        let client_token = request.headers.nonempty(TOKEN)?;
        if let Some(text) = client_token.filter(|text| text.len() > CLIENT_TOKEN_BYTES_MAX) {
            return Err(S3Error::invalid_argument(TOKEN, text, "The client token is too long"));
        }
        Ok(Self {
            bucket,
            key,
            source,
            source_conditions: ReadConditions::of_rename_source(request.headers)?,
            destination_conditions: RenamePreconditions::parse(request.headers)?,
            client_token: client_token.map(str::to_owned),
        })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        false
    }
}

/// Parses the key of the source. The text is URL-encoded. With a leading slash, it is a bucket and a key (`/bkt/a/b`).
/// Otherwise it is only a key (`a/b`). The bucket must be the same as the request's bucket.
fn parse_source(bucket: &BucketName, text: &str) -> Result<ObjectKey, S3Error> {
    let bad = |what: &str| S3Error::invalid_argument(SOURCE, text, format!("The {SOURCE} header {what}"));
    if text.is_empty() {
        return Err(bad("is missing or empty"));
    }
    let decoded = form_decode(text).map_err(|_| bad("cannot be decoded"))?;
    let key = match decoded.strip_prefix(b"/") {
        None => &decoded[..],
        Some(path) => {
            let key = path.strip_prefix(bucket.as_str().as_bytes()).and_then(|rest| rest.strip_prefix(b"/"));
            key.ok_or_else(|| bad("names another bucket"))?
        }
    };
    parse_key(key.to_vec()).map_err(|_| bad("is invalid"))
}

#[derive(Clone, PartialEq, Debug)]
pub struct RenameObjectOutput {
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
}

impl IntoResponse for RenameObjectOutput {
    fn into_response(self) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.show_version(self.version_id);
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::BucketName;

    use super::parse_source;
    use crate::error::S3ErrorCode;

    #[test]
    fn a_source_is_a_key_of_the_same_bucket() {
        let bucket = BucketName::parse("bkt").expect("name");
        for (text, key) in [
            ("a/b", "a/b"),
            ("a%2Fb%20c", "a/b c"),
            ("/bkt/a", "a"),
            ("%2Fbkt%2Fa", "a"),
            ("bkt/a", "bkt/a"),
            ("/bkt//a", "/a"),
        ] {
            assert_eq!(parse_source(&bucket, text).expect(text).as_str(), key, "{text}");
        }
        let long = "k".repeat(1_025);
        for text in ["", "/", "/bkt", "/bkt/", "/other/a", "/bktx/a", "%zz", "%ff", "a%00", "../a", &long] {
            let error = parse_source(&bucket, text).expect_err(text);
            assert_eq!(error.code, S3ErrorCode::InvalidArgument, "{text}");
        }
    }
}
