//! Tests of *arrivals*: versions, changes and removals that replication brings from another bucket. A `Site` is a shard
//! that stands for the bucket of one region.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use bytes::Bytes;
use cairn_catalog::command::*;
use cairn_catalog::keys::Table;
use cairn_catalog::limits::{ARRIVAL_AGE_MAX_MS, ARRIVAL_AHEAD_MAX_MS, ARRIVING_METADATA_BYTES_MAX, REMOVAL_KEPT_MS};
use cairn_catalog::query::*;
use cairn_catalog::reply::{Arrived, Refusal, Reply};
use cairn_catalog::rows::*;
use cairn_types::planted::Bug;
use cairn_types::s3::{RetentionMode, StorageClass};
use cairn_types::{CanonicalId, LogIndex, UnixMillis, UploadId, VersionId};

use crate::support::site::{BUCKET_SCOPE, Message, Site, acl, address, retention, tags};
use crate::support::{BUCKET, facts, inline, key, list, order_of, put, recount, refusal, run, scope, upload};

/// Asserts that a site refuses a command for the given reason, and keeps its versions.
#[track_caller]
fn assert_refused(site: &mut Site, command: Arrive, reason: Refusal) {
    let before = site.versions();
    assert_eq!(refusal(site.arrive(command)), reason);
    assert_eq!(site.versions(), before);
}

fn edited(mut command: Arrive, edit: impl FnOnce(&mut Arrive)) -> Arrive {
    edit(&mut command);
    command
}

/// Returns a source, a destination, and a version that both have.
fn replicated() -> (Site, Site, VersionName) {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let name = east.put("key", "body");
    assert_eq!(west.receive(&east.export(&name)), Arrived::Created);
    (east, west, name)
}

#[test]
fn an_older_version_arrives_behind_the_latest_and_a_repeat_changes_nothing() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let (old, marker) = (east.put("key", "old"), east.mark("key"));
    west.shard.now = 1_234;
    assert_eq!(west.receive(&east.export(&marker)), Arrived::Created);
    assert_eq!(west.receive(&east.export(&old)), Arrived::Created);
    let before = west.versions();
    west.shard.now += 1;
    assert_eq!(west.receive(&east.export(&old)), Arrived::Unchanged);
    assert_eq!((west.versions(), west.latest("key")), (before, marker.order));
    let replica = west.row(&old).and_then(|row| row.replica).expect("a replica");
    assert_eq!((replica.source, replica.arrived), (address(1), UnixMillis(1_234)));
    recount::everything(&west.shard);
}

#[test]
fn of_two_null_versions_the_newer_keeps_the_name_on_both_sides() {
    let (mut east, mut west) = (Site::new(1), Site::new(2));
    west.shard.now += 5;
    let older = east.write(put("key", VersioningMode::Off, "e", inline("east")));
    let newer = west.write(put("key", VersioningMode::Off, "w", inline("west")));
    let (to_west, to_east) = (east.export(&older), west.export(&newer));
    west.receive(&to_west);
    east.receive(&to_east);
    for site in [&east, &west] {
        let ids: Vec<_> = site.versions().iter().map(|(_, row)| row.id()).collect();
        assert_eq!(ids, [VersionId::Null, VersionId::Ordered(older.order)]);
        recount::everything(&site.shard);
    }
    assert_eq!(west.receive(&to_west), Arrived::Unchanged);
}

#[test]
fn a_change_or_a_version_without_bytes_creates_nothing() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let (object, marker) = (east.put("key", "body"), east.mark("key"));
    let no_bytes = Arrive { body: ArrivingBody::default(), ..west.arrival(&east.export(&object)) };
    let change = Arrive { body: ArrivingBody::ChangeOnly, ..west.arrival(&east.export(&marker)) };
    assert_eq!([west.arrive(no_bytes), west.arrive(change)], [const { Reply::Arrived(Arrived::Missing) }; 2]);
    assert_eq!(west.versions(), []);
}

#[test]
fn another_version_with_the_same_id_is_a_conflict() {
    let (east, mut west, name) = replicated();
    let arrival = west.arrival(&east.export(&name));
    let other_body = edited(arrival.clone(), |command| command.state.facts = facts(4, "other"));
    assert_refused(&mut west, other_body, Refusal::VersionConflict);
    let with_reserved_id = |time| {
        edited(arrival.clone(), |command| {
            command.state.order.time = time;
            command.state.reserved_id = Some(name.order.to_reserved_id());
        })
    };
    assert_eq!(west.arrive(with_reserved_id(5)), Reply::Arrived(Arrived::Created));
    assert_refused(&mut west, with_reserved_id(6), Refusal::VersionConflict);
}

