//! An authenticated request, and facts about its signature.

use cairn_types::UnixMillis;

use crate::payload::{BodyProof, PayloadMode};

/// Where a request carries its signature, and the version of the signature.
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
}

impl AuthScheme {
    /// Returns whether the signature can be handed to somebody else, as a URL or as a form. Such a request may contain
    /// nothing beyond what was signed.
    pub fn is_presigned(self) -> bool {
        match self {
            Self::QueryV4 | Self::QueryV2 | Self::PostV4 | Self::PostV2 => true,
            Self::HeaderV4 | Self::HeaderV2 => false,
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
    /// Returns the milliseconds since a presigned URL or a form was signed. `None` for a signature in a header. For
    /// SigV2 URLs and forms the age is always 0, as on AWS.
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

    pub fn into_body(self) -> BodyProof {
        self.body
    }
}
