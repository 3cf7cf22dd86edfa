//! The value of a checksum.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_types::s3::ChecksumAlgorithm;

use crate::error::{S3Error, S3ErrorCode};

/// Length of the longest checksum (SHA-512).
const VALUE_BYTES_MAX: usize = 64;

/// The value of a checksum. The algorithm determines its length.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ChecksumValue {
    algorithm: ChecksumAlgorithm,
    /// The bytes of the value, padded with zeros so that two values can be compared as whole arrays.
    bytes: [u8; VALUE_BYTES_MAX],
}

impl ChecksumValue {
    /// Creates a value from raw bytes. Returns `None` if the length is wrong for the algorithm.
    pub fn from_bytes(algorithm: ChecksumAlgorithm, raw: &[u8]) -> Option<Self> {
        if raw.len() != algorithm.value_bytes() {
            return None;
        }
        let mut bytes = [0; VALUE_BYTES_MAX];
        bytes.iter_mut().zip(raw).for_each(|(to, from)| *to = *from);
        Some(Self { algorithm, bytes })
    }

    /// Decodes a value. Returns `None` if the text is not canonical base64 or has the wrong length for the algorithm.
    pub fn from_base64(algorithm: ChecksumAlgorithm, text: &str) -> Option<Self> {
        // The buffer is one byte longer than any checksum, so that oversized input is rejected rather than truncated.
        let mut raw = [0; VALUE_BYTES_MAX + 1];
        let len = STANDARD.decode_slice(text, &mut raw).ok()?;
        Self::from_bytes(algorithm, raw.get(..len)?)
    }

    /// Reads the value of the header that belongs to `algorithm`.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` with the same message as in AWS.
    pub fn parse_header(algorithm: ChecksumAlgorithm, text: &[u8]) -> Result<Self, S3Error> {
        let text = std::str::from_utf8(text).ok();
        text.and_then(|text| Self::from_base64(algorithm, text.trim())).ok_or_else(|| {
            let name = algorithm.header_name();
            S3Error::with_message(S3ErrorCode::InvalidRequest, format!("Value for {name} header is invalid."))
        })
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.get(..self.algorithm.value_bytes()).unwrap_or_default()
    }

    /// Returns the value in the form that is used in headers and XML.
    pub fn to_base64(&self) -> String {
        STANDARD.encode(self.as_bytes())
    }

    /// Compares a value that a client sent with the computed one.
    ///
    /// # Errors
    ///
    /// `BadDigest` with the same message as in AWS.
    pub fn verify(&self, sent: &Self) -> Result<(), S3Error> {
        if self == sent {
            return Ok(());
        }
        let words = format!("The {} you specified did not match the calculated checksum.", self.algorithm);
        Err(S3Error::with_message(S3ErrorCode::BadDigest, words)
            .element("ExpectedDigest", sent.to_base64())
            .element("CalculatedDigest", self.to_base64()))
    }

    /// Returns a CRC (32 or 64 bits) as a number.
    pub(super) fn as_number(&self) -> u64 {
        self.as_bytes().iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    /// Creates the value of a CRC that is given as a number. This is the inverse of `as_number`.
    pub(super) fn from_number(algorithm: ChecksumAlgorithm, number: u64) -> Self {
        let all = number.to_be_bytes();
        let skipped = all.len().saturating_sub(algorithm.value_bytes());
        let raw = all.get(skipped..).unwrap_or_default();
        Self::from_bytes(algorithm, raw).expect("a CRC has at most 8 bytes")
    }
}

impl fmt::Debug for ChecksumValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.algorithm, self.to_base64())
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ChecksumAlgorithm;

    use super::ChecksumValue;
    use crate::error::S3ErrorCode;

    #[test]
    fn a_value_survives_base64() {
        for algorithm in ChecksumAlgorithm::ALL {
            let raw: Vec<u8> = (1..).take(algorithm.value_bytes()).collect();
            let value = ChecksumValue::from_bytes(algorithm, &raw).expect("right length");
            assert_eq!(ChecksumValue::from_base64(algorithm, &value.to_base64()), Some(value));
            assert_eq!(value.as_bytes(), raw);
        }
    }

    #[test]
    fn values_of_another_length_or_alphabet_are_refused() {
        let crc = ChecksumAlgorithm::Crc32;
        for bad in ["", "AAAA", "AAAAAAA=", "AAAAA", "AAAAAA==x", "!!!!AA==", "AAAAAA=", &"A".repeat(4_096)] {
            let error = ChecksumValue::parse_header(crc, bad.as_bytes()).expect_err(bad);
            assert_eq!(error.code, S3ErrorCode::InvalidRequest, "{bad}");
            assert_eq!(error.message, "Value for x-amz-checksum-crc32 header is invalid.");
        }
        assert!(ChecksumValue::parse_header(crc, b"AAAAAA==").is_ok());
        assert!(ChecksumValue::parse_header(crc, &[0xff, 0xfe]).is_err());
    }

    #[test]
    fn a_different_value_is_a_bad_digest() {
        let value = ChecksumValue::from_number(ChecksumAlgorithm::Crc32c, 7);
        assert_eq!(value.as_number(), 7);
        assert_eq!(value.verify(&value), Ok(()));
        let other = ChecksumValue::from_number(ChecksumAlgorithm::Crc32c, 8);
        let error = value.verify(&other).expect_err("differs");
        assert_eq!(error.code, S3ErrorCode::BadDigest);
        let digests = [("ExpectedDigest", other.to_base64()), ("CalculatedDigest", value.to_base64())];
        assert_eq!(error.elements(), digests);
    }
}
