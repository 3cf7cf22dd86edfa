//! Tests the metadata that replication uses: feeds (the lists of a bucket's changes), the region number (a part of
//! every version id), and the recovery mark (a number that changes when commands might have been lost).

use cairn_catalog::command::{
    AddReader, AdvanceReader, BucketScope, CursorMove, RemoveReader, ReportReplicator, VersionCheck,
};
use cairn_catalog::limits::LANES;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, FeedPosition, GapCause, ReaderId};
use cairn_runtime::sim::SimWorld;
use cairn_types::{ConfigVersion, RegionNumber};

use super::support::{TestCluster, new_cluster, seconds, small_settings};
use crate::limits::FEED_BYTES_MIN;
use crate::{MetadataError, NodeSettings, create_cluster, renumber_region};

async fn add_reader(cluster: &TestCluster, bucket: BucketScope, name: &str) -> ReaderId {
    let destination = BucketAddress { name: name.into(), ..BucketAddress::default() };
    let id = ReaderId::of(&destination);
    let add =
        AddReader { bucket: bucket.bucket, destination, added_under: bucket.config_version, ..Default::default() };
    cluster.client.add_reader(add, cluster.deadline(60)).await.unwrap();
    id
}

/// Returns the position of the newest change in a bucket's feed. The bucket must lie in a single shard.
async fn head(cluster: &TestCluster, bucket: BucketScope) -> FeedPosition {
    cluster.client.readers_of(bucket.bucket, cluster.deadline(60)).await.unwrap()[0].1.head
}

async fn advance(
    cluster: &TestCluster,
    bucket: BucketScope,
    reader: ReaderId,
    to: FeedPosition,
) -> Result<(), MetadataError> {
    let cursors = (0..LANES).map(|lane| CursorMove { lane, to }).collect();
    let advance = AdvanceReader { bucket: bucket.bucket, reader, cursors, ..AdvanceReader::default() };
    cluster.client.advance_reader(cluster.shard_of(bucket).await, advance, cluster.deadline(60)).await
}

#[test]
fn a_feed_that_outgrows_its_space_is_cut_and_only_the_absent_reader_gets_a_gap() {
    SimWorld::run(1, |world| async move {
        let settings = NodeSettings { feed_bytes_max: Some(FEED_BYTES_MIN), ..small_settings() };
        let cluster = TestCluster::created_with(&world, 3, settings).await;
        let (client, session) = (&cluster.client, cluster.session().await);
        let bucket = cluster.bucket(&session, "first").await;
        let (present, absent) = (add_reader(&cluster, bucket, "near").await, add_reader(&cluster, bucket, "far").await);
        let gaps = async || {
            let readers = client.readers_of(bucket.bucket, cluster.deadline(60)).await.unwrap();
            readers.iter().filter_map(|(_, reader)| Some((reader.id, reader.row.gap?.cause))).collect::<Vec<_>>()
        };
        // Each row takes a little more than 1,000 bytes, so 40 rows fit, and 80 do not.
        for expected in [vec![], vec![(absent, GapCause::Cut)]] {
            for number in 0..40 {
                cluster.put(&session, bucket, &format!("{number:01000}"), "text").await.unwrap();
                advance(&cluster, bucket, present, head(&cluster, bucket).await).await.unwrap();
            }
            cluster.sleep(seconds(10)).await;
            assert_eq!(gaps().await, expected);
        }
        cluster.put(&session, bucket, "after the cut", "text").await.unwrap();
        let shard = cluster.shard_of(bucket).await;
        let feed = client.news(shard, cluster.deadline(60)).await.unwrap().remove(0).feed;
        assert!(feed.head.sequence == 81 && (1..=FEED_BYTES_MIN).contains(&feed.stored_bytes()), "{feed:?}");
        for reader in [present, absent] {
            let remove = RemoveReader { bucket: bucket.bucket, reader, unused_in: ConfigVersion(u64::MAX) };
            client.remove_reader(remove, cluster.deadline(60)).await.unwrap();
        }
        assert_eq!(client.news(shard, cluster.deadline(60)).await.unwrap(), []);
    });
}

