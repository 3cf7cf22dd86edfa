//! `migration/status`, whose answer is also that of the other operations.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::format::{HIDDEN_COPIES_FORMAT, MIGRATION_FORMAT};
use cairn_catalog::query::{GetJobOrders, GetOpenSessions};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SOURCE_DOCUMENT;
use cairn_imports::progress::{Amount, Control, Failure, JOB, Stage};
use cairn_jobs::{REPLICATOR_PURPOSE, buckets_with_document};
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::{Bucket, ENDED_MIGRATION_DOCUMENT, Ending, Migration, Phase, QualifiedName};
use cairn_model::lasting::PAUSE_REASON;
use cairn_replication::status::RouteStatus;
use cairn_runtime::boxed;
use cairn_text::output::printable;
use cairn_types::{BucketId, ShardId, UnixMillis};
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};

use crate::buckets::{deadline, find, load};
use crate::hidden::HiddenCopies;
use crate::limits::{BUCKETS_AT_ONCE, BYTES_PER_WORK};
use crate::phases::Attached;
use crate::progress::Progress;
use crate::verify::Summary;
use crate::write_back;

const UNMARKED_COPIES: &str = "until `cairn cluster upgrade finish`, hidden copies are visible while the source is down, \
                               and always if it is not S3. Conditional writes to their keys get 503";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowMigrations {
    /// `NAME` or `NAMESPACE:NAME`. The default is every bucket.
    pub bucket: Option<String>,
}

#[derive(Serialize, Deserialize, Default)]
pub struct MigrationList {
    /// Sorted by bucket.
    pub migrations: Vec<MigrationLine>,
    /// Facts for the operator, such as settings that were not copied.
    pub notes: Vec<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum MigrationState {
    Starting,
    /// The first pass is under way.
    Copying,
    /// Passes repeat, and copy the changes at the source.
    Following,
    Paused,
    /// The metadata was restored. Nothing calls the source until `resume` or `cancel`.
    Suspended,
    /// The source's listing is faulty. Nothing runs until `resume`.
    Stopped,
    /// The source has lost many keys. Passes repeat, and clients see all copies.
    Held,
    /// The last pass is under way.
    Finishing,
    Verifying,
    Detaching,
    Finished,
    Cancelled,
}

#[derive(Serialize, Deserialize, Clone)]
pub struct MigrationLine {
    pub bucket: String,
    pub prefix: String,
    pub source: String,
    pub state: MigrationState,
    /// The reason why the migration or its write-back does not advance.
    pub problem: Option<String>,
    pub started: String,
    pub ended: Option<String>,
    /// Whether a rule sends the changes of clients to the source now.
    pub write_back: bool,
    /// The state of that rule, as the replicators last saw it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_back_status: Option<RouteStatus>,
    /// The flags of `start`, without the limits.
    pub options: Vec<String>,
    /// Number of the newest pass.
    pub pass: u64,
    /// Number of the newest pass that has copied all ranges; 0 if there is none.
    pub complete_pass: u64,
    pub last_pass_ended: Option<String>,
    /// Copies by all passes. Those by gateways are not counted, and a crash can lose the counts of a second.
    pub copied_versions: u64,
    pub copied_bytes: u64,
    /// Copies that `finish` has freed, or that release 0.2.0 has removed.
    pub removed_versions: u64,
    /// The source's versions with which the newest pass has dealt, including those that it has set aside.
    pub done_versions: u64,
    pub done_bytes: u64,
    /// `None` until the source is counted.
    pub total_versions: Option<u64>,
    pub total_bytes: Option<u64>,
    /// The recent growth of `done_versions`.
    pub versions_per_second: u64,
    pub bytes_per_second: u64,
    /// An estimate for the pass that is under way.
    pub seconds_left: Option<u64>,
    /// Keys with a version that cannot be copied.
    pub set_aside: u64,
    /// Keys that were changed on both sides.
    pub conflicts: u64,
    /// The keys of `hidden` while the migration is held, and otherwise 0.
    pub held_removals: u64,
    /// The copies that the source no longer lists. They stay until `finish`. All 0 after the migration has ended.
    #[serde(default)]
    pub hidden: HiddenCopies,
    /// Whether the last `finish` has not detached, because its order did not cover the hidden copies.
    #[serde(default)]
    pub needs_hidden_choice: bool,
    /// The first keys that are set aside or in conflict. The report of `verify` has all.
    pub failures: Vec<FailedKey>,
    pub bytes_per_second_limit: Option<u64>,
    pub requests_per_second_limit: Option<u64>,
    /// The result of the newest comparison.
    pub proof: Option<Summary>,
    /// Whether `proof` says equal, but a later pass has found a difference.
    pub proof_is_outdated: bool,
}

#[derive(Serialize, Deserialize, Clone)]
pub struct FailedKey {
    pub key: String,
    /// `set-aside` or `conflict`.
    pub kind: String,
    pub reason: String,
}

impl Perform for ShowMigrations {
    type Answer = MigrationList;

