//! The OCI image layout: layers, a configuration, a manifest and an index, each named by its digest.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::contents::Image;
use crate::VERSION;
use crate::architecture::Architecture;
use crate::command;
use crate::tree::{Entry, Tree, read};

const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

#[derive(Clone, Copy)]
pub(super) enum Compression {
    None,
    Gzip,
}

pub(super) struct Layer {
    blob: Blob,
    uncompressed_digest: String,
}

impl Layer {
    pub(super) fn new(files: &Tree, compression: Compression, scratch: &Path) -> Result<Self> {
        let path = scratch.join("layer.tar");
        files.write_tar(scratch, &path)?;
        let plain = Blob::new("application/vnd.oci.image.layer.v1.tar", read(&path)?);
        let uncompressed_digest = plain.digest.clone();
        let blob = match compression {
            Compression::None => plain,
            Compression::Gzip => {
                let mut gzip = Command::new("gzip");
                gzip.env_remove("GZIP").args(["--no-name", "--stdout"]).arg(&path);
                Blob::new("application/vnd.oci.image.layer.v1.tar+gzip", command::output(&mut gzip)?)
            }
        };
        fs::remove_file(path)?;
        Ok(Self { blob, uncompressed_digest })
    }
}

pub(super) struct Layout {
    pub files: Tree,
    /// The digest of the manifest, by which registries know the image.
    pub digest: String,
}

pub(super) fn layout(image: Image, architecture: Architecture, layers: &[&Layer]) -> Layout {
    let name = format!("localhost/{}:{VERSION}", image.name());
    let diff_ids: Value = layers.iter().map(|layer| layer.uncompressed_digest.as_str()).collect();
    let config = json!({
        "architecture": architecture.name(),
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "config": image.settings(),
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
    });
    let config = Blob::new("application/vnd.oci.image.config.v1+json", config.to_string().into());
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": config.descriptor(),
        "layers": layers.iter().map(|layer| layer.blob.descriptor()).collect::<Value>(),
    });
    let manifest = Blob::new(MANIFEST_TYPE, manifest.to_string().into());
    let mut listed = manifest.descriptor();
    listed["platform"] = json!({"architecture": architecture.name(), "os": "linux"});
    listed["annotations"] = json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name});
    let layer_paths: Value = layers.iter().map(|layer| layer.blob.path()).collect();

    let mut files = Tree::default();
    for (path, document) in [
        ("oci-layout", json!({"imageLayoutVersion": "1.0.0"})),
        ("index.json", json!({"schemaVersion": 2, "manifests": [listed]})),
        // `docker load` reads this file instead of the index.
        ("manifest.json", json!([{"Config": config.path(), "RepoTags": [name], "Layers": layer_paths}])),
    ] {
        files.add(path, Entry::File(document.to_string().into()));
    }
    for blob in layers.iter().map(|layer| &layer.blob).chain([&config, &manifest]) {
        files.add(blob.path(), Entry::File(blob.bytes.clone()));
    }
    Layout { files, digest: manifest.digest }
}

struct Blob {
    media_type: &'static str,
    digest: String,
    bytes: Vec<u8>,
}

impl Blob {
    fn new(media_type: &'static str, bytes: Vec<u8>) -> Self {
        Self { media_type, digest: format!("sha256:{}", hex::encode(Sha256::digest(&bytes))), bytes }
    }

    fn descriptor(&self) -> Value {
        json!({"mediaType": self.media_type, "digest": self.digest, "size": self.bytes.len()})
    }

    fn path(&self) -> String {
        format!("blobs/{}", self.digest.replace(':', "/"))
    }
}
