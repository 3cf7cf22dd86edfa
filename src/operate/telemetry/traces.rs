//! Sends finished spans (the timed steps of a request) over HTTP, in the OpenTelemetry protocol (OTLP). The receiver
//! can be, for example, the OpenTelemetry Collector, Jaeger or Tempo.
//!
//! One background task sends the spans in batches, and sleeps while there are none. There are no retries: if a batch
//! cannot be sent, its spans are counted as lost.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cairn_http_client::{Endpoint, HttpClient, Origin, RequestBody, Reuse, Timeouts, Trust};
use cairn_runtime::select::{Either, select};
use cairn_runtime::trace::{self, SpanData};
use cairn_runtime::{Context, OnExit};
use http::header::{CONTENT_TYPE, HOST};
use http::{Request, Uri};
use tokio::sync::mpsc;

use super::otlp;

/// Maximum number of spans that wait to be sent. A full queue takes about 4 MiB.
const QUEUED_SPANS_MAX: usize = 8_192;
/// Maximum number of spans in one request. A full batch has about 400 KiB, which stays below the usual limit of proxies
/// (1 MiB).
const BATCH_SPANS_MAX: usize = 2_048;
/// After the first span of a batch has arrived, the task waits this long for more spans.
const BATCH_WAIT: Duration = Duration::from_millis(250);
const SEND_WAIT_MAX: Duration = Duration::from_secs(10);
/// Longest time that a stopping process spends on sending its last spans.
const STOP_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct TraceSettings {
    pub endpoint: TraceEndpoint,
    pub ratio: f64,
    pub ca_file: PathBuf,
}

#[derive(Clone, Debug)]
pub struct TraceEndpoint {
    origin: Origin,
    path: String,
}

impl TraceEndpoint {
    /// Parses a URL. If the URL has no path, uses OTLP's default path, `/v1/traces`.
    pub fn parse(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok().filter(|_| !url.contains(['@', '?']))?;
        let path = if url.path() == "/" { "/v1/traces" } else { url.path() };
        Some(Self { origin: Origin::of(&url).ok()?, path: path.to_owned() })
    }
}

/// Turns tracing on. The name of the role and the number of the admin port identify this process in its spans.
pub fn start(context: &Context, settings: TraceSettings, role: &str, admin_port: u16) -> Result<()> {
    let TraceSettings { endpoint: TraceEndpoint { origin, path }, ratio, ca_file } = settings;
    let endpoint = Endpoint::new(origin, &Trust::Only(ca_file)).context("trace-ca-file")?;
    let timeouts = Timeouts { connect: SEND_WAIT_MAX, tcp_handshake: None, stall: SEND_WAIT_MAX };
    // A pool would close at shutdown, before the last spans are sent.
    let client = HttpClient::new(context, endpoint, timeouts, Reuse::Never);
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let process = [
        ("service.name", format!("cairn-{role}")),
        ("service.version", env!("CARGO_PKG_VERSION").to_owned()),
        ("service.instance.id", format!("{}:{admin_port}", host.trim())),
    ];
    let (sender, ended) = mpsc::channel(QUEUED_SPANS_MAX);
    trace::enable(context, ratio, sender);
    let exporter = Exporter { context: context.clone(), client, path, process };
    context.tasks.spawn("send traces", OnExit::Report, async move {
        let give_up = async {
            exporter.context.tasks.shutdown_requested().await;
            exporter.context.clock.sleep(STOP_WAIT_MAX).await;
        };
        select(exporter.run(ended), give_up).await;
    });
    Ok(())
}

struct Exporter {
    context: Context,
    client: HttpClient,
    path: String,
    process: [(&'static str, String); 3],
}

impl Exporter {
    /// Sends batches until the process stops and the queue is empty.
    async fn run(&self, mut ended: mpsc::Receiver<Box<SpanData>>) {
        let Context { clock, tasks, .. } = &self.context;
        let mut was_failing = false;
        while let Either::Left(Some(first)) = select(ended.recv(), tasks.shutdown_requested()).await {
            if ended.len() < BATCH_SPANS_MAX {
                select(tasks.shutdown_requested(), clock.sleep(BATCH_WAIT)).await;
            }
            let mut batch = vec![*first];
            batch.extend(std::iter::from_fn(|| ended.try_recv().ok().map(|span| *span)).take(BATCH_SPANS_MAX - 1));
            let count = batch.len() as u64;
            let body = otlp::encode(&self.process, batch.into_iter());
            let sent = clock.within(SEND_WAIT_MAX, self.send(body)).await.unwrap_or_else(|late| Err(late.into()));
            if let Err(error) = &sent {
                metrics::counter!("cairn_trace_lost_spans_total").increment(count);
                if !was_failing {
                    tracing::warn!("cannot send traces to {}: {error:#}", self.client.endpoint().address());
                }
            }
            was_failing = sent.is_err();
        }
    }

    async fn send(&self, body: Vec<u8>) -> Result<()> {
        let request = Request::post(&self.path)
            .header(HOST, self.client.endpoint().address().to_string())
            .header(CONTENT_TYPE, "application/x-protobuf")
            .body(RequestBody::Whole(body.into()))?;
        let status = self.client.send(request).await?.status();
        ensure!(status.is_success(), "the receiver answered {status}");
        Ok(())
    }
}