    fn about(&self) -> String {
        self.bucket.clone().map_or_else(|| "all buckets".to_owned(), |name| Entity::Bucket(name).to_string())
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let mut buckets = BTreeSet::new();
        if let Some(name) = &self.bucket {
            buckets.insert(named(by, name).await?.bucket.id);
        } else {
            by.require_format(MIGRATION_FORMAT, "migrations").await?;
            for document in [SOURCE_DOCUMENT, ENDED_MIGRATION_DOCUMENT] {
                let scopes = buckets_with_document(by.model.metadata(), document).await?;
                buckets.extend(scopes.iter().map(|scope| scope.bucket));
            }
        }
        let reads: Vec<_> = buckets.into_iter().map(|bucket| line_of(&by.model, bucket)).collect();
        let lines: Vec<_> = stream::iter(reads).buffered(BUCKETS_AT_ONCE).try_collect().await?;
        MigrationList { migrations: lines.into_iter().flatten().collect(), notes: Vec::new() }.completed(by).await
    }
}

/// Returns `None` if the bucket is gone.
#[boxed]
async fn line_of(model: &Model, bucket: BucketId) -> Result<Option<MigrationLine>, MetadataError> {
    let newest = async || match load(model, bucket).await {
        Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
        found => found.map(|bucket| present_or_ended(model, bucket)),
    };
    let Some(mut attached) = newest().await? else { return Ok(None) };
    let mut progress = attached.ledger().read().await?;
    // The migration may have ended between the two reads, and taken its places along.
    if progress.control.pass.number == 0
        && let Some(again) = newest().await?
    {
        progress = again.ledger().read().await?;
        attached = again;
    }
    MigrationLine::read(&attached, &progress).await.map(Some)
}

/// Finds the migration of a bucket, or else its last one.
#[boxed]
pub(super) async fn named(by: &Administrator, bucket: &str) -> Result<Attached, AdminError> {
    by.require_format(MIGRATION_FORMAT, "migrations").await?;
    let found = match QualifiedName::parse(bucket) {
        Some(name) => find(&by.model, &name).await?,
        None => None,
    };
    let Some(found) = found else {
        if bucket.contains('/') || by.model.remotes().get(bucket).await.is_ok() {
            let advice = "name the bucket in Cairn, not the source: `cairn migrate status` shows both";
            return Err(AdminError::Invalid(advice.to_owned()));
        }
        return Err(AdminError::NotFound(Entity::Bucket(bucket.to_owned())));
    };
    present_or_ended(&by.model, found)
        .ok_or_else(|| AdminError::NotFound(Entity::Named("migration into the bucket", bucket.to_owned())))
}

fn present_or_ended(model: &Model, bucket: Arc<Bucket>) -> Option<Attached> {
    let migration = bucket.migration().cloned().or_else(|| bucket.ended_migration().map(Arc::new))?;
    Some(Attached { model: model.clone(), bucket, migration })
}

pub(super) fn source_text(migration: &Migration) -> String {
    match migration.source_prefix.as_str() {
        "" => migration.source.to_string(),
        prefix => format!("{}/{}", migration.source, printable(prefix)),
    }
}

pub(super) fn options_of(migration: &Migration) -> Vec<String> {
    if let Some(restore) = &migration.restore {
        return ["restore".to_owned()]
            .into_iter()
            .chain(restore.until.map(|until| format!("--until {until}")))
            .collect();
    }
    let flags =
        [(migration.latest_only, "--latest-only"), (migration.acls, "--acls"), (migration.write_back, "--write-back")];
    let given = flags.into_iter().filter(|(is_given, _)| *is_given).map(|(_, flag)| flag.to_owned());
    let given = given.chain(migration.exclude.iter().map(|pattern| format!("--exclude '{pattern}'")));
    given.chain(migration.since.map(|since| format!("--since {since}"))).collect()
}

impl MigrationList {
    pub(super) async fn read(by: &Administrator, attached: &Attached) -> Result<Self, AdminError> {
        Self::of(by, attached, &attached.ledger().read().await?).await
    }

