//! Plans of single keys. Entries and rows are written newest first.

use cairn_catalog::query::ListedRemoval;
use cairn_catalog::rows::{
    Imported, MigrationId, MigrationSwitches, ObjectLock, TombstoneRow, VersionKind, VersionRow,
};
use cairn_model::buckets::{Ending, Migration, Origin, Phase};
use cairn_remotes::{BucketIdentity, Provenance};
use cairn_sources::{Entry, EntryKind, ObjectHead, SourceAddress};
use cairn_types::record::Record;
use cairn_types::s3::{ETag, Retention, RetentionMode};
use cairn_types::{BucketId, ClusterId, RegionNumber, UnixMillis, VersionId, VersionOrder};

use super::{Clues, Conflict, Fate, KeyPlan, KeySides, Placement, Rules, id_of, listed_as, source_version};

mod remedy;
mod restore;

const NOW: u64 = 1_000_000;
const REGION: RegionNumber = RegionNumber(7);

/// The name `-` stands for the null version. The ETag is made of the name and the time.
fn object(name: &str, time: u64) -> Entry {
    let version_id = Some(if name == "-" { String::new() } else { format!("{name:x>24}") });
    Entry {
        version_id,
        is_latest: true,
        size: Some(0),
        modified: Some(UnixMillis(time)),
        etag: format!("{name}{time}"),
        ..Entry::default()
    }
}

fn marker(name: &str, time: u64) -> Entry {
    Entry { kind: EntryKind::DeleteMarker, etag: String::new(), ..object(name, time) }
}

fn own_order(time: u64) -> VersionOrder {
    VersionOrder { time, region: REGION, index: 5 }
}

fn this_bucket() -> BucketIdentity {
    BucketIdentity { cluster: ClusterId::default(), bucket: BucketId(1) }
}

/// Returns the row of a client's write with the content and time of `like`.
fn row_like(like: &Entry) -> VersionRow {
    let kind = if like.is_marker() { VersionKind::DeleteMarker } else { VersionKind::Object };
    let mut row = VersionRow {
        order: own_order(like.modified.unwrap().0),
        null: like.id().is_empty(),
        kind,
        ..VersionRow::default()
    };
    row.facts.etag = ETag::new(&like.etag);
    row
}

#[derive(Default)]
struct Key {
    migration: Migration,
    sides: KeySides,
    clues: Clues,
    is_unversioned: bool,
    clock_offset: i64,
}

impl Key {
    fn of(entries: &[Entry]) -> Self {
        Self {
            sides: KeySides { key: "k".into(), entries: entries.to_vec(), ..KeySides::default() },
            ..Self::default()
        }
    }

    fn copied(entries: &[Entry]) -> Self {
        let mut key = Self::of(entries);
        key.copy_all();
        key
    }

    fn plan(&self) -> KeyPlan {
        let (migration, is_versioned, clock_offset) = (&self.migration, !self.is_unversioned, self.clock_offset);
        let rules = Rules {
            migration,
            bucket: this_bucket(),
            is_versioned,
            region: REGION,
            now: UnixMillis(NOW),
            clock_offset,
        };
        rules.plan(&self.sides, &self.clues)
    }

    /// Returns the fates of the entries, then those of the rows, and `!` for a conflict.
    fn fates(&self) -> String {
        let plan = self.plan();
        let entries = plan.entries.iter().map(|fate| format!("{fate:?}").split('(').next().unwrap().to_owned());
        let words = entries.chain(["/".to_owned()]).chain(plan.rows.iter().map(|fate| format!("{fate:?}")));
        words.chain(plan.conflict.map(|_| "!".to_owned())).collect::<Vec<_>>().join(" ")
    }

    fn placement(&self, at: usize) -> Placement {
        let Fate::Copy(placement) = self.plan().entries.remove(at) else { panic!("{}", self.fates()) };
        placement
    }

