//! Turns the responses of the nodes into the lines of the status page, which `cairn admin status` prints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_admin_listener::{DiskLine, GroupCounts, MemberLine, NodeLine, PoolLine, ShardLine, UpgradeLine};
use cairn_catalog::query::{MemberDisk, MemberNode, Members, OpenSessions};
use cairn_catalog::rows;
use cairn_directories::release;
use cairn_metadata::{MemberStatus, NodeStatus, ShardStatus};
use cairn_placement::{ClusterMap, PlacementTable, Pool};
use cairn_storage::{DiskStatus, WritePace};
use cairn_types::{DiskId, NodeId, NodeState, ShardId};

use crate::replicator;

/// The nodes that answered, and those that hold a session.
#[derive(Default)]
pub(super) struct Responses {
    pub(super) metadata: BTreeMap<NodeId, NodeStatus>,
    /// The metadata nodes at whose addresses another node answers, with the id of that node. An empty node has id 0.
    pub(super) successors: BTreeMap<NodeId, NodeId>,
    /// The disks of each storage node.
    pub(super) storage: BTreeMap<NodeId, Vec<DiskStatus>>,
    /// Nodes with a registered session. Other nodes cannot query a gateway, so the gateway's session is the only sign
    /// that the gateway is up. If a gateway is killed, it still counts as up until its session expires.
    pub(super) in_session: BTreeSet<NodeId>,
    pub(super) sessions: OpenSessions,
}

impl Responses {
    /// Returns whether the node is up. A node with several roles is up if any of its roles works.
    fn is_up(&self, node: NodeId) -> bool {
        self.metadata.contains_key(&node) || self.storage.contains_key(&node) || self.in_session.contains(&node)
    }

    /// Returns the disks that can be read.
    pub(super) fn working_disks(&self) -> impl Iterator<Item = &DiskStatus> {
        self.storage.values().flatten().filter(|disk| !disk.has_failed())
    }

    /// Returns the disks that would store a fragment, even if slowly.
    pub(super) fn writable_disks(&self) -> BTreeSet<DiskId> {
        self.working_disks().filter(|disk| disk.write_pace() <= WritePace::Stalled).map(|disk| disk.disk).collect()
    }

    /// Returns a shard as its leader sees it; `None` if no leader has answered.
    pub(super) fn leader_of(&self, shard: ShardId) -> Option<&ShardStatus> {
        let nodes = self.metadata.values();
        let led = nodes.flat_map(|node| node.shards.iter().filter(|one| one.leader == Some(node.node)));
        led.filter(|one| one.shard == shard).max_by_key(|one| one.term)
    }

    /// Returns the voting members of a shard as its leader sees them; `None` if no leader has answered.
    pub(super) fn voters(&self, shard: ShardId) -> Option<Vec<NodeId>> {
        let leader = self.leader_of(shard)?;
        Some(leader.members.iter().filter(|member| member.is_voter).map(|member| member.node).collect())
    }

    /// Returns whether a member of a shard can store a new log entry right now.
    pub(super) fn can_store(&self, node: NodeId, shard: ShardId) -> bool {
        self.metadata.get(&node).is_some_and(|status| !status.is_full && !status.is_log_stuck)
            && self.failure(node, shard).is_none()
            && !self.is_catching_up(node, shard)
    }

    /// Returns whether a healthy member is still starting, or lags many log entries behind its leader.
    pub(super) fn is_catching_up(&self, node: NodeId, shard: ShardId) -> bool {
        let is_level = |status: &NodeStatus| {
            status.is_started && status.shards.iter().any(|theirs| theirs.shard == shard && !theirs.is_behind)
        };
        self.failure(node, shard).is_none() && !self.metadata.get(&node).is_some_and(is_level)
    }

    /// Returns why a member of a shard has failed, or `None` if the member is healthy.
    pub(super) fn failure(&self, node: NodeId, shard: ShardId) -> Option<String> {
        let Some(status) = self.metadata.get(&node) else { return Some("its node does not answer".to_owned()) };
        if !status.quarantine.is_empty() {
            return Some(format!("it is quarantined, because {}", status.quarantine));
        }
        let theirs = status.shards.iter().find(|theirs| theirs.shard == shard)?;
        if !theirs.failure.is_empty() {
            return Some(format!("it has stopped, because {}", theirs.failure));
        }
        // Without a leader, all members are cut off, and none of them is at fault.
        let is_led_by_another = || self.leader_of(shard).is_some_and(|led| led.leader != Some(node));
        (theirs.is_cut_off && is_led_by_another())
            .then(|| "its leader cannot reach it, so check the network between the metadata nodes".to_owned())
    }
}

