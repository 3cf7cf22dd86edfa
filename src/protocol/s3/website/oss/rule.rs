//! One routing rule of OSS: its condition, and where it sends a request.

use std::num::NonZeroU32;

use cairn_types::{KEY_BYTES_MAX, ObjectKey};
use http::{HeaderMap, HeaderName, StatusCode};

use super::{Mirror, at_most, invalid};
use crate::address::parse_key;
use crate::error::S3Error;
use crate::limits::RULE_HEADERS_MAX;
use crate::website::configuration::{read_error_status, read_host, read_scheme};
use crate::website::redirect::{NewKey, Redirect};
use crate::xml::{Element, missing};

/// Stands for the requested key in `ReplaceKeyWith`.
pub(super) const KEY_VARIABLE: &str = "${key}";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Rule {
    pub(super) number: NonZeroU32,
    prefix: String,
    suffix: String,
    error: Option<StatusCode>,
    headers: Vec<HeaderTest>,
    pub(super) routing: Routing,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Routing {
    Redirect(Redirect),
    /// Sends another object of the bucket.
    Internal(Rewrite),
    Mirror(Mirror),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rewrite(NewKey);

#[derive(Clone, PartialEq, Eq, Debug)]
struct HeaderTest {
    name: HeaderName,
    equals: Option<String>,
    prefix: String,
    suffix: String,
}

impl Rule {
    /// A rule without an error code fits an object that is missing or private.
    pub(super) fn fits(&self, key: &str, status: StatusCode, headers: &HeaderMap) -> bool {
        self.error.map_or(matches!(status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN), |error| error == status)
            && key.starts_with(&self.prefix)
            && key.ends_with(&self.suffix)
            && self.headers.iter().all(|test| test.passes(headers))
    }

    pub(super) fn read(rule: &Element) -> Result<Self, S3Error> {
        let condition = rule.child("Condition").ok_or_else(|| missing("Condition"))?;
        let redirect = rule.child("Redirect").ok_or_else(|| missing("Redirect"))?;
        if redirect.children.iter().any(|child| child.text.len() > KEY_BYTES_MAX) {
            return Err(invalid(format!("Each element of a redirect may have at most {KEY_BYTES_MAX} bytes.")));
        }
        let prefix = condition.nonempty("KeyPrefixEquals").unwrap_or_default();
        let error = condition.nonempty("HttpErrorCodeReturnedEquals").map(read_error_status);
        let (error, key) = (error.transpose().map_err(invalid)?, read_new_key(redirect, prefix)?);
        let routing = match redirect.nonempty("RedirectType") {
            Some("Mirror") if error == Some(StatusCode::NOT_FOUND) => Routing::Mirror(Mirror::read(redirect, key)?),
            Some("Mirror") => return Err(invalid("A mirror rule needs HttpErrorCodeReturnedEquals 404.")),
            Some("Internal") => Routing::Internal(Rewrite(key)),
            _ => Routing::Redirect(read_redirect(redirect, key)?),
        };
        Ok(Self {
            number: number_of(rule).ok_or_else(|| invalid("Each RoutingRule needs a RuleNumber of 1 or more."))?,
            prefix: prefix.to_owned(),
            suffix: condition.nonempty("KeySuffixEquals").unwrap_or_default().to_owned(),
            error,
            headers: at_most(RULE_HEADERS_MAX, condition, "IncludeHeader", HeaderTest::read)?,
            routing,
        })
    }
}

impl Routing {
    pub(super) fn mirror(&self) -> Option<&Mirror> {
        if let Self::Mirror(mirror) = self { Some(mirror) } else { None }
    }
}

impl Rewrite {
    /// Returns the key to send; `None` if the result is empty or too long.
    pub fn of(&self, key: &str) -> Option<ObjectKey> {
        parse_key(self.0.pieces(key).concat().into_bytes()).ok()
    }
}

impl HeaderTest {
    fn read(test: &Element) -> Result<Self, S3Error> {
        let text = |name| test.nonempty(name).unwrap_or_default();
        Ok(Self {
            name: header_name(text("Key"))?,
            equals: test.nonempty("Equals").map(str::to_owned),
            prefix: text("StartsWith").to_owned(),
            suffix: text("EndsWith").to_owned(),
        })
    }

    fn passes(&self, headers: &HeaderMap) -> bool {
        headers.get_all(&self.name).iter().any(|value| {
            self.equals.as_ref().is_none_or(|wanted| value == wanted)
                && value.as_bytes().starts_with(self.prefix.as_bytes())
                && value.as_bytes().ends_with(self.suffix.as_bytes())
        })
    }
}

pub(super) fn number_of(rule: &Element) -> Option<NonZeroU32> {
    rule.nonempty("RuleNumber")?.trim().parse().ok()
}

pub(super) fn header_name(text: &str) -> Result<HeaderName, S3Error> {
    text.trim().parse().map_err(|_| invalid(format!("'{text:.64}' is not the name of a header.")))
}

/// Returns the text that replaces the prefix. Older SDKs cannot send `EnableReplacePrefix`, so a text alone counts too.
pub(super) fn new_prefix(redirect: &Element) -> Option<&str> {
    let text = redirect.nonempty("ReplaceKeyPrefixWith");
    redirect.boolean("EnableReplacePrefix").map_or(text, |is_enabled| is_enabled.then(|| text.unwrap_or_default()))
}

fn read_new_key(redirect: &Element, prefix: &str) -> Result<NewKey, S3Error> {
    match (new_prefix(redirect), redirect.nonempty("ReplaceKeyWith")) {
        (None, None) => Ok(NewKey::Same),
        (Some(new), None) => Ok(NewKey::Prefix { old: prefix.to_owned(), new: new.to_owned() }),
        (None, Some(key)) => match key.split_once(KEY_VARIABLE) {
            None => Ok(NewKey::Whole(key.to_owned())),
            Some((_, after)) if after.contains(KEY_VARIABLE) => {
                Err(invalid(format!("ReplaceKeyWith may have {KEY_VARIABLE} only once.")))
            }
            Some((before, after)) => Ok(NewKey::Around { before: before.to_owned(), after: after.to_owned() }),
        },
        (Some(_), Some(_)) => Err(invalid("Replace either the prefix or the whole key, not both.")),
    }
}

fn read_redirect(redirect: &Element, key: NewKey) -> Result<Redirect, S3Error> {
    Ok(Redirect {
        status: match redirect.nonempty("HttpRedirectCode").map(str::trim) {
            Some("301") => StatusCode::MOVED_PERMANENTLY,
            Some("302") | None => StatusCode::FOUND,
            Some("307") => StatusCode::TEMPORARY_REDIRECT,
            Some(_) => return Err(invalid("HttpRedirectCode must be 301, 302 or 307.")),
        },
        scheme: redirect.nonempty("Protocol").map(read_scheme).transpose().map_err(invalid)?,
        host: redirect.nonempty("HostName").map(read_host).transpose().map_err(invalid)?,
        key,
        keeps_query: redirect.boolean("PassQueryString") == Some(true),
    })
}
