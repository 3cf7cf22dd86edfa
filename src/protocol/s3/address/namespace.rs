//! Namespaces of bucket names.
//!
//! By default, all accounts share one namespace, in which bucket names are unique. An account can also have its own
//! namespace, such as `team`. In requests from that account, the name `photos` then means `team:photos`. Other accounts
//! must write the full name `team:photos`. The form `:photos` always refers to the shared namespace. S3 does not allow
//! `:` in bucket names, so these forms are unambiguous.

use std::fmt;

/// Maximum length of a namespace. It is the same as for a bucket's name.
const NAMESPACE_BYTES_MAX: usize = 63;

/// A namespace of bucket names. The empty one is shared by all accounts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Namespace(String);

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a namespace must have 1 to {NAMESPACE_BYTES_MAX} characters (a-z, 0-9, -) and must not begin or end with -")]
pub struct NamespaceError;

impl Namespace {
    /// Returns the namespace that is shared by all accounts.
    pub fn shared() -> Self {
        Self::default()
    }

    /// Checks a name. The empty text means the shared namespace.
    pub fn parse(text: &str) -> Result<Self, NamespaceError> {
        let good = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let is_good_end = |end: Option<u8>| end.is_none_or(|byte| byte != b'-');
        let is_good = text.len() <= NAMESPACE_BYTES_MAX
            && text.bytes().all(good)
            && is_good_end(text.bytes().next())
            && is_good_end(text.bytes().next_back());
        if is_good { Ok(Self(text.to_owned())) } else { Err(NamespaceError) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::Namespace;

    #[test]
    fn a_namespace_is_a_short_name() {
        for text in ["", "a", "team-1", "0", &"a".repeat(63)] {
            assert_eq!(Namespace::parse(text).as_ref().map(Namespace::as_str), Ok(text));
        }
        for text in ["-", "-a", "a-", "A", "a.b", "a_b", "a:b", "a/b", "é", "a\0", &"a".repeat(64)] {
            assert!(Namespace::parse(text).is_err(), "{text:?}");
        }
    }
}
