//! Tests of the readers that report changes.

use cairn_catalog::format::EVENTS_FORMAT;

use super::*;

fn subscribing(kind: ReaderKind) -> AddReader {
    AddReader { bucket: BUCKET, kind, name: "hook".into(), added_under: ConfigVersion(1), ..AddReader::default() }
}

fn with_subscriber(add: AddReader) -> Feed {
    let mut feed = Feed::with_readers(&[]);
    assert_eq!(feed.0.internal(CommandBody::RaiseFormat(EVENTS_FORMAT)), Reply::Done);
    assert_eq!(feed.add(add), Reply::Done);
    feed
}

fn progress() -> AdvanceReader {
    AdvanceReader { bucket: BUCKET, reader: ReaderId::named(ReaderKind::Notification, "hook"), ..Default::default() }
}

#[test]
fn a_subscriber_gets_rows_but_causes_no_removal_row_and_no_replication_status() {
    let mut feed = with_subscriber(subscribing(ReaderKind::Notification));
    let order = feed.put("k");
    assert_eq!(feed.latest("k").deliveries, []);
    feed.send(delete("k", VersioningMode::Enabled, VersionSelector::Ordered(order)));
    assert_eq!((feed.measure(Table::Feed).0, feed.measure(Table::Removal).0), (2, 0));
}

#[test]
fn replication_does_not_trim_the_rows_of_a_subscriber() {
    let mut feed = with_subscriber(subscribing(ReaderKind::Journal));
    feed.add(adding("west"));
    feed.put("k");
    feed.catch_up("west");
    assert_eq!(feed.delivery("k", "west"), DeliveryState::Completed);
    feed.remove("west", 2);
    assert_eq!(feed.readers()[0].lag.changes, 1);
}

#[test]
fn cuts_add_up_to_one_loss_and_open_no_gap() {
    let mut feed = with_subscriber(subscribing(ReaderKind::Notification));
    let heads = ["a", "b", "c", "d"].map(|name| (feed.put(name), feed.state().head).1);
    feed.advance(AdvanceReader { cursors: all_lanes(heads[0]), ..progress() });
    feed.cut(2);
    feed.cut(3);
    feed.advance(AdvanceReader { clear_loss_through: 2, ..progress() });
    let loss = feed.readers()[0].row.loss.expect("a loss");
    assert_eq!((loss.changes, loss.first, loss.last, feed.state().gaps), (2, heads[1], heads[2], 0));
    feed.advance(AdvanceReader { clear_loss_through: 3, ..progress() });
    assert_eq!(feed.readers()[0].row.loss, None);
}

#[test]
fn a_hold_ends_when_the_cursor_passes_it_and_a_late_report_does_not_bring_it_back() {
    let mut feed = with_subscriber(subscribing(ReaderKind::Notification));
    feed.put("k");
    let holds = vec![Hold { position: feed.state().head, key: key("k"), ..Hold::default() }];
    feed.advance(AdvanceReader { holds: holds.clone(), ..progress() });
    assert_eq!(feed.readers()[0].row.holds, holds);
    feed.advance(AdvanceReader { cursors: all_lanes(feed.state().head), ..progress() });
    feed.advance(AdvanceReader { holds, ..progress() });
    assert_eq!(feed.readers()[0].row.holds, []);
}

#[test]
fn a_subscriber_that_is_not_renewed_expires_with_its_rows() {
    let add = AddReader { lifetime_millis: Some(100), ..subscribing(ReaderKind::Watch) };
    let mut feed = with_subscriber(add.clone());
    feed.put("k");
    feed.0.now += 60;
    feed.add(add);
    feed.0.now += 60;
    feed.cut(0);
    assert_eq!(feed.readers()[0].lag.changes, 1);
    feed.0.now += 60;
    feed.cut(0);
    assert!(feed.readers().is_empty() && !feed.has_news() && !feed.state().is_on());
}

#[test]
fn the_events_of_a_deleted_bucket_stay_until_their_reader_is_removed() {
    let mut feed = with_subscriber(subscribing(ReaderKind::Notification));
    let order = feed.put("k");
    feed.send(delete("k", VersioningMode::Enabled, VersionSelector::Ordered(order)));
    let scope = BucketScope { bucket: BUCKET, config_version: ConfigVersion(2) };
    feed.send(CommandBody::SealBucket(SealBucket { scope, sealed: true, known_at: LogIndex(0) }));
    let forget = ForgetBuckets { buckets: vec![BUCKET], deleted: LogIndex(9), ..ForgetBuckets::default() };
    feed.send(CommandBody::ForgetBuckets(forget));
    let page = feed.follow(FeedPosition::default(), (0..LANES).collect(), 9).expect("readable");
    assert_eq!(page.changes.len(), 2);
    assert_eq!(feed.advance(AdvanceReader { cursors: all_lanes(page.changes[0].position), ..progress() }), Reply::Done);
    let remove = RemoveReader { bucket: BUCKET, reader: progress().reader, unused_in: ConfigVersion(2) };
    feed.send(CommandBody::RemoveReader(remove));
    for table in [Table::Share, Table::Feed, Table::Reader, Table::News] {
        assert_eq!(feed.measure(table).0, 0, "{table:?}");
    }
}

#[test]
fn large_subscribers_are_listed_in_several_pages() {
    let large = |kind| AddReader { last_rules: vec![0; SUBSCRIBER_PAGE_BYTES_MAX].into(), ..subscribing(kind) };
    let mut feed = with_subscriber(large(ReaderKind::Notification));
    feed.add(large(ReaderKind::Journal));
    let page = feed.0.ask(Query::ListReaders(ListReaders::default()));
    assert!(matches!(page, Answer::Readers(page) if page.readers.len() == 1 && page.next.is_some()));
}
