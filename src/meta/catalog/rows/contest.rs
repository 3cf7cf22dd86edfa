//! Partners that another cluster with this cluster's id has used: a part of the cluster's row.

use cairn_types::UnixMillis;
use cairn_types::record::{record, record_enum};

record_enum! {
    pub enum PartnerKind {
        1 => Tier,
        /// The link to another region.
        2 => Region,
        /// The place of the metadata backups.
        3 => Backups,
    }
}

record! {
    /// A partner that another cluster with the same id has used. Nothing there may change until an operator reclaims it.
    #[derive(Eq)]
    pub struct Contest {
        1 => pub kind: PartnerKind,
        /// The name of the tier or the region; empty for the backups.
        2 => pub name: String,
        3 => pub since: UnixMillis,
        /// The finding that revealed the other cluster, in words for the operator.
        4 => pub evidence: String,
    }
}