#[test]
fn a_recovery_changes_the_mark_and_a_lost_position_skips_no_change() {
    SimWorld::run(2, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let reader = add_reader(&cluster, bucket, "far").await;
        assert_eq!(cluster.client.recovery_mark(cluster.deadline(60)).await.unwrap(), 0);
        cluster.sleep(seconds(5)).await;
        cluster.crash(0).await;
        cluster.sleep(seconds(5)).await;
        cluster.put(&session, bucket, "lost", "text").await.unwrap();
        let lost = head(&cluster, bucket).await;
        cluster.crash(1).await;
        cluster.crash(2).await;
        cluster.recover(0).await;
        assert_ne!(cluster.client.recovery_mark(cluster.deadline(60)).await.unwrap(), 0);
        cluster.put(&cluster.session().await, bucket, "new", "text").await.unwrap();
        assert_eq!(head(&cluster, bucket).await.sequence, lost.sequence);
        let moved = advance(&cluster, bucket, reader, lost).await;
        assert!(matches!(moved, Err(MetadataError::Refused(Refusal::UnknownFeedPosition))), "{moved:?}");
    });
}

#[test]
fn after_a_recovery_the_same_replicators_get_an_epoch_above_the_lost_ones() {
    SimWorld::run(2, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let report = async |cluster: &TestCluster, id| {
            let report = ReportReplicator { id, leaving: false };
            cluster.client.report_replicator(report, cluster.deadline(60)).await.unwrap().epoch
        };
        report(&cluster, 1).await;
        cluster.sleep(seconds(5)).await;
        cluster.crash(0).await;
        cluster.sleep(seconds(5)).await;
        let lost = report(&cluster, 2).await;
        cluster.crash(1).await;
        cluster.crash(2).await;
        cluster.sleep(seconds(1)).await;
        cluster.recover(0).await;
        assert!(report(&cluster, 1).await > lost);
    });
}

#[test]
fn the_region_number_is_replicated_state_and_can_be_changed() {
    SimWorld::run(3, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        // Create the cluster a second time, with a different region number. The first number must stay in force.
        let mut again = new_cluster(3);
        again.init.region = RegionNumber(9);
        create_cluster(&cluster.client, again, cluster.deadline(60)).await.unwrap();
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        assert_eq!(cluster.put(&session, bucket, "a", "text").await.unwrap().order.region, RegionNumber(1));
        renumber_region(&cluster.client, RegionNumber(7), cluster.deadline(60)).await.unwrap();
        assert_eq!(cluster.put(&session, bucket, "b", "text").await.unwrap().order.region, RegionNumber(7));
        let leader = cluster.leader(cluster.shard_of(bucket).await).await;
        cluster.crash(leader).await;
        cluster.sleep(seconds(5)).await;
        assert_eq!(cluster.put(&session, bucket, "c", "text").await.unwrap().order.region, RegionNumber(7));
        assert_eq!(cluster.client.cluster_row(cluster.deadline(60)).await.unwrap().unwrap().region, RegionNumber(7));
    });
}

#[test]
fn a_region_document_that_is_written_again_never_has_its_old_version() {
    SimWorld::run(4, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let (session, deadline) = (cluster.session().await, cluster.deadline(60));
        let old = session.put_region_document("a/1", VersionCheck::default(), "old".into(), deadline).await.unwrap();
        session.delete_region_document("a/1", VersionCheck::Is(old), deadline).await.unwrap();
        assert_eq!(cluster.client.region_document("a/1", deadline).await.unwrap(), None);
        let new = session.put_region_document("a/1", VersionCheck::default(), "new".into(), deadline).await.unwrap();
        let late = session.put_region_document("a/1", VersionCheck::Is(old), "late".into(), deadline).await;
        assert_eq!(late, Err(MetadataError::Refused(Refusal::VersionDiffers(new))));
        assert_eq!(cluster.client.region_documents("a/", deadline).await.unwrap()[0].row.document, "new");
    });
}
