//! Simulates a publish command that is delayed until the gateway's session has expired and is fenced. A breakpoint
//! pauses the command at the metadata node.

use cairn_catalog::reply::{Refusal, Reply};
use cairn_metadata::limits::LEADERS_SETTLE;

use crate::checks::nothing_is_left;
use crate::cluster::{Link, Moment};

use super::{BUCKET, LARGE, SMALL, body, simulate, sleep, status_of};

#[test]
fn a_publish_that_arrives_after_its_session_was_fenced_is_refused_and_collected() {
    simulate(111, |fixture| async move {
        let cluster = &fixture.cluster;
        // A new cluster moves the leaders of its shards, to spread them over the nodes. Wait until that is over, so
        // that the leader does not change while the command waits at the breakpoint.
        sleep(2 * LEADERS_SETTLE.as_secs()).await;
        assert_eq!(status_of(fixture.s3.put(0, BUCKET, "warm", body(1, SMALL)).await), 200);
        let breakpoint = cluster.hold_every(Moment::BeforeProposal, "delayed");
        let put = fixture.begin_put(0, "delayed", body(2, LARGE));
        breakpoint.reached().await;
        // While the command is held, cut its gateway off from the metadata nodes until the session expires.
        let before = cluster.sessions().await;
        cluster.set_gateway_link(0, Link::Cut);
        while cluster.sessions().await.len() >= before.len() {
            sleep(1).await;
        }
        // The root shard has fenced the session. Give it time to tell the other shards.
        sleep(5).await;
        breakpoint.release();
        let replies = breakpoint.replies(breakpoint.held()).await;
        let fenced = |reply: &Reply| matches!(reply, Reply::Refused(Refusal::Fenced));
        assert!(!replies.is_empty() && replies.iter().all(fenced), "{replies:?}");
        let answer = put.await.unwrap();
        assert!(
            answer.as_ref().map_or(true, |answer| answer.status() >= 500),
            "the client was told that the put succeeded: {answer:?}"
        );

        cluster.set_gateway_link(0, Link::Whole);
        sleep(15).await;
        assert_eq!(fixture.read("delayed").await, None);
        assert_eq!(
            status_of(fixture.s3.put(0, BUCKET, "delayed", body(3, LARGE)).await),
            200,
            "the gateway goes on in a new session"
        );
        assert_eq!(fixture.read("delayed").await, Some(body(3, LARGE)));
        assert_eq!(status_of(fixture.s3.delete(0, BUCKET, "delayed").await), 204);
        assert_eq!(nothing_is_left(cluster).await, Ok(()), "the fragments of the refused publish are collected");
    });
}
