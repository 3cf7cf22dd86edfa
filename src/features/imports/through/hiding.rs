//! Keeps hidden copies from clients, and shows them while the migration is held.

use std::time::Duration;

use cairn_catalog::command::{BucketScope, PutJobPlace};
use cairn_catalog::query::{BodyRange, LookupTarget, VersionCursor, WalkVersions};
use cairn_catalog::rows::{MigrationId, VersionRow};
use cairn_metadata::{MetadataError, Route};
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_objects::{ObjectError, OpenVersion};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::Record;
use cairn_types::{ObjectKey, UnixMillis};

use super::{Lookup, Overlay, ThroughError};
use crate::limits::{
    EARLY_PASS_PAUSE_FACTOR, EARLY_PASS_PAUSE_MIN, HOLD_AGE_MAX, HOLD_READ_WAIT_MAX, LOSS_REPORT_PAUSE,
    NEWEST_ROWS_PAGE,
};
use crate::progress::{Control, JOB, Places, Stage};

/// A gateway's knowledge of one migration's hold.
#[derive(Default)]
pub(super) struct Watch {
    known: Option<(Instant, Visibility)>,
    /// When this gateway last asked for an early pass.
    reported: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Visibility {
    /// No pass has found a copy without an original.
    NoneHidden,
    SomeHidden,
    Held,
}

impl Overlay {
    /// Returns whether the migration is held. Clients then see all copies, also those that the source lacks.
    pub async fn shows_all_copies(&self) -> Result<bool, ObjectError> {
        Ok(self.visibility().await? == Visibility::Held)
    }

    pub async fn is_hidden(&self, row: &VersionRow) -> Result<bool, ObjectError> {
        self.hides(row.hidden_by()).await
    }

    /// Returns whether clients must not see a version that the migration `marked_by` has marked.
    pub async fn hides(&self, marked_by: Option<MigrationId>) -> Result<bool, ObjectError> {
        Ok(marked_by == Some(self.migration.id) && !self.shows_all_copies().await?)
    }

    /// Returns `false` if a listing of the bucket's own rows is sure to be right.
    pub(super) async fn may_hide_copies(&self) -> bool {
        !matches!(self.visibility().await, Ok(Visibility::NoneHidden | Visibility::Held))
    }

    /// While the root shard does not answer, its last answer counts.
    #[boxed]
    async fn visibility(&self) -> Result<Visibility, ObjectError> {
        let now = self.clock().now();
        let known = self.link.watch.lock().known;
        if let Some((_, visibility)) = known.filter(|(until, _)| now < *until) {
            return Ok(visibility);
        }
        let wait = if known.is_some() { HOLD_READ_WAIT_MAX } else { CATALOG_CALL_MAX };
        let fresh = match Places::read(&self.shared.model, self.bucket.id, now + wait).await {
            Ok(places) => (now + HOLD_AGE_MAX, self.visibility_of(&self.own_control(&places).unwrap_or_default())),
            Err(error) => (self.clock().now() + wait, known.ok_or(error)?.1),
        };
        self.link.watch.lock().known = Some(fresh);
        Ok(fresh.1)
    }

    fn visibility_of(&self, control: &Control) -> Visibility {
        let has_uncounted_marks = control.complete_pass == 0 && self.migration.first_started < self.migration.started;
        match control.held_removals {
            0 if control.hidden.keys == 0 && !has_uncounted_marks => Visibility::NoneHidden,
            0 => Visibility::SomeHidden,
            _ => Visibility::Held,
        }
    }

    /// Opens the stored version that clients see, and does not ask the source.
    #[boxed]
    pub async fn open_stored(&self, lookup: &Lookup) -> Result<Box<OpenVersion>, ThroughError> {
        self.shown(&lookup.key, lookup.version_id.clone().into(), &lookup.body).await?.ok_or_else(|| lookup.missing())
    }

    /// Works like [`Self::stored`], but passes over hidden copies.
    pub(super) async fn shown(
        &self,
        key: &ObjectKey,
        target: LookupTarget,
        body: &BodyRange,
    ) -> Result<Option<Box<OpenVersion>>, ObjectError> {
        let wants_latest = target == LookupTarget::Latest;
        let Some(found) = self.stored(key, target, body).await? else { return Ok(None) };
        if !self.is_hidden(found.version()).await? {
            return Ok(Some(found));
        }
        match if wants_latest { self.newest_unmarked(key).await? } else { None } {
            Some(row) => self.stored(key, LookupTarget::Exact(row.order), body).await,
            None => Ok(None),
        }
    }

