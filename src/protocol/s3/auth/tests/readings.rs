//! A signature must be valid only for the request that was signed. These tests change a signed request in every way
//! that might keep the signature valid. Afterwards either the signature must fail, or the request must still have the
//! same meaning.

use http::{HeaderName, HeaderValue, Method};
use proptest::prelude::{ProptestConfig, Strategy, any, prop, prop_assert_eq, prop_oneof, proptest};
use proptest::sample::select;
use proptest::test_runner::{RngAlgorithm, TestCaseError, TestRng, TestRunner};

use super::support::{ACCESS_KEY, Request, later, secret, signer};
use crate::address::{AddressStyles, Addressing};
use crate::auth::canonical_v2::StringToSign;
use crate::auth::query_parameters::QueryParameters;
use crate::auth::v2;
use crate::operation::S3Request;

const HOSTS: &[&str] =
    &["s3.test", "bkt.s3.test", "other.s3.test", "OTHER.S3.test:80", "other.s3.test.", "elsewhere", "a.bkt.s3.test"];

const PATHS: &[&str] = &[
    "/",
    "/bkt",
    "/bkt/",
    "/bkt/k",
    "/k",
    "/bkt/a%2Fb+c",
    "//k",
    "/other/k",
    "/:bkt/k",
    "/v20180820/tags/arn:aws:s3:::bkt",
];

const QUERIES: &[&str] = &[
    "acl",
    "tagging",
    "versionId=null",
    "response-content-type=a+b",
    "response-content-type=a%2Bb",
    "x-amz-acl=private",
    "x-amz-meta-a=%201",
    "x-amz-tagging=a%3D1",
    "content-type=image/png",
    "Content-Type=text/html",
    "X-Amz-Acl=public-read",
    "x-amz-account-id=1",
];

const HEADERS: &[(&str, &str)] = &[
    ("content-type", "image/png"),
    ("x-amz-acl", "private"),
    ("x-amz-meta-a", "1"),
    ("x-amz-storage-class", "STANDARD"),
    ("x-amz-copy-source", "bkt/source"),
    ("x-amz-account-id", "1"),
];

#[derive(Clone, Copy, Debug)]
enum Scheme {
    HeaderV4,
    QueryV4,
    HeaderV2,
    QueryV2,
}

