//! A history is written oldest first: `v3` is the object from second 3, `m4` a delete marker, and `i2` an import. At the
//! remote, `v3` is our copy, and `f5` an object that somebody else wrote in second 5.

use cairn_catalog::query::ListedRemoval;
use cairn_catalog::rows::{Imported, MigrationId, RemovalRow, VersionKind, VersionName, VersionRow};
use cairn_remotes::{BucketIdentity, ObjectHead, Provenance};
use cairn_types::s3::ETag;
use cairn_types::{BucketId, ClusterId, ObjectKey, UnixMillis, VersionOrder};

use super::{Action, Entry, KeyState};
use crate::ship::Undelivered;
use crate::site::{SiteRefusal, reason};

const BUCKET: BucketIdentity = BucketIdentity { cluster: ClusterId([1; 16]), bucket: BucketId(1) };
const MIGRATION: MigrationId = MigrationId { number: 7 };

fn version(word: &str) -> VersionRow {
    let order = VersionOrder { time: word[1..].parse::<u64>().unwrap() * 1_000, index: 1, ..VersionOrder::default() };
    let kind = if word.starts_with('m') { VersionKind::DeleteMarker } else { VersionKind::Object };
    let imported = word.starts_with('i').then(|| Box::new(Imported { migration: MIGRATION, ..Imported::default() }));
    let mut row = VersionRow { order, kind, imported, ..VersionRow::default() };
    row.facts.etag = ETag::new(word);
    row
}

/// The entry's id is its word and its place, as in `v3@0`.
fn entry((place, word): (usize, &str)) -> Entry {
    let row = version(word);
    let provenance = Provenance {
        bucket: BUCKET,
        version_id: row.id(),
        modified: row.last_modified(),
        etag: word.into(),
        has_opaque_etag: false,
        symlink_target: None,
        large: None,
    };
    Entry {
        is_marker: row.is_marker(),
        stored: row.last_modified(),
        head: ObjectHead {
            version_id: format!("{word}@{place}"),
            etag: word.into(),
            size: Some(0),
            ..ObjectHead::default()
        },
        provenance: word.starts_with('v').then_some(provenance),
        ..Entry::default()
    }
}

/// Reads `versions | removed versions | remote`.
fn backup(text: &str) -> KeyState {
    let (key, lists) = (ObjectKey::parse("k").unwrap(), text.split('|').collect::<Vec<_>>());
    let removal = |row: VersionRow| ListedRemoval {
        name: VersionName { key: key.clone(), order: row.order },
        row: RemovalRow { marker: row.is_marker(), removed: UnixMillis(row.order.time + 1), ..RemovalRow::default() },
        ..ListedRemoval::default()
    };
    KeyState {
        remote_key: "k".into(),
        bucket: BUCKET,
        keeps_history: true,
        writes_back: None,
        versions: lists[0].split_whitespace().map(version).collect(),
        removals: lists[1].split_whitespace().map(version).map(removal).collect(),
        entries: lists[2].split_whitespace().enumerate().map(entry).collect(),
        refused: Default::default(),
        in_hand: Default::default(),
        overrules: false,
        key,
    }
}

fn write_back(text: &str) -> KeyState {
    KeyState { writes_back: Some(MIGRATION), ..backup(text) }
}