#[test]
fn a_sender_changes_only_its_replicas_unless_this_bucket_replicates_to_it() {
    let (mut east, mut west, name) = replicated();
    west.change(&name, tags("new"));
    let back = west.export(&name);
    let one_way = edited(east.arrival(&back), |command| command.terms.access = SenderAccess::Replicas);
    assert_refused(&mut east, one_way, Refusal::VersionConflict);
    assert_eq!(east.receive(&back), Arrived::Changed);
    east.change(&name, tags("newer"));
    let from_stranger = |east: &Site| Message { from: address(3), ..east.export(&name) };
    assert!(matches!(refusal(west.try_receive(&from_stranger(&east))), Refusal::VersionConflict));
    east.remove(&name);
    assert!(matches!(refusal(west.try_receive(&from_stranger(&east))), Refusal::VersionConflict));
}

#[test]
fn a_replaced_replicator_is_refused() {
    let test = || {
        let (east, mut west, name) = replicated();
        let mut send = |epoch, region| {
            let message = Message { from: address(region), ..east.export(&name) };
            let mut command = west.arrival(&message);
            (command.terms.sender.epoch, command.state.order.index) = (epoch, epoch);
            west.arrive(command)
        };
        assert_eq!(send(70, 1), Reply::Arrived(Arrived::Created));
        assert!(send(69, 1) == Reply::Refused(Refusal::OldReplicator(70)), "an old epoch is accepted");
        assert_eq!(send(68, 3), Reply::Arrived(Arrived::Created), "each cluster has its own epochs");
    };
    test();
    Bug::OldReplicatorAccepted.assert_found_by(test, "an old epoch is accepted");
}

#[test]
fn arrivals_from_the_future_wait_and_delayed_ones_are_refused() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    east.shard.now += ARRIVAL_AHEAD_MAX_MS + 1;
    let name = east.put("key", "body");
    let arrival = west.arrival(&east.export(&name));
    assert_refused(&mut west, arrival.clone(), Refusal::ArrivalTooEarly);
    west.shard.now += 1;
    assert_eq!(west.arrive(arrival.clone()), Reply::Arrived(Arrived::Created));
    east.shard.now += 1;
    east.change(&name, tags("new"));
    assert!(matches!(refusal(west.try_receive(&east.export(&name))), Refusal::ArrivalTooEarly));
    west.shard.now += ARRIVAL_AGE_MAX_MS;
    assert_refused(&mut west, arrival, Refusal::ArrivalTooOld);
}

#[test]
fn impossible_states_and_unsuitable_buckets_are_refused() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let name = east.put("key", "body");
    east.change(&name, VersionChange::LegalHold(true));
    let good = west.arrival(&east.export(&name));
    let impossible: [fn(&mut Arrive); 9] = [
        |command| command.state.facts.size += 1,
        |command| command.body = ArrivingBody::Whole(inline("too long")),
        |command| command.state.order = command.state.order.to_reserved_id(),
        |command| command.state.reserved_id = Some(command.state.order),
        |command| command.state.kind = VersionKind::DeleteMarker,
        |command| command.state.parts = Some(PartIndex::default()),
        |command| command.state.meta.encryption = Some(Encryption::default()),
        |command| command.replacements.encryption = Some(Encryption::default()),
        |command| command.state.meta.acl = Some(vec![0; ARRIVING_METADATA_BYTES_MAX].into()),
    ];
    for edit in impossible {
        assert_refused(&mut west, edited(good.clone(), edit), Refusal::OutOfBounds);
    }
    let no_lock = edited(good.clone(), |command| command.terms.object_lock = false);
    assert_refused(&mut west, no_lock, Refusal::ObjectLockOff);
    let suspended = edited(good, |command| command.terms.versioning = VersioningMode::Suspended);
    assert_refused(&mut west, suspended, Refusal::VersioningOff);
}

