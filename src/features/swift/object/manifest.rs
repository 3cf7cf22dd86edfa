//! The manifest of a static large object: `?multipart-manifest=put` and `=get`, and copies of a manifest.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use cairn_dialects::{Answer, Refusal, Session};
use cairn_http_server::http1::ResponseBody;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::header::{UserMetadata, format_http_date};
use cairn_s3::large_object::{LargeObject, NewManifest, NewSegment, Segment, parse_stored};
use cairn_s3::limits::{MANIFEST_BYTES_MAX, METADATA_TOTAL_BYTES_MAX, STATIC_SEGMENTS_MAX};
use cairn_s3::operation::PutObject;
use cairn_s3::range::RequestRange;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use http::StatusCode;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING};
use http_body_util::BodyExt;
use serde::Deserialize;
use serde_json::{Value, json};

use super::copy::{CopyEnds, without_empty};
use super::read::{Found, Reading};
use super::write::{created, new_object_call, store};
use super::{STORED_HEADERS, shown_etag};
use crate::errors::{message_of, status_line, status_of};
use crate::format::{self, Format};
use crate::request::Request;
use crate::route::{ObjectPath, Resource};
use crate::{bulk, metadata};

/// One entry of the list that a client sends.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SentSegment {
    path: Option<String>,
    etag: Option<String>,
    size_bytes: Option<SentSize>,
    range: Option<String>,
    data: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum SentSize {
    Number(u64),
    Text(String),
}

pub(super) async fn put(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let headers = request.headers();
    if !headers.contains_key(CONTENT_LENGTH) && !headers.contains_key(TRANSFER_ENCODING) {
        return Err(S3ErrorCode::MissingContentLength.into());
    }
    if headers.contains_key("x-object-manifest") {
        return Err(Refusal::bad_request("An object cannot be both a static and a dynamic large object."));
    }
    let call = new_object_call(request, path)?;
    let segments = parse_sent(&request.session.read_document(MANIFEST_BYTES_MAX).await?)?;
    let manifest = NewManifest::Static { segments, etag: request.header("etag")?.and_then(ETag::parse) };
    let stored = store(request, call, Some(manifest)).await;
    if !request.query.is_true("heartbeat") {
        return stored.map(|output| created(&output));
    }
    // With `heartbeat`, a client expects status 202, and the outcome in the body.
    let mut errors = Vec::new();
    let fields = match stored {
        Ok(output) => vec![
            ("Etag", shown_etag(&output.etag).into()),
            ("Last Modified", output.last_modified.map(format_http_date).into()),
            ("Response Body", "".into()),
            ("Response Status", status_line(StatusCode::CREATED).into()),
        ],
        Err(refusal) if matches!(refusal.error.code, S3ErrorCode::InvalidRequest | S3ErrorCode::BadDigest) => {
            let of_segments = message_of(&refusal).lines().filter(|line| line.starts_with('/'));
            errors.extend(
                of_segments
                    .filter_map(|line| line.split_once(", "))
                    .map(|pair| <[_; 2]>::from(pair).map(str::to_owned)),
            );
            let body = if errors.is_empty() { message_of(&refusal) } else { "Bad Request" };
            vec![("Response Body", body.into()), ("Response Status", status_line(status_of(&refusal)).into())]
        }
        Err(refusal) => return Err(refusal),
    };
    let format = Format::of(request).unwrap_or(Format::Plain);
    Ok(format::document(
        StatusCode::ACCEPTED,
        format.content_type(),
        bulk::document(format, "upload", &fields, &errors),
    ))
}

fn parse_sent(document: &[u8]) -> Result<Vec<NewSegment>, Refusal> {
    let sent: Vec<SentSegment> = serde_json::from_slice(document)
        .map_err(|error| Refusal::bad_request(format!("The manifest must be a JSON list of segments: {error}")))?;
    match sent.iter().filter(|segment| segment.path.is_some()).count() {
        0 => return Err(Refusal::bad_request("The manifest must name at least one object.")),
        1..=STATIC_SEGMENTS_MAX => {}
        _ => {
            let message = format!("Number of object-backed segments must be <= {STATIC_SEGMENTS_MAX}");
            return Err(S3Error::with_message(S3ErrorCode::MaxMessageLengthExceeded, message).into());
        }
    }
    let checked = |(index, segment): (usize, SentSegment)| {
        segment.checked().map_err(|fault| Refusal::bad_request(format!("Index {index}: {fault}")))
    };
    sent.into_iter().enumerate().map(checked).collect()
}

