//! The job `migrate`. Each replicator has a [`worker`] for every migration.
//!
//! One worker leads: it begins the passes, and divides the keys into ranges ([`survey`]). In a [`turn`], any worker
//! claims free ranges. It walks each [`range`], and handles many of its [`key`]s at once. The leader then
//! moves the pass on ([`advance`]). The decisions are pure functions, in [`step`], [`key_step`] and [`advance`].

mod advance;
mod key;
mod key_step;
mod range;
mod source_check;
mod step;
mod survey;
mod turn;
mod window;
mod witness;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SOURCE_DOCUMENT;
use cairn_imports::ImportError;
use cairn_imports::progress::{Holder, JOB};
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn, buckets_with_document};
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::admin::AdminError;
use cairn_model::delivery::Deliverer;
use cairn_model::other_regions::OtherRegions;
use cairn_runtime::pause::doubled;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, boxed};
use cairn_sources::SourceAddress;
use cairn_types::{BucketId, ConfigVersion};
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::worker::Worker;
use crate::ProofError;
use crate::buckets::load;
use crate::limits::{LOOK_PAUSE, OVERDUE_AFTER, RETRY_PAUSE_FIRST, RETRY_PAUSE_MAX, TURNS_PER_REMOTE};
use crate::phases::Attached;
use crate::task::{Task, spawn};

/// Runs all migrations. One pass of the job lasts while any bucket has a source.
pub struct MigrateJob {
    model: Model,
    deliverer: Deliverer,
}

impl MigrateJob {
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>) -> Self {
        Self { deliverer: Deliverer::new(model.clone(), regions), model }
    }
}

impl ProblemSource for MigrateJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        crate::problems::problems(&self.model, inquiry).await
    }
}

impl Job for MigrateJob {
    fn plan(&self) -> Plan {
        Plan {
            name: JOB,
            runs_on: RunsOn::EachReplicator,
            first_pause: Duration::ZERO,
            pause: 2 * LOOK_PAUSE,
            retry_pause: 2 * LOOK_PAUSE,
            overdue_after: OVERDUE_AFTER,
            busy_percent: 100,
            in_doubt: InDoubt::Waits,
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!buckets_with_document(self.model.metadata(), SOURCE_DOCUMENT).await?.is_empty())
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let own = pass.assignment().ok_or_else(|| JobError::new("only a replicator runs migrations"))?;
        let crew = Arc::new(Crew {
            model: self.model.clone(),
            deliverer: self.deliverer.clone(),
            pass: pass.clone(),
            me: Holder { epoch: own.epoch, place: own.place as u64 },
            members: own.members,
            listed: Mutex::default(),
            turns: Mutex::default(),
        });
        let (Either::Left(result) | Either::Right(result)) = select(crew.keep_workers(), crew.serve_requests()).await;
        result
    }
}

/// The parts that the workers of one replicator share.
struct Crew {
    model: Model,
    deliverer: Deliverer,
    pass: Pass,
    me: Holder,
    members: usize,
    /// The buckets with a source, as the root shard has last listed them.
    listed: Mutex<BTreeMap<BucketId, ConfigVersion>>,
    /// The turns, by remote.
    turns: Mutex<BTreeMap<String, Arc<Turns>>>,
}

impl Crew {
    fn clock(&self) -> &Clock {
        &self.model.context().clock
    }

    /// Starts a worker for each new migration. Returns when the last worker has ended.
    async fn keep_workers(self: &Arc<Self>) -> Result<(), JobError> {
        let mut workers = BTreeMap::<BucketId, Task<()>>::new();
        loop {
            let scopes = buckets_with_document(self.model.metadata(), SOURCE_DOCUMENT).await?;
            *self.listed.lock() = scopes.iter().map(|scope| (scope.bucket, scope.config_version)).collect();
            workers.retain(|_, worker| worker.now_or_never().is_none());
            for scope in scopes {
                let start = || spawn("migration", Worker::new(Arc::clone(self), scope.bucket).run().map(Ok).boxed());
                workers.entry(scope.bucket).or_insert_with(start);
            }
            if workers.is_empty() {
                return Ok(());
            }
            self.pass.note_success();
            self.clock().sleep_about(LOOK_PAUSE).await;
        }
    }

