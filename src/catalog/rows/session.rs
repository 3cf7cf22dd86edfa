//! Sessions, as each shard knows them.

use bytes::Bytes;
use cairn_types::record::record;
use cairn_types::{BlobSequence, Generation, RequestNumber, SessionId};

use super::number_set::NumberSet;

record! {
    /// A live session in a shard.
    #[derive(Eq)]
    pub struct SessionRow {
        /// Requests with numbers below this value are finished: their replies are deleted, and retries are refused.
        1 => pub request_floor: RequestNumber,
        /// Blobs with sequence numbers below this value are "resolved": they can no longer be added to the metadata.
        /// The blobs in `blob_exceptions` are exempt.
        2 => pub blob_floor: BlobSequence,
        /// Sequence numbers below `blob_floor` of blobs that the session may still add.
        3 => pub blob_exceptions: NumberSet,
        /// Numbers of the requests whose replies are stored.
        4 => pub replies: NumberSet,
    }
}

impl SessionRow {
    /// Returns whether a blob can no longer be added to the metadata.
    pub fn is_resolved(&self, sequence: BlobSequence) -> bool {
        sequence < self.blob_floor && !self.blob_exceptions.contains(sequence.0)
    }
}

record! {
    /// The horizon of a shard: the boundary between old and new session ids. An old session without a [`SessionRow`] is
    /// fenced (permanently refused).
    #[derive(Copy, Eq)]
    pub struct HorizonRow without unknown {
        /// The lowest id with which a session that is new to this shard is accepted.
        1 => pub horizon: SessionId,
    }
}

record! {
    /// The most recent start of a node, as recorded by a shard.
    #[derive(Eq)]
    pub struct GenerationRow {
        1 => pub generation: Generation,
        /// Random bytes chosen at each start. If the same generation is announced twice, equal bytes mean a retry.
        /// Different bytes mean that the node was started from an old copy of its directory.
        2 => pub start: Bytes,
    }
}
