//! The steps from a request to its answer: parse, authenticate, authorise, call the handler, send the answer.
//!
//! `serve` has the whole sequence. `dispatch` has the steps from authentication to the handler. `authorised_bucket`
//! decides about access to a bucket and its objects.
//!
//! # Invariants
//! X1: errors become S3 errors in one place, at the end. An unauthenticated caller learns nothing about the resource
//! that the request names.
//!
//! A body is read only after the request is authorised. There are two exceptions. The fields of a posted form are read
//! first, because they identify the sender. Three small documents (tags, retention, legal hold) are read first, because
//! policy conditions can test their values. For these documents, an anonymous request is authorised twice: without the
//! values before the document is read, and with the values afterwards.
//!
//! X5: neither signatures nor secrets are logged.

mod accounts;
mod answer;
mod authenticate;
mod authorise;
mod authorised_bucket;
mod circumstances;
mod cross_origin;
mod dispatch;
mod document;
mod errors;
mod exchange;
mod form;
mod form_file;
mod http_date;
mod minio;
mod payload;
mod refusal_log;
mod report;
mod request_id;
mod right;
mod ruling;
mod serve;
mod slow;

pub(crate) use accounts::{AccountIdentifier, DistinctIds, Owners, account_number, find_account};
pub(crate) use answer::Answer;
pub(crate) use authorise::{DELETE, READ_TAGS};
pub(crate) use authorised_bucket::{AuthorisedBucket, retry_on_bucket_change, version_target};
pub(crate) use document::DocumentMemory;
pub(crate) use errors::{Refused, bucket_has_versioning, catalog_failed, failed, object_lock_off, unreadable};
pub(crate) use exchange::Exchange;
pub(crate) use http_date::HttpDate;
pub use minio::{MinioPage, MinioPages};
pub(crate) use payload::{BodyChecks, Payload, StagedBody};
pub(crate) use refusal_log::RefusalLog;
pub(crate) use request_id::RequestIdSource;
pub(crate) use right::{Right, RightTarget};
pub(crate) use serve::answer;
pub(crate) use slow::answer_slowly;

#[cfg(test)]
mod tests;
