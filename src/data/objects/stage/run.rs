//! Writes a body to the disks, blob after blob, without making it visible ("staging"). This path is for bodies that are
//! too long to be stored with the metadata.

use std::collections::VecDeque;
use std::error::Error;
use std::future::{Future, pending};
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::{Buf, Bytes};
use cairn_catalog::rows::{BlobPlace, StagedRun};
use cairn_metadata::BlobTicket;
use cairn_runtime::permits::BytePermit;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{OnExit, trace};
use cairn_types::s3::StorageClass;
use cairn_types::{AccountId, BlobId, Geometry, Label, RunId};
use futures::Stream;
use metrics::Counter;
use tokio::sync::oneshot;

use super::StageTarget;
use super::blob::{BlobFiller, BlobMemory, FilledBlob, memory_of};
use super::group::Group;
use super::hashers::{Batch, BodyMd5};
use super::intake::Intake;
use super::known::KnownDigests;
use super::lengths::Lengths;
use super::measured::{Md5Need, Tally};
use super::staged::{HeldRun, PublishSignal, Staged};
use super::writer::{Writer, Written};
use crate::error::{BlobError, StageError};
use crate::limits::{
    ADMISSION_WAIT_MAX, ADMITTED_WAIT_MAX, BLOB_BYTES_SCARCE, BLOBS_IN_FLIGHT, REST_MEMORY_WAIT_MAX, REST_WAIT_MIN,
    SCARCE_LOOK_INTERVAL,
};
use crate::objects::Core;

static COPIED_BYTES: LazyLock<Counter> =
    LazyLock::new(|| metrics::counter!("cairn_copied_bytes_total", "step" => "stripe"));

/// Stages one body as a run. For each blob it chooses a group, fills the blob from the client's bytes, and hands the
/// blob to a writer task. The next blob is filled meanwhile.
pub(super) struct RunStager {
    core: Arc<Core>,
    label: Label,
    class: StorageClass,
    account: Option<AccountId>,
    tickets: Vec<BlobTicket>,
    places: Vec<BlobPlace>,
    in_flight: VecDeque<oneshot::Receiver<Result<Written, BlobError>>>,
    /// Whether the body got memory for its first blob.
    is_admitted: bool,
    /// Checksums of the bytes so far. `None` for an encrypted body, because `Intake` computes its checksums before
    /// encryption.
    sums: Option<Sums>,
    publish_signal: PublishSignal,
}

/// Checksums of the body so far.
struct Sums {
    tally: Tally,
    md5: Option<BodyMd5>,
}

impl RunStager {
    pub(super) fn new(core: Arc<Core>, target: &StageTarget, md5: Md5Need, known: &KnownDigests) -> Self {
        let md5 = (md5 == Md5Need::Needed && known.md5.is_none()).then(|| BodyMd5::new(Arc::clone(&core)));
        // The run gets an id of its own. It cannot use the id of its first blob, because that blob might have to be
        // written again under another id.
        let run_ticket = core.session.next_blob();
        let label = Label { bucket: target.bucket, key: target.key.clone(), run: RunId(run_ticket.blob()) };
        Self {
            label,
            class: target.class,
            account: target.account,
            tickets: vec![run_ticket],
            places: Vec::new(),
            in_flight: VecDeque::new(),
            is_admitted: false,
            sums: target.seal.is_none().then(|| Sums { tally: Tally::new(target.checksum, known), md5 }),
            publish_signal: PublishSignal::open(),
            core,
        }
    }

