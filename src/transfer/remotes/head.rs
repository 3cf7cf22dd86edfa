//! Describes an object from the headers of a HEAD or GET.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_s3::checksum::{ChecksumValue, Md5Digest, ObjectChecksum};
use cairn_s3::header::{parse_http_date, parse_iso_date};
use cairn_types::UnixMillis;
use cairn_types::s3::{ChecksumAlgorithm, ETag, Retention, RetentionMode, StandardHeaders};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::error::printable;

#[derive(Clone, PartialEq, Default, Debug)]
pub struct ObjectHead {
    /// The size of the whole object. An S3 server always tells it.
    pub size: Option<u64>,
    /// The ETag as given, without quotes. Empty if there is none.
    pub etag: String,
    /// Whether the ETag says nothing about the bytes, even if it looks like an MD5: for example, with SSE-KMS.
    pub has_opaque_etag: bool,
    /// Empty for the null version.
    pub version_id: String,
    /// HTTP has only whole seconds. Listings are more exact.
    pub modified: Option<UnixMillis>,
    pub headers: StandardHeaders,
    /// User metadata, sorted, with names in lower case and without the prefix.
    pub user: Vec<(String, Bytes)>,
    /// The number of further entries, which AWS withholds because no header can hold them.
    pub missing_metadata: u32,
    /// The server's name of the storage class. Empty for the standard class.
    pub class: String,
    /// S3 shows the retention, the legal hold and the number of tags only to a key that may read them.
    pub retention: Option<Retention>,
    pub legal_hold: bool,
    pub tag_count: u32,
    pub encryption: RemoteEncryption,
    /// The number of parts, from the answer to a request for a part or else from the ETag.
    pub parts: Option<u32>,
    /// Checksums of the whole object. An answer with a range or a part has none.
    pub checksums: Vec<ObjectChecksum>,
    /// The MD5 that the whole body must have.
    pub md5: Option<Md5Digest>,
    /// The checksum of the whole object at OSS and COS, which call it CRC-64/ECMA.
    pub crc64_xz: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum RemoteEncryption {
    #[default]
    None,
    /// SSE-S3.
    Managed,
    /// SSE-KMS, or a vendor's own method.
    Kms,
}

impl ObjectHead {
    /// Reads the headers that any web server sends.
    pub fn of_http(headers: &HeaderMap) -> Self {
        let text = |name| header_text(headers, name);
        let stored = |name| Some(joined(headers, name)).filter(|value| !value.is_empty());
        let size = text("content-range").map_or_else(|| text("content-length"), |range| range.rsplit('/').next());
        Self {
            size: size.and_then(|size| size.parse().ok()),
            etag: text("etag").map(unquoted).unwrap_or_default(),
            modified: text("last-modified").and_then(parse_http_date),
            headers: StandardHeaders {
                content_type: stored("content-type"),
                content_encoding: stored("content-encoding"),
                content_disposition: stored("content-disposition"),
                content_language: stored("content-language"),
                cache_control: stored("cache-control"),
                expires: stored("expires"),
                ..StandardHeaders::default()
            },
            ..Self::default()
        }
    }

    /// Returns the headers whose names begin with `prefix`, in the form of [`Self::user`].
    pub fn user_metadata(headers: &HeaderMap, prefix: &str) -> Vec<(String, Bytes)> {
        let pair = |name: &str| Some((name.strip_prefix(prefix)?.to_owned(), joined(headers, name)));
        let mut pairs: Vec<_> = headers.keys().filter_map(|name| pair(name.as_str())).collect();
        pairs.sort();
        pairs
    }

