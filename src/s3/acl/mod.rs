//! Reads access control lists (ACLs) from headers and documents.
//!
//! # Invariants
//!
//! A request gives an ACL in only one way: as a canned name, in headers or as a document. This module parses grantees
//! but does not check that they exist. The caller must look up their ids and e-mail addresses, and answer
//! `InvalidArgument` or `UnresolvableGrantByEmailAddress` for unknown ones.

mod canned;
mod change;
mod document;
mod grant;
mod grant_header;
mod requested;

pub use canned::CannedAcl;
pub use change::AclChange;
pub use document::AccessControlPolicy;
pub use grant::{AclGroup, Grant, Grantee, Permission};
pub use requested::RequestedAcl;

#[cfg(test)]
mod tests;
