//! Replicas get the default encryption and the default retention of their bucket, and no other bucket notices.

use std::num::NonZeroU64;
use std::time::Duration;

use cairn_catalog::command::{DeleteConditions, RetentionChange, VersionChange};
use cairn_catalog::query::{Exported, LookupTarget};
use cairn_catalog::rows::{
    BucketSettings, EncryptionMode, ObjectLock, ObjectMeta, VersionName, VersionState, VersioningMode,
};
use cairn_objects::{DeleteRequest, ObjectError, UpdateRequest};
use cairn_s3::lock::{DefaultRetention, RetentionPeriod};
use cairn_types::s3::{Retention, RetentionMode, VersionSelector};
use cairn_types::{MIB, UnixMillis};

use super::replicator::start_replicator;
use super::second_copies::{DEEP, DEEP_REPAIR, compare, damage, enable, lose_east};
use super::shipping::{assert_equal, get_encrypted, put_encrypted, put_in_parts};
use super::support::{Bucket, World, body, changed, created, in_two_regions, whole};
use crate::limits::PIECE_BYTES;
use crate::ship::ShipOutcome;
use crate::site::StoredVersions;
use crate::status::RouteState;
use crate::throttle::Rates;

const DELIVERED: ShipOutcome = ShipOutcome::Delivered { bytes: 0 };
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Ships a version of any size, and returns the outcome.
async fn ship(source: &Bucket, destination: &Bucket, name: &VersionName) -> ShipOutcome {
    let shipper = source.shipper(destination).await;
    match shipper.ship(&[changed(name)]).await.unwrap().remove(0) {
        ShipOutcome::TooLarge => shipper.ship_large(&changed(name)).await.unwrap(),
        outcome => outcome,
    }
}

async fn mode_of(bucket: &Bucket, name: &VersionName) -> Option<EncryptionMode> {
    bucket.row(name).await.unwrap().meta.encryption.map(|row| row.mode)
}

/// Reads an encrypted version as a client does.
async fn decrypted(bucket: &Bucket, name: &VersionName) -> Vec<u8> {
    let (local, row) = (bucket.local().await, bucket.row(name).await.unwrap().meta.encryption.unwrap());
    let stored = StoredVersions { site: bucket.cluster.replication.sites.local(), bucket: &local };
    let read = bucket.open(&name.key, LookupTarget::Exact(name.order)).await;
    whole(&read.unlocked(Some(stored.sealing_key(&row).await.unwrap())).unwrap()).await
}

async fn encrypt_in_west(world: &World, mode: EncryptionMode) {
    world.west.raise_format().await;
    world.west.host.set_default_encryption(Some(mode));
}

#[test]
fn a_replica_is_encrypted_by_default_and_is_fetched_back_as_it_was() {
    in_two_regions(async |world| {
        encrypt_in_west(&world, EncryptionMode::KmsDual).await;
        let (east, west) = world.one_way().await;
        let parts = [body(5 * MIB as usize, 1), body(10, 2)];
        let mut versions = vec![(put_in_parts(&east, "parts", &parts).await, parts.concat())];
        for length in [0, 9, 70_000, PIECE_BYTES as usize + 1] {
            versions.push((east.put("whole", &body(length, 3)).await, body(length, 3)));
        }
        let mut states = Vec::new();
        for (name, body) in &versions {
            assert_eq!(ship(&east, &west, name).await, ShipOutcome::Delivered { bytes: body.len() as u64 });
            east.tag_any(name).await;
            assert_eq!(ship(&east, &west, name).await, DELIVERED);
            assert_equal(&east, &west, name).await;
            let (own, replica) = (east.row(name).await.unwrap(), west.row(name).await.unwrap());
            assert_eq!(mode_of(&west, name).await, Some(EncryptionMode::KmsDual));
            assert_eq!((&replica.facts.etag, replica.facts.crc64_xz), (&own.facts.etag, None));
            assert!(decrypted(&west, name).await == *body);
            states.push(VersionState::of(own));
        }
        assert!(compare(&east, &west, DEEP).await.is_equal());

        let names: Vec<_> = versions.iter().map(|(name, _)| name.clone()).collect();
        let east = east.emptied(&names).await;
        east.add_rule(&west).await;
        for ((name, body), state) in versions.iter().zip(states) {
            east.shipper(&west).await.fetch_back(name).await.unwrap();
            assert_eq!(VersionState::of(east.row(name).await.unwrap()), state);
            assert!(east.get(name).await == *body);
        }
    });
}

