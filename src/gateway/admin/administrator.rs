//! Authenticates administrators.

use std::sync::{Arc, OnceLock};

use cairn_policy::Principal;
use cairn_s3::auth::{AuthScheme, Claim, ClaimContext, Service};
use cairn_s3::payload::BodyProof;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::CanonicalId;
use http::header::AUTHORIZATION;
use http::request::Parts;
use sha2::{Digest, Sha256};

use super::SERVICE;
use super::api::AdminApi;
use super::disk_control::DiskControl;
use super::error::AdminError;
use super::names::AccountReference;
use super::operator::ShownCertificate;
use crate::gateway::Gateway;
use crate::kms::ROOT_ACCOUNT;

/// An authenticated administrator. Every operation takes this value as an argument, so no operation can run without
/// authentication.
pub(super) struct Administrator {
    pub(super) gateway: Gateway,
    pub(super) disks: Arc<dyn DiskControl>,
    /// The administrator's own account. An operation applies to this account unless the request names another.
    pub(super) own_account: AccountReference,
    /// Names the access key or the certificate that came with the request, for the log.
    pub(super) credential: String,
    /// The account that the operation changes, once [`Administrator::require_home`] has allowed it.
    pub(super) changed_account: OnceLock<CanonicalId>,
}

impl Administrator {
    /// Verifies that a request came with an operator's certificate or with an administrator's signature.
    pub(super) async fn prove(api: &AdminApi, parts: &Parts, body: &[u8]) -> Result<Self, AdminError> {
        match parts.extensions.get() {
            Some(ShownCertificate::Operator { name }) => {
                Ok(Self::new(api, ROOT_ACCOUNT, format!("the certificate of {name}")))
            }
            Some(ShownCertificate::Refused { reason }) if !parts.headers.contains_key(AUTHORIZATION) => {
                Err(denied(reason))
            }
            Some(ShownCertificate::Refused { .. }) | None => Self::verify_signature(api, parts, body).await,
        }
    }

    /// Verifies that a request, including its body, is signed with an access key of an account that may administer the
    /// cluster.
    async fn verify_signature(api: &AdminApi, parts: &Parts, body: &[u8]) -> Result<Self, AdminError> {
        let gateway = &api.gateway;
        let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
        let body_sha256: [u8; 32] = Sha256::digest(body).into();
        let now = gateway.context().clock.wall();
        let service = Service::Query { names: &[SERVICE], body_sha256 };
        let context = ClaimContext { service, addressing: &gateway.settings().addressing, now };
        let claim = match Claim::parse(&head, &gateway.settings().auth, &context) {
            Ok(Claim::Signed(claim)) => claim,
            Ok(Claim::Anonymous(_)) => return Err(denied("the request is not signed")),
            Err(error) => return Err(refused(error)),
        };
        if claim.scheme() != AuthScheme::HeaderV4 {
            return Err(denied("only signatures of version 4 in the Authorization header are taken"));
        }
        let identity = gateway.identities().find(claim.access_key()).await.map_err(refused)?;
        identity.admit(claim.session_token(), now).map_err(refused)?;
        let verified = claim.verify(identity.secret(), gateway.signing_keys()).map_err(refused)?;
        let access_key = verified.access_key().to_owned();
        // The signature must cover the body. Otherwise a man in the middle could replace the body.
        if !matches!(verified.into_body(), BodyProof::Sha256(signed) if signed == body_sha256) {
            return Err(denied("the signature does not cover the body"));
        }
        match identity.principal() {
            Principal::Account { id, .. } if identity.administers() => {
                Ok(Self::new(api, &id.digits, format!("access key {access_key}")))
            }
            _ => Err(denied("the access key is not an administrator's")),
        }
    }

    fn new(api: &AdminApi, account: &str, credential: String) -> Self {
        let own_account = AccountReference::parse(account).expect("the name or id of an existing account is valid");
        Self {
            gateway: api.gateway.clone(),
            disks: Arc::clone(&api.disks),
            own_account,
            credential,
            changed_account: OnceLock::new(),
        }
    }
}

fn denied(reason: &str) -> AdminError {
    AdminError::Denied(reason.to_owned())
}

/// Converts an authentication error: `KeyLookupFailed` if the server could not look up the access key, otherwise
/// `Denied`.
fn refused(error: S3Error) -> AdminError {
    match error.code {
        S3ErrorCode::ServiceUnavailable | S3ErrorCode::InternalError => AdminError::KeyLookupFailed(error),
        _ => AdminError::Denied(error.to_string()),
    }
}
