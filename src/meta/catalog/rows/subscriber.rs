//! *Subscribers*: the readers of a feed that report changes instead of copying versions. They belong to format 2.
//!
//! A subscriber has cursors like a reader of replication. It causes no removal rows, no replication status and no
//! comparison, and it sets nothing aside.

use cairn_types::record::{record, record_enum};
use cairn_types::{ObjectKey, UnixMillis};

use super::feed::FeedPosition;
use super::reader::ReaderId;

record_enum! {
    pub enum ReaderKind {
        /// Ships versions to another bucket. A reader of any other kind is a *subscriber*.
        1 => Replication,
        /// Sends events to a target. Such a reader outlives its bucket until its events are delivered.
        2 => Notification,
        /// Writes log objects.
        3 => Journal,
        /// Serves the clients that watch the bucket through one gateway.
        4 => Watch,
    }
}

record! {
    /// The facts about a subscriber that a shard needs without reading the subscriber's `ReaderRow`.
    #[derive(Eq)]
    pub struct Subscriber {
        1 => pub id: ReaderId,
        2 => pub kind: ReaderKind,
        /// Whether the subscriber wants rows for parts and for aborted uploads.
        3 => pub wants_uploads: bool,
        /// The shard removes the subscriber after this time.
        4 => pub expires: Option<UnixMillis>,
    }
}

impl Subscriber {
    pub fn has_expired(&self, now: UnixMillis) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }
}

record! {
    /// The changes that cuts of the feed have taken from a subscriber. A further cut widens the record.
    #[derive(Copy, Eq)]
    pub struct Loss without unknown {
        1 => pub changes: u64,
        /// No lost change lies before this position.
        2 => pub first: FeedPosition,
        /// No lost change lies after this position.
        3 => pub last: FeedPosition,
        /// The time of the last cut.
        4 => pub cut_at: UnixMillis,
    }
}

record! {
    /// An event that its target has not taken. The later events of its lane wait for it.
    #[derive(Eq)]
    pub struct Hold {
        1 => pub position: FeedPosition,
        2 => pub key: ObjectKey,
        /// The error of the last attempt.
        3 => pub reason: String,
        4 => pub attempts: u32,
        5 => pub next_try: UnixMillis,
        /// Identifies the target's settings at the last attempt. With other settings, the next attempt is due at once.
        6 => pub settings: u64,
    }
}
