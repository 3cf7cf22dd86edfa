//! Simulates a journal while its writers crash and race. The bucket has versioning and removes nothing, so its listing
//! shows every change that was made, also those whose clients got no answer.

use std::cell::Cell;
use std::collections::BTreeMap;

use cairn_catalog::command::{AddReader, CommandBody, CutFeed};
use cairn_catalog::query::FindBucket;
use cairn_catalog::rows::ReaderKind;
use cairn_metadata::Route;
use cairn_runtime::sim::seeds;
use cairn_types::ShardId;
use cairn_types::planted::Bug;
use futures::future::{join, join_all};
use http::Method;

use super::{BUCKET, Fixture, SMALL, body, simulate_on, sleep, status_of};
use crate::client::{S3Request, with_digest};
use crate::cluster::{Breakpoint, CommandFilter, Moment, Shape, deadline};

const SHAPE: Shape = Shape { data_shards: 1, replicators: 2, ..Shape::UNHEALED };
const TARGET: &str = "target";
const PREFIX: &str = "log-objects/";
const MISSING: &str = "JOURNAL.MISSING.CHANGES";

/// The version ids of each key, oldest first.
type Changes = BTreeMap<String, Vec<String>>;

#[derive(Debug)]
struct Line {
    operation: String,
    key: String,
    size: String,
    version: String,
}

async fn configure(fixture: &Fixture, request: S3Request, document: String) {
    assert!(fixture.s3.send(0, with_digest(request, document)).await.expect("an answer").is_success());
}

