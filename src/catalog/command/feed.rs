//! Commands on the feed of a bucket in one shard, and on the feed's readers. All of them may be repeated, so they need
//! no session.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::{BucketId, ConfigVersion, LogIndex, ObjectKey, UnixMillis, VersionOrder};

use crate::rows::{BucketAddress, FeedPosition, Findings, GapCause, ReaderId, RecoveryMarks, SetAsideRow};

record! {
    /// Adds the reader for a destination. Its cursors begin at the newest change. A reader that exists already keeps
    /// its cursors. The first reader switches the feed on.
    #[derive(Eq)]
    pub struct AddReader {
        1 => pub bucket: BucketId,
        2 => pub destination: BucketAddress,
        /// The bucket's configuration version that the sender has read. The sender first adds the reader, and then
        /// stores the rule that needs the reader.
        3 => pub added_under: ConfigVersion,
        /// If set, opens a gap with this cause. To close it, a comparison must use a configuration version above
        /// `added_under`.
        4 => pub gap: Option<GapCause>,
        /// Whether a new reader wants rows for changes that arrive from other buckets.
        5 => pub wants_arrivals: bool,
        /// As in [`RecordConfiguration`](super::RecordConfiguration).
        6 => pub known_at: LogIndex,
        /// The recovery marks that a new reader begins with. Earlier recoveries cannot have lost any of its changes.
        7 => pub marks: RecoveryMarks,
    }
}

record! {
    /// Removes a reader with its set-aside rows, a bounded number at a time. The reply says whether the command must be
    /// sent again. Removing the last reader switches the feed off.
    #[derive(Copy, Eq)]
    pub struct RemoveReader without unknown {
        1 => pub bucket: BucketId,
        2 => pub reader: ReaderId,
        /// A configuration version in which no rule needs the reader. The command is refused unless this version is
        /// above the reader's `added_under`, because the reader's rule may be just about to be stored.
        3 => pub unused_in: ConfigVersion,
    }
}

record! {
    /// Opens a gap, or gives an open gap a new id. A comparison that is running must begin again.
    #[derive(Copy, Eq)]
    pub struct OpenGap without unknown {
        1 => pub bucket: BucketId,
        2 => pub reader: ReaderId,
        3 => pub cause: GapCause,
        /// Only a comparison under a higher configuration version closes the gap.
        4 => pub after_config: ConfigVersion,
    }
}

record! {
    /// The end of a comparison that has delivered or set aside every difference.
    #[derive(Copy, Eq)]
    pub struct Mended without unknown {
        /// The configuration version whose rules the comparison used.
        1 => pub config_version: ConfigVersion,
        /// The recovery marks at the start of the comparison.
        2 => pub marks: RecoveryMarks,
        /// Whether both buckets were found equal.
        3 => pub equal: bool,
    }
}

record_choice! {
    #[derive(Eq)]
    pub enum ComparisonNote {
        /// The comparison is running. Holds the position at which it continues after a restart.
        1 => Reached(Bytes),
        /// The comparison has ended. Closes the gap.
        2 => Mended(Mended),
        /// A read-only comparison found both buckets equal at this time. A gap stays open.
        3 => ProvenEqual(UnixMillis),
        /// Replaces the reader's findings. A gap stays open.
        4 => Found(Findings),
    }
}

record! {
    /// Records the progress or the result of a comparison.
    #[derive(Eq)]
    pub struct NoteComparison {
        1 => pub bucket: BucketId,
        2 => pub reader: ReaderId,
        /// Id of the reader's gap at the start of the comparison; 0 if there was none. `Reached` and `Mended` are
        /// refused if the reader now has another gap.
        3 => pub gap: u64,
        4 => pub note: ComparisonNote,
    }
}

record! {
    /// A new position for the cursor of one lane.
    #[derive(Copy, Eq)]
    pub struct CursorMove without unknown {
        1 => pub lane: u8,
        /// Position of a change of any lane. The cursor stays where it is if it has passed this position already.
        2 => pub to: FeedPosition,
    }
}

record! {
    /// A version with its set-aside row.
    #[derive(Eq)]
    pub struct SetAsideChange without unknown {
        1 => pub key: ObjectKey,
        2 => pub order: VersionOrder,
        3 => pub row: SetAsideRow,
    }
}

record! {
    /// A change that was set aside, and needs no further attempt.
    #[derive(Eq)]
    pub struct ClearedChange without unknown {
        1 => pub key: ObjectKey,
        2 => pub order: VersionOrder,
        /// Sequence number of the change. A set-aside row for a later change of the version stays.
        3 => pub sequence: u64,
    }
}

record! {
    /// Records a reader's progress, and removes the feed rows that every reader has passed.
    #[derive(Eq)]
    pub struct AdvanceReader {
        1 => pub bucket: BucketId,
        2 => pub reader: ReaderId,
        /// The whole command is refused if a cursor would move to a position that the feed does not have.
        3 => pub cursors: Vec<CursorMove>,
        /// Each entry replaces the version's set-aside row, unless that row is for a later change. If the reader has
        /// too many rows, it gets a gap instead of a new row.
        4 => pub set_aside: Vec<SetAsideChange>,
        /// These rows are removed before those of `set_aside` are written.
        5 => pub cleared: Vec<ClearedChange>,
    }
}

record! {
    /// Removes the oldest rows of a feed that takes too much space. Readers that lose rows get a gap.
    #[derive(Copy, Eq)]
    pub struct CutFeed without unknown {
        1 => pub bucket: BucketId,
        /// Sequence number of the last row to remove.
        2 => pub through: u64,
    }
}
