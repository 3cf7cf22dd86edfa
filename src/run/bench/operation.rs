//! Runs single S3 operations for the benchmark: signs a request, sends it, and checks the answer.

use std::fmt::Write as _;
use std::ops::Range;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::uri_encode;
use md5::{Digest, Md5};
use sha2::Sha256;

use crate::connection::{BodyHandling, Connection, HttpAnswer};
use crate::keys::KeySet;
use crate::limits::{DELETE_KEYS, RANGE_BYTES};
use crate::load::{Load, PolicyChoice, Workload, largest_policy};
use crate::pieces::Pieces;
use crate::random::Random;
use crate::signature::{EMPTY_SHA256, Header, Signer, UnsignedRequest};
use crate::target::BenchTarget;

/// The amount of work that one operation did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OperationCounts {
    /// Keys or prefixes that the operation touched or returned.
    pub(crate) items: u64,
    /// Bytes of objects that the operation sent or received.
    pub(crate) bytes: u64,
}

/// An operation. Each number identifies an object key in the load's [`KeySet`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Operation {
    Put(u64),
    Get(u64),
    /// Reads a range from a random place in the object.
    Range(u64),
    /// Copies the object to a new key.
    Copy(u64),
    Head(u64),
    Delete(u64),
    DeleteMany(Range<u64>),
    /// Fetches the next page of this worker's current listing.
    Page,
}

/// Sends operations over one connection.
pub(crate) struct Worker {
    load: Arc<Load>,
    connection: Connection,
    signer: Signer,
    random: Random,
    walk: Walk,
}

/// The progress of a listing: where its next page begins, and how many items its pages have returned.
#[derive(Debug, Default)]
struct Walk {
    token: Option<String>,
    seen: u64,
}

impl Worker {
    /// Creates a worker for the load. Its random keys differ in each run: otherwise a second run would find them all in
    /// the server's caches.
    pub(crate) fn new(load: &Arc<Load>, target: &BenchTarget) -> Self {
        Self {
            load: Arc::clone(load),
            connection: Connection::new(&target.endpoint),
            signer: Signer::new(target),
            random: Random::unique(),
            walk: Walk::default(),
        }
    }

    /// Opens the connection. Called before the clock starts.
    pub(crate) async fn connect(&mut self) -> Result<()> {
        self.connection.open().await
    }

    /// Returns the next operation, or `None` if no key is left.
    pub(crate) fn next(&mut self) -> Option<Operation> {
        let keys = &self.load.keys;
        match self.load.workload {
            Workload::Put => Some(Operation::Put(keys.make())),
            Workload::Get => keys.any(&mut self.random).map(Operation::Get),
            Workload::GetOnce => keys.take(1).map(|taken| Operation::Get(taken.start)),
            Workload::Range => keys.any(&mut self.random).map(Operation::Range),
            Workload::Copy => keys.any(&mut self.random).map(Operation::Copy),
            Workload::Head => keys.any(&mut self.random).map(Operation::Head),
            Workload::Delete => keys.take(1).map(|taken| Operation::Delete(taken.start)),
            Workload::DeleteObjects => keys.take(DELETE_KEYS).map(Operation::DeleteMany),
            Workload::List | Workload::ListDelimiter => Some(Operation::Page),
            Workload::Mixed => self.next_mixed(),
        }
    }

    /// Chooses an operation at random: 45 % GET, 30 % HEAD, 15 % PUT, 10 % DELETE. A GET or HEAD uses a key that
    /// existed before the load. A DELETE uses a key that the load has written. So a read never races with a delete. If
    /// there is nothing to delete, a PUT replaces the DELETE.
    fn next_mixed(&mut self) -> Option<Operation> {
        let share = self.random.below(100);
        match share {
            0..45 => self.load.keys.any(&mut self.random).map(Operation::Get),
            45..75 => self.load.keys.any(&mut self.random).map(Operation::Head),
            75..85 => Some(self.load.keys.recall().map_or_else(|| self.mixed_put(), Operation::Delete)),
            _ => Some(self.mixed_put()),
        }
    }

    /// Returns a PUT of a random key that the load never reads.
    fn mixed_put(&mut self) -> Operation {
        Operation::Put(MIXED_FIRST + self.random.next() % MIXED_FIRST)
    }

