//! Marks the directories of a copy as a *rehearsal*: a cluster that changes nothing outside itself, for good.
//!
//! No command takes the mark back. So this file refuses to mark a directory that seems to belong to the real cluster.
//!
//! # Crash
//! The directories are marked before a metadata member starts. After a crash in between, the server starts only if all
//! members are marked, or with the flag.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use cairn_catalog::keys::{Table, prefix_range, shard_prefix};
use cairn_catalog::rows::{DiskRow, Row as _};
use cairn_config::MetadataConfig;
use cairn_directories as directories;
use cairn_runtime::kv::{self, Kv};
use cairn_runtime::{Context, boxed, files};
use cairn_types::ShardId;

use super::directory_use::{Content, ExaminedDirectory, Origin};
use super::examine::{examine, in_directory};
use super::open_member::identity_in;
use super::recover::open_files;
use super::survey::Survey;
use super::trust::Trust;

/// The operator's order to make a rehearsal, with the place of the copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rehearsal {
    /// The copy has other paths than its original, which may run on this machine.
    OtherPaths,
    /// The copy has the paths of its original, in another machine or container.
    ClonedMachine,
}

impl Rehearsal {
    /// The words with which a process or a command says that it works on a rehearsal.
    pub const WARNING: &str = "THIS CLUSTER IS A REHEARSAL, FOR GOOD: it has no links to other regions, and changes \
                               nothing on tiers, remotes, sources, event targets or the place of the backups";

    /// Fails if the rows in `kv` know one of `directories` as the place of a disk: that directory is then no copy.
    pub(super) async fn refuse_original(self, kv: &dyn Kv, directories: &[PathBuf]) -> Result<()> {
        if self == Self::ClonedMachine {
            return Ok(());
        }
        let disks = kv::read(kv, |view| {
            let range = prefix_range(shard_prefix(Table::Disk, ShardId::ROOT));
            view.scan(&range.start..&range.end).map(|row| Ok(DiskRow::from_value(row?.1)?)).collect::<Result<Vec<_>>>()
        });
        // A symbolic link or a second mount can give the original another path.
        let originals: Vec<_> =
            disks.await??.iter().filter_map(|disk| files::id(Path::new(&disk.directory)).ok()).collect();
        let is_original = |path: &&PathBuf| files::id(path).is_ok_and(|id| originals.contains(&id));
        let Some(path) = directories.iter().find(is_original) else { return Ok(()) };
        bail!(
            "{} is the place of a disk of the real server, and --rehearsal would cut that server off from its tiers \
             and regions FOR GOOD. No directory was marked. Name a copy in --data. If this whole machine or container \
             is the copy, add --cloned-machine",
            path.display()
        )
    }

    /// Marks the directories of a copy.
    pub(super) fn mark(self, copies: &[PathBuf]) -> Result<()> {
        if self == Self::OtherPaths {
            for copy in copies {
                for added in directories::added_directories(copy)? {
                    tracing::warn!("{} belongs to the original: name its copy in --data", added.display());
                }
                directories::keep_added_directories(copy, &[])?;
            }
        }
        copies.iter().try_for_each(|copy| directories::mark_rehearsal(copy))
    }

    /// Returns the disks of the copy. A path from `cairn admin disk add` may still lead to the original's disk.
    pub(super) fn disks(self, data: &[ExaminedDirectory]) -> Vec<PathBuf> {
        let is_copy = |one: &&ExaminedDirectory| self == Self::ClonedMachine || one.origin == Origin::Configured;
        data.iter().filter(|one| one.cluster().is_some()).filter(is_copy).map(|one| one.directory.clone()).collect()
    }
}

/// Examines the directories of a server, and marks them if `order` says so. Fails if they mix a rehearsal with a real
/// server.
#[boxed]
pub(super) async fn examine_server(configured: &[PathBuf], order: Option<Rehearsal>) -> Result<Vec<ExaminedDirectory>> {
    let data = examine(configured).await?;
    let marked = data.iter().find(|one| one.is_rehearsal);
    let Some(order) = order else {
        if let Some(marked) = marked
            && let Some(unmarked) = unmarked_members(&data).await?.first()
        {
            bail!(
                "{} belongs to a rehearsal, but {} does not: correct `data`. If all these directories are copies, add \
                 --rehearsal",
                marked.path(),
                unmarked.display()
            );
        }
        return Ok(data);
    };
    let mut copies = order.disks(&data);
    if marked.is_none() {
        check_is_whole_copy(&data)?;
    } else {
        // A disk that the rehearsal itself has made is at its registered place. It gets its mark with a member.
        let members = unmarked_members(&data).await?;
        copies.retain(|copy| members.contains(copy));
    }
    for member in &copies {
        if directories::has_metadata(member)? {
            order.refuse_original(open_files(member)?.kv.as_ref(), &copies).await?;
        }
    }
    order.mark(&copies)?;
    examine(configured).await
}

fn check_is_whole_copy(data: &[ExaminedDirectory]) -> Result<()> {
    for one in data.iter().filter(|one| one.origin == Origin::Configured) {
        if let Content::Unreadable(reason) = &one.content {
            bail!("cannot mark {} as a rehearsal: {reason}", one.path());
        }
        ensure!(!one.needs_conversion, "{} has format 0: first run `cairn admin metadata convert`", one.path());
    }
    ensure!(
        data.iter().any(|one| one.cluster().is_some()),
        "--rehearsal starts a copy of a server, but no directory in `data` holds a disk"
    );
    Ok(())
}

async fn unmarked_members(data: &[ExaminedDirectory]) -> Result<Vec<PathBuf>> {
    let mut members = Vec::new();
    for one in data.iter().filter(|one| one.cluster().is_some() && !one.is_rehearsal) {
        if in_directory(&one.directory, directories::has_metadata).await? {
            members.push(one.directory.clone());
        }
    }
    Ok(members)
}

/// Marks the directory of a metadata node. Fails if the node reaches a metadata node of the real cluster: it is then a
/// real node itself, or a copy that would disturb the real ones.
#[boxed]
pub(super) async fn mark_metadata_node(context: &Context, trust: &Trust, config: &MetadataConfig) -> Result<()> {
    // This also fails if a process uses the directory.
    let cluster = identity_in(&config.data).await?.map(|identity| identity.cluster);
    let survey = Survey::new(context, trust.clone());
    let mut peers: BTreeSet<_> = in_directory(&config.data, directories::known_peers).await?;
    peers.extend(survey.resolve(&config.metadata).await);
    let answers = survey.ask_all(peers, cluster).await;
    if let Some((address, _)) = answers.iter().find(|(_, status)| status.node.0 != 0 && !status.is_rehearsal) {
        bail!(
            "the metadata node at {address} is no rehearsal, and --rehearsal would cut its cluster off from its tiers \
             and regions FOR GOOD. This start has marked nothing. Run a copy in a network that cannot reach the real \
             cluster, and give the flag to all its metadata nodes"
        );
    }
    in_directory(&config.data, |path| {
        files::create_dir_all(path).with_context(|| format!("cannot create {}", path.display()))?;
        crate::probe_directory(path)?;
        directories::mark_rehearsal(path)
    })
    .await
}
