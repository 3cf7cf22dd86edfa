//! The HTTP server on the admin port of every process. It serves health checks, metrics, status and the admin API.
//!
//! The health checks and the metrics are open to everybody. All other requests need an administrator's signature or an
//! operator's certificate. This is so even on 127.0.0.1, because web pages in an operator's browser can send requests
//! to this port too.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_config::Common;
use cairn_model::admin::PATH_PREFIX;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, Context, Instant, OnExit};
use cairn_tls::{Credentials, HttpsAcceptor};
use futures::TryFutureExt;
use futures::future::BoxFuture;
use http::{Method, Request, Response, StatusCode};
use tokio::sync::Mutex;

use super::exposition::ClusterMetrics;
use super::health::{HealthCheck, Readiness, text};
use super::status::{StatusPage, StatusSource};
use crate::{AdminAnswer, AdminApi, AdminPort, require_operator};

/// An admin operation that does more than read or change the metadata, such as garbage collection. Takes and returns
/// JSON.
pub type Job = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Result<serde_json::Value>> + Send + Sync>;

pub struct AdminListener {
    pub readiness: Readiness,
    pub status: Arc<dyn StatusSource>,
    /// The jobs of this process, keyed by a URL path such as `heal/verify`. Metadata and storage nodes run none.
    pub jobs: BTreeMap<&'static str, Job>,
    /// The admin API for accounts, access keys, disks and so on. `None` in metadata and storage nodes.
    pub api: Option<AdminApi>,
}

impl AdminListener {
    /// Reads the port's certificates and binds its address. A starting process does this before it changes anything on
    /// disk, so that a wrong setting leaves no trace.
    pub async fn bind(context: &Context, common: &Common, credentials: Option<Credentials>) -> Result<Arc<AdminPort>> {
        let tls =
            HttpsAcceptor::start(context, &common.admin_certificates, credentials).context("admin-tls-certificate")?;
        let tls = tls.map(|tls| tls.shown_as("admin"));
        let address = common.admin_listen;
        let listener = context.net.listen(address).await.with_context(|| format!("cannot listen on {address}"))?;
        Ok(Arc::new(AdminPort::new(context.clock.clone(), listener, tls)))
    }

    /// Runs `step`, a part of the process's startup that may take long. Meanwhile `/health/live` answers 200, and all
    /// other requests get 503 with `reason`.
    pub async fn refuse_during<T>(
        context: &Context,
        port: &Arc<AdminPort>,
        reason: &'static str,
        step: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let refuse = move |request: Request<Bytes>| {
            let status =
                if request.uri().path() == "/health/live" { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
            ready(text(status, reason))
        };
        let Either::Left(result) = select(step, port.serve(&context.tasks, refuse)).await;
        result
    }

    /// Serves requests until the process exits, so that health checks keep working during shutdown.
    pub fn start(self, context: &Context, port: Arc<AdminPort>) {
        self.readiness.set_source(context, Arc::clone(&self.status));
        let (clock, source) = (context.clock.clone(), Arc::clone(&self.status));
        let cluster_metrics = self.api.as_ref().map(|_| ClusterMetrics::new(context.clone(), Arc::clone(&source)));
        let status_pages = StatusPages { clock, source, last: Mutex::default() };
        let routes = Arc::new(Routes { listener: self, cluster_metrics, status_pages });
        let tasks = context.tasks.clone();
        context.tasks.spawn("admin listener", OnExit::Ignore, async move {
            let answer = move |request| Arc::clone(&routes).answer(request).unwrap_or_else(Response::from);
            select(tasks.shutdown_requested(), port.serve(&tasks, answer)).await;
        });
    }
}

/// Routes each request by its path. `docs/security.md` lists the same paths.
struct Routes {
    listener: AdminListener,
    /// The metrics of the whole cluster, which gateways and `cairn server` show in addition to their own metrics.
    /// `None` in metadata and storage nodes.
    cluster_metrics: Option<ClusterMetrics>,
    status_pages: StatusPages,
}

impl Routes {
    async fn answer(self: Arc<Self>, request: Request<Bytes>) -> Result<Response<Bytes>, AdminAnswer> {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return self.administer(request).await;
        }
        if let Some(check) = HealthCheck::of(request.uri()) {
            return Ok(self.listener.readiness.answer(check).await);
        }
        match request.uri().path() {
            "/metrics" => Ok(text(StatusCode::OK, self.metrics().await)),
            "/admin/v1/status" => {
                self.authenticate(request).await?;
                Ok(self.status_pages.answer().await)
            }
            "/admin/v1/heal" => {
                self.authenticate(request).await?;
                Ok(self.heal().await)
            }
            path if path.starts_with("/health") => Ok(text(
                StatusCode::NOT_FOUND,
                "the health checks are /health/live, /health/serving, /health/ready and /health/cluster\n",
            )),
            _ => self.administer(request).await,
        }
    }

    async fn authenticate(&self, request: Request<Bytes>) -> Result<(), AdminAnswer> {
        match &self.listener.api {
            Some(api) => api.require_administrator(request).await,
            None => require_operator(&request),
        }
    }

    async fn metrics(&self) -> String {
        let mut page = cairn_telemetry::metrics::scrape(&self.status_pages.clock);
        if let Some(cluster) = &self.cluster_metrics {
            cluster.add_to(&mut page).await;
        }
        page.to_string()
    }

    async fn heal(&self) -> Response<Bytes> {
        match self.listener.status.heal().await {
            Ok(page) => json(&page),
            Err(error) => text(StatusCode::SERVICE_UNAVAILABLE, format!("the metadata does not answer: {error}\n")),
        }
    }

    /// Hands a request to the admin API, which authenticates the sender.
    async fn administer(&self, request: Request<Bytes>) -> Result<Response<Bytes>, AdminAnswer> {
        let Some(api) = &self.listener.api else {
            require_operator(&request)?;
            return Ok(text(StatusCode::NOT_FOUND, "this process has no admin API: ask a gateway or `cairn server`\n"));
        };
        let path = request.uri().path().strip_prefix(PATH_PREFIX).unwrap_or_default();
        let Some(job) = self.listener.jobs.get(path).filter(|_| request.method() == Method::POST).cloned() else {
            return Ok(api.answer(request).await.into());
        };
        let run = |body| job(body).map_err(|error| format!("{error:#}"));
        Ok(match api.run_job(request, run).await? {
            Ok(result) => json(&result),
            Err(error) => text(StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
        })
    }
}

/// Builds one status page at a time, because each page scans the cluster.
struct StatusPages {
    clock: Clock,
    source: Arc<dyn StatusSource>,
    /// The last page and the time when its scan began. The lock is held during a scan.
    last: Mutex<Option<(Instant, StatusPage)>>,
}

impl StatusPages {
    /// Answers with a fresh page: its scan starts later than this call. So if several requests arrive during one scan,
    /// they all wait for the next scan and share its page.
    async fn answer(&self) -> Response<Bytes> {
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

fn json(value: &impl serde::Serialize) -> Response<Bytes> {
    let body = serde_json::to_vec(value).expect("strings and numbers always serialise");
    AdminAnswer { status: StatusCode::OK, body }.into()
}
