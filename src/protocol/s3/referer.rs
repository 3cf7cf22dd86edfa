//! The `?referer` document of a bucket: the pages that may link to its objects. Only OSS has this document. Swift reads
//! and writes it as lists of hosts.

mod hosts;

use http::HeaderMap;
use http::header::REFERER;

pub use self::hosts::RefererHosts;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{REFERER_BYTES_MAX, REFERER_LISTS_BYTES_MAX};
use crate::xml::{Element, Shape};

const PATTERNS: &[Shape] = &[Shape::text("Referer").repeated()];
const ROOT: Shape = Shape::parent(
    "RefererConfiguration",
    &[
        Shape::boolean("AllowEmptyReferer").required(),
        Shape::boolean("AllowTruncateQueryString"),
        Shape::boolean("TruncatePath"),
        Shape::parent("RefererList", PATTERNS),
        Shape::parent("RefererBlacklist", PATTERNS),
    ],
);

/// The document of a bucket without rules.
pub(crate) const NO_RULES: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<RefererConfiguration>\
    <AllowEmptyReferer>true</AllowEmptyReferer><AllowTruncateQueryString>true</AllowTruncateQueryString>\
    <RefererList></RefererList></RefererConfiguration>";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RefererRules {
    allows_empty: bool,
    ignored: Ignored,
    whitelist: Vec<Address>,
    blacklist: Vec<Address>,
}

/// The end of a `Referer` that no pattern sees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Ignored {
    Nothing,
    Query,
    PathAndQuery,
}

/// A pattern or a `Referer`. Its two parts are matched separately, so that a wildcard in a host never matches a path.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Address {
    /// The scheme, the host and the port, in lower case.
    site: String,
    rest: String,
}

impl RefererRules {
    /// # Errors
    ///
    /// `MalformedXML`, `MissingRequestBodyError`, `InvalidArgument`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let root = ROOT.parse(body)?;
        let lengths = || root.children.iter().flat_map(|list| &list.children).map(|pattern| pattern.text.len());
        if lengths().sum::<usize>() > REFERER_LISTS_BYTES_MAX || lengths().max() > Some(REFERER_BYTES_MAX) {
            let message = format!(
                "A Referer may have at most {REFERER_BYTES_MAX} bytes, and both lists {REFERER_LISTS_BYTES_MAX}."
            );
            return Err(S3Error::with_message(S3ErrorCode::InvalidArgument, message));
        }
        Ok(Self {
            allows_empty: root.boolean("AllowEmptyReferer") == Some(true),
            ignored: match (root.boolean("TruncatePath"), root.boolean("AllowTruncateQueryString")) {
                (Some(true), _) => Ignored::PathAndQuery,
                (_, Some(false)) => Ignored::Nothing,
                _ => Ignored::Query,
            },
            whitelist: root.child("RefererList").map(patterns).unwrap_or_default(),
            blacklist: root.child("RefererBlacklist").map(patterns).unwrap_or_default(),
        })
    }

    /// Checks a client's document, and returns the XML to store.
    pub fn checked_xml(body: &[u8]) -> Result<String, S3Error> {
        let mut root = ROOT.parse(body)?;
        root.set_default("AllowTruncateQueryString", "true");
        // The SDK for Go clears a list by sending one empty entry. Terraform would show that entry as a difference.
        for list in &mut root.children {
            list.children.retain(|pattern| !pattern.text.trim().is_empty());
        }
        let xml = root.to_xml();
        Self::parse(xml.as_bytes())?;
        Ok(xml)
    }

    /// # Errors
    ///
    /// `AccessDenied`, with OSS's number for the cause.
    pub fn check(&self, headers: &HeaderMap) -> Result<(), S3Error> {
        let sent = headers.get(REFERER).map(|value| value.as_bytes().trim_ascii()).unwrap_or_default();
        let Some(cause) = self.refusal(&String::from_utf8_lossy(&sent[..sent.len().min(REFERER_BYTES_MAX)])) else {
            return Ok(());
        };
        let message = "You are denied by bucket referer policy.";
        Err(S3Error::with_message(S3ErrorCode::AccessDenied, message).element("EC", cause))
    }

    fn refusal(&self, referer: &str) -> Option<&'static str> {
        if referer.is_empty() {
            return (!self.allows_empty && !self.whitelist.is_empty()).then_some("0003-00000501");
        }
        let mut referer = Address::split(referer, &['/', '?', '#']);
        match self.ignored {
            Ignored::Nothing => {}
            Ignored::Query => referer.rest.truncate(referer.rest.find('?').unwrap_or(usize::MAX)),
            Ignored::PathAndQuery => referer.rest = "/".to_owned(),
        }
        let is_in = |list: &[Address]| list.iter().any(|pattern| pattern.matches(&referer));
        if is_in(&self.blacklist) {
            return Some("0003-00000502");
        }
        (!self.whitelist.is_empty() && !is_in(&self.whitelist)).then_some("0003-00000503")
    }
}

/// Leaves out empty entries, which would match every `Referer`.
fn patterns(list: &Element) -> Vec<Address> {
    let texts = list.children.iter().map(|pattern| pattern.text.trim()).filter(|text| !text.is_empty());
    texts.map(Address::pattern).collect()
}

impl Address {
    /// Ends the pattern with a wildcard, because it has to match only the beginning of a `Referer`.
    fn pattern(text: &str) -> Self {
        Self::split(&format!("{text}*"), &['/'])
    }

    fn split(text: &str, ends_of_host: &[char]) -> Self {
        let scheme = text.find("://").filter(|length| !text[..*length].contains(ends_of_host));
        let host = scheme.map_or(0, |length| length + "://".len());
        let (site, rest) = text.split_at(text[host..].find(ends_of_host).map_or(text.len(), |length| host + length));
        Self { site: site.to_ascii_lowercase(), rest: rest.to_owned() }
    }

    fn matches(&self, referer: &Self) -> bool {
        fits(&self.site, referer.site.as_bytes()) && (self.rest.is_empty() || fits(&self.rest, referer.rest.as_bytes()))
    }
}

/// Matches all of `text` with the wildcards `*` and `?`. Each piece between two stars takes its first possible place.
fn fits(pattern: &str, text: &[u8]) -> bool {
    let equals = |piece: &str, part: &[u8]| {
        piece.len() == part.len() && piece.bytes().zip(part).all(|(wanted, byte)| wanted == b'?' || wanted == *byte)
    };
    let mut pieces = pattern.split('*');
    let (Some(first), Some(last)) = (pieces.next(), pieces.next_back()) else { return equals(pattern, text) };
    let Some(middle) = text.len().checked_sub(last.len()).and_then(|end| text.get(first.len()..end)) else {
        return false;
    };
    if !equals(first, &text[..first.len()]) || !equals(last, &text[text.len() - last.len()..]) {
        return false;
    }
    let rest = pieces.filter(|piece| !piece.is_empty()).try_fold(middle, |rest, piece| {
        rest.windows(piece.len()).position(|part| equals(piece, part)).map(|at| &rest[at + piece.len()..])
    });
    rest.is_some()
}
