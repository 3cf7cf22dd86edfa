//! Tests `plan`, which decides how the members of the shards change. The tests apply the planned steps to a model of
//! the shards until no step is left. A *voter* counts for the majority; a *learner* is a new member that only receives
//! data.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_types::{NodeId, ShardId};
use proptest::collection::vec;
use proptest::prelude::{prop_assert, prop_assert_eq, proptest};
use proptest::test_runner::TestCaseResult;

use super::plan::{Host, Member, ShardView, Step, Survey, VoterLack, lacking_voters, next_steps};
use super::shape::{MetadataCopies, ShapeFacts, ShardShape, places_in_zones, wanted_shape};
use crate::limits::{LEADERS_SETTLE, MEMBER_SILENCE_MAX, REPLACE_AFTER, VOTER_LAG_MAX};
use crate::service::{MemberChange, VoterChange};

const UP: Host = Host { is_wanted: true, is_up: true, is_held: false, is_stuck: false, lacks_room: false };
const VOTER: Member =
    Member { is_voter: true, lag: 0, has_answered: true, silence: Duration::ZERO, is_unfit_to_lead: false };

fn shard(id: u32, voters: &[u64]) -> ShardView {
    ShardView {
        shard: ShardId(id),
        leader: voters.first().copied().map(NodeId),
        is_joint: false,
        members: voters.iter().map(|node| (NodeId(*node), VOTER)).collect(),
        strays: [].into(),
    }
}

/// Makes a survey of nodes 1 to `nodes`, all up, with these voters for each shard. The first voter leads.
fn survey(nodes: u64, voters: &[&[u64]]) -> Survey {
    Survey {
        shape: ShardShape::Three,
        has_all_shapes: false,
        zones: BTreeMap::new(),
        led_for: LEADERS_SETTLE,
        replace_after: REPLACE_AFTER,
        has_free_directory: false,
        allows_one_voter: false,
        hosts: (1..=nodes).map(|node| (NodeId(node), UP)).collect(),
        shards: (0..).zip(voters).map(|(id, voters)| shard(id, voters)).collect(),
    }
}

/// Marks a node as down, and its members as silent for the given time.
fn silence(survey: &mut Survey, node: u64, silence: Duration) {
    survey.hosts.insert(NodeId(node), Host { is_up: false, ..UP });
    for shard in &mut survey.shards {
        shard
            .members
            .entry(NodeId(node))
            .and_modify(|member| *member = Member { has_answered: false, silence, ..*member });
    }
}

fn voters(from: &[u64], to: &[u64]) -> MemberChange {
    let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
    MemberChange::SetVoters(VoterChange { from: nodes(from), to: nodes(to), ..VoterChange::default() })
}

fn changes(survey: &Survey) -> Vec<MemberChange> {
    next_steps(survey).into_iter().map(|step| step.change).collect()
}

fn apply(survey: &mut Survey, step: Step) {
    let allows_one_voter = survey.shape.voters() == 1;
    let shard = survey.shards.iter_mut().find(|shard| shard.shard == step.shard).expect("a shard of the survey");
    assert_eq!(shard.leader, Some(step.leader));
    match step.change {
        MemberChange::Add(node) => {
            shard.strays.remove(&node);
            shard.members.insert(node, Member { is_voter: false, ..VOTER });
        }
        MemberChange::Remove(node) => {
            assert!(!shard.members.get(&node).is_some_and(|member| member.is_voter), "`Remove` must not name a voter");
            shard.members.remove(&node);
            shard.strays.remove(&node);
        }
        MemberChange::Lead(node) => shard.leader = Some(node),
        MemberChange::SetVoters(change) => {
            assert!(
                change.to.len() >= 2 || change.from.len() < 2 || allows_one_voter,
                "a shard must not shrink to one voter"
            );
            assert!(change.to.contains(&step.leader));
            shard.members.retain(|node, member| change.to.contains(node) || !member.is_voter || change.to.len() == 1);
            shard.members.iter_mut().for_each(|(node, member)| member.is_voter = change.to.contains(node));
        }
        MemberChange::FinishChange => shard.is_joint = false,
    }
}

