//! The file system of the operating system.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};
use tokio::runtime::Handle;

use super::{KvBudget, KvProfile, OpenDiskError, OpenKvError, RealDisk, RocksKv};
use crate::disk::{Disk, Space};
use crate::files::{FileId, FileSystem, Findings, FolderLock, IdleBuffers, Names, WriteMode, name_if_missing};
use crate::kv::Kv;
use crate::tasks::BoxFuture;

pub(crate) struct RealFiles;

impl FileSystem for RealFiles {
    fn id(&self, path: &Path) -> io::Result<FileId> {
        fs::metadata(path).map(|found| FileId { device: found.dev(), inode: found.ino() })
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(File::open(path)?))
    }

    fn write(&self, path: &Path, content: &[u8], mode: WriteMode) -> io::Result<()> {
        let mut file = match mode {
            WriteMode::NewPrivate => OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?,
            WriteMode::Overwrite => File::create(path)?,
            WriteMode::Append => OpenOptions::new().append(true).open(path)?,
        };
        file.write_all(content)?;
        file.sync_all()
    }

    fn names(&self, folder: &Path) -> io::Result<Names> {
        Ok(Box::new(fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()))))
    }

    fn create_dir_all(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder).map_err(|error| name_if_missing("mkdir", error))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, folder: &Path) -> io::Result<()> {
        fs::remove_dir_all(folder)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn sync_names(&self, folder: &Path) -> io::Result<()> {
        File::open(folder)?.sync_all().map_err(|error| name_if_missing("fsync of folders", error))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let found = rustix::fs::statvfs(path)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Ok(Space { total_bytes: bytes(found.f_blocks), free_bytes: bytes(found.f_bavail) })
    }

    fn try_lock(&self, folder: &Path) -> Result<FolderLock, TryLockError> {
        let folder = File::open(folder).map_err(TryLockError::Error)?;
        folder.try_lock()?;
        Ok(Box::new(folder))
    }

    fn probe(&self, folder: &Path) -> Arc<Findings> {
        super::disk::probe(folder, self.id(folder).ok())
    }

    fn network_directories(&self) -> Vec<(PathBuf, String)> {
        super::disk::network_directories()
    }

    fn open_disk(&self, folder: &Path, buffers: IdleBuffers) -> Result<Arc<dyn Disk>, OpenDiskError> {
        let disk = RealDisk::open_with_pool(folder, buffers.bytes_max)?;
        if buffers.has_gauges {
            disk.register_gauges();
        }
        Ok(Arc::new(disk))
    }

    fn open_engine(&self, folder: &Path, profile: KvProfile, budget: &KvBudget) -> Result<Arc<dyn Kv>, OpenKvError> {
        Ok(Arc::new(RocksKv::open(folder, profile, budget)?))
    }

    fn descriptors_max(&self) -> usize {
        getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
    }

    fn spawn_blocking(&self, work: BoxFuture) {
        tokio::task::spawn_blocking(move || Handle::current().block_on(work));
    }

    fn occupied(&self) -> &Mutex<BTreeSet<PathBuf>> {
        static OCCUPIED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
        &OCCUPIED
    }
}
