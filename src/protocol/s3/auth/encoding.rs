//! Percent-encoding, as AWS signatures define it.

use std::borrow::Cow;

use percent_encoding::{AsciiSet, percent_decode_str, percent_encode, utf8_percent_encode};

use crate::address::{ESCAPED, check_escapes};
use crate::error::{S3Error, S3ErrorCode};

const ESCAPED_IN_PATHS: &AsciiSet = &ESCAPED.remove(b'/');

/// Encodes every byte but `A-Z a-z 0-9 - . _ ~`.
pub fn uri_encode(text: &[u8]) -> String {
    encode(text, ESCAPED)
}

/// Encodes like [`uri_encode`], but keeps slashes: for the path of a key.
pub fn uri_encode_path(text: &[u8]) -> String {
    encode(text, ESCAPED_IN_PATHS)
}

/// Converts a received path to the encoding for signatures. For example, both `/a$b` and `/%61%24b` become `/a%24b`.
/// Only for a slash does it matter whether the client escaped it: `%2F` stays `%2F`.
pub(super) fn canonical_path(raw: &str) -> Result<Cow<'_, str>, S3Error> {
    encoded_once(raw, ESCAPED)
}

/// Does the same as [`canonical_path`], but turns an encoded slash (`%2F`) into `/`. Some clients sign a key in this
/// form.
pub(super) fn canonical_path_of_slashes(raw: &str) -> Result<Cow<'_, str>, S3Error> {
    encoded_once(raw, ESCAPED_IN_PATHS)
}

/// Decodes the text between the slashes of a path, and encodes the bytes in `escaped`.
fn encoded_once<'a>(raw: &'a str, escaped: &'static AsciiSet) -> Result<Cow<'a, str>, S3Error> {
    if raw.is_empty() {
        return Ok(Cow::Borrowed("/"));
    }
    if is_plain(raw, ESCAPED_IN_PATHS) {
        return Ok(Cow::Borrowed(raw));
    }
    recode(raw, '/', "/", escaped).map(Cow::Owned)
}

/// Returns the canonical form of a name or value in a received query, where a plus stands for a space.
pub(super) fn canonical_component(raw: &str) -> Result<Cow<'_, str>, S3Error> {
    if is_plain(raw, ESCAPED) {
        return Ok(Cow::Borrowed(raw));
    }
    recode(raw, '+', "%20", ESCAPED).map(Cow::Owned)
}

/// Percent-decodes a query name or value that `canonical_component` has returned.
pub(super) fn decode_component(canonical: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(canonical.len());
    out.extend(percent_decode_str(canonical));
    out
}

fn encode(text: &[u8], escaped: &'static AsciiSet) -> String {
    let mut out = String::with_capacity(text.len() + text.len() / 2);
    out.extend(percent_encode(text, escaped));
    out
}

/// Returns whether `text` is free of the bytes in `escaped`.
fn is_plain(text: &str, escaped: &'static AsciiSet) -> bool {
    !utf8_percent_encode(text, escaped).any(|piece| piece.starts_with('%'))
}

/// Writes `replacement` for each `separator`. Decodes the text between them, and encodes the bytes in `escaped`.
fn recode(raw: &str, separator: char, replacement: &str, escaped: &'static AsciiSet) -> Result<String, S3Error> {
    check_escapes(raw).map_err(|_| S3Error::new(S3ErrorCode::InvalidURI))?;
    let mut out = String::with_capacity(raw.len() + 16);
    for (index, piece) in raw.split(separator).enumerate() {
        if index > 0 {
            out.push_str(replacement);
        }
        for byte in percent_decode_str(piece) {
            out.extend(percent_encode(&[byte], escaped));
        }
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::{
        canonical_component, canonical_path, canonical_path_of_slashes, decode_component, uri_encode, uri_encode_path,
    };
    use crate::error::S3ErrorCode;

    #[test]
    fn a_path_is_encoded_once_whatever_the_client_encoded() {
        for (raw, canonical) in [
            ("", "/"),
            ("/a/b", "/a/b"),
            ("/a$b", "/a%24b"),
            ("/a%24b", "/a%24b"),
            ("/%61%7e", "/a~"),
            ("/a%2fb", "/a%2Fb"),
            ("/a%252Fb", "/a%252Fb"),
            ("/é%ff/", "/%C3%A9%FF/"),
            ("/a+b", "/a%2Bb"),
            ("//a/../b", "//a/../b"),
        ] {
            assert_eq!(canonical_path(raw).expect(raw), canonical, "{raw}");
        }
    }

    #[test]
    fn an_encoded_slash_may_be_signed_as_a_slash() {
        assert_eq!(canonical_path_of_slashes("/a%2fb%252F$").expect("valid"), "/a/b%252F%24");
    }

    #[test]
    fn broken_escapes_are_refused() {
        for bad in ["/%", "/%4", "/%zz", "/a%g0", "/%2/0", "/%+20", "/%%20", "/%aé"] {
            assert_eq!(canonical_path(bad).expect_err(bad).code, S3ErrorCode::InvalidURI, "{bad}");
            assert_eq!(canonical_component(bad).expect_err(bad).code, S3ErrorCode::InvalidURI, "{bad}");
        }
    }

    #[test]
    fn a_plus_in_a_query_means_a_space() {
        assert_eq!(canonical_component("a+b%2B").expect("valid"), "a%20b%2B");
    }

    proptest! {
        #[test]
        fn encoding_is_canonical_and_reversible(bytes in any::<Vec<u8>>()) {
            let encoded = uri_encode(&bytes);
            prop_assert_eq!(canonical_component(&encoded).expect("valid"), encoded.as_str());
            prop_assert_eq!(decode_component(&encoded), bytes.clone());
            let path = format!("/{}", uri_encode_path(&bytes));
            prop_assert_eq!(canonical_path(&path).expect("valid"), path.as_str());
        }
    }
}
