//! Keeps the unwrapped material of transit keys in memory.
//!
//! Each version in use has one task, which alone calls the service. So the number of calls does not grow with the
//! number of requests, and a client that leaves cancels nothing.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_encryption::WrappingKey;
use cairn_runtime::collections::FixedMap;
use cairn_runtime::pause::doubled;
use cairn_runtime::{Context, Instant, OnExit, watch};
use futures::future::{BoxFuture, select};
use parking_lot::Mutex;

use super::TransitError;
use crate::kms::{KeyError, KeyId};
use crate::limits::{TRANSIT_CACHE_TIMES, TRANSIT_REFRESHES, TRANSIT_RETRY_PAUSES, TRANSIT_VERSIONS_KEPT_MAX};

/// Names one version of a key. A new key of the same name has other `wrapped` bytes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct MaterialId {
    pub key: KeyId,
    pub wrapped: Bytes,
}

pub(crate) struct Unwrapped {
    pub material: WrappingKey,
    pub cache_time: Duration,
}

#[derive(Clone)]
pub(crate) struct MaterialCache {
    context: Context,
    entries: Arc<Mutex<FixedMap<MaterialId, Entry>>>,
}

struct Entry {
    state: watch::Receiver<State>,
    used: Instant,
}

#[derive(Default)]
struct State {
    material: Option<(Arc<WrappingKey>, Instant)>,
    /// The error of the last call, if that call failed.
    failure: Option<KeyError>,
}

impl State {
    /// Returns `None` if the request must wait for the running call.
    fn answer(&self, now: Instant) -> Option<Result<Arc<WrappingKey>, KeyError>> {
        match &self.material {
            Some((material, expires)) if now < *expires => Some(Ok(Arc::clone(material))),
            _ => self.failure.clone().map(Err),
        }
    }
}

impl MaterialCache {
    pub(crate) fn new(context: Context) -> Self {
        Self { context, entries: Arc::default() }
    }

    /// Returns the material of a version. `unwrap` asks `service` for it, and must end within a bounded time.
    pub(crate) async fn get(
        &self,
        id: MaterialId,
        service: &str,
        unwrap: impl Fn() -> BoxFuture<'static, Result<Unwrapped, KeyError>> + Send + 'static,
    ) -> Result<Arc<WrappingKey>, KeyError> {
        let (mut state, sender) = self.enter(&id);
        if let Some(sender) = sender {
            let cache = self.clone();
            self.context.tasks.spawn("transit key refresh", OnExit::Ignore, async move {
                let refresh = Box::pin(cache.refresh_while_used(&id, &sender, unwrap));
                select(refresh, Box::pin(cache.context.tasks.shutdown_requested())).await;
            });
        }
        loop {
            if let Some(answer) = state.borrow_and_update().answer(self.context.clock.now()) {
                return answer;
            }
            state.changed().await.map_err(|_| TransitError::unavailable(service, "this process is stopping"))?;
        }
    }

    /// Marks an entry as used. Also returns its sender if the entry is new.
    fn enter(&self, id: &MaterialId) -> (watch::Receiver<State>, Option<watch::Sender<State>>) {
        let (mut entries, used) = (self.entries.lock(), self.context.clock.now());
        if let Some(entry) = entries.get_mut(id) {
            entry.used = used;
            return (entry.state.clone(), None);
        }
        if entries.len() >= TRANSIT_VERSIONS_KEPT_MAX
            && let Some(oldest) = entries.iter().min_by_key(|(_, entry)| entry.used).map(|(id, _)| id.clone())
        {
            entries.remove(&oldest);
        }
        let (sender, state) = watch::channel(State::default());
        entries.insert(id.clone(), Entry { state: state.clone(), used });
        (state, Some(sender))
    }

    async fn refresh_while_used(
        &self,
        id: &MaterialId,
        state: &watch::Sender<State>,
        unwrap: impl Fn() -> BoxFuture<'static, Result<Unwrapped, KeyError>>,
    ) {
        let clock = &self.context.clock;
        let (mut interval, mut retry) = (Duration::MAX, *TRANSIT_RETRY_PAUSES.start());
        while state.receiver_count() > 0 {
            let (asked, call) = (clock.now(), unwrap());
            match call.await {
                Ok(Unwrapped { material, cache_time }) => {
                    (interval, retry) = (cache_time / TRANSIT_REFRESHES, *TRANSIT_RETRY_PAUSES.start());
                    let expires = asked + cache_time;
                    let failure = (clock.now() >= expires).then(|| KeyError::SlowService(id.key.to_string()));
                    state.send_replace(State { material: Some((Arc::new(material), expires)), failure });
                    clock.sleep_until(asked + interval).await;
                }
                Err(error) => {
                    state.send_modify(|state| note_failure(state, &id.key, error, clock.now()));
                    clock.sleep(retry.min(interval)).await;
                    retry = doubled(retry, 1, *TRANSIT_RETRY_PAUSES.end());
                }
            }
            let mut entries = self.entries.lock();
            if entries.get(id).is_some_and(|entry| clock.now() - entry.used >= *TRANSIT_CACHE_TIMES.end()) {
                entries.remove(id);
            }
        }
    }
}