    fn copy(&mut self, at: usize) {
        let (Placement { order, id, .. }, entry) = (self.placement(at), &self.sides.entries[at]);
        let imported =
            Imported { migration: self.migration.id, at_source: Some(source_version(entry)), ..Imported::default() };
        self.insert(VersionRow {
            order,
            null: id == VersionId::Null,
            reserved_id: id.handle(),
            foreign_id: if let VersionId::Foreign(id) = id { Some(id) } else { None },
            imported: Some(imported.into()),
            ..row_like(entry)
        });
    }

    fn copy_all(&mut self) {
        while let Some(at) = self.plan().entries.iter().position(|fate| matches!(fate, Fate::Copy(_))) {
            self.copy(at);
        }
    }

    fn insert(&mut self, row: VersionRow) {
        self.sides.rows.retain(|old| !(old.null && row.null));
        self.sides.rows.insert(self.sides.rows.partition_point(|old| old.order > row.order), row);
    }

    fn client_writes(&mut self, like: &Entry) {
        self.insert(row_like(like));
    }

    fn client_removes(&mut self, row: usize, time: u64) {
        let id = self.sides.rows.remove(row).id().handle();
        self.sides.tombstones.push(TombstoneRow { id, deleted: UnixMillis(time), ..TombstoneRow::default() });
    }

    fn source_writes(&mut self, entry: Entry) {
        self.sides.entries.retain(|old| old.id() != entry.id());
        self.sides.entries.insert(0, entry);
    }

    /// Says that an entry is the backup of the version that this bucket got at `time`.
    fn learn(&mut self, at: usize, time: u64) -> &mut Provenance {
        let (version_id, modified) = (VersionId::Ordered(own_order(time)), UnixMillis(time));
        let original = Provenance {
            bucket: this_bucket(),
            version_id,
            modified,
            etag: "e".to_owned(),
            has_opaque_etag: false,
            symlink_target: None,
            large: None,
        };
        self.clues.provenances.entry(at).or_insert(original)
    }

    fn times(&self) -> Vec<u64> {
        self.sides.rows.iter().map(|row| row.order.time).collect()
    }

    #[track_caller]
    fn assert_order_of_source(&self) {
        let here: Vec<_> = self.sides.rows.iter().filter(|row| row.imported.is_some()).map(listed_as).collect();
        assert_eq!(here, self.sides.entries.iter().map(source_version).collect::<Vec<_>>());
    }
}

#[test]
fn copies_keep_ids_and_times_and_then_need_nothing() {
    let mut key = Key::of(&[marker("c", 30), object("b", 20), object("-", 10)]);
    assert_eq!(key.fates(), "Copy Copy Copy /");
    key.copy_all();
    assert_eq!(key.fates(), "Matched Matched Matched / Matched Matched Matched");
    assert!(key.plan().is_settled() && !key.plan().is_claimed);
    assert_eq!(key.times(), [30, 20, 10]);
    assert_eq!(key.sides.rows[1].id().to_string(), key.sides.entries[1].id());
    assert!(
        key.sides.rows.iter().all(|row| row.order.region == REGION && (1 << 56..1 << 62).contains(&row.order.index))
    );
}

#[test]
fn any_times_and_any_sequence_of_copies_give_the_sources_order_and_the_same_places() {
    let sequences = (0..256).map(|number| [0, 2, 4, 6].map(|shift| (number >> shift) & 3));
    for sequence in sequences.filter(|sequence| (0..4).all(|at| sequence.contains(&at))) {
        for times in (0..81).map(|number| [1, 3, 9, 27].map(|digit| number / digit % 3)) {
            let mut key = Key::of(&[0, 1, 2, 3].map(|at| object(&at.to_string(), times[at])));
            let first = [0, 1, 2, 3].map(|at| key.placement(at));
            for at in sequence {
                assert_eq!(key.placement(at), first[at], "{times:?} {sequence:?}");
                key.copy(at);
            }
            key.assert_order_of_source();
            assert_eq!(key.times(), [0, 1, 2, 3].map(|at| *times[..=at].iter().min().unwrap()));
        }
    }
}

