//! An open journal: an append-only log of records, stored in several files.
//!
//! A *flush* is one synced write of one or more records. A *sealed* file is finished and takes no more records. A
//! *spare* is a file without records whose disk space is kept for reuse.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll};

use bytes::Bytes;
use cairn_runtime::disk::{Disk, ReadMode, SECTOR_BYTES};
use cairn_runtime::{Entropy, OnExit, TaskHandle, Tasks, boxed};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::compose::first_frame;
use crate::error::{AppendError, OpenJournalError, ReadJournalError, ReleaseError};
use crate::files::OpenFile;
use crate::limits::{APPEND_RECORDS_MAX, HEAD_BYTES_MAX, PAYLOAD_BYTES_MAX};
use crate::options::{JournalOptions, Reserve};
use crate::position::{FileId, Position, RecordPlace};
use crate::queue::{Queue, Queued};
use crate::read::{Head, read_at, read_head, read_record, try_read_head};
use crate::record::JournalRecord;
use crate::recovery::{JournalRecovered, recover};
use crate::replay::{Replay, ReplayDepth};
use crate::roll::Folder;
use crate::writer::{Writer, file_end};

/// Appends, reads and replays records. Two journals must not share a folder.
pub struct Journal {
    folder: Arc<Folder>,
    queue: Arc<Queue>,
    writer: Mutex<Option<TaskHandle<()>>>,
}

impl Journal {
    /// Recovers the files in the folder and starts the writer task under `tasks`. Recovery seals the newest file and
    /// leaves the other files unchanged. New records go to a new file, which the first append creates.
    #[boxed]
    pub async fn open(
        disk: Arc<dyn Disk>,
        entropy: Entropy,
        tasks: &Tasks,
        options: JournalOptions,
    ) -> Result<(Self, JournalRecovered), OpenJournalError> {
        if !options.is_sound() {
            return Err(OpenJournalError::FileBytes { file_bytes: options.file_bytes });
        }
        let (recovered, files, last) = recover(disk.as_ref(), &options).await?;
        let folder = Arc::new(Folder { disk, options, entropy, files });
        let queue = Arc::new(Queue::new());
        if recovered.is_fenced {
            queue.fence(&Arc::new(io::Error::other("an earlier write or sync of this disk failed")));
        }
        let writer = Writer::new(Arc::clone(&folder), Arc::clone(&queue), last.next());
        let handle = tasks.spawn("journal writer", OnExit::Ignore, writer.run(tasks.clone()));
        Ok((Self { folder, queue, writer: Mutex::new(Some(handle)) }, recovered))
    }

    /// From now on, an append that lacks space or file descriptors waits instead of failing, and so do the appends
    /// behind it. This is for a log that must have no gaps. Closing the journal refuses all waiting appends.
    pub fn wait_out_shortages(&self) {
        self.queue.wait_out_shortages();
    }

    /// Appends `records` in order, all in one flush. The future resolves when they are durable. Appends become durable
    /// in the order of the calls.
    ///
    /// # Cancel safety
    /// Dropping the future does not cancel the write.
    pub fn append(&self, records: Vec<JournalRecord>, reserve: Reserve) -> Pending {
        let (sender, receiver) = oneshot::channel();
        let done = move |outcome| {
            // The caller may have dropped the future.
            let _ = sender.send(outcome);
        };
        match self.append_with(records, reserve, done) {
            Ok(()) => Pending(Ok(receiver)),
            Err(error) => Pending(Err(Some(error))),
        }
    }

    /// Like [`Journal::append`], but calls `done` with the result. The writer task runs these callbacks itself, in the
    /// order of the appends, so `done` must be quick. `done` is never called if this function returns an error or if
    /// the writer task is aborted.
    pub fn append_with(
        &self,
        records: Vec<JournalRecord>,
        reserve: Reserve,
        done: impl FnOnce(Result<Vec<RecordPlace>, AppendError>) + Send + 'static,
    ) -> Result<(), AppendError> {
        let bytes = self.checked_size(&records)?;
        self.queue.push(Queued { records, bytes, reserve, done: Box::new(done) })
    }

