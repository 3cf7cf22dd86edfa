//! The memory budget of SelectObjectContent, and the number of its threads.
//!
//! An account that holds half of either starts no further query, so that its stalled queries leave room for others.
//! Anonymous callers count as one account. A query never waits for memory, because two could wait for each other.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_runtime::gauges;
use cairn_select::limits::QUERY_BYTES;
use cairn_select::{Fault, SelectError};
use cairn_types::{AccountId, MIB};
use parking_lot::Mutex;

use crate::limits::SELECT_QUERIES_MAX;

pub(crate) struct SelectMemory {
    bytes_max: u64,
    running: Mutex<BTreeMap<usize, Held>>,
}

struct Held {
    account: Option<AccountId>,
    bytes: u64,
}

/// The memory of one query, which is released when this value is dropped.
pub(crate) struct SelectRoom {
    memory: Arc<SelectMemory>,
    slot: usize,
}

impl SelectMemory {
    pub(crate) fn new(bytes_max: u64) -> Arc<Self> {
        let memory = Arc::new(Self { bytes_max, running: Mutex::default() });
        gauges::limit("select_bytes", bytes_max, &memory, |memory| total(memory.running.lock().values()));
        gauges::limit("select_queries", SELECT_QUERIES_MAX as u64, &memory, |memory| {
            memory.running.lock().len() as u64
        });
        memory
    }

    pub(crate) fn admit(self: &Arc<Self>, account: Option<AccountId>) -> Result<SelectRoom, SelectError> {
        let (mut running, bytes) = (self.running.lock(), QUERY_BYTES as u64);
        let own = || running.values().filter(|held| held.account == account);
        let has_half = own().count() >= SELECT_QUERIES_MAX / 2 || total(own()) >= self.bytes_max / 2;
        if has_half || total(running.values()) + bytes > self.bytes_max {
            return Err(busy());
        }
        let slot = (0..SELECT_QUERIES_MAX).find(|slot| !running.contains_key(slot)).ok_or_else(busy)?;
        running.insert(slot, Held { account, bytes });
        Ok(SelectRoom { memory: Arc::clone(self), slot })
    }
}

impl SelectRoom {
    pub(crate) fn reserve(&self, bytes: u64) -> Result<(), SelectError> {
        let mut running = self.memory.running.lock();
        let free = self.memory.bytes_max - total(running.values());
        let held = running.get_mut(&self.slot).expect("a room keeps its slot");
        if held.bytes + bytes > self.memory.bytes_max {
            return Err(Fault::MemoryTooSmall.because(format!(
                "The query needs at least {} MiB of memory. Name fewer columns, or raise the server's select-memory.",
                (held.bytes + bytes).div_ceil(MIB)
            )));
        }
        if bytes > free {
            return Err(busy());
        }
        held.bytes += bytes;
        Ok(())
    }
}

impl Drop for SelectRoom {
    fn drop(&mut self) {
        self.memory.running.lock().remove(&self.slot);
    }
}

fn total<'a>(queries: impl Iterator<Item = &'a Held>) -> u64 {
    queries.map(|held| held.bytes).sum()
}

fn busy() -> SelectError {
    Fault::Busy.because("Too many queries are running. Try again later.")
}
