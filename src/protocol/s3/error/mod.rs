//! S3's errors: code, HTTP status, message and XML.
//!
//! # Invariants
//!
//! A code has exactly one HTTP status and one default message, both in the table of [`S3ErrorCode`] (invariant X1 in
//! `docs/internals/invariants.md`). An [`S3Error`] does not store a request id. The caller passes the id when it writes
//! the response, so that the body and the headers show the same id.

mod code;
mod s3_error;

pub use code::S3ErrorCode;
pub use s3_error::{RequestIds, S3Error};
