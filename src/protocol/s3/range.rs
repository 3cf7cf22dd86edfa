//! Byte ranges and part numbers in requests: `Range`, `x-amz-copy-source-range` and `partNumber`.

use http::header::{CONTENT_RANGE, HeaderValue};

use crate::error::{S3Error, S3ErrorCode};
use crate::limits::PART_NUMBER_MAX;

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
fn unsatisfiable(requested: String, size: u64) -> S3Error {
    let value = HeaderValue::try_from(format!("bytes */{size}")).expect("digits are a header value");
    S3Error::new(S3ErrorCode::InvalidRange)
        .element("RangeRequested", requested)
        .element("ActualObjectSize", size.to_string())
        .header(CONTENT_RANGE, value)
}

/// The range in a `Range` header. Like S3, we ignore the header if it is malformed or has several ranges. So a header
/// with thousands of ranges costs nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestRange {
    /// `a-b`, both ends included, with `a <= b`.
    FromTo(u64, u64),
    /// `a-`: from offset `a` to the end.
    From(u64),
    /// `-n`: the last `n` bytes.
    Last(u64),
}

impl RequestRange {
    /// Reads the header. `None` if it must be ignored.
    pub fn parse(text: &str) -> Option<Self> {
        let (unit, spec) = text.split_once('=')?;
        if !unit.trim().eq_ignore_ascii_case("bytes") {
            return None;
        }
        let (first, last) = spec.trim().split_once('-')?;
        match (first.trim(), last.trim()) {
            ("", last) => number(last).map(Self::Last),
            (first, "") => number(first).map(Self::From),
            (first, last) => {
                let (first, last) = (number(first)?, number(last)?);
                if first <= last { Some(Self::FromTo(first, last)) } else { None }
            }
        }
    }

    /// Resolves the range for an object of `size` bytes. A range that extends past the end is truncated.
    ///
    /// # Errors
    ///
    /// `InvalidRange` with `Content-Range: bytes */size` if the object has no byte in this range.
    pub fn resolve(self, size: u64) -> Result<ByteRange, S3Error> {
        let (offset, end) = match self {
            Self::FromTo(first, last) => (first, last.saturating_add(1).min(size)),
            Self::From(first) => (first, size),
            Self::Last(count) => (size - count.min(size), size),
        };
        if offset < end {
            Ok(ByteRange { offset, len: end - offset })
        } else {
            Err(unsatisfiable(self.to_string(), size))
        }
    }
}

impl std::fmt::Display for RequestRange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::FromTo(first, last) => write!(f, "bytes={first}-{last}"),
            Self::From(first) => write!(f, "bytes={first}-"),
            Self::Last(count) => write!(f, "bytes=-{count}"),
        }
    }
}

/// Reads digits of any length. A number that overflows becomes `u64::MAX`, which lies past the end of every object.
fn number(text: &str) -> Option<u64> {
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    Some(text.parse().unwrap_or(u64::MAX))
}

/// The source range of an UploadPartCopy request. Both ends are included, and `first <= last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopyRange(RequestRange);

impl CopyRange {
    /// Parses `bytes=a-b`, the only form that `x-amz-copy-source-range` allows.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for any other text.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        let ends = text.strip_prefix("bytes=").and_then(|spec| spec.split_once('-'));
        let ends = ends.and_then(|(first, last)| Some((number(first)?, number(last)?)));
        match ends {
            Some((first, last)) if first <= last => Ok(Self(RequestRange::FromTo(first, last))),
            _ => Err(S3Error::invalid_argument(
                "x-amz-copy-source-range",
                text,
                "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the \
                 zero-based offsets of the first and last bytes to copy",
            )),
        }
    }

    /// Works like [`Self::parse`], but also accepts `bytes=a-` and `bytes=-n`, which the SDKs of OSS send.
    pub(crate) fn parse_open_ended(text: &str) -> Result<Self, S3Error> {
        RequestRange::parse(text).map_or_else(|| Self::parse(text), |range| Ok(Self(range)))
    }

    /// Returns the range in a source of this size. A range that extends past the end is an error here, whereas a read
    /// would truncate it.
    ///
    /// # Errors
    ///
    /// `InvalidRange` for a range that reaches past the end.
    pub fn resolve(self, size: u64) -> Result<ByteRange, S3Error> {
        if matches!(self.0, RequestRange::FromTo(_, last) if last >= size) {
            return Err(unsatisfiable(self.0.to_string(), size));
        }
        self.0.resolve(size)
    }
}

/// A number from 1 to 10,000.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PartNumber(u16);

