//! Encodes and decodes `%XX` in paths, queries and listings.

use std::borrow::Cow;

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("'%' without two hexadecimal digits")]
pub struct PercentError;

/// Decodes the `%XX` of a path. `+` stays a plus.
pub fn percent_decode(text: &str) -> Result<Cow<'_, [u8]>, PercentError> {
    if text.contains('%') { decode(text.as_bytes(), b'+').map(Cow::Owned) } else { Ok(Cow::Borrowed(text.as_bytes())) }
}

/// Decodes the value of a query or form, where `+` is a space.
pub(crate) fn form_decode(text: &str) -> Result<Cow<'_, [u8]>, PercentError> {
    if text.contains(['%', '+']) {
        decode(text.as_bytes(), b' ').map(Cow::Owned)
    } else {
        Ok(Cow::Borrowed(text.as_bytes()))
    }
}

/// Encodes a key, prefix, delimiter or marker in a listing with `encoding-type=url`.
///
/// AWS writes a space as `+`, but test suites of S3 expect `%20`. We write `%20` because every decoder reads it as a
/// space, whereas `+` works only with form decoders. A plus is always `%2B`. Like AWS, we leave `/` and `*` unencoded.
pub fn encode_key(text: &str) -> Cow<'_, str> {
    let kept = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~' | b'/' | b'*');
    if text.bytes().all(kept) {
        return Cow::Borrowed(text);
    }
    let mut encoded = String::with_capacity(text.len() + 16);
    for byte in text.bytes() {
        if kept(byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push('%');
            encoded.push(hex_letter(byte >> 4));
            encoded.push(hex_letter(byte & 15));
        }
    }
    Cow::Owned(encoded)
}

/// Decodes each `%XX`, and replaces each `+` with the byte `plus`.
fn decode(text: &[u8], plus: u8) -> Result<Vec<u8>, PercentError> {
    let mut decoded = Vec::with_capacity(text.len());
    let mut bytes = text.iter().copied();
    while let Some(byte) = bytes.next() {
        decoded.push(match byte {
            b'%' => hex_value(bytes.next())? << 4 | hex_value(bytes.next())?,
            b'+' => plus,
            other => other,
        });
    }
    Ok(decoded)
}

fn hex_value(digit: Option<u8>) -> Result<u8, PercentError> {
    match digit {
        Some(digit @ b'0'..=b'9') => Ok(digit - b'0'),
        Some(digit @ b'a'..=b'f') => Ok(digit - b'a' + 10),
        Some(digit @ b'A'..=b'F') => Ok(digit - b'A' + 10),
        _ => Err(PercentError),
    }
}

fn hex_letter(nibble: u8) -> char {
    char::from_digit(u32::from(nibble), 16).expect("a nibble is below 16").to_ascii_uppercase()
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
        for text in ["%", "%2", "%zz", "a%2", "%%20", "%+1"] {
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
