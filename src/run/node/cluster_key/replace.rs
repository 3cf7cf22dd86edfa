//! `cairn admin cluster-key replace`: installs a new cluster key after the old one was lost.
//!
//! Nothing is deleted. The cluster's row notes the old key as lost, so that the key can be added if it turns up.
//!
//! # Crash
//! The new key is durable before the row names it. After a crash before that command, the replacement can be repeated.
//! After a later crash, only the root key pair is missing, and `cairn admin root-key` makes one.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_catalog::format::KEY_ROTATION_FORMAT;
use cairn_catalog::rows::ClusterRow;
use cairn_directories::cluster_key::{
    ClusterKeySource, check_replaceable, copy_cluster_key, known_cluster_key, store_keys,
};
use cairn_directories::credentials::{self, ROOT_PAIR_FILE, RootPair};
use cairn_directories::{hex, release};
use cairn_metadata::{MetadataClient, Route};
use cairn_model::key_history::KeyHistory;
use cairn_model::{ClusterKey, SingleKey};
use cairn_runtime::{Context, Instant, boxed, files};
use cairn_types::ShardId;

use super::keeper::running_processes;
use super::rotation::name_of;
use crate::directory_use::{Content, ExaminedDirectory};
use crate::{register, root_key};

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(30);

/// A replacement that was checked, and has changed nothing yet.
pub struct Replacement {
    context: Context,
    client: MetadataClient,
    pub cluster: ClusterRow,
    /// The mounted disks of a stopped `cairn server`. Empty for a cluster of many processes.
    disks: Vec<PathBuf>,
    /// The file or setting from which the processes will read the new key. `None` for copies on the disks.
    source: Option<ClusterKeySource>,
    new: SingleKey,
    /// Earlier keys that were found. The objects and secrets of their time stay readable.
    pub found_earlier: Vec<SingleKey>,
    /// Data directories without a disk. A disk that is mounted there again may have the lost key.
    pub missing_disks: Vec<PathBuf>,
    /// Whether the command has to finish an upgrade of `cairn server` first.
    pub finishes_upgrade: bool,
}

impl Replacement {
    /// Fails unless the key is really lost. `data` has the directories of a stopped `cairn server`.
    #[boxed]
    pub async fn check(
        client: &MetadataClient,
        data: &[ExaminedDirectory],
        source: Option<ClusterKeySource>,
    ) -> Result<Self> {
        let context = client.context().clone();
        let deadline = context.clock.now() + ANSWER_WAIT_MAX;
        let cluster = register::cluster(&context, client, deadline).await?;
        let history = KeyHistory::of(&cluster);
        let directories = |is_wanted: fn(&ExaminedDirectory) -> bool| -> Vec<PathBuf> {
            data.iter().filter(|one| is_wanted(one)).map(|one| one.directory.clone()).collect()
        };
        let copies = known_cluster_key(&directories(|one| !matches!(one.content, Content::Unreadable(_))));
        let mut found_earlier: Vec<SingleKey> = Vec::new();
        for place in copies.iter().chain(&source) {
            for key in check_lacks_key(&history, place)? {
                if history.earlier(&key.id()).is_some() && !found_earlier.contains(&key) {
                    found_earlier.push(key);
                }
            }
        }
        let finishes_upgrade = client.format(ShardId::ROOT, deadline).await?.format < KEY_ROTATION_FORMAT;
        if data.is_empty() {
            refuse_running(client, deadline).await?;
            ensure!(
                !finishes_upgrade,
                "a new cluster key needs a finished upgrade. Start the metadata and storage nodes with this release, and \
                 run `cairn cluster upgrade finish`. That works without gateways"
            );
        }
        let given = source.iter().flat_map(|source| source.stored().main).find(|key| !found_earlier.contains(key));
        ensure!(
            given.is_some() || !matches!(source, Some(ClusterKeySource::Value(_))),
            "CAIRN_CLUSTER_KEY must contain a key that the cluster has never had"
        );
        Ok(Self {
            new: given.unwrap_or_else(|| SingleKey::generate(&context.entropy)),
            context,
            client: client.clone(),
            cluster,
            disks: directories(|one| one.cluster().is_some()),
            source,
            found_earlier,
            missing_disks: directories(|one| one.cluster().is_none()),
            finishes_upgrade,
        })
    }

    /// Returns whether the key was sought only on the disks, where the new key will be too.
    pub fn uses_disks(&self) -> bool {
        self.source.is_none()
    }

    pub fn lost_id(&self) -> String {
        hex(&self.cluster.cluster_key_id)
    }

    pub fn new_id(&self) -> String {
        self.new.to_string()
    }

