//! The headers that S3 keeps with an object: HTTP's standard headers, the website redirect and the storage class.

use bytes::Bytes;
use cairn_types::s3::{StandardHeaders, StorageClass};
use http::HeaderMap;
use http::header::{
    CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_ENCODING, CONTENT_LANGUAGE, CONTENT_TYPE, EXPIRES, HeaderName,
    HeaderValue,
};

use super::RequestHeaders;
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::WEBSITE_REDIRECT_BYTES_MAX;

/// `Content-Type` of an object whose writer sent none.
const DEFAULT_CONTENT_TYPE: HeaderValue = HeaderValue::from_static("binary/octet-stream");

/// Reads the standard headers, such as `Content-Type`, exactly as sent. There is one exception: `aws-chunked` is
/// removed from `Content-Encoding`, because it describes the request and not the object. The website redirect is read
/// separately, by [`WebsiteRedirect`].
pub(crate) fn read_standard_headers(headers: &HeaderMap) -> StandardHeaders {
    StandardHeaders {
        content_type: joined(headers, &CONTENT_TYPE),
        content_encoding: joined(headers, &CONTENT_ENCODING).and_then(without_aws_chunked),
        content_disposition: joined(headers, &CONTENT_DISPOSITION),
        content_language: joined(headers, &CONTENT_LANGUAGE),
        cache_control: joined(headers, &CACHE_CONTROL),
        expires: joined(headers, &EXPIRES),
        ..StandardHeaders::default()
    }
}

/// Writes the headers into a response. A value that is invalid in HTTP is skipped. This should never happen, because
/// the values came from request headers.
pub(crate) fn write_standard_headers(standard: &StandardHeaders, headers: &mut HeaderMap) {
    headers.insert(CONTENT_TYPE, DEFAULT_CONTENT_TYPE);
    for (name, value) in [
        (CONTENT_TYPE, &standard.content_type),
        (CONTENT_ENCODING, &standard.content_encoding),
        (CONTENT_DISPOSITION, &standard.content_disposition),
        (CONTENT_LANGUAGE, &standard.content_language),
        (CACHE_CONTROL, &standard.cache_control),
        (EXPIRES, &standard.expires),
    ] {
        let value = value.clone().and_then(|bytes| HeaderValue::from_maybe_shared(bytes).ok());
        if let Some(value) = value {
            headers.insert(name, value);
        }
    }
}

/// Joins the values of a repeated header with commas. In HTTP, such a list means the same as the repeated header (RFC
/// 9110 §5.3).
fn joined(headers: &HeaderMap, name: &HeaderName) -> Option<Bytes> {
    let mut values = headers.get_all(name).iter().map(HeaderValue::as_bytes).filter(|value| !value.is_empty());
    let first = values.next()?;
    let mut all = first.to_vec();
    for value in values {
        all.extend_from_slice(b", ");
        all.extend_from_slice(value);
    }
    Some(Bytes::from(all))
}

fn without_aws_chunked(value: Bytes) -> Option<Bytes> {
    let is_chunked = |coding: &&[u8]| coding.trim_ascii().eq_ignore_ascii_case(b"aws-chunked");
    if !value.split(|byte| *byte == b',').any(|coding| is_chunked(&coding)) {
        return Some(value);
    }
    let rest: Vec<&[u8]> = value.split(|byte| *byte == b',').filter(|coding| !is_chunked(coding)).collect();
    let rest = rest.join(&b","[..]).trim_ascii().to_vec();
    if rest.is_empty() { None } else { Some(Bytes::from(rest)) }
}

const NAME: &str = "x-amz-website-redirect-location";

/// The redirect target for website requests to an object: another object in the bucket (`/a`) or a URL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WebsiteRedirect(String);

