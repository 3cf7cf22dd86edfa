//! A mirror rule: the origin of missing keys, and the parts of a client's request that reach that origin.
//!
//! # Invariants
//!
//! The origin gets no signature and no token of the client, and nothing that asks for less than the whole object.

use cairn_types::ObjectKey;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;

use super::rule::header_name;
use super::{at_most, invalid};
use crate::error::S3Error;
use crate::limits::RULE_HEADERS_MAX;
use crate::names::SUB_RESOURCES;
use crate::website::redirect::NewKey;
use crate::xml::Element;

/// Headers that a rule can neither pass nor set, by their beginnings.
const WITHHELD_HEADERS: &[&str] = &[
    "accept-encoding",
    "authorization",
    "cdn-loop",
    "connection",
    "content-length",
    "date",
    "expect",
    "if-",
    "keep-alive",
    "oss-",
    "proxy-",
    "range",
    "security-token",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "x-acs-",
    "x-amz-",
    "x-drs-",
    "x-oss-",
];

/// Query parameters that are meant for Cairn, besides the sub-resources and the families below.
const WITHHELD_PARAMETERS: &[&str] = &[
    "AWSAccessKeyId",
    "Expires",
    "OSSAccessKeyId",
    "Signature",
    "objectMeta",
    "partNumber",
    "security-token",
    "versionId",
];
const WITHHELD_FAMILIES: &[&str] = &["response-", "x-amz-", "x-oss-"];

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mirror {
    /// Ends with a slash.
    pub url: String,
    key: NewKey,
    passes_query: bool,
    follows_redirects: bool,
    checks_md5: bool,
    headers: HeaderRules,
}

/// The way to read one missing key for one client.
pub struct MirrorRequest {
    pub url: String,
    /// The name below `url`.
    pub key: String,
    /// Encoded; empty for none.
    pub query: String,
    pub headers: HeaderMap,
    pub follows_redirects: bool,
    pub checks_md5: bool,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
struct HeaderRules {
    passes_all: bool,
    passed: Vec<HeaderName>,
    removed: Vec<HeaderName>,
    set: Vec<(HeaderName, HeaderValue)>,
}

impl Mirror {
    /// `query` and `headers` are the client's.
    pub fn request(&self, key: &ObjectKey, query: Option<&str>, headers: &HeaderMap) -> MirrorRequest {
        let parameters = query.filter(|_| self.passes_query).unwrap_or_default().split('&');
        MirrorRequest {
            url: self.url.clone(),
            key: self.key.pieces(key.as_str()).concat(),
            query: parameters.filter(|parameter| !is_for_cairn(parameter)).collect::<Vec<_>>().join("&"),
            headers: self.headers.applied_to(headers),
            follows_redirects: self.follows_redirects,
            checks_md5: self.checks_md5,
        }
    }

    pub(super) fn read(redirect: &Element, key: NewKey) -> Result<Self, S3Error> {
        let url = redirect.nonempty("MirrorURL").unwrap_or_default().trim();
        if !url.ends_with('/') || url.contains(['?', '#']) {
            return Err(invalid("A mirror rule needs a MirrorURL whose path ends with a slash."));
        }
        let passes_query = redirect.boolean("MirrorPassQueryString").or_else(|| redirect.boolean("PassQueryString"));
        Ok(Self {
            url: url.to_owned(),
            key,
            passes_query: passes_query == Some(true),
            follows_redirects: redirect.boolean("MirrorFollowRedirect") != Some(false),
            checks_md5: redirect.boolean("MirrorCheckMd5") == Some(true),
            headers: redirect.child("MirrorHeaders").map(HeaderRules::read).transpose()?.unwrap_or_default(),
        })
    }
}

impl HeaderRules {
    fn read(rules: &Element) -> Result<Self, S3Error> {
        let read_set = |set: &Element| {
            let value = HeaderValue::from_bytes(set.nonempty("Value").unwrap_or_default().as_bytes());
            let value = value.map_err(|_| invalid("The Value of a header must be one line of text."))?;
            Ok((sendable_name(set.nonempty("Key").unwrap_or_default())?, value))
        };
        Ok(Self {
            passes_all: rules.boolean("PassAll") == Some(true),
            passed: at_most(RULE_HEADERS_MAX, rules, "Pass", |name| sendable_name(&name.text))?,
            removed: at_most(RULE_HEADERS_MAX, rules, "Remove", |name| header_name(&name.text))?,
            set: at_most(RULE_HEADERS_MAX, rules, "Set", read_set)?,
        })
    }

    fn applied_to(&self, sent: &HeaderMap) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in sent {
            // The client's `Host` names the bucket, so `PassAll` leaves it out.
            let is_among_all = self.passes_all && name != "host" && !is_withheld(name);
            if (is_among_all || self.passed.contains(name)) && !self.removed.contains(name) {
                headers.append(name, value.clone());
            }
        }
        for (name, value) in &self.set {
            headers.insert(name, value.clone());
        }
        headers
    }
}

fn sendable_name(text: &str) -> Result<HeaderName, S3Error> {
    let name = header_name(text)?;
    if is_withheld(&name) {
        Err(invalid(format!("A mirror rule cannot send the header {text:.64}.")))
    } else {
        Ok(name)
    }
}

fn is_withheld(name: &HeaderName) -> bool {
    name == "te" || WITHHELD_HEADERS.iter().any(|beginning| name.as_str().starts_with(beginning))
}

fn is_for_cairn(parameter: &str) -> bool {
    let name = percent_decode_str(parameter.split('=').next().unwrap_or_default()).decode_utf8_lossy();
    WITHHELD_PARAMETERS.iter().chain(SUB_RESOURCES).any(|known| *known == name)
        || WITHHELD_FAMILIES.iter().any(|family| name.to_ascii_lowercase().starts_with(family))
}
