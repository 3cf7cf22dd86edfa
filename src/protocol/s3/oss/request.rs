//! The rules that apply to OSS requests of several operations.

use cairn_types::ObjectKey;

use crate::error::{S3Error, S3ErrorCode};
use crate::header::RequestHeaders;
use crate::limits::{OSS_KEY_BYTES_MAX, OSS_TRAFFIC_LIMITS};

/// Checks the key of a new object. Other requests accept every key, so that they reach all objects that S3 has written.
pub(crate) fn check_new_key(key: &ObjectKey) -> Result<(), S3Error> {
    let is_valid = key.as_str().len() <= OSS_KEY_BYTES_MAX && !key.as_str().starts_with(['/', '\\']);
    if is_valid { Ok(()) } else { Err(S3ErrorCode::InvalidObjectName.into()) }
}

/// Reads `x-oss-traffic-limit`, and returns it in bytes per second.
pub(crate) fn traffic_limit(headers: &RequestHeaders<'_>) -> Result<Option<u64>, S3Error> {
    let name = "x-oss-traffic-limit";
    let Some(text) = headers.nonempty(name)? else { return Ok(None) };
    let bits = text.parse::<u64>().ok().filter(|bits| OSS_TRAFFIC_LIMITS.contains(bits));
    bits.map(|bits| Some(bits / 8)).ok_or_else(|| {
        let (min, max) = OSS_TRAFFIC_LIMITS.into_inner();
        S3Error::invalid_argument(name, text, format!("{name} must be between {min} and {max} bits per second"))
    })
}
