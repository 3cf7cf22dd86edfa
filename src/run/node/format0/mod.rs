//! Converts metadata of format 0 to format 1, while no process uses it (`docs/internals/formats/format-0.md`). No other
//! module reads format 0.
//!
//! Each shard is copied from the member that has applied most of its log, into one new member. Fragments stay where
//! they are, and their index rebuilds itself.
//!
//! # Invariants
//! The old members are only read, and later renamed. So the old release can still start after a refusal or a failure.
//!
//! # Crash
//! See `folders`. An interrupted conversion is undone by the next one, which starts again from the old members.

mod copy;
mod folders;
mod identity;
mod keys;
mod members;
mod object_rows;
mod root_rows;
mod steps;
mod stragglers;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use bytes::Bytes;
use cairn_catalog::format::{FIRST_FORMAT, first_release_of};
use cairn_catalog::keys::{horizon_key, shard_key};
use cairn_catalog::rows::{HorizonRow, ReleaseInfo, ShardRow};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::release;
use cairn_directories::{self as directories, CONVERTING, METADATA, ROWS};
use cairn_metadata::limits::RECOVERY_GAP;
use cairn_metadata::{FirstMember, LogIdRecord, MemberFiles, begin_alone};
use cairn_runtime::kv::{self, Kv};
use cairn_runtime::production::{KvBudget, KvProfile, RocksKv};
use cairn_runtime::{Context, files};
use cairn_types::{ClusterId, MIB, NodeId, SessionId, ShardId};

use self::copy::{copy_shard, put};
use self::identity::Found;
use self::keys::Keys;
use self::members::{OldMember, Source};
use self::object_rows::ObjectRows;
use self::root_rows::{OldCluster, RootRows};

/// Size of the cache, and of the write buffers, that all engines of a conversion share.
const ENGINE_BYTES: usize = 16 * MIB as usize;

/// Free space that a conversion needs beside the space for the rows: for the new log, and for a flush.
const SPARE_BYTES: u64 = 32 * MIB;

/// The result of a conversion.
pub struct Converted {
    /// The directory of the new member.
    pub directory: PathBuf,
    /// False if the metadata had a later format already.
    pub is_new: bool,
    /// What the operator must do next. `None` if the member was not made by a conversion.
    pub steps: Option<String>,
    pub warnings: Vec<String>,
}

/// Converts the members in `directories`. If they were converted before, sets aside any old member that was missing
/// then. Never fails after this call has made a conversion take effect.
///
/// `claims` are the claims of the storage nodes that will start, as far as the caller knows them.
pub async fn convert(
    context: &Context,
    directories: &[PathBuf],
    key: &ClusterKeySource,
    claims: &[Bytes],
) -> Result<Converted> {
    let _locks = folders::lock(directories)?;
    let mut converted = if let Some((directory, cluster)) = later_member(directories)? {
        stragglers::check(context, directories, directory, cluster).await?;
        folders::tidy(directories, cluster)?;
        Converted {
            directory: directory.to_owned(),
            is_new: false,
            steps: steps::kept(directory),
            warnings: Vec::new(),
        }
    } else {
        let converted = async {
            folders::undo(directories)?;
            let converted = convert_members(context, directories, key, claims).await;
            if converted.is_err() {
                folders::undo(directories)?;
            }
            converted
        };
        converted.await.context("the data of format 0 was not converted, and nothing was changed")?
    };
    for directory in directories {
        // A process repeats both steps when it opens the directory.
        if let Err(error) = folders::finish(directory).and_then(|()| mark(directory)) {
            converted.warnings.push(format!("the conversion has taken effect, but a directory needs care: {error:#}"));
        }
    }
    Ok(converted)
}

/// Returns whether a directory has a member of format 0, or the remains of an interrupted conversion.
pub fn is_due(directory: &Path) -> bool {
    files::exists(&directory.join(CONVERTING)) || old_cluster(directory).is_some()
}