    /// Reads and verifies the kind and the head (the caller's description) of the record at `place`. Does not read the
    /// payload.
    pub async fn read_head(&self, place: RecordPlace, mode: ReadMode) -> Result<Head, ReadJournalError> {
        read_head(self.file(place)?.as_ref(), place, mode).await
    }

    /// Like [`Journal::read_head`], but returns `None` if the read would block.
    pub fn try_read_head(&self, place: RecordPlace) -> Result<Option<Head>, ReadJournalError> {
        try_read_head(self.file(place)?.as_ref(), place)
    }

    /// Reads `len` payload bytes of the record at `place`, beginning at `from`. Does not verify them.
    pub async fn read_payload(
        &self,
        place: RecordPlace,
        from: u32,
        len: usize,
        mode: ReadMode,
    ) -> Result<Bytes, ReadJournalError> {
        debug_assert!(u64::from(from) + len as u64 <= u64::from(place.payload_len), "the range must be in the payload");
        read_at(self.file(place)?.as_ref(), place.payload_offset + u64::from(from), len, place, mode).await
    }

    /// Like [`Journal::read_payload`], but returns `None` if the read would block.
    pub fn try_read_payload(
        &self,
        place: RecordPlace,
        from: u32,
        len: usize,
    ) -> Result<Option<Bytes>, ReadJournalError> {
        let read = self.file(place)?.file.try_read_at(place.payload_offset + u64::from(from), len);
        read.map_err(|source| ReadJournalError::Io { at: place.position, source })
    }

    /// Reads and verifies a whole record. Returns its head and its payload.
    pub async fn read_record(&self, place: RecordPlace, mode: ReadMode) -> Result<(Head, Bytes), ReadJournalError> {
        read_record(self.file(place)?.as_ref(), place, mode, &self.folder.options.payload_check).await
    }

