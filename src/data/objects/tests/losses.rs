//! Reads with lost, corrupt and slow fragments. In test names, `m` is the number of parity fragments, and to *hedge* is
//! to ask other disks too when a read is slow.

use std::time::Duration;

use super::support::{BLOB, body, collect, on_cluster};
use crate::StreamError;

#[test]
fn a_body_reads_back_after_every_loss_of_up_to_m_disks() {
    on_cluster(6, |cluster| async move {
        let body = body(2 * BLOB + 12_345, 9);
        cluster.put("key", &body).await;
        for first in 0..6 {
            for second in first..6 {
                cluster.set_down(|place| place == first || place == second);
                assert!(cluster.get("key").await.unwrap() == body, "without {first} and {second}");
                cluster.forget_failures();
            }
        }
    });
}

#[test]
fn a_read_fails_with_too_few_fragments_and_works_again_when_they_are_back() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 9);
        cluster.put("key", &body).await;
        cluster.set_down(|place| place < 3);
        let failed = cluster.get("key").await;
        assert!(matches!(failed, Err(StreamError::TooFewFragments { needed: 4, .. })), "{failed:?}");
        cluster.set_down(|_| false);
        cluster.forget_failures();
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn corrupt_cells_are_never_returned() {
    on_cluster(6, |cluster| async move {
        let body = body(3 * BLOB + 1, 10);
        cluster.put("key", &body).await;
        for rotten in 0..6 {
            cluster.nodes[rotten].faults.lock().corrupts_reads = true;
            cluster.nodes[(rotten + 1) % 6].faults.lock().corrupts_reads = true;
            assert!(cluster.get("key").await.unwrap() == body);
            cluster.nodes[rotten].faults.lock().corrupts_reads = false;
            cluster.nodes[(rotten + 1) % 6].faults.lock().corrupts_reads = false;
        }
        for node in &cluster.nodes[..3] {
            node.faults.lock().corrupts_reads = true;
        }
        assert!(matches!(cluster.get("key").await, Err(StreamError::TooFewFragments { .. })));
    });
}

#[test]
fn a_slow_disk_is_hedged() {
    on_cluster(6, |cluster| async move {
        let body = body(2 * BLOB, 11);
        cluster.put("key", &body).await;
        for _ in 0..64 {
            cluster.get("key").await.unwrap();
        }
        for slow in 0..6 {
            cluster.nodes[slow].faults.lock().read_delay = Duration::from_secs(5);
            let began = cluster.context.clock.now();
            let read = cluster.open("key").await;
            assert!(collect(read.stream(0..body.len() as u64)).await.unwrap() == body);
            let took = cluster.context.clock.now() - began;
            assert!(took < Duration::from_millis(500), "{took:?} with disk {slow} slow");
            cluster.nodes[slow].faults.lock().read_delay = Duration::ZERO;
        }
    });
}

#[test]
fn a_hedge_that_meets_a_second_frozen_disk_is_hedged_again() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB, 11);
        cluster.put("key", &body).await;
        for _ in 0..64 {
            cluster.get("key").await.unwrap();
        }
        for (first, second) in (0..6).flat_map(|first| (0..first).map(move |second| (first, second))) {
            let set_delay = |delay| [first, second].map(|slow| cluster.nodes[slow].faults.lock().read_delay = delay);
            set_delay(Duration::from_secs(60));
            let began = cluster.context.clock.now();
            assert!(cluster.get("key").await.unwrap() == body);
            let took = cluster.context.clock.now() - began;
            assert!(took < Duration::from_secs(1), "{took:?} with disks {first} and {second} frozen");
            set_delay(Duration::ZERO);
        }
    });
}

#[test]
fn a_read_that_loses_against_a_hedge_may_end_unless_its_disk_hangs() {
    on_cluster(6, |cluster| async move {
        cluster.put("key", &body(BLOB, 11)).await;
        for _ in 0..64 {
            cluster.get("key").await.unwrap();
        }
        for (delay, is_dropped) in [(Duration::from_millis(150), false), (Duration::from_secs(5), true)] {
            for slow in &cluster.nodes {
                slow.faults.lock().read_delay = delay;
                let began = cluster.context.clock.now();
                cluster.get("key").await.unwrap();
                assert!(cluster.context.clock.now() - began < delay, "the client does not wait for the slow disk");
                slow.faults.lock().read_delay = Duration::ZERO;
            }
            cluster.context.clock.sleep(Duration::from_secs(6)).await;
            let mut calls = cluster.nodes.iter().map(|node| *node.calls.lock());
            assert_eq!(calls.any(|calls| calls.finished_reads < calls.reads), is_dropped, "{delay:?}");
        }
    });
}

#[test]
fn m_slow_disks_do_not_fail_a_read() {
    on_cluster(6, |cluster| async move {
        let body = body(BLOB + 7, 12);
        cluster.put("key", &body).await;
        for node in &cluster.nodes[..2] {
            node.faults.lock().read_delay = Duration::from_secs(60);
        }
        assert!(cluster.get("key").await.unwrap() == body);
    });
}
