//! Translates a policy that was written for MinIO. It never adds a right.

use cairn_model::admin::AdminError;
use cairn_policy::{DialectWarning, IdentityPolicy, PolicyError, actions_matching, dialect_warnings};
use serde_json::{Map, Value, json};

pub(super) type Statement = Map<String, Value>;

/// Logs the differences that remain, under `name`. A document that needs no change keeps its text.
pub(super) fn in_own_dialect(name: &str, document: &[u8]) -> Result<String, AdminError> {
    let text = std::str::from_utf8(document).map_err(|_| AdminError::Invalid("the policy is not UTF-8".to_owned()))?;
    let mut text = text.trim_start_matches('\u{feff}').to_owned();
    match IdentityPolicy::parse(text.as_bytes()) {
        Ok(_) => {}
        // `Value` would hide a repeated key, and with it perhaps a `Deny`.
        Err(error @ (PolicyError::Json { .. } | PolicyError::FirstByte | PolicyError::IdentityPolicyTooLarge)) => {
            return Err(AdminError::BadPolicy(error));
        }
        Err(_) => text = changed(&text, mend_grammar),
    }
    let text = with_versions_denied(text);
    for warning in dialect_warnings(text.as_bytes()) {
        tracing::warn!(policy = name, warning = warning.to_string(), "a policy means less than on MinIO");
    }
    Ok(text)
}

/// Extends each `Deny` to the actions for versions, which it covers on MinIO.
pub(crate) fn with_versions_denied(mut text: String) -> String {
    for warning in dialect_warnings(text.as_bytes()) {
        if let DialectWarning::VersionsNotDenied { denied, missing } = warning {
            text = changed(&text, |statement| deny_too(statement, denied, missing));
        }
    }
    text
}

fn changed(text: &str, change: impl Fn(&mut Statement)) -> String {
    let mut policy: Value = serde_json::from_str(text).unwrap_or_default();
    let statements = match policy.get_mut("Statement") {
        Some(Value::Array(all)) => all.as_mut_slice(),
        one => one.map(std::slice::from_mut).unwrap_or_default(),
    };
    statements.iter_mut().filter_map(Value::as_object_mut).for_each(change);
    policy.to_string()
}

fn actions(statement: &Statement) -> Vec<&str> {
    match statement.get("Action") {
        Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
        one => one.and_then(Value::as_str).into_iter().collect(),
    }
}

/// Mends what MinIO accepts and IAM refuses: any `Sid`, a principal, and `admin:` or `kms:` without a resource.
pub(super) fn mend_grammar(statement: &mut Statement) {
    statement.remove("Sid");
    let everyone = [json!("*"), json!({"AWS": "*"}), json!({"AWS": ["*"]})];
    statement.retain(|name, value| name != "Principal" || !everyone.contains(value));
    let named = actions(statement);
    if !named.is_empty() && named.iter().all(|name| name.starts_with("admin:") || name.starts_with("kms:")) {
        statement.entry("Resource").or_insert_with(|| json!(["*"]));
    }
}

fn deny_too(statement: &mut Statement, denied: &str, missing: &str) {
    let mut named = actions(statement);
    let covers =
        |name: &str| named.iter().any(|text| actions_matching(text).iter().any(|action| action.as_str() == name));
    if statement.get("Effect").is_some_and(|effect| effect == "Deny") && covers(denied) && !covers(missing) {
        named.push(missing);
        let named = json!(named);
        statement.insert("Action".to_owned(), named);
    }
}
