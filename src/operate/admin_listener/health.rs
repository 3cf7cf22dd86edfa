//! Answers the health checks of load balancers, Kubernetes and scripts. If a check fails, the body gives the reason.
//!
//! These checks need no authentication, so they must be cheap. Checks of this process are answered from memory. A check
//! of the cluster needs a survey, which asks every node for its state. All callers share the result of one survey.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use cairn_metadata::MetadataClient;
use cairn_runtime::Context;
use cairn_types::NodeId;
use http::{HeaderValue, Response, StatusCode, header};
use parking_lot::Mutex;

use super::status::{ClusterVerdict, StatusSource, SurveyCache};

/// How long the result of a survey is cached.
const VERDICT_AGE_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HealthCheck {
    /// The process runs.
    Live,
    /// The process has started, and reaches the metadata.
    Serving,
    /// Like `Serving`, and the role's own conditions are met too. For example, a metadata node must have caught up with
    /// the leaders of its shards.
    Ready,
    /// The cluster accepts writes.
    Cluster,
    /// Like `Cluster`, and it is also safe to stop this node now.
    Maintenance,
}

/// The health of this process. Clones share the state.
#[derive(Clone, Default)]
pub struct Readiness(Arc<State>);

/// Returns the reason why the process is not ready, or `None` if there is no such reason.
type Obstacle = Box<dyn Fn() -> Option<String> + Send>;

#[derive(Default)]
struct State {
    started: AtomicBool,
    obstacle: Mutex<Option<Obstacle>>,
    metadata: OnceLock<MetadataClient>,
    node: Mutex<Option<NodeId>>,
    cluster: OnceLock<(Context, Arc<dyn StatusSource>)>,
    writes: SurveyCache<ClusterVerdict>,
    maintenance: SurveyCache<ClusterVerdict>,
}

impl Readiness {
    /// Marks the process as started (`true`) or as about to stop (`false`).
    pub fn set(&self, started: bool) {
        self.0.started.store(started, Ordering::SeqCst);
    }

    /// Reports the process as not ready while `obstacle` returns a reason. Replaces the previous obstacle.
    pub fn wait_for(&self, obstacle: impl Fn() -> Option<String> + Send + 'static) {
        *self.0.obstacle.lock() = Some(Box::new(obstacle));
    }

    /// Reports the process as not ready while `client` finds no leader of the root shard. This costs no extra call,
    /// because every role calls the root shard every few seconds anyway.
    pub fn depend_on(&self, client: MetadataClient) {
        self.0.metadata.get_or_init(|| client);
    }

    /// Sets this process's node id. [`HealthCheck::Maintenance`] checks whether it is safe to stop that node.
    pub fn set_node(&self, node: NodeId) {
        *self.0.node.lock() = Some(node);
    }

    /// Returns this process's node id; `None` until the process has joined a cluster.
    pub fn node(&self) -> Option<NodeId> {
        *self.0.node.lock()
    }

    pub(super) fn set_source(&self, context: &Context, source: Arc<dyn StatusSource>) {
        self.0.cluster.get_or_init(|| (context.clone(), source));
    }

    pub async fn answer(&self, check: HealthCheck) -> Response<Bytes> {
        let unavailable = |reason: Option<String>| reason.map_or(ClusterVerdict::Fine, ClusterVerdict::Unavailable);
        let node = *self.0.node.lock();
        let verdict = match check {
            HealthCheck::Live => ClusterVerdict::Fine,
            HealthCheck::Serving => unavailable(self.why_not_serving()),
            HealthCheck::Ready => unavailable(self.why_not_ready()),
            HealthCheck::Cluster => self.survey(&self.0.writes, None).await,
            HealthCheck::Maintenance if node.is_none() => {
                unavailable(Some("the node has not joined a cluster yet".to_owned()))
            }
            HealthCheck::Maintenance => self.survey(&self.0.maintenance, node).await,
        };
        match verdict {
            ClusterVerdict::Fine => text(StatusCode::OK, ""),
            ClusterVerdict::Unavailable(reason) => text(StatusCode::SERVICE_UNAVAILABLE, reason + "\n"),
            ClusterVerdict::NodeNeeded(reason) => text(StatusCode::PRECONDITION_FAILED, reason + "\n"),
        }
    }

    fn why_not_serving(&self) -> Option<String> {
        if self.0.metadata.get().is_some_and(MetadataClient::is_root_leaderless) {
            return Some("the metadata does not answer: more than half of its members must run".to_owned());
        }
        (!self.0.started.load(Ordering::SeqCst)).then(|| "the process is starting or stopping".to_owned())
    }

    fn why_not_ready(&self) -> Option<String> {
        // A starting process sets its obstacle first, and `started` second. Read them in the opposite order. Otherwise
        // this call could find no obstacle yet, then find `started` set, and wrongly report the process as ready.
        let not_serving = self.why_not_serving();
        self.0.obstacle.lock().as_ref().and_then(|obstacle| obstacle()).or(not_serving)
    }

    /// Checks whether the cluster accepts writes, using a recent result from `cache` if there is one. If `leaving` is
    /// set, also checks whether it is safe to stop that node.
    async fn survey(&self, cache: &SurveyCache<ClusterVerdict>, leaving: Option<NodeId>) -> ClusterVerdict {
        if let Some(reason) = self.why_not_serving() {
            return ClusterVerdict::Unavailable(reason);
        }
        let (context, source) = self.0.cluster.get().expect("a started process has an admin listener");
        let source = Arc::clone(source);
        let verdict = cache.get(context, VERDICT_AGE_MAX, async move { source.verdict(leaving).await }).await;
        verdict.unwrap_or_else(|| ClusterVerdict::Unavailable("the process is stopping".to_owned()))
    }
}

pub(super) fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Bytes> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

#[cfg(test)]
mod tests {
    use cairn_metadata::MetadataError;
    use cairn_runtime::sim::SimWorld;

    use super::{Arc, ClusterVerdict, Context, Duration, HealthCheck, Mutex, NodeId, Readiness, StatusSource};
    use crate::{HealPage, StatusPage};

    /// A fake cluster that counts how often it is surveyed. Each survey takes a second.
    #[derive(Default)]
    struct SlowCluster(Mutex<u32>);

    #[async_trait::async_trait]
    impl StatusSource for SlowCluster {
        async fn status(&self, _: crate::Detail) -> StatusPage {
            unreachable!("the status page is too expensive for a health check")
        }

        async fn heal(&self) -> Result<HealPage, MetadataError> {
            unreachable!("the healer's summary is too old for a health check")
        }

        async fn verdict(&self, _: Option<NodeId>) -> ClusterVerdict {
            *self.0.lock() += 1;
            Context::current().clock.sleep(Duration::from_secs(1)).await;
            ClusterVerdict::Fine
        }
    }

    #[test]
    fn a_flood_of_callers_who_hang_up_causes_few_surveys() {
        SimWorld::run(1, |_| async {
            let (context, readiness, cluster) =
                (Context::current(), Readiness::default(), Arc::<SlowCluster>::default());
            readiness.set_source(&context, Arc::clone(&cluster) as _);
            readiness.set(true);
            let end = context.clock.now() + Duration::from_secs(5);
            while context.clock.now() < end {
                let _ = context.clock.within(Duration::from_millis(5), readiness.answer(HealthCheck::Cluster)).await;
                context.clock.sleep(Duration::from_millis(5)).await;
            }
            assert_eq!(*cluster.0.lock(), 3);
        });
    }
}
