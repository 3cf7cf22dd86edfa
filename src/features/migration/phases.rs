//! Attaches a source to a bucket, and detaches it. A command begins each change, and after a crash the job repeats it.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::{BucketScope, KeepTombstones, SetBucketDocument};
use cairn_catalog::query::VersionCursor;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, SOURCE_DOCUMENT};
use cairn_imports::progress::Division;
use cairn_metadata::{DeletionPermit, MetadataError, Route, set_bucket_document};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_model::buckets::{Bucket, ENDED_MIGRATION_DOCUMENT, Ending, Migration, Phase};
use cairn_objects::{ArrivalError, ObjectError};
use cairn_replication::remote::{WriteBackRule, add_write_back};
use cairn_replication::rules::{self, Rules};
use cairn_runtime::boxed;
use cairn_s3::replication::Switch;
use cairn_sources::SourceAddress;
use cairn_types::record::Record;

use crate::buckets::{deadline, load, name_of};
use crate::limits::CHANGE_ATTEMPTS_MAX;
use crate::progress::{Ledger, Progress};
use crate::settings::{self, SourceSettings};

/// A bucket with its migration, as they were read.
#[derive(Clone)]
pub(crate) struct Attached {
    pub(crate) model: Model,
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) migration: Arc<Migration>,
}

impl Attached {
    /// Returns whether the passes wait because the bucket's account is disabled.
    pub(crate) async fn is_disabled(&self) -> bool {
        self.model.is_paused(&self.bucket.access.owner).await
    }

    pub(crate) fn of(model: &Model, bucket: Arc<Bucket>) -> Option<Self> {
        Some(Self { model: model.clone(), migration: Arc::clone(bucket.migration()?), bucket })
    }

    /// Stores the migration of a bucket that has none.
    #[boxed]
    pub(crate) async fn new(model: &Model, bucket: Arc<Bucket>, migration: Migration) -> Result<Self, AdminError> {
        let mut attached = Self { model: model.clone(), bucket, migration: Arc::new(migration) };
        attached.put(SOURCE_DOCUMENT, Some(&attached.migration)).await?;
        attached.reload().await.map(|()| attached)
    }

    /// Says why a suspended migration waits, and how the operator ends the wait.
    pub(crate) fn suspension(&self) -> Option<String> {
        let name = self.name();
        let source = &self.migration.source;
        self.migration.is_suspended().then(|| {
            format!(
                "the metadata was restored, so {name} serves only the objects that it has, and may be incomplete. If \
                 the migration had ended, run `cairn migrate cancel {name}`, which keeps the copies. If {source} is \
                 still in use, run `cairn migrate resume {name}`"
            )
        })
    }

    pub(crate) fn name(&self) -> String {
        name_of(&self.bucket)
    }

    /// Returns whether an enabled rule sends the changes of clients to the source. It can stem from an earlier start.
    pub(crate) fn writes_back(&self) -> bool {
        rules_of(&self.bucket).rules.iter().any(|rule| {
            rule.s3.status == Switch::Enabled
                && rule.options.write_back.as_ref().is_some_and(|back| back.migration == self.migration.id)
        })
    }

