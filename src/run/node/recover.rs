//! Repairs the metadata of stopped processes after members were lost. Here a *member* is the metadata in one data
//! directory. A member holds copies of several shards. `cairn admin metadata recover` lets the last member continue
//! alone. `cairn admin metadata remove --data` gives up (permanently excludes) a single member.
//!
//! These steps are never automatic. Recovery loses any change that was stored only on the missing members, and only a
//! person can know that those members will not return. At the next start the remaining member leads all shards, and new
//! members are added. If several members remain, a shard that has lost its majority continues on one of them: the
//! member that has the newest log of that shard.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use cairn_directories as directories;
use cairn_directories::release::{self, WrongRelease};
use cairn_metadata::{
    MemberFiles, RecoveredShard, examine_member, give_up_members, preview_recovery, recover_shards, root_voters,
};
use cairn_runtime::production::{KvBudget, KvProfile, OpenDiskError};
use cairn_runtime::{Context, boxed, files};
use cairn_types::{ClusterId, NodeId, ShardId, UnixMillis};
use serde::Serialize;

use crate::format0;

const SERVER_ADVICE: &str = "start the server again: it adds new metadata members\n";

/// The last lines of a recovery's output.
const CHECK_ADVICE: &str = "Cairn deletes no data until you have run `cairn admin metadata check-restore` and \
                            `finish-restore`. If you have a backup that is newer than the changes above, restore it \
                            instead\n";

#[derive(Debug)]
struct Member {
    data_directory: PathBuf,
    cluster: ClusterId,
    node: NodeId,
    /// Shards of which the member has a complete copy. A new member lacks the shards that it is still copying.
    shards: Vec<ShardId>,
    /// The other members that this member has marked as given up.
    given_up: Vec<NodeId>,
    /// All members with an id below this one are given up too. A restore from a backup sets this id.
    given_up_below: NodeId,
    /// Why the member is quarantined, for example because its log is damaged. `None` if it is undamaged.
    quarantine: Option<String>,
    /// Whether the member is quarantined only because of its log. Unlike an old copy, it may have the newest changes.
    has_damaged_log: bool,
}

impl Member {
    /// Returns whether the member has all data shards and the root shard.
    fn has_all_shards(&self, data_shards: u32) -> bool {
        // `>`, because `data_shards` does not count the root shard.
        self.shards.len() > data_shards as usize
    }
}

/// The result of a recovery, as `--json` prints it.
#[derive(Serialize)]
pub struct Recovery {
    shards: Vec<ShardLine>,
    /// Damage in the log of the member that continues.
    faults: Vec<String>,
    /// The same result for people.
    #[serde(skip)]
    pub text: String,
}

/// A shard that continues on a single member.
#[derive(Serialize)]
struct ShardLine {
    shard: u32,
    member: u64,
    last_kept_entry: u64,
    /// The time of the last change that is kept. `None` if it is unknown.
    last_kept_change: Option<String>,
    lost_members: Vec<u64>,
    /// Whether the member was the learner of a sole voter.
    was_learner: bool,
    /// Log entries that such a voter had reported, and that the member lacks. More may be lost, also if this is 0.
    lacked_entries: u64,
}

impl ShardLine {
    fn new(member: NodeId, shard: &RecoveredShard) -> Self {
        let lost_members = shard.lost_members.iter().map(|lost| lost.0).collect();
        let last_kept_change = shard.last_change.map(|time| time.to_string());
        Self {
            shard: shard.shard.0,
            member: member.0,
            last_kept_entry: shard.last.0,
            last_kept_change,
            lost_members,
            was_learner: shard.was_learner,
            lacked_entries: shard.lacked_entries,
        }
    }
}