    pub(crate) fn of_s3(headers: &HeaderMap) -> Self {
        let text = |name| header_text(headers, name);
        let number = |name| text(name)?.parse::<u32>().ok();
        let mode = extension(headers, "object-lock-mode").and_then(RetentionMode::from_name);
        let until = extension(headers, "object-lock-retain-until-date").and_then(parse_iso_date);
        let plain = Self::of_http(headers);
        let parts = number("x-amz-mp-parts-count").or_else(|| plain.etag.rsplit_once('-')?.1.parse().ok());
        let mut head = Self {
            size: plain.size.or_else(|| text("x-goog-stored-content-length")?.parse().ok()),
            version_id: version_id_of(headers),
            user: ["x-amz-meta-", "x-goog-meta-"].map(|prefix| Self::user_metadata(headers, prefix)).concat(),
            missing_metadata: number("x-amz-missing-meta").unwrap_or(0),
            crc64_xz: extension(headers, "hash-crc64ecma").and_then(|number| number.parse().ok()),
            class: class(text("x-amz-storage-class")),
            retention: mode.zip(until).map(|(mode, until)| Retention { mode, until }),
            legal_hold: text("x-amz-object-lock-legal-hold") == Some("ON"),
            tag_count: number("x-amz-tagging-count").unwrap_or(0),
            encryption: match extension(headers, "server-side-encryption") {
                _ if extension(headers, "encryption-kms-key-name").is_some() => RemoteEncryption::Kms,
                None => RemoteEncryption::None,
                Some("AES256") => RemoteEncryption::Managed,
                Some(_) => RemoteEncryption::Kms,
            },
            parts: parts.filter(|parts| *parts > 0),
            ..plain
        };
        head.headers.website_redirect =
            Some(joined(headers, "x-amz-website-redirect-location")).filter(|to| !to.is_empty());
        head.user.sort();
        head.user.dedup_by(|one, other| one.0 == other.0);
        head.read_promises(headers);
        head
    }

    fn read_promises(&mut self, headers: &HeaderMap) {
        if !headers.contains_key("content-range") {
            self.checksums = checksums(headers, self.parts);
            let crc32c = google_hash(headers, "crc32c=").filter(|_| self.checksums.is_empty());
            let crc32c = crc32c.and_then(|text| ChecksumValue::from_base64(ChecksumAlgorithm::Crc32c, text));
            self.checksums.extend(crc32c.map(ObjectChecksum::FullObject));
        }
        let (stated, in_etag) = (google_hash(headers, "md5=").and_then(md5_from_base64), md5_from_hex(&self.etag));
        let is_oss_or_cos = self.crc64_xz.is_some()
            || headers.keys().any(|name| name.as_str().starts_with("x-oss-") || name.as_str().starts_with("x-cos-"));
        self.has_opaque_etag = self.encryption == RemoteEncryption::Kms
            || self.encryption == RemoteEncryption::Managed && is_oss_or_cos
            || headers.contains_key("x-goog-hash") && stated != in_etag
            || headers.contains_key("x-goog-component-count")
            || extension(headers, "object-type").is_some_and(|kind| !kind.eq_ignore_ascii_case("normal"));
        // A checksum is the server's promise, while the meaning of an ETag is only a convention.
        let relies_on_etag = self.checksums.is_empty() && self.parts.is_none() && !self.has_opaque_etag;
        self.md5 = if relies_on_etag { in_etag } else { stated };
    }
}

pub fn md5_from_hex(text: &str) -> Option<Md5Digest> {
    hex::decode(text).ok()?.try_into().ok().map(Md5Digest)
}

pub fn md5_from_base64(text: &str) -> Option<Md5Digest> {
    STANDARD.decode(text).ok()?.try_into().ok().map(Md5Digest)
}

/// Returns the id of the version that an answer is about. It is empty for the null version.
pub fn version_id_of(headers: &HeaderMap) -> String {
    version_id(header_text(headers, "x-amz-version-id").or_else(|| header_text(headers, "x-goog-generation")))
}

/// Returns the header `x-amz-NAME`, or the same header with another vendor's prefix.
fn extension<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let is_wanted = |full: &&str| matches!(full.strip_suffix(name), Some("x-amz-" | "x-goog-" | "x-oss-" | "x-cos-"));
    headers.keys().map(HeaderName::as_str).filter(is_wanted).find_map(|full| header_text(headers, full))
}

/// Returns one value of `x-goog-hash: crc32c=…, md5=…`.
fn google_hash<'a>(headers: &'a HeaderMap, label: &str) -> Option<&'a str> {
    let lines = headers.get_all("x-goog-hash").into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).find_map(|hash| hash.trim().strip_prefix(label))
}

