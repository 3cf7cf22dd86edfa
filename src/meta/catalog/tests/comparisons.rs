//! Tests which versions a replication rule selects, and tests the queries that compare two buckets.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use cairn_catalog::keys::{KeyPosition, version_key};
use cairn_catalog::limits::{ENTRIES_PER_QUERY_MAX, ROWS_PER_QUERY_MAX};
use cairn_catalog::query::*;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::*;
use cairn_catalog::state::Write;
use cairn_types::s3::{Retention, RetentionMode, StorageClass};
use cairn_types::{ConfigVersion, Digest128, UnixMillis, VersionOrder};

use crate::support::site::{BUCKET_SCOPE, Site, address, tags};
use crate::support::{BUCKET, facts, key};

fn selection(filters: &[RuleFilter]) -> Selection {
    Selection { filters: filters.to_vec(), ..Selection::default() }
}

fn everything() -> RuleFilter {
    RuleFilter { existing: true, markers: true, ..RuleFilter::default() }
}

fn all_own() -> VersionFilter {
    VersionFilter::Selected(selection(&[everything()]))
}

fn written_under(version: u64) -> VersionRow {
    let feed = Some(FeedMark { written_under: ConfigVersion(version), ..FeedMark::default() });
    VersionRow { feed, ..VersionRow::default() }
}

#[test]
fn a_filter_needs_one_prefix_all_tags_and_no_exclusion() {
    let tag = |name: &str| (name.to_owned(), "1".to_owned());
    let filter = RuleFilter {
        prefixes: vec!["a/".into(), "b/".into()],
        tags: vec![tag("x"), tag("y")],
        excluded_prefixes: vec!["b/tmp".into()],
        excluded_tags: vec![tag("z")],
        ..RuleFilter::default()
    };
    let (some, both, all) = ([tag("x")], [tag("y"), tag("x")], [tag("x"), tag("y"), tag("z")]);
    let keys = ["a/1", "b/1", "c/1", "b/tmp1"];
    assert_eq!(keys.map(|name| filter.matches(&key(name), &both)), [true, true, false, false]);
    assert!(!filter.matches(&key("a/1"), &some) && !filter.matches(&key("a/1"), &all));
}

#[test]
fn the_first_rule_that_is_in_force_decides() {
    let newer = RuleFilter { since: ConfigVersion(7), kms_objects: true, ..RuleFilter::default() };
    let older = RuleFilter { since: ConfigVersion(4), markers: true, ..RuleFilter::default() };
    let rule_of = |row: VersionRow| selection(&[newer.clone(), older.clone()]).rule_of(&key("key"), &row);
    assert_eq!([3, 4, 7].map(|version| rule_of(written_under(version))), [None, Some(1), Some(0)]);
    let marker = |version| VersionRow { kind: VersionKind::DeleteMarker, ..written_under(version) };
    assert_eq!([4, 7].map(|version| rule_of(marker(version))), [Some(1), None]);
    let encryption = Some(Encryption { mode: EncryptionMode::Kms, ..Encryption::default() });
    let meta = ObjectMeta { encryption, ..ObjectMeta::default() };
    let with_kms = |version| VersionRow { meta: meta.clone(), ..written_under(version) };
    assert_eq!([4, 7].map(|version| rule_of(with_kms(version))), [None, Some(0)]);
    assert_eq!(rule_of(VersionRow::default()), None);
}

#[test]
fn replicas_and_unversioned_keys_are_never_selected_and_removals_only_on_request() {
    let (name, plain) = (key("key"), selection(&[everything()]));
    let replica = VersionRow { replica: Some(Box::default()), ..VersionRow::default() };
    let unversioned = VersionRow { unversioned: true, ..VersionRow::default() };
    assert_eq!(
        [&VersionRow::default(), &replica, &unversioned].map(|row| plain.selects(&name, row)),
        [true, false, false]
    );
    let full = selection(&[RuleFilter { removals: true, replica_modifications: true, ..everything() }]);
    assert_eq!([&plain, &full].map(|rules| rules.selects_removal(&name, &RemovalRow::default())), [false, true]);
    assert_eq!([&plain, &full].map(|rules| rules.selects_replica_change(&name, &replica)), [false, true]);
}

