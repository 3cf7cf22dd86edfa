//! Settings and circumstances that decide which signatures are accepted.

use std::time::Duration;

use cairn_types::UnixMillis;

use crate::address::Addressing;
use crate::limits::SIGNED_REGION_BYTES_MAX;

/// Where signatures of the old Signature Version 2 (SigV2) are accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SigV2 {
    Refused,
    /// In presigned URLs and form uploads, but not in the `Authorization` header. This is the default, because boto3
    /// still presigns URLs with SigV2 for servers other than AWS, unless it is configured otherwise.
    #[default]
    PresignedOnly,
    /// In presigned URLs, in form uploads and in the `Authorization` header.
    Everywhere,
}

/// The regions that a request may name.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Regions {
    #[default]
    Own,
    /// Every name stands for the own region, as on a MinIO server that has no region.
    Any,
}

#[derive(Clone, Debug)]
pub struct AuthSettings {
    /// The region's name. Clients may also sign for `us-east-1` or for an empty region, as clients of other clouds do.
    pub region: String,
    pub regions: Regions,
    pub sigv2: SigV2,
    /// The longest remaining lifetime of a SigV2 presigned URL. `None` allows any, as AWS does.
    pub sigv2_url_lifetime_max: Option<Duration>,
}

impl AuthSettings {
    /// Returns whether a request signed for `region` is meant for this endpoint.
    pub(super) fn accepts_region(&self, region: &str) -> bool {
        let is_own = region.is_empty() || region == "us-east-1" || region == self.region;
        is_own || (self.regions == Regions::Any && region.len() <= SIGNED_REGION_BYTES_MAX)
    }
}

/// The facts that `Claim::parse` needs in addition to the request head.
#[derive(Clone, Copy, Debug)]
pub struct ClaimContext<'a> {
    pub service: Service,
    /// The rules for finding a bucket's name in the host, as in `bucket.s3.example.org`. SigV2 signs that name.
    pub addressing: &'a Addressing,
    pub now: UnixMillis,
}

/// The service for which a request must be signed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Service {
    /// S3: the request head says how the body is signed.
    S3,
    /// A service that uses the AWS Query protocol (`sts`, `iam`) and shares the S3 port. Its clients sign the body's
    /// hash but do not send the hash. So the (small) body must be read and hashed before the credentials are parsed.
    Query {
        /// A request must be signed for one of these service names. Error messages show the first.
        names: &'static [&'static str],
        body_sha256: [u8; 32],
    },
}

impl Service {
    /// Returns whether a request that was signed for the service `name` is meant for this service.
    pub(super) fn accepts(&self, name: &str) -> bool {
        match self {
            Self::S3 => name == "s3",
            Self::Query { names, .. } => names.contains(&name),
        }
    }

    /// Returns the name for error messages.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Query { names, .. } => names.first().copied().unwrap_or("sts"),
        }
    }
}
