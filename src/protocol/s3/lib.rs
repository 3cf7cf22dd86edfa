//! The S3 protocol: signatures, XML, headers, error codes and typed operations.
//!
//! The gateway calls this crate for each request:
//!
//! - [`operation`] parses the head of the request into an [`operation::S3Request`].
//! - [`auth`] checks the signature.
//! - [`payload`] decodes the body into plain bytes.
//! - [`response::IntoResponse`] turns the result into a response. Every refusal is an [`S3Error`].
//!
//! # Invariants
//!
//! A bad input gets its exact error code, and a request for an unsupported feature gets an error too (invariant X1 in
//! `docs/internals/invariants.md`). No input causes a panic, and every input has a limit in [`limits`] (X2).
//!
//! # Not here
//!
//! This crate uses no sockets or clocks, and makes no decisions that depend on the stored state of a bucket or object.

pub mod acl;
pub mod address;
pub mod archive;
pub mod auth;
pub mod checksum;
pub mod condition;
pub mod configuration;
pub mod cors;
pub mod dialect;
pub mod encryption;
pub mod error;
pub mod form;
mod head;
pub mod header;
pub mod inventory;
pub mod large_object;
pub mod lifecycle;
pub mod limits;
pub mod lock;
pub mod logging;
mod lower_hex;
mod names;
pub mod notification;
pub mod operation;
pub mod oss;
pub mod payload;
mod query;
pub mod range;
pub mod referer;
pub mod replication;
pub mod response;
pub mod restore;
pub mod select;
pub mod tagging;
pub mod website;
pub mod xml;

pub use error::{RequestIds, S3Error, S3ErrorCode};
pub use head::RequestHead;
