//! The files of a data directory.
//!
//! ```text
//! fragments/   segments with fragments, the identity of the disk, and `ballast` (a file that reserves space)
//! index/       index of the fragments
//! metadata/    log and identity of the metadata member that lives here, if any
//! rows/        state of that member
//! auto_backups/  in `cairn server`: automatic backups of the metadata (see `backups.rs`)
//! diverged     in `cairn server`: the id of a member that was set aside here, and may have changes that others lack
//! restoring/   the member that `cairn admin metadata restore` is building
//! converting/  the member that a conversion from format 0 is building
//! metadata-format-0/, rows-format-0/  the member that was here before that conversion; nothing reads it
//! cluster-key  in `cairn server`: a copy of the cluster key; `cluster-key.kept` has earlier keys
//! env.sh       in `cairn server`: the variables for `aws` and `cairn admin` (see `shell_file.rs`)
//! peers        in a metadata node: the last known addresses of the other metadata nodes, one on each line
//! revoked      in a metadata or storage node: the serial numbers of revoked certificates, one on each line
//! given-up     in a storage node: the ids of the metadata members that are excluded for good, one on each line
//! removed      in a metadata node: a version number of this list, then the names of removed nodes, one on each line
//! given-up-below  in a storage node: a node id; a restore has excluded all metadata nodes with lower ids
//! format       the format number of the data, and the name of a release that can read it (see `release.rs`)
//! rehearsal    marks a copy for a rehearsal, which changes nothing outside itself
//! claim        16 random bytes by which the cluster recognises the directory, even before it is used as a disk
//! node         16 random bytes by which the cluster recognises the process; all its directories have a copy
//! added        the directories that `cairn admin disk add` gave to the process, one on each line
//! ```

pub mod backups;
pub mod cluster_key;
pub mod credentials;
pub mod release;
pub mod shell_file;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_runtime::Entropy;
use cairn_runtime::disk::Disk;
use cairn_runtime::files::{self, IdleBuffers, PROBE_PREFIX, WriteMode};
use cairn_runtime::limits::DISK_POOL_BYTES;
use cairn_tls::{Identity, Refusals, Serial};
use cairn_types::{Address, NodeId};

pub use crate::cluster_key::holds_cluster_key;
use crate::credentials::ROOT_PAIR_FILE;

pub const FRAGMENTS: &str = "fragments";
pub const INDEX: &str = "index";
pub const METADATA: &str = "metadata";
pub const ROWS: &str = "rows";
pub const RESTORING: &str = "restoring";
pub const CONVERTING: &str = "converting";
/// No bucket can have this name. As `minio server`, every release takes other folders for buckets.
pub const AUTO_BACKUPS: &str = "auto_backups";

/// Name of the cluster key's file in the data directories of `cairn server`.
pub const CLUSTER_KEY_FILE: &str = "cluster-key";
pub const DIVERGED: &str = "diverged";
pub(crate) const FORMAT_FILE: &str = "format";
const PEERS: &str = "peers";
const REVOKED: &str = "revoked";
const GIVEN_UP: &str = "given-up";
const GIVEN_UP_BELOW: &str = "given-up-below";
const REMOVED: &str = "removed";
const REHEARSAL: &str = "rehearsal";
const CLAIM: &str = "claim";
const NODE: &str = "node";
const ADDED: &str = "added";
/// The file of a test write, which is deleted at once.
pub const TEST_FILE: &str = "test-write";

/// The files and folders that `cairn server` uses in a data directory.
pub const OWN_NAMES: &[&str] = &[
    FRAGMENTS,
    INDEX,
    METADATA,
    ROWS,
    FORMAT_FILE,
    REHEARSAL,
    CLAIM,
    NODE,
    ADDED,
    GIVEN_UP,
    GIVEN_UP_BELOW,
    REVOKED,
    REMOVED,
    RESTORING,
    CONVERTING,
    AUTO_BACKUPS,
    CLUSTER_KEY_FILE,
    "cluster-key.kept",
    ROOT_PAIR_FILE,
];

