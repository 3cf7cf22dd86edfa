//! `GetObject`: `GET /b/k`

use cairn_types::s3::ETag;
use cairn_types::{BucketName, ObjectKey, UnixMillis, VersionId};
use http::StatusCode;
use http::header::{ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, ETAG, HeaderName, HeaderValue, LAST_MODIFIED};

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, OperationName, S3Operation};
use crate::condition::ReadConditions;
use crate::dialect::Dialect;
use crate::encryption::CustomerKey;
use crate::error::{S3Error, S3ErrorCode};
use crate::header::{format_http_date, parse_date, write_standard_headers};
use crate::oss::object_headers::{ReadStyle, keep_brief_headers, write_object_headers};
use crate::oss::process_settings::StyleInKey;
use crate::range::{ByteRange, PartNumber, RequestRange};
use crate::response::checksum_fields::{checksum_headers, part_checksum_header};
use crate::response::{IntoResponse, ObjectFacts, PartFacts, Response, ResponseBody, ResponseHead};

/// Reads an object, or a range or a part of it.
#[derive(Clone, PartialEq, Debug)]
pub struct GetObject {
    pub read: ObjectRead,
}

impl S3Operation for GetObject {
    const NAME: OperationName<Self> = OperationName::Api("GetObject");
    const ROUTE: S3Route = S3Route::GET;
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::CustomerKey]);
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = GetObjectOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        Ok(Self { read: ObjectRead::parse(request, name)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.read.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.read.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        self.read.customer_key.is_some()
    }
}

/// The arguments of `GetObject` and `HeadObject`.
#[derive(Clone, PartialEq, Debug)]
pub struct ObjectRead {
    pub bucket: BucketName,
    pub key: ObjectKey,
    /// `None`: the latest version.
    pub version_id: Option<VersionId>,
    /// Conditions on the object, such as `If-None-Match`.
    pub conditions: ReadConditions,
    pub selection: RequestedBytes,
    /// If the object does not meet this condition, the range is ignored and the response is the whole object.
    pub if_range: Option<IfRange>,
    /// Response headers to send instead of the headers stored with the object.
    pub overrides: ResponseOverrides,
    pub checksum_mode: ChecksumMode,
    /// The customer's key (SSE-C) that decrypts the object.
    pub customer_key: Option<CustomerKey>,
    /// `x-oss-process`: the answer is a picture that this recipe or style makes of the object.
    pub process: Option<Box<str>>,
    /// Several ranges, which replace `selection` in a GET. S3 and OSS have none.
    pub ranges: Vec<RequestRange>,
    /// Whether a manifest is read itself, in place of its segments.
    pub keeps_manifest: bool,
    /// Whether a HEAD describes a dynamic large object that has lost segments. Swift's clients ask before they delete.
    pub accepts_missing_segments: bool,
    /// Whether the output has the object's facts.
    pub shows_facts: bool,
    pub(crate) dialect: Dialect,
    pub(crate) style: ReadStyle,
}

impl ObjectRead {
    pub(super) fn parse(
        request: RequestParameters<'_>,
        ObjectName { bucket, key }: ObjectName,
    ) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            key,
            version_id: request.version_id()?,
            conditions: ReadConditions::of_read(request.headers)?,
            selection: RequestedBytes::parse(request)?,
            if_range: request.headers.nonempty("if-range")?.and_then(IfRange::parse),
            overrides: ResponseOverrides::parse(request)?,
            checksum_mode: ChecksumMode::parse(request)?,
            customer_key: CustomerKey::of_headers(request.headers)?,
            process: process(request)?,
            ranges: Vec::new(),
            keeps_manifest: false,
            accepts_missing_segments: false,
            shows_facts: false,
            dialect: request.dialect(),
            style: ReadStyle::parse(request)?,
        })
    }
}

impl ObjectRead {
    /// Says whether the key may end in the name of a style, as in `cat.jpg!thumb`.
    #[inline]
    pub fn style_in_key(&self) -> StyleInKey {
        match self.dialect {
            _ if self.process.is_some() || matches!(self.selection, RequestedBytes::Part(_)) => StyleInKey::Never,
            Dialect::Oss => StyleInKey::Always,
            Dialect::S3 => StyleInKey::InLinks,
        }
    }
}

fn process(request: RequestParameters<'_>) -> Result<Option<Box<str>>, S3Error> {
    let Some(process) = request.query.nonempty("x-oss-process") else { return Ok(None) };
    match request.query.nonempty("partNumber") {
        Some(number) => Err(S3Error::invalid_argument("partNumber", number, "A processed picture has no parts.")),
        None => Ok(Some(process.into())),
    }
}

