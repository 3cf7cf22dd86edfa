//! The type of a multipart object's checksum: over its bytes, or over the checksums of its parts.

use http::HeaderMap;

use super::ChecksumAlgorithm;
use crate::error::{S3Error, S3ErrorCode};

/// The data over which an object's checksum is computed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ChecksumType {
    /// The bytes of the object; the value does not depend on the division into parts.
    FullObject,
    /// The checksums of the parts, joined in order.
    Composite,
}

impl ChecksumType {
    /// Returns the name used in XML and in `x-amz-checksum-type`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::FullObject => "FULL_OBJECT",
            Self::Composite => "COMPOSITE",
        }
    }

    /// Reads the value of `x-amz-checksum-type` or `<ChecksumType>`.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for any other text.
    pub fn parse(text: &str) -> Result<Self, S3Error> {
        match text {
            "FULL_OBJECT" => Ok(Self::FullObject),
            "COMPOSITE" => Ok(Self::Composite),
            _ => Err(invalid("Value for x-amz-checksum-type header is invalid.")),
        }
    }

    /// Returns the checksum type to use when a multipart upload specifies `algorithm` but no type.
    pub fn default_for(algorithm: ChecksumAlgorithm) -> Self {
        match algorithm {
            ChecksumAlgorithm::Crc64Nvme => Self::FullObject,
            ChecksumAlgorithm::Crc32
            | ChecksumAlgorithm::Crc32c
            | ChecksumAlgorithm::Sha1
            | ChecksumAlgorithm::Sha256
            | ChecksumAlgorithm::Sha512
            | ChecksumAlgorithm::Md5
            | ChecksumAlgorithm::XxHash64
            | ChecksumAlgorithm::XxHash3
            | ChecksumAlgorithm::XxHash128 => Self::Composite,
        }
    }

    /// Returns whether a multipart object may have this type with `algorithm`.
    pub fn allows(self, algorithm: ChecksumAlgorithm) -> bool {
        match self {
            // Only CRCs of parts can be combined into the CRC of the whole.
            Self::FullObject => algorithm.is_crc(),
            Self::Composite => algorithm != ChecksumAlgorithm::Crc64Nvme,
        }
    }
}

/// The checksum that a multipart upload announces for its object.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct UploadChecksum {
    algorithm: ChecksumAlgorithm,
    kind: ChecksumType,
}

impl UploadChecksum {
    /// Combines algorithm and type.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` if the algorithm does not support the checksum type.
    pub fn new(algorithm: ChecksumAlgorithm, kind: ChecksumType) -> Result<Self, S3Error> {
        if kind.allows(algorithm) {
            return Ok(Self { algorithm, kind });
        }
        let words =
            format!("The {} checksum type cannot be used with the {algorithm} checksum algorithm.", kind.as_str());
        Err(S3Error::with_message(S3ErrorCode::InvalidRequest, words))
    }

    /// Reads `x-amz-checksum-algorithm` and `x-amz-checksum-type` of CreateMultipartUpload.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for a type without an algorithm, a repeated header, an unknown name or an unsupported
    /// combination of algorithm and type.
    pub fn from_headers(headers: &HeaderMap) -> Result<Option<Self>, S3Error> {
        let algorithm = single(headers, "x-amz-checksum-algorithm")?.map(ChecksumAlgorithm::parse_name).transpose()?;
        let kind = single(headers, "x-amz-checksum-type")?.map(ChecksumType::parse).transpose()?;
        match (algorithm, kind) {
            (None, None) => Ok(None),
            (None, Some(_)) => Err(invalid(
                "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
            )),
            (Some(algorithm), kind) => {
                let kind = kind.unwrap_or_else(|| ChecksumType::default_for(algorithm));
                Self::new(algorithm, kind).map(Some)
            }
        }
    }

    /// Returns the algorithm, which is the same for every part.
    pub fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    pub fn kind(&self) -> ChecksumType {
        self.kind
    }

