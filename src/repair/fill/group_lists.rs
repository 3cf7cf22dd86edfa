//! The blobs of a placement group, as the disks of the group list them.
//!
//! Each disk lists its fragments in the order of their blob ids. Merging these lists shows for every blob which disks
//! have a fragment of it. The merge takes one pass and keeps only one page of each list in memory.

use std::collections::{BTreeSet, VecDeque};

use cairn_storage::{FoundFragment, ListRange, StorageError};
use cairn_types::{BlobId, DiskId, Epoch, FragmentIndex, Geometry, GroupId, Label};
use futures::future::join_all;

use super::peers::Peers;
use crate::limits::FRAGMENTS_PER_CALL;

/// A good fragment, and the disk that has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Copy {
    pub(super) index: FragmentIndex,
    pub(super) disk: DiskId,
}

/// A blob of the group, with all fragments that the listed disks can read back.
#[derive(Clone, Debug)]
pub(super) struct GroupBlob {
    pub(super) label: Label,
    pub(super) blob: BlobId,
    pub(super) geometry: Geometry,
    pub(super) blob_bytes: u64,
    /// Oldest epoch under which a fragment was written. Rebuilt fragments have later epochs.
    pub(super) written: Epoch,
    pub(super) copies: Vec<Copy>,
}

impl GroupBlob {
    fn of(found: &FoundFragment) -> Self {
        Self {
            label: found.label.clone(),
            blob: found.blob,
            geometry: found.geometry,
            blob_bytes: found.blob_bytes,
            written: found.group.1,
            copies: Vec::new(),
        }
    }

    fn add(&mut self, disk: DiskId, found: &FoundFragment) {
        self.written = self.written.min(found.group.1);
        if !found.is_damaged {
            self.copies.push(Copy { index: found.index, disk });
        }
    }

    /// Returns whether `disk` has fragment `index`.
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
    page: VecDeque<FoundFragment>,
    after: Option<(BlobId, FragmentIndex)>,
    is_at_end: bool,
}

impl Cursor {
    async fn fill(&mut self, peers: &Peers, group: GroupId) -> Result<(), StorageError> {
        if !self.page.is_empty() || self.is_at_end {
            return Ok(());
        }
        let (disk, range) = (self.disk, ListRange { group: Some(group), after: self.after });
        let list = |service: std::sync::Arc<dyn cairn_storage::FragmentService>, until| async move {
            service.list(disk, range, FRAGMENTS_PER_CALL, until).await
        };
        let found = peers.call(disk, list).await?;
        self.is_at_end = found.is_empty();
        self.after = found.last().map(|last| (last.blob, last.index)).or(self.after);
        self.page = found.into();
        Ok(())
    }

    /// Takes the fragments of `blob` off the list.
    fn take(&mut self, blob: BlobId, into: &mut GroupBlob) {
        while let Some(found) = self.page.pop_front_if(|found| found.blob == blob) {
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
            let first = self.cursors.iter().filter_map(|cursor| cursor.page.front()).min_by_key(|found| found.blob);
            let Some(mut blob) = first.map(GroupBlob::of) else { break };
            let id = blob.blob;
            self.cursors.iter_mut().for_each(|cursor| cursor.take(id, &mut blob));
            blobs.push(blob);
        }
        blobs
    }

    /// Reads the next page of every list that has run out, and drops the disks that fail.
    async fn fill(&mut self) {
        if self.cursors.iter().all(|cursor| cursor.is_at_end || !cursor.page.is_empty()) {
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
