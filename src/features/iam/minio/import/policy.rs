//! Rewrites a policy so that it decides S3 requests here as it did on MinIO, and allows nothing else.

use std::collections::BTreeSet;

use cairn_model::admin::AdminError;
use cairn_policy::{IdentityPolicy, PolicyError, actions_matching};
use serde_json::{Value, json};

use super::differences::complete_identity_policy;
use crate::minio::dialect::{Statement, mend_grammar};

/// On MinIO, the first action of each pair also covers the requests that need the second one here.
const COVERED: [(&str, &str); 7] = [
    ("s3:GetObject", "s3:GetObjectVersion"),
    ("s3:DeleteObject", "s3:DeleteObjectVersion"),
    ("s3:ListBucket", "s3:ListBucketVersions"),
    ("s3:GetObjectTagging", "s3:GetObjectVersionTagging"),
    ("s3:PutObjectTagging", "s3:PutObjectVersionTagging"),
    ("s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"),
    ("s3:PutBucketPolicy", "s3:PutBucketAcl"),
];

/// The result does not depend on the order within lists, which differs between two exports.
pub(super) fn translate(document: &str, notes: &mut Vec<String>) -> Result<String, AdminError> {
    // `Value` would hide a repeated key, and with it perhaps a `Deny`.
    if let Err(error @ (PolicyError::Json { .. } | PolicyError::FirstByte | PolicyError::IdentityPolicyTooLarge)) =
        IdentityPolicy::parse(document.as_bytes())
    {
        return Err(AdminError::BadPolicy(error));
    }
    let malformed = || AdminError::Invalid("the policy is not as MinIO writes it".to_owned());
    // The id of a user on MinIO is its name.
    let mut policy: Value =
        serde_json::from_str(&document.replace("aws:userid", "aws:username")).map_err(|_| malformed())?;
    sort_texts(&mut policy);
    let (mut kept, mut dropped) = (Vec::new(), BTreeSet::new());
    for statement in items(policy.get("Statement")) {
        let mut statement = statement.as_object().ok_or_else(malformed)?.clone();
        statement.retain(|_, value| !items(Some(value)).is_empty());
        let allows = statement.get("Effect").is_some_and(|effect| effect == "Allow");
        if allows && !confine_to_s3(&mut statement, &mut dropped) {
            continue;
        }
        if !allows && !statement.contains_key("NotResource") {
            statement.entry("Resource").or_insert_with(|| json!(["*"]));
        }
        mend_grammar(&mut statement);
        cover_actions(&mut statement);
        cover_resources(&mut statement, if allows { "Resource" } else { "NotResource" });
        let statement = Value::Object(statement);
        match IdentityPolicy::parse(document_of(std::slice::from_ref(&statement)).as_bytes()) {
            Ok(_) => kept.push(statement),
            Err(error) if allows => notes.push(format!("dropped an Allow statement: {error}")),
            Err(error) => return Err(AdminError::Invalid(format!("a Deny statement cannot be kept: {error}"))),
        }
    }
    if !dropped.is_empty() {
        notes.push(format!("dropped from Allow: {}", Vec::from_iter(dropped).join(", ")));
    }
    complete_identity_policy(&mut kept, notes);
    if kept.is_empty() {
        // A policy needs a statement, and a service account without a policy would get all rights of its parent.
        kept.push(json!({"Effect": "Deny", "Action": ["admin:*"], "Resource": ["*"]}));
        notes.push("the policy allows nothing here".to_owned());
    }
    Ok(document_of(&kept))
}

/// Rewrites a statement of a bucket's policy, which MinIO asks only about anonymous requests. Unlike in the policy of a
/// user, `b/*` does not cover the bucket. Returns `None` if the statement is not as MinIO writes it.
pub fn translate_bucket_statement(statement: &Value) -> Option<Value> {
    let mut statement = statement.as_object()?.clone();
    statement.retain(|_, value| !items(Some(value)).is_empty());
    cover_actions(&mut statement);
    let conditions = statement.entry("Condition").or_insert_with(|| json!({})).as_object_mut()?;
    let equal = conditions.entry("StringEquals").or_insert_with(|| json!({})).as_object_mut()?;
    // MinIO spells this key in lower case, so its own condition stays beside this one.
    let replaced = equal.insert("aws:PrincipalType".to_owned(), json!("Anonymous"));
    replaced.is_none().then_some(Value::Object(statement))
}

