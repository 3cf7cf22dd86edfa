//! Opens the old members for reading, and chooses the member from which each shard is copied.
//!
//! # Invariants
//! No acknowledged change is lost. This release cannot apply commands of format 0, so it needs rows that include every
//! committed command. A command can only be committed if a majority of the voters has it in their logs. A voter that is
//! missing here, or whose log cannot be trusted, counts as if it had the command.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bytes::Bytes;
use cairn_catalog::rows::{RangeRow, Row};
use cairn_metadata::{LogIdRecord, PayloadRecord, StoppedLog, StoredMembershipRecord, VoterSet};
use cairn_runtime::Context;
use cairn_runtime::disk::Disk;
use cairn_runtime::kv;
use cairn_runtime::production::{KvBudget, OpenDiskError, RocksKv};
use cairn_types::record::{Reader, Record, record};
use cairn_types::{NodeId, ShardId};

use super::identity::{self, Found, OldIdentity};
use crate::directories::{self, METADATA, ROWS};

/// The table of the rows that say how far each shard is applied.
const APPLIED_TABLE: u8 = 128;

/// Tags of the commands that change only sessions and the counts of starts: `Noop`, `Fence`, `RecordGeneration`,
/// `ResolveBlobs`, `OpenSession`, `RenewSession`, `CloseSession` and `FenceSessions`. The conversion ends all sessions,
/// so it needs none of them. The old release sends some of them by itself, even while it stops.
const SESSION_COMMANDS: [u32; 8] = [1, 2, 3, 4, 70, 71, 72, 73];

const START_OLD_RELEASE: &str = "Start the old release, wait until it serves, and stop it cleanly with SIGTERM or \
                                 Ctrl-C. Then try again";

record! {
    pub struct AppliedRow {
        1 => pub applied: Option<LogIdRecord>,
        2 => pub membership: StoredMembershipRecord,
    }
}

record! {
    /// A command of format 0. `body` has one field, whose tag is the kind of the command.
    pub struct OldCommand {
        5 => pub body: Bytes,
    }
}

pub(super) struct OldMembers {
    /// All directories with a member of format 0, usable or not.
    pub(super) directories: Vec<PathBuf>,
    pub(super) usable: Vec<OldMember>,
    /// For each of the other members, a sentence that says why it is unusable.
    troubles: Vec<String>,
}

pub(super) struct OldMember {
    pub(super) directory: PathBuf,
    pub(super) identity: OldIdentity,
    pub(super) rows: RocksKv,
    /// The folder of the log. Its lock keeps the old release from starting.
    log: Arc<dyn Disk>,
    applied: BTreeMap<ShardId, AppliedRow>,
}

/// A shard, and the member that has applied most of its log.
pub(super) struct Source<'a> {
    pub(super) shard: ShardId,
    pub(super) range: RangeRow,
    pub(super) member: &'a OldMember,
    pub(super) applied: LogIdRecord,
    /// One set, or two during a change of the members.
    voters: &'a [VoterSet],
}

/// Opens the members in `directories`. Fails if the old release is running, or if the members do not belong together.
pub(super) async fn open(directories: &[PathBuf], budget: &KvBudget) -> Result<OldMembers> {
    let mut old = OldMembers { directories: Vec::new(), usable: Vec::new(), troubles: Vec::new() };
    let mut seen: Vec<(&Path, OldIdentity)> = Vec::new();
    for directory in directories {
        let identity = match identity::read(directory) {
            Ok(Found::Old(identity)) => identity,
            Ok(Found::Nothing | Found::Later(_)) => continue,
            Err(error) => {
                old.troubles.push(format!("{error:#}"));
                continue;
            }
        };
        seen.iter().try_for_each(|(other, known)| check_pair([*other, directory.as_path()], [known, &identity]))?;
        seen.push((directory.as_path(), identity.clone()));
        old.directories.push(directory.clone());
        match OldMember::open(directory, identity, budget).await {
            Ok(member) => old.usable.push(member),
            Err(error) if matches!(error.downcast_ref(), Some(OpenDiskError::InUse { .. })) => {
                bail!("{error:#}: stop all processes of the old release first")
            }
            Err(error) => old.troubles.push(format!("The member in {} is unusable: {error:#}", directory.display())),
        }
    }
    Ok(old)
}

fn check_pair(directories: [&Path; 2], [first, second]: [&OldIdentity; 2]) -> Result<()> {
    let [one, other] = directories.map(Path::display);
    ensure!(first.cluster == second.cluster, "{one} and {other} belong to different clusters: leave one of them out");
    ensure!(first.node != second.node, "{one} and {other} are copies of one member: leave the older one out");
    Ok(())
}

