//! Tests with random policies, ACLs and requests. The real evaluator (the "engine") must decide like the simple one in
//! `naive`. A decision made without reading the object must be right for every possible object.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_policy::{
    AccessedResource, Acl, Action, BucketAccess, BucketPolicy, Ceiling, CeilingKind, Decision, ObjectState,
};
use cairn_types::s3::{Grant, Grantee, Group, ObjectOwnership, Permission, PublicAccessBlock};
use proptest::collection::vec;
use proptest::prelude::{Just, Strategy, any, prop_assert_eq, prop_assert_ne, prop_oneof, proptest};
use proptest::sample::{select, subsequence};
use serde_json::json;

use crate::naive::{Bucket, GrantText, IAM_RESOURCE, KeyContent, Not, Request, Requester, Statement, may};
use crate::support::{Caller, canonical, cases, identity_policy, parse_bucket_policy, private_bucket, session};

const ACTIONS: &[&str] = &[
    "s3:GetObject",
    "s3:PutObject",
    "s3:DeleteObject",
    "s3:GetObjectAcl",
    "s3:PutObjectAcl",
    "s3:GetObjectTagging",
    "s3:AbortMultipartUpload",
    "s3:PutObjectLegalHold",
    "s3:ListBucket",
    "s3:PutBucketAcl",
    "s3:GetBucketPolicy",
    "s3:DeleteBucket",
    "iam:CreateAccessKey",
];
/// Action patterns for the random policies. Requests use `ACTIONS`.
const NAMED_ACTIONS: &[&str] = &[
    "*",
    "s3:*",
    "s3:Get*",
    "S3:getobject",
    "s3:*Object*",
    "s3:Put*",
    "iam:Create*",
    "s3:DeleteObject",
    "s3:ListBucket",
    "s3:?*Bucket*",
    "s3:GetBucketPolicy",
    "s3:AbortMultipartUpload",
];
const RESOURCES: &[&str] = &[
    "arn:aws:s3:::examplebucket",
    "arn:aws:s3:::examplebucket/*",
    "arn:aws:s3:::examplebucket/a*",
    "arn:aws:s3:::examplebucket/?b",
    "arn:aws:iam::*:user/${aws:username}",
    "arn:aws:s3:::examplebucket/${aws:username}",
    "arn:aws:s3:::examplebucket/${s3:x-amz-acl}*",
    "arn:aws:s3:::examplebucket/${s3:ExistingObjectTag/t}*",
];
const PRINCIPALS: &[&str] = &[
    "*",
    "111111111111",
    "222222222222",
    "arn:aws:iam::111111111111:role/ab",
    "arn:aws:iam::222222222222:role/ab",
    "arn:aws:sts::111111111111:assumed-role/ab/s",
    "arn:aws:iam::222222222222:root",
    "arn:aws:iam::111111111111:user/ab",
    "arn:aws:iam::222222222222:user/ab",
    "arn:aws:iam::333333333333:user/x",
];
const KEYS: &[&str] = &["s3:x-amz-acl", "s3:prefix", "aws:username", "s3:ExistingObjectTag/t"];
/// Values for the conditions in policies.
const VALUES: &[&str] = &["a", "ab", "a*", "", "${aws:username}", "*b"];
/// Values for the condition keys in requests.
const SAID: &[&str] = &["a", "ab", "*", "7", "11", "xab"];

fn not() -> impl Strategy<Value = Not> {
    prop_oneof![4 => Just(Not::No), 1 => Just(Not::Yes)]
}

fn some_of(all: &'static [&'static str]) -> impl Strategy<Value = Vec<&'static str>> {
    subsequence(all, 1..=3)
}

fn condition() -> impl Strategy<Value = (String, &'static str, Vec<&'static str>)> {
    let prefix = select(&["", "", "ForAllValues:", "ForAnyValue:"][..]);
    let suffix = select(&["", "", "IfExists"][..]);
    let text = select(&["StringEquals", "StringNotEquals", "StringLike", "StringNotLike"][..]);
    let texts = (prefix.clone(), text, suffix.clone(), some_of(VALUES));
    let numbers = (prefix, suffix, subsequence(&["7", "10"][..], 1..=2));
    let tests = prop_oneof![
        4 => texts.prop_map(|(prefix, name, suffix, values)| (format!("{prefix}{name}{suffix}"), values)),
        1 => numbers.prop_map(|(prefix, suffix, values)| (format!("{prefix}NumericLessThan{suffix}"), values)),
        1 => subsequence(&["true", "false"][..], 1..=2).prop_map(|values| ("Null".to_owned(), values)),
    ];
    (tests, select(KEYS)).prop_map(|((operator, values), key)| (operator, key, values))
}

