//! A range of bytes in an object.

use crate::error::{S3Error, S3ErrorCode};
use http::header::{CONTENT_RANGE, HeaderValue};

/// A byte range within the bounds of an object. `len` is 0 only if the object is empty.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ByteRange {
    pub offset: u64,
    pub len: u64,
}

impl ByteRange {
    /// Returns the range of all bytes of an object.
    pub fn whole(size: u64) -> Self {
        Self { offset: 0, len: size }
    }

    /// Returns the value of `Content-Range`.
    pub(crate) fn content_range(self, size: u64) -> HeaderValue {
        let last = self.offset.saturating_add(self.len).saturating_sub(1);
        HeaderValue::try_from(format!("bytes {}-{last}/{size}", self.offset)).expect("digits are a header value")
    }
}

/// Returns the error for a range outside the object.
pub(super) fn unsatisfiable(requested: String, size: u64) -> S3Error {
    let value = HeaderValue::try_from(format!("bytes */{size}")).expect("digits are a header value");
    S3Error::new(S3ErrorCode::InvalidRange)
        .element("RangeRequested", requested)
        .element("ActualObjectSize", size.to_string())
        .header(CONTENT_RANGE, value)
}