    /// Returns whether the device answers reads. This tells a bad sector from a device that is away as a whole. Tries
    /// the newest and the oldest file, because one of them may begin with a bad sector.
    pub async fn is_device_readable(&self) -> bool {
        let files = self.folder.files.all();
        for open in files.last().into_iter().chain(files.first()) {
            if open.file.read_at(0, 1, ReadMode::Direct).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Starts a *replay*, which reads the records of all files, oldest first.
    pub fn replay(&self, depth: ReplayDepth) -> Replay {
        let files = self.folder.files.all().into_iter().map(|file| (file, 0)).collect();
        Replay::new(files, depth, self.folder.options.payload_check.clone())
    }

    /// Replays the records of one file. The offset of `from` must be the end of a flush, or 0.
    pub fn replay_file(&self, from: Position, depth: ReplayDepth) -> Result<Replay, ReadJournalError> {
        let file = self.folder.files.get(from.file).ok_or(ReadJournalError::NoSuchFile(from.file))?;
        let files = VecDeque::from([(file, from.offset)]);
        Ok(Replay::new(files, depth, self.folder.options.payload_check.clone()))
    }

    /// Returns the files with records, oldest first. The last one may still receive appends.
    pub fn files(&self) -> Vec<FileId> {
        self.folder.files.all().iter().map(|file| file.id).collect()
    }

    /// Returns whether `file` exists. Call this after a read: if the file still exists, its disk space was not reused
    /// during the read.
    pub fn has(&self, file: FileId) -> bool {
        self.folder.files.get(file).is_some()
    }

    /// Returns whether `file` exists and is complete: nothing more will be appended to it.
    pub fn is_sealed(&self, file: FileId) -> bool {
        self.folder.files.get(file).is_some_and(|file| file.is_sealed())
    }

    /// Waits for all queued appends, then seals the current file, so that the file can be released. The next append
    /// starts a new file.
    pub async fn end_file(&self) -> Result<(), AppendError> {
        self.queue.end_file().await.map_err(|_| AppendError::Closed)
    }

    /// Releases a sealed file, so that its disk space can be reused. After `Ok` the file is gone for good. If the
    /// call fails, the file might reappear after a restart.
    pub async fn release(&self, id: FileId) -> Result<(), ReleaseError> {
        let file = self.folder.files.get(id).ok_or(ReleaseError::NoSuchFile(id))?;
        if !file.is_sealed() {
            return Err(ReleaseError::InUse(id));
        }
        self.folder.release(&file).await.map_err(|source| ReleaseError::Io { file: id, source })
    }

    /// Releases every sealed file that is older than the file of `position`.
    pub async fn release_below(&self, position: Position) -> Result<(), ReleaseError> {
        for id in self.files().into_iter().filter(|id| *id < position.file && self.is_sealed(*id)) {
            self.release(id).await?;
        }
        Ok(())
    }

    /// Deletes the spare files if the device has less than `JournalOptions::reserve_bytes` free.
    pub async fn give_back_spares(&self) -> io::Result<()> {
        self.folder.has_reserve().await.map(drop)
    }

    /// Returns the bytes that this journal may still use: free space of the device plus spare files.
    pub async fn free_bytes(&self) -> io::Result<u64> {
        self.folder.free_bytes().await
    }

    /// Returns how many more bytes must become free before appends with [`Reserve::Keep`] are accepted; 0 if they are
    /// accepted now. `free_bytes` is the free space of the device.
    pub fn missing_bytes(&self, free_bytes: u64) -> u64 {
        let options = &self.folder.options;
        let wanted = options.reserve_bytes + options.first_bytes.min(options.file_bytes);
        wanted.saturating_sub(free_bytes + self.folder.files.spare_bytes())
    }

    /// Returns whether `free_bytes` is less than `JournalOptions::reserve_bytes` plus the maximum size of a file.
    pub async fn is_nearly_full(&self) -> io::Result<bool> {
        Ok(self.free_bytes().await? < self.folder.options.reserve_bytes + self.file_bytes())
    }

    /// Returns the largest size of a file.
    pub fn file_bytes(&self) -> u64 {
        self.folder.options.file_bytes
    }

    /// Returns the error that made the journal refuse all appends, if there was one.
    pub fn fenced(&self) -> Option<Arc<io::Error>> {
        self.queue.fenced()
    }

    /// Refuses new appends, writes the queued ones and seals the file.
    pub async fn close(&self) {
        self.queue.close();
        let writer = self.writer.lock().take();
        if let Some(writer) = writer {
            // The result does not matter: a writer that was aborted has nothing left to do either.
            let _ = writer.await;
        }
    }

    fn file(&self, place: RecordPlace) -> Result<Arc<OpenFile>, ReadJournalError> {
        let id = place.position.file;
        self.folder.files.get(id).ok_or(ReadJournalError::NoSuchFile(id))
    }

    /// Returns the total size of the heads and payloads. Fails if the records exceed a limit or do not fit into one
    /// file.
    fn checked_size(&self, records: &[JournalRecord]) -> Result<u64, AppendError> {
        let bytes = records.iter().map(|record| (record.head.len() + record.payload.len()) as u64).sum();
        let is_bounded = records.len() <= APPEND_RECORDS_MAX
            && records
                .iter()
                .all(|record| record.head.len() <= HEAD_BYTES_MAX && record.payload.len() <= PAYLOAD_BYTES_MAX)
            && file_end(records, first_frame(SECTOR_BYTES)) <= self.folder.options.file_bytes;
        if is_bounded { Ok(bytes) } else { Err(AppendError::TooLarge { bytes, records: records.len() }) }
    }
}

/// A future that resolves when an append is durable. It yields the location of each record.
pub struct Pending(Result<oneshot::Receiver<Result<Vec<RecordPlace>, AppendError>>, Option<AppendError>>);

impl Future for Pending {
    type Output = Result<Vec<RecordPlace>, AppendError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            Ok(receiver) => Pin::new(receiver).poll(context).map(|outcome| outcome.unwrap_or(Err(AppendError::Closed))),
            Err(error) => Poll::Ready(Err(error.take().unwrap_or(AppendError::Closed))),
        }
    }
}