#[test]
fn equal_times_keep_their_order_after_deletes_and_between_neighbours() {
    let mut key = Key::copied(&["d", "c", "b", "a"].map(|name| object(name, 10)));
    key.sides.entries.truncate(2);
    key.sides.rows.truncate(2);
    key.source_writes(object("e", 10));
    key.sides.entries.splice(2..2, ["c3", "c2", "c1"].map(|name| object(name, 10)));
    // The source's clock has jumped back.
    key.source_writes(object("f", 3));
    key.copy_all();
    key.assert_order_of_source();
    assert_eq!(key.times(), [10; 7]);
}

#[test]
fn a_null_version_with_another_etag_size_or_time_replaces_its_copy_at_another_order() {
    let old = object("-", 10);
    for new in [
        Entry { etag: "other".to_owned(), ..old.clone() },
        Entry { size: Some(1), ..old.clone() },
        Entry { modified: Some(UnixMillis(9)), ..old.clone() },
    ] {
        let mut key = Key::copied(std::slice::from_ref(&old));
        key.source_writes(new);
        assert_eq!(key.fates(), "Copy / Replaced");
        assert_eq!(key.placement(0).replaces, Some(key.sides.rows[0].order));
        assert_ne!(key.placement(0).order.index, key.sides.rows[0].order.index);
    }
}

#[test]
fn a_copy_is_removed_with_its_original_unless_it_is_locked() {
    let retained = |mode, until| Some(Retention { mode, until: UnixMillis(until) });
    for (retention, legal_hold, conflict) in [
        (None, false, None),
        (retained(RetentionMode::Governance, NOW + 1), false, None),
        (retained(RetentionMode::Compliance, NOW), false, None),
        (retained(RetentionMode::Compliance, NOW + 1), false, Some(Conflict::Locked)),
        (None, true, Some(Conflict::Locked)),
    ] {
        let mut key = Key::copied(&[object("-", 10)]);
        key.sides.rows[0].meta.lock = Some(ObjectLock { retention, legal_hold, ..ObjectLock::default() });
        key.source_writes(object("-", 20));
        assert_eq!(key.fates(), if conflict.is_some() { "Blocked / Blocked !" } else { "Copy / Replaced" });
        key.sides.entries.clear();
        assert_eq!((key.plan().conflict, key.plan().removals()), (conflict, usize::from(conflict.is_none())));
    }
}

#[test]
fn any_number_of_later_source_writes_go_below_a_clients_version_as_a_conflict() {
    let mut key = Key::copied(&[object("a", 19)]);
    key.client_writes(&object("mine", 20));
    assert_eq!(key.fates(), "Matched / Client Matched");
    for time in 21..60 {
        key.source_writes(object(&time.to_string(), time));
        key.copy_all();
        assert_eq!(key.plan().conflict, Some(Conflict::ChangedOnBothSides));
    }
    key.assert_order_of_source();
    assert!(key.sides.rows[0].imported.is_none());
    key.client_writes(&marker("again", 70));
    assert!(key.plan().is_settled());
}

#[test]
fn clocks_and_content_decide_about_a_conflict_but_never_about_the_winner() {
    for (time, clock_offset, conflict) in [(19, 0, ""), (21, 0, " !"), (119, 100, ""), (11, -10, " !")] {
        let mut key = Key { clock_offset, is_unversioned: true, ..Key::of(&[object("-", time)]) };
        key.client_writes(&object("-", 20));
        assert_eq!(key.fates(), format!("Overruled / Client{conflict}"));
        key.sides.entries[0].etag = "-20".to_owned();
        assert_eq!(key.fates(), "Overruled / Client");
        key.client_removes(0, 20);
        assert_eq!(key.fates(), format!("Overruled /{conflict}"));
    }
}

#[test]
fn after_a_delete_by_id_the_history_arrives_but_the_latest_version_stays() {
    let mut key = Key::of(&[object("c", 30), marker("b", 20), object("a", 10)]);
    key.copy(0);
    key.copy(1);
    key.client_removes(0, 25);
    assert_eq!(key.fates(), "Overruled Matched Copy / Matched");
    key.sides.entries.remove(1);
    assert_eq!(key.fates(), "Overruled Copy / Blocked !");
    key.source_writes(object("d", 40));
    assert_eq!(key.fates(), "Blocked Overruled Copy / Blocked !");
    key.client_writes(&object("mine", 50));
    assert_eq!(key.fates(), "Copy Overruled Copy / Client Remove");
}

