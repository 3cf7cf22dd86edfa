//! Commands that fence sessions and resolve their blobs.

use cairn_types::record::record;
use cairn_types::{BlobSequence, SessionId};

use crate::rows::NumberSet;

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
