//! Versions that only one bucket has removed, and the rows that remember the removals.

use std::time::Duration;

use cairn_catalog::query::VersionCursor;
use cairn_types::UnixMillis;

use super::{DAY, REPAIR, arrival, compare, comparison, finish_upgrade, mend, named, pass_changes, replicated, verify};
use crate::compare::{DifferenceKind, Progress, run_janitor};
use crate::rules::NewRule;
use crate::tests::support::{Bucket, changed, created, in_two_regions, rule_to};

#[test]
fn a_delete_that_stays_local_is_named_and_leaves_the_buckets_equal() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let name = replicated(&east, &west, "a").await;
        east.remove(&name).await;
        pass_changes(&east).await;
        let found = compare(&east, &west, REPAIR).await;
        assert_eq!((named(&found), found.is_equal()), (vec![("a", DifferenceKind::RemovedAtSource)], true));
        assert!(west.row(&name).await.is_some());
    });
}

#[test]
fn turning_deletes_on_removes_nothing_that_was_deleted_before() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (copy, original) = (replicated(&east, &west, "a").await, replicated(&east, &west, "b").await);
        east.remove(&copy).await;
        west.remove(&original).await;
        pass_changes(&east).await;
        east.add_rule(&west).await;
        east.accept(&west).await;
        west.add(NewRule { existing: true, ..rule_to(&east) }).await;
        mend(&east, &west).await;
        mend(&west, &east).await;
        assert_eq!((west.row(&copy).await.is_some(), east.row(&original).await.is_some()), (true, true));
    });
}

#[test]
fn a_removal_from_one_destination_reaches_the_other() {
    in_two_regions(async |world| {
        let ((east, west), third) = (world.two_way().await, world.west.bucket("third").await);
        third.accept(&east).await;
        east.add_rule(&third).await;
        let name = replicated(&east, &west, "a").await;
        east.shipper(&third).await.ship(&[created(&name)]).await.unwrap();
        west.remove(&name).await;
        west.shipper(&east).await.ship(&[changed(&name)]).await.unwrap();
        let found = verify(&east, &third).await;
        assert_eq!((found.in_flight, found.noted), (1, 0));
        let back = east.shipper(&west).await.ship(&[changed(&name)]).await.unwrap();
        assert_eq!(back, [crate::ship::ShipOutcome::NothingToDo]);
        east.shipper(&third).await.ship(&[changed(&name)]).await.unwrap();
        assert!(third.row(&name).await.is_none());
    });
}

/// Returns the keys of a bucket's removal rows, each with whether the janitor has marked the row as unneeded.
async fn removals(bucket: &Bucket) -> Vec<(String, bool)> {
    let page = bucket.objects().list_removals(&bucket.local().await.view, &VersionCursor::start()).await.unwrap();
    page.entries.iter().map(|entry| (entry.name.key.as_str().to_owned(), entry.row.unneeded_since.is_some())).collect()
}

#[test]
fn the_janitor_keeps_a_removal_row_while_the_other_bucket_may_hold_the_version() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        let names = [replicated(&east, &west, "held").await, replicated(&east, &west, "unheld").await];
        let replica = replicated(&west, &east, "replica").await;
        for name in names.iter().chain([&replica]) {
            east.remove(name).await;
        }
        east.shipper(&west).await.ship(&[changed(&names[1])]).await.unwrap();

        world.network.cut(true);
        assert!(run_janitor(&east.cluster.replication).await.is_err());
        assert!(removals(&east).await.iter().all(|(_, is_marked)| !is_marked));
        world.network.cut(false);
        run_janitor(&east.cluster.replication).await.unwrap();
        let marked = [("held", false), ("replica", false), ("unheld", true)];
        assert_eq!(removals(&east).await, marked.map(|(key, is_marked)| (key.to_owned(), is_marked)));
    });
}

#[test]
fn the_janitor_keeps_a_removal_row_while_the_rule_is_disabled_and_clears_a_wrong_mark() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let name = replicated(&east, &west, "a").await;
        west.remove(&name).await;
        west.objects().forget_removal(&west.local().await.view, &name).await.unwrap();
        let disable = |rules: &mut crate::rules::Rules| {
            rules.rules[0].s3.status = cairn_s3::replication::Switch::Disabled;
            Ok(())
        };
        let id = east.local().await.view.id;
        crate::rules::change(east.objects().session(), id, east.cluster.deadline(), disable).await.unwrap();
        world.context.clock.sleep(Duration::from_secs(60)).await;
        run_janitor(&west.cluster.replication).await.unwrap();
        assert_eq!(removals(&west).await, [("a".to_owned(), false)]);
    });
}

