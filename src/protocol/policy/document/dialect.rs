//! Finds statements in a user's policy that mean more on MinIO than on AWS. Cairn follows AWS, so such a statement does
//! less than its author may expect.

use std::collections::BTreeSet;

use super::json::Json;
use super::ram;
use crate::action::{Action, ActionScope, ActionSet, actions_matching};
use crate::pattern::Glob;

/// Actions that also cover versions on MinIO, each with the action that AWS uses for versions.
const VERSION_ACTIONS: [(Action, Action); 6] = [
    (Action::GetObject, Action::GetObjectVersion),
    (Action::DeleteObject, Action::DeleteObjectVersion),
    (Action::ListBucket, Action::ListBucketVersions),
    (Action::GetObjectTagging, Action::GetObjectVersionTagging),
    (Action::PutObjectTagging, Action::PutObjectVersionTagging),
    (Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging),
];

/// A part of a valid policy that does less than it seems to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, thiserror::Error)]
pub enum DialectWarning {
    /// MinIO matches an action on the bucket `b` against `b/`, so `b/*` covers the bucket there.
    #[error(
        "{action} on {resource} covers only objects. On MinIO it also covers the bucket, for example its listing. To \
         get that, add the resource {bucket}"
    )]
    ObjectsOnly { action: String, resource: String, bucket: String },
    #[error("{action} has no effect: Cairn has no such action")]
    UnknownAction { action: String },
    #[error(r#"${{...}} is plain text in this policy. To use variables, add "Version": "2012-10-17""#)]
    VariablesWithoutVersion,
    #[error("the Deny of {denied} does not cover requests for versions, as it does on MinIO. Deny {missing} too")]
    VersionsNotDenied { denied: &'static str, missing: &'static str },
    #[error(
        "the Deny on {resource} matches no KMS key. Write arn:aws:kms:REGION:ACCOUNT:key/NAME, or \
         arn:aws:kms:*:*:key/NAME"
    )]
    NoKmsKey { resource: String },
}

/// Returns the warnings for the policy of a user. A document that is not JSON has none, nor has a RAM policy.
pub fn dialect_warnings(document: &[u8]) -> BTreeSet<DialectWarning> {
    let mut warnings = BTreeSet::new();
    let Some(policy) = Json::parse(document).ok().filter(|policy| !ram::is_ram(policy)) else { return warnings };
    if policy.count("${") > 0 && !texts(&policy, "Version").any(|version| version == "2012-10-17") {
        warnings.insert(DialectWarning::VariablesWithoutVersion);
    }
    let statements = policy.items_of("Statement");
    for statement in statements {
        warnings.extend(undenied_versions(statements, statement));
        warnings.extend(unmatched_keys(statement));
        for action in texts(statement, "Action") {
            if is_unknown(statement, action) {
                warnings.insert(DialectWarning::UnknownAction { action: action.to_owned() });
            }
            warnings.extend(uncovered_bucket(statements, statement, action));
        }
    }
    warnings
}

/// Returns whether `action` belongs to S3 or to MinIO, and Cairn lacks it. Policies from AWS often name actions of
/// other services, so those get no warning. The exception is a `Deny` for KMS, which seems to protect something.
fn is_unknown(statement: &Json, action: &str) -> bool {
    let service = action.split(':').next().unwrap_or_default().to_ascii_lowercase();
    (["s3", "admin", "cairn"].contains(&service.as_str()) || (service == "kms" && is_deny(statement)))
        && actions_matching(action).is_empty()
}

/// Warns if `action` includes actions on buckets, and `statement` names all objects of a bucket, while no statement
/// with the same effect applies any of those actions to the bucket itself. If `action` includes the listing, only
/// the listing counts.
fn uncovered_bucket(statements: &[Json], statement: &Json, action: &str) -> Option<DialectWarning> {
    let mut on_buckets: Vec<_> =
        actions_matching(action).iter().filter(|action| action.scope() == ActionScope::Bucket).collect();
    if on_buckets.contains(&Action::ListBucket) {
        on_buckets = vec![Action::ListBucket];
    }
    if on_buckets.is_empty() {
        return None;
    }
    let covers = |other: &Json, bucket: &str| {
        other.items_of("Effect") == statement.items_of("Effect")
            && texts(other, "Resource").any(|pattern| Glob::parse(pattern).matches(bucket))
            && texts(other, "Action").map(actions_matching).any(|set| on_buckets.iter().any(|one| set.contains(*one)))
    };
    texts(statement, "Resource").find_map(|resource| {
        let (bucket, keys) = resource.split_once('/')?;
        let names_all_objects = resource.starts_with("arn:aws:s3:") && keys.bytes().all(|byte| byte == b'*');
        (names_all_objects && !statements.iter().any(|other| covers(other, bucket))).then(|| {
            DialectWarning::ObjectsOnly {
                action: action.to_owned(),
                resource: resource.to_owned(),
                bucket: bucket.to_owned(),
            }
        })
    })
}