/// Chooses the source of each shard. Fails if the sources might lack an acknowledged change.
pub(super) async fn choose_sources<'a>(context: &Context, old: &'a OldMembers) -> Result<Vec<Source<'a>>> {
    let mut troubles = old.troubles.clone();
    let first = old.usable.first().ok_or_else(|| lacks_majority("no usable member of format 0 is here", &troubles))?;
    let mut sources = Vec::new();
    for hosted in &first.identity.shards {
        let source = |member: &'a OldMember| {
            let AppliedRow { applied, membership, .. } = member.applied.get(&hosted.shard)?;
            let (range, voters) = (hosted.range.clone(), &membership.membership.voters);
            Some(Source { shard: hosted.shard, range, member, applied: (*applied)?, voters })
        };
        let newest = old.usable.iter().filter_map(source).max_by_key(|source| source.applied);
        sources.push(newest.ok_or_else(|| unapplied(hosted.shard))?);
    }

    // For each member whose log can be trusted, the shards in which it has a command beyond the source's rows.
    let mut ahead = BTreeMap::new();
    for member in &old.usable {
        match member.shards_ahead(context, &sources).await {
            Ok(shards) => drop(ahead.insert(member.identity.node, shards)),
            Err(error) => troubles.push(format!("The log in {} is unusable: {error:#}", member.directory.display())),
        }
    }
    for Source { shard, voters, .. } in &sources {
        let has_majority = |counts: &dyn Fn(&NodeId) -> bool| {
            voters.iter().any(|set| 2 * set.nodes.iter().filter(|node| counts(node)).count() > set.nodes.len())
        };
        let all: BTreeSet<&NodeId> = voters.iter().flat_map(|set| &set.nodes).collect();
        if has_majority(&|node| !ahead.contains_key(node)) {
            let here = all.iter().filter(|node| ahead.contains_key(**node)).count();
            return Err(lacks_majority(&format!("only {here} of {} metadata members are here", all.len()), &troubles));
        }
        if has_majority(&|node| ahead.get(node).is_none_or(|shards| shards.contains(shard))) {
            return Err(unapplied(*shard));
        }
    }
    troubles.iter().for_each(|trouble| tracing::warn!("{trouble}. The other members have everything"));
    Ok(sources)
}

fn unapplied(shard: ShardId) -> anyhow::Error {
    anyhow!("the logs of shard {} hold commands that no member has applied. {START_OLD_RELEASE}", shard.0)
}

fn lacks_majority(finding: &str, troubles: &[String]) -> anyhow::Error {
    let troubles: String = troubles.iter().map(|trouble| format!("{trouble}. ")).collect();
    anyhow!(
        "{finding}, and a majority is needed. {troubles}Mount or name the directories of all members. If a majority is \
         lost for good, run `cairn admin metadata recover` with the old release. {START_OLD_RELEASE}"
    )
}

impl OldMember {
    async fn open(directory: &Path, identity: OldIdentity, budget: &KvBudget) -> Result<Self> {
        let log = directories::open(directory, METADATA)?;
        // The rows of a quarantined member may differ from those of the others.
        ensure!(identity.quarantine.is_empty(), "it is quarantined, because {}", identity.quarantine);
        let rows = RocksKv::open_read_only(&directories::engine(directory, ROWS), budget)?;
        let mut applied = BTreeMap::new();
        for hosted in &identity.shards {
            let key = [&[APPLIED_TABLE][..], &hosted.shard.to_be_bytes()].concat();
            if let Some(value) = kv::read(&rows, move |view| view.get(&key)).await?? {
                applied.insert(hosted.shard, AppliedRow::from_value(value)?);
            }
        }
        Ok(Self { directory: directory.to_owned(), identity, rows, log, applied })
    }

    /// Returns the shards in which this member's log has a needed command that the shard's source has not applied.
    async fn shards_ahead(&self, context: &Context, sources: &[Source<'_>]) -> Result<BTreeSet<ShardId>> {
        let log = StoppedLog::open(context, Arc::clone(&self.log)).await?;
        let shards = async {
            log.fault().map_or(Ok(()), |fault| Err(anyhow!(fault)))?;
            ensure!(log.generation(self.identity.node) >= self.identity.generation, "it has lost its newest records");
            let mut shards = BTreeSet::new();
            for source in sources {
                let entries = log.entries_after(source.shard, source.applied).await.context("cannot read the log")?;
                let is_needed = entries.iter().any(|entry| is_needed(&entry.payload));
                if is_needed || log.purged(source.shard) > Some(source.applied) {
                    shards.insert(source.shard);
                }
            }
            Ok(shards)
        };
        let shards = shards.await;
        log.close().await;
        shards
    }
}

/// Returns whether the conversion would lose something without this entry.
fn is_needed(payload: &PayloadRecord) -> bool {
    match payload {
        PayloadRecord::Blank(_) => false,
        // The new members may have committed commands that no member here knows.
        PayloadRecord::Membership(_) => true,
        PayloadRecord::Command(command) => !kind_of(command).is_some_and(|kind| SESSION_COMMANDS.contains(&kind)),
    }
}

fn kind_of(command: &Bytes) -> Option<u32> {
    let body = OldCommand::decode(command.clone()).ok()?.body;
    // A record leaves out a field that has its default value, which is `Noop` here.
    Some(Reader::new(body).next_tag().ok()?.unwrap_or(1))
}
