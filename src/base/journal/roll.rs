//! Creates the next file of a journal, and recycles the files that the caller has *released* (no longer needs). A
//! released file becomes a *spare*: a file without records whose disk space is kept for reuse.
//!
//! # Crash
//! A new file starts as a spare. Its header is synced, and so is the seal (the end marker) of the previous file. Only
//! then does a single rename give the file its `.journal` name. A released file is durably renamed to a spare before
//! its space is written again. So every `.journal` file has a valid header, and only the newest may lack a seal.

use std::io;
use std::sync::Arc;

use cairn_runtime::Entropy;
use cairn_runtime::disk::{Disk, File};

use crate::fence::{self, DurableEnd};
use crate::file_header::FileHeader;
use crate::files::{FileName, Files, OpenFile, Spare};
use crate::options::{JournalOptions, Reserve};
use crate::position::FileId;

/// A file whose header has been synced, but which is still named `.spare`.
pub(crate) struct PreparedFile {
    pub(crate) id: FileId,
    pub(crate) salt: u64,
    pub(crate) file: Arc<dyn File>,
    /// Current name and size of the spare that the file was made from.
    pub(crate) spare: Spare,
}

/// The folder of a journal.
pub(crate) struct Folder {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) options: JournalOptions,
    pub(crate) entropy: Entropy,
    pub(crate) files: Files,
}

impl Folder {
    /// Returns the free bytes of the device plus those of the spare files.
    pub(crate) async fn free_bytes(&self) -> io::Result<u64> {
        Ok(self.disk.space().await?.free_bytes + self.files.spare_bytes())
    }

    /// Returns whether the device has `bytes` free. If it has less, deletes the spare files and checks again. It is
    /// not enough to count the spares as free space: other users of the device (such as the fragment index) can use
    /// that space only after the spares are deleted.
    async fn has_free(&self, bytes: u64) -> io::Result<bool> {
        if self.disk.space().await?.free_bytes >= bytes {
            return Ok(true);
        }
        self.drop_surplus(0).await?;
        Ok(self.disk.space().await?.free_bytes >= bytes)
    }

    /// Returns whether the device's free space is at least the reserve (`JournalOptions::reserve_bytes`).
    pub(crate) async fn has_reserve(&self) -> io::Result<bool> {
        self.has_free(self.options.reserve_bytes).await
    }

    /// Returns the new size for a file that has `allocated` bytes (0 for a new file) and must hold `end` bytes. The
    /// size includes extra space for later records. If the extra space would come from the reserve, the size is exactly
    /// `end`.
    ///
    /// Returns `None` if `end` exceeds the largest file size. With `Reserve::Keep`, also returns `None` if the file
    /// would need space from the reserve.
    pub(crate) async fn length_for(&self, allocated: u64, end: u64, reserve: Reserve) -> io::Result<Option<u64>> {
        let Some(roomy) = self.options.grown(allocated, end) else { return Ok(None) };
        for len in [roomy, end] {
            if self.has_free(self.options.reserve_bytes.saturating_add(len - allocated)).await? {
                return Ok(Some(len));
            }
        }
        Ok((reserve == Reserve::Use).then_some(end))
    }

    /// Prepares a file of at least `len` bytes for `id`, from a spare if there is one. The file's header is synced
    /// before this function returns.
    pub(crate) async fn prepare_file(&self, id: FileId, len: u64) -> io::Result<PreparedFile> {
        let (mut spare, file) = match self.open_spare().await? {
            Some(found) => found,
            None => (Spare { id, len }, self.create_spare(id, len).await?),
        };
        let salt = self.entropy.u64();
        match self.prepare(id, salt, file.as_ref(), &mut spare, len).await {
            Ok(()) => Ok(PreparedFile { id, salt, file, spare }),
            Err(error) => {
                self.take_back(spare, file.as_ref()).await;
                Err(error)
            }
        }
    }

