//! Tests that a reader of a feed gets every change, or learns that it has a *gap*: the feed dropped changes before the
//! reader had read them. This is invariant E9 in `docs/internals/invariants.md`.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

mod subscribers;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::answer::answer;
use cairn_catalog::apply::apply;
use cairn_catalog::command::*;
use cairn_catalog::keys::{Table, prefix_range, reader_key};
use cairn_catalog::limits::*;
use cairn_catalog::query::*;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_catalog::state::{CatalogRead, Write};
use cairn_types::planted::Bug;
use cairn_types::s3::VersionSelector;
use cairn_types::{BucketId, ConfigVersion, LogIndex, RequestNumber, SessionId, UnixMillis, VersionOrder};
use proptest::prelude::{Strategy, any, prop_oneof, proptest};

use crate::support::*;

fn address(name: &str) -> BucketAddress {
    BucketAddress { name: name.into(), ..BucketAddress::default() }
}

fn id(name: &str) -> ReaderId {
    ReaderId::of(&address(name))
}

fn adding(name: &str) -> AddReader {
    AddReader { bucket: BUCKET, destination: address(name), added_under: ConfigVersion(1), ..AddReader::default() }
}

fn advancing(name: &str) -> AdvanceReader {
    AdvanceReader { bucket: BUCKET, reader: id(name), ..AdvanceReader::default() }
}

fn all_lanes(to: FeedPosition) -> Vec<CursorMove> {
    (0..LANES).map(|lane| CursorMove { lane, to }).collect()
}

fn slow(text: &str, order: VersionOrder, sequence: u64) -> SetAsideChange {
    SetAsideChange { key: key(text), order, row: SetAsideRow { sequence, size: 3, ..SetAsideRow::default() } }
}

/// A shard with a bucket. Each command is a millisecond later than the one before.
struct Feed(Shard);

impl Feed {
    fn with_readers(names: &[&str]) -> Self {
        let mut feed = Self(Shard::with_bucket());
        names.iter().for_each(|name| assert_eq!(feed.add(adding(name)), Reply::Done));
        feed
    }

    fn send(&mut self, body: CommandBody) -> Reply {
        self.0.now += 1;
        let number = self.0.index.0 + 1;
        self.0.send_with_floor(1, number, number, body)
    }

    #[cfg(debug_assertions)]
    fn finish_upgrade(&mut self) {
        use cairn_catalog::format::{NOTED_REMOVALS_FORMAT, Release};
        self.0.context.release = Release::StandIn;
        assert_eq!(self.0.internal(CommandBody::RaiseFormat(NOTED_REMOVALS_FORMAT)), Reply::Done);
    }

    fn add(&mut self, add: AddReader) -> Reply {
        self.send(CommandBody::AddReader(Box::new(add)))
    }

    fn remove(&mut self, name: &str, unused_in: u64) -> Reply {
        let remove = RemoveReader { bucket: BUCKET, reader: id(name), unused_in: ConfigVersion(unused_in) };
        self.send(CommandBody::RemoveReader(remove))
    }

    /// Writes a version of three bytes.
    fn put(&mut self, text: &str) -> VersionOrder {
        order_of(&self.send(publish(put(text, VersioningMode::Enabled, "e", inline("abc")))))
    }

    fn advance(&mut self, advance: AdvanceReader) -> Reply {
        self.send(CommandBody::AdvanceReader(Box::new(advance)))
    }

    fn catch_up(&mut self, name: &str) {
        let cursors = all_lanes(self.state().head);
        assert_eq!(self.advance(AdvanceReader { cursors, ..advancing(name) }), Reply::Done);
    }

    fn cut(&mut self, through: u64) {
        assert_eq!(self.send(CommandBody::CutFeed(CutFeed { bucket: BUCKET, through })), Reply::Done);
    }

    fn note(&mut self, name: &str, gap: u64, note: ComparisonNote) -> Reply {
        let note = NoteComparison { bucket: BUCKET, reader: id(name), gap, note, ..NoteComparison::default() };
        self.send(CommandBody::NoteComparison(note))
    }

    /// Sends `ForgetRemoval` twice, because the first command only marks the row. Returns whether the row is gone.
    fn forget(&mut self, text: &str, order: VersionOrder) -> bool {
        let forget = ForgetRemoval { scope: scope(text), order, ..ForgetRemoval::default() };
        for _ in 0..2 {
            self.0.now += REMOVAL_KEPT_MS;
            self.send(CommandBody::ForgetRemoval(Box::new(forget.clone())));
        }
        self.0.usage().removals == 0
    }

