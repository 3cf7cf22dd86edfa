//! Brings the index up to date with the segments when a disk is opened.
//!
//! # Crash
//! Each atomic write to the index stores new rows together with the position up to which each segment is indexed. After
//! a crash, the records from these positions on are read and indexed again ("replayed").

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use cairn_journal::{Damage, FileId, Journal, Position, ReplayDepth, ReplayStep, ReplayedRecord};
use cairn_runtime::kv::Kv;
use cairn_types::DiskId;
use cairn_types::record::Record;

use crate::batch::Change;
use crate::error::OpenStoreError;
use crate::index::Index;
use crate::lead::{Bounds, Lead, Tombstone, kind};
use crate::limits::BATCH_CHANGES_MAX;
use crate::loss_marker::LossMarker;

/// The index after recovery, with a report of what was done.
pub(crate) struct CaughtUp {
    pub(crate) index: Index,
    pub(crate) damage: Vec<Damage>,
    pub(crate) was_rebuilt: bool,
    pub(crate) replayed: u64,
}

/// Loads the index, then reads the records that are missing from it and adds them. Starts with an empty index if there
/// is no usable one, or if one of the indexed segments has vanished.
pub(crate) async fn catch_up(
    journal: &Journal,
    disk: DiskId,
    kv: &Arc<dyn Kv>,
    loss_marker: &LossMarker,
) -> Result<CaughtUp, OpenStoreError> {
    let files: BTreeSet<FileId> = journal.files().into_iter().collect();
    let loaded = Index::load(disk, Arc::clone(kv)).await.map_err(OpenStoreError::Index)?;
    let is_new = loaded.is_none() && files.is_empty();
    let (index, was_rebuilt) = match loaded.filter(|index| fits(index, &files)) {
        Some(index) => (index, false),
        None => {
            if !is_new {
                loss_marker.set().await;
            }
            (Index::create(disk, Arc::clone(kv)).await.map_err(OpenStoreError::Index)?, !is_new)
        }
    };
    let mut caught_up = CaughtUp { index, damage: Vec::new(), was_rebuilt, replayed: 0 };
    caught_up.forget_gone(&files).await.map_err(OpenStoreError::Index)?;
    for file in files {
        caught_up.replay(journal, file, loss_marker).await?;
    }
    Ok(caught_up)
}

/// Returns whether every segment in the index exists, apart from segments that were being deleted.
fn fits(index: &Index, files: &BTreeSet<FileId>) -> bool {
    index.tables(|tables| tables.segments.iter().all(|(file, segment)| files.contains(file) || segment.is_freeing))
}

impl CaughtUp {
    async fn forget_gone(&self, files: &BTreeSet<FileId>) -> io::Result<()> {
        let gone = self.index.tables(|tables| {
            let gone = tables.segments.keys().filter(|file| !files.contains(file));
            gone.map(|file| Change::SegmentGone(*file, Vec::new())).collect::<Vec<_>>()
        });
        self.index.apply(gone).await.map(drop)
    }

    async fn replay(
        &mut self,
        journal: &Journal,
        file: FileId,
        loss_marker: &LossMarker,
    ) -> Result<(), OpenStoreError> {
        let known = self.index.tables(|tables| tables.segments.get(&file).cloned()).unwrap_or_default();
        if known.is_complete {
            return Ok(());
        }
        let from = Position { file, offset: known.indexed_flush };
        let replay = journal.replay_file(from, ReplayDepth::Heads).map_err(OpenStoreError::Read)?;
        // Skip ranges that the device cannot read: the rest of the disk is still good.
        let mut replay = replay.past_unreadable();
        let mut changes = Vec::new();
        while let Some(step) = replay.next().await.map_err(OpenStoreError::Read)? {
            match step {
                ReplayStep::Record(record) if record.place.position.offset < known.indexed_end => {}
                ReplayStep::Record(record) => changes.push(self.count_and_convert(&record)),
                ReplayStep::FlushEnd(_) => {}
                ReplayStep::FileEnd(_) => changes.push(Change::Complete(file)),
                ReplayStep::Damage(damage) => {
                    changes.push(Change::Damaged(file));
                    self.damage.push(damage);
                }
            }
            if !self.damage.is_empty() {
                loss_marker.set().await;
            }
            if changes.len() >= BATCH_CHANGES_MAX {
                self.index.apply(std::mem::take(&mut changes)).await.map_err(OpenStoreError::Index)?;
            }
        }
        self.index.apply(changes).await.map(drop).map_err(OpenStoreError::Index)
    }

    fn count_and_convert(&mut self, record: &ReplayedRecord) -> Change {
        self.replayed += 1;
        change_of(record).unwrap_or_else(|| {
            let position = record.place.position;
            self.damage.push(Damage::Record { position, end: record.place.end() });
            Change::Damaged(position.file)
        })
    }
}

/// Returns the index change that a record stands for, or `None` if the record's header (`head`) is damaged.
pub(crate) fn change_of(record: &ReplayedRecord) -> Option<Change> {
    let (place, head) = (record.place, record.head.clone());
    match record.kind {
        kind::FRAGMENT | kind::MOVED => {
            let lead = Lead::decode(head).ok()?;
            let is_sound =
                lead.layout().is_some_and(|layout| layout.payload_len() as u64 == u64::from(place.payload_len));
            is_sound.then_some(Change::Fragment(place, lead))
        }
        kind::TOMBSTONE => Tombstone::decode(head).ok().map(|tombstone| Change::Tombstone(place, tombstone)),
        kind::BOUNDS => Bounds::decode(head).ok().map(|bounds| Change::Bounds(place, bounds)),
        _ => Some(Change::Unknown(place)),
    }
}
