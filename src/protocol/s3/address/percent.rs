//! Encodes and decodes `%XX` in paths, queries and listings.

use std::borrow::Cow;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Every byte but the unreserved characters of a URL, `A-Z a-z 0-9 - . _ ~`.
pub(crate) const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

const ESCAPED_IN_LISTINGS: &AsciiSet = &ESCAPED.remove(b'/').remove(b'*');

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("'%' without two hexadecimal digits")]
pub struct PercentError;

/// Decodes the `%XX` of a path. `+` stays a plus.
pub fn percent_decode(text: &str) -> Result<Cow<'_, [u8]>, PercentError> {
    if text.contains('%') { decode(text, b'+').map(Cow::Owned) } else { Ok(Cow::Borrowed(text.as_bytes())) }
}

/// Decodes the value of a query or form, where `+` is a space.
pub fn form_decode(text: &str) -> Result<Cow<'_, [u8]>, PercentError> {
    if text.contains(['%', '+']) { decode(text, b' ').map(Cow::Owned) } else { Ok(Cow::Borrowed(text.as_bytes())) }
}

/// Encodes a key, prefix, delimiter or marker in a listing with `encoding-type=url`.
///
/// AWS writes a space as `+`, but test suites of S3 expect `%20`. We write `%20` because every decoder reads it as a
/// space, whereas `+` works only with form decoders. A plus is always `%2B`. Like AWS, we leave `/` and `*` unencoded.
pub fn encode_key(text: &str) -> Cow<'_, str> {
    let pieces = utf8_percent_encode(text, ESCAPED_IN_LISTINGS);
    let length = pieces.clone().map(str::len).sum();
    if length == text.len() {
        return Cow::Borrowed(text);
    }
    let mut encoded = String::with_capacity(length);
    encoded.extend(pieces);
    Cow::Owned(encoded)
}

/// Refuses a broken escape such as `%zz`, which the decoder of `percent_encoding` would pass on as text.
pub(crate) fn check_escapes(text: &str) -> Result<(), PercentError> {
    let has_digits = |rest: &str| rest.as_bytes().get(..2).is_some_and(|pair| pair.iter().all(u8::is_ascii_hexdigit));
    if text.split('%').skip(1).all(has_digits) { Ok(()) } else { Err(PercentError) }
}

/// Decodes each `%XX`, and replaces each `+` with the byte `plus`.
fn decode(text: &str, plus: u8) -> Result<Vec<u8>, PercentError> {
    check_escapes(text)?;
    let mut decoded = Vec::with_capacity(text.len());
    for (index, piece) in text.split('+').enumerate() {
        if index > 0 {
            decoded.push(plus);
        }
        decoded.extend(percent_decode_str(piece));
    }
    Ok(decoded)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop_assert, prop_assert_eq, proptest};

    use super::{Cow, PercentError, encode_key, form_decode, percent_decode};

    #[test]
    fn a_plus_is_a_plus_in_paths_and_a_space_in_forms() {
        assert_eq!(percent_decode("a+b%20c").as_deref(), Ok(&b"a+b c"[..]));
        assert_eq!(form_decode("a+b%2Bc").as_deref(), Ok(&b"a b+c"[..]));
    }

    #[test]
    fn decoding_happens_once() {
        assert_eq!(percent_decode("a%252Fb").as_deref(), Ok(&b"a%2Fb"[..]));
        assert_eq!(percent_decode("a%2Fb").as_deref(), Ok(&b"a/b"[..]));
    }

    #[test]
    fn a_broken_escape_is_refused() {
        for text in ["%", "%2", "%zz", "a%2", "%%20", "%+1", "%2%20", "%20%", "%aé"] {
            assert_eq!(percent_decode(text), Err(PercentError), "{text}");
        }
    }

    #[test]
    fn listings_encode_as_s3_does() {
        for (raw, encoded) in [
            ("quux ab/", "quux%20ab/"),
            ("foo+1/", "foo%2B1/"),
            ("test_file(3).png", "test_file%283%29.png"),
            ("a*b~c", "a*b~c"),
            ("\u{1}é", "%01%C3%A9"),
            ("/", "/"),
            ("%25", "%2525"),
            ("", ""),
        ] {
            assert_eq!(encode_key(raw), encoded);
        }
    }

    proptest! {
        #[test]
        fn encoded_keys_round_trip_through_both_decoders(key in "\\PC{0,40}|[\\x01-\\x7f]{0,40}") {
            let encoded = encode_key(&key);
            prop_assert!(encoded.is_ascii());
            prop_assert_eq!(percent_decode(&encoded).map(Cow::into_owned), Ok(key.clone().into_bytes()));
            prop_assert_eq!(form_decode(&encoded).map(Cow::into_owned), Ok(key.into_bytes()));
        }
    }
}
