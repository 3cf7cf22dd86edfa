//! The running digest of a shard's writes.

use cairn_types::record::record;
use cairn_types::{Digest128, LogIndex};

record! {
    /// Digest of every write up to a log index. It is the same on all members, regardless of how they batched the
    /// commands.
    #[derive(Copy, Eq)]
    pub struct DigestRow without unknown {
        /// Index of the last command that the digest covers.
        1 => pub index: LogIndex,
        2 => pub digest: Digest128,
    }
}
