//! Signs requests with AWS signature version 4.
//!
//! We do not use the general signer `cairn_s3::auth::sign`, because it hashes every chunk of every request. Here the
//! payload digests are precomputed, so that the client takes little CPU time away from the server. This signer can also
//! be simple: our object keys need no URL encoding, and the signed headers are fixed. Both signers share the code that
//! derives the signing key.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use cairn_s3::auth::SigningKey;
use cairn_types::UnixMillis;
use sha2::{Digest, Sha256};

use crate::target::BenchTarget;

/// The SHA-256 of an empty body.
pub(crate) const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

const TOKEN: &str = "x-amz-security-token";

/// A request to be signed.
pub(crate) struct UnsignedRequest<'a> {
    /// HTTP method, such as `PUT`.
    pub(crate) method: &'a str,
    /// The path. Must not need encoding.
    pub(crate) path: &'a str,
    /// The query in canonical form: sorted and encoded. Empty for none.
    pub(crate) query: &'a str,
    /// Value of the header `x-amz-content-sha256`: the hash of the body, or the name of a payload mode.
    pub(crate) payload: &'a str,
    /// Length of the object without chunk headers. `None` if the body is not sent in chunks.
    pub(crate) decoded_length: Option<u64>,
    /// Length of the request's body in bytes.
    pub(crate) body_length: u64,
    /// More headers, each with its line end. They are not signed, so none may begin with `x-amz-`.
    pub(crate) extra_headers: &'a str,
}

/// A signed request head.
pub(crate) struct SignedHead {
    /// The head, to be sent before the body.
    pub(crate) bytes: Bytes,
    /// The signature of the head. It is an input to the signature of the first chunk.
    pub(crate) signature: String,
}

/// Signs requests for one target. Each connection has its own signer.
pub(crate) struct Signer {
    target: BenchTarget,
    service: &'static str,
    host: String,
    stamp: Stamp,
    canonical: String,
    head: String,
}

/// The parts of a signature that depend on the time.
struct Stamp {
    second: u64,
    date_time: String,
    scope: String,
    key: SigningKey,
}

impl Signer {
    pub(crate) fn new(target: &BenchTarget) -> Self {
        Self::of_service(target, "s3")
    }

    pub(crate) fn of_service(target: &BenchTarget, service: &'static str) -> Self {
        let stamp = Stamp::at(now_seconds(), target, service);
        Self {
            service,
            host: target.endpoint.host_header(),
            target: target.clone(),
            stamp,
            canonical: String::new(),
            head: String::new(),
        }
    }

    /// Returns the name of the bucket.
    pub(crate) fn bucket(&self) -> &str {
        &self.target.bucket
    }

    /// Signs a request head with the current time.
    pub(crate) fn sign(&mut self, request: &UnsignedRequest<'_>) -> SignedHead {
        self.refresh(now_seconds());
        let signature = self.signature(request);
        self.head.clear();
        self.write_head(request, &signature).expect("writing to a string does not fail");
        SignedHead { bytes: Bytes::copy_from_slice(self.head.as_bytes()), signature }
    }

    /// Returns the signature of a chunk. `previous` is the signature of the previous chunk.
    pub(crate) fn sign_chunk(&self, previous: &str, chunk_sha256: &str) -> String {
        let Stamp { date_time, scope, key, .. } = &self.stamp;
        key.sign(
            format!("AWS4-HMAC-SHA256-PAYLOAD\n{date_time}\n{scope}\n{previous}\n{EMPTY_SHA256}\n{chunk_sha256}")
                .as_bytes(),
        )
    }

    fn refresh(&mut self, second: u64) {
        if self.stamp.second != second {
            self.stamp = Stamp::at(second, &self.target, self.service);
        }
    }

    fn signature(&mut self, request: &UnsignedRequest<'_>) -> String {
        let date_time = &self.stamp.date_time;
        self.canonical.clear();
        let UnsignedRequest { method, path, query, payload, .. } = request;
        write!(
            self.canonical,
            "{method}\n{path}\n{query}\nhost:{}\nx-amz-content-sha256:{payload}\nx-amz-date:{date_time}\n",
            self.host
        )
        .and_then(|()| match request.decoded_length {
            Some(length) => writeln!(self.canonical, "x-amz-decoded-content-length:{length}"),
            None => Ok(()),
        })
        .and_then(|()| match &self.target.session_token {
            Some(token) => write!(self.canonical, "{TOKEN}:{token}\n\n{};{TOKEN}\n{payload}", signed_headers(request)),
            None => write!(self.canonical, "\n{}\n{payload}", signed_headers(request)),
        })
        .expect("writing to a string does not fail");
        let hash = hex::encode(Sha256::digest(self.canonical.as_bytes()));
        self.stamp.key.sign(format!("AWS4-HMAC-SHA256\n{date_time}\n{}\n{hash}", self.stamp.scope).as_bytes())
    }

