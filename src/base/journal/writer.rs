//! The writer task: collects many appends into one write and one sync, together called a *flush*.
//!
//! # Invariants
//! At any time, only the last flush may be unsynced. So the header of each flush can state that the previous flush is
//! synced. Appends complete in the order in which they were queued.
//!
//! Two kinds of failure *fence* the journal: a failed write or sync of a file with records, and a failed sync of the
//! directory. A fenced journal writes and acknowledges nothing more (invariant S4 in docs/internals/invariants.md). Any
//! other failure puts no record at risk, so only the affected append is refused.
//!
//! A lack of space never fences the journal. If it hits a write, the file is durably cut back to its last good flush
//! before anything else is written. So the remains of the failed flush cannot mix with a later one.
//!
//! # Concurrency
//! While one flush is written and synced, the appends for the next flush collect in the queue. The writer never waits
//! for more appends to arrive.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use cairn_runtime::disk::{SECTOR_BYTES, is_full, is_shortage};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Tasks};
use metrics::Counter;

use crate::compose::{Composer, end_after, first_frame};
use crate::error::AppendError;
use crate::fence::DurableEnd;
use crate::files::OpenFile;
use crate::flush::FlushHeader;
use crate::limits::{SHORTAGE_PAUSE, SPACE_CHECK_FLUSHES};
use crate::options::Reserve;
use crate::position::{FileId, Position, RecordPlace};
use crate::queue::{Queue, Queued, Work};
use crate::record::JournalRecord;
use crate::recovery::seal_sector;
use crate::roll::Folder;

static COPIED_BYTES: LazyLock<Counter> =
    LazyLock::new(|| metrics::counter!("cairn_copied_bytes_total", "step" => "flush"));

/// The file being written.
struct Current {
    file: Arc<OpenFile>,
    /// Offset at which the next flush starts.
    end: u64,
    /// Number of the next flush.
    number: u64,
    /// Present size of the file on disk.
    allocated: u64,
    /// Whether a write or sync has failed for lack of space, and [`Current::cut_back`] has not succeeded since.
    needs_cut: bool,
}

impl Current {
    /// After a write has failed for lack of space, durably removes all bytes behind the last good flush. This also
    /// gives up the allocated space, which has proved useless. Does nothing after a good write.
    async fn cut_back(&mut self, folder: &Folder) -> io::Result<()> {
        if self.needs_cut {
            self.file.file.set_len(self.end).await?;
            self.file.file.sync().await?;
            folder.disk.sync_names().await?;
            (self.allocated, self.needs_cut) = (self.end, false);
        }
        Ok(())
    }

    /// Writes and syncs `pieces` behind the last good flush.
    async fn write(&mut self, folder: &Folder, pieces: Vec<Bytes>) -> io::Result<()> {
        self.cut_back(folder).await?;
        let written = self.file.file.write_synced(self.end, pieces).await;
        self.needs_cut = written.as_ref().is_err_and(is_full);
        written
    }

    /// Enlarges the file so that it can hold `end` bytes. Returns `false` if that exceeds the file size limit or the
    /// free space.
    async fn grow(&mut self, folder: &Folder, end: u64, reserve: Reserve) -> io::Result<bool> {
        let Some(len) = folder.length_for(self.allocated, end, reserve).await? else { return Ok(false) };
        match self.file.file.set_len(len).await {
            Err(error) if is_full(&error) => return Ok(false),
            result => result?,
        }
        self.allocated = len;
        Ok(true)
    }
}

/// Result of making room for an append, in the current file or in a new one.
enum Room {
    Made,
    /// The device is full.
    Full,
    /// Enlarging the file or creating the next one failed.
    Unprepared(io::Error),
}

impl Room {
    /// Converts an error from creating or enlarging a file. No record has been written at that point.
    fn after(error: io::Error) -> Self {
        if is_full(&error) { Self::Full } else { Self::Unprepared(error) }
    }
}

pub(crate) struct Writer {
    folder: Arc<Folder>,
    queue: Arc<Queue>,
    current: Option<Current>,
    next_id: FileId,
    /// Whether the device had less free space than `JournalOptions::reserve_bytes` at the last check. Only appends with
    /// `Reserve::Use` are then accepted.
    is_below_reserve: bool,
    flushes_until_space_check: u32,
    /// Whether the log already says why appends cannot be written. It says so once, not for each append.
    is_trouble_logged: bool,
}

