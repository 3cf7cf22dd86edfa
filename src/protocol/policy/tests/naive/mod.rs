//! A simple second implementation of access decisions. Tests compare its answers with those of the real implementation.
//! This implementation is written from the rules alone: nothing is compiled, and texts are matched by trying all
//! possibilities.

use serde_json::{Value as Json, json};

/// A random statement.
#[derive(Clone, Debug)]
pub(crate) struct Statement {
    pub(crate) denies: bool,
    /// `None` in a user's policy.
    pub(crate) principals: Option<(Not, Vec<&'static str>)>,
    pub(crate) actions: (Not, Vec<&'static str>),
    pub(crate) resources: (Not, Vec<&'static str>),
    pub(crate) conditions: Vec<(String, &'static str, Vec<&'static str>)>,
}

/// Whether an element is negated, such as `NotAction`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Not {
    No,
    Yes,
}

impl Statement {
    pub(crate) fn document(&self) -> Json {
        let name = |not: Not, name: &str| if not == Not::Yes { format!("Not{name}") } else { name.to_owned() };
        let mut statement = json!({"Effect": if self.denies { "Deny" } else { "Allow" }});
        statement[name(self.actions.0, "Action")] = json!(self.actions.1);
        statement[name(self.resources.0, "Resource")] = json!(self.resources.1);
        if let Some((not, principals)) = &self.principals {
            statement[name(*not, "Principal")] = json!({"AWS": principals});
        }
        for (operator, key, values) in &self.conditions {
            statement["Condition"][operator][key] = json!(values);
        }
        statement
    }
}

/// The caller.
#[derive(Clone, Debug)]
pub(crate) struct Requester {
    /// `a`, `b` or `c`. `None` for an anonymous caller.
    pub(crate) account: Option<char>,
    /// The user's name. `None` for the account itself.
    pub(crate) user: Option<&'static str>,
    /// Whether `user` names a role, whose session `s` is the caller.
    pub(crate) is_role: bool,
    pub(crate) boundary: Option<Vec<Statement>>,
    pub(crate) session_policy: Option<Vec<Statement>>,
    pub(crate) narrowing: Option<Vec<Statement>>,
}

impl Requester {
    fn number(&self) -> Option<String> {
        self.account.map(|account| ((account as u8 - b'a' + b'1') as char).to_string().repeat(12))
    }
}

/// A request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) requester: Requester,
    pub(crate) action: &'static str,
    /// `None` if the action works on the bucket.
    pub(crate) key: Option<&'static str>,
    /// Condition keys with their values.
    pub(crate) says: Vec<(&'static str, Vec<&'static str>)>,
}

/// Grantee and permission.
pub(crate) type GrantText = (&'static str, &'static str);

/// The object or upload that is stored under the request's object key, if any.
#[derive(Clone, Debug)]
pub(crate) enum KeyContent {
    Nothing,
    Object { owner: char, grants: Option<Vec<GrantText>>, tag: Option<&'static str> },
    Upload { initiator: Option<char> },
}

/// A bucket of account `a`.
#[derive(Clone, Debug)]
pub(crate) struct Bucket {
    pub(crate) policy: Vec<Statement>,
    pub(crate) grants: Vec<GrantText>,
    pub(crate) acls_are_off: bool,
    pub(crate) ignores_public_acls: bool,
    /// The setting `RestrictPublicBuckets`: a public policy then allows nothing to callers outside account `a`.
    pub(crate) restricts: bool,
    /// Whether the policy is public. The real evaluator computes this, and `public_access.rs` tests it separately.
    pub(crate) is_public: bool,
}

pub(crate) const IAM_RESOURCE: &str = "arn:aws:iam::111111111111:user/ab";
const OBJECT_OWNER_ACTIONS: &[&str] =
    &["s3:GetObject", "s3:GetObjectAcl", "s3:PutObjectAcl", "s3:GetObjectTagging", "s3:PutObjectTagging"];
/// The level of a rule that names the caller's role. Level 2 outranks it.
const ROLE_LEVEL: u8 = 3;
const POLICY_ACTIONS: &[&str] = &["s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy"];

/// Returns whether the request is allowed.
pub(crate) fn may(request: &Request, own_policies: &[Statement], bucket: &Bucket, content: &KeyContent) -> bool {
    let requester = &request.requester;
    let is_root = requester.account.is_some() && requester.user.is_none();
    let of_policy = POLICY_ACTIONS.contains(&request.action);
    let applies = |statement: &&Statement| match_level(statement, request, content) > 0;
    let own_denies = own_policies.iter().filter(|statement| statement.denies).any(|statement| applies(&statement));
    let bucket_denies = bucket.policy.iter().filter(|statement| statement.denies).any(|statement| applies(&statement));
    let says = |policy: &[Statement], denies: bool| policy.iter().any(|s| s.denies == denies && applies(&s));
    let permits = |ceiling: &Option<Vec<Statement>>| ceiling.as_ref().is_none_or(|policy| says(policy, false));
    let ceilings = [&requester.boundary, &requester.session_policy, &requester.narrowing];
    if ceilings.into_iter().flatten().any(|policy| says(policy, true)) || !permits(&requester.narrowing) {
        return false;
    }
    let is_within = permits(&requester.boundary) && permits(&requester.session_policy);
    if request.action.starts_with("iam:") {
        return !own_denies && (is_root || says(own_policies, false) && is_within);
    }
    let is_whole_root = is_root && ceilings.into_iter().all(Option::is_none);
    if own_denies || bucket_denies && !(is_whole_root && requester.account == Some('a') && of_policy) {
        return false;
    }
    if requester.account.is_none() && matches!(content, KeyContent::Upload { .. }) {
        return false;
    }
    // The account that controls access: the object's owner for some actions, and otherwise the bucket's owner.
    let governor = match content {
        KeyContent::Object { owner, .. } if OBJECT_OWNER_ACTIONS.contains(&request.action) && !bucket.acls_are_off => {
            *owner
        }
        _ => 'a',
    };
    let own_allows = is_root || own_policies.iter().filter(|statement| !statement.denies).any(|s| applies(&s));
    let resource_grants = resource_grants(request, bucket, content, governor);
    // Level 2 means that a rule names the caller or everybody, not just the caller's account.
    if requester.account == Some(governor) {
        return (own_allows || resource_grants.contains(&ROLE_LEVEL)) && is_within || resource_grants.contains(&2);
    }
    let resource_allows =
        if requester.account.is_some() { !resource_grants.is_empty() } else { resource_grants.contains(&2) };
    resource_allows && is_within && (own_allows || requester.account.is_none()) && !of_policy
}

/// Finds the rules that allow the request: statements of the bucket's policy, ACL grants, and the right to abort one's
/// own upload. Returns a level for each rule: 2 if it names the caller or everybody, 1 if it names only the caller's
/// account.
fn resource_grants(request: &Request, bucket: &Bucket, content: &KeyContent, governor: char) -> Vec<u8> {
    let mut resource_grants = Vec::new();
    let is_outsider = request.requester.account != Some('a');
    if governor == 'a' && !(bucket.restricts && bucket.is_public && is_outsider) {
        resource_grants.extend(
            bucket.policy.iter().filter(|statement| !statement.denies).map(|s| match_level(s, request, content)),
        );
    }
    if !bucket.acls_are_off {
        if governor == 'a' && may_use_bucket_acl(request, content) {
            resource_grants.extend(granted(request, &bucket.grants, bucket, permission_on_bucket(request.action)));
        }
        if let KeyContent::Object { grants: Some(grants), .. } = content {
            resource_grants.extend(granted(request, grants, bucket, permission_on_object(request.action)));
        }
    }
    if let KeyContent::Upload { initiator: Some(initiator) } = content {
        let is_about = request.action == "s3:AbortMultipartUpload" && request.requester.account == Some(*initiator);
        resource_grants.extend(is_about.then_some(1));
    }
    resource_grants.retain(|level| *level > 0);
    resource_grants
}

fn may_use_bucket_acl(request: &Request, content: &KeyContent) -> bool {
    match (request.action, content) {
        ("s3:PutObject", KeyContent::Object { grants: Some(_), .. }) => request.requester.account.is_some(),
        ("s3:DeleteObject", KeyContent::Object { owner, .. }) => request.requester.account == Some(*owner),
        ("s3:PutObjectAcl" | "s3:PutObjectTagging", KeyContent::Object { .. }) => false,
        _ => true,
    }
}

fn permission_on_bucket(action: &str) -> &'static str {
    match action {
        "s3:ListBucket" => "READ",
        "s3:PutObject" | "s3:DeleteObject" | "s3:PutObjectAcl" | "s3:PutObjectTagging" => "WRITE",
        "s3:PutBucketAcl" => "WRITE_ACP",
        _ => "none",
    }
}

fn permission_on_object(action: &str) -> &'static str {
    match action {
        "s3:GetObject" => "READ",
        "s3:GetObjectAcl" => "READ_ACP",
        "s3:PutObjectAcl" => "WRITE_ACP",
        _ => "none",
    }
}

