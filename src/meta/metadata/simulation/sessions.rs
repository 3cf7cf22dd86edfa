//! A session that is not renewed is fenced, and its writer opens a new one.

use std::sync::Arc;

use cairn_catalog::command::{Command, CommandBody};
use cairn_catalog::reply::{Refusal, Reply};
use cairn_runtime::sim::SimWorld;
use cairn_types::{BlobSequence, LogIndex, RequestNumber, ShardId};

use super::support::{TestCluster, seconds};
use crate::{MetadataError, Route};

#[test]
fn a_session_that_is_not_renewed_is_fenced_in_every_shard_and_followed_by_another() {
    SimWorld::run(51, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let fenced = session.id();
        let here = [world.node("test").unwrap().address()];
        let there: Vec<_> = cluster.hosts.iter().map(|host| host.address()).collect();
        world.net().partition(&here, &there);
        cluster.sleep(seconds(60)).await;
        world.net().heal_all();
        for shard in 1..3 {
            let command = Command {
                session: fenced,
                number: RequestNumber(1_000),
                body: CommandBody::Noop,
                ..Command::default()
            };
            let refused = cluster.client.submit_to(ShardId(shard), Arc::new(command), cluster.deadline(30)).await;
            assert_eq!(refused, Err(MetadataError::Refused(Refusal::Fenced)));
        }
        cluster.sleep(seconds(20)).await;
        assert!(session.id() > fenced);
        cluster.put(&session, bucket, "a", "under the next session").await.unwrap();
    });
}

#[test]
fn other_shards_fence_a_session_even_if_one_shard_has_no_leader() {
    SimWorld::run(56, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let noop = || CommandBody::Noop;
        // Leave shard 1 without a leader: make a write fail, which stops the shard's only member.
        cluster.sleep(seconds(5)).await;
        cluster.hosts[0].kv("meta").fail_writes(1);
        assert!(cluster.client.submit(Route::Shard(ShardId(1)), noop(), cluster.deadline(5)).await.is_err());
        session.close(cluster.deadline(30)).await.unwrap();
        cluster.sleep(seconds(30)).await;
        let command =
            Command { session: session.id(), number: RequestNumber(1_000), body: noop(), ..Command::default() };
        let refused = cluster.client.submit_to(ShardId(2), Arc::new(command), cluster.deadline(30)).await;
        assert_eq!(refused, Err(MetadataError::Refused(Refusal::Fenced)));
    });
}

#[test]
fn a_renewed_session_outlives_the_leaders_of_the_root() {
    SimWorld::run(52, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let opened = session.id();
        for _ in 0..3 {
            let leader = cluster.leader(ShardId::ROOT).await;
            cluster.crash(leader).await;
            cluster.sleep(seconds(40)).await;
            cluster.boot(leader).await;
            cluster.sleep(seconds(40)).await;
        }
        assert_eq!(session.id(), opened);
        cluster.put(&session, bucket, "a", "still open").await.unwrap();
    });
}

#[test]
fn a_write_in_a_closed_session_fails_with_session_lost() {
    SimWorld::run(53, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        session.close(cluster.deadline(30)).await.unwrap();
        cluster.sleep(seconds(5)).await;
        let lost = cluster.put(&session, bucket, "a", "too late").await;
        assert_eq!(lost, Err(MetadataError::SessionLost { session: session.id() }));
    });
}

#[test]
fn shards_learn_which_blobs_are_resolved_and_the_root_learns_of_open_reads() {
    SimWorld::run(54, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let session = cluster.session().await;
        let (kept, dropped) = (session.next_blob(), session.next_blob());
        assert_eq!(kept.blob().sequence, BlobSequence(1));
        drop(dropped);
        session.raise_floors(cluster.deadline(30)).await.unwrap();
        let query = cairn_catalog::query::SessionState { session: session.id() };
        let standing = cluster.client.query(Route::Shard(ShardId(1)), query, cluster.deadline(30)).await.unwrap();
        let row = standing.row.unwrap();
        assert_eq!(row.blob_floor, BlobSequence(3));
        assert!(!row.is_resolved(BlobSequence(1)));
        assert!(row.is_resolved(BlobSequence(2)));
        let read = session.open_read(ShardId(1), LogIndex(5));
        cluster.sleep(seconds(60)).await;
        let oldest = cluster.client.oldest_reads(cluster.deadline(30)).await.unwrap();
        assert_eq!(oldest, [(ShardId(1), LogIndex(5))].into());
        drop(read);
        cluster.sleep(seconds(10)).await;
        assert!(cluster.client.oldest_reads(cluster.deadline(30)).await.unwrap().is_empty());
    });
}

#[test]
fn a_command_that_needs_a_session_is_refused_without_one() {
    SimWorld::run(55, |world| async move {
        let cluster = TestCluster::created(&world, 1).await;
        let body = CommandBody::ResolveBlobs(cairn_catalog::command::ResolveBlobs::default());
        let refused = cluster.client.submit(Route::Shard(ShardId(1)), body, cluster.deadline(30)).await;
        assert_eq!(refused, Err(MetadataError::Refused(Refusal::SessionRequired)));
        let noop = cluster.client.submit(Route::ROOT, CommandBody::Noop, cluster.deadline(30)).await;
        assert_eq!(noop, Ok(Reply::Done));
    });
}

#[test]
fn a_session_opened_after_a_recovery_has_an_id_that_was_never_given_out() {
    SimWorld::run(57, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        // Stop node 0, so that it misses the following sessions and their writes. Later the cluster is recovered from
        // this node alone.
        cluster.crash(0).await;
        let mut lost = cluster.session().await;
        for _ in 0..20 {
            lost = cluster.session().await;
        }
        cluster.put(&lost, bucket, "a", "lost").await.unwrap();
        for place in 1..3 {
            cluster.crash(place).await;
        }
        cluster.recover(0).await;
        let new = cluster.session().await;
        assert!(new.id() > lost.id(), "{} was opened after {}", new.id(), lost.id());
        // Both sessions use low request numbers. If they had the same id, the shard could mistake a command of one for
        // a retry by the other.
        cluster.put(&new, bucket, "b", "new").await.unwrap();
        cluster.put(&lost, bucket, "c", "old").await.unwrap();
        assert_eq!(cluster.get(bucket, "b").await.unwrap(), "new");
        assert_eq!(cluster.get(bucket, "c").await.unwrap(), "old");
    });
}