    /// Installs the new key, and gives the root account the key pair `pair`. Returns the ids of the root
    /// account's access keys that had to make room.
    #[boxed]
    pub async fn perform(self, pair: &RootPair) -> Result<Vec<String>> {
        let entropy = &self.context.entropy;
        let history = KeyHistory::of(&self.cluster).replace(&self.new, self.context.clock.wall());
        let history = history.add(&self.new, &self.found_earlier, entropy);
        let key = ClusterKey::new(self.new.clone(), Vec::new(), entropy.clone());
        key.follow(&history, &[])?;
        self.store_key(&key)?;
        if self.finishes_upgrade {
            self.finish_upgrade().await.context("cannot finish the upgrade")?;
        }
        if self.disks.is_empty() {
            refuse_running(&self.client, self.deadline()).await?;
        }
        let stored = self.client.submit(Route::ROOT, history.command(), self.deadline()).await;
        stored.context("cannot install the new key: run the command again")?;
        let given = root_key::give(&self.context, &self.client, &key, pair, self.deadline()).await;
        let retired =
            given.context("the new cluster key is installed, but no root key pair: run `cairn admin root-key`")?;
        // The server's start would send the operator to a dead pair. That pair works again if the lost key turns up.
        for disk in self.disks.iter().filter(|disk| files::exists(&disk.join(ROOT_PAIR_FILE))) {
            let aside = disk.join(format!("{ROOT_PAIR_FILE}-of-key-{}", self.lost_id()));
            let renamed = files::rename(&disk.join(ROOT_PAIR_FILE), &aside).map_err(anyhow::Error::new);
            if let Err(error) = renamed.and_then(|()| credentials::write(disk, pair)) {
                tracing::warn!("cannot write the new root key pair to {}: {error:#}", disk.display());
            }
        }
        Ok(retired)
    }

    fn store_key(&self, key: &ClusterKey) -> Result<()> {
        match &self.source {
            // The file may be read-only.
            Some(source) if source.stored().main.contains(&self.new) => Ok(()),
            Some(ClusterKeySource::File(path)) => {
                check_replaceable(path).and_then(|()| store_keys(path, &self.new, &[]))
            }
            None if !self.disks.is_empty() => self.disks.iter().try_for_each(|disk| copy_cluster_key(disk, key)),
            _ => bail!("name a file for the new key with --cluster-key-file"),
        }
    }

    /// Takes the same steps as a running server, which cannot start without a key.
    async fn finish_upgrade(&self) -> Result<()> {
        let own = release::own().info();
        self.client.require_release(own.clone(), self.deadline()).await?;
        self.disks.iter().try_for_each(|disk| release::mark_directory(disk, &own))?;
        let map = self.client.refresh_shard_map(self.deadline()).await?;
        Ok(self.client.raise_format(&map, own.format, self.deadline()).await?)
    }

    fn deadline(&self) -> Instant {
        self.context.clock.now() + ANSWER_WAIT_MAX
    }
}

/// Returns the keys in `place`. Fails if the right key is there, or may be in a file that cannot be opened.
fn check_lacks_key(history: &KeyHistory, place: &ClusterKeySource) -> Result<Vec<SingleKey>> {
    let stored = place.stored();
    let keys: Vec<SingleKey> = stored.all().cloned().collect();
    let name = match place {
        ClusterKeySource::File(path) => path.display().to_string(),
        ClusterKeySource::Value(_) => "CAIRN_CLUSTER_KEY".to_owned(),
        ClusterKeySource::Copies(_) => "a data directory".to_owned(),
    };
    ensure!(
        history.open(&keys).is_none(),
        "the cluster key is not lost: {name} has it, and nothing was changed. `cairn admin root-key` makes a new root \
         key pair, and `cairn admin cluster-key rotate` changes the key"
    );
    let may_hide_key = |fault: &anyhow::Error| {
        let io = fault.downcast_ref::<std::io::Error>();
        io.is_some_and(|io| io.kind() != std::io::ErrorKind::NotFound)
    };
    match stored.faults.into_iter().find(may_hide_key) {
        Some(fault) => Err(fault.context("a file may still have the key: make it readable, or move it away")),
        None => Ok(keys),
    }
}

async fn refuse_running(client: &MetadataClient, deadline: Instant) -> Result<()> {
    let running = running_processes(client, deadline).await?;
    let Some(process) = running.first() else { return Ok(()) };
    bail!(
        "{} still runs, and has the cluster key in its memory. Do not stop it: `cairn admin cluster-key rotate \
         --new-key-file FILE` loses nothing. If the process was killed just now, wait a minute",
        name_of(&register::members(client, deadline).await?.nodes, process.node)
    )
}