/// Finds the metadata member that can continue alone, recovers its directory, and says which changes are lost.
/// `data_shards` is the number of shards with which the cluster was made.
#[boxed]
pub async fn recover(context: &Context, data: &[PathBuf], data_shards: u32) -> Result<Recovery> {
    let members = members(context, data).await?;
    if let Some(survivors) = partial_survivors(&members, data_shards)? {
        return recover_each_shard(context, &survivors).await;
    }
    let survivor = survivor(&members, data_shards)?;
    let data_directory = &learner_or_voter(context, survivor, &members, data).await?.data_directory;
    let MemberFiles { disk, kv, release } = open_files(data_directory)?;
    let recovered = cairn_metadata::recover(context, disk, kv, release).await;
    let recovered = recovered.with_context(|| format!("cannot recover {}", data_directory.display()))?;
    let shards = recovered.shards.iter().map(|shard| ShardLine::new(recovered.node, shard)).collect();
    let faults = recovered.faults.iter().map(ToString::to_string).collect();
    let mut text = format!("metadata member {} of cluster {} continues alone\n", recovered.node, recovered.cluster);
    text.extend(recovered.faults.iter().map(|fault| format!("its log was damaged: {fault}\n")));
    if !recovered.faults.is_empty() {
        text += "warning: acknowledged changes behind the damage may be lost, even if only this member had them\n";
    }
    text += &describe_shards(&recovered.shards, context.clock.wall());
    let text = text + SERVER_ADVICE + CHECK_ADVICE;
    Ok(Recovery { shards, faults, text })
}

/// Returns `survivor`, unless it is a learner whose damaged voter has further entries. The learner may then be weeks
/// behind, or may lack only unacknowledged entries. So the operator must choose, by naming one of the two in `data`.
async fn learner_or_voter<'a>(
    context: &Context,
    survivor: &'a Member,
    members: &'a [Member],
    data: &[PathBuf],
) -> Result<&'a Member> {
    let preview = async |member: &Member| -> Result<Vec<RecoveredShard>> {
        Ok(preview_recovery(context, open_files(&member.data_directory)?).await?)
    };
    let is_named = |member: &Member| {
        data.iter().any(|path| std::path::absolute(path).is_ok_and(|path| path == member.data_directory))
    };
    for voter in not_given_up(members).into_iter().filter(|one| one.has_damaged_log && one.node != survivor.node) {
        let of_learner = preview(survivor).await?;
        if !of_learner.iter().any(|shard| shard.was_learner && shard.lost_members.contains(&voter.node)) {
            continue;
        }
        // A voter that cannot be read is no alternative.
        let Ok(of_voter) = preview(voter).await else { continue };
        if of_voter.len() < of_learner.len() || further_entries(&of_voter, &of_learner) == 0 {
            continue;
        }
        return match (is_named(voter), is_named(survivor)) {
            (true, false) => Ok(voter),
            (false, true) => Ok(survivor),
            _ => bail!(
                "the voter's log is damaged, but has entries that the learner lacks. If the learner was behind, these \
                 are acknowledged changes. Nothing was changed. Choose one to continue with, and name only its \
                 directory with --data:\n  the voter, {}\n  the learner, {}",
                describe_choice(voter, &of_voter, &of_learner),
                describe_choice(survivor, &of_learner, &of_voter)
            ),
        };
    }
    Ok(survivor)
}

/// Counts the log entries that `own` has and `other` lacks.
fn further_entries(own: &[RecoveredShard], other: &[RecoveredShard]) -> u64 {
    let last_of_other = |shard| other.iter().find(|theirs| theirs.shard == shard).map_or(0, |theirs| theirs.last.0);
    own.iter().map(|shard| shard.last.0.saturating_sub(last_of_other(shard.shard))).sum()
}

fn describe_choice(member: &Member, own: &[RecoveredShard], other: &[RecoveredShard]) -> String {
    let last_change = own.iter().filter_map(|shard| shard.last_change).max();
    format!(
        "member {} in {}: loses {} log entries{}; last kept change: {}",
        member.node.0,
        member.data_directory.display(),
        further_entries(other, own),
        if member.has_damaged_log { " that the learner has, and may lose any change behind the damage" } else { "" },
        last_change.map_or_else(|| "unknown".to_owned(), |time| time.to_string())
    )
}