#[test]
fn a_change_of_a_replica_goes_back_after_the_tag_of_the_rule_was_removed() {
    let (prefixes, wanted) = (vec!["a/".to_owned()], vec![("x".to_owned(), "1".to_owned())]);
    let rules = selection(&[RuleFilter { prefixes, tags: wanted, replica_modifications: true, ..everything() }]);
    let never_tagged = VersionRow { replica: Some(Box::default()), ..VersionRow::default() };
    let stamps = Stamps { tags: VersionOrder { time: 1, ..VersionOrder::default() }, ..Stamps::default() };
    let untagged = VersionRow { stamps: Some(Box::new(stamps)), ..never_tagged.clone() };
    assert!(rules.selects_replica_change(&key("a/1"), &untagged));
    assert!(!rules.selects_replica_change(&key("b/1"), &untagged));
    assert!(!rules.selects_replica_change(&key("a/1"), &never_tagged));
}

#[test]
fn every_field_that_clients_see_changes_the_fingerprint() {
    fn lock(state: &mut VersionState) -> &mut ObjectLock {
        state.meta.lock.get_or_insert_default()
    }
    let edits: [fn(&mut VersionState); 17] = [
        |_| {},
        |state| state.order.time = 1,
        |state| state.reserved_id = Some(VersionOrder::default().to_reserved_id()),
        |state| state.kind = VersionKind::DeleteMarker,
        |state| state.facts = facts(0, "etag"),
        |state| state.facts.checksums.push(Checksum::default()),
        |state| state.stored_length = 1,
        |state| state.parts.get_or_insert_default().push(1, 0),
        |state| state.meta.owner.digits = "a".repeat(64),
        |state| state.meta.class = StorageClass::Glacier,
        |state| state.meta.headers.expires = Some("never".into()),
        |state| state.meta.user.push(Default::default()),
        |state| state.meta.encryption = Some(Encryption::default()),
        |state| state.meta.tags.push(Default::default()),
        |state| state.meta.acl = Some("acl".into()),
        |state| lock(state).legal_hold = true,
        |state| lock(state).retention = Some(Retention { mode: RetentionMode::Governance, until: UnixMillis(1) }),
    ];
    let fingerprint = |edit: fn(&mut VersionState)| {
        let mut state = VersionState::default();
        edit(&mut state);
        state.fingerprint()
    };
    assert_eq!(std::collections::BTreeSet::from(edits.map(fingerprint)).len(), edits.len());
    // This value must never change, because regions that run different releases compare their fingerprints.
    assert_eq!(
        fingerprint(|state| state.facts = facts(3, "etag")),
        Digest128(0xa4c0_a1fe_6f04_e477_dac9_48ef_dd8d_dd41)
    );
}

fn ask_digests(site: &Site, query: DigestVersions) -> Vec<RangeDigest> {
    match site.shard.ask(Query::DigestVersions(Box::new(DigestVersions { scope: BUCKET_SCOPE, ..query }))) {
        Answer::Digests(page) => page.ranges,
        other => panic!("{other:?}"),
    }
}

/// Cuts the versions that were written at this site (not the replicas) into ranges of `range_versions` versions,
/// beginning at `from`. Returns a digest for each range. If `range_versions` is 0, there is only one range.
fn chunks(site: &Site, from: VersionCursor, range_versions: u32) -> Vec<RangeDigest> {
    let ends = vec![VersionCursor::end()];
    ask_digests(site, DigestVersions { filter: all_own(), from, ends, range_versions, ..DigestVersions::default() })
}

fn fingerprints(site: &Site, filter: VersionFilter, range: std::ops::Range<VersionCursor>) -> FingerprintPage {
    let range = CursorRange { scope: BUCKET_SCOPE, from: range.start, until: range.end, ..CursorRange::default() };
    match site.shard.ask(Query::ListFingerprints(Box::new(ListFingerprints { range, filter, ..Default::default() }))) {
        Answer::Fingerprints(page) => page,
        other => panic!("{other:?}"),
    }
}

