//! Ends the contest for a tier that another cluster with this id has used.

use std::time::Duration;

use cairn_catalog::command::{JobOrder, OrderJob};
use cairn_catalog::format::TIER_OWNER_FORMAT;
use cairn_metadata::{Doubt, Partner};
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_runtime::boxed;
use cairn_tiers::{Ownership, TierError};
use serde::{Deserialize, Serialize};

use super::check::failed;
use super::{Edit, about, deadline};

const RECORD_DELETION_WAIT_MAX: Duration = Duration::from_secs(5);

/// Changes nothing if the tier belongs to this cluster already.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReclaimTier {
    pub name: String,
    /// Whether to take the tier. Otherwise the answer only says what the other cluster would lose.
    #[serde(default)]
    pub confirm: bool,
}

#[derive(Serialize, Deserialize, Default)]
pub struct TierReclaimed {
    /// Why the tier does not belong to this cluster alone; `None` if it does.
    pub contest: Option<String>,
    /// Number of objects that only the other cluster knows. Counted only without `confirm`.
    pub unknown_objects: u64,
    /// Number of objects that this cluster has given up, and the other may still use. Counted likewise.
    pub unused_objects: u64,
    /// Whether the count has ended early, so that there may be more objects.
    pub may_be_more: bool,
    /// This cluster deletes each of these objects so long after it has found the object unused.
    pub keep_deleted_seconds: u64,
    pub reclaimed: bool,
}

impl Perform for ReclaimTier {
    type Answer = TierReclaimed;

    fn about(&self) -> String {
        about(&self.name)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TierReclaimed, AdminError> {
        let tier = by.model.tier_store().candidate(Edit::begin(by, &self.name).await?.row);
        let doubts = by.model.metadata().doubts(deadline(by)).await?;
        if doubts.is_rehearsal {
            return Err(AdminError::Refused(Doubt::Rehearsal.to_string()));
        }
        let stored = doubts.contests.iter().find(|contest| Partner::of(contest) == tier.partner());
        let contest = match tier.ownership().await.map_err(|error| failed(&error))? {
            Ownership::Ours => stored.map(|contest| contest.evidence.clone()),
            ownership => Some(ownership.to_string()),
        };
        let keep_deleted_seconds = tier.row().keep_deleted_millis / 1_000;
        let answer = TierReclaimed { contest, keep_deleted_seconds, ..TierReclaimed::default() };
        if answer.contest.is_none() {
            return Ok(answer);
        }
        by.require_format(TIER_OWNER_FORMAT, "owner records of tiers").await?;
        if self.confirm {
            tier.reclaim().await.map_err(|error| match error {
                TierError::Metadata(error) => error.into(),
                error => AdminError::Refused(format!("the tier cannot be reclaimed now: {error}")),
            })?;
            // The comparison has left the other cluster's objects alone. If this order fails, it runs within a day.
            drop(by.submit(OrderJob { job: "tiers".to_owned(), order: JobOrder::Run, ..OrderJob::default() }).await);
            return Ok(TierReclaimed { reclaimed: true, ..answer });
        }
        let counts = by.model.tier_mover().count_unclaimed(&tier).await.map_err(|error| failed(&error))?;
        Ok(TierReclaimed {
            unknown_objects: counts.unknown,
            unused_objects: counts.unused,
            may_be_more: !counts.is_complete,
            ..answer
        })
    }
}

/// Deletes the owner record of a closed tier, and ends its contest. Nothing could end it after the tier's removal.
pub(super) async fn give_up(by: &Administrator, edit: &Edit<'_>) -> Result<(), AdminError> {
    let tier = by.model.tier_store().candidate(edit.row.clone());
    let metadata = by.model.metadata();
    // A tier whose server is gone for good must be removable too. The record then stays, and does no harm.
    drop(metadata.context().clock.within(RECORD_DELETION_WAIT_MAX, tier.delete_owner_record()).await);
    if metadata.doubts(deadline(by)).await?.contests.iter().any(|contest| Partner::of(contest) == tier.partner()) {
        metadata.end_contest(&tier.partner(), deadline(by)).await?;
    }
    Ok(())
}
