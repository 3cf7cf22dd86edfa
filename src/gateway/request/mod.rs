//! The parts of one request that operations work with: its context ([`Exchange`]), its [`Body`], its [`Reply`], and the
//! S3 errors with which it can fail.
//!
//! The files in this folder use three terms. The *head* of a request is its request line and headers. A *namespace* is
//! a set of bucket names: all accounts share one, unless an administrator gives an account its own. The *catalog* is
//! the metadata in all shards.
//!
//! An [`Answer`] is an HTTP status, headers and a body. A [`Reply`] is an `Answer` marked with the output type of an
//! operation, such as `PutObjectOutput`. So the compiler checks that each operation returns its own kind of answer. An
//! operation that postpones its access decision returns an `AdmittedReply` instead.

mod accounts;
mod answer;
mod answer_memory;
mod body;
mod bucket_log;
mod document;
mod errors;
mod exchange;
mod form_file;
mod notes;
mod payload;
mod refusal_log;
mod request_facts;
mod request_id;
mod slow;

pub(crate) use accounts::{AccountIdentifier, Owners, account_number, find_account};
pub(crate) use answer::{Answer, Reply};
pub(crate) use answer_memory::{AnswerMemory, AnswerRoom, Recipient, delete_answer_bytes};
pub(crate) use body::Body;
pub(crate) use bucket_log::{BucketNotes, CLIENT_HAS_LEFT, LoggedHead, SentTarget};
pub(crate) use document::{Document, DocumentCheck, DocumentMemory, DocumentPlan, Sender, read_document};
pub(crate) use errors::{CallFailure, bucket_has_versioning, catalog_failed, object_lock_off, unreadable_default};
pub(crate) use exchange::{Caller, Exchange, GrantRecord};
pub(crate) use form_file::FormFile;
pub(crate) use notes::Notes;
pub(crate) use payload::{BodyChecks, Payload, StagedBody};
pub(crate) use refusal_log::{RefusedRequest, log_refusal, named_bucket_and_key};
pub(crate) use request_facts::{ConditionOverrides, ConditionSource, OperationKeys, RequestFacts, UploadValues};
pub(crate) use request_id::{RequestId, RequestIdSource};
pub(crate) use slow::{answer_slowly, log_late_refusal};
