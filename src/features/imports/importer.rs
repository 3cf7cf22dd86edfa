//! The handle of a migration in one process, and the reads that a plan needs.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::command::BucketScope;
use cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
use cairn_catalog::query::{CursorRange, ListRemovals, ListTombstones, TypedQuery, VersionCursor, WalkVersions};
use cairn_catalog::rows::VersioningMode;
use cairn_metadata::Route;
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Migration};
use cairn_model::delivery::review_mirrored;
use cairn_model::lasting::Lapse;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_remotes::BucketIdentity;
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectHead, Source, SourceError};
use cairn_types::planted::Bug;
use cairn_types::{ObjectKey, RegionNumber};
use futures::future::{join_all, try_join};

use crate::error::ImportError;
use crate::limits::{CLOCK_DOUBT_MILLIS, HEADS_AT_ONCE, KEY_ROWS_MAX};
use crate::plan::{Clues, Fate, KeyPlan, KeySides, RowFate, Rules, has_content_of};
use crate::through::MIRRORED;

/// Imports into a bucket under one version of its configuration. Clones are cheap.
#[derive(Clone)]
pub struct Importer {
    model: Model,
    bucket: Arc<Bucket>,
    migration: Arc<Migration>,
    source: Arc<dyn Source>,
    region: RegionNumber,
}

impl Importer {
    #[boxed]
    pub async fn new(
        model: &Model,
        bucket: Arc<Bucket>,
        migration: Arc<Migration>,
        source: Arc<dyn Source>,
    ) -> Result<Self, ImportError> {
        Ok(Self { region: model.first_region_number().await?, model: model.clone(), bucket, migration, source })
    }

    pub fn model(&self) -> &Model {
        &self.model
    }

    pub fn bucket(&self) -> &Arc<Bucket> {
        &self.bucket
    }

    pub fn migration(&self) -> &Arc<Migration> {
        &self.migration
    }

    pub fn source(&self) -> &Arc<dyn Source> {
        &self.source
    }

    /// Plans a key without any request. An echo can still look like a copy or a conflict: see [`Self::examine`].
    pub fn plan(&self, sides: &KeySides) -> KeyPlan {
        self.rules().plan(sides, &Clues::default())
    }

    /// Plans a key, and asks the source about the versions that could be this bucket's own.
    #[boxed]
    pub async fn examine(&self, sides: &KeySides) -> Result<KeyPlan, ImportError> {
        let plan = self.plan(sides);
        if self.needs_clues(sides, &plan) { self.plan_with_clues(sides, Clues::default()).await } else { Ok(plan) }
    }

    /// Reads this bucket's side of a key.
    #[boxed]
    pub(crate) async fn read_local(&self, key: &ObjectKey) -> Result<KeySides, ImportError> {
        let walk = |CursorRange { scope, from, until, .. }| WalkVersions {
            scope,
            from,
            until,
            max: ENTRIES_PER_QUERY_MAX as u32,
            ..WalkVersions::default()
        };
        let list = |range| ListTombstones { range, ..ListTombstones::default() };
        let (versions, tombstones) = try_join(
            self.read_all(key, walk, |page| (page.entries, page.next)),
            self.read_all(key, list, |page| (page.entries, page.next)),
        )
        .await?;
        Ok(KeySides {
            key: Bytes::copy_from_slice(key.as_bytes()),
            entries: Vec::new(),
            rows: versions.into_iter().map(|version| version.row).collect(),
            tombstones: tombstones.into_iter().map(|tombstone| tombstone.row).collect(),
            ..KeySides::default()
        })
    }

    /// Reads both sides of a key. The source comes last, so that its listing is at least as new as every copy.
    #[boxed]
    pub async fn read_key(&self, key: &ObjectKey) -> Result<KeySides, ImportError> {
        let local = self.read_local(key).await?;
        let Some(key) = self.migration.source_key(key.as_str()) else { return Ok(local) };
        Ok(KeySides { entries: self.source.versions_of(&key, self.migration.versions()).await?, ..local })
    }

    /// Describes exactly the listed version.
    #[boxed]
    pub async fn head(&self, entry: &Entry) -> Result<ObjectHead, ImportError> {
        Ok(self.head_of(entry).await?)
    }

    pub(crate) async fn head_of(&self, entry: &Entry) -> Result<ObjectHead, SourceError> {
        let head = self.source.head(entry.name()?).await?;
        let is_same = head.etag.eq_ignore_ascii_case(&entry.etag)
            && head.size == entry.size
            && entry.version_id.as_ref().is_none_or(|id| *id == head.version_id);
        if is_same || !self.is_s3() { Ok(head) } else { Err(SourceError::Changed) }
    }

    /// Refuses a mirror rule's copy if the bucket's policy denies it now. An administrator has ordered all other
    /// imports, so no policy is asked for them.
    pub(crate) async fn require_right(&self, key: &ObjectKey) -> Result<(), ImportError> {
        if self.migration.id != MIRRORED || Bug::MirrorIgnoresDeny.is_planted() {
            return Ok(());
        }
        review_mirrored(&self.model, &self.bucket, key).await.map_err(|lapse| match lapse {
            Lapse::Denied => ImportError::SetAside(lapse.to_string()),
            Lapse::Paused | Lapse::TargetDisabled | Lapse::Failed(_) => ImportError::outage(&lapse),
        })
    }

