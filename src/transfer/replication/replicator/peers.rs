//! A replicator's state about each cluster that holds destinations: the cluster's limits, and the result of the last
//! call to it.

use std::num::NonZeroU64;
use std::sync::Arc;

use cairn_jobs::Assignment;
use cairn_remotes::Remote;
use cairn_runtime::Clock;
use cairn_runtime::permits::ByteBudget;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::announcement::Announcement;
use crate::limits::{ASIDE_TRANSFERS_PER_REGION_MAX, BATCH_MEMORY_BYTES, FEEDS_PER_REGION_MAX, MENDS_PER_REGION_MAX};
use crate::regions::Region;
use crate::remote::label;
use crate::throttle::{Rates, Throttle};

/// The value of the metrics' label `region` for destinations in this cluster. No region can have this name.
pub(super) const THIS_CLUSTER: &str = "(here)";

/// A replicator's state about one cluster that holds destinations.
pub(super) struct PeerCluster {
    pub(super) throttle: Throttle,
    /// Limits the memory of the batches of all feeds together. The memory for a batch is reserved before its versions
    /// are read.
    pub(super) batch_memory: ByteBudget,
    /// Permits for feeds that are being shipped, for transfers of set-aside versions, and for comparisons.
    pub(super) feeds: Semaphore,
    pub(super) transfers: Arc<Semaphore>,
    pub(super) mends: Semaphore,
    pub(super) state: Mutex<PeerState>,
}

#[derive(Default)]
pub(super) struct PeerState {
    name: String,
    /// The undelivered changes, to be announced to the cluster. Only the first of the running replicators sets this.
    pub(super) backlog: Option<Announcement>,
    pub(super) recovery_mark: Option<u64>,
    /// Why the last call failed.
    pub(super) problem: Option<String>,
}

impl PeerCluster {
    /// Creates the state. `name` is used until [`PeerCluster::follow`] sets the region's present name.
    pub(super) fn new(clock: Clock, name: String) -> Self {
        Self {
            throttle: Throttle::unlimited(clock),
            batch_memory: ByteBudget::new(BATCH_MEMORY_BYTES),
            feeds: Semaphore::new(FEEDS_PER_REGION_MAX),
            transfers: Arc::new(Semaphore::new(ASIDE_TRANSFERS_PER_REGION_MAX)),
            mends: Semaphore::new(MENDS_PER_REGION_MAX),
            state: Mutex::new(PeerState { name, ..PeerState::default() }),
        }
    }

    /// Copies the present name and limits from `region`.
    pub(super) fn follow(&self, region: &Region, assignment: Assignment) {
        let rates = Rates {
            bytes_per_second: region.bytes_per_second.and_then(NonZeroU64::new),
            requests_per_second: region.requests_per_second.and_then(NonZeroU64::new),
        };
        self.throttle.set(rates, assignment.members);
        self.state.lock().name = region.name.clone();
    }

    pub(super) fn follow_remote(&self, remote: &Remote, assignment: Assignment) {
        self.throttle.set(remote.row.rates(), assignment.members);
        self.state.lock().name = label(&remote.name);
    }

    pub(super) fn name(&self) -> String {
        self.state.lock().name.clone()
    }

    /// Returns the region's recovery mark, a number that changes whenever its metadata is recovered. Returns `None`
    /// until the region has answered.
    pub(super) fn recovery_mark(&self) -> Option<u64> {
        self.state.lock().recovery_mark
    }
}
