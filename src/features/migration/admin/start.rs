//! `migration/start`: checks all chosen buckets, and only then creates them and attaches their sources.

use bytes::Bytes;
use cairn_catalog::format::LOCK_CONSENT_FORMAT;
use cairn_catalog::query::ListPosition;
use cairn_imports::progress::Control;
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_model::buckets::{Bucket, Ending, LockConsent, Migration, Phase};
use cairn_model::failover::{is_copy, standing};
use cairn_model::{Model, unfinished_upgrade};
use cairn_objects::ListRequest;
use cairn_remotes::BucketIdentity;
use cairn_replication::remote::{self, Inflow, obstacle_to_migration};
use cairn_runtime::boxed;
use cairn_sources::SourceAddress;
use cairn_types::record::Record;
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};

use super::orders::Limits;
use super::selection::{AFTER_FINISH, Chosen, Selection, has_same_places, unusable};
use super::status::{MigrationLine, MigrationList, options_of, source_text};
use crate::ProofError;
use crate::buckets::{create, name_of};
use crate::identity;
use crate::limits::BUCKETS_AT_ONCE;
use crate::phases::{Attached, rules_of};
use crate::settings::{self, Effect, SourceSettings};
use crate::write_back;

/// A repeat with the same options completes an interrupted start, and otherwise changes only the limits.
#[derive(Serialize, Deserialize, Clone, Default)]
#[serde(deny_unknown_fields)]
pub struct StartMigration {
    pub selection: Selection,
    /// Sends the writes and deletes of clients to the source.
    #[serde(default)]
    pub write_back: bool,
    /// Also starts where a migration has finished. Keys that clients have deleted in Cairn then come back.
    #[serde(default)]
    pub again: bool,
    /// The limits apply to each bucket. 0 means no limit.
    pub bytes_per_second: Option<u64>,
    pub requests_per_second: Option<u64>,
    /// Lets an existing bucket get the source's object lock and default retention, which cannot be undone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_effects: bool,
}

pub(super) struct Examined {
    settings: SourceSettings,
    pub(super) effects: Vec<Effect>,
}

struct Checked {
    chosen: Chosen,
    settings: SourceSettings,
    /// Says why the right to write at the source is still in doubt.
    doubt: Option<String>,
}

impl Perform for StartMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        self.selection.about()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let limits = self.limits()?;
        let (model, mut list, mut checks) = (&by.model, MigrationList::default(), Vec::new());
        let all = self.chosen(by).await?;
        let takes_all = self.selection.names_all_buckets();
        let reasons: Vec<_> = all.iter().map(|chosen| self.reason_to_leave_out(model, chosen, takes_all)).collect();
        let reasons: Vec<_> = stream::iter(reasons).buffered(BUCKETS_AT_ONCE).try_collect().await?;
        for (chosen, reason) in all.into_iter().zip(reasons) {
            match reason {
                Some(note) => list.notes.push(note),
                None => {
                    list.notes.extend(chosen.doubts());
                    checks.push(self.check(by, chosen));
                }
            }
        }
        let checked: Vec<_> = stream::iter(checks).buffered(BUCKETS_AT_ONCE).try_collect().await?;
        let starts: Vec<_> = checked.into_iter().map(|checked| start(model, checked, limits)).collect();
        // A failure does not cut the other starts short.
        for started in stream::iter(starts).buffered(BUCKETS_AT_ONCE).collect::<Vec<_>>().await {
            let (line, notes) = started?;
            list.notes.extend(notes.iter().map(|note| format!("{}: {note}", line.bucket)));
            list.migrations.push(line);
        }
        list.completed(by).await
    }
}

impl StartMigration {
    fn limits(&self) -> Result<Limits, AdminError> {
        Limits { bytes: self.bytes_per_second, requests: self.requests_per_second }.checked()
    }

    /// Returns the buckets, each with the migration that it would get.
    #[boxed]
    pub(super) async fn chosen(&self, by: &Administrator) -> Result<Vec<Chosen>, AdminError> {
        let limits = self.limits()?;
        let mut all = self.selection.resolve(by).await?;
        for chosen in &mut all {
            chosen.migration.write_back = self.write_back;
            limits.apply(&mut chosen.migration);
        }
        Ok(all)
    }

    #[boxed]
    async fn check(&self, by: &Administrator, mut chosen: Chosen) -> Result<Checked, AdminError> {
        let Examined { settings, effects } = examine(by, &chosen).await?;
        let locks = effects.iter().any(Effect::locks);
        if locks && !self.accept_effects {
            let texts: Vec<_> = effects.iter().map(|effect| effect.text.as_str()).collect();
            return Err(AdminError::Refused(format!(
                "a migration of {} would lock {} for good: {}. To accept that, add --yes (accept_effects in the admin \
                 API). Or name another target. Nothing was changed",
                source_text(&chosen.migration),
                chosen.name.name.as_str(),
                texts.join("; ")
            )));
        }
        if chosen.bucket.is_some() && unfinished_upgrade(&by.model, LOCK_CONSENT_FORMAT).await?.is_none() {
            chosen.migration.lock_consent = Some(if locks { LockConsent::AtStart } else { LockConsent::Never });
        }
        if chosen.bucket.as_ref().is_none_or(|bucket| bucket.migration().is_none()) {
            let target = chosen.bucket.as_ref().map(|bucket| bucket.id);
            identity::pin_at_start(&by.model, &mut chosen.migration, target).await?;
        }
        let doubt = write_back::try_right(&by.model, &chosen.migration).await?;
        Ok(Checked { chosen, settings, doubt })
    }