#[test]
fn digests_differ_only_in_the_ranges_with_a_difference() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let names: Vec<_> = (0..40).map(|number| east.put(&format!("key{:02}", number / 3), "body")).collect();
    for name in names.iter().filter(|name| **name != names[4]) {
        west.receive(&east.export(name));
        west.put(name.key.as_str(), "a version of west");
    }
    east.change(&names[25], tags("new"));
    let ours = chunks(&east, VersionCursor::start(), 10);
    assert_eq!(ours.iter().map(|range| range.versions).collect::<Vec<_>>(), [10; 4]);
    let (filter, ends) = (VersionFilter::ReplicasOf(address(1)), ours.iter().map(|range| range.end.clone()).collect());
    let theirs = ask_digests(&west, DigestVersions { filter: filter.clone(), ends, ..DigestVersions::default() });
    assert_eq!(
        ours.iter().zip(&theirs).map(|(our, their)| our == their).collect::<Vec<_>>(),
        [false, true, false, true]
    );
    let range = ours[1].end.clone()..ours[2].end.clone();
    let (ours, theirs) = (fingerprints(&east, all_own(), range.clone()), fingerprints(&west, filter, range.clone()));
    assert_eq!((ours.entries.len(), &ours.next), (10, &range.end));
    let different: Vec<_> = ours.entries.iter().filter(|entry| !theirs.entries.contains(entry)).collect();
    assert_eq!(different.iter().map(|entry| &entry.name).collect::<Vec<_>>(), [&names[25]]);
}

#[test]
fn a_query_reads_a_bounded_number_of_rows_and_says_where_to_go_on() {
    let mut site = Site::plain(1);
    let row = |number| {
        let version = VersionRow::default();
        Write::Put(version_key(BUCKET, &key(&format!("{number:05}")), version.order), version.to_value())
    };
    site.shard.state.write(&(0..ROWS_PER_QUERY_MAX + 7).map(row).collect::<Vec<_>>());
    let first = chunks(&site, VersionCursor::start(), 0).remove(0);
    let rest = chunks(&site, first.end.clone(), 0).remove(0);
    assert_eq!((first.versions, rest.versions, rest.end.is_end()), (ROWS_PER_QUERY_MAX as u64, 7, true));
    assert_eq!(chunks(&site, VersionCursor::start(), 1).len(), ENTRIES_PER_QUERY_MAX + 1);
    let whole = VersionCursor::start()..VersionCursor::end();
    let page = fingerprints(&site, all_own(), whole.clone());
    assert_eq!(page.next, VersionCursor::before(&key("01000"), VersionOrder::default()));
    let none = fingerprints(&site, VersionFilter::ReplicasOf(address(2)), whole);
    assert_eq!((none.entries.len(), none.next), (0, first.end));
}

#[test]
fn the_digests_of_two_shards_add_up_and_an_export_stops_at_the_other_shard() {
    let mut site = Site::new(1);
    let names = ["a", "b", "m", "z"].map(|name| site.put(name, "body"));
    let whole = chunks(&site, VersionCursor::start(), 0);
    site.shard.context.range.end = Some(KeyPosition::new(BUCKET, "m"));
    let mut sum = chunks(&site, VersionCursor::start(), 0).remove(0);
    let query = ExportVersions { scope: BUCKET_SCOPE, versions: names.to_vec(), inline_bytes: 7, ..Default::default() };
    let Answer::Exported(page) = site.shard.ask(Query::ExportVersions(query)) else { panic!("no export") };
    let has_body = |entry: &Exported| matches!(entry, Exported::Version(version) if version.inline.is_some());
    assert_eq!(page.entries.iter().map(has_body).collect::<Vec<_>>(), [true, false]);
    site.shard.context.range.start = site.shard.context.range.end.take().expect("the end of the first shard");
    sum.extend(chunks(&site, sum.end.clone(), 0).remove(0));
    assert_eq!(vec![sum], whole);
}

#[test]
fn ends_that_are_not_ascending_are_refused() {
    for ends in [vec![], vec![VersionCursor::start()], vec![VersionCursor::end(); 2]] {
        let query = DigestVersions { scope: BUCKET_SCOPE, ends, ..DigestVersions::default() };
        let answer = Site::plain(1).shard.ask(Query::DigestVersions(Box::new(query)));
        assert!(matches!(answer, Answer::Refused(Refusal::OutOfBounds)), "{answer:?}");
    }
}