    fn write_head(&mut self, request: &UnsignedRequest<'_>, signature: &str) -> std::fmt::Result {
        let UnsignedRequest { method, path, query, payload, body_length, extra_headers, .. } = request;
        let question = if query.is_empty() { "" } else { "?" };
        let (access_key, Stamp { date_time, scope, .. }) = (&self.target.access_key, &self.stamp);
        let head = &mut self.head;
        write!(
            head,
            "{method} {path}{question}{query} HTTP/1.1\r\nHost: {}\r\nx-amz-date: {date_time}\r\n",
            self.host
        )?;
        write!(head, "x-amz-content-sha256: {payload}\r\nContent-Length: {body_length}\r\n")?;
        if let Some(length) = request.decoded_length {
            write!(head, "x-amz-decoded-content-length: {length}\r\nContent-Encoding: aws-chunked\r\n")?;
        }
        let signed = signed_headers(request);
        write!(head, "Authorization: AWS4-HMAC-SHA256 Credential={access_key}/{scope}, SignedHeaders={signed}")?;
        match &self.target.session_token {
            Some(token) => write!(head, ";{TOKEN}, Signature={signature}\r\n{TOKEN}: {token}\r\n{extra_headers}\r\n"),
            None => write!(head, ", Signature={signature}\r\n{extra_headers}\r\n"),
        }
    }
}

impl Stamp {
    fn at(second: u64, target: &BenchTarget, service: &str) -> Self {
        let date_time = UnixMillis(second * 1_000).to_basic_iso();
        let (date, _) = date_time.split_once('T').expect("a T follows the date");
        let key = SigningKey::derive(&target.secret_key, date, &target.region, service);
        let scope = format!("{date}/{}/{service}/aws4_request", target.region);
        Self { second, date_time, scope, key }
    }
}

fn signed_headers(request: &UnsignedRequest<'_>) -> &'static str {
    match request.decoded_length {
        Some(_) => "host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length",
        None => "host;x-amz-content-sha256;x-amz-date",
    }
}

fn now_seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests {
    use cairn_s3::auth::SecretKey;

    use super::*;

    /// The example "GET bucket lifecycle" of the S3 documentation signs the same three headers that we sign.
    #[test]
    fn the_documented_example_gives_the_documented_signature() {
        let target = BenchTarget {
            endpoint: "http://examplebucket.s3.amazonaws.com".parse().unwrap(),
            bucket: "examplebucket".to_owned(),
            region: "us-east-1".to_owned(),
            access_key: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            secret_key: SecretKey::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned()),
            session_token: None,
        };
        let mut signer = Signer::new(&target);
        signer.stamp = Stamp::at(1_369_353_600, &target, "s3");
        let request = UnsignedRequest {
            method: "GET",
            path: "/",
            query: "lifecycle=",
            payload: EMPTY_SHA256,
            decoded_length: None,
            body_length: 0,
            extra_headers: "",
        };
        assert_eq!(signer.signature(&request), "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
    }

    /// The chunks from the example of a chunked upload in the S3 documentation.
    #[test]
    fn the_documented_chunks_give_the_documented_signatures() {
        let target = BenchTarget {
            endpoint: "http://s3.amazonaws.com".parse().unwrap(),
            bucket: "examplebucket".to_owned(),
            region: "us-east-1".to_owned(),
            access_key: "AKIAIOSFODNN7EXAMPLE".to_owned(),
            secret_key: SecretKey::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned()),
            session_token: None,
        };
        let mut signer = Signer::new(&target);
        signer.stamp = Stamp::at(1_369_353_600, &target, "s3");
        let seed = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9";
        let first = signer.sign_chunk(seed, &hex::encode(Sha256::digest(vec![b'a'; 65_536])));
        assert_eq!(first, "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648");
        let second = signer.sign_chunk(&first, &hex::encode(Sha256::digest(vec![b'a'; 1_024])));
        assert_eq!(second, "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497");
        assert_eq!(
            signer.sign_chunk(&second, EMPTY_SHA256),
            "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"
        );
    }
}
