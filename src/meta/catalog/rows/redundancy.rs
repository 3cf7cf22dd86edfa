//! Rows that show which data needs healing: blobs with missing fragments, and counts of blobs per placement group.

use cairn_types::record::record;
use cairn_types::{BlobId, Epoch, FragmentSet, Geometry, GroupCount, GroupId};

record! {
    #[derive(Eq)]
    pub struct DegradedBlob {
        1 => pub blob: BlobId,
        /// Position of the blob in its run, starting at 0.
        2 => pub ordinal: u32,
        3 => pub group: GroupId,
        /// Epoch of the placement group when the blob was written.
        4 => pub group_epoch: Epoch,
        5 => pub geometry: Geometry,
        /// Fragments that are known to be missing.
        6 => pub missing: FragmentSet,
    }
}

record! {
    /// The blobs of one run that have missing fragments. The row is deleted when all fragments are present again, or
    /// when the run becomes garbage.
    pub struct DegradedRow {
        /// Blobs in the order of the run.
        1 => pub blobs: Vec<DegradedBlob>,
    }
}

record! {
    /// Counts of the blobs in a few placement groups with consecutive ids. Blobs of garbage runs are not counted.
    #[derive(Eq)]
    pub struct GroupCountsRow {
        /// The non-zero counts, sorted by group and then by set of missing fragments.
        1 => pub counts: Vec<GroupCount>,
    }
}

impl GroupCountsRow {
    pub(crate) fn add(&mut self, group: GroupId, missing: FragmentSet) {
        match self.find(group, missing) {
            Ok(place) => self.counts[place].blobs += 1,
            Err(place) => self.counts.insert(place, GroupCount { group, missing, blobs: 1 }),
        }
    }

    /// Decrements the count for `group` and `missing`. Returns `false` if the count is already 0.
    pub(crate) fn subtract(&mut self, group: GroupId, missing: FragmentSet) -> bool {
        let Ok(place) = self.find(group, missing) else { return false };
        self.counts[place].blobs -= 1;
        if self.counts[place].blobs == 0 {
            self.counts.remove(place);
        }
        true
    }

    fn find(&self, group: GroupId, missing: FragmentSet) -> Result<usize, usize> {
        self.counts.binary_search_by_key(&(group, missing), |count| (count.group, count.missing))
    }
}
