//! Keeps backups in a folder, and chooses the data directories for them.
//!
//! # Invariants
//! No write takes a device's reserve. No call touches the empty mount point of a device that is not mounted.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::Bytes;
use cairn_directories::backups::partial_name;
use cairn_directories::{self as directories, AUTO_BACKUPS};
use cairn_fragments::limits::{SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_DEFAULT_MIN, SEGMENTS_PER_DEVICE_MIN};
use cairn_runtime::files::{self, WriteMode};
use cairn_runtime::{Context, kv};
use cairn_types::MIB;

use super::limits::{ANSWER_WAIT_MAX, COPIES_MAX};
use crate::examine::in_directory;

/// The data directories of `cairn server`. A gateway has none.
#[derive(Clone, Default)]
pub(super) struct OwnDisks {
    pub(super) disks: Vec<OwnDisk>,
    /// The setting `segment-size`.
    pub(super) segment_bytes: Option<u64>,
}

#[derive(Clone)]
pub(super) struct OwnDisk {
    pub(super) directory: PathBuf,
    /// The claim and the device of the disk that is open in the directory.
    pub(super) open: Option<(Bytes, u64)>,
    /// The physical device. Partitions and ZFS datasets have device numbers of their own, but share this id.
    pub(super) device: Option<u64>,
    /// Whether the disk takes new data.
    pub(super) is_active: bool,
}

#[derive(Clone)]
pub(super) struct Folder {
    pub(super) path: PathBuf,
    /// The mount point on which the folder was last seen; empty if there is none.
    mount_point: PathBuf,
    own: OwnDisks,
}

/// A data directory with room for a backup.
struct Candidate<T> {
    folder: T,
    device: u64,
    has_member: bool,
}

impl Folder {
    pub(super) fn new(path: PathBuf, mount_point: &str, own: &OwnDisks) -> Self {
        Self { path, mount_point: mount_point.into(), own: own.clone() }
    }

    /// Returns the data directory that contains the folder.
    pub(super) fn disk(&self) -> Option<&OwnDisk> {
        self.own.disks.iter().find(|disk| self.path.starts_with(&disk.directory))
    }

    /// Creates the folder if its parent exists, and checks its room. Returns the mount point above the folder.
    pub(super) async fn prepare(&self, bytes: u64) -> Result<String> {
        self.run(move |folder| {
            if !files::try_exists(&folder.path)? {
                let parent = folder.path.parent().context("the path has no parent")?;
                ensure!(files::try_exists(parent)?, "{} does not exist: mount or create it", parent.display());
                files::create_dir_all(&folder.path)?;
                files::sync_names(parent)?;
            }
            folder.check_room(&folder.path, bytes)?;
            let mount_point = folder.path.ancestors().find(|path| directories::is_mount_point(path));
            Ok(mount_point.map(|path| path.display().to_string()).unwrap_or_default())
        })
        .await
    }

    /// Durably writes the next bytes of a backup. `mode` says whether they are the first ones.
    pub(super) async fn write(&self, name: &str, bytes: Bytes, mode: WriteMode) -> Result<()> {
        let partial = self.path.join(partial_name(name));
        self.run(move |folder| {
            folder.check_room(&folder.path, bytes.len() as u64)?;
            Ok(files::write(&partial, &bytes, mode)?)
        })
        .await
    }

    /// Gives a complete backup its name.
    pub(super) async fn publish(&self, name: &str) -> Result<()> {
        let partial = self.path.join(partial_name(name));
        let complete = self.path.join(name);
        self.run(move |folder| {
            files::rename(&partial, &complete)?;
            Ok(files::sync_names(&folder.path)?)
        })
        .await
    }

    pub(super) async fn has(&self, name: &str) -> Result<bool> {
        let path = self.path.join(name);
        self.run(move |_| Ok(files::try_exists(&path)?)).await
    }

