//! A website that was configured with OSS's document. It keeps OSS's meaning for the requests of both dialects.

mod document;
mod mirror;
mod rule;
mod translate;

use cairn_types::ObjectKey;
use http::{HeaderMap, StatusCode};

pub(super) use self::document::is_stored;
pub use self::mirror::{Mirror, MirrorRequest};
use self::rule::Rule;
pub use self::rule::{Rewrite, Routing};
use crate::address::parse_key;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::OSS_ROUTING_RULES_MAX;
use crate::xml::Element;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OssWebsite {
    index_suffix: Option<String>,
    /// `None` if every folder shows the index document of `/`.
    pub without_slash: Option<WithoutSlash>,
    pub error_document: Option<ObjectKey>,
    /// The status with which the error document is sent.
    pub error_status: StatusCode,
    /// Sorted by number.
    rules: Vec<Rule>,
}

/// The answer to `/dir` if only `dir/index.html` exists.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WithoutSlash {
    Redirect,
    Missing,
    Index,
}

impl OssWebsite {
    /// Returns the key of the index document that a folder shows, if the site has index documents.
    pub fn index_of(&self, folder: &str) -> Option<ObjectKey> {
        let folder = if self.without_slash.is_some() { folder } else { "" };
        let slash = if folder.is_empty() || folder.ends_with('/') { "" } else { "/" };
        parse_key([folder, slash, self.index_suffix.as_ref()?].concat().into_bytes()).ok()
    }

    /// Returns the routing of the first rule that fits a read of `key`, which has failed with `status`.
    pub fn routing(&self, key: &str, status: StatusCode, headers: &HeaderMap) -> Option<&Routing> {
        self.rules.iter().find(|rule| rule.fits(key, status, headers)).map(|rule| &rule.routing)
    }

    /// Returns the mirror from which a missing key is read.
    pub fn mirror_of(&self, key: &ObjectKey, headers: &HeaderMap) -> Option<&Mirror> {
        self.routing(key.as_str(), StatusCode::NOT_FOUND, headers)?.mirror()
    }

    pub fn mirrors(&self) -> impl Iterator<Item = &Mirror> {
        self.rules.iter().filter_map(|rule| rule.routing.mirror())
    }

    fn read(root: &Element) -> Result<Self, S3Error> {
        let index = root.child("IndexDocument");
        let suffix = index.and_then(|index| index.nonempty("Suffix"));
        if suffix.is_some_and(|suffix| suffix.contains('/') || parse_key(suffix.into()).is_err()) {
            return Err(invalid("The Suffix of the IndexDocument must be a name without a slash, such as index.html."));
        }
        let without_slash = match root.text_at(&["IndexDocument", "Type"]) {
            Some("1") => WithoutSlash::Missing,
            Some("2") => WithoutSlash::Index,
            _ => WithoutSlash::Redirect,
        };
        let has_folders = index.and_then(|index| index.boolean("SupportSubDir")) == Some(true);
        let error_key = root.child("ErrorDocument").and_then(|document| document.nonempty("Key"));
        let error_key = error_key.map(|key| parse_key(key.into())).transpose();
        Ok(Self {
            index_suffix: suffix.map(str::to_owned),
            without_slash: has_folders.then_some(without_slash),
            error_document: error_key.map_err(|_| invalid("The ErrorDocument needs the Key of an object."))?,
            error_status: match root.text_at(&["ErrorDocument", "HttpStatus"]) {
                Some("200") => StatusCode::OK,
                _ => StatusCode::NOT_FOUND,
            },
            rules: root.child("RoutingRules").map(read_rules).transpose()?.unwrap_or_default(),
        })
    }

    fn is_empty(&self) -> bool {
        self.index_suffix.is_none() && self.error_document.is_none() && self.rules.is_empty()
    }
}

fn read_rules(list: &Element) -> Result<Vec<Rule>, S3Error> {
    let mut rules = at_most(OSS_ROUTING_RULES_MAX, list, "RoutingRule", Rule::read)?;
    rules.sort_by_key(|rule| rule.number);
    if rules.windows(2).any(|pair| pair[0].number == pair[1].number) {
        return Err(invalid("Each RoutingRule needs a RuleNumber of its own."));
    }
    Ok(rules)
}

/// Reads the children that have this name.
fn at_most<T>(
    max: usize,
    parent: &Element,
    name: &'static str,
    read: impl Fn(&Element) -> Result<T, S3Error>,
) -> Result<Vec<T>, S3Error> {
    if parent.all(name).count() > max {
        return Err(invalid(format!("The element {name} may appear at most {max} times.")));
    }
    parent.all(name).map(read).collect()
}

fn invalid(message: impl Into<String>) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidArgument, message.into())
}
