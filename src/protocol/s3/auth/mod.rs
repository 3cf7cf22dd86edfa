//! Authenticates requests in two steps: parse the claimed identity, then verify the signature.
//!
//! First, [`Claim::parse`] reads the credentials in a request head and checks everything that needs no secret: their
//! form, region, dates and expiry, and which headers are signed. The caller then looks up the secret of
//! [`SignedClaim::access_key`], and [`SignedClaim::verify`] checks the signature with it. A claim proves nothing before
//! that second step.
//!
//! # Invariants
//!
//! Each kind of malformed credentials gets its specific error code. A request with even partial credentials is never
//! treated as anonymous (X1 in `docs/internals/invariants.md`). Secrets do not implement `Debug` and are wiped when
//! dropped (X5). Signatures are compared in constant time. `host` and every `x-amz-*` header with a meaning must be
//! signed, so that the meaning of a request cannot be changed in transit.
//!
//! # Limits
//!
//! Time and memory are linear in the size of the request head, which the caller limits. [`SigningKeyCache`] has a fixed
//! capacity.
//!
//! # Not here
//!
//! The gateway looks up secrets and checks session tokens. `cairn-policy` decides what the caller may do.
//! [`crate::payload`] checks the body.

mod canonical;
mod canonical_v2;
mod chunk_chain;
mod claim;
mod date;
mod encoding;
mod header_v4;
mod mechanism;
mod oss;
mod post_policy;
mod query_parameters;
mod query_v4;
mod refusal;
mod scope;
mod secret;
mod settings;
pub mod sign;
mod signed_headers;
mod v2;
mod v4_proof;

#[cfg(test)]
mod tests;

pub use chunk_chain::ChunkChain;
pub use claim::{AnonymousClaim, AuthScheme, Claim, SignatureFacts, SignedClaim, Verified};
pub use encoding::{uri_encode, uri_encode_path};
pub use mechanism::{claimed_access_key, claimed_session_token};
pub use oss::RpcClaim;
pub use post_policy::PostPolicyFields;
pub use secret::{SecretKey, SigningKey, SigningKeyCache};

pub(crate) use secret::equal_in_constant_time;
pub use settings::{AuthSettings, ClaimContext, Regions, Service, SigV2};
