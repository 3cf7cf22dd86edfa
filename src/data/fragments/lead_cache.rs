//! A cache for *leads*, the headers of fragment records. With it, reading a cell costs one disk read instead of two.
//!
//! # Limits
//! Bounded in bytes. The least recently used entry is evicted first.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_erasure::BlobLayout;
use cairn_journal::RecordPlace;
use cairn_runtime::gauges;
use cairn_types::FragmentId;
use parking_lot::Mutex;

use crate::lead::Lead;
use crate::read_marks::ReadMarks;

/// Everything needed to read cells of a fragment.
#[derive(Debug)]
pub(crate) struct CachedLead {
    pub(crate) place: RecordPlace,
    pub(crate) layout: BlobLayout,
    pub(crate) lead: Lead,
    pub(crate) marks: ReadMarks,
}

/// Memory for the structs and the two map entries of one cached lead. The digests and the object key are counted
/// separately.
const ENTRY_BYTES: usize = 400;

impl CachedLead {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.lead.digests.len() + self.lead.label.key.as_bytes().len()
    }
}

#[derive(Default)]
struct Entries {
    /// Each lead, with the time of its last use. The counter `uses` serves as the clock.
    by_id: BTreeMap<FragmentId, (Arc<CachedLead>, u64)>,
    by_use: BTreeMap<u64, FragmentId>,
    uses: u64,
    bytes: usize,
    /// Incremented whenever entries are invalidated.
    generation: u64,
}

pub(crate) struct LeadCache {
    bytes_max: usize,
    entries: Mutex<Entries>,
}

impl LeadCache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, entries: Mutex::default() }
    }

    pub(crate) fn register_gauges(self: &Arc<Self>) {
        gauges::limit("digest_cache_bytes", self.bytes_max as u64, self, |cache| cache.entries.lock().bytes as u64);
    }

    pub(crate) fn get(&self, id: FragmentId) -> Option<Arc<CachedLead>> {
        let mut entries = self.entries.lock();
        entries.uses += 1;
        let now = entries.uses;
        let (lead, used) = entries.by_id.get_mut(&id)?;
        let (lead, before) = (Arc::clone(lead), std::mem::replace(used, now));
        entries.by_use.remove(&before);
        entries.by_use.insert(now, id);
        Some(lead)
    }

    /// Returns the invalidation counter to pass to [`LeadCache::insert`]. Call this before reading the fragment's row
    /// from the index.
    pub(crate) fn generation(&self) -> u64 {
        self.entries.lock().generation
    }

    /// Caches a lead. Does nothing if any entry was invalidated after the caller got `generation`, because this lead
    /// may then be outdated too.
    pub(crate) fn insert(&self, id: FragmentId, lead: &Arc<CachedLead>, generation: u64) {
        let mut entries = self.entries.lock();
        if entries.generation != generation {
            return;
        }
        entries.remove(id);
        entries.uses += 1;
        let now = entries.uses;
        entries.bytes += lead.bytes();
        entries.by_id.insert(id, (Arc::clone(lead), now));
        entries.by_use.insert(now, id);
        while entries.bytes > self.bytes_max
            && let Some((_, oldest)) = entries.by_use.first_key_value().map(|(used, id)| (*used, *id))
        {
            entries.remove(oldest);
        }
    }

    /// Removes the leads of fragments that were moved or deleted.
    pub(crate) fn forget(&self, ids: &[FragmentId]) {
        if ids.is_empty() {
            return;
        }
        let mut entries = self.entries.lock();
        entries.generation += 1;
        ids.iter().for_each(|id| entries.remove(*id));
    }
}

impl Entries {
    fn remove(&mut self, id: FragmentId) {
        if let Some((lead, used)) = self.by_id.remove(&id) {
            self.by_use.remove(&used);
            self.bytes -= lead.bytes();
        }
    }
}
