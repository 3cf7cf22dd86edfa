//! Versions whose bytes are on a tier, and a shard's records of its objects there.

use cairn_types::record::{record, record_enum};
use cairn_types::{BucketId, LogIndex, ObjectKey, SessionId, TierObjectId, UnixMillis, VersionOrder};

use super::version::{RestoreState, RunPlaces, UploadPlace};

record! {
    /// An object on a tier. It holds all stored bytes of one version.
    #[derive(Eq)]
    pub struct TierObject without unknown {
        /// Name of the tier.
        1 => pub tier: String,
        2 => pub id: TierObjectId,
        /// Stored length of the version in bytes.
        3 => pub length: u64,
    }
}

record! {
    /// A body whose bytes are on a tier. A restore or a recall copies the bytes back, part by part.
    #[derive(Eq)]
    pub struct TierPlace {
        1 => pub object: TierObject,
        /// Whether clients need RestoreObject before they can read.
        2 => pub archive: bool,
        /// The parts, if the body has any. Their rows stay in the shard, and hold the local copy.
        3 => pub upload: Option<UploadPlace>,
        /// The local copy of a body without parts.
        4 => pub runs: Option<RunPlaces>,
        /// Number of parts that have been copied back. A body without parts counts as one part.
        5 => pub copied: u32,
        /// State of the temporary copy.
        6 => pub restore: Option<RestoreState>,
        /// Milliseconds for which the temporary copy stays after it is complete.
        7 => pub keep_millis: u64,
        /// Whether the version leaves the tier as soon as the local copy is complete.
        8 => pub recalled: bool,
        /// Offset of the body in the tier's object. Set only in the answer to the lookup of a single part.
        9 => pub offset: u64,
        /// Whether the temporary copy ends right after `keep_millis`, instead of at the following midnight.
        10 => pub ends_exactly: bool,
        /// Stored length of a body that is only the beginning of the object. The rest was appended after the backup
        /// from which the metadata was restored. Needs format 3.
        15 => pub beginning: Option<u64>,
    }
}

impl TierPlace {
    /// Returns whether all bytes have been copied back.
    pub fn has_copy(&self) -> bool {
        self.copied >= self.upload.as_ref().map_or(1, |place| place.parts.count())
    }
}

record_enum! {
    pub enum TierObjectState {
        /// A version uses the object, and no work is pending.
        1 => Used,
        /// The object is being uploaded. `time` is the mover's last sign of life.
        2 => Intent,
        /// A version uses the object, and waits for a temporary copy since `time`.
        3 => Wanted,
        /// A version uses the object, and has a temporary copy until `time`.
        4 => Restored,
        /// Unused since `time`. The object is kept for backups of the metadata.
        5 => Kept,
        /// The object may be deleted. No version can use it again.
        6 => Deletable,
        /// A version uses the object, and is on its way back. `time` is that of the last progress.
        7 => Recalled,
    }
}

impl TierObjectState {
    pub fn is_used(self) -> bool {
        matches!(self, Self::Used | Self::Wanted | Self::Restored | Self::Recalled)
    }
}

record_enum! {
    pub enum TierLossKind {
        /// The tier says that it has no such object.
        1 => Missing,
        /// The object is changed or cut short.
        2 => Damaged,
    }
}

record! {
    /// Marks an object that a version needs, and that its tier has lost.
    #[derive(Copy, Eq)]
    pub struct TierLoss without unknown {
        1 => pub kind: TierLossKind,
        /// Log index of the command that has last reported the loss. Never 0.
        2 => pub noted: LogIndex,
    }
}

record! {
    /// An object as the tier's server has stored it.
    #[derive(Eq)]
    pub struct TierUpload {
        /// Size in bytes, with the encryption and the label.
        1 => pub size: u64,
        /// The server's version id, or Google's generation. Empty if the server gave none.
        2 => pub version_id: String,
    }
}

record! {
    /// A shard's record of an object on a tier. The row is written before the upload, and removed after the deletion.
    #[derive(Eq)]
    pub struct TierObjectRow {
        1 => pub object: TierObject,
        2 => pub state: TierObjectState,
        /// See `TierObjectState`.
        3 => pub time: UnixMillis,
        4 => pub bucket: BucketId,
        /// The present key of the version.
        5 => pub key: ObjectKey,
        6 => pub order: VersionOrder,
        /// The session that uploads the object.
        7 => pub session: SessionId,
        /// Set only while a version uses the object, and never before format 3.
        8 => pub loss: Option<TierLoss>,
        /// Set when a version begins to use the object, and never before format 3.
        9 => pub upload: Option<TierUpload>,
    }
}

record! {
    /// Exact counts of a shard's objects on one tier.
    #[derive(Eq)]
    pub struct TierCounts {
        1 => pub versions: u64,
        /// Stored length of these versions in bytes.
        2 => pub bytes: u64,
        /// Moves that have begun.
        3 => pub intents: u64,
        /// Unused objects that wait for their deletion.
        4 => pub garbage: u64,
        /// Those of `versions` whose objects are marked as lost.
        5 => pub lost: u64,
    }
}

impl TierCounts {
    /// Returns the counts of one object.
    pub fn of(row: &TierObjectRow) -> Self {
        match row.state {
            TierObjectState::Intent => Self { intents: 1, ..Self::default() },
            TierObjectState::Kept | TierObjectState::Deletable => Self { garbage: 1, ..Self::default() },
            TierObjectState::Used | TierObjectState::Wanted | TierObjectState::Restored | TierObjectState::Recalled => {
                Self { versions: 1, bytes: row.object.length, lost: row.loss.is_some().into(), ..Self::default() }
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.versions == 0 && self.intents == 0 && self.garbage == 0
    }

    pub fn add(&mut self, other: &Self) {
        self.versions += other.versions;
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.intents += other.intents;
        self.garbage += other.garbage;
        self.lost += other.lost;
    }

    /// Returns `None` if a count would fall below zero.
    pub(crate) fn subtract(&mut self, other: &Self) -> Option<()> {
        self.versions = self.versions.checked_sub(other.versions)?;
        self.bytes = self.bytes.checked_sub(other.bytes)?;
        self.intents = self.intents.checked_sub(other.intents)?;
        self.garbage = self.garbage.checked_sub(other.garbage)?;
        self.lost = self.lost.checked_sub(other.lost)?;
        Some(())
    }
}
