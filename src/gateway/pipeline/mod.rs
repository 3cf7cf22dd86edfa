//! The steps from a request to its answer: parse, authenticate, authorise, serve the operation, send the answer.
//!
//! Start with `answer` in `serve.rs`. It calls `dispatch`, which authenticates, authorises and runs the operation. The
//! pipeline calls `operations`, and no operation calls the pipeline.
//!
//! # Invariants
//! Each label, such as X1, names the invariant that a rule supports. See `docs/internals/invariants.md`.
//!
//! X1: errors become error documents in `serve.rs`, or in `request/slow.rs` if the status 200 was already sent. A
//! caller whose authentication fails learns nothing about the resource that the request names.
//!
//! A body is read only after the request is authorised. There are four exceptions:
//! - The fields of a posted form, because they identify the sender.
//! - The form of an STS call, because the signature covers its hash.
//! - The document of DeleteObjects, because it names the keys. Only the bucket is checked before it is read.
//! - Three small documents (tags, retention, legal hold), because policy conditions can test their values. An
//!   anonymous request is authorised twice: without the values before the document is read, and with them afterwards.
//!
//! X2: every answer that is built in memory counts against a budget until it is sent. See `large_answer.rs`.
//!
//! X5: neither signatures nor secrets are logged.

mod alibaba_sts;
mod authenticate;
mod bucket_log;
mod compression;
mod console;
mod cross_origin;
mod dispatch;
mod form;
mod http_date;
mod incoming;
mod known_host;
mod large_answer;
mod metering;
mod minio;
mod minio_metrics;
mod minio_trace;
mod missing_bucket;
mod other_api;
mod report;
mod serve;
mod traced;
mod traffic_limit;
mod visit;
mod website;

pub(crate) use console::{ConsoleConnection, answer_console};
pub use console::{ConsolePort, Visit};
pub(crate) use http_date::HttpDate;
pub use minio::{MinioPage, MinioPages};
pub(crate) use other_api::{OtherRequest, answer_other_api};
pub(crate) use serve::answer;
pub(crate) use website::answer_visitor;

#[cfg(test)]
mod tests;