    /// Puts back a spare that could not be prepared. The spare is truncated to 0 bytes, because a failed sync may have
    /// lost some of its content.
    async fn take_back(&self, spare: Spare, file: &dyn File) {
        match file.set_len(0).await {
            Ok(()) => self.files.put_spare(Spare { len: 0, ..spare }),
            Err(error) => {
                tracing::warn!(%error, id = %spare.id, "cannot truncate a spare file of the journal")
            }
        }
    }

    async fn prepare(&self, id: FileId, salt: u64, file: &dyn File, spare: &mut Spare, len: u64) -> io::Result<()> {
        if spare.len < len {
            file.set_len(len).await?;
            spare.len = len;
        }
        let header = FileHeader { id, purpose: self.options.purpose, salt };
        file.write_synced(0, vec![header.encode()]).await
    }

    /// Gives the file its `.journal` name. The name is not durable until the caller syncs the directory. Fails with
    /// `NotFound` if somebody deleted the spare.
    pub(crate) async fn name(&self, ready: &PreparedFile) -> io::Result<()> {
        let from = FileName::Spare(ready.spare.id).in_folder(&self.options.folder);
        let to = FileName::Journal(ready.id).in_folder(&self.options.folder);
        self.disk.rename(&from, &to).await
    }

    /// Durably renames a file with records to a spare.
    pub(crate) async fn release(&self, file: &OpenFile) -> io::Result<()> {
        let from = FileName::Journal(file.id).in_folder(&self.options.folder);
        let to = FileName::Spare(file.id).in_folder(&self.options.folder);
        let len = file.file.len().await?;
        self.disk.rename(&from, &to).await?;
        self.disk.sync_names().await?;
        self.files.remove(file.id);
        self.files.put_spare(Spare { id: file.id, len });
        self.drop_surplus(self.options.spares_max).await?;
        self.has_reserve().await.map(drop)
    }

    /// Writes the fence file, which keeps the journal read-only after a failed write or sync. If writing this file
    /// fails too, the journal forgets the failure at a restart. The callers that saw the first error must then stop
    /// further writes to the disk themselves.
    pub(crate) async fn mark_fenced(&self, end: Option<DurableEnd>) {
        let folder = &self.options.folder;
        if let Err(error) = fence::mark(self.disk.as_ref(), folder, end).await {
            tracing::warn!(%error, folder, "cannot write the fence file");
        }
    }

    /// Deletes all but `max` spares. If a spare has a greater id than every journal file, it is truncated instead of
    /// deleted. Its name must stay on disk, so that the id is not used twice.
    async fn drop_surplus(&self, max: usize) -> io::Result<()> {
        while let Some(spare) = self.files.take_surplus_spare(max) {
            let name = FileName::Spare(spare.id).in_folder(&self.options.folder);
            let is_needed = self.files.is_newest(spare.id);
            let dropped = if is_needed { self.empty(&name).await } else { self.disk.remove(&name).await };
            match dropped {
                Ok(()) if is_needed => self.files.put_spare(Spare { len: 0, ..spare }),
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    self.files.put_spare(spare);
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    async fn empty(&self, name: &str) -> io::Result<()> {
        self.disk.open(name).await?.set_len(0).await
    }

    /// Takes and opens a spare. Skips spares whose file was deleted.
    async fn open_spare(&self) -> io::Result<Option<(Spare, Arc<dyn File>)>> {
        while let Some(spare) = self.files.take_spare() {
            let name = FileName::Spare(spare.id).in_folder(&self.options.folder);
            match self.disk.open(&name).await {
                Ok(file) => return Ok(Some((spare, file))),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    tracing::warn!(name, "a spare file of the journal was deleted by another program");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    async fn create_spare(&self, id: FileId, len: u64) -> io::Result<Arc<dyn File>> {
        let name = FileName::Spare(id).in_folder(&self.options.folder);
        let created = self.disk.create(&name, len).await;
        if created.is_err() {
            self.remove_remains(&name).await;
        }
        created
    }

    /// Deletes a file whose creation failed, because it may occupy space. If this fails, the next start finds the file
    /// as a spare.
    async fn remove_remains(&self, name: &str) {
        match self.disk.remove(name).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, name, "cannot remove an incomplete file");
            }
            _ => {}
        }
    }
}
