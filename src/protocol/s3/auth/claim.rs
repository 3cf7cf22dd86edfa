//! The credentials of a request: a `Claim` before the signature is checked with the secret key, `Verified` afterwards.

use cairn_types::UnixMillis;
use http::HeaderMap;

use super::mechanism::Mechanism;
use super::oss::{self, OssProof};
use super::query_parameters::QueryParameters;
use super::v2::V2Proof;
use super::v4_proof::V4Proof;
use super::{
    AuthSettings, ClaimContext, PostPolicyFields, SecretKey, SigningKeyCache, header_v4, post_policy, query_v4,
    refusal, v2,
};
use crate::dialect::Dialect;
use crate::error::{S3Error, S3ErrorCode};
use crate::form::FormFields;
use crate::head::RequestHead;
use crate::payload::{BodyProof, PayloadMode};

/// The identity that a request claims to have, before it is verified.
pub enum Claim {
    Anonymous(AnonymousClaim),
    /// The request names an access key and carries a signature.
    Signed(SignedClaim),
}

pub struct AnonymousClaim {
    pub(super) body: BodyProof,
}

/// A request that names an access key. Holds everything needed to verify the signature except the secret key.
pub struct SignedClaim {
    pub(super) access_key: String,
    pub(super) session_token: Option<String>,
    pub(super) facts: SignatureFacts,
    /// A hash that the body must have, although the signature does not cover the body.
    pub(super) unsigned_hash: Option<[u8; 32]>,
    pub(super) proof: Proof,
}

pub(super) enum Proof {
    V4(V4Proof),
    V2(V2Proof),
    Oss(OssProof),
}

impl Claim {
    /// Reads the credentials of a request head and checks everything that can be checked without the secret.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for two authentication mechanisms at once, a repeated or unknown `Authorization` header, or an
    /// unknown `x-amz-content-sha256` value. `AuthorizationHeaderMalformed` or `AuthorizationQueryParametersError` if
    /// the credentials are malformed, or are for the wrong region, service or day. `AccessDenied` for a missing date,
    /// unsigned headers, or a URL that has expired or is not yet valid. `RequestTimeTooSkewed` if the client's clock is
    /// too far off. `InvalidRequest` if SigV2 is used where it is disabled, or if a body lacks `x-amz-content-sha256`.
    /// `SignatureDoesNotMatch` if a signed header is missing, or if SigV2 does not cover a parameter.
    pub fn parse(head: &RequestHead<'_>, settings: &AuthSettings, context: &ClaimContext<'_>) -> Result<Self, S3Error> {
        let query = QueryParameters::parse(head.query)?;
        if head.dialect == Dialect::Oss {
            return oss::parse(head, &query, settings, context);
        }
        let signed = match Mechanism::of(head, &query)? {
            Mechanism::None => return AnonymousClaim::parse(head.headers, &query).map(Self::Anonymous),
            Mechanism::HeaderV4(components) => header_v4::parse(head, &query, components, settings, context),
            Mechanism::HeaderV2(credentials) => v2::parse_header(head, &query, credentials, settings, context),
            Mechanism::QueryV4 => query_v4::parse(head, &query, settings, context),
            Mechanism::QueryV2 => v2::parse_query(head, &query, settings, context),
        };
        signed.map(Self::Signed)
    }

    /// Reads the credentials of a form in the dialect of its fields.
    pub fn parse_form(fields: &FormFields, settings: &AuthSettings, now: UnixMillis) -> Result<Self, S3Error> {
        match fields.dialect {
            Dialect::S3 => Self::parse_post_policy(&fields.signature(), settings),
            Dialect::Oss => oss::parse_form(fields, settings, now),
        }
    }

    /// Reads the credentials of an S3 form, whose signature covers only the form's policy.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for missing fields; otherwise the errors of [`Claim::parse`] for a presigned URL.
    pub fn parse_post_policy(fields: &PostPolicyFields<'_>, settings: &AuthSettings) -> Result<Self, S3Error> {
        match post_policy::parse(fields, settings)? {
            Some(claim) => Ok(Self::Signed(claim)),
            None => Ok(Self::Anonymous(AnonymousClaim { body: BodyProof::None })),
        }
    }

    /// Returns the access key, or `None` for an anonymous claim.
    pub fn access_key(&self) -> Option<&str> {
        match self {
            Self::Anonymous(_) => None,
            Self::Signed(claim) => Some(claim.access_key()),
        }
    }
}

