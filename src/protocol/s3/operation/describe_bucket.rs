//! `DescribeBucket`, for Swift and OCI. No request of S3 reaches it.

use std::fmt;

use cairn_types::s3::StorageClass;
use cairn_types::{AccountId, BucketId, BucketName, ConfigVersion, ObjectKey, UnixMillis};

use super::arguments::{Metadata, RequestParameters, TempUrlKey};
use super::routing::{GuardedHeaders, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::configuration::{Compartment, VersioningStatus};
use crate::error::S3Error;
use crate::referer::RefererHosts;
use crate::response::{EmptyOk, IntoResponse, Response};
use crate::tagging::TagSet;

/// Asks for a bucket's size and settings at once.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribeBucket {
    pub bucket: BucketName,
}

impl S3Operation for DescribeBucket {
    const NAME: OperationName<Self> = OperationName::Own("DescribeBucket");
    const ROUTE: S3Route = S3Route::NEVER;
    const HEADERS: GuardedHeaders = GuardedHeaders::NONE;
    const IS_WRITE: bool = false;

    type Resource = BucketName;
    type Output = DescribeBucketOutput;

    fn parse(_: RequestParameters<'_>, _: BucketName) -> Result<Self, S3Error> {
        Err(S3Error::not_implemented_operation())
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

/// From `metadata` on, a field is `None` if the caller lacks the right to read that setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DescribeBucketOutput {
    pub created: UnixMillis,
    pub version: BucketVersion,
    pub contents: Contents,
    /// `None` if the account is gone.
    pub owner: Option<AccountId>,
    pub region: String,
    pub metadata: Option<Metadata>,
    pub public_access: Option<PublicAccess>,
    pub referers: Option<RefererHosts>,
    /// `Some(None)` if versioning was never set.
    pub versioning: Option<Option<VersioningStatus>>,
    pub compartment: Option<Compartment>,
    pub tags: Option<TagSet>,
    pub default_class: Option<StorageClass>,
    /// `Some(None)` if the default encryption names no KMS key.
    pub default_kms_key: Option<Option<String>>,
    /// A key is `None` also if it is unset.
    pub temp_url_keys: [Option<TempUrlKey>; 2],
}

impl IntoResponse for DescribeBucketOutput {
    fn into_response(self) -> Response {
        EmptyOk.into_response()
    }
}

/// Changes with each change of a bucket's configuration, and when the bucket is created again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BucketVersion {
    pub bucket: BucketId,
    pub configuration: ConfigVersion,
}

impl BucketVersion {
    /// Reads the 32 hexadecimal digits that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        let (bucket, configuration) = text.split_at_checked(16)?;
        let version = Self {
            bucket: BucketId(u64::from_str_radix(bucket, 16).ok()?),
            configuration: ConfigVersion(u64::from_str_radix(configuration, 16).ok()?),
        };
        (version.to_string() == text).then_some(version)
    }
}

impl fmt::Display for BucketVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.bucket.0, self.configuration.0)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Contents {
    /// Keys whose latest version is an object.
    pub objects: u64,
    /// The size of all versions. The catalog has no counter for the latest versions alone.
    pub bytes: u64,
}

/// The part of a bucket that its ACL opens to everybody.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PublicAccess {
    Private,
    Objects,
    ObjectsAndListing,
}

#[cfg(test)]
mod tests {
    use super::{BucketId, BucketVersion, ConfigVersion};

    #[test]
    fn a_version_has_one_spelling() {
        let version = BucketVersion { bucket: BucketId(0xab), configuration: ConfigVersion(7) };
        assert_eq!(BucketVersion::parse(&version.to_string()), Some(version));
        for text in ["", "00000000000000ab7", "00000000000000AB0000000000000007", "000000000000000é000000000000007"] {
            assert_eq!(BucketVersion::parse(text), None, "{text}");
        }
    }
}
