//! The job `journal`: writes the objects that are due, and removes readers that a crash has left behind.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::query::ListedReader;
use cairn_catalog::rows::ReaderKind;
use cairn_jobs::limits::PROBLEMS_PER_SOURCE_MAX;
use cairn_jobs::{
    InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemKind, ProblemSource, RunsOn, buckets_with_logs,
};
use cairn_metadata::MetadataError;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, CanonicalId, ConfigVersion};
use futures::future::join_all;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;

use super::feed::is_due;
use super::{JOB, Trigger, remove_unused_reader, roll};
use crate::limits::{CHECK_PAUSE, DELIVERIES_AT_ONCE, LOOK_PAUSE, OVERDUE_AFTER, RETRY_PAUSE};
use crate::logs::label;
use crate::{BucketLogs, WhenEmpty};

pub(crate) struct JournalJob {
    logs: BucketLogs,
    /// The buckets with logs of either kind. A bucket is read again only when its configuration has changed.
    known: Mutex<BTreeMap<BucketId, Known>>,
    next_sweep: Mutex<Option<Instant>>,
}

struct Known {
    version: ConfigVersion,
    journal: Option<Followed>,
}

#[derive(Clone)]
struct Followed {
    name: String,
    owner: CanonicalId,
    interval: Duration,
    /// When to visit the journal even without a due change: a crash, a cut or a recovery can leave work.
    next_visit: Instant,
    failure: Option<String>,
}

impl JournalJob {
    pub(crate) fn new(logs: BucketLogs) -> Self {
        Self { logs, known: Mutex::default(), next_sweep: Mutex::default() }
    }

    async fn journals(&self) -> Result<BTreeMap<BucketId, Followed>, MetadataError> {
        let scopes = buckets_with_logs(self.logs.model().metadata()).await?;
        let versions: BTreeMap<_, _> = scopes.iter().map(|scope| (scope.bucket, scope.config_version)).collect();
        self.known.lock().retain(|bucket, known| versions.get(bucket) == Some(&known.version));
        for bucket in versions.into_keys() {
            if self.known.lock().contains_key(&bucket) {
                continue;
            }
            let Some(source) = self.logs.load(bucket).await? else { continue };
            let journal = source.logging().filter(|_| source.has_journal()).map(|logging| Followed {
                name: label(&source),
                owner: source.access.owner.clone(),
                interval: self.logs.interval(&logging.configuration),
                next_visit: self.logs.clock().now(),
                failure: None,
            });
            self.known.lock().insert(bucket, Known { version: source.config_version, journal });
        }
        Ok(self.known.lock().iter().filter_map(|(bucket, known)| Some((*bucket, known.journal.clone()?))).collect())
    }

    /// Returns the readers of journals. A shard that is down must not stop the buckets of other shards.
    async fn readers(&self) -> Result<Vec<ListedReader>, MetadataError> {
        let (client, deadline) = (self.logs.model().metadata(), self.logs.clock().now() + LOOK_PAUSE);
        let shards = client.data_shards(deadline).await?;
        let asked =
            shards.into_iter().map(|shard| client.readers_of_kind_in(ReaderKind::Journal, shard, None, deadline));
        Ok(join_all(asked).await.into_iter().flat_map(Result::unwrap_or_default).collect())
    }

    async fn visit(&self, pass: &Pass, bucket: BucketId, journal: Followed) {
        if self.logs.model().is_paused(&journal.owner).await {
            return self.note_visit(bucket, self.logs.clock().now() + RETRY_PAUSE, None);
        }
        let trigger = if pass.request().is_some() { Trigger::Now(WhenEmpty::Skip) } else { Trigger::Due };
        let rolled = roll(&self.logs, bucket, trigger).await;
        match &rolled {
            Ok(Some(_)) => pass.count("journals written", 1),
            Ok(None) => {}
            Err(error) => pass.fail_bucket(&journal.name, error),
        }
        let next_visit = self.logs.clock().now() + if rolled.is_ok() { CHECK_PAUSE } else { RETRY_PAUSE };
        self.note_visit(bucket, next_visit, rolled.err().map(|error| error.to_string()));
    }

    fn note_visit(&self, bucket: BucketId, next_visit: Instant, failure: Option<String>) {
        if let Some(known) = self.known.lock().get_mut(&bucket).and_then(|known| known.journal.as_mut()) {
            known.next_visit = next_visit;
            known.failure = failure;
        }
    }

    async fn sweep(&self, buckets: Vec<BucketId>) {
        for bucket in buckets {
            if let Err(error) = remove_unused_reader(&self.logs, bucket).await {
                tracing::debug!(%error, %bucket, "an unused reader of a journal is left for the next sweep");
            }
        }
        *self.next_sweep.lock() = Some(self.logs.clock().now() + CHECK_PAUSE);
    }
}

impl ProblemSource for JournalJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        let mut problems = inquiry.job_failures();
        if inquiry.job.is_none() || inquiry.is_unused() {
            return Ok(problems);
        }
        // Once the journal has its line about the gap, the reader forgets the loss, and the process reports it instead.
        let readers = self.logs.model().metadata().readers_of_kind(ReaderKind::Journal, None, inquiry.deadline).await?;
        let cut: BTreeSet<BucketId> =
            readers.iter().filter(|(_, reader)| reader.row.loss.is_some()).map(|(_, reader)| reader.bucket).collect();
        for bucket in cut.into_iter().take(PROBLEMS_PER_SOURCE_MAX) {
            let Some(source) = self.logs.load(bucket).await? else { continue };
            let text = format!(
                "the journal of {} has lost changes: its readers must begin again from a listing",
                label(&source)
            );
            problems.push(Problem::new(ProblemKind::JournalIncomplete, text));
        }
        Ok(problems)
    }
}

impl Job for JournalJob {
    fn plan(&self) -> Plan {
        Plan {
            name: JOB,
            runs_on: RunsOn::EachReplicator,
            first_pause: Duration::ZERO,
            pause: LOOK_PAUSE,
            retry_pause: RETRY_PAUSE,
            overdue_after: OVERDUE_AFTER,
            busy_percent: 100,
            in_doubt: InDoubt::GoesOn { why: "it only adds objects" },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!self.journals().await?.is_empty() || !self.readers().await?.is_empty())
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let mut journals = self.journals().await?;
        journals.retain(|bucket, _| pass.owns(*bucket));
        let (now, is_ordered) = (self.logs.clock().now(), pass.request().is_some());
        let sweeps = is_ordered || self.next_sweep.lock().is_none_or(|at| at <= now);
        if journals.is_empty() && !sweeps {
            return Ok(());
        }
        let (mut due, mut unused) = (BTreeSet::new(), Vec::new());
        for ListedReader { bucket, lag, .. } in self.readers().await? {
            match journals.get(&bucket) {
                Some(journal) => due.extend(is_due(lag, journal.interval, self.logs.clock().wall()).then_some(bucket)),
                None => unused.extend(pass.owns(bucket).then_some(bucket)),
            }
        }
        journals.retain(|bucket, journal| match &journal.failure {
            _ if is_ordered || journal.next_visit <= now => true,
            Some(failure) => {
                pass.fail_bucket(&journal.name, failure);
                false
            }
            None => due.contains(bucket),
        });
        let visit = |(bucket, journal)| self.visit(pass, bucket, journal);
        stream::iter(journals).for_each_concurrent(DELIVERIES_AT_ONCE, visit).await;
        if sweeps {
            self.sweep(unused).await;
        }
        Ok(())
    }
}
