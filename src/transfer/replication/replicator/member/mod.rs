//! A replicator during one epoch of the roster: finds the readers that have work, and wakes their jobs.
//!
//! A *member* is a replicator on the roster, the list of running replicators. A *route* is the set of enabled rules
//! from one bucket to one destination.

mod aside;
mod follow;
mod notifier;
mod rounds;
mod upkeep;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use cairn_catalog::command::{AdvanceReader, RemoveReader, SetBucketDocument};
use cairn_catalog::query::{BucketNews, ListedReader};
use cairn_catalog::rows::{FeedState, ReaderKind, VersionName};
use cairn_jobs::Assignment;
use cairn_metadata::{MetadataClient, MetadataError, set_bucket_document};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, Context, Instant, Tasks};
use cairn_types::{BucketId, CanonicalId, ClusterId, ShardId};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

pub use self::follow::{Courier, Ending};
pub use self::notifier::{Feed, Notifier};
use super::jobs::{Jobs, Next};
use super::meter::{Backlogs, Meter, RouteName};
use super::peers::{PeerCluster, THIS_CLUSTER};
use crate::Replication;
use crate::homes::FollowHomes;
use crate::limits::{
    DISABLED_LOOK_PAUSE, DOUBT_LOOK_PAUSE, ENABLED_CHECK_PAUSE, HOMES_PAUSE, JOB_LOADS_MAX, JOB_RETRY_PAUSE,
    MEND_RETRY_PAUSE, NEWS_MEMORY_MAX, NEWS_PAUSE, REPLICATOR_WAIT_MAX, UNUSED_READER_WAIT,
};
use crate::rules::Rules;
use crate::ship::Shipper;
use crate::site::{LocalBucket, SiteError};

pub(super) struct Member {
    replication: Replication,
    assignment: Assignment,
    meter: Meter,
    jobs: Jobs<Job>,
    /// The set-aside versions that are being shipped.
    transfers: Mutex<BTreeSet<(ShareReader, VersionName)>>,
    /// This cluster's recovery mark at the last search for lost readers. The mark changes whenever the metadata is
    /// recovered from an older copy.
    checked_mark: Mutex<u64>,
    peers: Mutex<BTreeMap<ClusterId, Arc<PeerCluster>>>,
    loads: Semaphore,
    notifier: Option<Arc<dyn Notifier>>,
}

/// Names a reader of a bucket's feed in one shard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct ShareReader {
    shard: ShardId,
    route: RouteName,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Job {
    /// Asks a shard which buckets have readers with work to do (the shard's "news").
    News(ShardId),
    /// Ships the changes in the feed.
    Follow(ShareReader),
    /// Lets the notifier send the events in the feed.
    Notify(ShareReader),
    /// Ships the changes that were set aside.
    Aside(ShareReader),
    /// Compares the two buckets and repairs the destination, if that is due.
    Mend(RouteName),
    /// Removes a reader that no rule needs.
    Unused(RouteName),
    /// Asks a region for its recovery mark. The first member also tells the region how much is still to be sent.
    Announce(ClusterId),
    /// Searches for readers whose comparison is due.
    DueSearch,
}

/// All that a job needs to ship versions for one reader.
struct Work {
    shipper: Shipper,
    peer: Arc<PeerCluster>,
}

impl Member {
    pub(super) fn new(
        replication: Replication,
        notifier: Option<Arc<dyn Notifier>>,
        assignment: Assignment,
        tasks: Tasks,
    ) -> Arc<Self> {
        Arc::new(Self {
            jobs: Jobs::new(Context { tasks, ..replication.context.clone() }),
            meter: Meter::new(replication.context.clock.clone()),
            transfers: Mutex::default(),
            checked_mark: Mutex::default(),
            peers: Mutex::default(),
            loads: Semaphore::new(JOB_LOADS_MAX),
            notifier,
            replication,
            assignment,
        })
    }

    pub(super) fn start(self: Arc<Self>, homes: Option<Arc<dyn FollowHomes>>, backlogs: Arc<Backlogs>) {
        self.jobs.spawn("replication rounds", rounds::run_rounds(Arc::clone(&self), backlogs));
        self.wake(Job::DueSearch);
        if let Some(homes) = homes.filter(|_| self.assignment.is_coordinator()) {
            self.jobs.spawn("follow homes", Arc::clone(&self).follow_homes(homes));
        }
    }

    /// Makes sure that `job` runs a round after this call.
    fn wake(self: &Arc<Self>, job: Job) {
        let member = Arc::clone(self);
        self.jobs.wake(job, move |woken| Arc::clone(&member).round(job, woken));
    }

    fn metadata(&self) -> &MetadataClient {
        self.replication.metadata()
    }

    fn clock(&self) -> &Clock {
        &self.replication.context.clock
    }

    fn deadline(&self) -> Instant {
        self.clock().now() + REPLICATOR_WAIT_MAX
    }

