//! Sends an administrator's order to the process that owns a data directory, and performs the order there. An order can
//! check the directory, add it, put its disk back into service, or close its disk.
//!
//! The gateway runs the `cairn admin disk` commands, and changes the disks' rows in the root shard. But only a storage
//! node can see whether a directory is empty, or open a disk. Each order is safe to repeat.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use async_trait::async_trait;
use cairn_catalog::query::MemberNode;
use cairn_directories as directories;
use cairn_fragments::{DiskIdentity, OnFence};
use cairn_model::admin::{DiskAction, DiskControl, DiskOrder};
use cairn_rpc::{CallError, Caller, Failure, Handler, HttpTransport, Message, Peer, Security, Transport};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_storage::FragmentService;
use cairn_types::{DiskId, ErrorKind};
use futures::future::join_all;

use super::directory_use::{Content, DirectoryUse, Origin};
use super::examine::in_directory;
use super::local_disks::{DataDirectory, LocalDisks, OpenDisk};
use super::status::ClusterStatus;

pub(super) const SERVICE_NAME: &str = "disks";
const METHOD: &str = "disks/order";

/// Longest wait for the end of an order. After this time the caller gets an error, but the order goes on: a large disk
/// may take minutes to open.
const ORDER_WAIT_MAX: Duration = Duration::from_secs(45);

/// Longest wait for the storage node's answer. It is longer than [`ORDER_WAIT_MAX`], so that the node's own error about
/// the timeout still arrives.
const CALL_WAIT_MAX: Duration = Duration::from_secs(55);

/// Longest wait for one disk to store the path of a newly added directory. The limit is needed because a disk might
/// hang.
const REMEMBER_WAIT_MAX: Duration = Duration::from_secs(3);

/// Sends a gateway's orders to the process that owns the directory.
pub(super) struct OrderSender {
    pub(super) context: Context,
    pub(super) security: Security,
    pub(super) status: Arc<ClusterStatus>,
    /// The disks of this process. Set only in `cairn server`.
    pub(super) local: Option<Arc<LocalDisks>>,
}

#[async_trait]
impl DiskControl for OrderSender {
    async fn order(&self, node: &MemberNode, order: DiskOrder) -> Result<Option<DiskId>, String> {
        let done = match &self.local {
            Some(disks) if disks.options.node == node.node => perform_in_task(disks, order).await,
            _ => self.send(node, &order).await,
        };
        done.map_err(|error| format!("{error:#}"))
    }

    async fn working_disks(&self) -> BTreeMap<DiskId, u64> {
        self.status.working_disks().await
    }
}

impl OrderSender {
    async fn send(&self, node: &MemberNode, order: &DiskOrder) -> Result<Option<DiskId>> {
        let address = node.row.profile.address.parse().context("the node has no valid address")?;
        let peer = Peer::named(address, &node.row.profile.name);
        let message = Message::of(serde_json::to_vec(order)?.into());
        let deadline = self.context.clock.now() + CALL_WAIT_MAX;
        // Use a new connection, so that a slow order does not delay the pings to the node.
        match HttpTransport::new(self.context.clone(), self.security.clone())
            .call(&peer, METHOD, message, deadline)
            .await
        {
            Ok(answer) => Ok(serde_json::from_slice::<Option<u64>>(&answer.head)?.map(DiskId)),
            Err(CallError::Failed(failure)) => Err(failure.into()),
            Err(error) => bail!("node {} does not answer ({error}): start it, and try again", node.node.0),
        }
    }
}

/// Receives orders from other processes.
pub(super) struct OrderHandler(pub(super) Arc<LocalDisks>);

#[async_trait]
impl Handler for OrderHandler {
    async fn handle(&self, _: &Caller, method: &str, message: Message, _: Instant) -> Result<Message, Failure> {
        let order = serde_json::from_slice(&message.head).ok().filter(|_| method == "order");
        let order = order.ok_or_else(|| Failure::plain(ErrorKind::Invalid, "the node does not know this command"))?;
        match perform_in_task(&self.0, order).await {
            Ok(disk) => Ok(Message::of(serde_json::json!(disk.map(|disk| disk.0)).to_string().into())),
            Err(error) => Err(Failure::plain(ErrorKind::Conflict, format!("{error:#}"))),
        }
    }
}

/// Performs an order in a task of its own, so that the order is finished even if the caller disconnects.
async fn perform_in_task(disks: &Arc<LocalDisks>, order: DiskOrder) -> Result<Option<DiskId>> {
    let Context { clock, tasks, .. } = &disks.options.context;
    let slow = anyhow!("{} is slow or does not answer: check its device, and try again", order.directory);
    let done = tasks.spawn("disk order", OnExit::Ignore, perform(Arc::clone(disks), order));
    clock.within(ORDER_WAIT_MAX, done).await.map_err(|_| slow)??
}