#[test]
fn the_source_sees_no_default_in_the_rows_of_its_replicas() {
    in_two_regions(async |world| {
        let (east, west, name) = locked_replica(&world, RetentionMode::Compliance).await;
        world.west.host.set_default_encryption(Some(EncryptionMode::Managed));
        let names = [name, east.put("sealed", b"body").await];
        ship(&east, &west, &names[1]).await;
        let other = world.east.replication.counterpart(&east.local().await, &west.address);
        for (name, shown) in names.iter().zip(other.export(&names).await.unwrap()) {
            let Exported::Version(mut shown) = shown else { panic!("the replica is not shown") };
            // Release 0.1.0 does not know the fields that hold the original values.
            let replica = shown.row.replica.as_mut().unwrap();
            (replica.clear_body, replica.retentions) = (None, None);
            assert_eq!(shown.state(), VersionState::of(east.row(name).await.unwrap()));
        }
    });
}

#[test]
fn a_version_keeps_its_own_encryption_and_format_1_gives_no_defaults() {
    in_two_regions(async |world| {
        let (east, west) = lockable_pair(&world).await;
        world.west.host.set_default_encryption(Some(EncryptionMode::Kms));
        retain_in_west(&world, RetentionMode::Compliance);
        for early in [east.put("early", b"body").await, put_in_parts(&east, "parts", &[body(3, 1)]).await] {
            ship(&east, &west, &early).await;
            assert_eq!((mode_of(&west, &early).await, retention_of(&west, &early).await), (None, None));
        }
        world.west.raise_format().await;
        let own = put_encrypted(&east, EncryptionMode::Managed, b"secret").await;
        ship(&east, &west, &own).await;
        assert_eq!(mode_of(&west, &own).await, Some(EncryptionMode::Managed));
        assert_eq!(get_encrypted(&west, &west, &own).await, b"secret");
        assert!(retention_of(&west, &own).await.is_some());
    });
}

#[test]
fn a_default_that_changes_while_the_parts_travel_applies_to_the_replica() {
    use EncryptionMode::{Kms, Managed};
    in_two_regions(async |world| {
        world.west.raise_format().await;
        let (east, west) = world.one_way().await;
        for (before, after) in [(None, Some(Managed)), (Some(Managed), Some(Kms)), (Some(Kms), None)] {
            world.west.host.set_default_encryption(before);
            let name = put_in_parts(&east, "key", &[body(300_000, 1)]).await;
            let (shipper, change) = (east.shipper(&west).await, created(&name));
            shipper.throttle.set(Rates { bytes_per_second: NonZeroU64::new(100_000), requests_per_second: None }, 1);
            let change_meanwhile = async {
                world.context.clock.sleep(Duration::from_millis(500)).await;
                world.west.host.set_default_encryption(after);
            };
            let (first, ()) = futures::join!(shipper.ship_large(&change), change_meanwhile);
            assert!(first.is_err() && west.row(&name).await.is_none(), "{first:?}");
            assert_eq!(shipper.ship_large(&change).await.unwrap(), ShipOutcome::Delivered { bytes: 300_000 });
            assert_eq!(mode_of(&west, &name).await, after);
        }
        assert!(compare(&east, &west, DEEP).await.is_equal());
    });
}

#[test]
fn a_transfer_into_an_encrypting_bucket_resumes_after_a_cut() {
    in_two_regions(async |world| {
        encrypt_in_west(&world, EncryptionMode::Managed).await;
        let (east, west) = world.one_way().await;
        let parts = [body(5 * MIB as usize, 1), body(70_000, 2)];
        let (name, shipper) = (put_in_parts(&east, "key", &parts).await, east.shipper(&west).await);
        // The throttle gives the short second part the time to arrive before the cut.
        shipper.throttle.set(Rates { bytes_per_second: NonZeroU64::new(MIB), requests_per_second: None }, 1);
        world.network.cut_after(4 * MIB);
        assert!(shipper.ship_large(&created(&name)).await.is_err());
        world.network.cut(false);
        assert_eq!(shipper.ship_large(&created(&name)).await.unwrap(), ShipOutcome::Delivered { bytes: 5 * MIB });
        assert!(decrypted(&west, &name).await == parts.concat());
    });
}

