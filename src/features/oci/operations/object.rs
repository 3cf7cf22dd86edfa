//! `/n/NAMESPACE/b/BUCKET/o/NAME`: reads, writes and deletes an object.

use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::condition::ETagMatch;
use cairn_s3::header::format_http_date;
use cairn_s3::operation::{DeleteObject, GetObject, HeadObject, PutObject};
use cairn_s3::response::{ObjectFacts, ResponseHead};
use cairn_s3::restore::RestoreStatus;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETagKind;
use http::header::{
    ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, EXPIRES, IF_MODIFIED_SINCE, IF_RANGE, IF_UNMODIFIED_SINCE,
    LAST_MODIFIED, RANGE,
};
use http::{Method, StatusCode};

use super::Object;
use super::object_headers::{
    CHECKSUMS, ENCRYPTION, METADATA_PREFIX, OWN_KEY, STORED_HEADERS, checksum_algorithm, explain_missing_digest,
    metadata_of_headers, show_checksum, show_md5, show_metadata, show_version, with_conditions, with_content,
    with_customer_key, with_encryption, with_optional, with_tier, written,
};
use crate::request::Request;
use crate::spelling::{Tier, md5_of};

/// The parameters that replace a header of the answer, in OCI and in S3.
pub(crate) const OVERRIDES: [(&str, &str); 6] = [
    ("httpResponseContentDisposition", "response-content-disposition"),
    ("httpResponseCacheControl", "response-cache-control"),
    ("httpResponseContentType", "response-content-type"),
    ("httpResponseContentLanguage", "response-content-language"),
    ("httpResponseContentEncoding", "response-content-encoding"),
    ("httpResponseExpires", "response-expires"),
];

pub(crate) async fn get(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    let call = read_call(request, object.call(Method::GET))?;
    let served = request.session.run_with(call, |get: &mut GetObject| get.read.shows_facts = true).await?;
    Ok(Answer { body: served.body, ..show(request, served.output.head, served.output.facts)? })
}

pub(crate) async fn head(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    let call = read_call(request, object.call(Method::HEAD))?;
    let found = request.session.run_with(call, |head: &mut HeadObject| head.read.shows_facts = true).await?.output;
    show(request, found.head, found.facts)
}

/// Serves a call of HeadObject for another operation.
pub(super) async fn facts(request: &Request<'_>, call: Call) -> Result<Box<ObjectFacts>, S3Error> {
    let found = request.session.run_with(call, |head: &mut HeadObject| head.read.shows_facts = true).await?.output;
    Ok(found.facts.expect("the call has asked for the facts"))
}

/// A read ignores unknown parameters, because web pages add them to get past caches.
fn read_call(request: &Request<'_>, call: Call) -> Result<Call, Refusal> {
    let conditions = ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since", "if-range"];
    request.takes_header_groups(&[&conditions, &OWN_KEY.oci])?;
    let mut call = call
        .optional_parameter("versionId", request.parameter("versionId"))
        .same_headers(&request.session.head.headers, &[RANGE, IF_RANGE, IF_MODIFIED_SINCE, IF_UNMODIFIED_SINCE])
        .header("x-amz-checksum-mode", "ENABLED");
    for (in_oci, in_s3) in OVERRIDES {
        call = call.optional_parameter(in_s3, request.parameter(in_oci));
    }
    with_customer_key(with_conditions(call, request)?, request, &OWN_KEY)
}

