//! Tests a shard whose members run different releases. `Release::StandIn` imitates the next release: it has a new
//! format and a new command.

use cairn_catalog::command::CommandBody;
use cairn_catalog::format::{Release, STAND_IN_FORMAT};
use cairn_catalog::reply::Refusal;
use cairn_runtime::sim::SimWorld;
use cairn_types::ShardId;

use super::support::{TestCluster, seconds, small_settings};
use crate::limits::{DIGEST_CHECK_INTERVAL, DIGEST_EVERY};
use crate::{MetadataError, NodeSettings, Route};

fn running(release: Release) -> NodeSettings {
    NodeSettings { release, ..small_settings() }
}

/// Writes objects until the members have compared hashes of their writes. A member that differs from the majority is
/// quarantined (stops taking part). Returns the host indexes of the quarantined nodes.
async fn quarantined_after_writes(cluster: &TestCluster, bucket: &str) -> Vec<usize> {
    let session = cluster.session().await;
    let bucket = cluster.bucket(&session, bucket).await;
    for _ in 0..DIGEST_EVERY {
        cluster.put(&session, bucket, "a", "hello").await.unwrap();
    }
    cluster.sleep(DIGEST_CHECK_INTERVAL + seconds(5)).await;
    (0..3).filter(|place| cluster.node(*place).quarantine().is_some()).collect()
}

async fn send_new_command(cluster: &TestCluster) -> Result<(), MetadataError> {
    cluster.client.submit(Route::ROOT, CommandBody::StandIn, cluster.deadline(60)).await.map(drop)
}

#[test]
fn members_of_two_releases_agree_and_a_new_command_waits_for_the_format() {
    SimWorld::run(930, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let map = cluster.client.shard_map(cluster.deadline(60)).await.unwrap();
        let too_early = cluster.client.raise_format(&map, STAND_IN_FORMAT, cluster.deadline(60)).await;
        assert!(matches!(too_early, Err(MetadataError::Refused(Refusal::ReleaseTooOld(_)))));
        for place in 0..3 {
            cluster.reboot_with(place, running(Release::StandIn)).await;
            assert!(quarantined_after_writes(&cluster, &format!("mix{place}")).await.is_empty());
            let refused = MetadataError::Refused(Refusal::FormatNotReached(STAND_IN_FORMAT));
            assert_eq!(send_new_command(&cluster).await, Err(refused));
        }
        cluster.client.raise_format(&map, STAND_IN_FORMAT, cluster.deadline(60)).await.unwrap();
        let leader = cluster.leader(ShardId::ROOT).await;
        cluster.reboot_with(leader, running(Release::StandIn)).await;
        assert!(quarantined_after_writes(&cluster, "raised").await.is_empty());
        assert_eq!(send_new_command(&cluster).await, Ok(()));
    });
}

#[test]
fn a_release_that_writes_its_new_field_too_early_is_quarantined() {
    SimWorld::run(931, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        cluster.reboot_with(2, running(Release::StandInWritingEarly)).await;
        assert_eq!(quarantined_after_writes(&cluster, "first").await, [2]);
    });
}
