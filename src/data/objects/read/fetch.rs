//! Fetches the cells of one window (up to 2 MiB of a blob) from the disks. The version's *manifest* says which
//! blobs form its body, and which of their fragments are known to be missing.
//!
//! While data moves to another disk, several disks may have the same fragment. They are asked one after the other. If
//! none of them gives the cells in time, parity cells are fetched and the lost cells are computed from them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::query::BodyStretch;
use cairn_catalog::rows::BlobPlace;
use cairn_placement::PlacementGroup;
use cairn_runtime::OnExit;
use cairn_runtime::select::{Either, select};
use cairn_storage::{Cells, FragmentService, ReadCells, StorageError, Traffic};
use cairn_types::{DiskId, FragmentIndex, Label};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;

use super::cells::{Stripes, WindowCells};
use super::lost::Suspect;
use super::walk::{BlobWindow, VersionReader, Walk, Width, Window, window_of};
use crate::error::StreamError;
use crate::limits::{FRAGMENT_READ_MAX, SURPLUS_READ_MAX};
use crate::objects::Core;
use crate::stage::report_disk;

/// Returns the verified bytes of a window. Fetching can fail because the manifest or the cluster map is outdated:
/// fragments move to other disks, blobs are re-encoded, and versions are deleted. So a failed fetch is repeated once if
/// a disk unexpectedly lacked a fragment, or if the blob's placement group has a newer epoch by now.
pub(super) async fn fetch(version: &Arc<VersionReader>, window: BlobWindow) -> Result<Vec<Bytes>, StreamError> {
    let core = version.core();
    let group = group_of(core, &window).await?;
    let epoch = group.epoch;
    let failed = match Fetch::new(core, version.label(&window), &window, group).run().await {
        Ok(pieces) => return Ok(pieces),
        Err(failed) => failed,
    };
    let may_be_outdated = failed.some_gone || core.placement.renew(&core.context, window.place.group, epoch).await;
    if may_be_outdated { Box::pin(fetch_again(version, window)).await } else { Err(failed.error) }
}

/// Fetches the bytes of a window using the newest manifest and cluster map.
async fn fetch_again(version: &Arc<VersionReader>, window: BlobWindow) -> Result<Vec<Bytes>, StreamError> {
    let core = version.core();
    let stretches = version.stretches_from(window.offset).await?;
    // Look up the map after the manifest, so that the map is at least as new as every blob in the manifest.
    core.placement.refresh(&core.context).await.map_err(StreamError::Metadata)?;
    let mut walk = Walk::of(Arc::clone(version), stretches, window.offset..window.offset + window.len());
    let mut pieces = Vec::new();
    // If the blob was replaced, the new one may have a different stripe size. The same bytes may then span several
    // windows. They may also have moved to a tier.
    while let Some(window) = walk.next().await? {
        match window {
            Window::Inline(bytes) => pieces.push(bytes),
            Window::Blob(window) => pieces.extend(fetch_window(core, version.label(&window), &window).await?),
        }
    }
    Ok(pieces)
}

/// Returns the verified bytes of a window, without reloading the manifest. `label` names the bucket, object key and run
/// that the blob belongs to.
async fn fetch_window(core: &Arc<Core>, label: Label, window: &BlobWindow) -> Result<Vec<Bytes>, StreamError> {
    let group = group_of(core, window).await?;
    Fetch::new(core, label, window, group).run().await.map_err(|failed| failed.error)
}

async fn group_of(core: &Core, window: &BlobWindow) -> Result<PlacementGroup, StreamError> {
    let group = core.placement.group(&core.context, window.place.group).await.map_err(StreamError::Metadata)?;
    group.ok_or_else(|| too_few(window, 0))
}

/// Why a window was not read.
struct Failed {
    error: StreamError,
    /// Whether a disk answered that it lacks a fragment, although the manifest does not list this fragment as missing.
    some_gone: bool,
}

