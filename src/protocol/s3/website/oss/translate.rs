//! Shows the stored website in the dialect of a request. An element without a counterpart gives an error, because a
//! tool would write the shortened document back.

use super::OssWebsite;
use super::document::{SENT_ROOT, STORED, is_stored};
use super::rule::{KEY_VARIABLE, new_prefix, number_of};
use crate::dialect::Dialect;
use crate::error::S3Error;
use crate::operation::{GetBucketConfiguration, PutBucketConfiguration};
use crate::oss::settings::{only_in_oss, only_in_s3};
use crate::website::Website;
use crate::website::configuration::ROOT;
use crate::xml::Element;

impl PutBucketConfiguration {
    /// Checks the client's website, and returns the XML to store.
    pub fn website_xml(&self, document: &[u8]) -> Result<String, S3Error> {
        match self.dialect {
            Dialect::S3 => Website::checked_xml(document),
            Dialect::Oss => OssWebsite::checked_xml(document),
        }
    }
}

impl GetBucketConfiguration {
    /// Returns the stored website as the client spells it.
    ///
    /// # Errors
    ///
    /// `NotExpressible`; other codes for a damaged document.
    pub fn website_xml(&self, stored: &[u8]) -> Result<String, S3Error> {
        let root = match (is_stored(stored), self.dialect) {
            (false, Dialect::S3) => Ok(ROOT.parse(stored)?),
            (true, Dialect::Oss) => Ok(STORED.parse(stored)?),
            (false, Dialect::Oss) => to_oss(ROOT.parse(stored)?).map_err(|Lacking(part)| only_in_s3(part)),
            (true, Dialect::S3) => {
                let root = STORED.parse(stored)?;
                refuse_mirrors(&root)?;
                to_s3(root).map_err(|Lacking(part)| only_in_oss(part))
            }
        };
        Ok(Element { name: SENT_ROOT, ..root? }.to_xml())
    }
}

/// Names the part of a document that has no counterpart.
struct Lacking(&'static str);

fn refuse_if(is_present: bool, what: &'static str) -> Result<(), Lacking> {
    if is_present { Err(Lacking(what)) } else { Ok(()) }
}

fn to_oss(mut root: Element) -> Result<Element, Lacking> {
    for part in &mut root.children {
        match part.name {
            "RedirectAllRequestsTo" => return Err(Lacking(part.name)),
            "IndexDocument" => part.set_default("SupportSubDir", "true"),
            "RoutingRules" => part.children.iter_mut().zip(1..).try_for_each(|(rule, at)| rule_to_oss(rule, at))?,
            _ => {}
        }
    }
    refuse_if(OssWebsite::read(&root).is_err(), "a number of rules or an HttpRedirectCode")?;
    Ok(root)
}

fn rule_to_oss(rule: &mut Element, number: u32) -> Result<(), Lacking> {
    let new_key = rule.text_at(&["Redirect", "ReplaceKeyWith"]);
    refuse_if(new_key.is_some_and(|key| key.is_empty() || key.contains(KEY_VARIABLE)), "a ReplaceKeyWith")?;
    rule.set_default("RuleNumber", &number.to_string());
    rule.set_default("Condition", "");
    for part in &mut rule.children {
        match part.name {
            // oss2 fails on a condition without a prefix.
            "Condition" => part.set_default("KeyPrefixEquals", ""),
            "Redirect" => {
                part.set_default("RedirectType", "External");
                part.set_default("PassQueryString", "true");
                part.set_default("HttpRedirectCode", "301");
                if part.child("ReplaceKeyPrefixWith").is_some() {
                    part.set_default("EnableReplacePrefix", "true");
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// Names the origins of all mirror rules before any other part, because these servers supply objects of the bucket.
fn refuse_mirrors(root: &Element) -> Result<(), S3Error> {
    let rules = root.child("RoutingRules").into_iter().flat_map(|rules| &rules.children);
    let mirrors = rules.filter(|rule| rule.text_at(&["Redirect", "RedirectType"]) == Some("Mirror"));
    let origins: Vec<_> = mirrors.filter_map(|rule| rule.text_at(&["Redirect", "MirrorURL"])).collect();
    if origins.is_empty() {
        return Ok(());
    }
    Err(only_in_oss(&format!("a Mirror rule, which stores objects from {}", origins.join(" and "))))
}

fn to_s3(mut root: Element) -> Result<Element, Lacking> {
    refuse_if(root.text_at(&["IndexDocument", "Suffix"]).is_none_or(str::is_empty), "no IndexDocument")?;
    refuse_if(root.text_at(&["IndexDocument", "SupportSubDir"]) == Some("false"), "SupportSubDir false")?;
    refuse_if(matches!(root.text_at(&["IndexDocument", "Type"]), Some("1" | "2")), "an index of Type 1 or 2")?;
    refuse_if(root.text_at(&["ErrorDocument", "HttpStatus"]) == Some("200"), "HttpStatus 200")?;
    for part in &mut root.children {
        if part.name == "RoutingRules" {
            part.children.sort_by_key(number_of);
            part.children.iter_mut().try_for_each(rule_to_s3)?;
        } else {
            keep_texts(part, &["Suffix", "Key"]);
        }
    }
    root.children.retain(|part| !part.children.is_empty());
    Ok(root)
}

fn rule_to_s3(rule: &mut Element) -> Result<(), Lacking> {
    for part in &mut rule.children {
        if part.name == "Condition" {
            refuse_if(part.nonempty("KeySuffixEquals").is_some(), "KeySuffixEquals")?;
            refuse_if(part.child("IncludeHeader").is_some(), "IncludeHeader")?;
            keep_texts(part, &["KeyPrefixEquals", "HttpErrorCodeReturnedEquals"]);
        } else if part.name == "Redirect" {
            redirect_to_s3(part)?;
        }
    }
    rule.children.retain(|part| !part.children.is_empty());
    Ok(())
}

fn redirect_to_s3(redirect: &mut Element) -> Result<(), Lacking> {
    refuse_if(redirect.nonempty("RedirectType") != Some("External"), "an Internal or AliCDN rule")?;
    refuse_if(redirect.boolean("PassQueryString") == Some(false), "PassQueryString false")?;
    refuse_if(redirect.nonempty("ReplaceKeyWith").is_some_and(|key| key.contains(KEY_VARIABLE)), KEY_VARIABLE)?;
    let prefix = new_prefix(redirect).map(str::to_owned);
    keep_texts(redirect, &["Protocol", "HostName", "HttpRedirectCode", "ReplaceKeyWith"]);
    redirect.set_default("HttpRedirectCode", "302");
    if let Some(prefix) = prefix {
        redirect.set_default("ReplaceKeyPrefixWith", &prefix);
    }
    Ok(())
}

/// Keeps the children with these names, unless they are empty.
fn keep_texts(parent: &mut Element, names: &[&str]) {
    parent.children.retain(|child| names.contains(&child.name) && !child.text.is_empty());
}
