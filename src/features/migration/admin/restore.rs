//! `migration/restore`: brings objects back from a backup, by a migration that copies no setting and finishes itself.

use cairn_catalog::format::BACKUP_RESTORE_FORMAT;
use cairn_catalog::rows::{MigrationId, VersioningMode};
use cairn_model::Model;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Perform};
use cairn_model::buckets::{BackupRetention, Bucket, Migration, Phase, Restore};
use cairn_model::failover::{is_copy, standing};
use cairn_remotes::xml::Element;
use cairn_remotes::{BucketIdentity, CallError, Fault, ListQuery, RemoteBucket, Versions};
use cairn_replication::remote::{self, Inflow, obstacle_to_migration};
use cairn_replication::rules::Rule;
use cairn_runtime::boxed;
use cairn_s3::header::parse_iso_date;
use cairn_s3::lock::{DefaultRetention, ObjectLockConfiguration};
use cairn_sources::S3Address;
use cairn_types::UnixMillis;
use serde::{Deserialize, Serialize};

use super::orders::{FinishMigration, Limits};
use super::selection::{Chosen, Selection, unusable};
use super::start::obstacle_in;
use super::status::{MigrationList, source_text};
use crate::buckets::create;
use crate::identity::pin_at_start;
use crate::phases::{Attached, rules_of};
use crate::settings::{SourceSettings, unborn_bucket};

/// Stores the restore together with the order to finish it, and returns at once. A repeat joins a restore that is under
/// way, and orders the end again if the last attempt had findings.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestoreBackup {
    /// `REMOTE/BUCKET` or `REMOTE/BUCKET/PREFIX`.
    pub source: String,
    /// `BUCKET`, or `BUCKET/PREFIX` to replace the backup's prefix in each key. The default is the backup's own name.
    pub target: Option<String>,
    /// Restores the state at this time, such as `2024-05-01T10:00:00Z`.
    pub until: Option<String>,
    /// The owner of the bucket. The default is the caller's account.
    pub account: Option<AccountReference>,
    /// 0 means no limit.
    pub bytes_per_second: Option<u64>,
    pub requests_per_second: Option<u64>,
}

/// The settings of the backup's bucket that decide what a restore can do.
struct Backup {
    /// `None` if the remote's key may not read the setting.
    is_versioned: Option<bool>,
    has_lock: bool,
    default_retention: Option<DefaultRetention>,
}

impl Perform for RestoreBackup {
    type Answer = MigrationList;

    fn about(&self) -> String {
        self.selection().about()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        by.require_format(BACKUP_RESTORE_FORMAT, "restores from a backup").await?;
        let limits = Limits { bytes: self.bytes_per_second, requests: self.requests_per_second }.checked()?;
        let model = &by.model;
        let mut chosen = self.choose(by).await?;
        let notes = check(model, &mut chosen).await?;
        if chosen.bucket.as_ref().is_none_or(|bucket| bucket.migration().is_none()) {
            let target = chosen.bucket.as_ref().map(|bucket| bucket.id);
            pin_at_start(model, &mut chosen.migration, target).await?;
        }
        let Chosen { name, owner, migration, .. } = chosen;
        let bucket = create(model, &name, &owner).await?;
        if let Some(obstacle) = obstacle_in(model, &bucket, &migration) {
            return Err(AdminError::Refused(obstacle));
        }
        let mut attached = match Attached::of(model, bucket.clone()) {
            Some(attached) => attached,
            None => Attached::new(model, bucket, migration).await?,
        };
        attached.change(&|stored| limits.apply(stored)).await?;
        let stored = format!("the restore into {} is stored", attached.name());
        let list = run(by, attached).await.map_err(|error| error.after(stored))?;
        Ok(MigrationList { notes, ..list })
    }
}

impl RestoreBackup {
    /// Lets the objects keep their keys unless the target has a slash. So `backup/copy/cat.jpg photos` restores one key.
    fn selection(&self) -> Selection {
        let prefix = self.source.splitn(3, '/').nth(2).unwrap_or_default();
        let with_prefix =
            |target: &String| if target.contains('/') { target.clone() } else { format!("{target}/{prefix}") };
        Selection {
            source: self.source.clone(),
            target: self.target.as_ref().map(with_prefix),
            account: self.account.clone(),
            ..Selection::default()
        }
    }

