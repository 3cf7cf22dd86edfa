//! A fake S3 server for tests. It stores only the key and the length of each object, and lists the keys in order. It
//! verifies the signatures of requests and of body chunks with the same code as the gateway.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use cairn_s3::RequestHead;
use cairn_s3::address::Addressing;
use cairn_s3::auth::{AuthSettings, Claim, ClaimContext, SecretKey, Service, SigV2, SigningKeyCache};
use cairn_s3::checksum::BodyChecksum;
use cairn_s3::payload::{PayloadDecoder, PayloadPlan};
use cairn_types::UnixMillis;
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::target::Endpoint;

type Objects = Arc<Mutex<BTreeMap<String, usize>>>;

/// A server on a thread of its own. Stops when dropped.
pub(crate) struct FakeServer {
    endpoint: Endpoint,
    objects: Objects,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<thread::JoinHandle<()>>,
}

impl FakeServer {
    /// Starts a server that answers every request after `delay`.
    pub(crate) fn start(delay: Duration) -> Self {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let objects = Objects::default();
        let (stop, stopped) = oneshot::channel();
        let shared = Arc::clone(&objects);
        let thread = thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let listener = TcpListener::from_std(listener).unwrap();
                tokio::select! {
                    () = serve(listener, shared, delay) => {}
                    _ = stopped => {}
                }
            });
        });
        Self { endpoint, objects, stop: Some(stop), thread: Some(thread) }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    pub(crate) fn stored_lengths(&self) -> Vec<usize> {
        self.objects.lock().unwrap().values().copied().collect()
    }

    pub(crate) fn forget_all(&self) {
        self.objects.lock().unwrap().clear();
    }

    pub(crate) fn forget_one(&self) {
        self.objects.lock().unwrap().pop_first();
    }
}

impl Drop for FakeServer {
    fn drop(&mut self) {
        self.stop.take().unwrap().send(()).unwrap();
        self.thread.take().unwrap().join().unwrap();
    }
}

async fn serve(listener: TcpListener, objects: Objects, delay: Duration) {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        stream.set_nodelay(true).unwrap();
        let objects = Arc::clone(&objects);
        let service = service_fn(move |request| answer_after(request, Arc::clone(&objects), delay));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

async fn answer_after(
    request: Request<Incoming>,
    objects: Objects,
    delay: Duration,
) -> Result<Response<Full<Bytes>>, Infallible> {
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    let (head, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    let body = verified_body(&head, body);
    Ok(answer(&head, &body, &objects))
}

fn answer(head: &Parts, body: &[u8], objects: &Objects) -> Response<Full<Bytes>> {
    let object = head.uri.path().strip_prefix("/b/").unwrap_or_default();
    let query = head.uri.query().unwrap_or_default();
    let header = |name, prefix| head.headers.get(name)?.to_str().unwrap().strip_prefix(prefix);
    let mut objects = objects.lock().unwrap();
    match (head.method.as_str(), object) {
        ("PUT", "") => response(StatusCode::OK, Bytes::new()),
        ("PUT", key) if let Some(source) = header("x-amz-copy-source", "/b/") => {
            // A copy reports its failure after the status 200, as a slow one does in S3.
            let Some(&len) = objects.get(source) else { return response(StatusCode::OK, "<Error/>".into()) };
            objects.insert(key.to_owned(), len);
            response(StatusCode::OK, "<CopyObjectResult/>".into())
        }
        ("GET", key) if let Some(range) = header("range", "bytes=") => {
            let (first, last) = range.split_once('-').unwrap();
            let end = objects[key].min(last.parse::<usize>().unwrap() + 1);
            response(StatusCode::PARTIAL_CONTENT, vec![0; end - first.parse::<usize>().unwrap()].into())
        }
        ("PUT", key) => {
            objects.insert(key.to_owned(), body.len());
            response(StatusCode::OK, Bytes::new())
        }
        ("GET", "") => response(StatusCode::OK, list(&objects, query).into()),
        ("GET" | "HEAD", key) => match objects.get(key) {
            Some(len) => response(StatusCode::OK, vec![0; *len].into()),
            None => response(StatusCode::NOT_FOUND, Bytes::from_static(b"<Error><Code>NoSuchKey</Code></Error>")),
        },
        ("DELETE", key) => {
            objects.remove(key);
            response(StatusCode::NO_CONTENT, Bytes::new())
        }
        _ => response(StatusCode::OK, Bytes::from_static(b"<DeleteResult/>")),
    }
}

fn response(status: StatusCode, body: Bytes) -> Response<Full<Bytes>> {
    Response::builder().status(status).body(Full::new(body)).unwrap()
}

/// Returns a page of 1,000 entries. The continuation token is the last entry of the previous page.
fn list(objects: &BTreeMap<String, usize>, query: &str) -> String {
    let parameters: BTreeMap<&str, &str> = query.split('&').filter_map(|pair| pair.split_once('=')).collect();
    let after = parameters.get("continuation-token").map(|token| token.replace("%2F", "/"));
    let by_prefix = parameters.contains_key("delimiter");
    let mut entries: Vec<String> = objects
        .keys()
        .map(|key| if by_prefix { key.rsplit_once('/').unwrap().0.to_owned() + "/" } else { key.clone() })
        .filter(|entry| after.as_ref().is_none_or(|after| entry > after))
        .collect();
    entries.dedup();
    let is_truncated = entries.len() > 1_000;
    entries.truncate(1_000);
    let mut page = format!("<ListBucketResult><IsTruncated>{is_truncated}</IsTruncated>");
    if is_truncated {
        page += &format!("<NextContinuationToken>{}</NextContinuationToken>", entries.last().unwrap());
    }
    for entry in entries {
        page += &match by_prefix {
            true => format!("<CommonPrefixes><Prefix>{entry}</Prefix></CommonPrefixes>"),
            false => format!("<Contents><Key>{entry}</Key></Contents>"),
        };
    }
    page + "</ListBucketResult>"
}

/// Verifies the signatures of the head and the body. Returns the body without its chunk headers.
fn verified_body(head: &Parts, body: Bytes) -> Vec<u8> {
    let request = RequestHead::new(&head.method, &head.uri, &head.headers);
    let settings = AuthSettings {
        region: "us-east-1".to_owned(),
        regions: cairn_s3::auth::Regions::Own,
        sigv2: SigV2::Refused,
        sigv2_url_lifetime_max: None,
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    let now = UnixMillis(u64::try_from(now).unwrap());
    let addressing = Addressing::default();
    let context = ClaimContext { service: Service::S3, addressing: &addressing, now };
    let Claim::Signed(claim) = Claim::parse(&request, &settings, &context).unwrap() else {
        panic!("an anonymous request")
    };
    let proof = claim.verify(&SecretKey::new("secret".to_owned()), &SigningKeyCache::new(1)).unwrap().into_body();
    let checksum = BodyChecksum::from_headers(&head.headers).unwrap();
    let mut decoder = PayloadDecoder::new(PayloadPlan::new(proof, &head.headers, checksum, None).unwrap());
    let mut pieces = Vec::new();
    decoder.push(body, &mut pieces).unwrap();
    decoder.finish().unwrap();
    pieces.concat()
}