fn granted(request: &Request, grants: &[GrantText], bucket: &Bucket, wanted: &str) -> Vec<u8> {
    if wanted == "none" {
        return Vec::new();
    }
    let covering = grants.iter().filter(|(_, permission)| *permission == wanted || *permission == "FULL_CONTROL");
    covering
        .map(|(grantee, _)| match (*grantee, request.requester.account) {
            ("AllUsers", _) if !bucket.ignores_public_acls => 2,
            ("AuthenticatedUsers", Some(_)) if !bucket.ignores_public_acls => 2,
            (grantee, Some(account)) if grantee == account.to_string() => 1,
            _ => 0,
        })
        .collect()
}

/// Returns how the statement applies to the request: 2 if it names the caller or everybody, 1 if it names the caller's
/// account, 0 if it does not apply.
fn match_level(statement: &Statement, request: &Request, content: &KeyContent) -> u8 {
    let named = |(not, patterns): &(Not, Vec<&'static str>), text: &str, is_text: bool| {
        let is_named = patterns.iter().any(|pattern| match filled(pattern, request, content) {
            Some(pattern) if is_text => like(&pattern, text),
            Some(pattern) => like(&pattern.to_lowercase(), &text.to_lowercase()),
            None => false,
        });
        is_named != (*not == Not::Yes)
    };
    let arn = match request.key {
        None if request.action.starts_with("iam:") => IAM_RESOURCE.to_owned(),
        None => "arn:aws:s3:::examplebucket".to_owned(),
        Some(key) => format!("arn:aws:s3:::examplebucket/{key}"),
    };
    let conditions = || statement.conditions.iter().all(|condition| holds(condition, request, content));
    if !named(&statement.actions, request.action, false) || !named(&statement.resources, &arn, true) || !conditions() {
        return 0;
    }
    let Some((not, principals)) = &statement.principals else { return 2 };
    let found = principals
        .iter()
        .map(|principal| principal_match_level(principal, &request.requester))
        .max_by_key(|level| (*level == 2, *level))
        .unwrap_or(0);
    match not {
        Not::No => found,
        Not::Yes => {
            if found >= 2 {
                0
            } else {
                2
            }
        }
    }
}