    /// Returns `None` if the file or the folder is missing.
    pub(super) async fn read(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let path = self.path.join(name);
        self.run(move |_| match files::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => Ok(Some(read?)),
        })
        .await
    }

    /// Durably replaces a small file as a whole.
    pub(super) async fn replace(&self, name: &str, bytes: Bytes) -> Result<()> {
        let partial = self.path.join(partial_name(name));
        self.run(move |_| {
            // A crash may have left the file.
            let _ = files::remove_file(&partial);
            Ok(files::write(&partial, &bytes, WriteMode::NewPrivate)?)
        })
        .await?;
        self.publish(name).await
    }

    /// Removes a file. Returns `false` if there was none.
    pub(super) async fn remove(&self, name: &str) -> Result<bool> {
        let path = self.path.join(name);
        self.run(move |folder| match files::remove_file(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            removed => Ok(removed.and_then(|()| files::sync_names(&folder.path)).map(|()| true)?),
        })
        .await
    }

    /// Runs blocking work, if the folder's device is mounted. A device that hangs blocks only one thread.
    async fn run<T: Send + 'static>(&self, work: impl FnOnce(&Self) -> Result<T> + Send + 'static) -> Result<T> {
        let silent = || anyhow!("the device does not answer");
        // The folder may be a data directory, whose own path is occupied by the checks of its disk.
        let occupied = files::occupy(&self.path.join("backup")).ok_or_else(silent)?;
        let folder = self.clone();
        let done = in_directory(&self.path, move |_| {
            let _occupied = occupied;
            folder.check_mounted().and_then(|()| work(&folder)).map_err(|error| folder.with_advice(error))
        });
        let clock = Context::current().clock;
        clock.within(ANSWER_WAIT_MAX, done).await.map_err(|_| silent())?
    }

    /// Names the user that lacks a right. It need not be the one who started the process: `minio server` leaves root.
    fn with_advice(&self, error: anyhow::Error) -> anyhow::Error {
        if error.downcast_ref::<std::io::Error>().is_none_or(|cause| cause.kind() != ErrorKind::PermissionDenied) {
            return error;
        }
        let uid = nix::unistd::geteuid();
        let path = self.path.display();
        error.context(format!("Cairn runs as uid {uid}, and needs to write to the folder (`chown -R {uid} {path}`)"))
    }

    fn check_mounted(&self) -> Result<()> {
        if let Some(OwnDisk { directory, open, .. }) = self.disk() {
            let found = directories::known_claim(directory)?;
            let is_there = open.as_ref().is_some_and(|(claim, _)| found.as_ref() == Some(claim));
            ensure!(is_there, "the disk in {} is missing", directory.display());
        } else if !self.mount_point.as_os_str().is_empty() {
            ensure!(
                directories::is_mount_point(&self.mount_point),
                "nothing is mounted on {}: mount the device, or name another folder in `backup-to`",
                self.mount_point.display()
            );
        }
        Ok(())
    }

    /// Fails unless `bytes` fit beside the reserve of the device of `path`.
    fn check_room(&self, path: &Path, bytes: u64) -> Result<()> {
        let space = files::space(path)?;
        let device = files::id(path)?.device;
        let has_disk = self.own.disks.iter().flat_map(|disk| &disk.open).any(|(_, own)| *own == device);
        let reserve = match has_disk {
            true => reserve_bytes(space.total_bytes, self.own.segment_bytes),
            // A storage node may use the device too. A device that is too small for one keeps a quarter free.
            false => reserve_bytes(space.total_bytes, None).min(space.total_bytes / 4),
        };
        ensure!(
            space.free_bytes > reserve.saturating_add(bytes),
            "the backup does not fit beside the reserve, and is skipped: {} MiB are free, and {} MiB must stay free",
            space.free_bytes / MIB,
            reserve / MIB
        );
        Ok(())
    }
}

/// Returns the space that a disk needs to take data: its reserve of two segments and of the index, and a next segment.
fn reserve_bytes(device_bytes: u64, segment_bytes: Option<u64>) -> u64 {
    let fitting = (device_bytes / SEGMENTS_PER_DEVICE_MIN).clamp(SEGMENT_BYTES_DEFAULT_MIN, SEGMENT_BYTES_DEFAULT);
    3 * segment_bytes.unwrap_or(fitting) + kv::reserve_bytes(device_bytes)
}

impl OwnDisks {
    /// Returns the folders for a backup of about `bytes`. Fails if no disk can take the backup.
    pub(super) async fn choose(&self, bytes: u64) -> Result<Vec<Folder>> {
        let examine = |disk: &OwnDisk| {
            let directory = disk.directory.clone();
            let device = disk.device.unwrap_or_default();
            let folder = Folder::new(directory.join(AUTO_BACKUPS), "", self);
            async move {
                let found = folder.run(move |folder| {
                    folder.check_room(&directory, bytes)?;
                    let has_member = directories::has_metadata(&directory)?;
                    Ok(Candidate { folder: folder.clone(), device, has_member })
                });
                found.await.with_context(|| folder.path.display().to_string())
            }
        };
        let examined: Vec<_> = self.disks.iter().filter(|disk| disk.is_active).map(examine).collect();
        let mut candidates = Vec::new();
        let mut failure = anyhow!("no disk takes new data");
        for found in futures::future::join_all(examined).await {
            match found {
                Ok(candidate) => candidates.push(candidate),
                Err(error) => failure = error,
            }
        }
        if candidates.is_empty() { Err(failure) } else { Ok(best(candidates)) }
    }
}

/// Prefers directories without a metadata member, because a backup is needed when the members are lost. Two copies on
/// one device are no safer than one, so another device comes first.
fn best<T>(mut candidates: Vec<Candidate<T>>) -> Vec<T> {
    let mut chosen: Vec<Candidate<T>> = Vec::new();
    while chosen.len() < COPIES_MAX && !candidates.is_empty() {
        candidates.sort_by_key(|one| (chosen.iter().any(|other| other.device == one.device), one.has_member));
        chosen.push(candidates.remove(0));
    }
    chosen.into_iter().map(|one| one.folder).collect()
}

#[cfg(test)]
mod tests {
    use cairn_types::{GIB, MIB};

    use super::{Candidate, best, reserve_bytes};

    /// Takes the device of each directory, and the number of leading directories with a member.
    fn chosen(devices: &[u64], members: usize) -> Vec<usize> {
        let candidate = |(folder, &device)| Candidate { folder, device, has_member: folder < members };
        best(devices.iter().enumerate().map(candidate).collect())
    }

    #[test]
    fn two_directories_on_different_devices_are_chosen_and_members_are_avoided() {
        assert_eq!(chosen(&[1, 2, 3, 4, 5, 6], 3), [3, 4]);
        assert_eq!(chosen(&[1, 2, 3, 4], 3), [3, 0]);
        assert_eq!(chosen(&[1, 2, 3, 3], 2), [2, 0]);
        assert_eq!(chosen(&[1, 1, 1, 1, 1], 3), [3, 4]);
        assert_eq!(chosen(&[1], 1), [0]);
    }

    #[test]
    fn a_disk_keeps_room_for_its_next_segment() {
        assert_eq!(reserve_bytes(1_000 * GIB, None), 3 * GIB + 256 * MIB);
        assert_eq!(reserve_bytes(512 * MIB, None), (96 + 128) * MIB);
        assert_eq!(reserve_bytes(1_000 * GIB, Some(4 * GIB)), 12 * GIB + 256 * MIB);
    }
}