/// The reads for one window.
struct Fetch<'a> {
    core: &'a Arc<Core>,
    label: Label,
    window: &'a BlobWindow,
    group: PlacementGroup,
    cells: WindowCells,
    reads: FuturesUnordered<BoxFuture<'static, ReadEnd>>,
    /// Reads that have begun. No read is made twice.
    asked: BTreeSet<FragmentRead>,
    /// The unfinished reads that are still expected to answer in time. If the reads take too long, this set is cleared
    /// and other fragments are requested too ("hedging").
    trusted: BTreeSet<FragmentRead>,
    some_gone: bool,
    /// Whether to also request fragments that the manifest lists as missing. A damaged fragment may still have the
    /// cells that are needed.
    asks_missing: bool,
}

/// A request that asks one disk for cells of one fragment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FragmentRead {
    index: FragmentIndex,
    disk: DiskId,
    stripes: Stripes,
}

struct ReadEnd {
    read: FragmentRead,
    took: Duration,
    result: Result<Cells, StorageError>,
}

/// A read that could begin now.
struct Choice {
    read: FragmentRead,
    service: Arc<dyn FragmentService>,
    is_up: bool,
}

impl<'a> Fetch<'a> {
    fn new(core: &'a Arc<Core>, label: Label, window: &'a BlobWindow, group: PlacementGroup) -> Self {
        Self {
            core,
            label,
            window,
            group,
            cells: WindowCells::new(window.place.blob, window.layout, window.range.clone()),
            reads: FuturesUnordered::new(),
            asked: BTreeSet::new(),
            trusted: BTreeSet::new(),
            some_gone: false,
            asks_missing: false,
        }
    }

    async fn run(mut self) -> Result<Vec<Bytes>, Failed> {
        let mut all_asked = true;
        for (index, stripes) in self.cells.wanted() {
            all_asked &= !self.window.place.missing.contains(index) && self.ask_disk_that_is_up(index, stripes);
        }
        // Some wanted fragments cannot be read. Request other fragments for reconstruction now, instead of after the
        // usual delay.
        if !all_asked {
            self.ask_for_reconstruction();
        }
        self.finish().await?;
        self.let_surplus_reads_end();
        self.cells.pieces().ok_or_else(|| self.failed(StreamError::Manifest))
    }

    /// Gives unfinished reads a short time to end in the background, although other disks have already supplied the
    /// data.
    ///
    /// There are two reasons. First, dropping a read closes its connection to the storage node, and the next read then
    /// needs a TLS handshake. Second, the durations of these slow reads must be recorded. If only fast reads were
    /// recorded, the delay before other disks are asked would keep shrinking.
    fn let_surplus_reads_end(&mut self) {
        if self.reads.is_empty() {
            return;
        }
        let (mut reads, core) = (std::mem::take(&mut self.reads), Arc::clone(self.core));
        let (label, place) = (self.label.clone(), self.window.place.clone());
        self.core.context.tasks.spawn("surplus reads", OnExit::Ignore, async move {
            let deadline = core.context.clock.now() + SURPLUS_READ_MAX;
            while let Ok(Some(end)) = core.context.clock.until(deadline, reads.next()).await {
                match end.result {
                    Ok(_) => core.latencies.note(end.read.disk, end.took),
                    Err(StorageError::Corrupt | StorageError::Io(_)) => {
                        suspect(&core, &label, &place, end.read.index, end.read.disk);
                    }
                    Err(_) => {}
                }
            }
        });
    }

    /// Waits until the wanted cells have arrived or can be computed, or until too few fragments are left. If the reads
    /// take unusually long, requests other fragments too ("hedging").
    async fn finish(&mut self) -> Result<(), Failed> {
        let clock = &self.core.context.clock;
        let mut hedge_at = Some(clock.now() + self.core.latencies.hedge_after());
        while !self.cells.is_complete() {
            if self.reads.is_empty() {
                if self.cells.reconstruct() {
                    return Ok(());
                }
                self.ask_missing();
                if self.reads.is_empty() {
                    return Err(self.failed(too_few(self.window, self.cells.good())));
                }
            }
            let end = match hedge_at {
                None => self.reads.next().await,
                Some(at) => match select(self.reads.next(), clock.sleep_until(at)).await {
                    Either::Left(end) => end,
                    Either::Right(()) => {
                        hedge_at = self.hedge().then(|| clock.now() + self.core.latencies.hedge_after());
                        continue;
                    }
                },
            };
            let Some(end) = end else { continue };
            let FragmentRead { index, stripes, .. } = end.read;
            // If the read failed, first try another disk that might have the same fragment. That costs one read,
            // whereas reconstructing the fragment costs up to one read per data fragment.
            if !self.take(end) && !self.ask_disk_that_is_up(index, stripes) {
                self.ask_for_reconstruction();
            }
            if self.cells.good() >= self.window.layout.geometry().data() {
                self.cells.reconstruct();
            }
        }
        Ok(())
    }

