//! `CopyObject`: `PUT /b/k` with `x-amz-copy-source`

use bytes::Bytes;
use cairn_types::s3::{ChecksumAlgorithm, ETag, Precondition, StandardHeaders};
use cairn_types::{AccountId, BucketName, ObjectKey, UnixMillis, VersionId};

use super::arguments::{ObjectSettings, RequestParameters};
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::address::CopySource;
use crate::checksum::{ObjectChecksum, parse_checksum_algorithm};
use crate::condition::{ReadConditions, read_precondition};
use crate::dialect::Dialect;
use crate::encryption::{CustomerKey, ShownEncryption};
use crate::error::{S3Error, S3ErrorCode};
use crate::header::{UserMetadata, read_standard_headers};
use crate::lifecycle::RemovalNotice;
use crate::limits::MERGED_METADATA_BYTES_MAX;
use crate::response::checksum_fields::checksum_elements;
use crate::response::{InBothDialects, Response};
use crate::tagging::TagSet;
use crate::xml::XmlWriter;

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
    /// Whether the source's `Content-Type` stays if [`CopyMetadata::Replace`] names none.
    pub keeps_type: bool,
    pub tags: CopyTags,
    pub onto_itself: SelfCopy,
    /// ACL, storage class, redirect, encryption and lock. Only [`SelfCopy::Updates`] takes any from the source.
    pub settings: ObjectSettings,
    /// The customer's key (SSE-C) that decrypts the source.
    pub source_customer_key: Option<CustomerKey>,
    /// Checksum algorithm for the copy. `None`: use the source's algorithm.
    pub checksum_algorithm: Option<ChecksumAlgorithm>,
    /// Conditions on the current version of the destination key (`If-Match`, `If-None-Match`).
    pub precondition: Precondition,
}

/// The meaning of a copy whose source and destination are the same key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SelfCopy {
    /// A copy like any other, which must change something.
    Rewrites,
    /// A change of the object's attributes. The ETag stays, and so does the kind: a symlink remains a link.
    Updates,
}

impl S3Operation for CopyObject {
    const NAME: OperationName<Self> = OperationName::Api("CopyObject");
    const ROUTE: S3Route = S3Route::PUT.if_header("x-amz-copy-source");
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[
        Guarded::CopySource,
        Guarded::WriteConditions,
        Guarded::ObjectLock,
        Guarded::Encryption,
    ]);
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = CopyObjectOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        request.refuse_copy_range()?;
        let source = request.copy_source()?;
        let onto_itself = match request.dialect() {
            Dialect::S3 => SelfCopy::Rewrites,
            Dialect::Oss => SelfCopy::Updates,
        };
        // An update needs no directive to set metadata.
        let is_update = onto_itself == SelfCopy::Updates && (&source.bucket, &source.key) == (&bucket, &key);
        let sets_metadata = is_update
            && request.headers.all().keys().any(|name| name.as_str().starts_with(request.dialect().metadata_prefix()));
        let directive = directive(request, "x-amz-metadata-directive")?.or_else(|| sets_metadata.then_some("REPLACE"));
        let metadata = match directive {
            None if is_update => CopyMetadata::of_named_headers(request),
            _ => CopyMetadata::parse(request, directive)?,
        };
        let settings = ObjectSettings::parse(request)?;
        let algorithm = request.headers.nonempty("x-amz-checksum-algorithm")?;
        let copy = Self {
            bucket,
            key,
            source,
            source_conditions: ReadConditions::of_copy_source(request.headers)?,
            expected_source_owner: request.owner("x-amz-source-expected-bucket-owner")?,
            metadata,
            keeps_type: request.dialect() == Dialect::Oss,
            onto_itself,
            tags: CopyTags::parse(request)?,
            settings,
            source_customer_key: CustomerKey::of_copy_source(request.headers)?,
            checksum_algorithm: algorithm.map(parse_checksum_algorithm).transpose()?,
            precondition: read_precondition(request.headers)?,
        };
        refuse_unread_tags(&copy.tags, request)?;
        Ok(copy)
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
        self.settings.encryption.customer_key().is_some() || self.source_customer_key.is_some()
    }
}

impl CopyObject {
    /// Returns whether the request copies an object onto itself without any change. The caller must also check that
    /// source and destination are in the same bucket. Equal bucket names do not prove that: an account can
    /// have its own namespace of bucket names, so two buckets can have the same name.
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
}

