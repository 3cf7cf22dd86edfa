//! The HTTP server on the admin port of every process. It serves health checks, metrics, status and the admin API.
//!
//! The health checks and the metrics are open to everybody. All other requests need an administrator's signature or an
//! operator's certificate. This is so even on 127.0.0.1, because web pages in an operator's browser can send requests
//! to this port too.

use std::future::ready;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_config::Common;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit};
use cairn_tls::{Credentials, HttpsAcceptor};
use http::{Request, StatusCode};
use tokio::sync::Mutex;

use super::exposition::ClusterMetrics;
use super::health::{Readiness, text};
use super::pages::Pages;
use super::router::AdminRouter;
use super::status::{StatusSource, SurveyCache};
use crate::{AdminApi, AdminPort, ProcessParts};

pub struct AdminListener {
    pub readiness: Readiness,
    pub status: Arc<dyn StatusSource>,
    /// `None` in metadata nodes, storage nodes and replicators, which serve only pages.
    pub operations: Option<Operations>,
}

/// The parts with which a gateway or `cairn server` performs the operations of the admin API.
pub struct Operations {
    pub api: AdminApi,
    pub parts: ProcessParts,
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
        Self::refuse_with_reasons_during(context, port, move || reason.to_owned(), step).await
    }

    /// Like [`AdminListener::refuse_during`], for a reason that changes while `step` runs.
    pub async fn refuse_with_reasons_during<T>(
        context: &Context,
        port: &Arc<AdminPort>,
        reason: impl Fn() -> String + Clone + Send + Sync + 'static,
        step: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let refuse = move |request: Request<Bytes>| {
            let status =
                if request.uri().path() == "/health/live" { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
            ready(text(status, reason()))
        };
        let Either::Left(result) = select(step, port.serve(&context.tasks, refuse)).await;
        result
    }

    /// Serves requests until the process exits, so that health checks keep working during shutdown. Returns the router,
    /// for the console.
    pub fn start(self, context: &Context, port: Arc<AdminPort>) -> AdminRouter {
        let Self { readiness, status: source, operations } = self;
        readiness.set_source(context, Arc::clone(&source));
        let cluster_metrics = operations.as_ref().map(|_| ClusterMetrics::new(context.clone(), Arc::clone(&source)));
        let pages = Pages {
            context: context.clone(),
            readiness,
            source,
            cluster_metrics,
            last_status: Mutex::default(),
            recent_heal: SurveyCache::default(),
        };
        let (router, tasks) = (AdminRouter::new(pages, operations), context.tasks.clone());
        let shared = router.clone();
        context.tasks.spawn("admin listener", OnExit::Ignore, async move {
            select(tasks.shutdown_requested(), port.serve(&tasks, move |request| router.clone().answer(request))).await;
        });
        shared
    }
}
