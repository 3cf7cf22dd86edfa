//! Versions that look in flight after a loss, although the replicator will never send them.

use cairn_catalog::command::{
    AclChange, AdvanceReader, CommandBody, ComparisonNote, CursorMove, CutFeed, Mended, VersionChange,
};
use cairn_catalog::limits::LANES;
use cairn_catalog::query::{DeliveryState, LookupTarget};
use cairn_catalog::rows::{ReaderId, RecoveryMarks, VersionName, VersionState};
use cairn_metadata::Route;
use cairn_objects::UpdateRequest;
use cairn_types::s3::VersionSelector;
use cairn_types::{ConfigVersion, UnixMillis};

use super::{REPAIR, comparison, mend, open_gap, reader, replicated, verify};
use crate::rules::NewRule;
use crate::tests::support::{Bucket, World, changed, created, in_two_regions, rule_to};

/// Drops all rows of the feed.
async fn cut_feed(bucket: &Bucket) {
    let (shard, listed) = reader(bucket).await;
    let cut = CommandBody::CutFeed(CutFeed { bucket: listed.bucket, through: listed.head.sequence });
    bucket.objects().metadata().submit(Route::Shard(shard), cut, bucket.cluster.deadline()).await.unwrap();
}

/// Lets east's feed lose a new ACL, and then lets west tag the same version. East passes the tag on to its other
/// destination, so the version has a new feed row. But this row is never sent to west.
async fn hide_a_lost_change(world: &World) -> (Bucket, Bucket, VersionName) {
    let (east, west) = world.two_way().await;
    let archive = world.west.bucket("archive").await;
    archive.accept(&east).await;
    east.add_rule(&archive).await;
    let name = replicated(&east, &west, "a").await;
    let changes = vec![VersionChange::Acl(AclChange { acl: Some("grants".into()), ..AclChange::default() })];
    let (key, target) = (name.key.clone(), VersionSelector::Ordered(name.order));
    let update = UpdateRequest { key, target, changes, decided: None };
    east.objects().update(&east.local().await.view, update).await.unwrap();
    cut_feed(&east).await;

    west.tag(&name, "blue").await;
    west.shipper(&east).await.ship(&[changed(&name)]).await.unwrap();
    assert_eq!(east.row(&name).await.unwrap().meta.tags[0].1, "blue");
    (east, west, name)
}

/// Moves the cursors for `destination` past all changes, as a replicator does if it has nothing to send.
async fn skip_changes(source: &Bucket, destination: &Bucket) {
    let (shard, listed) = reader(source).await;
    let cursors = (0..LANES).map(|lane| CursorMove { lane, to: listed.head }).collect();
    let (bucket, reader) = (listed.bucket, ReaderId::of(&destination.address));
    let advance = AdvanceReader { bucket, reader, cursors, ..AdvanceReader::default() };
    source.objects().metadata().advance_reader(shard, advance, source.cluster.deadline()).await.unwrap();
}

async fn delivery(source: &Bucket, destination: &Bucket, name: &VersionName) -> DeliveryState {
    let read = source.open(&name.key, LookupTarget::Latest).await;
    read.deliveries().iter().find(|delivery| delivery.reader == ReaderId::of(&destination.address)).unwrap().state
}

#[test]
fn a_lost_change_is_sent_although_a_later_change_from_the_destination_looks_in_flight() {
    in_two_regions(async |world| {
        let (east, west, name) = hide_a_lost_change(&world).await;
        assert_eq!(verify(&east, &west).await.in_flight, 1);
        let (bucket, deadline) = (east.local().await.view.id, east.cluster.deadline());
        let readers = east.objects().metadata().readers_of(bucket, deadline).await.unwrap();
        assert!(readers.iter().all(|(_, reader)| reader.row.proven_equal_at == UnixMillis(0)), "{readers:?}");
        assert_eq!(mend(&east, &west).await.unequal, 0);
        assert_eq!(VersionState::of(west.row(&name).await.unwrap()).meta.acl, Some("grants".into()));
    });
}

#[test]
fn a_lost_change_stays_pending_although_the_cursor_has_passed_a_later_change_from_the_destination() {
    in_two_regions(async |world| {
        let (east, west, name) = hide_a_lost_change(&world).await;
        let newer = replicated(&east, &west, "b").await;
        skip_changes(&east, &west).await;
        assert_eq!(delivery(&east, &west, &name).await, DeliveryState::Pending);
        assert_eq!(delivery(&east, &west, &newer).await, DeliveryState::Completed);
        mend(&east, &west).await;
        assert_eq!(delivery(&east, &west, &name).await, DeliveryState::Completed);
    });
}

#[test]
fn a_removal_is_sent_although_it_was_the_last_row_of_a_cut() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let name = replicated(&east, &west, "a").await;
        east.remove(&name).await;
        cut_feed(&east).await;
        east.put("b", b"body").await;
        mend(&east, &west).await;
        assert!(west.row(&name).await.is_none());
    });
}

#[test]
fn a_new_version_is_left_to_the_replicator_unless_the_destination_may_have_acknowledged_and_forgotten_it() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let name = east.put("a", b"body").await;
        open_gap(&east).await;
        assert_eq!(mend(&east, &west).await.in_flight, 1);
        assert!(west.row(&name).await.is_none(), "the body would travel twice");

        let marks = RecoveryMarks { source: 0, destination: 5 };
        let note = ComparisonNote::Mended(Mended { config_version: ConfigVersion(1), marks, equal: false });
        comparison(&east, &west, REPAIR).await.note(&[reader(&east).await], note).await.unwrap();
        mend(&east, &west).await;
        assert_eq!(west.get(&name).await, b"body");
    });
}

#[test]
fn a_purged_key_stays_hidden_although_the_removal_of_its_marker_looks_in_flight() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (version, marker) = (replicated(&east, &west, "purged").await, east.hide("purged").await);
        east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
        east.remove(&version).await;
        east.remove(&marker).await;
        skip_changes(&east, &west).await;
        open_gap(&east).await;
        east.put("other", b"body").await;
        mend(&east, &west).await;
        assert_eq!(west.latest(&marker.key).await, marker);
    });
}
