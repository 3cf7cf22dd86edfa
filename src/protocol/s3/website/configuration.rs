//! The `?website` document of a bucket.

use cairn_types::{KEY_BYTES_MAX, ObjectKey};
use http::StatusCode;
use http::uri::Scheme;

use super::oss::{self, OssWebsite};
use super::redirect::{NewKey, Redirect};
use crate::address::parse_key;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::ROUTING_RULES_MAX;
use crate::xml::{Element, Shape, malformed, missing};

const HOST: Shape = Shape::text("HostName");
const PROTOCOL: Shape = Shape::text("Protocol");
const CONDITION: Shape =
    Shape::parent("Condition", &[Shape::text("KeyPrefixEquals"), Shape::text("HttpErrorCodeReturnedEquals")]);
const REDIRECT: Shape = Shape::parent(
    "Redirect",
    &[
        HOST,
        PROTOCOL,
        Shape::text("HttpRedirectCode"),
        Shape::text("ReplaceKeyPrefixWith"),
        Shape::text("ReplaceKeyWith"),
    ],
);
pub(super) const ROOT: Shape = Shape::parent(
    "WebsiteConfiguration",
    &[
        Shape::parent("RedirectAllRequestsTo", &[HOST.required(), PROTOCOL]),
        Shape::parent("IndexDocument", &[Shape::text("Suffix")]),
        Shape::parent("ErrorDocument", &[Shape::text("Key")]),
        Shape::parent("RoutingRules", &[Shape::parent("RoutingRule", &[CONDITION, REDIRECT]).repeated()]),
    ],
);

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Website {
    RedirectAll(Redirect),
    Pages(Pages),
    Oss(OssWebsite),
}

/// A site that serves the objects of its bucket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pages {
    index_suffix: String,
    pub error_document: Option<ObjectKey>,
    rules: Vec<RoutingRule>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct RoutingRule {
    prefix: String,
    error: Option<StatusCode>,
    redirect: Redirect,
}

impl Website {
    /// Reads a stored document.
    ///
    /// # Errors
    ///
    /// `MalformedXML`, `MissingRequestBodyError`, `InvalidArgument`, `InvalidRequest`.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        if oss::is_stored(body) {
            return OssWebsite::from_stored(body).map(Self::Oss);
        }
        let root = ROOT.parse(body)?;
        match root.child("RedirectAllRequestsTo") {
            None => Pages::read(&root).map(Self::Pages),
            Some(all) if root.children.len() == 1 => read_redirect(all, "").map(Self::RedirectAll),
            Some(_) => Err(malformed("RedirectAllRequestsTo", "must be the only element")),
        }
    }

    /// Checks a client's document, and returns the XML to store.
    pub fn checked_xml(body: &[u8]) -> Result<String, S3Error> {
        let xml = ROOT.parse(body)?.to_xml();
        Self::parse(xml.as_bytes())?;
        Ok(xml)
    }
}

impl Pages {
    /// Returns the redirect of the first rule that fits. `error` is `None` before the object is looked up.
    pub fn redirect(&self, path: &str, error: Option<StatusCode>) -> Option<&Redirect> {
        self.rules.iter().find(|rule| rule.error == error && path.starts_with(&rule.prefix)).map(|rule| &rule.redirect)
    }

    /// Returns the key of a folder's index document: `a/index.html` for `a/` and for `a`.
    pub fn index_of(&self, folder: &str) -> Result<ObjectKey, S3Error> {
        let slash = if folder.is_empty() || folder.ends_with('/') { "" } else { "/" };
        parse_key([folder, slash, &self.index_suffix].concat().into_bytes())
    }

    fn read(root: &Element) -> Result<Self, S3Error> {
        let suffix = root.text_at(&["IndexDocument", "Suffix"]).unwrap_or_default();
        if suffix.contains('/') || parse_key(suffix.into()).is_err() {
            let message = "The IndexDocument needs a Suffix without a slash, such as index.html.";
            return Err(S3Error::invalid_argument("IndexDocument", suffix, message));
        }
        let rules = root.child("RoutingRules").map(|rules| rules.children.as_slice()).unwrap_or_default();
        if rules.len() > ROUTING_RULES_MAX {
            return Err(invalid(format!("A website may have at most {ROUTING_RULES_MAX} routing rules.")));
        }
        Ok(Self {
            index_suffix: suffix.to_owned(),
            error_document: root.child("ErrorDocument").map(read_error_key).transpose()?,
            rules: rules.iter().map(read_rule).collect::<Result<_, _>>()?,
        })
    }
}