    pub(super) async fn of(by: &Administrator, attached: &Attached, progress: &Progress) -> Result<Self, AdminError> {
        Self { migrations: vec![MigrationLine::read(attached, progress).await?], notes: Vec::new() }.completed(by).await
    }

    /// Sorts the lines, and adds the problem that no process runs the job.
    #[boxed]
    pub(super) async fn completed(self, by: &Administrator) -> Result<Self, AdminError> {
        let Self { mut migrations, mut notes } = self;
        if migrations.iter().any(|line| line.hidden.keys > 0)
            && by.model.metadata().format(ShardId::ROOT, deadline(&by.model)).await?.format < HIDDEN_COPIES_FORMAT
        {
            notes.push(UNMARKED_COPIES.to_owned());
        }
        migrations.sort_by(|one, other| one.bucket.cmp(&other.bucket));
        let has_replicator = by.model.sources().is_only_process
            || by.ask(GetOpenSessions).await?.sessions.iter().any(|open| open.row.purpose == REPLICATOR_PURPOSE);
        let doubt = by.model.metadata().doubts(deadline(&by.model)).await?.about_deletion();
        let problem = match (by.ask(GetJobOrders).await?.of(JOB).paused, doubt) {
            (true, _) => "the job is paused for all buckets: run `cairn admin job resume migrate`".to_owned(),
            (false, Some(doubt)) => format!("the passes wait, because {doubt}"),
            (false, None) if has_replicator => return Ok(Self { migrations, notes }),
            (false, None) => "no replicator runs: start `cairn replicator`".to_owned(),
        };
        for line in migrations.iter_mut().filter(|line| !line.state.has_ended() && !line.state.needs_resume()) {
            (line.problem, line.seconds_left) = (Some(problem.clone()), None);
        }
        Ok(Self { migrations, notes })
    }
}

impl MigrationState {
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Finished | Self::Cancelled)
    }

    /// Returns whether no pass runs until the operator acts.
    pub fn needs_resume(self) -> bool {
        matches!(self, Self::Paused | Self::Suspended | Self::Stopped)
    }

    fn of(attached: &Attached, control: &Control) -> Self {
        let (migration, is_detached) = (&attached.migration, attached.bucket.migration().is_none());
        match (migration.phase, control.pass.stage) {
            _ if is_detached && migration.ending == Some(Ending::Finished) => Self::Finished,
            _ if is_detached => Self::Cancelled,
            _ if migration.is_suspended() => Self::Suspended,
            (Phase::Starting, _) => Self::Starting,
            (Phase::Detaching, _) | (_, Stage::Detaching) => Self::Detaching,
            _ if control.stopped.is_some() => Self::Stopped,
            _ if migration.paused && control.pass.is_finishing() => Self::Paused,
            (Phase::Auditing, _) | (_, Stage::Verifying | Stage::Confirming) => Self::Verifying,
            _ if migration.paused => Self::Paused,
            (phase, _) if phase == Phase::Finishing || control.pass.is_finishing() => Self::Finishing,
            _ if control.held_removals > 0 => Self::Held,
            _ if control.complete_pass == 0 => Self::Copying,
            _ => Self::Following,
        }
    }
}

impl MigrationLine {
    #[boxed]
    pub(super) async fn read(attached: &Attached, progress: &Progress) -> Result<Self, MetadataError> {
        let write_back_status = write_back::status(attached).await?;
        let line = Self::of(attached, progress);
        if line.state == MigrationState::Suspended {
            return Ok(Self { problem: attached.suspension(), write_back_status, ..line });
        }
        if !line.state.has_ended() && attached.is_disabled().await {
            let problem = Some(PAUSE_REASON.to_owned());
            return Ok(Self { state: MigrationState::Paused, problem, seconds_left: None, write_back_status, ..line });
        }
        let trouble = write_back_status.as_ref().and_then(|status| write_back::trouble(status, &line.bucket));
        let problem = line.problem.clone().into_iter().chain(trouble).reduce(|own, other| format!("{own}; {other}"));
        Ok(Self { problem, write_back_status, ..line })
    }

