//! `cairn admin metadata restore` makes a new metadata member from a backup, in the directory of a stopped process.
//!
//! # Crash
//! The member is built in the folder `restoring`, and is moved into place only after the whole backup has been read
//! without errors. After a crash, run the command again. While `restoring` exists, Cairn refuses to create a new, empty
//! member in that data directory. If the directory still holds the old member, that member can still start. It deletes
//! `restoring` when it starts.

use std::collections::BTreeSet;
use std::io::{BufRead, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_admin_listener::backup_file::BackupReader;
use cairn_directories::backups::{self, BackupFile};
use cairn_directories::{self as directories, METADATA, RESTORING, ROWS};
use cairn_metadata::{BackupHeader, Restore, RestoredMember, read_identity};
use cairn_runtime::{Context, boxed, files};
use cairn_tls::Identity;
use cairn_types::{NodeId, Role};

use super::recover::{open_files, with_added_directories};
use super::rehearsal::Rehearsal;
use crate::{examine, member_profile, register};

/// The arguments of the command.
pub struct RestoreOrder<'a> {
    pub data: &'a [PathBuf],
    /// For a metadata node: the name in its certificate.
    pub name: Option<&'a String>,
    /// Whether existing metadata is moved aside.
    pub replaces: bool,
    pub rehearsal: Option<Rehearsal>,
}

/// The outcome of a restore.
pub struct Restored {
    /// The id of the new member.
    pub node: NodeId,
    pub is_rehearsal: bool,
}

/// Returns the automatic backups for the disks in `data`, the newest first. Looks in `folder`, or else on those disks.
#[boxed]
pub async fn find_backups(folder: Option<&Path>, data: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut found = match folder {
        Some(folder) => backups::in_folders([folder.to_owned()]),
        None => backups::in_data_directories(data),
    };
    if let Some(cluster) = examine(data).await?.iter().find_map(|one| one.cluster()) {
        found.retain(|file| file.cluster == cluster);
    }
    let place = folder.map_or_else(|| "the data directories".to_owned(), |folder| folder.display().to_string());
    let Some(BackupFile { cluster, .. }) = found.first() else {
        bail!("no automatic backup of this cluster is in {place}: name a backup, or the folder of `backup-to`");
    };
    ensure!(found.iter().all(|file| file.cluster == *cluster), "backups of several clusters are in {place}: name one");
    // The disks have only the server's own backups, but a copy of the cluster may share a folder with its original.
    let newest = found.iter().filter(|file| !file.has_successor);
    let newest: Vec<String> = newest.map(|file| file.path.display().to_string()).collect();
    ensure!(
        folder.is_none() || newest.len() <= 1,
        "{place} has several series of backups. A copy of this cluster, a restore, an upgrade or a deleted file can \
         begin a series. Name the right file. The newest of each series are:\n{}",
        newest.join("\n")
    );
    Ok(found.into_iter().map(|file| file.path).collect())
}

/// Makes the member.
#[boxed]
pub async fn restore(
    context: &Context,
    backup: BackupReader<Box<dyn BufRead + Send>>,
    order: &RestoreOrder<'_>,
) -> Result<Restored> {
    let &RestoreOrder { data, name, replaces, rehearsal } = order;
    let header = backup.header.clone();
    let (target, member) = choose_target(context, &header, data, name).await?;
    let marking = Marking::choose(&header, order, &target).await?;
    let data = &match rehearsal {
        // The directories that were added by command belong to the original.
        Some(Rehearsal::OtherPaths) => data.iter().map(std::path::absolute).collect::<Result<_, _>>()?,
        Some(Rehearsal::ClonedMachine) | None => with_added_directories(data),
    };
    files::create_dir_all(&target).with_context(|| format!("cannot create {}", target.display()))?;
    crate::probe::refuse_if_lacking(&target)?;
    let _lock = files::try_lock(&target)
        .with_context(|| format!("cannot lock {}: is another restore running?", target.display()))?;
    if let Some(old) = old_members(&header, data).await?.first().filter(|_| !replaces) {
        bail!(
            "{} still has metadata. `cairn admin metadata recover` can continue from it, and loses less unless \
                 that member stopped before the backup. To use the backup anyway, add --replace",
            old.display()
        );
    }
    let node = build(context, backup, &target, member, marking.as_ref()).await?;
    // Call `old_members` again, because a process may have been started during the build.
    let old_members = old_members(&header, data).await?;
    if let Some(Marking { rehearsal, directories }) = &marking {
        rehearsal.mark(directories)?;
    }
    for old in old_members.iter().chain([&target]) {
        directories::rename_metadata(old, &format!("before-restore-{}", node.0))?;
    }
    // Delete the directory's list of removed nodes. The list belongs to the old metadata, and might contain the
    // restored node's own name. When the node starts, it would send that list to the other processes, and they
    // would then refuse the node.
    directories::forget_removed(&target)?;
    // Move `METADATA` last. It holds the member's identity file, and the member counts as present as soon as that
    // file is there.
    for name in [ROWS, METADATA] {
        files::rename(&target.join(RESTORING).join(name), &target.join(name))?;
        files::sync_names(&target)?;
    }
    files::remove_dir_all(&target.join(RESTORING))?;
    Ok(Restored { node, is_rehearsal: marking.is_some() })
}

