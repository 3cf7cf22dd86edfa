//! The old store: one S3 bucket in memory, which fails on request. Clients change it directly, and Cairn reads it over
//! the simulated network. It checks no signature, and its keys have no slashes.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::select::select;
use cairn_runtime::sim::{Random, SimNode, log};
use cairn_runtime::{Clock, Instant, OnExit};
use cairn_s3::address::form_decode;
use cairn_s3::header::format_http_date;
use futures::{StreamExt, stream};
use http::{Method, Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::io::copy_bidirectional;

use super::model::{Body, Change, History, Version, Versioning};

/// Few, so that a pass has many pages.
const PAGE_KEYS: usize = 7;
/// Longest delay of an answer. The bucket can change meanwhile, so the answer can be outdated when it arrives.
const DELAY_MAX_MS: u64 = 300;
/// A call to the source that began during a fault can still fail for this long.
const AFTERMATH: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fault {
    Down,
    Hang,
    KeyRevoked,
    Overloaded,
    /// A proxy answers 404 to everything.
    WrongRoute,
    /// Listings work, but every second download fails.
    FlakyDownloads,
    CorruptBodies,
    /// Each byte of a download takes a second.
    SlowLine,
    /// Downloads of the keys with this prefix wait.
    Withholds(&'static str),
    /// The bucket exists, and has no keys.
    Empty,
    /// One kind of listing lacks the keys with this prefix.
    Skips(Listing, &'static str),
    /// The source's address has moved to this server.
    LeadsTo(SocketAddr),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Listing {
    Versions,
    Current,
}

#[derive(Clone)]
pub(crate) struct FakeSource {
    pub(crate) address: SocketAddr,
    pub(super) versioning: Versioning,
    clock: Clock,
    state: Arc<Mutex<State>>,
}

struct State {
    keys: BTreeMap<String, History>,
    fault: Option<Fault>,
    calm_since: Instant,
    random: Random,
}

type Query = BTreeMap<String, String>;

impl FakeSource {
    pub(crate) async fn start(host: &SimNode, versioning: Versioning, random: Random) -> Self {
        let (context, address) = (host.context(), SocketAddr::new(host.address(), 9_000));
        let listener = context.net.listen(address).await.unwrap();
        let state = State { keys: BTreeMap::new(), fault: None, calm_since: context.clock.now(), random };
        let source = Self { address, versioning, clock: context.clock.clone(), state: Arc::new(Mutex::new(state)) };
        let server = source.clone();
        host.spawn("source", async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let server = server.clone();
                if let Some(Fault::LeadsTo(other)) = server.fault() {
                    let net = Arc::clone(&context.net);
                    let relay = async move {
                        let Ok(mut onward) = net.connect(&other.into()).await else { return };
                        select(copy_bidirectional(&mut stream, &mut onward), server.fault_ends()).await;
                    };
                    context.tasks.spawn("relay", OnExit::Ignore, relay);
                    continue;
                }
                let service = service_fn(move |request: Request<_>| server.clone().serve(request.map(drop)));
                context.tasks.spawn(
                    "connection",
                    OnExit::Ignore,
                    http1::Builder::new().serve_connection(TokioIo::new(stream), service),
                );
            }
        });
        source
    }

    pub(super) fn set_fault(&self, fault: Option<Fault>) {
        log(format!("fault of the source: {fault:?}"));
        let mut state = self.state.lock();
        (state.fault, state.calm_since) = (fault, self.clock.now() + AFTERMATH);
    }

    fn fault(&self) -> Option<Fault> {
        self.state.lock().fault
    }

    async fn fault_ends(&self) {
        let fault = self.fault();
        while self.fault() == fault {
            self.clock.sleep(Duration::from_millis(DELAY_MAX_MS)).await;
        }
    }

    /// Returns whether a request that began at this time may have met a fault.
    pub(super) fn has_failed_since(&self, began: Instant) -> bool {
        let state = self.state.lock();
        state.fault.is_some() || began < state.calm_since
    }

    /// Changes a key, and returns its new history.
    pub(crate) fn change(&self, key: &str, change: Change) -> History {
        let mut state = self.state.lock();
        let id = (self.versioning == Versioning::On).then(|| format!("old.{:016x}", state.random.u64()));
        let history = state.keys.entry(key.to_owned()).or_default();
        history.apply(change, id, Some(self.clock.wall()));
        history.clone()
    }

    /// Returns the current body of a key.
    pub(crate) fn body_of(&self, key: &str) -> Option<Bytes> {
        Some(self.state.lock().keys.get(key)?.current()?.0.clone())
    }

    /// Returns each key that has a current body, whatever the fault is.
    pub(super) fn current_objects(&self) -> Vec<(String, Body)> {
        let state = self.state.lock();
        state.keys.iter().filter_map(|(key, history)| Some((key.clone(), history.current()?.clone()))).collect()
    }

    /// Deletes every version.
    pub(crate) fn empty(&self) {
        log("the source is emptied");
        self.state.lock().keys.clear();
    }

    async fn serve(self, request: Request<()>) -> io::Result<Response<UnsyncBoxBody<Bytes, Infallible>>> {
        assert!(matches!(*request.method(), Method::GET | Method::HEAD), "Cairn writes to the source: {request:?}");
        let (fault, mut random) = {
            let mut state = self.state.lock();
            (state.fault, state.random.fork())
        };
        let answer = self.answer(&request);
        let is_download = request.method() == Method::GET && answer.headers().contains_key("etag");
        let mut answer = match fault {
            Some(Fault::Down | Fault::LeadsTo(_)) => return Err(io::ErrorKind::ConnectionReset.into()),
            Some(Fault::Hang) => std::future::pending().await,
            Some(Fault::KeyRevoked) => refusal(403, "InvalidAccessKeyId"),
            Some(Fault::Overloaded) => refusal(503, "SlowDown"),
            Some(Fault::WrongRoute) => document(404, "html", "Not Found"),
            Some(Fault::FlakyDownloads) if is_download && random.chance(1, 2) => refusal(500, "InternalError"),
            Some(Fault::CorruptBodies) if is_download => answer.map(|body| body.iter().map(|byte| !byte).collect()),
            _ => answer,
        };
        let key = request.uri().path().split('/').nth(2).unwrap_or_default();
        let is_withheld =
            || matches!(self.state.lock().fault, Some(Fault::Withholds(prefix)) if key.starts_with(prefix));
        while is_download && is_withheld() {
            self.clock.sleep(Duration::from_millis(DELAY_MAX_MS)).await;
        }
        answer.headers_mut().insert("date", format_http_date(self.clock.wall()).parse().unwrap());
        self.clock.sleep(Duration::from_millis(random.below(DELAY_MAX_MS))).await;
        if fault == Some(Fault::SlowLine) && is_download {
            let late = move |byte: u8| {
                let clock = self.clock.clone();
                async move {
                    clock.sleep(Duration::from_secs(1)).await;
                    Ok(Frame::data(Bytes::from(vec![byte])))
                }
            };
            return Ok(answer.map(|body| StreamBody::new(stream::iter(body).then(late)).boxed_unsync()));
        }
        Ok(answer.map(|body| Full::new(body).boxed_unsync()))
    }

    fn answer(&self, request: &Request<()>) -> Response<Bytes> {
        let decode = |text| String::from_utf8_lossy(&form_decode(text).unwrap()).into_owned();
        let pairs = request.uri().query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        let query: Query = pairs.map(|(name, value)| (name.to_owned(), decode(value))).collect();
        match request.uri().path().split('/').nth(2) {
            Some(key) if query.keys().all(|name| name == "versionId" || name == "partNumber") => {
                self.object(key, &query, request)
            }
            None if query.contains_key("max-keys") => self.list(&query),
            None if query.contains_key("versioning") && self.versioning == Versioning::On => {
                document(200, "VersioningConfiguration", &element("Status", "Enabled"))
            }
            None if query.is_empty() => Response::default(),
            _ => refusal(501, "NotImplemented"),
        }
    }

    fn object(&self, key: &str, query: &Query, request: &Request<()>) -> Response<Bytes> {
        let history = self.state.lock().keys.get(key).cloned();
        let history = history.filter(|_| self.fault() != Some(Fault::Empty)).unwrap_or_default();
        let found = history.0.iter().find(|version| query.get("versionId").is_none_or(|id| *id == version.id));
        let Some(version) = found else { return refusal(404, "NoSuchKey") };
        let answer = Response::builder().header("x-amz-version-id", &version.id);
        let Some(body) = &version.body else {
            return answer.status(404).header("x-amz-delete-marker", "true").body(Bytes::new()).unwrap();
        };
        let etag = format!("\"{}\"", body.etag());
        if request.headers().get("if-match").is_some_and(|wanted| *wanted != etag) {
            return refusal(412, "PreconditionFailed");
        }
        let answer = answer.header("etag", etag).header("last-modified", format_http_date(version.time.unwrap()));
        answer.header("content-length", body.0.len()).body(body.0.clone()).unwrap()
    }

    fn list(&self, query: &Query) -> Response<Bytes> {
        let (state, has_versions) = (self.state.lock(), query.contains_key("versions"));
        let after = query.get("marker").or_else(|| query.get("key-marker"));
        let mut keys = state.keys.iter().filter(|(key, history)| {
            let is_shown = if has_versions { !history.0.is_empty() } else { history.current().is_some() };
            let is_skipped = match state.fault {
                Some(Fault::Empty) => true,
                Some(Fault::Skips(kind, prefix)) => {
                    (kind == Listing::Versions) == has_versions && key.starts_with(prefix)
                }
                _ => false,
            };
            is_shown && !is_skipped && key.starts_with(&query["prefix"]) && Some(*key) > after
        });
        let (mut page, mut last) = (String::new(), "");
        for (key, history) in keys.by_ref().take(PAGE_KEYS.min(query["max-keys"].parse().unwrap())) {
            for (age, version) in history.0.iter().enumerate() {
                let fields = element("Key", key) + &element("IsLatest", age == 0) + &fields_of(version);
                match (has_versions, &version.body) {
                    (true, Some(_)) => page += &element("Version", fields),
                    (true, None) => page += &element("DeleteMarker", fields),
                    (false, _) => page.extend((age == 0).then(|| element("Contents", fields))),
                }
            }
            last = key;
        }
        page += &(element("IsTruncated", keys.next().is_some()) + &element("NextKeyMarker", last));
        document(200, if has_versions { "ListVersionsResult" } else { "ListBucketResult" }, &page)
    }
}

fn fields_of(Version { id, body, time }: &Version) -> String {
    let content = body.as_ref().map(|body| element("ETag", body.etag()) + &element("Size", body.0.len()));
    element("VersionId", id) + &element("LastModified", time.unwrap()) + &content.unwrap_or_default()
}

fn element(name: &str, content: impl std::fmt::Display) -> String {
    format!("<{name}>{content}</{name}>")
}

fn document(status: u16, root: &str, content: &str) -> Response<Bytes> {
    Response::builder().status(status).body(element(root, content).into()).unwrap()
}

fn refusal(status: u16, code: &str) -> Response<Bytes> {
    document(status, "Error", &element("Code", code))
}
