//! A tree of files in memory, for container images and packages. The same tree always gives the same tar archive, byte for byte.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::command;

pub(crate) enum Entry {
    Folder,
    /// A folder in which every user may create files, like `/tmp`.
    SharedFolder,
    File(Vec<u8>),
    Program(Vec<u8>),
    Link(&'static str),
}

/// Entries by their relative path. The order of the map puts each folder before its content.
#[derive(Default)]
pub(crate) struct Tree(BTreeMap<PathBuf, Entry>);

impl Tree {
    /// Adds or replaces an entry, and adds the folders above it.
    pub(crate) fn add(&mut self, path: impl Into<PathBuf>, entry: Entry) {
        let path = path.into();
        for folder in path.ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty()) {
            self.0.entry(folder.to_path_buf()).or_insert(Entry::Folder);
        }
        self.0.insert(path, entry);
    }

    /// Returns the size of all files together.
    pub(crate) fn bytes(&self) -> usize {
        let size = |entry: &Entry| match entry {
            Entry::File(bytes) | Entry::Program(bytes) => bytes.len(),
            Entry::Folder | Entry::SharedFolder | Entry::Link(_) => 0,
        };
        self.0.values().map(size).sum()
    }

    /// Replaces the content of the folder `root` with this tree. The modes do not depend on the umask.
    pub(crate) fn write_folder(&self, root: &Path) -> Result<()> {
        make_empty(root)?;
        fs::set_permissions(root, Permissions::from_mode(0o755))?;
        for (path, entry) in &self.0 {
            let path = root.join(path);
            entry.create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        }
        Ok(())
    }

    /// Writes a tar archive in which root owns everything and all times are zero.
    pub(crate) fn write_tar(&self, scratch: &Path, archive: &Path) -> Result<()> {
        let root = scratch.join("tree");
        self.write_folder(&root)?;
        let mut tar = Command::new("tar");
        tar.env_remove("TAR_OPTIONS").args(["--create", "--format=gnu", "--no-recursion", "--force-local"]);
        tar.args(["--mtime=@0", "--owner=0", "--group=0", "--numeric-owner"]);
        command::run(tar.arg("--file").arg(archive).arg("--directory").arg(&root).args(self.0.keys()))?;
        Ok(fs::remove_dir_all(root)?)
    }
}

impl Entry {
    fn create(&self, path: &Path) -> std::io::Result<()> {
        let (created, mode) = match self {
            Self::Folder => (fs::create_dir(path), 0o755),
            Self::SharedFolder => (fs::create_dir(path), 0o1777),
            Self::File(bytes) => (fs::write(path, bytes), 0o644),
            Self::Program(bytes) => (fs::write(path, bytes), 0o755),
            Self::Link(target) => return symlink(target, path),
        };
        created.and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
    }
}

/// Creates a folder, or deletes everything in it.
pub(crate) fn make_empty(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("cannot delete {}", folder.display()))?;
    }
    fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Returns the paths in a folder, sorted.
pub(crate) fn list(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = folder.read_dir().with_context(|| format!("cannot list {}", folder.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
