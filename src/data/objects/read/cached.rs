//! Reads a window whose cells are in the page cache of this process's own disks.
//!
//! The client's task reads a few cells, verifies them and sends them, and only then reads the next ones. So each byte
//! is still in the processor's cache when it is hashed, decrypted and sent. Nothing here waits for a device.
//!
//! # Invariants
//! A returned byte is part of the very buffer that was compared with the cell's digest (D6). If a cell is absent or
//! damaged, [`fetch`] reads the rest of the window. Only `fetch` hedges, reconstructs and reports damage.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cairn_erasure::{CellSlice, StripeNumber, cell_digest};
use cairn_storage::FragmentService;
use cairn_types::{DiskId, FragmentId, FragmentIndex};
use futures::stream::{self, BoxStream, StreamExt};

use super::cells::{Stripes, WindowCells};
use super::fetch::fetch;
use super::walk::{BlobWindow, VersionReader, run_in_task};
use crate::error::StreamError;
use crate::limits::CACHED_CELLS_PER_STEP;
use crate::objects::Core;

/// The disks of this process that hold the wanted cells of a window.
pub(super) struct LocalDisks(BTreeMap<FragmentIndex, LocalFragment>);

struct LocalFragment {
    id: FragmentId,
    disk: DiskId,
    service: Arc<dyn FragmentService>,
    wanted: Stripes,
}

impl LocalDisks {
    /// Returns `None` if a wanted fragment is missing, or its disk is down or belongs to another process.
    pub(super) fn of(core: &Core, window: &BlobWindow) -> Option<Self> {
        let place = &window.place;
        let table = core.placement.known()?;
        let group = table.map().group(place.group)?;
        let locate = |(index, wanted)| {
            let disk = *group.holders(index, place.group_epoch).first()?;
            let service = core.services.of(disk).filter(|service| service.page_cache().is_some())?;
            let is_usable = core.services.is_up(disk) && !place.missing.contains(index);
            let id = FragmentId::new(place.blob, index);
            is_usable.then_some((index, LocalFragment { id, disk, service, wanted }))
        };
        let wanted = WindowCells::new(place.blob, window.layout, window.range.clone()).wanted();
        wanted.into_iter().map(locate).collect::<Option<_>>().map(Self)
    }

    /// Returns whether the wanted cells seem to be in the page cache. They may be evicted at any time.
    pub(super) fn seem_cached(&self) -> bool {
        self.0.values().all(|LocalFragment { id, disk, service, wanted }| {
            let first = StripeNumber(wanted.first);
            service.page_cache().is_some_and(|cache| cache.has_cells(*disk, *id, first, wanted.count))
        })
    }

    /// Streams the verified bytes of `window` in steps. A step is read only when the stream is polled for it.
    pub(super) fn read(
        self,
        version: Arc<VersionReader>,
        window: BlobWindow,
    ) -> BoxStream<'static, Result<Vec<Bytes>, StreamError>> {
        let reader = Reader { disks: self, version, rest: window };
        stream::try_unfold(Some(reader), |reader| async move {
            let Some(mut reader) = reader else { return Ok(None) };
            if reader.rest.range.is_empty() {
                // A fast client never lets the socket fill up, so this task would keep its thread for the whole body.
                tokio::task::yield_now().await;
                return Ok(None);
            }
            match reader.step() {
                Some(pieces) => Ok(Some((pieces, Some(reader)))),
                None => Ok(Some((reader.fetch_rest().await?, None))),
            }
        })
        .boxed()
    }

    fn read_slice(&self, window: &BlobWindow, slice: CellSlice) -> Option<Bytes> {
        let CellSlice { stripe, index, range } = slice;
        let fragment = self.0.get(&index)?;
        let cell = fragment.service.page_cache()?.try_read_cell(fragment.disk, fragment.id, stripe)?;
        let is_good = cell.bytes.len() == window.layout.cell_len(stripe)
            && cell.digest == cell_digest(window.place.blob, stripe, index, &cell.bytes);
        is_good.then(|| cell.bytes.slice(range))
    }
}

struct Reader {
    disks: LocalDisks,
    version: Arc<VersionReader>,
    /// The part of the window that was not returned yet.
    rest: BlobWindow,
}

impl Reader {
    /// Returns the next few pieces. Returns `None`, and does not advance, unless all of them are cached and good.
    fn step(&mut self) -> Option<Vec<Bytes>> {
        let slices = self.rest.layout.slices(self.rest.range.clone()).take(CACHED_CELLS_PER_STEP);
        let pieces: Vec<Bytes> = slices.map(|slice| self.disks.read_slice(&self.rest, slice)).collect::<Option<_>>()?;
        let length: u64 = pieces.iter().map(|piece| piece.len() as u64).sum();
        self.rest.range.start += length;
        self.rest.offset += length;
        Some(pieces)
    }

    async fn fetch_rest(self) -> Result<Vec<Bytes>, StreamError> {
        let Self { version, rest, .. } = self;
        let core = Arc::clone(version.core());
        run_in_task(&core.context, async move { fetch(&version, rest).await }).await
    }
}
