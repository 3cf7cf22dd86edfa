//! The `MalformedXML` errors. Each names the element that is at fault.

use crate::error::{S3Error, S3ErrorCode};

/// Returns the error for an element that is unknown in its place, or that is repeated.
pub(crate) fn unexpected(element: &str) -> S3Error {
    malformed(element, "is unknown in this place, or is repeated")
}

/// Returns the error for a required element that is missing or empty.
pub(crate) fn missing(element: &str) -> S3Error {
    malformed(element, "is missing or empty")
}

pub(crate) fn invalid_value(element: &str) -> S3Error {
    malformed(element, "has an invalid value")
}

pub(crate) fn too_many(element: &str, max: usize) -> S3Error {
    malformed(element, &format!("may appear at most {max} times"))
}

/// Returns `MalformedXML` with the message of AWS, followed by the element and its `fault`.
pub(crate) fn malformed(element: &str, fault: &str) -> S3Error {
    // The name can come from the client, so only its first 64 characters are repeated.
    let code = S3ErrorCode::MalformedXML;
    S3Error::with_message(code, format!("{}: the element <{element:.64}> {fault}", code.message()))
}
