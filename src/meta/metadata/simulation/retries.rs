//! A command takes effect once, even if replies are lost.

use cairn_catalog::command::{
    BucketScope, CommandBody, CompleteUpload, CreateUpload, DeleteConditions, DeleteObject, ListedPart, PublishPart,
    TypedCommand,
};
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::{BodyFacts, ObjectMeta, VersioningMode};
use cairn_runtime::Context;
use cairn_runtime::sim::SimWorld;
use cairn_types::s3::{Precondition, VersionSelector};
use cairn_types::{NodeId, UploadId};

use super::support::{TestCluster, owner, publish, scope, seconds};
use crate::{MetadataClient, MetadataError, Route, SessionOwner, WriterSession};

/// Submits `body` while the network drops the leader's answers, then crashes that leader. Returns the reply that the
/// retry gets from the next leader.
async fn submit_and_lose_the_reply(
    cluster: &mut TestCluster,
    session: &WriterSession,
    bucket: BucketScope,
    body: CommandBody,
) -> Result<Reply, MetadataError> {
    let shard = cluster.shard_of(bucket).await;
    let leader = cluster.leader(shard).await;
    let (here, there) = (cluster.world.node("test").unwrap().address(), cluster.hosts[leader].address());
    cluster.world.net().cut_one_way(there, here);
    let (session, deadline) = (session.clone(), cluster.deadline(60));
    let submitted = Context::current().tasks.spawn("submit", cairn_runtime::OnExit::Ignore, async move {
        session.submit(Route::Shard(shard), body, deadline).await
    });
    cluster.sleep(seconds(1)).await;
    cluster.crash(leader).await;
    cluster.world.net().heal_all();
    let reply = submitted.await.unwrap();
    cluster.boot(leader).await;
    reply
}

#[test]
fn a_conditional_put_whose_reply_was_lost_is_told_that_it_won() {
    SimWorld::run(21, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        cluster.put(&session, bucket, "warm", "up").await.unwrap();
        let absent = || Precondition::Absent;
        let body = publish(bucket, "a", "mine", absent()).into_body();
        let reply = submit_and_lose_the_reply(&mut cluster, &session, bucket, body).await;
        assert!(matches!(reply, Ok(Reply::Published(_))), "{reply:?}");
        let again = cluster.put_if(&session, bucket, "a", "other", absent()).await;
        assert_eq!(again, Err(MetadataError::Refused(Refusal::PreconditionFailed)));
        assert_eq!(cluster.get(bucket, "a").await.unwrap(), "mine");
    });
}

#[test]
fn a_delete_whose_reply_was_lost_says_what_it_deleted() {
    SimWorld::run(22, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let published = cluster.put(&session, bucket, "a", "gone soon").await.unwrap();
        let body = CommandBody::DeleteObject(Box::new(DeleteObject {
            scope: scope(bucket, "a"),
            versioning: VersioningMode::Off,
            target: VersionSelector::Latest,
            conditions: DeleteConditions::default(),
            owner: owner(),
            ..DeleteObject::default()
        }));
        let reply = submit_and_lose_the_reply(&mut cluster, &session, bucket, body).await.unwrap();
        let Reply::Deleted(deleted) = reply else { panic!("not a reply to a delete: {reply:?}") };
        assert_eq!(deleted.version.map(|version| version.order), Some(published.order));
        assert!(cluster.get(bucket, "a").await.is_err());
    });
}

#[test]
fn a_completed_upload_whose_reply_was_lost_is_reported_as_completed() {
    SimWorld::run(23, |world| async move {
        let mut cluster = TestCluster::created(&world, 3).await;
        let session = cluster.session().await;
        let bucket = cluster.bucket(&session, "first").await;
        let upload = UploadId([7; 16]);
        let route = Route::Key(bucket.bucket, b"a");
        let create = CreateUpload {
            scope: scope(bucket, "a"),
            upload,
            initiator: owner(),
            meta: ObjectMeta { owner: owner(), ..ObjectMeta::default() },
            ..CreateUpload::default()
        };
        session.submit(route, CommandBody::CreateUpload(Box::new(create)), cluster.deadline(30)).await.unwrap();
        let facts = BodyFacts { size: 4, ..BodyFacts::default() };
        let part = PublishPart {
            scope: scope(bucket, "a"),
            upload,
            number: 1,
            facts: facts.clone(),
            body: cairn_catalog::command::Body::Inline("part".into()),
            ..PublishPart::default()
        };
        let part = session.submit(route, CommandBody::PublishPart(Box::new(part)), cluster.deadline(30)).await;
        let Ok(Reply::PartPublished(part)) = part else { panic!("not a reply to a part: {part:?}") };
        let complete = CompleteUpload {
            scope: scope(bucket, "a"),
            versioning: VersioningMode::Off,
            upload,
            parts: vec![ListedPart { number: 1, attempt: Some(part.attempt) }],
            facts,
            ..CompleteUpload::default()
        };
        let body = CommandBody::CompleteUpload(Box::new(complete));
        let reply = submit_and_lose_the_reply(&mut cluster, &session, bucket, body).await;
        assert!(matches!(reply, Ok(Reply::Completed(_))), "{reply:?}");
        assert_eq!(cluster.get(bucket, "a").await.unwrap(), "part");
    });
}

#[test]
fn a_delete_whose_session_was_fenced_before_its_reply_came_is_not_repeated() {
    SimWorld::run(24, |world| async move {
        let cluster = TestCluster::created(&world, 3).await;
        let setup = cluster.session().await;
        let bucket = cluster.bucket(&setup, "first").await;
        cluster.put(&setup, bucket, "a", "old").await.unwrap();
        let shard = cluster.shard_of(bucket).await;
        let leader = cluster.hosts[cluster.leader(shard).await].address();
        let here = world.node("test").unwrap().address();

        // The call must outlast its session, as if the process had been suspended. A client that has lost a leader
        // gives up after a few seconds. So use a new client: it has never heard from this shard's leader, assumes that
        // the cluster is still starting, and retries until its deadline.
        let client = MetadataClient::new(Context::current(), cluster.client.directory().clone());
        let suspended = SessionOwner::new(NodeId(98), "suspended");
        let session = WriterSession::open(client, suspended, cluster.deadline(60)).await.unwrap();
        world.net().cut_one_way(leader, here);
        let (route, deadline) = (Route::Shard(shard), cluster.deadline(200));
        let body = CommandBody::DeleteObject(Box::new(DeleteObject {
            scope: scope(bucket, "a"),
            versioning: VersioningMode::Off,
            target: VersionSelector::Latest,
            owner: owner(),
            ..DeleteObject::default()
        }));
        let deleting = Context::current()
            .tasks
            .spawn("delete", cairn_runtime::OnExit::Ignore, async move { session.submit(route, body, deadline).await });
        cluster.sleep(seconds(1)).await;
        let hosts: Vec<_> = cluster.hosts.iter().map(|host| host.address()).collect();
        world.net().partition(&[here], &hosts);
        cluster.sleep(seconds(60)).await;
        world.net().heal_all();
        assert_eq!(deleting.await.unwrap(), Err(MetadataError::Unknown { shard }));
        assert!(cluster.get(bucket, "a").await.is_err(), "the delete should have taken effect");
    });
}
