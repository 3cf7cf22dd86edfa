//! Finds the blobs of a placement group by listing the fragments on the group's disks.
//!
//! Each disk lists its fragments in the order of their blob ids. Merging these lists shows for every blob which disks
//! have a fragment of it. The merge takes one pass and keeps only one page of each list in memory.

use std::collections::{BTreeSet, VecDeque};

use cairn_storage::{ListRange, ListedFragment, StorageError};
use cairn_types::{BlobId, DiskId, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, Label};
use futures::future::join_all;

use super::peers::Peers;
use crate::limits::FRAGMENTS_PER_CALL;

/// A fragment, and the disk that has it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Copy {
    pub(crate) index: FragmentIndex,
    pub(crate) disk: DiskId,
}

/// A blob of the group, with all its fragments from the disks' lists.
#[derive(Clone, Debug)]
pub(super) struct GroupBlob {
    pub(super) label: Label,
    pub(super) blob: BlobId,
    pub(super) geometry: Geometry,
    pub(super) blob_bytes: u64,
    /// The oldest group epoch under which any of the blob's fragments was written. This is normally the epoch of the
    /// original write, because only rebuilt fragments have later epochs.
    pub(super) written: Epoch,
    /// The fragments without known damage.
    pub(super) copies: Vec<Copy>,
    /// The fragments that their disks have marked as damaged. Most of their cells are usually good.
    pub(super) damaged: Vec<Copy>,
}

impl GroupBlob {
    fn of(found: &ListedFragment) -> Self {
        Self {
            label: found.label.clone(),
            blob: found.id.blob,
            geometry: found.geometry,
            blob_bytes: found.blob_bytes,
            written: found.epoch,
            copies: Vec::new(),
            damaged: Vec::new(),
        }
    }

    fn add(&mut self, disk: DiskId, found: &ListedFragment) {
        self.written = self.written.min(found.epoch);
        let list = if found.is_damaged { &mut self.damaged } else { &mut self.copies };
        list.push(Copy { index: found.id.index, disk });
    }

    /// Returns whether `disk` has fragment `index`, without known damage.
    pub(super) fn is_on(&self, disk: DiskId, index: FragmentIndex) -> bool {
        self.copies.contains(&Copy { index, disk })
    }
}

/// The merged lists of several disks.
pub(super) struct GroupLists {
    peers: Peers,
    group: GroupId,
    cursors: Vec<Cursor>,
    /// Disks that did not list all of their fragments. The lists of the other disks are still merged.
    pub(super) silent: BTreeSet<DiskId>,
}

/// Position in the list of one disk.
struct Cursor {
    disk: DiskId,
    page: VecDeque<ListedFragment>,
    after: Option<FragmentId>,
    is_at_end: bool,
}

impl Cursor {
    /// Returns whether another page must be read before the next blob is taken. A page is needed if the disk has more
    /// pages, and the fragments in memory belong to at most one blob.
    ///
    /// The next page could then begin with another fragment of that blob. A disk can have two fragments of one blob:
    /// one for its current place, and a leftover from a place that it held before.
    fn needs_page(&self) -> bool {
        !self.is_at_end && self.page.front().map(|found| found.id.blob) == self.page.back().map(|found| found.id.blob)
    }

    /// Reads pages until all fragments of the next blob are in memory.
    async fn fill(&mut self, peers: &Peers, group: GroupId) -> Result<(), StorageError> {
        while self.needs_page() {
            self.read_page(peers, group).await?;
        }
        Ok(())
    }

    async fn read_page(&mut self, peers: &Peers, group: GroupId) -> Result<(), StorageError> {
        let (disk, range) = (self.disk, ListRange { group: Some(group), after: self.after });
        let list = |service: std::sync::Arc<dyn cairn_storage::FragmentService>, until| async move {
            service.list(disk, range, FRAGMENTS_PER_CALL, until).await
        };
        let found = peers.call(disk, list).await?;
        self.is_at_end = found.is_empty();
        self.after = found.last().map(|last| last.id).or(self.after);
        self.page.extend(found);
        Ok(())
    }

    /// Moves the fragments of `blob` from the front of the page to `into`.
    fn take(&mut self, blob: BlobId, into: &mut GroupBlob) {
        while let Some(found) = self.page.pop_front_if(|found| found.id.blob == blob) {
            into.add(self.disk, &found);
        }
    }
}

impl GroupLists {
    pub(super) fn new(peers: Peers, group: GroupId, disks: impl IntoIterator<Item = DiskId>) -> Self {
        let cursor = |disk| Cursor { disk, page: VecDeque::new(), after: None, is_at_end: false };
        Self { peers, group, cursors: disks.into_iter().map(cursor).collect(), silent: BTreeSet::new() }
    }

    /// Returns up to `limit` further blobs. An empty result marks the end.
    pub(super) async fn next(&mut self, limit: usize) -> Vec<GroupBlob> {
        let mut blobs = Vec::new();
        while blobs.len() < limit {
            self.fill().await;
            let first = self.cursors.iter().filter_map(|cursor| cursor.page.front()).min_by_key(|found| found.id.blob);
            let Some(mut blob) = first.map(GroupBlob::of) else { break };
            let id = blob.blob;
            self.cursors.iter_mut().for_each(|cursor| cursor.take(id, &mut blob));
            blobs.push(blob);
        }
        blobs
    }

    /// Reads the next page of every list that needs one, and drops the disks that fail.
    async fn fill(&mut self) {
        if !self.cursors.iter().any(Cursor::needs_page) {
            return;
        }
        let (peers, group) = (&self.peers, self.group);
        let filled = join_all(self.cursors.iter_mut().map(|cursor| cursor.fill(peers, group))).await;
        let mut filled = filled.into_iter();
        self.cursors.retain(|cursor| {
            let result = filled.next().expect("every cursor was filled");
            if let Err(error) = &result {
                self.silent.insert(cursor.disk);
                tracing::debug!(disk = %cursor.disk, %group, %error, "a disk did not list its fragments");
            }
            result.is_ok()
        });
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::{BlobSequence, SessionId};

    use super::{BlobId, Cursor, DiskId, Epoch, FragmentId, Geometry, GroupId, Label, ListedFragment};

    #[test]
    fn the_last_blob_of_a_page_waits_for_the_next_page() {
        let geometry = Geometry::new(4, 2).unwrap();
        let found = |number| ListedFragment {
            label: Label::default(),
            id: FragmentId::new(BlobId::new(SessionId(1), BlobSequence(number)), geometry.index(0).unwrap()),
            bytes: 1,
            group: GroupId(1),
            epoch: Epoch(1),
            geometry,
            blob_bytes: 4,
            is_damaged: false,
        };
        let mut cursor = Cursor { disk: DiskId(1), page: [found(1), found(2)].into(), after: None, is_at_end: false };
        assert!(!cursor.needs_page());
        cursor.page.pop_front();
        assert!(cursor.needs_page(), "the next page may begin with another fragment of blob 2");
        cursor.is_at_end = true;
        assert!(!cursor.needs_page());
    }
}
