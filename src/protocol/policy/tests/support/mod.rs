//! Accounts, users, buckets and requests for tests. A letter stands for an account: `'a'` has the number 111111111111,
//! `'b'` has 222222222222, and so on.
#![allow(dead_code, reason = "each test uses a part of it")]

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_policy::{
    AccessedResource, Acl, AclTarget, Action, BucketAccess, BucketPolicy, BucketRef, Ceiling, ConditionKey, Decision,
    IdentityPolicy, Issuer, ObjectState, PolicyError, Principal, Question, RequestContext, SessionCaller, Values,
    decide,
};
use cairn_types::s3::CannedAcl;
use cairn_types::{AccountId, BucketName, CanonicalId, ObjectKey};
use serde_json::Value as Json;

/// The account that owns the bucket.
pub(crate) const OWNER: char = 'a';
pub(crate) const OTHER: char = 'b';
pub(crate) const THIRD: char = 'c';

pub(crate) const BUCKET: &str = "examplebucket";

pub(crate) fn canonical(account: char) -> CanonicalId {
    CanonicalId { digits: account.to_string().repeat(64) }
}

pub(crate) fn number(account: char) -> AccountId {
    AccountId { number: 111_111_111_111 * (account as u64 - 'a' as u64 + 1) }
}

pub(crate) fn account(account: char) -> Principal {
    Principal::Account { id: canonical(account), account: number(account) }
}

pub(crate) fn user(account: char, name: &str) -> Principal {
    Principal::User {
        id: canonical(account),
        account: number(account),
        path: "/".to_owned(),
        name: name.to_owned(),
        user_id: user_id(name),
    }
}

/// Returns the session `s` of a role.
pub(crate) fn session(account: char, role: &str) -> Principal {
    let issuer = Issuer::Role { path: "/".to_owned(), name: role.to_owned(), role_id: "AROA1".to_owned() };
    Principal::Session(Box::new(SessionCaller {
        id: canonical(account),
        account: number(account),
        name: "s".to_owned(),
        issuer,
    }))
}

pub(crate) fn bucket_name(text: &str) -> BucketName {
    BucketName::parse(text).expect("a bucket's name")
}

pub(crate) fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text.to_owned()).expect("a key")
}

/// Parses a policy of the bucket. Each user who is named in the policy gets the id that [`user`] would give to that
/// name.
pub(crate) fn parse_bucket_policy(document: &str) -> Result<BucketPolicy, PolicyError> {
    let bucket = BucketRef { namespace: "", name: &bucket_name(BUCKET) };
    let mut policy = BucketPolicy::parse(document.as_bytes(), bucket)?;
    policy.set_ids(|arn| Some(user_id(arn.split_once(":user/")?.1)));
    Ok(policy)
}

pub(crate) fn user_id(name: &str) -> String {
    format!("AIDA{}", name.to_uppercase())
}

pub(crate) fn bucket_policy(document: &Json) -> BucketPolicy {
    parse_bucket_policy(&document.to_string()).expect("a policy")
}

pub(crate) fn identity_policy(document: &Json) -> Arc<IdentityPolicy> {
    Arc::new(IdentityPolicy::parse(document.to_string().as_bytes()).expect("a policy"))
}

/// Returns a policy with this statement.
pub(crate) fn policy_of(statement: Json) -> Json {
    serde_json::json!({"Version": "2012-10-17", "Statement": [statement]})
}

/// Returns a bucket of `OWNER` without a policy.
pub(crate) fn private_bucket() -> BucketAccess {
    BucketAccess::private(BucketRef { namespace: "", name: &bucket_name(BUCKET) }, canonical(OWNER))
}

/// Returns a private bucket with this policy.
pub(crate) fn bucket_with(document: &Json) -> BucketAccess {
    BucketAccess { policy: Some(Arc::new(bucket_policy(document))), ..private_bucket() }
}