    /// Returns this member's state about a cluster that holds destinations. `cluster` may be the local cluster.
    fn peer(&self, cluster: ClusterId) -> Arc<PeerCluster> {
        let name = || if cluster == self.replication.cluster { THIS_CLUSTER.to_owned() } else { cluster.to_string() };
        Arc::clone(
            self.peers
                .lock()
                .entry(cluster)
                .or_insert_with(|| Arc::new(PeerCluster::new(self.clock().clone(), name()))),
        )
    }

    /// Reads the present rules of a route. Breaks with the job's next step if nothing must be shipped: the bucket is
    /// gone, the route is paused, the bucket's account is disabled, or no rule needs the reader.
    async fn load(self: &Arc<Self>, name: RouteName) -> Result<ControlFlow<Next, Work>, SiteError> {
        let Some(source) = self.bucket(name.bucket).await? else { return Ok(Break(Next::Done)) };
        let Some(route) = source.routes.iter().find(|route| route.reader == name.reader).cloned() else {
            if self.assignment.looks_after(name.bucket) {
                self.wake(Job::Unused(name));
            }
            return Ok(Break(Next::Done));
        };
        if route.paused {
            return Ok(Break(Next::Done));
        }
        // No change of the bucket announces that its account is enabled, so the job must look again by itself.
        if self.replication.host.is_paused(&source.row.owner).await? {
            return Ok(Break(Next::After(DISABLED_LOOK_PAUSE)));
        }
        let peer = self.peer(route.destination.cluster);
        if let Some(remote) = route.remote() {
            let remote = self.replication.remotes.get(remote).await.map_err(SiteError::from);
            peer.follow_remote(&*remote.inspect_err(|error| self.meter.failed(name, error))?, self.assignment);
        } else if let Some(region) = self.replication.regions.find(route.destination.cluster).await? {
            peer.follow(&region, self.assignment);
        }
        let (replication, epoch, throttle) = (self.replication.clone(), self.assignment.epoch, peer.throttle.clone());
        Ok(Continue(Work { shipper: Shipper { replication, source, route, epoch, throttle }, peer }))
    }

    /// Runs `work`, and drops it as a crash would when the account `owner` is disabled. Returns `None` then.
    async fn unless_paused<T>(&self, owner: &CanonicalId, work: impl Future<Output = T>) -> Option<T> {
        let paused = async {
            loop {
                self.clock().sleep(ENABLED_CHECK_PAUSE).await;
                if self.replication.host.is_paused(owner).await.unwrap_or(false) {
                    return;
                }
            }
        };
        match select(Box::pin(work), paused).await {
            Either::Left(outcome) => Some(outcome),
            Either::Right(()) => None,
        }
    }

    async fn reader(&self, kind: ReaderKind, name: ShareReader) -> Result<Option<ListedReader>, MetadataError> {
        let _permit = self.loads.acquire().await;
        let readers =
            self.metadata().readers_of_kind_in(kind, name.shard, Some(name.route.bucket), self.deadline()).await?;
        Ok(readers.into_iter().find(|reader| reader.id == name.route.reader))
    }

    /// Stores progress of a reader. The bucket and the reader are taken from `name`, not from `progress`.
    async fn advance(&self, name: ShareReader, progress: AdvanceReader) -> Result<(), MetadataError> {
        let command = AdvanceReader { bucket: name.route.bucket, reader: name.route.reader, ..progress };
        self.metadata().advance_reader(name.shard, command, self.deadline()).await
    }

    async fn bucket(&self, id: BucketId) -> Result<Option<Arc<LocalBucket>>, SiteError> {
        let _permit = self.loads.acquire().await;
        self.replication.active_bucket(id).await
    }

