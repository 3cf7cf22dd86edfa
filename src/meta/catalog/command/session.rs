//! Commands on sessions. The root shard keeps the registry of sessions; the other shards (data shards) fence sessions
//! and record which blobs each session may still add. A session's *lease* is the time for which it stays alive without
//! being renewed.

use std::collections::BTreeMap;

use cairn_types::record::record;
use cairn_types::{BlobSequence, LogIndex, NodeId, SessionId, ShardId};

use crate::rows::{NumberSet, ReleaseInfo};

record! {
    /// Opens a session. Its id is the log index of this command. A retry opens a second session; the unused first
    /// session then expires.
    #[derive(Eq)]
    pub struct OpenSession {
        /// Node that opens the session.
        1 => pub node: NodeId,
        /// Human-readable purpose of the session.
        2 => pub purpose: String,
        /// Release of the process that opens the session.
        3 => pub release: ReleaseInfo,
    }
}

record! {
    /// Renews the lease of a session, and reports the session's oldest unfinished read in each shard.
    #[derive(Eq)]
    pub struct RenewSession {
        1 => pub session: SessionId,
        /// For each shard, the log index at which the session's oldest unfinished read began. The garbage collector
        /// keeps data that became garbage after this index, because the read might still need it.
        2 => pub oldest_reads: BTreeMap<ShardId, LogIndex>,
    }
}

record! {
    /// Ends a session that its owner no longer needs. The session is fenced without waiting for its lease to run out.
    #[derive(Copy, Eq)]
    pub struct CloseSession without unknown {
        1 => pub session: SessionId,
    }
}

record! {
    /// Ends sessions whose leases ran out, and sets the root shard's horizon to the log index of this command.
    ///
    /// The root shard's leader decides which sessions to end. A newly elected leader first restarts the timer of every
    /// lease. An ended session can still write to a data shard until that shard has applied a [`Fence`](super::Fence).
    #[derive(Eq)]
    pub struct FenceSessions {
        1 => pub sessions: NumberSet,
    }
}

record! {
    /// Declares that the sender's session will add no more blobs with numbers below `floor`, apart from the listed
    /// exceptions. Such blobs are called "resolved". A resolved blob stays resolved, even if these commands arrive out
    /// of order.
    #[derive(Eq)]
    pub struct ResolveBlobs {
        1 => pub floor: BlobSequence,
        /// Numbers below `floor` of blobs that the session may still add.
        2 => pub exceptions: NumberSet,
    }
}

record! {
    /// Fences every session whose id is below `horizon`, unless it is listed in `live`. All later commands of a fenced
    /// session are refused.
    ///
    /// Both values come from the root shard and are sent to every data shard. The command takes effect only if
    /// `horizon` is higher than the shard's current horizon.
    #[derive(Eq)]
    pub struct Fence {
        /// The root shard's horizon: the log index of the last command that ended a session.
        1 => pub horizon: SessionId,
        /// Live sessions. Includes every live session whose id is below the horizon.
        2 => pub live: NumberSet,
    }
}
