//! Checks a new configuration of a bucket, whether a client sends it or a migration copies it.

use bytes::Bytes;
use cairn_catalog::rows::{BucketSettings, VersioningMode};
use cairn_s3::configuration::{
    VersioningConfiguration, VersioningStatus, parse_public_access_block, public_access_block_xml,
};
use cairn_s3::cors::CorsConfiguration;
use cairn_s3::encryption::BucketEncryption;
use cairn_s3::lifecycle::{LifecycleConfiguration, MinimumSize};
use cairn_s3::limits::LIFECYCLE_BODY_BYTES_MAX;
use cairn_s3::lock::ObjectLockConfiguration;
use cairn_s3::operation::{BucketConfiguration, document_too_large};
use cairn_s3::referer::RefererRules;
use cairn_s3::tagging::{TagHolder, TagSet};
use cairn_s3::website::Website;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_sources::SourceAddress;

use super::Bucket;

const _: () = assert!(LIFECYCLE_BODY_BYTES_MAX <= cairn_catalog::limits::DOCUMENT_BYTES_MAX);

/// A configuration in the form that is stored.
#[derive(Clone, Default, Debug)]
pub struct Configured {
    /// `None` removes the document.
    pub document: Option<Bytes>,
    /// New settings in the bucket's row; `None` leaves them unchanged.
    pub settings: Option<BucketSettings>,
}

impl Configured {
    pub fn document(document: impl Into<Bytes>) -> Self {
        Self { document: Some(document.into()), settings: None }
    }

    /// Checks a document of a kind that needs no lookup. The result is normalised XML instead of the client's text.
    pub fn check(bucket: &Bucket, kind: BucketConfiguration, document: &[u8]) -> Result<Self, S3Error> {
        Ok(Self::document(match kind {
            BucketConfiguration::Cors => CorsConfiguration::parse(document)?.to_xml(),
            BucketConfiguration::Encryption => BucketEncryption::parse(document)?.to_xml(),
            BucketConfiguration::PublicAccessBlock => public_access_block_xml(parse_public_access_block(document)?),
            BucketConfiguration::Tagging => TagSet::parse_document(TagHolder::Bucket, document)?.to_xml(),
            BucketConfiguration::Website => Website::checked_xml(document)?,
            BucketConfiguration::Referer => RefererRules::checked_xml(document)?,
            BucketConfiguration::ObjectLock => return Self::object_lock(bucket, document),
            BucketConfiguration::Versioning => return Self::versioning(bucket, document),
            _ => return Err(S3Error::not_implemented_operation()),
        }))
    }

    pub fn lifecycle(document: &[u8], minimum_size: MinimumSize) -> Result<Self, S3Error> {
        Self::stored_lifecycle(
            LifecycleConfiguration { minimum_size, ..LifecycleConfiguration::parse(document)? }.to_stored(),
        )
    }

    /// Takes checked lifecycle rules in their stored form.
    pub fn stored_lifecycle(stored: String) -> Result<Self, S3Error> {
        // Escaping can make the stored text longer than the client's.
        if stored.len() > LIFECYCLE_BODY_BYTES_MAX {
            return Err(document_too_large(LIFECYCLE_BODY_BYTES_MAX));
        }
        Ok(Self::document(stored))
    }

    /// Checks the mirror rules of a website. They are the bucket's origin, and a bucket has one source at a time.
    pub fn website(bucket: &Bucket, stored: String) -> Result<Self, S3Error> {
        let Website::Oss(site) = Website::parse(stored.as_bytes())? else { return Ok(Self::document(stored)) };
        for mirror in site.mirrors() {
            SourceAddress::web(&mirror.url).map_err(|reason| {
                S3Error::with_message(S3ErrorCode::InvalidArgument, format!("A MirrorURL is not valid: {reason}."))
            })?;
            if bucket.upstream.is_some() {
                let message = "The bucket has a migration or an origin. Ask the operator to end it before you mirror.";
                return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
            }
        }
        Ok(Self::document(stored))
    }

    /// Enables or suspends versioning. A bucket with object lock must keep versioning enabled for all keys, because
    /// locks protect versions. A bucket with replication rules must keep it enabled, because only versions are
    /// replicated.
    fn versioning(bucket: &Bucket, document: &[u8]) -> Result<Self, S3Error> {
        let wanted = VersioningConfiguration::parse(document)?;
        let versioning = match wanted.status {
            Some(VersioningStatus::Enabled) => VersioningMode::Enabled,
            Some(VersioningStatus::Suspended) | None => VersioningMode::Suspended,
        };
        if bucket.settings.object_lock && (versioning != VersioningMode::Enabled || !wanted.exclusions.is_empty()) {
            let message =
                "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
        }
        if bucket.has_replication_rules() && versioning != VersioningMode::Enabled {
            let message = "A replication configuration is present on this bucket, so you cannot change the versioning \
                           state. To change the versioning state, first delete the replication configuration.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
        }
        let settings = BucketSettings { versioning, ..bucket.settings.clone() };
        // The mode is in `settings`. Only exclusions need a document, so without them remove any earlier document.
        let document = (!wanted.exclusions.is_empty()).then(|| wanted.to_xml().into());
        Ok(Self { document, settings: Some(settings) })
    }

    /// Switches object lock on and sets the default retention. Object lock cannot be switched off again.
    fn object_lock(bucket: &Bucket, document: &[u8]) -> Result<Self, S3Error> {
        let configuration = ObjectLockConfiguration::parse(document)?;
        if bucket.settings.versioning != VersioningMode::Enabled {
            let message = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
            return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
        }
        if bucket.has_exclusions() {
            let message = "Object Lock needs versions of all keys. Enable versioning without exclusions first.";
            return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
        }
        let settings = BucketSettings { object_lock: true, ..bucket.settings.clone() };
        Ok(Self { document: Some(configuration.to_xml().into()), settings: Some(settings) })
    }
}

impl Bucket {
    /// Returns the answer to `GetBucketVersioning`, which has no status if the bucket never had versioning.
    pub fn versioning_xml(&self) -> Bytes {
        if let Some(document) = self.document(BucketConfiguration::Versioning.parameter()) {
            return document.clone();
        }
        let status = match self.settings.versioning {
            VersioningMode::Off => None,
            VersioningMode::Enabled | VersioningMode::Excluded => Some(VersioningStatus::Enabled),
            VersioningMode::Suspended => Some(VersioningStatus::Suspended),
        };
        VersioningConfiguration { status, ..VersioningConfiguration::default() }.to_xml().into()
    }

    /// Returns the answer to `GetObjectLockConfiguration`, or `None` if the bucket has no object lock. The flag is in
    /// the bucket's row, because shards need it. The default retention is a document.
    pub fn object_lock_xml(&self) -> Option<Bytes> {
        let without_default = || Bytes::from(ObjectLockConfiguration { default_retention: None }.to_xml());
        let stored = self.document(BucketConfiguration::ObjectLock.parameter()).cloned();
        self.settings.object_lock.then(|| stored.unwrap_or_else(without_default))
    }

    /// Returns whether some keys are excluded from versioning. The document is stored only in that case.
    fn has_exclusions(&self) -> bool {
        self.document(BucketConfiguration::Versioning.parameter()).is_some()
    }
}