/// A change that somebody between client and server makes to a request.
#[derive(Clone, Debug)]
enum Change {
    Host(&'static str),
    Path(&'static str),
    /// Encodes one letter that needs no encoding.
    EncodeInPath(prop::sample::Index),
    EncodeInQuery(prop::sample::Index),
    /// Makes one change in the query: `+` becomes `%2B`, `%2B` becomes `%20`, or `%20` becomes `+`.
    SwapSpace(prop::sample::Index),
    AddParameter(&'static str),
    RepeatParameter(prop::sample::Index),
    /// Appends a header, even if the request already has one with this name.
    AddHeader(&'static str, &'static str),
    /// Changes the white space in `Authorization`.
    Respace(&'static str),
}

fn changes() -> impl Strategy<Value = Change> {
    let index = any::<prop::sample::Index>;
    prop_oneof![
        3 => select(HOSTS).prop_map(Change::Host),
        2 => select(PATHS).prop_map(Change::Path),
        1 => index().prop_map(Change::EncodeInPath),
        4 => index().prop_map(Change::EncodeInQuery),
        1 => index().prop_map(Change::SwapSpace),
        1 => select(QUERIES).prop_map(Change::AddParameter),
        1 => index().prop_map(Change::RepeatParameter),
        1 => select(HEADERS).prop_map(|(name, value)| Change::AddHeader(name, value)),
        1 => (select(HEADERS), select(&["public-read", "text/html", ""][..]))
            .prop_map(|((name, _), value)| Change::AddHeader(name, value)),
        2 => select(&["\t", "  ", " \t"][..]).prop_map(Change::Respace),
    ]
}

fn requests() -> impl Strategy<Value = Request> {
    let method = select(&[Method::GET, Method::PUT, Method::DELETE, Method::POST][..]);
    let query = prop::sample::subsequence(QUERIES, 0..3);
    let headers = prop::sample::subsequence(HEADERS, 0..3);
    (method, select(HOSTS), select(PATHS), query, headers).prop_map(|(method, host, path, query, headers)| {
        let query = (!query.is_empty()).then(|| query.join("&"));
        let mut request = Request::new(method, path, query.as_deref()).set("host", host);
        request.addressing = Addressing::new(["s3.test".to_owned()], AddressStyles::Both).expect("a domain");
        headers.into_iter().fold(request, |request, (name, value)| request.with(name, value))
    })
}

fn signed(mut request: Request, scheme: Scheme) -> Option<Request> {
    let bucket = request.addressing.host_bucket(&request.head()).ok()?;
    match scheme {
        Scheme::HeaderV4 => return Some(request.signed()),
        Scheme::QueryV4 => return Some(request.presigned(60)),
        Scheme::QueryV2 => {
            let query = signer().presign_v2(request.unsigned(), &request.headers, bucket.as_ref(), later(60)).ok()?;
            request.query = Some(query);
        }
        Scheme::HeaderV2 => {
            let date = "Fri, 24 May 2013 00:00:00 GMT";
            request = request.with("date", date);
            let (head, query) = (request.head(), QueryParameters::parse(request.query.as_deref()).ok()?);
            let text = StringToSign { head: &head, query: &query, bucket: bucket.as_ref(), date, presigned: false };
            let signature = v2::sign(&secret(), text.alternatives().first()?);
            request = request.with("authorization", &format!("AWS {ACCESS_KEY}:{signature}"));
        }
    }
    Some(request)
}

/// Percent-encodes one letter or digit that does not belong to an escape; `index` selects which.
fn encode(text: &str, index: prop::sample::Index) -> String {
    let bytes = text.as_bytes();
    let is_plain = |at: usize| {
        let in_escape = at.checked_sub(1).is_some_and(|at| bytes[at] == b'%')
            || at.checked_sub(2).is_some_and(|at| bytes[at] == b'%');
        bytes[at].is_ascii_alphanumeric() && !in_escape
    };
    let plain: Vec<usize> = (0..bytes.len()).filter(|at| is_plain(*at)).collect();
    if plain.is_empty() {
        return text.to_owned();
    }
    let at = *index.get(&plain);
    format!("{}%{:02x}{}", &text[..at], bytes[at], &text[at + 1..])
}

fn changed(mut request: Request, change: Change) -> Request {
    match change {
        Change::Host(host) => return request.set("host", host),
        Change::Path(path) => path.clone_into(&mut request.path),
        Change::EncodeInPath(index) => request.path = encode(&request.path, index),
        Change::EncodeInQuery(index) => request.query = request.query.map(|query| encode(&query, index)),
        Change::SwapSpace(index) => {
            let spaces = ["+", "%2B", "%20"];
            let from = index.index(spaces.len());
            let swap = |text: String| text.replacen(spaces[from], spaces[(from + 1) % spaces.len()], 1);
            request.query = request.query.map(swap);
        }
        Change::AddParameter(parameter) => {
            request.query = Some(match request.query {
                Some(query) => format!("{parameter}&{query}"),
                None => parameter.to_owned(),
            });
        }
        Change::RepeatParameter(index) => {
            request.query = request.query.map(|query| {
                let all: Vec<&str> = query.split('&').collect();
                format!("{query}&{}", index.get(&all))
            });
        }
        Change::AddHeader(name, value) => {
            request.headers.append(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        Change::Respace(space) => {
            if request.headers.contains_key("authorization") {
                let text = request.authorization().replacen(' ', space, 1);
                return request.set("authorization", &text);
            }
        }
    }
    request
}

/// Returns the operation that the request asks for, or `None` if it is not understood.
fn meaning(request: &Request) -> Option<S3Request> {
    S3Request::parse_any(&request.head(), &request.addressing).ok()
}

/// Generates a request, the way to sign it, and the changes to make afterwards.
fn cases() -> impl Strategy<Value = (Request, Scheme, Vec<Change>)> {
    let scheme = select(&[Scheme::HeaderV4, Scheme::QueryV4, Scheme::HeaderV2, Scheme::QueryV2][..]);
    (requests(), scheme, prop::collection::vec(changes(), 1..4))
}

/// Fails if `verifies` accepts the changed request although its meaning has changed.
fn check_meaning(
    (request, scheme, changes): (Request, Scheme, Vec<Change>),
    verifies: impl Fn(&Request) -> bool,
) -> Result<(), TestCaseError> {
    // SigV4 does not require `Content-Type` to be signed. So adding this header may change the meaning of a request
    // and keep its signature valid. The test skips this change.
    let is_v4 = matches!(scheme, Scheme::HeaderV4 | Scheme::QueryV4);
    let is_type_free = is_v4 && !request.headers.contains_key("content-type");
    let is_free = |change: &Change| matches!(change, Change::AddHeader("content-type", _)) && is_type_free;
    let Some(original) = signed(request, scheme) else { return Ok(()) };
    let after = changes.into_iter().filter(|change| !is_free(change)).fold(original.clone(), changed);
    if verifies(&original)
        && verifies(&after)
        && let Some(served) = meaning(&after)
    {
        prop_assert_eq!(Some(served), meaning(&original), "{:?}\n{:?}", original, after);
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_096))]

    #[test]
    fn a_changed_request_loses_its_signature_or_keeps_its_meaning(case in cases()) {
        check_meaning(case, |request| request.verify().is_ok())?;
    }
}

/// Shows that the test above finds bugs, by running it with a deliberately faulty verifier. A SigV2 signature covers
/// the bucket name in the host. The faulty verifier checks that name only if it finds `AWSAccessKeyId` or `AWS ` in the
/// raw text. So an attacker who sends the encoded form `AWSAccess%4BeyId` can put another bucket in the host.
#[test]
fn a_reader_that_looks_for_credentials_in_the_raw_text_is_caught() {
    let verifies = |request: &Request| {
        let in_query = request.query.as_deref().is_some_and(|query| query.contains("AWSAccessKeyId"));
        let in_header = request.headers.get("authorization").is_some_and(|value| value.as_bytes().starts_with(b"AWS "));
        let addressing = if in_query || in_header { request.addressing.clone() } else { Addressing::default() };
        Request { addressing, ..request.clone() }.verify().is_ok()
    };
    let config = ProptestConfig { cases: 16_384, failure_persistence: None, ..ProptestConfig::default() };
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let found = TestRunner::new_with_rng(config, random).run(&cases(), |case| check_meaning(case, verifies));
    assert!(found.is_err());
}