/// Length of a test write. It is large enough that the file system must allocate new blocks on the device.
const TEST_WRITE_BYTES: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
#[error(
    "{0} holds MinIO's data (.minio.sys), which Cairn cannot read. Nothing was changed there. Run MinIO on this volume \
     and Cairn on an empty one, then copy the objects with `mc mirror OLD NEW`, or with `cairn migrate`, which keeps \
     versions and times: see \"Coming from MinIO\" in docs/start/from-minio.md"
)]
pub struct HoldsMinioData(PathBuf);

/// Fails if MinIO has used a directory. Cairn cannot read MinIO's data and would start empty, so the user would think
/// that all objects were lost.
pub fn refuse_minio_data(directory: &Path) -> Result<()> {
    anyhow::ensure!(!files::exists(&directory.join(".minio.sys")), HoldsMinioData(directory.to_owned()));
    Ok(())
}

/// Opens a folder of a data directory. Creates the folder if it is missing.
pub fn open(directory: &Path, folder: &str) -> Result<Arc<dyn Disk>> {
    open_with_pool(directory, folder, DISK_POOL_BYTES)
}

/// Like [`open`], but the returned `Disk` keeps at most `pool_bytes` of idle buffers.
pub fn open_with_pool(directory: &Path, folder: &str, pool_bytes: usize) -> Result<Arc<dyn Disk>> {
    let path = directory.join(folder);
    files::create_dir_all(&path).with_context(|| format!("cannot create {}", path.display()))?;
    // The gauges show how much of `disk-memory` is in use. That setting applies only to the folder of the fragments.
    let buffers = IdleBuffers { bytes_max: pool_bytes, has_gauges: folder == FRAGMENTS };
    files::open_disk(&path, buffers).with_context(|| format!("cannot open {}", path.display()))
}

/// Returns whether a device is mounted at a directory.
pub fn is_mount_point(directory: &Path) -> bool {
    let device = |path: &Path| files::id(path).ok().map(|id| id.device);
    device(directory).is_some_and(|own| device(&directory.join("..")) != Some(own))
}

/// Returns the path of a key-value engine's folder. The engine opens the folder itself.
pub fn engine(directory: &Path, folder: &str) -> PathBuf {
    directory.join(folder)
}

/// Returns whether a metadata member was ever made in a directory.
pub fn has_metadata(directory: &Path) -> Result<bool> {
    Ok(files::try_exists(&directory.join(METADATA).join("metadata.identity"))?)
}

/// Returns whether a directory is marked as a copy for a rehearsal.
pub fn is_rehearsal(directory: &Path) -> Result<bool> {
    Ok(files::try_exists(&directory.join(REHEARSAL))?)
}

/// Durably marks a directory as a copy for a rehearsal. Also locks the older releases out, which would ignore the mark.
pub fn mark_rehearsal(directory: &Path) -> Result<()> {
    if !is_rehearsal(directory)? {
        let text = "This directory is a copy for a rehearsal. Without this file, the copy would act as the real \
                    cluster, and could delete that cluster's data on tiers and in other regions.\n";
        credentials::write_private(&directory.join(REHEARSAL), text)?;
    }
    release::mark_directory(directory, &release::own().info())
}

/// Returns the last known addresses of the other metadata nodes.
pub fn known_peers(directory: &Path) -> Result<BTreeSet<Address>> {
    read_lines(&directory.join(PEERS))
}

/// Returns the revoked certificates and the names of removed nodes that are stored in a directory.
pub fn known_refusals(directory: &Path) -> Result<Refusals> {
    let lines: BTreeSet<String> = read_lines(&directory.join(REMOVED))?;
    Ok(Refusals {
        revoked: read_lines(&directory.join(REVOKED))?,
        removed: lines.iter().filter_map(|line| Identity::from_dns_name(line)).collect(),
        node_changes: lines.iter().find_map(|line| line.parse().ok()).unwrap_or(0),
    })
}

/// Stores the revoked certificates and the names of removed nodes.
pub fn keep_refusals(directory: &Path, refusals: &Refusals) -> Result<()> {
    keep_revocations(directory, &refusals.revoked)?;
    let names: String = refusals.removed.iter().map(|identity| identity.dns_name() + "\n").collect();
    credentials::write_private(&directory.join(REMOVED), &format!("{}\n{names}", refusals.node_changes))
}

