//! Opens data directories as disks of the cluster.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use cairn_fragments::{DiskIdentity, FragmentStore, OpenError, StoreOptions, StoreRecovered};
use cairn_metadata::MetadataClient;
use cairn_runtime::disk::{Disk, is_full};
use cairn_runtime::production::{KvBudget, KvProfile, OpenDiskError, RocksKv};
use cairn_runtime::{Context, Instant};
use cairn_storage::{BALLAST_NAME, MountedDisk, needs_ballast};
use cairn_types::{ClusterId, DiskId, NodeId};

use super::directory_use::{Content, ExaminedDirectory, absolute};
use super::register;
use crate::directories;

pub(crate) struct MountOptions {
    pub(crate) context: Context,
    /// Memory that all key-value engines of the process share.
    pub(crate) budget: KvBudget,
    pub(crate) client: MetadataClient,
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    pub(crate) segment_bytes: u64,
}

/// Deletes the ballast file (a file that only reserves space) on each full device. Logs and key-value engines need some
/// free space in order to open.
pub(crate) fn make_space(data: &[PathBuf]) {
    for directory in data {
        let Ok(stat) = rustix::fs::statvfs(directory) else { continue };
        let ballast = directory.join(directories::FRAGMENTS).join(BALLAST_NAME);
        if needs_ballast(stat.f_bavail * stat.f_frsize) && std::fs::remove_file(ballast).is_ok() {
            tracing::warn!(
                "the device of {} is full: its ballast file was deleted, so that the disk can start. Free some space \
                 soon",
                directory.display()
            );
        }
    }
}

/// Inspects every directory without changing it. Fails if another process uses a directory, or if the disks belong to
/// different clusters.
pub(crate) async fn examine(data: &[PathBuf]) -> Result<Vec<ExaminedDirectory>> {
    let mut examined: Vec<ExaminedDirectory> = Vec::new();
    for directory in data {
        let content = content(directory).await?;
        let claim = match content {
            Content::Unreadable(_) => None,
            _ => directories::known_claim(directory)?,
        };
        let is_mount_point = directories::is_mount_point(directory);
        examined.push(ExaminedDirectory { directory: directory.clone(), is_mount_point, claim, content });
    }
    refuse_mixed(&examined)?;
    Ok(examined)
}

async fn content(directory: &Path) -> Result<Content> {
    match identity(directory).await {
        Ok(None) => Ok(Content::Nothing),
        Ok(Some(identity)) => Ok(Content::Disk(identity)),
        Err(error) if matches!(error.downcast_ref(), Some(OpenDiskError::InUse { .. })) => Err(error),
        Err(error) => Ok(Content::Unreadable(format!("{error:#}"))),
    }
}

async fn identity(directory: &Path) -> Result<Option<DiskIdentity>> {
    if !directory.join(directories::FRAGMENTS).try_exists()? {
        return Ok(None);
    }
    let disk = directories::open(directory, directories::FRAGMENTS)?;
    Ok(DiskIdentity::read(disk.as_ref()).await?)
}

fn refuse_mixed(examined: &[ExaminedDirectory]) -> Result<()> {
    let mut known: Option<(ClusterId, &Path)> = None;
    for one in examined {
        let Content::Disk(identity) = &one.content else { continue };
        let directory = one.directory.as_path();
        match known {
            Some((cluster, other)) if cluster != identity.cluster => bail!(
                "the directories belong to different clusters: {} to cluster {}, {} to cluster {cluster}",
                directory.display(),
                identity.cluster,
                other.display()
            ),
            _ => known = Some((identity.cluster, directory)),
        }
    }
    Ok(())
}

/// Opens the directories as disks: registers new ones, checks known ones, recovers their fragments. A disk whose
/// fragments cannot be opened is logged and skipped. Fails if all disks are skipped.
///
/// The disks must be registered before `deadline`.
pub(crate) async fn mount_all(options: &MountOptions, data: &[PathBuf], deadline: Instant) -> Result<Vec<MountedDisk>> {
    let mut mounted = Vec::new();
    let mut failed = None;
    for directory in data {
        let (id, disk) = prepare_disk(options, directory, deadline)
            .await
            .with_context(|| format!("cannot mount {}", directory.display()))?;
        match open_store(options, directory, id, Arc::clone(&disk)).await {
            Ok(store) => mounted.push(MountedDisk { id, store: Arc::new(store), directory: disk }),
            Err(error) => {
                tracing::error!(
                    "the disk in {} is not used, because it cannot be opened: {error:#}",
                    directory.display()
                );
                failed = Some(error);
            }
        }
    }
    if let (true, Some(error)) = (mounted.is_empty(), failed) {
        return Err(error.context("none of the disks can be opened"));
    }
    warn_of_shared_devices(&mounted);
    Ok(mounted)
}