impl WebsiteRedirect {
    /// Parses a location.
    ///
    /// # Errors
    ///
    /// `InvalidRedirectLocation` if the text is too long, or is neither a path nor an HTTP URL. Control characters are
    /// refused too: a line break could inject headers into the response.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let begins = |prefix: &str| text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
        let message = if text.len() > WEBSITE_REDIRECT_BYTES_MAX {
            "The length of website redirect location cannot exceed 2,048 characters."
        } else if text.chars().any(char::is_control) {
            "The website redirect location must not hold control characters."
        } else if text.starts_with('/') || begins("http://") || begins("https://") {
            return Ok(Self(text.to_owned()));
        } else {
            "The website redirect location must have a prefix of 'http://' or 'https://' or '/'."
        };
        Err(S3Error::with_message(S3ErrorCode::InvalidRedirectLocation, message))
    }

    pub(crate) fn of_headers(headers: &RequestHeaders<'_>) -> Result<Option<Self>, S3Error> {
        headers.nonempty(NAME)?.map(Self::parse).transpose()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

pub(crate) fn read_storage_class(headers: &RequestHeaders<'_>) -> Result<Option<StorageClass>, S3Error> {
    headers.text("x-amz-storage-class")?.map(|text| parse_storage_class(headers.dialect(), text)).transpose()
}

/// Parses the name of a class. An unknown name gets `InvalidStorageClass`. As in AWS, the same error is returned for
/// classes such as `EXPRESS_ONEZONE`, which exist only for special types of bucket.
fn parse_storage_class(dialect: Dialect, text: &str) -> Result<StorageClass, S3Error> {
    dialect.parse_class(text).ok_or_else(|| {
        let code = S3ErrorCode::InvalidStorageClass;
        let error = match dialect {
            Dialect::S3 => S3Error::new(code),
            Dialect::Oss => {
                S3Error::with_message(code, "The storage class must be Standard, IA, Archive or ColdArchive")
            }
        };
        error.element("StorageClassRequested", text).element("Header", "x-amz-storage-class")
    })
}

#[cfg(test)]
mod tests {

    use cairn_types::s3::{StandardHeaders, StorageClass};
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{WebsiteRedirect, parse_storage_class, read_standard_headers, write_standard_headers};
    use crate::error::S3ErrorCode;

    #[test]
    fn aws_chunked_never_reaches_the_object() {
        for (sent, kept) in [
            ("aws-chunked", None),
            ("AWS-Chunked", None),
            ("gzip,aws-chunked", Some("gzip")),
            ("aws-chunked, gzip", Some("gzip")),
            ("aws-chunked,", None),
            ("gzip ,  br", Some("gzip ,  br")),
            ("", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("content-encoding", HeaderValue::from_str(sent).expect("value"));
            let standard = read_standard_headers(&headers);
            assert_eq!(standard.content_encoding.as_deref(), kept.map(str::as_bytes), "{sent}");
        }
    }

    #[test]
    fn headers_are_returned_unchanged() {
        let mut sent = HeaderMap::new();
        for (name, value) in [
            ("content-type", &b"text/plain;  Charset=\xfc"[..]),
            ("cache-control", b"max-age=1,  no-store"),
            ("content-disposition", b"attachment; filename=\"a b\""),
            ("content-language", b"de, en"),
            ("expires", b"tomorrow"),
        ] {
            sent.insert(name, HeaderValue::from_bytes(value).expect("value"));
        }
        let mut back = HeaderMap::new();
        write_standard_headers(&read_standard_headers(&sent), &mut back);
        assert_eq!(back, sent);
    }

    #[test]
    fn the_default_type_is_binary() {
        let mut headers = HeaderMap::new();
        write_standard_headers(&StandardHeaders::default(), &mut headers);
        assert_eq!(headers.get("content-type").map(HeaderValue::as_bytes), Some(&b"binary/octet-stream"[..]));
    }

    #[test]
    fn locations_are_paths_or_urls() {
        for text in ["/", "/a/b.html", "http://a/b", "https://a", "HTTPS://a"] {
            assert_eq!(WebsiteRedirect::parse(text).expect(text).as_str(), text);
        }
        assert!(WebsiteRedirect::parse(&format!("/{}", "a".repeat(2_047))).is_ok());
        for text in
            ["", "a", "ftp://a", "javascript:alert(1)", "http:/a", "/a\r\nb", &format!("/{}", "a".repeat(2_048))]
        {
            let error = WebsiteRedirect::parse(text).expect_err(text);
            assert_eq!(error.code, S3ErrorCode::InvalidRedirectLocation, "{text}");
        }
    }

    #[test]
    fn every_class_is_known_by_its_exact_name() {
        for class in StorageClass::ACCEPTED {
            assert_eq!(parse_storage_class(super::Dialect::S3, class.as_str()), Ok(class));
        }
        for other in ["", "standard", "COLD", "EXPRESS_ONEZONE", "OUTPOSTS", "SNOW", "FSX_OPENZFS", "STANDARD "] {
            assert_eq!(
                parse_storage_class(super::Dialect::S3, other).expect_err(other).code,
                S3ErrorCode::InvalidStorageClass,
                "{other}"
            );
        }
    }
}