/// Performs an order. Returns the disk that is open in the directory afterwards.
async fn perform(disks: Arc<LocalDisks>, order: DiskOrder) -> Result<Option<DiskId>> {
    let directory = find_directory(&disks, &order)?;
    let lock = disks.options.context.clock.within(ORDER_WAIT_MAX, directory.open.lock()).await;
    let mut open = lock.context("the directory is busy: try again")?;
    disks.examine_again(&directory, &mut open).await;
    let mut locked = LockedDirectory { disks: &disks, directory: &directory, open: &mut open };
    match order.action {
        DiskAction::CheckEmpty { needs_mount } => locked.check_empty(needs_mount).await?,
        DiskAction::Add => locked.add().await?,
        DiskAction::CheckPresent(disk) => locked.check_present(DiskId(disk)).await?,
        DiskAction::Test(disk) => locked.test(DiskId(disk)).await?,
        DiskAction::Admit(disk) => locked.admit(DiskId(disk)).await?,
        DiskAction::Close(disk) => locked.close(DiskId(disk)).await,
    }
    Ok(open.as_ref().map(|disk| disk.id))
}

/// Returns the directory to which an order applies. A path that is new to this process must be absolute, and must lie
/// outside the data directories.
fn find_directory(disks: &Arc<LocalDisks>, order: &DiskOrder) -> Result<Arc<DataDirectory>> {
    let (known, path) = (disks.directories(), Path::new(&order.directory));
    // A removed disk may come back in another directory than its last one.
    let holds_the_disk = |one: &&Arc<DataDirectory>| match order.action {
        DiskAction::CheckPresent(disk) | DiskAction::Test(disk) | DiskAction::Admit(disk) => {
            one.holds(&identity(disks, DiskId(disk)))
        }
        DiskAction::CheckEmpty { .. } | DiskAction::Add | DiskAction::Close(_) => false,
    };
    if let Some(found) = known.iter().find(holds_the_disk).or_else(|| known.iter().find(|one| one.path == path)) {
        return Ok(Arc::clone(found));
    }
    let is_plain = path.components().all(|part| part != Component::ParentDir) && !order.directory.contains('\n');
    ensure!(path.is_absolute() && is_plain, "{path:?} is not a full path: write it like /mnt/disk7");
    let is_data = |one: &DataDirectory| {
        let examined = one.examined.lock();
        examined.origin == Origin::Configured || examined.claim.is_some()
    };
    if let Some(outer) = known.iter().find(|one| path.starts_with(&one.path) && is_data(one)) {
        bail!("{} is inside the data directory {}: choose another one", path.display(), outer.path.display());
    }
    Ok(disks.directory(path.components().as_path()))
}

fn identity(disks: &LocalDisks, disk: DiskId) -> DiskIdentity {
    DiskIdentity { cluster: disks.options.cluster, disk, ..DiskIdentity::default() }
}

/// A directory that was just examined. It is locked, so no other task can change it.
struct LockedDirectory<'a> {
    disks: &'a Arc<LocalDisks>,
    directory: &'a DataDirectory,
    open: &'a mut Option<OpenDisk>,
}

