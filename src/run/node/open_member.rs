//! Opens and closes the metadata member (the copies of shards, with their Raft log) in a data directory. Blocking calls
//! run on other threads, because such a call can take minutes on a dying device.

use std::fs::TryLockError;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_config::{MemberSettings, Part};
use cairn_directories as directories;
use cairn_directories::release;
use cairn_metadata::{Directory, IdentityRecord, MetadataNode, NodeParts, NodeSettings, read_identity};
use cairn_runtime::disk::names_shortage;
use cairn_runtime::files::{self, FileId, Findings};
use cairn_runtime::kv::{self, Kv};
use cairn_runtime::production::{KvBudget, KvProfile};
use cairn_runtime::{Context, Instant};
use cairn_types::{MIB, NodeId};

use super::examine::in_directory;
use super::platform::Sizes;
use super::reopening;
use crate::format0;

/// Longest wait for a member to close. Its device may be dead.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(30);

/// Interval at which `close` checks whether the key-value engine (RocksDB) of a stopped member is still in use.
const RELEASE_PAUSE: Duration = Duration::from_millis(20);

/// The parts that all members of a process share.
#[derive(Clone)]
pub(super) struct MemberOpener {
    pub(super) context: Context,
    pub(super) directory: Directory,
    /// Memory that all key-value engines of this process share.
    pub(super) budget: KvBudget,
    pub(super) settings: NodeSettings,
    /// Number of shards besides the root shard.
    pub(super) data_shards: u32,
}

#[derive(Clone)]
pub(super) struct OpenMember {
    pub(super) node: MetadataNode,
    engine: Arc<dyn Kv>,
    folder: FileId,
    opened: Instant,
    /// Keeps the directory's file system in the status.
    _findings: Arc<Findings>,
}

impl MemberOpener {
    pub(super) fn new(context: &Context, settings: MemberSettings, sizes: &Sizes) -> Self {
        let bytes = |part| settings.memory.bytes(part);
        tracing::info!("the cache of the metadata takes up to {} MiB", bytes(Part::MetadataCache) / MIB);
        Self {
            context: context.clone(),
            directory: Directory::new(),
            data_shards: sizes.data_shards,
            budget: KvBudget::new(bytes(Part::MetadataCache) as usize, bytes(Part::WriteBuffers) as usize),
            settings: NodeSettings {
                replace_after: settings.replace_after,
                copies: settings.copies,
                feed_bytes_max: settings.feed_space,
                log_bytes_before_flush: bytes(Part::MetadataLog),
                proposed_bytes_max: bytes(Part::MetadataQueue),
                log_file_bytes: sizes.log_file_bytes,
                release: release::own(),
                ..NodeSettings::default()
            },
        }
    }

    /// Opens the member in a data directory. If there is none, opens an empty metadata node that waits to be added to
    /// the cluster.
    pub(super) async fn open(&self, path: &Path) -> Result<OpenMember> {
        let budget = self.budget.clone();
        let joins_rehearsal = self.settings.is_rehearsal;
        let files = in_directory(path, move |path| {
            release::check_directory(path)?;
            anyhow::ensure!(
                directories::has_metadata(path)? || !files::exists(&path.join(directories::RESTORING)),
                "a restore into {} was interrupted: run `cairn admin metadata restore` again. If the cluster needs no \
                 restore any more, delete the folders `{}` and `{}` in that directory instead",
                path.display(),
                // The message names the folder of the rows too, because the restore might already have put the backup's
                // rows there. A new member must not start with them.
                directories::ROWS,
                directories::RESTORING
            );
            let findings = crate::probe_directory(path)?;
            let disk = directories::open(path, directories::METADATA)?;
            let is_rehearsal = joins_rehearsal || directories::is_rehearsal(path)?;
            if is_rehearsal {
                directories::mark_rehearsal(path)?;
            }
            let rows = directories::engine(path, directories::ROWS);
            let engine = files::open_engine(&rows, KvProfile::Metadata, &budget);
            let engine = engine.with_context(|| format!("cannot open {}", rows.display()))?;
            Ok((disk, engine, folder_id(path)?, is_rehearsal, findings))
        });
        let (disk, engine, folder, is_rehearsal, findings) = files.await?;
        let space = disk.space().await.context("cannot read the size of the device")?;
        let settings = NodeSettings {
            log_reserve_bytes: kv::reserve_bytes(space.total_bytes),
            is_rehearsal,
            ..self.settings.clone()
        };
        let kv = Arc::clone(&engine);
        let parts = NodeParts { context: self.context.clone(), disk, kv, directory: self.directory.clone() };
        let node = MetadataNode::open(parts, settings).await;
        let node = node.with_context(|| format!("cannot open the metadata in {}", path.display()))?;
        if node.identity().is_some()
            && let Err(error) = in_directory(path, delete_abandoned_restore).await
        {
            tracing::warn!("cannot delete the folder {}: {error:#}", path.join(directories::RESTORING).display());
        }
        Ok(OpenMember { node, engine, folder, opened: self.context.clock.now(), _findings: findings })
    }
}

