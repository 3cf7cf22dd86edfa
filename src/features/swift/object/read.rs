//! GET and HEAD of an object.

use cairn_dialects::{Answer, Call, Refusal, Sender, Session};
use cairn_http_server::http1::ResponseBody;
use cairn_s3::address::encode_key;
use cairn_s3::header::parse_http_date;
use cairn_s3::large_object::LargeObject;
use cairn_s3::operation::{GetObject, HeadObject, ObjectRead};
use cairn_s3::range::{ByteRange, RequestRange};
use cairn_s3::response::{ObjectFacts, ObjectType, ResponseHead};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use http::header::{
    ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, ETAG, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE,
    IF_UNMODIFIED_SINCE, LAST_MODIFIED, RANGE,
};
use http::{HeaderMap, HeaderValue, Method};

use super::{STORED_HEADERS, part, show_version, shown_etag};
use crate::metadata::{OBJECT_PREFIX, write_item};
use crate::request::Request;
use crate::route::ObjectPath;
use crate::temp_url;
use crate::times::timestamp;

/// Says whether a read of a large object gets the joined segments, or the manifest's own bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manifests {
    Follow,
    Keep,
}

/// One version of an object, and the way to read it.
#[derive(Clone, Copy)]
pub(super) struct Reading<'a> {
    pub(super) path: &'a ObjectPath,
    pub(super) version: Option<&'a str>,
    pub(super) manifests: Manifests,
}

/// The result of a read. Its head is still that of S3.
pub(super) struct Found {
    pub(super) head: ResponseHead,
    pub(super) facts: Box<ObjectFacts>,
    pub(super) body: ResponseBody,
    /// Whether a symlink has led to a manifest. `facts` then hide that manifest, or a client that deletes the link would
    /// also delete the segments of its target.
    hides_manifest: bool,
}

pub(super) async fn answer(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let reading = Reading::of(request, path);
    let of_part = match request.query.get("part-number") {
        Some(number) => Box::pin(part::answer(request, reading, number)).await?,
        None => None,
    };
    let mut answer = match of_part {
        Some(answer) => answer,
        None => reading.for_client(request).await?.into_answer(),
    };
    if matches!(request.session.sender, Sender::Link { .. }) {
        temp_url::amend_download(&mut answer, &request.query, &path.key);
    }
    Ok(answer)
}

impl<'a> Reading<'a> {
    pub(super) fn of(request: &'a Request<'_>, path: &'a ObjectPath) -> Self {
        let keeps = request.query.get("multipart-manifest").is_some_and(|action| action == "get" || action == "delete");
        let manifests = if keeps { Manifests::Keep } else { Manifests::Follow };
        Self { path, version: request.query.nonempty("version-id"), manifests }
    }

    /// Reads with the method, the conditions and the ranges of the request.
    pub(super) async fn for_client(self, request: &Request<'_>) -> Result<Found, Refusal> {
        let call = self.conditional_call(request);
        if request.method() == Method::HEAD {
            return self.send(request, call, Vec::new()).await;
        }
        let call = call.same_headers(request.headers(), &[IF_RANGE]);
        match request.header("range")?.and_then(several_ranges) {
            Some(ranges) => self.send(request, call, ranges).await,
            None => self.send(request, call.same_headers(request.headers(), &[RANGE]), Vec::new()).await,
        }
    }

    /// Reads a range that is not empty, with the method and the conditions of the request.
    pub(super) async fn range_for_client(self, request: &Request<'_>, range: ByteRange) -> Result<Found, Refusal> {
        let header = format!("bytes={}-{}", range.offset, range.offset + range.len - 1);
        self.send(request, self.conditional_call(request).header("range", header), Vec::new()).await
    }

    fn conditional_call(self, request: &Request<'_>) -> Call {
        let conditions = [IF_MATCH, IF_NONE_MATCH, IF_MODIFIED_SINCE, IF_UNMODIFIED_SINCE];
        self.call(request.method().clone()).same_headers(request.headers(), &conditions)
    }