impl LockedDirectory<'_> {
    /// Returns the open disk, if it can be read and written.
    async fn working_disk(&self) -> Option<DiskId> {
        let disk = self.open.as_ref()?.id;
        let all = self.disks.storage().status(self.disks.options.context.clock.now() + ORDER_WAIT_MAX).await.ok()?;
        all.iter().any(|status| status.disk == disk && status.writable && !status.has_failed()).then_some(disk)
    }

    async fn check_empty(&self, needs_mount: bool) -> Result<()> {
        if let Some(DiskId(disk)) = self.working_disk().await {
            bail!("disk {disk} is in use and works: check the number. To take the disk away, drain it first");
        }
        self.check_no_disk()?;
        let is_mounted = self.directory.examined.lock().is_mount_point;
        let path = self.directory.path.display();
        ensure!(
            is_mounted || !needs_mount,
            "nothing is mounted on {path}: mount the new disk first or pass --unmounted"
        );
        self.check_no_files().await?;
        self.test_write().await?;
        self.check_can_remember().await
    }

    fn check_no_disk(&self) -> Result<()> {
        let path = self.directory.path.display();
        match &self.directory.examined.lock().content {
            Content::Nothing => Ok(()),
            Content::Unreadable(reason) => bail!("{path} cannot be read ({reason}): mount an empty disk there"),
            Content::Disk(found) if found.cluster == self.disks.options.cluster => {
                bail!("{path} holds disk {} of this cluster: unmount it, and mount an empty disk there", found.disk.0)
            }
            Content::Disk(found) => bail!("{path} holds disk {} of another cluster: empty it first", found.disk.0),
        }
    }

    async fn check_no_files(&self) -> Result<()> {
        let path = self.directory.path.display();
        // Accept the files that remain from an interrupted `Add` order. Such a directory has the file `claim` (the
        // random bytes that identify it), because the order writes that file first.
        let has_claim = self.directory.examined.lock().claim.is_some();
        if has_claim && matches!(self.disks.use_of(self.directory).await?, DirectoryUse::Usable | DirectoryUse::Unused)
        {
            return Ok(());
        }
        match in_directory(&self.directory.path, directories::first_file).await {
            Ok(None) => Ok(()),
            Ok(Some(name)) => bail!("{path} is not empty, it contains {name:?}: empty it first"),
            Err(error) => bail!("{path} cannot be read ({error}): create the directory, and mount the disk there"),
        }
    }

    async fn test_write(&self) -> Result<()> {
        in_directory(&self.directory.path, crate::probe_directory).await?;
        let written = in_directory(&self.directory.path, directories::test_write).await;
        written.map_err(|error| match error.downcast_ref().map(std::io::Error::kind) {
            Some(std::io::ErrorKind::PermissionDenied) => {
                anyhow!("the test write failed ({error}): give the directory to the user that runs Cairn")
            }
            Some(std::io::ErrorKind::StorageFull) => anyhow!("the test write failed ({error}): free some space"),
            Some(std::io::ErrorKind::QuotaExceeded) => {
                anyhow!("the test write failed ({error}): free some space, or raise the quota of the file system")
            }
            _ => anyhow!("the test write failed ({error}): replace the disk"),
        })
    }

    async fn add(&mut self) -> Result<()> {
        if self.open.is_some() {
            return Ok(());
        }
        self.check_no_disk()?;
        self.check_no_files().await?;
        self.test_write().await?;
        self.remember().await?;
        *self.open = Some(self.disks.open_disk(self.directory, OnFence::Keep).await?);
        Ok(())
    }

    /// Writes the list of added directories to the other disks, so that the next start finds this directory.
    async fn remember(&self) -> Result<()> {
        self.on_other_disks(directories::keep_added_directories).await
    }

    /// Checks that `remember` would succeed, and changes nothing.
    async fn check_can_remember(&self) -> Result<()> {
        self.on_other_disks(|path, added| {
            if directories::added_directories(path)? == added { Ok(()) } else { directories::test_write(path) }
        })
        .await
    }

    /// Calls `write` for all other open disks, with the disk's directory and the list of added directories. Fails
    /// unless `write` succeeds in at least one configured directory, because the next start reads the list from the
    /// configured directories. Does nothing if `self.directory` is itself configured.
    async fn on_other_disks(&self, write: fn(&Path, &[PathBuf]) -> Result<()>) -> Result<()> {
        if self.directory.examined.lock().origin == Origin::Configured {
            return Ok(());
        }
        let mut writes = Vec::new();
        for other in self.disks.directories().into_iter().filter(|other| other.path != self.directory.path) {
            let disks = self.disks;
            writes.push(disks.options.context.clock.within(REMEMBER_WAIT_MAX, async move {
                let open = other.open.lock().await;
                let added = disks.added_directories();
                let write = move |path: &Path| write(path, &added);
                let is_written = open.is_some() && in_directory(&other.path, write).await.is_ok();
                is_written && other.examined.lock().origin == Origin::Configured
            }));
        }
        ensure!(
            join_all(writes).await.iter().any(|written| matches!(written, Ok(true))),
            "no configured disk of the node can store the name of the new directory: add the directory to `data`, and \
             restart the node"
        );
        Ok(())
    }

    async fn test(&self, disk: DiskId) -> Result<()> {
        self.check_present(disk).await?;
        self.check_can_remember().await
    }

    async fn check_present(&self, disk: DiskId) -> Result<()> {
        let path = self.directory.path.display();
        if let Content::Unreadable(reason) = &self.directory.examined.lock().content {
            bail!("{path} cannot be read ({reason}): replace the disk");
        }
        ensure!(self.directory.holds(&identity(self.disks, disk)), "disk {} is not in {path}: mount it first", disk.0);
        self.test_write().await
    }

    async fn admit(&mut self, disk: DiskId) -> Result<()> {
        self.check_present(disk).await?;
        self.remember().await?;
        if self.working_disk().await == Some(disk) {
            return Ok(());
        }
        self.disks.close_disk(self.open).await;
        *self.open = Some(self.disks.open_disk(self.directory, OnFence::Lift).await?);
        Ok(())
    }

    async fn close(&mut self, disk: DiskId) {
        if self.open.as_ref().is_some_and(|open| open.id == disk) {
            self.disks.close_disk(self.open).await;
        }
    }
}
