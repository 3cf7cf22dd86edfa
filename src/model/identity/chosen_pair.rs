//! The rules for a key pair that a person has chosen: the root key pair, or the fixed pair of a set-up script.
//!
//! No message quotes the pair, because the two halves may be swapped or equal (invariant X5).

use crate::limits::ACCESS_KEY_BYTES_MAX;

/// Secrets that attackers try first, in lower case. S3 servers and clients use them as defaults or in examples.
const WELL_KNOWN: [&str; 29] = [
    "minioadmin",
    "minioadmin123",
    "minio123",
    "miniosecret",
    "miniopassword",
    "changeme123",
    "miniostorage",
    "minio-secret-key",
    "rustfsadmin",
    "rustfssecret",
    "cairnadmin",
    "admin123",
    "adminadmin",
    "administrator",
    "password",
    "password1",
    "password123",
    "passw0rd",
    "rootroot",
    "changeme",
    "changeit",
    "secretkey",
    "secret_key",
    "secret123",
    "accesskey",
    "testtest",
    "12345678",
    "123456789",
    "wjalrxutnfemi/k7mdeng/bpxrficyexamplekey",
];

/// An access key and its secret, not checked yet. Has no `Debug`, so that the secret is never logged.
#[derive(Clone, Copy)]
pub struct ChosenPair<'a> {
    pub access_key: &'a str,
    pub secret_key: &'a str,
}

impl ChosenPair<'_> {
    /// Returns the reason why the access key is malformed. It may have up to 128 characters, as on AWS, so that
    /// operators can reuse a key pair from another S3 server.
    pub fn access_key_fault(self) -> Option<&'static str> {
        let name = self.access_key;
        let letters =
            name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'@'));
        if name.is_empty() {
            return Some("is empty");
        }
        let is_valid = letters && (3..=ACCESS_KEY_BYTES_MAX).contains(&name.len());
        (!is_valid).then_some("must be 3 to 128 letters, digits or the signs - _ . @")
    }

    /// Returns the reason why the secret is malformed.
    pub fn secret_fault(self) -> Option<String> {
        let secret = self.secret_key;
        if secret.is_empty() {
            return Some("is empty".to_owned());
        }
        if !(8..=128).contains(&secret.len()) {
            return Some(format!("has {} characters, not 8 to 128", secret.len()));
        }
        let is_valid = secret.bytes().all(|byte| byte.is_ascii_graphic());
        (!is_valid).then(|| "has spaces or characters that are not ASCII".to_owned())
    }

    /// Returns the reason why the secret is easy to guess.
    pub fn weakness(self) -> Option<&'static str> {
        let lower = self.secret_key.to_ascii_lowercase();
        if lower == self.access_key.to_ascii_lowercase() {
            Some("is the access key itself")
        } else if WELL_KNOWN.contains(&lower.as_str()) {
            Some("is publicly known")
        } else {
            lower.bytes().all(|byte| Some(&byte) == lower.as_bytes().first()).then_some("repeats a single character")
        }
    }
}