/// Where the copy's headers and user metadata come from (`x-amz-metadata-directive`).
// There is only one of these per request, so boxing the large variant would add an allocation for no benefit.
#[allow(clippy::large_enum_variant)]
#[derive(Clone, PartialEq, Debug)]
pub enum CopyMetadata {
    /// Takes headers and user metadata from the source, and ignores those of the request.
    Copy,
    /// Takes these headers from the request, and everything else from the source.
    Amend(StandardHeaders),
    /// Takes all headers and user metadata from the request.
    Replace { headers: StandardHeaders, user_metadata: UserMetadata },
    /// Lays these headers and user metadata over those of the source. An empty value removes its item.
    Merge { headers: StandardHeaders, user_metadata: UserMetadata },
}

impl CopyMetadata {
    /// Returns the source's headers, with the changes of [`Self::Amend`] or [`Self::Merge`].
    pub fn amend(&self, source: StandardHeaders) -> StandardHeaders {
        let (Self::Amend(named) | Self::Merge { headers: named, .. }) = self.clone() else { return source };
        let choose = |named: Option<Bytes>, kept| match named {
            Some(value) if value.is_empty() && matches!(self, Self::Merge { .. }) => None,
            named => named.or(kept),
        };
        StandardHeaders {
            content_type: choose(named.content_type, source.content_type),
            content_encoding: choose(named.content_encoding, source.content_encoding),
            content_disposition: choose(named.content_disposition, source.content_disposition),
            content_language: choose(named.content_language, source.content_language),
            cache_control: choose(named.cache_control, source.cache_control),
            expires: choose(named.expires, source.expires),
            ..source
        }
    }

    /// Returns the source's user metadata, with the changes of [`Self::Merge`].
    ///
    /// # Errors
    ///
    /// `MetadataTooLarge`
    pub fn merge(&self, source: &[(String, Bytes)]) -> Result<Vec<(String, Bytes)>, S3Error> {
        let Self::Merge { user_metadata, .. } = self else { return Ok(source.to_vec()) };
        let named = user_metadata.pairs();
        let kept = source.iter().filter(|(name, _)| named.iter().all(|(other, _)| other != name));
        let mut merged: Vec<_> = kept.chain(named.iter().filter(|(_, value)| !value.is_empty())).cloned().collect();
        merged.sort();
        if merged.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > MERGED_METADATA_BYTES_MAX {
            return Err(S3ErrorCode::MetadataTooLarge.into());
        }
        Ok(merged)
    }

    fn of_named_headers(request: RequestParameters<'_>) -> Self {
        // HTTP libraries send these types when their caller has named none.
        const FILLERS: [&str; 2] = ["application/octet-stream", "application/x-www-form-urlencoded"];
        let mut named = read_standard_headers(request.headers.all());
        named.content_type.take_if(|sent| FILLERS.iter().any(|filler| sent.starts_with(filler.as_bytes())));
        if named == StandardHeaders::default() { Self::Copy } else { Self::Amend(named) }
    }

    fn parse(request: RequestParameters<'_>, directive: Option<&str>) -> Result<Self, S3Error> {
        match directive {
            None | Some("COPY") => Ok(Self::Copy),
            Some("REPLACE") => Ok(Self::Replace {
                headers: read_standard_headers(request.headers.all()),
                user_metadata: UserMetadata::from_request(request.dialect(), request.headers.all())?,
            }),
            Some(other) => {
                Err(S3Error::invalid_argument("x-amz-metadata-directive", other, "Unknown metadata directive."))
            }
        }
    }
}

/// Where the copy's tags come from (`x-amz-tagging-directive`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CopyTags {
    /// Takes the tags of the source. S3 refuses a request that also sends tags, and OSS ignores those.
    Copy,
    /// Takes the tags of the request.
    Replace(TagSet),
}

impl CopyTags {
    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let name = "x-amz-tagging-directive";
        match directive(request, name)? {
            None | Some("COPY") => Ok(Self::Copy),
            Some("REPLACE") => request.tags().map(Self::Replace),
            Some(other) => Err(S3Error::invalid_argument(name, other, "Unknown tagging directive.")),
        }
    }
}