/// Returns a line for every node that was not removed.
pub(super) fn nodes(members: &Members, responses: &Responses) -> Vec<NodeLine> {
    let present = members.nodes.iter().filter(|member| member.row.state != NodeState::Removed);
    present
        .map(|member| NodeLine {
            node: member.node.0,
            name: member.row.profile.name.clone(),
            role: shown_role(member, &responses.sessions),
            address: member.row.profile.address.clone(),
            zone: member.row.profile.zone.clone(),
            answers_as: responses.successors.get(&member.node).map(|successor| successor.0),
            up: responses.is_up(member.node),
        })
        .collect()
}

/// Returns the roles of a node, separated by spaces.
///
/// A replicator registers with the role of its certificate, `gateway`, because its identity and its rights depend on
/// that role. Its session tells it from a gateway. A stopped node has no session, so its name decides: `cluster up`,
/// the Helm chart and the manual all give names such as `replicator-1`.
pub(crate) fn shown_role(member: &MemberNode, open: &OpenSessions) -> String {
    let profile = &member.row.profile;
    let is_replicator = match open.sessions.iter().rfind(|session| session.row.node == member.node) {
        Some(session) => session.row.purpose == replicator::SESSION_PURPOSE,
        None => profile.name.contains(NodeLine::REPLICATOR),
    };
    if is_replicator && profile.roles == ["gateway"] {
        NodeLine::REPLICATOR.to_owned()
    } else {
        profile.roles.join(" ")
    }
}

/// Returns a line for every disk that was not removed.
pub(super) fn disks(members: &Members, responses: &Responses) -> Vec<DiskLine> {
    let known: BTreeMap<DiskId, &DiskStatus> =
        responses.storage.values().flatten().map(|disk| (disk.disk, disk)).collect();
    let removed = members.nodes.iter().filter(|member| member.row.state == NodeState::Removed);
    let removed: BTreeSet<NodeId> = removed.map(|member| member.node).collect();
    let is_present =
        |disk: &&MemberDisk| disk.row.state != rows::DiskState::Removed && !removed.contains(&disk.row.node);
    let present = members.disks.iter().filter(is_present);
    present
        .map(|member| {
            let status = known.get(&member.disk);
            let state = match (member.row.state, status) {
                (_, None) if responses.storage.contains_key(&member.row.node) => "missing",
                (_, None) => "down",
                (_, Some(status)) if status.has_failed() => "failed",
                (rows::DiskState::Fenced, _) => "fenced",
                // A fenced disk only serves reads. The node can know this before the root shard does.
                (_, Some(status)) if !status.writable => "fenced",
                (rows::DiskState::Draining, _) => "draining",
                (rows::DiskState::Removed, _) => "gone",
                (rows::DiskState::Active, _) => "active",
            };
            DiskLine {
                disk: member.disk.0,
                node: member.row.node.0,
                state: state.to_owned(),
                directory: member.row.directory.clone(),
                device: member.row.device.clone(),
                capacity_bytes: status.map_or(member.row.capacity, |status| status.capacity_bytes),
                free_bytes: status.map_or(0, |status| status.free_bytes),
                used_bytes: status.map_or(0, |status| status.used_bytes),
                live_bytes: status.map_or(0, |status| status.live_bytes),
                fragments: status.map_or(0, |status| status.fragments),
                missing_bytes: status.map_or(0, |status| status.missing_bytes),
                is_slow: status.is_some_and(|status| status.is_slow || status.is_stalled),
                unchecked_seconds: status.map_or(0, |status| status.unchecked_seconds),
            }
        })
        .collect()
}

/// Counts all placement groups, and the groups in which a disk is down or gone. A removed disk stays in its groups
/// until another disk replaces it.
pub(super) fn groups(map: &ClusterMap, disks: &[DiskLine]) -> GroupCounts {
    let there: BTreeSet<DiskId> = disks
        .iter()
        .filter(|line| !matches!(line.state.as_str(), "down" | "missing" | "failed" | "gone"))
        .map(|line| DiskId(line.disk))
        .collect();
    let impaired = map.groups.iter().filter(|group| !group.disks.iter().all(|disk| there.contains(disk))).count();
    GroupCounts { all: map.groups.len() as u64, impaired: impaired as u64 }
}