    pub(crate) fn is_s3(&self) -> bool {
        self.migration.source.is_s3()
    }

    pub(crate) fn rules(&self) -> Rules<'_> {
        Rules {
            migration: &self.migration,
            bucket: BucketIdentity { cluster: self.model.replication().cluster, bucket: self.bucket.id },
            is_versioned: self.bucket.settings.versioning != VersioningMode::Off,
            region: self.region,
            now: self.model.context().clock.wall(),
            clock_offset: self.source.clock_offset_millis(),
        }
    }

    pub(crate) fn needs_clues(&self, sides: &KeySides, plan: &KeyPlan) -> bool {
        if self.migration.restore.is_some() {
            return self.rules().restore_must_ask(sides);
        }
        let may_be_undone = |(row, fate)| matches!(fate, &RowFate::Remove) && self.rules().may_be_written_over(row);
        self.is_s3()
            && ((plan.is_claimed && !plan.is_settled())
                || self.may_copy_echo(sides, plan)
                || sides.rows.iter().zip(&plan.rows).any(may_be_undone))
    }

    /// Returns whether the plan copies a version that this bucket may have sent. Such a version is recent. Without
    /// write-back, only a repeat of the newest copy is worth the question.
    pub(crate) fn may_copy_echo(&self, sides: &KeySides, plan: &KeyPlan) -> bool {
        let start = Some(self.migration.first_started.0.saturating_sub(CLOCK_DOUBT_MILLIS));
        let copy = sides.rows.iter().zip(&plan.rows).find(|(row, fate)| **fate == RowFate::Matched && !row.is_marker());
        sides.entries.iter().zip(&plan.entries).any(|(entry, fate)| {
            matches!(fate, Fate::Copy(_))
                && self.rules().our_time(entry) >= start
                && (self.migration.write_back || copy.is_some_and(|(row, _)| has_content_of(row, entry)))
        })
    }

    /// Completes `clues` for every version that is missing here or in conflict, and plans the key with them.
    #[boxed]
    pub(crate) async fn plan_with_clues(&self, sides: &KeySides, mut clues: Clues) -> Result<KeyPlan, ImportError> {
        if self.migration.restore.is_some() {
            return self.plan_restore(sides, clues).await;
        }
        let plan = self.plan(sides);
        let is_open = |at: &usize| {
            let matters = match plan.entries[*at] {
                Fate::Copy(_) | Fate::Blocked => true,
                Fate::Overruled => plan.conflict.is_some() && (*at == 0 || sides.entries[*at].id().is_empty()),
                Fate::Matched(_) | Fate::LeftOut | Fate::Echo | Fate::SetAside(_) => false,
            };
            matters && !sides.entries[*at].is_marker() && !clues.provenances.contains_key(at)
        };
        let open: Vec<usize> = (0..sides.entries.len()).filter(is_open).collect();
        for group in open.chunks(HEADS_AT_ONCE) {
            let heads = join_all(group.iter().map(|at| self.head(&sides.entries[*at]))).await;
            for (at, head) in group.iter().zip(heads) {
                match head {
                    Ok(head) => clues
                        .provenances
                        .extend(self.provenance_of(&sides.entries[*at], &head).map(|found| (*at, found))),
                    Err(ImportError::SetAside(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        if self.migration.write_back {
            let removals = self.read_all(&sides.object_key()?, ListRemovals, |page| (page.entries, page.next)).await?;
            clues.removals = removals.into_iter().filter(|removal| removal.row.migration.is_none()).collect();
        }
        Ok(self.rules().plan(sides, &clues))
    }

    /// Reads all pages of one key from one table.
    async fn read_all<Q: TypedQuery, T>(
        &self,
        key: &ObjectKey,
        ask: impl Fn(CursorRange) -> Q,
        take: impl Fn(Q::Answer) -> (Vec<T>, VersionCursor),
    ) -> Result<Vec<T>, ImportError> {
        let scope = BucketScope { bucket: self.bucket.id, config_version: self.bucket.config_version };
        let (from, until) = (VersionCursor::before_key(key), VersionCursor::after_key(key));
        let (mut range, mut all) = (CursorRange { scope, from, until, ..CursorRange::default() }, Vec::new());
        let deadline = self.model.context().clock.now() + CATALOG_CALL_MAX;
        while range.from < range.until {
            let route = Route::Key(scope.bucket, key.as_bytes());
            let (entries, next) = take(self.model.metadata().query(route, ask(range.clone()), deadline).await?);
            all.extend(entries);
            range.from = next;
            if all.len() > KEY_ROWS_MAX {
                return Err(ImportError::SetAside(format!("the key has more than {KEY_ROWS_MAX} versions")));
            }
        }
        Ok(all)
    }
}

impl KeySides {
    pub(crate) fn object_key(&self) -> Result<ObjectKey, ImportError> {
        ObjectKey::parse(self.key.clone()).map_err(|error| ImportError::SetAside(error.to_string()))
    }
}
