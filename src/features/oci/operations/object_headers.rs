//! Translates the headers that describe an object: metadata, encryption and checksums.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::checksum::{ChecksumValue, Md5Digest, ObjectChecksum};
use cairn_s3::header::{UserMetadata, format_http_date};
use cairn_s3::lock::RequestedLock;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{ChecksumAlgorithm, ETag};
use cairn_types::{UnixMillis, VersionId};
use http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_TYPE};
use http::{HeaderName, HeaderValue, StatusCode};
use sha2::{Digest, Sha256};

use crate::limits::OBJECT_METADATA_BYTES_MAX;
use crate::request::Request;
use crate::signature::BODY_DIGEST;
use crate::spelling::Tier;

pub(super) const METADATA_PREFIX: &str = "opc-meta-";

/// The standard headers that an object keeps.
pub(super) const STORED_HEADERS: [HeaderName; 5] =
    [CONTENT_TYPE, CONTENT_LANGUAGE, CONTENT_ENCODING, CONTENT_DISPOSITION, CACHE_CONTROL];

/// The names of the three headers of a customer's key, in OCI and in S3.
pub(super) struct KeyHeaders {
    pub(super) oci: [&'static str; 3],
    s3: [&'static str; 3],
}

pub(super) const OWN_KEY: KeyHeaders = KeyHeaders {
    oci: ["opc-sse-customer-algorithm", "opc-sse-customer-key", "opc-sse-customer-key-sha256"],
    s3: [
        "x-amz-server-side-encryption-customer-algorithm",
        "x-amz-server-side-encryption-customer-key",
        "x-amz-server-side-encryption-customer-key-md5",
    ],
};

const KMS_KEY: &str = "opc-sse-kms-key-id";

/// The headers that [`with_encryption`] reads.
pub(super) const ENCRYPTION: [&str; 4] = [OWN_KEY.oci[0], OWN_KEY.oci[1], OWN_KEY.oci[2], KMS_KEY];

/// The headers about the checksum of a body, apart from `content-md5`.
pub(super) const CHECKSUMS: [&str; 3] = ["opc-checksum-algorithm", "opc-content-crc32c", "opc-content-sha256"];

pub(super) const SOURCE_KEY: KeyHeaders = KeyHeaders {
    oci: ["opc-source-sse-customer-algorithm", "opc-source-sse-customer-key", "opc-source-sse-customer-key-sha256"],
    s3: [
        "x-amz-copy-source-server-side-encryption-customer-algorithm",
        "x-amz-copy-source-server-side-encryption-customer-key",
        "x-amz-copy-source-server-side-encryption-customer-key-md5",
    ],
};

/// The key of a copy's source, for a read of that source.
pub(super) const SOURCE_KEY_TO_READ: KeyHeaders = KeyHeaders { oci: SOURCE_KEY.oci, s3: OWN_KEY.s3 };

/// Passes a customer's key on. OCI protects the key with its SHA-256, and S3 with its MD5.
pub(super) fn with_customer_key(call: Call, request: &Request<'_>, names: &KeyHeaders) -> Result<Call, Refusal> {
    let [algorithm, key, digest] = names.oci.map(|name| request.header(name));
    let (algorithm, key, digest) = match (algorithm?, key?, digest?) {
        (None, None, None) => return Ok(call),
        (Some(algorithm), Some(key), Some(digest)) => (algorithm, key, digest),
        _ => return Err(Refusal::bad_request(format!("A customer's key needs {}.", names.oci.join(", ")))),
    };
    let bytes = STANDARD.decode(key).ok().filter(|bytes| STANDARD.encode(Sha256::digest(bytes)) == digest);
    let bytes = bytes.ok_or_else(|| Refusal::bad_request(format!("{} does not match the key.", names.oci[2])))?;
    let md5 = STANDARD.encode(Md5Digest::of(&bytes).0);
    Ok(call.header(names.s3[0], algorithm).header(names.s3[1], key).header(names.s3[2], md5))
}

/// Passes on the customer's key or the KMS key of a new object.
pub(super) fn with_encryption(call: Call, request: &Request<'_>) -> Result<Call, Refusal> {
    let call = with_customer_key(call, request, &OWN_KEY)?;
    let Some(key) = request.header(KMS_KEY)? else { return Ok(call) };
    Ok(call
        .header("x-amz-server-side-encryption", "aws:kms")
        .header("x-amz-server-side-encryption-aws-kms-key-id", key))
}

pub(super) fn with_tier(call: Call, tier: Option<Tier>) -> Call {
    with_optional(call, "x-amz-storage-class", tier.map(|tier| tier.class().as_str()))
}

pub(super) fn with_optional(call: Call, name: &'static str, value: Option<&str>) -> Call {
    match value.filter(|value| !value.is_empty()) {
        Some(value) => call.header(name, value),
        None => call,
    }
}

pub(super) fn with_conditions(call: Call, request: &Request<'_>) -> Result<Call, Refusal> {
    let call = with_optional(call, "if-match", request.header("if-match")?);
    Ok(with_optional(call, "if-none-match", request.header("if-none-match")?))
}

pub(super) fn checksum_algorithm(request: &Request<'_>) -> Result<Option<ChecksumAlgorithm>, Refusal> {
    match request.header("opc-checksum-algorithm")? {
        None => Ok(None),
        Some("CRC32C") => Ok(Some(ChecksumAlgorithm::Crc32c)),
        Some("SHA256") => Ok(Some(ChecksumAlgorithm::Sha256)),
        Some(_) => Err(Refusal::not_implemented("A checksum other than CRC32C and SHA256")),
    }
}

/// Passes on the client's body with its digests.
pub(super) fn with_content(call: Call, request: &Request<'_>) -> Result<Call, Refusal> {
    // Generic signers send the digest of every body, so it is checked too.
    let sha256 = match (request.header("opc-content-sha256")?, request.header(BODY_DIGEST)?) {
        (Some(one), Some(other)) if one != other => {
            return Err(Refusal::bad_request("The two SHA-256 digests differ."));
        }
        (one, other) => one.or(other),
    };
    let call = with_optional(call.with_request_body(), "content-md5", request.header("content-md5")?);
    let call = with_optional(call, "x-amz-checksum-crc32c", request.header("opc-content-crc32c")?);
    Ok(with_optional(call, "x-amz-checksum-sha256", sha256))
}

/// Names OCI's headers in the error for a body that a default retention needs a digest of.
pub(super) fn explain_missing_digest(mut error: S3Error) -> S3Error {
    if error.message == RequestedLock::unproved_body().message {
        error.message = "This bucket has a default retention, so an upload needs the header content-md5, \
                         opc-content-crc32c or opc-content-sha256."
            .into();
    }
    error
}

pub(super) fn metadata_of_headers(request: &Request<'_>) -> Result<UserMetadata, Refusal> {
    let headers = &request.session.head.headers;
    let item = |name: &HeaderName| {
        let short = name.as_str().strip_prefix(METADATA_PREFIX)?;
        let values: Vec<&[u8]> = headers.get_all(name).iter().map(HeaderValue::as_bytes).collect();
        Some((short.to_owned(), Bytes::from(values.join(&b","[..]))))
    };
    checked_metadata(headers.keys().filter_map(item).collect())
}

/// Reads the metadata of a JSON body. Its names may have the prefix of the headers.
pub(super) fn metadata_of_fields(fields: BTreeMap<String, String>) -> Result<UserMetadata, Refusal> {
    let item = |(name, value): (String, String)| {
        let name = name.to_ascii_lowercase();
        (name.strip_prefix(METADATA_PREFIX).unwrap_or(&name).to_owned(), Bytes::from(value))
    };
    checked_metadata(fields.into_iter().map(item).collect())
}

fn checked_metadata(items: BTreeMap<String, Bytes>) -> Result<UserMetadata, Refusal> {
    if items.iter().any(|(name, value)| HeaderName::try_from(name).is_err() || HeaderValue::from_bytes(value).is_err())
    {
        return Err(Refusal::bad_request("Each name and value of metadata must be valid in an HTTP header."));
    }
    if items.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > OBJECT_METADATA_BYTES_MAX {
        let message = format!("The metadata of an object has at most {OBJECT_METADATA_BYTES_MAX} bytes.");
        return Err(S3Error::with_message(S3ErrorCode::MetadataTooLarge, message).into());
    }
    Ok(UserMetadata::from_pairs(items.into_iter().collect()))
}

pub(super) fn show_metadata(answer: &mut Answer, metadata: &UserMetadata) {
    for (name, value) in metadata.pairs() {
        let name = HeaderName::try_from([METADATA_PREFIX, name].concat());
        if let (Ok(name), Ok(value)) = (name, HeaderValue::from_maybe_shared(value.clone())) {
            answer.head.headers.insert(name, value);
        }
    }
}

pub(super) fn show_checksum(answer: &mut Answer, checksum: Option<&ObjectChecksum>) {
    match checksum {
        Some(ObjectChecksum::FullObject(value)) => show_digest(answer, value),
        Some(composite) if composite.value().algorithm() == ChecksumAlgorithm::Sha256 => {
            answer.set("opc-multipart-sha256", composite.to_string());
        }
        Some(_) | None => {}
    }
}

pub(super) fn show_digest(answer: &mut Answer, value: &ChecksumValue) {
    let name = match value.algorithm() {
        ChecksumAlgorithm::Crc32c => "opc-content-crc32c",
        ChecksumAlgorithm::Sha256 => "opc-content-sha256",
        _ => return,
    };
    answer.set(name, value.to_base64());
}

pub(super) fn show_md5(answer: &mut Answer, md5: Option<Md5Digest>) {
    if let Some(md5) = md5 {
        answer.set("opc-content-md5", STANDARD.encode(md5.0));
    }
}

pub(super) fn show_version(answer: &mut Answer, version: Option<&VersionId>) {
    if let Some(version) = version {
        answer.set("version-id", version.to_string());
    }
}

/// Returns the answer to a request that has made a version at the time `now`.
pub(super) fn written(etag: &ETag, version: Option<&VersionId>, now: UnixMillis) -> Answer {
    let mut answer = Answer::empty(StatusCode::OK);
    answer.set("etag", etag.as_str()).set("last-modified", format_http_date(now));
    show_version(&mut answer, version);
    answer
}

#[cfg(test)]
mod tests {
    use super::metadata_of_fields;

    #[test]
    fn metadata_from_json_must_fit_into_headers() {
        let parse = |name: &str, value: &str| metadata_of_fields([(name.to_owned(), value.to_owned())].into());
        assert_eq!(parse("OPC-Meta-Colour", "é").expect("metadata").pairs(), [("colour".to_owned(), "é".into())]);
        for (name, value) in [("opc-meta-", "x"), ("a b", "x"), ("a", "x\r\nb: c"), ("a", &"x".repeat(4_000))] {
            assert!(parse(name, value).is_err(), "{name}");
        }
    }
}
