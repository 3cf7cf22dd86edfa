//! All headers of a request, including those in the query of a presigned URL.
//!
//! SDKs "hoist" headers into presigned URLs: `PUT /b/k?x-amz-acl=private` means the same as the header
//! `x-amz-acl: private`. Operations read both through [`RequestHeaders`].

use std::borrow::Cow;

use http::HeaderMap;
use http::header::{HeaderName, HeaderValue};

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::HEADER_SECTION_BYTES_MAX;
use crate::query::Query;

/// Characters that HTTP allows around the value of a header. Only these are trimmed, so that a header has the same
/// value wherever it is read.
pub(crate) const OPTIONAL_SPACE: [char; 2] = [' ', '\t'];

/// The headers of a request. They are borrowed, and are copied only if headers from the query must be added to them.
#[derive(Clone, Debug)]
pub(crate) struct RequestHeaders<'a>(Cow<'a, HeaderMap>);

impl<'a> RequestHeaders<'a> {
    /// Merges the real headers and the headers from the query. If a header is in both, the two values must be equal. A
    /// value in the query is refused if a real header could not carry it, for example because it has a line break.
    pub(crate) fn new(sent: &'a HeaderMap, query: &Query) -> Result<Self, S3Error> {
        // The 4 extra bytes of each header are `: ` and the line end.
        let size: usize = sent.iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum();
        if size > HEADER_SECTION_BYTES_MAX {
            return Err(S3Error::new(S3ErrorCode::RequestHeaderSectionTooLarge)
                .element("MaxSizeAllowed", HEADER_SECTION_BYTES_MAX.to_string()));
        }
        let mut headers = Cow::Borrowed(sent);
        for (name, text) in query.iter().filter(|(name, _)| is_hoisted(name)) {
            let (name, value) = hoisted(name, text)?;
            if !headers.contains_key(&name) {
                headers.to_mut().insert(name, value);
            } else if !headers.get_all(&name).iter().eq([&value]) {
                let message = format!("{name} is given both as a header and in the query");
                return Err(S3Error::invalid_argument(name.as_str(), text, message));
            }
        }
        Ok(Self(headers))
    }

    pub(crate) fn all(&self) -> &HeaderMap {
        &self.0
    }

    /// Returns the value of a header. A header that was sent twice is refused.
    pub(crate) fn bytes(&self, name: &'static str) -> Result<Option<&[u8]>, S3Error> {
        let mut values = self.0.get_all(name).iter();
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
        self.0.contains_key(name)
    }
}

/// Returns whether a query parameter is a hoisted header: `x-amz-*`, `content-md5` or `content-type`. Clients hoist the
/// last two only into SigV2 presigned URLs.
pub(crate) fn is_hoisted(name: &str) -> bool {
    let is_amz = name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"));
    is_amz || matches!(name, "content-md5" | "content-type")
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
        let query = Query::parse(Some("content-type=image%2Fpng&content-language=de")).expect("query");
        let joined = RequestHeaders::new(&sent, &query).expect("good");
        assert_eq!(joined.text("content-type"), Ok(Some("image/png")));
        assert_eq!(joined.text("content-language"), Ok(None));
    }

    #[test]
    fn contradictions_and_line_breaks_are_refused() {
        let sent = headers(&[("x-amz-acl", "private")]);
        let twice = headers(&[("content-type", "image/png"), ("content-type", "text/html")]);
        let query = Query::parse(Some("content-type=image%2Fpng")).expect("query");
        assert!(RequestHeaders::new(&twice, &query).is_err(), "the second header contradicts the query");
        for query in ["x-amz-acl=public-read", "x-amz-meta-a=b%0d%0aevil", "x-amz-%20=1"] {
            let query = Query::parse(Some(query)).expect("query");
            assert_eq!(RequestHeaders::new(&sent, &query).expect_err("bad").code, S3ErrorCode::InvalidArgument);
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
