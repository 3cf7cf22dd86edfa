//! Checks for an operator that a bucket has the objects that versions use. Unlike the daily comparison, this adopts
//! nothing and raises no alarm.

use cairn_catalog::rows::{TierObject, TierObjectRow};
use cairn_runtime::boxed;
use cairn_types::TierObjectId;

use super::audit::{LostVersion, Page};
use super::error::MoveError;
use super::mover::Mover;
use crate::limits::{CHECK_STEP_TIME, VERIFIED_LOSSES_MAX};
use crate::{Tier, TierError};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VerifyDepth {
    /// Compares names and sizes, and reads the label of one object in each step. Ignores the marks of losses and sets none,
    /// so it suits a bucket that is only a candidate for the tier.
    Candidate,
    /// Does the same for the tier's own bucket. Marks the losses, and reads every byte of the marked objects.
    Names,
    /// Reads and authenticates every byte.
    Bytes,
}

/// The result of one step.
pub struct Verified {
    /// Number of versions that were checked.
    pub checked: u64,
    pub lost: Vec<LostObject>,
    /// The argument for the next step; `None` at the end.
    pub next: Option<TierObjectId>,
}

pub struct LostObject {
    /// The key in the tier's bucket.
    pub name: String,
    pub version: LostVersion,
    /// The row as it was before the check.
    pub row: TierObjectRow,
    /// `Missing` or `Damaged`.
    pub error: TierError,
}

impl Mover {
    /// Checks the next objects. Versions may be moved and deleted meanwhile.
    #[boxed]
    pub async fn verify(
        &self,
        tier: &Tier,
        after: Option<TierObjectId>,
        depth: VerifyDepth,
    ) -> Result<Verified, MoveError> {
        let mut page = self.page(tier, after).await?;
        page.rows.retain(|row| row.state.is_used());
        page.rows.sort_by_key(|row| row.object.id);
        let mut step = Verified { checked: 0, lost: Vec::new(), next: page.end };
        let stop = self.context.clock.now() + CHECK_STEP_TIME;
        for row in &page.rows {
            let id = row.object.id;
            // An object may have arrived since the listing, so only a read decides.
            if depth.reads_all_of(row) || step.checked == 0 || !page.confirms(tier, row) {
                step.lost.extend(self.verify_object(tier, &page, row, depth).await?);
            }
            step.checked += 1;
            if step.lost.len() == VERIFIED_LOSSES_MAX || self.context.clock.now() > stop {
                return Ok(Verified { next: Some(id), ..step });
            }
        }
        Ok(step)
    }

    async fn verify_object(
        &self,
        tier: &Tier,
        page: &Page,
        row: &TierObjectRow,
        depth: VerifyDepth,
    ) -> Result<Option<LostObject>, MoveError> {
        let TierObject { id, length, .. } = row.object;
        let read = match depth.reads_all_of(row) {
            true => self.marks().prove_whole(tier, row).await,
            false if page.confirms(tier, row) => tier.authenticate(id, length, 0..0).await,
            false => tier.check_end(id, length).await,
        };
        let Err(error) = read else { return Ok(None) };
        if error.loss().is_none() {
            return Err(error.into());
        }
        if depth != VerifyDepth::Candidate {
            self.marks().set(row, &error).await?;
        }
        Ok(self.user_of(row).await?.map(|version| LostObject {
            name: tier.object_name(id),
            version,
            row: row.clone(),
            error,
        }))
    }
}

impl LostObject {
    /// Returns whether another bucket, or another key, has the object.
    #[boxed]
    pub async fn is_on(&self, other: &Tier) -> Result<bool, TierError> {
        match other.check_end(self.row.object.id, self.row.object.length).await {
            Err(error) if error.loss().is_some() => Ok(false),
            read => read.map(|()| true),
        }
    }
}

impl VerifyDepth {
    fn reads_all_of(self, row: &TierObjectRow) -> bool {
        self == Self::Bytes || self == Self::Names && row.loss.is_some()
    }
}