    /// Only a start of all buckets leaves some out. A bucket that the operator has named is refused instead.
    #[boxed]
    pub(super) async fn reason_to_leave_out(
        &self,
        model: &Model,
        chosen: &Chosen,
        takes_all: bool,
    ) -> Result<Option<String>, AdminError> {
        let name = chosen.name.name.as_str();
        let present = chosen.bucket.as_ref().and_then(|bucket| bucket.migration());
        let is_repeat = present.is_some_and(|present| present.ending.is_none());
        let left_out = |reason: &str| Ok(Some(format!("{name}: left out, because {reason}")));
        if let Some(other) = present.filter(|present| takes_all && is_repeat && !is_alike(present, &chosen.migration)) {
            return left_out(&format!("it has a migration from {}", words_of(other)));
        }
        if let Some(earlier) = chosen.earlier.as_ref().filter(|_| !self.again && !is_repeat) {
            let (is_same, source) = (has_same_places(earlier, &chosen.migration), source_text(earlier));
            match earlier.ending {
                Some(Ending::Finished) if takes_all && is_same => return left_out("its migration is finished"),
                Some(Ending::Finished) if takes_all => {
                    return left_out(&format!("{source} is finished: start the bucket by name, with --again"));
                }
                Some(Ending::Finished) => {
                    return Err(AdminError::Refused(format!(
                        "the migration of {source} into {name} is finished. With another one, {AFTER_FINISH}. Choose \
                         other keys, or add --again"
                    )));
                }
                _ if takes_all && is_same => return left_out("its migration was cancelled: start it by name"),
                _ if is_emptied(model, chosen, earlier).await? => {
                    let reason = format!(
                        "{name} is empty, and the deletes during its cancelled migration would keep their keys out. To \
                         copy everything, delete the empty bucket first. To keep those deletes, add --again"
                    );
                    return if takes_all { left_out(&reason) } else { Err(AdminError::Refused(reason)) };
                }
                _ => {}
            }
        }
        // A bucket remembers only its last migration, so the chosen one may have finished before that.
        if takes_all
            && !self.again
            && chosen.earlier.as_ref().is_none()
            && let Some(last) = chosen.last_migration()
        {
            return left_out(&format!("it had a migration from {}: start it by name", source_text(&last)));
        }
        Ok(if takes_all { chosen.other_region(model).await } else { None })
    }
}

/// Returns whether the bucket has lost all copies of `earlier`, as it does when a trial is cleaned up.
#[boxed]
async fn is_emptied(model: &Model, chosen: &Chosen, earlier: &Migration) -> Result<bool, ProofError> {
    let had_copies = Control::decode(earlier.outcome.clone()).is_ok_and(|control| control.copied.versions > 0);
    let Some(bucket) = chosen.bucket.as_ref().filter(|_| had_copies) else { return Ok(false) };
    let first = ListRequest { prefix: Bytes::new(), delimiter: Bytes::new(), after: ListPosition::Start, max: 1 };
    Ok(model.objects().list_versions(&bucket.view(), first).await?.entries.is_empty())
}

/// Fails if the bucket cannot take its migration. Changes nothing on either side.
#[boxed]
pub(super) async fn examine(by: &Administrator, chosen: &Chosen) -> Result<Examined, AdminError> {
    let (model, migration) = (&by.model, &chosen.migration);
    let refused = |reason: &dyn std::fmt::Display| {
        AdminError::Refused(format!("cannot migrate {}: {reason}", source_text(migration)))
    };
    let unborn = settings::unborn_bucket(&chosen.name, &chosen.owner);
    let bucket = chosen.bucket.as_deref().unwrap_or(&unborn);
    if let Some(obstacle) = obstacle_in(model, bucket, migration) {
        return Err(refused(&obstacle));
    }
    if is_copy(bucket) {
        standing(model, &chosen.owner).await?.require_home().map_err(|error| refused(&error))?;
    }
    match &migration.source {
        SourceAddress::S3(address) if chosen.bucket.is_some() => {
            let remote = model.remotes().bucket(&address.remote, &address.bucket).await.map_err(unusable)?;
            let own = BucketIdentity { cluster: model.replication().cluster, bucket: bucket.id };
            if remote.identity().await.map_err(|error| refused(&error))? == Some(own) {
                return Err(refused(&"the source is this bucket itself"));
            }
            let inflow = Inflow {
                remote: &address.remote,
                bucket: &address.bucket,
                local_prefix: &migration.prefix,
                remote_prefix: &migration.source_prefix,
            };
            if let Some(obstacle) = obstacle_to_migration(model.replication(), bucket.id, inflow).await? {
                return Err(refused(&obstacle));
            }
        }
        SourceAddress::S3(_) => {}
        _ if migration.write_back => return Err(AdminError::Invalid("--write-back needs an S3 source".to_owned())),
        folder @ SourceAddress::Folder(_) => {
            let advised = |error| refused(&format!("{error} (for a file with a list of URLs, add --urls)"));
            model.sources().check(folder).await.map_err(advised)?;
        }
        other => model.sources().check(other).await.map_err(|error| refused(&error))?,
    }
    let settings =
        SourceSettings::read(model, migration).await.map_err(|error| match error.0.contains("NoSuchBucket") {
            true => refused(&"the source has no bucket of this name (NoSuchBucket)"),
            false => refused(&error),
        })?;
    let preview = settings::preview(model, bucket, migration, &settings).await?;
    if let Some(obstacle) = preview.obstacle() {
        return Err(refused(&obstacle));
    }
    let mut effects = preview.effects;
    effects.extend(migration.write_back.then(Effect::write_back));
    if bucket.migration().is_some() {
        // A repeat changes only the limits.
        effects.clear();
    }
    Ok(Examined { settings, effects })
}

