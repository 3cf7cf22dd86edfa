//! The disks of this process. They can be added and removed without a restart.
//!
//! Each data directory is checked every few seconds. A newly mounted disk is opened, and an unmounted disk is closed.
//! `disk_orders.rs` also opens and closes disks, when an administrator asks for it.
//!
//! # Concurrency
//! Each directory has a task and a lock of its own, so a device that hangs does not block the others.
//!
//! In `cairn server`, `members.rs` watches the same directories for metadata members. That module must use its own
//! tasks. Otherwise there could be a deadlock: opening a disk waits for the root shard, and the root shard may be
//! waiting for the member in the same directory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use cairn_directories as directories;
use cairn_fragments::{DiskIdentity, OnFence};
use cairn_jobs::{Runner, Seat};
use cairn_repair::{Collector, DegradedMarks, Filler};
use cairn_runtime::files::Findings;
use cairn_runtime::select::select;
use cairn_runtime::{Clock, Instant, OnExit, Tasks, files};
use cairn_storage::{FragmentService, FragmentServices, Maintenance, StorageNode};
use cairn_types::DiskId;
use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::directory_use::{Content, DirectoryUse, ExaminedDirectory, Origin, directory_uses, report};
use super::disks::{MountOptions, open_disk, prepare_directory};
use super::examine::{examine_one, in_directory, join_in_order, join_until, make_space_on_all};
use super::platform::OpenedDisk;
use super::reopening;
use crate::register;

/// Pause between two checks of a directory. The status must show an unmounted disk within 10 s.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Pause before a disk that could not be opened is tried again.
const OPEN_RETRY: Duration = Duration::from_secs(30);

/// Longest wait for the root shard.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(30);

/// Longest time for each step of closing a disk. The limit is needed because the device might be dead.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(5);

/// Interval at which `close_disk` checks whether the disk is still in use.
const RELEASE_PAUSE: Duration = Duration::from_millis(20);

/// Pause before `find_losses` compares all blobs with the disks. It gives the other disks time to start.
const VERIFY_DELAY: Duration = Duration::from_secs(10);

/// Longest time for that comparison. It takes about a minute for 10 million blobs.
const VERIFY_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Pause before a failed comparison is repeated.
const VERIFY_RETRY: Duration = Duration::from_secs(60);

pub(crate) struct LocalDisks {
    pub(super) options: MountOptions,
    storage: Arc<StorageNode>,
    maintenance: Maintenance,
    /// Signals that a disk might have lost fragments and cannot tell which ones.
    possible_loss: Arc<Notify>,
    /// The configured and the added data directories, by absolute path.
    directories: Mutex<BTreeMap<PathBuf, Arc<DataDirectory>>>,
    /// The highest number of disks so far that share a device with an earlier disk. Only an increase is logged.
    sharing_disks: AtomicUsize,
}

pub(super) struct DataDirectory {
    pub(super) path: PathBuf,
    /// The result of the last examination.
    pub(super) examined: Mutex<ExaminedDirectory>,
    /// The disk that is open in this directory, if any. Locked while the directory is examined, opened or closed.
    pub(super) open: tokio::sync::Mutex<Option<OpenDisk>>,
    /// The last decision about how the directory may be used. A decision is logged only if it differs from this one.
    reported: Mutex<Option<DirectoryUse>>,
    /// The disk that was last opened or awaited here.
    last_disk: Mutex<Option<LastDisk>>,
}

#[derive(Clone, Copy)]
struct LastDisk {
    id: DiskId,
    /// Whether the disk was mounted on the directory itself. Otherwise the directory vanishes with the disk.
    was_mount_point: bool,
    /// `None` if the disk was only awaited.
    device_number: Option<u64>,
}

pub(super) struct OpenDisk {
    pub(super) id: DiskId,
    device_number: u64,
    opened: Instant,
    /// The disk's background tasks: compaction, scrub, and the task that manages the ballast (a file that reserves
    /// space).
    background: Tasks,
    /// Keeps the directory's file system in the status.
    _findings: Arc<Findings>,
}