/// Applies planned steps until none are left. Returns how many calls of `next_steps` produced steps.
fn settle(survey: &mut Survey) -> usize {
    for round in 0..200 {
        let steps = next_steps(survey);
        if steps.is_empty() {
            return round;
        }
        steps.into_iter().for_each(|step| apply(survey, step));
    }
    panic!("the members never come to rest: {survey:?}");
}

/// Counts how often each usable node occurs in `counted`. Returns the difference between the highest and the lowest
/// count.
fn unevenness(survey: &Survey, counted: impl Iterator<Item = NodeId>) -> usize {
    let up = survey.hosts.iter().filter(|(_, host)| host.is_up && host.is_wanted);
    let mut counts: BTreeMap<NodeId, usize> = up.map(|(node, _)| (*node, 0)).collect();
    counted.for_each(|node| *counts.entry(node).or_default() += 1);
    counts.values().max().unwrap_or(&0) - counts.values().min().unwrap_or(&0)
}

#[test]
fn a_voter_is_replaced_after_five_silent_minutes_and_not_before() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    silence(&mut survey, 3, REPLACE_AFTER - Duration::from_secs(1));
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId::ROOT, live: Some(2), has_free_node: true }]);
    silence(&mut survey, 3, REPLACE_AFTER);
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
    // The learner copies the rows. It becomes a voter only once it is up to date.
    let copying = Member { is_voter: false, lag: VOTER_LAG_MAX + 1, ..VOTER };
    survey.shards[0].members.insert(NodeId(4), copying);
    assert_eq!(changes(&survey), []);
    survey.shards[0].members.insert(NodeId(4), Member { lag: VOTER_LAG_MAX, ..copying });
    assert_eq!(changes(&survey), [voters(&[1, 2, 3], &[1, 2, 4])]);
    settle(&mut survey);
    assert_eq!(lacking_voters(&survey), []);
}

#[test]
fn a_voter_is_lacking_as_soon_as_its_node_is_down_and_a_free_directory_counts_as_a_free_node() {
    let mut survey = Survey { has_free_directory: true, ..survey(3, &[&[1, 2, 3]]) };
    silence(&mut survey, 3, Duration::ZERO);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId::ROOT, live: Some(2), has_free_node: true }]);
}

#[test]
fn a_node_whose_engine_hangs_gets_no_new_member() {
    let mut survey = survey(4, &[&[1, 2]]);
    survey.hosts.insert(NodeId(3), Host { is_stuck: true, ..UP });
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
    survey.hosts.remove(&NodeId(4));
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId::ROOT, live: Some(2), has_free_node: false }]);
}

#[test]
fn the_only_voter_of_a_shard_can_hand_over_to_two_new_nodes() {
    let mut survey = survey(3, &[&[1]]);
    survey.hosts.remove(&NodeId(1));
    settle(&mut survey);
    assert_eq!(survey.shards[0].members.keys().copied().collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
}

#[test]
fn a_silent_voter_stays_while_no_node_is_free() {
    let mut survey = survey(3, &[&[1, 2, 3]]);
    silence(&mut survey, 3, 2 * REPLACE_AFTER);
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId::ROOT, live: Some(2), has_free_node: false }]);
}