/// Reads a directive in S3's spelling. The SDKs of OSS also write `Copy` and `Replace`.
fn directive<'a>(request: RequestParameters<'a>, name: &'static str) -> Result<Option<&'a str>, S3Error> {
    let Some(sent) = request.headers.nonempty(name)? else { return Ok(None) };
    let known = ["COPY", "REPLACE"].into_iter().find(|known| known.eq_ignore_ascii_case(sent));
    Ok(Some(known.filter(|_| request.dialect() == Dialect::Oss).unwrap_or(sent)))
}

/// Refuses a request that sends tags although it copies the source's tags. The sent tags would be lost.
fn refuse_unread_tags(tags: &CopyTags, request: RequestParameters<'_>) -> Result<(), S3Error> {
    let name = "x-amz-tagging";
    if *tags == CopyTags::Copy && request.headers.nonempty(name)?.is_some() {
        return Err(S3Error::not_implemented_header(name));
    }
    Ok(())
}

#[derive(Clone, PartialEq, Debug)]
pub struct CopyObjectOutput {
    pub etag: ETag,
    pub last_modified: UnixMillis,
    /// The CRC64-ECMA of the copied bytes, if it is known.
    pub crc64: Option<u64>,
    pub checksum: Option<ObjectChecksum>,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
    /// `None` if the source's bucket has no versioning.
    pub source_version_id: Option<VersionId>,
    /// `None` if the copy is not encrypted.
    pub encryption: Option<ShownEncryption>,
    /// `None` if no lifecycle rule expires the object.
    pub expiration: Option<RemovalNotice>,
}

impl InBothDialects for CopyObjectOutput {
    fn write(self, dialect: Dialect) -> Response {
        let mut xml = XmlWriter::in_dialect("CopyObjectResult", dialect);
        xml.etag(&self.etag).value("LastModified", self.last_modified);
        if let Some(checksum) = &self.checksum
            && dialect == Dialect::S3
        {
            checksum_elements(&mut xml, checksum);
        }
        let mut response = Response::document(xml);
        if dialect == Dialect::Oss {
            response.head.text("etag", &self.etag.quoted());
            response.head.show_crc64(self.crc64);
        }
        response.head.show_version(self.version_id);
        response.head.optional("x-amz-copy-source-version-id", self.source_version_id.map(|id| id.to_string()));
        response.head.show_encryption(self.encryption.as_ref());
        response.head.show_expiration(self.expiration.as_ref());
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ETag;
    use cairn_types::{UnixMillis, VersionId};

    use super::{Bytes, CopyMetadata, CopyObjectOutput, S3ErrorCode, StandardHeaders, UserMetadata};
    use crate::response::{IntoResponse, checksum_fields};

    #[test]
    fn a_merge_sets_removes_and_keeps_items() {
        let pairs = |pairs: &[(&str, &str)]| -> Vec<(String, Bytes)> {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned().into())).collect()
        };
        let merge = CopyMetadata::Merge {
            headers: StandardHeaders { expires: Some(Bytes::new()), ..StandardHeaders::default() },
            user_metadata: UserMetadata::from_pairs(pairs(&[("a", "new"), ("b", "")])),
        };
        let source = pairs(&[("a", "old"), ("b", "old"), ("c", "old")]);
        assert_eq!(merge.merge(&source), Ok(pairs(&[("a", "new"), ("c", "old")])));
        assert_eq!(merge.merge(&pairs(&[("c", &"x".repeat(4_092))])), Err(S3ErrorCode::MetadataTooLarge.into()));
        let typed = StandardHeaders { content_type: Some("a/b".into()), ..StandardHeaders::default() };
        assert_eq!(merge.amend(StandardHeaders { expires: Some("0".into()), ..typed.clone() }), typed);
    }

    #[test]
    fn a_copy_returns_its_result_as_xml() {
        let copy = CopyObjectOutput {
            expiration: None,
            etag: ETag::new("e"),
            crc64: None,
            last_modified: UnixMillis(0),
            checksum: Some(checksum_fields::example()),
            version_id: None,
            source_version_id: Some(VersionId::Null),
            encryption: None,
        };
        let response = copy.into_response();
        assert_eq!(
            response.bare(),
            "<CopyObjectResult><ETag>&quot;e&quot;</ETag><LastModified>1970-01-01T00:00:00.000Z</LastModified>\
             <ChecksumCRC32>AAAAAQ==</ChecksumCRC32><ChecksumType>FULL_OBJECT</ChecksumType></CopyObjectResult>"
        );
        assert_eq!(response.head.headers["x-amz-copy-source-version-id"], "null");
    }
}