/// Recovers from several members. Each shard that has no majority among `survivors` continues on a single one of them.
async fn recover_each_shard(context: &Context, survivors: &[&Member]) -> Result<Recovery> {
    let files = survivors.iter().map(|member| open_files(&member.data_directory)).collect::<Result<_>>()?;
    let recovered = recover_shards(context, files).await.context("recovery is unfinished: repeat the command")?;
    if recovered.alone.is_empty() {
        let voters = root_voters(context, open_files(&survivors[0].data_directory)?).await?;
        match (survivors.len(), voters) {
            (2, 3) => bail!("two of three members are here, a majority: just start, no recovery is needed"),
            _ => bail!("a majority of each shard is here: just start, no recovery is needed"),
        }
    }
    let (mut lines, mut text) = (Vec::new(), String::new());
    for (node, shards) in &recovered.alone {
        lines.extend(shards.iter().map(|shard| ShardLine::new(*node, shard)));
        let title = format!("metadata member {node} continues alone in these shards:\n");
        text.extend([title, describe_shards(shards, context.clock.wall())]);
    }
    let describe_root = |node| format!("metadata member {node} has the only copy of the root shard until the start\n");
    text.extend(recovered.root_member.map(describe_root));
    // Only `cairn server` keeps fragments beside its metadata. It removes the lost members by itself.
    if survivors.iter().all(|member| files::exists(&member.data_directory.join(directories::FRAGMENTS))) {
        text += SERVER_ADVICE;
    } else {
        text += "start the nodes of all these directories again, and then remove the lost nodes:\n";
        text.extend(recovered.given_up.iter().map(|node| format!("  cairn admin metadata remove {}\n", node.0)));
    }
    Ok(Recovery { shards: lines, faults: Vec::new(), text: text + CHECK_ADVICE })
}

pub(super) fn open_files(data_directory: &Path) -> Result<MemberFiles> {
    let disk = directories::open(data_directory, directories::METADATA)?;
    let rows = directories::engine(data_directory, directories::ROWS);
    let kv = files::open_engine(&rows, KvProfile::Metadata, &KvBudget::new(16 << 20, 16 << 20))?;
    Ok(MemberFiles { disk, kv, release: release::own() })
}

/// Says which changes of each shard are kept, and how old the newest of them is.
fn describe_shards(shards: &[RecoveredShard], now: UnixMillis) -> String {
    let age = match shards.iter().filter_map(|shard| shard.last_change).max() {
        Some(time) => format!("the last kept change is {} min old ({time})\n", now.since(time).as_secs() / 60),
        None => "the age of the last kept change is unknown here: after the start, `cairn admin status` shows it\n"
            .to_owned(),
    };
    shards.iter().map(describe_shard).chain([age]).chain(describe_learner(shards)).collect()
}

/// Says what a learner knows about its lag; `None` if the member was a voter. A learner can never be sure that nothing
/// is lost: its voter may have gone on alone without being able to tell it, even after a clean stop of both.
fn describe_learner(shards: &[RecoveredShard]) -> Option<String> {
    let of_learner = || shards.iter().filter(|shard| shard.was_learner);
    of_learner().next()?;
    let loss = match of_learner().map(|shard| shard.lacked_entries).sum::<u64>() {
        0 => "this member was the learner. It has every change that was acknowledged while it was in step\n\
              warning: if the voter went on alone, because this member was missing, slow or full, those changes are \
              lost. This member has no record of that, but cannot rule it out\n"
            .to_owned(),
        lacked => format!(
            "warning: this member was the learner, and was behind. The voter had gone on alone, so acknowledged \
             changes are lost: at least {lacked} log entries\n"
        ),
    };
    Some(loss + "never start the old voter without this member: it would serve its old metadata\n")
}

fn describe_shard(shard: &RecoveredShard) -> String {
    let lost: Vec<String> = shard.lost_members.iter().map(ToString::to_string).collect();
    let later = match lost.is_empty() {
        true => String::new(),
        false => format!("; later changes are lost if only member {} had them", lost.join(" and ")),
    };
    format!(
        "  shard {}: changes up to log entry {}{} are kept{later}\n",
        shard.shard,
        shard.last,
        shard.last_change.map(|time| format!(" ({time})")).unwrap_or_default(),
    )
}

