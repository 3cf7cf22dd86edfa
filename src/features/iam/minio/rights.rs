//! Decides the admin calls of users from MinIO. Their policies name these calls with `admin:` actions.
//!
//! # Invariants
//! - An `Allow` opens only the identities and bucket quotas of the user's account, and the server's state. It never
//!   opens the keys of the account itself, a way into a marked role, or the admin API.
//! - An `Allow` counts only for a user with `has_admin_actions`. Earlier releases stored such policies without effect.
//! - Credentials that are narrowed, expire or are temporary change nothing. A key that they made would outdo them.

use cairn_catalog::query::Grants;
use cairn_model::admin::AdminError;
use cairn_model::identity::{AdminValues, BUILT_IN_PREFIX, Identity, Permissions};
use cairn_policy::{
    AccessedResource, Action, Decision, Denied, IdentityPolicy, Principal, RequestContext, covers_action_name,
};
use cairn_runtime::boxed;
use serde_json::{Value, json};

use self::Reach::{Anyone, Own, OwnReading};
use crate::Iam;
use crate::store::HolderKind::User;
use crate::store::{Holder, Transaction};

/// The part of a call that needs no `Allow`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// No part: the call can be about anyone.
    Anyone,
    /// Changing the caller's own user or service accounts.
    Own,
    /// Reading them.
    OwnReading,
}

const CREATE_KEY: &str = "admin:CreateServiceAccount";

/// The action that MinIO demands for each call. Any other call is only for administrators.
const ACTIONS: [(&str, &str, Reach); 27] = [
    ("info", "admin:ServerInfo", Anyone),
    ("add-user", "admin:CreateUser", Own),
    ("remove-user", "admin:DeleteUser", Anyone),
    ("list-users", "admin:ListUsers", Anyone),
    ("user-info", "admin:GetUser", OwnReading),
    ("set-user-status", "admin:EnableUser", Anyone),
    ("update-group-members", "admin:AddUserToGroup", Anyone),
    ("group", "admin:GetGroup", Anyone),
    ("groups", "admin:ListGroups", Anyone),
    ("set-group-status", "admin:EnableGroup", Anyone),
    ("add-canned-policy", "admin:CreatePolicy", Anyone),
    ("remove-canned-policy", "admin:DeletePolicy", Anyone),
    ("info-canned-policy", "admin:GetPolicy", Anyone),
    ("list-canned-policies", "admin:ListUserPolicies", Anyone),
    ("idp/builtin/policy-entities", "admin:ListUserPolicies", Anyone),
    ("idp/builtin/policy/attach", "admin:AttachUserOrGroupPolicy", Anyone),
    ("idp/builtin/policy/detach", "admin:AttachUserOrGroupPolicy", Anyone),
    ("set-user-or-group-policy", "admin:AttachUserOrGroupPolicy", Anyone),
    ("add-service-account", CREATE_KEY, Own),
    ("update-service-account", "admin:UpdateServiceAccount", Own),
    ("delete-service-account", "admin:RemoveServiceAccount", Own),
    ("info-service-account", "admin:ListServiceAccounts", OwnReading),
    ("info-access-key", "admin:ListServiceAccounts", OwnReading),
    ("list-service-accounts", "admin:ListServiceAccounts", OwnReading),
    ("list-access-keys-bulk", "admin:ListServiceAccounts", OwnReading),
    ("set-bucket-quota", "admin:SetBucketQuota", Anyone),
    ("get-bucket-quota", "admin:GetBucketQuota", Anyone),
];

/// The real `mc` compares a refusal with this text, and then asks only for the caller's own keys.
const ACCESS_DENIED: &str = "Access Denied.";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Verdict {
    Allowed,
    Silent,
    Denied,
}

/// A user who is no administrator, and may make one call.
pub struct MinioUser {
    pub(super) id: String,
    pub(super) account: String,
    pub(super) name: String,
    /// Whether the call may be about other users too.
    reaches_others: bool,
    may_list_users: bool,
    /// Whether the caller signs with the key that has the user's name.
    has_main_key: bool,
}

