//! Change feeds of buckets.

use cairn_types::BucketId;
use cairn_types::record::record;

use crate::rows::FeedPosition;

record! {
    /// Switches the change feed of a bucket on or off in this shard. Switching on begins a new feed, even if the old
    /// feed had stopped recording. The reply gives the log index at which the new feed begins. Switching off keeps the
    /// recorded changes until [`TrimFeed`] removes them.
    #[derive(Copy, Eq)]
    pub struct SetFeed without unknown {
        1 => pub bucket: BucketId,
        2 => pub on: bool,
    }
}

record! {
    /// Removes changes that every reader of the feed has read, a bounded number at a time. The reply says whether more
    /// are left.
    #[derive(Copy, Eq)]
    pub struct TrimFeed without unknown {
        1 => pub bucket: BucketId,
        /// Position of the feed's slowest reader. Changes before it are removed.
        2 => pub below: FeedPosition,
    }
}
