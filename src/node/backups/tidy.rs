//! Removes the files of old and of failed backups.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use cairn_runtime::boxed;

use super::Backups;
use super::folder::OwnDisks;
use super::list::ListedBackup;
use super::place::Place;
use super::store::Listed;

/// One walk over the list.
struct Tidying<'a> {
    backups: &'a Backups,
    /// Describes a backup of this process.
    own_backup: &'a ListedBackup,
    disks: &'a OwnDisks,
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
    pub(super) async fn tidy(&self, own_backup: &ListedBackup, disks: &OwnDisks) -> Result<Listed> {
        let mut listed = self.store.read(self.deadline()).await?;
        ensure!(!listed.is_restoring(), "a restore is unfinished");
        let before = listed.list.clone();
        let mut tidying = Tidying { backups: self, own_backup, disks, failed: BTreeSet::new() };
        for mut backup in before.backups.clone() {
            let found = tidying.visit(&backup, &backup.begun, Step::Settle).await;
            backup.places.extend(places_with(&found, Found::Complete));
            backup.begun = places_with(&found, Found::Unknown);
            listed.list.update(backup);
        }
        let surplus = if listed.is_stored() { listed.list.surplus() } else { Vec::new() };
        for mut backup in surplus {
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

    async fn perform(&self, backup: &ListedBackup, text: &str, step: Step) -> Result<Found> {
        let place = Place::open(text, &backup.mount_point, self.disks, self.backups.model.remotes()).await?;
        let is_on_own_disk = place.folder().is_some_and(|folder| folder.disk().is_some());
        // A cloned machine differs from its original only in the setting `backup-to`.
        let has_own_destination = backup.destination == self.own_backup.destination;
        let is_own = is_on_own_disk || (has_own_destination && backup.has_origin_of(self.own_backup));
        match step {
            Step::Settle => {
                if is_own {
                    place.discard(&backup.name).await?;
                }
                Ok(if place.has(&backup.name).await? { Found::Complete } else { Found::Nothing })
            }
            Step::Remove if !is_own => Ok(Found::Nothing),
            // The gateways may not share the folder. The gateway that wrote the file may run the job again one day.
            Step::Remove => match place.remove(&backup.name).await? || backup.node == self.own_backup.node {
                true => Ok(Found::Nothing),
                false => Ok(Found::Unknown),
            },
        }
    }
}

fn places_with(found: &[(String, Found)], wanted: Found) -> Vec<String> {
    found.iter().filter(|(_, found)| *found == wanted).map(|(place, _)| place.clone()).collect()
}