#[test]
fn a_removed_node_leaves_at_once_unless_only_one_voter_would_remain() {
    let mut survey = survey(3, &[&[1, 2, 3]]);
    survey.hosts.remove(&NodeId(1));
    // The leader transfers leadership before it is removed.
    assert_eq!(changes(&survey), [MemberChange::Lead(NodeId(2))]);
    settle(&mut survey);
    assert_eq!(survey.shards[0].members.keys().copied().collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
    survey.hosts.remove(&NodeId(3));
    assert_eq!(changes(&survey), []);
}

#[test]
fn a_removed_node_stays_while_another_voter_is_silent() {
    let mut survey = survey(3, &[&[1, 2, 3]]);
    silence(&mut survey, 2, MEMBER_SILENCE_MAX);
    survey.hosts.remove(&NodeId(3));
    assert_eq!(changes(&survey), [], "voters 1 and 2 could commit nothing");
}

#[test]
fn a_shard_does_not_shrink_onto_a_node_that_went_down_a_moment_ago() {
    // A new leader of the root shard counts zero seconds, however long the node has been down.
    for seconds in [0, 3] {
        let mut survey = survey(3, &[&[1, 2, 3]]);
        survey.hosts.remove(&NodeId(2));
        silence(&mut survey, 3, Duration::from_secs(seconds));
        assert_eq!(changes(&survey), []);
    }
}

#[test]
fn a_shard_does_not_shrink_onto_a_member_that_has_stopped_or_lags_on_a_running_node() {
    for member in [Member { has_answered: false, ..VOTER }, Member { lag: VOTER_LAG_MAX + 1, ..VOTER }] {
        let mut survey = survey(3, &[&[1, 2, 3]]);
        survey.hosts.remove(&NodeId(2));
        survey.shards[0].members.insert(NodeId(3), member);
        assert_eq!(changes(&survey), []);
    }
}

#[test]
fn a_shard_waits_for_a_stuck_free_node_instead_of_shrinking() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    survey.hosts.remove(&NodeId(2));
    survey.hosts.insert(NodeId(4), Host { is_stuck: true, ..UP });
    assert_eq!(changes(&survey), []);
    survey.hosts.insert(NodeId(4), UP);
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
}

#[test]
fn a_learner_that_has_stopped_on_a_running_node_does_not_become_a_voter() {
    let mut survey = survey(2, &[&[1]]);
    survey.shards[0].members.insert(NodeId(2), Member { is_voter: false, has_answered: false, ..VOTER });
    assert_eq!(changes(&survey), []);
}

#[test]
fn a_leaving_leader_hands_over_only_to_a_voter_that_has_just_answered() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    survey.hosts.remove(&NodeId(1));
    survey.shards[0].members.insert(NodeId(4), Member { is_voter: false, ..VOTER });
    silence(&mut survey, 2, Duration::ZERO);
    assert_eq!(changes(&survey), [MemberChange::Lead(NodeId(3))]);
}

#[test]
fn a_drained_node_keeps_its_members_until_another_node_is_free() {
    let mut survey = survey(3, &[&[1, 2, 3]]);
    survey.hosts.insert(NodeId(3), Host { is_wanted: false, ..UP });
    assert_eq!(changes(&survey), []);
    survey.hosts.insert(NodeId(4), UP);
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
}

#[test]
fn a_silent_voter_is_not_replaced_during_planned_work_on_its_node() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    silence(&mut survey, 3, 2 * REPLACE_AFTER);
    survey.hosts.insert(NodeId(3), Host { is_up: false, is_held: true, ..UP });
    assert_eq!(changes(&survey), []);
    survey.hosts.insert(NodeId(3), Host { is_up: false, ..UP });
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
}

#[test]
fn a_voter_change_in_progress_is_finished_before_anything_else() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    survey.shards[0].is_joint = true;
    silence(&mut survey, 3, REPLACE_AFTER);
    assert_eq!(changes(&survey), [MemberChange::FinishChange]);
}

#[test]
fn a_learner_that_falls_silent_gives_its_place_to_another_node() {
    let mut survey = survey(5, &[&[1, 2]]);
    survey.shards[0].members.insert(NodeId(3), Member { is_voter: false, ..VOTER });
    silence(&mut survey, 3, MEMBER_SILENCE_MAX);
    assert_eq!(changes(&survey), [MemberChange::Remove(NodeId(3))]);
    settle(&mut survey);
    assert_eq!(survey.shards[0].members.keys().copied().collect::<Vec<_>>(), [NodeId(1), NodeId(2), NodeId(4)]);
}

#[test]
fn a_replaced_node_that_returns_deletes_its_old_copy() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    survey.shards[0].strays.insert(NodeId(4));
    assert_eq!(changes(&survey), [MemberChange::Remove(NodeId(4))]);
}

