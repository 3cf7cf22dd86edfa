//! Decides whether a file system keeps its data on another machine.
//!
//! A folder that a virtual machine shares with its host through virtiofs, as in Docker Desktop, counts as local.

use std::os::fd::AsFd;

/// The numbers that `statfs` gives for network file systems, and their usual types in the mount table.
const MAGIC_NUMBERS: [(u32, &str); 12] = [
    (0x6969, "nfs"),
    (0x517B, "smbfs"),
    (0xFF53_4D42, "cifs"),
    (0xFE53_4D42, "smb3"),
    (0x00C3_6400, "ceph"),
    (0x0102_1997, "9p"),
    (0x5346_414F, "afs"),
    (0x6B41_4653, "afs"),
    (0x7375_7245, "coda"),
    (0x0BD0_0BD0, "lustre"),
    (0x4750_4653, "gpfs"),
    (0x1983_0326, "beegfs"),
];

/// Further types of network file systems. All FUSE file systems share one number, so only their names tell them apart.
const NAMES: &[&str] = &[
    "blobfuse",
    "blobfuse2",
    "ceph-fuse",
    "cubefs",
    "curlftpfs",
    "gcsfuse",
    "geesefs",
    "glusterfs",
    "goofys",
    "gvfsd-fuse",
    "juicefs",
    "mfs",
    "mountpoint-s3",
    "nfs4",
    "ossfs",
    "pvfs2",
    "rclone",
    "s3fs",
    "s3ql",
    "seaweedfs",
    "smbnetfs",
    "sshfs",
    "wekafs",
];

/// Returns the number that `statfs` gives for the type of the file system of `file`, or 0 if that is unknown.
pub(super) fn magic_number(file: impl AsFd) -> u32 {
    rustix::fs::fstatfs(file).ok().and_then(|found| u32::try_from(found.f_type).ok()).unwrap_or(0)
}

/// Returns the type of a network file system, or `None` for any other. `mount` is its line in `/proc/self/mountinfo`,
/// such as `36 35 0:41 / /mnt rw - nfs4 nas:/data rw`.
pub(super) fn network_type(magic: u32, mount: Option<&str>) -> Option<&str> {
    let is_known = |name: &&str| NAMES.contains(name) || MAGIC_NUMBERS.iter().any(|(_, known)| known == name);
    let by_number = || MAGIC_NUMBERS.iter().find(|(number, _)| *number == magic).map(|(_, name)| *name);
    mount.and_then(type_of).filter(is_known).or_else(by_number)
}

fn type_of(mount: &str) -> Option<&str> {
    let mut words = mount.split_once(" - ")?.1.split(' ');
    match words.next()? {
        // A program that sets no subtype has its name in the source, as in `sshfs#nas:/data` or `mfs#master:9421`.
        "fuse" => words.next()?.split('#').next(),
        kind => Some(kind.strip_prefix("fuse.").unwrap_or(kind)),
    }
}

#[cfg(test)]
mod tests {
    use super::network_type;

    const FUSE: u32 = 0x6573_5546;

    fn of(magic: u32, kind_and_source: &str) -> Option<String> {
        let mount = format!("36 35 0:41 / /mnt/nfs\\040-\\040nfs rw shared:1 - {kind_and_source} rw");
        network_type(magic, Some(&mount)).map(str::to_owned)
    }

    #[test]
    fn a_network_file_system_is_known_by_its_type_or_by_its_number() {
        for (magic, mount, expected) in [
            (0x6969, "nfs4 nas:/data", "nfs4"),
            (0xFE53_4D42, "cifs //nas/data", "cifs"),
            (0x0102_1997, "9p data", "9p"),
            (0x0BD0_0BD0, "renamed 10.0.0.1@tcp:/data", "lustre"),
            (FUSE, "fuse.sshfs nas:/data", "sshfs"),
            (FUSE, "fuse.rclone remote:", "rclone"),
            (FUSE, "fuse mountpoint-s3", "mountpoint-s3"),
            (FUSE, "fuse mfs#master:9421", "mfs"),
        ] {
            assert_eq!(of(magic, mount).as_deref(), Some(expected));
        }
        assert_eq!(network_type(0x6969, None), Some("nfs"), "without /proc");
    }

    #[test]
    fn local_file_systems_and_folders_of_the_host_are_no_network() {
        for mount in ["virtiofs nfs", "fuse.grpcfuse grpcfuse", "fuseblk /dev/sdb1", "fuse.mergerfs 1:2", "zfs nfs"] {
            assert_eq!(of(FUSE, mount), None, "{mount}");
        }
        assert_eq!(of(0xEF53, "ext4 /dev/rbd0"), None);
        assert_eq!(network_type(FUSE, None), None);
    }
}