    /// Runs an operation to its end. A wrong answer is an error.
    pub(crate) async fn run(&mut self, operation: &Operation) -> Result<OperationCounts> {
        match operation {
            Operation::Put(number) => self.put(*number).await,
            Operation::Get(number) => self.get(*number).await,
            Operation::Range(number) => self.range(*number).await,
            Operation::Copy(number) => self.copy(*number).await,
            Operation::Head(number) => self.head(*number).await,
            Operation::Delete(number) => self.delete(*number).await,
            Operation::DeleteMany(numbers) => self.delete_many(numbers.clone()).await,
            Operation::Page => self.page().await,
        }
    }

    /// Creates the bucket, unless it exists.
    pub(crate) async fn make_bucket(&mut self) -> Result<()> {
        let path = format!("/{}", self.signer.bucket());
        let answer = self.send("PUT", &path, "", BodyHandling::Keep).await?;
        match answer.status {
            200 | 409 => Ok(()),
            _ => expect(&answer, 200),
        }
    }

    /// Sets or removes the policy of the bucket.
    pub(crate) async fn set_policy(&mut self, policy: PolicyChoice) -> Result<()> {
        let path = format!("/{}", self.signer.bucket());
        if policy == PolicyChoice::None {
            return expect(&self.send("DELETE", &path, "policy=", BodyHandling::Keep).await?, 204);
        }
        expect(&self.configure("policy=", largest_policy(self.signer.bucket())).await?, 204)
    }

    /// Turns the versioning of the bucket on.
    pub(crate) async fn enable_versioning(&mut self) -> Result<()> {
        let body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        expect(&self.configure("versioning=", body.to_owned()).await?, 200)
    }

    /// Replaces the lifecycle rules of the bucket with the `Rule` elements in `rules`. An empty text removes them.
    pub(crate) async fn set_lifecycle(&mut self, rules: &str) -> Result<()> {
        if rules.is_empty() {
            let path = format!("/{}", self.signer.bucket());
            return expect(&self.send("DELETE", &path, "lifecycle=", BodyHandling::Keep).await?, 204);
        }
        let body = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
        expect(&self.configure("lifecycle=", body).await?, 200)
    }

    /// Assumes a role as `caller`. Signs later requests with the new credentials, and returns them.
    pub(crate) async fn assume_role(&mut self, caller: &BenchTarget, role: &str) -> Result<BenchTarget> {
        let role = role.replace(':', "%3A").replace('/', "%2F");
        let head = Signer::of_service(caller, "sts").sign(&UnsignedRequest {
            method: "POST",
            path: "/",
            query: &format!("Action=AssumeRole&RoleArn={role}&RoleSessionName=bench"),
            payload: EMPTY_SHA256,
            decoded_length: None,
            body_length: 0,
            extra_headers: "",
        });
        let mut request = Pieces::default();
        request.push(head.bytes);
        let answer = self.connection.exchange(request, BodyHandling::Keep).await?;
        expect(&answer, 200)?;
        let text = String::from_utf8(answer.body)?;
        let [Some(access_key), Some(secret_key), session_token] =
            ["AccessKeyId", "SecretAccessKey", "SessionToken"].map(|tag| between(&text, tag).map(str::to_owned))
        else {
            bail!("the answer of STS has no credentials");
        };
        let session =
            BenchTarget { access_key, secret_key: SecretKey::new(secret_key), session_token, ..caller.clone() };
        self.signer = Signer::new(&session);
        Ok(session)
    }

    /// Makes a KMS key the bucket's default encryption.
    pub(crate) async fn set_kms_key(&mut self, key: &str) -> Result<()> {
        let body = format!(
            "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
             <SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>{key}</KMSMasterKeyID>\
             </ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
        );
        expect(&self.configure("encryption=", body).await?, 200)
    }

