//! The connection between the simulated regions, with its faults. A call travels in a task of its own, so it can arrive
//! after its caller has given up or was killed. Every delivery is checked here against the invariants G4 (no loops) and
//! G5 (no outdated replicators) of docs/internals/invariants.md.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_runtime::sim::{Random, log};
use cairn_runtime::{Context, OnExit};
use cairn_types::ClusterId;
use cairn_types::record::Record;
use futures::TryStreamExt;
use futures::channel::oneshot;
use parking_lot::Mutex;

use super::history::SharedHistory;
use crate::link::{Link, LinkBody, LinkError, LinkService, whole_body};
use crate::regions::Region;
use crate::site::calls::{Request, SiteAnswer, SiteCall, Verdict};

/// Longest time for which a late call is held back.
pub(super) const LATE_MAX: Duration = Duration::from_secs(4);

/// The wide-area network. Clones share all state.
#[derive(Clone)]
pub(super) struct Wan {
    /// The context of the test's node, on which the calls travel.
    context: Context,
    history: SharedHistory,
    state: Arc<Mutex<State>>,
}

/// How the network treats calls. It may change while a call travels.
#[derive(Clone, Default, Debug)]
pub(super) struct Conditions {
    pub(super) is_cut: bool,
    /// Shortest time of a call or of an answer.
    pub(super) delay: Duration,
    /// Longest random addition to `delay`. It lets calls overtake each other.
    pub(super) jitter: Duration,
    /// Percentage of the calls that are lost, late or repeated, or whose answer is lost.
    pub(super) mishaps: u64,
    /// The name of a bucket, and the additional delay of the calls to it.
    pub(super) slow_bucket: Option<(&'static str, Duration)>,
}

struct State {
    random: Random,
    conditions: Conditions,
    sites: BTreeMap<ClusterId, Arc<dyn LinkService>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mishap {
    CallLost,
    AnswerLost,
    /// The call arrives late, and the caller waits for it.
    Slow,
    /// The caller is told of a failure at once, but the call arrives later.
    Late,
    /// The call is answered, and arrives a second time later.
    Repeated,
}

/// A call with its whole body.
#[derive(Clone)]
struct Packet {
    from: ClusterId,
    to: ClusterId,
    /// The service that was called. If another one has replaced it meanwhile, the connection is broken.
    site: Option<Arc<dyn LinkService>>,
    head: Bytes,
    body: Bytes,
}

type Reply = Result<(Bytes, LinkBody), LinkError>;

struct WanLink {
    wan: Wan,
    from: ClusterId,
}

impl Wan {
    pub(super) fn new(random: Random, history: SharedHistory) -> Self {
        let state = State { random, conditions: Conditions::default(), sites: BTreeMap::new() };
        Self { context: Context::current(), history, state: Arc::new(Mutex::new(state)) }
    }

    pub(super) fn link(&self, from: ClusterId) -> Arc<dyn Link> {
        Arc::new(WanLink { wan: self.clone(), from })
    }

    pub(super) fn serve(&self, cluster: ClusterId, site: Arc<dyn LinkService>) {
        self.state.lock().sites.insert(cluster, site);
    }

    pub(super) fn change(&self, edit: impl FnOnce(&mut Conditions)) {
        edit(&mut self.state.lock().conditions);
    }

    /// Drops the regions' services. They and this network refer to each other, so otherwise neither would be freed.
    pub(super) fn close(&self) {
        self.state.lock().sites.clear();
    }

    fn draw_mishap(&self) -> Option<Mishap> {
        const ALL: [Mishap; 5] = [Mishap::CallLost, Mishap::AnswerLost, Mishap::Slow, Mishap::Late, Mishap::Repeated];
        let State { random, conditions, .. } = &mut *self.state.lock();
        random.chance(conditions.mishaps, 100).then(|| ALL[random.index(ALL.len())])
    }

    fn draw_time(&self, longest: Duration) -> Duration {
        Duration::from_millis(self.state.lock().random.below(longest.as_millis() as u64))
    }