impl OpenMember {
    /// Returns the member's id; `None` until the member is added to the cluster.
    pub(super) fn id(&self) -> Option<NodeId> {
        self.node.identity().map(|identity| identity.node)
    }

    pub(super) fn engine(&self) -> &dyn Kv {
        self.engine.as_ref()
    }

    /// Returns whether the member's files are gone from `path`, for example because the disk was unmounted. In that
    /// case, files that are already open might still work, but the next start would not find them.
    pub(super) async fn has_left(&self, path: &Path) -> Result<bool> {
        Ok(match in_directory(path, |path| Ok(folder_id(path))).await? {
            Ok(folder) => folder != self.folder,
            Err(error) => matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory),
        })
    }

    /// Returns the reason why the member or one of its shards has stopped, if opening the member again can end that.
    fn passing_failure(&self) -> Option<String> {
        kv::lasting_failure(self.engine.as_ref()).map(|error| error.to_string()).or_else(|| {
            let status = self.node.status();
            let failures = status.shards.into_iter().map(|shard| shard.failure);
            // A node whose start has failed gives the reason as its quarantine.
            failures.chain([status.quarantine]).find(|failure| !failure.is_empty() && names_shortage(failure))
        })
    }

    /// Returns whether the member in `path` has failed, and should be closed and opened again now.
    pub(super) async fn should_reopen(&self, path: &Path) -> bool {
        let Some(failure) = self.passing_failure() else { return false };
        let is_due = reopening::is_due(path, self.opened, &failure).await;
        if is_due {
            tracing::warn!(failure, "the metadata member in {} has failed, and is opened again", path.display());
        }
        is_due
    }

    /// Stops the member and closes its files, so that the directory can be opened again or unmounted.
    pub(super) async fn close(self) {
        let (Self { node, engine, .. }, clock) = (self, Context::current().clock);
        let close = async {
            node.stop().await;
            drop(node);
            while Arc::strong_count(&engine) > 1 {
                clock.sleep(RELEASE_PAUSE).await;
            }
            // Drop the engine on a blocking thread, because it waits for its own threads when it is dropped.
            files::blocking(async move { drop(engine) }).await
        };
        if clock.within(CLOSE_WAIT_MAX, close).await.is_err() {
            tracing::warn!("a metadata member did not close its files in time");
        }
    }
}

/// Reads the identity of the stopped member in a data directory; `None` if there is no member.
pub(super) async fn identity_in(path: &Path) -> Result<Option<IdentityRecord>> {
    let open = |path: &Path| {
        format0::refuse(path)?;
        directories::has_metadata(path)?.then(|| directories::open(path, directories::METADATA)).transpose()
    };
    let Some(disk) = in_directory(path, open).await? else { return Ok(None) };
    Ok(read_identity(disk.as_ref()).await?)
}

/// Moves the files of a stopped member aside, after the cluster has replaced the member.
pub(super) async fn set_aside(path: &Path, member: NodeId) -> Result<()> {
    in_directory(path, move |path| directories::set_metadata_aside(path, member)).await?;
    tracing::warn!("metadata member {} was given up: its files in {} are moved aside", member.0, path.display());
    Ok(())
}

/// Deletes the files of an interrupted restore. If they stayed, `open` would later refuse to start an empty member in
/// this directory.
fn delete_abandoned_restore(path: &Path) -> Result<()> {
    let staging = path.join(directories::RESTORING);
    if !files::exists(&staging) {
        return Ok(());
    }
    // A running restore holds the lock of the directory.
    let _lock = match files::try_lock(path) {
        Err(TryLockError::WouldBlock) => return Ok(()),
        locked => locked?,
    };
    files::remove_dir_all(&staging)?;
    tracing::warn!("a restore into {} was interrupted: the previous metadata is used again", path.display());
    Ok(())
}

fn folder_id(path: &Path) -> io::Result<FileId> {
    files::id(&path.join(directories::METADATA))
}