/// Warns if `statement` denies an action such as `s3:DeleteObject`, and no statement denies the action for versions in
/// the same cases. An `Allow` is not looked for, because it may be in another policy of the user.
fn undenied_versions(statements: &[Json], statement: &Json) -> Vec<DialectWarning> {
    let denies = |one: &Json, action: Action| is_deny(one) && actions_of(one).contains(action);
    let names = |other: &Json, resource: &str| texts(other, "Resource").any(|text| Glob::parse(text).matches(resource));
    let applies_too = |other: &Json| {
        other.items_of("NotResource") == statement.items_of("NotResource")
            && texts(statement, "Resource").all(|resource| names(other, resource))
            && (other.items_of("Condition").is_empty()
                || other.items_of("Condition") == statement.items_of("Condition"))
    };
    let mut warnings = Vec::new();
    for (plain, versioned) in VERSION_ACTIONS {
        if denies(statement, plain) && !statements.iter().any(|other| denies(other, versioned) && applies_too(other)) {
            warnings.push(DialectWarning::VersionsNotDenied { denied: plain.as_str(), missing: versioned.as_str() });
        }
    }
    warnings
}

/// Warns about the resources of a `Deny` for KMS that can match no key. A resource of another service gets no warning
/// if the statement also names a key, because one statement may serve several services.
fn unmatched_keys(statement: &Json) -> Vec<DialectWarning> {
    let is_for_kms =
        |action: &str| action.to_ascii_lowercase().starts_with("kms:") && !actions_matching(action).is_empty();
    if !is_deny(statement) || !texts(statement, "Action").any(is_for_kms) {
        return Vec::new();
    }
    let names_a_key = texts(statement, "Resource").any(may_name_key);
    texts(statement, "Resource")
        .filter(|resource| !may_name_key(resource) && (!names_a_key || resource.contains(":kms:")))
        .map(|resource| DialectWarning::NoKmsKey { resource: resource.to_owned() })
        .collect()
}

/// Returns whether `resource` could match an ARN of the form `arn:aws:kms:REGION:ACCOUNT:key/NAME`.
fn may_name_key(resource: &str) -> bool {
    let begins_like_a_key = Glob::parse(resource).matches_some_with("arn:aws:kms:");
    let fields: Vec<&str> = resource.split(':').collect();
    match fields[..] {
        // The name of a variable has a colon of its own.
        _ if resource.contains("${") => begins_like_a_key,
        [_, _, service, region, account, name] => {
            begins_like_a_key
                && Glob::parse(service).matches("kms")
                && !region.is_empty()
                && !account.is_empty()
                && Glob::parse(name).matches_some_with("key/")
        }
        // A `*` must stand for the missing fields.
        _ => begins_like_a_key && resource.contains('*') && !resource.contains("::") && !resource.contains("alias/"),
    }
}

fn is_deny(statement: &Json) -> bool {
    texts(statement, "Effect").any(|effect| effect == "Deny")
}

fn actions_of(statement: &Json) -> ActionSet {
    let listed = |name: &str| texts(statement, name).map(actions_matching).fold(ActionSet::default(), ActionSet::union);
    if statement.items_of("NotAction").is_empty() { listed("Action") } else { listed("NotAction").complement() }
}

fn texts<'j>(json: &'j Json, name: &str) -> impl Iterator<Item = &'j str> + use<'j> {
    json.items_of(name).iter().filter_map(Json::as_text)
}

#[cfg(test)]
mod tests {
    use super::{DialectWarning, dialect_warnings};

