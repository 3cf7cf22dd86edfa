//! Reads the algorithm and the type of checksum that a request chooses.
//!
//! The type matters for multipart uploads. A *full-object* checksum covers the object's bytes. A *composite* checksum
//! is computed from the checksums of the parts.

use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
use http::HeaderMap;

use crate::error::{S3Error, S3ErrorCode};

/// Reads the value of `x-amz-checksum-algorithm`, `x-amz-sdk-checksum-algorithm` or `<ChecksumAlgorithm>`.
pub(crate) fn parse_checksum_algorithm(text: &str) -> Result<ChecksumAlgorithm, S3Error> {
    ChecksumAlgorithm::from_name(text).ok_or_else(|| {
        invalid(
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: \
             [CRC32, CRC32C, CRC64NVME, SHA1, SHA256, SHA512, MD5, XXHASH64, XXHASH3, XXHASH128]",
        )
    })
}

/// Reads the value of `x-amz-checksum-type` or `<ChecksumType>`.
pub(crate) fn parse_checksum_type(text: &str) -> Result<ChecksumType, S3Error> {
    ChecksumType::from_name(text).ok_or_else(|| invalid("Value for x-amz-checksum-type header is invalid."))
}

/// The algorithm and type of checksum that a client chooses when it creates a multipart upload.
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
        let algorithm = algorithm_in(headers, "x-amz-checksum-algorithm")?;
        let kind = single(headers, "x-amz-checksum-type")?.map(parse_checksum_type).transpose()?;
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

    /// Checks that a part's checksum uses the algorithm that the upload announced. `sent` is `None` if the part came
    /// without a checksum.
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

/// Reads a header that names an algorithm.
pub(super) fn algorithm_in(headers: &HeaderMap, name: &'static str) -> Result<Option<ChecksumAlgorithm>, S3Error> {
    single(headers, name)?.map(parse_checksum_algorithm).transpose().map_err(|error| error.element("Header", name))
}

/// Returns the text of a header that may appear only once.
fn single<'a>(headers: &'a HeaderMap, name: &'static str) -> Result<Option<&'a str>, S3Error> {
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
    use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::UploadChecksum;
    use crate::checksum::parse_checksum_algorithm;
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

    #[test]
    fn every_name_leads_back_to_its_algorithm() {
        for algorithm in ChecksumAlgorithm::ALL {
            assert_eq!(parse_checksum_algorithm(algorithm.as_str()), Ok(algorithm));
            assert_eq!(parse_checksum_algorithm(&algorithm.as_str().to_lowercase()), Ok(algorithm));
            assert_eq!(ChecksumAlgorithm::from_header_name(algorithm.header_name()), Some(algorithm));
        }
    }

    #[test]
    fn other_algorithms_are_invalid() {
        assert_eq!(parse_checksum_algorithm("CRC31").expect_err("CRC31").code, S3ErrorCode::InvalidRequest);
        for other in ["x-amz-checksum-crc31", "x-amz-checksum-mode", "x-amz-checksum-type", "x-amz-date"] {
            assert_eq!(ChecksumAlgorithm::from_header_name(other), None);
        }
    }
}
