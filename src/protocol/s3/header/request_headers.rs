//! All headers of a request, including those in the query of a presigned URL.
//!
//! Operations read headers only through [`RequestHeaders`], so that all of them see the same values.

use std::borrow::Cow;

use cairn_types::s3::ChecksumAlgorithm;
use http::header::{CONTENT_LENGTH, HeaderName, HeaderValue, TRANSFER_ENCODING};
use http::{HeaderMap, Method};

use super::{HeaderInQuery, is_amz, oss_copy};
use crate::checksum::ChecksumHasher;
use crate::dialect::Dialect;
use crate::dialect::names::s3_header;
use crate::error::{S3Error, S3ErrorCode};
use crate::head::RequestHead;
use crate::query::Query;

/// Characters that HTTP allows around the value of a header. Only these are trimmed, so that a header has the same
/// value wherever it is read.
pub(crate) const OPTIONAL_SPACE: [char; 2] = [' ', '\t'];

/// The header with which an SDK announces the algorithm of its checksum.
const SDK_ALGORITHM: &str = "x-amz-sdk-checksum-algorithm";

/// The headers of a request. They are borrowed, and are copied only if a header must be added or removed.
#[derive(Clone, Debug)]
pub(crate) struct RequestHeaders<'a> {
    merged: Cow<'a, HeaderMap>,
    /// Has the [`length_bit`] of each name in `merged`. An operation asks for up to 40 headers, and most are absent.
    /// This test finds that out without validating and hashing the name.
    name_lengths: u64,
    is_checksum_open: bool,
    dialect: Dialect,
}

impl<'a> RequestHeaders<'a> {
    /// Merges the real headers and the headers from the query, and leaves out empty optional headers. A value in the
    /// query is refused if a real header could not carry it, for example because it has a line break.
    pub(crate) fn new(sent: &'a HeaderMap, query: &Query) -> Result<Self, S3Error> {
        Self::merge(query.dialect(), sent, &query.iter().collect::<Vec<_>>())
    }

    /// Like [`RequestHeaders::new`], but a GET or HEAD skips parameters such as `Content-Type`, which it never uses.
    pub(crate) fn of(head: &RequestHead<'a>, query: &Query) -> Result<Self, S3Error> {
        let is_read = *head.method == Method::GET || *head.method == Method::HEAD;
        let used: Vec<_> = query.iter().filter(|(name, _)| !is_read || !is_description(name)).collect();
        Self::merge(head.dialect, head.headers, &used)
    }

    fn merge(dialect: Dialect, sent: &'a HeaderMap, parameters: &[(&str, &str)]) -> Result<Self, S3Error> {
        let mut headers =
            Self { merged: Cow::Borrowed(sent), name_lengths: u64::MAX, is_checksum_open: false, dialect };
        if dialect == Dialect::Oss {
            // An OSS signature does not cover these headers.
            for name in sent.keys().filter(|name| is_amz(name.as_str())) {
                headers.merged.to_mut().remove(name);
            }
        }
        // An empty header counts as absent, so it must not displace the value that the signer of a URL has chosen.
        for &(name, _) in parameters {
            if is_description(name) && sent.contains_key(name) && !has_value(sent, name) {
                headers.merged.to_mut().remove(name);
            }
        }
        for &(name, text) in parameters {
            match HeaderInQuery::in_dialect(dialect, name) {
                Some(HeaderInQuery::Fallback) if has_value(sent, name) => {}
                Some(HeaderInQuery::Binding | HeaderInQuery::Fallback) => headers.add_from_query(name, text)?,
                Some(HeaderInQuery::Ignored) | None => {}
            }
        }
        if dialect == Dialect::Oss {
            for name in oss_copy::ignored_names(&headers.merged) {
                headers.merged.to_mut().remove(name);
            }
        }
        headers.check_size(sent)?;
        headers.remove_empty();
        headers.name_lengths = headers.merged.keys().fold(0, |bits, name| bits | length_bit(name.as_str()));
        Ok(headers)
    }

    fn add_from_query(&mut self, parameter: &str, text: &str) -> Result<(), S3Error> {
        let (name, value) = hoisted(parameter, text)?;
        let is_repeated = self.merged.get_all(&name).iter().eq([&value]);
        // The signer of a URL does not know the body. The JavaScript SDK v3 adds the checksum of an empty one.
        if name == SDK_ALGORITHM || (has_body(&self.merged) && is_checksum_of_nothing(&name, &value)) {
            self.is_checksum_open = true;
            if is_repeated {
                self.merged.to_mut().remove(&name);
            }
        } else if !self.merged.contains_key(&name) {
            self.merged.to_mut().insert(name, value);
        } else if !is_repeated {
            let message = format!("{name} has different values in the query and in a header or another parameter");
            return Err(S3Error::invalid_argument(name.as_str(), text, message));
        }
        Ok(())
    }