#[test]
fn since_and_latest_only_never_leave_a_deleted_key_alive() {
    let mut key = Key::of(&[marker("c", 5), object("b", 20), object("a", 10)]);
    key.migration.since = Some(UnixMillis(20));
    assert_eq!(key.fates(), "Copy Copy LeftOut /");
    for (is_unversioned, after_delete) in
        [(false, "Copy Matched LeftOut / Matched"), (true, "LeftOut LeftOut LeftOut / Remove")]
    {
        let mut key = Key { is_unversioned, ..Key::of(&[object("b", 20), object("a", 10)]) };
        key.migration.latest_only = true;
        key.copy_all();
        assert_eq!((key.fates().as_str(), key.sides.rows[0].null), ("Matched LeftOut / Matched", is_unversioned));
        key.source_writes(marker("c", 30));
        assert_eq!(key.fates(), after_delete);
        key.sides.rows.clear();
        assert_eq!(key.fates(), "LeftOut LeftOut LeftOut /");
    }
}

#[test]
fn copies_of_a_finished_migration_are_matched_and_never_removed() {
    let mut key = Key::copied(&[object("b", 20), object("-", 10)]);
    key.migration.id = MigrationId { number: 2 };
    assert_eq!(key.fates(), "Matched Matched / Matched Matched");
    key.sides.entries.pop();
    assert_eq!(key.fates(), "Matched / Matched Earlier");
}

#[test]
fn versions_that_cannot_be_kept_are_set_aside_with_their_reason() {
    let mut long = Key::of(&[object("a", 10)]);
    long.sides.key = vec![b'k'; 1_025].into();
    for (key, words) in [
        (long, "1024 bytes"),
        (Key::of(&[object("a", NOW + 960_001)]), "future"),
        (Key::of(&[object("a", u64::MAX)]), "future"),
        (Key::of(&[Entry { kind: EntryKind::Unreadable("a link".to_owned()), ..object("-", 10) }]), "a link"),
        (Key { is_unversioned: true, ..Key::of(&[object("a", 10)]) }, "versioning is off"),
    ] {
        assert!(matches!(&key.plan().entries[0], Fate::SetAside(reason) if reason.contains(words)), "{words}");
    }
}

#[test]
fn an_id_of_another_cairn_is_the_order_unless_that_would_cover_a_client() {
    let entry = Entry { version_id: Some(VersionId::Ordered(own_order(30)).to_string()), ..object("a", 30) };
    let mut key = Key::of(std::slice::from_ref(&entry));
    assert_eq!((key.placement(0).order, key.placement(0).id), (own_order(30), id_of(&entry)));
    key.client_writes(&object("mine", 20));
    key.copy_all();
    assert_eq!((key.fates().as_str(), key.times()), ("Matched / Client Matched !", vec![20, 19]));
    key.client_removes(1, 40);
    assert_eq!(key.fates(), "Overruled / Client");
}

#[test]
fn a_backup_gets_its_ids_and_times_back_and_a_copy_made_there_does_not() {
    let mut key = Key::of(&[object("copy-of-a", 900), object("c", 503), marker("b", 502), object("a", 501)]);
    for (at, time) in [(0, 10), (1, 30), (3, 10)] {
        key.learn(at, time);
    }
    key.copy_all();
    key.assert_order_of_source();
    assert_eq!(key.times(), [900, 30, 29, 10]);
    let ids = [id_of(&key.sides.entries[0]), VersionId::Ordered(own_order(30)), VersionId::Ordered(own_order(10))];
    assert_eq!([0, 1, 3].map(|at| key.sides.rows[at].id()), ids);
    key.client_removes(3, 950);
    assert_eq!(key.plan().entries[3], Fate::Overruled);
}

