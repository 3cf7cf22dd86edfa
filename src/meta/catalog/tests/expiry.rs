//! Lifecycle actions that meet other commands: several versions at once, races with clients, and replication.
#![allow(clippy::wildcard_imports, reason = "commands, queries and rows are used throughout these tests")]

use cairn_catalog::command::*;
use cairn_catalog::format::{BUSY_KEYS_FORMAT, LIFECYCLE_FORMAT};
use cairn_catalog::keys::KeyPosition;
use cairn_catalog::limits::{ACTIONS_PER_COMMAND_MAX, EXPIRY_STEP_BLOBS, LANES};
use cairn_catalog::reply::ActionOutcome::{
    AwaitsReplication, Changed, Locked, LoneMarkerRemoved, Marked, Moved, NullMarked, Removed,
};
use cairn_catalog::reply::{ActionOutcome, Arrived, Refusal, Reply};
use cairn_catalog::rows::VersioningMode::{Enabled, Excluded, Off, Suspended};
use cairn_catalog::rows::*;
use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;
use proptest::prelude::*;

use crate::support::site::{Site, address, tags};
use crate::support::{BUCKET, cases, facts, inline, key, put, recount, refusal, run, scope};

fn upgraded(mut site: Site) -> Site {
    assert_eq!(site.send(CommandBody::RaiseFormat(LIFECYCLE_FORMAT)), Reply::Done);
    site
}

/// Returns a decision on a version as it is now.
fn decide(site: &Site, name: &VersionName) -> Decision {
    let all = site.versions().into_iter().map(|(other, _)| other);
    let newer: Vec<_> = all.filter(|other| other.key == name.key && other.order > name.order).collect();
    let position = HeadPosition {
        latest: newer.first().unwrap_or(name).order,
        successor: newer.last().map(|next| next.order),
        newer_noncurrent: newer.len().saturating_sub(1) as u32,
    };
    Decision::on(scope(name.key.as_str()), &site.row(name).expect("the version exists"), position, UnixMillis(0))
}

fn command(versioning: VersioningMode, decisions: &[Decision]) -> CommandBody {
    let versions = decisions.iter().map(|decision| DueVersion { decision: decision.clone(), versioning }).collect();
    ExpireVersions { versions, ..ExpireVersions::default() }.into_body()
}

fn act(site: &mut Site, command: CommandBody) -> Vec<ActionOutcome> {
    let reply = site.send(command);
    recount::everything(&site.shard);
    let Reply::Acted(acted) = reply else { panic!("{reply:?}") };
    acted.outcomes
}

fn expire(site: &mut Site, versioning: VersioningMode, names: &[&VersionName]) -> Vec<ActionOutcome> {
    let decisions: Vec<_> = names.iter().map(|name| decide(site, name)).collect();
    act(site, command(versioning, &decisions))
}

fn change_class(site: &mut Site, name: &VersionName, class: StorageClass) -> Vec<ActionOutcome> {
    let changes = vec![ClassChange { decision: decide(site, name), class }];
    act(site, ChangeClasses { changes, ..ChangeClasses::default() }.into_body())
}

fn put_at(site: &mut Site, time: u64) -> VersionName {
    site.shard.now = time;
    site.put("k", "text")
}

fn is_hidden(site: &Site) -> bool {
    recount::everything(&site.shard);
    site.versions()[0].1.is_marker()
}

#[test]
fn an_object_that_was_overwritten_appended_to_renamed_or_retagged_survives() {
    let mut site = upgraded(Site::plain(1));
    let names = ["a", "b", "c", "d", "e"].map(|name| site.write(put(name, Off, "e", inline("text"))));
    let decisions = names.each_ref().map(|name| decide(&site, name));
    site.write(put("a", Off, "e", inline("text")));
    let (source, whole, part, body) = (Some(names[1].order), facts(5, "e"), facts(1, "e"), inline("s"));
    site.send(
        AppendObject { scope: scope("b"), offset: 4, source, whole, part, body, ..Default::default() }.into_body(),
    );
    for (from, to) in [("c", "away"), ("away", "c")] {
        site.send(RenameObject { scope: scope(to), source: key(from), ..RenameObject::default() }.into_body());
    }
    site.change(&names[3], tags("keep"));
    assert_eq!(act(&mut site, command(Off, &decisions)), [Changed, Changed, Changed, Changed, Removed]);
    assert_eq!(site.versions().len(), 4);
}