/// Marks `member` as given up in the directories of all other members. They reject it from now on, and the server
/// replaces it at the next start.
#[boxed]
pub async fn remove(context: &Context, data: &[PathBuf], member: NodeId) -> Result<()> {
    let members = members(context, data).await?;
    for other in remaining_members(&members, member)? {
        let disk = directories::open(&other.data_directory, directories::METADATA)?;
        give_up_members(&disk, &[member]).await.context("cannot record that the member is given up")?;
    }
    Ok(())
}

/// Reads the members in these directories. A member that cannot be read is reported and skipped.
async fn members(context: &Context, data: &[PathBuf]) -> Result<Vec<Member>> {
    let mut members = Vec::new();
    // The directory of a metadata node has the same layout as a data directory of `cairn server`.
    for data_directory in &with_added_directories(data) {
        match member(context, data_directory).await {
            Err(_) if format0::is_due(data_directory) => format0::refuse(data_directory)?,
            Ok(member) => members.extend(member),
            Err(error) if matches!(error.downcast_ref(), Some(OpenDiskError::InUse { .. })) => return Err(error),
            Err(error) if error.is::<WrongRelease>() => return Err(error),
            Err(error) => eprintln!("the metadata in {} cannot be read: {error:#}", data_directory.display()),
        }
    }
    if members.is_empty() {
        bail!(
            "none of these directories contains a metadata member: name all directories of the server with --data. \
             If all members are lost for good, use a backup: `cairn admin metadata restore`"
        );
    }
    Ok(members)
}

/// Returns the directories in `data`, plus those that were added with `cairn admin disk add`. An added directory may
/// hold a member too.
pub(super) fn with_added_directories(data: &[PathBuf]) -> BTreeSet<PathBuf> {
    let added = data.iter().flat_map(|directory| directories::added_directories(directory).unwrap_or_default());
    added.chain(data.iter().filter_map(|directory| std::path::absolute(directory).ok())).collect()
}

async fn member(context: &Context, data_directory: &Path) -> Result<Option<Member>> {
    release::check_directory(data_directory)?;
    if !directories::has_metadata(data_directory)? {
        return Ok(None);
    }
    let disk = directories::open(data_directory, directories::METADATA)?;
    let stopped = examine_member(context, disk).await?;
    Ok(stopped.map(|stopped| Member {
        has_damaged_log: stopped.quarantine.is_some() && stopped.identity.quarantine.is_empty(),
        data_directory: data_directory.to_owned(),
        cluster: stopped.identity.cluster,
        node: stopped.identity.node,
        shards: stopped.copied,
        given_up: stopped.identity.given_up,
        given_up_below: stopped.identity.given_up_below,
        quarantine: stopped.quarantine,
    }))
}

/// Filters out every member that another member has marked as given up.
fn not_given_up(members: &[Member]) -> Vec<&Member> {
    let given_up: BTreeSet<NodeId> = members.iter().flat_map(|member| &member.given_up).copied().collect();
    let first = members.iter().map(|member| member.given_up_below).max().unwrap_or_default();
    members.iter().filter(|member| member.node >= first && !given_up.contains(&member.node)).collect()
}

/// Decides whether the recovery must combine the shards of several members. If so, returns the undamaged members, and
/// fails if some shard is on none of them. Otherwise returns `None`, and [`survivor`] then chooses a single member.
fn partial_survivors(members: &[Member], data_shards: u32) -> Result<Option<Vec<&Member>>> {
    let mut present = not_given_up(members);
    if present.is_empty()
        || (present.iter().any(|member| member.has_all_shards(data_shards)) && !should_combine(&present, data_shards))
    {
        return Ok(None);
    }
    present.retain(|member| member.quarantine.is_none());
    let nodes: BTreeSet<NodeId> = present.iter().map(|member| member.node).collect();
    ensure!(
        nodes.len() == present.len() && present.iter().all(|member| member.cluster == present[0].cluster),
        "these directories hold one node twice, or nodes of different clusters: correct --data"
    );
    let shards: BTreeSet<&ShardId> = present.iter().flat_map(|member| &member.shards).collect();
    ensure!(
        shards.len() > data_shards as usize,
        "the undamaged members here have only {} of {} shards: name the directories of all remaining metadata nodes \
         with --data, or bring a missing node back. Otherwise use a backup: `cairn admin metadata restore`",
        shards.len(),
        data_shards + 1
    );
    Ok(Some(present))
}