fn is_alike(one: &Migration, other: &Migration) -> bool {
    has_same_places(one, other) && options_of(one) == options_of(other)
}

fn words_of(migration: &Migration) -> String {
    match &options_of(migration)[..] {
        [] => format!("{} without options", source_text(migration)),
        options => format!("{} with {}", source_text(migration), options.join(" ")),
    }
}

/// Returns the reason why `bucket` cannot take the migration.
pub(super) fn obstacle_in(model: &Model, bucket: &Bucket, new: &Migration) -> Option<String> {
    let (name, here) = (name_of(bucket), model.replication().cluster);
    let mut partners = bucket.writer.iter().flat_map(|writer| &writer.partners);
    match bucket.migration() {
        Some(old) if old.ending.is_some() => {
            Some(format!("the last migration of {name} is being detached or verified: try again afterwards"))
        }
        Some(old) if !is_alike(old, new) => Some(format!(
            "{name} has a migration from {}: repeat its places and options, or finish or cancel it first",
            words_of(old)
        )),
        None if new.write_back && has_other_write_back(bucket, new) => Some(format!(
            "{name} still has the write-back of an earlier migration: run `cairn admin replication disable {name} --to \
             {}` first",
            new.source
        )),
        _ if bucket.origin().is_some() || bucket.has_mirror_rules() => {
            Some(format!("run `cairn admin origin unset {name}` first"))
        }
        _ if partners
            .any(|partner| partner.handover.is_some() || partner.is_exclusive && partner.writer.region != here) =>
        {
            Some(format!("another region takes the writes to {name}: start the migration there"))
        }
        _ => None,
    }
}

/// Returns whether a rule stands in the way of the write-back of `new`. A destination takes only one such rule.
fn has_other_write_back(bucket: &Bucket, new: &Migration) -> bool {
    let Some(source) = new.source.as_s3() else { return false };
    let destination = remote::address(&source.remote, &source.bucket);
    let rules = rules_of(bucket).rules.into_iter().filter(|rule| rule.destination == destination);
    rules
        .filter_map(|rule| rule.options.write_back)
        .any(|back| back.migration != new.id || back.local_prefix != new.prefix)
}

#[boxed]
async fn start(model: &Model, checked: Checked, limits: Limits) -> Result<(MigrationLine, Vec<String>), AdminError> {
    let Checked { chosen: Chosen { name, owner, migration, earlier, .. }, settings, doubt } = checked;
    let bucket = create(model, &name, &owner).await?;
    if let Some(obstacle) = obstacle_in(model, &bucket, &migration) {
        return Err(AdminError::Refused(obstacle));
    }
    let started = model.context().clock.wall();
    let first_started = earlier.as_ref().map_or(started, |earlier| earlier.first_started);
    let migration = Migration { started, first_started, ..migration };
    let mut attached = match Attached::of(model, bucket.clone()) {
        Some(attached) => attached,
        None => Attached::new(model, bucket, migration.clone()).await?,
    };
    let update = |stored: &mut Migration| {
        // The URL of a list may have a new signature. An S3 source keeps its pin.
        if !stored.source.is_s3() {
            stored.source = migration.source.clone();
        }
        limits.apply(stored);
    };
    attached.change(&update).await?;
    let mut notes = Vec::new();
    if attached.migration.phase == Phase::Starting && !attached.migration.is_suspended() {
        let done = format!("the migration into {} is stored", attached.name());
        notes = attached.complete_start(&settings).await.map_err(|error| error.after(done))?;
        model.replication().wake_replicator();
        let cancelled = earlier.filter(|earlier| earlier.ending == Some(Ending::Cancelled)).and_then(|old| old.ended);
        notes.extend(cancelled.map(|at| format!("keys that clients have deleted since the cancel at {at} come back")));
    }
    notes.extend(doubt);
    Ok((MigrationLine::read(&attached, &attached.ledger().read().await?).await?, notes))
}
