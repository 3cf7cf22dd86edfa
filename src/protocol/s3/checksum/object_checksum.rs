//! The checksum of a multipart object, computed from the checksums of its parts.

use std::fmt;

use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
use http::HeaderMap;

use super::body_checksum::header_value;
use super::{ChecksumHasher, ChecksumValue, UploadChecksum};
use crate::error::{S3Error, S3ErrorCode};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartChecksum {
    /// The checksum of the part's bytes. It must use the upload's checksum algorithm.
    pub value: ChecksumValue,
    /// Length of the part in bytes.
    pub len: u64,
}

/// The checksum of an object. S3 shows it in base64, and appends `-N` to a composite checksum of N parts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObjectChecksum {
    /// Computed over the object's bytes.
    FullObject(ChecksumValue),
    /// Computed over the checksums of the parts.
    Composite {
        /// The checksum that is computed over the concatenated checksums of the parts.
        value: ChecksumValue,
        /// Number of parts.
        parts: u32,
    },
}

/// The checksum that a client expects for a whole object. The client sends it with CompleteMultipartUpload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExpectedChecksum {
    pub value: ChecksumValue,
    /// Number of parts, if the client sent it.
    pub parts: Option<u32>,
}

impl ObjectChecksum {
    /// Computes the object's checksum from its parts in order. Returns `None` if a part's algorithm differs from the
    /// upload's.
    pub fn from_parts(upload: UploadChecksum, parts: impl IntoIterator<Item = PartChecksum>) -> Option<Self> {
        match upload.kind() {
            ChecksumType::FullObject => combine(upload.algorithm(), parts).map(Self::FullObject),
            ChecksumType::Composite => composite(upload.algorithm(), parts),
        }
    }

    /// Reads the checksum of the whole object that CompleteMultipartUpload may carry.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for two checksums and for a malformed value.
    pub fn sent_with_complete(headers: &HeaderMap) -> Result<Option<ExpectedChecksum>, S3Error> {
        header_value(headers)?.map(|(algorithm, text)| parse_with_count(algorithm, text)).transpose()
    }

    /// Compares this checksum with the one that came with CompleteMultipartUpload.
    ///
    /// # Errors
    ///
    /// `BadDigest` if algorithm, value or number of parts differ.
    pub fn expect(&self, sent: ExpectedChecksum) -> Result<(), S3Error> {
        let count_differs = match (self, sent.parts) {
            (_, None) => false,
            (Self::Composite { parts, .. }, Some(count)) => *parts != count,
            (Self::FullObject(_), Some(_)) => true,
        };
        if count_differs {
            let count = sent.parts.map(|count| format!("-{count}")).unwrap_or_default();
            return Err(S3Error::new(S3ErrorCode::BadDigest)
                .element("ExpectedDigest", sent.value.to_base64() + &count)
                .element("CalculatedDigest", self.to_string()));
        }
        self.value().verify(&sent.value)
    }

    /// Returns the value without the number of parts.
    pub fn value(&self) -> ChecksumValue {
        match self {
            Self::FullObject(value) | Self::Composite { value, .. } => *value,
        }
    }

    pub fn kind(&self) -> ChecksumType {
        match self {
            Self::FullObject(_) => ChecksumType::FullObject,
            Self::Composite { .. } => ChecksumType::Composite,
        }
    }
}

impl fmt::Display for ObjectChecksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FullObject(value) => f.write_str(&value.to_base64()),
            Self::Composite { value, parts } => write!(f, "{}-{parts}", value.to_base64()),
        }
    }
}

/// Computes the CRC of the whole object from the CRCs and lengths of its parts. Returns `None` if the algorithm is not
/// a CRC, or if a part uses another algorithm.
fn combine(algorithm: ChecksumAlgorithm, parts: impl IntoIterator<Item = PartChecksum>) -> Option<ChecksumValue> {
    let crc = match algorithm {
        ChecksumAlgorithm::Crc32 => crc_fast::CrcAlgorithm::Crc32IsoHdlc,
        ChecksumAlgorithm::Crc32c => crc_fast::CrcAlgorithm::Crc32Iscsi,
        ChecksumAlgorithm::Crc64Nvme => crc_fast::CrcAlgorithm::Crc64Nvme,
        ChecksumAlgorithm::Sha1
        | ChecksumAlgorithm::Sha256
        | ChecksumAlgorithm::Sha512
        | ChecksumAlgorithm::Md5
        | ChecksumAlgorithm::XxHash64
        | ChecksumAlgorithm::XxHash3
        | ChecksumAlgorithm::XxHash128 => return None,
    };
    let mut whole = ChecksumHasher::of(algorithm, b"").as_number();
    for part in parts {
        if part.value.algorithm() != algorithm {
            return None;
        }
        whole = crc_fast::checksum_combine(crc, whole, part.value.as_number(), part.len);
    }
    Some(ChecksumValue::from_number(algorithm, whole))
}

