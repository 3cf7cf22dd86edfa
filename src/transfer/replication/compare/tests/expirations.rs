//! Versions on which the lifecycle rules of only one bucket have acted.

use cairn_catalog::command::{ClassChange, Decision, HeadPosition, SetBucketDocument};
use cairn_catalog::query::VersionCursor;
use cairn_catalog::reply::ActionOutcome;
use cairn_catalog::rows::VersionName;
use cairn_metadata::Route;
use cairn_objects::{BucketRefusal, ObjectError};
use cairn_types::UnixMillis;
use cairn_types::planted::Bug;
use cairn_types::s3::StorageClass;

use super::{compare, mend, named, open_gap, pass_changes, put_many, replicated, verify};
use crate::compare::{ComparisonOptions, compare_replicas, count_lost_originals, run_janitor};
use crate::rules::{NewRule, exempt_readers};
use crate::tests::support::{Bucket, World, changed, created, in_two_regions, rule_to};

const EVERY_REPAIR: ComparisonOptions = ComparisonOptions { deep: true, repair: true, fetch_back: true };

async fn upgraded_pair(world: &World) -> (Bucket, Bucket) {
    world.east.raise_format().await;
    world.west.raise_format().await;
    world.two_way().await
}

/// Returns a decision on the latest version of a key, or on the one before it.
async fn decide(bucket: &Bucket, name: &VersionName) -> Decision {
    let (local, latest) = (bucket.local().await, bucket.latest(&name.key).await.order);
    let position = HeadPosition { latest, successor: (latest != name.order).then_some(latest), newer_noncurrent: 0 };
    let row = bucket.row(name).await.unwrap();
    let exempt_readers = exempt_readers(local.routes.iter().map(|route| &**route), &name.key, &row);
    Decision { exempt_readers, ..Decision::on(local.view.key_scope(&name.key), &row, position, UnixMillis(0)) }
}

async fn permit(bucket: &Bucket) -> cairn_metadata::DeletionPermit {
    bucket.objects().permit_actions().await.unwrap()
}

async fn expire(bucket: &Bucket, name: &VersionName) -> ActionOutcome {
    let (local, decision) = (bucket.local().await, decide(bucket, name).await);
    bucket
        .objects()
        .expire(&permit(bucket).await, &(&local.view).into(), &local.row.owner, vec![decision])
        .await
        .unwrap()[0]
}

/// Hides a current version and then removes it. Returns the marker.
async fn expire_twice(bucket: &Bucket, name: &VersionName) -> VersionName {
    assert_eq!(
        [expire(bucket, name).await, expire(bucket, name).await],
        [ActionOutcome::Marked, ActionOutcome::Removed]
    );
    bucket.latest(&name.key).await
}

/// Runs every kind of repair in both directions, and checks that none of them finds anything to report.
async fn assert_equal(east: &Bucket, west: &Bucket) {
    for (own, other) in [(east, west), (west, east)] {
        open_gap(own).await;
        let (replication, local) = (&own.cluster.replication, own.local().await);
        let replicas = compare_replicas(replication, &local, &local.routes[0]).await.unwrap();
        for tally in
            [verify(own, other).await, mend(own, other).await, compare(own, other, EVERY_REPAIR).await, replicas]
        {
            assert_eq!((named(&tally), tally.in_flight, tally.left_out.unwrap_or(0)), (vec![], 0, 0), "they differ");
        }
        assert_eq!(count_lost_originals(replication, &local, &other.address, None).await.unwrap().counted, 0);
    }
}

/// Runs the janitor, and returns the number of removal rows that it still needs.
async fn needed_rows(bucket: &Bucket) -> usize {
    run_janitor(&bucket.cluster.replication).await.unwrap();
    let page = bucket.objects().list_removals(&bucket.local().await.view, &VersionCursor::start()).await.unwrap();
    page.entries.iter().filter(|entry| entry.row.unneeded_since.is_none()).count()
}

#[test]
fn expirations_and_transitions_of_either_side_stay_local_and_count_as_equal() {
    in_two_regions(async |world| {
        let (east, west) = upgraded_pair(&world).await;
        for (acting, other, key) in [(&east, &west, "a"), (&west, &east, "b")] {
            let (gone, moved) = (replicated(&east, &west, key).await, replicated(&east, &west, "moved").await);
            pass_changes(&east).await;
            let marker = expire_twice(acting, &gone).await;
            let change = ClassChange { decision: decide(acting, &moved).await, class: StorageClass::Glacier };
            let objects = acting.objects();
            let permit = objects.permit_actions().await.unwrap();
            objects.change_classes(&permit, &(&acting.local().await.view).into(), vec![change]).await.unwrap();
            for (from, to) in [(acting, other), (other, acting)] {
                from.shipper(to).await.ship(&[created(&gone), created(&marker), created(&moved)]).await.unwrap();
            }
            assert!(acting.row(&gone).await.is_none(), "the expired version is back");
            pass_changes(acting).await;
            assert_equal(&east, &west).await;
            assert_eq!((acting.row(&gone).await, other.latest(&gone.key).await), (None, gone));
            assert_eq!(acting.row(&moved).await.unwrap().meta.class, StorageClass::Glacier);
            assert_eq!(other.row(&moved).await.unwrap().meta.class, StorageClass::Standard);
        }
    });
}