impl Iam {
    /// Checks that a caller who is no administrator may make the call with this name, at least about itself.
    #[boxed]
    pub async fn admit_minio_user(&self, call: &str, values: &AdminValues<'_>) -> Result<MinioUser, AdminError> {
        let caller = values.caller;
        let known = ACTIONS.iter().find(|(name, ..)| *name == call).filter(|_| caller.is_from_minio());
        let (Some(&(_, action, reach)), Principal::User { id, name, user_id, .. }) = (known, caller.principal()) else {
            return Err(denied("The access key is not an administrator's. Use the root key pair for this command"));
        };
        let store = Transaction::of(&self.model, &id.digits).await?;
        let user = store.find_holder(User, name).await?.filter(|user| user.row.id == *user_id);
        let user = user.ok_or_else(|| denied(ACCESS_DENIED))?;
        let Grants { policies, boundary, .. } = store.grants_of(User, vec![name.clone()]).await?;
        let narrowing = narrowing_of(&store, caller).await?;
        let is_limited = !narrowing.is_empty() || caller.token().is_some() || caller.key_expires().is_some();
        if is_limited && reach != OwnReading {
            return Err(denied(
                "Access Denied. This key is temporary, expires or has a policy of its own. Use the key of its user",
            ));
        }
        let granted = policies.iter().chain(&boundary).filter(|policy| !policy.name.starts_with(BUILT_IN_PREFIX));
        let documents: Vec<&[u8]> =
            granted.map(|policy| &policy.document[..]).chain(narrowing.iter().map(String::as_bytes)).collect();
        let decide = |action| verdict(&documents, action, values);
        let verdict = decide(action);
        // An edit can turn a narrow key into one that the user is forbidden to make.
        if call == "update-service-account" && verdict == Verdict::Silent && decide(CREATE_KEY) == Verdict::Denied {
            return Err(refusal(CREATE_KEY, Verdict::Denied, &user));
        }
        let counts = !is_limited && boundary.is_none() && user.row.has_admin_actions;
        let reaches_others = counts && verdict == Verdict::Allowed;
        if verdict == Verdict::Denied || reach == Anyone && !reaches_others {
            return Err(refusal(action, verdict, &user));
        }
        let may_list_users = counts && decide("admin:ListUsers") == Verdict::Allowed;
        let has_main_key = caller.access_key() == Some(name);
        Ok(MinioUser {
            id: user.row.id,
            account: id.digits.clone(),
            name: user.name,
            reaches_others,
            may_list_users,
            has_main_key,
        })
    }
}

impl MinioUser {
    /// Fails unless the call may be about the user `name`. An empty name stands for the account itself.
    pub(super) fn require_reach(&self, name: &str) -> Result<(), AdminError> {
        if name == self.name || self.reaches_others && !name.is_empty() {
            return Ok(());
        }
        Err(denied(
            "Access Denied. This key may only manage its own user. Use the root key pair, or let it attach a policy \
             with `admin:` actions to this user anew",
        ))
    }

    pub(super) fn require_list_of_users(&self) -> Result<(), AdminError> {
        if self.reaches_others && self.may_list_users { Ok(()) } else { Err(denied(ACCESS_DENIED)) }
    }

    /// Fails unless the call may enable a disabled key, which an administrator could have revoked.
    pub(super) fn require_enabling(&self) -> Result<(), AdminError> {
        if self.reaches_others {
            return Ok(());
        }
        Err(denied("Access Denied. To enable a key, use the root key pair, or an Allow of admin:UpdateServiceAccount"))
    }

    /// Fails unless the call may set the secret of the user `name`. A service account must not take over its user.
    pub(super) fn require_secret_of(&self, name: &str) -> Result<(), AdminError> {
        if name == self.name && !self.has_main_key { Err(denied(ACCESS_DENIED)) } else { self.require_reach(name) }
    }
}

/// Returns the policies that narrow the credentials.
pub(super) async fn narrowing_of(store: &Transaction, caller: &Identity) -> Result<Vec<String>, AdminError> {
    let mut policies = Vec::new();
    if let Some(key) = caller.key() {
        policies.extend(store.key(&key.id).await?.service.map(|service| service.policy));
    }
    if let Some(token) = caller.token() {
        policies.push(token.policy.clone());
        for name in &token.policy_names {
            policies.push(store.policy(name).await?.document().to_owned());
        }
    }
    policies.retain(|policy| !policy.is_empty());
    Ok(policies)
}

fn denied(reason: &str) -> AdminError {
    AdminError::Denied(reason.to_owned())
}

fn refusal(action: &str, verdict: Verdict, user: &Holder) -> AdminError {
    AdminError::Denied(match verdict {
        Verdict::Denied => format!("{ACCESS_DENIED} A policy denies {action}"),
        Verdict::Silent => format!("{ACCESS_DENIED} The key is not an administrator's, and no policy allows {action}"),
        Verdict::Allowed if user.row.has_admin_actions => {
            format!("{ACCESS_DENIED} A user with a permissions boundary gets no `admin:` actions")
        }
        Verdict::Allowed => format!(
            "{ACCESS_DENIED} This user was imported, or is older than Cairn's support for `admin:` actions. To turn \
             them on, detach the policy with the root key pair, and attach it to the user itself"
        ),
    })
}

/// Decides `action`. A policy that cannot be read denies it.
pub(super) fn verdict(documents: &[&[u8]], action: &str, values: &AdminValues<'_>) -> Verdict {
    verdict_for(values.caller.permissions(), documents, action, values)
}

