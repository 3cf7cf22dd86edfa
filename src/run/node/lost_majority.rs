//! Finds out whether too many metadata members are gone, and words the one command that continues without them.
//!
//! The advice is never carried out automatically: only a person knows whether the missing members will return.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use cairn_directories::shell_file::quoted;
use cairn_metadata::{NodeStatus, ShardCopy};
use cairn_runtime::Instant;
use cairn_types::ShardId;

/// The way to go on after too many members are gone.
#[derive(PartialEq, Debug)]
enum Remedy<'a> {
    /// Recover from these members.
    Recover(Vec<&'a NodeStatus>),
    /// Some shard has no copy left.
    Restore,
}

/// The parts of a `cairn server` that the command depends on.
pub(crate) struct ServerPlaces<'a> {
    /// Each usable data directory, with the status of its member if it has one. An empty directory is listed too. If
    /// its disk is mounted before the command runs, the command then finds the member and refuses.
    pub(crate) directories: &'a BTreeMap<PathBuf, Option<NodeStatus>>,
    /// The setting `cluster-key-file`.
    pub(crate) key_file: Option<&'a PathBuf>,
}

/// Returns the advice for a `cairn server`; `None` if each shard has a majority.
pub(crate) fn server_advice(places: &ServerPlaces<'_>, data_shards: u32) -> Option<String> {
    let members: Vec<&NodeStatus> = places.directories.values().flatten().collect();
    let data = |is_named: &dyn Fn(&NodeStatus) -> bool| {
        let named = places.directories.iter().filter(|(_, member)| member.as_ref().is_none_or(is_named));
        data_arguments(&named.map(|(path, _)| path.display().to_string()).collect::<Vec<_>>())
    };
    let start = "Only if the members are lost for good, stop the server and run";
    Some(match remedy(&members, data_shards)? {
        Remedy::Recover(survivors) => {
            // A damaged member continues only if it is named alone. Beside sound members, the command reads the
            // damaged ones too: a damaged voter may be far ahead of its learner.
            let is_named = |member: &NodeStatus| {
                survivors.iter().any(|survivor| survivor.node == member.node || survivor.quarantine.is_empty())
            };
            let data = data(&is_named);
            format!("{start} `cairn admin metadata recover {data}`")
        }
        Remedy::Restore => {
            let key =
                places.key_file.map(|file| format!(" --cluster-key-file {}", quoted(&file.display().to_string())));
            let replace = if members.is_empty() { "" } else { " --replace" };
            format!(
                "No whole copy of the metadata is left. {start} `cairn admin metadata restore {}{}{replace}`. It takes \
                 the newest automatic backup on these disks, unless you name another file",
                data(&|_| true),
                key.unwrap_or_default()
            )
        }
    })
}

/// Returns the advice for a cluster in which `members` are the metadata nodes that answer. Returns `None` if each shard
/// has a majority, or if the answers are too few or too old to tell.
pub(crate) fn cluster_advice(members: &[&NodeStatus], data_shards: u32) -> Option<String> {
    let first = members.first().filter(|_| members.iter().all(|member| !member.directory.is_empty()))?;
    let start = "too few metadata nodes run: start the missing ones. Only if they are lost for good, stop all \
                 remaining metadata nodes";
    let alone = |member: &NodeStatus| {
        let data = data_arguments(std::slice::from_ref(&member.directory));
        let caution = quarantined_voter(member, members).map(|voter| {
            format!(
                ". But if this learner was behind, {} has newer changes: see \"Two disks, or two metadata nodes\" in \
                 docs/operate/metadata.md first",
                label(voter)
            )
        });
        let caution = caution.unwrap_or_default();
        format!("{start}, and run `cairn admin metadata recover {data}` on the machine of {}{caution}", label(member))
    };
    Some(match remedy(members, data_shards)? {
        Remedy::Recover(survivors) => match newest_in_all_shards(&survivors) {
            Some(member) => alone(member),
            None => format!("{start}, {}", combined(&survivors)),
        },
        Remedy::Restore => format!(
            "{start}. Some shard has no copy left, so run `cairn admin metadata restore BACKUP-FILE {} --name {} \
             --cluster-key-file KEY-FILE --replace` on the machine of {}",
            data_arguments(std::slice::from_ref(&first.directory)),
            if first.name.is_empty() { "NAME".to_owned() } else { quoted(&first.name) },
            label(first)
        ),
    })
}

