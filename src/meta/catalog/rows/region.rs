//! The root shard's rows about replication: the running replicators, and documents about linked regions.

use bytes::Bytes;
use cairn_types::UnixMillis;
use cairn_types::record::record;

record! {
    /// A running replicator.
    #[derive(Copy, Eq)]
    pub struct ReplicatorEntry without unknown {
        /// A random number that the replicator chooses when it starts.
        1 => pub id: u64,
        /// Time of the replicator's last report.
        2 => pub seen: UnixMillis,
    }
}

record! {
    /// The running replicators. Each one computes its part of the work from its place in this list.
    #[derive(Eq)]
    pub struct ReplicatorRoster {
        /// Rises whenever a replicator joins or leaves. The new value is at least the current time in milliseconds. So
        /// an epoch is not used twice, even if the metadata is restored to an older state.
        1 => pub epoch: u64,
        /// The members, in ascending order of their ids.
        2 => pub members: Vec<ReplicatorEntry>,
    }
}

impl ReplicatorRoster {
    /// Returns the place of a replicator in the list; `None` if the replicator is not a member.
    pub fn place_of(&self, id: u64) -> Option<usize> {
        self.members.iter().position(|member| member.id == id)
    }
}

record! {
    /// A named document about linked regions. The replication layer chooses the names and the encoding.
    #[derive(Eq)]
    pub struct RegionDocumentRow {
        1 => pub document: Bytes,
        /// Log index of the command that wrote the row. So a version number is never reused, even if the document is
        /// removed and written again.
        2 => pub version: u64,
        /// When the row was written.
        3 => pub modified: UnixMillis,
    }
}