/// The directories that a restore marks as a rehearsal.
struct Marking {
    rehearsal: Rehearsal,
    directories: Vec<PathBuf>,
}

impl Marking {
    /// Returns `None` if neither the order, nor the backup, nor a directory speaks of a rehearsal.
    async fn choose(header: &BackupHeader, order: &RestoreOrder<'_>, target: &Path) -> Result<Option<Self>> {
        let examined = examine(order.data).await?;
        let rehearsal = match order.rehearsal {
            // The places in a rehearsal's own backup are those of the copy.
            _ if header.is_rehearsal && examined.iter().any(|one| one.is_rehearsal) => Rehearsal::ClonedMachine,
            Some(rehearsal) => rehearsal,
            None if examined.iter().any(|one| one.is_rehearsal) => Rehearsal::ClonedMachine,
            None if !header.is_rehearsal => return Ok(None),
            None if header.is_server => bail!(
                "the backup is of a rehearsal, but these disks are not: it would make this server a rehearsal FOR \
                 GOOD. Name another backup. If the disks are a copy, add --rehearsal"
            ),
            None => Rehearsal::OtherPaths,
        };
        let mut directories = rehearsal.disks(&examined);
        directories.push(target.to_owned());
        Ok(Some(Self { rehearsal, directories }))
    }
}

/// Returns the directory for the new member, and the values with which the member is registered in the cluster.
async fn choose_target(
    context: &Context,
    header: &BackupHeader,
    data: &[PathBuf],
    name: Option<&String>,
) -> Result<(PathBuf, RestoredMember)> {
    let examined = examine(data).await?;
    for one in &examined {
        if let Some(other) = one.cluster().filter(|other| *other != header.cluster) {
            bail!("the backup is of cluster {}, but {} is a disk of cluster {other}", header.cluster, one.path());
        }
    }
    let random = context.entropy.bytes::<16>();
    if !header.is_server {
        let ([directory], Some(name)) = (data, name) else {
            bail!("the backup is of a cluster of many processes: give --data and --name of one metadata node");
        };
        Identity::new(Role::Metadata, name).map_err(anyhow::Error::msg).context("--name")?;
        // The node registers its address when it starts.
        let profile = register::profile(name, String::new(), &["metadata"], "");
        return Ok((directory.clone(), RestoredMember { profile, claim: random.to_vec().into() }));
    }
    ensure!(name.is_none(), "the backup is of a `cairn server`: leave --name out");
    let disk = examined.iter().find(|one| one.cluster().is_some());
    let disk = disk.context("none of these directories is a disk of the server: mount the disks, or correct --data")?;
    let directory = PathBuf::from(disk.path());
    // A claim is the random bytes that identify a disk or a node. The member's claim must begin with the claim of its
    // directory, because the server uses this prefix to find the disk that the member lives on.
    let claim = [&directories::claim(&directory, &context.entropy)?[..], &random].concat().into();
    Ok((directory.clone(), RestoredMember { profile: member_profile(&directory), claim }))
}

/// Returns the directories that hold a metadata member. Fails if a process is using one of them, or if one of them
/// belongs to another cluster.
async fn old_members(header: &BackupHeader, data: &BTreeSet<PathBuf>) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for directory in data.iter().filter(|directory| is_folder(&directory.join(METADATA))) {
        match read_identity(directories::open(directory, METADATA)?.as_ref()).await {
            Ok(None) => {}
            Ok(Some(identity)) if identity.cluster != header.cluster => bail!(
                "the backup is of cluster {}, but {} has the metadata of cluster {}",
                header.cluster,
                directory.display(),
                identity.cluster
            ),
            Ok(Some(_)) | Err(_) => found.push(directory.clone()),
        }
    }
    Ok(found)
}

fn is_folder(path: &Path) -> bool {
    files::exists(path) && !files::names(path).is_err_and(|error| error.kind() == ErrorKind::NotADirectory)
}

/// Builds the member in the folder `restoring` of `target`.
async fn build(
    context: &Context,
    mut backup: BackupReader<impl BufRead>,
    target: &Path,
    member: RestoredMember,
    marking: Option<&Marking>,
) -> Result<NodeId> {
    let staging = target.join(RESTORING);
    let was_interrupted = files::exists(&staging);
    for folder in [ROWS, METADATA].map(|name| staging.join(name)).iter().filter(|folder| files::exists(folder)) {
        files::remove_dir_all(folder).with_context(|| format!("cannot delete {}", folder.display()))?;
    }
    let built: Result<NodeId> = async {
        let member_files = open_files(&staging)?;
        let rows = Arc::clone(&member_files.kv);
        let mut restore = Restore::new(member_files, backup.header.clone());
        while let Some(piece) = backup.next_piece()? {
            restore.add(piece).await?;
        }
        if let Some(Marking { rehearsal, directories }) = marking.filter(|_| backup.header.is_server) {
            rehearsal.refuse_original(rows.as_ref(), directories).await?;
        }
        Ok(restore.finish(context, member).await?)
    }
    .await;
    // After a failure, delete the folder `restoring`, unless it comes from an earlier, interrupted restore. That
    // restore might have moved only half of its files into place. The folder must then stay, because it prevents Cairn
    // from creating an empty member here.
    if built.is_err() && !was_interrupted {
        let _ = files::remove_dir_all(&staging);
    }
    built
}
