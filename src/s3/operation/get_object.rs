//! `GetObject` and `HeadObject`: `GET /b/k`, `HEAD /b/k`

use cairn_types::{BucketName, ObjectKey, UnixMillis, VersionId};
use http::header::{HeaderName, HeaderValue};

use super::parameters::RequestParameters;
use crate::condition::{ETag, ReadConditions};
use crate::encryption::CustomerKey;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::parse_http_date;
use crate::range::{PartNumber, RequestRange};

/// Reads an object. `HEAD` gets the same response without the bytes.
#[derive(Clone, PartialEq, Debug)]
pub struct ObjectRead {
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// `None`: the latest version.
    pub version_id: Option<VersionId>,
    /// Conditions on the object, such as `If-None-Match`.
    pub conditions: ReadConditions,
    pub selection: Selection,
    /// If the object does not meet this condition, the range is ignored and the response is the whole object.
    pub if_range: Option<IfRange>,
    /// Response headers to send instead of the headers stored with the object.
    pub overrides: ResponseOverrides,
    pub checksum_mode: ChecksumMode,
    /// The customer's key (SSE-C) that decrypts the object.
    pub customer_key: Option<CustomerKey>,
}

/// The bytes of an object that a request asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Selection {
    Whole,
    Range(RequestRange),
    /// One part of a multipart object. Any other object has just part 1, which is the whole object.
    Part(PartNumber),
}

/// `x-amz-checksum-mode`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum ChecksumMode {
    /// The response has no checksum headers.
    #[default]
    Off,
    /// The response has the object's checksum.
    Enabled,
}

/// `If-Range`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IfRange {
    /// The object must have this entity tag.
    Tag(ETag),
    /// The object's last-modified time must equal this time, to the second.
    Date(UnixMillis),
}

impl IfRange {
    fn parse(text: &str) -> Option<Self> {
        parse_http_date(text).map(Self::Date).or_else(|| ETag::parse(text).map(Self::Tag))
    }

    /// Returns whether the object meets the condition, so that the range applies.
    pub fn holds(&self, etag: &ETag, last_modified: UnixMillis) -> bool {
        match self {
            Self::Tag(tag) => tag == etag,
            Self::Date(date) => date.seconds() == last_modified.seconds(),
        }
    }
}

/// Response headers that the request overrides with query parameters such as `response-content-type`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ResponseOverrides(Vec<(HeaderName, HeaderValue)>);

impl ResponseOverrides {
    const PARAMETERS: [&'static str; 6] = [
        "response-content-type",
        "response-content-language",
        "response-expires",
        "response-cache-control",
        "response-content-disposition",
        "response-content-encoding",
    ];

    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let mut headers = Vec::new();
        for parameter in Self::PARAMETERS {
            let Some(text) = request.query.nonempty(parameter) else { continue };
            let value = HeaderValue::from_bytes(text.as_bytes()).map_err(|_| {
                S3Error::invalid_argument(parameter, text, "Header value cannot be represented using ISO-8859-1.")
            })?;
            let name = parameter.strip_prefix("response-").unwrap_or(parameter);
            headers.push((HeaderName::from_static(name), value));
        }
        Ok(Self(headers))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn headers(&self) -> &[(HeaderName, HeaderValue)] {
        &self.0
    }

    /// Refuses header overrides. Call this for anonymous requests: otherwise anyone could make a bucket serve a text
    /// file as a web page.
    pub fn refuse_anonymous(&self) -> Result<(), S3Error> {
        if self.is_empty() {
            return Ok(());
        }
        let message = "Request specific response headers cannot be used for anonymous GET requests.";
        Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
    }
}

impl ObjectRead {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName, key: ObjectKey) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            key,
            version_id: request.version_id()?,
            conditions: ReadConditions::of_read(request.headers)?,
            selection: Selection::parse(request)?,
            if_range: request.headers.nonempty("if-range")?.and_then(IfRange::parse),
            overrides: ResponseOverrides::parse(request)?,
            checksum_mode: ChecksumMode::parse(request)?,
            customer_key: CustomerKey::of_headers(request.headers)?,
        })
    }
}

impl Selection {
    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let part = request.query.get("partNumber").map(PartNumber::parse).transpose()?;
        // Several `Range` headers mean several ranges. S3 answers these with the whole object.
        let mut ranges = request.headers.all().get_all(http::header::RANGE).iter();
        let range = ranges.next();
        let only_range = if ranges.next().is_some() { None } else { range.and_then(|text| text.to_str().ok()) };
        match (part, range) {
            (Some(_), Some(_)) => {
                let message = "Cannot specify both Range header and partNumber query parameter";
                Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
            }
            (Some(part), None) => Ok(Self::Part(part)),
            (None, _) => Ok(only_range.and_then(RequestRange::parse).map_or(Self::Whole, Self::Range)),
        }
    }
}

impl ChecksumMode {
    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let name = "x-amz-checksum-mode";
        match request.headers.nonempty(name)? {
            None => Ok(Self::Off),
            Some(text) if text.eq_ignore_ascii_case("ENABLED") => Ok(Self::Enabled),
            Some(text) => {
                Err(S3Error::invalid_argument(name, text, "Value for x-amz-checksum-mode header is invalid."))
            }
        }
    }
}