fn show(request: &Request<'_>, mut in_s3: ResponseHead, facts: Option<Box<ObjectFacts>>) -> Result<Answer, Refusal> {
    // A read that S3 answers with a redirect or with bytes of another server has no facts.
    let facts = facts.ok_or_else(|| Refusal::not_implemented("A read of this kind of object"))?;
    let mut answer = Answer::empty(in_s3.status);
    for name in STORED_HEADERS.into_iter().chain([CONTENT_LENGTH, CONTENT_RANGE, ACCEPT_RANGES, LAST_MODIFIED, EXPIRES])
    {
        if let Some(value) = in_s3.headers.remove(&name) {
            answer.head.headers.insert(name, value);
        }
    }
    if facts.headers.content_type.is_none() && request.parameter("httpResponseContentType").is_none() {
        answer.set("content-type", "application/octet-stream");
    }
    answer.set("etag", facts.etag.as_str());
    // A client would compare these digests with the bytes of its range.
    if in_s3.status == StatusCode::OK {
        match md5_of(&facts.etag) {
            Some(md5) if facts.etag.kind == ETagKind::Composite => drop(answer.set("opc-multipart-md5", md5)),
            Some(md5) if facts.md5().is_some() => drop(answer.set("content-md5", md5)),
            Some(_) | None => {}
        }
        show_checksum(&mut answer, facts.checksum.as_ref());
    }
    show_metadata(&mut answer, &facts.user_metadata);
    show_version(&mut answer, facts.version_id.as_ref());
    let tier = Tier::of(facts.settings.storage_class);
    answer.set("storage-tier", tier.as_str());
    if let Some(state) = tier.archival_state(facts.settings.restore) {
        answer.set("archival-state", state);
    }
    if let Some(RestoreStatus::Restored { until }) = facts.settings.restore {
        answer.set("time-of-archival", until.to_string());
    }
    Ok(answer)
}

pub(crate) async fn put(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_header_groups(&[
        &["if-match", "if-none-match", "storage-tier", METADATA_PREFIX],
        &ENCRYPTION,
        &CHECKSUMS,
    ])?;
    let metadata = metadata_of_headers(request)?;
    let mut call = object.call(Method::PUT).same_headers(&request.session.head.headers, &STORED_HEADERS);
    if let Some(algorithm) = checksum_algorithm(request)? {
        let header = format!("opc-content-{}", algorithm.as_str().to_lowercase());
        if request.header(&header)?.is_none() {
            return Err(Refusal::not_implemented(&format!("opc-checksum-algorithm without {header}")));
        }
    }
    call = with_tier(call, request.header("storage-tier")?.map(Tier::parse).transpose()?);
    call = with_content(with_encryption(with_conditions(call, request)?, request)?, request)?;
    let served = request.session.run_with(call, |put: &mut PutObject| put.user_metadata = metadata).await;
    let stored = served.map_err(explain_missing_digest).map_err(missing_fails_condition)?.output;
    let mut answer =
        written(&stored.etag, stored.version_id.as_ref(), stored.last_modified.unwrap_or_else(|| request.now()));
    show_md5(&mut answer, stored.md5);
    show_checksum(&mut answer, stored.checksum.as_ref());
    Ok(answer)
}

/// S3 answers a write with `If-Match` on a missing object with 404, and OCI with 412.
pub(super) fn missing_fails_condition(error: S3Error) -> Refusal {
    if error.code == S3ErrorCode::NoSuchKey { crate::error::condition_failed("If-Match") } else { error.into() }
}

pub(super) async fn delete(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["versionId"])?;
    request.takes_headers(&["if-match"])?;
    let call = object.call(Method::DELETE).optional_parameter("versionId", request.parameter("versionId"));
    let sent_condition = request.header("if-match")?;
    let call = with_optional(call, "if-match", sent_condition);
    // A missing object is an error at OCI. The condition makes it one in S3 too.
    let amend = |delete: &mut DeleteObject| {
        if delete.version_id.is_none() {
            delete.conditions.etag.get_or_insert(ETagMatch::Any);
        }
    };
    let deleted = match request.session.run_with(call, amend).await {
        Err(error) if error.code == S3ErrorCode::PreconditionFailed && sent_condition.is_none() => {
            return Err(S3ErrorCode::NoSuchKey.into());
        }
        served => served?.output,
    };
    let mut answer = Answer::empty(StatusCode::NO_CONTENT);
    answer.set("last-modified", format_http_date(request.now()));
    answer.set("is-delete-marker", deleted.delete_marker.to_string());
    show_version(&mut answer, deleted.version_id.as_ref());
    Ok(answer)
}