#[test]
fn each_written_back_version_explains_one_entry() {
    let echo = Entry { etag: "mine20000".to_owned(), ..object("b", 20_100) };
    let mut key = Key::of(&[echo, marker("a", 10_000)]);
    key.client_writes(&marker("mine", 10_400));
    key.client_writes(&object("mine", 20_000));
    assert_eq!(key.fates(), "Copy Copy / Client Client");
    key.migration.write_back = true;
    assert_eq!(key.fates(), "Echo Echo / Client Client");
    key.source_writes(marker("theirs", 30_000));
    assert_eq!(key.fates(), "Copy Echo Echo / Client Client !");
}

#[test]
fn an_echo_with_another_etag_or_of_a_removed_version_is_known_by_its_clues() {
    let mut key = Key::of(&[object("-", 30)]);
    key.client_writes(&object("-", 20));
    assert_eq!(key.fates(), "Overruled / Client !");
    key.learn(0, 15).version_id = VersionId::Null;
    assert_eq!(key.fates(), "Echo / Client");

    let mut key = Key::of(&[marker("b", 21), object("a", 11)]);
    key.migration.write_back = true;
    key.learn(1, 10);
    assert_eq!(key.fates(), "Copy Copy /", "somebody has copied an echo to this key");
    for (time, marker) in [(20, true), (10, false)] {
        let mut removal = ListedRemoval::default();
        (removal.name.order, removal.row.marker, removal.row.removed) = (own_order(time), marker, UnixMillis(30));
        key.clues.removals.push(removal);
    }
    assert_eq!(key.fates(), "Echo Echo /");
}

#[test]
fn an_object_from_before_the_first_start_stands_in_only_with_equal_content() {
    for (name, fate) in [("-", "Overruled"), ("a", "Copy")] {
        let mut key = Key::of(&[object(name, 10)]);
        (key.migration.first_started, key.migration.started) = (UnixMillis(30), UnixMillis(50));
        key.client_writes(&Entry { modified: Some(UnixMillis(20)), ..object(name, 10) });
        assert_eq!((key.fates(), key.plan().stand_ins[0].has_same_etag), (format!("{fate} / Earlier"), true));
        key.sides.entries[0].etag = "in-parts-2".to_owned();
        assert_eq!((key.plan().conflict, key.plan().stand_ins[0].has_same_etag), (None, false));
        key.sides.entries[0].size = Some(1);
        assert_eq!(key.plan().conflict, Some(Conflict::InTarget));
        key.client_writes(&object(name, 40));
        assert_eq!((key.plan().conflict, key.plan().stand_ins), (None, Vec::new()));
    }
}

#[test]
fn an_earlier_null_version_stands_in_for_an_old_null_version_of_the_source() {
    let mut key = Key::copied(&[object("-", 20)]);
    key.migration.id = MigrationId { number: 2 };
    key.sides.entries = vec![object("b", 15), Entry { size: Some(1), ..object("-", 10) }];
    key.client_writes(&object("mine", 40));
    assert_eq!(key.fates(), "Copy Overruled / Client Earlier !");
    key.client_removes(1, 50);
    assert_eq!(key.fates(), "Copy Overruled / Client");
}

#[test]
fn a_delete_of_an_old_version_ends_no_conflict() {
    for name in ["-", "a"] {
        let mut key = Key::copied(&[object(name, 10)]);
        key.client_writes(&object("mine", 20));
        key.source_writes(object("b", 30));
        key.client_removes(1, 40);
        assert_eq!(key.fates(), "Copy Overruled / Client !");
    }
}

#[test]
fn a_source_that_is_15_minutes_ahead_keeps_its_times_and_its_conflicts() {
    let ahead = NOW + 900_000;
    let mut key = Key { clock_offset: 900_000, ..Key::copied(&[object("-", ahead - 30)]) };
    assert_eq!(key.times(), [ahead - 30]);
    key.insert(VersionRow { written: Some(UnixMillis(NOW - 20)), ..row_like(&object("-", ahead - 29)) });
    assert_eq!(key.fates(), "Overruled / Client");
    key.source_writes(object("-", ahead - 10));
    assert_eq!(key.fates(), "Overruled / Client !");
}

