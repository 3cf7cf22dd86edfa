//! Finds the file system and the physical device of a file.
//!
//! The device number in `stat` tells neither: each Btrfs subvolume, ZFS dataset and partition has its own number. So
//! this module reads the mount table, and follows the mount's source through `/sys`.

use std::collections::BTreeSet;
use std::fs::{self, read_to_string};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

/// Ids of the place where a file is stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Location {
    pub(super) file_system: u64,
    pub(super) device: u64,
}

impl Location {
    /// Returns the location of an open file. Without `/proc`, both ids are the device number in `stat`.
    pub(super) fn of(file: &OwnedFd) -> io::Result<Self> {
        let number = rustix::fs::fstat(file)?.st_dev;
        let found = mount_of(file).and_then(|mount| Self::of_mount(Path::new("/sys"), &mount));
        Ok(found.unwrap_or(Self { file_system: number, device: number }))
    }

    /// Reads a line of `/proc/self/mountinfo`, such as `36 35 0:41 /one /mnt rw - btrfs /dev/sda1 rw`. All subvolumes
    /// of a Btrfs have the same number in this line.
    fn of_mount(sys: &Path, mount: &str) -> Option<Self> {
        let number = mount.split(' ').nth(2)?;
        let (kind, rest) = mount.split_once(" - ")?.1.split_once(' ')?;
        let source = rest.split(' ').next()?;
        // The source of a ZFS dataset is `pool/dataset`. The datasets of a pool share its space and its devices.
        let is_zfs = matches!(kind, "zfs" | "fuse.zfs");
        let file_system = xxh3_64(if is_zfs { source.split('/').next()? } else { number }.as_bytes());
        let block = sys.join("dev/block").join(number).canonicalize().ok().or_else(|| block_named(sys, source));
        let device = block.map_or(file_system, |block| xxh3_64(whole_device(block).as_os_str().as_encoded_bytes()));
        Some(Self { file_system, device })
    }
}

/// Returns the line of the mount table for the mount that holds `file`.
pub(super) fn mount_of(file: &OwnedFd) -> Option<String> {
    let details = read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
    let id = details.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim();
    let table = fs::read("/proc/self/mountinfo").ok()?;
    String::from_utf8_lossy(&table).lines().find(|line| line.split(' ').next() == Some(id)).map(str::to_owned)
}

/// Returns the folder in `/sys` of a device such as `/dev/sda1`. The device file itself is not used, because containers
/// and the systemd units hide it.
fn block_named(sys: &Path, source: &str) -> Option<PathBuf> {
    let blocks = sys.join("class/block");
    let block = match source.strip_prefix("/dev/mapper/") {
        Some(name) => {
            let has_name = |block: &PathBuf| read_to_string(block.join("dm/name")).is_ok_and(|own| own.trim() == name);
            entries(&blocks).find(has_name)?
        }
        None => blocks.join(source.strip_prefix("/dev/")?),
    };
    block.canonicalize().ok()
}

/// Returns the device that holds a partition, a logical volume or an encrypted volume. A volume that spans several
/// devices, such as a RAID, counts as a device of its own.
fn whole_device(block: PathBuf) -> PathBuf {
    if let Some(parent) = block.parent().filter(|_| block.join("partition").exists()) {
        return whole_device(parent.to_owned());
    }
    let lower = entries(&block.join("slaves")).filter_map(|link| link.canonicalize().ok());
    let mut lower: BTreeSet<PathBuf> = lower.map(whole_device).collect();
    lower.pop_first().filter(|_| lower.is_empty()).unwrap_or(block)
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::Location;

    /// Makes a `/sys` with the disks `sda` and `sdb`. The volume `dm-0` is on `sda2`, and the RAID `md0` on both disks.
    fn sys() -> tempfile::TempDir {
        let sys = tempfile::tempdir().unwrap();
        let make = |name: &str| {
            let path = sys.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            path
        };
        for (file, text) in [("sda/sda1/partition", "1"), ("sda/sda2/partition", "2"), ("dm-0/dm/name", "vg-one\n")] {
            fs::write(make(file), text).unwrap();
        }
        fs::write(make("sdb/size"), "1").unwrap();
        for (link, target) in [
            ("dev/block/8:1", "sda/sda1"),
            ("dev/block/8:2", "sda/sda2"),
            ("dev/block/8:16", "sdb"),
            ("dev/block/9:0", "md0"),
            ("class/block/sda2", "sda/sda2"),
            ("class/block/dm-0", "dm-0"),
            ("dm-0/slaves/sda2", "sda/sda2"),
            ("md0/slaves/sda1", "sda/sda1"),
            ("md0/slaves/sdb", "sdb"),
        ] {
            std::os::unix::fs::symlink(sys.path().join(target), make(link)).unwrap();
        }
        sys
    }

    #[test]
    fn partitions_and_volumes_of_one_disk_are_one_device() {
        let sys = sys();
        let of = |number: &str, source: &str| {
            Location::of_mount(sys.path(), &format!("36 35 {number} / /mnt rw shared:1 - {source} rw")).unwrap()
        };
        let first = of("8:1", "ext4 /dev/root");
        for (number, source) in
            [("8:2", "xfs /dev/sda2"), ("0:41", "btrfs /dev/sda2"), ("0:42", "btrfs /dev/mapper/vg-one")]
        {
            assert_eq!(of(number, source).device, first.device, "{source}");
            assert_ne!(of(number, source).file_system, first.file_system, "{source}");
        }
        for (number, source) in [("8:16", "ext4 /dev/sdb"), ("9:0", "ext4 /dev/md0"), ("0:43", "tmpfs tmpfs")] {
            assert_ne!(of(number, source).device, first.device, "{source}");
        }
        assert_eq!(of("0:50", "zfs tank/one"), of("0:51", "zfs tank/two"));
        assert_eq!(of("0:50", "fuse.zfs tank/one"), of("0:51", "fuse.zfs tank/two"));
        assert_ne!(of("0:50", "zfs tank/one").device, of("0:52", "zfs other").device);
    }
}
