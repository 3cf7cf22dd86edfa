//! Lists everything on the status page that an operator must act on.
//!
//! `cairn admin status` prints this list, `cairn admin status --check` fails if the list has a problem, and the metric
//! `cairn_problems` counts the problems. So when that metric triggers an alert, the command shows the cause.

#[cfg(test)]
mod alerts;

use std::collections::{BTreeMap, BTreeSet};

use cairn_jobs::{Problem, ProblemKind};
use cairn_text::output::gib;

use super::may_fail;
use super::procedures::JobLine;
use super::status::{DiskLine, NodeLine, PoolLine, ShardLine, StatusPage};

/// A disk with a smaller share of free space is nearly full, as in the alert `CairnDiskNearlyFull`.
const FREE_PERCENT_MIN: u64 = 15;

/// Lists the problems and notices of a page, the most basic ones first.
pub(crate) fn problems(page: &StatusPage) -> Vec<Problem> {
    let nodes = page.nodes.iter().filter_map(|line| of_emptied_node(line).or_else(|| of_node(line)));
    let disks = page.disks.iter().filter_map(of_disk);
    let shards = page.shards.iter().filter_map(of_shard).chain(page.diverged_shards.iter().copied().map(of_divergence));
    nodes
        .chain(disks)
        .chain(shards)
        .chain(page.lost_majority.clone().map(|advice| problem(ProblemKind::ShardWithoutLeader, advice)))
        .chain(of_members(page))
        .chain(of_catching_up(page))
        .chain(of_two_members(page))
        .chain(of_redundancy(page).or_else(|| of_obstacles(page)))
        .chain(page.pools.iter().filter_map(of_pool))
        .chain(may_fail::problems(page))
        .chain(of_slow_devices(page))
        .chain(of_restore(page))
        .chain(page.jobs.iter().filter_map(of_job))
        .chain(unknowns(page))
        .chain(page.disks.iter().filter_map(of_nearly_full_disk))
        .chain(page.reported.iter().cloned())
        .collect()
}

fn problem(kind: ProblemKind, text: String) -> Problem {
    Problem::new(kind, text)
}

fn of_node(line: &NodeLine) -> Option<Problem> {
    let NodeLine { node, name, .. } = line;
    let text = || match line.address.is_empty() {
        true => format!(
            "node {node} ({name}) does not run inside the server: mount its disk. If the disk is lost for good, \
             replace the disk"
        ),
        false => format!("node {node} ({name}) does not answer: start it, or check its network and its certificate"),
    };
    (!line.up).then(|| problem(ProblemKind::NodeDown, text()))
}

/// Reports a metadata node at whose address another one answers, because its directory was emptied.
fn of_emptied_node(line: &NodeLine) -> Option<Problem> {
    let NodeLine { node, name, address, .. } = line;
    let remove = format!("`cairn admin metadata remove {node}` and `cairn admin node remove {node}`");
    let text = match line.answers_as? {
        0 => format!(
            "node {node} ({name}) runs with an empty directory: mount its disk and restart it. If its data is lost for \
             good, run `cairn admin metadata add {address}`, then {remove}"
        ),
        new => format!("node {node} ({name}) has been replaced by node {new}: run {remove}"),
    };
    Some(problem(ProblemKind::NodeDown, text))
}

fn of_disk(line: &DiskLine) -> Option<Problem> {
    let name = format!("disk {} on node {}", line.disk, line.node);
    if line.missing_bytes > 0 && !matches!(line.state.as_str(), "fenced" | "failed") {
        let missing = gib(line.missing_bytes);
        let text = format!("{name} is full: it takes no new data until {missing} GiB more are free");
        return Some(problem(ProblemKind::DiskFull, text));
    }
    match line.state.as_str() {
        "down" => {
            Some(problem(ProblemKind::DiskDown, format!("{name} cannot be reached, because its node does not answer")))
        }
        "missing" => {
            let text = format!(
                "{name} is missing at {}: mount it, and it is used again. If it is lost for good, mount an empty disk \
                 there and run `cairn admin disk replace {}`",
                line.directory, line.disk
            );
            Some(problem(ProblemKind::DiskMissing, text))
        }
        "failed" => {
            let text = format!(
                "{name} cannot be read: mount an empty disk in its place, and run `cairn admin disk replace {}`",
                line.disk
            );
            Some(problem(ProblemKind::DiskMissing, text))
        }
        "fenced" => {
            let text = format!(
                "{name} has failed to write or sync data and now only serves reads: replace it, or fix the \
                 cause and run `cairn admin disk admit {}`",
                line.disk
            );
            Some(problem(ProblemKind::DiskFenced, text))
        }
        _ => None,
    }
}