    async fn choose(&self, by: &Administrator) -> Result<Chosen, AdminError> {
        let no_backup = || AdminError::Invalid("name a bucket on an S3 remote, as in backup/photos".to_owned());
        let until = self.until.as_deref().map(time_of).transpose()?;
        if self.source.split_once('/').is_none_or(|(remote, path)| remote.is_empty() || path.is_empty()) {
            return Err(no_backup());
        }
        let mut chosen = self.selection().resolve(by).await?.pop().ok_or_else(no_backup)?;
        if !chosen.migration.source.is_s3() {
            return Err(no_backup());
        }
        // A restore continues no earlier migration: the copies of that one count as the bucket's own objects.
        chosen.migration.id = MigrationId { number: by.model.context().entropy.u64().max(1) };
        chosen.migration.first_started = chosen.migration.started;
        chosen.migration.restore = Some(Restore { until, ..Restore::default() });
        Ok(chosen)
    }
}

fn time_of(text: &str) -> Result<UnixMillis, AdminError> {
    parse_iso_date(text).or_else(|| parse_iso_date(&format!("{text}T00:00:00Z"))).ok_or_else(|| {
        AdminError::Invalid(format!(
            "{text:?} is not a date such as 2024-05-01, or a time such as 2024-05-01T10:00:00Z"
        ))
    })
}

/// Completes the start, and orders the last pass unless it is under way.
#[boxed]
async fn run(by: &Administrator, mut attached: Attached) -> Result<MigrationList, AdminError> {
    if attached.migration.phase == Phase::Starting && !attached.migration.is_suspended() {
        attached.complete_start(&SourceSettings::default()).await?;
    }
    let progress = attached.ledger().read().await?;
    if progress.control.pass.is_finishing() && progress.control.stopped.is_none() && !attached.migration.paused {
        return MigrationList::of(by, &attached, &progress).await;
    }
    let list = FinishMigration { bucket: attached.name(), ..FinishMigration::default() }.perform(by).await?;
    by.model.replication().wake_replicator();
    Ok(list)
}

/// Refuses a restore that cannot work, and completes its options. Returns the notes for the operator.
#[boxed]
async fn check(model: &Model, chosen: &mut Chosen) -> Result<Vec<String>, AdminError> {
    let migration = &chosen.migration;
    let from = source_text(migration);
    let refused = |reason: &dyn std::fmt::Display| AdminError::Refused(format!("cannot restore {from}: {reason}"));
    let unborn = unborn_bucket(&chosen.name, &chosen.owner);
    let bucket = chosen.bucket.as_deref().unwrap_or(&unborn);
    let address = migration.source.as_s3().expect("a restore has an S3 source");
    if let Some(obstacle) = obstacle_in(model, bucket, migration).or_else(|| write_back_to(bucket, address)) {
        return Err(refused(&obstacle));
    }
    if is_copy(bucket) {
        standing(model, &chosen.owner).await?.require_home().map_err(|error| refused(&error))?;
    }
    let remote = model.remotes().bucket(&address.remote, &address.bucket).await.map_err(unusable)?;
    let own = BucketIdentity { cluster: model.replication().cluster, bucket: bucket.id };
    if remote.identity().await.map_err(|error| refused(&error))? == Some(own) {
        return Err(refused(&"the backup is this bucket itself"));
    }
    let first = ListQuery { prefix: &migration.source_prefix, versions: Versions::All, max: 1, ..ListQuery::default() };
    let page = remote.list(first, None).await.map_err(|error| refused(&error))?;
    if page.entries.is_empty() && page.next.is_none() {
        return Err(refused(&"the backup has no object there"));
    }
    let backup = Backup::read(&remote).await.map_err(|error| refused(&error))?;
    let restore = Restore {
        until: migration.restore.as_ref().and_then(|restore| restore.until),
        skips_target: chosen.bucket.is_some() && would_loop(model, bucket, migration, address).await?,
        backup_retention: backup.retention_unlike(bucket).map(BackupRetention::of),
        ..Restore::default()
    };
    let created = chosen
        .bucket
        .is_none()
        .then(|| format!("{} is a new, private bucket. A restore copies no setting", chosen.name.name.as_str()));
    let old = &migration.source_prefix;
    let new = &migration.prefix;
    let renamed = (old != new).then(|| format!("the backup's key {old}x comes back as {new}x"));
    let notes = created.into_iter().chain(renamed).chain(notes(&backup, bucket, address, &restore)).collect();
    chosen.migration.restore = Some(restore);
    Ok(notes)
}