    pub(super) async fn newest_unmarked(&self, key: &ObjectKey) -> Result<Option<VersionRow>, ObjectError> {
        let id = self.migration.id;
        Ok(self.rows_until(key, &|row| row.hidden_by() != Some(id)).await?.1)
    }

    /// Returns the newest row for which `is_end` holds, after the rows above it.
    #[boxed]
    pub(super) async fn rows_until(
        &self,
        key: &ObjectKey,
        is_end: &(dyn Fn(&VersionRow) -> bool + Sync),
    ) -> Result<(Vec<VersionRow>, Option<VersionRow>), ObjectError> {
        let scope = BucketScope { bucket: self.bucket.id, config_version: self.bucket.config_version };
        let deadline = self.clock().now() + CATALOG_CALL_MAX;
        let until = VersionCursor::after_key(key);
        let mut from = VersionCursor::before_key(key);
        let mut above = Vec::new();
        while from < until {
            let walk =
                WalkVersions { scope, from, until: until.clone(), max: NEWEST_ROWS_PAGE, ..WalkVersions::default() };
            let page =
                self.shared.model.metadata().query(Route::Key(scope.bucket, key.as_bytes()), walk, deadline).await?;
            for version in page.entries {
                if is_end(&version.row) {
                    return Ok((above, Some(version.row)));
                }
                above.push(version.row);
            }
            from = page.next;
        }
        Ok((above, None))
    }

    /// Moves the next pass forward, because the source lacks a copied version. If the source was emptied, clients get
    /// 404 until that pass holds the migration.
    #[boxed]
    pub(super) async fn report_loss(&self) {
        let now = self.clock().now();
        {
            let mut watch = self.link.watch.lock();
            if self.migration.paused || watch.reported.is_some_and(|reported| now < reported + LOSS_REPORT_PAUSE) {
                return;
            }
            watch.reported = Some(now);
        }
        if let Err(error) = self.bring_pass_forward(now + HOLD_READ_WAIT_MAX).await {
            tracing::debug!(%error, bucket = self.bucket.access.name.as_str(), "cannot ask for an early pass");
        }
    }

    async fn bring_pass_forward(&self, deadline: Instant) -> Result<(), MetadataError> {
        let places = Places::read(&self.shared.model, self.bucket.id, deadline).await?;
        let Some(control) = self.own_control(&places) else { return Ok(()) };
        let Some(next_pass) = early_pass(&control, self.clock().wall()) else { return Ok(()) };
        let put = PutJobPlace {
            job: JOB.to_owned(),
            bucket: self.bucket.id,
            expected: places.0.get(&0).map_or(0, |row| row.version),
            place: Control { next_pass, ..control }.encode(),
            ..PutJobPlace::default()
        };
        self.objects().session().submit(Route::ROOT, put, deadline).await.map(drop)
    }
}

/// Returns the time of an early pass; `None` if the planned one comes as soon, or if a pass would find nothing new.
fn early_pass(control: &Control, now: UnixMillis) -> Option<UnixMillis> {
    let completed = control.completed?;
    let is_known = control.held_removals > 0 || control.findings.removals > 0 && control.idle_passes > 0;
    let length: Duration = completed.since(control.pass.began);
    let pause = length.saturating_mul(EARLY_PASS_PAUSE_FACTOR).max(EARLY_PASS_PAUSE_MIN);
    let time = UnixMillis(completed.0.saturating_add(pause.as_millis() as u64)).max(now);
    (control.pass.stage == Stage::Idle && !is_known && time < control.next_pass).then_some(time)
}

#[cfg(test)]
mod tests {
    use super::{Control, Stage, UnixMillis, early_pass};

    #[test]
    fn an_early_pass_leaves_the_source_a_pause_and_is_not_repeated_for_the_same_loss() {
        let mut control =
            Control { completed: Some(UnixMillis(60_000)), next_pass: UnixMillis(900_000), ..Control::default() };
        let at = |control: &Control, now| early_pass(control, UnixMillis(now)).map(|time| time.0);
        assert_eq!([61_000, 500_000, 900_000].map(|now| at(&control, now)), [Some(180_000), Some(500_000), None]);
        control.pass.began = UnixMillis(59_900);
        assert_eq!(at(&control, 61_000), Some(65_000));
        control.findings.removals = 1;
        assert_eq!(at(&control, 61_000), Some(65_000));
        control.idle_passes = 1;
        assert_eq!(at(&control, 61_000), None);
        control.findings.removals = 0;
        control.pass.stage = Stage::Copying;
        assert_eq!(at(&control, 61_000), None);
    }
}