/// Skips a full disk, because `of_disk` reports it.
fn of_nearly_full_disk(line: &DiskLine) -> Option<Problem> {
    let is_short = line.free_bytes < line.capacity_bytes / 100 * FREE_PERCENT_MIN;
    let text = || {
        let DiskLine { disk, node, .. } = line;
        let free = gib(line.free_bytes);
        format!(
            "disk {disk} on node {node} has less than {FREE_PERCENT_MIN} % free ({free} GiB): add disks, or delete data"
        )
    };
    (is_short && line.state == "active" && line.missing_bytes == 0)
        .then(|| problem(ProblemKind::DiskNearlyFull, text()))
}

fn of_pool(line: &PoolLine) -> Option<Problem> {
    let PoolLine { class, geometry, across, .. } = line;
    let text = format!(
        "the pool of {class} ({geometry} across {across}) can lose objects with a single disk or node: give it more \
         disks and nodes, or change it with `cairn admin class set`"
    );
    line.is_fragile.then(|| problem(ProblemKind::BelowFullRedundancy, text))
}

fn of_job(line: &JobLine) -> Option<Problem> {
    let name = &line.name;
    let text = if line.lacks_replicator() {
        format!(
            "the job {name} has work, but no replicator runs: start `cairn replicator`. Lifecycle rules, inventories, \
             tiers, events, journals, migrations and replication need one"
        )
    } else if line.is_paused() {
        format!("the job {name} is paused and overdue: run `cairn admin job resume {name}`")
    } else {
        format!("the job {name} is overdue: `cairn admin job list` shows its last error")
    };
    line.overdue.then(|| problem(ProblemKind::JobOverdue, text))
}

fn of_shard(line: &ShardLine) -> Option<Problem> {
    let text = || {
        format!("shard {} has no leader: start the missing metadata nodes, more than half of them must run", line.shard)
    };
    line.leader.is_none().then(|| problem(ProblemKind::ShardWithoutLeader, text()))
}

fn of_divergence(shard: u32) -> Problem {
    let text =
        format!("the members of shard {shard} have different rows: see \"Members differ\" in docs/operate/metadata.md");
    problem(ProblemKind::MetadataMember, text)
}

/// Reports failed metadata members, once per node and reason instead of once per shard. Skips members on nodes that are
/// down, because `of_node` already reports those nodes.
fn of_members(page: &StatusPage) -> Vec<Problem> {
    let mut failed: BTreeMap<(u64, &str), usize> = BTreeMap::new();
    for member in page.shards.iter().flat_map(|shard| &shard.members) {
        if let Some(failure) = &member.failure
            && !page.nodes.iter().any(|node| node.node == member.node && !node.up)
        {
            *failed.entry((member.node, failure)).or_default() += 1;
        }
    }
    let text = |((node, failure), shards): ((u64, &str), usize)| {
        let all = page.shards.len();
        format!(
            "metadata member {node} takes no part in {shards} of {all} shards: {failure}. Mount its disk, or start \
             its node again. If that does not help, replace the member"
        )
    };
    failed.into_iter().map(|failed| problem(ProblemKind::MetadataMember, text(failed))).collect()
}

fn of_catching_up(page: &StatusPage) -> Vec<Problem> {
    let members = page.shards.iter().flat_map(|shard| &shard.members);
    let nodes: BTreeSet<u64> = members.filter(|member| member.is_catching_up).map(|member| member.node).collect();
    let text = |node| format!("metadata member {node} is catching up: wait before you stop another node");
    nodes.into_iter().map(|node| problem(ProblemKind::MetadataMember, text(node))).collect()
}