/// The bytes of an object that a request asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestedBytes {
    Whole,
    Range(RequestRange),
    /// One part of an object from a multipart upload. An object that was uploaded in one piece has only part 1, which
    /// is the whole object.
    Part(PartNumber),
}

impl RequestedBytes {
    fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let part = request.query.nonempty("partNumber").map(PartNumber::parse).transpose()?;
        match (part, request.headers.all().get(http::header::RANGE)) {
            (Some(_), Some(_)) => {
                let message = "Cannot specify both Range header and partNumber query parameter";
                Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
            }
            (Some(part), None) => Ok(Self::Part(part)),
            (None, _) => Ok(request.range().map_or(Self::Whole, Self::Range)),
        }
    }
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

impl ChecksumMode {
    pub(super) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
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

/// `If-Range`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum IfRange {
    /// The object must have this entity tag.
    Tag(ETag),
    /// The object's last-modified time must equal this time, to the second.
    Date(UnixMillis),
}

impl IfRange {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        parse_date(text).map(Self::Date).or_else(|| ETag::parse(text).map(Self::Tag))
    }

    /// Returns whether the object meets the condition, so that the range applies.
    fn holds(&self, conditions: &ReadConditions, etag: &ETag, last_modified: UnixMillis) -> bool {
        match self {
            Self::Tag(tag) => conditions.is_same(tag, etag),
            Self::Date(date) => date.seconds() == last_modified.seconds(),
        }
    }
}

/// Response headers whose values come from query parameters, such as `response-content-type`.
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

    /// Returns the error for an anonymous request with overrides. If such requests were allowed, anyone could add
    /// `response-content-type=text/html` to make a bucket serve a text file as a web page.
    pub fn anonymous_refusal() -> S3Error {
        let message = "Request specific response headers cannot be used for anonymous GET requests.";
        S3Error::with_message(S3ErrorCode::InvalidRequest, message)
    }
}

/// The response to a read. `HeadObject` sends only `head`.
#[derive(Clone, PartialEq, Debug)]
pub struct GetObjectOutput {
    /// The status and headers, including `Content-Length`.
    pub head: ResponseHead,
    /// Bytes of the object that `GET` sends after the headers.
    pub bytes: ByteRange,
    /// `None` unless [`ObjectRead::shows_facts`] is set.
    pub facts: Option<Box<ObjectFacts>>,
}

impl IntoResponse for GetObjectOutput {
    fn into_response(self) -> Response {
        Response { head: self.head, body: ResponseBody::Object(self.bytes) }
    }
}

/// The bytes to send: the requested range or part, resolved against the actual object.
struct Selected {
    bytes: ByteRange,
    is_partial: bool,
    part: Option<PartFacts>,
}

impl ObjectRead {
    /// Builds the response to a read of `object`. The conditions are checked first, then the range.
    ///
    /// `part` looks up a part by its number. It is called only if the object comes from a multipart upload.
    ///
    /// # Errors
    ///
    /// `NotModified`, with the headers that a cache needs; `PreconditionFailed`; `InvalidRange`; `InvalidPartNumber`.
    pub fn answer(
        &self,
        object: &ObjectFacts,
        part: impl FnOnce(PartNumber) -> Option<PartFacts>,
    ) -> Result<GetObjectOutput, S3Error> {
        self.check_conditions(object)?;
        let selected = self.select(object, part)?;
        let mut head = ResponseHead::new(StatusCode::OK);
        write_standard_headers(&object.headers, &mut head.headers);
        match self.dialect {
            Dialect::S3 => object.user_metadata.write(&mut head.headers),
            Dialect::Oss => write_object_headers(&mut head, object, selected.bytes),
        }
        validators(object).into_iter().for_each(|(name, value)| drop(head.headers.insert(name, value)));
        head.headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        head.headers.insert(CONTENT_LENGTH, HeaderValue::from(selected.bytes.len));
        head.show_version(object.version_id.clone());
        object.settings.write(&mut head);
        if selected.is_partial {
            head.status = StatusCode::PARTIAL_CONTENT;
            if selected.bytes.len > 0 {
                head.headers.insert(CONTENT_RANGE, selected.bytes.content_range(object.size));
            }
        }
        if let (RequestedBytes::Part(_), Some(count)) = (self.selection, object.parts_count) {
            head.text("x-amz-mp-parts-count", &count.to_string());
        }
        self.write_checksum(&mut head, object, &selected);
        for (name, value) in self.overrides.headers() {
            head.headers.insert(name.clone(), value.clone());
        }
        if self.style.is_brief {
            keep_brief_headers(&mut head);
        }
        let facts = self.shows_facts.then(|| Box::new(object.clone()));
        Ok(GetObjectOutput { head, bytes: selected.bytes, facts })
    }