/// The bytes of a flush, ready to be written, with the appends in it.
struct Composed {
    header: FlushHeader,
    pieces: Vec<Bytes>,
    appends: Vec<(Queued, Vec<RecordPlace>)>,
}

impl Writer {
    pub(crate) fn new(folder: Arc<Folder>, queue: Arc<Queue>, next_id: FileId) -> Self {
        Self {
            folder,
            queue,
            current: None,
            next_id,
            is_below_reserve: false,
            flushes_until_space_check: 0,
            is_trouble_logged: false,
        }
    }

    /// Writes until the journal is closed or fenced. On a shutdown request it writes the queued appends first.
    pub(crate) async fn run(mut self, tasks: Tasks) {
        let _stopped = StopQueue(Arc::clone(&self.queue));
        loop {
            let work = match select(self.queue.next(), tasks.shutdown_requested()).await {
                Either::Left(work) => work,
                Either::Right(()) => {
                    self.queue.close();
                    self.queue.next().await
                }
            };
            match work {
                Work::Batch(batch) => {
                    if let Err(error) = self.write_batch(batch).await {
                        self.fence(&error).await;
                    }
                }
                Work::EndFile(waiters) => match self.seal().await {
                    Ok(()) => {
                        for waiter in waiters {
                            // The caller may have dropped the future.
                            let _ = waiter.send(());
                        }
                    }
                    // The file stays open. Dropping the waiters tells the callers so.
                    Err(error) if is_full(&error) => {}
                    Err(error) => self.fence(&Arc::new(error)).await,
                },
                Work::Close => return self.close().await,
            }
        }
    }

