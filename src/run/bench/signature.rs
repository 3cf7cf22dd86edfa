//! Signs requests with AWS signature version 4.
//!
//! We do not use the general signer `cairn_s3::auth::sign`, because it hashes every chunk of every request. Here the
//! payload digests are precomputed, so that the client takes little CPU time away from the server. This signer can also
//! be simple: our object keys need no URL encoding, and our headers no trimming. Both signers share the code that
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

/// The name of a header in lower case, and its value.
pub(crate) type Header<'a> = (&'a str, &'a str);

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
        Self { service, host: target.endpoint.host_header(), target: target.clone(), stamp }
    }

    /// Returns the name of the bucket.
    pub(crate) fn bucket(&self) -> &str {
        &self.target.bucket
    }

    /// Signs a request head with the current time.
    pub(crate) fn sign(&mut self, request: &UnsignedRequest<'_>) -> SignedHead {
        self.sign_with(request, &[])
    }

    /// Signs a request head that has more headers, such as `x-amz-copy-source`.
    pub(crate) fn sign_with(&mut self, request: &UnsignedRequest<'_>, headers: &[Header<'_>]) -> SignedHead {
        self.refresh(now_seconds());
        self.head(request, headers)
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

    /// Returns the signature. `names` has the names of the sorted `headers`, separated by semicolons.
    fn signature(&self, request: &UnsignedRequest<'_>, headers: &[Header<'_>], names: &str) -> String {
        let UnsignedRequest { method, path, query, payload, .. } = request;
        let mut canonical = format!("{method}\n{path}\n{query}\n");
        canonical.extend(headers.iter().flat_map(|&(name, value)| [name, ":", value, "\n"]));
        canonical.extend(["\n", names, "\n", payload]);
        let hash = hex::encode(Sha256::digest(canonical));
        let Stamp { date_time, scope, key, .. } = &self.stamp;
        key.sign(format!("AWS4-HMAC-SHA256\n{date_time}\n{scope}\n{hash}").as_bytes())
    }

    fn head(&self, request: &UnsignedRequest<'_>, more: &[Header<'_>]) -> SignedHead {
        let UnsignedRequest { method, path, query, payload, body_length, extra_headers, .. } = *request;
        let Stamp { date_time, scope, .. } = &self.stamp;
        let decoded_length = request.decoded_length.map(|length| length.to_string());
        let mut headers = vec![("host", &*self.host), ("x-amz-content-sha256", payload), ("x-amz-date", date_time)];
        headers.extend(decoded_length.as_deref().map(|length| ("x-amz-decoded-content-length", length)));
        headers.extend(self.target.session_token.as_deref().map(|token| ("x-amz-security-token", token)));
        headers.extend(more);
        headers.sort_unstable();
        let names = headers.iter().map(|header| header.0).collect::<Vec<_>>().join(";");
        let signature = self.signature(request, &headers, &names);

        let question = if query.is_empty() { "" } else { "?" };
        let encoding = if decoded_length.is_some() { "Content-Encoding: aws-chunked\r\n" } else { "" };
        let mut head = format!("{method} {path}{question}{query} HTTP/1.1\r\n");
        head.extend(headers.iter().flat_map(|&(name, value)| [name, ": ", value, "\r\n"]));
        write!(
            head,
            "Content-Length: {body_length}\r\n{encoding}Authorization: AWS4-HMAC-SHA256 Credential={}/{scope}, \
             SignedHeaders={names}, Signature={signature}\r\n{extra_headers}\r\n",
            self.target.access_key
        )
        .expect("writing to a string does not fail");
        SignedHead { bytes: Bytes::from(head), signature }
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
        let signature = signer.head(&request, &[]).signature;
        assert_eq!(signature, "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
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
