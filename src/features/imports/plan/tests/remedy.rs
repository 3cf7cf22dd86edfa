//! Exclusions, the `ctime` of a file, and the remedies for conflicts.

use cairn_catalog::rows::TombstoneRow;
use cairn_sources::Entry;
use cairn_types::UnixMillis;

use super::super::{Remedy, Rules, Side, Turn, id_of, selected, source_version};
use super::{Key, NOW, REGION, marker, object, this_bucket};

impl Key {
    fn remedy(&self, side: Side, writes_back: bool) -> Remedy {
        let rules = Rules {
            migration: &self.migration,
            bucket: this_bucket(),
            is_versioned: !self.is_unversioned,
            region: REGION,
            now: UnixMillis(NOW),
            clock_offset: 0,
        };
        assert!(self.plan().conflict.is_some(), "{}", self.fates());
        rules.remedy(&self.sides, &self.plan(), side, writes_back)
    }

    /// Returns the turns for the source, for Cairn, and for Cairn with write-back.
    fn turns(&self) -> [Turn; 3] {
        [(Side::Source, false), (Side::Cairn, false), (Side::Cairn, true)]
            .map(|(side, back)| self.remedy(side, back).turn)
    }

    fn with_tombstone(mut self, of: &Entry) -> Self {
        self.sides.tombstones.push(TombstoneRow {
            deleted: UnixMillis(20),
            id: id_of(of).handle(),
            ..Default::default()
        });
        self
    }
}

fn written_on_both_sides(at_source: Entry) -> Key {
    let mut key = Key::of(&[at_source]);
    key.client_writes(&object("-", 20));
    key
}

#[test]
fn each_state_of_a_key_has_a_turn_for_either_side() {
    let unversioned = |key| Key { is_unversioned: true, ..key };
    let written = unversioned(written_on_both_sides(object("-", 30)));
    assert_eq!(written.turns(), [Turn::Replace, Turn::Claim, Turn::Claim]);
    assert_eq!(written_on_both_sides(object("a", 30)).turns(), [Turn::AddCopy, Turn::Claim, Turn::Claim]);
    assert_eq!(written_on_both_sides(marker("a", 30)).turns(), [Turn::AddMarker, Turn::Claim, Turn::Claim]);

    let deleted = unversioned(Key::of(&[object("-", 30)]).with_tombstone(&object("-", 10)));
    assert_eq!(deleted.turns(), [Turn::Replace, Turn::Stays, Turn::DeleteAtSource]);
    assert!(deleted.remedy(Side::Cairn, false).declines_null);
    let erased = Key::of(&[object("b", 30)]).with_tombstone(&object("a", 10));
    assert_eq!(erased.turns(), [Turn::AddCopy, Turn::AddMarker, Turn::AddMarker]);

    let mut undone = Key::copied(&[object("a", 10)]).with_tombstone(&object("b", 15));
    undone.sides.entries.insert(0, object("c", 30));
    assert_eq!(undone.turns(), [Turn::AddCopy, Turn::Stays, Turn::Claim]);
    assert_eq!(undone.remedy(Side::Cairn, false).declined, Vec::from_iter(id_of(&object("c", 30)).handle()));

    let mut lost = unversioned(Key::copied(&[object("-", 10)]).with_tombstone(&object("b", 15)));
    lost.sides.entries.clear();
    assert_eq!(lost.turns(), [Turn::Discard, Turn::Claim, Turn::Claim]);
}

#[test]
fn a_choice_holds_only_for_the_version_that_the_source_had() {
    let mut key = written_on_both_sides(object("-", 30));
    key.sides.rows[0].settled = Some(source_version(&object("-", 30)).into());
    assert_eq!(key.fates(), "Overruled / Client");
    // No clock takes part: the source may go back to an older object.
    for time in [5, 40] {
        key.sides.entries[0] = object("-", time);
        assert_eq!(key.fates(), "Overruled / Client !");
    }
}

#[test]
fn a_file_that_is_replaced_by_an_older_one_is_a_conflict() {
    for (changed, expected) in [(15, "Overruled / Client"), (25, "Overruled / Client !")] {
        let key = written_on_both_sides(Entry { changed: Some(UnixMillis(changed)), ..object("-", 5) });
        assert_eq!(key.fates(), expected);
    }
}

#[test]
fn an_excluded_key_gets_no_copy_and_loses_none() {
    let mut key = Key::copied(&[object("a", 10)]);
    key.sides.entries = vec![Entry { key: "k".into(), ..object("b", 30) }];
    assert_eq!(key.fates(), "Copy / Remove");
    key.migration.exclude = vec!["k*".to_owned()];
    assert_eq!(key.fates(), "LeftOut / Kept");
    assert_eq!(selected(&key.migration, &key.sides.entries), 0);
}