/// Fails if a directory must be converted first, and says how. Deletes the remains of a conversion that has taken
/// effect.
pub fn refuse(directory: &Path) -> Result<()> {
    if files::exists(&directory.join(CONVERTING)) && matches!(identity::read(directory), Ok(Found::Later(_))) {
        return folders::finish(directory);
    }
    ensure!(
        !is_due(directory),
        "{} has metadata of format 0, from before release 0.1.0. `cairn server` converts its directories when it \
         starts. For a cluster, stop all processes and run `cairn admin metadata convert --data DIRECTORY… \
         --cluster-key-file FILE` with the directories of all metadata nodes. If the cluster was converted without \
         this directory, empty the directory",
        directory.display()
    );
    Ok(())
}

/// Sets aside a member of format 0 that was missing when `cluster` was converted. The converted metadata must be
/// running, so it is too late to convert this member instead.
pub(crate) fn set_straggler_aside(directory: &Path, cluster: ClusterId) -> Result<()> {
    folders::tidy(&[directory.to_owned()], cluster)
}

fn old_cluster(directory: &Path) -> Option<ClusterId> {
    match identity::read(directory) {
        Ok(Found::Old(identity)) => Some(identity.cluster),
        Ok(Found::Nothing | Found::Later(_)) | Err(_) => None,
    }
}

/// Returns the directory and the cluster of a member that has a later format. Prefers the member that a conversion has
/// made.
fn later_member(directories: &[PathBuf]) -> Result<Option<(&Path, ClusterId)>> {
    let converted = directories.iter().filter(|directory| steps::kept(directory).is_some());
    for directory in converted.chain(directories) {
        if let Ok(Found::Later(cluster)) = identity::read(directory) {
            release::check_directory(directory)?;
            return Ok(Some((directory, cluster)));
        }
    }
    Ok(None)
}

/// Builds the new member, and puts it in the place of the old ones.
async fn convert_members(
    context: &Context,
    directories: &[PathBuf],
    key: &ClusterKeySource,
    claims: &[Bytes],
) -> Result<Converted> {
    let budget = KvBudget::new(ENGINE_BYTES, ENGINE_BYTES);
    let old = members::open(directories, &budget).await?;
    let (sources, warnings) = members::choose_sources(context, &old).await?;
    let root = sources.iter().find(|source| source.shard == ShardId::ROOT).context("no member has the root shard")?;
    let cluster = kv::read(&root.member.rows, OldCluster::read).await??.with_claims(claims);
    let target = choose_target(&old.usable, cluster.is_server())?;
    tracing::info!("converting the metadata of format 0 into {}", target.directory.display());

    let keys = Keys::new(key, &cluster, root.member.rows.snapshot(), context.entropy.clone())?;
    let root_rows = RootRows::new(cluster, &target.directory, target.identity.node, Arc::new(keys))?;
    let (staging, steps) =
        (target.directory.join(CONVERTING), steps::describe(&target.directory, root_rows.named_nodes()));
    build(context, &staging, &sources, root_rows, &budget).await.map_err(with_remedy)?;
    steps::keep(&staging, &steps)?;
    stragglers::keep(&staging, &members::positions(&sources))?;
    folders::swap(&old.directories, &target.directory)?;
    Ok(Converted { directory: target.directory.clone(), is_new: true, steps: Some(steps), warnings })
}

/// Chooses the member whose directory gets the new member. In a cluster, that is the first one that the operator has
/// named. In a server, it is the one with the most free space.
fn choose_target(members: &[OldMember], is_server: bool) -> Result<&OldMember> {
    let free = |member: &OldMember| files::space(&member.directory).map_or(0, |space| space.free_bytes);
    let target = if is_server { members.iter().rev().max_by_key(|member| free(member)) } else { members.first() };
    let target = target.expect("a shard has a source");
    let row_bytes = members.iter().map(|member| folder_bytes(&member.directory.join(ROWS))).max().unwrap_or_default();
    // The rows grow a little, because their checksums are encrypted.
    let needed = row_bytes + row_bytes / 4 + SPARE_BYTES;
    if free(target) < needed {
        bail!(
            "the conversion needs {} MiB of free space in {}, which has {} MiB: free some space, and try again",
            needed.div_ceil(MIB),
            target.directory.display(),
            free(target) / MIB
        );
    }
    Ok(target)
}

