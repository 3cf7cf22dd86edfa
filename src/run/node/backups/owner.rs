//! Reads and writes the owner record in the place that `backup-to` names. `claims.rs` has the decisions.

use anyhow::{Context as _, Result, bail};
use async_trait::async_trait;
use cairn_admin_listener::{BackupPlaceOwner, ProcedureError};
use cairn_config::BackupTo;
use cairn_directories::backups::owner_name;
use cairn_metadata::{Doubt, NoPermit, OutsidePermit, Partner};
use cairn_runtime::boxed;

use super::Backups;
use super::claims::{OwnerRecord, Standing};
use super::folder::OwnDisks;
use super::limits::NOTE_WAIT_MAX;
use super::place::Place;
use super::store::Listed;

/// The owner record of a place, and the list that was read after it.
struct Inspection {
    place: Place,
    found: Option<OwnerRecord>,
    listed: Listed,
}

impl Inspection {
    fn standing(&self) -> Standing {
        self.listed.list.standing(&self.place.text, self.found)
    }

    /// Returns `None` if the place is this cluster's.
    fn evidence(&self) -> Option<String> {
        let place = &self.place.text;
        let counter = self.found?.counter;
        match self.standing() {
            Standing::Own => None,
            Standing::Foreign => Some(format!("{place} has the counter {counter}, which this cluster did not write")),
            Standing::Contested => Some(format!("the owner record in {place} is marked as contested, or is damaged")),
            Standing::TakenOver => Some(format!("an operator has given {place} to another cluster")),
        }
    }

    async fn write(&self, record: OwnerRecord, permit: &OutsidePermit) -> Result<()> {
        let writer = self.place.writer(Some(permit)).expect("a permit opens every place");
        let written = writer.replace(&owner_name(self.listed.cluster.cluster), record.to_bytes().into()).await;
        written.with_context(|| format!("cannot write the owner record in {}", self.place.text))
    }
}

impl Backups {
    /// Returns whether `backup-to` names a place.
    pub(super) fn has_named_place(&self) -> bool {
        self.to != BackupTo::Off && self.to != BackupTo::DataDirectories
    }

    /// Returns the permit for changes outside the data directories; `None` if they must wait. Contests the named place
    /// if another cluster has used it.
    #[boxed]
    pub(super) async fn permit(&self, listed: &Listed, own: &OwnDisks) -> Result<Option<OutsidePermit>> {
        let client = self.model.metadata();
        let mut asked = client.permit_outside(&Partner::Backups, self.deadline()).await;
        // The operator has settled the contest by giving this cluster another place.
        if matches!(asked, Err(NoPermit::Doubt(Doubt::Contested(_))))
            && self.store.read(self.deadline()).await?.list.contested != self.to.to_string()
        {
            client.end_contest(&Partner::Backups, self.deadline()).await?;
            asked = client.permit_outside(&Partner::Backups, self.deadline()).await;
        }
        let permit = match asked {
            Err(NoPermit::Doubt(_)) => return Ok(None),
            asked => asked?,
        };
        let Some(inspection) = self.inspect(listed, own).await? else { return Ok(Some(permit)) };
        Ok(self.keep_or_contest(inspection, &permit).await?.map(|_| permit))
    }

    /// Gives the owner record a new mark, so that every other cluster notices this one. Returns `false` if another
    /// cluster was first.
    #[boxed]
    pub(super) async fn claim_place(&self, listed: &Listed, own: &OwnDisks, permit: &OutsidePermit) -> Result<bool> {
        let Some(inspection) = self.inspect(listed, own).await? else { return Ok(true) };
        let Some(mut inspection) = self.keep_or_contest(inspection, permit).await? else { return Ok(false) };
        let Inspection { place, found, listed } = &mut inspection;
        let next = listed.list.raise(&place.text, self.node, *found, self.model.context().entropy.u64());
        self.store.write(listed).await?;
        inspection.write(next, permit).await?;
        Ok(true)
    }