    /// Reads and stages the whole body.
    pub(super) async fn take<S, E>(mut self, mut intake: Intake<'_, S>) -> Result<Staged, StageError<E>>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Error + 'static,
    {
        let begun = self.core.context.clock.now();
        while intake.has_more().await? {
            let group = self.core.choose_group(self.class, &[]).await?;
            let ticket = self.core.session.next_blob();
            let filled = self.fill(&mut intake, group.geometry, ticket.blob()).await?;
            self.start(group, filled, ticket).await?;
        }
        while !self.in_flight.is_empty() {
            self.await_oldest().await?;
        }
        // Finish the MD5 last. While the blobs are written, its bytes can wait to be hashed with those of other bodies.
        let measured = match self.sums.take() {
            Some(Sums { tally, md5: Some(md5) }) => md5.finish().await.map(|md5| tally.finish(Some(md5))),
            Some(Sums { tally, md5: None }) => Some(tally.finish(None)),
            None => intake.measured(),
        };
        let measured = measured.ok_or(BlobError::Stopped)?;
        let run = StagedRun { run: self.label.run, blobs: self.places, ..StagedRun::default() };
        Ok(Staged::run(measured, HeldRun::new(run, begun, self.tickets, self.publish_signal)))
    }

    /// Fills the next blob. First reserves memory for only the blob's beginning (about `BEGINNING_BYTES`). Reserves
    /// memory for the rest when the beginning has arrived. So a client that sends slowly holds little memory.
    async fn fill<S, E>(
        &mut self,
        intake: &mut Intake<'_, S>,
        geometry: Geometry,
        blob: BlobId,
    ) -> Result<FilledBlob, StageError<E>>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Error + 'static,
    {
        let lengths = Lengths::new(geometry, self.target_len(geometry, intake.rest()), intake.rest());
        let mut memory = BlobMemory::new(self.memory(memory_of(geometry, lengths.beginning)).await?);
        self.is_admitted = true;
        let (pool, clock) = (self.core.pool.clone(), self.core.context.clock.clone());
        let mut filler = BlobFiller::new(&pool, blob, geometry, lengths.beginning);
        let began = clock.now();
        self.pour(intake, &mut filler, &memory, pending()).await?;
        let took = clock.now() - began;
        if filler.len() == lengths.beginning && lengths.beginning < lengths.longest && intake.has_more().await? {
            let may_end = lengths.may_end_early(self.places.len() + self.in_flight.len(), intake.rest());
            if let Some((len, permit)) = self.more_memory(&lengths, took, may_end).await? {
                memory.add(permit);
                filler.grow(len);
                let end_early = memory_needed_elsewhere(Arc::clone(&self.core), may_end);
                self.pour(intake, &mut filler, &memory, end_early).await?;
            }
        }
        COPIED_BYTES.increment(filler.len());
        Ok(filler.finish(memory).expect("a blob is begun only if the body has another byte"))
    }

    /// Fills a blob until it is full, the body ends or `end_early` resolves. In the last two cases the blob becomes
    /// shorter than planned.
    async fn pour<S, E>(
        &mut self,
        intake: &mut Intake<'_, S>,
        filler: &mut BlobFiller<'_>,
        memory: &BlobMemory,
        end_early: impl Future<Output = ()>,
    ) -> Result<(), StageError<E>>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Error + 'static,
    {
        let mut end_early = pin!(end_early);
        while !filler.is_full() {
            let next = match select(end_early.as_mut(), intake.next()).await {
                Either::Left(()) => None,
                Either::Right(next) => next?,
            };
            let Some(mut piece) = next else {
                let before = filler.stretch_count();
                filler.end();
                self.hash(filler, before, memory);
                break;
            };
            while !piece.is_empty() && !filler.is_full() {
                let before = filler.stretch_count();
                let taken = filler.push(&piece);
                if let Some(sums) = &mut self.sums {
                    sums.tally.update(&piece[..taken]);
                }
                piece.advance(taken);
                self.hash(filler, before, memory);
            }
            if !piece.is_empty() {
                intake.give_back(piece);
            }
        }
        Ok(())
    }

    /// Returns the desired length of the next blob. The blob is short while memory is scarce. The first blob is also
    /// short if the body's length is unknown.
    fn target_len(&self, geometry: Geometry, rest: Option<u64>) -> u64 {
        let wished = self.core.settings.blob_bytes();
        let begins_blindly = rest.is_none() && !self.is_admitted;
        // A blob that needs more than the whole budget would wait for the memory of its own beginning.
        let never_fits = Lengths::new(geometry, wished, rest).memory() > self.core.settings.stage_bytes();
        if self.core.is_memory_scarce() || begins_blindly || never_fits {
            wished.min(BLOB_BYTES_SCARCE)
        } else {
            wished
        }
    }

    /// Reserves memory for the beginning of a blob.
    async fn memory<E: Error + 'static>(&mut self, bytes: u64) -> Result<BytePermit, StageError<E>> {
        let wait = if self.is_admitted { ADMITTED_WAIT_MAX } else { ADMISSION_WAIT_MAX };
        self.memory_within(wait, bytes).await.ok_or(StageError::Busy)
    }

