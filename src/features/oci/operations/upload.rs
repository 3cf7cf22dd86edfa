//! `/n/NAMESPACE/b/BUCKET/u`: begins, fills, commits and aborts a multipart upload.

use std::collections::BTreeMap;

use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::checksum::{Md5Digest, multipart_etag};
use cairn_s3::header::UserMetadata;
use cairn_s3::limits::{OSS_PART_BYTES_MIN, PART_NUMBER_MAX};
use cairn_s3::operation::{
    AbortMultipartUpload, CompleteMultipartUpload, CreateMultipartUpload, PartEntry, UploadPart,
};
use cairn_s3::xml::XmlWriter;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;
use cairn_types::s3::{ChecksumAlgorithm, ETag};
use http::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Object;
use super::object::facts;
use super::object_headers::{
    CHECKSUMS, ENCRYPTION, METADATA_PREFIX, OWN_KEY, STORED_HEADERS, checksum_algorithm, explain_missing_digest,
    metadata_of_fields, metadata_of_headers, show_checksum, show_digest, show_md5, with_content, with_customer_key,
    with_encryption, with_optional, with_tier, written,
};
use super::upload_condition::KeptCondition;
use super::upload_list::all_parts;
use crate::error::condition_failed;
use crate::json;
use crate::limits::{ID_BYTES_MAX, LIST_DOCUMENT_BYTES_MAX};
use crate::request::Request;
use crate::route::object_name;
use crate::spelling::{Tier, base64_of_etag, json_answer};

const PARTS_MAX: usize = PART_NUMBER_MAX as usize;

/// An upload in progress.
#[derive(Clone, Copy)]
pub(crate) struct Upload<'a> {
    pub(crate) object: Object<'a>,
    /// The id that S3 knows.
    pub(crate) id: &'a str,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NewUpload {
    object: String,
    content_type: Option<String>,
    content_language: Option<String>,
    content_encoding: Option<String>,
    content_disposition: Option<String>,
    cache_control: Option<String>,
    storage_tier: Option<Tier>,
    metadata: Option<BTreeMap<String, String>>,
}

pub(super) async fn create(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_header_groups(&[&["if-match", "if-none-match", "opc-checksum-algorithm"], &ENCRYPTION])?;
    let condition = KeptCondition::of(request)?;
    let sent: NewUpload = request.json().await?;
    let object = Object { bucket, key: &object_name(&sent.object)? };
    let metadata = metadata_of_fields(sent.metadata.unwrap_or_default())?;
    let mut call = object.call(Method::POST);
    for (name, value) in [
        ("content-type", sent.content_type),
        ("content-language", sent.content_language),
        ("content-encoding", sent.content_encoding),
        ("content-disposition", sent.content_disposition),
        ("cache-control", sent.cache_control),
    ] {
        call = with_optional(call, name, value.as_deref());
    }
    check_conditions(request, object).await?;
    let mut upload = begin(request, call, sent.storage_tier, metadata).await?;
    upload["uploadId"] = condition.append_to(upload["uploadId"].as_str().unwrap_or_default()).into();
    let mut answer = json_answer(&upload);
    answer.set("location", format!("/n/{}/b/{bucket}/u", request.namespace()));
    Ok(answer)
}

/// Begins an upload whose settings are in the headers, as a link does it. Returns the upload's description.
pub(crate) async fn create_from_headers(request: &Request<'_>, object: Object<'_>) -> Result<Value, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_header_groups(&[
        &["opc-multipart", "storage-tier", "opc-checksum-algorithm", METADATA_PREFIX],
        &ENCRYPTION,
    ])?;
    let call = object.call(Method::POST).same_headers(&request.session.head.headers, &STORED_HEADERS);
    let tier = request.header("storage-tier")?.map(Tier::parse).transpose()?;
    begin(request, call, tier, metadata_of_headers(request)?).await
}