fn principal_match_level(named: &str, requester: &Requester) -> u8 {
    let Some(number) = requester.number() else { return if named == "*" { 2 } else { 0 } };
    let is_account = named == number || named == format!("arn:aws:iam::{number}:root");
    let name = requester.user.unwrap_or_default();
    if requester.is_role && named == format!("arn:aws:iam::{number}:role/{name}") {
        return ROLE_LEVEL;
    }
    let is_user = match requester.is_role {
        true => named == format!("arn:aws:sts::{number}:assumed-role/{name}/s"),
        false => named == format!("arn:aws:iam::{number}:user/{name}"),
    };
    match (named == "*" || is_user, is_account, requester.user) {
        (true, _, _) | (_, true, None) => 2,
        (_, true, Some(_)) => 1,
        (_, false, _) => 0,
    }
}

/// Replaces the variables of a pattern. A star in a variable's value becomes `\u{1}`, so that it is not treated as a
/// wildcard.
fn filled(pattern: &str, request: &Request, content: &KeyContent) -> Option<String> {
    let mut text = pattern.to_owned();
    while let Some(from) = text.find("${") {
        let to = text[from..].find('}')? + from;
        let key = text[from + 2..to].to_owned();
        let values = said(&key, request, content);
        let [value] = values.as_slice() else { return None };
        text.replace_range(from..=to, &value.replace('*', "\u{1}"));
    }
    Some(text)
}

