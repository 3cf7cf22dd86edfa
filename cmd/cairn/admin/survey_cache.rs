//! Lets callers share the result of one survey, which asks every node for its state. A survey is expensive, and anybody
//! may request the health checks and metrics that need one.

use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::{Context, Instant, OnExit};
use tokio::sync::Mutex;

/// The last result and its time. The lock is held during a survey, so concurrent callers share that survey.
pub(super) struct SurveyCache<T>(Arc<Mutex<Option<(Instant, T)>>>);

impl<T> Default for SurveyCache<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone + Send + 'static> SurveyCache<T> {
    /// Returns the last result if it is younger than `age_max`, and otherwise runs `survey`. Returns `None` if the
    /// process stops.
    ///
    /// # Cancel safety
    /// The survey runs in its own task, so it goes on if the caller is dropped. Otherwise a client could start any
    /// number of surveys by hanging up after each request.
    pub(super) async fn get(
        &self,
        context: &Context,
        age_max: Duration,
        survey: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let clock = context.clock.clone();
        let mut last = Arc::clone(&self.0).lock_owned().await;
        if let Some((made, result)) = &*last
            && clock.now() < *made + age_max
        {
            return Some(result.clone());
        }
        let task = context.tasks.spawn("cluster survey", OnExit::Ignore, async move {
            let result = survey.await;
            *last = Some((clock.now(), result.clone()));
            result
        });
        task.await.ok()
    }
}