/// Reports shards whose majority needs both voters. A single voter is a usual setup, but two stop more often than one.
fn of_two_members(page: &StatusPage) -> Option<Problem> {
    let has_two_voters =
        |shard: &&ShardLine| shard.members.len() == 2 && shard.members.iter().all(|one| !one.is_learner);
    let shards = page.shards.iter().filter(has_two_voters).count();
    let all = page.shards.len();
    let text = format!(
        "{shards} of {all} shards have only two members, and stop if either one fails: finish an upgrade that is \
         under way, add a metadata node, or give `cairn server` another disk"
    );
    (shards > 0).then(|| problem(ProblemKind::MetadataMember, text))
}

fn of_redundancy(page: &StatusPage) -> Option<Problem> {
    let endangered = match (page.degraded_blobs, page.degraded_versions) {
        (Some(blobs @ 1..), _) => format!("{blobs} blobs"),
        (_, Some(versions @ 1..)) => format!("{versions} object versions or parts"),
        _ => return None,
    };
    let unreadable = match page.unreadable_blobs {
        Some(blobs @ 1..) => format!(", and {blobs} of them cannot be read"),
        _ => String::new(),
    };
    let text =
        format!("{endangered} are below full redundancy{unreadable}: `cairn admin heal status` says what they need");
    Some(problem(ProblemKind::BelowFullRedundancy, text))
}

/// Reports moves that are blocked although no blob is in danger. Otherwise `of_redundancy` points to the same advice.
fn of_obstacles(page: &StatusPage) -> Option<Problem> {
    let obstacle = page.obstacles.first()?;
    Some(problem(ProblemKind::MovesBlocked, format!("data cannot move to other disks, because {obstacle}")))
}

fn of_slow_devices(page: &StatusPage) -> Vec<Problem> {
    let disks = page.disks.iter().filter(|line| line.is_slow && line.state != "failed");
    let disks = disks.map(|line| format!("disk {} on node {} ({})", line.disk, line.node, line.directory));
    let members = page.shards.iter().flat_map(|shard| &shard.members);
    let nodes: BTreeSet<u64> = members.filter(|member| member.is_slow).map(|member| member.node).collect();
    let members = nodes.into_iter().map(|node| format!("metadata member {node}"));
    let text = |name| format!("{name} is slow: its syncs take seconds. Check the device, and any limit on its I/O");
    disks.chain(members).map(|name| problem(ProblemKind::DiskSlow, text(name))).collect()
}

fn of_restore(page: &StatusPage) -> Option<Problem> {
    let taken = page.unfinished_restore.as_ref()?;
    let text = format!(
        "the metadata was restored or recovered, and may lack the changes after {taken}: no space is freed, and \
         events, replication, tiers and migrations wait, until you run `cairn admin metadata finish-restore`"
    );
    Some(problem(ProblemKind::RestoreUnfinished, text))
}