#[test]
fn a_copy_with_the_tags_or_acl_of_a_client_outlives_its_original_as_a_conflict() {
    use cairn_catalog::rows::Stamps;
    for stamps in
        [Stamps { tags: own_order(20), ..Stamps::default() }, Stamps { acl: own_order(20), ..Stamps::default() }]
    {
        let mut key = Key::copied(&[object("-", 10)]);
        key.sides.rows[0].stamps = Some(stamps.into());
        assert_eq!(key.fates(), "Matched / Matched");
        key.sides.entries.clear();
        assert_eq!((key.fates().as_str(), key.plan().conflict), ("/ Blocked !", Some(Conflict::Edited)));
    }
}

#[test]
fn a_later_claim_makes_no_conflict_of_a_hidden_copy_but_of_the_shown_one_below_it() {
    let mut key = Key::copied(&[object("b", 20), object("a", 10)]);
    key.sides.entries.remove(0);
    key.sides.rows[0].imported.as_mut().unwrap().hidden = Some(cairn_types::ConfigVersion(1));
    key.sides.tombstones.push(TombstoneRow {
        deleted: UnixMillis(30),
        id: Some(own_order(1)),
        ..TombstoneRow::default()
    });
    assert_eq!(key.fates(), "Matched / Remove Matched");
    key.sides.entries.clear();
    assert_eq!(key.fates(), "/ Remove Blocked !");
}

#[test]
fn a_null_marker_at_the_source_does_not_replace_the_copy_of_a_null_version() {
    let mut key = Key::copied(&[object("-", 10)]);
    key.sides.entries = vec![marker("-", 20)];
    assert_eq!(key.fates(), "Copy / Remove");
    key.copy_all();
    assert_eq!(key.fates(), "Matched / Matched Remove");
    key.sides.entries = vec![object("-", 30)];
    assert_eq!(key.fates(), "Copy / Remove Replaced");
}

#[test]
fn a_delete_marker_stays_while_it_hides_a_locked_copy() {
    let mut key = Key::copied(&[marker("c", 30), object("b", 20), object("a", 10)]);
    key.sides.rows[2].meta.lock = Some(ObjectLock { legal_hold: true, ..ObjectLock::default() });
    key.sides.entries = vec![object("b", 20)];
    assert_eq!(key.fates(), "Matched / Remove Matched Blocked !");
    key.sides.entries.clear();
    assert_eq!(key.fates(), "/ Blocked Remove Blocked !");
}

#[test]
fn with_versioning_a_null_version_stands_above_the_one_that_it_replaces() {
    for time in [5, 10] {
        let mut key = Key::copied(&[object("-", 10)]);
        key.source_writes(Entry { size: Some(1), ..object("-", time) });
        let mut placement = key.placement(0);
        assert!(placement.order > key.sides.rows[0].order && placement.order.time == 10);
        placement.date_by(&ObjectHead::default(), UnixMillis(time));
        assert!(placement.order > key.sides.rows[0].order);
        key.is_unversioned = true;
        assert_eq!(key.placement(0).order.time, time);
    }
}

#[test]
fn a_key_without_a_latest_version_waits_for_a_delete_marker() {
    let mut key = Key::copied(&[object("a", 10)]);
    key.sides.entries[0].is_latest = false;
    assert_eq!(key.plan().conflict, Some(Conflict::NoLatest));
    key.sides.rows.clear();
    assert_eq!(key.fates(), "Blocked / !");
    key.client_writes(&marker("mine", 20));
    assert_eq!(key.fates(), "Copy / Client");
}

#[test]
fn a_backup_gets_ids_back_with_equal_times_and_above_the_object_of_another_tool() {
    let mut key = Key::of(&[object("copy", 503), object("b", 502), object("a", 501), object("seed", 500)]);
    let ids = ["second", "second", "first"].map(|name| id_of(&object(name, 10)));
    for (at, id) in ids.iter().enumerate() {
        key.learn(at, 10).version_id = id.clone();
    }
    key.copy_all();
    key.assert_order_of_source();
    assert_eq!(key.times(), [503, 10, 10, 10]);
    assert_eq!([1, 2].map(|at| key.sides.rows[at].id()), ids[1..]);
}