    /// Runs one round of a job. The future is boxed, because jobs wake each other.
    fn round(self: Arc<Self>, job: Job, woken: Arc<Notify>) -> BoxFuture<'static, Next> {
        Box::pin(async move {
            let result = match job {
                Job::News(shard) => Ok(self.watch_news(shard).await),
                Job::Follow(name) => Box::pin(versions::take_turn(&self, name, &woken)).await,
                Job::Notify(name) => Box::pin(notifier::take_turn(&self, name, &woken)).await,
                Job::Aside(name) => Box::pin(aside::scan(&self, name)).await,
                Job::Mend(name) => Box::pin(upkeep::mend(&self, name)).await,
                Job::Unused(name) => Box::pin(self.remove_unused(name)).await,
                Job::Announce(cluster) => Ok(Box::pin(rounds::announce(&self, cluster)).await),
                Job::DueSearch => Box::pin(upkeep::search_due(&self)).await,
            };
            result.unwrap_or_else(|error| self.after_failure(job, &error))
        })
    }

    fn after_failure(&self, job: Job, error: &SiteError) -> Next {
        if matches!(error, SiteError::Waits(_)) {
            return Next::After(DOUBT_LOOK_PAUSE);
        }
        tracing::debug!(?job, %error, "a job of the replicator has failed; trying again");
        match job {
            Job::Mend(route) => {
                self.meter.failed(route, error);
                Next::After(MEND_RETRY_PAUSE)
            }
            _ => Next::After(JOB_RETRY_PAUSE),
        }
    }

    /// Polls a shard for the buckets whose readers have work to do. Wakes the jobs of each bucket whose entry has
    /// changed since the last poll. Never returns.
    async fn watch_news(self: &Arc<Self>, shard: ShardId) -> Next {
        let mut known: BTreeMap<BucketId, BucketNews> = BTreeMap::new();
        let mut forget_at = self.clock().now();
        loop {
            let began = self.clock().now();
            if began >= forget_at {
                known.clear();
                forget_at = began + NEWS_MEMORY_MAX;
            }
            // Ignore errors: other tasks already log that a shard does not answer.
            if let Ok(news) = self.metadata().news(shard, self.deadline()).await {
                news.iter().for_each(|news| self.wake_jobs_of(shard, news, known.get(&news.bucket)));
                known = news.into_iter().map(|news| (news.bucket, news)).collect();
            }
            self.clock().sleep(NEWS_PAUSE).await;
        }
    }

    fn wake_jobs_of(self: &Arc<Self>, shard: ShardId, news: &BucketNews, before: Option<&BucketNews>) {
        let (bucket, feed) = (news.bucket, &news.feed);
        let before = before.filter(|before| before.config_version == news.config_version).map(|before| &before.feed);
        if before == Some(feed) || self.assignment.lanes(bucket).is_empty() {
            return;
        }
        let is_news =
            |before: &FeedState| before.head != feed.head || before.events_aside_edited != feed.events_aside_edited;
        if feed.may_owe_events() && before.is_none_or(is_news) {
            for route in feed.notifiers().map(|reader| RouteName { bucket, reader }) {
                self.wake(Job::Notify(ShareReader { shard, route }));
            }
        }
        // A sealed bucket is being deleted, and is not replicated any more.
        if news.sealed {
            return;
        }
        for route in feed.readers.iter().map(|reader| RouteName { bucket, reader: *reader }) {
            if feed.rows() > 0 && before.is_none_or(|before| before.head != feed.head) {
                self.wake(Job::Follow(ShareReader { shard, route }));
            }
            if feed.set_aside > 0 && before.is_none_or(|before| before.set_aside < feed.set_aside) {
                self.wake(Job::Aside(ShareReader { shard, route }));
            }
            if feed.gaps > 0
                && before.is_none_or(|before| before.gaps != feed.gaps)
                && self.assignment.looks_after(bucket)
            {
                self.wake(Job::Mend(route));
            }
        }
    }

    /// Removes a reader that no rule needs. Such a reader is left behind if a gateway crashes while it changes the
    /// rules.
    async fn remove_unused(&self, name: RouteName) -> Result<Next, SiteError> {
        let Some(bucket) = self.bucket(name.bucket).await? else { return Ok(Next::Done) };
        // If this release cannot decode the rules, keep the reader: one of them might need it.
        let Ok(rules) = Rules::of_documents(&bucket.documents) else { return Ok(Next::Done) };
        let readers = self.metadata().readers_of(name.bucket, self.deadline()).await?;
        let own = readers.iter().filter(|(_, reader)| reader.id == name.reader).map(|(_, reader)| &reader.row);
        let Some(row) = own.max_by_key(|row| row.added_under) else { return Ok(Next::Done) };
        if rules.routes().iter().any(|route| route.reader == name.reader) {
            return Ok(Next::Done);
        }
        let seen = bucket.row.config_version;
        if seen > row.added_under {
            let remove = RemoveReader { bucket: name.bucket, reader: name.reader, unused_in: seen };
            self.metadata().remove_reader(remove, self.deadline()).await?;
            return Ok(Next::Done);
        }
        // A gateway may be about to store the reader's rule. So wait, and then raise the configuration version. That
        // makes the gateway's attempt fail for good, and the next round can remove the reader.
        if self.clock().wall().0.saturating_sub(row.added.0) >= UNUSED_READER_WAIT.as_millis() as u64 {
            let raise = SetBucketDocument { bucket: name.bucket, expected: seen, ..SetBucketDocument::default() };
            set_bucket_document(self.replication.session(), raise, self.deadline()).await?;
        }
        Ok(Next::After(MEND_RETRY_PAUSE))
    }

    async fn follow_homes(self: Arc<Self>, homes: Arc<dyn FollowHomes>) {
        loop {
            if self.replication.regions.all().await.is_ok_and(|regions| !regions.is_empty()) {
                homes.follow_homes().await;
            }
            self.clock().sleep(HOMES_PAUSE).await;
        }
    }
}
