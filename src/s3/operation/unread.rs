//! Refuses a request if it has a header that is unsafe to ignore and that its operation does not support.
//!
//! For example, `If-Match` with `UploadPart`: the client relies on the condition, but nothing evaluates it. The same
//! holds for copy sources, locks and encryption. All other known headers are ignored where they have no meaning, as AWS
//! does: `x-amz-acl` on a GET does nothing.

use super::parameters::RequestParameters;
use super::{CopyTags, Operation};
use crate::error::S3Error;

/// A header name prefix, and a predicate that returns whether an operation reads headers with that prefix.
type Reader = (&'static str, fn(&Operation) -> bool);

const READERS: &[Reader] = &[
    ("x-amz-if-match-last-modified-time", |operation| matches!(operation, Operation::DeleteObject(_))),
    ("x-amz-if-match-size", |operation| matches!(operation, Operation::DeleteObject(_))),
    ("x-amz-object-lock-", creates_object),
    ("x-amz-write-offset-bytes", |operation| matches!(operation, Operation::PutObject(_))),
    ("x-amz-rename-source", |operation| matches!(operation, Operation::RenameObject(_))),
];

/// Prefixes of the headers that `RenameObject` refuses. A renamed object keeps its ACL, tags, storage class and
/// redirect, so these headers would have no effect. If they were ignored, a client could send one only to satisfy a
/// policy's condition on `s3:PutObject`.
const KEPT_BY_RENAME: [&str; 5] =
    ["x-amz-acl", "x-amz-grant-", "x-amz-tagging", "x-amz-storage-class", "x-amz-website-redirect-location"];

/// Refuses the request if the operation would silently ignore a header that the client relies on, such as a condition.
///
/// # Errors
///
/// `InvalidArgument` for copy sources and encryption, as AWS does; `NotImplemented` for all other headers.
pub(super) fn refuse_unread_headers(operation: &Operation, request: RequestParameters<'_>) -> Result<(), S3Error> {
    let is_copy = matches!(operation, Operation::CopyObject(_) | Operation::UploadPartCopy(_));
    if request.headers.has("x-amz-copy-source") && !is_copy {
        let message = "x-amz-copy-source is not supported for this operation";
        return Err(S3Error::invalid_argument("x-amz-copy-source", "", message));
    }
    refuse_conditions(operation, request)?;
    refuse_unread_tags(operation, request)?;
    for name in request.headers.all().keys() {
        let name = name.as_str();
        if name.starts_with("x-amz-server-side-encryption") && !reads_encryption(operation, name) {
            let message = format!("{name} header is not supported for this operation.");
            return Err(S3Error::invalid_argument("x-amz-server-side-encryption", "", message));
        }
        if matches!(operation, Operation::RenameObject(_)) && KEPT_BY_RENAME.iter().any(|start| name.starts_with(start))
        {
            return Err(S3Error::not_implemented_header(name));
        }
        if READERS.iter().any(|(start, reads)| name.starts_with(start) && !reads(operation)) {
            return Err(S3Error::not_implemented_header(name));
        }
    }
    Ok(())
}

fn refuse_conditions(operation: &Operation, request: RequestParameters<'_>) -> Result<(), S3Error> {
    let reads_conditions = matches!(
        operation,
        Operation::PutObject(_)
            | Operation::CopyObject(_)
            | Operation::CompleteMultipartUpload(_)
            | Operation::CreateMultipartUpload(_)
            | Operation::DeleteObject(_)
            | Operation::RenameObject(_)
    );
    // Only writes are refused. Caches may add conditions to any read, and sending the full response is always correct.
    let names = ["if-match", "if-none-match", "if-unmodified-since"];
    let conditions = names.into_iter().filter(|_| operation.is_write() && !reads_conditions);
    match conditions.into_iter().find(|name| request.headers.has(name)) {
        Some(name) => Err(S3Error::not_implemented_header(name)),
        None => Ok(()),
    }
}

/// Refuses a copy that takes the tags of its source but also sends tags, because the sent tags would be lost.
fn refuse_unread_tags(operation: &Operation, request: RequestParameters<'_>) -> Result<(), S3Error> {
    let name = "x-amz-tagging";
    match operation {
        Operation::CopyObject(copy) if copy.tags == CopyTags::Copy && request.headers.nonempty(name)?.is_some() => {
            Err(S3Error::not_implemented_header(name))
        }
        _ => Ok(()),
    }
}

fn creates_object(operation: &Operation) -> bool {
    operation.settings().is_some()
}

fn reads_encryption(operation: &Operation, name: &str) -> bool {
    let of_customer = name.starts_with("x-amz-server-side-encryption-customer-");
    let reads_keys = matches!(
        operation,
        Operation::GetObject(_)
            | Operation::HeadObject(_)
            | Operation::GetObjectAttributes(_)
            | Operation::ListParts(_)
    );
    // Accept all encryption headers on these operations, because some clients repeat the headers with which they began
    // the upload.
    let repeats = matches!(
        operation,
        Operation::UploadPart(_) | Operation::UploadPartCopy(_) | Operation::CompleteMultipartUpload(_)
    );
    creates_object(operation) || repeats || (of_customer && reads_keys)
}