fn read_error_key(document: &Element) -> Result<ObjectKey, S3Error> {
    let key = document.text_at(&["Key"]).unwrap_or_default();
    let message = "The ErrorDocument needs the Key of an object.";
    parse_key(key.into()).map_err(|_| S3Error::invalid_argument("ErrorDocument", key, message))
}

fn read_rule(rule: &Element) -> Result<RoutingRule, S3Error> {
    if rule.child("Condition").is_some_and(|condition| condition.children.is_empty()) {
        return Err(missing("Condition"));
    }
    let redirect = rule.child("Redirect").filter(|redirect| !redirect.children.is_empty());
    let prefix = rule.text_at(&["Condition", "KeyPrefixEquals"]).unwrap_or_default();
    let error = rule.text_at(&["Condition", "HttpErrorCodeReturnedEquals"]).map(read_error_status);
    Ok(RoutingRule {
        prefix: prefix.to_owned(),
        error: error.transpose().map_err(invalid)?,
        redirect: read_redirect(redirect.ok_or_else(|| missing("Redirect"))?, prefix)?,
    })
}

/// `prefix` is the prefix of the rule's condition.
fn read_redirect(redirect: &Element, prefix: &str) -> Result<Redirect, S3Error> {
    if redirect.children.iter().any(|child| child.text.len() > KEY_BYTES_MAX) {
        return Err(invalid(format!("Each element of a redirect may have at most {KEY_BYTES_MAX} bytes.")));
    }
    let text = |name| redirect.text_at(&[name]);
    let scheme = text("Protocol").map(read_scheme).transpose().map_err(invalid)?;
    let host = text("HostName").map(read_host).transpose().map_err(invalid)?;
    let status = defined_status(text("HttpRedirectCode").unwrap_or("301"))
        .filter(|status| status.is_redirection() && *status != StatusCode::MULTIPLE_CHOICES)
        .ok_or_else(|| invalid("HttpRedirectCode must be a 3XX status that HTTP defines, other than 300."))?;
    let key = match (text("ReplaceKeyPrefixWith"), text("ReplaceKeyWith")) {
        (None, None) => NewKey::Same,
        (Some(new), None) => NewKey::Prefix { old: prefix.to_owned(), new: new.to_owned() },
        (None, Some(key)) => NewKey::Whole(key.to_owned()),
        (Some(_), Some(_)) => return Err(invalid("Give either ReplaceKeyPrefixWith or ReplaceKeyWith, not both.")),
    };
    Ok(Redirect { status, scheme, host, key, keeps_query: true })
}

pub(super) fn read_error_status(text: &str) -> Result<StatusCode, &'static str> {
    let status = defined_status(text).filter(|status| status.is_client_error() || status.is_server_error());
    status.ok_or("HttpErrorCodeReturnedEquals must be a 4XX or 5XX status that HTTP defines.")
}

pub(super) fn read_scheme(text: &str) -> Result<Scheme, &'static str> {
    match text.trim() {
        "http" => Ok(Scheme::HTTP),
        "https" => Ok(Scheme::HTTPS),
        _ => Err("The Protocol must be http or https."),
    }
}

pub(super) fn read_host(text: &str) -> Result<String, &'static str> {
    let host = Some(text.trim()).filter(|host| is_redirect_host(host));
    host.map(str::to_owned).ok_or("The HostName must be a host without a protocol, such as example.org.")
}

/// Accepts a port and a path after the host.
fn is_redirect_host(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '[')
        && text.bytes().all(|byte| byte.is_ascii_graphic())
        && !text.contains("://")
}

fn defined_status(text: &str) -> Option<StatusCode> {
    StatusCode::from_bytes(text.trim().as_bytes()).ok().filter(|status| status.canonical_reason().is_some())
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, message.into())
}
