//! Names that clients choose: of buckets and of objects.

use std::fmt;

use bytes::Bytes;

use crate::record::{Field, FieldError, Reader, Writer};

/// Longest bucket name in bytes. Swift and OCI allow 256, but tools use the name for a file, which may have 255.
pub const BUCKET_NAME_BYTES_MAX: usize = 255;

/// The rule of [`BucketName::parse`], for error messages.
pub const WIDE_BUCKET_NAME_RULE: &str = "A bucket's name has 1 to 255 ASCII letters, digits, underscores, dots and \
    hyphens, and begins with a letter, a digit or an underscore.";

/// Longest object key in bytes (S3: `KeyTooLongError` above it).
pub const KEY_BYTES_MAX: usize = 1_024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// S3: `InvalidBucketName`.
    #[error("not a bucket name")]
    Bucket,
    /// S3: `KeyTooLongError`.
    #[error("an object key must have 1 to {KEY_BYTES_MAX} bytes")]
    KeyLength,
    /// S3: `InvalidURI`.
    #[error("an object key must be UTF-8 without NUL")]
    KeyText,
}

/// A bucket's name. A *narrow* name follows the rules of AWS. Any other name is *wide*, such as `Photos_segments`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct BucketName(String);

impl BucketName {
    /// Accepts narrow and wide names: see [`WIDE_BUCKET_NAME_RULE`].
    pub fn parse(text: &str) -> Result<Self, NameError> {
        let good = (1..=BUCKET_NAME_BYTES_MAX).contains(&text.len())
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-'))
            && !text.starts_with(['.', '-']);
        good.then(|| Self(text.to_owned())).ok_or(NameError::Bucket)
    }

    pub fn parse_narrow(text: &str) -> Result<Self, NameError> {
        Self::parse(text).ok().filter(Self::is_narrow).ok_or(NameError::Bucket)
    }

    /// Returns whether the name follows the current rules of AWS: 3 to 63 characters of `a-z0-9.-`, where each part
    /// between dots starts and ends with a letter or digit. IPv4 addresses and reserved prefixes or suffixes are wide.
    pub fn is_narrow(&self) -> bool {
        let text = self.as_str();
        let label = |label: &str| {
            let bytes = label.as_bytes();
            let edge = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
            edge(bytes.first()) && edge(bytes.last())
        };
        let letters = text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'));
        let reserved = text.starts_with("xn--")
            || text.starts_with("sthree-")
            || text.starts_with("amzn-s3-demo-")
            || ["-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"].iter().any(|end| text.ends_with(end));
        (3..=63).contains(&text.len())
            && letters
            && text.split('.').all(label)
            && !reserved
            && text.parse::<std::net::Ipv4Addr>().is_err()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for BucketName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Field for BucketName {
    fn is_absent(&self) -> bool {
        self.0.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, self.0.as_bytes());
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        self.0 = reader.text()?;
        Ok(())
    }
}

/// An object's key: UTF-8 of 1 to 1,024 bytes without NUL, kept exactly as sent. Keys sort by their bytes, which is the
/// order that LIST requires.
///
/// Clones share the bytes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ObjectKey(Bytes);

impl ObjectKey {
    pub fn parse(bytes: impl Into<Bytes>) -> Result<Self, NameError> {
        let bytes = bytes.into();
        if bytes.is_empty() || bytes.len() > KEY_BYTES_MAX {
            return Err(NameError::KeyLength);
        }
        if bytes.contains(&0) || std::str::from_utf8(&bytes).is_err() {
            return Err(NameError::KeyText);
        }
        Ok(Self(bytes))
    }

    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("an object key is parsed as UTF-8")
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

impl Field for ObjectKey {
    fn is_absent(&self) -> bool {
        self.0.is_empty()
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, &self.0);
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        *self = Self::parse(reader.bytes()?).map_err(|_| FieldError::OutOfRange)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{BUCKET_NAME_BYTES_MAX, BucketName, NameError, ObjectKey, WIDE_BUCKET_NAME_RULE};

    #[test]
    fn narrow_names_follow_the_s3_rules() {
        for name in ["abc", "my.bucket-1", "0ab", &"a".repeat(63)] {
            assert!(BucketName::parse_narrow(name).is_ok(), "{name}");
        }
        for name in [
            "ab",
            "",
            "Abc",
            "a_b",
            "-abc",
            "abc-",
            "a..b",
            "a.-b",
            "a-.b",
            "192.168.5.4",
            "xn--abc",
            "abc-s3alias",
            "sthree-x",
            &"a".repeat(64),
            "a/b",
            "日本語日本語",
        ] {
            assert_eq!(BucketName::parse_narrow(name), Err(NameError::Bucket), "{name}");
        }
    }

    #[test]
    fn a_wide_name_is_safe_in_paths_and_arns() {
        let longest = "A".repeat(BUCKET_NAME_BYTES_MAX);
        for name in ["a", "_", "MyBucket", "photos_segments", "a..b", "abc-", "192.168.5.4", &longest] {
            assert!(BucketName::parse(name).is_ok_and(|name| !name.is_narrow()), "{name}");
        }
        for name in ["", ".", "..", ".a", "-a", "a b", "a/b", "a:b", "a*", "a?", "a$", "é", &format!("{longest}A")] {
            assert_eq!(BucketName::parse(name), Err(NameError::Bucket), "{name}");
        }
        assert!(WIDE_BUCKET_NAME_RULE.contains(&format!(" {BUCKET_NAME_BYTES_MAX} ")));
    }

    #[test]
    fn keys_are_kept_as_sent() {
        for key in ["/", "a//b", "../x", " ", "\u{1}", "💾", &"k".repeat(1_024)] {
            assert_eq!(ObjectKey::parse(key.to_owned()).expect(key).as_str(), key);
        }
        assert_eq!(ObjectKey::parse(""), Err(NameError::KeyLength));
        assert_eq!(ObjectKey::parse("k".repeat(1_025)), Err(NameError::KeyLength));
        assert_eq!(ObjectKey::parse("a\0b"), Err(NameError::KeyText));
        assert_eq!(ObjectKey::parse(vec![0xff]), Err(NameError::KeyText));
    }
}
