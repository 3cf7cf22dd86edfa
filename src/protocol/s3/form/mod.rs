//! Uploads by HTML forms, which browsers send as `POST /bucket` with `multipart/form-data`.
//!
//! [`FormDecoder`] decodes the body as it arrives. It collects the fields, which are small and come first, and passes
//! the bytes of the file through. [`PostedObject`] is the object that the fields describe. [`PostPolicy`] holds the
//! conditions that the form's signer has set for the upload.
//!
//! # Invariants
//!
//! The result does not depend on how the body is split into buffers. Memory is bounded, because the fields and the
//! form's boundary have size limits (invariant X2 in `docs/internals/invariants.md`). The bytes of the file are not
//! copied, except those that arrive in the same buffer as the fields. A repeated field is refused, because otherwise
//! the policy check and the upload could use different values.
//!
//! # Limits
//!
//! [`crate::limits`] limits the total size of the fields, the boundary length and the number of policy conditions.
//!
//! # Not here
//!
//! The policy's signature is verified in `auth`; see [`crate::auth::PostPolicyFields`].

mod decoder;
mod fields;
mod oss;
mod part;
mod policy;
mod posted_object;
mod success;

pub use decoder::FormDecoder;
pub use fields::FormFields;
pub use part::FormBoundary;
pub use policy::PostPolicy;
pub use posted_object::PostedObject;
pub use success::{CreatedObject, SuccessAction};

#[cfg(test)]
mod tests;