    /// Writes all of `batch`, in one flush if the file has room. On an error all remaining appends are refused.
    async fn write_batch(&mut self, mut batch: VecDeque<Queued>) -> Result<(), Arc<io::Error>> {
        while !batch.is_empty() {
            if let Err(error) = self.write_some(&mut batch).await {
                let error = Arc::new(error);
                for queued in batch {
                    self.queue.written(queued.bytes);
                    (queued.done)(Err(AppendError::Fenced(Arc::clone(&error))));
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Writes as many appends from the front of `batch` as fit into the current file. Refuses appends for which there
    /// is no space.
    async fn write_some(&mut self, batch: &mut VecDeque<Queued>) -> io::Result<()> {
        self.check_space().await;
        if self.is_below_reserve {
            self.refuse(batch, &AppendError::Full, |queued| queued.reserve == Reserve::Keep);
        }
        let Some(first) = batch.front() else { return Ok(()) };
        let refusal = match self.make_room(&first.records, first.reserve).await {
            Ok(Room::Made) => return self.write(batch).await,
            Ok(Room::Full) => AppendError::Full,
            Ok(Room::Unprepared(error)) => self.unprepared(error),
            Err(error) if is_full(&error) => AppendError::Full,
            Err(error) => return Err(error),
        };
        let can_end = !matches!(&refusal, AppendError::Unprepared(error) if !is_shortage(error));
        if can_end && self.queue.waits_out_shortages() {
            self.pause(batch, &refusal).await;
            return Ok(());
        }
        // Refuse only the first append. Smaller ones behind it may still fit into the current file.
        let mut is_first = true;
        self.refuse(batch, &refusal, |_| std::mem::take(&mut is_first));
        Ok(())
    }

    /// Pauses before `batch` is tried again. If the journal is closing, refuses all appends instead: writing a later
    /// one would leave a gap.
    async fn pause(&mut self, batch: &mut VecDeque<Queued>, refusal: &AppendError) {
        self.log_trouble(refusal);
        let Context { clock, tasks, .. } = Context::current();
        if self.queue.is_open() && !tasks.is_shutting_down() {
            select(tasks.shutdown_requested(), clock.sleep(SHORTAGE_PAUSE)).await;
            return;
        }
        self.queue.close();
        batch.extend(self.queue.take_all());
        self.refuse(batch, &AppendError::Closed, |_| true);
    }

    /// Returns the error for an append that is refused because a file could not be created or enlarged.
    fn unprepared(&mut self, error: io::Error) -> AppendError {
        self.log_trouble(&error);
        AppendError::Unprepared(Arc::new(error))
    }

    /// Logs why appends cannot be written, unless the log has said so since the last good flush.
    fn log_trouble(&mut self, error: &dyn std::error::Error) {
        if !std::mem::replace(&mut self.is_trouble_logged, true) {
            let (directory, folder) = (self.folder.disk.label(), &self.folder.options.folder);
            tracing::warn!(%error, directory, folder, "the journal takes no appends until the cause is gone");
        }
    }

    /// Removes the appends selected by `is_refused` from `batch` and reports `refusal` to their callers.
    fn refuse(&self, batch: &mut VecDeque<Queued>, refusal: &AppendError, mut is_refused: impl FnMut(&Queued) -> bool) {
        for queued in std::mem::take(batch) {
            if is_refused(&queued) {
                self.queue.written(queued.bytes);
                (queued.done)(Err(refusal.clone()));
            } else {
                batch.push_back(queued);
            }
        }
    }

    /// Makes room for an append: in the current file, which may grow, or in a new one. An error other than a lack of
    /// space means that the journal must be fenced.
    async fn make_room(&mut self, records: &[JournalRecord], reserve: Reserve) -> io::Result<Room> {
        if let Some(current) = &mut self.current {
            current.cut_back(&self.folder).await?;
            let end = file_end(records, first_frame(current.end));
            if end <= current.allocated {
                return Ok(Room::Made);
            }
            match current.grow(&self.folder, end, reserve).await {
                Ok(true) => return Ok(Room::Made),
                Ok(false) => {}
                Err(error) => return Ok(Room::after(error)),
            }
        }
        self.roll(records, reserve).await
    }

    /// Takes as many appends from the front of `batch` as fit into the current file, and encodes them as one flush.
    fn compose(&mut self, batch: &mut VecDeque<Queued>) -> Composed {
        let current = self.current.as_ref().expect("a flush is composed for the current file");
        let mut composer = Composer::new(current.file.id, current.file.salt, current.end);
        let mut end = first_frame(current.end);
        let mut appends = Vec::with_capacity(batch.len());
        while let Some(queued) = batch.front()
            && file_end(&queued.records, end) <= current.allocated
            && let Some(queued) = batch.pop_front()
        {
            end = queued.records.iter().fold(end, end_after);
            let places = queued.records.iter().map(|record| composer.push(record)).collect();
            appends.push((queued, places));
        }
        COPIED_BYTES.increment(composer.copied());
        let (header, pieces) = composer.finish(current.number, current.number - 1);
        Composed { header, pieces, appends }
    }

    /// Writes and syncs one flush from the front of `batch`, then reports the result to the callers.
    async fn write(&mut self, batch: &mut VecDeque<Queued>) -> io::Result<()> {
        let Composed { header, pieces, appends } = self.compose(batch);
        let current = self.current.as_mut().expect("a flush is written to the current file");
        if let Err(error) = current.write(&self.folder, pieces).await {
            return self
                .after_failed_write(error, appends.into_iter().map(|(queued, _)| queued).collect(), batch)
                .await;
        }
        current.end += header.len;
        current.number += 1;
        current.file.set_durable_end(current.end);
        self.is_trouble_logged = false;
        self.queue.written(appends.iter().map(|(queued, _)| queued.bytes).sum());
        for (queued, places) in appends {
            (queued.done)(Ok(places));
        }
        Ok(())
    }

    /// Refuses the appends of a `failed` flush, or puts them back into `batch` if they are to wait for space. An error
    /// means that the journal is fenced.
    async fn after_failed_write(
        &mut self,
        error: io::Error,
        mut failed: VecDeque<Queued>,
        batch: &mut VecDeque<Queued>,
    ) -> io::Result<()> {
        let mut cut = Err(error);
        if let Err(error) = &cut
            && is_full(error)
        {
            self.log_trouble(error);
            if self.queue.waits_out_shortages() {
                failed.into_iter().rev().for_each(|queued| batch.push_front(queued));
                self.pause(batch, &AppendError::Full).await;
                return Ok(());
            }
            cut = self.current.as_mut().expect("a flush is written to the current file").cut_back(&self.folder).await;
        }
        let Err(error) = cut.map_err(Arc::new) else {
            self.refuse(&mut failed, &AppendError::Full, |_| true);
            return Ok(());
        };
        if !is_full(&error) {
            self.fence(&error).await;
        }
        // The flush is not cut off, so a restart might find it.
        self.refuse(&mut failed, &AppendError::Failed(Arc::clone(&error)), |_| true);
        if is_full(&error) { Ok(()) } else { Err(io::Error::new(error.kind(), error)) }
    }

    /// Updates `is_below_reserve` from the device's free space. Checks before every flush while the free space is below
    /// the reserve, and otherwise once in about `SPACE_CHECK_FLUSHES` flushes.
    async fn check_space(&mut self) {
        if self.folder.options.reserve_bytes == 0 {
            return;
        }
        if !self.is_below_reserve && self.flushes_until_space_check > 0 {
            self.flushes_until_space_check -= 1;
            return;
        }
        self.flushes_until_space_check = SPACE_CHECK_FLUSHES;
        // If the check fails, keep the last answer. An append that needs more space will run into the same error later.
        if let Ok(has_reserve) = self.folder.has_reserve().await {
            self.is_below_reserve = !has_reserve;
        }
    }

    /// Ends (*seals*) the current file and starts the next, with room for `records`. An error other than a lack of
    /// space means that the journal must be fenced.
    async fn roll(&mut self, records: &[JournalRecord], reserve: Reserve) -> io::Result<Room> {
        let end = file_end(records, first_frame(SECTOR_BYTES));
        let len = match self.folder.length_for(0, end, reserve).await {
            Ok(Some(len)) => len,
            Ok(None) => return Ok(Room::Full),
            Err(error) => return Ok(Room::after(error)),
        };
        let id = self.next_id;
        let ready = loop {
            let ready = match self.folder.prepare_file(id, len).await {
                Ok(ready) => ready,
                Err(error) => return Ok(Room::after(error)),
            };
            if let Err(error) = self.seal().await {
                self.folder.files.put_spare(ready.spare);
                return Err(error);
            }
            match self.folder.name(&ready).await {
                Ok(()) => break ready,
                // Another program deleted the prepared file before it was renamed. Try again with another file.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    self.folder.files.put_spare(ready.spare);
                    return Ok(Room::after(error));
                }
            }
        };
        let named = match self.folder.disk.sync_names().await {
            Err(error) if !is_full(&error) => return Err(error),
            named => named,
        };
        self.next_id = id.next();
        let allocated = ready.spare.len.min(self.folder.options.file_bytes);
        let file = self.folder.files.add(OpenFile::growing(id, ready.salt, ready.file, SECTOR_BYTES));
        self.current = Some(Current { file, end: SECTOR_BYTES, number: 1, allocated, needs_cut: named.is_err() });
        self.flushes_until_space_check = 0;
        named.map(|()| Room::Made)
    }

    /// Writes the seal that ends the current file. Nothing will be written after it.
    async fn seal(&mut self) -> io::Result<()> {
        let Some(current) = &mut self.current else { return Ok(()) };
        let header = FlushHeader::seal(current.number);
        let sector = seal_sector(header, current.file.salt, current.end);
        current.write(&self.folder, vec![sector]).await?;
        current.file.set_durable_end(u64::MAX);
        self.current = None;
        Ok(())
    }

    /// Refuses all appends from now on. The failure is recorded in a file (the *fence file*) before any caller is told,
    /// because a caller may restart the process as soon as it learns of the failure.
    async fn fence(&self, error: &Arc<io::Error>) {
        if self.queue.fenced().is_some() {
            return;
        }
        tracing::error!(
            %error, folder = self.folder.options.folder,
            "cannot write the journal: all writes are refused"
        );
        self.folder.mark_fenced(self.durable_end()).await;
        self.queue.fence(error);
    }

    /// Returns the end of the last durable flush, to be stored in the fence file.
    fn durable_end(&self) -> Option<DurableEnd> {
        self.current.as_ref().map(|current| {
            let position = Position { file: current.file.id, offset: current.end };
            DurableEnd { position, next_flush: current.number }
        })
    }

    /// Seals the current file, so that the next start need not search for its end. A failure here does no harm.
    async fn close(mut self) {
        if self.queue.fenced().is_some() {
            return;
        }
        if let Err(error) = self.seal().await {
            tracing::warn!(%error, folder = self.folder.options.folder, "cannot seal the journal at shutdown");
        }
    }
}

/// Stops the queue when the writer ends, even by a panic, so that no caller waits forever.
struct StopQueue(Arc<Queue>);

impl Drop for StopQueue {
    fn drop(&mut self) {
        self.0.stop();
    }
}

/// Returns the file size that is needed for `records` and for the seal, the sector that ends a file. `end` is the
/// offset at which the previous record or the flush header ends.
pub(crate) fn file_end(records: &[JournalRecord], end: u64) -> u64 {
    records.iter().fold(end, end_after).next_multiple_of(SECTOR_BYTES) + SECTOR_BYTES
}