impl AnonymousClaim {
    /// Accepts a request without credentials. Refuses a body in signed chunks: there is no key to check them with.
    fn parse(headers: &HeaderMap, query: &QueryParameters<'_>) -> Result<Self, S3Error> {
        // A session token without a signature means that the client intended to sign the request. Do not treat it as
        // anonymous.
        if header_v4::has_value(headers, "x-amz-security-token") {
            return Err(refusal::denied("Access Denied").element("Header", "x-amz-security-token"));
        }
        let mode = query.payload_mode(headers)?.unwrap_or(PayloadMode::Unsigned);
        let body = BodyProof::without_key(mode).ok_or_else(|| S3Error::new(S3ErrorCode::AccessDenied))?;
        Ok(Self { body })
    }

    /// Returns how the request's body must be checked.
    pub fn into_body(self) -> BodyProof {
        self.body
    }
}

impl SignedClaim {
    /// Returns the access key that the request claims to be signed with.
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// Returns the session token; the caller checks whether it belongs to the access key.
    pub fn session_token(&self) -> Option<&str> {
        self.session_token.as_deref()
    }

    pub fn scheme(&self) -> AuthScheme {
        self.facts.scheme
    }

    /// Notes that the signer never uses S3's version 2. A V1 URL then cannot have been meant for S3.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` if the claim has S3's version 2.
    pub fn restrict_to_oss(&mut self) -> Result<(), S3Error> {
        match &mut self.proof {
            Proof::V2(_) => return Err(refusal::version_two_refused()),
            Proof::Oss(proof) => proof.s3_ambiguity = None,
            Proof::V4(_) => {}
        }
        Ok(())
    }

    /// Checks that the signature was made with `secret`.
    ///
    /// # Errors
    ///
    /// `SignatureDoesNotMatch`.
    pub fn verify(self, secret: &SecretKey, keys: &SigningKeyCache) -> Result<Verified, S3Error> {
        let body = match self.proof {
            Proof::V4(proof) => {
                let scope = proof.scope.clone();
                let chain = keys.checked(&self.access_key, &scope, secret, |key| proof.verify(key))?;
                BodyProof::with_chain(self.unsigned_hash.map_or(self.facts.payload, PayloadMode::Signed), chain)
            }
            Proof::Oss(proof) => {
                proof.verify(&self.access_key, secret, keys)?;
                BodyProof::without_key(self.facts.payload).expect("OSS has no signed chunks")
            }
            Proof::V2(proof) => {
                proof.verify(secret)?;
                // `without_key` fails only for signed chunks, which `v2.rs` has already refused.
                BodyProof::without_key(self.facts.payload).ok_or_else(|| S3Error::new(S3ErrorCode::InvalidRequest))?
            }
        };
        Ok(Verified { access_key: self.access_key, facts: self.facts, body })
    }
}

/// Where a request carries its signature, and the version of the signature. OSS's V1 and V2 count as version 2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AuthScheme {
    /// Version 4 in the `Authorization` header.
    HeaderV4,
    /// Version 4 in a presigned URL.
    QueryV4,
    /// Version 2 in the `Authorization` header.
    HeaderV2,
    /// Version 2 in a presigned URL.
    QueryV2,
    /// Version 4 over the policy of a form.
    PostV4,
    /// Version 2 over the policy of a form.
    PostV2,
    /// A token or password of Swift, or a signature of OCI.
    OtherHeader,
    /// A temporary URL of Swift, or a pre-authenticated request of OCI.
    OtherLink,
}

impl AuthScheme {
    /// Returns whether the signature can be handed to somebody else, as a URL or as a form.
    pub fn is_presigned(self) -> bool {
        match self {
            Self::QueryV4 | Self::QueryV2 | Self::PostV4 | Self::PostV2 | Self::OtherLink => true,
            Self::HeaderV4 | Self::HeaderV2 | Self::OtherHeader => false,
        }
    }
}

/// Properties of a signature that policy conditions can test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SignatureFacts {
    pub scheme: AuthScheme,
    /// When the request was signed. `None` for SigV2.
    pub signed_at: Option<UnixMillis>,
    /// How the signature covers the body.
    pub payload: PayloadMode,
}

impl SignatureFacts {
    /// Returns the age of the signature of a presigned URL or a form, in milliseconds. `None` for a signature in a
    /// header. For SigV2 URLs and forms the age is always 0, as on AWS.
    pub fn presigned_age_ms(&self, now: UnixMillis) -> Option<u64> {
        let age = self.signed_at.map_or(0, |signed_at| now.0.saturating_sub(signed_at.0));
        self.scheme.is_presigned().then_some(age)
    }
}

/// A request whose signature matches the secret of its access key.
pub struct Verified {
    pub(super) access_key: String,
    pub(super) facts: SignatureFacts,
    pub(super) body: BodyProof,
}

impl Verified {
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    pub fn facts(&self) -> SignatureFacts {
        self.facts
    }

    pub fn scheme(&self) -> AuthScheme {
        self.facts.scheme
    }

    /// Returns how the request's body must be checked. `SignedClaim::verify` has not read the body.
    pub fn into_body(self) -> BodyProof {
        self.body
    }
}
