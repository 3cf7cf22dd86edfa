//! Decides an imagined request with the function that decides real ones, and names the deciding statement.

use std::collections::BTreeMap;

use cairn_catalog::query::{FindHolders, GrantedPolicy, Grants};
use cairn_model::admin::AdminError;
use cairn_model::identity::{Permissions, built_in_policy, user_principal};
use cairn_policy::{
    AccessedResource, Action, ActionScope, Allowed, BucketAccess, ConditionKey, Decision, Denied, Fact, Issuer,
    ObjectState, Principal, RequestContext, SessionCaller, Value, Values,
};
use cairn_runtime::boxed;
use cairn_types::{BucketName, ObjectKey, UnixMillis};

use crate::store::{Holder, HolderKind, Transaction};

/// A caller with its policies, and the condition keys of its imagined requests.
pub struct Simulation {
    grants: Grants,
    permissions: Permissions,
    now: UnixMillis,
    context: BTreeMap<ConditionKey, Vec<String>>,
}

/// A statement of one of the caller's policies.
pub struct DecidingStatement<'a> {
    pub policy: &'a GrantedPolicy,
    pub index: usize,
    pub sid: Option<&'a str>,
}

impl DecidingStatement<'_> {
    pub(crate) fn document(&self) -> String {
        built_in_policy(&self.policy.name)
            .unwrap_or_else(|| String::from_utf8_lossy(&self.policy.document).into_owned())
    }
}

impl Transaction {
    /// Returns all policies of a holder, from the query that also serves its requests.
    #[boxed]
    pub async fn grants_of(&self, kind: HolderKind, names: Vec<String>) -> Result<Grants, AdminError> {
        self.require_upgrade()?;
        let (account, kind) = (self.account.id.clone(), kind.word().to_owned());
        Ok(self.ask(FindHolders { account, kind, names, ..FindHolders::default() }).await?.grants)
    }
}

impl Simulation {
    pub fn new(store: &Transaction, holder: &Holder, grants: Grants) -> Result<Self, AdminError> {
        let (id, account, name) = (store.account.id.clone(), store.account.row.account, holder.name.clone());
        let principal = if holder.kind == HolderKind::User {
            user_principal(id, account, name, &holder.row)
        } else {
            let issuer = match holder.kind {
                HolderKind::Role => {
                    Issuer::Role { path: holder.path().to_owned(), name, role_id: holder.row.id.clone() }
                }
                _ => Issuer::Federation { user_id: None },
            };
            Principal::Session(Box::new(SessionCaller { id, account, name: "simulation".to_owned(), issuer }))
        };
        let permissions =
            Permissions::compile(principal, &grants, holder.row.tags.clone()).map_err(AdminError::BadPolicy)?;
        Ok(Self { grants, permissions, now: store.now(), context: BTreeMap::new() })
    }

    pub fn add_value(&mut self, name: &str, value: String) -> Result<(), AdminError> {
        let key = ConditionKey::parse(name)
            .ok_or_else(|| AdminError::Invalid(format!("there is no condition key '{name}'")))?;
        match (key.fact(), &mut self.permissions.principal) {
            (Fact::UserName, Principal::User { name, .. }) => *name = value,
            (Fact::UserName | Fact::UserId | Fact::PrincipalArn | Fact::PrincipalAccount | Fact::PrincipalType, _) => {
                return Err(AdminError::Invalid(format!("{name} follows from the caller, and cannot be set")));
            }
            _ => self.context.entry(key).or_default().push(value),
        }
        Ok(())
    }

    pub fn decide_on(&self, action: Action, resource: AccessedResource<'_>) -> Decision {
        self.permissions.decide(action, resource, self)
    }

