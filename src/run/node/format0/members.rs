//! Opens the old members for reading, and chooses the member from which each shard is copied.
//!
//! # Invariants
//! No acknowledged change is lost. This release cannot apply commands of format 0, so it needs rows that include every
//! committed command. A command can only be committed if a majority of the voters has it in their logs. A voter that is
//! missing here, or whose log cannot be trusted, counts as if it had the command.
//!
//! Positions in logs can be compared only within one history. The old `recover` starts a second history, and keeps no
//! list of the members that it gives up. So the members must show that they share the history of each source.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bytes::Bytes;
use cairn_catalog::rows::{RangeRow, Row};
use cairn_directories::{self as directories, METADATA, ROWS};
use cairn_metadata::{LogIdRecord, PayloadRecord, StoppedLog, StoredMembershipRecord};
use cairn_runtime::Context;
use cairn_runtime::disk::Disk;
use cairn_runtime::kv;
use cairn_runtime::production::{KvBudget, OpenDiskError, RocksKv};
use cairn_types::record::{Reader, Record, record};
use cairn_types::{Generation, NodeId, ShardId};

use super::folders::{OLD_METADATA, OLD_ROWS, has_old_folders};
use super::identity::{self, Found, OldIdentity};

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

#[derive(Default)]
pub(super) struct OldMembers {
    /// All directories with a member of format 0, usable or not.
    pub(super) directories: Vec<PathBuf>,
    pub(super) usable: Vec<OldMember>,
    /// For each of the other members, a sentence that says why it is unusable.
    troubles: Vec<String>,
    /// The directories whose member an earlier conversion has set aside.
    set_aside: Vec<PathBuf>,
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
    membership: &'a StoredMembershipRecord,
}

/// The last applied entry of each shard.
pub(super) type Positions = BTreeMap<ShardId, LogIdRecord>;