    /// Reserves memory for the rest of a blob. `took` is the time that the client needed to send the blob's beginning.
    /// `may_end` says whether the blob is allowed to end early to save memory. Returns the blob's new length and the
    /// memory, or `None` if the blob should end after its beginning.
    async fn more_memory<E: Error + 'static>(
        &mut self,
        lengths: &Lengths,
        took: Duration,
        may_end: bool,
    ) -> Result<Option<(u64, BytePermit)>, StageError<E>> {
        let len = match self.core.is_memory_scarce() {
            true if may_end => lengths.at_pace(took),
            true => lengths.scarce(),
            false => lengths.longest,
        };
        let bytes = memory_of(lengths.geometry, len - lengths.beginning);
        if !may_end {
            return Ok(Some((len, self.memory(bytes).await?)));
        }
        if len == lengths.beginning {
            return Ok(None);
        }
        if let Some(permit) = self.core.stage_budget.try_take(bytes) {
            return Ok(Some((len, permit)));
        }
        // While this blob waits, it holds the memory for its beginning. Waiting blobs could together hold all memory
        // and block each other. So a blob waits only if `waiting_budget` has room, and otherwise ends here.
        let beginning = memory_of(lengths.geometry, lengths.beginning);
        let Some(_waiting) = self.core.waiting_budget.try_take(beginning) else { return Ok(None) };
        Ok(self.memory_within(REST_MEMORY_WAIT_MAX, bytes).await.map(|permit| (len, permit)))
    }

    async fn memory_within(&mut self, wait: Duration, bytes: u64) -> Option<BytePermit> {
        if let Some(permit) = self.core.stage_budget.try_take(bytes) {
            return Some(permit);
        }
        let in_turn = self.core.stage_turns.take(&self.core.stage_budget, self.account, bytes);
        self.core.context.clock.within(wait, in_turn).await.ok()
    }

    /// If a stretch (about 1 MiB of the blob's bytes) was just completed, passes it to the MD5 computation. `before` is
    /// the number of complete stretches before the last change of `filler`.
    fn hash(&mut self, filler: &BlobFiller<'_>, before: usize, memory: &BlobMemory) {
        let Some(Sums { md5: Some(md5), .. }) = &mut self.sums else { return };
        if filler.stretch_count() > before {
            md5.push(Batch { pieces: filler.last_stretch(), memory: Arc::clone(memory.last()) });
        }
    }

    /// Starts writing a blob. Then waits until fewer than `BLOBS_IN_FLIGHT` blobs are being written.
    async fn start(&mut self, group: Group, filled: FilledBlob, ticket: BlobTicket) -> Result<(), BlobError> {
        let (sender, receiver) = oneshot::channel();
        let writer = Writer {
            core: Arc::clone(&self.core),
            label: self.label.clone(),
            filled,
            ticket,
            rest_wait_min: REST_WAIT_MIN,
        };
        let writing = writer.write(group, self.publish_signal.watch(), sender);
        self.core.context.tasks.spawn("write blob", OnExit::Ignore, trace::inherit(writing));
        self.in_flight.push_back(receiver);
        while self.in_flight.len() >= BLOBS_IN_FLIGHT {
            self.await_oldest().await?;
        }
        Ok(())
    }

    async fn await_oldest(&mut self) -> Result<(), BlobError> {
        let Some(oldest) = self.in_flight.pop_front() else { return Ok(()) };
        let written = oldest.await.map_err(|_| BlobError::Stopped)??;
        self.places.push(written.place);
        self.tickets.push(written.ticket);
        Ok(())
    }
}

impl Core {
    /// Returns whether less than half of the memory for incoming bodies is free.
    fn is_memory_scarce(&self) -> bool {
        self.stage_budget.free_bytes() < self.settings.stage_bytes() / 2
    }
}

/// Waits until the blob that is being filled should end early, because other bodies need memory. Waits forever if
/// `may_end` is false.
async fn memory_needed_elsewhere(core: Arc<Core>, may_end: bool) {
    loop {
        core.context.clock.sleep(SCARCE_LOOK_INTERVAL).await;
        if may_end && core.is_memory_scarce() {
            return;
        }
    }
}