    /// Decides for the resource with this ARN. `bucket` is the bucket in the ARN, if its policy and ACL shall count.
    pub fn decide(&self, action: Action, arn: &str, bucket: Option<&BucketAccess>) -> Decision {
        let moved = bucket.and_then(|bucket| self.in_given_compartment(bucket));
        let bucket = moved.as_ref().or(bucket);
        let key = S3Arn::parse(arn).and_then(|arn| arn.key);
        let resource = match (bucket, &key) {
            _ if action.scope() == ActionScope::KmsKey => AccessedResource::KmsKey(arn),
            _ if action.scope() == ActionScope::Account => AccessedResource::OwnAccount,
            (Some(bucket), Some(key)) => AccessedResource::Object { bucket, key, state: ObjectState::Absent },
            (Some(bucket), None) => AccessedResource::Bucket(bucket),
            (None, _) => AccessedResource::Named(arn),
        };
        self.decide_on(action, resource)
    }

    /// Returns `bucket` as if it were moved, if the simulation has a value for `cairn:Compartment`.
    fn in_given_compartment(&self, bucket: &BucketAccess) -> Option<BucketAccess> {
        let (_, values) = self.context.iter().find(|(key, _)| key.fact() == Fact::Compartment)?;
        Some(BucketAccess { compartment: values.last().cloned(), ..bucket.clone() })
    }

    /// Returns `None` unless a statement of the caller's policies or boundary has decided.
    pub fn deciding(&self, decision: Decision) -> Option<DecidingStatement<'_>> {
        let (policy, compiled, index) = match decision {
            Decision::Allow(Allowed::IdentityPolicy { policy, statement })
            | Decision::Deny(Denied::IdentityPolicy { policy, statement }) => {
                (&self.grants.policies[policy], &self.permissions.policies[policy], statement)
            }
            Decision::Deny(Denied::Ceiling { statement, .. }) => {
                (self.grants.boundary.as_ref()?, &self.permissions.ceilings[0].policies[0], statement)
            }
            _ => return None,
        };
        Some(DecidingStatement { policy, index, sid: compiled.sid(index) })
    }
}

impl RequestContext for Simulation {
    fn values(&self, key: &ConditionKey) -> Values<'_> {
        match (self.context.get(key), key.fact()) {
            (Some(values), _) => Values::of_texts(values),
            (None, Fact::PrincipalTag) => Values::of_tag(&self.permissions.tags, key),
            (None, Fact::CurrentTime) => Values::One(Value::Time(self.now)),
            (None, Fact::EpochTime) => Values::One(Value::Number(self.now.seconds())),
            (None, Fact::IsService) => Values::One(Value::Bool(false)),
            (None, Fact::MultiFactorAuth) if matches!(self.permissions.principal, Principal::Session(_)) => {
                Values::One(Value::Bool(false))
            }
            (None, _) => Values::Absent,
        }
    }
}

pub fn parse_action(name: &str) -> Result<Action, AdminError> {
    Action::parse(name)
        .ok_or_else(|| AdminError::Invalid(format!("Cairn has no action '{name}'. An example is s3:GetObject")))
}

/// Returns the index of the deciding statement in the policy of a bucket or the trust policy of a role.
pub fn resource_statement(decision: Decision) -> Option<usize> {
    match decision {
        Decision::Allow(Allowed::BucketPolicy { statement }) | Decision::Deny(Denied::BucketPolicy { statement }) => {
            Some(statement)
        }
        _ => None,
    }
}

/// `arn:aws:s3::NAMESPACE:BUCKET/KEY`
pub struct S3Arn<'a> {
    pub namespace: &'a str,
    pub bucket: BucketName,
    pub key: Option<ObjectKey>,
}

impl<'a> S3Arn<'a> {
    pub fn parse(arn: &'a str) -> Option<Self> {
        let (namespace, rest) = arn.strip_prefix("arn:aws:s3::")?.split_once(':')?;
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        Some(Self { namespace, bucket: BucketName::parse(bucket).ok()?, key: ObjectKey::parse(key.to_owned()).ok() })
    }
}