/// Returns the sole voter of `learner`, if that voter answers but is quarantined.
fn quarantined_voter<'a>(learner: &NodeStatus, members: &[&'a NodeStatus]) -> Option<&'a NodeStatus> {
    let is_sole_voter = |node| learner.copies.iter().flat_map(|copy| &copy.voters).any(|set| set.nodes == [node]);
    members
        .iter()
        .copied()
        .find(|one| one.node != learner.node && !one.quarantine.is_empty() && is_sole_voter(one.node))
}

/// Returns the name in the node's certificate. A node leaves that name out when it answers its own process.
fn label(member: &NodeStatus) -> String {
    if member.name.is_empty() { format!("node {}", member.node.0) } else { member.name.clone() }
}

/// Words the recovery from several nodes. Their directories keep their paths, unless two have the same.
fn combined(survivors: &[&NodeStatus]) -> String {
    let paths: BTreeSet<&String> = survivors.iter().map(|member| &member.directory).collect();
    let place = |member: &&NodeStatus| match paths.len() == survivors.len() {
        true => member.directory.clone(),
        false => format!("/mnt/metadata{}", member.node.0),
    };
    let mount = |member: &&NodeStatus| format!("{} of {} at {}", member.directory, label(member), place(member));
    format!(
        "mount their directories on one machine ({}), and run `cairn admin metadata recover {}` there",
        survivors.iter().map(mount).collect::<Vec<_>>().join(", "),
        data_arguments(&survivors.iter().map(place).collect::<Vec<_>>())
    )
}

/// Decides how to go on. Returns `None` if each shard has a majority among `members`.
fn remedy<'a>(members: &[&'a NodeStatus], data_shards: u32) -> Option<Remedy<'a>> {
    let is_given_up = |one: &NodeStatus| {
        members.iter().any(|other| one.node < other.given_up_below || other.given_up.contains(&one.node))
    };
    let present = members.iter().copied().filter(|member| !is_given_up(member));
    let (sound, damaged): (Vec<&NodeStatus>, Vec<&NodeStatus>) = present.partition(|one| one.quarantine.is_empty());
    let shards = shards_of(&sound);
    // `>`, because `data_shards` does not count the root shard.
    if shards.len() > data_shards as usize {
        return shards.iter().any(|shard| !has_majority(&sound, *shard)).then_some(Remedy::Recover(sound));
    }
    let whole = damaged.into_iter().filter(|member| member.copies.len() > data_shards as usize);
    let entries = |member: &&NodeStatus| {
        member.copies.iter().filter_map(|copy| copy.last).map(|last| u128::from(last.index_plus_1)).sum::<u128>()
    };
    Some(whole.max_by_key(entries).map_or(Remedy::Restore, |member| Remedy::Recover(vec![member])))
}

fn shards_of(members: &[&NodeStatus]) -> BTreeSet<ShardId> {
    members.iter().flat_map(|member| &member.copies).map(|copy| copy.shard).collect()
}

fn copy_of(member: &NodeStatus, shard: ShardId) -> Option<&ShardCopy> {
    member.copies.iter().find(|copy| copy.shard == shard)
}

fn newest_copy<'a>(members: &[&'a NodeStatus], shard: ShardId) -> Option<&'a ShardCopy> {
    members.iter().filter_map(|member| copy_of(member, shard)).max_by_key(|copy| copy.last)
}

/// Returns whether `members` are a majority of the voters that the newest copy of `shard` names. Also returns `true`
/// while these voters are unknown.
fn has_majority(members: &[&NodeStatus], shard: ShardId) -> bool {
    let holders: BTreeSet<_> = members.iter().filter(|one| copy_of(one, shard).is_some()).map(|one| one.node).collect();
    let mut sets = newest_copy(members, shard).into_iter().flat_map(|copy| &copy.voters).map(|set| &set.nodes);
    sets.all(|set| set.is_empty() || 2 * set.iter().filter(|voter| holders.contains(voter)).count() > set.len())
}

