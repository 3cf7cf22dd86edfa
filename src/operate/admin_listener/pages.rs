//! The handlers of the pages that every process serves: health checks, metrics and status.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::{Context, Instant};
use http::{Response, StatusCode, Uri};
use serde::Serialize;
use tokio::sync::Mutex;

use crate::api::{AdminAnswer, to_json};
use crate::exposition::ClusterMetrics;
use crate::health::{HealthCheck, Readiness, text};
use crate::limits::RECENT_STATUS_MAX;
use crate::status::{Detail, StatusSource, SurveyCache};

/// Asks for the page that `cairn admin status --json` prints. One page is built at a time, and waiting requests share
/// the next one.
#[derive(Serialize)]
pub struct ShowStatus;

/// Asks for the page that `cairn admin heal status --json` prints.
#[derive(Serialize)]
pub struct ShowHealing;

pub(crate) struct Pages {
    pub(crate) context: Context,
    pub(crate) readiness: Readiness,
    pub(crate) source: Arc<dyn StatusSource>,
    /// The metrics of the whole cluster, which gateways and `cairn server` show in addition to their own metrics.
    pub(crate) cluster_metrics: Option<ClusterMetrics>,
    /// The last status page and the time when its scan began. The lock is held during a scan.
    pub(crate) last_status: Mutex<Option<(Instant, Detail, Response<Bytes>)>>,
    pub(crate) recent_heal: SurveyCache<Response<Bytes>>,
}

pub(crate) async fn live(pages: &Pages, _: &Uri) -> Response<Bytes> {
    pages.readiness.answer(HealthCheck::Live).await
}

pub(crate) async fn serving(pages: &Pages, _: &Uri) -> Response<Bytes> {
    pages.readiness.answer(HealthCheck::Serving).await
}

pub(crate) async fn ready(pages: &Pages, _: &Uri) -> Response<Bytes> {
    pages.readiness.answer(HealthCheck::Ready).await
}

pub(crate) async fn cluster(pages: &Pages, uri: &Uri) -> Response<Bytes> {
    // Any parameter that starts with `maintenance` selects `Maintenance`, except `maintenance=false`. Otherwise a
    // typing error would select the weaker check `Cluster`, which can pass even when it is unsafe to stop the node.
    let is_maintenance = |pair: &str| pair.starts_with("maintenance") && pair != "maintenance=false";
    let check = match uri.query().unwrap_or_default().split('&').any(is_maintenance) {
        true => HealthCheck::Maintenance,
        false => HealthCheck::Cluster,
    };
    pages.readiness.answer(check).await
}

pub(crate) async fn metrics(pages: &Pages, _: &Uri) -> Response<Bytes> {
    let mut page = cairn_telemetry::metrics::scrape(&pages.context.clock);
    if let Some(cluster) = &pages.cluster_metrics {
        cluster.add_to(&mut page).await;
    }
    text(StatusCode::OK, page.to_string())
}

/// Answers with a fresh page: its scan of the cluster starts later than this call. So if several requests arrive during
/// one scan, they all wait for the next scan and share its page. Open consoles ask with `?recent`, and so share more.
pub(crate) async fn status(pages: &Pages, uri: &Uri) -> Response<Bytes> {
    let asked = pages.context.clock.now();
    let (detail, age_max) = match uri.query() {
        Some("recent") => (Detail::Brief, RECENT_STATUS_MAX),
        _ => (Detail::Full, Duration::ZERO),
    };
    let mut last = pages.last_status.lock().await;
    if let Some((began, known, page)) = &*last
        && *known >= detail
        && *began + age_max > asked
    {
        return page.clone();
    }
    metrics::counter!("cairn_status_pages_total").increment(1);
    let began = pages.context.clock.now();
    let mut page = pages.source.status(detail).await;
    page.list_problems();
    last.insert((began, detail, json(&page))).2.clone()
}

pub(crate) async fn heal(pages: &Pages, uri: &Uri) -> Response<Bytes> {
    let fresh = fresh_heal(Arc::clone(&pages.source));
    if uri.query() != Some("recent") {
        return fresh.await;
    }
    let recent = pages.recent_heal.get(&pages.context, RECENT_STATUS_MAX, fresh).await;
    recent.unwrap_or_else(|| text(StatusCode::SERVICE_UNAVAILABLE, "the process stops\n"))
}

async fn fresh_heal(source: Arc<dyn StatusSource>) -> Response<Bytes> {
    match source.heal().await {
        Ok(page) => json(&page),
        Err(error) => text(StatusCode::SERVICE_UNAVAILABLE, format!("the metadata does not answer: {error}\n")),
    }
}

fn json(value: &impl Serialize) -> Response<Bytes> {
    AdminAnswer { status: StatusCode::OK, body: to_json(value) }.into()
}
