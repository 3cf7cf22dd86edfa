//! S3's errors: code, HTTP status, message and XML.
//!
//! # Invariants
//!
//! A code has exactly one HTTP status and one default message, both in the table of [`S3ErrorCode`] (invariant X1 in
//! `docs/architecture.md`). The body of an error has the same request id as its headers. For this reason an [`S3Error`]
//! gets the id only when its body is written.

mod code;
mod s3_error;

pub use code::S3ErrorCode;
pub use s3_error::{RequestIds, S3Error};