    /// Stops counting on the unfinished reads, and requests other fragments. Returns whether any was left to request.
    /// If so, the caller hedges again later, because the new reads may be slow too.
    fn hedge(&mut self) -> bool {
        let asked = self.asked.len();
        self.trusted.clear();
        self.ask_for_reconstruction();
        let has_asked = self.asked.len() > asked;
        metrics::counter!("cairn_reads_hedged_total").increment(has_asked.into());
        has_asked
    }

    /// Processes the result of a read. Returns whether the read returned all its cells undamaged.
    fn take(&mut self, end: ReadEnd) -> bool {
        let FragmentRead { index, disk, stripes } = end.read;
        self.trusted.remove(&end.read);
        report_disk(self.core, disk, end.result.as_ref());
        let blob = self.window.place.blob;
        match end.result {
            Ok(sent) => {
                self.core.latencies.note(disk, end.took);
                let good = self.cells.take(index, stripes, &sent);
                if !good {
                    metrics::counter!("cairn_cells_corrupt_total").increment(1);
                    tracing::error!(
                        %blob,
                        %disk,
                        %index,
                        "a disk returned a damaged cell: the cell does not match its digest"
                    );
                    self.suspect(index, disk);
                }
                good
            }
            Err(error) => {
                tracing::debug!(%error, %disk, %blob, "could not read a fragment");
                match error {
                    StorageError::NoSuchFragment => self.note_absence(end.read),
                    StorageError::Corrupt | StorageError::Io(_) => self.suspect(index, disk),
                    _ => {}
                }
                false
            }
        }
    }

    /// Notes that a disk does not have a fragment, and reports the fragment as possibly lost. There is one exception:
    /// while the fragment's place is moving to a new disk, an absence is normal and is not reported.
    fn note_absence(&mut self, read: FragmentRead) {
        // The disk has no other cells of the fragment either, so do not ask it for the window's other stripes.
        self.asked.insert(FragmentRead { stripes: self.cells.stripes(), ..read });
        self.some_gone |= !self.window.place.missing.contains(read.index);
        if self.group.filling_of(read.index).is_none() {
            self.suspect(read.index, read.disk);
        }
    }

    fn suspect(&self, index: FragmentIndex, disk: DiskId) {
        suspect(self.core, &self.label, &self.window.place, index, disk);
    }

    /// As a last resort, also requests the fragments that the manifest lists as missing.
    fn ask_missing(&mut self) {
        if !self.asks_missing {
            self.asks_missing = true;
            self.ask_for_reconstruction();
        }
    }

    /// Requests enough fragments of the window to reconstruct the missing cells. Prefers fragments whose disks are
    /// believed to be up, and avoids fragments for which an earlier read is overdue.
    fn ask_for_reconstruction(&mut self) {
        let geometry = self.window.layout.geometry();
        let (mut have, mut others) = (0, Vec::new());
        for index in geometry.indexes() {
            if self.is_expected(index) {
                have += 1;
            } else if self.asks_missing || !self.window.place.missing.contains(index) {
                others.extend(self.next_choice(index, self.cells.stripes()));
            }
        }
        // If a read of a fragment is overdue, a read of its other cells will probably be slow too. So try that fragment
        // last.
        others.sort_by_key(|choice| (self.is_late(choice.read.index), !choice.is_up));
        others.into_iter().take(usize::from(geometry.data()).saturating_sub(have)).for_each(|choice| self.read(choice));
    }

    /// Returns whether all of the window's cells of a fragment have arrived, or are expected to arrive in time.
    fn is_expected(&self, index: FragmentIndex) -> bool {
        let all = self.cells.stripes();
        self.cells.has_all_of(index) || self.trusted.iter().any(|read| read.index == index && read.stripes == all)
    }