#[test]
fn a_lost_body_is_mended_with_the_encryption_that_it_had() {
    for is_source_damaged in [true, false] {
        in_two_regions(async |world| {
            world.east.raise_format().await;
            encrypt_in_west(&world, EncryptionMode::Managed).await;
            let (east, west) = world.one_way().await;
            let bodies = [body(5_000, 1), body(6_000, 2)];
            let names = [east.put("whole", &bodies[0]).await, put_in_parts(&east, "parts", &bodies[1..]).await];
            let _replicator = start_replicator(&world.east);
            world.wait_for(&east, RouteState::InStep).await;
            world.west.host.set_default_encryption(None);
            damage(if is_source_damaged { &east } else { &west }, names.each_ref()).await;
            assert_eq!(compare(&east, &west, DEEP).await.different_bodies, 2);
            assert_eq!(compare(&east, &west, DEEP_REPAIR).await.repaired, 2);
            for (name, body) in names.iter().zip(bodies) {
                assert!(east.get(name).await == body && decrypted(&west, name).await == body);
            }
        });
    }
}

#[test]
fn an_adopted_replica_is_sent_on_without_the_encryption_that_it_got() {
    in_two_regions(async |world| {
        encrypt_in_west(&world, EncryptionMode::Kms).await;
        let (west, north, names) = lose_east(&world).await;
        enable(&west, &north).await;
        let _replicator = start_replicator(&west.cluster);
        world.wait_for(&west, RouteState::InStep).await;
        assert_eq!(mode_of(&west, &names[0]).await, Some(EncryptionMode::Kms));
        assert_eq!(north.get(&names[0]).await, body(5_000, 1));
        assert!(compare(&west, &north, DEEP).await.is_equal());
    });
}

/// Creates two buckets with object lock that replicate to each other.
async fn lockable_pair(world: &World) -> (Bucket, Bucket) {
    let settings = BucketSettings { versioning: VersioningMode::Enabled, object_lock: true, ..Default::default() };
    let east = world.east.bucket_with("photos", &world.east.owner, settings.clone()).await;
    let west = world.west.bucket_with("photos", &world.west.owner, settings).await;
    for (source, destination) in [(&east, &west), (&west, &east)] {
        destination.accept(source).await;
        source.add_rule(destination).await;
    }
    (east, west)
}

fn retain_in_west(world: &World, mode: RetentionMode) {
    world.west.host.set_default_retention(Some(DefaultRetention { mode, period: RetentionPeriod::Days(2) }));
}

/// Returns east, west and a version whose replica has a default retention of two days.
async fn locked_replica(world: &World, mode: RetentionMode) -> (Bucket, Bucket, VersionName) {
    world.east.raise_format().await;
    world.west.raise_format().await;
    retain_in_west(world, mode);
    let (east, west) = lockable_pair(world).await;
    let name = east.put("key", b"body").await;
    ship(&east, &west, &name).await;
    (east, west, name)
}

async fn retention_of(bucket: &Bucket, name: &VersionName) -> Option<Retention> {
    bucket.row(name).await.unwrap().meta.lock?.retention
}

fn governance(world: &World, days: u64) -> Option<Retention> {
    Some(Retention { mode: RetentionMode::Governance, until: UnixMillis(world.context.clock.wall().0 + days * DAY_MS) })
}

impl Bucket {
    /// Sets a tag, also on a version whose id a multipart upload has reserved.
    async fn tag_any(&self, name: &VersionName) {
        let order = self.row(name).await.unwrap().reserved_id.unwrap_or(name.order);
        self.tag(&VersionName { order, ..name.clone() }, "red").await;
    }

    /// Sets a retention, with the right to bypass governance retention.
    async fn retain(&self, name: &VersionName, retention: Option<Retention>) {
        let change = RetentionChange { retention, bypass_governance: true, ..RetentionChange::default() };
        let (key, target) = (name.key.clone(), VersionSelector::Ordered(name.order));
        let update = UpdateRequest { key, target, changes: vec![VersionChange::Retention(change)], decided: None };
        self.objects().update(&self.local().await.view, update).await.unwrap();
    }

