//! MD5, which is used for ETags and in the `Content-MD5` header. It is the most expensive hash in a write.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use md5::Digest;

use crate::error::{S3Error, S3ErrorCode};
use crate::lower_hex::lower_hex;

/// Computes an MD5 incrementally.
///
/// MD5 is slow: at about 0.8 GB/s, it costs more than all the rest of a write. So the code that stores bodies also uses
/// the crate `cairn-md5`, which can hash several bodies in parallel.
#[derive(Default)]
pub struct Md5(md5::Md5);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Md5Digest(pub [u8; 16]);

impl Md5 {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    /// Returns the digest of all bytes that were added.
    pub fn finish(self) -> Md5Digest {
        Md5Digest(self.0.finalize().into())
    }
}

impl Md5Digest {
    /// Returns the digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        Self(md5::Md5::digest(bytes).into())
    }

    /// Returns the digest in lower-case hex. For an object that was not uploaded in parts, this is normally the ETag
    /// without quotes.
    pub fn to_hex(self) -> String {
        lower_hex(&self.0)
    }
}

impl fmt::Debug for Md5Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_hex())
    }
}

/// Returns the ETag of a multipart object without quotes: the MD5 of the parts' MD5s, a dash and the number of parts.
pub fn multipart_etag(parts: impl IntoIterator<Item = Md5Digest>) -> String {
    let (mut joined, mut count) = (Md5::new(), 0_u32);
    for part in parts {
        joined.update(&part.0);
        count += 1;
    }
    format!("{}-{count}", joined.finish().to_hex())
}

/// The MD5 that the client expects its body to have. Checking it needs no extra hashing, because the body's MD5 is
/// computed for the ETag anyway.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ContentMd5(Md5Digest);

impl ContentMd5 {
    /// Reads the header, if there is one.
    ///
    /// # Errors
    ///
    /// `InvalidDigest` for a repeated header, and for anything but 16 bytes in base64.
    pub fn from_headers(headers: &HeaderMap) -> Result<Option<Self>, S3Error> {
        let mut values = headers.get_all("content-md5").iter();
        let Some(value) = values.next() else { return Ok(None) };
        let text = value.to_str().ok().filter(|_| values.next().is_none());
        text.and_then(Self::from_base64).map(Some).ok_or_else(|| S3Error::new(S3ErrorCode::InvalidDigest))
    }

    /// Reads base64; `None` unless it holds 16 bytes.
    pub fn from_base64(text: &str) -> Option<Self> {
        // The buffer is longer than a digest, so that oversized input is rejected rather than truncated.
        let mut raw = [0; 18];
        let len = STANDARD.decode_slice(text.trim(), &mut raw).ok()?;
        let digest: [u8; 16] = raw.get(..len)?.try_into().ok()?;
        Some(Self(Md5Digest(digest)))
    }

    /// Returns whether the body has the expected digest.
    pub fn matches(&self, computed: &Md5Digest) -> bool {
        self.0 == *computed
    }

    /// Checks that the body has the expected digest.
    ///
    /// # Errors
    ///
    /// `BadDigest` with both digests, as AWS sends them.
    pub fn verify(&self, computed: &Md5Digest) -> Result<(), S3Error> {
        if self.matches(computed) {
            return Ok(());
        }
        Err(S3Error::new(S3ErrorCode::BadDigest)
            .element("ExpectedDigest", self.0.to_hex())
            .element("CalculatedDigest", STANDARD.encode(computed.0)))
    }
}

#[cfg(test)]
mod tests {

    use http::{HeaderMap, HeaderValue};

    use super::{ContentMd5, Md5, Md5Digest, multipart_etag};
    use crate::error::S3ErrorCode;

    #[test]
    fn digests_equal_those_of_rfc_1321() {
        assert_eq!(Md5Digest::of(b"").to_hex(), "d41d8cd98f00b204e9800998ecf8427e");
        assert_eq!(Md5Digest::of(b"message digest").to_hex(), "f96b697d7cb7938d525a2f31aaf161d0");
        let mut md5 = Md5::new();
        md5.update(b"message ");
        md5.update(b"digest");
        assert_eq!(md5.finish(), Md5Digest::of(b"message digest"));
    }

    #[test]
    fn a_multipart_etag_digests_the_digests() {
        // Two empty parts: the MD5 of 32 bytes.
        let empty = Md5Digest::of(b"");
        let joined = Md5Digest::of(&[empty.0, empty.0].concat());
        assert_eq!(multipart_etag([empty, empty]), format!("{}-2", joined.to_hex()));
    }

    fn headers(values: &[&'static str]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append("content-md5", HeaderValue::from_static(value));
        }
        headers
    }

    #[test]
    fn only_sixteen_bytes_of_base64_are_a_digest() {
        for bad in [
            "",
            "xyz",
            "1B2M2Y8AsgTpgAmY7PhCfg",
            "1B2M2Y8AsgTpgAmY7PhCfgAA",
            "AAAA",
            "d41d8cd98f00b204e9800998ecf8427e",
        ] {
            let error = ContentMd5::from_headers(&headers(&[bad])).expect_err(bad);
            assert_eq!(error.code, S3ErrorCode::InvalidDigest, "{bad}");
        }
        let twice = headers(&["1B2M2Y8AsgTpgAmY7PhCfg==", "1B2M2Y8AsgTpgAmY7PhCfg=="]);
        assert_eq!(ContentMd5::from_headers(&twice).expect_err("twice").code, S3ErrorCode::InvalidDigest);
        assert_eq!(ContentMd5::from_headers(&headers(&[])), Ok(None));
    }

    #[test]
    fn a_mismatching_body_gets_bad_digest() {
        let sent = ContentMd5::from_headers(&headers(&["1B2M2Y8AsgTpgAmY7PhCfg=="])).expect("good").expect("sent");
        assert_eq!(sent.verify(&Md5Digest::of(b"")), Ok(()));
        assert_eq!(sent.verify(&Md5Digest::of(b"x")).expect_err("differs").code, S3ErrorCode::BadDigest);
    }
}
