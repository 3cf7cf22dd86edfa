//! Queries about a shard's rows for sessions and for buckets.

use cairn_types::record::record;
use cairn_types::{BucketId, SessionId};

use crate::rows::{QuotaHolder, SessionRow, ShareRow};

record! {
    /// Asks for the state of a session in the shard.
    #[derive(Copy, Eq)]
    pub struct SessionState without unknown {
        1 => pub session: SessionId,
    }
}

record! {
    /// State of a session in a shard.
    #[derive(Eq)]
    pub struct SessionStanding {
        /// A session whose id is below this value is fenced (permanently refused), unless it has a row in the shard.
        1 => pub horizon: SessionId,
        /// The session's row. Absent before the session's first command, and after the session is fenced.
        2 => pub row: Option<SessionRow>,
        3 => pub fenced: bool,
    }
}

record! {
    /// Asks for the shard's row about a bucket (its "share"), which has the usage counters and the state.
    #[derive(Copy, Eq)]
    pub struct BucketUsage without unknown {
        1 => pub bucket: BucketId,
    }
}

record! {
    /// A shard's share of a bucket.
    #[derive(Eq)]
    pub struct ShareFound {
        /// The share; absent if the shard does not know the bucket.
        1 => pub share: Option<ShareRow>,
    }
}

record! {
    /// Asks a data shard for its slice of a quota. A holder without a slice gets an unlimited one.
    #[derive(Eq)]
    pub struct FindSlice without unknown {
        1 => pub holder: QuotaHolder,
    }
}
