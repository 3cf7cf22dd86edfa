//! The identities, KMS keys, encryption and buckets of a cluster, behind one handle: [`Model`].
//!
//! The S3 gateway, the admin operations and the linked regions are all built from a `Model`. Their crates do not depend
//! on each other, so the types that they share are here too: [`admin`], [`failover`] and [`other_regions`].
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
//! S3 operations (`cairn-gateway`), admin operations (`cairn-admin`), and calls between regions (`cairn-regions`).

mod account_names;
mod accounts;
pub mod admin;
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
mod single_key;
pub mod targets;
mod upgrade;
pub mod usage;

pub use account_names::{AccountNames, KnownAccount};
pub use accounts::{AccountStanding, Accounts, set_account_block};
pub use cluster_key::{ClusterKey, SecretOwner, UnreadableSecret, WrongClusterKey};
pub use generic_error::{Chain, log_and_convert};
pub use model::{Components, MakeLink, Model};
pub use policy_format::{refusal_by_format, require_format_of_key};
pub use settings::{EncryptAll, InsecureSseC, ModelSettings};
pub use single_key::{ClusterKeyError, SingleKey};
pub use upgrade::unfinished_upgrade;
