//! Plans of single keys in a restore.

use cairn_model::buckets::Restore;
use cairn_remotes::Provenance;
use cairn_sources::Entry;
use cairn_types::{UnixMillis, VersionId};

use super::{Key, marker, object, own_order, this_bucket};
use crate::plan::Kept;

fn restoring(entries: &[Entry], until: Option<u64>) -> Key {
    let mut key = Key::of(entries);
    key.migration.restore = Some(Restore { until: until.map(UnixMillis), ..Restore::default() });
    key
}

/// Answers the questions of the plan. The entry `at` is the copy of an original from the time `written`.
fn answer(key: &mut Key, at: usize, written: u64) {
    let provenance = Provenance {
        bucket: this_bucket(),
        version_id: VersionId::Ordered(own_order(written)),
        modified: UnixMillis(written),
        etag: key.sides.entries[at].etag.clone(),
        has_opaque_etag: false,
        symlink_target: None,
        large: None,
    };
    key.clues.provenances.insert(at, provenance);
    key.clues.is_complete = true;
}

#[test]
fn until_goes_by_the_time_of_the_original() {
    let mut key = restoring(&[object("c", 90_000), object("b", 80_000), object("a", 10_000)], Some(50_000));
    assert!(!key.plan().is_settled());
    answer(&mut key, 0, 60_000);
    answer(&mut key, 1, 40_000);
    assert_eq!(key.fates(), "LeftOut Copy Copy /");
    key.is_unversioned = true;
    assert_eq!(key.fates(), "LeftOut Copy LeftOut /");
    assert_eq!((key.placement(1).id, key.placement(1).order.time), (VersionId::Null, 40_000));
    key.copy(1);
    assert_eq!(key.fates(), "LeftOut Matched LeftOut / Matched");
}

#[test]
fn a_marker_keeps_its_key_deleted_unless_it_is_later_than_until() {
    for (until, expected) in [(None, "LeftOut LeftOut /"), (Some(50_000), "LeftOut Copy /")] {
        let mut key = restoring(&[marker("m", 80_000), object("a", 10_000)], until);
        key.is_unversioned = true;
        assert_eq!(key.fates(), expected);
    }
}

#[test]
fn a_marker_from_a_backfill_counts_if_a_version_above_it_does() {
    let mut key = restoring(&[object("b", 90_000), marker("m", 89_000), object("a", 88_000)], Some(50_000));
    answer(&mut key, 0, 30_000);
    answer(&mut key, 2, 10_000);
    assert_eq!(key.fates(), "Copy Copy Copy /");
}

#[test]
fn the_buckets_own_state_stays_and_each_difference_has_its_reason() {
    let old = object("a", 10_000);
    let gone = marker("m", 20_000);
    for (backup, own, expected) in [
        (vec![old.clone()], old.clone(), None),
        (vec![old.clone()], object("x", 70_000), Some(Kept::OtherContent)),
        (vec![old.clone()], marker("x", 70_000), Some(Kept::DeleteMarker)),
        (vec![gone, old], object("x", 70_000), Some(Kept::DeletedInBackup)),
        (vec![], object("x", 70_000), Some(Kept::Later)),
        (vec![], object("x", 40_000), None),
    ] {
        let mut key = restoring(&backup, Some(50_000));
        key.client_writes(&own);
        assert_eq!((key.plan().kept, key.plan().conflict), (expected, None), "{}", key.fates());
    }
}

#[test]
fn only_versions_below_the_buckets_own_are_added() {
    let mut key = restoring(&[object("c", 30_000), object("b", 20_000), object("a", 10_000)], None);
    key.client_writes(&object("b", 20_000));
    key.clues.is_complete = true;
    assert_eq!(key.fates(), "Overruled Echo Copy / Client");
    key.is_unversioned = true;
    assert_eq!(key.fates(), "Overruled LeftOut LeftOut / Client");
}

#[test]
fn a_copy_stays_when_the_backup_loses_its_original() {
    let mut key = restoring(&[object("a", 10_000)], None);
    key.copy_all();
    key.sides.entries.clear();
    assert_eq!(key.fates(), "/ Earlier");
}

#[test]
fn a_delete_during_the_restore_wins_without_a_conflict() {
    let mut key = restoring(&[object("b", 20_000), object("a", 10_000)], None);
    key.copy(0);
    key.client_removes(0, 30_000);
    assert_eq!(key.fates(), "Overruled Overruled /");
}
