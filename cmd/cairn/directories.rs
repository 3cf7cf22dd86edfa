//! The files of a data directory.
//!
//! ```text
//! fragments/   segments with fragments, the identity of the disk, and `ballast`
//! index/       index of the fragments
//! metadata/    log and identity of the metadata member that lives here, if any
//! rows/        state of that member
//! claim        16 random bytes by which the cluster recognises the directory, even before it is a disk
//! node         16 random bytes by which the cluster recognises the process; all its directories have a copy
//! ```

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_runtime::Entropy;
use cairn_runtime::disk::Disk;
use cairn_runtime::production::RealDisk;
use cairn_types::NodeId;

use crate::credentials;

pub(crate) const FRAGMENTS: &str = "fragments";
pub(crate) const INDEX: &str = "index";
pub(crate) const METADATA: &str = "metadata";
pub(crate) const ROWS: &str = "rows";

const CLAIM: &str = "claim";
const NODE: &str = "node";

/// Opens a folder of a data directory. Creates the folder if it is missing.
pub(crate) fn open(directory: &Path, folder: &str) -> Result<Arc<dyn Disk>> {
    let path = directory.join(folder);
    std::fs::create_dir_all(&path).with_context(|| format!("cannot create {}", path.display()))?;
    let disk = RealDisk::open(&path).with_context(|| format!("cannot open {}", path.display()))?;
    Ok(Arc::new(disk))
}

/// Returns whether a device is mounted at a directory.
pub(crate) fn is_mount_point(directory: &Path) -> bool {
    let device = |path: &Path| std::fs::metadata(path).ok().map(|metadata| metadata.dev());
    device(directory).is_some_and(|own| device(&directory.join("..")) != Some(own))
}

/// Returns the path of a key-value engine's folder. The engine opens the folder itself.
pub(crate) fn engine(directory: &Path, folder: &str) -> PathBuf {
    directory.join(folder)
}

/// Returns whether the directory contains a metadata member.
pub(crate) fn has_metadata(directory: &Path) -> bool {
    directory.join(METADATA).join("metadata.identity").exists()
}

/// Renames the folders of a metadata member that an operator has given up, so that a new member can take its place
/// here. The old member never runs again.
pub(crate) fn set_metadata_aside(directory: &Path, member: NodeId) -> Result<()> {
    for folder in [METADATA, ROWS] {
        let (from, to) = (directory.join(folder), directory.join(format!("{folder}-of-member-{}", member.0)));
        if from.exists() {
            std::fs::rename(&from, &to)
                .with_context(|| format!("cannot rename {} to {}", from.display(), to.display()))?;
        }
    }
    Ok(())
}

/// Returns the directory's claim (the random bytes that identify it), if it has one.
pub(crate) fn known_claim(directory: &Path) -> Result<Option<Bytes>> {
    read_claim(&directory.join(CLAIM))
}

/// Returns the claim of a directory. Writes a new one if it has none.
pub(crate) fn claim(directory: &Path, entropy: &Entropy) -> Result<Bytes> {
    if let Some(claim) = known_claim(directory)? {
        return Ok(claim);
    }
    let claim = Bytes::copy_from_slice(&entropy.bytes::<16>());
    credentials::write_private(&directory.join(CLAIM), &hex(&claim))?;
    Ok(claim)
}

/// Returns the claim of the process that owns these directories. A directory may have been moved here from another
/// process, so the most common claim is chosen.
pub(crate) fn known_node_claim(directories: &[PathBuf]) -> Result<Option<Bytes>> {
    let mut votes: BTreeMap<Bytes, usize> = BTreeMap::new();
    for directory in directories {
        if let Some(claim) = read_claim(&directory.join(NODE))? {
            *votes.entry(claim).or_default() += 1;
        }
    }
    Ok(votes.into_iter().max_by_key(|(_, count)| *count).map(|(claim, _)| claim))
}

/// Writes the claim of the process to each of its directories, so that the claim survives as long as one directory
/// does.
pub(crate) fn keep_node_claim(directories: &[PathBuf], claim: &Bytes) -> Result<()> {
    for path in directories.iter().map(|directory| directory.join(NODE)) {
        if read_claim(&path)?.as_ref() != Some(claim) {
            credentials::write_private(&path, &hex(claim))?;
        }
    }
    Ok(())
}

fn read_claim(path: &Path) -> Result<Option<Bytes>> {
    let text = match std::fs::read_to_string(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let id = cairn_types::ClusterId::parse(text.trim_end());
    let id = id.with_context(|| format!("{} is damaged: it must contain 32 hexadecimal digits", path.display()))?;
    Ok(Some(Bytes::copy_from_slice(&id.0)))
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::{claim, keep_node_claim, known_claim, known_node_claim};
    use crate::roles;

    #[test]
    fn claims_persist_and_the_most_common_node_claim_wins() {
        let made = [0; 3].map(|_| tempfile::tempdir().expect("made"));
        let all = made.each_ref().map(|directory| directory.path().to_owned());
        let entropy = roles::entropy();
        assert_eq!(known_claim(&all[0]).expect("read"), None);
        let first = claim(&all[0], &entropy).expect("drawn");
        assert_eq!(claim(&all[0], &entropy).expect("read"), first);

        assert_eq!(known_node_claim(&all).expect("read"), None);
        keep_node_claim(&all, &first).expect("written");
        std::fs::remove_file(all[0].join("node")).expect("removed");
        assert_eq!(known_node_claim(&all).expect("read"), Some(first.clone()));

        let other = claim(&all[1], &entropy).expect("drawn");
        keep_node_claim(&all[..1], &other).expect("written");
        assert_eq!(known_node_claim(&all).expect("read"), Some(first), "one directory came from another process");
    }
}