/// Returns whether to combine the shards of the undamaged members. That is useful even if one member has all shards,
/// because the others might have newer changes. At least two undamaged members must have shards, and together they must
/// have all shards. Whether they are a majority depends on the voters of each shard, which `recover_shards` reads.
fn should_combine(present: &[&Member], data_shards: u32) -> bool {
    let usable = || present.iter().filter(|member| member.quarantine.is_none() && !member.shards.is_empty());
    let shards: BTreeSet<&ShardId> = usable().flat_map(|member| &member.shards).collect();
    usable().count() >= 2 && shards.len() > data_shards as usize
}

/// Chooses the member that continues alone. Normally this is the only undamaged member that has shards. A damaged
/// member is chosen only if it is the sole candidate.
fn survivor(members: &[Member], data_shards: u32) -> Result<&Member> {
    let present = not_given_up(members);
    let candidates: Vec<&Member> =
        present.iter().copied().filter(|member| member.has_all_shards(data_shards)).collect();
    let usable: Vec<&Member> = candidates.iter().copied().filter(|member| member.quarantine.is_none()).collect();
    match (usable.as_slice(), candidates.as_slice()) {
        ([one], _) | ([], [one]) => Ok(*one),
        ([], []) => {
            bail!("all metadata members in these directories were given up: mount the disk of the member that was kept")
        }
        ([], damaged) => {
            let why = |member: &&Member| {
                let reason = member.quarantine.as_deref().unwrap_or_default();
                format!("\n  member {} in {}: {reason}", member.node.0, member.data_directory.display())
            };
            let list: String = damaged.iter().map(why).collect();
            bail!(
                "all metadata members are damaged. Choose one to continue with, and name only its directory with \
                 --data:{list}"
            )
        }
        (_, _) => unreachable!("several undamaged members are combined"),
    }
}

/// Returns the members other than `member`. Fails if fewer than two of them can be used.
fn remaining_members(members: &[Member], member: NodeId) -> Result<Vec<&Member>> {
    let others: Vec<&Member> = not_given_up(members).into_iter().filter(|other| other.node != member).collect();
    let usable = others.iter().filter(|other| other.quarantine.is_none()).count();
    if usable < 2 {
        bail!(
            "only {usable} of the other metadata members can be used, and two are needed. Mount the missing disks and \
             try again. If they are lost for good, run `cairn admin metadata recover --data …`"
        );
    }
    Ok(others)
}

#[cfg(test)]
mod tests {
    use cairn_metadata::limits::DATA_SHARDS;
    use cairn_types::LogIndex;

    use super::{
        ClusterId, Member, NodeId, RecoveredShard, ShardId, describe_learner, partial_survivors, remaining_members,
        survivor,
    };

    fn member(node: u64, quarantine: Option<&str>) -> Member {
        let data_directory = format!("/d{node}").into();
        Member {
            data_directory,
            cluster: ClusterId::default(),
            node: NodeId(node),
            shards: (0..9).map(ShardId).collect(),
            given_up: Vec::new(),
            given_up_below: NodeId(0),
            quarantine: quarantine.map(str::to_owned),
            has_damaged_log: quarantine.is_some(),
        }
    }

    #[test]
    fn the_only_usable_member_is_chosen_as_the_survivor() {
        let damaged = || member(2, Some("its log is damaged"));
        let chosen = |members: &[Member]| {
            survivor(members, DATA_SHARDS).map(|member| member.node.0).map_err(|error| error.to_string())
        };
        assert_eq!(chosen(&[member(1, None)]), Ok(1));
        assert_eq!(chosen(&[member(1, None), damaged(), member(3, Some("its disk is damaged"))]), Ok(1));
        assert_eq!(chosen(&[damaged()]), Ok(2), "the only member goes on, even if it is damaged");
        assert!(chosen(&[damaged(), damaged()]).unwrap_err().contains("member 2 in /d2: its log is damaged"));
    }