#[test]
fn a_shard_without_a_leader_is_reported_and_left_alone() {
    let mut survey = survey(4, &[&[1, 2, 3], &[]]);
    survey.led_for = Duration::ZERO;
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId(1), live: None, has_free_node: true }]);
}

#[test]
fn no_move_begins_while_a_voter_is_silent() {
    let mut survey = survey(4, &[&[1, 2, 3], &[2, 1, 3]]);
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
    silence(&mut survey, 3, Duration::ZERO);
    assert_eq!(changes(&survey), []);
}

#[test]
fn a_move_replaces_a_silent_voter_first_and_only_with_a_learner_that_is_up() {
    let mut survey = survey(4, &[&[1, 2, 3]]);
    survey.shards[0].members.insert(NodeId(4), Member { is_voter: false, ..VOTER });
    silence(&mut survey, 2, Duration::ZERO);
    assert_eq!(changes(&survey), [voters(&[1, 2, 3], &[1, 3, 4])]);
    silence(&mut survey, 4, Duration::ZERO);
    assert_eq!(changes(&survey), []);
}

#[test]
fn a_member_that_is_unfit_to_lead_is_the_last_choice_for_a_leadership() {
    let voters: &[u64] = &[1, 2, 3];
    let mut survey = survey(3, &[voters; 6]);
    for shard in &mut survey.shards {
        shard.members.insert(NodeId(2), Member { is_unfit_to_lead: true, ..VOTER });
    }
    settle(&mut survey);
    assert!(survey.shards.iter().all(|shard| shard.leader != Some(NodeId(2))), "{survey:?}");
    survey.hosts.remove(&NodeId(1));
    assert_eq!(changes(&survey)[0], MemberChange::Lead(NodeId(3)));
}

/// Like `survey`, in a cluster that has all shapes.
fn shaped(shape: ShardShape, nodes: u64, voters: &[&[u64]]) -> Survey {
    Survey { shape, has_all_shapes: true, ..survey(nodes, voters) }
}

/// Puts node 1 into the zone of the first letter, node 2 into that of the second, and so on.
fn in_zones(zones: &str, survey: Survey) -> Survey {
    Survey { zones: (1..).map(NodeId).zip(zones.chars().map(String::from)).collect(), ..survey }
}

/// Describes each shard: "1 (2)" is voter 1 with learner 2.
fn members(survey: &Survey) -> Vec<String> {
    let name =
        |(node, member): (&NodeId, &Member)| if member.is_voter { node.0.to_string() } else { format!("({})", node.0) };
    survey.shards.iter().map(|shard| shard.members.iter().map(name).collect::<Vec<_>>().join(" ")).collect()
}

/// Like `settle`, and returns each state that the root shard passes through.
fn history(survey: &mut Survey) -> Vec<String> {
    let mut states = vec![members(survey).remove(0)];
    for _ in 0..200 {
        next_steps(survey).into_iter().for_each(|step| apply(survey, step));
        states.push(members(survey).remove(0));
    }
    assert_eq!(changes(survey), []);
    states.dedup();
    states
}

fn pair() -> Survey {
    let mut survey = shaped(ShardShape::Pair, 2, &[&[1], &[1]]);
    settle(&mut survey);
    survey
}

fn survives_each_zone(survey: &Survey, shard: &ShardView) -> bool {
    let voters = || shard.members.iter().filter(|(_, member)| member.is_voter).map(|(node, _)| &survey.zones[node]);
    voters().all(|lost| 2 * voters().filter(|zone| *zone != lost).count() > voters().count())
}

#[test]
fn two_nodes_get_a_voter_and_a_standing_learner_which_stays_when_it_is_silent() {
    let mut survey = pair();
    assert_eq!(members(&survey), ["1 (2)"; 2]);
    assert_eq!(lacking_voters(&survey), []);
    silence(&mut survey, 2, 2 * REPLACE_AFTER);
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey)[0], VoterLack { shard: ShardId::ROOT, live: Some(1), has_free_node: false });
}

