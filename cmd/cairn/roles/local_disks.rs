//! Manages the disks of this process, including disks that appear after startup.
//!
//! A disk that is mounted late, or put in the place of a removed one, is used without a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_fragments::DiskIdentity;
use cairn_repair::{DegradedMarks, Filler};
use cairn_runtime::select::select;
use cairn_runtime::{Instant, OnExit};
use cairn_storage::{FragmentService, FragmentServices, Maintenance, MountedDisk, StorageNode};

use super::directory_use::{Content, DirectoryUse, ExaminedDirectory, directory_uses, report};
use super::disks::{MountOptions, examine, mount_all};
use super::register;
use super::status::room_bytes;
use crate::directories;

/// Interval between scans of the directories that have no disk yet.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout for one scan.
const LOOK_MAX: Duration = Duration::from_secs(30);

/// Pause before a disk that could not be mounted is tried again.
const MOUNT_RETRY: Duration = Duration::from_secs(60);

pub(crate) struct LocalDisks {
    options: MountOptions,
    storage: Arc<StorageNode>,
    maintenance: Maintenance,
    /// All data directories, with the result of their latest scan.
    directories: BTreeMap<PathBuf, ExaminedDirectory>,
    mounted: BTreeSet<PathBuf>,
    /// The state last logged for each directory, so that only changes are logged.
    reported: BTreeMap<PathBuf, DirectoryUse>,
    /// Directories that could not be mounted, and when they are tried again.
    failed: BTreeMap<PathBuf, Instant>,
}

impl LocalDisks {
    /// Mounts the disks in the `usable` directories. The other directories in `examined` are scanned again later.
    pub(crate) async fn mount(
        options: MountOptions,
        examined: Vec<ExaminedDirectory>,
        usable: &[PathBuf],
        deadline: Instant,
    ) -> Result<Self> {
        let disks = mount_all(&options, usable, deadline).await?;
        let lost = Arc::new(DegradedMarks::new(options.context.clone(), options.client.clone()));
        let maintenance = Maintenance::new(options.context.clone(), lost);
        disks.iter().for_each(|disk| maintenance.start(disk));
        let storage = Arc::new(StorageNode::new(options.context.clock.clone(), disks, room_bytes()));
        let directories = examined.into_iter().map(|one| (one.directory.clone(), one)).collect();
        let mounted = usable.iter().cloned().collect();
        Ok(Self {
            options,
            storage,
            maintenance,
            directories,
            mounted,
            reported: BTreeMap::new(),
            failed: BTreeMap::new(),
        })
    }

    pub(crate) fn storage(&self) -> Arc<StorageNode> {
        Arc::clone(&self.storage)
    }

    /// Starts the background tasks that report to the cluster, rebuild missing fragments, and mount newly added disks.
    /// `services` gives access to the disks of all nodes.
    pub(crate) fn start(mut self, services: Arc<dyn FragmentServices>) {
        let (context, client, node) = (self.options.context.clone(), self.options.client.clone(), self.options.node);
        let local = self.storage() as Arc<dyn FragmentService>;
        Filler::new(context.clone(), client, services, node, local).start();
        let tasks = context.tasks.clone();
        context.tasks.spawn("look for disks", OnExit::Report, async move {
            select(tasks.shutdown_requested(), self.look_always()).await;
        });
    }

    async fn look_always(&mut self) {
        loop {
            self.options.context.clock.sleep(LOOK_INTERVAL).await;
            if self.mounted.len() == self.directories.len() {
                continue;
            }
            if let Err(error) = self.look().await {
                tracing::debug!("cannot look for disks: {error:#}");
            }
        }
    }

    /// Mounts the disks that have appeared since the last scan.
    async fn look(&mut self) -> Result<()> {
        let clock = self.options.context.clock.clone();
        let deadline = clock.now() + LOOK_MAX;
        self.failed.retain(|_, again| *again > clock.now());
        let is_open =
            |directory: &&PathBuf| !self.mounted.contains(*directory) && !self.failed.contains_key(*directory);
        let open: Vec<PathBuf> = self.directories.keys().filter(is_open).cloned().collect();
        for one in examine(&open).await? {
            self.directories.insert(one.directory.clone(), one);
        }
        for directory in self.usable(deadline).await?.into_iter().filter(|directory| open.contains(directory)) {
            if let Err(error) = self.mount_late(&directory, deadline).await {
                tracing::error!("the disk in {} cannot be used: {error:#}", directory.display());
                self.failed.insert(directory, clock.now() + MOUNT_RETRY);
            }
        }
        Ok(())
    }

    async fn usable(&mut self, deadline: Instant) -> Result<Vec<PathBuf>> {
        let members = register::members(&self.options.client, deadline).await?;
        let map = self.options.client.cluster_map(deadline).await.context("cannot read the map of placement groups")?;
        let in_use = map.map(|(_, map)| map.disks_in_use()).unwrap_or_default();
        let examined: Vec<ExaminedDirectory> = self.directories.values().cloned().collect();
        let uses = directory_uses(&examined, &members.disks, &in_use, Some(self.options.node));
        let mut usable = Vec::new();
        for (one, directory_use) in examined.into_iter().zip(uses) {
            if self.reported.get(&one.directory) != Some(&directory_use) {
                report(std::slice::from_ref(&one), std::slice::from_ref(&directory_use));
                self.reported.insert(one.directory.clone(), directory_use.clone());
            }
            if directory_use == DirectoryUse::Usable {
                usable.push(one.directory);
            }
        }
        Ok(usable)
    }

    async fn mount_late(&mut self, directory: &PathBuf, deadline: Instant) -> Result<()> {
        std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        let mounted: Vec<PathBuf> = self.mounted.iter().cloned().collect();
        if let Some(claim) = directories::known_node_claim(&mounted)? {
            directories::keep_node_claim(std::slice::from_ref(directory), &claim)?;
        }
        let disks = mount_all(&self.options, std::slice::from_ref(directory), deadline).await?;
        for disk in disks {
            tracing::info!("disk {} in {} is used from now on", disk.id, directory.display());
            self.note(directory, &disk);
            self.maintenance.start(&disk);
            self.storage.add(disk);
        }
        self.mounted.insert(directory.clone());
        Ok(())
    }

    fn note(&mut self, directory: &PathBuf, disk: &MountedDisk) {
        let MountOptions { cluster, node, .. } = self.options;
        let identity = DiskIdentity { cluster, node, disk: disk.id, ..DiskIdentity::default() };
        if let Some(one) = self.directories.get_mut(directory) {
            one.content = Content::Disk(identity);
        }
    }
}