async fn set_journal(fixture: &Fixture, target: &str) {
    assert_eq!(status_of(fixture.s3.put_versioning(0, BUCKET, "Enabled").await), 200);
    assert_eq!(status_of(fixture.s3.create_bucket(0, target).await), 200);
    let policy = serde_json::json!({"Statement": {
        "Effect": "Allow",
        "Principal": {"Service": "logging.s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": format!("arn:aws:s3:::{target}/*"),
    }});
    configure(fixture, S3Request::bucket(Method::PUT, target).query("policy"), policy.to_string()).await;
    let logging = format!(
        "<BucketLoggingStatus><LoggingEnabled><TargetBucket>{target}</TargetBucket><TargetPrefix>{PREFIX}\
         </TargetPrefix><LoggingType>Journal</LoggingType><ObjectRollTime>2</ObjectRollTime></LoggingEnabled>\
         </BucketLoggingStatus>"
    );
    configure(fixture, S3Request::bucket(Method::PUT, BUCKET).query("logging"), logging).await;
}

async fn put(fixture: &Fixture, key: &str) {
    assert_eq!(status_of(fixture.s3.put(0, BUCKET, key, body(2, SMALL)).await), 200);
}

fn flush() -> S3Request {
    S3Request::bucket(Method::POST, BUCKET).query("logging")
}

async fn lines_in(fixture: &Fixture, target: &str) -> Vec<Line> {
    let mut lines = Vec::new();
    for key in fixture.s3.list(0, target, 1_000, "").await.expect("a listing").texts("Key") {
        let object = fixture.s3.get(0, target, &key).await.expect("a log object");
        for line in String::from_utf8_lossy(&object.body).lines() {
            let words: Vec<_> = line.split(' ').collect();
            let [operation, key, size, version] = [4, 5, 6, 7].map(|at| words[at].to_owned());
            lines.push(Line { operation, key, size, version });
        }
    }
    lines
}

/// Checks the invariant: the journal has every change exactly once, in order for each key.
async fn check(fixture: &Fixture, lines: Vec<Line>) {
    let list = S3Request::bucket(Method::GET, BUCKET).query("prefix=key&versions");
    let listing = fixture.s3.send(0, list).await.expect("a listing");
    let (mut made, mut logged) = (Changes::new(), Changes::new());
    for (_, entry) in listing.elements(&["Version", "DeleteMarker"]).into_iter().rev() {
        made.entry(entry.text("Key").expect("a key")).or_default().extend(entry.text("VersionId"));
    }
    lines.into_iter().for_each(|line| logged.entry(line.key).or_default().push(line.version));
    assert!(!made.is_empty());
    assert_eq!(logged, made, "the journal is broken");
}

/// Makes a change, and crashes the replicators at the publication of its log object.
async fn crash_at_delivery(fixture: &Fixture, moment: Moment) -> Breakpoint {
    let publication = CommandFilter::from(PREFIX).only(|command| !matches!(command, CommandBody::PutJobPlace(_)));
    let breakpoint = fixture.cluster.hold_next(moment, publication);
    put(fixture, "key-0").await;
    breakpoint.reached().await;
    join_all([0, 1].map(|index| fixture.cluster.replicator(index).crash())).await;
    breakpoint
}

async fn inflict_faults(fixture: &Fixture) {
    let (cluster, mut random) = (&fixture.cluster, fixture.cluster.world.random());
    for moment in [Moment::BeforeReply, Moment::BeforeProposal] {
        let held = crash_at_delivery(fixture, moment).await;
        join_all([0, 1].map(|index| cluster.replicator(index).start())).await;
        sleep(random.below(8)).await;
        held.release();
    }
    for _ in 0..4 {
        let victim = match random.index(3) {
            2 => cluster.metadata_machine(cluster.leader(ShardId(random.below(2) as u32)).await),
            index => cluster.replicator(index),
        };
        victim.crash().await;
        sleep(random.below(4)).await;
        victim.start().await;
        sleep(random.below(4)).await;
    }
}

fn work_under_faults(seed: u64) {
    simulate_on(SHAPE, seed, |fixture| async move {
        set_journal(&fixture, TARGET).await;
        let is_over = Cell::new(false);
        let client = async |gateway: usize| {
            let mut random = fixture.cluster.world.random();
            while !is_over.get() {
                let key = format!("key-{}", random.below(4));
                let request = match random.below(12) {
                    0 => flush(),
                    1..4 => S3Request::key(Method::DELETE, BUCKET, &key),
                    _ => S3Request::key(Method::PUT, BUCKET, &key).body(body(3, SMALL)),
                };
                let _may_fail = fixture.s3.send(gateway, request).await;
                sleep(random.below(2)).await;
            }
        };
        let faults = async {
            inflict_faults(&fixture).await;
            is_over.set(true);
        };
        Box::pin(join(join(client(0), client(1)), faults)).await;
        sleep(30).await;
        check(&fixture, lines_in(&fixture, TARGET).await).await;
    });
}

#[test]
fn a_journal_has_every_change_once_and_in_order() {
    seeds(1..2).for_each(work_under_faults);
}

#[test]
fn detects_a_journal_line_that_is_written_twice() {
    let failure = (1..10).find_map(|seed| Bug::JournalLineWrittenTwice.failure_of(|| work_under_faults(seed)));
    assert!(failure.unwrap().contains("the journal is broken"));
}

#[test]
fn a_planned_object_reaches_either_the_broken_target_or_its_successor() {
    for (moment, in_old) in [(Moment::BeforeReply, 1), (Moment::BeforeProposal, 0)] {
        simulate_on(SHAPE, 1, |fixture| async move {
            set_journal(&fixture, TARGET).await;
            let held = crash_at_delivery(&fixture, moment).await;
            configure(&fixture, S3Request::bucket(Method::DELETE, TARGET).query("policy"), String::new()).await;
            put(&fixture, "key-0").await;
            set_journal(&fixture, "successor").await;
            assert_eq!(status_of(fixture.s3.send(1, flush()).await), 200);
            held.release();
            sleep(1).await;
            let mut lines = lines_in(&fixture, TARGET).await;
            assert_eq!(lines.len(), in_old);
            lines.extend(lines_in(&fixture, "successor").await);
            check(&fixture, lines).await;
        });
    }
}

#[test]
fn a_cut_feed_leaves_a_line_that_counts_the_missing_changes() {
    simulate_on(Shape { replicators: 0, ..SHAPE }, 1, |fixture| async move {
        set_journal(&fixture, TARGET).await;
        for key in ["cut-1", "cut-2", "key"] {
            put(&fixture, key).await;
        }
        let catalog = &fixture.cluster.catalog;
        let bucket = catalog.readers_of_kind(ReaderKind::Journal, None, deadline()).await.unwrap()[0].1.bucket;
        catalog.submit(Route::Shard(ShardId(1)), CutFeed { bucket, through: 2 }, deadline()).await.unwrap();
        for gateway in 0..2 {
            assert_eq!(status_of(fixture.s3.send(gateway, flush()).await), 200);
        }
        let mut lines = lines_in(&fixture, TARGET).await;
        let first = lines.remove(0);
        assert_eq!([first.operation, first.size], [MISSING, "2"]);
        check(&fixture, lines).await;
    });
}

#[test]
fn a_journal_reports_a_recovery_and_goes_on() {
    for loses_reader in [false, true] {
        simulate_on(SHAPE, 1, |fixture| async move {
            set_journal(&fixture, TARGET).await;
            put(&fixture, "key").await;
            sleep(10).await;
            if loses_reader {
                fixture.lose_reader(ReaderKind::Journal).await;
            }
            fixture.recover_from_one_member().await;
            put(&fixture, "key").await;
            sleep(15).await;
            let mut lines = lines_in(&fixture, TARGET).await;
            assert_eq!(lines.remove(1).operation, MISSING);
            check(&fixture, lines).await;
        });
    }
}

#[test]
fn the_reader_of_a_journal_that_was_never_stored_is_removed() {
    simulate_on(SHAPE, 1, |fixture| async move {
        let (catalog, query) = (&fixture.cluster.catalog, FindBucket { name: BUCKET.into(), ..FindBucket::default() });
        let found = catalog.query(Route::ROOT, query, deadline()).await.unwrap();
        let (bucket, added_under) = (found.bucket, found.row.config_version);
        let add = AddReader { bucket, added_under, kind: ReaderKind::Journal, ..AddReader::default() };
        catalog.add_reader(add, deadline()).await.unwrap();
        sleep(30).await;
        assert_eq!(catalog.readers_of_kind(ReaderKind::Journal, None, deadline()).await.unwrap(), []);
    });
}