/// Reports values that are missing from the page, because a missing value could hide a problem.
fn unknowns(page: &StatusPage) -> Vec<Problem> {
    let mut unknown = Vec::new();
    if (page.cluster.is_none() || page.shards.is_empty()) && page.lost_majority.is_none() {
        unknown.push(
            "the metadata does not answer: more than half of its members must run. Start their nodes or mount their \
             disks. If they are lost for good, see `cairn admin metadata recover --help`",
        );
    }
    if page.degraded_versions.is_none() {
        unknown.push("the number of versions below full redundancy is unknown: a shard does not answer");
    } else if page.degraded_blobs.is_none() {
        unknown.push("the number of blobs below full redundancy is unknown: see `cairn admin heal status`");
    }
    unknown.into_iter().map(|text| problem(ProblemKind::Unknown, text.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use cairn_types::GIB;

    use super::{ProblemKind, problems};
    use crate::{DiskLine, MemberLine, NodeLine, ShardLine, StatusPage};

    fn disk(disk: u64, state: &str, missing_bytes: u64) -> DiskLine {
        DiskLine { disk, node: 1, state: state.to_owned(), missing_bytes, ..DiskLine::default() }
    }

    fn well() -> StatusPage {
        StatusPage {
            cluster: Some("c".to_owned()),
            nodes: vec![NodeLine { node: 1, up: true, ..NodeLine::default() }],
            disks: vec![disk(1, "active", 0), disk(2, "draining", 0)],
            shards: vec![ShardLine { shard: 0, leader: Some(1), members: Vec::new() }],
            degraded_versions: Some(0),
            degraded_blobs: Some(0),
            ..StatusPage::default()
        }
    }

    #[test]
    fn a_healthy_cluster_has_no_problems() {
        assert_eq!(problems(&well()), []);
    }

    #[test]
    fn every_problem_on_the_page_is_reported() {
        let mut page = well();
        let address = "10.0.0.7:7000".to_owned();
        page.nodes.push(NodeLine { node: 7, name: "storage-3".to_owned(), address, ..NodeLine::default() });
        page.disks = vec![disk(3, "down", 0), disk(6, "missing", 0), disk(4, "fenced", 0), disk(5, "active", 2 * GIB)];
        let failed = |node| MemberLine { node, failure: Some("it is quarantined".to_owned()), ..MemberLine::default() };
        let members = vec![failed(1), failed(7), MemberLine { node: 8, ..MemberLine::default() }];
        page.shards.push(ShardLine { shard: 4, leader: None, members });
        page.degraded_versions = Some(12);
        let found = problems(&page);
        let kinds: Vec<ProblemKind> = found.iter().map(|problem| problem.kind).collect();
        assert_eq!(kinds, ProblemKind::ALL[..8]);
        assert_eq!(
            found[0].text,
            "node 7 (storage-3) does not answer: start it, or check its network and its certificate"
        );
        assert_eq!(found[4].text, "disk 5 on node 1 is full: it takes no new data until 2.0 GiB more are free");
    }

    #[test]
    fn blobs_of_a_removed_disk_are_a_problem_until_they_are_rebuilt() {
        let found = problems(&StatusPage { degraded_blobs: Some(12), ..well() });
        assert_eq!(found.iter().map(|problem| problem.kind).collect::<Vec<_>>(), [ProblemKind::BelowFullRedundancy]);
    }

    #[test]
    fn an_unknown_number_of_endangered_blobs_and_a_blocked_drain_are_problems() {
        let kinds = |page| problems(&page).iter().map(|problem| problem.kind).collect::<Vec<_>>();
        assert_eq!(kinds(StatusPage { degraded_blobs: None, ..well() }), [ProblemKind::Unknown]);
        assert_eq!(kinds(StatusPage { obstacles: vec!["no room".to_owned()], ..well() }), [ProblemKind::MovesBlocked]);
    }

    #[test]
    fn a_member_that_catches_up_is_a_problem() {
        let mut page = well();
        page.shards[0].members.push(MemberLine { node: 1, is_catching_up: true, ..MemberLine::default() });
        assert_eq!(problems(&page)[0].text, "metadata member 1 is catching up: wait before you stop another node");
    }

    #[test]
    fn slow_disks_and_members_are_named() {
        let mut page = well();
        (page.disks[1].is_slow, page.disks[1].directory) = (true, "/d2".to_owned());
        page.shards[0].members.push(MemberLine { node: 3, is_slow: true, ..MemberLine::default() });
        let found = problems(&page);
        let names: Vec<_> = found.iter().filter_map(|problem| Some(problem.text.split_once(" is slow")?.0)).collect();
        assert_eq!(names, ["disk 2 on node 1 (/d2)", "metadata member 3"]);
    }

    #[test]
    fn a_disk_is_nearly_full_below_15_percent() {
        let kinds = |free_bytes| {
            let disks = vec![DiskLine { capacity_bytes: 100 * GIB, free_bytes, ..disk(1, "active", 0) }];
            problems(&StatusPage { disks, ..well() }).iter().map(|problem| problem.kind).collect::<Vec<_>>()
        };
        assert_eq!([kinds(16 * GIB), kinds(14 * GIB)], [vec![], vec![ProblemKind::DiskNearlyFull]]);
    }

    #[test]
    fn a_member_inside_the_server_has_no_network_to_check() {
        let mut page = well();
        page.nodes[0].up = false;
        let text = problems(&page).remove(0).text;
        assert!(text.contains("mount its disk") && !text.contains("network"), "{text}");
    }

    #[test]
    fn missing_answers_are_a_problem() {
        let kinds: Vec<ProblemKind> = problems(&StatusPage::default()).iter().map(|problem| problem.kind).collect();
        assert_eq!(kinds, [ProblemKind::Unknown, ProblemKind::Unknown]);
    }
}
