//! Sends plain GET and HEAD requests. Any part of a URL but its host can be a secret, so no error repeats a URL.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_http_client::{
    AnswerBody, Endpoint, HttpClient, HttpError, Origin, OutboundAllow, RequestBody, Reuse, Trust,
};
use cairn_remotes::LoopMark;
use cairn_remotes::limits::READ_TIMEOUTS;
use cairn_remotes::{Extent, ObjectHead};
use cairn_runtime::{Context, boxed};
use cairn_types::ClusterId;
use futures::{StreamExt, TryStreamExt, stream};
use http::{HeaderMap, Method, Request, Response, StatusCode};
use parking_lot::Mutex;

use crate::error::SourceError;
use crate::limits::{REDIRECTS_MAX, SERVERS_KEPT_MAX};
use crate::source::{Body, Opened, body_of};
use crate::url::Url;

pub(crate) type Answer = Response<AnswerBody>;

pub(crate) struct WebClient {
    context: Context,
    trust: Trust,
    sender: Option<ClusterId>,
    /// `None` if an administrator has chosen the server.
    allowed: Option<OutboundAllow>,
    servers: Mutex<BTreeMap<String, Arc<HttpClient>>>,
}

pub(crate) struct WebRequest {
    pub(crate) method: Method,
    pub(crate) url: Url,
    headers: Vec<(&'static str, String)>,
    /// Replace the other headers of the same names.
    pub(crate) overrides: HeaderMap,
}

impl WebRequest {
    pub(crate) fn new(method: Method, url: Url) -> Self {
        Self { method, url, headers: Vec::new(), overrides: HeaderMap::new() }
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn extent(self, extent: &Extent) -> Self {
        let Extent::Range(range) = extent else { return self };
        self.header("range", format!("bytes={}-{}", range.start, range.end.saturating_sub(1)))
    }

    fn build(&self, sender: Option<ClusterId>) -> Result<Request<RequestBody>, SourceError> {
        let mut request = Request::builder().method(&self.method).uri(self.url.target());
        request = request.header("user-agent", "cairn").header("accept-encoding", "identity");
        if let Some(mark) = (LoopMark { is_last_hop: true, cluster: sender, expects_other: false }).header_value() {
            request = request.header(LoopMark::HEADER, mark);
        }
        if let Some(login) = self.url.login() {
            request = request.header("authorization", format!("Basic {}", STANDARD.encode(login)));
        }
        let request =
            self.headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let mut request =
            request.body(RequestBody::empty()).map_err(|error| SourceError::Refused(error.to_string()))?;
        request.headers_mut().extend(self.overrides.clone());
        Ok(request)
    }
}

impl WebClient {
    pub(crate) fn new(context: &Context, allowed: Option<OutboundAllow>) -> Self {
        Self {
            context: context.clone(),
            trust: Trust::SystemAnd(Vec::new()),
            sender: None,
            allowed,
            servers: Mutex::default(),
        }
    }

    pub(crate) fn trusting(self, trust: Trust) -> Self {
        Self { trust, ..self }
    }

    /// Names `cluster` as the sender of each request, so that its migrating buckets refuse them.
    pub(crate) fn called_by(self, cluster: ClusterId) -> Self {
        Self { sender: Some(cluster), ..self }
    }

    /// Returns the answer, whatever its status is.
    #[boxed]
    pub(crate) async fn send(&self, request: &WebRequest) -> Result<Answer, SourceError> {
        let unreachable = |cause| SourceError::Unavailable(format!("{}: {cause}", request.url.server()));
        let client = self.client_of(request.url.server()).map_err(unreachable)?;
        let answer = match client.send(request.build(self.sender)?).await {
            // A server may close an idle connection just when it is used again.
            Err(HttpError::Broken(_)) => client.send(request.build(self.sender)?).await,
            answer => answer,
        };
        answer.map_err(|error| unreachable(error.to_string()))
    }

    /// Like [`Self::send`], but follows the redirects that stay on the server and that `check` accepts.
    #[boxed]
    pub(crate) async fn follow(
        &self,
        mut request: WebRequest,
        check: &RedirectCheck<'_>,
    ) -> Result<Answer, SourceError> {
        for _ in 0..=REDIRECTS_MAX {
            let answer = self.send(&request).await?;
            let Some(location) = location_of(&answer) else { return Ok(answer) };
            request.url = request.url.redirected(&location).ok_or_else(|| {
                SourceError::Unavailable(format!(
                    "{} redirects to another host, which is refused",
                    request.url.server()
                ))
            })?;
            check(&request.url)?;
        }
        Err(SourceError::Unavailable(format!("{} redirects more than {REDIRECTS_MAX} times", request.url.server())))
    }