    /// Returns the warnings for statements that are written as `EFFECT ACTION BUCKET_AND_KEYS`.
    fn warnings(statements: &[&str]) -> Vec<DialectWarning> {
        let statement = |text: &&str| {
            let words: Vec<_> = text.split(' ').collect();
            let resource = format!("arn:aws:s3:::{}", words[2]);
            serde_json::json!({"Effect": words[0], "Action": words[1], "Resource": [resource]})
        };
        let policy = serde_json::json!({"Statement": statements.iter().map(statement).collect::<Vec<_>>()});
        dialect_warnings(policy.to_string().as_bytes()).into_iter().collect()
    }

    #[test]
    fn actions_on_a_bucket_need_the_arn_of_the_bucket() {
        for statements in [
            &["Allow s3:* b/*"][..],
            &["Allow s3:ListBucket b/*", "Allow s3:GetBucketLocation b"],
            &["Allow s3:* b/*", "Allow s3:ListBucket other"],
            &["Allow s3:* b/*", "Allow s3:GetBucketLocation *", "Allow s3:ListAllMyBuckets *"],
            &["Deny s3:* b/*", "Allow s3:* *"],
        ] {
            let found = warnings(statements);
            let is_about_b =
                matches!(&found[..], [DialectWarning::ObjectsOnly { bucket, .. }] if bucket == "arn:aws:s3:::b");
            assert!(is_about_b, "{statements:?}: {found:?}");
        }
    }

    #[test]
    fn a_deny_must_name_the_action_for_versions_too() {
        for (denied, missing) in [
            ("s3:GetObject", "s3:GetObjectVersion"),
            ("s3:DeleteObject", "s3:DeleteObjectVersion"),
            ("s3:ListBucket", "s3:ListBucketVersions"),
        ] {
            let expected = [DialectWarning::VersionsNotDenied { denied, missing }];
            let deny = format!("Deny {denied} b*");
            assert_eq!(warnings(&["Allow s3:* *", deny.as_str()]), expected);
            assert_eq!(warnings(&[deny.as_str(), format!("Deny {missing} other*").as_str()]), expected);
            assert_eq!(warnings(&[deny.as_str(), format!("Deny {missing} *").as_str()]), []);
            assert_eq!(warnings(&[format!("Deny {denied}* b*").as_str()]), []);
        }
    }

    #[test]
    fn a_policy_in_the_dialect_of_aws_gets_no_warning() {
        for statements in [
            &["Allow s3:* b/*", "Allow s3:ListBucket b"][..],
            &["Allow s3:* b/*", "Allow s3:List* *"],
            &["Allow s3:* b*"],
            &["Allow s3:* b/home/*"],
            &["Allow s3:GetObject b/*", "Allow kms:Encrypt *", "Allow ec2:* *"],
        ] {
            assert_eq!(warnings(statements), [], "{statements:?}");
        }
    }

    #[test]
    fn actions_and_variables_without_effect_are_named() {
        for (effect, action) in [("Allow", "admin:*"), ("Allow", "s3:HeadBucket"), ("Deny", "kms:Encrypt")] {
            let expected = DialectWarning::UnknownAction { action: action.to_owned() };
            assert_eq!(warnings(&[&format!("{effect} {action} *")]), [expected]);
        }
        assert_eq!(warnings(&["Allow s3:GetObject b/${aws:username}/*"]), [DialectWarning::VariablesWithoutVersion]);
    }

    #[test]
    fn a_deny_for_kms_must_be_able_to_match_a_key() {
        let found = |resources: &[&str]| -> Vec<DialectWarning> {
            let policy = serde_json::json!({"Statement": {"Effect": "Deny", "Action": "kms:*", "Resource": resources}});
            dialect_warnings(policy.to_string().as_bytes()).into_iter().collect()
        };
        for resource in [
            "arn:aws:kms:::k1",
            "arn:aws:kms:::*",
            "arn:aws:kms:*:*:alias/k1",
            "arn:aws:kms:*:alias/k1",
            "arn:aws:s3:::*",
        ] {
            assert_eq!(found(&[resource]), [DialectWarning::NoKmsKey { resource: resource.to_owned() }]);
        }
        for resource in
            ["*", "arn:aws:kms:*", "arn:aws:kms:*:key/k1", "arn:aws:kms:*:*:*", "arn:aws:kms:eu-1:111122223333:key/k1"]
        {
            assert_eq!(found(&[resource, "arn:aws:s3:::b"]), [], "{resource}");
        }
    }
}
