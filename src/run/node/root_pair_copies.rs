//! Copies the file `root-credentials` of `cairn server` to its other disks, so that the pair outlives the first disk.
//!
//! This is done only if the disks hold the cluster key too. The copy then tells a thief nothing new, because the
//! cluster key opens the same secret in the metadata.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cairn_directories as directories;
use cairn_directories::credentials::{self, ROOT_PAIR_FILE};
use cairn_runtime::{Context, files};
use futures::future::join_all;

use super::examine::in_directory;

/// Longest delay of the start by a slow disk. The next start repeats the copy.
const COPY_WAIT_MAX: Duration = Duration::from_secs(2);

/// Copies the file from the first of the `configured` directories to each `readable` one that is a disk and lacks it.
/// Nothing is copied back, so an operator can delete the files for good.
pub(super) async fn spread(context: &Context, configured: &[PathBuf], readable: &[PathBuf]) {
    let Some(first) = configured.first().filter(|first| readable.contains(first)) else { return };
    let others = readable.iter().filter(|directory| *directory != first);
    let copies: Vec<_> = others.map(|directory| copy_or_warn(first.clone(), directory.clone())).collect();
    let _ = context.clock.within(COPY_WAIT_MAX, join_all(copies)).await;
}

async fn copy_or_warn(source: PathBuf, directory: PathBuf) {
    if let Err(error) = in_directory(&directory, move |directory| copy(&source, directory)).await {
        tracing::warn!("cannot copy {ROOT_PAIR_FILE} to {}: {error:#}", directory.display());
    }
}

fn copy(source: &Path, directory: &Path) -> anyhow::Result<()> {
    // A directory without a claim may be the mount point of a missing disk.
    if files::exists(&directory.join(ROOT_PAIR_FILE)) || directories::known_claim(directory)?.is_none() {
        return Ok(());
    }
    credentials::read(source)?.map_or(Ok(()), |pair| credentials::write(directory, &pair).map(drop))
}
