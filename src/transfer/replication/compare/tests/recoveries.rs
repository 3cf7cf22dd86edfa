//! Comparisons that fetch back the versions which the source has lost in a recovery.

use std::time::Duration;

use cairn_catalog::command::{ComparisonNote, Mended, RemoveReader};
use cairn_catalog::rows::RecoveryMarks;
use cairn_types::{ConfigVersion, UnixMillis};

use super::{
    REPAIR, arrival, comparison, finish_upgrade, lost_version, mend, named, pass_changes, reader, replicated, state,
    verify,
};
use crate::compare::{Comparison, ComparisonOptions, DifferenceKind, Progress, is_due};
use crate::limits::FETCH_BACK_PAUSE;
use crate::rules::NewRule;
use crate::status::RouteState;
use crate::tests::support::{Bucket, INLINE, body, in_two_regions, rule_to};

#[test]
fn after_a_recovery_lost_versions_come_back_and_removed_ones_do_not() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        let removed = replicated(&east, &west, "removed").await;
        east.remove(&removed).await;
        pass_changes(&east).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_none());

        fake_recovery(&east, &west).await;
        assert!(is_due(&reader(&east).await.1.row, RecoveryMarks::default(), world.context.clock.wall()));
        mend(&east, &west).await;
        assert_eq!(east.get(&lost).await, body(INLINE * 3, 1));
        assert!(east.row(&removed).await.is_none());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::RemovedAtSource)]);
    });
}

/// Makes it look as if the source's metadata was recovered from an old copy. The sign of that is a reader whose
/// recovery mark differs from the cluster's.
async fn fake_recovery(source: &Bucket, destination: &Bucket) {
    let marks = RecoveryMarks { source: 5, destination: 0 };
    let note = ComparisonNote::Mended(Mended { config_version: ConfigVersion(1), marks, equal: false });
    comparison(source, destination, REPAIR).await.note(&[reader(source).await], note).await.unwrap();
}

#[test]
fn a_lost_version_comes_back_although_the_reader_was_lost_too() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        world.context.clock.sleep(Duration::from_secs(1)).await;
        let (_, old) = reader(&east).await;
        let remove = RemoveReader { bucket: old.bucket, reader: old.id, unused_in: ConfigVersion(u64::MAX) };
        east.objects().metadata().remove_reader(remove, east.cluster.deadline()).await.unwrap();
        east.add_rule(&west).await;
        assert!(reader(&east).await.1.row.added.0 > lost.order.time);
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_some());
    });
}

#[test]
fn a_version_that_was_removed_without_a_reader_stays_removed_when_a_recovery_brings_the_rule_back() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let removed = replicated(&east, &west, "removed").await;
        world.context.clock.sleep(Duration::from_secs(1)).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        // The data shard remembers that the rule was deleted, but the root shard has the rule again, with its old date.
        let (_, old) = reader(&east).await;
        let remove = RemoveReader { bucket: old.bucket, reader: old.id, unused_in: ConfigVersion(u64::MAX) };
        east.objects().metadata().remove_reader(remove, east.cluster.deadline()).await.unwrap();
        east.remove(&removed).await;
        east.add_rule(&west).await;
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&removed).await.is_none() && east.row(&lost).await.is_some());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::Extra)]);
    });
}

#[test]
fn a_repair_long_after_a_recovery_takes_no_change_that_the_destination_made() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        pass_changes(&east).await;
        west.tag(&lost, "blue").await;
        let repair = Comparison { is_recovered: true, ..comparison(&east, &west, REPAIR).await };
        let mut progress = Progress::default();
        repair.step(&mut progress).await.unwrap();
        assert_eq!(named(&progress.tally), [("lost", DifferenceKind::ChangedAtDestination)]);
        assert!(east.row(&lost).await.unwrap().meta.tags.is_empty());
    });
}

#[test]
fn a_refused_fetch_back_is_shown_and_tried_again() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        fake_recovery(&east, &west).await;
        world.east.host.refuse_bodies(true);
        mend(&east, &west).await;
        verify(&east, &west).await;
        assert!(east.row(&lost).await.is_none());
        assert_eq!(state(&east).await, RouteState::Differs);
        let (row, now) = (reader(&east).await.1.row, world.context.clock.wall());
        assert!(!is_due(&row, RecoveryMarks::default(), now));
        assert!(is_due(&row, RecoveryMarks::default(), UnixMillis(now.0 + FETCH_BACK_PAUSE.as_millis() as u64)));

        world.east.host.refuse_bodies(false);
        mend(&east, &west).await;
        assert_eq!(east.get(&lost).await, body(INLINE * 3, 1));
        pass_changes(&east).await;
        assert_eq!(state(&east).await, RouteState::InStep);
    });
}

#[test]
fn a_repair_that_the_destination_asks_for_fetches_nothing_back() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let invented = lost_version(&world, &east, &west, "invented").await;
        let options = ComparisonOptions { fetch_back: true, ..REPAIR };
        let mut recovered = Comparison { is_recovered: true, ..comparison(&east, &west, options).await };
        recovered.never_fetch_back();
        let mut progress = Progress::default();
        recovered.step(&mut progress).await.unwrap();
        assert_eq!(named(&progress.tally), [("invented", DifferenceKind::Extra)]);
        assert!(east.row(&invented).await.is_none());
    });
}

#[test]
fn a_recovery_does_not_fetch_back_a_version_whose_removal_it_has_lost() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        finish_upgrade(&west).await;
        let lost = lost_version(&world, &east, &west, "lost").await;
        let removed = lost_version(&world, &east, &west, "removed").await;
        west.objects()
            .note_removal(&west.local().await.view, &arrival(&east, &removed), removed.order, false)
            .await
            .unwrap();
        fake_recovery(&east, &west).await;
        mend(&east, &west).await;
        assert!(east.row(&lost).await.is_some() && east.row(&removed).await.is_none());
        assert_eq!(named(&verify(&east, &west).await), [("removed", DifferenceKind::RemovedAtSource)]);
    });
}