    /// Counts the versions of the bucket with ListObjectVersions.
    pub(crate) async fn count_versions(&mut self) -> Result<u64> {
        let (path, mut query, mut count) = (format!("/{}", self.signer.bucket()), "versions=".to_owned(), 0);
        loop {
            let answer = self.send("GET", &path, &query, BodyHandling::Keep).await?;
            expect(&answer, 200)?;
            let text = std::str::from_utf8(&answer.body).context("the listing is not valid UTF-8")?;
            count += text.matches("<Key>").count() as u64;
            if between(text, "IsTruncated") != Some("true") {
                return Ok(count);
            }
            let marker = |tag| between(text, tag).map(|marker| uri_encode(unescape(marker).as_bytes()));
            let markers = marker("NextKeyMarker").zip(marker("NextVersionIdMarker"));
            let (key, version) = markers.context("the listing is truncated but has no markers")?;
            query = format!("key-marker={key}&version-id-marker={version}&versions=");
        }
    }

    /// Returns the answer to a HEAD request for an object that must exist.
    pub(crate) async fn describe(&mut self, number: u64) -> Result<HttpAnswer> {
        let path = self.path(number);
        let answer = self.send("HEAD", &path, "", BodyHandling::Absent).await?;
        expect(&answer, 200)?;
        self.expect_whole(&answer)?;
        Ok(answer)
    }

    /// Fails if the server says that an object is missing. A key that may only delete gets no such answer, and passes.
    pub(crate) async fn refuse_if_missing(&mut self, number: u64) -> Result<()> {
        let path = self.path(number);
        if self.send("HEAD", &path, "", BodyHandling::Absent).await?.status == 404 {
            bail!("the object does not exist");
        }
        Ok(())
    }

    /// Deletes the latest version of an object by its version id.
    pub(crate) async fn delete_version(&mut self, number: u64) -> Result<()> {
        let query = format!("versionId={}", self.describe(number).await?.header("x-amz-version-id")?);
        let path = self.path(number);
        expect(&self.send("DELETE", &path, &query, BodyHandling::Keep).await?, 204)
    }

    /// Stores one of the bucket's configurations. `query` says which, for example `policy=`.
    pub(crate) async fn configure(&mut self, query: &str, body: String) -> Result<HttpAnswer> {
        let path = format!("/{}", self.signer.bucket());
        let head = self.signer.sign(&UnsignedRequest {
            method: "PUT",
            path: &path,
            query,
            payload: &hex::encode(Sha256::digest(&body)),
            decoded_length: None,
            body_length: body.len() as u64,
            extra_headers: &format!("Content-MD5: {}\r\n", STANDARD.encode(Md5::digest(&body))),
        });
        let mut request = Pieces::default();
        request.push(head.bytes);
        request.push(Bytes::from(body));
        self.connection.exchange(request, BodyHandling::Keep).await
    }

    async fn put(&mut self, number: u64) -> Result<OperationCounts> {
        let path = self.path(number);
        let load = Arc::clone(&self.load);
        let payload = &load.payload;
        let unsigned = UnsignedRequest {
            method: "PUT",
            path: &path,
            query: "",
            payload: payload.content_sha256(),
            decoded_length: payload.decoded_length(),
            body_length: payload.wire_length(),
            extra_headers: "",
        };
        let head = self.signer.sign_with(&unsigned, &payload.checksum_headers());
        let mut request = Pieces::default();
        request.push(head.bytes);
        payload.push_to(&mut request, &self.signer, head.signature);
        let answer = self.connection.exchange(request, BodyHandling::Count).await?;
        expect(&answer, 200)?;
        if self.load.workload == Workload::Mixed {
            self.load.keys.remember(number);
        }
        Ok(OperationCounts { items: 1, bytes: payload.len() })
    }

    async fn get(&mut self, number: u64) -> Result<OperationCounts> {
        let path = self.path(number);
        let answer = self.send("GET", &path, "", BodyHandling::Count).await?;
        expect(&answer, 200)?;
        self.expect_whole(&answer)
    }

    async fn range(&mut self, number: u64) -> Result<OperationCounts> {
        let size = self.load.payload.len();
        let length = size.min(RANGE_BYTES);
        if length == 0 {
            bail!("an empty object has no range: raise --size");
        }
        let first = self.random.below(size - length + 1);
        let range = format!("bytes={first}-{}", first + length - 1);
        let path = self.path(number);
        let answer = self.send_with("GET", &path, "", &[("range", &range)], BodyHandling::Count).await?;
        expect(&answer, 206)?;
        if answer.length != length {
            bail!("the range has {} bytes instead of {length}", answer.length);
        }
        Ok(OperationCounts { items: 1, bytes: length })
    }

