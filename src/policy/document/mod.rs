//! Parses policies. A document is read once, strictly, and compiled into the form that decisions use.

mod actions;
mod dialect;
mod elements;
mod error;
mod format_1;
mod json;
mod kept;
mod policy;
mod principals;
mod ram;
mod resources;
mod statement;

pub use dialect::{DialectWarning, dialect_warnings};
pub use error::PolicyError;
pub use format_1::require_format_1;
pub use kept::{KeptPolicy, KeptUser};
pub use policy::{BucketPolicy, IdentityPolicy, TrustPolicy, policy_characters};
pub(crate) use policy::{MatchingStatements, Policy};
pub use principals::NamedPrincipal;
pub(crate) use principals::PrincipalMatch;
pub(crate) use statement::{AccessRequest, Effect, Statement};
