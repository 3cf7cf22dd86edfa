//! Simulates a command that is applied but whose reply is lost: a breakpoint pauses the reply forever. The gateway
//! retries the command, which must not take effect twice (invariant E1).

use crate::cluster::Moment;

use super::{BUCKET, LARGE, SMALL, body, is_under_way, simulate, status_of};

#[test]
fn a_publish_whose_reply_is_lost_does_not_undo_what_another_client_wrote_meanwhile() {
    for (seed, len) in [(101, SMALL), (102, LARGE)] {
        simulate(seed, |fixture| async move {
            let breakpoint = fixture.cluster.hold_next(Moment::BeforeReply, "contended");
            let mut first = fixture.begin_put(0, "contended", body(2, len));
            breakpoint.reached().await;
            // The put was applied, but its reply never arrives. The gateway retries with the same request number.
            assert_eq!(status_of(fixture.s3.put(1, BUCKET, "contended", body(3, len)).await), 200);
            assert!(is_under_way(&mut first), "the put is retried after the other client's write");
            assert_eq!(status_of(first.await.unwrap()), 200, "the retry gets the stored reply");
            assert_eq!(fixture.read("contended").await, Some(body(3, len)));
        });
    }
}

#[test]
fn a_create_whose_reply_is_lost_is_told_that_it_won() {
    simulate(103, |fixture| async move {
        let breakpoint = fixture.cluster.hold_next(Moment::BeforeReply, "contended");
        let create = ("if-none-match", "*".to_owned());
        let condition = create.clone();
        let mut first =
            fixture.begin(|s3| async move { s3.put_if(0, BUCKET, "contended", body(2, SMALL), condition).await });
        breakpoint.reached().await;
        assert_eq!(status_of(fixture.s3.put_if(1, BUCKET, "contended", body(3, SMALL), create).await), 412);
        assert!(is_under_way(&mut first));
        assert_eq!(status_of(first.await.unwrap()), 200);
        assert_eq!(fixture.read("contended").await, Some(body(2, SMALL)));
    });
}