#[test]
fn a_head_that_looks_the_same_does_not_hide_that_a_newer_version_was_removed() {
    for removed in [1, 2] {
        let (mut site, mut other) = (upgraded(Site::plain(1)), Site::new(2));
        let oldest = put_at(&mut other, 1_000);
        let names = [2_000, 3_000, 4_000, 5_000].map(|time| put_at(&mut site, time));
        let decision = decide(&site, &names[0]);
        site.remove(&names[removed]);
        site.receive(&other.export(&oldest));
        assert_eq!((site.versions().len(), site.latest("k")), (4, names[3].order));
        assert_eq!(act(&mut site, command(Enabled, &[decision])), [Changed]);
    }
}

#[test]
fn from_format_3_on_a_newer_version_outdates_only_the_decision_on_the_current_one() {
    for (format, outcome) in [(LIFECYCLE_FORMAT, Changed), (BUSY_KEYS_FORMAT, Removed)] {
        let mut site = Site::plain(1);
        assert_eq!(site.send(CommandBody::RaiseFormat(format)), Reply::Done);
        let names = [2_000, 3_000, 4_000].map(|time| put_at(&mut site, time));
        let decisions = names.each_ref().map(|name| decide(&site, name));
        put_at(&mut site, 5_000);
        assert_eq!(act(&mut site, command(Enabled, &decisions)), [outcome, outcome, Changed]);
    }
}

#[test]
fn a_null_marker_replaces_no_locked_version() {
    let mut site = upgraded(Site::plain(1));
    let (null, latest) = (site.write(put("k", Off, "e", inline("null"))), site.put("k", "latest"));
    site.change(&null, VersionChange::LegalHold(true));
    assert_eq!(expire(&mut site, Suspended, &[&null, &latest]), [Locked, Locked]);
    site.change(&null, VersionChange::LegalHold(false));
    assert_eq!(expire(&mut site, Suspended, &[&null, &latest]), [Removed, NullMarked]);
}

#[test]
fn a_command_ends_early_after_many_blobs_and_at_the_end_of_the_shard() {
    let mut site = upgraded(Site::plain(1));
    let large = site.write(put("a", Off, "e", Body::Run(run(1, 1, EXPIRY_STEP_BLOBS as u64, 10))));
    let small = ["b", "c"].map(|name| site.write(put(name, Off, "e", inline("text"))));
    let decisions = [&large, &small[0], &small[1]].map(|name| decide(&site, name));
    site.shard.context.range.end = Some(KeyPosition::new(BUCKET, bytes::Bytes::from_static(b"c")));
    assert_eq!(act(&mut site, command(Off, &decisions)), [Removed]);
    assert_eq!(act(&mut site, command(Off, &decisions[1..])), [Removed]);
    assert_eq!(refusal(site.send(command(Off, &decisions[2..]))), Refusal::WrongShard);
}

#[test]
fn a_command_that_is_empty_too_long_unsorted_or_names_a_version_twice_is_refused() {
    let mut site = upgraded(Site::plain(1));
    let names: Vec<_> = (0..=ACTIONS_PER_COMMAND_MAX).map(|_| site.put("k", "text")).collect();
    let all: Vec<_> = names.iter().map(|name| decide(&site, name)).collect();
    for wrong in [&[][..], &all, &[all[1].clone(), all[0].clone()], &[all[0].clone(), all[0].clone()]] {
        assert_eq!(refusal(site.send(command(Enabled, wrong))), Refusal::OutOfBounds);
    }
    assert_eq!(act(&mut site, command(Enabled, &all[..ACTIONS_PER_COMMAND_MAX])), [Removed; ACTIONS_PER_COMMAND_MAX]);
}

#[test]
fn a_version_waits_while_it_is_pending_set_aside_failed_or_in_a_gap() {
    let (mut site, reader) = (upgraded(Site::new(1)), ReaderId::of(&address(0)));
    let name = site.put("k", "text");
    let assert_waits = |site: &mut Site| {
        assert_eq!(expire(site, Enabled, &[&name]), [AwaitsReplication]);
        assert_eq!(change_class(site, &name, StorageClass::Glacier), [AwaitsReplication]);
    };
    assert_waits(&mut site);
    let to = site.shard.usage().feed.expect("the bucket has a reader").head;
    let cursors = (0..LANES).map(|lane| CursorMove { lane, to }).collect();
    let advance = AdvanceReader { bucket: BUCKET, reader, cursors, ..AdvanceReader::default() };
    for reason in [SetAsideReason::Slow, SetAsideReason::Failed("refused".into())] {
        let row = SetAsideRow { sequence: 1, reason, ..SetAsideRow::default() };
        let set_aside = vec![SetAsideChange { key: key("k"), order: name.order, row }];
        assert_eq!(site.send(AdvanceReader { set_aside, ..advance.clone() }.into_body()), Reply::Done);
        assert_waits(&mut site);
    }
    let cleared = vec![ClearedChange { key: key("k"), order: name.order, sequence: 1 }];
    site.send(AdvanceReader { cleared, ..advance }.into_body());
    assert_eq!(change_class(&mut site, &name, StorageClass::StandardIa), [Moved]);
    site.send(OpenGap { bucket: BUCKET, reader, cause: GapCause::Resync, ..OpenGap::default() }.into_body());
    assert_waits(&mut site);
    let exempt = Decision { exempt_readers: vec![reader], ..decide(&site, &name) };
    assert_eq!(act(&mut site, command(Enabled, &[exempt])), [Marked]);
}

