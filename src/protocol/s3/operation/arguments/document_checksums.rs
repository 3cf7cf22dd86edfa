//! Checksums that a client sends for a document: the XML or JSON body of a request.

use super::RequestParameters;
use crate::checksum::{BodyChecksum, ChecksumHasher, ContentMd5, Md5Digest};
use crate::error::{S3Error, S3ErrorCode};

/// The expected MD5 and checksum of a document. Both are optional.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DocumentChecksums {
    /// `Content-MD5`.
    pub content_md5: Option<ContentMd5>,
    /// `x-amz-checksum-*`.
    pub checksum: Option<BodyChecksum>,
}

impl DocumentChecksums {
    pub(crate) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        let all = request.headers.all();
        Ok(Self { content_md5: ContentMd5::from_headers(all)?, checksum: BodyChecksum::from_headers(all)? })
    }

    /// Checks that the document has these checksums.
    ///
    /// # Errors
    ///
    /// `BadDigest` if a checksum does not match. `MalformedTrailerError` if the client announced a checksum in a
    /// trailer: trailers need a chunked body, and documents are not sent in chunks.
    pub fn verify(&self, document: &[u8]) -> Result<(), S3Error> {
        if let Some(content_md5) = self.content_md5 {
            content_md5.verify(&Md5Digest::of(document))?;
        }
        match self.checksum {
            Some(BodyChecksum::Header(sent)) => ChecksumHasher::of(sent.algorithm(), document).verify(&sent),
            Some(BodyChecksum::Trailer(_)) => Err(S3ErrorCode::MalformedTrailerError.into()),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderMap;
    use http::header::HeaderValue;

    use super::DocumentChecksums;
    use crate::error::S3ErrorCode;
    use crate::header::RequestHeaders;
    use crate::operation::arguments::RequestParameters;
    use crate::query::Query;

    fn verify(name: &'static str, value: &'static str) -> Result<(), S3ErrorCode> {
        let mut headers = HeaderMap::new();
        headers.insert(name, HeaderValue::from_static(value));
        let query = Query::default();
        let headers = RequestHeaders::new(&headers, &query).expect("small");
        let checksums = DocumentChecksums::parse(RequestParameters { query: &query, headers: &headers }).expect("good");
        checksums.verify(b"").map_err(|error| error.code)
    }

    #[test]
    fn a_document_must_match_its_checksums() {
        for (name, value, answer) in [
            ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==", Ok(())),
            ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfA==", Err(S3ErrorCode::BadDigest)),
            ("x-amz-checksum-crc32", "AAAAAA==", Ok(())),
            ("x-amz-checksum-crc32", "AAAAAQ==", Err(S3ErrorCode::BadDigest)),
            ("x-amz-trailer", "x-amz-checksum-crc32", Err(S3ErrorCode::MalformedTrailerError)),
            ("x-unrelated", "1", Ok(())),
        ] {
            assert_eq!(verify(name, value), answer, "{name}: {value}");
        }
    }
}