/// Deletes the stored names of removed nodes. The caller must sync the directory.
pub fn forget_removed(directory: &Path) -> Result<()> {
    let path = directory.join(REMOVED);
    match files::remove_file(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        deleted => deleted.with_context(|| format!("cannot delete {}", path.display())),
    }
}

/// Adds `serials` to the file `revoked`. No entry is ever dropped from the file. The reason: `cairn admin metadata
/// recover` might lose the root shard's record of a revocation, and the certificate must still be refused afterwards.
pub fn keep_revocations(directory: &Path, serials: &BTreeSet<Serial>) -> Result<()> {
    let path = directory.join(REVOKED);
    let stored = read_lines(&path)?;
    if serials.is_subset(&stored) {
        return Ok(());
    }
    let lines: String = serials.union(&stored).map(|serial| serial.to_string() + "\n").collect();
    credentials::write_private(&path, &lines)
}

/// Returns the ids in a storage node's file `given-up`: the metadata members that are permanently excluded.
pub fn known_given_up(directory: &Path) -> Result<BTreeSet<NodeId>> {
    let ids: BTreeSet<u64> = read_lines(&directory.join(GIVEN_UP))?;
    Ok(ids.into_iter().map(NodeId).collect())
}

/// Adds `members` to the file `given-up`.
pub fn keep_given_up(directory: &Path, mut members: BTreeSet<NodeId>) -> Result<()> {
    members.extend(known_given_up(directory)?);
    let lines: String = members.iter().map(|member| member.0.to_string() + "\n").collect();
    credentials::write_private(&directory.join(GIVEN_UP), &lines)
}

/// Returns the id in the file `given-up-below`: a restore has excluded all metadata nodes with lower ids. Returns 0 if
/// there was no restore.
pub fn known_given_up_below(directory: &Path) -> Result<NodeId> {
    Ok(NodeId(read_lines(&directory.join(GIVEN_UP_BELOW))?.pop_last().unwrap_or_default()))
}

/// Writes `below` to the file `given-up-below`, unless the id in that file is already at least as high.
pub fn keep_given_up_below(directory: &Path, below: NodeId) -> Result<()> {
    if below <= known_given_up_below(directory)? {
        return Ok(());
    }
    credentials::write_private(&directory.join(GIVEN_UP_BELOW), &format!("{}\n", below.0))
}

/// Parses each line of a file, and skips damaged lines. A missing file counts as empty.
fn read_lines<T: FromStr + Ord>(path: &Path) -> Result<BTreeSet<T>> {
    let bytes = match files::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes.with_context(|| format!("cannot read {}", path.display()))?,
    };
    Ok(String::from_utf8_lossy(&bytes).lines().filter_map(|line| line.parse().ok()).collect())
}

/// Stores the addresses of the other metadata nodes. The node can then find them even if all addresses in its setting
/// `metadata` are out of date.
pub fn keep_peers(directory: &Path, peers: &BTreeSet<Address>) -> Result<()> {
    if known_peers(directory)? == *peers {
        return Ok(());
    }
    let lines: Vec<String> = peers.iter().map(ToString::to_string).collect();
    credentials::write_private(&directory.join(PEERS), &lines.join("\n"))
}

/// Renames the folders of a metadata member that was given up (excluded for good), so that a new member can be created
/// in this directory. The old member never runs again.
pub fn set_metadata_aside(directory: &Path, member: NodeId) -> Result<()> {
    rename_metadata(directory, &format!("of-member-{}", member.0))
}

/// Durably notes that `member`, which is about to be set aside, may have changes that the cluster lacks.
pub fn note_divergence(directory: &Path, member: NodeId) -> Result<()> {
    credentials::write_private(&directory.join(DIVERGED), &format!("{}\n", member.0))
}

/// Appends `suffix` to the names of a member's folders.
pub fn rename_metadata(directory: &Path, suffix: &str) -> Result<()> {
    // Rename `METADATA` last, because it holds the identity file. After a crash between the two renames, the next start
    // still finds the member, and finishes the work.
    for folder in [ROWS, METADATA] {
        let (from, to) = (directory.join(folder), directory.join(format!("{folder}-{suffix}")));
        if files::exists(&from) {
            if files::exists(&to) {
                files::remove_dir_all(&to).with_context(|| format!("cannot delete {}", to.display()))?;
            }
            files::rename(&from, &to)
                .with_context(|| format!("cannot rename {} to {}", from.display(), to.display()))?;
        }
    }
    Ok(())
}