    async fn copy(&mut self, number: u64) -> Result<OperationCounts> {
        let source = self.path(number);
        let path = format!("/{}/{}", self.signer.bucket(), self.load.keys.key_for_copy());
        let answer = self.send_with("PUT", &path, "", &[("x-amz-copy-source", &source)], BodyHandling::Keep).await?;
        expect(&answer, 200)?;
        // A slow copy sends its status early, and reports a failure in the body.
        if !contains(&answer.body, b"<CopyObjectResult") {
            bail!("the copy failed: {}", shortened(&answer.body));
        }
        Ok(OperationCounts { items: 1, bytes: self.load.payload.len() })
    }

    async fn head(&mut self, number: u64) -> Result<OperationCounts> {
        self.describe(number).await.map(|_| OperationCounts { items: 1, bytes: 0 })
    }

    fn expect_whole(&self, answer: &HttpAnswer) -> Result<OperationCounts> {
        let expected = self.load.payload.len();
        if answer.length != expected {
            bail!("the object has {} bytes instead of {expected}", answer.length);
        }
        Ok(OperationCounts { items: 1, bytes: expected })
    }

    async fn delete(&mut self, number: u64) -> Result<OperationCounts> {
        let path = self.path(number);
        let answer = self.send("DELETE", &path, "", BodyHandling::Count).await?;
        expect(&answer, 204)?;
        Ok(OperationCounts { items: 1, bytes: 0 })
    }

    async fn delete_many(&mut self, numbers: Range<u64>) -> Result<OperationCounts> {
        let items = numbers.end - numbers.start;
        let body = delete_document(&self.load.keys, numbers);
        let path = format!("/{}", self.signer.bucket());
        let md5 = STANDARD.encode(Md5::digest(&body));
        let head = self.signer.sign(&UnsignedRequest {
            method: "POST",
            path: &path,
            query: "delete=",
            payload: &hex::encode(Sha256::digest(&body)),
            decoded_length: None,
            body_length: body.len() as u64,
            extra_headers: &format!("Content-MD5: {md5}\r\n"),
        });
        let mut request = Pieces::default();
        request.push(head.bytes);
        request.push(Bytes::from(body));
        let answer = self.connection.exchange(request, BodyHandling::Keep).await?;
        expect(&answer, 200)?;
        if contains(&answer.body, b"<Error>") {
            bail!("DeleteObjects could not delete all keys: {}", shortened(&answer.body));
        }
        Ok(OperationCounts { items, bytes: 0 })
    }

    async fn page(&mut self) -> Result<OperationCounts> {
        let by_prefix = self.load.workload == Workload::ListDelimiter;
        let query = list_query(&self.load.keys, self.walk.token.as_deref(), by_prefix);
        let path = format!("/{}", self.signer.bucket());
        let answer = self.send("GET", &path, &query, BodyHandling::Keep).await?;
        expect(&answer, 200)?;
        let page = Page::parse(&answer.body)?;
        let items = page.keys + page.prefixes;
        let is_last = page.token.is_none();
        self.walk = Walk { token: page.token, seen: self.walk.seen + items };
        if is_last {
            self.end_walk(by_prefix)?;
        }
        Ok(OperationCounts { items, bytes: 0 })
    }

    /// Checks that a complete listing returned every key.
    fn end_walk(&mut self, by_prefix: bool) -> Result<()> {
        let keys = &self.load.keys;
        let expected = if by_prefix { keys.used_folders() } else { keys.made() };
        let seen = std::mem::take(&mut self.walk).seen;
        if seen != expected {
            bail!("the listing returned {seen} of {expected} items");
        }
        Ok(())
    }

    fn path(&self, number: u64) -> String {
        format!("/{}/{}", self.signer.bucket(), self.load.keys.key(number))
    }

    async fn send(&mut self, method: &str, path: &str, query: &str, handling: BodyHandling) -> Result<HttpAnswer> {
        self.send_with(method, path, query, &[], handling).await
    }

