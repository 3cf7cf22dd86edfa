//! A folder within the setting `import-roots`. The key of a file is its path below the folder.
//!
//! # Invariants
//! No link below the import root is followed. A folder that is missing or empty is an outage, because an unmounted file
//! system looks the same.

#[cfg(test)]
mod tests;
mod walk;

use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use cairn_remotes::{Extent, ListQuery, ObjectHead, ObjectName, Versions, printable};
use cairn_runtime::production::{FileKind, FileStatus, ForeignFile};
use cairn_runtime::{Clock, boxed, files};
use cairn_types::UnixMillis;
use futures::{StreamExt, stream};
use tokio::sync::Semaphore;

pub(crate) use self::walk::FolderCursor;
use crate::error::SourceError;
use crate::limits::{FILE_CALL_WAIT_MAX, FILE_CALLS_MAX, FILE_PIECE_BYTES, FILE_TIME_TICK, FOLDER_NAMES_MAX};
use crate::source::{Abilities, Body, Cursor, Entry, EntryKind, Opened, Page, Source};

#[derive(Clone)]
pub(crate) struct FolderSource {
    clock: Clock,
    place: Arc<Place>,
    threads: Arc<Semaphore>,
}

struct Place {
    import_root: PathBuf,
    below: PathBuf,
}

impl FolderSource {
    /// Returns `None` if `path` is outside of `roots`.
    pub(crate) fn new(clock: &Clock, roots: &[PathBuf], path: &Path) -> Option<Self> {
        let import_root = roots.iter().filter(|root| path.starts_with(root)).max()?.clone();
        let place = Place { below: path.strip_prefix(&import_root).ok()?.to_owned(), import_root };
        Some(Self { clock: clock.clone(), place: Arc::new(place), threads: Arc::new(Semaphore::new(FILE_CALLS_MAX)) })
    }

    /// Runs `work` where it may block. A call that hangs keeps its permit, so a dead mount takes only a few threads.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Place) -> Result<T, SourceError> + Send + 'static,
    ) -> Result<T, SourceError> {
        let (place, threads) = (Arc::clone(&self.place), Arc::clone(&self.threads));
        let run = async move {
            let permit = threads.acquire_owned().await;
            files::blocking(async move {
                let _permit = permit;
                work(&place)
            })
            .await
        };
        let ended =
            self.clock.within(FILE_CALL_WAIT_MAX, run).await.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
        ended.map_err(|error| self.place.outage(&error))?
    }

    async fn entry(&self, key: &str) -> Result<Entry, SourceError> {
        let key = Bytes::from(key.to_owned());
        self.blocking(move |place| Ok(entry_of(key.clone(), place.find(&key)?.1))).await
    }

    /// Looks at the file's status after each piece, so that no byte of a changed file is handed out.
    fn read(&self, file: ForeignFile, status: FileStatus, Range { start, end }: Range<u64>) -> Body {
        let (source, file) = (self.clone(), Arc::new(file));
        let pieces = stream::iter((start..end).step_by(FILE_PIECE_BYTES)).then(move |offset| {
            let (source, file) = (source.clone(), Arc::clone(&file));
            let read = move |_: &Place| {
                let mut piece = vec![0; (end - offset).min(FILE_PIECE_BYTES as u64) as usize];
                match (file.read_exact_at(&mut piece, offset), file.status()) {
                    (_, Ok(now)) if now != status => Err(SourceError::Changed),
                    (Err(error), _) | (_, Err(error)) => Err(SourceError::Cut(error.to_string())),
                    _ => Ok(Bytes::from(piece)),
                }
            };
            async move { source.blocking(read).await }
        });
        pieces.boxed()
    }
}

impl Source for FolderSource {
    fn abilities(&self) -> Abilities {
        Abilities { seeks: true, ranges: true }
    }

    #[boxed]
    async fn list(&self, query: ListQuery<'_>, cursor: Option<Cursor>) -> Result<Page, SourceError> {
        let max = query.max.max(1);
        let mut cursor = match cursor {
            Some(Cursor::Folder(cursor)) => cursor,
            _ => Box::new(FolderCursor::new(query, FOLDER_NAMES_MAX)),
        };
        self.blocking(move |place| {
            let entries =
                place.open().and_then(|top| cursor.next_page(&top, max)).map_err(|error| place.outage(&error))?;
            Ok(Page { entries, next: cursor.has_more().then_some(Cursor::Folder(cursor)), ..Page::default() })
        })
        .await
    }

    #[boxed]
    async fn versions_of(&self, key: &str, _versions: Versions) -> Result<Vec<Entry>, SourceError> {
        match self.entry(key).await {
            Err(SourceError::Missing) => Ok(Vec::new()),
            Err(SourceError::Refused(reason)) => Ok(vec![unreadable(key.to_owned().into(), &reason)]),
            entry => Ok(vec![entry?]),
        }
    }

    #[boxed]
    async fn head(&self, name: ObjectName<'_>) -> Result<ObjectHead, SourceError> {
        head_of(self.entry(name.key).await?)
    }