    /// Checks that a part has the checksum that the upload announced.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` if the part uses a different algorithm, or if the upload's type is composite and the part has
    /// no checksum.
    pub fn check_part(&self, sent: Option<ChecksumAlgorithm>) -> Result<(), S3Error> {
        let got = match (sent, self.kind) {
            (Some(sent), _) if sent == self.algorithm => return Ok(()),
            // Accept the part. The server computes the missing checksum itself.
            (None, ChecksumType::FullObject) => return Ok(()),
            (Some(sent), _) => sent.as_str(),
            (None, ChecksumType::Composite) => "null",
        };
        let words = format!(
            "Checksum Type mismatch occurred, expected checksum Type: {}, actual checksum Type: {}",
            self.algorithm.as_str().to_lowercase(),
            got.to_lowercase()
        );
        Err(S3Error::with_message(S3ErrorCode::InvalidRequest, words))
    }
}

/// Returns the text of a header that may appear only once.
pub(super) fn single<'a>(headers: &'a HeaderMap, name: &'static str) -> Result<Option<&'a str>, S3Error> {
    let mut values = headers.get_all(name).iter();
    let Some(value) = values.next() else { return Ok(None) };
    let text = value.to_str().ok().filter(|_| values.next().is_none());
    text.map(|text| Some(text.trim())).ok_or_else(|| {
        S3Error::with_message(S3ErrorCode::InvalidRequest, format!("Value for {name} header is invalid."))
    })
}

fn invalid(words: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, words)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::{ChecksumType, UploadChecksum};
    use crate::checksum::ChecksumAlgorithm;
    use crate::error::{S3Error, S3ErrorCode};

    fn from(pairs: &[(&'static str, &'static str)]) -> Result<Option<UploadChecksum>, S3Error> {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        UploadChecksum::from_headers(&headers)
    }

    #[test]
    fn an_upload_gets_the_type_of_its_algorithm() {
        for (name, kind) in [
            ("CRC64NVME", "FULL_OBJECT"),
            ("CRC32", "COMPOSITE"),
            ("SHA256", "COMPOSITE"),
            ("XXHASH3", "COMPOSITE"),
            ("MD5", "COMPOSITE"),
        ] {
            let upload = from(&[("x-amz-checksum-algorithm", name)]).expect(name).expect(name);
            assert_eq!((upload.algorithm().as_str(), upload.kind().as_str()), (name, kind));
        }
        assert_eq!(from(&[]), Ok(None));
    }

    #[test]
    fn forbidden_pairs_are_invalid() {
        let kind = |kind| ("x-amz-checksum-type", kind);
        let algorithm = |name| ("x-amz-checksum-algorithm", name);
        for bad in [
            vec![kind("FULL_OBJECT")],
            vec![algorithm("SHA1"), kind("FULL_OBJECT")],
            vec![algorithm("SHA256"), kind("FULL_OBJECT")],
            vec![algorithm("SHA512"), kind("FULL_OBJECT")],
            vec![algorithm("MD5"), kind("FULL_OBJECT")],
            vec![algorithm("XXHASH64"), kind("FULL_OBJECT")],
            vec![algorithm("XXHASH3"), kind("FULL_OBJECT")],
            vec![algorithm("XXHASH128"), kind("FULL_OBJECT")],
            vec![algorithm("CRC64NVME"), kind("COMPOSITE")],
            vec![algorithm("CRC32"), kind("WHOLE")],
            vec![algorithm("CRC32"), algorithm("CRC32")],
        ] {
            assert_eq!(from(&bad).expect_err("refused").code, S3ErrorCode::InvalidRequest, "{bad:?}");
        }
        assert!(from(&[algorithm("CRC32"), kind("FULL_OBJECT")]).is_ok());
    }

    #[test]
    fn a_part_must_fit_its_upload() {
        let composite = UploadChecksum::new(ChecksumAlgorithm::Crc32, ChecksumType::Composite).expect("allowed");
        let full = UploadChecksum::new(ChecksumAlgorithm::Crc32, ChecksumType::FullObject).expect("allowed");
        for upload in [composite, full] {
            assert_eq!(upload.check_part(Some(ChecksumAlgorithm::Crc32)), Ok(()));
            let other = upload.check_part(Some(ChecksumAlgorithm::Sha1)).expect_err("another algorithm");
            assert_eq!(other.code, S3ErrorCode::InvalidRequest);
        }
        assert_eq!(full.check_part(None), Ok(()));
        assert_eq!(composite.check_part(None).expect_err("none").code, S3ErrorCode::InvalidRequest);
    }
}
