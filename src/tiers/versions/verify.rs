//! Checks for an operator that a bucket has the objects that versions use. Unlike the daily comparison, this changes
//! nothing and raises no alarm, so it also suits a bucket that is only a candidate for the tier.

use cairn_runtime::boxed;
use cairn_types::TierObjectId;

use super::audit::LostVersion;
use super::error::MoveError;
use super::mover::Mover;
use crate::limits::{CHECK_STEP_TIME, VERIFIED_LOSSES_MAX};
use crate::{Tier, TierError};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VerifyDepth {
    /// Compares the tier's listing, and reads the label of one object in each step.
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
            let (id, length) = (row.object.id, row.object.length);
            // An object that the listing lacks may have arrived since, so only a read decides.
            if depth == VerifyDepth::Bytes || step.checked == 0 || !page.listed.contains(&id) {
                match tier.authenticate(id, length, if depth == VerifyDepth::Bytes { 0..length } else { 0..0 }).await {
                    Err(error @ (TierError::Missing { .. } | TierError::Damaged { .. })) => {
                        let name = tier.object_name(id);
                        step.lost.extend(self.user_of(row).await?.map(|version| LostObject { name, version, error }));
                    }
                    read => read?,
                }
            }
            step.checked += 1;
            if step.lost.len() == VERIFIED_LOSSES_MAX || self.context.clock.now() > stop {
                return Ok(Verified { next: Some(id), ..step });
            }
        }
        Ok(step)
    }
}
