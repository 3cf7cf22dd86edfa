//! The commands that change the root shard's list of tiers.

use cairn_types::record::record;

use crate::rows::TierRow;

record! {
    /// Adds a tier, or replaces the tier of the same name. The reply is the new version of the list.
    pub struct PutTier {
        /// The version that the list must have.
        1 => pub list_version: u64,
        2 => pub tier: TierRow,
    }
}

record! {
    /// Removes a closed tier. The sender must first have checked that no data shard refers to the tier.
    pub struct DeleteTier {
        /// The version that the list must have.
        1 => pub list_version: u64,
        2 => pub name: String,
    }
}
