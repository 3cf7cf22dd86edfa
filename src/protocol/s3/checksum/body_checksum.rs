//! The checksum that a client sends for a body.

use cairn_types::s3::ChecksumAlgorithm;
use http::HeaderMap;

use super::ChecksumValue;
use super::choice::algorithm_in;
use crate::error::{S3Error, S3ErrorCode};

/// A checksum that a client sends before or after the body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyChecksum {
    /// A header contains the value.
    Header(ChecksumValue),
    /// A trailer after the body will contain the value.
    Trailer(ChecksumAlgorithm),
}

impl BodyChecksum {
    /// Reads the `x-amz-checksum-*` headers, `x-amz-trailer` and `x-amz-sdk-checksum-algorithm`.
    ///
    /// # Errors
    ///
    /// `InvalidRequest` for two checksums, a malformed value, a trailer that is not a checksum, or an
    /// `x-amz-sdk-checksum-algorithm` that does not match the checksum sent.
    pub fn from_headers(headers: &HeaderMap) -> Result<Option<Self>, S3Error> {
        let found = Self::sent(headers)?;
        let Some(announced) = algorithm_in(headers, "x-amz-sdk-checksum-algorithm")? else { return Ok(found) };
        match found {
            Some(checksum) if checksum.algorithm() == announced => Ok(found),
            Some(_) => Err(invalid("Value for x-amz-sdk-checksum-algorithm header is invalid.")),
            None => Err(invalid(
                "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer \
                 headers were found.",
            )),
        }
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        match self {
            Self::Header(value) => value.algorithm(),
            Self::Trailer(algorithm) => *algorithm,
        }
    }

    fn sent(headers: &HeaderMap) -> Result<Option<Self>, S3Error> {
        let header = header_value(headers)?;
        let mut trailers = Vec::new();
        for name in trailer_names(headers)? {
            let algorithm = ChecksumAlgorithm::from_header_name(&name);
            let unknown = || invalid("The value specified in the x-amz-trailer header is not supported");
            trailers.push(algorithm.ok_or_else(unknown)?);
        }
        match (header, trailers.as_slice()) {
            (None, []) => Ok(None),
            (Some((algorithm, text)), []) => ChecksumValue::parse_header(algorithm, text).map(Self::Header).map(Some),
            (None, [algorithm]) => Ok(Some(Self::Trailer(*algorithm))),
            _ => Err(several()),
        }
    }
}

/// Finds the `x-amz-checksum-<algorithm>` header, and returns its algorithm and its unparsed value.
///
/// # Errors
///
/// `InvalidRequest` for more than one checksum header, even if their values are empty.
pub(super) fn header_value(headers: &HeaderMap) -> Result<Option<(ChecksumAlgorithm, &[u8])>, S3Error> {
    let mut sent = headers.iter().filter_map(|(name, value)| {
        ChecksumAlgorithm::from_header_name(name.as_str()).map(|algorithm| (algorithm, value.as_bytes()))
    });
    let first = sent.next();
    if sent.next().is_some() { Err(several()) } else { Ok(first) }
}

/// Returns the names of the trailers that `x-amz-trailer` announces, in lower case.
fn trailer_names(headers: &HeaderMap) -> Result<Vec<String>, S3Error> {
    let mut names = Vec::new();
    for value in headers.get_all("x-amz-trailer") {
        let text = value.to_str().map_err(|_| invalid("Value for x-amz-trailer header is invalid."))?;
        let each = text.split(',').map(str::trim).filter(|name| !name.is_empty());
        names.extend(each.map(str::to_ascii_lowercase));
    }
    Ok(names)
}

fn several() -> S3Error {
    invalid("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
}

fn invalid(words: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, words)
}

#[cfg(test)]
mod tests {
    use cairn_types::s3::ChecksumAlgorithm;
    use http::{HeaderMap, HeaderName, HeaderValue};

    use super::BodyChecksum;
    use crate::checksum::ChecksumValue;
    use crate::error::{S3Error, S3ErrorCode};

    const CRC32: (&str, &str) = ("x-amz-checksum-crc32", "AAAAAA==");

    fn from(pairs: &[(&'static str, &'static str)]) -> Result<Option<BodyChecksum>, S3Error> {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        BodyChecksum::from_headers(&headers)
    }

    #[test]
    fn a_header_or_an_announced_trailer_is_the_checksum() {
        let zero = ChecksumValue::from_bytes(ChecksumAlgorithm::Crc32, &[0; 4]).expect("four bytes");
        assert_eq!(from(&[CRC32]), Ok(Some(BodyChecksum::Header(zero))));
        assert_eq!(from(&[CRC32, ("x-amz-sdk-checksum-algorithm", "CRC32")]), Ok(Some(BodyChecksum::Header(zero))));
        let trailer = ("x-amz-trailer", "X-Amz-Checksum-SHA256");
        assert_eq!(from(&[trailer]), Ok(Some(BodyChecksum::Trailer(ChecksumAlgorithm::Sha256))));
        assert_eq!(from(&[("x-amz-checksum-mode", "ENABLED")]), Ok(None));
    }

    #[test]
    fn more_than_one_checksum_is_invalid() {
        for pairs in [
            [CRC32, ("x-amz-checksum-crc32c", "AAAAAA==")],
            [CRC32, CRC32],
            [("x-amz-checksum-crc32", ""), ("x-amz-checksum-sha1", "")],
            [CRC32, ("x-amz-trailer", "x-amz-checksum-crc32")],
            [("x-amz-trailer", "x-amz-checksum-sha1"), ("x-amz-trailer", "x-amz-checksum-crc32")],
        ] {
            let error = from(&pairs).expect_err("two");
            assert_eq!(error.code, S3ErrorCode::InvalidRequest, "{pairs:?}");
            let words = "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.";
            assert_eq!(error.message, words, "{pairs:?}");
        }
        let listed = from(&[("x-amz-trailer", "x-amz-checksum-sha1,x-amz-checksum-crc32")]);
        assert_eq!(listed.expect_err("two").code, S3ErrorCode::InvalidRequest);
    }

    #[test]
    fn an_announced_checksum_must_be_sent() {
        for pairs in [
            vec![("x-amz-sdk-checksum-algorithm", "CRC32")],
            vec![("x-amz-sdk-checksum-algorithm", "SHA1"), CRC32],
            vec![("x-amz-trailer", "content-md5")],
            vec![("x-amz-checksum-crc32", "AAAA")],
            vec![("x-amz-trailer", "x-amz-checksum-crc31")],
        ] {
            assert_eq!(from(&pairs).expect_err("refused").code, S3ErrorCode::InvalidRequest, "{pairs:?}");
        }
        let newer = from(&[("x-amz-checksum-xxhash64", "AAAAAAAAAAA=")]).expect("eight bytes").expect("sent");
        assert_eq!(newer.algorithm(), ChecksumAlgorithm::XxHash64);
    }
}