/// The version turns on variables, which MinIO replaces in any policy.
fn document_of(statements: &[Value]) -> String {
    format!(r#"{{"Version":"2012-10-17","Statement":{}}}"#, json!(statements))
}

/// Removes all other services from an `Allow`. Returns whether any action is left.
fn confine_to_s3(statement: &mut Statement, dropped: &mut BTreeSet<String>) -> bool {
    const OTHERS: &str = "all actions outside of s3:";
    if !statement.contains_key("Action") {
        dropped.insert(OTHERS.to_owned());
        edit(statement, "NotAction", |except| except.extend(["iam:*", "kms:*", "sts:*"].map(str::to_owned)));
        return true;
    }
    edit(statement, "Action", |actions| {
        if actions.remove("*") {
            actions.extend(["s3:*", OTHERS].map(str::to_owned));
        }
        dropped.extend(actions.iter().filter(|action| !action.starts_with("s3:")).cloned());
        actions.retain(|action| action.starts_with("s3:"));
    });
    !items(statement.get("Action")).is_empty()
}

/// Adds the actions that the named ones include on MinIO.
fn cover_actions(statement: &mut Statement) {
    for element in ["Action", "NotAction"] {
        edit(statement, element, |actions| {
            for (named, covered) in COVERED {
                let has =
                    |name| actions.iter().any(|text| actions_matching(text).iter().any(|one| one.as_str() == name));
                if has(named) && !has(covered) {
                    actions.insert(covered.to_owned());
                }
            }
        });
    }
}

/// Adds the resources that the named ones include on MinIO. A further one in the element `granting` gives more rights.
fn cover_resources(statement: &mut Statement, granting: &str) {
    // MinIO matches a request about the bucket `b` against `b/`, so `b/*` covers the bucket there.
    for element in ["Resource", "NotResource"] {
        let bucket_of = |resource: &String| {
            let (bucket, keys) = resource.split_once('/')?;
            // As a resource of its own, `*-logs` would also match the object `other/a-logs`.
            let is_exact = !keys.is_empty() && !bucket.trim_end_matches('*').contains(['*', '?']);
            (keys.bytes().all(|byte| byte == b'*') && (is_exact || element != granting)).then(|| bucket.to_owned())
        };
        edit(statement, element, |resources| {
            // For MinIO, this is another spelling of `*`.
            if resources.remove("**") {
                resources.insert("*".to_owned());
            }
            resources.extend(resources.clone().iter().filter_map(bucket_of));
        });
    }
}

/// Changes the texts of an element, if the statement has it.
fn edit(statement: &mut Statement, element: &str, change: impl FnOnce(&mut BTreeSet<String>)) {
    if let Some(value) = statement.get_mut(element) {
        let text = |item: &Value| item.as_str().map_or_else(|| item.to_string(), str::to_owned);
        let mut texts = items(Some(value)).iter().map(text).collect();
        change(&mut texts);
        *value = json!(texts);
    }
}

pub(super) fn items(value: Option<&Value>) -> &[Value] {
    match value {
        None | Some(Value::Null) => &[],
        Some(Value::Array(all)) => all,
        Some(one) => std::slice::from_ref(one),
    }
}

fn sort_texts(value: &mut Value) {
    match value {
        Value::Array(all) if all.iter().any(Value::is_object) => all.iter_mut().for_each(sort_texts),
        Value::Array(all) => all.sort_by_cached_key(Value::to_string),
        Value::Object(all) => all.values_mut().for_each(sort_texts),
        _ => {}
    }
}