/// Returns the directory's claim (the random bytes that identify it), if it has one.
pub fn known_claim(directory: &Path) -> Result<Option<Bytes>> {
    read_claim(&directory.join(CLAIM))
}

/// Returns the claim of a directory. Writes a new one if it has none.
pub fn claim(directory: &Path, entropy: &Entropy) -> Result<Bytes> {
    if let Some(claim) = known_claim(directory)? {
        return Ok(claim);
    }
    let claim = Bytes::copy_from_slice(&entropy.bytes::<16>());
    credentials::write_private(&directory.join(CLAIM), &hex(&claim))?;
    Ok(claim)
}

/// Returns the claim (the identifying random bytes) of the process that most recently used this directory.
pub fn known_node_claim(directory: &Path) -> Result<Option<Bytes>> {
    read_claim(&directory.join(NODE))
}

/// Writes the claim of the process to one of its directories.
pub fn keep_node_claim(directory: &Path, claim: &Bytes) -> Result<()> {
    if known_node_claim(directory)?.as_ref() == Some(claim) {
        return Ok(());
    }
    credentials::write_private(&directory.join(NODE), &hex(claim))
}

/// Reads the file `added` in `directory`. It lists the directories that `cairn admin disk add` gave to the process.
pub fn added_directories(directory: &Path) -> Result<Vec<PathBuf>> {
    let path = directory.join(ADDED);
    match files::read_to_string(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        text => Ok(text.with_context(|| format!("cannot read {}", path.display()))?.lines().map(Into::into).collect()),
    }
}

/// Writes the list of added directories to `directory`.
pub fn keep_added_directories(directory: &Path, added: &[PathBuf]) -> Result<()> {
    if added_directories(directory)? == added {
        return Ok(());
    }
    let lines: String = added.iter().map(|path| format!("{}\n", path.display())).collect();
    credentials::write_private(&directory.join(ADDED), &lines)
}

/// Returns the name of one file or folder in a directory, or `None` if the directory is empty. Ignores `lost+found`,
/// the snapshots of ZFS, and the files left over from [`test_write`] or a probe.
pub fn first_file(directory: &Path) -> Result<Option<OsString>> {
    let is_ignored = |name: &OsString| {
        ["lost+found", ".zfs", TEST_FILE].iter().any(|ignored| name == ignored)
            || name.as_encoded_bytes().starts_with(PROBE_PREFIX.as_bytes())
    };
    Ok(files::names(directory)?.find(|name| !name.as_ref().is_ok_and(is_ignored)).transpose()?)
}

/// Writes a file, syncs it and deletes it.
pub fn test_write(directory: &Path) -> Result<()> {
    // The disk and the metadata member of one directory may test it at the same time. So the file may be gone already.
    let path = directory.join(TEST_FILE);
    // Remove an old file of this name instead of opening it: it could be a symbolic link to another file.
    let _ = files::remove_file(&path);
    let written = files::write(&path, &vec![0xA5; TEST_WRITE_BYTES], WriteMode::NewPrivate);
    let removed = match files::remove_file(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    };
    Ok(written.and(removed)?)
}

fn read_claim(path: &Path) -> Result<Option<Bytes>> {
    let text = match files::read_to_string(path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(None),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let id = cairn_types::ClusterId::parse(text.trim_end());
    let id = id.with_context(|| format!("{} is damaged: it must contain 32 hexadecimal digits", path.display()))?;
    Ok(Some(Bytes::copy_from_slice(&id.0)))
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::{claim, keep_node_claim, known_claim, known_node_claim};

    #[test]
    fn the_claims_of_a_directory_and_of_its_node_stay() {
        let made = tempfile::tempdir().expect("made");
        let (directory, entropy) = (made.path(), cairn_runtime::production::system_entropy());
        assert_eq!(known_claim(directory).expect("read"), None);
        let first = claim(directory, &entropy).expect("drawn");
        assert_eq!(claim(directory, &entropy).expect("read"), first);

        assert_eq!(known_node_claim(directory).expect("read"), None);
        keep_node_claim(directory, &first).expect("written");
        assert_eq!(known_node_claim(directory).expect("read"), Some(first));
    }
}
