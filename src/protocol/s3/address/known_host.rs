//! A host whose bucket the gateway has looked up: an added domain, or any host on the website port.

use cairn_types::{BucketName, CanonicalId};

use super::{Namespace, RequestAddress, Resource};
use crate::error::{S3Error, S3ErrorCode};

/// The gateway puts this value into the extensions of a request. So signature, route and logs all see the same bucket,
/// even if the domains change meanwhile.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KnownHost {
    Bucket(HostedBucket),
    /// The host leads to no bucket, and the path must not name one instead.
    Vacant,
    /// The console has made the request. The path names the bucket, even if the S3 port refuses that style.
    Console,
    /// The request is a call that Swift or OCI makes for one of its own requests. The path names the bucket.
    OtherApi,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HostedBucket {
    pub namespace: Namespace,
    pub name: BucketName,
    /// For an added domain, the account that must own the bucket.
    pub owner: Option<CanonicalId>,
}

impl KnownHost {
    /// # Errors
    ///
    /// `NoSuchBucket`
    pub fn bucket(&self) -> Result<&HostedBucket, S3Error> {
        match self {
            Self::Bucket(bucket) => Ok(bucket),
            Self::Vacant | Self::Console | Self::OtherApi => Err(S3ErrorCode::NoSuchBucket.into()),
        }
    }

    pub(crate) fn address(&self, raw_path: &str) -> Result<RequestAddress, S3Error> {
        if matches!(self, Self::Console | Self::OtherApi) {
            return RequestAddress::from_path(raw_path);
        }
        let bucket = self.bucket()?;
        let resource = Resource::in_bucket(bucket.name.clone(), raw_path.strip_prefix('/').unwrap_or(raw_path))?;
        Ok(RequestAddress { namespace: Some(bucket.namespace.clone()), resource })
    }
}

impl HostedBucket {
    /// Returns whether the host may lead to a bucket of this owner.
    pub fn accepts(&self, owner: &CanonicalId) -> bool {
        self.owner.as_ref().is_none_or(|wanted| wanted == owner)
    }
}
