//! Builds the "string to sign" for Signature Version 2 (SigV2): the text from which the signature is computed.

use std::collections::BTreeMap;

use cairn_types::BucketName;

use super::encoding::decode_component;
use super::query_parameters::QueryParameters;
use super::refusal;
use crate::error::S3Error;
use crate::head::RequestHead;
use crate::header::{HeaderInQuery, is_amz};
use crate::operation::control_path;

/// Query parameters that are covered by a SigV2 signature.
pub(super) const SIGNED: [&str; 40] = [
    "accelerate",
    "acl",
    "analytics",
    "cors",
    "defaultObjectAcl",
    "delete",
    "encryption",
    "inventory",
    "legal-hold",
    "lifecycle",
    "location",
    "logging",
    "metrics",
    "notification",
    "object-lock",
    "partNumber",
    "policy",
    "policyStatus",
    "publicAccessBlock",
    "replication",
    "requestPayment",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "restore",
    "retention",
    "select",
    "select-type",
    "storageClass",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
    "versionId",
    "versioning",
    "versions",
    "website",
];

/// Query parameters that SigV2 leaves unsigned, and that we still accept. Anybody who has the URL can add one, but that
/// is harmless: each is either an option of a listing or part of the credentials.
const UNSIGNED: [&str; 18] = [
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "key-marker",
    "list-type",
    "marker",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "prefix",
    "start-after",
    "upload-id-marker",
    "version-id-marker",
    "AWSAccessKeyId",
    "Expires",
    "Signature",
];

/// The parts of a request that a SigV2 signature covers.
pub(super) struct StringToSign<'a> {
    pub(super) head: &'a RequestHead<'a>,
    pub(super) query: &'a QueryParameters<'a>,
    /// The bucket name from the host, for a virtual-hosted style request.
    pub(super) bucket: Option<&'a BucketName>,
    /// The date header, or the expiry time of a presigned URL.
    pub(super) date: &'a str,
    /// Whether the request uses a presigned URL. Its query may contain headers as parameters, which clients sign as if
    /// they were real headers.
    pub(super) presigned: bool,
}

/// One of the ways in which clients write the same resource.
#[derive(Clone, Copy)]
struct Spelling {
    /// Follows the path.
    slash: &'static str,
    /// Follows the name of a parameter that is sent as `name=`.
    empty_value: &'static str,
}