    fn state(&self) -> FeedState {
        self.0.usage().feed.expect("the bucket has had a reader")
    }

    fn follow(&self, after: FeedPosition, lanes: Vec<u8>, max: u32) -> Result<FeedPage, Refusal> {
        match self.0.ask(Query::FollowFeed(FollowFeed { bucket: BUCKET, after, max, lanes })) {
            Answer::Feed(page) => Ok(page),
            Answer::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        }
    }

    fn readers(&self) -> Vec<ListedReader> {
        let Answer::Readers(page) = self.0.ask(Query::ListReaders(ListReaders::default())) else { panic!("refused") };
        page.readers
    }

    fn reader(&self, name: &str) -> ListedReader {
        self.readers().into_iter().find(|reader| reader.id == id(name)).expect("the reader is listed")
    }

    fn set_aside(&self, name: &str) -> Vec<SetAsideChange> {
        let (mut changes, mut after) = (Vec::new(), Bytes::new());
        loop {
            let list = ListSetAside { bucket: BUCKET, reader: id(name), after, max: 700 };
            let Answer::SetAside(page) = self.0.ask(Query::ListSetAside(list)) else { panic!("refused") };
            changes.extend(page.changes);
            let Some(next) = page.next else { return changes };
            after = next;
        }
    }

    fn has_news(&self) -> bool {
        let Answer::News(page) = self.0.ask(Query::ListNews(ListNews::default())) else { panic!("refused") };
        page.buckets.iter().any(|news| news.bucket == BUCKET)
    }

    fn latest(&self, text: &str) -> VersionFound {
        match self.0.ask(lookup(text, LookupTarget::default(), BodyRange::default())) {
            Answer::Version(found) => *found,
            other => panic!("{other:?}"),
        }
    }

    fn delivery(&self, text: &str, name: &str) -> DeliveryState {
        self.latest(text).deliveries.iter().find(|delivery| delivery.reader == id(name)).expect("listed").state
    }

    /// Returns the number of rows in a table, and their size.
    fn measure(&self, table: Table) -> (u64, u64) {
        let range = prefix_range(vec![table.byte()]);
        let rows = self.0.state.scan(&range.start[..]..&range.end[..]).map(|row| row.expect("readable"));
        rows.fold((0, 0), |(count, bytes), (key, value)| (count + 1, bytes + (key.len() + value.len()) as u64))
    }
}

#[test]
fn a_row_describes_the_change_and_its_request() {
    let mut feed = Feed::with_readers(&["west"]);
    let requester = Some(Box::new(Requester { request_id: "ID".into(), ..Requester::default() }));
    let mut command = put("k", VersioningMode::Enabled, "e", inline("abc"));
    command.scope = KeyScope { requester: requester.clone(), config_version: ConfigVersion(4), ..command.scope };
    let order = order_of(&feed.send(publish(command)));
    let page = feed.follow(FeedPosition::default(), vec![lane_of(&key("k"))], 10).expect("a page");
    let [FollowedChange { position, row, .. }] = &page.changes[..] else { panic!("{page:?}") };
    assert_eq!(*position, FeedPosition { sequence: 1, time: UnixMillis(feed.0.now) });
    assert_eq!((&row.key, row.order, row.size, &row.etag), (&key("k"), order, 3, &etag("e")));
    assert_eq!((&row.requester, row.config_version, page.config_version.0), (&requester, ConfigVersion(4), 4));
}

#[test]
fn a_version_keeps_the_configuration_of_its_creation_and_passes_it_to_no_other() {
    let mut feed = Feed::with_readers(&[]);
    feed.put("old");
    feed.add(adding("west"));
    feed.put("new");
    let later = |text| KeyScope { config_version: ConfigVersion(2), ..scope(text) };
    let mark = |feed: &Feed, text| {
        let query = LookupVersion { scope: later(text), ..LookupVersion::default() };
        let Answer::Version(found) = feed.0.ask(Query::LookupVersion(query)) else { panic!("refused") };
        found.version.feed.map(|mark| (mark.written_under.0, mark.sequence))
    };
    assert_eq!((mark(&feed, "old"), mark(&feed, "new")), (None, Some((1, 1))));
    for text in ["old", "new"] {
        let changes = vec![VersionChange::Tags(TagsChange::default())];
        feed.send(CommandBody::UpdateVersion(Box::new(UpdateVersion {
            scope: later(text),
            changes,
            ..Default::default()
        })));
    }
    assert_eq!((mark(&feed, "old"), mark(&feed, "new")), (Some((0, 2)), Some((1, 3))));
    let rename = |source, target| {
        let (scope, versioning) = (later(target), VersioningMode::Enabled);
        CommandBody::RenameObject(Box::new(RenameObject {
            scope,
            source: key(source),
            versioning,
            ..Default::default()
        }))
    };
    feed.send(rename("old", "second"));
    assert_eq!(mark(&feed, "second"), Some((2, feed.state().head.sequence)));
    feed.remove("west", 2);
    feed.send(rename("second", "third"));
    assert_eq!(mark(&feed, "third"), None);
}

