//! MD5, which is used for ETags. It is the most expensive hash in a write.

use std::fmt;

use md5::{Digest, Md5 as Engine};

/// Computes an MD5 incrementally. `PayloadDecoder` does not compute the MD5 of a body. The code that stores the body
/// does so, with the crate `cairn-md5`, which can hash several bodies in parallel. Parallel hashing matters because
/// MD5, at about 0.8 GB/s, costs more than all the rest of a write.
#[derive(Default)]
pub struct Md5(Engine);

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
        Self(Engine::digest(bytes).into())
    }

    /// Returns the digest in lower-case hex. For an object that was not uploaded in parts, this is normally the ETag
    /// without quotes.
    pub fn to_hex(self) -> String {
        hex::encode(self.0)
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

#[cfg(test)]
mod tests {
    use super::{Md5, Md5Digest, multipart_etag};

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
}
