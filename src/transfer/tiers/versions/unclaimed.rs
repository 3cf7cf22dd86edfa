//! Counts the objects on a tier that this cluster would delete after a reclaim.

use std::collections::BTreeSet;

use cairn_runtime::boxed;

use super::error::MoveError;
use super::mover::Mover;
use crate::Tier;
use crate::limits::CHECK_STEP_TIME;

/// The objects on a tier that no version of this cluster uses. Another cluster with this id may still need them.
#[derive(Clone, Copy, Default, Debug)]
pub struct Unclaimed {
    /// Objects without a row here. The other cluster has moved them.
    pub unknown: u64,
    /// Objects of versions that were deleted here, and of moves that were not finished here.
    pub unused: u64,
    /// False if the time ran out, so that there may be more.
    pub is_complete: bool,
}

impl Mover {
    /// Compares the listing with the rows for about a minute at most, and changes nothing.
    #[boxed]
    pub async fn count_unclaimed(&self, tier: &Tier) -> Result<Unclaimed, MoveError> {
        let stop = self.context.clock.now() + CHECK_STEP_TIME;
        let mut counts = Unclaimed::default();
        let mut after = None;
        while !counts.is_complete && self.context.clock.now() < stop {
            let page = self.page(tier, after).await?;
            let known: BTreeSet<_> = page.rows.iter().map(|row| row.object.id).collect();
            let unused = page.rows.iter().filter(|row| !row.state.is_used() && page.listed.contains(&row.object.id));
            counts.unknown += page.listed.difference(&known).count() as u64;
            counts.unused += unused.count() as u64;
            counts.is_complete = page.end.is_none();
            after = page.end;
        }
        Ok(counts)
    }
}
