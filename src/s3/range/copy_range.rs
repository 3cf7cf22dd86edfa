//! The `x-amz-copy-source-range` header.

use super::ByteRange;
use super::byte_range::unsatisfiable;
use super::request_range::number;
use crate::error::S3Error;

/// The range of the source that UploadPartCopy copies. Both ends are included, and `first <= last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyRange {
    first: u64,
    last: u64,
}

impl CopyRange {
    /// Parses `bytes=a-b`, the only form that this header allows.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for any other text.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let ends = text.strip_prefix("bytes=").and_then(|spec| spec.split_once('-'));
        let ends = ends.and_then(|(first, last)| Some((number(first)?, number(last)?)));
        match ends {
            Some((first, last)) if first <= last => Ok(Self { first, last }),
            _ => Err(S3Error::invalid_argument(
                "x-amz-copy-source-range",
                text,
                "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the \
                 zero-based offsets of the first and last bytes to copy",
            )),
        }
    }

    /// Returns the range in a source of this size. A range that extends past the end is an error here, whereas a read
    /// would truncate it.
    ///
    /// # Errors
    ///
    /// `InvalidRange` for a range that reaches past the end.
    pub fn resolve(self, size: u64) -> Result<ByteRange, S3Error> {
        if self.last >= size {
            return Err(unsatisfiable(format!("bytes={}-{}", self.first, self.last), size));
        }
        Ok(ByteRange { offset: self.first, len: self.last - self.first + 1 })
    }
}

#[cfg(test)]
mod tests {
    use super::{ByteRange, CopyRange};
    use crate::error::S3ErrorCode;

    #[test]
    fn only_one_form_is_read() {
        assert_eq!(CopyRange::parse("bytes=2-4").expect("good").resolve(5), Ok(ByteRange { offset: 2, len: 3 }));
        for text in ["", "2-4", "bytes=2-", "bytes=-4", "bytes=4-2", "bytes=a-b", "bytes=0-1,3-4", "bytes 0-1"] {
            assert_eq!(CopyRange::parse(text).expect_err(text).code, S3ErrorCode::InvalidArgument, "{text}");
        }
    }

    #[test]
    fn a_range_past_the_end_is_invalid() {
        for text in ["bytes=2-5", "bytes=5-5", "bytes=0-99999999999999999999"] {
            let range = CopyRange::parse(text).expect(text);
            assert_eq!(range.resolve(5).expect_err(text).code, S3ErrorCode::InvalidRange);
        }
    }
}
