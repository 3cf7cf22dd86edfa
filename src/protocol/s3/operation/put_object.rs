//! `PutObject`: `PUT /b/k`

use cairn_types::s3::{ETag, Precondition, StandardHeaders};
use cairn_types::{AccountId, BucketName, ObjectKey, UnixMillis, VersionId};
use http::{HeaderMap, StatusCode};

use super::arguments::{ObjectSettings, RequestParameters};
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::checksum::{BodyChecksum, ContentMd5, Md5Digest, ObjectChecksum};
use crate::condition::read_precondition;
use crate::dialect::Dialect;
use crate::encryption::ShownEncryption;
use crate::error::S3Error;
use crate::header::{RequestHeaders, UserMetadata, check_header_names, read_standard_headers};
use crate::large_object::NewManifest;
use crate::lifecycle::RemovalNotice;
use crate::lock::RequestedLock;
use crate::oss::callback::{CALLBACK_PARAMETERS, Callback};
use crate::oss::content_type;
use crate::oss::object_headers::content_md5;
use crate::query::Query;
use crate::response::checksum_fields::checksum_headers;
use crate::response::{InBothDialects, Response};
use crate::tagging::TagSet;

/// Writes an object, or appends to one, with the bytes of one body.
#[derive(Clone, PartialEq, Debug)]
pub struct PutObject {
    pub bucket: BucketName,
    pub key: ObjectKey,
    pub callback: Option<Box<Callback>>,
    pub headers: StandardHeaders,
    pub user_metadata: UserMetadata,
    pub tags: TagSet,
    /// ACL, storage class, redirect, encryption and lock.
    pub settings: ObjectSettings,
    /// `x-amz-write-offset-bytes`: append the body to the existing object. The number must equal that object's size in
    /// bytes.
    pub write_offset: Option<u64>,
    /// Conditions on the current version of the key (`If-Match`, `If-None-Match`).
    pub precondition: Precondition,
    /// `Content-MD5`.
    pub content_md5: Option<ContentMd5>,
    /// Expected checksum of the body, sent in a header or in a trailer after the body.
    pub checksum: Option<BodyChecksum>,
    /// Makes the object the manifest of a large object. S3 and OSS have no way to ask for this.
    pub manifest: Option<Box<NewManifest>>,
    /// Whether the client compares the CRC in the answer with its own, as OSS's SDKs do in place of sending a checksum.
    pub(crate) is_checked_by_client: bool,
}

impl S3Operation for PutObject {
    const NAME: OperationName<Self> = OperationName::Api("PutObject");
    const ROUTE: S3Route = S3Route::PUT.parameters(CALLBACK_PARAMETERS);
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[
        Guarded::WriteConditions,
        Guarded::WriteOffset,
        Guarded::Callback,
        Guarded::ObjectLock,
        Guarded::Encryption,
    ]);
    const IS_WRITE: bool = true;

    type Resource = ObjectName;
    type Output = PutObjectOutput;

    fn parse(request: RequestParameters<'_>, ObjectName { bucket, key }: ObjectName) -> Result<Self, S3Error> {
        request.refuse_copy_range()?;
        Self::read_headers(request, bucket, key)
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::Payload
    }

    fn has_customer_key(&self) -> bool {
        self.settings.encryption.customer_key().is_some()
    }
}

impl PutObject {
    /// Returns whether a checksum protects the body. A checksum is required for an object that is locked
    /// against deletion (by a retention or a legal hold).
    pub fn has_body_checksum(&self) -> bool {
        self.content_md5.is_some() || self.checksum.is_some() || self.is_checked_by_client
    }

    /// Refuses a request that locks its object but sends no checksum. Otherwise data corrupted in transit could stay
    /// locked for years.
    pub(super) fn refuse_lock_without_checksum(&self) -> Result<(), S3Error> {
        if self.settings.lock.is_none() || self.has_body_checksum() {
            Ok(())
        } else {
            Err(RequestedLock::unproved_body())
        }
    }