/// Generates a statement for a bucket policy if `of_bucket` is set, and otherwise for the policy of a user.
fn statement(of_bucket: bool) -> impl Strategy<Value = Statement> {
    let principals = (not(), some_of(PRINCIPALS));
    // JSON keys must be unique, so drop conditions that repeat the same operator and key.
    let conditions = vec(condition(), 1..3).prop_map(|mut conditions| {
        let mut seen = BTreeSet::new();
        conditions.retain(|(operator, key, _)| seen.insert((operator.clone(), *key)));
        conditions
    });
    let conditions = prop_oneof![2 => Just(Vec::new()), 1 => conditions];
    let what = ((not(), some_of(NAMED_ACTIONS)), (not(), some_of(RESOURCES)));
    (any::<bool>(), principals, what, conditions).prop_map(move |(denies, principals, what, conditions)| {
        let (not, named) = principals;
        // `NotPrincipal` is only valid with `Deny`.
        let not = if denies { not } else { Not::No };
        Statement {
            denies,
            principals: of_bucket.then_some((not, named)),
            actions: what.0,
            resources: what.1,
            conditions,
        }
    })
}

/// Returns statements that are valid in a bucket's policy. For example, an action on objects needs a resource that
/// names objects.
fn bucket_statements() -> impl Strategy<Value = Vec<Statement>> {
    vec(statement(true), 0..5).prop_map(|mut statements| {
        statements.retain(|statement| parse_bucket_policy(&document(std::slice::from_ref(statement))).is_ok());
        statements
    })
}

