//! Reads access control lists (ACLs) from headers and documents.
//!
//! # Invariants
//!
//! A request gives an ACL in only one way: as the name of a predefined ("canned") ACL such as `public-read`, as grants
//! in headers, or as a document. This module parses grantees but does not check that they exist. The caller must look
//! up their ids and e-mail addresses, and answer `InvalidArgument` or `UnresolvableGrantByEmailAddress` for unknown
//! ones.

mod document;
mod inherited;
mod requested;

pub use document::AccessControlPolicy;
pub(crate) use document::parse_grants;
pub use inherited::inherited_mark;
pub use requested::{ReplacementAcl, RequestedAcl, RequestedGrant, RequestedGrantee};

#[cfg(test)]
mod tests;