impl LocalDisks {
    /// Opens the disks of a starting process. A disk that is much slower than the others is opened in the background.
    /// Fails if there are disks and all of them fail.
    pub(crate) async fn open(options: MountOptions, examined: Vec<ExaminedDirectory>) -> Result<Arc<Self>> {
        let context = options.context.clone();
        let lost = Arc::new(DegradedMarks::new(context.clone(), options.client.clone()));
        let disks = Arc::new(Self {
            storage: Arc::new(StorageNode::new(context.clock.clone(), Vec::new(), options.limits.queue_bytes)),
            maintenance: Maintenance::new(context.clone(), lost).with_scrub_rate(options.limits.scrub_rate),
            options,
            possible_loss: Arc::default(),
            directories: Mutex::default(),
            sharing_disks: AtomicUsize::default(),
        });
        make_space_on_all(&examined).await;
        let all: Vec<_> = examined.into_iter().map(|one| disks.insert(one)).collect();
        let begin = |directory: &Arc<DataDirectory>| {
            let (disks, directory) = (Arc::clone(&disks), Arc::clone(directory));
            let open = async move { disks.open_if_usable(&directory, &mut *directory.open.lock().await).await };
            context.tasks.spawn("open a disk", OnExit::Ignore, open)
        };
        let (known, new): (Vec<_>, Vec<_>) = all.iter().partition(|one| one.examined.lock().cluster().is_some());
        let half_are_done = |results: &[Option<_>]| 2 * results.iter().flatten().count() >= results.len();
        let mut results = join_until(known.into_iter().map(begin), half_are_done).await;
        let has_known = !results.is_empty();
        // Open new disks one after the other, so that their ids follow the order of the configuration.
        let new = join_in_order(new.into_iter().map(begin), |new| has_known || half_are_done(new)).await;
        results.extend(new);
        // Give up only if every attempt has ended and no disk is open. A slow disk might still open later.
        let has_none = results.iter().all(Option::is_some) && disks.storage.stores().is_empty();
        for error in results.into_iter().flatten().flatten().filter_map(Result::err) {
            if has_none {
                return Err(error.context("none of the disks can be opened"));
            }
            tracing::error!("{error:#}");
        }
        disks.report_shared_devices();
        all.into_iter().for_each(|directory| disks.watch(directory));
        Ok(disks)
    }

    pub(crate) fn storage(&self) -> Arc<StorageNode> {
        Arc::clone(&self.storage)
    }

    /// Starts sending reports about the disks to the root shard, and starts rebuilding lost fragments. `services` gives
    /// access to the disks of all nodes.
    pub(crate) fn start(&self, services: Arc<dyn FragmentServices>, runner: &Runner) -> Arc<Filler> {
        let (context, client, node) = (self.options.context.clone(), self.options.client.clone(), self.options.node);
        let local = self.storage() as Arc<dyn FragmentService>;
        let collector =
            Collector::new(context.clone(), client.clone(), Arc::clone(&services), self.options.limits.collector);
        let find =
            find_losses(context.clock.clone(), collector.clone(), self.storage(), Arc::clone(&self.possible_loss));
        let tasks = context.tasks.clone();
        context.tasks.spawn(
            "find losses",
            OnExit::Report,
            async move { select(tasks.shutdown_requested(), find).await },
        );
        runner.start(&context.tasks, Seat::StorageNode(node), collector.sweep_job(node));
        let filler = Filler::new(context, client, services, node, local);
        if self.options.platform.rebuilds() { filler.start() } else { filler.start_without_filling() }
    }

    /// Flushes all pending writes to the disks. Called when the process stops.
    pub(crate) async fn stop(&self) {
        let stores = self.storage.stores();
        let closing: Vec<_> = stores.iter().map(|(_, store)| store.close()).collect();
        for error in join_all(closing).await.into_iter().filter_map(Result::err) {
            tracing::warn!(%error, "a disk was not closed cleanly: its next start takes longer");
        }
    }

    pub(super) fn directories(&self) -> Vec<Arc<DataDirectory>> {
        self.directories.lock().values().cloned().collect()
    }

    /// Returns the claim and the device number of the disk that is open in a directory. Never waits for the device.
    pub(super) fn open_in(&self, directory: &DataDirectory) -> Option<(Bytes, u64)> {
        let last = (*directory.last_disk.lock())?;
        let claim = directory.examined.lock().claim.clone()?;
        let is_open = self.storage.stores().iter().any(|(id, _)| *id == last.id);
        Some((claim, last.device_number.filter(|_| is_open)?))
    }

    /// Returns the directory at an absolute path. If the directory is new to this process, a task starts to check it
    /// regularly. If no disk is placed in the directory, that task forgets the directory again.
    pub(super) fn directory(self: &Arc<Self>, path: &Path) -> Arc<DataDirectory> {
        let mut directories = self.directories.lock();
        let directory = directories.entry(path.to_owned()).or_insert_with(|| {
            let directory = DataDirectory::new(ExaminedDirectory::new(path, Origin::Added, Content::Nothing));
            self.watch(Arc::clone(&directory));
            directory
        });
        Arc::clone(directory)
    }

