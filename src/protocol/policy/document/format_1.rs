//! Finds the parts of a policy that a release with format 1 cannot read.
//!
//! A gateway closes a bucket or a user whose stored policy it cannot read. So such a policy must not be stored while a
//! process of that release can still run.

use super::PolicyError;
use super::json::Json;
use super::ram;
use crate::action::{Action, actions_matching};
use crate::condition::Instant;
use crate::{ConditionKey, Fact};

const KEYS_OF_FORMAT_2: [&str; 3] = ["s3:if-match", "s3:if-none-match", "s3:objectcreationoperation"];

/// Checks that a release with format 1 can read a valid policy of a bucket or user.
///
/// # Errors
/// [`PolicyError::NeedsFormat2`]
pub fn require_format_1(document: &[u8]) -> Result<(), PolicyError> {
    let policy = Json::parse(document)?;
    if ram::is_ram(&policy) {
        return Err(PolicyError::NeedsFormat2 { text: r#""Version": "1""#.to_owned() });
    }
    if !policy.items_of("ID").is_empty() {
        return Err(PolicyError::NeedsFormat2 { text: "ID".to_owned() });
    }
    match policy.items_of("Statement").iter().find_map(text_of_format_2) {
        Some(text) => Err(PolicyError::NeedsFormat2 { text: text.to_owned() }),
        None => Ok(()),
    }
}

fn text_of_format_2(statement: &Json) -> Option<&str> {
    for (operator, tests) in statement.items_of("Condition").iter().flat_map(Json::entries) {
        for (key, values) in tests.entries() {
            if is_new_key(key) {
                return Some(key);
            }
            let is_new_date = |text| operator.contains("Date") && Instant::parse_strict(text).is_none();
            let mut texts = values.items().iter().filter_map(Json::as_text);
            if let Some(text) = texts.find(|text| is_new_date(*text) || has_new_variable(text)) {
                return Some(text);
            }
        }
    }
    let resources = statement.items_of("Resource").iter().chain(statement.items_of("NotResource"));
    let variable = resources.filter_map(Json::as_text).find(|text| has_new_variable(text));
    variable.or_else(|| new_bucket_action(statement)).or_else(|| ldap_user(statement))
}

fn ldap_user(statement: &Json) -> Option<&str> {
    let principals = statement.items_of("Principal").iter().chain(statement.items_of("NotPrincipal"));
    principals.flat_map(|kinds| kinds.items_of("AWS")).filter_map(Json::as_text).find(|arn| arn.contains(":ldap-user/"))
}

/// Finds an action that format 1 would refuse in a bucket's policy. A user's policy may name unknown actions.
fn new_bucket_action(statement: &Json) -> Option<&str> {
    statement.items_of("Principal").iter().chain(statement.items_of("NotPrincipal")).next()?;
    let actions = statement.items_of("Action").iter().chain(statement.items_of("NotAction"));
    let is_new = |action| {
        matches!(
            action,
            Action::UpdateObjectEncryption
                | Action::GetBucketInfo
                | Action::GetBucketStat
                | Action::ListenBucketNotification
                | Action::GetBucketReferer
                | Action::PutBucketReferer
                | Action::GetStyle
                | Action::PutStyle
                | Action::DeleteStyle
        )
    };
    actions.filter_map(Json::as_text).find(|text| actions_matching(text).iter().all(is_new))
}

fn is_new_key(name: &str) -> bool {
    let is_new = |key: ConditionKey| {
        key.fact().is_of_identity_call()
            || matches!(
                key.fact(),
                Fact::Claim(_)
                    | Fact::Compartment
                    | Fact::AccessKeyId
                    | Fact::BucketTag
                    | Fact::OssBucketAcl
                    | Fact::OssObjectAcl
            )
    };
    ConditionKey::parse(name).is_some_and(is_new) || KEYS_OF_FORMAT_2.iter().any(|key| key.eq_ignore_ascii_case(name))
}

fn has_new_variable(text: &str) -> bool {
    text.split("${").skip(1).filter_map(|rest| rest.split(['}', ',']).next()).any(|name| is_new_key(name.trim()))
}

#[cfg(test)]
mod tests {
    use super::{PolicyError, require_format_1};

    #[test]
    fn new_keys_and_new_forms_of_dates_need_format_2() {
        for (element, refused) in [
            (r#""Condition":{"Null":{"s3:If-None-Match":true}}"#, Some("s3:If-None-Match")),
            (r#""Condition":{"Bool":{"s3:ObjectCreationOperation":"true"}}"#, Some("s3:ObjectCreationOperation")),
            (
                r#""Condition":{"DateLessThan":{"aws:CurrentTime":["2030","2030-01-01 00:00Z"]}}"#,
                Some("2030-01-01 00:00Z"),
            ),
            (r#""Condition":{"StringEquals":{"aws:Referer":"${ s3:if-match, 'a'}"}}"#, Some("${ s3:if-match, 'a'}")),
            (r#""NotResource":"arn:aws:s3:::b/${s3:if-match}""#, Some("arn:aws:s3:::b/${s3:if-match}")),
            (r#""Condition":{"DateLessThan":{"aws:CurrentTime":"2030-01-01T00:00Z"}}"#, None),
            (r#""Condition":{"StringEquals":{"aws:Referer":["2030-01-01 00:00Z","s3:if-match"]}}"#, None),
            (r#""Principal":{"AWS":["*","arn:aws:sts::1:ldap-user/a"]}"#, Some("arn:aws:sts::1:ldap-user/a")),
            (r#""Condition":{"StringLike":{"cairn:Compartment":"/a/*"}}"#, Some("cairn:Compartment")),
            (r#""Resource":"arn:aws:s3:::b/${aws:username}""#, None),
        ] {
            let document = format!(r#"{{"Statement":[{{{element}}}]}}"#);
            let expected = refused.map(|text| PolicyError::NeedsFormat2 { text: text.to_owned() });
            assert_eq!(require_format_1(document.as_bytes()).err(), expected, "{element}");
        }
    }

    #[test]
    fn the_id_in_the_spelling_of_minio_needs_format_2() {
        let expected = PolicyError::NeedsFormat2 { text: "ID".to_owned() };
        assert_eq!(require_format_1(br#"{"ID":"a","Statement":[]}"#), Err(expected));
        assert_eq!(require_format_1(br#"{"Id":"a","Statement":[]}"#), Ok(()));
    }
}
