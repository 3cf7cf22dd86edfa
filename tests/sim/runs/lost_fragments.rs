//! Simulates a disk that loses acknowledged fragments, with rebuilding and without it.

use super::{BUCKET, Fixture, LARGE, body, simulate_on, sleep, status_of};
use crate::cluster::Shape;

/// Puts back an old copy of a disk. Returns the status of a later GET that needs this disk's fragments.
async fn read_after_a_loss(fixture: &Fixture) -> u16 {
    let Fixture { cluster, s3 } = fixture;
    let machine = cluster.machine(0);
    let bay = machine.bays().remove(0);
    let old_copy = bay.drive.copy();
    assert_eq!(status_of(s3.put(0, BUCKET, "new", body(2, LARGE)).await), 200);
    machine.crash().await;
    machine.pull(&bay.directory);
    machine.mount(&bay.directory, old_copy);
    machine.start().await;
    sleep(60).await;
    cluster.machine(1).kill().await;
    cluster.machine(2).kill().await;
    status_of(s3.get(1, BUCKET, "new").await)
}

#[test]
fn lost_fragments_are_rebuilt_within_a_minute() {
    simulate_on(Shape::WHOLE, 141, |fixture| async move {
        assert_eq!(read_after_a_loss(&fixture).await, 200);
    });
}

#[test]
fn lost_fragments_stay_lost_in_an_unhealed_cluster() {
    simulate_on(Shape::UNHEALED, 141, |fixture| async move {
        assert_eq!(read_after_a_loss(&fixture).await, 503);
    });
}
