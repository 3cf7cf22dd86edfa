//! The admin listener: health checks, metrics, status and the admin API.
//!
//! Requests for paths under `/admin/v1/` must be signed by an administrator, except for `status` and `heal`, which only
//! read and name no object. The signature is needed even on 127.0.0.1: web pages in an operator's browser can send
//! requests to this port too.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result};
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use bytes::Bytes;
use cairn_gateway::admin::{AdminAnswer, AdminApi, Operation, PATH_PREFIX};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, Context, Instant, OnExit};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::exposition::ClusterMetrics;
use super::heal::NamedStatus;
use super::status::{StatusPage, StatusSource};

/// Whether the process is ready to serve requests, as reported by `/health/ready`. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Readiness(Arc<Flags>);

#[derive(Default)]
struct Flags {
    started: AtomicBool,
    waits_for_cluster: AtomicBool,
}

impl Readiness {
    /// Marks the process as started (`true`) or as about to stop (`false`).
    pub(crate) fn set(&self, started: bool) {
        self.0.started.store(started, Ordering::SeqCst);
    }

    /// Sets whether the process is waiting to join a cluster. A waiting process is reported as not ready.
    pub(crate) fn set_waits_for_cluster(&self, waits: bool) {
        self.0.waits_for_cluster.store(waits, Ordering::SeqCst);
    }

    fn get(&self) -> bool {
        self.0.started.load(Ordering::SeqCst) && !self.0.waits_for_cluster.load(Ordering::SeqCst)
    }
}

/// An admin operation that involves more than the catalog, such as garbage collection. Takes and returns JSON.
pub(crate) type Job = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<serde_json::Value>> + Send + Sync>;

#[derive(Clone)]
pub(crate) struct AdminListener {
    pub(crate) readiness: Readiness,
    pub(crate) status: Arc<dyn StatusSource>,
    pub(crate) metrics: PrometheusHandle,
    /// The jobs of this process, keyed by a URL path such as `heal/verify`. Metadata and storage nodes run none.
    pub(crate) jobs: BTreeMap<&'static str, Job>,
    /// `None` in metadata and storage nodes.
    pub(crate) api: Option<AdminApi>,
}

impl AdminListener {
    /// Binds the address. Roles do this before they change anything on disk.
    pub(crate) async fn bind(address: SocketAddr) -> Result<TcpListener> {
        TcpListener::bind(address).await.with_context(|| format!("cannot listen on {address}"))
    }

    /// Runs a step of the start that may take long. Meanwhile the process counts as live, and all other requests get
    /// 503 with `reason`.
    pub(crate) async fn refuse_during<T>(
        listener: &TcpListener,
        reason: &'static str,
        step: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let listener = TcpListener::from_std(listener.as_fd().try_clone_to_owned()?.into())?;
        let answer = move |status| (status, [(header::CONNECTION, "close")], reason);
        let router = axum::Router::new()
            .route("/health/live", get(async move || answer(StatusCode::OK)))
            .fallback(async move || answer(StatusCode::SERVICE_UNAVAILABLE));
        match select(step, axum::serve(listener, router).into_future()).await {
            Either::Left(result) => result,
            Either::Right(ended) => anyhow::bail!("the admin listener has stopped: {ended:?}"),
        }
    }

    /// Serves requests until the process exits, so that health checks keep working during shutdown.
    pub(crate) fn start(mut self, context: &Context, listener: TcpListener) {
        // Every process shows metrics of its own. Gateways add the metrics of the whole cluster.
        let cluster = ClusterMetrics::new(context.clock.clone(), Arc::clone(&self.status));
        let cluster = self.api.as_ref().map(|_| Arc::new(cluster));
        let own = self.metrics.clone();
        let metrics = async move || match cluster {
            Some(cluster) => own.render() + &cluster.text().await,
            None => own.render(),
        };
        let pages = Arc::new(StatusPages {
            clock: context.clock.clone(),
            source: Arc::clone(&self.status),
            last: Mutex::default(),
        });
        let status = async move || pages.answer().await;
        self.jobs.insert(NamedStatus::PATH, heal_with_names(Arc::clone(&self.status)));
        let router = axum::Router::new()
            .route("/health/live", get(async || StatusCode::OK))
            .route("/health/ready", get(ready))
            .route("/metrics", get(metrics))
            .route("/admin/v1/status", get(status))
            .route("/admin/v1/heal", get(heal))
            .route("/admin/v1/{*operation}", any(administer))
            .with_state(self);
        let tasks = context.tasks.clone();
        context.tasks.spawn("admin listener", OnExit::Ignore, async move {
            let serving = axum::serve(listener, router).into_future();
            if let Either::Right(Err(error)) = select(tasks.shutdown_requested(), serving).await {
                tracing::error!(
                    %error,
                    "the admin listener has stopped: health checks and admin commands fail until this process is restarted"
                );
            }
        });
    }
}

async fn ready(State(listener): State<AdminListener>) -> StatusCode {
    if listener.readiness.get() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

/// Builds one status page at a time: anybody may ask for a page, and each page scans the cluster.
struct StatusPages {
    clock: Clock,
    source: Arc<dyn StatusSource>,
    /// The last page and the time when its scan began. The lock is held during a scan.
    last: Mutex<Option<(Instant, StatusPage)>>,
}

impl StatusPages {
    /// Answers with a page whose scan began after this call. Waiting requests share the next page.
    async fn answer(&self) -> Response {
        let asked = self.clock.now();
        let mut last = self.last.lock().await;
        if let Some((began, page)) = &*last
            && *began > asked
        {
            return json(page);
        }
        metrics::counter!("cairn_status_pages_total").increment(1);
        let began = self.clock.now();
        let (_, page) = last.insert((began, self.source.status().await));
        json(page)
    }
}

/// Returns the job that shows the healer's summary to an administrator.
fn heal_with_names(source: Arc<dyn StatusSource>) -> Job {
    Arc::new(move |_| {
        let source = Arc::clone(&source);
        Box::pin(async move { Ok(serde_json::to_value(source.heal().await.context("the metadata does not answer")?)?) })
    })
}

async fn heal(State(listener): State<AdminListener>) -> Response {
    match listener.status.heal().await {
        Ok(page) => json(&page.without_names()),
        Err(error) => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("the metadata does not answer: {error}\n")).into_response()
        }
    }
}

async fn administer(State(listener): State<AdminListener>, request: Request) -> Response {
    let Some(api) = listener.api else {
        return (StatusCode::NOT_FOUND, "this process has no admin API: ask a gateway or `cairn server`\n")
            .into_response();
    };
    let path = request.uri().path().strip_prefix(PATH_PREFIX).unwrap_or_default();
    let Some(job) = listener.jobs.get(path).filter(|_| request.method() == Method::POST).cloned() else {
        return answered(api.answer(request).await);
    };
    let run = |body| job(body).map_err(|error| format!("{error:#}"));
    match api.run_job(request, run).await {
        Ok(Ok(result)) => json(&result),
        Ok(Err(error)) => (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response(),
        Err(refusal) => answered(refusal),
    }
}

fn answered(answer: AdminAnswer) -> Response {
    (answer.status, [(header::CONTENT_TYPE, "application/json")], answer.body).into_response()
}

fn json(value: &impl serde::Serialize) -> Response {
    let body = serde_json::to_vec(value).expect("strings and numbers always serialise");
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}
