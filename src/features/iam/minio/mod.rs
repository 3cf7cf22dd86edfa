//! The admin calls with which MinIO's tools manage users, groups, policies, service accounts and quotas. The identities
//! belong to the caller's own account.
//!
//! # Invariants
//! A set-up script may run twice: a call that finds its result in place succeeds. No key is derived before the caller
//! is known to be an administrator, or a user whom `rights` admits.

pub mod cipher;
pub(crate) mod dialect;
mod entities;
pub mod import;
mod policies;
mod prometheus;
mod prometheus_token;
mod quota;
mod rights;
mod service_accounts;
mod turns;
mod upper;
mod users;

use std::collections::BTreeSet;

use cairn_model::admin::{AdminError, Entity};
use cairn_model::identity::{AdminRight, AdminValues, ChosenPair, KeyPair, PairRules};
use cairn_model::kms::ROOT_ACCOUNT;
use cairn_runtime::boxed;
use cairn_s3::auth::SecretKey;
use cairn_s3::{S3Error, S3ErrorCode};
use futures::future::BoxFuture;
use http::{Method, Response, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use self::Secrecy::{Answer, Both, Neither, Request};
pub(crate) use self::policies::canned_names;
pub use self::prometheus_token::PrometheusToken;
pub use self::rights::MinioUser;
pub(crate) use self::rights::is_call_denied;
pub(crate) use self::turns::Derivations;
pub use self::upper::{PlainCall, UpperCalls};
use crate::limits::{MINIO_BODY_BYTES_MAX, MINIO_IMPORT_BYTES_MAX};
use crate::parameters::pairs;
use crate::store::{Holder, HolderKind, Touched, Transaction};
use crate::{Iam, transact};

/// The answer as JSON. `Null` stands for an empty body.
type Outcome = Result<Value, AdminError>;

/// The bodies of a call that are encrypted.
#[derive(Clone, Copy)]
pub enum Secrecy {
    Neither,
    Request,
    Answer,
    Both,
}

pub struct Route {
    method: Method,
    name: &'static str,
    secrecy: Secrecy,
    status: StatusCode,
    /// The operations of the admin API whose effects the call can have.
    operations: &'static [&'static str],
    /// `None` for a route of [`UpperCalls`].
    run: Option<Run>,
}

type Run = for<'a> fn(Call<'a>) -> BoxFuture<'a, Outcome>;

macro_rules! routes {
    ($($method:ident $name:literal, $secrecy:ident, $status:ident, $function:ident, $operations:expr;)+) => {
        static ROUTES: &[Route] = &[$(Route {
            method: Method::$method,
            name: $name,
            secrecy: $secrecy,
            status: StatusCode::$status,
            operations: &$operations,
            run: Some(|call| Box::pin(call.$function())),
        },)+];
    };
}

routes! {
    PUT "add-user", Request, OK, add_user, ["user/create", "key/import"];
    DELETE "remove-user", Neither, OK, remove_user, ["user/delete", "key/delete"];
    GET "list-users", Answer, OK, list_users, ["user/list"];
    GET "user-info", Neither, OK, show_user, ["user/show"];
    PUT "set-user-status", Neither, OK, set_user_status, ["key/set-state"];
    PUT "update-group-members", Neither, OK, update_members, ["group/set-member", "group/create", "group/delete"];
    GET "group", Neither, OK, show_group, ["group/show"];
    GET "groups", Neither, OK, list_groups, ["group/list"];
    PUT "set-group-status", Neither, OK, set_group_status, ["policy/attach", "policy/detach"];
    GET "idp/builtin/policy-entities", Answer, OK, list_entities, ["user/list", "group/list"];
    PUT "add-canned-policy", Neither, OK, add_policy, ["policy/create"];
    DELETE "remove-canned-policy", Neither, OK, remove_policy, ["policy/delete"];
    GET "info-canned-policy", Neither, OK, show_policy, ["policy/show"];
    GET "list-canned-policies", Neither, OK, list_policies, ["policy/list"];
    POST "idp/builtin/policy/attach", Both, OK, attach, ["policy/attach"];
    POST "idp/builtin/policy/detach", Both, OK, detach, ["policy/detach"];
    PUT "set-user-or-group-policy", Neither, OK, set_policies, ["policy/attach", "policy/detach"];
    PUT "add-service-account", Both, OK, add_service_account, ["key/create", "key/import"];
    GET "info-service-account", Answer, OK, show_service_account, ["key/list"];
    GET "info-access-key", Answer, OK, show_service_account, ["key/list"];
    POST "update-service-account", Request, NO_CONTENT, update_service_account, ["key/import", "key/set-state"];
    DELETE "delete-service-account", Neither, NO_CONTENT, delete_service_account, ["key/delete"];
    GET "list-service-accounts", Answer, OK, list_service_accounts, ["key/list"];
    GET "list-access-keys-bulk", Answer, OK, list_service_accounts_of_users, ["key/list"];
    PUT "set-bucket-quota", Neither, OK, set_quota, ["quota/set", "quota/unset"];
    GET "get-bucket-quota", Neither, OK, show_quota, ["quota/show"];
}