impl StringToSign<'_> {
    /// Returns the strings that the client may have signed. If the path is just a bucket name, there are two: botocore
    /// signs `/bucket/`, while other clients sign `/bucket`. A parameter with an empty value has two spellings too:
    /// MinIO's SDK for Go sends `?location=`, but signs `?location`.
    ///
    /// Returns no strings if the request must be refused, for example because it has an unknown query parameter. SigV2
    /// does not sign such a parameter, so anybody who has the URL could add one to select another operation.
    pub(super) fn alternatives(&self) -> Vec<Vec<u8>> {
        let in_path = self.head.path.strip_prefix('/').filter(|_| self.bucket.is_none());
        let is_bucket = in_path.is_some_and(|rest| !rest.is_empty() && !rest.contains('/'));
        let slashes: &[&str] = if is_bucket { &["", "/"] } else { &[""] };
        let spellings = slashes.iter().flat_map(|slash| ["=", ""].map(|empty_value| Spelling { slash, empty_value }));
        let mut strings: Vec<_> = spellings.filter_map(|spelling| self.to_bytes(spelling)).collect();
        strings.dedup();
        strings
    }

    /// Refuses an unknown query parameter with an error that names it.
    pub(super) fn check_parameters(&self) -> Result<(), S3Error> {
        let mut names = self.query.iter().map(|parameter| parameter.name.as_ref());
        let unknown = names.find(|name| !SIGNED.contains(name) && !self.allows_unsigned(name));
        unknown.map_or(Ok(()), |name| Err(refusal::parameter_not_signed(name)))
    }

    fn to_bytes(&self, spelling: Spelling) -> Option<Vec<u8>> {
        let mut out = self.head.method.as_str().as_bytes().to_vec();
        for name in ["content-md5", "content-type"] {
            out.push(b'\n');
            out.extend_from_slice(&self.header(name)?);
        }
        out.push(b'\n');
        out.extend_from_slice(self.date.as_bytes());
        out.push(b'\n');
        self.push_amz_headers(&mut out);
        self.push_resource(&mut out, spelling)?;
        Some(out)
    }

    /// Returns the value of a header, or an empty value if it is absent. Returns `None` if the header is repeated: the
    /// signature would cover only one value, but all values would be stored.
    fn header(&self, name: &str) -> Option<Vec<u8>> {
        let mut lines = self.head.headers.get_all(name).iter().map(|value| value.as_bytes().trim_ascii().to_vec());
        // As in `RequestHeaders`, an empty header yields to the query. So the value in the query must be signed.
        let own = lines.next().filter(|value| !value.is_empty());
        lines.next().is_none().then(|| own.or_else(|| self.in_query(name)).unwrap_or_default())
    }

    /// Returns the value of a header that a presigned URL carries as a query parameter.
    fn in_query(&self, name: &str) -> Option<Vec<u8>> {
        // Taking the first of several is safe: `RequestHeaders` refuses parameters that differ.
        let parameter =
            self.query.iter().find(|parameter| self.presigned && parameter.name.eq_ignore_ascii_case(name))?;
        Some(decode_component(parameter.value.as_deref()?).trim_ascii().to_vec())
    }

    fn push_amz_headers(&self, out: &mut Vec<u8>) {
        let mut lines: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        let hoisted = self.query.iter().filter(|parameter| self.presigned && is_amz(&parameter.name));
        for parameter in hoisted {
            let value = decode_component(parameter.value.as_deref().unwrap_or_default());
            lines.insert(parameter.name.to_ascii_lowercase(), value.trim_ascii().to_vec());
        }
        for name in self.head.headers.keys().filter(|name| is_amz(name.as_str())) {
            let values: Vec<&[u8]> =
                self.head.headers.get_all(name).iter().map(|value| value.as_bytes().trim_ascii()).collect();
            lines.insert(name.as_str().to_owned(), values.join(&b','));
        }
        for (name, value) in lines {
            out.extend_from_slice(name.as_bytes());
            out.push(b':');
            out.extend_from_slice(&value);
            out.push(b'\n');
        }
    }

    /// Appends the bucket, the path and the signed query parameters. Returns `None` if the request must be refused.
    fn push_resource(&self, out: &mut Vec<u8>, spelling: Spelling) -> Option<()> {
        if self.presigned && has_needless_escape(self.head.path) {
            return None;
        }
        if let Some(bucket) = self.bucket {
            // Paths that begin with `/v20180820/` belong to S3 Control, a separate management API of AWS. Refuse them
            // when the host names a bucket. The string to sign would contain `/bucket/v20180820/…`, the same as for an
            // object with that key. A signature for the object would then also be valid for the management API.
            if control_path(self.head.path).is_some() {
                return None;
            }
            out.push(b'/');
            out.extend_from_slice(bucket.as_str().as_bytes());
        }
        out.extend_from_slice(self.head.path.as_bytes());
        out.extend_from_slice(spelling.slash.as_bytes());
        let mut separator = b'?';
        for parameter in self.query.iter() {
            if !SIGNED.contains(&parameter.name.as_ref()) {
                self.allows_unsigned(&parameter.name).then_some(())?;
                continue;
            }
            out.push(separator);
            separator = b'&';
            out.extend_from_slice(parameter.name.as_bytes());
            if let Some(value) = &parameter.value {
                let value = decode_component(value);
                if hides_parameter(&value) {
                    return None;
                }
                out.extend_from_slice(if value.is_empty() { spelling.empty_value.as_bytes() } else { b"=" });
                out.extend_from_slice(&value);
            }
        }
        Some(())
    }

    /// Returns whether a parameter is allowed although it is not listed in `SIGNED`. A header in the query of a
    /// presigned URL is as safe as the real header: SigV2 signs both or neither.
    fn allows_unsigned(&self, name: &str) -> bool {
        match HeaderInQuery::of(name) {
            Some(HeaderInQuery::Ignored) => true,
            Some(HeaderInQuery::Binding | HeaderInQuery::Fallback) => self.presigned,
            // `metadata` makes a listing show more, so the holder of a URL must not add it.
            None => UNSIGNED.contains(&name) || (name == "metadata" && !self.presigned),
        }
    }
}

/// Returns whether a path escapes a letter or a digit, as no SDK does. OSS's V1 signs the key `%66ile` as that path,
/// which here would mean the key `file`.
fn has_needless_escape(path: &str) -> bool {
    let mut escaped = path.split('%').skip(1).filter_map(|rest| u8::from_str_radix(rest.get(..2)?, 16).ok());
    escaped.any(|byte| byte.is_ascii_alphanumeric())
}

/// Returns whether a decoded value contains text that looks like another signed parameter. SigV2 signs values after
/// decoding. So an attacker could change `uploadId=a&versionId=1` to `uploadId=a%26versionId%3D1`. The signature would
/// stay valid, but the request would no longer name a version.
///
/// OSS's V1 has the same signature, so the holder of such a URL could also hide its `x-oss-process` here.
fn hides_parameter(value: &[u8]) -> bool {
    let pieces = value.split(|byte| *byte == b'&').skip(1);
    let mut names = pieces.filter_map(|piece| piece.split(|byte| *byte == b'=').next());
    names.any(|name| name.starts_with(b"x-oss-") || SIGNED.iter().any(|signed| signed.as_bytes() == name))
}