    /// Returns whether the fragment was requested, but none of its reads is still expected to answer in time.
    fn is_late(&self, index: FragmentIndex) -> bool {
        let is_of = |read: &FragmentRead| read.index == index;
        self.asked.iter().any(is_of) && !self.trusted.iter().any(is_of)
    }

    /// Starts reading cells of a fragment from a disk that is up and has not been asked yet. Prefers the disk most
    /// likely to have the fragment. Returns `false` if there is no such disk.
    fn ask_disk_that_is_up(&mut self, index: FragmentIndex, stripes: Stripes) -> bool {
        let choice = self.next_choice(index, stripes).filter(|choice| choice.is_up);
        let is_found = choice.is_some();
        choice.into_iter().for_each(|choice| self.read(choice));
        is_found
    }

    /// Returns the next disk to ask for these cells. Prefers disks that are up, and among them the one that most likely
    /// has the fragment. `None` if no disk is left.
    fn next_choice(&self, index: FragmentIndex, stripes: Stripes) -> Option<Choice> {
        let holders = self.group.holders(index, self.window.place.group_epoch).into_iter();
        let unasked =
            holders.map(|disk| FragmentRead { index, disk, stripes }).filter(|read| !self.asked.contains(read));
        let choices = unasked.filter_map(|read| {
            let service = self.core.services.of(read.disk)?;
            Some(Choice { read, service, is_up: self.core.services.is_up(read.disk) })
        });
        choices.min_by_key(|choice| !choice.is_up)
    }

    fn read(&mut self, choice: Choice) {
        let Choice { read, service, .. } = choice;
        let FragmentRead { index, disk, stripes } = read;
        let clock = self.core.context.clock.clone();
        let cells = ReadCells {
            blob: self.window.place.blob,
            index,
            first_stripe: stripes.first,
            stripes: stripes.count,
            traffic: Traffic::Client,
        };
        self.asked.insert(read);
        self.trusted.insert(read);
        self.reads.push(Box::pin(async move {
            let began = clock.now();
            let deadline = began + FRAGMENT_READ_MAX;
            let result = clock.until(deadline, service.read_cells(disk, cells, deadline)).await;
            ReadEnd { read, took: clock.now() - began, result: result.unwrap_or(Err(StorageError::Lost)) }
        }));
    }

    fn failed(&self, error: StreamError) -> Failed {
        Failed { error, some_gone: self.some_gone }
    }
}

/// Queues a possibly lost fragment for verification, unless the fragment is already known to be missing.
fn suspect(core: &Core, label: &Label, place: &BlobPlace, index: FragmentIndex, disk: DiskId) {
    if place.missing.contains(index) {
        return;
    }
    let (label, group, written) = (label.clone(), place.group, place.group_epoch);
    core.suspect_queue.push(Suspect { label, group, written, disk, blob: place.blob, index }, core.context.clock.now());
}

fn too_few(window: &BlobWindow, readable: u8) -> StreamError {
    StreamError::TooFewFragments { blob: window.place.blob, readable, needed: window.layout.geometry().data() }
}

/// Reads the verified bytes of a whole blob in order. Needs only the location of the blob, not a version.
pub(crate) struct BlobReader<'a> {
    core: &'a Arc<Core>,
    label: &'a Label,
    /// A manifest entry that describes a body made of only this blob. With it, this reader can use `window_of` in the
    /// same way as the reader of an object.
    stretch: BodyStretch,
    position: u64,
}

impl<'a> BlobReader<'a> {
    /// Begins to read a blob. `label` names the bucket, object key and run that the blob belongs to.
    pub(crate) fn new(core: &'a Arc<Core>, label: &'a Label, place: &BlobPlace) -> Self {
        let (length, blobs) = (place.length, vec![place.clone()]);
        let stretch = BodyStretch { run: label.run, length, blobs, ..BodyStretch::default() };
        Self { core, label, stretch, position: 0 }
    }

    /// Returns the next bytes, or `None` at the end of the blob.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Bytes>>, StreamError> {
        if self.position == self.stretch.length {
            return Ok(None);
        }
        let window = window_of(&self.stretch, self.position..self.stretch.length, Width::Normal)?;
        let Window::Blob(window) = window else { return Err(StreamError::Manifest) };
        self.position += window.len();
        fetch_window(self.core, self.label.clone(), &window).await.map(Some)
    }
}