    /// Sends a request without a body, with more signed headers.
    async fn send_with(
        &mut self,
        method: &str,
        path: &str,
        query: &str,
        headers: &[Header<'_>],
        handling: BodyHandling,
    ) -> Result<HttpAnswer> {
        let unsigned = UnsignedRequest {
            method,
            path,
            query,
            payload: EMPTY_SHA256,
            decoded_length: None,
            body_length: 0,
            extra_headers: "",
        };
        let mut request = Pieces::default();
        request.push(self.signer.sign_with(&unsigned, headers).bytes);
        self.connection.exchange(request, handling).await
    }
}

/// First key number that a mixed load writes. All keys that are stored before the load have lower numbers.
const MIXED_FIRST: u64 = 1 << 32;

pub(crate) fn expect(answer: &HttpAnswer, status: u16) -> Result<()> {
    if answer.status != status {
        bail!("the server answered with status {} instead of {status}: {}", answer.status, shortened(&answer.body));
    }
    Ok(())
}

fn shortened(body: &[u8]) -> String {
    String::from_utf8_lossy(body).chars().take(300).collect()
}

fn contains(body: &[u8], wanted: &[u8]) -> bool {
    body.windows(wanted.len()).any(|window| window == wanted)
}

fn delete_document(keys: &KeySet, numbers: Range<u64>) -> String {
    let mut body = String::from("<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Quiet>true</Quiet>");
    for number in numbers {
        write!(body, "<Object><Key>{}</Key></Object>", keys.key(number)).expect("writing to a string does not fail");
    }
    body.push_str("</Delete>");
    body
}

/// Returns the query string for a listing, as MinIO's clients send it. The parameters are sorted by name, as signing
/// requires.
fn list_query(keys: &KeySet, token: Option<&str>, by_prefix: bool) -> String {
    let mut query = String::new();
    if let Some(token) = token {
        query = format!("continuation-token={}&", uri_encode(token.as_bytes()));
    }
    if by_prefix {
        query.push_str("delimiter=%2F&");
    }
    query
        + "encoding-type=url&fetch-owner=true&list-type=2&max-keys=1000&prefix="
        + &uri_encode(keys.prefix().as_bytes())
}

/// The number of keys and the continuation token of a ListObjectsV2 page. `parse` only searches the text for XML tags,
/// because a real XML parser would take too much CPU time.
#[derive(Debug, PartialEq, Eq)]
struct Page {
    pub(crate) keys: u64,
    pub(crate) prefixes: u64,
    /// Continuation token of the next page. `None` on the last one.
    pub(crate) token: Option<String>,
}

impl Page {
    pub(crate) fn parse(body: &[u8]) -> Result<Self> {
        let text = std::str::from_utf8(body).context("the listing is not valid UTF-8")?;
        let is_truncated = between(text, "IsTruncated").context("the listing has no IsTruncated element")? == "true";
        let token = between(text, "NextContinuationToken").map(unescape);
        if is_truncated {
            token.as_ref().context("the listing is truncated but has no NextContinuationToken")?;
        }
        let count = |tag: &str| text.matches(tag).count() as u64;
        Ok(Self { keys: count("<Key>"), prefixes: count("<CommonPrefixes>"), token: token.filter(|_| is_truncated) })
    }
}

fn between<'a>(text: &'a str, tag: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<{tag}>"))?;
    Some(rest.split_once(&format!("</{tag}>"))?.0)
}

fn unescape(text: &str) -> String {
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&#34;", "\"").replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_gives_its_counts_and_the_next_token() {
        let body = b"<R><IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b=</NextContinuationToken>\
            <Contents><Key>a</Key></Contents><Contents><Key>b</Key></Contents><CommonPrefixes><Prefix>c/</Prefix></CommonPrefixes></R>";
        assert_eq!(Page::parse(body).unwrap(), Page { keys: 2, prefixes: 1, token: Some("a&b=".to_owned()) });
        let last = b"<R><IsTruncated>false</IsTruncated></R>";
        assert_eq!(Page::parse(last).unwrap(), Page { keys: 0, prefixes: 0, token: None });
    }

    #[test]
    fn a_truncated_page_without_a_token_is_refused() {
        assert!(Page::parse(b"<R><IsTruncated>true</IsTruncated></R>").is_err());
        assert!(Page::parse(b"<Error/>").is_err());
    }
}