#[test]
fn a_put_with_a_feed_writes_one_more_row_and_reads_no_more() {
    let cost = |names: &[&str]| {
        let mut feed = Feed::with_readers(names);
        feed.put("first");
        let body = publish(put("k", VersioningMode::Enabled, "e", inline("abc")));
        let command = Command { session: SessionId(2), number: RequestNumber(1), body, ..Command::default() };
        let counting = Counting::new(&feed.0.state);
        let applied = apply(&counting, &feed.0.context, LogIndex(99), &command).expect("rows are readable");
        (counting.gets.get() + counting.seeks.get(), applied.writes.len())
    };
    let (reads, writes) = cost(&[]);
    assert_eq!(cost(&["west", "north"]), (reads, writes + 1));
}

#[test]
fn quiet_buckets_add_nothing_to_the_cost_of_the_news() {
    let mut feed = Feed::with_readers(&["west"]);
    (100..600).for_each(|bucket| drop(feed.add(AddReader { bucket: BucketId(bucket), ..adding("west") })));
    feed.put("k");
    let counting = Counting::new(&feed.0.state);
    let news = answer(&counting, &feed.0.context, &Query::ListNews(ListNews::default()));
    assert!(matches!(news, Ok(Answer::News(page)) if page.buckets.len() == 1));
    assert_eq!((counting.seeks.get(), counting.rows.get(), counting.gets.get()), (1, 1, 1));
    let (mut listed, mut after) = (BTreeSet::new(), Some(Bytes::new()));
    while let Some(start) = after {
        let query = Query::ListReaders(ListReaders { bucket: None, after: start });
        let Answer::Readers(page) = feed.0.ask(query) else { panic!("refused") };
        assert!(page.readers.iter().all(|reader| listed.insert(reader.bucket)));
        after = page.next;
    }
    assert_eq!(listed.len(), 501);
}

#[test]
fn a_position_that_a_recovery_has_lost_is_refused() {
    let mut feed = Feed::with_readers(&["west"]);
    feed.put("a");
    feed.put("b");
    let head = feed.state().head;
    let lost = [1, 2, 3].map(|sequence| FeedPosition { sequence, time: UnixMillis(7) });
    for position in lost {
        assert!(matches!(feed.follow(position, vec![0], 1), Err(Refusal::UnknownFeedPosition)));
        let moved = feed.advance(AdvanceReader { cursors: all_lanes(position), ..advancing("west") });
        assert!(matches!(refusal(moved), Refusal::UnknownFeedPosition));
    }
    assert_eq!((feed.reader("west").lag.changes, feed.state().head), (2, head));
}

#[test]
fn a_reader_stays_while_its_rule_may_be_about_to_be_stored() {
    let mut feed = Feed::with_readers(&["west"]);
    feed.put("k");
    feed.add(AddReader { added_under: ConfigVersion(5), ..adding("west") });
    feed.add(adding("west"));
    assert_eq!(refusal(feed.remove("west", 5)), Refusal::ReaderInUse(ConfigVersion(5)));
    assert_eq!(feed.reader("west").lag.changes, 1, "adding the reader again keeps its cursors");
    feed.remove("west", 6);
    assert!(feed.readers().is_empty() && !feed.has_news());
}