fn steps(mut state: KeyState) -> String {
    let words = state.plan().into_iter().map(|step| match step.action {
        Action::Send => format!("v{}", step.order.time / 1_000),
        Action::Delete => "delete".to_owned(),
        Action::Remove(id) => format!("-{id}"),
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_backup_gets_what_it_lacks_in_order() {
    for (state, wanted) in [
        ("v1 m2 v3 | |", "v1 delete v3"),
        ("v1 m2 v3 | | v1 m2", "v3"),
        ("v1 m2 v3 | | v1 m2 v3", ""),
        ("m1 v2 m3 m4 | |", "v2 delete"),
        ("v1 v2 m3 | | v2 m3", "v1 v2 delete"),
        ("v1 v2 | | v2 v1", "v2"),
        ("v1 v2 | | v1 v2 v1", "v2"),
        ("v1 | | v1 m2", "v1"),
        ("v1 | | v1 v2", ""),
        ("| | v1 f2", ""),
    ] {
        assert_eq!(steps(backup(state)), wanted, "{state}");
    }
}

#[test]
fn a_removal_takes_only_its_own_entries() {
    for (state, wanted) in [
        ("v1 | v3 | f0 v1 v3", "-v3@2"),
        ("v1 | m2 | v1 m2", "-m2@1"),
        ("v1 m2 | m3 | v1 m2", ""),
        ("v1 v3 m4 | m2 | v1 m2 v3 m4", "-m2@1"),
        ("| v1 m2 | v1 m2", "-v1@0 -m2@1"),
    ] {
        assert_eq!(steps(backup(state)), wanted, "{state}");
    }
    assert_eq!(steps(write_back("| m20 | f1 m2 m20 m900")), "-m20@2");
}

#[test]
fn without_history_a_backup_loses_only_our_objects() {
    let present = |state| steps(KeyState { keeps_history: false, ..state });
    assert_eq!(present(backup("| v2 | v1")), "delete");
    assert_eq!(present(backup("| v2 | v3")), "");
    assert_eq!(present(backup("| v2 | f1")), "");
    assert_eq!(present(write_back("| v2 | f1")), "delete");
    assert_eq!(present(write_back("| v2 | f3")), "");
}

#[test]
fn a_refused_version_neither_stops_nor_repeats_newer_ones() {
    let mut state = backup("v1 v2 v3 | | v2");
    state.refused.insert(version("v1").order, SiteRefusal::default());
    assert_eq!(steps(state), "v3");
}

#[test]
fn write_back_skips_imports_and_yields_to_later_writes() {
    assert_eq!(steps(write_back("i1 v3 | | f2")), "v3");
    assert_eq!(steps(write_back("v1 | | v1 f2")), "");
    let mut state = write_back("v1 | | f2");
    assert_eq!(state.plan(), []);
    assert_eq!(state.refused[&version("v1").order].reason, reason::DST_CHANGED);
}

#[test]
fn only_a_copy_with_a_newer_twin_is_superseded() {
    assert_eq!(backup("| | f0 v2 m3 v1 v2 m3 f0").superseded(), ["m3@2", "v2@1"]);
    let mut state = backup("| | v1 v1");
    state.entries[1].head.etag = "other bytes".into();
    assert!(state.superseded().is_empty());
}

fn without_history(state: KeyState) -> KeyState {
    KeyState { keeps_history: false, ..state }
}

/// Returns the reasons for which a plan without steps has refused changes.
fn refusals(mut state: KeyState) -> Vec<String> {
    assert_eq!(state.plan(), []);
    state.refused.into_values().map(|refusal| refusal.reason).collect()
}

#[test]
fn only_an_administrator_overrules_a_later_object_in_a_backup() {
    for state in ["v1 | | v1 f2", "v1 | | f2"] {
        assert_eq!(refusals(backup(state)), [reason::DST_CHANGED]);
        assert_eq!(steps(KeyState { overrules: true, ..backup(state) }), "v1");
    }
    assert_eq!(steps(backup("v3 | | f2")), "v3");
}

#[test]
fn the_copy_of_a_lost_version_stays_current_until_the_key_is_written_again() {
    for state in [without_history(backup("v1 | | v2")), backup("v1 m2 | | v1 m2 v3")] {
        assert_eq!(refusals(KeyState { overrules: true, ..state }), [reason::DST_CHANGED]);
    }
    assert_eq!(steps(without_history(backup("v1 | v2 | v2"))), "v1");
    let in_hand = [(version("i1").order, Undelivered { since: UnixMillis(3_000), is_new: true })].into();
    assert_eq!(steps(KeyState { in_hand, ..without_history(backup("i1 | | v2")) }), "v1");
}

#[test]
fn write_back_spares_a_rollback_and_completes_its_own_repeats() {
    let late = |text| {
        let mut state = write_back(text);
        state.entries.last_mut().unwrap().stored = UnixMillis(9_000);
        state
    };
    for state in ["v1 v2 | | v1 v2 v1", "v1 m2 | | v1 m2 v1", "| v1 | v1 v1"] {
        assert_eq!(refusals(late(state)), [reason::DST_CHANGED], "{state}");
        assert!(late(state).superseded().is_empty());
    }
    assert_eq!(steps(late("v1 v2 v3 | | v2 v3 v1 v2")), "v3");
}

#[test]
fn an_undo_sends_an_import_only_in_place_of_our_own_change() {
    for (state, wanted) in [("i1 | v2 | v2", "v1"), ("i1 | m2 |", "v1"), ("i1 | v3 | f2", ""), ("i1 | |", "")] {
        assert_eq!(steps(without_history(write_back(state))), wanted, "{state}");
    }
}

#[test]
fn a_latest_echo_is_refused_unless_the_remote_shows_its_bytes() {
    let echoing = |word: &str| {
        let mut state = backup("v1 v2 v3 | | v1 v2");
        entry((0, word)).provenance.unwrap().write(b"k", 0, &mut state.versions[2].meta.user);
        state.versions[2].facts.etag = ETag::new(word);
        state
    };
    assert!(refusals(echoing("v2")).is_empty());
    assert_eq!(refusals(echoing("v1")), [reason::SRC_IS_COPY]);
    assert_eq!(steps(KeyState { overrules: true, ..echoing("v1") }), "v3");
}