/// Returns whether the policies of a user deny the call with this name, such as `add-service-account`.
pub(crate) fn is_call_denied(own: &Permissions, grants: &Grants, call: &str, values: &dyn RequestContext) -> bool {
    let granted = grants.policies.iter().chain(&grants.boundary);
    let documents: Vec<&[u8]> =
        granted.filter(|policy| !policy.name.starts_with(BUILT_IN_PREFIX)).map(|policy| &policy.document[..]).collect();
    let action = ACTIONS.iter().find(|(name, ..)| *name == call);
    action.is_none_or(|(_, action, _)| verdict_for(own, &documents, action, values) == Verdict::Denied)
}

fn verdict_for(own: &Permissions, documents: &[&[u8]], action: &str, values: &dyn RequestContext) -> Verdict {
    let mut permissions = Permissions { tags: own.tags.clone(), ..Permissions::bare(own.principal.clone()) };
    for document in documents {
        let Ok(mut policy) = serde_json::from_slice::<Value>(document) else { return Verdict::Denied };
        let statements = statements_about(&policy, action);
        if !statements.is_empty() {
            policy["Statement"] = statements.into();
            let Ok(policy) = IdentityPolicy::parse_inline(policy.to_string().as_bytes()) else {
                return Verdict::Denied;
            };
            permissions.policies.push(policy.into());
        }
    }
    match permissions.decide(Action::AdministerCluster, AccessedResource::Named("arn:aws:cairn:::minio"), values) {
        Decision::Allow(_) => Verdict::Allowed,
        Decision::Deny(Denied::IdentityPolicy { .. }) | Decision::NeedsObject => Verdict::Denied,
        Decision::Deny(_) => Verdict::Silent,
    }
}

/// Returns whether a policy allows one of the calls of this module, under any condition.
pub(super) fn allows_admin_actions(document: &str) -> bool {
    let policy = serde_json::from_str(document).unwrap_or_default();
    let mut statements = ACTIONS.iter().flat_map(|(_, action, _)| statements_about(&policy, action));
    statements.any(|statement| statement["Effect"] == "Allow")
}

/// Returns the statements that apply to `action`. The policy engine knows no `admin:` actions, so each statement names
/// an action that it knows instead, and keeps its effect and its conditions.
pub(super) fn statements_about(policy: &Value, action: &str) -> Vec<Value> {
    let covers = |text: &String| covers_action_name(text, action);
    let applies = |statement: &&Value| {
        let named = texts(&statement["Action"]);
        // MinIO ignores the resources of a statement with `admin:` actions.
        if named.iter().any(|text| text.starts_with("admin:") && covers(text)) {
            return true;
        }
        let is_covered = if named.is_empty() {
            !texts(&statement["NotAction"]).iter().any(covers)
        } else {
            named.iter().any(covers)
        };
        let resources = texts(&statement["Resource"]);
        let is_general = resources.is_empty() || resources.iter().any(|text| text == "*" || text == "arn:aws:s3:::*");
        statement["Effect"] != "Allow" && is_covered && is_general
    };
    let rewritten = |statement: &Value| {
        let action = Action::AdministerCluster.as_str();
        let mut new = json!({"Effect": statement["Effect"], "Action": action, "Resource": "*"});
        if let Some(condition) = statement.get("Condition") {
            new["Condition"] = condition.clone();
        }
        new
    };
    items(&policy["Statement"]).iter().filter(applies).map(rewritten).collect()
}

/// Returns the texts of an element in lower case.
fn texts(element: &Value) -> Vec<String> {
    items(element).iter().filter_map(Value::as_str).map(str::to_ascii_lowercase).collect()
}

pub(super) fn items(element: &Value) -> &[Value] {
    match element {
        Value::Null => &[],
        Value::Array(all) => all,
        one => std::slice::from_ref(one),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::statements_about;

    #[test]
    fn an_allow_must_name_the_service_and_a_deny_need_not() {
        for (effect, element, action, resource, applies) in [
            ("Allow", "Action", "admin:*", "arn:aws:s3:::b", true),
            ("Allow", "Action", "admin:createuser", "*", true),
            ("Allow", "Action", "admin:CreatePolicy", "*", false),
            ("Allow", "Action", "*", "*", false),
            ("Allow", "NotAction", "s3:GetObject", "*", false),
            ("Deny", "Action", "admin:CreateUser", "arn:aws:s3:::b", true),
            ("Deny", "Action", "*", "arn:aws:s3:::*", true),
            ("Deny", "Action", "*", "arn:aws:s3:::b/*", false),
            ("Deny", "Action", "admin:*Us?r", "*", true),
            ("Deny", "Action", "admin:*Policy", "*", false),
            ("Deny", "Action", "s3:*", "*", false),
            ("Deny", "NotAction", "s3:GetObject", "*", true),
            ("Deny", "NotAction", "admin:*", "*", false),
        ] {
            let policy = json!({"Statement": {"Effect": effect, element: [action], "Resource": resource}});
            assert_eq!(!statements_about(&policy, "admin:CreateUser").is_empty(), applies, "{policy}");
        }
    }
}
