//! Builds the text that a Signature Version 4 signature covers.
//!
//! Client and server both write the request in the same normalised form, the *canonical request*. Its hash is part of
//! the *string to sign*, from which the signature is computed.

use http::{HeaderMap, Method};
use sha2::{Digest, Sha256};

use super::scope::Scope;
use crate::lower_hex::lower_hex;

/// The only algorithm that is accepted for SigV4 signatures.
pub(super) const ALGORITHM: &str = "AWS4-HMAC-SHA256";

pub(super) struct CanonicalRequest<'a> {
    pub(super) method: &'a Method,
    pub(super) path: &'a str,
    pub(super) query: &'a str,
    pub(super) headers: &'a HeaderMap,
    pub(super) signed: &'a SignedHeaders<'a>,
    /// The hash of the body, or a literal such as `UNSIGNED-PAYLOAD`.
    pub(super) payload: &'a str,
}

impl CanonicalRequest<'_> {
    /// Returns the text over which this request's signature is computed.
    pub(super) fn string_to_sign(&self, date: &str, scope: &Scope) -> String {
        let hash = lower_hex(&Sha256::digest(self.to_bytes()));
        [ALGORITHM, date, scope.as_str(), &hash].join("\n")
    }

    /// Serialises the canonical request. The result is bytes because header values need not be valid UTF-8.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(1_024);
        for piece in [self.method.as_str(), "\n", self.path, "\n", self.query, "\n"] {
            out.extend_from_slice(piece.as_bytes());
        }
        for name in self.signed.names() {
            self.push_header(&mut out, name);
        }
        for piece in ["\n", self.signed.as_str(), "\n", self.payload] {
            out.extend_from_slice(piece.as_bytes());
        }
        out
    }

    fn push_header(&self, out: &mut Vec<u8>, name: &str) {
        out.extend_from_slice(name.as_bytes());
        out.push(b':');
        for (index, value) in self.headers.get_all(name).iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            push_folded(out, value.as_bytes());
        }
        out.push(b'\n');
    }
}

/// Appends `value` trimmed, with each sequence of spaces and tabs replaced by one space.
fn push_folded(out: &mut Vec<u8>, value: &[u8]) {
    let words = value.split(|byte| matches!(byte, b' ' | b'\t')).filter(|word| !word.is_empty());
    for (index, word) in words.enumerate() {
        if index > 0 {
            out.push(b' ');
        }
        out.extend_from_slice(word);
    }
}

/// The names of the headers that a request's signature covers. Each name appears once, and is a valid header name in
/// lower case.
pub(super) struct SignedHeaders<'a> {
    text: &'a str,
    sorted: Vec<&'a str>,
}

impl<'a> SignedHeaders<'a> {
    /// Reads `host;x-amz-date;…`.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let mut sorted: Vec<&str> = text.split(';').collect();
        sorted.sort_unstable();
        let well_formed = sorted.iter().all(|name| is_header_name(name));
        let repeated = sorted.iter().zip(sorted.iter().skip(1)).any(|(one, next)| one == next);
        (well_formed && !repeated).then_some(Self { text, sorted })
    }

    /// Returns the list as the client wrote it, because the order of the names is signed too.
    pub(super) fn as_str(&self) -> &'a str {
        self.text
    }

    /// Returns the names in the client's order.
    pub(super) fn names(&self) -> impl Iterator<Item = &'a str> {
        self.text.split(';')
    }

    pub(super) fn covers(&self, name: &str) -> bool {
        self.sorted.binary_search(&name).is_ok()
    }
}

fn is_header_name(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"!#$%&'*+-.^_`|~".contains(&byte);
    !name.is_empty() && name.bytes().all(allowed)
}

#[cfg(test)]
mod tests {

    use super::{SignedHeaders, push_folded};

    #[test]
    fn white_space_folds_to_one_space() {
        for (value, folded) in [("  a   b \t c ", "a b c"), ("", ""), ("  ", ""), ("a", "a")] {
            let mut out = Vec::new();
            push_folded(&mut out, value.as_bytes());
            assert_eq!(out, folded.as_bytes());
        }
    }

    #[test]
    fn a_list_has_each_name_once_in_lower_case() {
        assert!(SignedHeaders::parse("host;x-amz-date").is_some());
        for bad in ["", ";", "host;", "Host", "host;host", "host;x amz", "a:b"] {
            assert!(SignedHeaders::parse(bad).is_none(), "{bad}");
        }
    }
}