    fn of(attached: &Attached, progress: &Progress) -> Self {
        let (migration, control, bucket) = (&attached.migration, &progress.control, attached.name());
        let (state, copied, done) = (MigrationState::of(attached, control), progress.copied(), progress.walked());
        // The source can have grown since it was counted.
        let total = control.total.map(|total| done.plus(total.minus(done)));
        let is_walking = matches!(control.pass.stage, Stage::Copying | Stage::Verifying | Stage::Confirming)
            && !state.needs_resume();
        let now = attached.model.context().clock.wall();
        let speed = control.pass.samples.first().filter(|_| is_walking).map(|sample| Speed::since(sample, done, now));
        let rate = speed.map(Speed::per_second).unwrap_or_default();
        // The last complete pass speaks until the present one has found more.
        let so_far = progress.findings();
        let has_more = so_far.set_aside + so_far.conflicts > control.findings.set_aside + control.findings.conflicts;
        let findings = if has_more { &so_far } else { &control.findings };
        let proof = serde_json::from_slice::<Summary>(&control.proof).ok();
        Self {
            prefix: migration.prefix.clone(),
            source: source_text(migration),
            state,
            problem: progress.trouble(&bucket),
            started: migration.started.to_string(),
            ended: migration.ended.map(|at| at.to_string()),
            write_back: attached.writes_back(),
            write_back_status: None,
            options: options_of(migration),
            pass: control.pass.number,
            complete_pass: control.complete_pass,
            last_pass_ended: control.completed.map(|at| at.to_string()),
            copied_versions: copied.versions,
            copied_bytes: copied.bytes,
            removed_versions: progress.removed_versions(),
            done_versions: done.versions,
            done_bytes: done.bytes,
            total_versions: total.map(|total| total.versions),
            total_bytes: total.map(|total| total.bytes),
            versions_per_second: rate.versions,
            bytes_per_second: rate.bytes,
            seconds_left: speed
                .filter(|_| control.problem.is_none())
                .and_then(|speed| speed.seconds_for(total?.minus(done))),
            set_aside: findings.set_aside,
            conflicts: findings.conflicts,
            held_removals: control.held_removals,
            hidden: if migration.ending.is_none() { control.hidden.into() } else { HiddenCopies::default() },
            needs_hidden_choice: control.needs_hidden_choice && migration.ending.is_none(),
            failures: findings.failures.iter().map(FailedKey::of).collect(),
            bytes_per_second_limit: migration.bytes_per_second,
            requests_per_second_limit: migration.requests_per_second,
            proof_is_outdated: proof.as_ref().is_some_and(|proof| proof.equal)
                && (control.is_proof_outdated || has_more),
            proof,
            bucket,
        }
    }
}

impl FailedKey {
    fn of(failure: &Failure) -> Self {
        let kind = if failure.is_conflict { "conflict" } else { "set-aside" };
        Self { key: failure.key.clone(), kind: kind.to_owned(), reason: failure.reason.clone() }
    }
}

#[derive(Clone, Copy)]
struct Speed {
    amount: Amount,
    seconds: f64,
}

impl Speed {
    fn since(sample: &(UnixMillis, Amount), done: Amount, now: UnixMillis) -> Self {
        Self { amount: done.minus(sample.1), seconds: now.since(sample.0).as_secs_f64().max(1.0) }
    }

    fn per_second(self) -> Amount {
        let rate = |count: u64| (count as f64 / self.seconds).round() as u64;
        Amount { versions: rate(self.amount.versions), bytes: rate(self.amount.bytes) }
    }

    fn seconds_for(self, left: Amount) -> Option<u64> {
        let work = |amount: Amount| amount.versions as f64 + amount.bytes as f64 / BYTES_PER_WORK as f64;
        (self.amount.versions > 0).then(|| (self.seconds * work(left) / work(self.amount)).ceil() as u64)
    }
}