    fn check_size(&self, sent: &HeaderMap) -> Result<(), S3Error> {
        // Tags have limits of their own, and valid ones can need more than all headers may have.
        let counts = |name: &HeaderName| name.as_str() != "x-amz-tagging" || sent.contains_key(name);
        let counted = || self.merged.iter().filter(|(name, _)| counts(name));
        // The 4 extra bytes of each header are `: ` and the line end.
        let sizes = || counted().map(|(name, value)| (name.as_str().len() + value.len() + 4, name.as_str()));
        if sizes().map(|(bytes, _)| bytes).sum::<usize>() <= self.dialect.header_section_bytes_max() {
            return Ok(());
        }
        let (_, longest) = sizes().max().unwrap_or_default();
        Err(S3Error::new(S3ErrorCode::RequestHeaderSectionTooLarge)
            .element("MaxSizeAllowed", self.dialect.header_section_bytes_max().to_string())
            .element("Header", longest))
    }

    fn remove_empty(&mut self) {
        let is_empty = |name: &&HeaderName| self.merged.get_all(*name).iter().all(HeaderValue::is_empty);
        let candidates = self.merged.iter().filter(|(_, value)| value.is_empty()).map(|(name, _)| name);
        let empty: Vec<HeaderName> =
            candidates.filter(is_empty).filter(|name| is_absent_if_empty(name.as_str())).cloned().collect();
        for name in empty {
            self.merged.to_mut().remove(name);
        }
    }

    /// Returns a copy that lacks one header.
    pub(crate) fn without(&self, name: &'static str) -> Self {
        let mut copy = self.clone();
        if self.has(name) {
            copy.merged.to_mut().remove(self.dialect.header(name));
        }
        copy
    }

    pub(crate) fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// Returns the names of all headers. A header that both dialects have appears under S3's name.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.merged.keys().map(HeaderName::as_str).map(|name| match self.dialect {
            Dialect::S3 => name,
            Dialect::Oss => s3_header(name).unwrap_or(name),
        })
    }

    pub(crate) fn all(&self) -> &HeaderMap {
        &self.merged
    }

    /// Returns whether a presigned URL asks for a checksum, but its signer could not know the value.
    pub(crate) fn is_checksum_open(&self) -> bool {
        self.is_checksum_open
    }

    /// Returns the value of a header. A header that was sent twice is refused.
    ///
    /// A header that both dialects have is asked for by S3's name, here and in the functions below.
    pub(crate) fn bytes(&self, name: &'static str) -> Result<Option<&[u8]>, S3Error> {
        let name = self.dialect.header(name);
        if self.name_lengths & length_bit(name) == 0 {
            return Ok(None);
        }
        let mut values = self.merged.get_all(name).iter();
        let first = values.next();
        if values.next().is_some() {
            return Err(S3Error::invalid_argument(name, "", format!("{name} was given more than once")));
        }
        Ok(first.map(HeaderValue::as_bytes))
    }

    /// Returns the value of a header as text, without spaces around it. A header that was sent twice is refused.
    pub(crate) fn text(&self, name: &'static str) -> Result<Option<&str>, S3Error> {
        let Some(bytes) = self.bytes(name)? else { return Ok(None) };
        let not_text = |_| S3Error::invalid_argument(name, "", format!("{name} is not text"));
        std::str::from_utf8(bytes).map(|text| Some(text.trim_matches(OPTIONAL_SPACE))).map_err(not_text)
    }

    /// Like [`RequestHeaders::text`], but returns `None` for an empty value.
    pub(crate) fn nonempty(&self, name: &'static str) -> Result<Option<&str>, S3Error> {
        Ok(self.text(name)?.filter(|text| !text.is_empty()))
    }

    pub(crate) fn has(&self, name: &'static str) -> bool {
        let name = self.dialect.header(name);
        self.name_lengths & length_bit(name) != 0 && self.merged.contains_key(name)
    }
}

fn length_bit(name: &str) -> u64 {
    1 << (name.len() % 64)
}

/// Returns whether the headers announce a body of at least one byte, or of unknown length.
pub(crate) fn has_body(headers: &HeaderMap) -> bool {
    let is_zero = |length: &HeaderValue| length.as_bytes().trim_ascii().iter().all(|digit| *digit == b'0');
    headers.contains_key(TRANSFER_ENCODING) || !headers.get_all(CONTENT_LENGTH).iter().all(is_zero)
}

