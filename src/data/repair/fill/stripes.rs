//! Collects good cells of a blob from its fragments, stripe by stripe.
//!
//! Each stripe needs k good cells (four for 4 + 2), and they may come from different fragments in each stripe. So a
//! blob with three damaged fragments is still readable, unless the damage meets in one stripe.
//!
//! # Invariants
//! Only cells that match their digests are returned (D6 in `docs/internals/invariants.md`).

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_erasure::{BlobLayout, StripeNumber, cell_digest};
use cairn_storage::{ReadCells, StorageError, Traffic};
use cairn_types::planted::Bug;
use cairn_types::{BlobId, FragmentIndex};
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;

use super::group_lists::Copy;
use super::peers::Peers;
use crate::limits::RESTORE_STRIPES;

/// The good cells of one stripe.
pub(crate) type Stripe = BTreeMap<FragmentIndex, Bytes>;

/// How a read of a fragment failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Flaw {
    /// A cell or the fragment's header does not match its digest.
    WrongBytes,
    /// The device reported an error.
    Unreadable,
}

/// A stripe has too few good cells.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shortage {
    pub(super) readable: u8,
}

/// Reads one blob, and remembers the flaws that it meets.
pub(crate) struct StripeReader<'a> {
    peers: &'a Peers,
    blob: BlobId,
    layout: BlobLayout,
    /// The fragments to read, in the order of preference.
    sources: Vec<Copy>,
    /// A stripe with a cell of this fragment needs no other cell.
    wanted: Option<FragmentIndex>,
    flaws: Mutex<BTreeMap<Copy, Flaw>>,
    /// Whether a read failed for a reason that may pass, such as a disk that is down.
    missed_answer: AtomicBool,
}

impl<'a> StripeReader<'a> {
    pub(crate) fn new(
        peers: &'a Peers,
        blob: BlobId,
        layout: BlobLayout,
        sources: Vec<Copy>,
        wanted: Option<FragmentIndex>,
    ) -> Self {
        Self { peers, blob, layout, sources, wanted, flaws: Mutex::default(), missed_answer: AtomicBool::default() }
    }

    /// Splits the blob into the ranges of stripes that are read in one step.
    pub(super) fn windows(&self) -> impl Iterator<Item = Range<u32>> + use<> {
        let count = self.layout.stripe_count();
        (0..count).step_by(RESTORE_STRIPES as usize).map(move |first| first..count.min(first + RESTORE_STRIPES))
    }

    /// Returns whether every stripe of the blob has enough good cells.
    pub(crate) async fn is_readable(&self) -> bool {
        for window in self.windows() {
            if self.read(window).await.is_err() {
                return false;
            }
        }
        true
    }

    pub(super) fn flaws(&self) -> BTreeMap<Copy, Flaw> {
        self.flaws.lock().clone()
    }

    pub(super) fn missed_answer(&self) -> bool {
        self.missed_answer.load(Ordering::Relaxed)
    }

    /// Returns enough cells of each stripe in `window`. Reads a further fragment only for stripes that still need it.
    pub(super) async fn read(&self, window: Range<u32>) -> Result<BTreeMap<u32, Stripe>, Shortage> {
        let mut stripes: BTreeMap<u32, Stripe> = window.map(|number| (number, Stripe::new())).collect();
        let (mut left, mut unreadable) = (self.sources.clone(), Vec::new());
        loop {
            left.retain(|copy| self.span_for(*copy, &stripes).is_some());
            let next = self.next_sources(&left, &stripes);
            if next.is_empty() {
                break;
            }
            left.retain(|copy| !next.contains(copy));
            let spans: Vec<_> = next.iter().filter_map(|copy| Some((*copy, self.span_for(*copy, &stripes)?))).collect();
            let reads: Vec<_> = spans.iter().map(|(copy, span)| self.good_cells(*copy, span.clone()).boxed()).collect();
            for ((copy, span), read) in spans.iter().zip(join_all(reads).await) {
                match read {
                    Ok(cells) => add(&mut stripes, copy.index, cells),
                    Err(StorageError::Io(_)) if span.len() > 1 => unreadable.push(*copy),
                    Err(_) => {}
                }
            }
        }
        for copy in unreadable {
            self.read_singly(copy, &mut stripes).await;
        }
        match stripes.values().filter(|stripe| self.lack(stripe) > 0).map(Stripe::len).min() {
            Some(readable) => Err(Shortage { readable: readable as u8 }),
            None => Ok(stripes),
        }
    }

