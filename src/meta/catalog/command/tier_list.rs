//! The commands that change the root shard's list of tiers.

use cairn_types::record::record;

use crate::rows::{OwnerStamp, TierRow, TierScrub};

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

record! {
    /// Stores the progress of a tier's scrub. Safe to repeat.
    pub struct NoteTierScrub {
        1 => pub scrub: TierScrub,
    }
}

record! {
    /// Stores the next value of a tier's owner record. The version of the list stays. Safe to repeat.
    pub struct StampTier {
        1 => pub name: String,
        /// The stamp that the tier must have in the list.
        2 => pub before: Option<OwnerStamp>,
        3 => pub after: OwnerStamp,
    }
}
