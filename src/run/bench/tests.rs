//! Tests the load generator against a small fake S3 server.

use std::sync::Arc;
use std::time::Duration;

use cairn_s3::auth::SecretKey;
use clap::ValueEnum;

use crate::command::check_stored;
use crate::drive::{drive, make_bucket};
use crate::fake_server::FakeServer;
use crate::keys::KeySet;
use crate::load::{Load, Pace, PolicyChoice, Stop, Workload};
use crate::operation::Worker;
use crate::payload::{LoadPayload, PayloadSigning};
use crate::size::ByteSize;
use crate::target::BenchTarget;

fn target(server: &FakeServer) -> BenchTarget {
    BenchTarget {
        endpoint: server.endpoint(),
        bucket: "b".to_owned(),
        region: "us-east-1".to_owned(),
        access_key: "key".to_owned(),
        secret_key: SecretKey::new("secret".to_owned()),
        session_token: None,
    }
}

fn load(workload: Workload, stop: Stop) -> Load {
    Load {
        name: format!("{workload:?}"),
        workload,
        keys: Arc::new(KeySet::new("k")),
        payload: LoadPayload::new(ByteSize(100_000), PayloadSigning::Chunked),
        connections: 4,
        threads: 2,
        pace: Pace::Closed,
        stop,
        policy: PolicyChoice::None,
    }
}

/// Stores `count` objects and returns the PUT load, so that other loads can reuse its keys.
fn after_puts(server: &FakeServer, count: u64) -> Load {
    let puts = load(Workload::Put, Stop::Operations(count));
    let outcome = drive(&puts, &target(server)).unwrap();
    assert_eq!((outcome.operations, outcome.first_error), (count, None));
    puts
}

#[test]
fn every_workload_runs_against_a_server_without_an_error() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = after_puts(&server, 2_500);
    make_bucket(&puts, &target(&server)).unwrap();
    for workload in
        [Workload::Get, Workload::Head, Workload::List, Workload::ListDelimiter, Workload::Mixed, Workload::Delete]
    {
        let outcome = drive(&Load { workload, stop: Stop::Operations(40), ..puts.clone() }, &target(&server)).unwrap();
        assert_eq!((outcome.operations, outcome.errors), (40, 0), "{workload:?}: {:?}", outcome.first_error);
    }
    let outcome = drive(&Load { workload: Workload::DeleteObjects, ..puts }, &target(&server)).unwrap();
    assert_eq!((outcome.items, outcome.errors), (2_460, 0), "{:?}", outcome.first_error);
}

#[test]
fn every_payload_mode_stores_the_same_bytes() {
    for &mode in PayloadSigning::value_variants() {
        let server = FakeServer::start(Duration::ZERO);
        let payload = LoadPayload::new(ByteSize(200_000), mode);
        let puts = Load { payload, ..load(Workload::Put, Stop::Operations(3)) };
        let outcome = drive(&puts, &target(&server)).unwrap();
        assert_eq!((outcome.operations, outcome.bytes), (3, 600_000), "{mode:?}: {:?}", outcome.first_error);
        assert_eq!(server.stored_lengths(), [200_000; 3], "{mode:?}");
    }
}

#[test]
fn get_once_ends_when_it_has_read_every_key() {
    let server = FakeServer::start(Duration::ZERO);
    let gets = Load { workload: Workload::GetOnce, stop: Stop::Operations(100), ..after_puts(&server, 9) };
    server.forget_one();
    let outcome = drive(&gets, &target(&server)).unwrap();
    assert_eq!((outcome.operations, outcome.errors), (8, 1));
}

#[test]
fn a_range_lies_within_its_object() {
    for (size, length) in [(1, 1), (65_536, 65_536), (65_537, 65_536), (200_000, 65_536)] {
        let server = FakeServer::start(Duration::ZERO);
        let payload = LoadPayload::new(ByteSize(size), PayloadSigning::Unsigned);
        let puts = Load { payload, ..load(Workload::Put, Stop::Operations(1)) };
        drive(&puts, &target(&server)).unwrap();
        let ranges = Load { workload: Workload::Range, stop: Stop::Operations(20), ..puts };
        let outcome = drive(&ranges, &target(&server)).unwrap();
        assert_eq!((outcome.bytes, outcome.first_error), (20 * length, None), "{size}");
    }
}

#[test]
fn each_copy_gets_a_new_key_and_a_late_failure_is_an_error() {
    let server = FakeServer::start(Duration::ZERO);
    let copies = Load { workload: Workload::Copy, stop: Stop::Operations(5), ..after_puts(&server, 2) };
    let outcome = drive(&copies, &target(&server)).unwrap();
    assert_eq!((outcome.bytes, outcome.first_error), (500_000, None));
    assert_eq!(server.stored_lengths(), [100_000; 7]);
    server.forget_all();
    let outcome = drive(&copies, &target(&server)).unwrap();
    assert_eq!((outcome.operations, outcome.errors), (0, 5));
}

