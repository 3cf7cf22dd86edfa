//! The state and the rules that all features share, behind one handle: [`Model`].
//!
//! The S3 gateway, the admin operations and every feature are built from a `Model`.
//!
//! # What belongs here
//! Imagine that one crate of `src/features` is deleted. Code that would go with it belongs in that crate, also if the
//! gateway or an admin operation calls it. For example, only events need their targets, so `cairn-events` has them.
//! Code belongs here only if it needs accounts, keys or buckets, and is of one of these kinds:
//!
//! - An ordinary PUT or GET depends on it: the caller ([`identity`], [`ldap`]), the bucket ([`buckets`], [`domains`]),
//!   the keys ([`encryption`], [`kms`], [`key_history`]), and the account's limits ([`quota`], [`rates`], [`usage`]).
//! - Several crates above need the same rule or type, and do not depend on each other: [`admin`], [`delivery`],
//!   [`failover`], [`lasting`] and [`other_regions`].
//!
//! `Model` also builds the parts from `src/transfer`, and gives them the accounts and keys that they need. A feature
//! gets no field in `Model`: it keeps the state of its process in [`Model::shared`]. If the model must call a feature,
//! only a trait stands here, such as [`ldap::DirectoryClient`].
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`.
//!
//! X5: secrets are stored encrypted with the [`ClusterKey`], and are never logged. X6: a revoked access key is refused
//! within 5 s. The model holds only caches of the cluster's metadata. Each module says how old its cache can be.
//!
//! # Cancel safety
//! A lookup can be dropped at any time. A command that was sent to the root shard can take effect after its call was
//! dropped.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! S3 operations (`cairn-gateway`), admin operations (`cairn-admin`), calls between regions (`cairn-regions`), the
//! targets of events (`cairn-events`), and the IAM API and the LDAP client (`cairn-iam`). A client of an outside
//! service that several features use belongs in `src/transfer`.

mod account_names;
mod accounts;
pub mod admin;
pub mod bill;
pub mod buckets;
mod cluster_key;
pub mod delivery;
pub mod domains;
pub mod encryption;
pub mod failover;
#[cfg(any(test, feature = "testing"))]
pub mod fake_root;
mod generic_error;
pub mod identity;
pub mod key_history;
pub mod kms;
pub mod lasting;
pub mod ldap;
pub mod limits;
mod model;
pub mod other_regions;
mod policy_format;
pub mod quota;
pub mod rates;
mod replication_host;
mod settings;
pub mod sharing;
mod single_key;
pub mod temp_url;
mod upgrade;
pub mod usage;
pub mod user_metadata;

pub use account_names::{AccountNames, KnownAccount};
pub use accounts::{
    AccountDocument, AccountStanding, Accounts, DefaultCompartments, set_account_block, set_default_compartments,
};
pub use cluster_key::{ClusterKey, SecretOwner, UnreadableSecret, WrongClusterKey};
pub use generic_error::{Chain, log_and_convert};
pub use model::{Components, MakeLink, Model};
pub use policy_format::{refusal_by_format, require_format_of_part};
pub use settings::{EncryptAll, MinioRules, ModelSettings, PlainHttp};
pub use single_key::{ClusterKeyError, SingleKey};
pub use upgrade::unfinished_upgrade;
