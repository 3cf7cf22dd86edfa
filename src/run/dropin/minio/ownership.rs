//! Gives Cairn's files in a volume to another user, and gives them back if that user cannot use a volume.
//!
//! All work goes through file descriptors instead of paths. With paths, an attacker could replace a folder with a link
//! meanwhile, and so become the owner of files outside the volume.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use cairn_directories::OWN_NAMES;
use rustix::fs::{AtFlags, Dir, Gid, Mode, OFlags, StatxAttributes, StatxFlags, Uid, chownat, openat, statx};
use rustix::io::Errno;

/// Opens a file, folder or link itself. That needs no right to it.
pub(super) const HANDLE: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Owner {
    pub(super) uid: u32,
    pub(super) gid: u32,
}

/// The earlier owners of the files that were handed over, by device and inode.
#[derive(Default)]
pub(super) struct Handover(BTreeMap<(u64, u64), Owner>);

impl Handover {
    /// Makes `owner` the owner of the directory and of Cairn's files there. Other files keep their owner. Stops at the
    /// first file that keeps its owner, also if `chown` has reported success.
    ///
    /// A file that is also known outside the directory keeps its owner too. That is an error only after all other files
    /// are handed over, because `owner` may still be able to use the file.
    pub(super) fn give(&mut self, directory: &File, owner: Owner) -> io::Result<()> {
        let mut kept = None;
        let mut give = |entry: &File, name: &Path| {
            let before = entry.metadata()?;
            if is_shared(entry, &before) {
                if before.uid() != owner.uid {
                    kept = Some(naming(name, &io::Error::other("left out, because it has hard links or is mounted")));
                }
                return Ok(());
            }
            change_owner(entry, owner)?;
            self.0.entry(id_of(&before)).or_insert_with(|| Owner { uid: before.uid(), gid: before.gid() });
            let is_given = entry.metadata()?.uid() == owner.uid;
            if is_given { Ok(()) } else { Err(io::Error::other("the file system ignores it")) }
        };
        visit_own(directory, &mut give)?;
        // The directory comes last, so that the next start finishes the work after a crash.
        give(directory, Path::new(""))?;
        kept.map_or(Ok(()), Err)
    }

    /// Restores the earlier owners in one directory.
    pub(super) fn take_back(&mut self, directory: &File) {
        let mut take_back = |entry: &File, _: &Path| {
            if let Ok(found) = entry.metadata()
                && let Some(owner) = self.0.get(&id_of(&found))
                && change_owner(entry, *owner).is_ok()
            {
                self.0.remove(&id_of(&found));
            }
            Ok(())
        };
        // The directory comes first, for the same reason as it comes last in `give`. `is_undone` shows any failure.
        let _ = take_back(directory, Path::new("")).and_then(|()| visit_own(directory, &mut take_back));
    }

    /// Returns whether every file has its earlier owner.
    pub(super) fn is_undone(&self) -> bool {
        self.0.is_empty()
    }
}

/// Returns whether a file has other names: it has hard links, as after `cp -al`, or it is mounted from elsewhere. A
/// mounted folder does not count, because an operator has given it to Cairn, such as a fast volume for `index`.
fn is_shared(entry: &File, metadata: &Metadata) -> bool {
    // Linux reports mounts in this way from version 5.8 on.
    let is_mounted = || {
        statx(entry, "", AtFlags::EMPTY_PATH, StatxFlags::empty())
            .is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
    };
    !metadata.is_dir() && (metadata.nlink() > 1 || is_mounted())
}

fn id_of(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

fn change_owner(entry: &File, owner: Owner) -> io::Result<()> {
    let uid = Uid::from_raw(owner.uid);
    let gid = Gid::from_raw(owner.gid);
    Ok(chownat(entry, "", Some(uid), Some(gid), AtFlags::EMPTY_PATH)?)
}

/// Gets a [`HANDLE`] of an entry, and its path within the data directory.
type Visitor<'a> = dyn FnMut(&File, &Path) -> io::Result<()> + 'a;

/// Visits Cairn's files and folders in a data directory. A folder comes after its content. Follows no link.
fn visit_own(directory: &File, visitor: &mut Visitor<'_>) -> io::Result<()> {
    OWN_NAMES.iter().try_for_each(|name| visit_one(directory, name, visitor))
}

/// Visits one file or folder of a data directory, like [`visit_own`].
pub(super) fn visit_one(directory: &File, name: &str, visitor: &mut Visitor<'_>) -> io::Result<()> {
    visit(directory, OsStr::new(name), Path::new(""), visitor)
}

fn visit(parent: &File, name: &OsStr, parent_path: &Path, visitor: &mut Visitor<'_>) -> io::Result<()> {
    let path = parent_path.join(name);
    let entry = match openat(parent, name, HANDLE, Mode::empty()) {
        Err(Errno::NOENT) => return Ok(()),
        opened => File::from(opened.map_err(|error| naming(&path, &error.into()))?),
    };
    if entry.metadata()?.is_dir() {
        let listing = openat(&entry, ".", OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty()).and_then(Dir::new);
        for inner in listing.map_err(|error| naming(&path, &error.into()))? {
            let inner = inner?;
            let inner = inner.file_name().to_bytes();
            if !matches!(inner, b"." | b"..") {
                visit(&entry, OsStr::from_bytes(inner), &path, visitor)?;
            }
        }
    }
    visitor(&entry, &path).map_err(|error| naming(&path, &error))
}

fn naming(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File, Permissions};
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};

    use super::{Handover, Owner};

    #[test]
    fn a_link_that_replaces_a_folder_is_not_followed() {
        // The set-user-id bit. Every chown clears it, even if the owner stays the same. So the test can detect a chown
        // without running as root.
        const SET_UID: u32 = 0o4000;
        let top = tempfile::tempdir().unwrap();
        let path = |name: &str| top.path().join(name);
        for folder in [path("own"), path("outside")] {
            fs::create_dir_all(folder.join("rows")).unwrap();
            let file = File::create(folder.join("rows/file")).unwrap();
            file.set_permissions(Permissions::from_mode(SET_UID | 0o700)).unwrap();
        }
        let opened = File::open(path("own")).unwrap();
        let owner = Owner { uid: opened.metadata().unwrap().uid(), gid: opened.metadata().unwrap().gid() };
        symlink(path("outside/rows"), path("own/index")).unwrap();
        fs::rename(path("own"), path("moved")).unwrap();
        symlink(path("outside"), path("own")).unwrap();
        let mut handover = Handover::default();
        handover.give(&opened, owner).unwrap();
        assert!(!handover.is_undone());
        handover.take_back(&opened);
        assert!(handover.is_undone());
        assert_eq!(path("moved/rows/file").metadata().unwrap().mode() & SET_UID, 0);
        assert_eq!(path("outside/rows/file").metadata().unwrap().mode() & SET_UID, SET_UID);
    }
}