    /// Returns `None` if no place is named, or if the format cannot store marks yet. No backup is removed until then.
    #[boxed]
    async fn inspect(&self, listed: &Listed, own: &OwnDisks) -> Result<Option<Inspection>> {
        if !self.has_named_place() || !listed.is_stored() {
            return Ok(None);
        }
        let text = self.to.to_string();
        let mount_point = listed.list.mount_point_of(self.node, &text);
        let place = Place::open(&text, mount_point, own, self.model.remotes()).await.with_context(|| text.clone())?;
        let found = place.read(&owner_name(listed.cluster.cluster)).await.context(text)?;
        // A gateway stores a mark before it writes the mark. So the list that is read later knows every own mark.
        let listed = self.store.read(self.deadline()).await?;
        Ok(Some(Inspection { place, found: found.as_deref().map(OwnerRecord::parse), listed }))
    }

    /// Returns the inspection if the place is this cluster's. Otherwise stops both clusters, because either of them may
    /// be the copy.
    #[boxed]
    async fn keep_or_contest(&self, mut inspection: Inspection, permit: &OutsidePermit) -> Result<Option<Inspection>> {
        let Some(evidence) = inspection.evidence() else { return Ok(Some(inspection)) };
        if let Some(found) = inspection.found.filter(|_| inspection.standing() == Standing::Foreign)
            && let Err(error) = inspection.write(found.into_contested(), permit).await
        {
            tracing::warn!("the other cluster does not learn of the contest: {error:#}");
        }
        inspection.listed.list.contested.clone_from(&inspection.place.text);
        self.store.write(&mut inspection.listed).await?;
        self.model.metadata().contest(&Partner::Backups, &evidence, self.deadline()).await?;
        tracing::error!("{}. The evidence: {evidence}", Doubt::Contested(Partner::Backups));
        Ok(None)
    }

    #[boxed]
    async fn find_other_user(&self) -> Result<Option<String>> {
        let doubts = self.model.metadata().doubts(self.deadline()).await?;
        if let Some(contest) = doubts.contests.iter().find(|contest| Partner::of(contest) == Partner::Backups) {
            return Ok(Some(contest.evidence.clone()));
        }
        let listed = self.store.read(self.deadline()).await?;
        Ok(self.inspect(&listed, &self.own_disks().await?).await?.as_ref().and_then(Inspection::evidence))
    }

    #[boxed]
    async fn take_over(&self) -> Result<()> {
        let client = self.model.metadata();
        let doubts = client.doubts(self.deadline()).await?;
        if let Some(doubt) = doubts.about_deletion().or_else(|| doubts.is_rehearsal.then_some(Doubt::Rehearsal)) {
            bail!("{doubt}");
        }
        let mut work = self.work.lock().await;
        let listed = self.store.read(self.deadline()).await?;
        let own = self.own_disks().await?;
        let mut inspection = self.inspect(&listed, &own).await?.filter(|found| found.standing() != Standing::Own);
        if let Some(Inspection { place, found: Some(found), listed }) = &mut inspection {
            listed.list.overrule(&place.text, self.node, *found);
            self.store.write(listed).await?;
        }
        if listed.is_stored() {
            client.end_contest(&Partner::Backups, self.deadline()).await?;
        }
        work.is_tidy = false;
        if inspection.is_some() {
            let permit = client.permit_outside(&Partner::Backups, self.deadline()).await?;
            if !self.claim_place(&listed, &own, &permit).await? {
                bail!("the other cluster has used the place again: stop that cluster first");
            }
        }
        Ok(())
    }
}

#[async_trait]
impl BackupPlaceOwner for Backups {
    async fn other_user(&self) -> Result<Option<String>, ProcedureError> {
        self.find_other_user().await.map_err(|error| ProcedureError::conflict(format!("{error:#}")))
    }

    async fn reclaim(&self) -> Result<(), ProcedureError> {
        self.take_over().await.map_err(|error| ProcedureError::conflict(format!("{error:#}")))
    }

    async fn note_download(&self) {
        if let Err(error) = self.downloads.note(self.clock().now() + NOTE_WAIT_MAX).await {
            tracing::warn!("the status may not show the backup that was just downloaded: {error:#}");
        }
    }
}
