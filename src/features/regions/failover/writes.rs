//! Learns whether another region has become the *writer* of a bucket. A *paired* bucket has a copy in another region,
//! its partner. A *move* (a failover) changes which of the two regions is the writer.
//!
//! While this region was down or cut off, the other region may have taken over. So before its first write to a paired
//! bucket, a gateway asks the other region for the last move. After that, the gateway keeps asking in the background.
//! Later writes never wait, unless the process itself was paused.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_model::Model;
use cairn_model::other_regions::Heard;
use cairn_replication::homes::Move;
use cairn_replication::link::LinkError;
use cairn_runtime::OnExit;
use cairn_runtime::select::select;
use cairn_types::ClusterId;
use parking_lot::Mutex;

use super::{HomeError, PeerRegion};
use crate::limits::{MOVE_ASK_PAUSE, MOVE_ASK_WAIT_MAX, MOVE_HEARD_AGE_MAX};

/// The background work of this process for each linked region.
#[derive(Default)]
pub(crate) struct Watches(Mutex<BTreeMap<ClusterId, Arc<Watch>>>);

#[derive(Default)]
struct Watch {
    /// `None` until the first attempt to ask the region has ended.
    heard: Mutex<Option<Heard>>,
    /// Locked while the region is asked. The value says whether the task `keep_asking` has been started.
    asking: tokio::sync::Mutex<bool>,
    /// Locked during a round of [`PeerRegion::follow`]. The value is the error that was logged last.
    following: Arc<tokio::sync::Mutex<Option<String>>>,
}

impl Watches {
    fn of(&self, region: ClusterId) -> Arc<Watch> {
        Arc::clone(self.0.lock().entry(region).or_default())
    }

    pub(crate) fn recent(&self, model: &Model, region: ClusterId) -> Option<Heard> {
        self.of(region).recent(model)
    }

    pub(crate) async fn ask_before_write(&self, peer: PeerRegion) -> Heard {
        self.of(peer.cluster).ask_before_write(peer).await
    }

    pub(super) fn follow(&self, peer: PeerRegion) {
        self.of(peer.cluster).follow(peer);
    }
}

impl Watch {
    /// Starts a round of [`PeerRegion::follow`], unless the last round is still running. Logs a failure only if it
    /// differs from the previous one.
    fn follow(&self, peer: PeerRegion) {
        let Ok(mut logged) = Arc::clone(&self.following).try_lock_owned() else { return };
        let tasks = peer.model.context().tasks.clone();
        let round = async move {
            let problem = match peer.follow().await {
                // An unreachable region is not logged here, because `replication status` reports it.
                Ok(()) | Err(HomeError::Link(LinkError::Unreachable(_) | LinkError::TimedOut)) => None,
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = problem.as_ref().filter(|_| problem != *logged) {
                let region = peer.cluster.to_string();
                tracing::warn!(error, region, "cannot update carried accounts or paired buckets; trying again");
            }
            *logged = problem;
        };
        tasks.clone().spawn("follow homes", OnExit::Ignore, async move {
            select(tasks.shutdown_requested(), round).await;
        });
    }

    fn recent(&self, model: &Model) -> Option<Heard> {
        let now = model.context().clock.now();
        self.heard.lock().clone().filter(|heard| now < heard.ended + MOVE_HEARD_AGE_MAX)
    }

    /// Asks the region, unless another request has just done so. The first call starts the task that keeps asking.
    async fn ask_before_write(self: Arc<Self>, peer: PeerRegion) -> Heard {
        let mut is_started = self.asking.lock().await;
        if !std::mem::replace(&mut *is_started, true) {
            let keep_asking = Arc::clone(&self).keep_asking(peer.clone());
            peer.model.context().tasks.spawn("watch region", OnExit::Report, keep_asking);
        }
        match self.recent(&peer.model) {
            Some(heard) => heard,
            None => self.ask(&peer).await,
        }
    }

    async fn keep_asking(self: Arc<Self>, peer: PeerRegion) {
        let context = peer.model.context();
        let rounds = async {
            loop {
                context.clock.sleep(MOVE_ASK_PAUSE).await;
                let _asking = self.asking.lock().await;
                self.ask(&peer).await;
            }
        };
        select(context.tasks.shutdown_requested(), Box::pin(rounds)).await;
    }

    /// Makes one attempt, of at most [`MOVE_ASK_WAIT_MAX`], to learn the region's last move. If the move is new, starts
    /// to store it. Other gateways then obey the move too, even if they cannot reach the region.
    async fn ask(&self, peer: &PeerRegion) -> Heard {
        let clock = &peer.model.context().clock;
        let deadline = clock.now() + MOVE_ASK_WAIT_MAX;
        let first = || Heard { last_move: Move::default(), is_linked: true, ended: deadline };
        let mut heard = self.heard.lock().clone().unwrap_or_else(first);
        let attempt = async {
            heard.is_linked = peer.model.replication().regions.find(peer.cluster).await?.is_some();
            if !heard.is_linked {
                return Ok(());
            }
            let stored = peer.homes().await?;
            if stored.last_move.term > heard.last_move.term {
                heard.last_move = stored.last_move.clone();
            }
            let theirs = peer.ask_for_move(stored.last_move.clone()).await?;
            if theirs.term > stored.last_move.term || stored.is_unsettled {
                self.follow(peer.clone());
            }
            if theirs.term > heard.last_move.term {
                heard.last_move = theirs;
            }
            Ok::<_, HomeError>(())
        };
        if let Ok(Err(error)) = clock.until(deadline, attempt).await {
            tracing::debug!(%error, "a region could not be asked whether it has taken over");
        }
        // If the process was paused during the attempt, the result is old, and the next write must ask again.
        heard.ended = clock.now().min(deadline);
        *self.heard.lock() = Some(heard.clone());
        heard
    }
}
