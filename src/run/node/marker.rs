//! Keeps `cairn server` from making a second cluster in the mount points of its unmounted disks.
//!
//! Empty mount points look like the directories of a first start. Only a fact outside them can tell the two apart: the
//! setting `create-cluster`, or the *marker file*, which the server writes as soon as it has a cluster.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use cairn_config::ServerConfig;
use cairn_runtime::files::{self, WriteMode};
use cairn_types::ClusterId;

use super::examine::in_directory;

/// Fails unless the server may make a new cluster.
pub(super) fn check_may_create(config: &ServerConfig) -> Result<()> {
    ensure!(
        config.create_cluster,
        "no directory in `data` holds a disk, and `create-cluster` is false: mount the disks, or correct `data`"
    );
    let Some(marker) = config.marker_file.as_ref().filter(|_| !config.create_cluster_is_given) else { return Ok(()) };
    ensure!(
        !files::try_exists(marker).with_context(|| format!("cannot read {}", marker.display()))?,
        "no directory in `data` holds a disk, but this server has had a cluster: mount the disks, or correct `data`. \
         To make a new, empty cluster instead, delete {}",
        marker.display()
    );
    Ok(())
}

/// Durably writes the marker file, if one is configured. A failure is only logged, because the cluster itself works.
pub(super) async fn write(config: &ServerConfig, cluster: ClusterId) {
    let Some(marker) = &config.marker_file else { return };
    let write = move |marker: &Path| {
        let text = format!("{cluster}\n");
        if files::read_to_string(marker).is_ok_and(|known| known == text) {
            return Ok(());
        }
        files::write(marker, text.as_bytes(), WriteMode::Overwrite)?;
        let marker = std::path::absolute(marker)?;
        Ok(files::sync_names(marker.parent().context("the path has no folder")?)?)
    };
    if let Err(error) = in_directory(marker, write).await {
        tracing::warn!(
            "cannot write {}, so a start without the disks may make a new cluster: {error:#}",
            marker.display()
        );
    }
}
