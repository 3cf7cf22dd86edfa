//! Turns the conditions of a request, such as `If-Match`, into the conditions of a catalog command.

use cairn_catalog::command::{DeleteConditions, ETagCondition};
use cairn_s3::condition::{DeletePreconditions, ETagMatch, precondition_failed};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::Precondition;

/// Replaces a `PreconditionFailed` error with one that names the failed condition. Other errors stay as they are.
pub(crate) fn with_condition(error: S3Error, wanted: &Precondition) -> S3Error {
    if error.code == S3ErrorCode::PreconditionFailed { precondition_failed(wanted) } else { error }
}

pub(crate) fn delete_conditions(wanted: DeletePreconditions) -> Result<DeleteConditions, S3Error> {
    let etag = wanted.etag.map(|tags| etag_condition(tags, "If-Match")).transpose()?;
    Ok(DeleteConditions { etag, last_modified: wanted.last_modified, size: wanted.size, ..DeleteConditions::default() })
}

/// Converts an ETag condition. A list of several ETags gets `NotImplemented`: a catalog command can compare only one
/// ETag, and S3 clients never send more than one.
pub(crate) fn etag_condition(wanted: ETagMatch, header: &'static str) -> Result<ETagCondition, S3Error> {
    match wanted {
        ETagMatch::Any => Ok(ETagCondition::Any),
        ETagMatch::OneOf(tags) => match tags.as_slice() {
            [tag] => Ok(ETagCondition::Is(tag.to_lowercase())),
            _ => Err(S3Error::not_implemented_header(header)),
        },
    }
}
