//! The condition keys of RAM, and the values that RAM spells differently.

use crate::condition::{Condition, Operator, Test};
use crate::document::PolicyError;
use crate::{ConditionKey, Fact};

/// Keys of RAM, each with the key of AWS that has the same value.
const RENAMED: &[(&str, &str)] = &[
    ("acs:currenttime", "aws:currenttime"),
    ("acs:securetransport", "aws:securetransport"),
    ("acs:sourceip", "aws:sourceip"),
    ("acs:sourcevpc", "aws:sourcevpc"),
    ("acs:useragent", "aws:useragent"),
    ("oss:delimiter", "s3:delimiter"),
    ("oss:existingobjecttag", "s3:existingobjecttag"),
    ("oss:maxkeys", "s3:max-keys"),
    ("oss:prefix", "s3:prefix"),
    ("oss:requestobjecttag", "s3:requestobjecttag"),
    ("oss:tlsversion", "s3:tlsversion"),
];

/// Compiles the test of the condition key `text`.
///
/// # Errors
/// Fails for an unknown key, and for a value that the operator cannot compare.
pub(in crate::document) fn condition(
    operator: Operator,
    text: String,
    values: Vec<String>,
) -> Result<Condition, PolicyError> {
    let key = parse_key(&text).ok_or(PolicyError::ConditionKey { text })?;
    let operator_name = operator.to_string();
    // OSS demands a test of the VPC beside each test of the address. This one stands for "any network".
    if key.name() == "aws:sourcevpc" && operator_name == "StringLike" && values.iter().any(|value| value == "*") {
        return Ok(Condition { key, test: Test::Null(vec![true, false]) });
    }
    let values = match key.fact() {
        Fact::SourceIp if operator_name.contains("IpAddress") => values.into_iter().flat_map(networks).collect(),
        Fact::TlsVersion => values.iter().map(|value| value.trim_start_matches("TLSv").to_owned()).collect(),
        Fact::SecureTransport => values.into_iter().map(is_secure).collect(),
        _ => values,
    };
    Condition::new(operator, key, &values, false)
}

fn parse_key(text: &str) -> Option<ConditionKey> {
    let (name, tag) = text.split_at(text.find('/').unwrap_or(text.len()));
    if let Some((_, same)) = RENAMED.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
        return ConditionKey::parse(&format!("{same}{tag}"));
    }
    ConditionKey::parse(text)
        .filter(|key| ["acs:", "oss:", "sts:", "cairn:"].iter().any(|it| key.name().starts_with(it)))
}

/// Turns `10.1.*.*` into `10.1.0.0/16`. Returns every other text unchanged.
fn networks(text: String) -> Vec<String> {
    if text == "*" {
        return vec!["0.0.0.0/0".to_owned(), "::/0".to_owned()];
    }
    let fixed = text.trim_end_matches(".*");
    if fixed == text || text.split('.').count() > 4 {
        return vec![text];
    }
    let octets = fixed.split('.').count();
    vec![format!("{fixed}{}/{}", ".0".repeat(4 - octets), octets * 8)]
}

/// Older policies name the protocol in place of `true` or `false`.
fn is_secure(value: String) -> String {
    match value.to_ascii_lowercase().as_str() {
        "https" => true.to_string(),
        "http" => false.to_string(),
        _ => value,
    }
}
