//! Queries about a shard's objects on a tier.

use cairn_types::record::record;
use cairn_types::{TierObjectId, UnixMillis};

use crate::rows::{TierCounts, TierObjectRow, TierObjectState};

record! {
    /// Asks for the shard's records of the objects on a tier, by id.
    pub struct ListTierObjects {
        1 => pub tier: String,
        /// If set, lists only the objects in this state, by time and then by id. The state `Used` has no such list.
        2 => pub queue: Option<TierObjectState>,
        /// The page begins after this id.
        3 => pub after: TierObjectId,
        /// With `queue`: the time of the object `after`.
        4 => pub after_time: UnixMillis,
        /// With `queue`: the latest time to list.
        5 => pub until_time: Option<UnixMillis>,
        /// Without `queue`: the last id to list.
        6 => pub until: Option<TierObjectId>,
        /// Maximum number of rows. 0 asks only for the counts.
        7 => pub max: u32,
    }
}

record! {
    pub struct TierObjectPage {
        1 => pub rows: Vec<TierObjectRow>,
        2 => pub more: bool,
        /// Counts of all objects that the shard has on the tier.
        3 => pub counts: TierCounts,
    }
}