/// Keeps the material through an outage until it expires. A refusal ends its use at once.
fn note_failure(state: &mut State, key: &KeyId, error: KeyError, now: Instant) {
    if state.failure.is_none() {
        tracing::warn!(%key, %error, "a transit key cannot be unwrapped");
    }
    let is_refused = matches!(error, KeyError::Transit(TransitError::Refused { .. }));
    state.material.take_if(|(_, expires)| is_refused || now >= *expires);
    state.failure = Some(error);
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::SimWorld;
    use cairn_types::AccountId;
    use futures::future::join_all;
    use zeroize::Zeroizing;

    use super::{
        Arc, Bytes, Context, Duration, KeyError, KeyId, MaterialCache, MaterialId, Mutex, TransitError, Unwrapped,
        WrappingKey,
    };
    use crate::kms::KeyName;

    /// A service that takes a second for each call.
    #[derive(Default)]
    struct Service {
        calls: usize,
        failure: Option<TransitError>,
    }

    fn start() -> (MaterialCache, Arc<Mutex<Service>>) {
        (MaterialCache::new(Context::current()), Arc::default())
    }

    async fn pass(seconds: u64) {
        Context::current().clock.sleep(Duration::from_secs(seconds)).await;
    }

    async fn call(service: Arc<Mutex<Service>>) -> Result<Unwrapped, KeyError> {
        pass(1).await;
        let mut service = service.lock();
        service.calls += 1;
        service.failure.clone().map_or(Ok(()), Err)?;
        Ok(Unwrapped { material: WrappingKey::new(Zeroizing::new([1; 32])), cache_time: Duration::from_secs(300) })
    }

    async fn get(cache: &MaterialCache, service: &Arc<Mutex<Service>>) -> Option<Arc<WrappingKey>> {
        let key = KeyId { account: AccountId { number: 1 }, name: KeyName::parse("k").unwrap() };
        let (id, service) = (MaterialId { key, wrapped: Bytes::new() }, Arc::clone(service));
        cache.get(id, "vault", move || Box::pin(call(Arc::clone(&service)))).await.ok()
    }

    #[test]
    fn only_the_first_requests_wait_and_they_share_one_call() {
        SimWorld::run(1, |_| async {
            let (cache, service) = start();
            assert!(join_all((0..100).map(|_| get(&cache, &service))).await.iter().all(Option::is_some));
            assert_eq!(service.lock().calls, 1);
            for _ in 0..100 {
                pass(7).await;
                let began = cache.context.clock.now();
                assert!(get(&cache, &service).await.is_some());
                assert_eq!(cache.context.clock.now(), began);
            }
            assert_eq!(service.lock().calls, 12, "one call a minute");
        });
    }

    #[test]
    fn material_outlasts_an_outage_for_five_minutes_and_returns_with_the_service() {
        SimWorld::run(2, |_| async {
            let (cache, service) = start();
            get(&cache, &service).await.unwrap();
            service.lock().failure = Some(TransitError::unavailable("vault", "sealed"));
            pass(298).await;
            assert!(get(&cache, &service).await.is_some());
            pass(1).await;
            assert!(get(&cache, &service).await.is_none());
            service.lock().failure = None;
            pass(12).await;
            assert!(get(&cache, &service).await.is_some());
        });
    }

    #[test]
    fn a_refusal_wipes_the_material_at_the_next_refresh() {
        SimWorld::run(3, |_| async {
            let (cache, service) = start();
            let material = Arc::downgrade(&get(&cache, &service).await.unwrap());
            let refusal = TransitError::Refused { service: "vault".into(), key: "k".into(), cause: "denied".into() };
            service.lock().failure = Some(refusal);
            pass(61).await;
            assert!(get(&cache, &service).await.is_none() && material.upgrade().is_none());
        });
    }

    #[test]
    fn an_unused_key_leaves_the_memory_and_causes_no_more_calls() {
        SimWorld::run(4, |_| async {
            let (cache, service) = start();
            get(&cache, &service).await.unwrap();
            pass(600).await;
            assert!(cache.entries.lock().is_empty());
            assert_eq!(service.lock().calls, 5);
        });
    }
}