    #[test]
    fn members_that_lack_shards_go_on_only_if_they_have_all_shards_between_them() {
        let first = || Member { shards: (0..6).map(ShardId).collect(), ..member(1, None) };
        let rest = |member| Member { shards: (4..9).map(ShardId).collect(), ..member };
        let refusal = |members: &[Member]| partial_survivors(members, DATA_SHARDS).unwrap_err().to_string();
        assert!(refusal(&[first()]).contains("only 6 of 9 shards"));
        assert!(refusal(&[first(), rest(member(2, Some("damaged")))]).contains("only 6 of 9 shards"));
        assert!(refusal(&[first(), rest(member(1, None))]).contains("one node twice"));
        assert_eq!(partial_survivors(&[first(), rest(member(2, None))], DATA_SHARDS).unwrap().unwrap().len(), 2);
        let combined =
            |members: &[Member]| partial_survivors(members, DATA_SHARDS).unwrap().map(|survivors| survivors.len());
        assert_eq!(combined(&[first(), member(2, None)]), Some(2), "the member with all shards may lag");
        assert_eq!(combined(&[first(), rest(member(2, None)), member(3, Some("damaged"))]), Some(2));
        assert_eq!(combined(&[member(1, None), member(3, None)]), Some(2), "two of five voters are no majority");
        assert_eq!(combined(&[member(2, None)]), None);
        assert_eq!(combined(&[first(), member(3, Some("damaged"))]), None);
    }

    #[test]
    fn a_member_that_still_copies_is_neither_chosen_nor_part_of_a_majority() {
        let copying = || Member { shards: vec![ShardId::ROOT], ..member(4, None) };
        assert_eq!(survivor(&[copying(), member(1, None)], DATA_SHARDS).unwrap().node, NodeId(1));
        assert_eq!(survivor(&[copying(), member(1, Some("damaged"))], DATA_SHARDS).unwrap().node, NodeId(1));
        let leaving = Member { shards: (1..9).map(ShardId).collect(), ..member(3, None) };
        let members = [copying(), leaving, member(1, None)];
        assert_eq!(partial_survivors(&members, DATA_SHARDS).unwrap().unwrap().len(), 3, "their logs decide");
    }

    #[test]
    fn a_member_that_was_given_up_neither_goes_on_nor_is_counted() {
        let survived = Member { given_up: vec![NodeId(2), NodeId(3)], ..member(1, None) };
        let all = [survived, member(2, None), member(3, None)];
        assert_eq!(survivor(&all, DATA_SHARDS).map(|member| member.node.0).map_err(drop), Ok(1));
        assert!(remaining_members(&all, NodeId(2)).is_err());
    }

    #[test]
    fn a_learner_never_promises_that_nothing_is_lost() {
        let said = |was_learner, lacked_entries| {
            let shard = RecoveredShard {
                shard: ShardId::ROOT,
                last: LogIndex(9),
                last_change: None,
                lost_members: vec![NodeId(1)],
                was_learner,
                lacked_entries,
            };
            describe_learner(&[shard.clone(), shard])
        };
        assert_eq!(said(false, 0), None);
        assert!(said(true, 0).unwrap().contains("cannot rule it out"));
        assert!(said(true, 3).unwrap().contains("acknowledged changes are lost: at least 6 log entries"));
    }

    #[test]
    fn a_member_is_given_up_only_if_two_others_can_be_used() {
        let all = [member(1, None), member(2, Some("damaged")), member(3, None)];
        assert_eq!(remaining_members(&all, NodeId(2)).map(|others| others.len()).map_err(drop), Ok(2));
        let refused = remaining_members(&all, NodeId(1)).map(drop).map_err(|error| error.to_string());
        assert!(refused.unwrap_err().contains("cairn admin metadata recover"));
    }
}
