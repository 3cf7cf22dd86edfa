//! Conditions on the object that a rename replaces.

use cairn_types::UnixMillis;

use super::WritePrecondition;
use crate::error::S3Error;
use crate::header::{RequestHeaders, parse_date};

/// Conditions that the destination key must meet.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct RenamePreconditions {
    /// `If-Match` or `If-None-Match`.
    pub entity: WritePrecondition,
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
            entity: WritePrecondition::of_entity(headers)?,
            if_modified_since: date("if-modified-since")?,
            if_unmodified_since: date("if-unmodified-since")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::{RenamePreconditions, RequestHeaders, WritePrecondition};
    use crate::condition::ETag;
    use crate::error::S3ErrorCode;
    use crate::query::Query;

    fn parse(name: &'static str, value: &'static str) -> Result<RenamePreconditions, S3ErrorCode> {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_static(value));
        let headers = RequestHeaders::new(&headers, &Query::default()).expect("small");
        RenamePreconditions::parse(&headers).map_err(|error| error.code)
    }

    #[test]
    fn a_rename_supports_etag_and_date_conditions() {
        let date = "Fri, 20 Nov 2026 12:00:00 GMT";
        assert_eq!(parse("if-none-match", "*").expect("good").entity, WritePrecondition::Absent);
        assert!(parse("if-modified-since", date).expect("good").if_modified_since.is_some());
        assert!(parse("if-unmodified-since", date).expect("good").if_unmodified_since.is_some());
        assert_eq!(parse("if-unmodified-since", "soon"), Err(S3ErrorCode::InvalidArgument));
        let differs = WritePrecondition::Differs(ETag::new("e"));
        assert_eq!(parse("if-none-match", "\"e\"").expect("good").entity, differs);
    }
}
