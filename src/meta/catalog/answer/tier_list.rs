//! Answers the query for the list of tiers.

use crate::apply::Halt;
use crate::keys::tiers_key;
use crate::rows::TierList;
use crate::state::{CatalogRead, read_row};

pub(super) fn tiers(state: &dyn CatalogRead) -> Result<TierList, Halt> {
    Ok(read_row(state, &tiers_key())?.unwrap_or_default())
}