    /// Returns whether the answer has the object's CRC64-ECMA, if that is known.
    pub fn shows_crc64(&self) -> bool {
        self.dialect == Dialect::Oss
    }

    /// Fails with `NotModified` or `PreconditionFailed`, as [`Self::answer`] would.
    pub fn check_conditions(&self, object: &ObjectFacts) -> Result<(), S3Error> {
        let verdict = self.conditions.evaluate(&object.etag, object.last_modified);
        verdict.map_err(|unmet| with_validators(unmet.into(), object))
    }

    fn select(
        &self,
        object: &ObjectFacts,
        part: impl FnOnce(PartNumber) -> Option<PartFacts>,
    ) -> Result<Selected, S3Error> {
        let whole = ByteRange::whole(object.size);
        let if_range_holds = |read: &Self| {
            read.if_range
                .as_ref()
                .is_none_or(|condition| condition.holds(&read.conditions, &object.etag, object.last_modified))
        };
        match (self.selection, object.parts_count) {
            (RequestedBytes::Range(range), _) if if_range_holds(self) && self.style.obeys(range, object.size) => {
                Ok(Selected { bytes: range.resolve(object.size)?, is_partial: true, part: None })
            }
            (RequestedBytes::Whole | RequestedBytes::Range(_), _) => {
                Ok(Selected { bytes: whole, is_partial: false, part: None })
            }
            (RequestedBytes::Part(number), Some(count)) => {
                let part = part(number).ok_or_else(|| number.not_there(count))?;
                Ok(Selected { bytes: part.bytes, is_partial: true, part: Some(part) })
            }
            (RequestedBytes::Part(number), None) if number.get() == 1 => {
                Ok(Selected { bytes: whole, is_partial: true, part: None })
            }
            (RequestedBytes::Part(number), None) => Err(number.not_there(1)),
        }
    }

    /// Adds the checksum of the whole object or of the selected part. The response to a range has no checksum.
    fn write_checksum(&self, head: &mut ResponseHead, object: &ObjectFacts, selected: &Selected) {
        let is_range = selected.is_partial && matches!(self.selection, RequestedBytes::Range(_));
        if self.checksum_mode == ChecksumMode::Off || is_range {
            return;
        }
        match (&selected.part, &object.checksum) {
            (Some(PartFacts { checksum: Some(value), .. }), checksum) => {
                part_checksum_header(head, value);
                head.optional("x-amz-checksum-type", checksum.map(|checksum| checksum.kind().as_str().to_owned()));
            }
            (None, Some(checksum)) => checksum_headers(head, checksum),
            (Some(_), _) | (None, None) => {}
        }
    }
}

/// Returns the headers `ETag` and `Last-Modified`. HTTP calls them validators, because caches use them to check whether
/// a cached response is still valid.
fn validators(object: &ObjectFacts) -> Vec<(http::HeaderName, HeaderValue)> {
    let date = format_http_date(object.last_modified);
    [(ETAG, object.etag.quoted()), (LAST_MODIFIED, date)]
        .into_iter()
        .filter_map(|(name, text)| Some((name, HeaderValue::from_bytes(text.as_bytes()).ok()?)))
        .collect()
}

/// Adds the object's entity tag, dates and caching headers to a 304, so that caches can update their copy.
fn with_validators(mut error: S3Error, object: &ObjectFacts) -> S3Error {
    if error.code != S3ErrorCode::NotModified {
        return error;
    }
    for (name, value) in validators(object) {
        error = error.header(name, value);
    }
    let mut all = http::HeaderMap::new();
    write_standard_headers(&object.headers, &mut all);
    for name in [http::header::CACHE_CONTROL, http::header::EXPIRES] {
        if let Some(value) = all.remove(&name) {
            error = error.header(name, value);
        }
    }
    let id = object.version_id.as_ref().and_then(|id| HeaderValue::try_from(id.to_string()).ok());
    match id {
        Some(id) => error.header(http::HeaderName::from_static("x-amz-version-id"), id),
        None => error,
    }
}

#[cfg(test)]
mod tests;
