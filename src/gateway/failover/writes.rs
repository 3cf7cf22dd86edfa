//! Refuses client writes to a bucket if another region is its *writer*. A *paired* bucket has a copy in another region,
//! its partner. A *move* (a failover) changes which of the two regions is the writer.
//!
//! While this region was down or cut off, the other region may have taken over. So before its first write to a paired
//! bucket, a gateway asks the other region for the last move. After that, the gateway keeps asking in the background.
//! Later writes never wait, unless the process itself was paused.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_replication::homes::{Move, Partner};
use cairn_replication::link::LinkError;
use cairn_runtime::select::select;
use cairn_runtime::{Instant, OnExit};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ClusterId;
use http::HeaderValue;
use http::header::RETRY_AFTER;
use parking_lot::Mutex;

use super::{HomeError, PeerRegion};
use crate::buckets::Bucket;
use crate::gateway::Gateway;
use crate::limits::{MOVE_ASK_PAUSE, MOVE_ASK_WAIT_MAX, MOVE_HEARD_AGE_MAX, WRITER_RETRY_AFTER_SECONDS};
use crate::request::unreadable_default;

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

/// The result of asking a region for its last move.
#[derive(Clone)]
struct Heard {
    /// The newest move that is known.
    last_move: Move,
    /// False after `region remove`. A removed region cannot stop the writes in this region.
    is_linked: bool,
    /// When the last attempt ended, with or without an answer.
    ended: Instant,
}

/// Checks that this region takes client writes to `bucket`.
///
/// # Errors
/// `ServiceUnavailable` with the header `Retry-After`.
pub(crate) async fn require_writable(gateway: &Gateway, bucket: &Bucket) -> Result<(), S3Error> {
    let here = gateway.replication().cluster;
    // The destination of a one-way rule takes writes until its first failover, so such a partner needs no check.
    let is_binding = |partner: &&Partner| partner.is_exclusive || partner.writer.region == here;
    for partner in bucket.writer.as_ref().map_err(unreadable_default)?.partners.iter().filter(is_binding) {
        let peer = partner.bucket.cluster;
        let watch = gateway.watches().of(peer);
        let heard = match watch.recent(gateway) {
            Some(heard) => heard,
            None => Box::pin(watch.ask_before_write(PeerRegion::new(gateway, peer))).await,
        };
        if heard.is_linked && !partner.allows_writes(here, &heard.last_move) {
            return Err(match partner.handover {
                Some(_) => retry_later("The bucket is being handed over to another region, and takes no writes now."),
                None => retry_later("Another region takes the writes to this bucket. This region only serves reads."),
            });
        }
    }
    Ok(())
}

pub(super) fn retry_later(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::ServiceUnavailable, message)
        .header(RETRY_AFTER, HeaderValue::from(WRITER_RETRY_AFTER_SECONDS))
}

impl Watches {
    fn of(&self, region: ClusterId) -> Arc<Watch> {
        Arc::clone(self.0.lock().entry(region).or_default())
    }

    /// Starts a round of [`PeerRegion::follow`], unless the last round is still running. Logs a failure only if it
    /// differs from the previous one.
    pub(super) fn follow(&self, peer: PeerRegion) {
        let Ok(mut logged) = Arc::clone(&self.of(peer.cluster).following).try_lock_owned() else { return };
        let tasks = peer.gateway.context().tasks.clone();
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
}

impl Watch {
    fn recent(&self, gateway: &Gateway) -> Option<Heard> {
        let now = gateway.context().clock.now();
        self.heard.lock().clone().filter(|heard| now < heard.ended + MOVE_HEARD_AGE_MAX)
    }

    /// Asks the region, unless another request has just done so. The first call starts the task that keeps asking.
    async fn ask_before_write(self: Arc<Self>, peer: PeerRegion) -> Heard {
        let mut is_started = self.asking.lock().await;
        if !std::mem::replace(&mut *is_started, true) {
            let keep_asking = Arc::clone(&self).keep_asking(peer.clone());
            peer.gateway.context().tasks.spawn("watch region", OnExit::Report, keep_asking);
        }
        match self.recent(&peer.gateway) {
            Some(heard) => heard,
            None => self.ask(&peer).await,
        }
    }

    async fn keep_asking(self: Arc<Self>, peer: PeerRegion) {
        let context = peer.gateway.context();
        let rounds = async {
            loop {
                context.clock.sleep(MOVE_ASK_PAUSE).await;
                let _asking = self.asking.lock().await;
                self.ask(&peer).await;
            }
        };
        select(context.tasks.shutdown_requested(), rounds).await;
    }

    /// Makes one attempt, of at most [`MOVE_ASK_WAIT_MAX`], to learn the region's last move. If the move is new, starts
    /// to store it. Other gateways then obey the move too, even if they cannot reach the region.
    async fn ask(&self, peer: &PeerRegion) -> Heard {
        let clock = &peer.gateway.context().clock;
        let deadline = clock.now() + MOVE_ASK_WAIT_MAX;
        let first = || Heard { last_move: Move::default(), is_linked: true, ended: deadline };
        let mut heard = self.heard.lock().clone().unwrap_or_else(first);
        let attempt = async {
            heard.is_linked = peer.gateway.replication().regions.find(peer.cluster).await?.is_some();
            if !heard.is_linked {
                return Ok(());
            }
            let stored = peer.homes().await?;
            if stored.last_move.term > heard.last_move.term {
                heard.last_move = stored.last_move.clone();
            }
            let theirs = peer.ask_for_move(stored.last_move.clone()).await?;
            if theirs.term > stored.last_move.term || stored.is_unsettled {
                peer.gateway.watches().follow(peer.clone());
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