/// Returns a survivor to which the others can add nothing. If any shard still has a majority, its logs may yet change,
/// and then only a sole survivor counts.
fn newest_in_all_shards<'a>(survivors: &[&'a NodeStatus]) -> Option<&'a NodeStatus> {
    if let [only] = survivors {
        return Some(*only);
    }
    let shards = shards_of(survivors);
    let is_newest = |member: &NodeStatus, shard: ShardId| {
        !has_majority(survivors, shard)
            && copy_of(member, shard).map(|copy| copy.last) == newest_copy(survivors, shard).map(|copy| copy.last)
    };
    survivors.iter().copied().find(|member| shards.iter().all(|shard| is_newest(member, *shard)))
}

/// Returns the `--data` arguments for these directories, quoted for a shell.
fn data_arguments(paths: &[String]) -> String {
    let patterns = as_range(paths).map_or_else(|| paths.to_vec(), |range| vec![range]);
    patterns.iter().map(|pattern| format!("--data {}", quoted(pattern))).collect::<Vec<_>>().join(" ")
}

/// Returns a pattern such as `/srv/disk{1...6}` if it names exactly these paths, and they are more than one.
fn as_range(paths: &[String]) -> Option<String> {
    let stem = paths.first().filter(|_| paths.len() > 1)?.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let number = |path: &String| {
        let digits = path.strip_prefix(stem)?;
        digits.parse::<u64>().ok().filter(|number| number.to_string() == digits)
    };
    let numbers: BTreeSet<u64> = paths.iter().map(number).collect::<Option<_>>()?;
    let first = numbers.first()?;
    let last = numbers.last()?;
    (last - first == numbers.len() as u64 - 1).then(|| format!("{stem}{{{first}...{last}}}"))
}

/// A message that is shown only after it has stayed the same for a while. Members that are just starting or being
/// opened again must not look lost.
#[derive(Default)]
pub(crate) struct SteadyMessage {
    latest: Option<(String, Instant)>,
    is_shown: bool,
}

impl SteadyMessage {
    /// Notes the present message. Returns it once, when it has been the same for `patience`.
    pub(crate) fn note(&mut self, message: Option<String>, now: Instant, patience: Duration) -> Option<String> {
        if self.latest.as_ref().map(|(latest, _)| latest) != message.as_ref() {
            *self = Self { latest: message.map(|message| (message, now)), is_shown: false };
        }
        let (message, _) = self.latest.as_ref().filter(|(_, since)| !self.is_shown && now >= *since + patience)?;
        self.is_shown = true;
        Some(message.clone())
    }

    pub(crate) fn shown(&self) -> Option<String> {
        self.latest.as_ref().filter(|_| self.is_shown).map(|(message, _)| message.clone())
    }
}

#[cfg(test)]
mod tests {
    use cairn_metadata::{LogIdRecord, VoterSet};
    use cairn_types::NodeId;

    use super::{NodeStatus, ServerPlaces, ShardCopy, ShardId, cluster_advice, data_arguments, server_advice};

    /// Returns a member of the root shard and of one data shard, whose logs end at `last`.
    fn member(node: u64, voters: &[u64], last: [u64; 2]) -> NodeStatus {
        let copy = |(shard, index_plus_1)| ShardCopy {
            shard: ShardId(shard),
            last: Some(LogIdRecord { term: 1, index_plus_1 }),
            voters: vec![VoterSet { nodes: voters.iter().copied().map(NodeId).collect() }],
            ..ShardCopy::default()
        };
        NodeStatus {
            node: NodeId(node),
            name: format!("m{node}"),
            directory: "/var/meta".to_owned(),
            copies: (0..).zip(last).map(copy).collect(),
            ..NodeStatus::default()
        }
    }