    fn client_of(&self, server: &str) -> Result<Arc<HttpClient>, String> {
        let mut servers = self.servers.lock();
        if let Some(known) = servers.get(server) {
            return Ok(Arc::clone(known));
        }
        let origin = server.parse().ok().and_then(|url| Origin::of(&url).ok()).ok_or("the host is not valid")?;
        let mut endpoint = Endpoint::new(origin, &self.trust).map_err(|error| error.to_string())?;
        if let Some(allowed) = &self.allowed {
            endpoint = endpoint.only_within(allowed.clone());
        }
        if servers.len() >= SERVERS_KEPT_MAX {
            servers.pop_first();
        }
        let client = Arc::new(HttpClient::new(&self.context, endpoint, READ_TIMEOUTS, Reuse::UntilShutdown));
        servers.insert(server.to_owned(), Arc::clone(&client));
        Ok(client)
    }
}

pub(crate) type RedirectCheck<'a> = dyn Fn(&Url) -> Result<(), SourceError> + Sync + 'a;

/// Returns the target, if the answer is a redirect.
pub(crate) fn location_of(answer: &Answer) -> Option<String> {
    let is_redirect = matches!(answer.status().as_u16(), 301..=303 | 307 | 308);
    let location = answer.headers().get("location").filter(|_| is_redirect)?;
    Some(String::from_utf8_lossy(location.as_bytes()).into_owned())
}

/// Returns a header, or an empty text.
pub(crate) fn header<'a>(answer: &'a Answer, name: &str) -> &'a str {
    answer.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Turns each status but 200 and 206 into an outage.
pub(crate) fn require_success(answer: Answer, url: &Url) -> Result<Answer, SourceError> {
    let text = || format!("{} answers {}", url.server(), answer.status());
    match answer.status().as_u16() {
        200 | 206 => Ok(answer),
        429 | 503 => Err(SourceError::Throttled(text())),
        _ => Err(SourceError::Unavailable(text())),
    }
}

/// Describes a web server's file. Leaves `Expires` out, because web servers compute it from the time of the request.
pub(crate) fn head_of(answer: &Answer) -> ObjectHead {
    let mut head = ObjectHead::of_http(answer.headers());
    head.headers.expires = None;
    head
}

/// Returns the bytes of `extent` from a successful answer, also if the server has ignored the range.
pub(crate) fn opened(answer: Answer, head: ObjectHead, extent: &Extent) -> Result<Opened, SourceError> {
    let range = match (extent, head.size) {
        (Extent::Range(range), Some(size)) if range.start >= size => return Err(SourceError::Changed),
        (Extent::Range(range), size) => Some(range.start..range.end.min(size.unwrap_or(u64::MAX))),
        (Extent::Whole | Extent::Part(_), size) => size.map(|size| 0..size),
    };
    let is_sent = |range: &Range<u64>| {
        header(&answer, "content-range").starts_with(&format!("bytes {}-{}/", range.start, range.end.saturating_sub(1)))
    };
    let body = match (answer.status(), &range, extent) {
        (StatusCode::OK, Some(range), Extent::Range(_)) => {
            cut_out(body_of(answer.into_body(), head.size), range.clone())
        }
        (StatusCode::OK, ..) => body_of(answer.into_body(), head.size),
        (_, Some(range), _) if is_sent(range) => body_of(answer.into_body(), Some(range.end - range.start)),
        _ => return Err(SourceError::Cut("the server sends another range".to_owned())),
    };
    Ok(Opened { head, range, part_checksum: None, body })
}

fn cut_out(whole: Body, Range { start, end }: Range<u64>) -> Body {
    let pieces = stream::try_unfold((whole, 0), move |(mut whole, mut at)| async move {
        while at < end {
            let piece = whole.try_next().await?.ok_or_else(|| SourceError::Cut(format!("it has only {at} bytes")))?;
            let [from, to] = [start, end].map(|place| place.saturating_sub(at).min(piece.len() as u64) as usize);
            at += piece.len() as u64;
            if from < to {
                return Ok(Some((piece.slice(from..to), (whole, at))));
            }
        }
        Ok(None)
    });
    pieces.boxed()
}
