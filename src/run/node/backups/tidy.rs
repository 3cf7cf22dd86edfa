//! Removes the files of old and of failed backups.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use cairn_metadata::{DeletionPermit, OutsidePermit};
use cairn_runtime::{Instant, boxed};

use super::Backups;
use super::folder::OwnDisks;
use super::limits::OBJECTION_WAIT;
use super::list::ListedBackup;
use super::place::Place;
use super::store::Listed;

/// The time for which this process has used the named place. A start may be that of a cloned machine, and the original
/// needs some time to object.
#[derive(Default)]
pub(super) struct Tenure {
    /// When this process first wrote its mark.
    since: Option<Instant>,
    /// The listed backups that this process has begun. It has inherited all others.
    written: BTreeSet<String>,
    has_removed_inherited: bool,
    /// Whether the last walk has left a backup for the end of [`OBJECTION_WAIT`].
    pub(super) has_postponed: bool,
}

impl Tenure {
    pub(super) fn note_backup(&mut self, name: &str, listed: &Listed, now: Instant) {
        self.since.get_or_insert(now);
        self.written.retain(|own| listed.list.backups.iter().any(|backup| backup.name == *own));
        self.written.insert(name.to_owned());
    }

    /// Returns whether a backup may be removed now, and counts it as removed.
    fn allows_removal(&mut self, name: &str, now: Instant) -> bool {
        let Some(since) = self.since else { return false };
        let is_allowed = self.written.contains(name)
            || now >= since + OBJECTION_WAIT
            || !std::mem::replace(&mut self.has_removed_inherited, true);
        self.has_postponed |= !is_allowed;
        is_allowed
    }
}

/// One walk over the list.
struct Tidying<'a> {
    backups: &'a Backups,
    /// Describes a backup of this process.
    own_backup: &'a ListedBackup,
    disks: &'a OwnDisks,
    _deletion: &'a DeletionPermit,
    outside: Option<&'a OutsidePermit>,
    tenure: &'a mut Tenure,
    /// The places that have failed. They are not asked again, because each call may take long.
    failed: BTreeSet<String>,
}

#[derive(Clone, Copy)]
enum Step {
    /// Removes a partial file, and looks for a complete one.
    Settle,
    Remove,
}

/// The state of a backup in one place after a [`Step`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Complete,
    /// The place has no file, or the file belongs to the cluster from which this one was restored or copied.
    Nothing,
    Unknown,
}

impl Backups {
    /// Tidies up, and returns the new list. A backup stays listed while one of its places does not answer.
    #[boxed]
    pub(super) async fn tidy(
        &self,
        own_backup: &ListedBackup,
        disks: &OwnDisks,
        outside: Option<&OutsidePermit>,
        tenure: &mut Tenure,
    ) -> Result<Listed> {
        let deletion = self.model.metadata().permit_deletion(self.deadline()).await?;
        let mut listed = self.store.read(self.deadline()).await?;
        tenure.has_postponed = false;
        let before = listed.list.clone();
        let mut tidying = Tidying {
            backups: self,
            own_backup,
            disks,
            _deletion: &deletion,
            outside,
            tenure,
            failed: BTreeSet::new(),
        };
        for mut backup in before.backups.clone() {
            let found = tidying.visit(&backup, &backup.begun, Step::Settle).await;
            backup.places.extend(places_with(&found, Found::Complete));
            backup.begun = places_with(&found, Found::Unknown);
            listed.list.update(backup);
        }
        let surplus = if listed.is_stored() { listed.list.surplus() } else { Vec::new() };
        for mut backup in surplus.into_iter().rev() {
            let found = tidying.visit(&backup, &backup.places, Step::Remove).await;
            backup.places = places_with(&found, Found::Unknown);
            listed.list.update(backup);
        }
        if listed.list != before {
            self.store.write(&mut listed).await?;
        }
        Ok(listed)
    }
}

impl Tidying<'_> {
    async fn visit(&mut self, backup: &ListedBackup, places: &[String], step: Step) -> Vec<(String, Found)> {
        let mut all = Vec::new();
        for place in places {
            let mut found = Found::Unknown;
            if !self.failed.contains(place) {
                match self.perform(backup, place, step).await.with_context(|| format!("{place}/{}", backup.name)) {
                    Ok(known) => found = known,
                    Err(error) => {
                        tracing::warn!("an old or failed backup stays until the next one: {error:#}");
                        self.failed.insert(place.clone());
                    }
                }
            }
            all.push((place.clone(), found));
        }
        all
    }

    async fn perform(&mut self, backup: &ListedBackup, text: &str, step: Step) -> Result<Found> {
        let place = Place::open(text, &backup.mount_point, self.disks, self.backups.model.remotes()).await?;
        // A cloned machine with the same `backup-to` passes this test. Only the owner record gives it away.
        let has_own_destination = backup.destination == self.own_backup.destination;
        let is_own = place.is_on_own_disk() || (has_own_destination && backup.has_origin_of(self.own_backup));
        let writer = match place.writer(self.outside) {
            _ if !is_own => None,
            None => return Ok(Found::Unknown),
            writer => writer,
        };
        match (step, writer) {
            (Step::Settle, _) => {
                if let Some(writer) = writer {
                    writer.discard(&backup.name).await?;
                }
                Ok(if place.has(&backup.name).await? { Found::Complete } else { Found::Nothing })
            }
            (Step::Remove, None) => Ok(Found::Nothing),
            (Step::Remove, Some(writer)) => {
                if !place.is_on_own_disk() && !self.tenure.allows_removal(&backup.name, self.backups.clock().now()) {
                    return Ok(Found::Unknown);
                }
                // The gateways may not share the folder. The gateway that wrote the file may run the job again one day.
                let is_gone = writer.remove(&backup.name).await? || backup.node == self.own_backup.node;
                Ok(if is_gone { Found::Nothing } else { Found::Unknown })
            }
        }
    }
}

fn places_with(found: &[(String, Found)], wanted: Found) -> Vec<String> {
    found.iter().filter(|(_, found)| *found == wanted).map(|(place, _)| place.clone()).collect()
}
