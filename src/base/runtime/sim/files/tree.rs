//! The folders and files of one simulated volume. All paths are relative to the root of the volume.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Weak;

use bytes::Bytes;

use crate::disk::Disk;
use crate::files::WriteMode;
use crate::kv::Kv;
use crate::sim::{SimDisk, SimKv};

#[derive(Clone)]
pub(super) struct Tree {
    entries: BTreeMap<PathBuf, Entry>,
    last_inode: u64,
}

#[derive(Clone)]
struct Entry {
    inode: u64,
    content: Content,
}

#[derive(Clone)]
enum Content {
    File(Bytes),
    Folder(Folder),
}

#[derive(Clone, Default)]
pub(super) struct Folder {
    /// Has the files that were written while the folder was open as a disk.
    pub(super) disk: Option<SimDisk>,
    pub(super) engine: Option<SimKv>,
    pub(super) holders: Holders,
}

/// The handles that keep a folder locked while they live.
#[derive(Clone, Default)]
pub(super) struct Holders {
    pub(super) lock: Weak<()>,
    pub(super) disk: Option<Weak<dyn Disk>>,
    pub(super) engine: Option<Weak<dyn Kv>>,
}

impl Tree {
    pub(super) fn new() -> Self {
        let mut tree = Self { entries: BTreeMap::new(), last_inode: 0 };
        tree.insert(Path::new(""), Content::Folder(Folder::default()));
        tree
    }

    pub(super) fn folder(&mut self, path: &Path) -> io::Result<&mut Folder> {
        match &mut self.entry(path)?.content {
            Content::Folder(folder) => Ok(folder),
            Content::File(_) => Err(ErrorKind::NotADirectory.into()),
        }
    }

    pub(super) fn folders(&mut self) -> impl Iterator<Item = &mut Folder> {
        self.entries.values_mut().filter_map(|entry| match &mut entry.content {
            Content::Folder(folder) => Some(folder),
            Content::File(_) => None,
        })
    }

    pub(super) fn inode(&mut self, path: &Path) -> io::Result<u64> {
        match self.on_disk(path) {
            // The numbers of the tree count upwards, so these count downwards.
            Some((disk, name)) => disk.inode_of(name).map(|inode| u64::MAX - inode),
            None => Ok(self.entry(path)?.inode),
        }
    }

    pub(super) fn read(&mut self, path: &Path) -> io::Result<Bytes> {
        if let Some((disk, name)) = self.on_disk(path) {
            return disk.content_of(name);
        }
        match &self.entry(path)?.content {
            Content::File(content) => Ok(content.clone()),
            Content::Folder(_) => Err(ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn write(&mut self, path: &Path, content: &[u8], mode: WriteMode) -> io::Result<()> {
        self.check_parent(path)?;
        let content = Bytes::copy_from_slice(content);
        match (self.entries.get_mut(path).map(|entry| &mut entry.content), mode) {
            (Some(_), WriteMode::NewPrivate) => return Err(ErrorKind::AlreadyExists.into()),
            (Some(Content::Folder(_)), _) => return Err(ErrorKind::IsADirectory.into()),
            (Some(Content::File(old)), WriteMode::Overwrite) => *old = content,
            (Some(Content::File(old)), WriteMode::Append) => *old = [&old[..], &content[..]].concat().into(),
            (None, WriteMode::Append) => return Err(ErrorKind::NotFound.into()),
            (None, _) => self.insert(path, Content::File(content)),
        }
        Ok(())
    }

    pub(super) fn names(&mut self, path: &Path) -> io::Result<Vec<OsString>> {
        let folder = self.folder(path)?;
        let mut names: Vec<OsString> = folder.disk.iter().flat_map(SimDisk::top_names).map(Into::into).collect();
        // The folder of an engine is never empty.
        names.extend(folder.engine.as_ref().map(|_| "CURRENT".into()));
        let children = self.entries.keys().filter(|child| child.parent() == Some(path));
        names.extend(children.filter_map(|child| child.file_name()).map(ToOwned::to_owned));
        Ok(names)
    }

    pub(super) fn create_dir_all(&mut self, path: &Path) -> io::Result<()> {
        match self.entry(path).map(|entry| &entry.content) {
            Ok(Content::Folder(_)) => Ok(()),
            Ok(Content::File(_)) => Err(ErrorKind::AlreadyExists.into()),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.create_dir_all(path.parent().expect("the root exists"))?;
                self.insert(path, Content::Folder(Folder::default()));
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn remove_file(&mut self, path: &Path) -> io::Result<()> {
        if let Some((disk, name)) = self.on_disk(path) {
            return disk.remove(name);
        }
        self.read(path)?;
        self.entries.remove(path);
        Ok(())
    }

    pub(super) fn remove_dir_all(&mut self, path: &Path) -> io::Result<()> {
        self.check_parent(path)?;
        self.folder(path)?;
        self.entries.retain(|other, _| !other.starts_with(path));
        Ok(())
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        self.check_parent(from)?;
        self.check_parent(to)?;
        let is_folder = matches!(self.entry(from)?.content, Content::Folder(_));
        if from == to {
            return Ok(());
        }
        if to.starts_with(from) {
            return Err(ErrorKind::InvalidInput.into());
        }
        if self.entries.contains_key(to) {
            if from.starts_with(to) || (is_folder && !self.names(to)?.is_empty()) {
                return Err(ErrorKind::DirectoryNotEmpty.into());
            }
            if !is_folder {
                self.remove_file(to)?;
            }
        }
        let moved: Vec<_> = self.entries.extract_if(.., |path, _| path.starts_with(from)).collect();
        for (path, entry) in moved {
            self.entries.insert(to.iter().chain(path.iter().skip(from.iter().count())).collect(), entry);
        }
        Ok(())
    }

    fn entry(&mut self, path: &Path) -> io::Result<&mut Entry> {
        if let Some(parent) = path.parent() {
            self.folder(parent)?;
        }
        self.entries.get_mut(path).ok_or_else(|| ErrorKind::NotFound.into())
    }

    /// Fails unless `path` is in a folder. The root of a volume is a mount point, which cannot be changed.
    fn check_parent(&mut self, path: &Path) -> io::Result<()> {
        self.folder(path.parent().ok_or(ErrorKind::ResourceBusy)?).map(drop)
    }

    fn insert(&mut self, path: &Path, content: Content) {
        self.last_inode += 1;
        self.entries.insert(path.to_owned(), Entry { inode: self.last_inode, content });
    }

    /// Returns the disk and the name on it, if `path` is no entry of the tree and lies in the folder of a disk.
    fn on_disk<'a>(&self, path: &'a Path) -> Option<(&SimDisk, &'a str)> {
        let (found, entry) = path.ancestors().find_map(|ancestor| self.entries.get_key_value(ancestor))?;
        let Content::Folder(Folder { disk: Some(disk), .. }) = &entry.content else { return None };
        Some((disk, path.strip_prefix(found).ok()?.to_str().filter(|name| !name.is_empty())?))
    }
}
