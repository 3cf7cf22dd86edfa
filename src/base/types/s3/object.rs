//! The types that describe an object: its ETag, its standard headers and its retention. Also the ways in which a
//! request selects a version or sets a condition on it.

use std::fmt;

use bytes::Bytes;

use crate::record::{record, record_choice, record_enum};
use crate::{UnixMillis, VersionId, VersionOrder};

record_enum! {
    /// How an ETag was computed.
    pub enum ETagKind {
        /// MD5 of the body.
        1 => Md5,
        /// MD5 of the parts' MD5s, and the number of parts.
        2 => Composite,
        /// Any other text, such as the ETag of an encrypted body. An ETag that a client sent also has this kind.
        3 => Opaque,
    }
}

record! {
    /// The entity tag of a body. A client sends only the text, not the `kind`. So conditions such as `If-Match` compare
    /// only the text ([`ETag::matches`]).
    #[derive(Eq)]
    pub struct ETag without unknown {
        1 => pub kind: ETagKind,
        /// The text without quotes. A stored ETag is in lower case, unless it was imported.
        2 => pub text: String,
    }
}

impl ETag {
    /// Creates an opaque tag from its text without quotes.
    pub fn new(unquoted: impl Into<String>) -> Self {
        Self { kind: ETagKind::Opaque, text: unquoted.into() }
    }

    /// Reads a tag as clients write it: with or without quotes, with or without the prefix `W/` (weak tag). Returns
    /// `None` for an empty tag.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.strip_prefix("W/").unwrap_or(text);
        let inner = text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text);
        if inner.is_empty() { None } else { Some(Self::new(inner)) }
    }

    /// Returns whether both tags have the same text, whatever their kinds.
    pub fn matches(&self, other: &Self) -> bool {
        self.text == other.text
    }

    /// Returns the tag in lower case, as it is stored.
    pub fn to_lowercase(&self) -> Self {
        Self { kind: self.kind, text: self.text.to_ascii_lowercase() }
    }

    /// Returns the text without quotes.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the text with quotes, as headers and most documents show it.
    pub fn quoted(&self) -> String {
        ["\"", &self.text, "\""].concat()
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

record! {
    /// Headers that a GET returns exactly as the writer sent them.
    #[derive(Eq)]
    pub struct StandardHeaders {
        /// If absent, the object is served as `binary/octet-stream`.
        1 => pub content_type: Option<Bytes>,
        /// `Content-Encoding` without the value `aws-chunked`, which describes only how the upload was sent.
        2 => pub content_encoding: Option<Bytes>,
        3 => pub content_disposition: Option<Bytes>,
        4 => pub content_language: Option<Bytes>,
        5 => pub cache_control: Option<Bytes>,
        /// Any text, because S3 does not parse this header.
        6 => pub expires: Option<Bytes>,
        /// `x-amz-website-redirect-location`.
        7 => pub website_redirect: Option<Bytes>,
    }
}

record_enum! {
    /// Whether a retention can be lifted early.
    pub enum RetentionMode {
        /// Callers with a special permission can lift it.
        1 => Governance,
        /// Nobody can lift it.
        2 => Compliance,
    }
}

impl RetentionMode {
    const ALL: [Self; 2] = [Self::Governance, Self::Compliance];

    /// Returns the name used in headers and XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Governance => "GOVERNANCE",
            Self::Compliance => "COMPLIANCE",
        }
    }

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }
}

record! {
    /// Protects a version from removal for some time.
    #[derive(Copy, Eq)]
    pub struct Retention without unknown {
        1 => pub mode: RetentionMode,
        2 => pub until: UnixMillis,
    }
}

record_choice! {
    /// Says which version of a key a request refers to.
    pub enum VersionSelector {
        /// The request names no version. In a bucket with versioning, a delete then writes a delete marker.
        1 => Latest,
        /// The null version: the one written while versioning was off or suspended.
        2 => Null,
        /// The version with this id. This variant never matches the null version.
        3 => Ordered(VersionOrder),
    }
}

impl From<Option<VersionId>> for VersionSelector {
    fn from(id: Option<VersionId>) -> Self {
        match id {
            None => Self::Latest,
            Some(VersionId::Null) => Self::Null,
            Some(VersionId::Ordered(order)) => Self::Ordered(order),
            Some(VersionId::Foreign(id)) => Self::Ordered(id.handle()),
        }
    }
}

record_choice! {
    /// The condition that a key's latest version must meet for a write to take effect. A delete marker counts as no
    /// version.
    #[derive(Eq)]
    pub enum Precondition {
        /// No condition.
        1 => Unconditional,
        /// There must be no version (`If-None-Match: *`).
        2 => Absent,
        /// There must be a version (`If-Match: *`).
        3 => Exists,
        /// The version must have this ETag (`If-Match`). Only the text is compared.
        4 => Matches(ETag),
        /// The latest version, if any, must have another ETag (`If-None-Match`). Only the text is compared.
        5 => Differs(ETag),
    }
}

#[cfg(test)]
mod tests {
    use super::{ETag, ETagKind};

    #[test]
    fn an_etag_from_a_client_matches_a_stored_etag_of_any_kind() {
        let sent = ETag::parse("\"abc\"").expect("a tag");
        for kind in [ETagKind::Md5, ETagKind::Composite, ETagKind::Opaque] {
            assert!(sent.matches(&ETag { kind, text: "abc".into() }));
            assert!(!sent.matches(&ETag { kind, text: "abd".into() }));
        }
    }
}