    async fn send(self, request: &Request<'_>, call: Call, ranges: Vec<RequestRange>) -> Result<Found, Refusal> {
        let found = if request.method() == Method::HEAD {
            self.head_with(&request.session, call).await
        } else {
            self.get_with(&request.session, call, ranges).await
        };
        // S3 ignores this date beside `If-Match`. Swift demands both.
        let unmodified_since = request.header("if-unmodified-since")?.and_then(parse_http_date);
        let error = match found {
            Ok(found)
                if unmodified_since.is_some_and(|limit| found.facts.last_modified.seconds() > limit.seconds()) =>
            {
                S3ErrorCode::PreconditionFailed.into()
            }
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        Err(Box::pin(self.explain(&request.session, error)).await.into())
    }

    pub(super) async fn head(self, session: &Session<'_>) -> Result<Found, S3Error> {
        self.head_with(session, self.call(Method::HEAD)).await
    }

    pub(super) async fn get(self, session: &Session<'_>) -> Result<Found, S3Error> {
        self.get_with(session, self.call(Method::GET), Vec::new()).await
    }

    fn call(self, method: Method) -> Call {
        Call::on_object(method, &self.path.container, &self.path.key).optional_parameter("versionId", self.version)
    }

    fn amend(self, read: &mut ObjectRead) {
        read.shows_facts = true;
        read.accepts_missing_segments = true;
        read.keeps_manifest = self.manifests == Manifests::Keep;
        read.conditions.ignores_part_count = true;
    }

    async fn head_with(self, session: &Session<'_>, call: Call) -> Result<Found, S3Error> {
        let output = session.run_with(call, |head: &mut HeadObject| self.amend(&mut head.read)).await?.output;
        Found::new(output.head, output.facts, ResponseBody::Empty)
    }

    async fn get_with(self, session: &Session<'_>, call: Call, ranges: Vec<RequestRange>) -> Result<Found, S3Error> {
        let served = session.run_with(call, |get: &mut GetObject| {
            self.amend(&mut get.read);
            get.read.ranges = ranges;
        });
        let served = served.await?;
        Found::new(served.output.head, served.output.facts, served.body)
    }

    /// Adds the headers that Swift's refusal of a condition or a range has.
    async fn explain(self, session: &Session<'_>, error: S3Error) -> S3Error {
        let value = |text: String| HeaderValue::from_bytes(text.as_bytes()).ok();
        match error.code {
            S3ErrorCode::NotModified => {
                let sent = error.headers().iter().find(|(name, _)| name == ETAG);
                let etag = sent.and_then(|(_, etag)| value(shown_etag(&ETag::parse(etag.to_str().ok()?)?)));
                etag.into_iter().fold(error, |error, etag| error.header(ETAG, etag))
            }
            S3ErrorCode::PreconditionFailed | S3ErrorCode::InvalidRange => {
                let Ok(Found { facts, .. }) = self.head(session).await else { return error };
                let size = (error.code == S3ErrorCode::InvalidRange).then(|| format!("bytes */{}", facts.size));
                let headers = [(ETAG, value(shown_etag(&facts.etag))), (CONTENT_RANGE, size.and_then(value))];
                let present = headers.into_iter().filter_map(|(name, value)| Some((name, value?)));
                present.fold(error, |error, (name, value)| error.header(name, value))
            }
            // S3's answer for the version of a delete marker.
            S3ErrorCode::MethodNotAllowed => S3ErrorCode::NoSuchKey.into(),
            _ => error,
        }
        .header(ACCEPT_RANGES, HeaderValue::from_static("bytes"))
    }
}

impl Found {
    /// The facts are missing if the key names a style of a picture, which only links of S3 and OSS may use.
    fn new(head: ResponseHead, facts: Option<Box<ObjectFacts>>, body: ResponseBody) -> Result<Self, S3Error> {
        let mut facts = facts.ok_or(S3ErrorCode::NoSuchKey)?;
        let hides_manifest = facts.object_type == ObjectType::Symlink && facts.large.take().is_some();
        Ok(Self { head, facts, body, hides_manifest })
    }

    /// Returns whether the object is shown as a static large object although it has no manifest.
    ///
    /// Swift's clients compare every other ETag with the MD5 of their download, and report damage if they differ. That
    /// would hit each object that S3 has uploaded in parts, appended to, or encrypted with KMS.
    pub(super) fn poses_as_large(&self) -> bool {
        self.hides_manifest || (self.facts.large.is_none() && self.facts.md5().is_none())
    }

    pub(super) fn into_answer(self) -> Answer {
        let is_static = self.poses_as_large() || self.facts.large == Some(LargeObject::Static);
        let Self { head: ResponseHead { status, headers: mut of_s3 }, facts, body, .. } = self;
        let mut answer = Answer { head: ResponseHead { status, headers: HeaderMap::with_capacity(16) }, body };
        for name in STORED_HEADERS.iter().chain(&[CONTENT_LENGTH, CONTENT_RANGE, LAST_MODIFIED, ACCEPT_RANGES]) {
            if let Some(value) = of_s3.remove(name) {
                answer.head.headers.insert(name, value);
            }
        }
        answer.set("etag", shown_etag(&facts.etag)).set("x-timestamp", timestamp(facts.last_modified));
        for (name, value) in facts.user_metadata.pairs() {
            write_item(&mut answer, OBJECT_PREFIX, name, value);
        }
        show_version(&mut answer, facts.version_id.as_ref());
        if let Some(LargeObject::Dynamic { container, prefix }) = &facts.large {
            answer.set("x-object-manifest", format!("{container}/{}", encode_key(prefix)));
        } else if is_static {
            answer.set("x-static-large-object", "True");
        }
        answer
    }
}

/// Returns the ranges of a header that has several. Like Swift, ignores the whole header if one range is malformed.
fn several_ranges(header: &str) -> Option<Vec<RequestRange>> {
    let (unit, list) = header.split_once('=').filter(|(_, list)| list.contains(','))?;
    let ranges: Option<Vec<_>> =
        list.split(',').map(|range| RequestRange::parse(&format!("bytes={}", range.trim()))).collect();
    Some(ranges.filter(|_| unit.trim().eq_ignore_ascii_case("bytes")).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use cairn_s3::range::RequestRange;

    use super::several_ranges;

    #[test]
    fn one_malformed_range_voids_the_header() {
        let ranges = vec![RequestRange::FromTo(0, 1), RequestRange::From(5), RequestRange::Last(2)];
        assert_eq!(several_ranges("BYTES=0-1, 5-,-2"), Some(ranges));
        assert_eq!(several_ranges("bytes=0-1,x"), Some(Vec::new()));
        assert_eq!(several_ranges("lines=0-1,3-4"), Some(Vec::new()));
        assert_eq!(several_ranges("bytes=0-1"), None);
    }
}