    /// Serves `cairn admin job run migrate`, with a pass of each migration that can run.
    async fn serve_requests(&self) -> Result<(), JobError> {
        let mut request = self.pass.request();
        loop {
            if request.is_some() {
                for scope in buckets_with_document(self.model.metadata(), SOURCE_DOCUMENT).await? {
                    if self.pass.owns(scope.bucket) {
                        self.run_pass_of(scope.bucket).await?;
                    }
                }
                self.pass.settle(request);
            }
            self.clock().sleep_about(LOOK_PAUSE).await;
            request = self.pass.take_new_request();
        }
    }

    async fn run_pass_of(&self, bucket: BucketId) -> Result<(), MetadataError> {
        let mut before = None;
        while let Some(attached) = Attached::of(&self.model, load(&self.model, bucket).await?) {
            let is_first = before.is_none();
            let progress = attached.ledger().change(&|progress| progress.control.is_pass_requested |= is_first).await?;
            let is_served = progress.control.complete_pass > *before.get_or_insert(progress.control.pass.number);
            let is_paused = attached.migration.paused || attached.is_disabled().await;
            if is_served || is_paused || progress.trouble(&attached.name()).is_some() {
                break;
            }
            self.clock().sleep_about(LOOK_PAUSE).await;
        }
        Ok(())
    }

    /// Returns the turns that `source` shares with others. All folders count as one remote, and so do all lists.
    fn turns_of(&self, source: &SourceAddress) -> Arc<Turns> {
        let kind = if matches!(source, SourceAddress::Folder(_)) { "/folders" } else { "/lists" };
        let mut turns = self.turns.lock();
        // A worker takes its permit and then drops its `Arc`. Unlike `strong_count`, `get_mut` makes sure that we see
        // the permit as taken if we see the `Arc` as dropped.
        turns.retain(|_, turns| Arc::get_mut(turns).is_none() || turns.free.available_permits() < TURNS_PER_REMOTE);
        let entry = turns.entry(source.remote().unwrap_or(kind).to_owned());
        Arc::clone(entry.or_insert_with(|| Arc::new(Turns::new())))
    }

    /// Returns whether the bucket's configuration has changed since it was read.
    fn is_outdated(&self, attached: &Attached) -> bool {
        self.listed.lock().get(&attached.bucket.id).is_none_or(|listed| *listed > attached.bucket.config_version)
    }
}

/// The turns of one remote.
struct Turns {
    free: Arc<Semaphore>,
    /// Each waiting worker holds a clone.
    waiting: Arc<()>,
}

impl Turns {
    fn new() -> Self {
        Self { free: Arc::new(Semaphore::new(TURNS_PER_REMOTE)), waiting: Arc::default() }
    }

    async fn take(&self) -> OwnedSemaphorePermit {
        let _waiting = Arc::clone(&self.waiting);
        Arc::clone(&self.free).acquire_owned().await.expect("the semaphore of turns is never closed")
    }

    fn are_awaited(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1
    }
}

/// Why a piece of work has ended early.
enum Halt {
    /// The configuration, the account's state, the pass or the roster has changed. Look again.
    Overtaken,
    /// Try again later.
    Failed(String),
    /// Wait for the operator.
    Stopped(String),
}

impl From<ImportError> for Halt {
    fn from(error: ImportError) -> Self {
        match error {
            ImportError::Stale(_) => Self::Overtaken,
            ImportError::BadListing(reason) => Self::Stopped(reason),
            other => Self::Failed(other.to_string()),
        }
    }
}

impl From<MetadataError> for Halt {
    fn from(error: MetadataError) -> Self {
        match error {
            MetadataError::Refused(Refusal::VersionDiffers(_) | Refusal::NoSuchBucket) => Self::Overtaken,
            other => Self::Failed(other.to_string()),
        }
    }
}

impl From<AdminError> for Halt {
    fn from(error: AdminError) -> Self {
        match error {
            AdminError::Changed(_) => Self::Overtaken,
            AdminError::Catalog(error) => error.into(),
            other => Self::Failed(other.to_string()),
        }
    }
}

impl From<ProofError> for Halt {
    fn from(error: ProofError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// Returns the pause after this many failures in a row.
fn retry_pause(failures: u32) -> Duration {
    doubled(RETRY_PAUSE_FIRST, failures.saturating_sub(1), RETRY_PAUSE_MAX)
}