#[test]
fn stored_objects_that_differ_from_the_options_are_refused_before_copies_and_deletes() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = Load { stop: Stop::Operations(6), ..after_puts(&server, 5) };
    let is_accepted = |workload, keys, size| {
        let payload = LoadPayload::new(ByteSize(size), PayloadSigning::Unsigned);
        check_stored(&Load { workload, keys: Arc::new(keys), payload, ..puts.clone() }, &target(&server)).is_ok()
    };
    for workload in [Workload::Copy, Workload::Delete, Workload::DeleteObjects] {
        assert!(is_accepted(workload, KeySet::stored("k", 5), 100_000));
        assert!(!is_accepted(workload, KeySet::stored("k", 6), 100_000));
        assert!(!is_accepted(workload, KeySet::stored("k", 5).in_folders(1), 100_000));
        assert_eq!(is_accepted(workload, KeySet::stored("k", 5), 1), workload != Workload::Copy);
    }
    let keys = Arc::new(KeySet::stored("k", 10_000));
    let few = Load { workload: Workload::Delete, keys, stop: Stop::Operations(5), ..puts };
    check_stored(&few, &target(&server)).expect("the load deletes only keys that exist");
}

#[test]
fn a_second_run_reads_other_keys_than_the_first() {
    let server = FakeServer::start(Duration::ZERO);
    let keys = Arc::new(KeySet::stored("k", u64::MAX));
    let heads = Arc::new(Load { keys, ..load(Workload::Head, Stop::Operations(1)) });
    let first_read = || Worker::new(&heads, &target(&server)).next().unwrap();
    assert_ne!(first_read(), first_read());
}

#[test]
fn a_refused_request_counts_as_an_error_with_the_servers_message() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = after_puts(&server, 1);
    server.forget_all();
    let outcome =
        drive(&Load { workload: Workload::Get, stop: Stop::Operations(3), ..puts }, &target(&server)).unwrap();
    assert_eq!((outcome.operations, outcome.errors), (0, 3));
    assert!(outcome.first_error.unwrap().contains("NoSuchKey"));
}

#[test]
fn a_body_of_the_wrong_length_is_an_error() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = after_puts(&server, 1);
    let other = LoadPayload::new(ByteSize(99_999), PayloadSigning::Unsigned);
    let gets = Load { workload: Workload::Get, payload: other, stop: Stop::Operations(2), ..puts };
    assert_eq!(drive(&gets, &target(&server)).unwrap().errors, 2);
}

#[test]
fn a_listing_that_leaves_out_a_key_is_an_error() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = after_puts(&server, 5);
    server.forget_one();
    let lists = Load { workload: Workload::List, stop: Stop::Operations(1), ..puts };
    let outcome = drive(&lists, &target(&server)).unwrap();
    assert_eq!(outcome.first_error.as_deref(), Some("the listing returned 4 of 5 items"));
}

#[test]
fn a_server_that_is_not_there_is_an_error() {
    let server = FakeServer::start(Duration::ZERO);
    let target = target(&server);
    drop(server);
    assert!(drive(&load(Workload::Put, Stop::Operations(1)), &target).is_err());
}

/// A server that answers after 20 ms can answer 50 requests per second on one connection. A closed loop sends each
/// request after the previous answer, so it measures a latency of 20 ms. An open loop schedules requests at a fixed
/// rate, here 100 per second. So each request waits longer than the one before.
#[test]
fn open_loop_latency_counts_the_time_in_the_queue() {
    let server = FakeServer::start(Duration::from_millis(20));
    let puts = Load { connections: 1, ..after_puts(&server, 1) };
    let heads = Load { workload: Workload::Head, stop: Stop::Operations(50), ..puts };
    let closed = drive(&heads, &target(&server)).unwrap();
    let open = drive(&Load { pace: Pace::Open { per_second: 100.0 }, ..heads }, &target(&server)).unwrap();
    assert_eq!((closed.operations, open.operations + open.missed), (50, 50));
    // 50 operations are due within 0.5 s and take 1 s, so the last one waits about 0.5 s.
    assert!(
        open.millis_max() > 10.0 * closed.millis_at(0.5),
        "open {} closed {}",
        open.millis_max(),
        closed.millis_at(0.5)
    );
    assert!(
        open.millis_at(0.5) > 4.0 * closed.millis_at(0.5),
        "open {} closed {}",
        open.millis_at(0.5),
        closed.millis_at(0.5)
    );
}

#[test]
fn an_open_loop_sends_at_its_rate_if_the_server_keeps_up() {
    let server = FakeServer::start(Duration::ZERO);
    let puts = after_puts(&server, 1);
    let stop = Stop::After(Duration::from_millis(500));
    let heads = Load { workload: Workload::Head, pace: Pace::Open { per_second: 200.0 }, stop, ..puts };
    let outcome = drive(&heads, &target(&server)).unwrap();
    assert_eq!((outcome.operations, outcome.errors, outcome.missed), (100, 0, 0));
}
