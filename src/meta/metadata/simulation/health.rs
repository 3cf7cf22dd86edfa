//! Tests that the reports of storage nodes reach the leader of the root shard, and are forgotten after the next
//! election.

use cairn_runtime::sim::SimWorld;
use cairn_types::{DiskId, Epoch, GroupId, NodeId, ShardId, UnixMillis};

use super::support::{TestCluster, id, seconds};
use crate::limits::SILENCE_MAX;
use crate::service::MemberChange;
use crate::{ChangeMembersCall, DiskReport, Health, MetadataError, PlaceName, ReportCall, Reports, ServiceError};

/// A storage node that runs no metadata.
const STORAGE: NodeId = NodeId(50);

fn report() -> ReportCall {
    let disk = DiskReport { disk: DiskId(4), is_readable: true, ..DiskReport::default() };
    ReportCall { node: STORAGE, disks: vec![disk], ..ReportCall::default() }
}

/// Returns the reports that the node on host number `place` has received as the root's leader.
fn reports(cluster: &TestCluster, place: usize) -> Option<Reports> {
    cluster.node(place).health_board().reports()
}

#[test]
fn a_report_reaches_the_leader_and_the_plan_of_its_healer_comes_back() {
    SimWorld::run(81, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let leader = cluster.leader(ShardId::ROOT).await;
        let first = cluster.client.report(report(), cluster.deadline(10)).await.unwrap();
        assert!(!first.is_planned);
        let early = cluster.client.health(cluster.deadline(1)).await;
        assert_eq!(early, Err(MetadataError::Busy { shard: ShardId::ROOT }));

        let received = reports(&cluster, leader).unwrap();
        assert_eq!(received.nodes[&STORAGE].report, report());
        let places = vec![PlaceName { group: GroupId(17), index: 3, since: Epoch(2) }];
        let health = Health { made: UnixMillis(5), ..Health::default() };
        let board = cluster.node(leader).health_board();
        board.set_work(received.term, [(STORAGE, places.clone())].into());
        board.set_health(received.term, health.clone());

        let planned = cluster.client.report(report(), cluster.deadline(10)).await.unwrap();
        assert_eq!((planned.places, planned.is_planned), (places, true));
        assert_eq!(cluster.client.health(cluster.deadline(10)).await, Ok(health));
    });
}

#[test]
fn a_follower_refuses_reports_and_names_the_leader() {
    SimWorld::run(82, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let leader = cluster.leader(ShardId::ROOT).await;
        let refused = ServiceError::NotLeader { hint: Some(id(leader)) };
        for follower in (0..3).filter(|place| *place != leader) {
            let service = cluster.node(follower).service();
            assert_eq!(service.report(report(), cluster.deadline(10)).await, Err(refused.clone()));
            assert_eq!(service.health(cluster.deadline(10)).await, Err(refused.clone()));
            assert!(!cluster.node(follower).health_board().is_leading());
        }
        assert!(cluster.node(leader).health_board().is_leading());
    });
}

/// Makes the node on host number `place` lead the root shard.
async fn lead(cluster: &TestCluster, place: usize) {
    loop {
        let leader = cluster.leader(ShardId::ROOT).await;
        if leader == place {
            return;
        }
        let change = MemberChange::Lead(id(place));
        let call = ChangeMembersCall { shard: ShardId::ROOT, change, ..ChangeMembersCall::default() };
        let _ = cluster.node(leader).service().change_members(call, cluster.deadline(30)).await;
        cluster.sleep(seconds(1)).await;
    }
}

#[test]
fn a_leader_that_returns_knows_no_reports_and_calls_no_node_silent_for_a_whole_interval() {
    SimWorld::run(83, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let first = cluster.leader(ShardId::ROOT).await;
        cluster.client.report(report(), cluster.deadline(10)).await.unwrap();
        let before = reports(&cluster, first).unwrap();
        cluster.sleep(SILENCE_MAX).await;
        assert!(before.is_silent(STORAGE, cluster.deadline(0)));

        lead(&cluster, (first + 1) % 3).await;
        lead(&cluster, first).await;
        let after = reports(&cluster, first).unwrap();
        assert!(after.term > before.term);
        assert!(after.nodes.is_empty());
        assert!(!after.is_silent(STORAGE, cluster.deadline(0)));
        cluster.sleep(SILENCE_MAX).await;
        assert!(after.is_silent(STORAGE, cluster.deadline(0)));
    });
}

#[test]
fn a_leader_that_is_cut_off_refuses_reports() {
    SimWorld::run(84, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let old = cluster.leader(ShardId::ROOT).await;
        let others: Vec<_> = (0..3).filter(|place| *place != old).map(|place| cluster.hosts[place].address()).collect();
        world.net().partition(&[cluster.hosts[old].address()], &others);
        // The storage node still reaches the old leader, which does not know yet that it was replaced.
        let refused = cluster.node(old).service().report(report(), cluster.deadline(10)).await;
        assert!(refused.is_err(), "{refused:?}");
        cluster.client.report(report(), cluster.deadline(30)).await.unwrap();
        let new = (0..3).filter(|place| *place != old).find_map(|place| reports(&cluster, place)).unwrap();
        assert!(new.nodes.contains_key(&STORAGE));
    });
}