fn document(statements: &[Statement]) -> String {
    let statements = statements.iter().map(Statement::document).collect::<Vec<_>>();
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

fn grants() -> impl Strategy<Value = Vec<GrantText>> {
    let grantee = select(&["a", "b", "c", "AllUsers", "AuthenticatedUsers", "LogDelivery"][..]);
    vec((grantee, select(&["READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL"][..])), 0..3)
}

fn content() -> impl Strategy<Value = KeyContent> {
    let owner = select(&['a', 'b'][..]);
    let tag = proptest::option::of(select(&["a", "ab"][..]));
    prop_oneof![
        1 => Just(KeyContent::Nothing),
        3 => (owner, proptest::option::of(grants()), tag)
            .prop_map(|(owner, grants, tag)| KeyContent::Object { owner, grants, tag }),
        1 => proptest::option::of(select(&['a', 'b', 'c'][..])).prop_map(|initiator| KeyContent::Upload { initiator }),
    ]
}

fn requester() -> impl Strategy<Value = Requester> {
    let ceiling = || proptest::option::weighted(0.25, vec(statement(false), 1..3));
    let account = proptest::option::weighted(0.9, select(&['a', 'b', 'c'][..]));
    (account, 0..3, [ceiling(), ceiling(), ceiling()]).prop_map(|(account, kind, [boundary, session, narrowing])| {
        let user = (kind > 0 && account.is_some()).then_some("ab");
        let is_role = kind == 2 && user.is_some();
        let session_policy = session.filter(|_| is_role);
        Requester {
            account,
            user,
            is_role,
            boundary: user.and(boundary),
            session_policy,
            narrowing: account.and(narrowing),
        }
    })
}

fn request() -> impl Strategy<Value = Request> {
    let said = |key| vec(select(SAID), 0..3).prop_map(move |values| (key, values));
    (requester(), select(ACTIONS), select(&["ab", "b", "a/x"][..]), said("s3:x-amz-acl"), said("s3:prefix")).prop_map(
        |(requester, action, key, x, y)| {
            let is_about_bucket = action.contains("Bucket") || action.starts_with("iam:");
            Request { requester, action, key: (!is_about_bucket).then_some(key), says: vec![x, y] }
        },
    )
}

fn bucket() -> impl Strategy<Value = Bucket> {
    let switches = (vec(any::<bool>(), 3), proptest::bool::weighted(0.2));
    (bucket_statements(), grants(), switches).prop_map(|(policy, grants, (switches, acls_are_off))| Bucket {
        is_public: parse_bucket_policy(&document(&policy)).is_ok_and(|policy| policy.is_public()),
        policy,
        grants,
        acls_are_off,
        ignores_public_acls: switches[0] && switches[1],
        restricts: switches[2] && switches[1],
    })
}

fn acl(grants: &[GrantText]) -> Acl {
    let grant = |(grantee, permission): &GrantText| Grant {
        grantee: match *grantee {
            "AllUsers" => Grantee::Group(Group::AllUsers),
            "AuthenticatedUsers" => Grantee::Group(Group::AuthenticatedUsers),
            "LogDelivery" => Grantee::Group(Group::LogDelivery),
            account => Grantee::Account(canonical(account.chars().next().expect("a letter"))),
        },
        permission: Permission::from_name(permission).expect("a permission"),
    };
    Acl::new(grants.iter().map(grant).collect()).expect("few grants")
}

/// A request of the naive evaluator, converted to the types of the real one.
struct Engine {
    caller: Caller,
    bucket: BucketAccess,
    action: Action,
    key: Option<&'static str>,
}

impl Engine {
    fn new(request: &Request, own: &[Statement], bucket: &Bucket) -> Self {
        let mut caller = match (request.requester.account, request.requester.user) {
            (None, _) => Caller::anonymous(),
            (Some(account), None) => Caller::account(account),
            (Some(account), Some(name)) if request.requester.is_role => Caller::new(session(account, name)),
            (Some(account), Some(name)) => Caller::user(account, name),
        };
        let Requester { boundary, session_policy, narrowing, .. } = &request.requester;
        for (kind, policy) in [
            (CeilingKind::Boundary, boundary),
            (CeilingKind::Session, session_policy),
            (CeilingKind::Narrowing, narrowing),
        ] {
            let policy = policy.as_ref().map(|policy| serde_json::from_str(&document(policy)).expect("JSON"));
            caller.ceilings.extend(policy.map(|policy| Ceiling { kind, policies: vec![identity_policy(&policy)] }));
        }
        for (key, values) in &request.says {
            caller = values.iter().fold(caller, |caller, value| caller.says(key, value));
        }
        if request.requester.user.is_some() && !own.is_empty() {
            // The statements are spread over two policies, which must make no difference.
            let (first, rest) = own.split_at(own.len() / 2);
            for part in [first, rest].into_iter().filter(|part| !part.is_empty()) {
                caller.policies.push(identity_policy(&serde_json::from_str(&document(part)).expect("JSON")));
            }
        }
        let policy: Option<Arc<BucketPolicy>> = (!bucket.policy.is_empty())
            .then(|| parse_bucket_policy(&document(&bucket.policy)).expect("a policy").into());
        let access = BucketAccess {
            policy,
            acl: Some(acl(&bucket.grants)),
            ownership: if bucket.acls_are_off {
                ObjectOwnership::BucketOwnerEnforced
            } else {
                ObjectOwnership::ObjectWriter
            },
            public_access_block: PublicAccessBlock {
                ignore_public_acls: bucket.ignores_public_acls,
                restrict_public_buckets: bucket.restricts,
                ..PublicAccessBlock::default()
            },
            ..private_bucket()
        };
        let action = *Action::ALL.iter().find(|action| action.as_str() == request.action).expect("an action");
        Self { caller, bucket: access, action, key: request.key }
    }

    fn decide(&self, state: ObjectState<'_>) -> Decision {
        match self.key {
            None if self.action == Action::CreateAccessKey => {
                self.caller.ask(self.action, AccessedResource::Named(IAM_RESOURCE))
            }
            None => self.caller.ask(self.action, AccessedResource::Bucket(&self.bucket)),
            Some(key) => self.caller.ask_object(self.action, &self.bucket, key, state),
        }
    }

    fn decide_with(&self, content: &KeyContent) -> Decision {
        match content {
            KeyContent::Nothing => self.decide(ObjectState::Absent),
            KeyContent::Upload { initiator } => {
                let initiator = initiator.map(canonical);
                self.decide(ObjectState::Upload { initiator: initiator.as_ref() })
            }
            KeyContent::Object { owner, grants, tag } => {
                let (owner, acl) = (canonical(*owner), grants.as_deref().map(acl));
                let state = ObjectState::Present { owner: &owner, acl: acl.as_ref() };
                let mut tagged = Self { caller: self.caller.clone(), bucket: self.bucket.clone(), ..*self };
                if let Some(tag) = tag {
                    tagged.caller = tagged.caller.says("s3:ExistingObjectTag/t", tag);
                }
                tagged.decide(state)
            }
        }
    }
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn the_engine_agrees_with_the_naive_evaluator(
        request in request(), own in vec(statement(false), 0..4), bucket in bucket(), content in content(),
    ) {
        let own = if request.requester.user.is_some() { own } else { Vec::new() };
        let content = if request.key.is_some() { content } else { KeyContent::Nothing };
        let decision = Engine::new(&request, &own, &bucket).decide_with(&content);
        prop_assert_ne!(decision, Decision::NeedsObject);
        prop_assert_eq!(decision.is_allowed(), may(&request, &own, &bucket, &content), "{:?}", decision);
    }

    #[test]
    fn a_decision_without_the_object_holds_for_every_object(
        request in request(), own in vec(statement(false), 0..3), bucket in bucket(), contents in vec(content(), 8),
    ) {
        let engine = Engine::new(&request, &own, &bucket);
        let decision = engine.decide(ObjectState::Unread);
        let is_possible = |content: &&KeyContent| match content {
            KeyContent::Nothing => true,
            KeyContent::Object { .. } => request.key.is_some(),
            // A caller that asks about an upload passes `ObjectState::Upload`, never `Unread`.
            KeyContent::Upload { .. } => false,
        };
        for content in contents.iter().filter(is_possible) {
            if decision != Decision::NeedsObject {
                prop_assert_eq!(decision.is_allowed(), engine.decide_with(content).is_allowed(), "{:?}", content);
            }
        }
    }

    #[test]
    fn parsing_arbitrary_input_never_panics(bytes in any::<Vec<u8>>(), text in "[{}\\[\\]\",:a-zA-Z0-9$*?/ ]{0,200}") {
        let _ = parse_bucket_policy(&text);
        let _ = parse_bucket_policy(&format!(r#"{{"Statement":{{"Effect":"Allow","Resource":"{text}"}}}}"#));
        let _ = cairn_policy::IdentityPolicy::parse(&bytes);
    }
}
