//! The arguments that all listings of keys have: prefix, delimiter, encoding, and the start of the page.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_types::Digest128;

use super::RequestParameters;
use crate::dialect::Dialect;
use crate::error::S3Error;

/// How keys are written in the XML of a response.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum KeyEncoding {
    /// Without percent-encoding. XML cannot hold control characters, so clients with such keys ask for `Url`.
    #[default]
    Plain,
    /// Percent-encoded (`encoding-type=url`).
    Url,
}

impl KeyEncoding {
    pub(crate) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        Ok(match request.query.nonempty("encoding-type") {
            None => Self::Plain,
            Some(text) if text.eq_ignore_ascii_case("url") => Self::Url,
            Some(other) => {
                let message = "Invalid Encoding Method specified in Request";
                return Err(S3Error::invalid_argument("encoding-type", other, message));
            }
        })
    }
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ListScope {
    pub prefix: String,
    /// Groups keys like folders. With an empty `prefix` and the delimiter `/`, the keys `a/b` and `a/c` are listed as
    /// the one entry `a/`, their *common prefix*. The delimiter is never an empty string.
    pub delimiter: Option<String>,
    pub encoding: KeyEncoding,
    /// Whether entries show the temporary copies of archived objects.
    pub with_restore_status: bool,
    /// Whether the entries of ListObjectsV2 show their content types. A dynamic manifest then has its own size and
    /// ETag, as in Swift.
    pub with_content_type: bool,
}

impl ListScope {
    pub(crate) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let encoding = KeyEncoding::parse(request)?;
        // The header is optional in every sense: an unknown or malformed value is ignored.
        let attributes = request.headers.nonempty("x-amz-optional-object-attributes").ok().flatten().unwrap_or("");
        Ok(Self {
            prefix: request.query.get("prefix").unwrap_or("").to_owned(),
            delimiter: request.query.nonempty("delimiter").map(str::to_owned),
            encoding,
            with_restore_status: request.dialect() == Dialect::Oss
                || attributes.split(',').any(|name| name.trim() == "RestoreStatus"),
            with_content_type: false,
        })
    }

    /// Returns the common prefix that a key is listed under. With the delimiter `/`, this is `a/` for the key `a/b/c`.
    pub fn common_prefix<'k>(&self, key: &'k str) -> Option<&'k str> {
        let delimiter = self.delimiter.as_deref()?;
        let rest = key.strip_prefix(self.prefix.as_str())?;
        let end = self.prefix.len() + rest.find(delimiter)? + delimiter.len();
        key.get(..end)
    }
}

/// Seed of the short hash in a continuation token (the token that says where the next page begins). No other hash in
/// Cairn uses this seed.
const CHECK_SEED: u64 = 0x6c69_7374_746f_6b31;
const VERSION: u8 = 1;
const CHECK_BYTES: usize = 8;

/// The last entry that a client has seen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PageStart {
    /// The next page begins with the first key after this one.
    AfterKey(String),
    /// The next page begins after all keys that have this prefix.
    AfterPrefix(String),
}

impl PageStart {
    /// Reads a marker: the client wants the page to begin after this key. If the marker starts with a common prefix,
    /// the page skips all keys with that prefix. For example, with the delimiter `/` the marker `a/b` skips all keys
    /// that begin with `a/`. Returns `None` for an empty marker.
    pub fn from_marker(marker: &str, scope: &ListScope) -> Option<Self> {
        match scope.common_prefix(marker) {
            Some(prefix) => Some(Self::AfterPrefix(prefix.to_owned())),
            None if marker.is_empty() => None,
            None => Some(Self::AfterKey(marker.to_owned())),
        }
    }

    /// Returns the key or the common prefix.
    pub fn as_str(&self) -> &str {
        match self {
            Self::AfterKey(text) | Self::AfterPrefix(text) => text,
        }
    }

    /// Encodes the position as an opaque token. The token consists of the format version, the kind of entry, check
    /// bytes (a short hash) and the key or prefix. `context` is the bucket's name, or empty for the list of buckets.
    /// The token is valid only with the same context.
    pub fn to_token(&self, context: &str) -> String {
        let kind = match self {
            Self::AfterKey(_) => b'k',
            Self::AfterPrefix(_) => b'p',
        };
        let text = self.as_str().as_bytes();
        let mut token = Vec::with_capacity(2 + CHECK_BYTES + text.len());
        token.extend([VERSION, kind]);
        token.extend(check(kind, context, text));
        token.extend(text);
        URL_SAFE_NO_PAD.encode(token)
    }

    /// Decodes a token from [`PageStart::to_token`].
    ///
    /// # Errors
    ///
    /// `InvalidArgument` if the token is malformed, comes from another S3 implementation, or belongs to another bucket.
    pub fn from_token(token: &str, context: &str) -> Result<Self, S3Error> {
        decode(token, context).ok_or_else(|| {
            S3Error::invalid_argument("continuation-token", token, "The continuation token provided is incorrect")
        })
    }
}