/// Returns a line for every pool, or nothing if all disks form a single pool.
pub(super) fn pools(map: ClusterMap, disks: &[DiskLine], responses: &Responses) -> Vec<PoolLine> {
    if map.pools().all(|pool| pool.is_default()) && disks.iter().all(|line| map.label_of(DiskId(line.disk)).is_empty())
    {
        return Vec::new();
    }
    let table = PlacementTable::new(Arc::new(map));
    let map = table.map();
    let mut writable = responses.writable_disks();
    writable.retain(|disk| map.takes_writes(*disk));
    let line = |pool: Pool<'_>| {
        let own = || disks.iter().filter(|line| map.label_of(DiskId(line.disk)) == pool.label);
        PoolLine {
            class: pool.class.as_str().to_owned(),
            label: pool.label.to_owned(),
            geometry: pool.target.geometry.to_string(),
            across: pool.target.domain.plural().to_owned(),
            disks: own().map(|line| line.disk).filter(|disk| !map.is_gone(DiskId(*disk))).collect(),
            free_bytes: own().filter(|line| writable.contains(&DiskId(line.disk))).map(|line| line.free_bytes).sum(),
            takes_writes: table.choose(pool.class, &|disk| writable.contains(&disk), &|_| 0, 0, &[]).is_some(),
            is_fragile: map.is_fragile(pool),
        }
    };
    map.pools().map(line).collect()
}

/// Returns a line for every shard, based on the leader's report. If there is no leader, prefers a report that includes
/// the list of members.
pub(super) fn shards(responses: &Responses) -> Vec<ShardLine> {
    let mut views: BTreeMap<ShardId, (NodeId, &ShardStatus)> = BTreeMap::new();
    let weight = |(node, status): (NodeId, &ShardStatus)| (status.leader == Some(node), !status.members.is_empty());
    for (node, status) in &responses.metadata {
        for shard in &status.shards {
            let view = (*node, shard);
            let known = views.entry(shard.shard).or_insert(view);
            if weight(view) > weight(*known) {
                *known = view;
            }
        }
    }
    views.into_values().map(|(node, status)| shard(responses, node, status)).collect()
}

fn shard(responses: &Responses, node: NodeId, status: &ShardStatus) -> ShardLine {
    let leads = status.leader == Some(node);
    let member = |member: &MemberStatus| MemberLine {
        node: member.node.0,
        is_learner: !member.is_voter,
        is_in_step: member.is_in_step && responses.failure(member.node, status.shard).is_none(),
        lag_entries: leads.then_some(member.lag),
        failure: responses.failure(member.node, status.shard),
        is_catching_up: responses.is_catching_up(member.node, status.shard),
        is_slow: responses.metadata.get(&member.node).is_some_and(|host| host.is_log_slow),
    };
    let leader = status.leader.map(|leader| leader.0);
    ShardLine { shard: status.shard.0, leader, members: status.members.iter().map(member).collect() }
}

/// Returns the shards in which two members report different digests (hashes of all their writes) at the same log index.
/// Normally, if one member's digest differs from that of the majority, this member takes itself out of service
/// (quarantine). But if three members have three different digests, there is no majority, and this list is the only
/// sign of the problem.
pub(super) fn diverged_shards(responses: &Responses) -> Vec<u32> {
    let (mut first_seen, mut diverged) = (BTreeMap::new(), BTreeSet::new());
    let working = responses.metadata.values().filter(|status| status.quarantine.is_empty());
    for member in working.flat_map(|status| &status.shards).filter(|member| member.failure.is_empty()) {
        for at in member.digests.iter().chain([&member.last_digest]) {
            if *first_seen.entry((member.shard, at.index)).or_insert(at.digest) != at.digest {
                diverged.insert(member.shard.0);
            }
        }
    }
    diverged.into_iter().collect()
}