impl SentSegment {
    fn checked(self) -> Result<NewSegment, &'static str> {
        let path = match self {
            Self { path: Some(ref path), data: None, .. } => path,
            Self { data: Some(data), path: None, etag: None, size_bytes: None, range: None } => {
                let bytes = BASE64_STANDARD.decode(data).ok().filter(|bytes| !bytes.is_empty());
                return bytes
                    .map(|bytes| NewSegment::Data(bytes.into()))
                    .ok_or("data must be base64 of at least 1 byte");
            }
            _ => return Err("a segment has either path or data, and data stands alone"),
        };
        let Ok(Resource::Object(ObjectPath { container, key })) = Resource::parse(path.trim_start_matches('/')) else {
            return Err("path does not refer to an object. Path must be of the form /container/object.");
        };
        let size = self.size_bytes.map(|size| match size {
            SentSize::Number(number) => Ok(number),
            SentSize::Text(text) => text.parse().map_err(|_| "invalid size_bytes"),
        });
        let range = self.range.filter(|range| !range.is_empty()).map(|range| {
            RequestRange::parse(&format!("bytes={range}")).filter(|_| !range.contains(',')).ok_or("invalid range")
        });
        let etag = self.etag.map(|etag| ETag::parse(&etag).ok_or("invalid etag"));
        Ok(NewSegment::Object {
            bucket: container,
            key,
            etag: etag.transpose()?,
            size: size.transpose()?,
            range: range.transpose()?,
        })
    }
}

/// Answers a GET or HEAD with `?multipart-manifest=get`.
pub(super) async fn show(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let reading = Reading::of(request, path);
    let found = reading.for_client(request).await?;
    let replacement = match found.facts.large {
        _ if found.poses_as_large() => "[]".to_owned(),
        Some(LargeObject::Static) if request.query.get("format") == Some("raw") => {
            drop(found);
            return show_raw(reading.get(&request.session).await?).await;
        }
        Some(LargeObject::Static) => {
            let mut answer = found.into_answer();
            answer.set("content-type", format::JSON);
            return Ok(answer);
        }
        _ => return Ok(found.into_answer()),
    };
    let mut answer = with_document(found, replacement);
    answer.set("content-type", format::JSON);
    Ok(answer)
}

/// Answers with the list in the form that a PUT takes. The type stays that of the object, as in Swift.
async fn show_raw(mut found: Found) -> Result<Answer, Refusal> {
    let as_sent = |segment| match segment {
        Segment::Data(bytes) => json!({"data": BASE64_STANDARD.encode(bytes)}),
        Segment::Object(object) => {
            let path = format!("/{}/{}", object.bucket, object.key);
            let mut entry = json!({"path": path, "etag": object.hash, "size_bytes": object.size});
            if let Some(range) = object.range {
                entry["range"] = format!("{}-{}", range.offset, range.offset + range.len - 1).into();
            }
            entry
        }
    };
    let list: Value = read_segments(&mut found).await?.into_iter().map(as_sent).collect();
    Ok(with_document(found, list.to_string()))
}

/// Returns the answer for `found`, with another body.
fn with_document(found: Found, document: String) -> Answer {
    let mut answer = found.into_answer();
    answer.head.status = StatusCode::OK;
    for name in ["content-range", "content-encoding"] {
        answer.head.headers.remove(name);
    }
    answer.set("content-length", document.len().to_string());
    answer.set("etag", Md5Digest::of(document.as_bytes()).to_hex());
    answer.body = ResponseBody::Whole(document.into());
    answer
}

/// Returns the segments of a static large object; `None` for any other object.
pub(super) async fn segments_of(session: &Session<'_>, reading: Reading<'_>) -> Result<Option<Vec<Segment>>, S3Error> {
    let found = reading.head(session).await?;
    match found.facts.large {
        Some(LargeObject::Static) => read_segments(&mut reading.get(session).await?).await.map(Some),
        _ => Ok(found.poses_as_large().then(Vec::new)),
    }
}

pub(super) async fn read_segments(found: &mut Found) -> Result<Vec<Segment>, S3Error> {
    // The object can have been replaced by a large plain one since its kind was checked.
    if found.facts.large != Some(LargeObject::Static) {
        return Err(S3ErrorCode::OperationAborted.into());
    }
    let unreadable = || S3Error::with_message(S3ErrorCode::InternalError, "The stored manifest cannot be read.");
    parse_stored(&take_body(found).await?).ok_or_else(unreadable)
}

async fn take_body(found: &mut Found) -> Result<Bytes, S3Error> {
    let body = std::mem::replace(&mut found.body, ResponseBody::Empty);
    Ok(body.collect().await.map_err(|_| S3ErrorCode::ServiceUnavailable)?.to_bytes())
}