#[test]
fn compliance_retention_wins_against_a_later_change_that_did_not_know_it() {
    let (mut east, mut west, name) = replicated();
    west.change(&name, retention(RetentionMode::Compliance, 9_000));
    east.shard.now += 100;
    east.change(&name, retention(RetentionMode::Governance, 20_000));
    assert_eq!(west.receive(&east.export(&name)), Arrived::Unchanged);
    assert_eq!(east.receive(&west.export(&name)), Arrived::Changed);
    east.shard.now = 9_000;
    east.change(&name, retention(RetentionMode::Governance, 20_000));
    west.shard.now = 8_999;
    assert!(matches!(refusal(west.try_receive(&east.export(&name))), Refusal::ArrivalTooEarly));
    west.shard.now = 9_000;
    assert_eq!(west.receive(&east.export(&name)), Arrived::Changed);
}

#[test]
fn a_removal_respects_the_destinations_lock_but_carries_a_lifted_hold() {
    let (mut east, mut west, name) = replicated();
    east.change(&name, VersionChange::LegalHold(true));
    west.receive(&east.export(&name));
    west.change(&name, retention(RetentionMode::Governance, 2_000));
    east.change(&name, VersionChange::LegalHold(false));
    east.remove(&name);
    assert!(matches!(refusal(west.try_receive(&east.export(&name))), Refusal::Locked));
    west.shard.now = 2_000;
    assert_eq!(west.receive(&east.export(&name)), Arrived::Removed);
    assert_eq!(west.versions(), []);
}

#[test]
fn a_bypass_travels_from_format_2_on_and_overrides_only_the_retention_that_was_bypassed() {
    for (format, is_prolonged, is_removed) in [(1, false, false), (2, false, true), (2, true, false)] {
        let (mut east, mut west, name) = replicated();
        west.shard.internal(CommandBody::RaiseFormat(cairn_types::FormatNumber(format)));
        east.change(&name, retention(RetentionMode::Governance, 20_000));
        west.receive(&east.export(&name));
        if is_prolonged {
            west.shard.now += 100;
            west.change(&name, retention(RetentionMode::Governance, 30_000));
        }
        east.send(CommandBody::DeleteObject(Box::new(DeleteObject {
            scope: scope("key"),
            versioning: VersioningMode::Enabled,
            target: cairn_types::s3::VersionSelector::Ordered(name.order),
            bypass_governance: true,
            ..DeleteObject::default()
        })));
        west.try_receive(&east.export(&name));
        assert_eq!((east.row(&name), west.row(&name).is_none()), (None, is_removed), "format {format}");
    }
}

#[test]
fn replaced_values_leave_the_fingerprint_equal_and_a_local_acl_stays_local() {
    let (mut east, mut west) = (Site::new(1), Site::plain(2));
    let encryption = |key_id: &str| {
        let (mode, wrapped_data_key) = (EncryptionMode::Kms, Bytes::copy_from_slice(key_id.as_bytes()));
        Some(Encryption { mode, key_id: key_id.into(), wrapped_data_key, ..Encryption::default() })
    };
    let mut command = put("key", VersioningMode::Enabled, "tag", inline("body"));
    (command.meta.acl, command.meta.encryption) = (Some("public".into()), encryption("east"));
    let name = east.write(command);
    let owner = CanonicalId { digits: "b".repeat(64) };
    let class = Some(StorageClass::Glacier);
    let replacements =
        Replacements { owner: Some(owner.clone()), class, encryption: encryption("west"), ..Default::default() };
    west.arrive(Arrive { replacements, ..west.arrival(&east.export(&name)) });
    let row = west.row(&name).expect("a replica");
    assert_eq!((row.meta.owner, row.meta.acl, Some(row.meta.class)), (owner, None, class));
    assert_eq!(row.meta.encryption, encryption("west"));
    assert_eq!(row.replica.and_then(|replica| replica.key_id).as_deref(), Some("east"));
    east.change(&name, acl("of east"));
    assert_ne!(west.state(&name).fingerprint(), east.state(&name).fingerprint());
    west.shard.now += 100;
    west.change(&name, acl("of west"));
    assert_eq!(west.receive(&east.export(&name)), Arrived::Changed);
    assert_eq!(west.row(&name).and_then(|row| row.meta.acl), Some("of west".into()));
    assert_eq!(west.state(&name).fingerprint(), east.state(&name).fingerprint());
    recount::everything(&west.shard);
}

#[test]
fn a_renamed_replica_is_an_own_version_and_does_not_come_back_under_its_old_key() {
    let (mut east, mut west, name) = replicated();
    east.change(&name, tags("new"));
    west.receive(&east.export(&name));
    let versioning = VersioningMode::Enabled;
    let rename = RenameObject { scope: scope("new"), source: key("key"), versioning, ..RenameObject::default() };
    let order = order_of(&west.send(CommandBody::RenameObject(Box::new(rename))));
    let row = west.row(&VersionName { key: key("new"), order }).expect("the renamed version");
    assert_eq!((row.replica, row.stamps), (None, None));
    assert_eq!(west.receive(&east.export(&name)), Arrived::Removed);
}

