//! Changes to a bucket's configurations: `PUT /b?policy`, `DELETE /b?policy` and so on

use cairn_types::BucketName;

use super::parameters::RequestParameters;
use super::{BucketConfiguration, DocumentChecksums};
use crate::acl::RequestedAcl;
use crate::error::S3Error;

/// Sets one configuration. The body holds the document, and `kind` determines how it is parsed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PutBucketConfiguration {
    pub bucket: BucketName,
    pub kind: BucketConfiguration,
    /// Selects one configuration if a bucket can have several of this kind, as with inventories.
    pub id: Option<String>,
    pub checksums: DocumentChecksums,
    /// `x-amz-confirm-remove-self-bucket-access`: the caller accepts that the new policy may lock them out.
    pub may_lock_out_self: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeleteBucketConfiguration {
    pub bucket: BucketName,
    pub kind: BucketConfiguration,
    /// Selects one configuration if a bucket can have several of this kind, as with inventories.
    pub id: Option<String>,
}

/// Replaces the ACL of a bucket. The new ACL is in the body or in the headers ([`crate::acl::AclChange`]).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PutBucketAcl {
    pub bucket: BucketName,
    /// The ACL that the headers ask for.
    pub acl: RequestedAcl,
    pub checksums: DocumentChecksums,
}

impl PutBucketConfiguration {
    pub(super) fn parse(
        request: RequestParameters<'_>,
        bucket: BucketName,
        kind: BucketConfiguration,
    ) -> Result<Self, S3Error> {
        let confirmed = request.headers.nonempty("x-amz-confirm-remove-self-bucket-access")?;
        Ok(Self {
            bucket,
            kind,
            id: request.query.nonempty("id").map(str::to_owned),
            checksums: DocumentChecksums::parse(request)?,
            may_lock_out_self: confirmed.is_some_and(|text| text.eq_ignore_ascii_case("true")),
        })
    }
}

impl DeleteBucketConfiguration {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, kind: BucketConfiguration) -> Self {
        Self { bucket, kind, id: request.query.nonempty("id").map(str::to_owned) }
    }
}

impl PutBucketAcl {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let acl = RequestedAcl::of_headers(request.headers)?;
        Ok(Self { bucket, acl, checksums: DocumentChecksums::parse(request)? })
    }
}