#[test]
fn a_later_start_knows_the_echoes_since_the_first() {
    let mut key = Key::of(&[marker("a", 10_100)]);
    (key.migration.write_back, key.migration.started) = (true, UnixMillis(50_000));
    key.client_writes(&marker("mine", 10_000));
    assert_eq!(key.fates(), "Echo / Client");
}

#[test]
fn an_older_echo_on_top_of_the_latest_is_a_conflict() {
    let mut key = Key::of(&[object("rollback", 40), object("b", 21), object("a", 11)]);
    key.client_writes(&object("good", 10));
    key.client_writes(&object("bad", 20));
    for (at, time) in [(0, 10), (1, 20), (2, 10)] {
        key.learn(at, time);
    }
    assert_eq!(key.fates(), "Echo Echo Echo / Client Client !");
    key.client_writes(&object("again", 50));
    assert!(key.plan().is_settled());
}

#[test]
fn an_import_that_this_bucket_has_sent_back_is_an_echo() {
    let mut key = Key::copied(&[object("a", 10)]);
    key.source_writes(object("b", 20));
    key.learn(0, 10).version_id = id_of(&object("a", 10));
    assert_eq!(key.fates(), "Echo Matched / Matched");
    key.learn(0, 10).bucket.bucket = BucketId(2);
    assert_eq!(key.fates(), "Copy Matched / Matched");
}

#[test]
fn a_copy_stays_if_the_write_back_has_removed_its_original() {
    let mut key = Key::copied(&[object("-", 10)]);
    key.client_writes(&marker("mine", 20));
    key.sides.entries.clear();
    assert_eq!(key.fates(), "/ Client Remove");
    key.migration.write_back = true;
    assert_eq!(key.fates(), "/ Client Kept");
    let mut undo = ListedRemoval::default();
    undo.name.order = key.sides.rows.remove(0).order;
    key.clues.removals.push(undo);
    assert_eq!(key.fates(), "/ Blocked !");
}

#[test]
fn the_documents_keep_their_layout_and_map_keys() {
    let stored = b"\x0a\x02\x08\x09\x12\x08\x0a\x06\x0a\x01r\x12\x01b\x1a\x02a/\x22\x02z/\x28\x05\x30\x01\x38\x01\
                   \x40\x01\x50\x0a\x58\x0b\x60\x04\x68\x01\x70\x0e\x78\x02\x80\x01\x10\x8a\x01\x01o\x90\x01\x0d";
    let migration = Migration {
        id: MigrationId { number: 9 },
        source: SourceAddress::s3("r", "b"),
        source_prefix: "a/".to_owned(),
        prefix: "z/".to_owned(),
        since: Some(UnixMillis(5)),
        latest_only: true,
        acls: true,
        write_back: true,
        bytes_per_second: Some(10),
        requests_per_second: Some(11),
        phase: Phase::Detaching,
        paused: true,
        started: UnixMillis(14),
        ending: Some(Ending::Cancelled),
        ended: Some(UnixMillis(16)),
        outcome: "o".into(),
        first_started: UnixMillis(13),
        ..Migration::default()
    };
    assert_eq!(migration.encode(), stored[..]);
    assert_eq!(Migration::decode(&stored[..]).unwrap(), migration);
    let switches = MigrationSwitches::decode(&stored[..]).unwrap();
    assert_eq!((switches.paused, switches.ended), (migration.paused, migration.ended));
    let suspended = Migration::decode(MigrationSwitches { restored: true, ..switches }.encode()).unwrap();
    assert_eq!(suspended, Migration { restored: true, ..migration.clone() });
    assert_eq!(Origin::decode(&stored[..14]).unwrap().as_migration().source, migration.source);
    assert_eq!((migration.local_key(b"a/k"), migration.local_key(b"z/k")), (Some("z/k".into()), None));
    assert_eq!((migration.source_key("z/k"), migration.source_key("a/k")), (Some("a/k".into()), None));
}