    #[boxed]
    async fn open(&self, entry: &Entry, extent: Extent) -> Result<Opened, SourceError> {
        let key = entry.key.clone();
        let open = move |place: &Place| {
            let (folder, status) = place.find(&key)?;
            // Opening a device can have an effect, so refuse it first.
            head_of(entry_of(key.clone(), status))?;
            let file = folder.open(split(&key).1).map_err(|error| place.failure(&error))?;
            let status = file.status().map_err(|error| place.failure(&error))?;
            Ok((file, status, head_of(entry_of(key, status))?))
        };
        let (file, status, head) = self.blocking(open).await?;
        let range = match extent {
            _ if head.etag != entry.etag => return Err(SourceError::Changed),
            Extent::Range(range) => range.start.min(status.size)..range.end.min(status.size),
            Extent::Whole | Extent::Part(_) => 0..status.size,
        };
        // A write within the same tick would leave the file's times as they are.
        if u128::from(millis(status.changed_ns).0.abs_diff(self.clock.wall().0)) < FILE_TIME_TICK.as_millis() {
            self.clock.sleep(FILE_TIME_TICK).await;
        }
        Ok(Opened { head, range: Some(range.clone()), part_checksum: None, body: self.read(file, status, range) })
    }
}

impl Place {
    fn open(&self) -> io::Result<Arc<ForeignFile>> {
        let top = descend(&Arc::new(ForeignFile::open_root(&self.import_root)?), self.below.as_os_str().as_bytes())?;
        let first = top.entries()?.next().transpose()?;
        first.map(|_| top).ok_or_else(|| io::Error::other("the folder is empty, and perhaps not mounted"))
    }

    /// Returns the folder that holds a key, and the status of the key's entry.
    fn find(&self, key: &[u8]) -> Result<(Arc<ForeignFile>, FileStatus), SourceError> {
        let (top, (folder, name)) = (self.open().map_err(|error| self.outage(&error))?, split(key));
        let folder = descend(&top, folder).map_err(|error| self.failure(&error))?;
        let status = folder.status_of(name).map_err(|error| self.failure(&error))?;
        if status.kind == FileKind::Folder { Err(SourceError::Missing) } else { Ok((folder, status)) }
    }

    /// Classifies an error below the folder.
    fn failure(&self, error: &io::Error) -> SourceError {
        match error.kind() {
            _ if is_gone(error) => SourceError::Missing,
            ErrorKind::PermissionDenied => SourceError::Refused(DENIED.to_owned()),
            _ => self.outage(error),
        }
    }

    fn outage(&self, error: &io::Error) -> SourceError {
        let path = printable(&self.import_root.join(&self.below).to_string_lossy());
        SourceError::Unavailable(format!("cannot read {path}: {error}"))
    }
}

const DENIED: &str = "the permission to read it is denied";

/// Opens the folder `path` below `top`, one name at a time.
fn descend(top: &Arc<ForeignFile>, path: &[u8]) -> io::Result<Arc<ForeignFile>> {
    path.split_inclusive(|byte| *byte == b'/').try_fold(Arc::clone(top), |folder, name| {
        let name = OsStr::from_bytes(name.strip_suffix(b"/").unwrap_or(name));
        match folder.status_of(name)?.kind {
            FileKind::Folder => folder.open(name).map(Arc::new),
            FileKind::Link => Err(io::Error::new(ErrorKind::NotADirectory, "the path has a symbolic link")),
            FileKind::Regular | FileKind::Special => Err(ErrorKind::NotADirectory.into()),
        }
    })
}

/// Splits a key behind its last slash.
fn split(key: &[u8]) -> (&[u8], &OsStr) {
    let (folder, name) = key.split_at(key.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1));
    (folder, OsStr::from_bytes(name))
}

fn is_gone(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename)
}

fn entry_of(key: Bytes, status: FileStatus) -> Entry {
    let FileStatus { kind, size, modified_ns, changed_ns } = status;
    match kind {
        FileKind::Regular => {
            // The `ctime` also shows a change by `cp -p` or `rsync -t`.
            let etag = format!("{size:x}.{modified_ns:x}.{changed_ns:x}");
            let changed = Some(millis(changed_ns));
            Entry { size: Some(size), modified: Some(millis(modified_ns)), changed, etag, ..Entry::unversioned(key) }
        }
        FileKind::Link => unreadable(key, "it is a symbolic link, which is not followed"),
        FileKind::Folder | FileKind::Special => unreadable(key, "it is no regular file"),
    }
}

fn unreadable(key: Bytes, reason: &str) -> Entry {
    Entry { kind: EntryKind::Unreadable(reason.to_owned()), ..Entry::unversioned(key) }
}

fn head_of(entry: Entry) -> Result<ObjectHead, SourceError> {
    if let EntryKind::Unreadable(reason) = entry.kind {
        return Err(SourceError::Refused(reason));
    }
    let mut head = ObjectHead { size: entry.size, modified: entry.modified, etag: entry.etag, ..ObjectHead::default() };
    head.headers.content_type = mime_guess::from_path(split(&entry.key).1).first_raw().map(Bytes::from);
    Ok(head)
}

/// Turns a time before 1970 into 1970.
fn millis(nanoseconds: i128) -> UnixMillis {
    UnixMillis(u64::try_from(nanoseconds / 1_000_000).unwrap_or(0))
}
