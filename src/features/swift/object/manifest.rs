//! The manifest of a static large object: `?multipart-manifest=put` and `=get`, and copies of a manifest.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use cairn_dialects::{Answer, Refusal, Sender, Session};
use cairn_http_server::http1::ResponseBody;
use cairn_policy::Action;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::header::{UserMetadata, format_http_date};
use cairn_s3::large_object::{LargeObject, NewManifest, NewSegment, Segment, parse_stored};
use cairn_s3::limits::{MANIFEST_BYTES_MAX, METADATA_TOTAL_BYTES_MAX};
use cairn_s3::operation::PutObject;
use cairn_s3::range::RequestRange;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use http::StatusCode;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING};
use http_body_util::BodyExt;
use serde_json::{Value, json};

use super::copy::{CopyEnds, without_empty};
use super::read::{Found, Manifests, Reading};
use super::sent_manifest::parse_sent;
use super::write::{created, new_object_call, store};
use super::{STORED_HEADERS, shown_etag};
use crate::errors::{message_of, status_line, status_of};
use crate::format::{self, Format};
use crate::request::Request;
use crate::route::ObjectPath;
use crate::{bulk, metadata};

pub(super) async fn put(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let headers = request.headers();
    if !headers.contains_key(CONTENT_LENGTH) && !headers.contains_key(TRANSFER_ENCODING) {
        return Err(S3ErrorCode::MissingContentLength.into());
    }
    if headers.contains_key("x-object-manifest") {
        return Err(Refusal::bad_request("An object cannot be both a static and a dynamic large object."));
    }
    let call = new_object_call(request, path)?;
    // A stranger's document is read only if the bucket takes the stranger's uploads.
    if matches!(request.session.sender, Sender::Anonymous) {
        request.session.authorise_object(&path.container, &path.key, Action::PutObject).await?;
    }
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
        Some(LargeObject::Dynamic { container, prefix }) => {
            // This fails if segments are missing. The copy would take the remaining ones for the whole object.
            Reading { manifests: Manifests::Follow, ..reading }.get(session).await?;
            NewManifest::Dynamic { bucket: container, prefix }
        }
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
