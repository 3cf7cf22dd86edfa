//! Decides what a query parameter means if it has the name of a header.
//!
//! SDKs "hoist" headers into presigned URLs: `PUT /b/k?x-amz-acl=private` means the same as the header
//! `x-amz-acl: private`. The JavaScript SDK v2 hoists every header, for example `Content-Type` and `Range`.

use crate::dialect::Dialect;
use crate::dialect::names::is_oss;
use crate::names::STANDARD_HEADERS;

/// The meaning of a header's name in a query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HeaderInQuery {
    /// The parameter stands for the header, and a real header must have the same value.
    Binding,
    /// The parameter stands for the header, unless the request also has the real header.
    Fallback,
    /// The parameter has no effect.
    Ignored,
}

/// Standard headers that protect data. A real header must not replace a value that the signer of a URL has chosen.
const BINDING: [&str; 6] =
    ["content-md5", "content-range", "if-match", "if-modified-since", "if-none-match", "if-unmodified-since"];

/// Standard headers that describe an object. `Expires` is missing, because SigV2 uses that name for the end of a URL.
const FALLBACK: [&str; 5] =
    ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type"];

impl HeaderInQuery {
    /// Like [`Self::of`], but in OSS's dialect the parameters `x-oss-*` stand for headers too.
    pub(crate) fn in_dialect(dialect: Dialect, name: &str) -> Option<Self> {
        if dialect == Dialect::S3 {
            return Self::of(name);
        }
        match name {
            "referer" | "x-oss-process" => None,
            _ if is_oss(name) => Some(Self::Binding),
            _ => Self::of(name),
        }
    }

    /// Returns the meaning of a parameter, or `None` if no header has its name. The name is case-insensitive.
    pub(crate) fn of(name: &str) -> Option<Self> {
        let is_in = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
        if is_amz(name) || is_in(&BINDING) {
            Some(Self::Binding)
        } else if is_in(&FALLBACK) {
            Some(Self::Fallback)
        } else {
            is_in(STANDARD_HEADERS).then_some(Self::Ignored)
        }
    }
}

/// Returns whether a query parameter stands for a header.
pub(crate) fn is_hoisted(name: &str) -> bool {
    matches!(HeaderInQuery::of(name), Some(HeaderInQuery::Binding | HeaderInQuery::Fallback))
}

/// Returns whether a name begins with `x-amz-`, in any case.
pub(crate) fn is_amz(name: &str) -> bool {
    name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"))
}
