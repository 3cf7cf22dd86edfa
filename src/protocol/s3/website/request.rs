//! A request for a page of a website.

use cairn_types::{BucketName, ObjectKey};
use http::Method;
use http::header::ORIGIN;

use crate::address::{Addressing, Resource, request_host};
use crate::condition::ReadConditions;
use crate::cors::Preflight;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::header::RequestHeaders;
use crate::operation::{
    ChecksumMode, IfRange, ObjectRead, Operation, PreflightRequest, RequestParameters, RequestedBytes,
    ResponseOverrides,
};
use crate::oss::object_headers::ReadStyle;
use crate::query::Query;

/// On the S3 port, a request with one of these parameters is a call of the API.
const OBJECT_PARAMETERS: &[&str] = &["objectMeta", "partNumber", "versionId"];
const LISTING_PARAMETERS: &[&str] = &["delimiter", "encoding-type", "marker", "max-keys", "prefix"];

pub enum WebsiteRequest<'a> {
    Page(PageRequest<'a>),
    Preflight(PreflightRequest),
}

/// A GET or HEAD. Apart from `x-oss-process`, its query belongs to the page's scripts: `?versionId` has no effect.
pub struct PageRequest<'a> {
    pub bucket: BucketName,
    /// `None` for the path `/`.
    key: Option<ObjectKey>,
    pub(super) host: &'a str,
    pub(super) query: Option<&'a str>,
    conditions: ReadConditions,
    selection: RequestedBytes,
    if_range: Option<IfRange>,
    process: Option<Box<str>>,
    /// On the S3 port, the parsed read with all its options.
    parsed: Option<Box<ObjectRead>>,
    dialect: Dialect,
}

impl<'a> WebsiteRequest<'a> {
    /// Parses a request whose bucket is in `head.known_host`. Signatures and `x-amz-` headers are ignored.
    pub fn parse(head: &RequestHead<'a>) -> Result<Self, S3Error> {
        request_host(head)?;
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
        PageRequest::new(head, &headers, bucket, key).map(Self::Page)
    }
}

impl<'a> PageRequest<'a> {
    /// Returns a request to the S3 port as a visit, if it is a plain anonymous read whose host names the bucket.
    pub fn of_operation(head: &RequestHead<'a>, addressing: &Addressing, operation: &Operation) -> Option<Self> {
        let parsed = match operation {
            _ if Dialect::of_signature(head).is_some() || operation.has_customer_key() => return None,
            Operation::GetObject(get) => Some(Box::new(get.read.clone())),
            Operation::HeadObject(head) => Some(Box::new(head.read.clone())),
            Operation::ListObjects(_) | Operation::HeadBucket(_) => None,
            _ => return None,
        };
        let (bucket, query) = (addressing.host_bucket(head).ok()??, Query::of(head).ok()?);
        let selecting = if parsed.is_some() { OBJECT_PARAMETERS } else { LISTING_PARAMETERS };
        if selecting.iter().any(|name| query.has(name)) {
            return None;
        }
        let headers = RequestHeaders::of(head, &query).ok()?;
        Some(Self { parsed, ..Self::new(head, &headers, bucket, operation.key().cloned()).ok()? })
    }

    fn new(
        head: &RequestHead<'a>,
        headers: &RequestHeaders<'_>,
        bucket: BucketName,
        key: Option<ObjectKey>,
    ) -> Result<Self, S3Error> {
        let range = RequestParameters { query: &Query::default(), headers }.range();
        Ok(Self {
            bucket,
            key,
            host: request_host(head)?,
            query: head.query,
            conditions: ReadConditions::of_read(headers)?,
            selection: range.map_or(RequestedBytes::Whole, RequestedBytes::Range),
            if_range: headers.nonempty("if-range")?.and_then(IfRange::parse),
            process: process(head.query)?,
            parsed: None,
            dialect: head.dialect,
        })
    }

    /// Returns the decoded path without its first slash.
    pub fn path(&self) -> &str {
        self.key.as_ref().map_or("", ObjectKey::as_str)
    }

    /// Returns `None` for the path `/`.
    pub fn key(&self) -> Option<&ObjectKey> {
        self.key.as_ref()
    }

    /// Returns the requested key, or `None` if the path ends with a slash and so names a folder.
    pub fn file(&self) -> Option<&ObjectKey> {
        self.key.as_ref().filter(|key| !key.as_str().ends_with('/'))
    }

    /// Returns a read of `key` with the request's conditions and range.
    pub fn read_of(&self, key: ObjectKey) -> ObjectRead {
        if let Some(parsed) = &self.parsed {
            return ObjectRead { key, ..ObjectRead::clone(parsed) };
        }
        ObjectRead {
            conditions: self.conditions.clone(),
            selection: self.selection,
            if_range: self.if_range.clone(),
            process: self.process.clone(),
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
            process: None,
            overrides: ResponseOverrides::default(),
            ranges: Vec::new(),
            keeps_manifest: false,
            accepts_missing_segments: false,
            shows_facts: false,
            checksum_mode: ChecksumMode::Off,
            customer_key: None,
            style: ReadStyle::default(),
            dialect: self.dialect,
        }
    }
}

/// Decodes only this one parameter, because the others may have any form.
fn process(query: Option<&str>) -> Result<Option<Box<str>>, S3Error> {
    let pair = query.and_then(|query| query.split('&').find(|pair| pair.starts_with("x-oss-process=")));
    Ok(Query::parse_in(Dialect::S3, pair)?.nonempty("x-oss-process").map(Box::from))
}
