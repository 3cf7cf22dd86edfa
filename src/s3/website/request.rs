//! A request to the website port.

use cairn_types::{BucketName, ObjectKey};
use http::Method;
use http::header::ORIGIN;

use crate::address::{Resource, request_host};
use crate::condition::ReadConditions;
use crate::cors::Preflight;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::header::RequestHeaders;
use crate::operation::{
    ChecksumMode, IfRange, ObjectRead, PreflightRequest, RequestParameters, RequestedBytes, ResponseOverrides,
};
use crate::oss::object_headers::ReadStyle;
use crate::query::Query;

pub enum WebsiteRequest<'a> {
    Page(PageRequest<'a>),
    Preflight(PreflightRequest),
}

/// A GET or HEAD. Its query belongs to the page's scripts, and selects nothing: `?acl` and `?versionId` have no effect.
pub struct PageRequest<'a> {
    pub bucket: BucketName,
    /// `None` for the path `/`.
    key: Option<ObjectKey>,
    pub(super) host: &'a str,
    pub(super) query: Option<&'a str>,
    conditions: ReadConditions,
    selection: RequestedBytes,
    if_range: Option<IfRange>,
}

impl<'a> WebsiteRequest<'a> {
    /// Parses a request whose bucket is in `head.known_host`. Signatures and `x-amz-` headers are ignored.
    pub fn parse(head: &RequestHead<'a>) -> Result<Self, S3Error> {
        let host = request_host(head)?;
        let is_preflight = *head.method == Method::OPTIONS && head.headers.contains_key(ORIGIN);
        if !is_preflight && !matches!(*head.method, Method::GET | Method::HEAD) {
            return Err(S3Error::method_not_allowed(head.method.as_str(), "OBJECT", "GET, HEAD"));
        }
        let (bucket, key) = match head.known_host.ok_or(S3ErrorCode::NoSuchBucket)?.address(head.path)?.resource {
            Resource::Object { bucket, key } => (bucket, Some(key)),
            Resource::Bucket(bucket) => (bucket, None),
            Resource::Service => unreachable!("a known host names a bucket"),
        };
        let query = Query::default();
        let headers = RequestHeaders::new(head.headers, &query)?;
        if is_preflight {
            return Ok(Self::Preflight(PreflightRequest { bucket, asked: Preflight::of_headers(&headers)? }));
        }
        let range = RequestParameters { query: &query, headers: &headers }.range();
        Ok(Self::Page(PageRequest {
            bucket,
            key,
            host,
            query: head.query,
            conditions: ReadConditions::of_read(&headers)?,
            selection: range.map_or(RequestedBytes::Whole, RequestedBytes::Range),
            if_range: headers.nonempty("if-range")?.and_then(IfRange::parse),
        }))
    }
}

impl PageRequest<'_> {
    /// Returns the decoded path without its first slash.
    pub fn path(&self) -> &str {
        self.key.as_ref().map_or("", ObjectKey::as_str)
    }

    /// Returns the requested key, or `None` if the path ends with a slash and so names a folder.
    pub fn file(&self) -> Option<&ObjectKey> {
        self.key.as_ref().filter(|key| !key.as_str().ends_with('/'))
    }

    /// Returns a read of `key` with the request's conditions and range.
    pub fn read_of(&self, key: ObjectKey) -> ObjectRead {
        ObjectRead {
            conditions: self.conditions.clone(),
            selection: self.selection,
            if_range: self.if_range.clone(),
            ..self.plain_read_of(key)
        }
    }

    /// Returns a read of all of `key`, without conditions.
    pub fn plain_read_of(&self, key: ObjectKey) -> ObjectRead {
        ObjectRead {
            bucket: self.bucket.clone(),
            key,
            version_id: None,
            conditions: ReadConditions::default(),
            selection: RequestedBytes::Whole,
            if_range: None,
            overrides: ResponseOverrides::default(),
            checksum_mode: ChecksumMode::Off,
            customer_key: None,
            style: ReadStyle::default(),
            dialect: Dialect::S3,
        }
    }
}
