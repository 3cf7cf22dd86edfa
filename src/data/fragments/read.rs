//! Reads cells of a fragment.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_erasure::StripeNumber;
use cairn_journal::{ReadJournalError, RecordPlace};
use cairn_runtime::disk::ReadMode;
use cairn_types::record::Record;
use cairn_types::{Digest128, FragmentId, Geometry};

use crate::error::GetError;
use crate::lead::Lead;
use crate::lead_cache::CachedLead;
use crate::limits::{DIRECT_FIRST_READ_BYTES_MIN, READ_TRIES_MAX};
use crate::read_marks::ReadMarks;
use crate::store::FragmentStore;

/// Cells as they are on disk, with their stored digests. The cells are not verified: the caller must compare them with
/// the digests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredCells {
    pub geometry: Geometry,
    /// Length of the blob.
    pub blob_bytes: u64,
    /// The cells, one after the other.
    pub payload: Bytes,
    /// One digest for each cell.
    pub digests: Vec<Digest128>,
}

/// One cell as it is on disk, with its stored digest. The caller must compare the two.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredCell {
    pub bytes: Bytes,
    pub digest: Digest128,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Download,
    Rebuild,
}

impl FragmentStore {
    /// Reads a cell without waiting. Returns `None` unless the cell was read before and is still in memory, and after
    /// any error.
    pub fn try_get_cell(&self, id: FragmentId, stripe: StripeNumber) -> Option<StoredCell> {
        let known = self.leads.get(id)?;
        // A miss would start a read into the page cache, beside the direct read that follows.
        let range = payload_range(&known, stripe, 1).ok().filter(|_| known.marks.has(stripe, 1))?;
        let bytes = self.journal.try_read_payload(known.place, range.start as u32, range.len()).ok()??;
        let digest = known.lead.digest(stripe.0)?;
        // The space of a deleted segment may already hold another segment.
        self.journal.has(known.place.position.file).then_some(StoredCell { bytes, digest })
    }

    /// Returns whether cells of a fragment were read before, and their first and last byte are in memory.
    pub fn has_cells_in_memory(&self, id: FragmentId, first: StripeNumber, stripes: u32) -> bool {
        let Some(known) = self.leads.get(id) else { return false };
        let Ok(range) = payload_range(&known, first, stripes) else { return false };
        let has = |byte: usize| matches!(self.journal.try_read_payload(known.place, byte as u32, 1), Ok(Some(_)));
        // A miss lets the kernel read from that byte on. So the first byte comes first, and the device reads in order.
        known.marks.has(first, stripes) && has(range.start) && has(range.end - 1)
    }

    /// Reads `stripes` cells, beginning with stripe `first`. Cells that are read again stay in the page cache.
    pub async fn get_cells(&self, id: FragmentId, first: StripeNumber, stripes: u32) -> Result<StoredCells, GetError> {
        self.get_cells_for(Purpose::Download, id, first, stripes).await
    }

    /// Like [`FragmentStore::get_cells`], but a long read never uses the page cache, and does not count as a read.
    pub async fn get_cells_for_rebuild(
        &self,
        id: FragmentId,
        first: StripeNumber,
        stripes: u32,
    ) -> Result<StoredCells, GetError> {
        self.get_cells_for(Purpose::Rebuild, id, first, stripes).await
    }

    async fn get_cells_for(
        &self,
        purpose: Purpose,
        id: FragmentId,
        first: StripeNumber,
        stripes: u32,
    ) -> Result<StoredCells, GetError> {
        let mut tries = 0;
        loop {
            tries += 1;
            let lead = self.lead(id).await?;
            match self.read_cells(purpose, &lead, first, stripes).await? {
                Some(cells) => return Ok(cells),
                // Compaction moved the fragment between the lookup and the read.
                None if tries < READ_TRIES_MAX => self.leads.forget(&[id]),
                None => return Err(GetError::Corrupt),
            }
        }
    }