#[test]
fn an_expiration_without_a_removal_row_is_found() {
    let test = expirations_and_transitions_of_either_side_stay_local_and_count_as_equal;
    Bug::ExpiredVersionRepaired.assert_found_by(test, "they differ");
}

#[test]
fn the_source_needs_its_rows_until_the_replicas_are_marked_which_format_1_cannot_do() {
    in_two_regions(async |world| {
        world.east.raise_format().await;
        let (east, west) = world.two_way().await;
        let (name, marker) = (replicated(&east, &west, "a").await, east.hide("a").await);
        east.shipper(&west).await.ship(&[created(&marker)]).await.unwrap();
        pass_changes(&east).await;
        assert_eq!(expire(&east, &name).await, ActionOutcome::Removed);
        assert_eq!(expire(&east, &marker).await, ActionOutcome::LoneMarkerRemoved);
        east.shipper(&west).await.ship(&[changed(&name), changed(&marker)]).await.unwrap();
        pass_changes(&east).await;
        assert_equal(&east, &west).await;
        assert_eq!(needed_rows(&east).await, 2);

        world.west.raise_format().await;
        mend(&east, &west).await;
        assert_eq!(needed_rows(&east).await, 0);
        // A new bucket has no removal rows, like one whose rows the janitor has deleted.
        let east = east.emptied(&[]).await;
        east.accept(&west).await;
        east.add_rule(&west).await;
        assert_equal(&east, &west).await;
        assert_eq!((east.row(&name).await, east.row(&marker).await), (None, None));
        assert_eq!((west.get(&name).await, west.latest(&name.key).await), (b"a".to_vec(), marker));
    });
}

#[test]
fn the_destination_needs_its_row_while_the_source_has_the_version() {
    in_two_regions(async |world| {
        let (east, west) = upgraded_pair(&world).await;
        let name = replicated(&east, &west, "a").await;
        pass_changes(&east).await;
        expire_twice(&west, &name).await;
        assert_eq!(needed_rows(&west).await, 1);
        expire_twice(&east, &name).await;
        assert_eq!((needed_rows(&east).await, needed_rows(&west).await), (0, 0));
    });
}

#[test]
fn only_the_versions_that_a_rule_sends_wait_for_its_destination() {
    in_two_regions(async |world| {
        let (east, west) = (world.east.bucket("photos").await, world.west.bucket("photos").await);
        world.east.raise_format().await;
        east.add(NewRule { prefixes: vec!["sent/".into()], ..rule_to(&west) }).await;
        east.accept(&west).await;
        west.add_rule(&east).await;
        let (plain, tagged) = (replicated(&west, &east, "sent/a").await, replicated(&west, &east, "sent/b").await);
        east.tag(&tagged, "red").await;
        open_gap(&east).await;
        for name in [east.put("sent/c", b"body").await, tagged] {
            assert_eq!(expire(&east, &name).await, ActionOutcome::AwaitsReplication);
        }
        for name in [east.put("local", b"body").await, plain] {
            assert_eq!(expire(&east, &name).await, ActionOutcome::Marked);
        }
    });
}

#[test]
fn nothing_expires_under_rules_that_only_the_root_shard_knows_to_be_deleted() {
    in_two_regions(async |world| {
        world.east.raise_format().await;
        let bucket = world.east.bucket("logs").await;
        let (name, local) = (bucket.put("a", b"body").await, bucket.local().await);
        let decision = decide(&bucket, &name).await;
        let delete =
            SetBucketDocument { bucket: local.view.id, sub_resource: "lifecycle".into(), ..Default::default() };
        bucket.objects().session().submit(Route::ROOT, delete, world.east.deadline()).await.unwrap();
        let refused = bucket
            .objects()
            .expire(&permit(&bucket).await, &(&local.view).into(), &local.row.owner, vec![decision])
            .await;
        assert!(matches!(refused, Err(ObjectError::Bucket(BucketRefusal::Stale(_)))), "{refused:?}");
        assert_eq!(bucket.latest(&name.key).await, name);
    });
}

#[test]
fn more_actions_than_fit_in_a_command_get_their_outcomes_in_the_callers_order() {
    in_two_regions(async |world| {
        world.east.raise_format().await;
        let (bucket, mut decisions) = (world.east.bucket("logs").await, Vec::new());
        for name in put_many(&bucket, 140).await.iter().rev() {
            decisions.push(decide(&bucket, name).await);
        }
        let (local, mut expected) = (bucket.local().await, vec![ActionOutcome::Marked; 140]);
        (decisions[3].due, expected[3]) = (UnixMillis(u64::MAX), ActionOutcome::NotDue);
        assert_eq!(
            bucket.objects().expire(&permit(&bucket).await, &(&local.view).into(), &local.row.owner, decisions).await,
            Ok(expected)
        );
    });
}