/// Reads the checksums of an object with this number of parts, or of one part.
pub(crate) fn checksums(headers: &HeaderMap, parts: Option<u32>) -> Vec<ObjectChecksum> {
    let is_full = header_text(headers, "x-amz-checksum-type") == Some("FULL_OBJECT");
    let read = |algorithm: ChecksumAlgorithm| {
        let text = header_text(headers, algorithm.header_name())?;
        let value = |text| ChecksumValue::from_base64(algorithm, text);
        match text.split_once('-') {
            Some((text, parts)) => Some(ObjectChecksum::Composite { value: value(text)?, parts: parts.parse().ok()? }),
            // Without a suffix or a type, the checksum of a multipart object could be of either kind.
            None if parts.is_some() && !is_full && algorithm != ChecksumAlgorithm::Crc64Nvme => None,
            None => value(text).map(ObjectChecksum::FullObject),
        }
    };
    ChecksumAlgorithm::ALL.into_iter().filter_map(read).collect()
}

/// Returns a header, unless it is empty or no ASCII.
pub(crate) fn header_text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().filter(|text| !text.is_empty())
}

pub(crate) fn unquoted(etag: &str) -> String {
    ETag::parse(etag).map(|etag| printable(&etag.text)).unwrap_or_default()
}

pub(crate) fn version_id(text: Option<&str>) -> String {
    text.filter(|id| *id != "null").unwrap_or_default().to_owned()
}

pub(crate) fn class(text: Option<&str>) -> String {
    text.filter(|class| !class.eq_ignore_ascii_case("STANDARD")).map(printable).unwrap_or_default()
}

fn joined(headers: &HeaderMap, name: &str) -> Bytes {
    headers.get_all(name).iter().map(HeaderValue::as_bytes).collect::<Vec<_>>().join(&b',').into()
}

#[cfg(test)]
mod tests {
    use super::ObjectHead;

    const ETAG: (&str, &str) = ("etag", "\"9DD4E461268C8034F5C8564E155C67A6\"");

    fn head(headers: &[(&str, &str)]) -> ObjectHead {
        ObjectHead::of_s3(
            &headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect(),
        )
    }

    #[test]
    fn an_etag_that_only_looks_like_an_md5_is_not_trusted() {
        assert_eq!(head(&[ETAG]).md5.unwrap().to_hex(), "9dd4e461268c8034f5c8564e155c67a6");
        for sign in [
            ("x-amz-server-side-encryption", "aws:kms"),
            ("x-amz-mp-parts-count", "2"),
            ("x-oss-object-type", "Appendable"),
            ("x-cos-object-type", "appendable"),
            ("x-cos-server-side-encryption", "AES256"),
            ("x-oss-server-side-encryption", "KMS"),
            ("x-goog-encryption-kms-key-name", "key"),
        ] {
            assert_eq!(head(&[ETAG, sign]).md5, None, "{sign:?}");
        }
    }

    #[test]
    fn the_checksums_of_other_vendors_replace_their_etags() {
        let google = head(&[ETAG, ("x-goog-hash", "crc32c=AAAAAA==, md5=1B2M2Y8AsgTpgAmY7PhCfg==")]);
        assert_eq!((google.md5, google.checksums.len()), (Some(super::Md5Digest::of(b"")), 1));
        let cos = head(&[ETAG, ("x-amz-server-side-encryption", "AES256"), ("x-cos-hash-crc64ecma", "7")]);
        assert_eq!((cos.md5, cos.crc64_xz), (None, Some(7)));
        assert!(google.has_opaque_etag && cos.has_opaque_etag);
    }

    #[test]
    fn the_checksum_of_a_part_is_not_taken_for_that_of_the_object() {
        let checksum = ("x-amz-checksum-crc32", "2zmRNQ==");
        assert_eq!(head(&[ETAG, checksum]).checksums.len(), 1);
        let part = head(&[ETAG, checksum, ("content-range", "bytes 5-8/9"), ("content-length", "4")]);
        assert_eq!((part.size, part.checksums.len()), (Some(9), 0));
    }
}