    /// Returns the places as the operator's commands write them.
    pub(crate) fn ledger(&self) -> Ledger<'_> {
        Ledger { model: &self.model, bucket: self.bucket.id, migration: &self.migration, epoch: 0 }
    }

    /// Applies `edit` to the newest document.
    #[boxed]
    pub(crate) async fn change(&mut self, edit: &(dyn Fn(&mut Migration) + Sync)) -> Result<(), AdminError> {
        for _ in 0..CHANGE_ATTEMPTS_MAX {
            let mut migration = Migration::clone(&self.migration);
            edit(&mut migration);
            if migration == *self.migration {
                return Ok(());
            }
            match self.put(SOURCE_DOCUMENT, Some(&migration)).await {
                Ok(()) => return self.reload().await,
                Err(AdminError::Changed(_)) => self.reload().await?,
                Err(error) => return Err(error),
            }
        }
        Err(self.overtaken())
    }

    /// Moves on from the phase that was read, unless somebody else has.
    pub(crate) async fn enter(&mut self, phase: Phase) -> Result<(), AdminError> {
        let read = self.migration.phase;
        self.change(&|migration| migration.phase = if migration.phase == read { phase } else { migration.phase }).await
    }

    /// Does the work of the phase `Starting`. Returns the notes about the settings.
    #[boxed]
    pub(crate) async fn complete_start(&mut self, source: &SourceSettings) -> Result<Vec<String>, AdminError> {
        self.reload_in_phase().await?;
        let notes = settings::copy(&self.model, &self.bucket, &self.migration, source).await?.notes();
        if let (true, SourceAddress::S3(address)) = (self.migration.write_back, &self.migration.source) {
            let rule = WriteBackRule {
                remote: address.remote.clone(),
                bucket: address.bucket.clone(),
                migration: self.migration.id,
                local_prefix: self.migration.prefix.clone(),
                remote_prefix: self.migration.source_prefix.clone(),
            };
            let added = add_write_back(self.model.replication(), self.bucket.id, &rule).await;
            added.map_err(|error| AdminError::Refused(format!("cannot add the rule for --write-back: {error}")))?;
        }
        self.reload_in_phase().await?;
        self.tell_shards().await?;
        self.enter(Phase::Running).await.map(|()| notes)
    }

    /// Detaches the source in the background. This drops the tombstones and the unfinished copies.
    pub(crate) async fn finish(&mut self, _permit: &DeletionPermit) -> Result<(), AdminError> {
        self.end(Ending::Finished).await
    }

    /// Detaches the source on the operator's order. Every complete copy stays.
    pub(crate) async fn cancel(&mut self) -> Result<(), AdminError> {
        self.end(Ending::Cancelled).await
    }

    /// Detaches the source. A migration that is ending already keeps its first `ending`.
    #[boxed]
    async fn end(&mut self, ending: Ending) -> Result<(), AdminError> {
        let progress = self.ledger().read().await?;
        let (outcome, now) = (outcome_of(progress.clone()), self.model.context().clock.wall());
        let detach = |migration: &mut Migration| {
            if migration.ending.is_none() {
                (migration.phase, migration.ending, migration.ended) = (Phase::Detaching, Some(ending), Some(now));
                migration.outcome = outcome.clone();
            }
            // After a crash, the job must be able to complete the end.
            if migration.is_suspended() && migration.phase == Phase::Detaching {
                migration.resume();
            }
        };
        self.change(&detach).await?;
        let mut ended = Migration { phase: Phase::Detaching, ..Migration::clone(&self.migration) };
        ended.resume();
        if self.migration.phase == Phase::Auditing {
            ended.outcome = outcome;
        } else {
            self.clean_up().await?;
        }
        if self.bucket.ended_migration().as_ref() != Some(&ended) {
            self.put(ENDED_MIGRATION_DOCUMENT, Some(&ended)).await?;
            self.reload_in_phase().await?;
        }
        let places = self.ledger().read().await?.places;
        self.put(SOURCE_DOCUMENT, None).await?;
        for (part, row) in places.0 {
            // A place that stays behind does no harm: later migrations ignore it, and it goes with the bucket.
            let _ = self.ledger().put(part, row.version, Bytes::new()).await;
        }
        Ok(())
    }

    async fn clean_up(&mut self) -> Result<(), AdminError> {
        self.tell_shards().await?;
        self.abort_uploads().await.map_err(|error| match error {
            ArrivalError::NoSuchUpload | ArrivalError::Object(ObjectError::Bucket(_)) => self.overtaken(),
            other => AdminError::Refused(format!("cannot remove the unfinished copies: {other}")),
        })?;
        if self.migration.ending == Some(Ending::Finished) {
            settings::start_lifecycle(&self.model, &self.bucket, &self.migration).await?;
        }
        self.reload_in_phase().await
    }

    /// Makes all shards keep tombstones while the migration starts, and stop while it ends. A cancel leaves the
    /// existing ones, and the next start drops them unless it inherits the id.
    #[boxed]
    async fn tell_shards(&self) -> Result<(), AdminError> {
        let (model, keep) = (&self.model, self.migration.phase == Phase::Starting);
        let leaves_rows = match self.migration.ending {
            Some(ending) => ending == Ending::Cancelled,
            None => self.bucket.ended_migration().is_some_and(|ended| ended.id == self.migration.id),
        };
        let scope = BucketScope { bucket: self.bucket.id, config_version: self.bucket.config_version };
        for shard in model.metadata().shards_of_bucket(scope.bucket, deadline(model)).await? {
            let command = KeepTombstones { scope, keep, leaves_rows, ..KeepTombstones::default() };
            match model.objects().session().submit(Route::Shard(shard), command, deadline(model)).await {
                Err(MetadataError::Refused(Refusal::StaleConfiguration(_))) => return Err(self.overtaken()),
                told => told?,
            }
        }
        Ok(())
    }

    /// Frees the parts of large versions whose copy has not ended.
    #[boxed]
    async fn abort_uploads(&self) -> Result<(), ArrivalError> {
        let (objects, view, mut from) = (self.model.objects(), self.bucket.view(), VersionCursor::start());
        while !from.is_end() {
            let page = objects.list_arriving_uploads(&view, &from).await?;
            for upload in page.entries {
                if upload.row.source == BucketAddress::default() {
                    objects.abort_arriving_upload(&view, &upload.name, upload.row.upload).await?;
                }
            }
            from = page.next;
        }
        Ok(())
    }

    /// Sets or removes a document, unless the configuration has changed since it was read.
    async fn put(&self, name: &str, migration: Option<&Migration>) -> Result<(), AdminError> {
        let change = SetBucketDocument {
            bucket: self.bucket.id,
            expected: self.bucket.config_version,
            sub_resource: name.to_owned(),
            document: migration.map(Migration::encode),
            ..SetBucketDocument::default()
        };
        match set_bucket_document(self.model.objects().session(), change, deadline(&self.model)).await {
            Err(MetadataError::Refused(
                Refusal::ConfigurationChanged { .. } | Refusal::StaleConfiguration(_) | Refusal::VersionDiffers(_),
            )) => Err(self.overtaken()),
            stored => Ok(stored.map(drop)?),
        }
    }

    /// Reads the bucket again. Fails if this migration has left it.
    async fn reload(&mut self) -> Result<(), AdminError> {
        let found = Self::of(&self.model, load(&self.model, self.bucket.id).await?);
        let same = found.filter(|found| found.migration.started == self.migration.started);
        *self = same.ok_or_else(|| self.overtaken())?;
        Ok(())
    }

    async fn reload_in_phase(&mut self) -> Result<(), AdminError> {
        let phase = self.migration.phase;
        self.reload().await?;
        if self.migration.phase == phase { Ok(()) } else { Err(self.overtaken()) }
    }

    fn overtaken(&self) -> AdminError {
        AdminError::Changed(Entity::Bucket(self.name()))
    }
}

pub(crate) fn rules_of(bucket: &Bucket) -> Rules {
    bucket.document(rules::DOCUMENT).and_then(|document| Rules::decode(document).ok()).unwrap_or_default()
}

/// Returns the counts that outlive the places. Every lookup of the bucket reads them, so the ranges are left out.
fn outcome_of(mut progress: Progress) -> Bytes {
    progress.close_pass();
    (progress.control.division, progress.control.held_removals) = (Division::default(), 0);
    progress.control.encode()
}
