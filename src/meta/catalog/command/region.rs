//! The root shard's commands about replication.

use bytes::Bytes;
use cairn_types::record::record;

use super::identity::VersionCheck;

record! {
    /// Says that a replicator is running, or that it stops. Also drops the replicators that have not reported for
    /// [`REPLICATOR_SILENCE_MILLIS`](crate::limits::REPLICATOR_SILENCE_MILLIS). The reply lists the running
    /// replicators.
    #[derive(Copy, Eq)]
    pub struct ReportReplicator without unknown {
        1 => pub id: u64,
        2 => pub leaving: bool,
    }
}

record! {
    /// Creates, replaces or removes a region document: a named row with facts about the regions that this cluster is
    /// linked to. Removing a missing document succeeds if `check` holds.
    pub struct PutRegionDocument {
        1 => pub name: String,
        2 => pub check: VersionCheck,
        /// The new document. If absent, the document is removed.
        3 => pub document: Option<Bytes>,
    }
}