    fn insert(&self, examined: ExaminedDirectory) -> Arc<DataDirectory> {
        let directory = DataDirectory::new(examined);
        self.directories.lock().insert(directory.path.clone(), Arc::clone(&directory));
        directory
    }

    /// Returns the directories that were added with `cairn admin disk add` and are not in the configuration.
    pub(super) fn added_directories(&self) -> Vec<PathBuf> {
        let added = self.directories().into_iter().filter(|one| one.examined.lock().origin == Origin::Added);
        added.map(|one| one.path.clone()).collect()
    }

    fn watch(self: &Arc<Self>, directory: Arc<DataDirectory>) {
        let disks = Arc::clone(self);
        self.options.context.tasks.spawn("watch a directory", OnExit::Ignore, async move {
            select(disks.options.context.tasks.shutdown_requested(), disks.check_always(&directory)).await;
        });
    }

    async fn check_always(self: &Arc<Self>, directory: &Arc<DataDirectory>) {
        let clock = &self.options.context.clock;
        while !self.forget_if_unused(directory) {
            clock.sleep_about(CHECK_INTERVAL).await;
            if let Err(error) = self.check(directory).await {
                tracing::error!("{error:#}");
                clock.sleep(OPEN_RETRY).await;
            }
        }
    }

    /// Forgets an added directory if no disk belongs there any more. Returns whether the directory is forgotten.
    fn forget_if_unused(&self, directory: &Arc<DataDirectory>) -> bool {
        let mut directories = self.directories.lock();
        // The map holds one reference, and the task that checks the directory holds another. A third reference means
        // that an administrator's command is working on the directory.
        let is_unused = Arc::strong_count(directory) == 2 && *directory.reported.lock() == Some(DirectoryUse::Unused);
        is_unused && directories.remove(&directory.path).is_some()
    }

    async fn check(self: &Arc<Self>, directory: &DataDirectory) -> Result<()> {
        let mut open = directory.open.lock().await;
        self.close_if_failed(directory, &mut open).await;
        self.examine_again(directory, &mut open).await;
        self.open_if_usable(directory, &mut open).await?;
        self.report_shared_devices();
        Ok(())
    }

    /// Closes a disk whose index has failed, once the cause seems gone. The caller then opens the disk again.
    async fn close_if_failed(&self, directory: &DataDirectory, open: &mut Option<OpenDisk>) {
        let Some(disk) = open else { return };
        let store = self.storage.stores().into_iter().find(|(id, _)| *id == disk.id);
        let Some(failure) = store.and_then(|(_, store)| store.index_failure()) else { return };
        if reopening::is_due(&directory.path, disk.opened, &failure).await {
            tracing::warn!(failure, "the index of disk {} has failed, and is opened again", disk.id.0);
            self.close_disk(open).await;
        }
    }

    /// Logs a message if more disks share a device than before. When people try Cairn out, all directories are often on
    /// one device, so that case is logged as information. If just some of them share a device, a mount was probably
    /// forgotten, so that case is a warning.
    fn report_shared_devices(&self) {
        let all = self.storage.devices();
        let (directories, devices) = (all.len(), BTreeSet::from_iter(all).len());
        if self.sharing_disks.fetch_max(directories - devices, Ordering::Relaxed) >= directories - devices {
            return;
        }
        if devices == 1 {
            tracing::info!(
                "all {directories} data directories are on one device, which is fine for trying Cairn out. To survive \
                 the loss of a device, give each directory its own"
            );
        } else {
            tracing::warn!(
                directories,
                devices,
                "several data directories are on one device: objects do not survive the loss of that device"
            );
        }
    }

    /// Brings `directory.examined` up to date. Closes the open disk if it is no longer in the directory, for example
    /// because it was unmounted.
    pub(super) async fn examine_again(&self, directory: &DataDirectory, open: &mut Option<OpenDisk>) {
        let ExaminedDirectory { claim, origin, .. } = directory.examined.lock().clone();
        if let Some(disk) = open {
            // If the check fails, the disk stays open: the cause might just be a lack of file descriptors.
            let device = disk.device_number;
            let has_left = move |path: &Path| {
                // A device that was unplugged and plugged in again has a new device number, and the files that were
                // opened on it before no longer work.
                let fragments = files::id(&path.join(directories::FRAGMENTS));
                Ok(fragments.is_ok_and(|found| found.device != device) || directories::known_claim(path)? != claim)
            };
            if !in_directory(&directory.path, has_left).await.unwrap_or(false) {
                return;
            }
            tracing::warn!("disk {} is no longer in {}", disk.id.0, directory.path.display());
            self.close_disk(open).await;
        }
        let examined = examine_one(&directory.path, origin).await.unwrap_or_else(|error| {
            ExaminedDirectory::new(&directory.path, origin, Content::Unreadable(format!("{error:#}")))
        });
        *directory.examined.lock() = examined;
    }

