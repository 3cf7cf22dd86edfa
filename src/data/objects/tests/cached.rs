//! Reads from the page cache of the reader's own process.

use std::future::Future;
use std::time::Duration;

use cairn_erasure::limits::CELL_BYTES;
use cairn_runtime::disk::read_file;
use cairn_types::MIB;
use futures::StreamExt;

use super::support::{Cluster, Plan, body, collect, on_cluster_with};
use crate::StreamError;

/// Three wide windows. The last one ends with a short stripe.
const LENGTH: usize = 4 * MIB as usize + 300_001;
const SEGMENT: &str = "segments/0000000000000001.journal";

/// Runs a test on local disks with the object "key", which was read once. The test gets the object's body.
fn with_cached_object<F: Future<Output = ()>>(test: impl FnOnce(Cluster, Vec<u8>) -> F) {
    on_cluster_with(Plan { blob_bytes: 8 * MIB, ..Plan::of(6) }, |cluster| async move {
        cluster.nodes.iter().for_each(|node| node.faults.lock().is_local = true);
        let body = body(LENGTH, 87);
        cluster.put("key", &body).await;
        assert!(cluster.get("key").await.unwrap() == body);
        test(cluster, body).await;
    });
}

/// Returns the number of reads that could have waited for a device.
fn waiting_reads(cluster: &Cluster) -> u64 {
    cluster.nodes.iter().map(|node| node.calls.lock().reads).sum()
}

/// Flips a bit on the disk that has the data cell with this number.
async fn flip_cell(cluster: &Cluster, body: &[u8], cell: usize) {
    let start = &body[cell * CELL_BYTES..][..32];
    for node in &cluster.nodes {
        let segment = read_file(node.device.fork().mount().as_ref(), SEGMENT).await.unwrap();
        if let Some(offset) = segment.windows(start.len()).position(|bytes| bytes == start) {
            return node.device.flip_bit(SEGMENT, offset as u64 + 1_000, 3).unwrap();
        }
    }
    panic!("no disk has cell {cell}");
}

#[test]
fn cached_ranges_are_read_without_a_call_that_waits() {
    with_cached_object(|cluster, body| async move {
        let before = waiting_reads(&cluster);
        let version = cluster.open("key").await;
        for range in [0..LENGTH, 1..LENGTH - 1, 65_535..65_537, 2_000_000..2_200_000, LENGTH - 40_000..LENGTH] {
            let read = collect(version.stream(range.start as u64..range.end as u64)).await.unwrap();
            assert!(read == body[range.clone()], "{range:?}");
        }
        assert_eq!(waiting_reads(&cluster), before);
    });
}

#[test]
fn a_download_continues_wherever_the_cache_misses() {
    with_cached_object(|cluster, body| async move {
        for every in [1, 2, 5, 7, 11] {
            let before = waiting_reads(&cluster);
            cluster.nodes.iter().for_each(|node| node.device.miss_cache_every(every));
            assert!(cluster.get("key").await.unwrap() == body, "every {every}");
            assert!(waiting_reads(&cluster) > before);
        }
    });
}

#[test]
fn a_flipped_bit_in_the_cache_is_corrected_and_its_fragment_is_noted() {
    // The first cell, one in the middle of a window, the first of a window, and the last whole one.
    for cell in [0, 13, 32, 67] {
        with_cached_object(|cluster, body| async move {
            flip_cell(&cluster, &body, cell).await;
            assert!(cluster.get("key").await.unwrap() == body, "cell {cell}");
            let deadline = cluster.deadline();
            let missing = loop {
                let missing = cluster.open("key").await.first_blob().unwrap().missing;
                if !missing.is_empty() {
                    break missing;
                }
                assert!(cluster.context.clock.now() < deadline, "cell {cell}: the fragment is not noted");
                cluster.sleep(100).await;
            };
            assert_eq!(missing.numbers().map(usize::from).collect::<Vec<_>>(), [cell % 4]);
        });
    }
}

#[test]
fn a_stripe_that_is_damaged_during_a_pause_ends_the_download_before_its_first_byte() {
    with_cached_object(|cluster, body| async move {
        let mut stream = cluster.open("key").await.stream(0..LENGTH as u64);
        let mut got = stream.next().await.unwrap().unwrap().to_vec();
        for cell in 13..16 {
            flip_cell(&cluster, &body, cell).await;
        }
        let error = loop {
            match stream.next().await.expect("the stream ends with an error") {
                Ok(piece) => got.extend_from_slice(&piece),
                Err(error) => break error,
            }
        };
        assert!(matches!(error, StreamError::TooFewFragments { .. }), "{error:?}");
        assert!(got == body[..12 * CELL_BYTES]);
        assert!(stream.next().await.is_none());
    });
}

#[test]
fn a_slow_disk_is_hedged_when_the_cache_misses() {
    with_cached_object(|cluster, body| async move {
        for slow in &cluster.nodes {
            // The disk passes the look in advance, and then misses.
            slow.device.miss_cache_every(5);
            slow.faults.lock().read_delay = Duration::from_secs(60);
            let began = cluster.context.clock.now();
            assert!(cluster.get("key").await.unwrap() == body);
            assert!(cluster.context.clock.now() - began < Duration::from_secs(5));
            slow.device.miss_cache_every(0);
            slow.faults.lock().read_delay = Duration::ZERO;
        }
    });
}