#[test]
fn a_later_reader_learns_of_a_removal_row_that_was_forgotten_while_the_feed_was_off() {
    let mut feed = Feed::with_readers(&["west"]);
    let order = feed.put("k");
    feed.send(delete("k", VersioningMode::Enabled, VersionSelector::Ordered(order)));
    feed.remove("west", 2);
    let forget = ForgetRemoval { scope: scope("k"), order, ..ForgetRemoval::default() };
    for _ in 0..2 {
        assert_eq!(feed.state().removal_rows_since, UnixMillis(0));
        feed.0.now += REMOVAL_KEPT_MS;
        feed.send(CommandBody::ForgetRemoval(Box::new(forget.clone())));
    }
    feed.add(adding("west"));
    assert_eq!(feed.reader("west").removal_rows_since, UnixMillis(order.time + 1));
}

/// Writes a version, removes the reader "west", and then removes the version. Only the reader "north" is left, and it
/// has `gap`. Returns the feed and the order of the removed version.
fn removed_after_its_rule(gap: Option<GapCause>) -> (Feed, VersionOrder) {
    let mut feed = Feed::with_readers(&["west"]);
    feed.add(AddReader { gap, ..adding("north") });
    let order = feed.put("k");
    feed.remove("west", 2);
    feed.send(delete("k", VersioningMode::Enabled, VersionSelector::Ordered(order)));
    (feed, order)
}

/// Members of release 0.1.0 apply the same log, and write this.
#[test]
fn format_1_forgets_a_removal_row_during_any_gap_and_without_a_note() {
    for gap in [None, Some(GapCause::Cut), Some(GapCause::Backfill), Some(GapCause::Recovery)] {
        let (mut feed, order) = removed_after_its_rule(gap);
        assert!(feed.forget("k", order), "{gap:?}");
        let since = if gap.is_some() { 0 } else { order.time + 1 };
        assert_eq!(feed.state().removal_rows_since, UnixMillis(since), "{gap:?}");
    }
}

#[test]
#[cfg(debug_assertions)]
fn a_forgotten_removal_row_is_noted_although_another_reader_has_a_gap() {
    for gap in [None, Some(GapCause::Cut), Some(GapCause::Overflow), Some(GapCause::Resync)] {
        let (mut feed, order) = removed_after_its_rule(gap);
        feed.finish_upgrade();
        assert!(feed.forget("k", order), "{gap:?}");
        feed.add(adding("west"));
        assert_eq!(feed.reader("west").removal_rows_since, UnixMillis(order.time + 1), "{gap:?}");
    }
}

#[test]
#[cfg(debug_assertions)]
fn a_removal_row_stays_while_a_reader_may_have_to_fetch_versions_back() {
    for cause in [GapCause::Backfill, GapCause::Recovery] {
        let (mut feed, order) = removed_after_its_rule(Some(cause));
        feed.finish_upgrade();
        assert!(!feed.forget("k", order), "the row is gone during the gap: {cause:?}");

        let found = |must_fetch_back| ComparisonNote::Found(Findings { must_fetch_back, ..Findings::default() });
        let mended = Mended { config_version: ConfigVersion(2), marks: RecoveryMarks::default(), equal: false };
        let gap = feed.reader("north").row.gap_id();
        feed.note("north", gap, found(true));
        assert_eq!(feed.note("north", gap, ComparisonNote::Mended(mended)), Reply::Done);
        assert!(!feed.forget("k", order), "the row is gone before the last version is fetched back");
        assert_eq!(feed.state().removal_rows_since, UnixMillis(0));

        feed.note("north", 0, found(false));
        assert!(feed.forget("k", order));
        assert_eq!(feed.state().removal_rows_since, UnixMillis(order.time + 1));
    }
}

#[test]
fn a_gap_is_closed_only_by_a_comparison_that_began_after_it_under_newer_rules() {
    let mut feed = Feed::with_readers(&[]);
    feed.add(AddReader { gap: Some(GapCause::Backfill), ..adding("west") });
    let marks = RecoveryMarks { source: 3, destination: 4 };
    let mended =
        |version| ComparisonNote::Mended(Mended { config_version: ConfigVersion(version), marks, equal: true });
    let first = feed.reader("west").row.gap_id();
    assert!(matches!(refusal(feed.note("west", first, mended(1))), Refusal::GapChanged));
    feed.note("west", first, ComparisonNote::Reached("k".into()));
    assert_eq!(feed.reader("west").row.resume, Some("k".into()));
    feed.put("k");
    feed.cut(1);
    let row = feed.reader("west").row;
    assert_eq!((row.gap.map(|gap| gap.cause), &row.resume), (Some(GapCause::Backfill), &None));
    assert!(matches!(refusal(feed.note("west", first, mended(2))), Refusal::GapChanged));
    feed.note("west", 0, ComparisonNote::ProvenEqual(UnixMillis(5)));
    assert!(feed.has_news() && feed.reader("west").row.proven_equal_at == UnixMillis(5));
    assert_eq!(feed.note("west", row.gap_id(), mended(2)), Reply::Done);
    let row = feed.reader("west").row;
    assert_eq!((row.gap, row.marks, row.compared_at.0, row.proven_equal_at.0), (None, marks, feed.0.now, feed.0.now));
    assert!(!feed.has_news());
}

