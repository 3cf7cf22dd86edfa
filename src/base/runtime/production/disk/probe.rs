//! Tries the calls that Cairn and RocksDB make in a data directory, and logs the fallbacks that they will use there.
//!
//! # Concurrency and crashes
//! The names of each attempt have a random part. At its end, a probe deletes the files of all attempts, because some
//! may be from a process that has crashed. If they are from a running probe, that probe begins again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, FlockOperation};
use rustix::io::{Errno, ReadWriteFlags};

use super::network::{magic_number, network_type};
use super::{device, direct};
use crate::disk::SECTOR_BYTES;
use crate::files::{FileId, Findings, MissingCall, PROBE_PREFIX, is_unsupported};
use crate::production::system_entropy;

/// Each other probe that ends at the same time can cost one attempt.
const ATTEMPTS_MAX: usize = 16;

/// The directories that this process has probed, by absolute path. It has an entry for each data directory, and for
/// each directory that an administrator has tried to add.
static PROBED: Mutex<BTreeMap<PathBuf, Probed>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Probed {
    id: Option<FileId>,
    /// Alive while a disk or a metadata member is open in the directory.
    findings: Weak<Findings>,
    logged: BTreeSet<Remark>,
}

/// A property of a file system that gets one line in the log.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Remark {
    NoDirectIo,
    NoFallocate,
    NoSyncedWrites,
    NoReadsWithoutWaiting,
    NoHardLinks,
    /// A file that was made with mode 600 has this mode.
    OpenMode(u32),
    Network(String),
    /// If a FUSE program answers a sync with `ENOSYS`, Linux reports success. So no probe can notice the lack.
    Fuse,
}

/// A call that has failed, for any reason.
struct Failed {
    call: &'static str,
    error: io::Error,
}

/// Probes `folder`, unless the findings of an earlier probe are still held. `id` is the identity of the folder.
pub(in crate::production) fn probe(folder: &Path, id: Option<FileId>) -> Arc<Findings> {
    let path = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let held = |probed: &Probed| probed.findings.upgrade().filter(|_| probed.id == id);
    if let Some(findings) = PROBED.lock().get(&path).and_then(held) {
        return findings;
    }
    let (missing, mut remarks) = try_calls(folder);
    let network = network_of(folder);
    remarks.extend(network.clone().map(Remark::Network));
    remarks.extend(File::open(folder).is_ok_and(direct::is_on_fuse).then_some(Remark::Fuse));

    let mut all = PROBED.lock();
    let probed = all.entry(path.clone()).or_default();
    if probed.id != id {
        *probed = Probed { id, ..Probed::default() };
    }
    // Another thread may have probed the folder meanwhile.
    let findings = held(probed).unwrap_or_else(|| Arc::new(Findings { missing, network }));
    probed.findings = Arc::downgrade(&findings);
    remarks.retain(|remark| probed.logged.insert(remark.clone()));
    drop(all);
    remarks.iter().for_each(|remark| remark.log(&path));
    findings
}

/// Returns the data directories of this process that are in use and on a network file system, each with the type of
/// that file system. Never waits for a device.
pub(in crate::production) fn network_directories() -> Vec<(PathBuf, String)> {
    let all = PROBED.lock();
    all.iter().filter_map(|(path, probed)| Some((path.clone(), probed.findings.upgrade()?.network.clone()?))).collect()
}

fn network_of(folder: &Path) -> Option<String> {
    let folder = OwnedFd::from(File::open(folder).ok()?);
    network_type(magic_number(&folder), device::mount_of(&folder).as_deref()).map(str::to_owned)
}

/// Other errors than those of a missing call are dropped. The real work meets them again, and knows what to do.
fn try_calls(folder: &Path) -> (Option<MissingCall>, Vec<Remark>) {
    let mut found = (None, Vec::new());
    for _ in 0..ATTEMPTS_MAX {
        let stem = folder.join(format!("{PROBE_PREFIX}{:016x}", u64::from_le_bytes(system_entropy().bytes())));
        let needed = try_needed(folder, &stem);
        if let Some(missing) = needed.as_ref().err().and_then(|failed| MissingCall::of(failed.call, &failed.error)) {
            // The sweep below finds nothing if the missing call is `getdents`.
            ["file", "folder", "new"].iter().for_each(|end| delete(&stem.with_extension(end)));
            found = (Some(missing), Vec::new());
            break;
        }
        found.1.clear();
        let optional = try_optional(&stem, &mut found.1);
        let mut errors = needed.err().map(|failed| failed.error).into_iter().chain(optional.err());
        if !errors.any(|error| matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::STALE))) {
            break;
        }
    }
    let entries = fs::read_dir(folder).into_iter().flatten().map_while(Result::ok);
    let own = entries.filter(|entry| entry.file_name().as_encoded_bytes().starts_with(PROBE_PREFIX.as_bytes()));
    own.for_each(|entry| delete(&entry.path()));
    found
}

/// Deletes a file or an empty folder, if that is possible.
fn delete(path: &Path) {
    let _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(path)
}

fn step<T>(call: &'static str, result: Result<T, impl Into<io::Error>>) -> Result<T, Failed> {
    result.map_err(|error| Failed { call, error: error.into() })
}