#[expect(clippy::disallowed_methods, reason = "a conversion reads RocksDB's own files, so no simulation runs it")]
fn folder_bytes(folder: &Path) -> u64 {
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    files.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len()).sum()
}

/// Writes the new member into the folder `staging`.
async fn build(
    context: &Context,
    staging: &Path,
    sources: &[Source<'_>],
    root_rows: RootRows,
    budget: &KvBudget,
) -> Result<()> {
    let disk = directories::open(staging, METADATA)?;
    let rows = Arc::new(RocksKv::open(&directories::engine(staging, ROWS), KvProfile::Metadata, budget)?);
    let (cluster, node) = (root_rows.cluster().row.clone(), root_rows.new_node());
    let (keys, start) = (root_rows.keys(), first_entry(sources));
    let mut root_rows = Some(root_rows);
    for source in sources {
        // All sessions end. Their blobs that no row names can then be collected.
        let horizon = HorizonRow { horizon: SessionId(start.index_plus_1 - 1) };
        let mut own_rows = vec![put(horizon_key(source.shard), &horizon)];
        if let Some(root_rows) = root_rows.take_if(|_| source.shard == ShardId::ROOT) {
            copy_shard(source, rows.as_ref(), root_rows).await?;
        } else {
            copy_shard(source, rows.as_ref(), ObjectRows::new(source.shard, cluster.region, Arc::clone(&keys))).await?;
            let row = ShardRow { range: Some(source.range.clone()), region: cluster.region, ..ShardRow::default() };
            own_rows.push(put(shard_key(source.shard), &row));
        }
        rows.write(own_rows).await?;
    }
    let shards = sources.iter().map(|source| source.shard).collect();
    let files = MemberFiles { disk, kv: Arc::clone(&rows) as Arc<dyn Kv>, release: release::own() };
    begin_alone(context, files, FirstMember { cluster: cluster.cluster, node, shards, start }).await?;
    rows.close().await;
    Ok(())
}

/// Returns the log entry from which all shards continue. It lies far beyond the old logs, because the ids of sessions
/// are log indexes, and a disk may know a session that no member has recorded in its rows.
fn first_entry(sources: &[Source<'_>]) -> LogIdRecord {
    let highest = |part: fn(&LogIdRecord) -> u64| sources.iter().map(|source| part(&source.applied)).max();
    LogIdRecord {
        term: highest(|id| id.term).unwrap_or_default() + 1,
        index_plus_1: highest(|id| id.index_plus_1).unwrap_or_default() + RECOVERY_GAP,
    }
}

/// Adds advice to an error that a full device has caused.
fn with_remedy(error: anyhow::Error) -> anyhow::Error {
    let is_full = error.chain().filter_map(|cause| cause.downcast_ref()).any(cairn_runtime::disk::is_shortage);
    if is_full { error.context("free some space, and try again") } else { error }
}

/// Writes the file `format` into a directory that had a member. A server marks its other disks when it opens them.
fn mark(directory: &Path) -> Result<()> {
    if folders::has_old_folders(directory) { release::mark_directory(directory, &first_release()) } else { Ok(()) }
}

fn first_release() -> ReleaseInfo {
    first_release_of(FIRST_FORMAT).expect("every release knows the first format")
}

/// Returns the name that the certificate of an old metadata node gets. Format 0 stored no usable names for them.
fn metadata_name(node: NodeId) -> String {
    format!("metadata-{}", node.0)
}