#[test]
fn only_a_new_reader_takes_the_recovery_marks_of_its_sender() {
    let mut feed = Feed::with_readers(&[]);
    let marks = RecoveryMarks { source: 3, destination: 4 };
    feed.add(AddReader { marks, ..adding("west") });
    feed.add(AddReader { marks: RecoveryMarks { source: 5, ..marks }, ..adding("west") });
    assert_eq!(feed.reader("west").row.marks, marks);
}

#[test]
fn the_state_of_a_delivery_follows_cursor_set_aside_row_and_gap() {
    use DeliveryState::{Completed, Failed, Pending};
    let mut feed = Feed::with_readers(&[]);
    feed.put("old");
    assert_eq!(feed.latest("old").deliveries, []);
    feed.add(adding("west"));
    feed.add(adding("north"));
    feed.put("early");
    feed.catch_up("north");
    let order = feed.put("k");
    feed.catch_up("west");
    assert_eq!((feed.delivery("k", "west"), feed.delivery("k", "north")), (Completed, Pending));
    let mut change = slow("k", order, 2);
    feed.advance(AdvanceReader { set_aside: vec![change.clone()], ..advancing("west") });
    assert_eq!(feed.delivery("k", "west"), Pending);
    change.row.reason = SetAsideReason::Failed("ä".repeat(999));
    feed.advance(AdvanceReader { set_aside: vec![change], ..advancing("west") });
    assert_eq!(feed.set_aside("west")[0].row.reason, SetAsideReason::Failed("ä".repeat(128)));
    feed.cut(2);
    assert_eq!((feed.delivery("k", "west"), feed.delivery("k", "north")), (Failed, Pending));
    assert_eq!((feed.delivery("early", "north"), feed.delivery("old", "north")), (Completed, Completed));
    feed.add(AddReader { gap: Some(GapCause::Backfill), ..adding("north") });
    assert_eq!((feed.delivery("old", "north"), feed.delivery("old", "west")), (Pending, Completed));
}

#[test]
fn the_row_of_a_later_change_is_neither_cleared_nor_replaced_by_an_earlier_one() {
    let mut feed = Feed::with_readers(&["west"]);
    let order = feed.put("k");
    let cleared = |sequence| vec![ClearedChange { key: key("k"), order, sequence }];
    feed.advance(AdvanceReader { set_aside: vec![slow("k", order, 5), slow("k", order, 4)], ..advancing("west") });
    feed.advance(AdvanceReader { cleared: cleared(4), ..advancing("west") });
    assert_eq!((feed.set_aside("west"), feed.reader("west").row.set_aside), (vec![slow("k", order, 5)], 1));
    feed.advance(AdvanceReader { cleared: cleared(5), ..advancing("west") });
    assert_eq!((feed.set_aside("west"), feed.state().set_aside), (vec![], 0));
}

#[test]
fn a_reader_with_too_many_set_aside_rows_gets_a_gap_and_moves_on() {
    let mut feed = Feed::with_readers(&["west"]);
    let order = feed.put("k");
    // Sets the counter to the limit, instead of writing that many rows.
    let full = ReaderRow { set_aside: SET_ASIDE_PER_READER_MAX, ..feed.reader("west").row };
    feed.0.state.write(&[Write::Put(reader_key(feed.0.context.shard, BUCKET, id("west")), full.to_value())]);
    let cursors = all_lanes(feed.state().head);
    feed.advance(AdvanceReader { cursors, set_aside: vec![slow("k", order, 1)], ..advancing("west") });
    let reader = feed.reader("west");
    assert_eq!((reader.row.gap.map(|gap| gap.cause), reader.lag.changes), (Some(GapCause::Overflow), 0));
    assert_eq!(feed.set_aside("west"), []);
}

