//! Opens a data directory as a disk of the cluster.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use cairn_config::DiskLimits;
use cairn_directories as directories;
use cairn_directories::CLUSTER_KEY_FILE;
use cairn_directories::cluster_key::copy_cluster_key;
use cairn_directories::release;
use cairn_fragments::{DiskIdentity, FragmentStore, OnFence, OpenStoreError, StoreOptions, StoreRecovered};
use cairn_metadata::MetadataClient;
use cairn_model::ClusterKey;
use cairn_runtime::disk::{Disk, is_shortage};
use cairn_runtime::files::Findings;
use cairn_runtime::production::{KvBudget, KvProfile};
use cairn_runtime::{Context, Instant, files};
use cairn_storage::MountedDisk;
use cairn_types::{ClusterId, DiskId, NodeId, ShardId};

use super::directory_use::ExaminedDirectory;
use super::examine::{in_directory, make_space};
use super::platform::Platform;
use crate::register;

pub(crate) struct MountOptions {
    pub context: Context,
    pub(crate) platform: Arc<dyn Platform>,
    /// Memory that all key-value engines of the process share.
    pub budget: KvBudget,
    pub client: MetadataClient,
    pub cluster: ClusterId,
    pub node: NodeId,
    pub node_claim: Bytes,
    /// Set if each disk keeps a copy of the cluster key.
    pub cluster_key: Option<ClusterKey>,
    /// `None` if the size of each device decides.
    pub segment_bytes: Option<u64>,
    pub limits: DiskLimits,
}

/// A directory that this process has locked.
pub(super) struct PreparedDirectory {
    pub(super) claim: Bytes,
    /// The device number that `stat` gives for the folder of the fragments.
    pub(super) device_number: u64,
    pub(super) findings: Arc<Findings>,
    fragments: Arc<dyn Disk>,
}

/// Locks a directory, and writes the files that the next start needs: the claims (random bytes that identify the
/// directory and the node), the list of added directories, and the cluster key (if `options` has one). Every disk gets
/// these files, because it might be the only disk that is left at the next start.
pub(super) async fn prepare_directory(
    options: &MountOptions,
    examined: &ExaminedDirectory,
    added: Vec<PathBuf>,
) -> Result<PreparedDirectory> {
    let (entropy, node_claim) = (options.context.entropy.clone(), options.node_claim.clone());
    let (cluster_key, expected) = (options.cluster_key.clone(), examined.claim.clone());
    let pool_bytes = options.limits.pool_bytes();
    let prepare = move |directory: &Path| {
        ensure!(expected.is_none() || directories::known_claim(directory)? == expected, "the disk was unmounted");
        make_space(directory);
        files::create_dir_all(directory).context("cannot create the directory")?;
        let findings = crate::probe_directory(directory)?;
        let claim = directories::claim(directory, &entropy)?;
        let fragments = directories::open_with_pool(directory, directories::FRAGMENTS, pool_bytes)?;
        directories::keep_node_claim(directory, &node_claim)?;
        directories::keep_added_directories(directory, &added)?;
        // A full or read-only disk with an outdated copy must still open. The `KeyKeeper` warns, and tries again.
        if let Some(Err(error)) = cluster_key.map(|key| copy_cluster_key(directory, &key))
            && !files::exists(&directory.join(CLUSTER_KEY_FILE))
        {
            return Err(error);
        }
        let device_number = files::id(&directory.join(directories::FRAGMENTS))?.device;
        Ok(PreparedDirectory { claim, device_number, findings, fragments })
    };
    in_directory(&examined.directory, prepare).await
}

