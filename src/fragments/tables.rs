//! The small tables of the index, kept in memory.

use std::collections::BTreeMap;

use cairn_journal::FileId;
use cairn_types::GroupId;

use crate::rows::{BoundsRow, GroupRow, ScrubRow, SegmentRow};

/// In-memory copies of all index rows except the per-fragment rows. The applier task updates the copies after it has
/// written a change to the index.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) segments: BTreeMap<FileId, SegmentRow>,
    pub(crate) groups: BTreeMap<GroupId, GroupRow>,
    pub(crate) bounds: BoundsRow,
    pub(crate) scrub: ScrubRow,
    /// Highest sequence number of any record in the segments that were deleted.
    pub(crate) sequence_gone: u64,
}

impl Tables {
    /// Returns whether the index has every record of the sealed segment `file`. Segments are indexed in order, so
    /// `file` is complete once the index contains a later segment.
    pub(crate) fn has_all_of(&self, file: FileId) -> bool {
        let is_complete = self.segments.get(&file).is_some_and(|segment| segment.is_complete);
        is_complete || self.segments.last_key_value().is_some_and(|(last, _)| *last > file)
    }

    /// Returns the highest sequence number that was given to a record.
    pub(crate) fn sequence_max(&self) -> u64 {
        let segments = self.segments.values().map(|segment| segment.sequence_max).max();
        segments.unwrap_or_default().max(self.sequence_gone)
    }
}