    fn damaged(member: NodeStatus) -> NodeStatus {
        NodeStatus { quarantine: "its log is damaged".to_owned(), ..member }
    }

    /// Returns the command for a server whose directories /d1, /d2 and so on hold these members.
    fn command<const DISKS: usize>(members: [Option<NodeStatus>; DISKS]) -> Option<String> {
        let directories = (1..).map(|number| format!("/d{number}").into()).zip(members).collect();
        let advice = server_advice(&ServerPlaces { directories: &directories, key_file: None }, 1)?;
        Some(advice.split('`').nth(1).unwrap().strip_prefix("cairn admin metadata ").unwrap().to_owned())
    }

    #[test]
    fn a_server_is_told_to_recover_only_if_a_shard_lacks_its_majority() {
        let of = |node, voters: &[u64]| Some(member(node, voters, [9, 9]));
        assert_eq!(command([of(1, &[1]), None]), None, "the voter goes on without its learner");
        assert_eq!(command([None, of(2, &[1])]).unwrap(), "recover --data '/d{1...2}'");
        assert_eq!(command([of(1, &[1, 2, 3]), of(2, &[1, 2, 3]), None]), None);
        let five = [1, 2, 3, 4, 5];
        assert_eq!(command([None, of(2, &five), None, of(4, &five)]).unwrap(), "recover --data '/d{1...4}'");
        assert_eq!(command([None, of(2, &five), of(3, &five), of(4, &five)]), None);
    }

    #[test]
    fn a_damaged_member_is_named_alone_only_if_nothing_better_is_left() {
        let broken = |node, last| Some(damaged(member(node, &[], [last, last])));
        assert_eq!(command([broken(1, 9), Some(member(2, &[1], [5, 5]))]).unwrap(), "recover --data '/d{1...2}'");
        let of_cluster = cluster_advice(&[&broken(1, 9).unwrap(), &member(2, &[1], [5, 5])], 1).unwrap();
        assert!(of_cluster.contains("on the machine of m2. But if this learner was behind, m1 has newer changes"));
        assert_eq!(command([broken(1, 9), broken(2, 5)]).unwrap(), "recover --data /d1");
    }

    #[test]
    fn a_server_without_a_whole_copy_is_told_to_restore() {
        assert_eq!(command([None, None]).unwrap(), "restore --data '/d{1...2}'");
        let mut copying = member(2, &[1], [9, 9]);
        copying.copies.pop();
        assert_eq!(command([None, Some(copying)]).unwrap(), "restore --data '/d{1...2}' --replace");
    }

    #[test]
    fn a_cluster_recovers_on_one_machine_if_the_other_survivors_have_nothing_newer() {
        let five = [1, 2, 3, 4, 5];
        let advice = |last| cluster_advice(&[&member(1, &five, [9, 9]), &member(2, &five, last)], 1).unwrap();
        assert!(advice([9, 10]).ends_with("`cairn admin metadata recover --data /var/meta` on the machine of m2"));
        assert!(advice([8, 10]).contains("/var/meta of m2 at /mnt/metadata2"));
        assert!(advice([8, 10]).contains("`cairn admin metadata recover --data '/mnt/metadata{1...2}'`"));
        let earlier_release = NodeStatus { node: NodeId(2), ..NodeStatus::default() };
        assert_eq!(cluster_advice(&[&member(1, &[1, 2, 3], [9, 9]), &earlier_release], 1), None);
    }

    #[test]
    fn directories_can_be_pasted_into_a_shell() {
        let data = |paths: &[&str]| data_arguments(&paths.iter().map(|path| (*path).to_owned()).collect::<Vec<_>>());
        assert_eq!(data(&["/d10", "/d8", "/d9"]), "--data '/d{8...10}'");
        assert_eq!(data(&["/d1", "/d3"]), "--data /d1 --data /d3");
        assert_eq!(data(&["/d01", "/d02"]), "--data /d01 --data /d02");
        assert_eq!(data(&["/my disk", "/it's"]), r"--data '/my disk' --data '/it'\''s'");
    }
}