fn try_needed(folder: &Path, stem: &Path) -> Result<(), Failed> {
    let [new, file_name, folder_name] = ["new", "file", "folder"].map(|end| stem.with_extension(end));
    let mut sector = [0xA5; SECTOR_BYTES as usize];
    step("statfs", rustix::fs::statvfs(folder))?;
    let file = step("open", create(&new))?;
    step("pwrite", file.write_all_at(&sector, 0))?;
    step("ftruncate", file.set_len(2 * SECTOR_BYTES))?;
    step("fdatasync", file.sync_data())?;
    step("fsync of files", file.sync_all())?;
    step("pread", file.read_exact_at(&mut sector, SECTOR_BYTES))?;
    step("flock", rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive))?;
    // On NFS and SMB the two kinds of locks exclude each other.
    step("flock", rustix::fs::flock(&file, FlockOperation::Unlock))?;
    step("fcntl(F_SETLK)", rustix::fs::fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive))?;
    drop(file);
    step("rename", fs::rename(&new, &file_name))?;
    step("mkdir", fs::create_dir(&new))?;
    step("rename of folders", fs::rename(&new, &folder_name))?;
    step("getdents", fs::read_dir(folder).and_then(|mut entries| entries.next().transpose()))?;
    step("fsync of folders", step("open", File::open(folder))?.sync_all())?;
    step("rmdir", fs::remove_dir(&folder_name))?;
    step("unlink", fs::remove_file(&file_name))
}

/// Tries the calls that have a fallback. Each remark must follow from the same errors as its fallback.
fn try_optional(stem: &Path, remarks: &mut Vec<Remark>) -> io::Result<()> {
    let path = stem.with_extension("optional");
    let file = create(&path)?;
    let mode = file.metadata()?.mode() & 0o777;
    let mut sector = [0xA5; SECTOR_BYTES as usize];
    let mut note = |remark, applies: bool| remarks.extend(applies.then_some(remark));
    note(Remark::OpenMode(mode), mode & 0o077 != 0);
    note(Remark::NoDirectIo, !direct::is_supported(&stem.with_extension("direct"), &path)?);
    let allocated = rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, SECTOR_BYTES);
    note(Remark::NoFallocate, allocated.is_err_and(is_unsupported));
    let written = rustix::io::pwritev2(&file, &[IoSlice::new(&sector)], 0, ReadWriteFlags::DSYNC);
    note(Remark::NoSyncedWrites, written.is_err_and(direct::lacks_flags) || direct::may_ignore_dsync(&file));
    let read = rustix::io::preadv2(&file, &mut [IoSliceMut::new(&mut sector)], 0, ReadWriteFlags::NOWAIT);
    note(Remark::NoReadsWithoutWaiting, read.is_err_and(direct::lacks_flags));
    drop(file);
    match rustix::fs::link(&path, stem.with_extension("link")) {
        // Linux answers `EPERM` for a file system without hard links.
        Err(errno) if is_unsupported(errno) || errno == Errno::PERM => note(Remark::NoHardLinks, true),
        linked => linked?,
    }
    Ok(())
}

impl Remark {
    fn log(&self, directory: &Path) {
        let path = directory.display();
        match self {
            Self::NoDirectIo => tracing::warn!(%path, "no direct I/O on this file system: writes use the page cache"),
            Self::NoFallocate => tracing::warn!(
                %path,
                "no fallocate on this file system: space may not be reserved, so keep the device from filling up"
            ),
            Self::NoSyncedWrites => {
                tracing::info!(%path, "no reliable RWF_DSYNC on this file system: durable writes use fdatasync");
            }
            Self::NoReadsWithoutWaiting => {
                tracing::info!(%path, "no RWF_NOWAIT on this file system: cached reads go through the disk's threads");
            }
            Self::NoHardLinks => {
                tracing::info!(%path, "no hard links on this file system: the files of a received shard are copied");
            }
            Self::OpenMode(mode) => tracing::warn!(
                %path,
                "this file system gives files the mode {mode:o} instead of 600: other users of this machine may be \
                 able to read the objects and secret keys here. Mount it for Cairn's user alone, for example with \
                 the options uid and umask=077"
            ),
            Self::Fuse => tracing::warn!(
                %path,
                "this is a FUSE file system, whose syncs Cairn cannot check: if its program ignores them, a power cut \
                 loses acknowledged objects. See docs/deploy/file-systems.md"
            ),
            Self::Network(kind) => tracing::warn!(
                %path,
                "this is a network file system ({kind}), on which Cairn is not tested: see docs/deploy/file-systems.md"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use super::{probe, try_calls};

    #[test]
    fn probes_at_the_same_time_agree_and_delete_only_the_files_of_probes() {
        let made = tempfile::tempdir().unwrap();
        let folder = made.path();
        let alone = try_calls(folder);
        assert_eq!(alone.0, None);
        fs::write(folder.join(".cairn-probe-0.file"), "of a crash").unwrap();
        fs::create_dir(folder.join(".cairn-probe-0.folder")).unwrap();
        fs::write(folder.join("claim"), "").unwrap();
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| assert_eq!(try_calls(folder), alone));
            }
        });
        let names: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["claim"]);
    }

    #[test]
    fn another_error_is_no_missing_call_and_held_findings_are_shared() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let findings = probe(file.path(), None);
        assert_eq!(findings.missing, None);
        assert!(Arc::ptr_eq(&findings, &probe(file.path(), None)));
    }
}