fn rules_to(bucket: &Bucket, backup: &S3Address) -> Vec<Rule> {
    let destination = remote::address(&backup.remote, &backup.bucket);
    rules_of(bucket).rules.into_iter().filter(|rule| rule.destination == destination && rule.s3.is_enabled()).collect()
}

/// A write-back rule maps keys in its own way, and would let a restore change the old store.
fn write_back_to(bucket: &Bucket, backup: &S3Address) -> Option<String> {
    let (name, S3Address { remote, bucket: there, .. }) = (crate::buckets::name_of(bucket), backup);
    rules_to(bucket, backup).iter().any(|rule| rule.options.write_back.is_some()).then(|| {
        format!(
            "{name} still writes back there. Restore into another bucket, or first run `cairn admin replication \
             disable {name} --to {remote}/{there}`"
        )
    })
}

/// Returns whether a rule would send each restored object to a new key within the restored part of the backup.
async fn would_loop(
    model: &Model,
    bucket: &Bucket,
    migration: &Migration,
    backup: &S3Address,
) -> Result<bool, AdminError> {
    let local_prefix = migration.prefix.as_str();
    let remote_prefix = migration.source_prefix.as_str();
    let inflow = Inflow { remote: &backup.remote, bucket: &backup.bucket, local_prefix, remote_prefix };
    let is_inside = local_prefix != remote_prefix && local_prefix.starts_with(remote_prefix);
    Ok(is_inside && obstacle_to_migration(model.replication(), bucket.id, inflow).await?.is_some())
}

impl Backup {
    async fn read(remote: &RemoteBucket) -> Result<Self, CallError> {
        let shown = async |name| match remote.document(name).await {
            Err(error) if error.fault() == Fault::Refused => Ok(None),
            document => document.map(|document| Some(document.unwrap_or_default())),
        };
        let has_status = |text: String| Element::parse(&text).is_some_and(|root| root.value("Status").is_some());
        let is_versioned = shown("versioning").await?.map(has_status);
        let lock = shown("object-lock").await?.and_then(|text| ObjectLockConfiguration::parse(text.as_bytes()).ok());
        Ok(Self {
            is_versioned,
            has_lock: lock.is_some(),
            default_retention: lock.and_then(|lock| lock.default_retention),
        })
    }

    /// Returns the backup's default retention. If the bucket has the same, the originals had that retention too.
    fn retention_unlike(&self, bucket: &Bucket) -> Option<DefaultRetention> {
        let own = bucket.document("object-lock").and_then(|text| ObjectLockConfiguration::parse(text).ok());
        self.default_retention.filter(|default| own.and_then(|own| own.default_retention) != Some(*default))
    }
}

/// Says what comes back, and what does not.
fn notes(backup: &Backup, bucket: &Bucket, address: &S3Address, restore: &Restore) -> Vec<String> {
    let name = bucket.access.name.as_str();
    let settings = &bucket.settings;
    let rules = rules_to(bucket, address);
    let is_flat = backup.is_versioned == Some(false);
    let deletes = match rules.iter().map(Rule::selects_markers).max() {
        Some(false) => format!("deleted keys come back, because the rule of {name} sends no deletes to the backup"),
        _ if is_flat => "the backup has no versioning, and so no delete markers: deleted keys come back, unless its \
                         rule has deleted them there"
            .to_owned(),
        Some(true) => "a key that the backup has as deleted stays deleted. To get it back, give --until a time before \
                       its delete"
            .to_owned(),
        None => "a key with a delete marker in the backup stays deleted. If the backup's rule had neither \
                 --delete-markers nor --deletes, deleted keys come back"
            .to_owned(),
    };
    let notes = [
        Some(deletes),
        (is_flat && restore.until.is_some()).then(|| {
            "the backup has only the latest version of each key, so a key that was overwritten after --until does not \
             come back"
                .to_owned()
        }),
        (backup.is_versioned != Some(false) && settings.versioning == VersioningMode::Off).then(|| {
            format!(
                "{name} has no versioning, so it gets one version of each key. For the history, restore into a bucket \
                 with versioning"
            )
        }),
        (backup.has_lock && !settings.object_lock)
            .then(|| format!("{name} has no object lock, so the objects come back without their locks")),
        (restore.backup_retention.is_some() && settings.object_lock)
            .then(|| "locks come back, except for a retention that equals the backup's default".to_owned()),
        restore.skips_target.then(|| {
            format!("{name} replicates to the backup, so the backup's keys below the target's prefix are left out")
        }),
    ];
    notes.into_iter().flatten().collect()
}