    /// Returns the location, layout and digests of a fragment, from the cache or from disk.
    async fn lead(&self, id: FragmentId) -> Result<Arc<CachedLead>, GetError> {
        if let Some(lead) = self.leads.get(id) {
            return Ok(lead);
        }
        for _ in 0..READ_TRIES_MAX {
            let generation = self.leads.generation();
            let row = self.index.fragment(id).await.map_err(GetError::Index)?;
            let place = row.ok_or(GetError::NoSuchFragment)?.place.place();
            if let Some(lead) = self.read_lead(id, place).await? {
                let lead = Arc::new(lead);
                self.leads.insert(id, &lead, generation);
                return Ok(lead);
            }
        }
        Err(GetError::Corrupt)
    }

    /// Reads a lead (the header of a fragment record) from disk. Returns `None` if its segment was deleted meanwhile.
    async fn read_lead(&self, id: FragmentId, place: RecordPlace) -> Result<Option<CachedLead>, GetError> {
        let read = match self.journal.try_read_head(place) {
            Ok(None) => self.journal.read_head(place, ReadMode::Cached).await,
            Ok(Some(head)) => Ok(head),
            Err(error) => Err(error),
        };
        let head = match read {
            Err(_) if !self.journal.has(place.position.file) => return Ok(None),
            Err(ReadJournalError::Corrupt(_)) => return Err(GetError::Corrupt),
            read => read.map_err(GetError::Read)?,
        };
        let lead = Lead::decode(head.head).map_err(|_| GetError::Corrupt)?;
        let layout = lead.layout().filter(|_| lead.id() == id);
        let layout = layout.ok_or(GetError::Corrupt)?;
        Ok(Some(CachedLead { place, layout, lead, marks: ReadMarks::new(layout.stripe_count()) }))
    }

    /// Reads cells from disk. Returns `None` if their segment was deleted meanwhile.
    async fn read_cells(
        &self,
        purpose: Purpose,
        known: &CachedLead,
        first: StripeNumber,
        stripes: u32,
    ) -> Result<Option<StoredCells>, GetError> {
        let range = payload_range(known, first, stripes)?;
        let is_repeated = purpose == Purpose::Download && known.marks.mark(first, stripes);
        let is_short = range.len() < DIRECT_FIRST_READ_BYTES_MIN;
        let mode = if is_repeated || is_short { ReadMode::Cached } else { ReadMode::Direct };
        let read = self.read_payload(known.place, range, mode).await;
        if !self.journal.has(known.place.position.file) {
            // The segment was deleted. Its disk space may already hold another segment, so discard the bytes that were
            // read.
            return Ok(None);
        }
        let payload = match read {
            Err(ReadJournalError::Corrupt(_)) => return Err(GetError::Corrupt),
            read => read.map_err(GetError::Read)?,
        };
        let digests = (first.0..first.0 + stripes).filter_map(|stripe| known.lead.digest(stripe)).collect();
        let (geometry, blob_bytes) = (known.layout.geometry(), known.layout.blob_len());
        Ok(Some(StoredCells { geometry, blob_bytes, payload, digests }))
    }

    async fn read_payload(
        &self,
        place: RecordPlace,
        range: Range<usize>,
        mode: ReadMode,
    ) -> Result<Bytes, ReadJournalError> {
        let from = range.start as u32;
        if mode == ReadMode::Cached
            && let Some(bytes) = self.journal.try_read_payload(place, from, range.len())?
        {
            return Ok(bytes);
        }
        self.journal.read_payload(place, from, range.len(), mode).await
    }
}

/// Returns the place of `stripes` cells in the fragment's payload, beginning with stripe `first`.
fn payload_range(known: &CachedLead, first: StripeNumber, stripes: u32) -> Result<Range<usize>, GetError> {
    let count = known.layout.stripe_count();
    let last = first.0.checked_add(stripes).filter(|end| stripes > 0 && *end <= count).map(|end| end - 1);
    let last = last.ok_or(GetError::NoSuchStripe { stripes: count })?;
    Ok(known.layout.cell_in_payload(first).start..known.layout.cell_in_payload(StripeNumber(last)).end)
}
