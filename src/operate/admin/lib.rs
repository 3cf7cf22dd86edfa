//! The admin operations on one cluster: accounts, their identities, KMS keys, disks and nodes.
//!
//! Each operation is a type that holds its parameters and implements [`cairn_model::admin::Perform`]. The command line
//! uses the same types for its requests and answers.
//!
//! # Invariants
//! An operation takes a [`cairn_model::admin::Administrator`], so it runs only for an authenticated sender.
//! [`cairn_model::admin`] has the rules for secrets and for lists.
//!
//! # Cancel safety
//! A command that was sent to the root shard takes effect even if the client disconnects.
//!
//! # Limits
//! [`cairn_model::limits`].
//!
//! # Not here
//! Routes and authentication (`cairn-admin-listener`), and the operations on regions, replication and failover
//! (`cairn-regions`).

pub mod account;
pub mod bill;
pub mod bucket;
pub mod class;
pub mod clock;
mod credentials_file;
pub mod disk;
pub mod domain;
pub mod explain;
pub mod group;
mod identities;
pub mod identity_import;
pub mod key;
pub mod key_import;
pub mod key_survey;
pub mod kms;
pub mod kms_material;
pub mod kms_service;
pub mod ldap;
pub mod limit;
pub mod metering;
pub mod node;
pub mod origin;
pub mod policy;
pub mod price;
pub mod provider;
pub mod public_key;
pub mod quota;
mod redundancy;
pub mod remote;
pub mod remote_identities;
pub mod role;
pub mod target;
pub mod tier;
mod unzip;
pub mod usage;
pub mod user;

pub use credentials_file::is_within as is_within_roots;