async fn begin(
    request: &Request<'_>,
    call: Call,
    tier: Option<Tier>,
    metadata: UserMetadata,
) -> Result<Value, Refusal> {
    let mut call = with_encryption(with_tier(call.parameter("uploads", ""), tier), request)?;
    if let Some(algorithm) = checksum_algorithm(request)? {
        let kind = if algorithm == ChecksumAlgorithm::Crc32c { "FULL_OBJECT" } else { "COMPOSITE" };
        call = call.header("x-amz-checksum-algorithm", algorithm.as_str()).header("x-amz-checksum-type", kind);
    }
    let amend = |create: &mut CreateMultipartUpload| create.user_metadata = metadata;
    let begun = request.session.run_with(call, amend).await?.output;
    Ok(json!({
        "namespace": request.namespace(),
        "bucket": begun.request.bucket.as_str(),
        "object": begun.request.key.as_str(),
        "uploadId": begun.upload_id.to_string(),
        "timeCreated": request.now().to_string(),
        "storageTier": tier.unwrap_or(Tier::Standard),
    }))
}

/// Checks the conditions against the present object. The commit checks them again.
async fn check_conditions(request: &Request<'_>, object: Object<'_>) -> Result<(), Refusal> {
    if !request.has_conditions()? {
        return Ok(());
    }
    match facts(request, with_customer_key(object.call(Method::HEAD), request, &OWN_KEY)?).await {
        Ok(found) => request.check_conditions(Some(found.etag.as_str())),
        Err(error) if error.code == S3ErrorCode::NoSuchKey => request.check_conditions(None),
        // The object exists, and has another kind of encryption than the upload.
        Err(error) if error.code == S3ErrorCode::InvalidRequest && request.header("if-none-match")? == Some("*") => {
            Err(condition_failed("If-None-Match"))
        }
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn part(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["uploadId", "uploadPartNum"])?;
    Upload::of(request, object)?.add_part(request, request.required_parameter("uploadPartNum")?).await
}

/// Returns the ETag of a part, with `.MD5` at its end if the two differ. Under a KMS key or a customer's key, Cairn
/// stores no MD5 of a part. rclone still checks `opc-multipart-md5`, so the commit must get the MD5s back.
fn part_etag(etag: &ETag, md5: Option<Md5Digest>) -> String {
    match md5.map(Md5Digest::to_hex).filter(|md5| md5 != etag.as_str()) {
        Some(md5) => format!("{}.{md5}", etag.as_str()),
        None => etag.as_str().to_owned(),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Commit {
    #[serde(deserialize_with = "json::list::<PARTS_MAX, _, _, _>")]
    parts_to_commit: Vec<CommittedPart>,
    #[serde(default, deserialize_with = "json::list::<PARTS_MAX, _, _, _>")]
    parts_to_exclude: Option<Vec<u16>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct CommittedPart {
    part_num: u16,
    etag: String,
}

impl CommittedPart {
    fn stored_etag(&self) -> &str {
        self.etag.trim_matches('"').split('.').next().unwrap_or_default()
    }

    fn md5(&self) -> Option<Md5Digest> {
        hex::decode(self.etag.trim_matches('"').rsplit('.').next()?).ok()?.try_into().ok().map(Md5Digest)
    }
}

pub(super) async fn commit(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["uploadId"])?;
    let (upload, kept) = Upload::with_condition(request, object)?;
    let Commit { parts_to_commit: mut parts, parts_to_exclude } = request.json_up_to(LIST_DOCUMENT_BYTES_MAX).await?;
    parts.sort_by_key(|part| part.part_num);
    let is_committed = |number: &u16| parts.binary_search_by_key(number, |part| part.part_num).is_ok();
    if parts.is_empty() || parts_to_exclude.iter().flatten().any(is_committed) {
        let message = "A commit needs at least one part, and cannot both commit and exclude a part.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidPart, message).into());
    }
    if parts.iter().any(|part| part.etag.len() > ID_BYTES_MAX) {
        return Err(S3ErrorCode::InvalidPart.into());
    }
    let mut answer = match upload.complete(request, &kept, Some(part_list(&parts, &[]))).await {
        // S3 wants the checksum of each part of an upload with SHA-256, and OCI's list has no place for them.
        Err(refusal) if refusal.error.code == S3ErrorCode::InvalidRequest => {
            let stored = all_parts(request, upload).await.map_err(|_| refusal)?;
            upload.complete(request, &kept, Some(part_list(&parts, &stored))).await
        }
        other => other,
    }?;
    let digests: Option<Vec<Md5Digest>> = parts.iter().map(CommittedPart::md5).collect();
    if let Some(md5) = digests.and_then(|digests| base64_of_etag(&ETag::new(multipart_etag(digests)))) {
        answer.set("opc-multipart-md5", md5);
    }
    Ok(answer)
}

/// Writes S3's list of parts, with the checksums in `stored`.
fn part_list(parts: &[CommittedPart], stored: &[PartEntry]) -> String {
    let mut xml = XmlWriter::new("CompleteMultipartUpload");
    for part in parts {
        xml.open("Part").value("PartNumber", part.part_num).text("ETag", part.stored_etag());
        let place = stored.binary_search_by_key(&part.part_num, |entry| entry.number.get());
        if let Some(checksum) = place.ok().and_then(|place| stored[place].checksum) {
            xml.text(checksum.algorithm().element_name(), &checksum.to_base64());
        }
        xml.close();
    }
    xml.finish()
}

pub(super) async fn abort(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["uploadId"])?;
    Upload::of(request, object)?.abort(request).await
}

impl<'a> Upload<'a> {
    pub(super) fn of(request: &'a Request<'_>, object: Object<'a>) -> Result<Self, Refusal> {
        Ok(Self::with_condition(request, object)?.0)
    }

    fn with_condition(request: &'a Request<'_>, object: Object<'a>) -> Result<(Self, KeptCondition), Refusal> {
        let shown = request.required_parameter("uploadId")?;
        let (id, kept) = KeptCondition::split_off(shown).ok_or(S3ErrorCode::NoSuchUpload)?;
        Ok((Self { object, id }, kept))
    }

    pub(super) fn call(self, method: Method) -> Call {
        self.object.call(method).parameter("uploadId", self.id)
    }

    pub(crate) async fn add_part(self, request: &Request<'_>, number: &str) -> Result<Answer, Refusal> {
        request.takes_header_groups(&[&ENCRYPTION, &CHECKSUMS])?;
        checksum_algorithm(request)?;
        let call = with_encryption(self.call(Method::PUT).parameter("partNumber", number), request)?;
        // At OCI, the server computes a checksum that the client leaves out.
        let amend = |part: &mut UploadPart| part.is_checksum_open = part.checksum.is_none();
        let served = request.session.run_with(with_content(call, request)?, amend).await;
        let stored = served.map_err(explain_missing_digest)?.output;
        let mut answer = Answer::empty(StatusCode::OK);
        answer.set("etag", part_etag(&stored.etag, stored.md5));
        show_md5(&mut answer, stored.md5);
        show_digest(&mut answer, &stored.checksum);
        Ok(answer)
    }

    /// Commits all parts, as a link does it. A link cannot begin an upload with a condition.
    pub(crate) async fn complete_with_all_parts(self, request: &Request<'_>) -> Result<Answer, Refusal> {
        self.complete(request, &KeptCondition::None, None).await
    }

    async fn complete(
        self,
        request: &Request<'_>,
        kept: &KeptCondition,
        list: Option<String>,
    ) -> Result<Answer, Refusal> {
        request.takes_header_groups(&[&["if-match", "if-none-match"], &OWN_KEY.oci])?;
        let takes_all_parts = list.is_none();
        let call = kept.add_to(self.call(Method::POST).with_document(list.unwrap_or_default()), request)?;
        let amend = |complete: &mut CompleteMultipartUpload| {
            complete.takes_all_parts = takes_all_parts;
            // OCI's CLI allows parts of 1 MiB, which is below S3's minimum.
            complete.part_bytes_min = OSS_PART_BYTES_MIN;
        };
        let served = request.session.run_with(with_customer_key(call, request, &OWN_KEY)?, amend).await;
        let stored = served.map_err(|error| kept.explain(error))?.output;
        let mut answer = written(&stored.etag, stored.version_id.as_ref(), request.now());
        answer.set("opc-multipart-md5", base64_of_etag(&stored.etag).unwrap_or_default());
        show_checksum(&mut answer, stored.checksum.as_ref());
        Ok(answer)
    }

    pub(crate) async fn abort(self, request: &Request<'_>) -> Result<Answer, Refusal> {
        request.takes_headers(&[])?;
        request.session.run::<AbortMultipartUpload>(self.call(Method::DELETE)).await?;
        Ok(Answer::empty(StatusCode::NO_CONTENT))
    }
}
