//! The parts of one request that operations work with: its context ([`Exchange`]), its [`Body`], its [`Reply`], and the
//! S3 errors with which it can fail.

mod accounts;
mod answer;
mod body;
mod circumstances;
mod document;
mod errors;
mod exchange;
mod form_file;
mod notes;
mod payload;
mod refusal_log;
mod request_id;
mod slow;

pub(crate) use accounts::{AccountIdentifier, Owners, account_number, find_account, known_account};
pub(crate) use answer::{Answer, Reply};
pub(crate) use body::Body;
pub(crate) use circumstances::{BodyConditionValues, Circumstances, ConditionValues};
pub(crate) use document::{DocumentMemory, DocumentPlan, Sender, read_document};
pub(crate) use errors::{Refused, bucket_has_versioning, catalog_failed, failed, object_lock_off, unreadable};
pub(crate) use exchange::{Caller, Exchange};
pub(crate) use form_file::FormFile;
pub(crate) use notes::{Notes, ResolvedCaller};
pub(crate) use payload::{BodyChecks, Payload, StagedBody};
pub(crate) use refusal_log::{RefusalLog, RefusedRequest, log_refusal, place};
pub(crate) use request_id::{RequestId, RequestIdSource};
pub(crate) use slow::answer_slowly;