pub(super) fn positions(sources: &[Source<'_>]) -> Positions {
    sources.iter().map(|source| (source.shard, source.applied)).collect()
}

/// What the log of a member says.
struct Testimony {
    /// The shards in which the log has a needed command that the shard's source has not applied.
    shards_ahead: BTreeSet<ShardId>,
    /// The last start of each member that the log knows.
    starts: BTreeMap<NodeId, Generation>,
}

/// Opens the members in `directories`. Fails if the old release is running, or if the members do not belong together.
pub(super) async fn open(directories: &[PathBuf], budget: &KvBudget) -> Result<OldMembers> {
    let mut old = OldMembers::default();
    let mut seen: Vec<(&Path, OldIdentity)> = Vec::new();
    for directory in directories {
        let identity = match identity::read(directory) {
            Ok(Found::Old(identity)) => identity,
            Ok(Found::Nothing | Found::Later(_)) => {
                old.set_aside.extend(has_old_folders(directory).then(|| directory.clone()));
                continue;
            }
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

/// Chooses the source of each shard. Fails if the sources might lack an acknowledged change. Also returns a warning for
/// each member that could not be used.
pub(super) async fn choose_sources<'a>(
    context: &Context,
    old: &'a OldMembers,
) -> Result<(Vec<Source<'a>>, Vec<String>)> {
    let mut troubles = old.troubles.clone();
    let first =
        old.usable.first().ok_or_else(|| old.lacks_majority("no usable member of format 0 is here", &troubles))?;
    let mut sources = Vec::new();
    for hosted in &first.identity.shards {
        let source = |member: &'a OldMember| {
            let AppliedRow { applied, membership, .. } = member.applied.get(&hosted.shard)?;
            Some(Source { shard: hosted.shard, range: hosted.range.clone(), member, applied: (*applied)?, membership })
        };
        let candidates = || old.usable.iter().filter_map(source);
        let newest = candidates().max_by_key(|source| source.applied).ok_or_else(|| unapplied(hosted.shard))?;
        candidates().try_for_each(|other| check_one_history(&other, &newest))?;
        sources.push(newest);
    }

    let witnesses = trusted_logs(context, &old.usable, &positions(&sources), &mut troubles).await;
    for Source { shard, membership, .. } in &sources {
        // One set, or two during a change of the members.
        let voters = &membership.membership.voters;
        let has_majority = |counts: &dyn Fn(&NodeId) -> bool| {
            voters.iter().any(|set| 2 * set.nodes.iter().filter(|node| counts(node)).count() > set.nodes.len())
        };
        let all: BTreeSet<&NodeId> = voters.iter().flat_map(|set| &set.nodes).collect();
        if has_majority(&|node| !witnesses.contains_key(node)) {
            let here = all.iter().filter(|node| witnesses.contains_key(**node)).count();
            return Err(
                old.lacks_majority(&format!("only {here} of {} metadata members are here", all.len()), &troubles)
            );
        }
        if has_majority(&|node| witnesses.get(node).is_none_or(|log| log.shards_ahead.contains(shard))) {
            return Err(unapplied(*shard));
        }
    }
    Ok((sources, troubles.iter().map(|trouble| format!("{trouble}. The other members have everything")).collect()))
}

/// Reads the logs. Leaves out each log that may lack a command which its member has acknowledged, and adds the reason
/// to `troubles`.
async fn trusted_logs(
    context: &Context,
    members: &[OldMember],
    copied: &Positions,
    troubles: &mut Vec<String>,
) -> BTreeMap<NodeId, Testimony> {
    let mut logs = BTreeMap::new();
    for member in members {
        match member.testimony(context, members, copied).await {
            Ok(testimony) => drop(logs.insert(member.identity.node, testimony)),
            Err(error) => troubles.push(format!("The log in {} is unusable: {error:#}", member.directory.display())),
        }
    }
    let is_old_copy = |member: &&OldMember| {
        let start_in = |log: &Testimony| log.starts[&member.identity.node];
        logs.get(&member.identity.node).is_some_and(|own| logs.values().any(|other| start_in(other) > start_in(own)))
    };
    for member in members.iter().filter(is_old_copy).collect::<Vec<_>>() {
        logs.remove(&member.identity.node);
        let directory = member.directory.display();
        troubles.push(format!("{directory} is an old copy, because its member has run since"));
    }
    logs
}

/// Fails unless the rows of `newest` can have grown from those of `other`.
fn check_one_history(other: &Source<'_>, newest: &Source<'_>) -> Result<()> {
    let ids = [other, newest].map(|source| source.member.identity.node);
    if !have_parted((ids[0], other.applied, other.membership), (ids[1], newest.membership)) {
        return Ok(());
    }
    // A member that was given up still counts the survivor among its voters, but not the other way round.
    let counts = |one: &Source<'_>, node| one.membership.membership.voters.iter().any(|set| set.nodes.contains(node));
    let [one, another] = [other, newest].map(|source| source.member.directory.display());
    let finding = match (counts(other, &ids[1]), counts(newest, &ids[0])) {
        (true, false) => format!("Their voters show that {another} is the survivor, and that {one} was given up"),
        (false, true) => format!("Their voters show that {one} is the survivor, and that {another} was given up"),
        _ => "Their voters do not show which one. The survivor is the one that the old release served last".to_owned(),
    };
    bail!(
        "the members in {one} and {another} have different histories, because `cairn admin metadata recover` gave one \
         of them up. {finding}. Move the folders {METADATA} and {ROWS} of the given-up member out of its directory, \
         and try again. Without the survivor, every change since the recovery would be lost. If no member was ever \
         given up: {START_OLD_RELEASE}"
    )
}

/// Returns whether the voters that a member has applied cannot have led to those of the member `newest`.
pub(super) fn have_parted(
    (node, applied, earlier): (NodeId, LogIdRecord, &StoredMembershipRecord),
    (newest, later): (NodeId, &StoredMembershipRecord),
) -> bool {
    if earlier.log_id == later.log_id {
        return false;
    }
    // Within one history, other voters can only come from an entry behind those that `node` has applied.
    let follows = later.log_id.is_some_and(|id| id.term >= applied.term && id.index_plus_1 > applied.index_plus_1);
    // Ids rise, and a member never returns. So `newest` is a voter, or has joined later and has a higher id than the
    // voters. And while `node` is the only voter, nobody can get ahead of it.
    let voters: BTreeSet<NodeId> = earlier.membership.voters.iter().flat_map(|set| set.nodes.clone()).collect();
    let has_joined = voters.last() < Some(&newest) && voters != BTreeSet::from([node]);
    !(follows && (voters.contains(&newest) || has_joined))
}

fn unapplied(shard: ShardId) -> anyhow::Error {
    anyhow!("the logs of shard {} hold commands that no member has applied. {START_OLD_RELEASE}", shard.0)
}

impl OldMembers {
    fn lacks_majority(&self, finding: &str, troubles: &[String]) -> anyhow::Error {
        let troubles: String = troubles.iter().map(|trouble| format!("{trouble}. ")).collect();
        let set_aside: Vec<_> = self.set_aside.iter().map(|directory| directory.display().to_string()).collect();
        let advice = if set_aside.is_empty() {
            format!(
                "Mount or name the directories of all members, and if one is an old copy, copy it again. If a \
                 majority is lost for good, run `cairn admin metadata recover` with the old release. \
                 {START_OLD_RELEASE}"
            )
        } else {
            format!(
                "An earlier conversion has set aside the members in {}: mount or name the directory that it converted \
                 into. If that one is lost, and no later release has ever served this data, rename the folders \
                 {OLD_METADATA} and {OLD_ROWS} back to {METADATA} and {ROWS}, and try again. If a later release has \
                 served, these folders are out of date: use `cairn admin metadata restore`",
                set_aside.join(" and ")
            )
        };
        anyhow!("{finding}, and a majority is needed. {troubles}{advice}")
    }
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

    /// Returns whether the log has a needed command beyond `copied`. If the log is unusable, the rows decide.
    pub(super) async fn is_ahead(&self, context: &Context, copied: &Positions) -> bool {
        match self.testimony(context, &[], copied).await {
            Ok(testimony) => !testimony.shards_ahead.is_empty(),
            Err(_) => self.applied.iter().any(|(shard, row)| row.applied.as_ref() > copied.get(shard)),
        }
    }

    async fn testimony(&self, context: &Context, all: &[Self], copied: &Positions) -> Result<Testimony> {
        let log = StoppedLog::open(context, Arc::clone(&self.log)).await?;
        let testimony = async {
            log.fault().map_or(Ok(()), |fault| Err(anyhow!(fault)))?;
            ensure!(log.generation(self.identity.node) >= self.identity.generation, "it has lost its newest records");
            let mut shards = BTreeSet::new();
            for (&shard, &applied) in copied {
                let entries = log.entries_after(shard, applied).await.context("cannot read the log")?;
                let is_needed = entries.iter().any(|entry| is_needed(&entry.payload));
                if is_needed || log.purged(shard) > Some(applied) {
                    shards.insert(shard);
                }
            }
            let starts = all.iter().map(|other| (other.identity.node, log.generation(other.identity.node))).collect();
            Ok(Testimony { shards_ahead: shards, starts })
        };
        let testimony = testimony.await;
        log.close().await;
        testimony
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