impl PartNumber {
    /// Returns `None` if `number` is outside 1 to 10,000.
    pub fn new(number: u16) -> Option<Self> {
        (1..=PART_NUMBER_MAX).contains(&number).then_some(Self(number))
    }

    /// Reads the parameter `partNumber`.
    ///
    /// # Errors
    ///
    /// `InvalidArgument` for anything but a number from 1 to 10,000.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        text.parse().ok().and_then(Self::new).ok_or_else(|| {
            let message = format!("Part number must be an integer between 1 and {PART_NUMBER_MAX}, inclusive");
            S3Error::invalid_argument("partNumber", text, message)
        })
    }

    pub fn get(self) -> u16 {
        self.0
    }

    /// Returns the error for reading a part that the object does not have.
    pub fn not_there(self, parts_count: u32) -> S3Error {
        S3Error::new(S3ErrorCode::InvalidPartNumber)
            .element("PartNumberRequested", self.0.to_string())
            .element("ActualPartCount", parts_count.to_string())
    }
}

#[cfg(test)]
mod tests {

    use proptest::prelude::{any, prop_assert, proptest};

    use super::{ByteRange, CopyRange, PartNumber, RequestRange};
    use crate::error::S3ErrorCode;

    #[test]
    fn one_range_is_read() {
        for (text, range) in [
            ("bytes=0-4", RequestRange::FromTo(0, 4)),
            ("Bytes = 5 - 5 ", RequestRange::FromTo(5, 5)),
            ("bytes=3-", RequestRange::From(3)),
            ("bytes=-7", RequestRange::Last(7)),
            ("bytes=-0", RequestRange::Last(0)),
            ("bytes=0-99999999999999999999999", RequestRange::FromTo(0, u64::MAX)),
        ] {
            assert_eq!(RequestRange::parse(text), Some(range), "{text}");
        }
    }

    #[test]
    fn several_or_malformed_ranges_count_as_none() {
        let many = format!("bytes={}", "0-0,".repeat(10_000));
        for text in [
            "",
            "bytes",
            "bytes=",
            "bytes=-",
            "bytes=a-b",
            "bytes=4-3",
            "items=0-1",
            "bytes=0-1,3-4",
            "bytes=0--1",
            "bytes=+1-2",
            &many,
        ] {
            assert_eq!(RequestRange::parse(text), None, "{text:.40}");
        }
    }

    #[test]
    fn ranges_resolve_against_the_size() {
        for (range, size, expected) in [
            (RequestRange::FromTo(0, 4), 10, Some((0, 5))),
            (RequestRange::FromTo(8, 100), 10, Some((8, 2))),
            (RequestRange::FromTo(0, u64::MAX), 10, Some((0, 10))),
            (RequestRange::From(9), 10, Some((9, 1))),
            (RequestRange::Last(3), 10, Some((7, 3))),
            (RequestRange::Last(30), 10, Some((0, 10))),
            (RequestRange::From(10), 10, None),
            (RequestRange::FromTo(10, 12), 10, None),
            (RequestRange::Last(0), 10, None),
            (RequestRange::From(0), 0, None),
            (RequestRange::Last(1), 0, None),
        ] {
            match (range.resolve(size), expected) {
                (Ok(bytes), Some((offset, len))) => assert_eq!(bytes, ByteRange { offset, len }, "{range}"),
                (Err(error), None) => {
                    assert_eq!(error.code, S3ErrorCode::InvalidRange, "{range}");
                    assert_eq!(error.headers().first().expect("header").1, format!("bytes */{size}"));
                }
                (got, _) => panic!("{range} of {size}: {got:?}"),
            }
        }
    }

    proptest! {
        #[test]
        fn a_resolved_range_lies_inside_the_object(text in "bytes=[0-9]{0,20}-[0-9]{0,20}", size in any::<u64>()) {
            if let Some(Ok(bytes)) = RequestRange::parse(&text).map(|range| range.resolve(size)) {
                prop_assert!(bytes.len >= 1);
                prop_assert!(bytes.offset.checked_add(bytes.len).is_some_and(|end| end <= size));
            }
        }
    }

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

    #[test]
    fn numbers_run_from_1_to_10000() {
        assert_eq!(PartNumber::parse("1").map(PartNumber::get), Ok(1));
        assert_eq!(PartNumber::parse("10000").map(PartNumber::get), Ok(10_000));
        for text in ["0", "10001", "", "one", "-1", "1.0", "99999999999", " 1"] {
            assert_eq!(PartNumber::parse(text).expect_err(text).code, S3ErrorCode::InvalidArgument);
        }
        assert_eq!(PartNumber::new(3).expect("good").not_there(2).code, S3ErrorCode::InvalidPartNumber);
    }
}