#[test]
fn a_restored_version_is_an_own_version_that_the_rules_select() {
    let (_, west, name) = replicated();
    let mut east = Site::new(1);
    let command = edited(east.arrival(&west.export(&name)), |command| {
        (command.terms.access, command.terms.sender.epoch) = (SenderAccess::Restore, 0);
        command.body = ArrivingBody::Whole(inline("body"));
    });
    east.receive(&west.export(&name));
    assert_eq!(east.arrive(command), Reply::Arrived(Arrived::Created));
    let filters = vec![RuleFilter { since: BUCKET_SCOPE.config_version, ..RuleFilter::default() }];
    assert!(Selection { filters, ..Selection::default() }.selects(&name.key, &east.row(&name).expect("a version")));
}

#[test]
fn only_versions_that_another_bucket_may_hold_leave_removal_rows() {
    let (mut east, mut west, name) = replicated();
    let own = west.put("own", "body");
    let excluded = east.write(put("excluded", VersioningMode::Excluded, "tag", inline("body")));
    west.remove(&own);
    east.remove(&excluded);
    assert_eq!((east.shard.usage().removals, west.shard.usage().removals), (0, 0));
    west.remove(&name);
    east.remove(&name);
    let source = |site: &Site| match site.export(&name).content {
        Exported::Removed(row) => row.source,
        other => panic!("{other:?}"),
    };
    assert_eq!((source(&east), source(&west)), (None, Some(address(1))));
}

#[test]
fn a_removal_row_is_forgotten_an_hour_after_the_first_request() {
    let (mut east, _, name) = replicated();
    east.remove(&name);
    let mut forget_after = |pause| {
        east.shard.now += pause;
        let command = ForgetRemoval { scope: scope("key"), order: name.order, ..ForgetRemoval::default() };
        let Reply::Stepped(step) = east.send(CommandBody::ForgetRemoval(Box::new(command))) else { panic!("no step") };
        recount::everything(&east.shard);
        (step.more, east.shard.usage().removals)
    };
    let seen = [2 * REMOVAL_KEPT_MS, REMOVAL_KEPT_MS - 1, 1, 0].map(&mut forget_after);
    assert_eq!(seen, [(true, 1), (true, 1), (false, 0), (false, 0)]);
}

#[test]
fn a_cancelled_request_to_forget_does_not_count() {
    let (mut east, _, name) = replicated();
    east.remove(&name);
    for cancel in [false, true, false] {
        let command = ForgetRemoval { scope: scope("key"), order: name.order, cancel, ..ForgetRemoval::default() };
        east.send(CommandBody::ForgetRemoval(Box::new(command)));
        east.shard.now += REMOVAL_KEPT_MS;
        assert_eq!(east.shard.usage().removals, 1);
    }
}

#[test]
fn a_version_that_was_written_with_a_rules_tag_stays_selected_without_it() {
    let (mut east, tagged) = (Site::new(1), vec![("tag".to_owned(), "copy".to_owned())]);
    let mut command = put("key", VersioningMode::Enabled, "tag", inline("body"));
    command.meta.tags.clone_from(&tagged);
    let name = east.write(command);
    east.change(&name, tags("other"));
    east.change(&name, tags("third"));
    let rules = |since| {
        let filter = RuleFilter { tags: tagged.clone(), since, existing: true, removals: true, ..Default::default() };
        Selection { filters: vec![filter], ..Selection::default() }
    };
    let (older, newer) = (rules(BUCKET_SCOPE.config_version), rules(BUCKET_SCOPE.config_version.next()));
    let row = east.row(&name).expect("a version");
    assert_eq!([&older, &newer].map(|rules| rules.selects(&name.key, &row)), [true, false]);
    east.remove(&name);
    assert!(matches!(east.export(&name).content, Exported::Removed(row) if older.selects_removal(&name.key, &row)));
}

