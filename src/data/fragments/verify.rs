//! Reads fragments back and compares them with their digests.
//!
//! # Invariants
//! A fragment is good only if every cell was read and matches its digest (invariant D6 in
//! `docs/internals/invariants.md`). A damaged fragment is marked in the index. It counts as missing until it is written
//! again, but its good cells are still served.

use bytes::Bytes;
use cairn_erasure::cell_digest;
use cairn_journal::{ReadJournalError, RecordPlace};
use cairn_runtime::disk::ReadMode;
use cairn_types::FragmentId;
use cairn_types::record::Record;

use crate::batch::Change;
use crate::error::GetError;
use crate::lead::Lead;
use crate::limits::{READ_TRIES_MAX, VERIFY_READ_BYTES};
use crate::rows::FragmentRow;
use crate::store::FragmentStore;

/// Result of reading a record back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    /// Every cell matches its digest.
    Good,
    /// The record is damaged.
    Bad,
    /// The segment was deleted during the read. The fragment has moved to another segment.
    Moved,
}

impl FragmentStore {
    /// Returns one result for each of `fragments`, in order: whether the disk can read it back undamaged. Marks and
    /// logs any newly found damage.
    pub async fn verify(&self, fragments: &[FragmentId]) -> Result<Vec<bool>, GetError> {
        let mut good = Vec::with_capacity(fragments.len());
        for id in fragments {
            good.push(self.verify_one(*id).await?);
        }
        Ok(good)
    }

    async fn verify_one(&self, id: FragmentId) -> Result<bool, GetError> {
        for _ in 0..READ_TRIES_MAX {
            let row = self.index.fragment(id).await.map_err(GetError::Index)?;
            let Some(row) = row.filter(|row| !row.is_damaged) else { return Ok(false) };
            match self.read_back(id, row.place.place()).await? {
                Verdict::Good => return Ok(true),
                Verdict::Bad => {
                    self.mark_damaged(id, &row).await?;
                    return Ok(false);
                }
                Verdict::Moved => {}
            }
        }
        Err(GetError::Corrupt)
    }

    /// Marks a fragment as damaged in the index and logs it, unless it is marked already.
    pub(crate) async fn mark_damaged(&self, id: FragmentId, row: &FragmentRow) -> Result<(), GetError> {
        if row.is_damaged {
            return Ok(());
        }
        let change = Change::BadFragment(id, row.place.place().position);
        self.applier.apply(vec![change]).await.map_err(GetError::Mark)?;
        let (disk, index) = (self.index.disk(), id.index.get());
        tracing::error!(%disk, blob = %id.blob, index, "a fragment is damaged on disk");
        Ok(())
    }

    /// Returns whether the record that `row` points to is undamaged. A record that was moved meanwhile counts as good.
    pub(crate) async fn is_good(&self, id: FragmentId, row: &FragmentRow) -> Result<bool, GetError> {
        Ok(self.read_back(id, row.place.place()).await? != Verdict::Bad)
    }

    async fn read_back(&self, id: FragmentId, place: RecordPlace) -> Result<Verdict, GetError> {
        match self.compare(id, place).await {
            // The segment was deleted during the read, so ignore the result. The space of a deleted segment is used
            // again, and the bytes that were read may belong to another file.
            _ if !self.journal.has(place.position.file) => Ok(Verdict::Moved),
            Ok(true) => Ok(Verdict::Good),
            Ok(false) | Err(ReadJournalError::Corrupt(_)) => Ok(Verdict::Bad),
            Err(error) => Err(GetError::Read(error)),
        }
    }

    /// Checks a record against its digests. Reads a few cells at a time, because a whole fragment may need too much
    /// memory.
    async fn compare(&self, id: FragmentId, place: RecordPlace) -> Result<bool, ReadJournalError> {
        let head = self.journal.read_head(place, ReadMode::Direct).await?;
        let Ok(lead) = Lead::decode(head.head) else { return Ok(false) };
        let (Some(layout), Some(index)) = (lead.layout(), lead.fragment_index()) else { return Ok(false) };
        if lead.id() != id || layout.payload_len() as u64 != u64::from(place.payload_len) {
            return Ok(false);
        }
        let mut unchecked = Bytes::new();
        for stripe in layout.stripes() {
            let range = layout.cell_in_payload(stripe);
            if unchecked.len() < range.len() {
                let len = VERIFY_READ_BYTES.min(layout.payload_len() - range.start);
                unchecked = self.journal.read_payload(place, range.start as u32, len, ReadMode::Direct).await?;
            }
            let cell = unchecked.split_to(range.len());
            if lead.digest(stripe.0) != Some(cell_digest(lead.blob, stripe, index, &cell)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