/// Copies a manifest, so that the copy shares its segments. Returns `None` if the source is no manifest.
pub(super) async fn copy(request: &Request<'_>, ends: &CopyEnds) -> Result<Option<Answer>, Refusal> {
    let session = &request.session;
    let reading = Reading::of(request, &ends.source);
    if reading.head(session).await?.facts.large.is_none() {
        return Ok(None);
    }
    let mut found = reading.get(session).await?;
    let manifest = match found.facts.large.clone() {
        Some(LargeObject::Dynamic { .. }) if found.facts.size > 0 => {
            return Err(Refusal::not_implemented("A copy of a dynamic manifest that has bytes of its own"));
        }
        Some(LargeObject::Dynamic { container, prefix }) => NewManifest::Dynamic { bucket: container, prefix },
        _ => NewManifest::Static {
            segments: read_segments(&mut found).await?.into_iter().map(pinned).collect(),
            etag: None,
        },
    };
    let is_fresh = request.is_header_true("x-fresh-metadata")?;
    let mut call = new_object_call(request, &ends.destination)?.with_document(Bytes::new());
    for name in STORED_HEADERS.iter().filter(|name| !is_fresh || *name == CONTENT_TYPE) {
        if let Some(value) = found.head.headers.get(name).filter(|_| !request.headers().contains_key(name)) {
            call = call.header(name.as_str(), value);
        }
    }
    let kept = if is_fresh { UserMetadata::default() } else { found.facts.user_metadata.clone() };
    let user_metadata = merged(kept, metadata::of_object(request.headers())?)?;
    let stored = session.run_with(call, |put: &mut PutObject| {
        put.user_metadata = user_metadata;
        put.manifest = Some(Box::new(manifest));
    });
    Ok(Some(created(&stored.await?.output)))
}

/// Returns a stored segment as a new one, which must still have the same ETag and size.
fn pinned(segment: Segment) -> NewSegment {
    match segment {
        Segment::Data(bytes) => NewSegment::Data(bytes),
        Segment::Object(object) => NewSegment::Object {
            bucket: object.bucket,
            key: object.key,
            etag: Some(ETag::new(object.hash)),
            size: Some(object.size),
            range: object.range.map(|range| RequestRange::FromTo(range.offset, range.offset + range.len - 1)),
        },
    }
}

fn merged(kept: UserMetadata, sent: UserMetadata) -> Result<UserMetadata, S3Error> {
    let all: BTreeMap<_, _> = kept.into_pairs().into_iter().chain(sent.into_pairs()).collect();
    let all = without_empty(UserMetadata::from_pairs(all.into_iter().collect()));
    let bytes: usize = all.pairs().iter().map(|(name, value)| name.len() + value.len()).sum();
    if bytes > METADATA_TOTAL_BYTES_MAX { Err(S3ErrorCode::MetadataTooLarge.into()) } else { Ok(all) }
}

#[cfg(test)]
mod tests {
    use cairn_s3::large_object::NewSegment;
    use cairn_s3::range::RequestRange;

    use super::parse_sent;
    use crate::errors::status_of;

    #[test]
    fn a_segment_needs_only_its_path() {
        let sent =
            br#"[{"path": "/c/a", "etag": null}, {"data": "YQ=="}, {"path": "c/b", "size_bytes": "3", "range": "-2"}]"#;
        let segments = parse_sent(sent).expect("valid");
        assert!(matches!(segments[0], NewSegment::Object { etag: None, size: None, range: None, .. }));
        assert_eq!(segments[1], NewSegment::Data("a".into()));
        assert!(matches!(segments[2], NewSegment::Object { size: Some(3), range: Some(RequestRange::Last(2)), .. }));
    }

    #[test]
    fn a_malformed_manifest_is_refused() {
        let deep = "[".repeat(100_000);
        let malformed = [
            "",
            "{}",
            "[]",
            &deep,
            r#"[{"data": "YQ=="}]"#,
            r#"[{"path": "/c"}]"#,
            r#"[{"path": "/c/a", "egg": 1}]"#,
            r#"[{"path": "/c/a", "data": "YQ=="}]"#,
            r#"[{"path": "/c/a", "range": "0-1,3-4"}]"#,
            r#"[{"path": "/c/a", "size_bytes": -1}]"#,
        ];
        for sent in malformed {
            assert_eq!(status_of(&parse_sent(sent.as_bytes()).expect_err("malformed")), 400, "{sent:.50}");
        }
        let many = format!("[{}]", [r#"{"path": "/c/a"}"#; 1_001].join(","));
        assert_eq!(status_of(&parse_sent(many.as_bytes()).expect_err("too many")), 413);
    }
}