/// Registers the disk in a directory, and recovers its fragments. A new disk gets its id and an identity file.
pub(super) async fn open_disk(
    options: &MountOptions,
    examined: &ExaminedDirectory,
    prepared: PreparedDirectory,
    on_fence: OnFence,
    deadline: Instant,
) -> Result<MountedDisk> {
    let MountOptions { cluster, node, segment_bytes, .. } = *options;
    let PreparedDirectory { claim, fragments, .. } = prepared;
    let known = DiskIdentity::read(fragments.as_ref()).await?;
    ensure!(known.as_ref().map(|known| known.cluster) == examined.cluster(), "the directory changed while opening");
    let new = register::NewDisk {
        cluster,
        claim,
        known: known.as_ref().map_or_else(DiskId::default, |known| known.disk),
        node,
        capacity: fragments.space().await.context("cannot read the size of the device")?.total_bytes,
        device: fragments.device(),
        directory: examined.path(),
        is_mount_point: examined.is_mount_point,
    };
    let id = register::disk(&options.client, new, deadline).await?;
    if known.is_none() {
        DiskIdentity { cluster, node, disk: id, ..DiskIdentity::default() }.write(fragments.as_ref()).await?;
    }
    let required = release::required_by(&options.client.format(ShardId::ROOT, deadline).await?);
    release::check_knows(&release::own().info(), &required)?;
    // Only warn if the file `format` cannot be written: a full or read-only disk must still serve reads.
    if let Err(error) = in_directory(&examined.directory, move |path| release::mark_directory(path, &required)).await {
        tracing::warn!(disk = %id, "cannot mark the disk with the format of the cluster: {error:#}");
    }
    let lead_cache_bytes = options.limits.lead_cache_bytes();
    let fitting =
        StoreOptions::fitting(id, fragments.as_ref()).await.context("cannot read the sizes of the segments")?;
    let segment_bytes = segment_bytes.unwrap_or(fitting.segment_bytes);
    let settings = StoreOptions { segment_bytes, lead_cache_bytes, on_fence, ..fitting };
    let store = open_store(options, &examined.directory, settings, Arc::clone(&fragments)).await?;
    Ok(MountedDisk { id, store: Arc::new(store), directory: fragments })
}

/// Opens the fragment store of a disk. A damaged index is deleted, and is then rebuilt from the segments.
async fn open_store(
    options: &MountOptions,
    directory: &Path,
    settings: StoreOptions,
    disk: Arc<dyn Disk>,
) -> Result<FragmentStore> {
    let (id, index) = (settings.disk, directories::engine(directory, directories::INDEX));
    let opened = match open_with_index(options, &index, settings.clone(), Arc::clone(&disk)).await? {
        Err(OpenStoreError::Index(error)) if !is_shortage(&error) => {
            tracing::warn!(disk = %id, %error, "the index of the disk is damaged: it is rebuilt from the segments");
            let delete = |index: &Path| match files::remove_dir_all(index) {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
                deleted => Ok(deleted?),
            };
            in_directory(&index, delete).await?;
            open_with_index(options, &index, settings, disk).await?
        }
        opened => opened,
    };
    let (store, recovered) = opened.context("cannot open the fragment store of the disk")?;
    if !recovered.damage.is_empty() {
        tracing::error!(disk = %id, damage = ?recovered.damage, "some data of the disk is damaged");
    }
    if recovered.is_fenced {
        tracing::error!(
            "disk {0} only serves reads, because it failed to write or sync data earlier: replace it, or fix the cause \
             and run `cairn admin disk admit {0}`",
            id.0
        );
    }
    if recovered.index_was_rebuilt {
        tracing::warn!(disk = %id, records = recovered.replayed_records, "the index of the disk was rebuilt");
    }
    Ok(store)
}

/// Opens the index, and then the fragment store. The inner result holds the store's own error, so that the caller can
/// recognise a damaged index.
async fn open_with_index(
    options: &MountOptions,
    index: &Path,
    settings: StoreOptions,
    disk: Arc<dyn Disk>,
) -> Result<Result<(FragmentStore, StoreRecovered), OpenStoreError>> {
    let (context, budget) = (&options.context, options.budget.clone());
    let index = in_directory(index, move |index| Ok(files::open_engine(index, KvProfile::Index, &budget)?)).await?;
    Ok(FragmentStore::open(disk, index, context.entropy.clone(), &context.tasks, settings).await)
}
