//! Reads files and folders that other programs own, such as the source of a migration.
//!
//! Each name is opened relative to its open folder, and never through a symbolic link. So a program that swaps a folder
//! for a link cannot lead the reader elsewhere. Every call may block: see [`crate::files::blocking`].
//!
//! # Not here
//! A simulated twin. The simulated file system has neither links nor times.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rustix::fs::{AtFlags, Dir, DirEntry, FileType, Mode, OFlags, Stat};

/// Without `NONBLOCK`, opening a named pipe would wait for its writer.
const READ: OFlags = OFlags::RDONLY.union(OFlags::CLOEXEC).union(OFlags::NONBLOCK).union(OFlags::NOCTTY);

/// A file or folder that is open for reading.
pub struct ForeignFile(File);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileKind {
    Regular,
    Folder,
    Link,
    /// A device, socket or named pipe.
    Special,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileStatus {
    pub kind: FileKind,
    pub size: u64,
    /// The `mtime`, in nanoseconds since 1970. Programs can set it.
    pub modified_ns: i128,
    /// The `ctime`, in nanoseconds since 1970. Every change moves it.
    pub changed_ns: i128,
}

impl ForeignFile {
    /// Opens a folder that the operator has named. Only this call follows links.
    pub fn open_root(path: &Path) -> io::Result<Self> {
        Ok(Self(rustix::fs::open(path, READ | OFlags::DIRECTORY, Mode::empty())?.into()))
    }

    /// Opens an entry of this folder. Fails if the entry is a link.
    pub fn open(&self, name: &OsStr) -> io::Result<Self> {
        Ok(Self(rustix::fs::openat(&self.0, entry_name(name)?, READ | OFlags::NOFOLLOW, Mode::empty())?.into()))
    }

    pub fn status(&self) -> io::Result<FileStatus> {
        Ok(status_from(&rustix::fs::fstat(&self.0)?))
    }

    /// Returns the status of an entry of this folder. For a link, that is the status of the link itself.
    pub fn status_of(&self, name: &OsStr) -> io::Result<FileStatus> {
        Ok(status_from(&rustix::fs::statat(&self.0, entry_name(name)?, AtFlags::SYMLINK_NOFOLLOW)?))
    }

    /// Returns the entries of this folder, in no particular order.
    pub fn entries(&self) -> io::Result<impl Iterator<Item = io::Result<(OsString, FileKind)>>> {
        let describe = |entry: rustix::io::Result<DirEntry>| -> io::Result<_> {
            let entry = entry?;
            let Ok(name) = entry_name(OsStr::from_bytes(entry.file_name().to_bytes())) else { return Ok(None) };
            let kind = match entry.file_type() {
                // Some network file systems list only the names.
                FileType::Unknown => match self.status_of(name) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
                    status => status?.kind,
                },
                known => kind_from(known),
            };
            Ok(Some((name.to_owned(), kind)))
        };
        Ok(Dir::read_from(&self.0)?.map(describe).filter_map(Result::transpose))
    }

    /// Fills `buffer` with the bytes at `offset`. Fails with `UnexpectedEof` if the file is too short.
    pub fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }
}

/// Refuses a name that is no direct entry of a folder.
fn entry_name(name: &OsStr) -> io::Result<&OsStr> {
    match name.as_bytes() {
        b"" | b"." | b".." => Err(io::ErrorKind::InvalidFilename.into()),
        bytes if bytes.contains(&b'/') || bytes.contains(&0) => Err(io::ErrorKind::InvalidFilename.into()),
        _ => Ok(name),
    }
}

fn kind_from(file_type: FileType) -> FileKind {
    match file_type {
        FileType::RegularFile => FileKind::Regular,
        FileType::Directory => FileKind::Folder,
        FileType::Symlink => FileKind::Link,
        _ => FileKind::Special,
    }
}

fn status_from(stat: &Stat) -> FileStatus {
    FileStatus {
        kind: kind_from(FileType::from_raw_mode(stat.st_mode)),
        size: u64::try_from(stat.st_size).unwrap_or(0),
        modified_ns: i128::from(stat.st_mtime) * 1_000_000_000 + i128::from(stat.st_mtime_nsec),
        changed_ns: i128::from(stat.st_ctime) * 1_000_000_000 + i128::from(stat.st_ctime_nsec),
    }
}
