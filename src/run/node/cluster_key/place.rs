//! Reads and writes the place where a running process keeps the cluster key. A device that hangs blocks one thread.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_directories::cluster_key::{
    ClusterKeySource, StoredKeys, check_replaceable, copy_cluster_key, keep_keys, store_keys,
};
use cairn_directories::{self as directories, CLUSTER_KEY_FILE};
use cairn_model::{ClusterKey, SingleKey};
use cairn_runtime::{Context, files};
use futures::future::join_all;

use crate::directory_use::{Content, ExaminedDirectory};
use crate::examine::in_directory;
use crate::local_disks::LocalDisks;

/// Longest wait for a device with a key file.
const FILE_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) enum KeyPlace {
    /// `cairn server` keeps a copy on each disk in use.
    Disks(Arc<LocalDisks>),
    /// The operator has set `cluster-key-file` or `cluster-key`.
    Configured(ClusterKeySource),
}

impl KeyPlace {
    /// Returns the setting `cluster-key-file` as an absolute path.
    pub(crate) fn configured_file(&self) -> Option<PathBuf> {
        let Self::Configured(ClusterKeySource::File(path)) = self else { return None };
        std::path::absolute(path).ok()
    }

    /// Returns the key files.
    pub(super) fn files(&self) -> Vec<PathBuf> {
        match self {
            Self::Disks(disks) => open_disks(disks).iter().map(|disk| disk.directory.join(CLUSTER_KEY_FILE)).collect(),
            Self::Configured(ClusterKeySource::File(path)) => vec![path.clone()],
            Self::Configured(_) => Vec::new(),
        }
    }

    /// Returns the keys of the setting, as they are now. The disks have only keys that the process knows.
    pub(super) async fn read(&self) -> StoredKeys {
        match self {
            Self::Disks(_) => StoredKeys::default(),
            Self::Configured(ClusterKeySource::File(path)) => {
                let read = on_file(path, |path| Ok(ClusterKeySource::File(path.to_owned()).stored())).await;
                read.unwrap_or_else(|fault| StoredKeys { faults: vec![fault], ..StoredKeys::default() })
            }
            Self::Configured(source) => source.stored(),
        }
    }

    /// Stores a key that is not announced yet, beside the key files. `present` is the id of the present key.
    pub(super) async fn keep(&self, key: &SingleKey, present: &[u8]) -> Result<()> {
        let keys = [key.clone()];
        match self {
            Self::Disks(disks) => {
                on_disks(disks, move |directory| keep_keys(&directory.join(CLUSTER_KEY_FILE), &keys)).await
            }
            Self::Configured(ClusterKeySource::File(path)) => {
                // The folder may be the bare mount point of the device with the key.
                let is_there = self.read().await.all().any(|key| key.id() == present);
                ensure!(is_there, "{} lacks the present key: is its device mounted?", path.display());
                on_file(path, move |path| check_replaceable(path).and_then(|()| keep_keys(path, &keys))).await
            }
            Self::Configured(_) => bail!("the key is in the setting cluster-key, which Cairn cannot change"),
        }
    }

    /// Moves `wanted` into the configured key file, if that key is in the file `.kept` beside it. Only an operator's
    /// command may cause this, because other processes, or a copy of the cluster, may share the file.
    pub(super) async fn promote(&self, key: &ClusterKey, wanted: &SingleKey) -> Result<()> {
        let Self::Configured(ClusterKeySource::File(path)) = self else { return Ok(()) };
        let stored = self.read().await;
        if stored.main.contains(wanted) || !stored.kept.contains(wanted) {
            return Ok(());
        }
        let held = key.held();
        let wanted = wanted.clone();
        let named: Vec<SingleKey> = held.named().cloned().collect();
        on_file(path, move |path| check_replaceable(path).and_then(|()| store_keys(path, &wanted, &named))).await
    }
}

/// Brings the copies on all disks in use up to date.
pub(super) async fn copy_to_disks(disks: &LocalDisks, key: &ClusterKey) -> Result<()> {
    let key = key.clone();
    on_disks(disks, move |directory| copy_cluster_key(directory, &key)).await
}

/// Returns the directories of the open disks. A removed disk must not get a new key: it may be thrown away next.
fn open_disks(disks: &LocalDisks) -> Vec<ExaminedDirectory> {
    let stores = disks.storage().stores();
    let is_open = |one: &ExaminedDirectory| matches!(&one.content, Content::Disk(identity) if stores.iter().any(|(disk, _)| *disk == identity.disk));
    disks.directories().iter().map(|directory| directory.examined.lock().clone()).filter(is_open).collect()
}

/// Runs `work` in the directory of each open disk that is still mounted. Fails if it fails anywhere, or runs nowhere.
async fn on_disks(disks: &LocalDisks, work: impl Fn(&Path) -> Result<()> + Clone + Send + 'static) -> Result<()> {
    let mut calls = Vec::new();
    for ExaminedDirectory { directory, claim, .. } in open_disks(disks) {
        let work = work.clone();
        calls.push(async move {
            let key_file = directory.join(CLUSTER_KEY_FILE);
            let if_mounted = move |_: &Path| {
                let is_mounted = directories::known_claim(&directory)? == claim;
                if is_mounted { work(&directory).map(|()| true) } else { Ok(false) }
            };
            on_file(&key_file, if_mounted).await
        });
    }
    let done: Vec<bool> = join_all(calls).await.into_iter().collect::<Result<_>>()?;
    ensure!(done.contains(&true), "no disk is mounted");
    Ok(())
}

async fn on_file<T: Send + 'static>(path: &Path, work: impl FnOnce(&Path) -> Result<T> + Send + 'static) -> Result<T> {
    let silent = || format!("the device of {} does not answer", path.display());
    let occupied = files::occupy(path).with_context(silent)?;
    let call = in_directory(path, move |path| {
        let result = work(path);
        drop(occupied);
        result
    });
    Context::current().clock.within(FILE_WAIT_MAX, call).await.ok().with_context(silent)?
}
