//! The lists of entity tags in conditions.

use cairn_types::s3::ETag;

use crate::error::S3Error;
use crate::limits::CONDITION_ETAGS_MAX;

/// The entity tags in `If-Match` or `If-None-Match`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ETagMatch {
    /// `*`: any existing object.
    Any,
    OneOf(Vec<ETag>),
}

impl ETagMatch {
    /// Reads the list of tags in a header.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for more than [`CONDITION_ETAGS_MAX`] tags.
    pub fn parse(name: &'static str, text: &str) -> Result<Self, S3Error> {
        if text.trim() == "*" {
            return Ok(Self::Any);
        }
        let tags: Vec<ETag> = text.split(',').filter_map(ETag::parse).take(CONDITION_ETAGS_MAX + 1).collect();
        if tags.len() > CONDITION_ETAGS_MAX {
            let message = format!("{name} lists too many entity tags");
            return Err(S3Error::invalid_argument(name, text, message));
        }
        Ok(Self::OneOf(tags))
    }

    /// Returns whether an existing object with this tag matches.
    pub fn contains(&self, etag: &ETag) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(tags) => tags.iter().any(|tag| tag.matches(etag)),
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ETag;

    use super::ETagMatch;
    use crate::error::S3ErrorCode;

    #[test]
    fn tags_compare_with_and_without_quotes() {
        let stored = ETag::new("abc-2");
        for text in ["\"abc-2\"", "abc-2", " \"abc-2\" ", "W/\"abc-2\"", "\"x\", \"abc-2\"", "*", "x,abc-2"] {
            assert!(ETagMatch::parse("If-Match", text).expect("few").contains(&stored), "{text}");
        }
        for text in ["\"abc\"", "", "\"\"", "ABC-2", "\"*\""] {
            assert!(!ETagMatch::parse("If-Match", text).expect("few").contains(&stored), "{text}");
        }
        assert_eq!(stored.quoted(), "\"abc-2\"");
    }

    #[test]
    fn long_lists_are_refused() {
        let refused = ETagMatch::parse("If-Match", &"a,".repeat(4_000)).expect_err("long");
        assert_eq!(refused.code, S3ErrorCode::InvalidArgument);
        assert!(ETagMatch::parse("If-Match", &",a".repeat(4_000)).is_err(), "entries after an empty one still count");
    }
}