#[test]
fn what_comes_back_from_one_destination_enters_the_feed_only_for_another() {
    for (destination, rows) in [(2, 0), (3, 1)] {
        let (mut east, mut west) = (Site::plain(1), Site::plain(2));
        let reader = AddReader { bucket: BUCKET, destination: address(destination), ..AddReader::default() };
        east.send(CommandBody::AddReader(Box::new(reader)));
        let name = east.put("key", "body");
        west.receive(&east.export(&name));
        let head = |site: &Site| site.shard.usage().feed.expect("a feed").head.sequence;
        west.change(&name, VersionChange::LegalHold(true));
        east.receive(&west.export(&name));
        assert_eq!(
            (head(&east), east.row(&name).and_then(|row| row.feed).map(|mark| mark.sequence)),
            (1 + rows, Some(1 + rows))
        );
        west.change(&name, VersionChange::LegalHold(false));
        west.remove(&name);
        east.receive(&west.export(&name));
        assert_eq!(head(&east), 1 + 2 * rows);
    }
}

#[test]
fn an_upload_does_not_take_the_id_of_a_restored_version() {
    let (mut east, _, name) = replicated();
    let (scope, upload) = (scope("key"), upload(1));
    east.send(CommandBody::CreateUpload(Box::new(CreateUpload { scope: scope.clone(), upload, ..Default::default() })));
    let (facts, body) = (facts(4, "part"), inline("part"));
    let part =
        PublishPart { scope: scope.clone(), upload, number: 1, facts: facts.clone(), body, ..Default::default() };
    east.send(CommandBody::PublishPart(Box::new(part)));
    let id = recount::table::<UploadRow>(&east.shard, Table::Upload)[0].1.reserved_id;
    let attempt = Some(recount::table::<PartRow>(&east.shard, Table::Part)[0].1.attempt);
    let restored = edited(east.arrival(&east.export(&name)), |command| {
        (command.terms.access, command.state.order.time, command.state.reserved_id) =
            (SenderAccess::Restore, 5, Some(id));
    });
    assert_eq!(east.arrive(restored), Reply::Arrived(Arrived::Created));
    let (parts, versioning) = (vec![ListedPart { number: 1, attempt }], VersioningMode::Enabled);
    let complete = CompleteUpload { scope, versioning, upload, parts, facts, ..CompleteUpload::default() };
    assert!(matches!(east.send(CommandBody::CompleteUpload(Box::new(complete))), Reply::Completed(_)));
    assert_eq!(east.versions().iter().map(|(_, row)| row.reserved_id).collect::<Vec<_>>(), [None, None, Some(id)]);
    recount::everything(&east.shard);
}

/// A version of two parts on its way to a site. The second part is an append, so its number is above 10,000.
struct Transfer {
    site: Site,
    command: Arrive,
    blobs: u64,
}

impl Transfer {
    const PARTS: [u16; 2] = [3, 10_001];

    fn new() -> Self {
        let (mut east, site) = (Site::new(1), Site::plain(2));
        let name = east.put("key", "body");
        let mut command = site.arrival(&east.export(&name));
        let mut parts = PartIndex::default();
        Self::PARTS.into_iter().for_each(|number| parts.push(number, 100));
        command.state =
            VersionState { parts: Some(parts), stored_length: 200, facts: facts(200, "e"), ..command.state };
        Self { site, command, blobs: 0 }
    }

    fn begin(&mut self, upload: UploadId) -> Reply {
        let (terms, order) = (self.command.terms.clone(), self.command.state.order);
        let command = BeginArrivingUpload { terms, order, upload, ..BeginArrivingUpload::default() };
        self.site.send(CommandBody::BeginArrivingUpload(Box::new(command)))
    }

    fn add(&mut self, upload: UploadId, number: u16) -> Reply {
        self.blobs += 1;
        let (terms, order) = (self.command.terms.clone(), self.command.state.order);
        let (part, body) = (PartState::piece(number, 100), Body::Run(run(1, self.blobs, 1, 100)));
        let command = ArrivePart { terms, order, upload, part, body, ..ArrivePart::default() };
        let reply = self.site.send(CommandBody::ArrivePart(Box::new(command)));
        recount::everything(&self.site.shard);
        reply
    }

    fn finish(&mut self, upload: UploadId) -> Reply {
        let reply = self.site.arrive(Arrive { body: ArrivingBody::Upload(upload), ..self.command.clone() });
        recount::everything(&self.site.shard);
        reply
    }

