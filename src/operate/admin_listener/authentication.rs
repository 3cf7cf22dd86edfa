//! Checks that a request comes from an administrator. The proof is a TLS client certificate with the role `operator`,
//! or a signature made with an administrator's access key or session. Policies can deny the calls of a session.

use cairn_http_server::entrance::Client;
use cairn_model::Model;
use cairn_model::admin::{AdminError, PATH_PREFIX, ProvenSender, SERVICE, SignatureRules};
use cairn_model::identity::{AdminRight, AdminValues, UsedService};
use cairn_model::kms::ROOT_ACCOUNT;
use cairn_s3::auth::{AuthScheme, Claim, ClaimContext, Service};
use cairn_s3::payload::BodyProof;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_tls::ClientCertificate;
use http::HeaderMap;
use http::header::{AUTHORIZATION, ORIGIN};
use http::request::Parts;
use sha2::{Digest, Sha256};

use crate::route::Right;

/// Marks a request from the console, for the log. The console puts it into the request's extensions.
#[derive(Clone)]
pub struct ConsoleVisitor {
    pub request_id: String,
}

/// The result of checking a client's certificate. `AdminPort` stores it in the request's extensions.
#[derive(Clone)]
pub(crate) enum ShownCertificate {
    Operator { name: String },
    Refused { reason: String },
}

impl ShownCertificate {
    pub(crate) fn check(certificate: &ClientCertificate, headers: &HeaderMap) -> Self {
        // Refuse requests from web pages, which have an `Origin` header. A browser that holds the certificate would
        // present the certificate for any page, even a malicious one.
        if headers.contains_key(ORIGIN) {
            return Self::Refused { reason: "a certificate is not accepted from web pages".to_owned() };
        }
        match certificate.verify_operator() {
            Ok(identity) => Self::Operator { name: identity.to_string() },
            Err(error) => Self::Refused { reason: error.to_string() },
        }
    }
}

/// Verifies that a request came with an operator's certificate or with an administrator's signature.
pub(crate) async fn authenticate(
    model: &Model,
    rules: &SignatureRules,
    right: Right,
    parts: &Parts,
    body: &[u8],
) -> Result<ProvenSender, AdminError> {
    match parts.extensions.get() {
        Some(ShownCertificate::Operator { name }) => {
            Ok(ProvenSender::new(ROOT_ACCOUNT, format!("the certificate of {name}")))
        }
        Some(ShownCertificate::Refused { reason }) if !parts.headers.contains_key(AUTHORIZATION) => Err(denied(reason)),
        Some(ShownCertificate::Refused { .. }) | None => verify_signature(model, rules, right, parts, body).await,
    }
}

/// Verifies the signature of a request. The signature must cover the body, and the signer must have `right`.
async fn verify_signature(
    model: &Model,
    rules: &SignatureRules,
    right: Right,
    parts: &Parts,
    body: &[u8],
) -> Result<ProvenSender, AdminError> {
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    let body_sha256: [u8; 32] = Sha256::digest(body).into();
    let now = model.context().clock.wall();
    let service = Service::Query { names: &[SERVICE], body_sha256 };
    let context = ClaimContext { service, addressing: &rules.addressing, now };
    let claim = match Claim::parse(&head, &rules.auth, &context) {
        Ok(Claim::Signed(claim)) => claim,
        Ok(Claim::Anonymous(_)) => return Err(denied("the request is not signed")),
        Err(error) => return Err(refused(error)),
    };
    if claim.scheme() != AuthScheme::HeaderV4 {
        return Err(denied("only Signature Version 4 in the Authorization header is accepted"));
    }
    let identity = model.identities().find_usable(claim.access_key(), claim.session_token()).await.map_err(refused)?;
    let verified = claim.verify(identity.secret(), model.signing_keys()).map_err(refused)?;
    // The signature must cover the body. Otherwise a man in the middle could replace the body.
    if !matches!(verified.into_body(), BodyProof::Sha256(signed) if signed == body_sha256) {
        return Err(denied("the signature does not cover the body"));
    }
    model.identities().note_use(&identity, UsedService::Admin);
    let operation = parts.uri.path().trim_start_matches(PATH_PREFIX);
    let right = match right {
        Right::Account => AdminRight::to_view_own(operation),
        Right::Everybody | Right::Viewer => AdminRight::to_view(operation),
        Right::Administrator => AdminRight::to_administer(operation),
    };
    let client: Client = *parts.extensions.get().expect("the admin port and the console name the client");
    let values = AdminValues { caller: &identity, client, headers: &parts.headers, now };
    identity.require_admin_right(right, &values)?;
    // A policy that denies the listing or the creation of keys covers the other ways to do so.
    match operation {
        "key/list-all" | "key/list-public" => identity.require_admin_right(AdminRight::to_view("key/list"), &values)?,
        "key/add-public" => identity.require_admin_right(AdminRight::to_administer("key/create"), &values)?,
        _ => {}
    }
    let (account, _) = identity.principal().account().expect("an administrator has an account");
    let key = identity.key().map(|key| format!("access key {}", key.id));
    let mut credential = key.or_else(|| identity.principal().arn()).unwrap_or_default();
    if let Some(ConsoleVisitor { request_id }) = parts.extensions.get() {
        credential += &format!(" in the console at {}, request {request_id}", client.address);
    }
    Ok(ProvenSender { key_expires: identity.key_expires(), ..ProvenSender::new(&account.digits, credential) })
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