    async fn open_if_usable(self: &Arc<Self>, directory: &DataDirectory, open: &mut Option<OpenDisk>) -> Result<()> {
        if open.is_some() {
            return Ok(());
        }
        // The decision needs the root shard. If the shard is silent, the next check asks again.
        let Ok(directory_use) = self.use_of(directory).await else { return Ok(()) };
        let before = directory.reported.lock().replace(directory_use.clone());
        if before.as_ref() != Some(&directory_use) {
            report(&directory.path, &directory_use);
        }
        if directory_use == DirectoryUse::Usable {
            let disk = open.insert(self.open_disk(directory, OnFence::Keep).await?);
            if before.is_some() {
                tracing::info!("disk {} in {} is used from now on", disk.id.0, directory.path.display());
            }
        }
        Ok(())
    }

    /// Decides how a directory may be used, based on the current rows of the root shard.
    pub(super) async fn use_of(&self, directory: &DataDirectory) -> Result<DirectoryUse> {
        let (client, deadline) = (&self.options.client, self.deadline());
        let members = register::members(client, deadline).await?;
        let map = client.cluster_map(deadline).await.context("cannot read the map of placement groups")?;
        let in_use = map.map(|(_, map)| map.disks_in_use()).unwrap_or_default();
        let mut examined = vec![directory.examined.lock().clone()];
        let others = self.directories().into_iter().filter(|other| other.path != directory.path);
        examined.extend(others.map(|other| other.examined.lock().clone()));
        let by_rows = directory_uses(&examined, &members.disks, &in_use, Some(self.options.node)).swap_remove(0);
        if let Some(awaited) = members.disks.iter().find(|disk| by_rows == DirectoryUse::WaitsFor(disk.disk))
            && awaited.row.directory == examined[0].path()
        {
            *directory.last_disk.lock() =
                Some(LastDisk { id: awaited.disk, was_mount_point: awaited.row.is_mount_point, device_number: None });
        }
        // The row of a disk that has moved no longer names its old mount point, which then looks like a new directory.
        let is_bare = !examined[0].is_mount_point && examined[0].claim.is_none();
        let has_left = |last: &LastDisk| !examined[0].exists || (last.was_mount_point && is_bare);
        let vacated = directory.last_disk.lock().filter(|last| has_left(last) && by_rows == DirectoryUse::Usable);
        Ok(vacated.map_or(by_rows, |last| DirectoryUse::Vacated(last.id)))
    }

    /// Opens the disk in a directory, or makes a new disk there, and serves it. The caller holds `directory.open`.
    pub(super) async fn open_disk(self: &Arc<Self>, directory: &DataDirectory, on_fence: OnFence) -> Result<OpenDisk> {
        let MountOptions { cluster, node, .. } = self.options;
        let examined = directory.examined.lock().clone();
        let not_used = || format!("the disk in {} is not used", directory.path.display());
        self.refuse_foreign(&examined).with_context(not_used)?;
        // Start watching the added directories that this disk lists. The disk might have been mounted after the process
        // started, and the other disks might lack the list.
        for path in &examined.added_directories {
            self.directory(path);
        }
        let prepared = prepare_directory(&self.options, &examined, self.added_directories()).await;
        let prepared = prepared.with_context(not_used)?;
        let (claim, device_number) = (Some(prepared.claim.clone()), prepared.device_number);
        let findings = Arc::clone(&prepared.findings);
        let disk = open_disk(&self.options, &examined, prepared, on_fence, self.deadline()).await;
        let disk = disk.with_context(not_used)?;

        let content = Content::Disk(DiskIdentity { cluster, node, disk: disk.id, ..DiskIdentity::default() });
        *directory.last_disk.lock() = Some(LastDisk {
            id: disk.id,
            was_mount_point: examined.is_mount_point,
            device_number: Some(device_number),
        });
        *directory.examined.lock() = ExaminedDirectory { claim, content, ..examined };
        *directory.reported.lock() = Some(DirectoryUse::Usable);
        let opened = self.options.context.clock.now();
        let background = self.maintenance.start(&disk);
        let open = OpenDisk { id: disk.id, device_number, opened, background, _findings: findings };
        let may_have_losses = disk.store.may_have_unknown_losses();
        self.storage.add(disk);
        let opened = OpenedDisk { directory: &directory.path, disk: open.id, node, storage: &self.storage };
        self.options.platform.note_disk(opened);
        if may_have_losses {
            self.possible_loss.notify_one();
        }
        Ok(open)
    }

