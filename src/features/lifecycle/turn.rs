//! The parts that the turns of walks and of moves share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use cairn_bucket_logs::BucketLogs;
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::{ActionOutcome, Refusal};
use cairn_catalog::rows::SOURCE_DOCUMENT;
use cairn_inventory::Inventory;
use cairn_jobs::{JobError, Pass};
use cairn_metadata::{MetadataError, Route, record_configuration};
use cairn_model::Model;
use cairn_model::buckets::Bucket;
use cairn_objects::{BucketRefusal, ObjectError, RuleFacts};
use cairn_placement::ClusterMap;
use cairn_runtime::{Clock, Instant};
use cairn_types::{BucketId, ConfigVersion};
use parking_lot::Mutex;

use crate::limits::{LOOK_PAUSE_MIN, RESTED_WORK_MAX};
use crate::pages::deadline;
use crate::ruled_bucket::RuledBucket;
use crate::schedule::Schedule;
use crate::timing::Timing;

/// The tools of all turns in one pass of the job.
pub(crate) struct Turns<'a> {
    pub(crate) model: &'a Model,
    pub(crate) inventory: &'a Inventory,
    pub(crate) logs: &'a BucketLogs,
    pub(crate) pass: &'a Pass,
    pub(crate) schedule: &'a Mutex<Schedule>,
    pub(crate) timing: Timing,
    /// Number of running turns of walks.
    pub(crate) walking: AtomicU32,
}

/// A bucket and the classes, as they were at the start of a turn.
pub(crate) struct Loaded {
    /// `NAME` or `NAMESPACE:NAME`.
    pub(crate) name: String,
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) facts: RuleFacts,
    pub(crate) map: Arc<ClusterMap>,
}

/// Why a turn has ended early.
pub(crate) enum Interruption {
    /// The bucket has this newer configuration.
    Reconfigured(ConfigVersion),
    /// The permit to delete is withheld.
    InDoubt,
    /// The bucket is being deleted, or another replicator has the bucket.
    Overtaken,
    /// The creator of the bucket crashed before every shard knew the bucket.
    Unrecorded,
    /// The bucket's account is disabled.
    Paused,
    Failed(JobError),
}

impl Turns<'_> {
    pub(crate) fn clock(&self) -> &Clock {
        &self.model.context().clock
    }

    pub(crate) async fn load(&self, bucket: BucketId) -> Result<Loaded, Interruption> {
        let loaded = Loaded::find(self.model, FindBucket { bucket, ..FindBucket::default() }).await?;
        self.require_enabled(&loaded.bucket).await.map(|()| loaded)
    }

    /// Ends the turn if the bucket's account is disabled. Call it before each page.
    pub(crate) async fn require_enabled(&self, bucket: &Bucket) -> Result<(), Interruption> {
        if self.model.is_paused(&bucket.access.owner).await { Err(Interruption::Paused) } else { Ok(()) }
    }

    /// Rests after the work on a page. The walks share one allowance, so each rests longer when there are several.
    pub(crate) async fn rest(&self, began: Instant) {
        let now = self.clock().now();
        let work = (now - began).min(RESTED_WORK_MAX) * self.walking.load(Ordering::Relaxed).max(1);
        self.pass.rest(now.checked_sub(work).unwrap_or(began)).await;
    }

    /// Returns whether the next turn can follow without waiting for a look. Otherwise a tool that sets the bucket's
    /// tags every few seconds would leave little time for work.
    pub(crate) async fn can_go_on(&self, bucket: BucketId, interruption: &Interruption) -> bool {
        let Interruption::Reconfigured(newer) = interruption else { return false };
        self.clock().sleep(LOOK_PAUSE_MIN).await;
        self.load(bucket).await.is_ok_and(|loaded| loaded.bucket.config_version >= *newer)
    }

    /// Mends the cause of an interruption if possible. Returns the problem that the operator should see.
    pub(crate) async fn problem_of(&self, bucket: BucketId, interruption: Interruption) -> Option<String> {
        match interruption {
            Interruption::Reconfigured(_) | Interruption::InDoubt | Interruption::Overtaken | Interruption::Paused => {
                None
            }
            Interruption::Failed(error) => Some(error.to_string()),
            Interruption::Unrecorded => {
                let session = self.model.objects().session();
                let recorded = record_configuration(session, bucket, deadline(session.client())).await;
                recorded.err().map(|error| error.to_string())
            }
        }
    }

    /// Counts outcomes, for `cairn admin job list` and the metrics.
    pub(crate) fn count(&self, outcomes: &[ActionOutcome]) {
        for equal in outcomes.chunk_by(|one, other| one == other) {
            let outcome = match equal[0] {
                ActionOutcome::Marked | ActionOutcome::NullMarked => "marked",
                ActionOutcome::Removed | ActionOutcome::LoneMarkerRemoved => "removed",
                ActionOutcome::Aborted => "aborted",
                ActionOutcome::Moved => "moved",
                ActionOutcome::Changed => "changed",
                ActionOutcome::NotDue => "early",
                ActionOutcome::Locked | ActionOutcome::AwaitsReplication => "held",
            };
            self.count_as(outcome, equal.len());
        }
    }

    pub(crate) fn count_as(&self, outcome: &'static str, actions: usize) {
        if actions > 0 {
            self.pass.count(outcome, actions as u64);
            metrics::counter!("cairn_lifecycle_actions_total", "outcome" => outcome).increment(actions as u64);
        }
    }
}

impl Loaded {
    pub(crate) async fn find(model: &Model, query: FindBucket) -> Result<Self, MetadataError> {
        let found = model.metadata().query(Route::ROOT, query, deadline(model.metadata())).await?;
        let name = match found.row.namespace.as_str() {
            "" => found.row.name.as_str().to_owned(),
            namespace => format!("{namespace}:{}", found.row.name.as_str()),
        };
        let facts = RuleFacts::of(&found);
        Ok(Self { name, bucket: Arc::new(Bucket::of(*found)), facts, map: model.objects().cluster_map().await? })
    }

    /// Returns the bucket under its own rules. Unreadable rules order nothing.
    pub(crate) fn ruled<'a>(&'a self, model: &'a Model) -> RuledBucket<'a> {
        let rules = self.bucket.lifecycle().unwrap_or(None).filter(|_| !self.has_source());
        RuledBucket::new(model, self, rules)
    }

    /// Returns whether a migration is under way. The rules then wait, or they would delete behind its comparison.
    pub(crate) fn has_source(&self) -> bool {
        self.bucket.document(SOURCE_DOCUMENT).is_some()
    }
}

impl From<ObjectError> for Interruption {
    fn from(error: ObjectError) -> Self {
        match error {
            ObjectError::Bucket(BucketRefusal::Unknown) => Self::Unrecorded,
            ObjectError::Bucket(BucketRefusal::Stale(newer)) => Self::Reconfigured(newer),
            ObjectError::Metadata(MetadataError::Refused(Refusal::RestoreUnfinished)) => Self::InDoubt,
            ObjectError::Bucket(_)
            | ObjectError::Metadata(MetadataError::Refused(Refusal::NoSuchBucket | Refusal::VersionDiffers(_))) => {
                Self::Overtaken
            }
            other => Self::Failed(other.into()),
        }
    }
}

impl From<MetadataError> for Interruption {
    fn from(error: MetadataError) -> Self {
        match error {
            MetadataError::Refused(_) => ObjectError::from(error).into(),
            other => Self::Failed(other.into()),
        }
    }
}
