//! Reads and changes the identities of one account, under the rules of IAM. Every door uses a [`Transaction`].
//!
//! Names are matched exactly here. The IAM API first asks [`Transaction::spelling`] for the stored name.

mod attachments;
mod checks;
mod holders;
mod key_terms;
mod keys;
mod marks;
mod policies;
mod principals;
mod providers;
mod public_keys;
mod roles;
mod transaction;

pub(crate) use attachments::PolicyUse;
pub use checks::check_authority;
pub(crate) use checks::{Tags, add_tags, check_description, check_size, has_key};
pub use holders::{Holder, HolderKind, Holders};
pub use key_terms::{KeyTerms, UseHistory};
pub(crate) use marks::Touched;
pub use policies::ManagedPolicy;
pub use principals::Principals;
pub use providers::{Provider, provider_name};
pub use roles::find_role;
pub(crate) use transaction::decode;
pub use transaction::{Cursor, Transaction};
