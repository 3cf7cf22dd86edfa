//! Plans and writes the objects of one journal. Gateways and replicators may do this at the same time.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::command::PutJobPlace;
use cairn_catalog::query::FindJobPlace;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::JobPlaceRow;
use cairn_metadata::{MetadataError, Route};
use cairn_model::buckets::{Bucket, JournalStart, Logging};
use cairn_runtime::boxed;
use cairn_s3::logging::{KeyFormat, LoggingConfiguration};
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::{BucketId, ObjectKey, ShardId, UnixMillis};

use super::JOB;
use super::feed::{self, Feed, Readers};
use super::line::{Missing, write_change, write_missing};
use super::state::{JournalState, ObjectPlan};
use crate::limits::{CHANGES_PER_OBJECT_MAX, JOURNAL_TURN};
use crate::logs::label;
use crate::target::{LogName, Target, day_of};
use crate::{BucketLogs, LogError, WhenEmpty};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// Writes the objects that are full or old enough.
    Due,
    /// Writes all changes that were made before the call.
    Now(WhenEmpty),
}

/// Writes objects of a bucket's journal. Returns the last key.
///
/// # Cancel safety
/// Cancel-safe, like a crash.
#[boxed]
pub(crate) async fn roll(logs: &BucketLogs, bucket: BucketId, trigger: Trigger) -> Result<Option<ObjectKey>, LogError> {
    let _turn = logs.turns().take(bucket).await;
    let end = logs.clock().now() + JOURNAL_TURN;
    let mut roll = Roll { trigger, goal: None, planned: None, written: None };
    while trigger != Trigger::Due || logs.clock().now() < end {
        let Some(journal) = Journal::load(logs, bucket).await? else { break };
        match Box::pin(roll.step(journal)).await {
            Ok(Step::Done) => break,
            // Another process was faster, the feed was cut, or the journal has ended.
            Ok(Step::Again)
            | Err(LogError::Metadata(MetadataError::Refused(
                Refusal::VersionDiffers(_) | Refusal::UnknownFeedPosition | Refusal::NoSuchReader,
            ))) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(roll.written)
}

enum Step {
    Again,
    Done,
}

struct Roll {
    trigger: Trigger,
    /// The sequence numbers of the newest changes at the start.
    goal: Option<BTreeMap<ShardId, u64>>,
    /// The last object that this call has planned.
    planned: Option<LogName>,
    written: Option<ObjectKey>,
}

impl Roll {
    async fn step(&mut self, mut journal: Journal<'_>) -> Result<Step, LogError> {
        if journal.mend_readers().await? {
            return Ok(Step::Again);
        }
        let heads = || journal.readers.iter().map(|(shard, reader)| (*shard, reader.head.sequence)).collect();
        let goal = self.goal.get_or_insert_with(heads);
        if let Some(plan) = journal.state.plan.take() {
            if Bug::JournalLineWrittenTwice.is_planted() && self.planned != Some(journal.state.name) {
                journal.state.name.random += 1;
            }
            if let Some(key) = journal.carry_out(&plan).await? {
                self.written = Some(key);
            }
            journal.store().await?;
            return Ok(Step::Again);
        }
        let recovery_mark = journal.logs.model().metadata().recovery_mark(journal.logs.deadline()).await?;
        let is_forced = self.trigger == Trigger::Now(WhenEmpty::Write) && self.written.is_none();
        let is_wanted = match self.trigger {
            Trigger::Due => journal.is_due(),
            Trigger::Now(_) => is_forced || journal.is_behind(goal),
        };
        if !is_wanted && recovery_mark == journal.state.recovery_mark {
            return Ok(Step::Done);
        }
        let configuration = journal.configuration.clone();
        journal.plan(ObjectPlan { configuration, recovery_mark, is_forced, ..ObjectPlan::default() }).await?;
        self.planned = Some(journal.state.name);
        Ok(Step::Again)
    }
}

/// A journal as one step finds it.
struct Journal<'a> {
    logs: &'a BucketLogs,
    source: Arc<Bucket>,
    configuration: LoggingConfiguration,
    /// The time at which `configuration` was set.
    modified: UnixMillis,
    start: JournalStart,
    state: JournalState,
    /// The version of the stored state.
    version: u64,
    readers: Readers,
}

impl<'a> Journal<'a> {
    /// Returns `None` if the bucket has no journal. The state is read first: so it never belongs to a later journal
    /// than the configuration, and a plan that was stored after the journal's end is never carried out.
    async fn load(logs: &'a BucketLogs, bucket: BucketId) -> Result<Option<Self>, MetadataError> {
        let JobPlaceRow { place, version, .. } = stored_state(logs, bucket).await?;
        let Some(source) = logs.load(bucket).await?.filter(|source| !source.is_closing) else { return Ok(None) };
        let Some(Logging { configuration, modified, journal: Some(start), .. }) = source.logging().cloned() else {
            return Ok(None);
        };
        let stored = JournalState::decode(place).unwrap_or_else(|error| {
            tracing::warn!(%error, bucket = label(&source), "a journal has an unreadable state, and reports a gap");
            JournalState::default()
        });
        let state = if stored.since == start.since { stored } else { JournalState::at(&start) };
        let readers = feed::readers(logs, bucket).await?;
        Ok(Some(Self { logs, source, configuration, modified, start, state, version, readers }))
    }

    fn feeds(&self) -> Vec<Feed<'_>> {
        self.readers.iter().map(|(shard, reader)| Feed { logs: self.logs, shard: *shard, reader }).collect()
    }

    /// Adds a reader that a recovery has lost, and moves readers past the delivered changes. Returns whether a reader
    /// has changed.
    async fn mend_readers(&self) -> Result<bool, MetadataError> {
        let (logs, bucket) = (self.logs, self.source.id);
        if self.readers.len() < logs.model().metadata().shards_of_bucket(bucket, logs.deadline()).await?.len() {
            // If the journal has just ended instead, the job removes this reader again.
            return feed::add_reader(logs, bucket, self.source.config_version).await.map(|()| true);
        }
        let mut has_moved = false;
        for feed in self.feeds() {
            has_moved |= feed.release(self.state.position(feed.shard)).await?;
        }
        Ok(has_moved)
    }

    fn is_due(&self) -> bool {
        let interval = self.logs.interval(&self.configuration);
        self.readers.iter().any(|(shard, reader)| {
            let was_cut = reader.row.slowest().sequence > self.state.position(*shard).sequence;
            was_cut || feed::is_due(reader.lag, interval, self.logs.clock().wall())
        })
    }

    fn is_behind(&self, goal: &BTreeMap<ShardId, u64>) -> bool {
        self.readers.iter().any(|(shard, reader)| {
            goal.get(shard).is_some_and(|goal| self.state.position(*shard).sequence < reader.head.sequence.min(*goal))
        })
    }

    /// Gives `plan` its range and a name, and stores it.
    async fn plan(&mut self, mut plan: ObjectPlan) -> Result<(), LogError> {
        // A name has the time of its delivery, so no plan should wait for a broken target.
        Target { logs: self.logs, source: &self.source, configuration: &self.configuration }.check().await?;
        let oldest = self.readers.values().filter_map(|reader| reader.lag.oldest).min();
        let first_event = oldest.unwrap_or_else(|| self.logs.clock().wall());
        let changes_max = CHANGES_PER_OBJECT_MAX.div_ceil(self.readers.len() as u64);
        for feed in self.feeds() {
            let (after, head) = (self.state.position(feed.shard), feed.reader.head);
            let mut through = head.sequence.min(after.sequence.max(feed.reader.row.slowest().sequence) + changes_max);
            if self.configuration.key_format == Some(KeyFormat::EventDay) && day_of(head.time) > day_of(first_event) {
                let changes = feed.read(after, through).await?.changes;
                let next_day = changes.iter().find(|change| day_of(change.row.time) > day_of(first_event));
                through = next_day.map_or(through, |change| change.position.sequence - 1);
            }
            plan.through.insert(feed.shard, through);
        }
        self.state.name = self.state.name.next(self.logs.model().context(), first_event);
        self.state.plan = Some(plan);
        Ok(self.store().await?)
    }

    /// Writes the planned object, and moves the positions in `self.state` past it. Returns its key.
    async fn carry_out(&mut self, plan: &ObjectPlan) -> Result<Option<ObjectKey>, LogError> {
        let Content { lines, missing_changes, next } = self.content(plan).await?;
        // If another process has finished the plan, its released rows have looked like a cut.
        let version = stored_state(self.logs, self.source.id).await?.version;
        if version != self.version {
            return Err(MetadataError::Refused(Refusal::VersionDiffers(version)).into());
        }
        if lines.is_empty() && !plan.is_forced {
            self.state = next;
            return Ok(None);
        }
        let target = Target { logs: self.logs, source: &self.source, configuration: &plan.configuration };
        let key = match target.write(self.state.name, lines.into()).await {
            // The owner has replaced a broken target. Unless that one has the object, the changes get a new plan.
            Err(LogError::Refused(_)) if plan.configuration != self.configuration => {
                target.find(self.state.name).await?
            }
            written => Some(written?),
        };
        if key.is_some() {
            self.state = next;
            if missing_changes > 0 {
                tracing::warn!(bucket = label(&self.source), missing_changes, "a journal lacks changes of a cut feed");
                metrics::counter!("cairn_journal_missing_changes_total").increment(missing_changes);
            }
        }
        Ok(key)
    }

    async fn content(&self, plan: &ObjectPlan) -> Result<Content, MetadataError> {
        let next = JournalState { recovery_mark: plan.recovery_mark, ..self.state.clone() };
        let mut content = Content { lines: String::new(), missing_changes: 0, next };
        if plan.recovery_mark != self.state.recovery_mark {
            let from = self.state.positions.values().map(|position| position.time).min().unwrap_or_default();
            self.add_missing(&mut content, Missing { changes: None, from, until: self.state.name.delivered });
        }
        for feed in self.feeds() {
            let Some(through) = plan.through.get(&feed.shard) else { continue };
            let stretch = feed.read(self.state.position(feed.shard), *through).await?;
            if let Some(missing) = stretch.missing {
                self.add_missing(&mut content, missing);
            }
            for change in &stretch.changes {
                // Earlier filters are not stored, and a spare line is better than a missing one.
                let is_under_filter = change.row.time >= self.modified && plan.configuration == self.configuration;
                if !is_under_filter || plan.configuration.selects(change.row.key.as_str()) {
                    write_change(&mut content.lines, &self.source, &change.row);
                }
            }
            content.next.positions.insert(feed.shard, stretch.reached);
        }
        Ok(content)
    }

    fn add_missing(&self, content: &mut Content, missing: Missing) {
        content.missing_changes += missing.changes.unwrap_or(0);
        let from = missing.from.max(self.start.time).min(missing.until);
        write_missing(&mut content.lines, &self.source, &Missing { from, ..missing });
    }

    async fn store(&self) -> Result<(), MetadataError> {
        let put = PutJobPlace {
            job: JOB.to_owned(),
            bucket: self.source.id,
            expected: self.version,
            place: self.state.encode(),
            ..PutJobPlace::default()
        };
        self.logs.model().objects().session().submit(Route::ROOT, put, self.logs.deadline()).await.map(drop)
    }
}

/// The content of a planned object.
struct Content {
    lines: String,
    missing_changes: u64,
    /// The state once the object is written.
    next: JournalState,
}

async fn stored_state(logs: &BucketLogs, bucket: BucketId) -> Result<JobPlaceRow, MetadataError> {
    logs.model().metadata().query(Route::ROOT, FindJobPlace { job: JOB.to_owned(), bucket }, logs.deadline()).await
}