impl Route {
    /// Finds the call whose path ends with `name`, such as `add-user`.
    fn find(method: &Method, name: &str) -> Option<&'static Self> {
        ROUTES.iter().find(|route| route.method == method && route.name == name)
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    pub fn body_bytes_max(&self) -> usize {
        if self.name.starts_with("import-iam") { MINIO_IMPORT_BYTES_MAX } else { MINIO_BODY_BYTES_MAX }
    }

    /// Returns the rights that an administrator needs.
    pub fn rights(&self) -> Vec<AdminRight<'static>> {
        let right = if self.method == Method::GET { AdminRight::to_view } else { AdminRight::to_administer };
        self.operations.iter().copied().map(right).collect()
    }
}

/// A call whose signature is verified, and whose caller is admitted.
#[derive(Clone, Copy)]
pub struct AdminCall<'a> {
    pub route: &'static Route,
    pub values: &'a AdminValues<'a>,
    /// `None` if the caller is an administrator.
    pub user: Option<&'a MinioUser>,
    pub path: &'a str,
    pub query: &'a str,
    pub body: &'a [u8],
}

impl Iam {
    #[boxed]
    pub async fn answer_minio(&self, call: AdminCall<'_>) -> Result<Response<Vec<u8>>, S3Error> {
        let AdminCall { route, values, user, query, .. } = call;
        let Some(run) = route.run else { return self.answer_upper(call).await };
        let query: Vec<_> = pairs(query).collect::<Option<_>>().ok_or(S3ErrorCode::InvalidURI)?;
        let (_turn, account) = match user {
            Some(user) => (Some(self.derivations.turn_of(user.id.clone()).await?), user.account.as_str()),
            None => (None, ROOT_ACCOUNT),
        };
        let mut store = Transaction::of(&self.model, account).await?.for_key_until(values.caller.key_expires());
        store.require_upgrade()?;
        let body = self.plain_body(&call).await?;
        let own_key = values.caller.access_key().unwrap_or_default();
        let answer = transact!(
            store,
            match run(Call { store: &mut store, own_key, values, user, query: &query, body: &body }).await {
                Ok(answer) => answer,
                Err(error) => return not_found(&error).ok_or_else(|| error.into()),
            }
        );
        if route.method != Method::GET {
            let about = query
                .iter()
                .find(|(name, _)| ["accessKey", "bucket", "group", "name", "userOrGroup"].contains(&name.as_str()));
            let about = about.map(|(_, value)| value);
            tracing::info!(
                operation = route.name,
                about,
                credential = own_key,
                "administrative operation of MinIO done"
            );
        }
        let answer = if answer.is_null() { Vec::new() } else { answer.to_string().into_bytes() };
        let mut response = Response::new(self.sent_body(&call, answer).await?);
        *response.status_mut() = route.status;
        Ok(response)
    }

    /// Decrypts the body of a call, if its route has it encrypted.
    async fn plain_body(&self, call: &AdminCall<'_>) -> Result<Vec<u8>, S3Error> {
        let body = call.body.to_vec();
        if !matches!(call.route.secrecy, Request | Both) {
            return Ok(body);
        }
        let secret = call.values.caller.secret().clone();
        let plain = self.derivations.run(move || cipher::decrypt(secret.expose(), &body)).await?;
        Ok(plain.ok_or_else(|| AdminError::Invalid("the body cannot be decrypted with your secret key".to_owned()))?)
    }

    /// Encrypts the answer to a call, if its route has it encrypted.
    async fn sent_body(&self, call: &AdminCall<'_>, answer: Vec<u8>) -> Result<Vec<u8>, S3Error> {
        if !matches!(call.route.secrecy, Answer | Both) {
            return Ok(answer);
        }
        let secret = call.values.caller.secret().clone();
        let entropy = self.model.context().entropy.clone();
        self.derivations.run(move || cipher::encrypt(secret.expose(), &entropy, &answer)).await
    }
}