#[test]
fn transitions_on_both_sides_keep_the_fingerprint_and_later_changes_still_merge() {
    let (mut east, mut west) = (upgraded(Site::plain(1)), upgraded(Site::plain(2)));
    let name = east.put("k", "text");
    let fingerprint = east.state(&name).fingerprint();
    west.receive(&east.export(&name));
    change_class(&mut east, &name, StorageClass::StandardIa);
    change_class(&mut east, &name, StorageClass::Glacier);
    change_class(&mut west, &name, StorageClass::DeepArchive);
    assert_eq!([&east, &west].map(|site| site.state(&name).fingerprint()), [fingerprint; 2]);
    east.change(&name, tags("later"));
    assert_eq!(west.receive(&east.export(&name)), Arrived::Changed);
    let classes = [&east, &west].map(|site| site.versions()[0].1.meta.class);
    assert_eq!(classes, [StorageClass::Glacier, StorageClass::DeepArchive]);
}

#[test]
fn a_marker_of_lifecycle_hides_no_newer_version_that_arrives_late() {
    let (mut east, mut west) = (Site::new(1), upgraded(Site::plain(2)));
    let [older, expired, newer] = [1_000, 2_000, 3_000].map(|time| put_at(&mut east, time));
    west.shard.now = 4_000;
    west.receive(&east.export(&expired));
    assert_eq!(expire(&mut west, Enabled, &[&expired]), [Marked]);
    assert_eq!(expire(&mut west, Enabled, &[&expired]), [Removed]);
    assert_eq!(west.receive(&east.export(&expired)), Arrived::Removed);
    west.receive(&east.export(&older));
    assert!(is_hidden(&west));
    west.receive(&east.export(&newer));
    assert_eq!((is_hidden(&west), west.latest("k")), (false, newer.order));
}

#[test]
fn a_deleted_version_stays_hidden_if_its_marker_has_overtaken_it_and_expired() {
    for is_undeleted_first in [false, true] {
        let (mut east, mut west) = (Site::new(1), upgraded(Site::plain(2)));
        let (slow, marker) = (east.put("k", "large"), east.mark("k"));
        west.receive(&east.export(&marker));
        assert_eq!(expire(&mut west, Enabled, &[&marker]), [LoneMarkerRemoved]);
        east.remove(&marker);
        if is_undeleted_first {
            west.receive(&east.export(&marker));
        }
        west.receive(&east.export(&slow));
        assert_eq!(is_hidden(&west), !is_undeleted_first);
        west.receive(&east.export(&marker));
        assert_eq!((is_hidden(&west), west.latest("k")), (false, slow.order));
    }
}

proptest! {
    #![proptest_config(cases(64))]

    /// Each entry of `due` says whether one version of the key expires, from oldest to newest.
    #[test]
    fn the_versions_of_a_key_expire_alike_in_one_command_and_in_many(
        due in prop::collection::vec(any::<bool>(), 1..9),
        null in 0..9_usize,
        versioning in prop::sample::select(vec![Enabled, Suspended, Excluded]),
        per_command in 1..9_usize,
    ) {
        let mut site = upgraded(Site::plain(1));
        let mode = |place| if place == null { Suspended } else { Enabled };
        let names: Vec<_> = (0..due.len()).map(|place| site.write(put("k", mode(place), "e", inline("text")))).collect();
        let chosen = names.iter().zip(&due).filter(|(_, is_due)| **is_due);
        let decisions: Vec<_> = chosen.map(|(name, _)| decide(&site, name)).collect();
        for some in decisions.chunks(per_command) {
            prop_assert!(act(&mut site, command(versioning, some)).into_iter().all(ActionOutcome::is_done));
        }
        let last = due.len() - 1;
        for (place, name) in names.iter().enumerate() {
            let is_replaced = place == null && due[last] && versioning != Enabled;
            prop_assert_eq!(site.row(name).is_none(), is_replaced || (due[place] && place < last));
            if let Some(row) = site.row(name).filter(|_| place < last) {
                let successor = decide(&site, name).position.successor.expect("it stays noncurrent");
                prop_assert_eq!(row.noncurrent_since(successor).0, names[place + 1].order.time);
            }
        }
        prop_assert_eq!(site.shard.usage().usage.objects, u64::from(!due[last]));
    }
}