    /// Reads the needed cells of `copy` one by one. A bad sector fails a whole read, but lies in only one cell.
    async fn read_singly(&self, copy: Copy, stripes: &mut BTreeMap<u32, Stripe>) {
        for number in self.span_for(copy, stripes).unwrap_or_default() {
            match self.good_cells(copy, number..number + 1).await {
                Ok(cells) => add(stripes, copy.index, cells),
                Err(StorageError::Io(_)) => {}
                Err(_) => return,
            }
        }
    }

    /// Returns how many more cells a stripe needs.
    fn lack(&self, stripe: &Stripe) -> usize {
        if self.wanted.is_some_and(|index| stripe.contains_key(&index)) {
            return 0;
        }
        usize::from(self.layout.geometry().data()).saturating_sub(stripe.len())
    }

    /// Returns the range that covers the stripes in which `copy` could help, or `None` if there are none.
    fn span_for(&self, copy: Copy, stripes: &BTreeMap<u32, Stripe>) -> Option<Range<u32>> {
        let needing = stripes.iter().filter(|(_, stripe)| self.lack(stripe) > 0 && !stripe.contains_key(&copy.index));
        let mut numbers = needing.map(|(number, _)| *number);
        let first = numbers.next()?;
        Some(first..numbers.next_back().unwrap_or(first) + 1)
    }

    /// Chooses the next reads: a copy of the wanted fragment, or as many others as the poorest stripe lacks.
    fn next_sources(&self, left: &[Copy], stripes: &BTreeMap<u32, Stripe>) -> Vec<Copy> {
        let lack = match left.first() {
            Some(first) if Some(first.index) == self.wanted => 1,
            _ => stripes.values().map(|stripe| self.lack(stripe)).max().unwrap_or(0),
        };
        let mut next: Vec<Copy> = Vec::new();
        for copy in left {
            if next.len() < lack && next.iter().all(|chosen| chosen.index != copy.index) {
                next.push(*copy);
            }
        }
        next
    }

    /// Reads cells of a fragment, and returns those that match their digests, with the numbers of their stripes.
    async fn good_cells(&self, copy: Copy, span: Range<u32>) -> Result<Vec<(u32, Bytes)>, StorageError> {
        let (Copy { index, disk }, blob) = (copy, self.blob);
        let stripes = span.end - span.start;
        let wanted = ReadCells { blob, index, first_stripe: span.start, stripes, traffic: Traffic::Rebuild };
        let read = self.peers.call(disk, |service, until| async move { service.read_cells(disk, wanted, until).await });
        let sent = read.await.inspect_err(|error| {
            tracing::debug!(%disk, %blob, %error, "a disk did not send a fragment for rebuilding");
            match error {
                StorageError::Corrupt => self.note(copy, Flaw::WrongBytes),
                StorageError::Io(_) => self.note(copy, Flaw::Unreadable),
                _ => self.missed_answer.store(true, Ordering::Relaxed),
            }
        })?;
        let (mut cells, mut start) = (Vec::new(), 0);
        for (position, stripe) in span.map(StripeNumber).enumerate() {
            let end = start + self.layout.cell_len(stripe);
            let is_good = |cell: &Bytes| {
                sent.digests.get(position) == Some(&cell_digest(blob, stripe, index, cell))
                    || Bug::DamagedCellUsed.is_planted()
            };
            match (end <= sent.payload.len()).then(|| sent.payload.slice(start..end)).filter(is_good) {
                Some(cell) => cells.push((stripe.0, cell)),
                None => self.note(copy, Flaw::WrongBytes),
            }
            start = end;
        }
        Ok(cells)
    }

    fn note(&self, copy: Copy, flaw: Flaw) {
        self.flaws.lock().entry(copy).or_insert(flaw);
    }
}

fn add(stripes: &mut BTreeMap<u32, Stripe>, index: FragmentIndex, cells: Vec<(u32, Bytes)>) {
    for (number, cell) in cells {
        stripes.entry(number).or_default().insert(index, cell);
    }
}