#[test]
fn removing_a_reader_takes_its_set_aside_rows_and_leaves_those_of_others() {
    let mut feed = Feed::with_readers(&["west", "north"]);
    for (name, batch) in [("west", 0), ("west", 1), ("north", 0)] {
        let changes = (0..1_000).map(|number| slow(&format!("{number}/{batch}"), VersionOrder::default(), 1));
        feed.advance(AdvanceReader { set_aside: changes.collect(), ..advancing(name) });
    }
    let mut steps = 1;
    while matches!(feed.remove("west", 2), Reply::Stepped(step) if step.more) {
        steps += 1;
    }
    assert_eq!((steps, feed.measure(Table::SetAside).0, feed.set_aside("north").len()), (3, 1_000, 1_000));
    feed.remove("north", 2);
    assert_eq!((feed.measure(Table::SetAside).0, feed.measure(Table::Reader).0, feed.has_news()), (0, 0, false));
}

#[test]
fn a_long_backlog_is_trimmed_by_one_command() {
    let mut feed = Feed::with_readers(&["west"]);
    (0..=FEED_ROW_DELETES_MAX).for_each(|number| _ = feed.put(&number.to_string()));
    let cursors = all_lanes(feed.state().head);
    feed.put("kept");
    feed.advance(AdvanceReader { cursors, ..advancing("west") });
    assert_eq!(feed.measure(Table::Feed), (1, feed.state().stored_bytes()));
}

#[test]
fn a_deleted_bucket_leaves_nothing_although_its_destination_is_away() {
    let mut feed = Feed::with_readers(&["west"]);
    let order = feed.put("k");
    feed.advance(AdvanceReader { set_aside: vec![slow("k", order, 1)], ..advancing("west") });
    feed.send(delete("k", VersioningMode::Enabled, VersionSelector::Ordered(order)));
    let untidy = feed.0.ask(Query::ListUntidyShares(ListUntidyShares::default()));
    assert!(matches!(untidy, Answer::Shares(page) if page.shares.len() == 1));
    let scope = BucketScope { bucket: BUCKET, config_version: ConfigVersion(2) };
    feed.send(CommandBody::SealBucket(SealBucket { scope, sealed: true, known_at: LogIndex(0) }));
    assert!(feed.readers().is_empty() && matches!(refusal(feed.add(adding("north"))), Refusal::BucketSealed(_)));
    let forget = ForgetBuckets { buckets: vec![BUCKET], deleted: LogIndex(9), ..ForgetBuckets::default() };
    feed.send(CommandBody::ForgetBuckets(forget));
    for table in [Table::Share, Table::Feed, Table::Reader, Table::News, Table::SetAside, Table::Removal] {
        assert_eq!(feed.measure(table).0, 0, "{table:?}");
    }
    assert!(matches!(refusal(feed.add(adding("west"))), Refusal::LookupTooOld(_)), "a late command adds no reader");
}

#[test]
fn a_bucket_has_a_limited_number_of_readers() {
    let mut feed = Feed::with_readers(&[]);
    (0..READERS_PER_BUCKET_MAX).for_each(|number| assert_eq!(feed.add(adding(&number.to_string())), Reply::Done));
    assert!(matches!(refusal(feed.add(adding("more"))), Refusal::TooManyReaders));
}

const NAMES: [&str; 3] = ["west", "north", "south"];

/// A step of a random test run. Each `usize` names a reader by its index in `NAMES`.
#[derive(Clone, Debug)]
enum Step {
    Put(u8),
    Add(usize),
    Remove(usize),
    /// The reader reads up to `max` changes of a lane, and moves that lane's cursor.
    Read {
        reader: usize,
        lane: u8,
        max: u32,
    },
    CatchUp(usize),
    /// Drops this many of the feed's oldest rows, even if they are unread.
    Cut(u64),
    /// The reader closes its gap.
    Compare(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => any::<u8>().prop_map(Step::Put),
        2 => (0..3usize).prop_map(Step::Add),
        1 => (0..3usize).prop_map(Step::Remove),
        8 => (0..3usize, 0..LANES, 1..3u32).prop_map(|(reader, lane, max)| Step::Read { reader, lane, max }),
        2 => (0..3usize).prop_map(Step::CatchUp),
        1 => (1..4u64).prop_map(Step::Cut),
        1 => (0..3usize).prop_map(Step::Compare),
    ]
}

/// For each reader, the changes that it has not read yet. The inner map gives the time for each sequence number.
type Owed = BTreeMap<&'static str, BTreeMap<u64, UnixMillis>>;