fn composite(algorithm: ChecksumAlgorithm, parts: impl IntoIterator<Item = PartChecksum>) -> Option<ObjectChecksum> {
    let (mut hasher, mut count) = (ChecksumHasher::new(algorithm), 0);
    for part in parts {
        if part.value.algorithm() != algorithm {
            return None;
        }
        hasher.update(part.value.as_bytes());
        count += 1;
    }
    Some(ObjectChecksum::Composite { value: hasher.finish(), parts: count })
}

fn parse_with_count(algorithm: ChecksumAlgorithm, text: &[u8]) -> Result<ExpectedChecksum, S3Error> {
    // Base64 does not use dashes, so the first dash ends the value.
    let mut halves = text.splitn(2, |byte| *byte == b'-');
    let value = ChecksumValue::parse_header(algorithm, halves.next().unwrap_or_default())?;
    let Some(count) = halves.next() else { return Ok(ExpectedChecksum { value, parts: None }) };
    let count = std::str::from_utf8(count).ok().and_then(|count| count.trim_end().parse().ok());
    count.map(|count| ExpectedChecksum { value, parts: Some(count) }).ok_or_else(|| {
        let name = algorithm.header_name();
        S3Error::with_message(S3ErrorCode::InvalidRequest, format!("Value for {name} header is invalid."))
    })
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
    use http::{HeaderMap, HeaderValue};
    use proptest::prelude::{any, prop, prop_assert_eq, proptest};

    use super::{ObjectChecksum, PartChecksum};
    use crate::checksum::{ChecksumHasher, UploadChecksum};
    use crate::error::S3ErrorCode;

    fn part(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> PartChecksum {
        PartChecksum { value: ChecksumHasher::of(algorithm, bytes), len: bytes.len() as u64 }
    }

    fn upload(algorithm: ChecksumAlgorithm, kind: ChecksumType) -> UploadChecksum {
        UploadChecksum::new(algorithm, kind).expect("an allowed pair")
    }

    proptest! {
        #[test]
        fn combined_crcs_equal_the_crc_of_the_joined_parts(parts in prop::collection::vec(any::<Vec<u8>>(), 0..6)) {
            for algorithm in ChecksumAlgorithm::ALL.into_iter().filter(|algorithm| algorithm.is_crc()) {
                let each = parts.iter().map(|bytes| part(algorithm, bytes));
                let whole = ObjectChecksum::from_parts(upload(algorithm, ChecksumType::FullObject), each);
                let direct = ChecksumHasher::of(algorithm, &parts.concat());
                prop_assert_eq!(whole, Some(ObjectChecksum::FullObject(direct)));
            }
        }
    }

    #[test]
    fn a_composite_checksum_hashes_the_values_and_shows_their_number() {
        let sha = ChecksumAlgorithm::Sha256;
        let parts = [part(sha, b"one"), part(sha, b"two")];
        let joined = [parts[0].value.as_bytes(), parts[1].value.as_bytes()].concat();
        let object = ObjectChecksum::from_parts(upload(sha, ChecksumType::Composite), parts).expect("one algorithm");
        assert_eq!(object.to_string(), format!("{}-2", ChecksumHasher::of(sha, &joined).to_base64()));
    }

    #[test]
    fn parts_of_another_algorithm_do_not_combine() {
        let crc = ChecksumAlgorithm::Crc32;
        for kind in [ChecksumType::FullObject, ChecksumType::Composite] {
            let parts = [part(ChecksumAlgorithm::Crc32c, b"x")];
            assert_eq!(ObjectChecksum::from_parts(upload(crc, kind), parts), None);
        }
    }

    #[test]
    fn completing_an_upload_checks_the_part_count_in_the_checksum() {
        let crc = ChecksumAlgorithm::Crc32;
        let object =
            ObjectChecksum::from_parts(upload(crc, ChecksumType::Composite), [part(crc, b"x")]).expect("one algorithm");
        let sent = |text: String| {
            let mut headers = HeaderMap::new();
            headers.insert(crc.header_name(), HeaderValue::from_str(&text).expect("ASCII"));
            ObjectChecksum::sent_with_complete(&headers).map(|sent| sent.expect("one header"))
        };
        let value = object.value().to_base64();
        for good in [value.clone(), format!("{value}-1")] {
            assert_eq!(object.expect(sent(good).expect("a value")), Ok(()));
        }
        let wrong = object.expect(sent(format!("{value}-2")).expect("a value")).expect_err("count differs");
        assert_eq!(wrong.code, S3ErrorCode::BadDigest);
        for bad in [format!("{value}-"), format!("{value}-x"), "-1".to_owned()] {
            assert_eq!(sent(bad).expect_err("malformed").code, S3ErrorCode::InvalidRequest);
        }
    }
}