/// Returns the request's values for a condition key.
fn said(key: &str, request: &Request, content: &KeyContent) -> Vec<String> {
    match (key, content) {
        ("aws:username", _) if request.requester.is_role => Vec::new(),
        ("aws:username", _) => request.requester.user.iter().map(|user| (*user).to_owned()).collect(),
        ("s3:ExistingObjectTag/t", KeyContent::Object { tag, .. }) => tag.iter().map(|tag| (*tag).to_owned()).collect(),
        _ => {
            let said = request.says.iter().filter(|(name, _)| *name == key);
            said.flat_map(|(_, values)| values.iter().map(|value| (*value).to_owned())).collect()
        }
    }
}

fn holds(
    (operator, key, wanted): &(String, &'static str, Vec<&'static str>),
    request: &Request,
    content: &KeyContent,
) -> bool {
    let values = said(key, request, content);
    if operator == "Null" {
        return wanted.iter().any(|wanted| (*wanted == "true") == values.is_empty());
    }
    let (prefix, rest) = operator.split_once(':').unwrap_or(("", operator));
    let name = rest.trim_end_matches("IfExists");
    if values.is_empty() && name != rest {
        return true;
    }
    let is_negated = name.contains("Not");
    let positive = name.replace("Not", "");
    let fits = |value: &String| {
        let is_same = wanted.iter().any(|wanted| match (positive.as_str(), filled(wanted, request, content)) {
            (_, None) => false,
            ("StringEquals", Some(wanted)) => wanted.replace('\u{1}', "*") == *value,
            ("StringLike", Some(wanted)) => like(&wanted, value),
            ("NumericLessThan", Some(wanted)) => {
                value.parse::<f64>().is_ok_and(|value| value < wanted.parse().expect("a number"))
            }
            (other, _) => panic!("the naive evaluator does not know {other}"),
        });
        is_same != is_negated
    };
    match (prefix, is_negated) {
        ("ForAllValues", _) => values.iter().all(fits),
        ("ForAnyValue", _) => values.iter().any(fits),
        (_, true) => values.iter().all(fits),
        (_, false) => values.iter().any(fits),
    }
}

fn like(pattern: &str, text: &str) -> bool {
    let (pattern, text) = (pattern.chars().collect::<Vec<_>>(), text.chars().collect::<Vec<_>>());
    fn try_all(pattern: &[char], text: &[char]) -> bool {
        match (pattern.split_first(), text.split_first()) {
            (None, None) => true,
            (None, Some(_)) => false,
            (Some(('*', rest)), _) => (0..=text.len()).any(|skip| try_all(rest, &text[skip..])),
            (Some(('?', rest)), Some((_, text))) => try_all(rest, text),
            (Some(('\u{1}', rest)), Some(('*', text))) => try_all(rest, text),
            (Some((wanted, rest)), Some((found, text))) => wanted == found && try_all(rest, text),
            (Some(_), None) => false,
        }
    }
    try_all(&pattern, &text)
}