/// Returns whether a header without a value means the same as no header. There are three exceptions:
///
/// - User metadata may be empty.
/// - A copy or a rename without its source would overwrite the object with no bytes.
/// - An empty digest would leave a body unchecked that the client wants checked. AWS refuses it too.
pub(crate) fn is_absent_if_empty(name: &str) -> bool {
    !name.starts_with("x-amz-meta-")
        && !name.starts_with("x-oss-meta-")
        && !matches!(name, "x-amz-copy-source" | "x-oss-copy-source" | "x-amz-rename-source" | "content-md5")
        && ChecksumAlgorithm::from_header_name(name).is_none()
}

/// Returns whether a query parameter stands for a header that describes an object, such as `Content-Type`.
fn is_description(name: &str) -> bool {
    HeaderInQuery::of(name) == Some(HeaderInQuery::Fallback)
}

fn has_value(headers: &HeaderMap, name: &str) -> bool {
    headers.get_all(name).iter().any(|value| !value.is_empty())
}

fn is_checksum_of_nothing(name: &HeaderName, value: &HeaderValue) -> bool {
    let algorithm = ChecksumAlgorithm::from_header_name(name.as_str());
    algorithm.is_some_and(|algorithm| *value == ChecksumHasher::of(algorithm, b"").to_base64())
}

fn hoisted(name: &str, text: &str) -> Result<(HeaderName, HeaderValue), S3Error> {
    let bad = || S3Error::invalid_argument(name, text, format!("The query parameter {name:?} is invalid"));
    let header = HeaderName::from_bytes(name.as_bytes()).map_err(|_| bad())?;
    // The value is trimmed like that of a real header. The signature covers the trimmed value, too.
    let value = HeaderValue::from_bytes(text.trim_matches(OPTIONAL_SPACE).as_bytes()).map_err(|_| bad())?;
    Ok((header, value))
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{Query, RequestHeaders};
    use crate::error::S3ErrorCode;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let mut map = HeaderMap::new();
        for (name, value) in pairs {
            map.append(*name, HeaderValue::from_str(value).expect("value"));
        }
        map
    }

    #[test]
    fn hoisted_parameters_count_as_headers() {
        let sent = headers(&[("x-amz-acl", "private")]);
        let query = Query::parse(Some("x-amz-meta-a=1&X-Amz-Storage-Class=STANDARD&x-amz-acl=private")).expect("query");
        let joined = RequestHeaders::new(&sent, &query).expect("good");
        assert_eq!(joined.text("x-amz-meta-a"), Ok(Some("1")));
        assert_eq!(joined.text("x-amz-storage-class"), Ok(Some("STANDARD")));
        let query = Query::parse(Some("Content-Type=image%2Fpng&content-language=de&Range=x")).expect("query");
        let joined = RequestHeaders::new(&sent, &query).expect("good");
        assert_eq!(joined.text("content-type"), Ok(Some("image/png")));
        assert_eq!(joined.text("content-language"), Ok(Some("de")));
        assert_eq!(joined.text("range"), Ok(None));
    }

    #[test]
    fn contradictions_and_line_breaks_are_refused() {
        let sent = headers(&[("x-amz-acl", "private")]);
        for query in
            ["x-amz-acl=public-read", "x-amz-meta-a=b%0d%0aevil", "x-amz-%20=1", "content-type=a&Content-Type=b"]
        {
            let query = Query::parse(Some(query)).expect("query");
            assert_eq!(RequestHeaders::new(&sent, &query).expect_err("bad").code, S3ErrorCode::InvalidArgument);
        }
    }

    #[test]
    fn a_header_replaces_a_description_in_the_query_but_not_a_guard() {
        let sent = headers(&[("content-type", "text/html"), ("content-md5", "a"), ("x-amz-acl", "")]);
        let joined = |query| RequestHeaders::new(&sent, &Query::parse(Some(query)).expect("query"));
        assert_eq!(joined("Content-Type=image%2Fpng").expect("good").text("content-type"), Ok(Some("text/html")));
        for query in ["Content-MD5=b", "x-amz-acl=public-read"] {
            assert_eq!(joined(query).expect_err(query).code, S3ErrorCode::InvalidArgument);
        }
    }

    #[test]
    fn a_single_valued_header_must_not_be_repeated() {
        let sent = headers(&[("range", "bytes=0-1"), ("range", "bytes=2-3")]);
        let joined = RequestHeaders::new(&sent, &Query::default()).expect("good");
        assert_eq!(joined.text("range").expect_err("twice").code, S3ErrorCode::InvalidArgument);
    }

    #[test]
    fn a_large_header_section_is_refused() {
        let sent = headers(&[("x-amz-meta-a", &"v".repeat(8_192))]);
        let refused = RequestHeaders::new(&sent, &Query::default()).expect_err("large");
        assert_eq!(refused.code, S3ErrorCode::RequestHeaderSectionTooLarge);
    }
}
