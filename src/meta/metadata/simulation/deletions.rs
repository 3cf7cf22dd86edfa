//! Tests that a bucket is deleted in all shards or in none.

use cairn_catalog::command::{CommandBody, RecordConfiguration, SetBucketDocument, SetBucketState};
use cairn_catalog::query::{DeletedBuckets, FindBucket, ListDeletedBuckets};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketState;
use cairn_runtime::sim::SimWorld;
use cairn_types::{ConfigVersion, LogIndex};

use super::support::{TestCluster, new_bucket, seconds};
use crate::{MetadataError, NewBucket, Route, create_bucket, delete_bucket, record_configuration, set_bucket_document};

async fn find(cluster: &TestCluster, name: &str) -> Result<BucketState, MetadataError> {
    find_in(cluster, "", name).await
}

async fn find_in(cluster: &TestCluster, namespace: &str, name: &str) -> Result<BucketState, MetadataError> {
    let query = FindBucket { namespace: namespace.into(), name: name.into(), ..FindBucket::default() };
    let found = cluster.client.query(Route::ROOT, query, cluster.deadline(30)).await?;
    Ok(found.row.state)
}

#[test]
fn deleting_a_non_empty_bucket_fails_and_leaves_it_active() {
    SimWorld::run(61, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "full").await;
        cluster.put(&session, bucket, "a", "hello").await.unwrap();
        let refused = delete_bucket(&session, bucket.bucket, cluster.deadline(30)).await;
        assert_eq!(refused, Err(MetadataError::Refused(Refusal::BucketNotEmpty)));
        assert_eq!(find(&cluster, "full").await, Ok(BucketState::Active));
        let stale = cluster.put(&session, bucket, "b", "decided before").await;
        assert!(matches!(stale, Err(MetadataError::Refused(Refusal::StaleConfiguration(_)))), "{stale:?}");
    });
}

#[test]
fn an_empty_bucket_is_gone_and_its_name_is_free() {
    SimWorld::run(62, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "empty").await;
        delete_bucket(&session, bucket.bucket, cluster.deadline(30)).await.unwrap();
        assert!(find(&cluster, "empty").await.is_err());
        let late = cluster.put(&session, bucket, "a", "too late").await;
        assert!(late.is_err(), "{late:?}");
        let again = create_bucket(&session, new_bucket("empty"), cluster.deadline(30)).await.unwrap();
        assert_ne!(again.bucket, bucket.bucket);
    });
}

#[test]
fn an_abandoned_deletion_is_completed_by_the_leader_of_the_root() {
    SimWorld::run(63, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "left-behind").await;
        let state = SetBucketState { bucket: bucket.bucket, state: BucketState::Deleting };
        let body = CommandBody::SetBucketState(state);
        session.submit(Route::ROOT, body, cluster.deadline(30)).await.unwrap();
        cluster.sleep(seconds(100)).await;
        assert!(find(&cluster, "left-behind").await.is_err());
    });
}

#[test]
fn an_abandoned_deletion_in_the_namespace_of_an_account_is_completed_too() {
    SimWorld::run(65, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let new = NewBucket { namespace: "me".into(), ..new_bucket("left-behind") };
        let bucket = create_bucket(&session, new, cluster.deadline(30)).await.unwrap();
        let state = SetBucketState { bucket: bucket.bucket, state: BucketState::Deleting };
        session.submit(Route::ROOT, CommandBody::SetBucketState(state), cluster.deadline(30)).await.unwrap();
        assert_eq!(find_in(&cluster, "me", "left-behind").await, Ok(BucketState::Deleting));
        cluster.sleep(seconds(100)).await;
        assert!(find_in(&cluster, "me", "left-behind").await.is_err());
    });
}

/// Returns the index of the last log entry of each shard.
async fn log_ends(cluster: &TestCluster) -> Vec<LogIndex> {
    let status = cluster.node(0).service().status(cluster.deadline(5)).await.unwrap();
    status.shards.iter().map(|shard| shard.last).collect()
}

#[test]
fn deleted_buckets_are_forgotten_even_while_a_session_that_used_them_is_open() {
    SimWorld::run(66, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let opened = session.id();
        let mut last = None;
        for number in 0..5_000 {
            let bucket = cluster.bucket(&session, &format!("bucket-{number}")).await;
            delete_bucket(&session, bucket.bucket, cluster.deadline(30)).await.unwrap();
            last = Some(bucket);
        }
        cluster.sleep(seconds(70)).await;
        let query = ListDeletedBuckets::default();
        let left = cluster.client.query(Route::ROOT, query, cluster.deadline(30)).await;
        assert_eq!(left, Ok(DeletedBuckets::default()));
        let before = log_ends(&cluster).await;
        cluster.sleep(seconds(120)).await;
        assert_eq!(log_ends(&cluster).await, before, "nothing is left to do");
        assert_eq!(session.id(), opened);

        // The session still writes to the last deleted bucket. Neither this write nor a delayed `RecordConfiguration`
        // command brings the bucket back.
        let last = last.expect("buckets were made");
        let late = cluster.put(&session, last, "a", "too late").await;
        assert_eq!(late, Err(MetadataError::Refused(Refusal::UnknownBucket)));
        let late = RecordConfiguration { scope: last, known_at: LogIndex(1) };
        let route = Route::Key(last.bucket, b"a");
        let refused = session.submit(route, CommandBody::RecordConfiguration(late), cluster.deadline(30)).await;
        assert!(matches!(refused, Err(MetadataError::Refused(Refusal::LookupTooOld(_)))), "{refused:?}");
        let gone = record_configuration(&session, last.bucket, cluster.deadline(30)).await;
        assert_eq!(gone, Err(MetadataError::Refused(Refusal::NoSuchBucket)));
    });
}

#[test]
fn an_acknowledged_configuration_governs_every_later_command() {
    SimWorld::run(64, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "configured").await;
        let change = SetBucketDocument {
            bucket: bucket.bucket,
            sub_resource: "policy".into(),
            document: Some("{}".into()),
            ..SetBucketDocument::default()
        };
        let changed = set_bucket_document(&session, change, cluster.deadline(30)).await.unwrap();
        assert_eq!(changed.config_version, ConfigVersion(bucket.config_version.0 + 1));
        let stale = cluster.put(&session, bucket, "a", "decided before").await;
        let current = Refusal::StaleConfiguration(changed.config_version);
        assert_eq!(stale, Err(MetadataError::Refused(current)));
        cluster.put(&session, changed, "a", "decided after").await.unwrap();
    });
}
