//! Writes the logs of a bucket as objects into another bucket, the *target*.
//!
//! *Access logs* have a line for each request. Each process collects its own lines in memory. A *journal* has a line
//! for each change of an object, and is made from the bucket's feed. Start with [`BucketLogs`].
//!
//! # Invariants
//! No request waits for its line, and no request fails because of a target. A journal lists every change exactly once,
//! in order for each key, or says what is missing. Deliveries are not logged. X5: no line has a signature or a token.
//!
//! # Limits
//! [`limits`].
//!
//! # Not here
//! The XML (`cairn_s3::logging`), the facts about a request (`src/gateway/request/bucket_log.rs`), and the process's
//! own access log in JSON (`cairn-telemetry`).

mod access;
mod error;
mod fields;
mod journal;
pub mod limits;
mod logs;
mod target;
mod turns;

pub use access::{AccessRecord, HttpFields, OperationLabel};
pub use error::LogError;
pub use fields::masked_key;
pub use logs::{BucketLogs, WhenEmpty};
