//! Finds, reads and creates the cluster key, which encrypts the secrets in the metadata.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use cairn_catalog::rows::ClusterRow;
use cairn_model::ClusterKey;
use cairn_runtime::{Entropy, files};
use zeroize::Zeroizing;

use crate::credentials::{self, Secret};
use crate::{CLUSTER_KEY_FILE, hex};

/// Where the cluster key comes from.
pub enum ClusterKeySource {
    File(PathBuf),
    /// The key itself, from the environment or the configuration file. Cairn never writes it to disk.
    Value(Secret),
}

/// Returns the first file `cluster-key` that exists in these data directories.
pub fn known_cluster_key(data: &[PathBuf]) -> Option<ClusterKeySource> {
    let copy = data.iter().map(|directory| directory.join(CLUSTER_KEY_FILE)).find(|copy| files::exists(copy));
    copy.map(ClusterKeySource::File)
}

impl ClusterKeySource {
    pub fn read(&self, entropy: &Entropy) -> Result<ClusterKey> {
        match self {
            Self::File(path) => {
                let text = cairn_text::text_file::read(path)?;
                ClusterKey::parse(&text, entropy.clone()).with_context(|| format!("cannot read {}", path.display()))
            }
            Self::Value(Secret(text)) => ClusterKey::parse(text, entropy.clone()).context("cannot read cluster-key"),
        }
    }

    /// Returns the digits of the key.
    pub fn text(&self) -> Result<Zeroizing<String>> {
        Ok(Zeroizing::new(match self {
            Self::File(path) => cairn_text::text_file::read(path)?,
            Self::Value(Secret(text)) => text.clone(),
        }))
    }

    /// Writes a new key to the file if the file does not exist.
    pub fn ensure(&self, entropy: &Entropy) -> Result<()> {
        match self {
            Self::File(path) => ensure_cluster_key(path, entropy),
            Self::Value(_) => Ok(()),
        }
    }
}

/// Writes a new cluster key to `path` if there is no file yet.
pub fn ensure_cluster_key(path: &Path, entropy: &Entropy) -> Result<()> {
    if files::exists(path) { Ok(()) } else { credentials::write_private(path, &ClusterKey::generate(entropy)) }
}

/// Returns an error if `key` is not the key that the cluster was created with. A wrong key could not decrypt any
/// secret, and new objects encrypted with it would be unreadable for all other gateways.
pub fn check_cluster_key(cluster: &ClusterRow, key: &ClusterKey) -> Result<()> {
    if cluster.cluster_key_id != key.id() {
        bail!(
            "the cluster key is that of another cluster: cluster {} was made with key {}, not with key {key}",
            cluster.cluster,
            hex(&cluster.cluster_key_id)
        );
    }
    Ok(())
}
