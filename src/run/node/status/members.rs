//! Finds the problems in the rows and answers of the nodes that the lines of the status page do not show.

use cairn_catalog::query::Members;
use cairn_jobs::{Problem, ProblemKind};
use cairn_types::{FormatNumber, NodeState, UnixMillis};

use super::lines::Responses;

pub(super) fn of_full_devices(responses: &Responses) -> Vec<Problem> {
    let short = responses.metadata.values().filter(|status| status.is_short || status.is_full);
    let text = |node| {
        format!(
            "the device of metadata member {node} is full, so the member takes no new data: enlarge the device, or \
             delete other programs' files from it"
        )
    };
    short.map(|status| Problem::new(ProblemKind::MetadataDeviceFull, text(status.node.0))).collect()
}

/// Reports an upgrade that has lasted too long. `format` is that of the root shard.
pub(super) fn of_upgrade(members: &Members, format: FormatNumber, now: UnixMillis) -> Option<Problem> {
    let rows = members.nodes.iter().map(|member| &member.row);
    let upgraded = rows.filter(|row| row.state != NodeState::Removed && row.profile.release.format > format);
    let began = upgraded.map(|row| row.release_since.max(row.registered)).min()?;
    let kind = ProblemKind::UpgradeUnfinished;
    let text = format!("an upgrade began at {began}: finish it or roll it back, as in docs/operate/upgrade.md");
    (now.since(began) >= kind.patience()).then(|| Problem::new(kind, text))
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::MemberNode;
    use cairn_metadata::NodeStatus;
    use cairn_types::NodeId;

    use super::{FormatNumber, Members, ProblemKind, Responses, UnixMillis, of_full_devices, of_upgrade};

    #[test]
    fn a_metadata_device_without_room_is_a_problem() {
        let status =
            |node, is_short| (NodeId(node), NodeStatus { node: NodeId(node), is_short, ..NodeStatus::default() });
        let found = of_full_devices(&Responses {
            metadata: [status(1, false), status(2, true)].into(),
            ..Responses::default()
        });
        assert_eq!((found.len(), found[0].kind), (1, ProblemKind::MetadataDeviceFull));
        assert!(found[0].text.contains("member 2"));
    }

    #[test]
    fn an_upgrade_is_a_problem_two_days_after_its_first_node() {
        let at = |hours: u64| UnixMillis(hours * 3_600_000);
        let member = |format, hours| {
            let mut member = MemberNode::default();
            member.row.profile.release.format = FormatNumber(format);
            member.row.release_since = at(hours);
            member
        };
        let members = Members { nodes: vec![member(2, 0), member(3, 100), member(3, 120)], ..Members::default() };
        let is_problem = |format, hours| of_upgrade(&members, FormatNumber(format), at(hours)).is_some();
        assert!(!is_problem(2, 147) && is_problem(2, 148) && !is_problem(3, 500));
    }
}
