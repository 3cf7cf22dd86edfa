//! Simulates a PUT that races with the deletion of its bucket.

use std::time::Duration;

use cairn_runtime::Context;

use crate::checks::nothing_is_left;
use crate::cluster::Moment;

use super::{BUCKET, LARGE, SMALL, body, simulate, status_of};

#[test]
fn a_put_that_was_under_way_when_its_bucket_was_deleted_is_refused() {
    for (seed, len) in [(141, SMALL), (143, LARGE)] {
        simulate(seed, |fixture| async move {
            assert_eq!(status_of(fixture.s3.delete(0, BUCKET, "warm").await), 204);
            let breakpoint = fixture.cluster.hold_next(Moment::BeforeProposal, "racing");
            let put = fixture.begin_put(0, "racing", body(2, len));
            breakpoint.reached().await;
            assert_eq!(status_of(fixture.s3.delete_bucket(1, BUCKET).await), 204);
            breakpoint.release();
            assert_eq!(status_of(put.await.unwrap()), 404);
            assert_eq!(status_of(fixture.s3.get(0, BUCKET, "racing").await), 404);
            assert_eq!(
                nothing_is_left(&fixture.cluster).await,
                Ok(()),
                "the fragments of the refused put are collected"
            );
            assert_eq!(status_of(fixture.s3.create_bucket(0, BUCKET).await), 200);
            assert_eq!(fixture.read("racing").await, None, "a new bucket of that name is empty");
            assert_eq!(status_of(fixture.s3.put(1, BUCKET, "racing", body(3, len)).await), 200);
        });
    }
}

#[test]
fn a_put_and_a_concurrent_bucket_deletion_never_both_succeed() {
    simulate(142, |fixture| async move {
        let mut outcomes = Vec::new();
        for round in 0..12_u64 {
            let bucket: &'static str = Box::leak(format!("race-{round}").into_boxed_str());
            assert_eq!(status_of(fixture.s3.create_bucket(0, bucket).await), 200);
            // In early rounds the PUT starts first. In late rounds the bucket deletion starts first.
            let put = fixture.begin(move |s3| async move {
                pause(20 * round.saturating_sub(6)).await;
                s3.put(0, bucket, "racing", body(2, SMALL)).await
            });
            pause(20 * 6_u64.saturating_sub(round)).await;
            let deleted = status_of(fixture.s3.delete_bucket(1, bucket).await);
            let put = status_of(put.await.unwrap());
            let read = status_of(fixture.s3.get(1, bucket, "racing").await);
            match (put, deleted) {
                (200, 409) => assert_eq!(read, 200),
                (404 | 409 | 503, 204) => assert_eq!(read, 404),
                other => panic!("round {round}: put and delete were answered {other:?}"),
            }
            outcomes.push(deleted);
        }
        outcomes.sort_unstable();
        outcomes.dedup();
        assert_eq!(outcomes, [204, 409], "some rounds end with the object, others with the deletion");
    });
}

async fn pause(ms: u64) {
    Context::current().clock.sleep(Duration::from_millis(ms)).await;
}