    /// Reads the fields of a posted form as if they were headers. `tags` come from the form's `tagging` field. Also
    /// returns the account that must own the bucket, if the form names one.
    pub(crate) fn of_form(
        dialect: Dialect,
        bucket: BucketName,
        key: ObjectKey,
        fields: &HeaderMap,
        tags: Option<TagSet>,
    ) -> Result<(Self, Option<AccountId>), S3Error> {
        let query = Query::parse_in(dialect, None)?;
        let headers = RequestHeaders::new(fields, &query)?;
        check_header_names(&headers)?;
        let request = RequestParameters { query: &query, headers: &headers };
        let mut put = Self::read_headers(request, bucket, key)?;
        let owner = request.owner("x-amz-expected-bucket-owner")?;
        if let Some(tags) = tags {
            put.tags = tags;
        }
        Self::HEADERS.refuse_unread(&headers, Self::IS_WRITE)?;
        put.refuse_lock_without_checksum()?;
        Ok((put, owner))
    }

    pub(super) fn read_headers(
        request: RequestParameters<'_>,
        bucket: BucketName,
        key: ObjectKey,
    ) -> Result<Self, S3Error> {
        if request.headers.has("content-range") {
            return Err(S3Error::not_implemented_header("Content-Range"));
        }
        let all = request.headers.all();
        Ok(Self {
            bucket,
            headers: content_type::with_default(request.dialect(), &key, read_standard_headers(all)),
            key,
            callback: Callback::of_request(request.headers, request.query)?,
            user_metadata: UserMetadata::from_request(request.dialect(), all)?,
            tags: request.tags()?,
            settings: ObjectSettings::parse(request)?,
            write_offset: write_offset(request)?,
            precondition: read_precondition(request.headers)?,
            content_md5: ContentMd5::from_headers(all)?,
            checksum: BodyChecksum::from_headers(all)?,
            manifest: None,
            is_checked_by_client: request.dialect() == Dialect::Oss,
        })
    }
}

fn write_offset(request: RequestParameters<'_>) -> Result<Option<u64>, S3Error> {
    let name = "x-amz-write-offset-bytes";
    let Some(text) = request.headers.nonempty(name)? else { return Ok(None) };
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    let offset = text.parse().ok().filter(|_| is_number);
    offset.map(Some).ok_or_else(|| S3Error::invalid_argument(name, text, format!("{name} is not an offset")))
}

#[derive(Clone, PartialEq, Debug)]
pub struct PutObjectOutput {
    pub etag: ETag,
    /// The MD5 of the received body, also if the ETag is something else.
    pub md5: Option<Md5Digest>,
    /// `None` for an append or an archive. Only Swift and OCI show it.
    pub last_modified: Option<UnixMillis>,
    pub checksum: Option<ObjectChecksum>,
    /// The CRC64-ECMA of the whole object.
    pub crc64: Option<u64>,
    /// `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
    /// `None` if the object is not encrypted.
    pub encryption: Option<ShownEncryption>,
    /// Size in bytes of the whole object. Only an append reports it.
    pub object_size: Option<u64>,
    /// `None` if no lifecycle rule expires the object.
    pub expiration: Option<RemovalNotice>,
}

impl InBothDialects for PutObjectOutput {
    fn write(self, dialect: Dialect) -> Response {
        let mut response = Response::empty(StatusCode::OK);
        response.head.text("etag", &self.etag.quoted());
        if dialect == Dialect::Oss {
            response.head.show_crc64(self.crc64);
            // The ETag of an append is no digest of its body.
            response.head.optional("content-md5", content_md5(&self.etag).filter(|_| self.object_size.is_none()));
        }
        response.head.show_version(self.version_id);
        if let Some(checksum) = &self.checksum {
            checksum_headers(&mut response.head, checksum);
        }
        response.head.show_encryption(self.encryption.as_ref());
        response.head.show_expiration(self.expiration.as_ref());
        if let Some(bytes) = self.object_size {
            response.head.show_object_size(bytes);
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::VersionId;
    use cairn_types::s3::ETag;

    use super::PutObjectOutput;
    use crate::response::{IntoResponse, checksum_fields};

    #[test]
    fn a_put_answers_in_headers() {
        let output = PutObjectOutput {
            last_modified: None,
            crc64: None,
            expiration: None,
            etag: ETag::new("e"),
            md5: None,
            checksum: Some(checksum_fields::example()),
            version_id: Some(VersionId::Null),
            encryption: None,
            object_size: None,
        };
        let headers = output.into_response().head.headers;
        assert_eq!(headers["etag"], "\"e\"");
        assert_eq!(headers["x-amz-checksum-crc32"], "AAAAAQ==");
        assert_eq!(headers["x-amz-checksum-type"], "FULL_OBJECT");
        assert_eq!(headers["x-amz-version-id"], "null");
    }
}