    /// Fails if the disk belongs to another cluster, or if another directory of this process holds a copy of the disk.
    fn refuse_foreign(&self, examined: &ExaminedDirectory) -> Result<()> {
        let Content::Disk(identity) = &examined.content else { return Ok(()) };
        if identity.cluster != self.options.cluster {
            bail!("it belongs to cluster {}, not to this cluster, {}", identity.cluster, self.options.cluster);
        }
        let path = PathBuf::from(examined.path());
        match self.directories().iter().find(|other| other.path != path && other.holds(identity)) {
            Some(other) => bail!("disk {} is in {} too: remove the copy", identity.disk.0, other.path.display()),
            None => Ok(()),
        }
    }

    /// Stops serving a disk and closes its files, so that its device can be unmounted.
    pub(super) async fn close_disk(&self, open: &mut Option<OpenDisk>) {
        let Some(disk) = open.take() else { return };
        let clock = &self.options.context.clock;
        let store = self.storage.remove(disk.id).expect("the storage node has every open disk");
        disk.background.shutdown(CLOSE_WAIT_MAX).await;
        let close = async {
            // This fails if the device is gone. The disk is then recovered when it returns, as after a crash.
            let _ = store.close().await;
            while Arc::strong_count(&store) > 1 {
                clock.sleep(RELEASE_PAUSE).await;
            }
        };
        let _ = clock.within(CLOSE_WAIT_MAX, close).await;
        // Drop the store on a blocking thread, because its index waits for its own threads when it is dropped.
        let _ = clock.within(CLOSE_WAIT_MAX, files::blocking(async move { drop(store) })).await;
    }

    fn deadline(&self) -> Instant {
        self.options.context.clock.now() + ANSWER_WAIT_MAX
    }
}

impl DataDirectory {
    fn new(examined: ExaminedDirectory) -> Arc<Self> {
        let path = examined.path().into();
        Arc::new(Self {
            path,
            examined: examined.into(),
            open: None.into(),
            reported: None.into(),
            last_disk: None.into(),
        })
    }

    /// Returns whether the disk was in this directory at the last examination.
    pub(super) fn holds(&self, disk: &DiskIdentity) -> bool {
        let examined = self.examined.lock();
        matches!(&examined.content, Content::Disk(own) if (own.cluster, own.disk) == (disk.cluster, disk.disk))
    }
}

/// Whenever `possible_loss` is signalled, compares all blobs with the fragments on the disks. The comparison records
/// the lost fragments in the metadata, so that they are rebuilt. It is needed when a damaged disk cannot tell which
/// fragments it has lost.
async fn find_losses(clock: Clock, collector: Collector, storage: Arc<StorageNode>, possible_loss: Arc<Notify>) {
    loop {
        possible_loss.notified().await;
        clock.sleep(VERIFY_DELAY).await;
        while let Err(error) = record_losses(&collector, &storage, clock.now() + VERIFY_MAX).await {
            tracing::warn!(%error, "could not find out which fragments a damaged disk has lost; trying again");
            clock.sleep(VERIFY_RETRY).await;
        }
    }
}

/// Runs one comparison for `find_losses`, and then tells each damaged disk that its losses are known. Fails if the
/// comparison must be repeated, for example because a damaged disk did not answer.
async fn record_losses(collector: &Collector, storage: &StorageNode, deadline: Instant) -> Result<()> {
    let damaged = storage.stores().into_iter().filter(|(_, store)| store.may_have_unknown_losses());
    // Weak references, so that a disk can be closed during the comparison.
    let damaged: Vec<_> = damaged.map(|(disk, store)| (disk, Arc::downgrade(&store))).collect();
    if damaged.is_empty() {
        return Ok(());
    }
    // Skip the comparison if all damaged disks are dead. The comparison would read the whole cluster and learn nothing
    // about these disks.
    let statuses = FragmentService::status(storage, deadline).await?;
    let works = |disk: DiskId| statuses.iter().any(|status| status.disk == disk && !status.has_failed());
    ensure!(damaged.iter().any(|(disk, _)| works(*disk)), "none of the damaged disks answers");
    let verified = collector.verify_redundancy(deadline).await?;
    ensure!(verified.unrecorded == 0, "the metadata did not record {} lost fragments", verified.unrecorded);
    let mut silent = Vec::new();
    for (disk, store) in damaged {
        let Some(store) = store.upgrade() else { continue };
        if verified.disks_down.contains(&disk) {
            silent.push(disk.0);
        } else {
            store.note_losses_known().await;
        }
    }
    ensure!(silent.is_empty(), "disks {silent:?} did not answer");
    Ok(())
}