/// Returns the upgrade that is under way, if any. `root` is the row in which the root shard stores its format number.
/// An upgrade is under way if some process runs a release with a higher format number, or if the cluster requires such
/// a release.
pub(super) fn upgrade(root: &rows::FormatRow, members: &Members, responses: &Responses) -> Option<UpgradeLine> {
    let running = members.nodes.iter().filter(|member| responses.is_up(member.node));
    let releases: Vec<_> = running
        .flat_map(|member| release::running_on(member, responses.metadata.get(&member.node), &responses.sessions))
        .collect();
    let required = release::required_by(root);
    let newest = releases.iter().chain([&required]).max_by_key(|release| release.format)?;
    let can_roll_back = required.format <= root.format;
    (newest.format > root.format).then(|| UpgradeLine { release: newest.name.clone(), can_roll_back })
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::MemberNode;
    use cairn_catalog::rows::{NodeProfile, NodeRow};
    use cairn_metadata::DigestAt;
    use cairn_placement::PlacementGroup;
    use cairn_types::{Digest128, LogIndex, NodeState};

    use super::{
        BTreeSet, ClusterMap, DiskId, DiskLine, GroupCounts, MemberDisk, MemberStatus, Members, NodeId, NodeStatus,
        Responses, ShardStatus, disks, diverged_shards, groups, nodes, rows, shards,
    };

    fn member(node: u64, roles: &[&str]) -> MemberNode {
        let roles = roles.iter().map(|role| (*role).to_owned()).collect();
        let profile = NodeProfile { roles, ..NodeProfile::default() };
        MemberNode { node: NodeId(node), row: NodeRow { profile, ..NodeRow::default() }, ..MemberNode::default() }
    }

    fn up(members: Vec<MemberNode>, responses: &Responses) -> Vec<(u64, bool)> {
        let members = Members { nodes: members, ..Members::default() };
        nodes(&members, responses).into_iter().map(|line| (line.node, line.up)).collect()
    }

    #[test]
    fn a_gateway_is_up_while_its_session_is_registered() {
        let members = vec![member(7, &["gateway"]), member(8, &["gateway"])];
        let responses = Responses { in_session: BTreeSet::from([NodeId(8)]), ..Responses::default() };
        assert_eq!(up(members, &responses), [(7, false), (8, true)]);
    }

    #[test]
    fn a_replicator_is_known_by_its_session_or_else_by_its_name() {
        for (registered, name, purpose, shown) in [
            ("gateway", "east-1", Some("replicator"), "replicator"),
            ("gateway", "replicator-1", Some("gateway"), "gateway"),
            ("gateway", "cairn-replicator-0", None, "replicator"),
            ("gateway", "east-1", None, "gateway"),
            ("storage", "replicator-1", None, "storage"),
        ] {
            let (mut node, mut responses) = (member(7, &[registered]), Responses::default());
            node.row.profile.name = name.to_owned();
            if let Some(purpose) = purpose {
                responses.sessions.sessions.push(Default::default());
                responses.sessions.sessions[0].row =
                    rows::LeaseRow { node: node.node, purpose: purpose.to_owned(), ..rows::LeaseRow::default() };
            }
            let members = Members { nodes: vec![node], ..Members::default() };
            assert_eq!(nodes(&members, &responses)[0].role, shown, "{name}, {purpose:?}");
        }
    }

    #[test]
    fn a_node_with_several_roles_is_up_if_one_of_them_works() {
        let members = || vec![member(4, &["storage", "gateway"])];
        let mut responses = Responses::default();
        assert_eq!(up(members(), &responses), [(4, false)]);
        responses.storage.insert(NodeId(4), Vec::new());
        assert_eq!(up(members(), &responses), [(4, true)], "its gateway is fenced, its disks answer");
        responses = Responses { in_session: BTreeSet::from([NodeId(4)]), ..Responses::default() };
        assert_eq!(up(members(), &responses), [(4, true)], "its disks do not answer, its gateway lives");
    }

    #[test]
    fn a_metadata_node_is_up_if_it_answers() {
        let responses = Responses { metadata: [(NodeId(1), NodeStatus::default())].into(), ..Responses::default() };
        assert_eq!(up(vec![member(1, &["metadata"]), member(2, &["metadata"])], &responses), [(1, true), (2, false)]);
    }

    #[test]
    fn failed_members_are_shown_with_the_reason() {
        let members = [1, 2, 3, 4].map(|node| MemberStatus { node: NodeId(node), ..MemberStatus::default() });
        let led = ShardStatus { leader: Some(NodeId(1)), members: members.into(), ..ShardStatus::default() };
        let stopped = ShardStatus { failure: "a row is broken".to_owned(), ..ShardStatus::default() };
        let of = |shard| NodeStatus { shards: vec![shard], ..NodeStatus::default() };
        let quarantined = NodeStatus { quarantine: "its log has a hole".to_owned(), ..NodeStatus::default() };
        let metadata = [(NodeId(1), of(led)), (NodeId(2), of(stopped)), (NodeId(3), quarantined)].into();
        let responses = Responses { metadata, ..Responses::default() };
        let lines = shards(&responses);
        let failures: Vec<Option<&str>> = lines[0].members.iter().map(|member| member.failure.as_deref()).collect();
        let expected = [
            None,
            Some("it has stopped, because a row is broken"),
            Some("it is quarantined, because its log has a hole"),
            Some("its node does not answer"),
        ];
        assert_eq!((lines[0].leader, failures), (Some(1), expected.into()));
    }

    #[test]
    fn a_member_that_its_leader_cannot_reach_stores_nothing() {
        let can_store = |leader| {
            let node = |node, is_cut_off| {
                let shard = ShardStatus { leader, is_cut_off, ..ShardStatus::default() };
                (node, NodeStatus { node, is_started: true, shards: vec![shard], ..NodeStatus::default() })
            };
            let metadata = [node(NodeId(1), false), node(NodeId(2), true)].into();
            Responses { metadata, ..Responses::default() }.can_store(NodeId(2), ShardStatus::default().shard)
        };
        assert!(!can_store(Some(NodeId(1))));
        assert!(can_store(None), "it is not at fault in a shard without a leader");
    }

    #[test]
    fn a_member_catches_up_until_its_node_has_started_and_is_level() {
        let is_catching_up = |is_started, is_behind| {
            let members = vec![MemberStatus { node: NodeId(1), ..MemberStatus::default() }];
            let shard = ShardStatus { members, is_behind, ..ShardStatus::default() };
            let metadata =
                [(NodeId(1), NodeStatus { is_started, shards: vec![shard], ..NodeStatus::default() })].into();
            shards(&Responses { metadata, ..Responses::default() })[0].members[0].is_catching_up
        };
        assert!(is_catching_up(false, false) && is_catching_up(true, true) && !is_catching_up(true, false));
    }

    #[test]
    fn a_group_with_a_disk_that_is_down_or_was_removed_is_impaired() {
        let line = |disk: u64, state: &str| DiskLine { disk, node: 1, state: state.to_owned(), ..DiskLine::default() };
        let group = |disks: [u64; 2]| PlacementGroup { disks: disks.map(DiskId).into(), ..PlacementGroup::default() };
        let map = ClusterMap { groups: vec![group([1, 2]), group([2, 3]), group([1, 4])], ..ClusterMap::default() };
        let disks = [line(1, "active"), line(2, "fenced"), line(3, "down")];
        assert_eq!(groups(&map, &disks), GroupCounts { all: 3, impaired: 2 });
    }

    #[test]
    fn a_disk_is_missing_if_its_node_answers_without_listing_it() {
        let row = rows::DiskRow { node: NodeId(1), directory: "/d3".to_owned(), ..rows::DiskRow::default() };
        let members =
            Members { disks: vec![MemberDisk { disk: DiskId(3), row, ..MemberDisk::default() }], ..Members::default() };
        let shown = |responses: &Responses| {
            disks(&members, responses).into_iter().map(|line| (line.state, line.directory)).next()
        };
        assert_eq!(shown(&Responses::default()), Some(("down".to_owned(), "/d3".to_owned())));
        let responses = Responses { storage: [(NodeId(1), Vec::new())].into(), ..Responses::default() };
        assert_eq!(shown(&responses), Some(("missing".to_owned(), "/d3".to_owned())));
    }

    #[test]
    fn a_removed_node_is_not_listed() {
        let mut removed = member(3, &["gateway"]);
        removed.row.state = NodeState::Removed;
        let responses = Responses { in_session: BTreeSet::from([NodeId(3)]), ..Responses::default() };
        assert_eq!(up(vec![removed], &responses), []);
    }

    #[test]
    fn a_shard_is_reported_if_all_three_members_have_different_digests() {
        let diverged = |digests: [(u64, u128); 3]| {
            let statuses = digests.map(|(index, digest)| {
                let digests = vec![DigestAt { index: LogIndex(index), digest: Digest128(digest) }];
                NodeStatus { shards: vec![ShardStatus { digests, ..ShardStatus::default() }], ..NodeStatus::default() }
            });
            diverged_shards(&Responses { metadata: (1..).map(NodeId).zip(statuses).collect(), ..Responses::default() })
        };
        assert_eq!(diverged([(256, 1), (256, 2), (256, 3)]), [0]);
        assert!(diverged([(256, 1), (256, 1), (512, 3)]).is_empty());
    }
}