#[test]
fn shards_with_two_voters_keep_both_copies_and_end_with_the_same_voter() {
    let mut survey = shaped(ShardShape::Pair, 2, &[&[2, 1], &[1, 2], &[2]]);
    assert_eq!(history(&mut survey), ["1 2", "1 (2)"]);
    assert_eq!(members(&survey), ["1 (2)"; 3]);
}

#[test]
fn either_member_of_a_pair_can_leave() {
    for (leaving, expected) in [(1, vec!["1 (2)", "1 2", "(1) 2", "2"]), (2, vec!["1 (2)", "1"])] {
        let mut survey = Survey { shape: ShardShape::Single, ..pair() };
        survey.hosts.remove(&NodeId(leaving));
        assert_eq!(history(&mut survey), expected);
        assert_eq!(members(&survey)[1], members(&survey)[0]);
    }
}

#[test]
fn a_learner_leaves_only_when_its_replacement_is_up_to_date() {
    let mut survey = pair();
    survey.hosts.remove(&NodeId(2));
    survey.hosts.insert(NodeId(3), UP);
    for shard in &mut survey.shards {
        shard.members.insert(NodeId(3), Member { is_voter: false, lag: VOTER_LAG_MAX + 1, ..VOTER });
    }
    assert_eq!(changes(&survey), []);
    survey.shards[0].members.insert(NodeId(3), Member { is_voter: false, ..VOTER });
    assert_eq!(history(&mut survey), ["1 (2) (3)", "1 (3)"]);
}

#[test]
fn a_shard_grows_and_shrinks_without_an_even_number_of_voters() {
    let mut survey = Survey { shape: ShardShape::Three, ..pair() };
    survey.hosts.insert(NodeId(3), UP);
    assert_eq!(history(&mut survey), ["1 (2)", "1 (2) (3)", "1 2 3"]);
    survey.hosts.extend([(NodeId(4), UP), (NodeId(5), UP)]);
    survey.shape = ShardShape::Five;
    assert_eq!(history(&mut survey).iter().map(|state| state.matches('(').count()).collect::<Vec<_>>(), [0, 1, 2, 0]);
    assert_eq!(members(&survey), ["1 2 3 4 5"; 2]);
    survey.shape = ShardShape::Three;
    survey.hosts.retain(|node, _| node.0 <= 3);
    assert_eq!(history(&mut survey), ["1 2 3 4 5", "1 2 3"]);
    survey.shape = ShardShape::Pair;
    survey.hosts.remove(&NodeId(1));
    assert_eq!(history(&mut survey), ["1 2 3", "2 3", "2 (3)"]);
}

#[test]
fn five_voters_stay_while_a_node_is_down() {
    let mut survey = shaped(ShardShape::Three, 6, &[&[1, 2, 3, 4, 5]]);
    silence(&mut survey, 6, Duration::ZERO);
    assert_eq!(changes(&survey), []);
    survey.hosts.insert(NodeId(6), UP);
    assert_eq!(changes(&survey), [voters(&[1, 2, 3, 4, 5], &[1, 2, 3])]);
}

#[test]
fn a_node_without_room_gets_no_further_member_but_may_replace_a_voter() {
    let mut survey = shaped(ShardShape::Five, 5, &[&[1, 2, 3]]);
    survey.hosts.extend([4, 5].map(|node| (NodeId(node), Host { lacks_room: true, ..UP })));
    assert_eq!(changes(&survey), []);
    assert_eq!(lacking_voters(&survey), [VoterLack { shard: ShardId::ROOT, live: Some(3), has_free_node: false }]);
    silence(&mut survey, 3, REPLACE_AFTER);
    assert_eq!(changes(&survey), [MemberChange::Add(NodeId(4))]);
}

