//! `CopyObject`: `PUT /b/k` with `x-amz-copy-source`

use cairn_types::{AccountId, BucketName, ObjectKey};

use super::parameters::RequestParameters;
use super::{CopyTags, ObjectSettings};
use crate::address::CopySource;
use crate::checksum::ChecksumAlgorithm;
use crate::condition::{ReadConditions, WritePrecondition};
use crate::encryption::CustomerKey;
use crate::error::S3Error;
use crate::header::{StandardHeaders, UserMetadata};

/// Copies an object to another key or bucket, or onto itself to change its metadata.
#[derive(Clone, PartialEq, Debug)]
pub struct CopyObject {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub source: CopySource,
    /// Conditions on the source (`x-amz-copy-source-if-*`).
    pub source_conditions: ReadConditions,
    /// Account that must own the source's bucket (`x-amz-source-expected-bucket-owner`).
    pub expected_source_owner: Option<AccountId>,
    /// Where the copy's headers and user metadata come from.
    pub metadata: CopyMetadata,
    pub tags: CopyTags,
    /// ACL, storage class, redirect, encryption and lock. These always come from the request, never from the source.
    pub settings: ObjectSettings,
    /// The customer's key (SSE-C) that decrypts the source.
    pub source_customer_key: Option<CustomerKey>,
    /// Checksum algorithm for the copy. `None`: use the source's algorithm.
    pub checksum_algorithm: Option<ChecksumAlgorithm>,
    /// Conditions on the current version of the key (`If-Match`, `If-None-Match`).
    pub precondition: WritePrecondition,
}

/// `x-amz-metadata-directive`.
// There is only one of these per request, so boxing the large variant would add an allocation for no benefit.
#[allow(clippy::large_enum_variant)]
#[derive(Clone, PartialEq, Debug)]
pub enum CopyMetadata {
    /// Takes headers and user metadata from the source, and ignores those of the request.
    Copy,
    /// Takes all headers and user metadata from the request.
    Replace { headers: StandardHeaders, user_metadata: UserMetadata },
}

impl CopyObject {
    /// Returns whether the request copies an object onto itself without any change, assuming that source and
    /// destination are in the same bucket. The caller must check that assumption, because equal bucket names may belong
    /// to different namespaces.
    pub fn changes_nothing_in_same_bucket(&self) -> bool {
        // Naming a storage class counts as a change even if the object already has that class. Clients send such a copy
        // to renew `Last-Modified`.
        self.source.key == self.key
            && self.source.version_id.is_none()
            && self.metadata == CopyMetadata::Copy
            && self.settings.storage_class.is_none()
            && self.settings.website_redirect.is_none()
            && self.settings.encryption.is_none()
    }

    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        let source = CopySource::parse(request.headers.bytes("x-amz-copy-source")?.unwrap_or_default())?;
        let metadata = CopyMetadata::parse(request)?;
        let settings = ObjectSettings::parse(request)?;
        let algorithm = request.headers.nonempty("x-amz-checksum-algorithm")?;
        Ok(Self {
            bucket,
            key,
            source,
            source_conditions: ReadConditions::of_copy_source(request.headers)?,
            expected_source_owner: request.owner("x-amz-source-expected-bucket-owner")?,
            metadata,
            tags: CopyTags::parse(request)?,
            settings,
            source_customer_key: CustomerKey::of_copy_source(request.headers)?,
            checksum_algorithm: algorithm.map(ChecksumAlgorithm::parse_name).transpose()?,
            precondition: WritePrecondition::parse(request.headers)?,
        })
    }
}

impl CopyMetadata {
    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        match request.headers.nonempty("x-amz-metadata-directive")? {
            None | Some("COPY") => Ok(Self::Copy),
            Some("REPLACE") => Ok(Self::Replace {
                headers: StandardHeaders::from_request(request.headers.all()),
                user_metadata: UserMetadata::from_request(request.headers.all())?,
            }),
            Some(other) => {
                Err(S3Error::invalid_argument("x-amz-metadata-directive", other, "Unknown metadata directive."))
            }
        }
    }
}