    /// Sends a call off after a pause. The call goes on if the returned future is dropped.
    fn send(&self, packet: Packet, pause: Duration) -> impl Future<Output = Reply> + use<> {
        let (wan, (sender, receiver)) = (self.clone(), oneshot::channel());
        self.context.tasks.spawn("call between regions", OnExit::Ignore, async move {
            wan.context.clock.sleep(pause).await;
            let _ = sender.send(wan.round_trip(packet).await);
        });
        async { receiver.await.unwrap_or(Err(LinkError::TimedOut)) }
    }

    async fn round_trip(&self, packet: Packet) -> Reply {
        let SiteCall::Bucket(call) = SiteCall::decode(packet.head.clone()).unwrap() else {
            self.cross().await?;
            let reply = self.answer(packet).await;
            return self.cross().await.and(reply);
        };
        let slow_bucket = self.state.lock().conditions.slow_bucket;
        if let Some((_, delay)) = slow_bucket.filter(|(name, _)| *name == call.bucket.name) {
            self.context.clock.sleep(delay).await;
        }
        self.cross().await?;
        let Request::Deliver(batch) = &call.request else {
            let reply = self.answer(packet).await;
            return self.cross().await.and(reply);
        };
        let (source, destination) = (&call.caller.bucket, &call.bucket);
        let newest_epoch = self.history.lock().note_batch(source, destination, batch);
        let (head, body) = self.answer(packet).await?;
        if let SiteAnswer::Delivered(answer) = SiteAnswer::decode(head.clone()).unwrap()
            && answer.verdicts.0.iter().any(|verdict| matches!(verdict, Verdict::Accepted(_)))
        {
            log(format!("{} accepts {} items of epoch {}", destination.name, batch.items.0.len(), batch.epoch));
            assert!(
                batch.epoch >= newest_epoch,
                "G5 is broken: epoch {} is accepted after {newest_epoch}",
                batch.epoch
            );
            self.history.lock().note_accepted_epoch(destination, batch.epoch);
        }
        self.cross().await.map(|()| (head, body))
    }

    async fn answer(&self, packet: Packet) -> Reply {
        let site = self.state.lock().sites.get(&packet.to).cloned().ok_or(LinkError::NotLinked)?;
        if packet.site.is_some_and(|called| !Arc::ptr_eq(&called, &site)) {
            return Err(broken());
        }
        site.serve(&Region { cluster: packet.from, ..Region::default() }, packet.head, whole_body(packet.body)).await
    }

    /// Waits as long as a message needs to cross the network. Fails if the network is cut at the end of the wait.
    async fn cross(&self) -> Result<(), LinkError> {
        let Conditions { delay, jitter, .. } = self.state.lock().conditions;
        self.context.clock.sleep(delay + self.draw_time(jitter)).await;
        if self.state.lock().conditions.is_cut { Err(broken()) } else { Ok(()) }
    }
}

#[async_trait]
impl Link for WanLink {
    async fn call(&self, to: ClusterId, _service: &'static str, head: Bytes, body: LinkBody) -> Reply {
        let body = body.try_collect::<Vec<Bytes>>().await?.concat().into();
        let site = self.wan.state.lock().sites.get(&to).cloned();
        let (wan, packet) = (&self.wan, Packet { from: self.from, to, site, head, body });
        match wan.draw_mishap() {
            None => wan.send(packet, Duration::ZERO).await,
            Some(Mishap::CallLost) => Err(broken()),
            Some(Mishap::AnswerLost) => wan.send(packet, Duration::ZERO).await.and(Err(broken())),
            Some(Mishap::Slow) => wan.send(packet, wan.draw_time(LATE_MAX)).await,
            Some(Mishap::Late) => {
                drop(wan.send(packet, wan.draw_time(LATE_MAX)));
                Err(LinkError::TimedOut)
            }
            Some(Mishap::Repeated) => {
                drop(wan.send(packet.clone(), wan.draw_time(LATE_MAX)));
                wan.send(packet, Duration::ZERO).await
            }
        }
    }
}

fn broken() -> LinkError {
    LinkError::Unreachable("the connection broke".to_owned())
}