#[test]
fn the_voter_of_a_lost_zone_is_replaced_elsewhere_and_returns_with_its_zone() {
    let mut survey = in_zones("aabc", shaped(ShardShape::Three, 4, &[&[1, 3, 4]]));
    silence(&mut survey, 4, REPLACE_AFTER);
    settle(&mut survey);
    assert_eq!(members(&survey), ["1 2 3"]);
    survey.hosts.insert(NodeId(4), UP);
    settle(&mut survey);
    assert_eq!(members(&survey), ["1 3 4"]);
}

#[test]
fn a_move_does_not_replace_a_briefly_silent_voter_of_another_zone() {
    let mut survey = in_zones("aabc", shaped(ShardShape::Three, 4, &[&[1, 3, 4]]));
    survey.shards[0].members.insert(NodeId(2), Member { is_voter: false, ..VOTER });
    silence(&mut survey, 4, Duration::ZERO);
    assert_eq!(changes(&survey), []);
}

proptest! {
    #[test]
    fn every_shard_comes_to_survive_each_zone_and_never_stops_doing_so(
        zones in "[a-d]{3,8}", orders in vec(vec(0..100u8, 8), 1..10), begins_with_five: bool, parity in 2..=4u8,
    ) {
        let nodes = zones.len() as u64;
        let first = |order: &Vec<u8>| {
            let mut voters: Vec<u64> = (1..=nodes).collect();
            voters.sort_by_key(|node| order[*node as usize - 1]);
            voters.truncate(if begins_with_five && nodes >= 5 { 5 } else { 3 });
            voters
        };
        let firsts: Vec<Vec<u64>> = orders.iter().map(first).collect();
        let names: Vec<&str> = zones.matches(|_| true).collect();
        let places = places_in_zones(&names);
        let copies = MetadataCopies::Auto;
        let shape = wanted_shape(ShapeFacts { format: METADATA_COPIES_FORMAT, places, parity, copies });
        let mut survey = in_zones(&zones, shaped(shape, nodes, &firsts.iter().map(Vec::as_slice).collect::<Vec<_>>()));
        let safe = |survey: &Survey| survey.shards.iter().filter(|shard| survives_each_zone(survey, shard)).count();
        for _ in 0..200 {
            let steps = next_steps(&survey);
            if steps.is_empty() {
                break;
            }
            for step in steps {
                let before = safe(&survey);
                apply(&mut survey, step);
                prop_assert!(safe(&survey) >= before, "{survey:?}");
            }
        }
        prop_assert_eq!(changes(&survey), []);
        prop_assert!(survey.shards.iter().all(|shard| shard.members.len() == shape.voters()), "{survey:?}");
        prop_assert!(lacking_voters(&survey).is_empty());
        if names.iter().collect::<std::collections::BTreeSet<_>>().len() >= 3 {
            prop_assert_eq!(safe(&survey), survey.shards.len());
        }
    }

    #[test]
    fn members_and_leaders_come_to_rest_evenly_spread(
        nodes in 3..8u64, shards in 1..12usize, is_silent: bool, is_removed: bool,
    ) {
        let first: &[u64] = &[1, 2, 3];
        let mut survey = survey(nodes, &vec![first; shards]);
        if is_silent && nodes >= 4 {
            silence(&mut survey, 2, REPLACE_AFTER);
        }
        if is_removed && nodes >= 5 {
            survey.hosts.remove(&NodeId(3));
        }
        check_even_spread(survey)?;
    }
}

#[test]
fn seven_shards_spread_evenly_from_three_nodes_to_five() -> TestCaseResult {
    let first: &[u64] = &[1, 2, 3];
    check_even_spread(survey(5, &[first; 7]))
}

fn check_even_spread(mut survey: Survey) -> TestCaseResult {
    settle(&mut survey);
    let members = survey.shards.iter().flat_map(|shard| shard.members.keys().copied());
    prop_assert!(unevenness(&survey, members) <= 1, "{survey:?}");
    let leaders = survey.shards.iter().filter_map(|shard| shard.leader);
    prop_assert!(unevenness(&survey, leaders) <= 2, "{survey:?}");
    prop_assert!(survey.shards.iter().all(|shard| shard.members.len() == 3));
    prop_assert!(lacking_voters(&survey).is_empty());
    Ok(())
}
