//! Simulates a shard leader that crashes after it has applied a command, but before it has replied. The gateway retries
//! the command, which must not take effect twice (invariant E1).

use cairn_catalog::command::CommandBody;
use cairn_runtime::sim::Random;

use crate::cluster::{CommandFilter, Moment};
use crate::workload::Bodies;

use super::{BUCKET, Fixture, LARGE, SMALL, body, is_under_way, simulate, status_of};

/// Waits until a leader has applied a command that contains `needle`. Crashes that leader before the reply leaves, and
/// returns the leader's index.
async fn kill_between_commit_and_reply(fixture: &Fixture, needle: &str) -> usize {
    let breakpoint = fixture.cluster.hold_next(Moment::BeforeReply, needle);
    let leader = fixture.cluster.metadata_index(&breakpoint.reached().await);
    fixture.cluster.crash_metadata(leader).await;
    leader
}

#[test]
fn a_conditional_put_is_told_that_it_won_though_the_leader_died_before_its_reply() {
    for (seed, len) in [(161, SMALL), (162, LARGE)] {
        simulate(seed, |fixture| async move {
            let create = ("if-none-match", "*".to_owned());
            let put = fixture.begin(|s3| async move { s3.put_if(0, BUCKET, "won", body(2, len), create).await });
            let leader = kill_between_commit_and_reply(&fixture, "won").await;
            assert_eq!(status_of(put.await.unwrap()), 200);
            fixture.cluster.start_metadata(leader).await;
            assert_eq!(fixture.read("won").await, Some(body(2, len)));
        });
    }
}

#[test]
fn an_upload_completes_although_the_leader_died_before_its_reply() {
    simulate(163, |fixture| async move {
        let (etag, parts) = Bodies::default().draw_parts(&mut Random::new(163), &[LARGE]);
        let created = fixture.s3.create_upload(0, BUCKET, "assembled").await.unwrap();
        let upload = created.text("UploadId").expect("an upload has an id");
        let sent = fixture.s3.upload_part(0, (BUCKET, "assembled", &upload), 1, parts[0].clone()).await.unwrap();
        let etags = [sent.etag().expect("a part has a tag")];
        let complete =
            fixture.begin(|s3| async move { s3.complete_upload(0, (BUCKET, "assembled", &upload), &etags).await });
        let leader = kill_between_commit_and_reply(&fixture, "assembled").await;
        let answer = complete.await.unwrap().unwrap();
        assert_eq!((answer.status(), answer.etag()), (200, Some(etag)));
        fixture.cluster.start_metadata(leader).await;
        assert!(fixture.read("assembled").await.as_ref() == Some(&parts[0]));
    });
}

#[test]
fn a_delete_succeeds_though_the_leader_died_before_its_reply() {
    simulate(164, |fixture| async move {
        assert_eq!(status_of(fixture.s3.put(1, BUCKET, "doomed", body(2, LARGE)).await), 200);
        let delete = fixture.begin(|s3| async move { s3.delete(0, BUCKET, "doomed").await });
        let leader = kill_between_commit_and_reply(&fixture, "doomed").await;
        assert_eq!(status_of(delete.await.unwrap()), 204);
        fixture.cluster.start_metadata(leader).await;
        assert_eq!(fixture.read("doomed").await, None);
    });
}

#[test]
fn a_retried_delete_keeps_what_another_client_wrote_since() {
    simulate(165, |fixture| async move {
        assert_eq!(status_of(fixture.s3.put(1, BUCKET, "doomed", body(2, LARGE)).await), 200);
        let applied = fixture.cluster.hold_next(Moment::BeforeReply, "doomed");
        let mut delete = fixture.begin(|s3| async move { s3.delete(0, BUCKET, "doomed").await });
        let leader = fixture.cluster.metadata_index(&applied.reached().await);
        let is_delete = |body: &CommandBody| matches!(body, CommandBody::DeleteObject(_));
        let again = fixture.cluster.hold_every(Moment::BeforeProposal, CommandFilter::from("doomed").only(is_delete));
        fixture.cluster.crash_metadata(leader).await;
        assert_eq!(status_of(fixture.s3.put(1, BUCKET, "doomed", body(3, LARGE)).await), 200);
        assert!(is_under_way(&mut delete), "the delete is retried after the other client's write");
        again.release();
        assert_eq!(status_of(delete.await.unwrap()), 204);
        fixture.cluster.start_metadata(leader).await;
        assert_eq!(fixture.read("doomed").await, Some(body(3, LARGE)));
    });
}