/// Registers the disk in a directory. A new disk gets its id and an identity file.
async fn prepare_disk(options: &MountOptions, directory: &Path, deadline: Instant) -> Result<(DiskId, Arc<dyn Disk>)> {
    let disk = directories::open(directory, directories::FRAGMENTS)?;
    let known = DiskIdentity::read(disk.as_ref()).await?;
    if let Some(known) = known.as_ref().filter(|known| known.cluster != options.cluster) {
        bail!("the disk belongs to cluster {}, not to this cluster, {}", known.cluster, options.cluster);
    }
    let new = describe(options, directory, &disk, known.as_ref()).await?;
    let id = register::disk(&options.client, new, deadline).await?;
    if known.is_none() {
        let identity =
            DiskIdentity { cluster: options.cluster, node: options.node, disk: id, ..DiskIdentity::default() };
        identity.write(disk.as_ref()).await?;
    }
    Ok((id, disk))
}

/// Collects the information needed to register a disk.
async fn describe(
    options: &MountOptions,
    directory: &Path,
    disk: &Arc<dyn Disk>,
    known: Option<&DiskIdentity>,
) -> Result<register::NewDisk> {
    Ok(register::NewDisk {
        cluster: options.cluster,
        claim: directories::claim(directory, &options.context.entropy)?,
        known: known.map_or_else(DiskId::default, |known| known.disk),
        node: options.node,
        capacity: disk.space().await.context("cannot read the space of the device")?.total_bytes,
        device: disk.device(),
        directory: absolute(directory),
        is_mount_point: directories::is_mount_point(directory),
    })
}

async fn open_store(
    options: &MountOptions,
    directory: &Path,
    id: DiskId,
    disk: Arc<dyn Disk>,
) -> Result<FragmentStore> {
    let index = directories::engine(directory, directories::INDEX);
    let opened = match open_with_index(options, &index, id, Arc::clone(&disk)).await? {
        Err(OpenError::Index(error)) if !is_full(&error) => {
            tracing::warn!(disk = %id, %error, "the index of the disk is damaged: it is rebuilt from the segments");
            RocksKv::destroy(&index)?;
            open_with_index(options, &index, id, disk).await?
        }
        opened => opened,
    };
    let (store, recovered) = opened.context("cannot open the fragments")?;
    if !recovered.damage.is_empty() {
        tracing::error!(disk = %id, damage = ?recovered.damage, "some data of the disk is damaged");
    }
    if recovered.is_fenced {
        tracing::error!(disk = %id, "the disk only serves reads, because it failed to write or sync data earlier: replace it");
    }
    if recovered.index_was_rebuilt {
        tracing::warn!(disk = %id, records = recovered.replayed_records, "the index of the disk was rebuilt");
    }
    Ok(store)
}

async fn open_with_index(
    options: &MountOptions,
    index: &Path,
    id: DiskId,
    disk: Arc<dyn Disk>,
) -> Result<Result<(FragmentStore, StoreRecovered), OpenError>> {
    let index = RocksKv::open(index, KvProfile::Index, &options.budget)?;
    let store_options = StoreOptions { segment_bytes: options.segment_bytes, ..StoreOptions::new(id) };
    let context = &options.context;
    Ok(FragmentStore::open(disk, Arc::new(index), context.entropy.clone(), &context.tasks, store_options).await)
}

fn warn_of_shared_devices(mounted: &[MountedDisk]) {
    let mut devices: Vec<u64> = mounted.iter().map(|disk| disk.directory.device()).collect();
    devices.sort_unstable();
    devices.dedup();
    if devices.len() < mounted.len() {
        tracing::warn!(
            directories = mounted.len(),
            devices = devices.len(),
            "several data directories are on one device: objects do not survive the loss of that device"
        );
    }
}
