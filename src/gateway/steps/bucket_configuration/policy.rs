//! `?policy` and `?policyStatus`: clients get the policy's text back unchanged. Access checks use a compiled form.

use std::sync::Arc;

use cairn_catalog::format::IAM_FORMAT;
use cairn_iam::store::{find_user_id, is_misspelled_role};
use cairn_model::buckets::Bucket;
use cairn_model::failover::require_format_of_copy;
use cairn_model::identity::documents::policy_needs_format_2;
use cairn_model::refusal_by_format;
use cairn_policy::{BucketPolicy, KeptPolicy, KeptUser, NamedPrincipal, PolicyError};
use cairn_s3::configuration::{BucketPolicyText, PolicyStatus};
use cairn_s3::operation::{BucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use http::StatusCode;

use super::Change;
use crate::access::AuthorisedBucket;
use crate::request::{AccountIdentifier, Exchange, catalog_failed, find_account};

/// Returns the policy's text; `None` without a policy.
pub(crate) fn response(bucket: &Bucket) -> Option<Response> {
    let kept = KeptPolicy::decode(bucket.document(BucketConfiguration::Policy.parameter())?.clone()).ok()?;
    BucketPolicyText::parse(kept.text.as_bytes()).ok().map(BucketPolicyText::into_response)
}

/// Returns whether the policy makes the bucket public; `None` without a policy.
pub(crate) fn status_response(bucket: &Bucket) -> Option<Response> {
    let is_public = bucket.access.policy.as_ref()?.is_public();
    Some(Response::xml(StatusCode::OK, PolicyStatus { is_public }.to_xml()))
}

/// Checks a new policy and looks up the users that it names.
///
/// # Errors
/// `MalformedPolicy` with the reason; `AccessDenied` if the policy is public and the bucket blocks public policies.
/// Also `AccessDenied` if the policy would forbid the caller to change the policy again, unless the request sets
/// `x-amz-confirm-remove-self-bucket-access`.
pub(crate) async fn change(
    exchange: &Exchange,
    authorised: &AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    let access = authorised.access();
    let text = BucketPolicyText::parse(document)?;
    let mut kept = KeptPolicy { text: text.as_str().to_owned(), users: Vec::new() };
    let policy = kept.compile(access.names()).map_err(|error| malformed(&error))?;
    if let Some(error) =
        refusal_by_format(exchange.gateway.model(), document).await.map_err(|error| catalog_failed(&error))?
    {
        return Err(malformed(&error));
    }
    if policy_needs_format_2(document) {
        require_format_of_copy(exchange.gateway.model(), &access.owner, IAM_FORMAT).await?;
    }
    kept.users = find_named_users(exchange, &policy).await?;
    // Compile again, so that the policy refers to its users by their ids.
    let policy = kept.compile(access.names()).map_err(|error| malformed(&error))?;
    if policy.is_blocked_by(access.public_access_block) {
        return Err(S3ErrorCode::AccessDenied.into());
    }
    if !put.may_lock_out_self && authorised.locks_out(Arc::new(policy)) {
        return Err(S3Error::with_message(
            S3ErrorCode::AccessDenied,
            "With this policy you could not change the policy again. To set it anyway, send the header \
             x-amz-confirm-remove-self-bucket-access: true.",
        ));
    }
    Ok(Change::set(BucketConfiguration::Policy, kept.encode()))
}

/// Checks that every principal in the policy exists, and returns the users among them.
async fn find_named_users(exchange: &Exchange, policy: &BucketPolicy) -> Result<Vec<KeptUser>, S3Error> {
    let mut users = Vec::new();
    for principal in policy.named_principals() {
        match find_principal(exchange, principal).await? {
            Found::User(user) => users.push(user),
            Found::NeedsNoId => {}
            Found::Missing(text) => return Err(malformed(&PolicyError::Principal { text })),
        }
    }
    Ok(users)
}

fn malformed(error: &PolicyError) -> S3Error {
    S3Error::with_message(S3ErrorCode::MalformedPolicy, error.to_string())
}

/// The result of looking up a principal that a policy names.
enum Found {
    User(KeptUser),
    /// The policy stores ids only for users. This is an existing account, everyone, a role or a service.
    NeedsNoId,
    /// A principal that does not exist. The policy is refused, because a user created later with that name would
    /// otherwise get the rights.
    Missing(String),
}

async fn find_principal(exchange: &Exchange, principal: &NamedPrincipal) -> Result<Found, S3Error> {
    match principal {
        NamedPrincipal::Session(arn) if is_misspelled_role(exchange.gateway.model(), arn).await? => {
            Ok(Found::Missing(arn.clone()))
        }
        NamedPrincipal::Everyone
        | NamedPrincipal::Service(_)
        | NamedPrincipal::Session(_)
        | NamedPrincipal::Federated(_) => Ok(Found::NeedsNoId),
        NamedPrincipal::Account(number) => {
            let exists = account_exists(exchange, AccountIdentifier::Number(*number)).await?;
            Ok(if exists { Found::NeedsNoId } else { Found::Missing(format!("arn:aws:iam::{number}:root")) })
        }
        NamedPrincipal::Canonical(id) => {
            let exists = account_exists(exchange, AccountIdentifier::Canonical(id.clone())).await?;
            Ok(if exists { Found::NeedsNoId } else { Found::Missing(id.digits.clone()) })
        }
        NamedPrincipal::User { .. } => {
            let arn = principal.user_arn().unwrap_or_default();
            Ok(match find_user_id(exchange.gateway.model(), &arn).await? {
                Some(user_id) => Found::User(KeptUser { arn, user_id }),
                None => Found::Missing(arn),
            })
        }
    }
}

/// Returns whether an account exists. The caller's own account needs no lookup.
async fn account_exists(exchange: &Exchange, identifier: AccountIdentifier) -> Result<bool, S3Error> {
    let is_own = match (exchange.caller.principal().account(), &identifier) {
        (Some((_, own)), AccountIdentifier::Number(number)) => own == *number,
        (Some((own, _)), AccountIdentifier::Canonical(id)) => own == id,
        _ => false,
    };
    Ok(is_own || find_account(exchange, identifier).await?.is_some())
}