#[test]
fn the_janitor_keeps_the_removal_rows_for_a_region_that_is_not_linked_for_30_days() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        let (name, view) = (east.put("a", b"body").await, west.local().await.view.clone());
        let mut arrival = arrival(&east, &name);
        arrival.sender.source.cluster = cairn_types::ClusterId([99; 16]);
        west.objects().arrive_removal(&view, &arrival, name.order, Default::default()).await.unwrap();
        run_janitor(&west.cluster.replication).await.unwrap();
        let row = west.objects().list_removals(&view, &VersionCursor::start()).await.unwrap().entries.remove(0).row;
        let waits = |days: u64| {
            crate::compare::janitor::awaits_link(&row, UnixMillis(world.context.clock.wall().0 + days * DAY))
        };
        assert_eq!([0, 29, 30].map(waits), [true, true, false]);
    });
}

#[test]
fn a_marked_replica_takes_the_place_of_the_removal_row_once_both_regions_have_format_2() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let name = replicated(&east, &west, "a").await;
        east.remove(&name).await;
        finish_upgrade(&east).await;
        east.shipper(&west).await.ship(&[changed(&name)]).await.unwrap();
        pass_changes(&east).await;
        run_janitor(&east.cluster.replication).await.unwrap();
        assert_eq!(removals(&east).await, [("a".to_owned(), false)]);

        finish_upgrade(&west).await;
        mend(&east, &west).await;
        run_janitor(&east.cluster.replication).await.unwrap();
        assert_eq!(removals(&east).await, [("a".to_owned(), true)]);
        assert_eq!(west.get(&name).await, b"a");
    });
}

#[test]
fn without_deletes_only_the_removal_of_a_marker_travels_and_the_others_count_alike_in_both_directions() {
    in_two_regions(async |world| {
        let (east, west) = world.two_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        west.add(NewRule { removals: false, ..rule_to(&east) }).await;
        for (remover, other, key) in [(&east, &west, "a"), (&west, &east, "b")] {
            let (old, new) = (replicated(&east, &west, key).await, replicated(&east, &west, key).await);
            let (latest, marker) = (replicated(&east, &west, key).await, east.hide(key).await);
            east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
            for name in [&old, &latest, &marker] {
                remover.remove(name).await;
                remover.shipper(other).await.ship(&[changed(name)]).await.unwrap();
            }
            assert_eq!((remover.latest(&new.key).await, other.latest(&new.key).await), (new, latest));
        }
        pass_changes(&east).await;
        let found = verify(&east, &west).await;
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 4, 2));
        let local = west.local().await;
        let found =
            crate::compare::compare_replicas(&west.cluster.replication, &local, &local.routes[0]).await.unwrap();
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 2, 1));
    });
}

#[test]
fn a_comparison_does_not_uncover_a_key_that_was_purged_before_removals_of_markers_travelled() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (purged, undeleted) = (replicated(&east, &west, "purged").await, replicated(&east, &west, "back").await);
        let markers = [east.hide("purged").await, east.hide("back").await];
        east.shipper(&west).await.ship(&markers.each_ref().map(created)).await.unwrap();
        for name in markers.iter().chain([&purged]) {
            east.remove(name).await;
        }
        pass_changes(&east).await;
        mend(&east, &west).await;
        assert_eq!(
            (west.latest(&purged.key).await, west.latest(&undeleted.key).await),
            (markers[0].clone(), undeleted)
        );
        let found = verify(&east, &west).await;
        assert_eq!((found.unequal, found.noted, found.changed_latest), (0, 2, 0));
    });
}

#[test]
fn a_purged_key_stays_hidden_if_a_page_ends_between_its_marker_and_its_version() {
    in_two_regions(async |world| {
        let (east, west) = world.one_way().await;
        east.add(NewRule { removals: false, ..rule_to(&west) }).await;
        let (version, marker) = (replicated(&east, &west, "purged").await, east.hide("purged").await);
        east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
        for name in [&marker, &version] {
            east.remove(name).await;
        }
        pass_changes(&east).await;
        let (repair, mut progress) = (comparison(&east, &west, REPAIR).await, Progress::default());
        repair.examine_page(&mut progress, &VersionCursor::before(&version.key, version.order)).await.unwrap();
        assert_eq!((progress.tally.noted, west.latest(&marker.key).await), (1, marker));
        repair.examine_page(&mut progress, &VersionCursor::end()).await.unwrap();
        assert_eq!((progress.tally.noted, progress.tally.changed_latest), (2, 0), "a GET finds no key in either");
    });
}