    /// Splits the garbage rows of whole buckets and uploads into rows for single runs ("unrolls" them). Returns how
    /// many part rows are left.
    fn parts_left(&mut self) -> usize {
        // The first pass splits a bucket's row into rows for uploads. The second pass splits those rows.
        for _ in 0..2 {
            for (raw, _) in recount::table::<GarbageRow>(&self.site.shard, Table::Garbage) {
                let index = LogIndex(u64::from_be_bytes(raw[5..13].try_into().expect("8 bytes")));
                let row = GarbageId { index, ordinal: u32::from_be_bytes(raw[13..].try_into().expect("4 bytes")) };
                self.site.send(CommandBody::UnrollGarbage(UnrollGarbage { row }));
            }
        }
        recount::table::<PartRow>(&self.site.shard, Table::Part).len()
    }
}

#[test]
fn an_arriving_upload_is_hidden_resumes_and_needs_all_its_parts() {
    let mut transfer = Transfer::new();
    assert_eq!(transfer.begin(upload(1)), Reply::ArrivingUpload(upload(1)));
    assert_eq!([3, 3].map(|number| transfer.add(upload(1), number)), [Reply::Done, Reply::Done]);
    let listing = ListUploads { list: list("", "", ListPosition::default(), 10), ..ListUploads::default() };
    assert!(
        matches!(transfer.site.shard.ask(Query::ListUploads(listing)), Answer::Uploads(page) if page.entries.is_empty())
    );
    assert_eq!(transfer.site.shard.usage().usage, Usage::default());
    assert!(matches!(refusal(transfer.finish(upload(1))), Refusal::InvalidPart(_)));
    assert_eq!(transfer.begin(upload(2)), Reply::ArrivingUpload(upload(1)));
    assert!(matches!(refusal(transfer.add(upload(2), 10_001)), Refusal::NoSuchUpload));
    transfer.add(upload(1), 10_001);
    assert_eq!(transfer.finish(upload(1)), Reply::Arrived(Arrived::Created));
    assert_eq!(transfer.finish(upload(1)), Reply::Arrived(Arrived::Unchanged));
    assert_eq!(VersionState::of(transfer.site.versions().remove(0).1), transfer.command.state);
    assert_eq!((transfer.parts_left(), transfer.site.shard.usage().arriving_uploads), (2, 0));
}

#[test]
fn the_parts_of_an_aborted_or_unneeded_upload_are_collected() {
    let mut transfer = Transfer::new();
    let (terms, order) = (transfer.command.terms.clone(), transfer.command.state.order);
    let abort = AbortArrivingUpload { scope: scope("key"), order, upload: upload(1), ..Default::default() };
    let removal = ArriveRemoval { terms, order, ..ArriveRemoval::default() };
    let ends = [CommandBody::AbortArrivingUpload(Box::new(abort)), CommandBody::ArriveRemoval(Box::new(removal))];
    for (number, end) in (1..).zip(ends) {
        transfer.begin(upload(number));
        assert_eq!(Transfer::PARTS.map(|part| transfer.add(upload(number), part)), [Reply::Done, Reply::Done]);
        transfer.site.send(end);
        assert_eq!((transfer.parts_left(), transfer.site.shard.usage().arriving_uploads), (0, 0));
    }
    assert_eq!(transfer.finish(upload(2)), Reply::Arrived(Arrived::Removed));
}

#[test]
fn deleting_a_bucket_frees_its_removal_rows_and_arriving_uploads() {
    let mut transfer = Transfer::new();
    transfer.begin(upload(1));
    transfer.add(upload(1), 3);
    let removal = ArriveRemoval { terms: transfer.command.terms.clone(), ..ArriveRemoval::default() };
    transfer.site.send(CommandBody::ArriveRemoval(Box::new(removal)));
    let seal = |sealed| CommandBody::SealBucket(SealBucket { scope: BUCKET_SCOPE, sealed, ..SealBucket::default() });
    // Begin to delete the bucket, then cancel. The removal row and the upload's part must both survive.
    assert_eq!([true, false].map(|sealed| transfer.site.send(seal(sealed))), [Reply::Done, Reply::Done]);
    recount::everything(&transfer.site.shard);
    assert_eq!((transfer.parts_left(), transfer.site.shard.usage().removals), (1, 1));
    transfer.site.send(seal(true));
    transfer.site.send(CommandBody::ForgetBuckets(ForgetBuckets { buckets: vec![BUCKET], ..Default::default() }));
    assert_eq!(transfer.parts_left(), 0);
    let left = |table: Table| transfer.site.shard.state.rows().filter(|(key, _)| key[0] == table.byte()).count();
    assert_eq!((left(Table::Removal), left(Table::ArrivingUpload)), (0, 0));
}