/// Returns a bucket with this canned ACL.
pub(crate) fn bucket_canned(canned: CannedAcl) -> BucketAccess {
    let acl = Acl::canned(canned, AclTarget::Bucket { owner: &canonical(OWNER) }).expect("an ACL of buckets");
    BucketAccess { acl: Some(acl), ..private_bucket() }
}

/// Returns the canned ACL for an object of `owner` in a bucket of `OWNER`.
pub(crate) fn object_acl(canned: CannedAcl, owner: char) -> Acl {
    let target = AclTarget::Object { owner: &canonical(owner), bucket_owner: &canonical(OWNER) };
    Acl::canned(canned, target).expect("an ACL of objects")
}

/// The values of condition keys in a request. The names are in lower case.
#[derive(Clone, Default, Debug)]
pub(crate) struct Facts(pub(crate) BTreeMap<String, Vec<String>>);

impl RequestContext for Facts {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        let values = self.0.get(&key.to_string()).map_or(&[][..], Vec::as_slice);
        match values {
            [] => Values::Absent,
            [value] => Values::One(value.as_str().into()),
            values => Values::Many(values.iter().map(|value| value.as_str().into()).collect()),
        }
    }
}

/// A principal with its policies, and the condition keys of its requests.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    pub(crate) policies: Vec<Arc<IdentityPolicy>>,
    pub(crate) ceilings: Vec<Ceiling>,
    pub(crate) facts: Facts,
}

impl Caller {
    pub(crate) fn new(principal: Principal) -> Self {
        Self { principal, policies: Vec::new(), ceilings: Vec::new(), facts: Facts::default() }
    }

    pub(crate) fn anonymous() -> Self {
        Self::new(Principal::Anonymous)
    }

    pub(crate) fn account(of: char) -> Self {
        Self::new(account(of))
    }

    pub(crate) fn user(of: char, name: &str) -> Self {
        Self::new(user(of, name))
    }

    /// Attaches a policy.
    pub(crate) fn with(mut self, document: &Json) -> Self {
        self.policies.push(identity_policy(document));
        self
    }

    /// Attaches a policy that allows the action on everything.
    pub(crate) fn allowed(self, action: &str) -> Self {
        self.with(&policy_of(serde_json::json!({"Effect": "Allow", "Action": action, "Resource": "*"})))
    }

    /// Adds `value` to the condition key `name`.
    pub(crate) fn says(mut self, name: &str, value: &str) -> Self {
        let key = ConditionKey::parse(name).expect("a condition key");
        self.facts.0.entry(key.to_string()).or_default().push(value.to_owned());
        self
    }

    pub(crate) fn ask(&self, action: Action, resource: AccessedResource<'_>) -> Decision {
        decide(&Question {
            principal: &self.principal,
            identity_policies: &self.policies,
            ceilings: &self.ceilings,
            action,
            resource,
            context: &self.facts,
        })
    }

    /// Returns whether the caller may do `action` on the bucket.
    pub(crate) fn may(&self, action: Action, bucket: &BucketAccess) -> bool {
        self.ask(action, AccessedResource::Bucket(bucket)).is_allowed()
    }

    /// Returns whether the caller may do `action` on an object that `OWNER` owns and that has no ACL of its own.
    pub(crate) fn may_on_object(&self, action: Action, bucket: &BucketAccess, name: &str) -> bool {
        let owner = canonical(OWNER);
        self.ask_object(action, bucket, name, ObjectState::Present { owner: &owner, acl: None }).is_allowed()
    }

    pub(crate) fn ask_object(
        &self,
        action: Action,
        bucket: &BucketAccess,
        name: &str,
        state: ObjectState<'_>,
    ) -> Decision {
        self.ask(action, AccessedResource::Object { bucket, key: &key(name), state })
    }
}

/// Configures the number of random cases: `few`, or `PROPTEST_CASES` for a long run.
pub(crate) fn cases(few: u32) -> proptest::test_runner::Config {
    let cases = std::env::var("PROPTEST_CASES").ok().and_then(|text| text.parse().ok()).unwrap_or(few);
    proptest::test_runner::Config { cases, failure_persistence: None, ..Default::default() }
}
