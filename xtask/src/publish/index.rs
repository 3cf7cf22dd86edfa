//! Joins the archives of one image into an OCI index, from which a container engine picks its own architecture.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::record::sha256;
use crate::tree::{make_empty, read};
use crate::{VERSION, command};

const INDEX_TYPE: &str = "application/vnd.oci.image.index.v1+json";

/// A folder in the OCI image layout, which gathers the blobs of all architectures.
pub(super) struct Layout {
    folder: PathBuf,
    manifests: Vec<Value>,
}

/// A layout whose only image is the joined one.
pub(super) struct Index {
    pub folder: PathBuf,
    pub digest: String,
}

impl Layout {
    pub(super) fn new(folder: PathBuf) -> Result<Self> {
        make_empty(&folder)?;
        Ok(Self { folder, manifests: Vec::new() })
    }

    /// Adds an archive of `make image`. Returns the digest of its manifest.
    pub(super) fn add(&mut self, archive: &[u8]) -> Result<String> {
        // Unpack the bytes that were checked. Another build may have replaced their file meanwhile.
        let copy = self.folder.with_extension("tar");
        fs::write(&copy, archive).with_context(|| format!("cannot write {}", copy.display()))?;
        let mut tar = Command::new("tar");
        tar.env_remove("TAR_OPTIONS").args(["--extract", "--touch", "--force-local"]);
        command::run(tar.arg("--file").arg(&copy).arg("--directory").arg(&self.folder))?;
        fs::remove_file(copy)?;

        let own_index: Value = serde_json::from_slice(&read(&self.folder.join("index.json"))?)?;
        let manifest = &own_index["manifests"][0];
        let digest = manifest["digest"].as_str().context("an archive lists no image")?;
        // Leave out the annotations, which name the image `localhost/…`.
        self.manifests.push(json!({
            "mediaType": manifest["mediaType"],
            "digest": digest,
            "size": manifest["size"],
            "platform": manifest["platform"],
        }));
        Ok(digest.to_owned())
    }

    /// Writes the index. It names the commit and the address of the sources. The images do not, so that everybody who
    /// builds them gets the same bytes.
    pub(super) fn finish(self, commit: &str, source: Option<&str>) -> Result<Index> {
        let mut annotations =
            json!({"org.opencontainers.image.version": VERSION, "org.opencontainers.image.revision": commit});
        if let Some(source) = source {
            annotations["org.opencontainers.image.source"] = source.into();
        }
        let index = json!({
            "schemaVersion": 2,
            "mediaType": INDEX_TYPE,
            "manifests": self.manifests,
            "annotations": annotations,
        });
        let index = index.to_string();
        let hash = sha256(index.as_bytes());
        fs::write(self.folder.join("blobs/sha256").join(&hash), &index)?;

        let digest = format!("sha256:{hash}");
        let listed = json!({"mediaType": INDEX_TYPE, "digest": digest, "size": index.len()});
        fs::write(self.folder.join("index.json"), json!({"schemaVersion": 2, "manifests": [listed]}).to_string())?;
        Ok(Index { folder: self.folder, digest })
    }
}