fn decode(token: &str, context: &str) -> Option<PageStart> {
    let raw = URL_SAFE_NO_PAD.decode(token).ok()?;
    let (&[version, kind], rest) = raw.split_first_chunk::<2>()?;
    let (found, text) = rest.split_first_chunk::<CHECK_BYTES>()?;
    if version != VERSION || *found != check(kind, context, text) {
        return None;
    }
    let text = String::from_utf8(text.to_vec()).ok()?;
    match kind {
        b'k' => Some(PageStart::AfterKey(text)),
        b'p' => Some(PageStart::AfterPrefix(text)),
        _ => None,
    }
}

fn check(kind: u8, context: &str, text: &[u8]) -> [u8; CHECK_BYTES] {
    // No bucket name contains NUL, so NUL marks where the name ends and the entry begins.
    let message = [&[VERSION, kind], context.as_bytes(), &[0], text].concat();
    let digest = Digest128::of(CHECK_SEED, &message).to_be_bytes();
    *digest.first_chunk().expect("a digest has 16 bytes")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop_assert, prop_assert_eq, proptest};

    use super::{ListScope, PageStart};
    use crate::error::S3ErrorCode;

    #[test]
    fn a_common_prefix_ends_with_the_first_delimiter_after_the_prefix() {
        let scope = |prefix: &str, delimiter: Option<&str>| ListScope {
            prefix: prefix.to_owned(),
            delimiter: delimiter.map(str::to_owned),
            ..ListScope::default()
        };
        for (prefix, delimiter, key, expected) in [
            ("", Some("/"), "a/b/c", Some("a/")),
            ("a/", Some("/"), "a/b/c", Some("a/b/")),
            ("a", Some("/"), "a/b/c", Some("a/")),
            ("a/b/", Some("/"), "a/b/c", None),
            ("", Some("/"), "/a", Some("/")),
            ("", Some("ab"), "xxabab", Some("xxab")),
            ("é", Some("é"), "éaé", Some("éaé")),
            ("b", Some("/"), "a/b", None),
            ("", None, "a/b", None),
        ] {
            assert_eq!(scope(prefix, delimiter).common_prefix(key), expected, "{prefix} {key}");
        }
    }

    #[test]
    fn the_format_of_tokens_is_stable() {
        let token = "AWt71Xw_IGyJBmEvYg";
        let position = PageStart::AfterKey("a/b".to_owned());
        assert_eq!(position.to_token("bkt"), token);
        assert_eq!(PageStart::from_token(token, "bkt"), Ok(position));
    }

    #[test]
    fn foreign_tokens_are_refused() {
        let token = PageStart::AfterPrefix("a/".to_owned()).to_token("bkt");
        for (token, context) in [
            (token.as_str(), "other"),
            (&token.to_lowercase(), "bkt"),
            (&token[..token.len() - 4], "bkt"),
            ("", "bkt"),
            ("1ueGcxLPRx1Tr/XYExHnhbYLgveDs2J/wm36Hy4vbOwM=", "bkt"),
            ("]ZGVhZGJlZWY", "bkt"),
            ("../../etc/passwd", "bkt"),
        ] {
            let error = PageStart::from_token(token, context).expect_err(token);
            assert_eq!(error.code, S3ErrorCode::InvalidArgument, "{token}");
        }
    }

    #[test]
    fn a_marker_in_a_common_prefix_skips_it() {
        let scope = ListScope { prefix: "a/".into(), delimiter: Some("/".into()), ..ListScope::default() };
        let after_key = |text: &str| Some(PageStart::AfterKey(text.to_owned()));
        assert_eq!(PageStart::from_marker("", &scope), None);
        for marker in ["a/b/", "a/b/c", "a/b/c/d"] {
            let after = Some(PageStart::AfterPrefix("a/b/".to_owned()));
            assert_eq!(PageStart::from_marker(marker, &scope), after, "{marker}");
        }
        assert_eq!(PageStart::from_marker("a/b", &scope), after_key("a/b"));
        assert_eq!(PageStart::from_marker("a/", &scope), after_key("a/"));
        assert_eq!(PageStart::from_marker("z", &scope), after_key("z"));
    }

    proptest! {
        #[test]
        fn tokens_round_trip(text in "\\PC{0,60}", bucket in "[a-z]{3,9}") {
            for position in [PageStart::AfterKey(text.clone()), PageStart::AfterPrefix(text.clone())] {
                prop_assert_eq!(PageStart::from_token(&position.to_token(&bucket), &bucket), Ok(position));
            }
        }

        #[test]
        fn parsing_arbitrary_text_never_panics(token in "[A-Za-z0-9_-]{0,60}") {
            prop_assert!(PageStart::from_token(&token, "bkt").is_err());
        }
    }
}