/// Runs the steps. Returns an error if the feed dropped an unread change without recording it in the reader's gap.
fn play(steps: &[Step]) -> Result<(), String> {
    let mut feed = Feed::with_readers(&NAMES[..1]);
    let mut owed = Owed::from([(NAMES[0], BTreeMap::new())]);
    for step in steps {
        take_step(&mut feed, &mut owed, step);
        let state = feed.state();
        for (name, changes) in &owed {
            let ListedReader { row, lag, .. } = feed.reader(name);
            let (lost, waiting): (Vec<_>, Vec<_>) = changes.iter().partition(|(at, _)| **at <= state.trimmed.sequence);
            if !lost.iter().all(|(at, _)| row.gap.is_some_and(|gap| (gap.first..=gap.last).contains(*at))) {
                return Err(format!("{name} has missed {lost:?}"));
            }
            assert_eq!(row.gap.is_some(), !lost.is_empty(), "only a reader that lost a change has a gap");
            assert_eq!((lag.changes, lag.bytes), (waiting.len() as u64, 3 * waiting.len() as u64));
            let oldest = waiting.first().map(|(_, time)| **time);
            assert!(lag.oldest == oldest || (state.rows() > LAG_ROWS_MAX as u64 && lag.oldest < oldest));
        }
        let readers = feed.readers();
        let slowest = readers.iter().map(|reader| reader.row.slowest()).min();
        assert_eq!(state.trimmed, slowest.unwrap_or(state.head));
        assert_eq!(feed.measure(Table::Feed), (state.rows(), state.stored_bytes()));
        assert_eq!(feed.has_news(), state.rows() > 0 || readers.iter().any(|reader| reader.row.gap.is_some()));
    }
    Ok(())
}

fn take_step(feed: &mut Feed, owed: &mut Owed, step: &Step) {
    let trimmed = feed.state().trimmed.sequence;
    match *step {
        Step::Put(number) => {
            feed.put(&number.to_string());
            let head = feed.state().head;
            owed.values_mut().for_each(|changes| _ = changes.insert(head.sequence, head.time));
        }
        Step::Add(reader) => {
            feed.add(adding(NAMES[reader]));
            owed.entry(NAMES[reader]).or_default();
        }
        Step::Remove(reader) => {
            feed.remove(NAMES[reader], 2);
            owed.remove(NAMES[reader]);
        }
        Step::Cut(rows) => feed.cut(trimmed + rows),
        Step::Read { reader, lane, max } => {
            let name = NAMES[reader];
            let Some(changes) = owed.get_mut(name) else { return };
            let page = feed.follow(feed.reader(name).row.cursor(lane), vec![lane], max).expect("a cursor is valid");
            for change in &page.changes {
                assert_eq!(changes.remove(&change.position.sequence), Some(change.row.time), "a change comes once");
            }
            let cursors = vec![CursorMove { lane, to: page.reached }];
            assert_eq!(feed.advance(AdvanceReader { cursors, ..advancing(name) }), Reply::Done);
        }
        Step::CatchUp(reader) => {
            let Some(changes) = owed.get_mut(NAMES[reader]) else { return };
            changes.retain(|sequence, _| *sequence <= trimmed);
            feed.catch_up(NAMES[reader]);
        }
        Step::Compare(reader) => {
            let name = NAMES[reader];
            let Some(changes) = owed.get_mut(name) else { return };
            changes.retain(|sequence, _| *sequence > trimmed);
            let mended = Mended { config_version: ConfigVersion(2), ..Mended::default() };
            feed.note(name, feed.reader(name).row.gap_id(), ComparisonNote::Mended(mended));
        }
    }
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn every_reader_gets_every_change_or_a_gap(steps in proptest::collection::vec(step(), 0..120)) {
        assert_eq!(play(&steps), Ok(()));
    }
}

#[test]
fn the_check_of_histories_finds_the_planted_bugs() {
    let histories = [
        (Bug::FeedTrimmedTooFar, vec![Step::Add(1), Step::Put(0), Step::CatchUp(0)]),
        (Bug::CutFeedReadOn, vec![Step::Put(0), Step::Cut(1)]),
    ];
    for (bug, steps) in histories {
        assert_eq!(play(&steps), Ok(()));
        let failure = bug.failure_of(|| play(&steps).expect("no change is missed"));
        assert!(failure.is_some_and(|message| message.contains("has missed")), "{bug:?}");
    }
}