/// Returns the refusal with the code and the first words by which scripts and Terraform recognise a missing identity.
fn not_found(error: &AdminError) -> Option<Response<Vec<u8>>> {
    let (code, lead) = match error {
        AdminError::NotFound(Entity::Named("user", _)) => {
            ("XMinioAdminNoSuchUser", "The specified user does not exist")
        }
        AdminError::NotFound(Entity::Named("group", _)) => {
            ("XMinioAdminNoSuchGroup", "The specified group does not exist")
        }
        AdminError::NotFound(Entity::Policy(_)) => ("XMinioAdminNoSuchPolicy", "The canned policy does not exist"),
        AdminError::NotFound(Entity::Key(_) | Entity::Named("service account", _)) => {
            ("XMinioInvalidIAMCredentials", "The specified service account is not found")
        }
        AdminError::NotFound(Entity::Bucket(_)) => ("NoSuchBucket", "The specified bucket does not exist"),
        _ => return None,
    };
    let mut response = Response::new(json!({"Code": code, "Message": format!("{lead}: {error}")}).to_string().into());
    *response.status_mut() = StatusCode::NOT_FOUND;
    Some(response)
}

/// One attempt of a call.
struct Call<'a> {
    store: &'a mut Transaction,
    /// The caller's access key, which MinIO's tools take for the name of a user.
    own_key: &'a str,
    values: &'a AdminValues<'a>,
    /// `None` if the caller is an administrator.
    user: Option<&'a MinioUser>,
    query: &'a [(String, String)],
    body: &'a [u8],
}

impl<'a> Call<'a> {
    /// Returns an empty text for a missing parameter.
    fn parameter(&self, wanted: &str) -> &'a str {
        self.query.iter().find(|(name, _)| name == wanted).map_or("", |(_, value)| value)
    }

    /// Returns the sorted values of a repeated parameter.
    fn parameters(&self, wanted: &str) -> Vec<String> {
        let values = self.query.iter().filter(|(name, _)| name == wanted).map(|(_, value)| value.clone());
        Vec::from_iter(values.collect::<BTreeSet<_>>())
    }

    /// Fails unless the call may be about the user `name`. An empty name stands for the account itself.
    fn require_reach(&self, name: &str) -> Result<(), AdminError> {
        self.user.map_or(Ok(()), |user| user.require_reach(name))
    }

    /// Fails if the caller is no administrator, and `holder` is a way into a marked role.
    async fn guard_change(&self, holder: &Holder) -> Result<(), AdminError> {
        if self.user.is_none() || holder.kind != HolderKind::User {
            return Ok(());
        }
        let touched = Touched { arn: self.store.arn_of(holder), id: Some(holder.row.id.clone()) };
        self.store.guard_change(self.values.caller, self.values, &touched).await
    }

    async fn holder_to_change(&self, kind: HolderKind, name: &str) -> Result<Holder, AdminError> {
        let holder = self.store.holder(kind, name).await?;
        self.guard_change(&holder).await.map(|()| holder)
    }

    /// Drops the parser's message, which could quote a secret.
    fn document<T: DeserializeOwned>(&self) -> Result<T, AdminError> {
        serde_json::from_slice(self.body)
            .map_err(|_| AdminError::Invalid("the body is not the JSON document of this call".to_owned()))
    }
}

/// Checks the form of a pair. A weak secret passes, because the script that has it must keep working.
fn chosen(pair: ChosenPair<'_>) -> Result<KeyPair, AdminError> {
    if let Some(fault) = pair.fault(PairRules::Minio) {
        return Err(AdminError::BadKeyPair(fault));
    }
    if pair.weakness().is_some() {
        tracing::warn!("`mc admin` has set a secret key that is easy to guess");
    }
    Ok(KeyPair { access_key: pair.access_key.to_owned(), secret: SecretKey::new(pair.secret_key.to_owned()) })
}

fn sorted_policies(holder: &Holder) -> Vec<String> {
    Vec::from_iter(holder.row.policies.iter().cloned().collect::<BTreeSet<_>>())
}

fn is_enabled(status: &str) -> Result<bool, AdminError> {
    match status {
        "on" | "enabled" => Ok(true),
        "off" | "disabled" => Ok(false),
        _ => Err(AdminError::Invalid("the status must be enabled or disabled".to_owned())),
    }
}
