//! Prefix, delimiter and encoding: the parameters that all listings of keys have.

use super::parameters::RequestParameters;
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

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ListScope {
    pub prefix: String,
    /// Keys that are equal up to the first delimiter after the prefix are listed as one entry, their common prefix. The
    /// delimiter is never an empty string.
    pub delimiter: Option<String>,
    pub encoding: KeyEncoding,
}

impl ListScope {
    pub(super) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let encoding = match request.query.nonempty("encoding-type") {
            None => KeyEncoding::Plain,
            Some("url") => KeyEncoding::Url,
            Some(other) => {
                let message = "Invalid Encoding Method specified in Request";
                return Err(S3Error::invalid_argument("encoding-type", other, message));
            }
        };
        Ok(Self {
            prefix: request.query.get("prefix").unwrap_or("").to_owned(),
            delimiter: request.query.nonempty("delimiter").map(str::to_owned),
            encoding,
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

#[cfg(test)]
mod tests {
    use super::{KeyEncoding, ListScope};

    #[test]
    fn a_common_prefix_ends_with_the_first_delimiter_after_the_prefix() {
        let scope = |prefix: &str, delimiter: Option<&str>| ListScope {
            prefix: prefix.to_owned(),
            delimiter: delimiter.map(str::to_owned),
            encoding: KeyEncoding::Plain,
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
}
