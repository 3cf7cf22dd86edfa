//! `If-Match` and `If-None-Match` on writes, and on the object that a rename replaces.

use cairn_types::UnixMillis;
use cairn_types::s3::{ETag, Precondition};

use crate::error::{S3Error, S3ErrorCode};
use crate::header::{RequestHeaders, parse_date};

/// Reads the condition of a write. S3 does not support `If-Modified-Since` and `If-Unmodified-Since` on writes. They
/// are refused with `NotImplemented` rather than ignored.
pub(crate) fn read_precondition(headers: &RequestHeaders<'_>) -> Result<Precondition, S3Error> {
    for name in ["if-modified-since", "if-unmodified-since"] {
        if headers.has(name) {
            return Err(S3Error::not_implemented_header(name));
        }
    }
    read_etag_precondition(headers)
}

/// Reads only `If-Match` and `If-None-Match`.
fn read_etag_precondition(headers: &RequestHeaders<'_>) -> Result<Precondition, S3Error> {
    match (headers.nonempty("if-match")?, headers.nonempty("if-none-match")?) {
        (None, None) => Ok(Precondition::Unconditional),
        (None, Some("*")) => Ok(Precondition::Absent),
        (Some("*"), None) => Ok(Precondition::Exists),
        (Some(tag), None) if !tag.contains(',') => parse_etag("If-Match", tag).map(Precondition::Matches),
        (None, Some(tag)) if !tag.contains(',') => parse_etag("If-None-Match", tag).map(Precondition::Differs),
        (Some(_), None) => Err(S3Error::not_implemented_header("If-Match")),
        (_, Some(_)) => Err(S3Error::not_implemented_header("If-None-Match")),
    }
}

/// Reads a single ETag. Converts it to lower case, because the shard compares it with stored ETags, which are lower
/// case.
fn parse_etag(header: &'static str, text: &str) -> Result<ETag, S3Error> {
    let mut etag =
        ETag::parse(text).ok_or_else(|| S3Error::invalid_argument(header, text, "The entity tag is empty"))?;
    etag.text.make_ascii_lowercase();
    Ok(etag)
}

/// Returns the error for a write whose condition is not met.
pub fn precondition_failed(precondition: &Precondition) -> S3Error {
    let condition = match precondition {
        Precondition::Absent | Precondition::Differs(_) => "If-None-Match",
        Precondition::Unconditional | Precondition::Exists | Precondition::Matches(_) => "If-Match",
    };
    S3Error::new(S3ErrorCode::PreconditionFailed).element("Condition", condition)
}

/// Conditions that the destination key of a rename must meet.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct RenamePreconditions {
    /// `If-Match` or `If-None-Match`.
    pub entity: Precondition,
    pub if_modified_since: Option<UnixMillis>,
    pub if_unmodified_since: Option<UnixMillis>,
}

impl RenamePreconditions {
    /// Reads the conditions. Refuses malformed dates: ignoring them would make the write unconditional.
    pub(crate) fn parse(headers: &RequestHeaders<'_>) -> Result<Self, S3Error> {
        let date = |name: &'static str| match headers.nonempty(name)? {
            None => Ok(None),
            Some(text) => parse_date(text)
                .map(Some)
                .ok_or_else(|| S3Error::invalid_argument(name, text, format!("{name} is not a date"))),
        };
        Ok(Self {
            entity: read_etag_precondition(headers)?,
            if_modified_since: date("if-modified-since")?,
            if_unmodified_since: date("if-unmodified-since")?,
        })
    }
}

#[cfg(test)]
mod tests {

    use cairn_types::s3::ETag;
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{Precondition, RenamePreconditions, RequestHeaders, precondition_failed, read_precondition};
    use crate::error::S3ErrorCode;
    use crate::query::Query;

    fn parse(pairs: &[(&'static str, &'static str)]) -> Result<Precondition, S3ErrorCode> {
        let headers: HeaderMap =
            pairs.iter().map(|(name, value)| (name.parse().expect("name"), HeaderValue::from_static(value))).collect();
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        read_precondition(&headers).map_err(|error| error.code)
    }

    #[test]
    fn writes_support_four_preconditions() {
        let tag = Precondition::Matches(ETag::new("e"));
        for (pairs, expected) in [
            (vec![], Ok(Precondition::Unconditional)),
            (vec![("if-none-match", "*")], Ok(Precondition::Absent)),
            (vec![("if-match", "*")], Ok(Precondition::Exists)),
            (vec![("if-match", "\"e\"")], Ok(tag.clone())),
            (vec![("if-match", "E")], Ok(tag.clone())),
            (vec![("if-match", "e")], Ok(tag)),
            (vec![("if-none-match", "\"e\"")], Ok(Precondition::Differs(ETag::new("e")))),
            (vec![("if-none-match", "a, b")], Err(S3ErrorCode::NotImplemented)),
            (vec![("if-none-match", "\"\"")], Err(S3ErrorCode::InvalidArgument)),
            (vec![("if-match", "e"), ("if-none-match", "*")], Err(S3ErrorCode::NotImplemented)),
            (vec![("if-match", "a, b")], Err(S3ErrorCode::NotImplemented)),
            (vec![("if-match", "\"\"")], Err(S3ErrorCode::InvalidArgument)),
            (vec![("if-unmodified-since", "x")], Err(S3ErrorCode::NotImplemented)),
            (vec![("if-modified-since", "x")], Err(S3ErrorCode::NotImplemented)),
        ] {
            assert_eq!(parse(&pairs), expected, "{pairs:?}");
        }
    }

    #[test]
    fn a_failed_precondition_names_its_header() {
        assert_eq!(precondition_failed(&Precondition::Absent).elements(), [("Condition", "If-None-Match".to_owned())]);
        assert_eq!(precondition_failed(&Precondition::Exists).code, S3ErrorCode::PreconditionFailed);
    }

    fn parse_rename(name: &'static str, value: &'static str) -> Result<RenamePreconditions, S3ErrorCode> {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_static(value));
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        RenamePreconditions::parse(&headers).map_err(|error| error.code)
    }

    #[test]
    fn a_rename_supports_etag_and_date_conditions() {
        let date = "Fri, 20 Nov 2026 12:00:00 GMT";
        assert_eq!(parse_rename("if-none-match", "*").expect("good").entity, Precondition::Absent);
        assert!(parse_rename("if-modified-since", date).expect("good").if_modified_since.is_some());
        assert!(parse_rename("if-unmodified-since", date).expect("good").if_unmodified_since.is_some());
        assert_eq!(parse_rename("if-unmodified-since", "soon"), Err(S3ErrorCode::InvalidArgument));
        let differs = Precondition::Differs(ETag::new("e"));
        assert_eq!(parse_rename("if-none-match", "\"e\"").expect("good").entity, differs);
    }
}