    async fn try_to_remove(&self, name: &VersionName, bypass_governance: bool) -> Result<(), ObjectError> {
        let (key, target, owner) = (name.key.clone(), VersionSelector::Ordered(name.order), self.meta().await.owner);
        let delete = DeleteRequest { key, target, conditions: DeleteConditions::default(), bypass_governance, owner };
        self.objects().delete(&self.local().await.view, delete).await.map(drop)
    }
}

#[test]
fn no_change_and_no_removal_at_the_source_lifts_a_default_retention() {
    for mode in [RetentionMode::Governance, RetentionMode::Compliance] {
        in_two_regions(async |world| {
            let (east, west, name) = locked_replica(&world, mode).await;
            let by_default = retention_of(&west, &name).await;
            assert_eq!(by_default.map(|retention| retention.mode), Some(mode));
            let longer = governance(&world, 3);
            for retention in [governance(&world, 1), longer, None, longer] {
                east.retain(&name, retention).await;
                assert_eq!(ship(&east, &west, &name).await, DELIVERED);
                assert_equal(&east, &west, &name).await;
                let is_extended = retention == longer && mode == RetentionMode::Governance;
                assert_eq!(retention_of(&west, &name).await, if is_extended { longer } else { by_default });
                assert_eq!(west.try_to_remove(&name, false).await, Err(ObjectError::Locked));
            }
            east.try_to_remove(&name, true).await.unwrap();
            let outcome = ship(&east, &west, &name).await;
            assert!(matches!(&outcome, ShipOutcome::Refused(why) if why.reason == "DstObjectLocked"), "{outcome:?}");
        });
    }
}

#[test]
fn a_default_retention_does_not_go_back_with_a_change_or_a_removal() {
    in_two_regions(async |world| {
        let (east, west, name) = locked_replica(&world, RetentionMode::Compliance).await;
        west.tag(&name, "blue").await;
        assert_eq!(ship(&west, &east, &name).await, DELIVERED);
        assert_equal(&east, &west, &name).await;
        assert_eq!(east.row(&name).await.unwrap().meta.lock, None);

        retain_in_west(&world, RetentionMode::Governance);
        let other = east.put("other", b"body").await;
        ship(&east, &west, &other).await;
        west.try_to_remove(&other, true).await.unwrap();
        let removed = west.objects().export(&west.local().await.view, std::slice::from_ref(&other), 0).await.unwrap();
        assert!(matches!(&removed[0], Exported::Removed(row) if row.lock.is_none()), "{removed:?}");
    });
}

#[test]
fn a_client_of_the_destination_can_extend_a_default_retention_and_lift_it_with_a_bypass() {
    in_two_regions(async |world| {
        let (east, west, name) = locked_replica(&world, RetentionMode::Governance).await;
        let (by_default, longer) = (retention_of(&west, &name).await, governance(&world, 3));
        west.retain(&name, longer).await;
        ship(&west, &east, &name).await;
        assert_eq!(retention_of(&east, &name).await, longer);
        east.retain(&name, None).await;
        ship(&east, &west, &name).await;
        assert_eq!(retention_of(&west, &name).await, by_default);
        west.retain(&name, None).await;
        west.try_to_remove(&name, false).await.unwrap();
    });
}

#[test]
fn only_an_active_retention_of_the_original_takes_the_place_of_the_default() {
    in_two_regions(async |world| {
        let (east, west, _) = locked_replica(&world, RetentionMode::Compliance).await;
        for (days, mode) in [(1, RetentionMode::Governance), (0, RetentionMode::Compliance)] {
            let lock = Some(ObjectLock { retention: governance(&world, days), ..ObjectLock::default() });
            let name = east.put_with(east.target("own").await, ObjectMeta { lock, ..east.meta().await }, b"x").await;
            ship(&east, &west, &name).await;
            assert_equal(&east, &west, &name).await;
            assert_eq!(retention_of(&west, &name).await.unwrap().mode, mode);
        }
    });
}
