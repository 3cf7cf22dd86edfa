//! PUT of an object, or of the manifest of a dynamic large object.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::header::format_http_date;
use cairn_s3::large_object::NewManifest;
use cairn_s3::operation::{PutObject, PutObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey};
use http::header::{IF_MATCH, IF_NONE_MATCH};
use http::{Method, StatusCode};

use super::{STORED_HEADERS, show_version, shown_etag};
use crate::metadata;
use crate::request::{Request, decode};
use crate::route::{ObjectPath, container_name};

pub(super) async fn put(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    if request.headers().contains_key("x-static-large-object") {
        let message = "X-Static-Large-Object is a reserved header. To create a static large object add query param \
                       multipart-manifest=put.";
        return Err(Refusal::bad_request(message));
    }
    let dynamic = request.header("x-object-manifest")?.map(dynamic_manifest).transpose()?;
    let manifest = dynamic.map(|(bucket, prefix)| NewManifest::Dynamic { bucket, prefix });
    let mut call = new_object_call(request, path)?.with_request_body();
    if let Some(etag) = request.header("etag")? {
        call = call.header("content-md5", content_md5(etag)?);
    }
    let output = store(request, call, manifest).await?;
    let mut answer = created(&output);
    // Clients compare this with the MD5 of their bytes. The stored ETag is no MD5 if KMS has encrypted the object.
    if let Some(md5) = output.md5 {
        answer.set("etag", md5.to_hex());
    }
    Ok(answer)
}

/// Returns a PUT with the request's conditions, and with the headers that are stored with an object.
pub(super) fn new_object_call(request: &Request<'_>, path: &ObjectPath) -> Result<Call, Refusal> {
    if request.header("if-none-match")?.is_some_and(|condition| condition != "*") {
        return Err(Refusal::bad_request("If-None-Match only supports *"));
    }
    let call = Call::on_object(Method::PUT, &path.container, &path.key)
        .same_headers(request.headers(), &STORED_HEADERS)
        .same_headers(request.headers(), &[IF_MATCH, IF_NONE_MATCH]);
    let has_type = request.header("content-type")?.is_some() && !request.is_header_true("x-detect-content-type")?;
    Ok(if has_type { call } else { call.header("content-type", guessed_type(&path.key)) })
}

pub(super) async fn store(
    request: &Request<'_>,
    call: Call,
    manifest: Option<NewManifest>,
) -> Result<PutObjectOutput, Refusal> {
    let user_metadata = metadata::of_object(request.headers())?;
    let stored = request.session.run_with(call, |put: &mut PutObject| {
        put.user_metadata = user_metadata;
        put.manifest = manifest.map(Box::new);
    });
    Ok(stored.await?.output)
}

pub(super) fn created(output: &PutObjectOutput) -> Answer {
    let mut answer = Answer::empty(StatusCode::CREATED);
    answer.set("etag", shown_etag(&output.etag));
    if let Some(time) = output.last_modified {
        answer.set("last-modified", format_http_date(time));
    }
    show_version(&mut answer, output.version_id.as_ref());
    answer
}

pub(super) fn guessed_type(key: &ObjectKey) -> &'static str {
    mime_guess::from_path(key.as_str()).first_raw().unwrap_or("application/octet-stream")
}

/// Reads `X-Object-Manifest`: a container, and the prefix of the segments in it.
pub(super) fn dynamic_manifest(header: &str) -> Result<(BucketName, String), Refusal> {
    let malformed = || Refusal::bad_request("X-Object-Manifest must be in the format container/prefix");
    let decoded = decode(header).filter(|_| !header.contains(['?', '&'])).ok_or_else(malformed)?;
    match decoded.split_once('/') {
        Some(("", _) | (_, "")) | None => Err(malformed()),
        Some((container, prefix)) => Ok((container_name(container)?, prefix.to_owned())),
    }
}

/// Spells the ETag of a PUT as `Content-MD5`. A text that is no MD5 can match no body.
fn content_md5(etag: &str) -> Result<String, S3Error> {
    let digest = hex::decode(etag.trim_matches('"')).ok().filter(|digest| digest.len() == 16);
    digest.map(|digest| BASE64_STANDARD.encode(digest)).ok_or_else(|| S3ErrorCode::BadDigest.into())
}

#[cfg(test)]
mod tests {
    use super::{content_md5, dynamic_manifest};

    #[test]
    fn an_etag_is_an_md5_in_any_case_with_or_without_quotes() {
        assert_eq!(content_md5("\"D41D8CD98F00B204E9800998ECF8427E\"").as_deref(), Ok("1B2M2Y8AsgTpgAmY7PhCfg=="));
        assert!(content_md5("d41d8cd9").is_err());
    }

    #[test]
    fn a_dynamic_manifest_needs_a_container_and_a_prefix() {
        let (container, prefix) = dynamic_manifest("c_segments/a%20b%3F/1").expect("valid");
        assert_eq!((container.as_str(), prefix.as_str()), ("c_segments", "a b?/1"));
        for header in ["c", "c/", "/c/a", "c/a?b", "c/%ff"] {
            assert!(dynamic_manifest(header).is_err(), "{header}");
        }
    }
}
