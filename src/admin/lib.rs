//! The admin operations on one cluster: accounts, users, access keys, policies, KMS keys, disks and nodes.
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

mod account;
mod chosen_pair;
mod disk;
mod key;
mod key_import;
mod kms;
mod node;
mod policy;
mod redundancy;
mod user;

pub use account::{
    AccountCreated, AccountInfo, AccountList, CreateAccount, DeleteAccount, ListAccounts, SetAccountState, ShowAccount,
};
pub use chosen_pair::ChosenPair;
pub use disk::{AddDisk, AdmitDisk, DiskAdded, DiskReplaced, DrainDisk, RemoveDisk, ReplaceDisk};
pub use key::{CreateKey, DeleteKey, KeyCreated, KeyInfo, KeyList, KeyPair, ListKeys, SetKeyState, ShownSecret};
pub use key_import::{ImportKey, KeyImported};
pub use kms::{
    CancelKmsKeyDeletion, CreateKmsKey, DeleteKmsKey, KmsKeyDeletion, KmsKeyInfo, KmsKeyList, KmsState, ListKmsKeys,
    RotateKmsKey, SetKmsKeyState, ShareKmsKey, ShowKmsKey,
};
pub use node::{AdmitNode, DrainNode, HoldNode, RemoveNode};
pub use policy::{
    AttachPolicy, CreatePolicy, DeletePolicy, DetachPolicy, ListPolicies, PolicyInfo, PolicyLine, PolicyList,
    ShowPolicy,
};
pub use user::{CreateUser, DeleteUser, ListUsers, ShowUser, UserInfo, UserList};
