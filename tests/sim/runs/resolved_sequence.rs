//! Simulates a publish command that reaches its shard after the gateway has given up on it. The shard must refuse the
//! command, because the garbage collector might already have deleted its blobs (invariant E3).

use cairn_catalog::reply::{Refusal, Reply};

use crate::checks::nothing_is_left;
use crate::cluster::{Breakpoint, Moment};

use super::{BUCKET, Fixture, LARGE, SMALL, body, simulate, sleep, status_of};

/// Holds a publish command until its gateway has given up on it. By then the gateway has told every shard that the
/// command's blobs are "resolved", which means that they can no longer be added to the metadata.
async fn delay_until_resolved(fixture: &Fixture) -> Breakpoint {
    let breakpoint = fixture.cluster.hold_every(Moment::BeforeProposal, "delayed");
    let answer = fixture.begin_put(0, "delayed", body(2, LARGE)).await.expect("the client's task ends");
    assert!(status_of(answer) >= 500, "the gateway gave up");
    assert_eq!(
        status_of(fixture.s3.put(0, BUCKET, "other", body(3, SMALL)).await),
        200,
        "the gateway's session is still open"
    );
    sleep(30).await;
    assert_eq!(status_of(fixture.s3.put(0, BUCKET, "other", body(4, SMALL)).await), 200);
    breakpoint
}

/// Checks that the refused publish left no object and no fragments.
async fn leaves_no_trace(fixture: &Fixture) {
    assert_eq!(fixture.read("delayed").await, None);
    assert_eq!(nothing_is_left(&fixture.cluster).await, Ok(()));
    assert_eq!(fixture.read("other").await, Some(body(4, SMALL)));
}

#[test]
fn a_publish_that_arrives_after_its_blobs_were_resolved_is_refused() {
    simulate(121, |fixture| async move {
        let breakpoint = delay_until_resolved(&fixture).await;
        breakpoint.release();
        let replies = breakpoint.replies(breakpoint.held()).await;
        // The gateway has also told the shard that it no longer waits for this request number. So the shard refuses the
        // command because of its number, before it looks at the blobs.
        let refused = |reply: &Reply| matches!(reply, Reply::Refused(Refusal::BelowRequestFloor));
        assert!(!replies.is_empty() && replies.iter().all(refused), "{replies:?}");
        leaves_no_trace(&fixture).await;
    });
}

#[test]
fn a_resolved_blob_is_refused_even_under_a_new_request_number() {
    simulate(122, |fixture| async move {
        let breakpoint = delay_until_resolved(&fixture).await;
        breakpoint.release_renumbered();
        let replies = breakpoint.replies(breakpoint.held()).await;
        let refused = |reply: &Reply| matches!(reply, Reply::Refused(Refusal::BlobNotIntroducible(_)));
        assert!(!replies.is_empty() && replies.iter().all(refused), "{replies:?}");
        leaves_no_trace(&fixture).await;
    });
}
