//! The file system of a simulated node: volumes, each mounted at a path.
//!
//! # Not here
//! Symbolic links, permissions and calls that hang. Folders and small files are durable at once, and take no space. Only
//! the disks and engines on a volume lose data in a crash.

mod tree;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::TryLockError;
use std::io::{self, Cursor, ErrorKind, Read};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

pub use self::volume::SimVolume;
use self::volume::Volume;
use crate::disk::{Disk, Space};
use crate::files::{FileId, FileSystem, Findings, FolderLock, IdleBuffers, Names, WriteMode};
use crate::kv::Kv;
use crate::production::{KvBudget, KvProfile, OpenDiskError, OpenKvError};
use crate::tasks::BoxFuture;
use crate::{Context, OnExit};

pub(crate) struct SimFiles {
    mounts: Mutex<BTreeMap<PathBuf, SimVolume>>,
    occupied: Mutex<BTreeSet<PathBuf>>,
}

impl SimFiles {
    pub(crate) fn new(root: SimVolume) -> Self {
        Self { mounts: Mutex::new(BTreeMap::from([("/".into(), root)])), occupied: Mutex::default() }
    }

    pub(crate) fn mount(&self, path: &Path, volume: &SimVolume) {
        self.create_dir_all(path).expect("a mount point is a folder");
        volume.lock().mountings += 1;
        let covered = self.mounts.lock().insert(absolute(path), volume.clone());
        assert!(covered.is_none(), "{} has a volume already", path.display());
    }

    pub(crate) fn unmount(&self, path: &Path) -> Option<SimVolume> {
        self.mounts.lock().remove(&absolute(path)).inspect(SimVolume::lose_power)
    }

    pub(crate) fn volumes(&self) -> Vec<SimVolume> {
        self.mounts.lock().values().cloned().collect()
    }

    /// Returns the volume of `path`, and the path within that volume.
    fn locate(&self, path: &Path) -> (SimVolume, PathBuf) {
        let (path, mounts) = (absolute(path), self.mounts.lock());
        let within = |point: &Path| Some((mounts.get(point)?.clone(), path.strip_prefix(point).ok()?.to_owned()));
        path.ancestors().find_map(within).expect("the root has a volume")
    }

    fn at<T>(&self, path: &Path, work: impl FnOnce(&mut Volume, &Path) -> T) -> T {
        let (volume, within) = self.locate(path);
        work(&mut volume.lock(), &within)
    }
}

/// Resolves `.` and `..`. The current folder is the root.
fn absolute(path: &Path) -> PathBuf {
    let mut absolute = PathBuf::from("/");
    for component in path.components() {
        match component {
            Component::Normal(name) => absolute.push(name),
            Component::ParentDir => drop(absolute.pop()),
            Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
        }
    }
    absolute
}

impl FileSystem for SimFiles {
    fn id(&self, path: &Path) -> io::Result<FileId> {
        self.at(path, |volume, path| Ok(FileId { device: volume.device_number(), inode: volume.tree.inode(path)? }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(Cursor::new(self.at(path, |volume, path| volume.tree.read(path))?)))
    }

    fn write(&self, path: &Path, content: &[u8], mode: WriteMode) -> io::Result<()> {
        self.at(path, |volume, path| volume.tree.write(path, content, mode))
    }

    fn names(&self, folder: &Path) -> io::Result<Names> {
        Ok(Box::new(self.at(folder, |volume, folder| volume.tree.names(folder))?.into_iter().map(Ok)))
    }

    fn create_dir_all(&self, folder: &Path) -> io::Result<()> {
        self.at(folder, |volume, folder| volume.tree.create_dir_all(folder))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.at(path, |volume, path| volume.tree.remove_file(path))
    }

    fn remove_dir_all(&self, folder: &Path) -> io::Result<()> {
        self.at(folder, |volume, folder| volume.tree.remove_dir_all(folder))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let ((volume, from), (other, to)) = (self.locate(from), self.locate(to));
        if volume.is(&other) { volume.lock().tree.rename(&from, &to) } else { Err(ErrorKind::CrossesDevices.into()) }
    }

    fn sync_names(&self, folder: &Path) -> io::Result<()> {
        self.id(folder).map(drop)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.at(path, |volume, path| volume.tree.inode(path).map(|_| volume.space()))
    }

    fn try_lock(&self, folder: &Path) -> Result<FolderLock, TryLockError> {
        self.at(folder, Volume::try_lock)
    }

    fn probe(&self, _: &Path) -> Arc<Findings> {
        Arc::default()
    }

    fn network_directories(&self) -> Vec<(PathBuf, String)> {
        Vec::new()
    }

    fn open_disk(&self, folder: &Path, _: IdleBuffers) -> Result<Arc<dyn Disk>, OpenDiskError> {
        let path = folder.to_owned();
        self.at(folder, Volume::open_disk).map_err(|source| match source.kind() {
            ErrorKind::ResourceBusy => OpenDiskError::InUse { path },
            ErrorKind::NotADirectory => OpenDiskError::NotADirectory { path },
            _ => OpenDiskError::Io { path, source },
        })
    }

    fn open_engine(&self, folder: &Path, _: KvProfile, _: &KvBudget) -> Result<Arc<dyn Kv>, OpenKvError> {
        self.at(folder, Volume::open_engine).map_err(|source| OpenKvError::Folder { path: folder.to_owned(), source })
    }

    fn descriptors_max(&self) -> usize {
        usize::MAX
    }

    fn spawn_blocking(&self, work: BoxFuture) {
        Context::current().tasks.spawn("blocking work", OnExit::Ignore, work);
    }

    fn occupied(&self) -> &Mutex<BTreeSet<PathBuf>> {
        &self.occupied
    }
}
