//! Commands and queries read few rows, even if a key has many versions or appends.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use bytes::Bytes;
use cairn_catalog::answer::answer;
use cairn_catalog::apply::apply;
use cairn_catalog::command::*;
use cairn_catalog::keys::{head_key, marked_head_key, share_key, version_key};
use cairn_catalog::limits::*;
use cairn_catalog::query::*;
use cairn_catalog::reply::{Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_catalog::state::Write;
use cairn_types::s3::VersionSelector;
use cairn_types::{RegionNumber, RequestNumber, SessionId, UploadId, VersionOrder};

use crate::support::*;

/// Returns the cost of a query: (reads of single rows, scans, rows that the scans returned).
fn cost(shard: &Shard, query: &Query) -> (usize, usize, usize) {
    let counting = Counting::new(&shard.state);
    answer(&counting, &shard.context, query).expect("readable");
    (counting.gets.get(), counting.seeks.get(), counting.rows.get())
}

/// Applies a command and returns its cost: (reads of single rows, scans).
fn command_cost(shard: &mut Shard, number: u64, body: CommandBody) -> (usize, usize) {
    let command = Command { session: SessionId(1), number: RequestNumber(number), body, ..Default::default() };
    shard.index = shard.index.next();
    let counting = Counting::new(&shard.state);
    let applied = apply(&counting, &shard.context, shard.index, &command).expect("readable");
    let cost = (counting.gets.get(), counting.seeks.get());
    assert!(!matches!(applied.reply, Reply::Refused(_)), "{:?}", applied.reply);
    shard.state.write(&applied.writes);
    cost
}

#[test]
fn commands_of_the_hot_path_make_a_few_point_reads_and_never_scan() {
    let mut shard = Shard::with_bucket();
    let off = VersioningMode::Off;
    // Reads three rows: the session's row, the bucket's *share* (its configuration number and usage in this shard), and
    // the key's *head* (which points to the latest version).
    assert_eq!(command_cost(&mut shard, 2, publish(put("k", off, "e", inline("x")))), (3, 0));
    // Also reads the version that is replaced.
    assert_eq!(command_cost(&mut shard, 3, publish(put("k", off, "e", inline("y")))), (4, 0));
    // The next two PUTs have their bodies in runs. The first one also checks that the run is new, and reads the blob
    // counts of the placement group. The second one also reads the run that it replaces.
    let staged = |first| Body::Run(run(1, first, 3, 10));
    assert_eq!(command_cost(&mut shard, 4, publish(put("k", off, "e", staged(1)))), (6, 0));
    assert_eq!(command_cost(&mut shard, 5, publish(put("k", off, "e", staged(4)))), (7, 0));
    assert_eq!(command_cost(&mut shard, 6, delete("k", off, VersionSelector::default())), (6, 0));
}

#[test]
fn commands_on_a_version_make_a_few_point_reads_and_never_scan() {
    let mut shard = Shard::with_bucket();
    let off = VersioningMode::Off;
    let published = shard.send(1, 2, publish(put("k", off, "e", Body::Run(run(1, 1, 1, 10)))));
    let changes = vec![VersionChange::Tags(TagsChange::default())];
    let update = UpdateVersion { scope: scope("k"), changes, ..UpdateVersion::default() };
    // Reads the rows of the session, the share, the head and the version.
    assert_eq!(command_cost(&mut shard, 3, CommandBody::UpdateVersion(Box::new(update))), (4, 0));
    let append = |size: u64, source| {
        let (body, part) = (inline("abc"), facts(3, "p"));
        let (scope, whole) = (scope("k"), facts(size + 3, "w"));
        let command =
            AppendObject { scope, offset: size, source: Some(source), whole, part, body, ..Default::default() };
        CommandBody::AppendObject(Box::new(command))
    };
    let latest = |shard: &Shard| match shard.ask(lookup("k", LookupTarget::default(), BodyRange::default())) {
        Answer::Version(found) => found.version.order,
        other => panic!("{other:?}"),
    };
    // Reads the session, the share and the head once each, and the version twice. The first append also reads the run,
    // and needs two reads to check that its upload id is unused.
    assert_eq!(command_cost(&mut shard, 4, append(10, order_of(&published))), (8, 0));
    let order = latest(&shard);
    assert_eq!(command_cost(&mut shard, 5, append(13, order)), (5, 0));
    // Reads the rows of the session, the share, two heads and the version.
    let rename = RenameObject { scope: scope("l"), source: key("k"), ..RenameObject::default() };
    assert_eq!(command_cost(&mut shard, 6, CommandBody::RenameObject(Box::new(rename))), (5, 0));
}

/// Returns a shard with `count` versions of the key `b`. If `marked`, the newest one is a delete marker. The rows are
/// written directly, because commands would take too long.
fn with_versions(count: u64, marked: bool) -> Shard {
    let mut shard = Shard::with_bucket();
    let mut writes = Vec::new();
    let mut last = VersionRow::default();
    for number in 1..=count {
        let kind = if marked && number == count { VersionKind::DeleteMarker } else { VersionKind::Object };
        let order = VersionOrder { time: number, region: RegionNumber(1), index: number };
        last = VersionRow { order, kind, ..VersionRow::default() };
        writes.push(Write::Put(version_key(BUCKET, &key("b"), order), last.to_value()));
    }
    let (latest, summary) = (last.order, HeadSummary::of(&last));
    let head = HeadRow { latest, versions: count, summary, ..HeadRow::default() };
    let raw = if marked { marked_head_key(BUCKET, &key("b")) } else { head_key(BUCKET, &key("b")) };
    writes.push(Write::Put(raw, head.to_value()));
    let mut share = shard.usage();
    share.usage.versions += count - u64::from(marked);
    share.usage.markers += u64::from(marked);
    share.usage.objects += u64::from(!marked);
    writes.push(Write::Put(share_key(shard.context.shard, BUCKET), share.to_value()));
    shard.state.write(&writes);
    shard
}

#[test]
fn a_hundred_thousand_versions_of_one_key_cost_no_more_than_twenty() {
    let at = |time| VersionOrder { time, region: RegionNumber(1), index: time };
    let on = VersioningMode::Enabled;
    let costs = |count: u64, marked: bool| {
        let mut shard = with_versions(count, marked);
        let all = list("", "", ListPosition::default(), 10);
        let current = cost(&shard, &Query::ListObjects(ListObjects { list: all.clone(), ..ListObjects::default() }));
        let rolled = PagedList { delimiter: Bytes::from_static(b"b"), ..all };
        let old = ListVersions { list: rolled, ..ListVersions::default() };
        let passed = cost(&shard, &Query::ListVersions(old)).2;
        let latest = cost(&shard, &lookup("b", LookupTarget::default(), BodyRange::default())).0;
        let by_id = cost(&shard, &lookup("b", LookupTarget::Ordered(at(1)), BodyRange::default()));
        let write = command_cost(&mut shard, 2, publish(put("b", on, "e", inline("x"))));
        let mark = command_cost(&mut shard, 3, delete("b", on, VersionSelector::default()));
        // The latest version is a delete marker now. When it is removed, the shard finds the next older version with
        // one scan.
        let seen = shard.ask(lookup("b", LookupTarget::default(), BodyRange::default()));
        let Answer::Version(found) = seen else { panic!("{seen:?}") };
        let unmark = command_cost(&mut shard, 4, delete("b", on, VersionSelector::Ordered(found.version.order)));
        let oldest = command_cost(&mut shard, 5, delete("b", on, VersionSelector::Ordered(at(1))));
        (current, passed, latest, by_id, (write, mark, unmark, oldest))
    };
    for marked in [false, true] {
        let few = costs(20, marked);
        assert_eq!(few, costs(100_000, marked));
        assert!(few.1 <= 2, "a listing skips the versions of a common prefix");
    }
}

#[test]
fn every_append_up_to_the_limit_writes_the_same_number_of_rows() {
    let mut shard = Shard::with_bucket();
    let mut source = None;
    let mut send = |shard: &mut Shard, number: u64| {
        let body = Body::Run(run(1, 2 * number, 1, 10 + number % 2));
        let part = put("k", VersioningMode::Off, "p", body.clone()).facts;
        // Lengths alternate between 10 and 11.
        let offset = number * 10 + number / 2;
        let whole = facts(offset + part.size, "w");
        let upload = UploadId([9; 16]);
        let command =
            AppendObject { scope: scope("k"), offset, source, whole, part, body, upload, ..Default::default() };
        shard.index = shard.index.next();
        let command = Command {
            session: SessionId(1),
            number: RequestNumber(number + 2),
            request_floor: RequestNumber(number + 2),
            body: CommandBody::AppendObject(Box::new(command)),
            ..Command::default()
        };
        let applied = apply(&shard.state, &shard.context, shard.index, &command).expect("readable");
        shard.state.write(&applied.writes);
        if let Reply::Published(done) = &applied.reply {
            source = Some(done.order);
        }
        (applied.reply, applied.writes.len())
    };
    send(&mut shard, 0);
    send(&mut shard, 1);
    let (_, second) = send(&mut shard, 2);
    for number in 3..=u64::from(APPENDS_MAX) {
        let (reply, writes) = send(&mut shard, number);
        assert!(matches!(reply, Reply::Published(_)), "{number}: {reply:?}");
        assert_eq!(writes, second);
    }
    let (reply, _) = send(&mut shard, u64::from(APPENDS_MAX) + 1);
    assert!(matches!(reply, Reply::Refused(Refusal::TooManyAppends)));
    // A lookup of any byte reads a bounded number of rows.
    let stored = u64::from(APPENDS_MAX) * 10 + u64::from(APPENDS_MAX) / 2;
    let from = lookup("k", LookupTarget::default(), BodyRange::From(stored - 1));
    assert!(cost(&shard, &from).0 <= 3 + 2 * STRETCHES_PER_ANSWER_MAX);
    let Answer::Version(found) = shard.ask(from) else { panic!("refused") };
    assert_eq!(found.version.appends, APPENDS_MAX);
    assert_eq!(found.stretches[0].blobs[0].blob, blob(1, 2 * u64::from(APPENDS_MAX) - 2, 1).blob);
    recount::every_run_has_one_holder(&shard);
    recount::counters_equal_a_recount(&shard);
}

#[test]
fn too_many_changes_of_a_version_are_refused() {
    let mut shard = Shard::with_bucket();
    shard.send(1, 2, publish(put("k", VersioningMode::Off, "e", inline("x"))));
    let changes = vec![VersionChange::default(); VERSION_CHANGES_MAX + 1];
    let update = UpdateVersion { scope: scope("k"), changes, ..UpdateVersion::default() };
    let reply = shard.send(1, 3, CommandBody::UpdateVersion(Box::new(update)));
    assert!(matches!(refusal(reply), Refusal::OutOfBounds));
}

#[test]
fn an_append_that_contradicts_itself_or_is_too_long_is_refused() {
    let mut shard = Shard::with_bucket();
    let append = |offset, whole, part, body| {
        let (whole, part) = (facts(whole, "w"), facts(part, "p"));
        let command = AppendObject { scope: scope("k"), offset, whole, part, body, ..Default::default() };
        CommandBody::AppendObject(Box::new(command))
    };
    let refused = |shard: &mut Shard, number, body| {
        assert!(matches!(refusal(shard.send(1, number, body)), Refusal::OutOfBounds));
    };
    refused(&mut shard, 2, append(0, 4, 3, inline("abc")));
    refused(&mut shard, 3, append(0, u64::MAX, u64::MAX, Body::Inline(Bytes::from(vec![0; INLINE_BYTES_MAX + 1]))));
    assert!(matches!(shard.send(1, 4, append(0, u64::MAX, u64::MAX, inline("abc"))), Reply::Published(_)));
    refused(&mut shard, 5, append(u64::MAX, 1, 2, inline("abc")));
}
