//! Reads and writes while disks of a placement group are being replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cairn_catalog::command::{FragmentNote, MarkDegraded};
use cairn_catalog::query::{BlobCheck, BlobState, CheckBlobs};
use cairn_metadata::Route;
use cairn_metadata::limits::RECOVERY_VERSION_GAP;
use cairn_placement::PlacementGroup;
use cairn_storage::{FragmentService, PutFragment, ReadCells, Traffic};
use cairn_test_cluster::key;
use cairn_types::{BlobId, DiskId, Epoch, FragmentId, FragmentIndex, Geometry};
use futures::StreamExt;
use futures::future::join_all;

use super::support::{BLOB, Cluster, body, on_cluster, pieces, put};
use crate::StreamError;

/// Enough time for the gateway to fetch the changed cluster map.
const MAP_KNOWN_MS: u64 = 3_000;

/// Enough time for the gateway's background task to mark lost fragments as missing in the metadata.
const NOTED_MS: u64 = 5_000;

/// Disks that initially belong to no group.
const SPARE: DiskId = DiskId(7);
const OTHER_SPARE: DiskId = DiskId(8);

/// A cluster of eight disks with only one placement group of the target geometry. That group uses the first six disks.
/// Several groups of smaller geometries use these disks too.
struct OneGroup(Cluster);

impl std::ops::Deref for OneGroup {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.0
    }
}

fn on_one_group<F: Future<Output = ()>>(test: impl FnOnce(OneGroup) -> F) {
    on_cluster(8, |cluster| async move {
        let change = cluster.change_map(|map| {
            let has_spare = |group: &PlacementGroup| group.disks.iter().any(|disk| *disk >= SPARE);
            map.groups.retain(|group| !has_spare(group));
            let first = map.groups[0].clone();
            assert_eq!(first.geometry, map.target.geometry);
            map.groups.retain(|group| group.geometry != first.geometry || group.id == first.id);
        });
        change.await;
        cluster.objects.refresh_placement().await.unwrap();
        test(OneGroup(cluster)).await;
    });
}

/// The place of the first data fragment.
fn first() -> FragmentIndex {
    Geometry::new(4, 2).unwrap().index(0).unwrap()
}

impl OneGroup {
    /// Returns the group as the root shard knows it.
    async fn group(&self) -> PlacementGroup {
        let found = self.objects.metadata().cluster_map(self.deadline()).await.unwrap();
        found.expect("the cluster has a map").1.groups.remove(0)
    }

    /// Assigns the place of fragment 0 to the disk `to`. Returns the disk that had the place before.
    async fn give_first_place(&self, to: DiskId) -> DiskId {
        let former = self.group().await.disks[0];
        self.change_map(|map| assert!(map.groups[0].give_place(first(), to))).await;
        former
    }

    /// Makes the disks refuse writes that carry an older epoch than the group's current one.
    async fn raise_epochs(&self, disks: impl IntoIterator<Item = DiskId>) {
        let group = self.group().await;
        for disk in disks {
            self.node(disk).raise_epochs(disk, vec![(group.id, group.epoch)], self.deadline()).await.unwrap();
        }
    }

    async fn raise_all_epochs(&self) {
        self.raise_epochs((1..=8).map(DiskId)).await;
    }

    async fn blob_of(&self, name: &str) -> (BlobId, Epoch) {
        let read = self.open(name).await;
        let place = read.first_blob().expect("the body is not inline");
        (place.blob, place.group_epoch)
    }

    /// Copies the first fragment of a body from one disk to another, as happens when a new disk takes over a place.
    async fn fill(&self, name: &str, from: DiskId, to: DiskId) {
        let (blob, _) = self.blob_of(name).await;
        let found = self.fragments().await.into_iter().find(|(disk, found)| *disk == from && found.id.blob == blob);
        let (_, found) = found.expect("the former disk has the fragment");
        let stripes = u32::try_from(found.bytes.div_ceil(64 * 1024)).unwrap();
        let cells = ReadCells { blob, index: found.id.index, first_stripe: 0, stripes, traffic: Traffic::Rebuild };
        let cells = self.node(from).read_cells(from, cells, self.deadline()).await.unwrap();
        let fragment = PutFragment {
            traffic: Traffic::Rebuild,
            label: found.label,
            blob,
            index: found.id.index,
            geometry: found.geometry,
            group: found.group,
            epoch: self.group().await.epoch,
            blob_bytes: found.blob_bytes,
            payload: vec![cells.payload],
            digests: cells.digests,
        };
        let room = self.node(to).reserve(to, found.bytes, self.deadline()).await.unwrap();
        self.node(to).put(room, fragment, self.deadline()).await.unwrap();
    }

    /// Moves the first fragment of a body to [`SPARE`]. The gateway learns of the move only at its next lookup of the
    /// map. Returns the disk that had the fragment before.
    async fn move_first_fragment(&self, name: &str) -> DiskId {
        let former = self.give_first_place(SPARE).await;
        self.fill(name, former, SPARE).await;
        self.change_map(|map| assert!(map.groups[0].finish_place(first(), Epoch(2)))).await;
        let fragment = FragmentId::new(self.blob_of(name).await.0, first());
        self.node(former).delete(former, vec![fragment], self.deadline()).await.unwrap();
        former
    }

    /// Takes down the `count` disks that follow the first place.
    async fn take_down_others(&self, count: usize) {
        for disk in &self.group().await.disks[1..=count] {
            self.node(*disk).faults.lock().down = true;
        }
    }

    fn reads_of(&self, disk: DiskId) -> u64 {
        self.node(disk).calls.lock().reads
    }

    fn all_reads(&self) -> u64 {
        self.nodes.iter().map(|node| node.calls.lock().reads).sum()
    }

    fn verifies(&self) -> u64 {
        self.nodes.iter().map(|node| node.calls.lock().verifies).sum()
    }

    async fn degraded(&self) -> BTreeMap<u8, u64> {
        self.objects.degraded_blobs().await.unwrap()
    }
}

#[test]
fn a_former_disk_serves_its_fragments_until_the_new_one_has_them() {
    on_one_group(|cluster| async move {
        let body = body(BLOB, 70);
        cluster.put("key", &body).await;
        let former = cluster.give_first_place(SPARE).await;
        for known_map in ["old", "new"] {
            let before = cluster.all_reads();
            assert!(cluster.get("key").await.unwrap() == body);
            assert_eq!(cluster.all_reads() - before, 4, "with the {known_map} map, no parity is read");
            cluster.sleep(MAP_KNOWN_MS).await;
        }
        assert_eq!(cluster.reads_of(former), 2);
        cluster.fill("key", former, SPARE).await;
        cluster.node(former).faults.lock().down = true;
        let (before, _) = (cluster.all_reads(), cluster.get("key").await.unwrap());
        assert_eq!(cluster.reads_of(SPARE), 1, "the new disk is asked after the former one");
        assert_eq!(cluster.all_reads() - before, 4);
        cluster.sleep(NOTED_MS).await;
        assert_eq!((cluster.verifies(), cluster.degraded().await), (0, BTreeMap::new()));
    });
}

#[test]
fn parity_replaces_the_fragments_of_a_former_disk_that_is_down() {
    on_one_group(|cluster| async move {
        let body = body(3 * BLOB, 71);
        cluster.put("key", &body).await;
        let former = cluster.give_first_place(SPARE).await;
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.node(former).faults.lock().down = true;
        for _ in 0..3 {
            assert!(cluster.get("key").await.unwrap() == body);
        }
        cluster.sleep(NOTED_MS).await;
        assert!(cluster.reads_of(SPARE) > 0);
        assert_eq!((cluster.verifies(), cluster.degraded().await), (0, BTreeMap::new()), "nothing is lost");
    });
}

#[test]
fn a_fragment_damaged_on_the_former_disk_is_lost_unless_the_new_one_has_it() {
    for is_filled in [false, true] {
        on_one_group(|cluster| async move {
            let body = body(BLOB, 72);
            cluster.put("key", &body).await;
            let former = cluster.give_first_place(SPARE).await;
            cluster.sleep(MAP_KNOWN_MS).await;
            if is_filled {
                cluster.fill("key", former, SPARE).await;
            }
            cluster.node(former).faults.lock().damaged = true;
            assert!(cluster.get("key").await.unwrap() == body);
            cluster.sleep(NOTED_MS).await;
            let expected = if is_filled { BTreeMap::new() } else { BTreeMap::from([(1, 1)]) };
            assert_eq!(cluster.degraded().await, expected);
        });
    }
}

#[test]
fn a_gateway_with_an_old_map_finds_fragments_that_have_moved_and_notes_no_loss() {
    // With two more disks down, parity cannot replace the moved fragment, so the read must find its new disk.
    for others_down in [0, 2] {
        on_one_group(|cluster| async move {
            let body = body(BLOB, 73);
            cluster.put("key", &body).await;
            cluster.move_first_fragment("key").await;
            cluster.take_down_others(others_down).await;
            assert!(cluster.get("key").await.unwrap() == body);
            cluster.sleep(NOTED_MS).await;
            assert_eq!(cluster.degraded().await, BTreeMap::new());
        });
    }
}

#[test]
fn a_gateway_with_an_old_map_finds_a_moved_fragment_that_is_listed_as_missing() {
    // After a restore from a backup, moved fragments can be listed as missing before the map is corrected.
    on_one_group(|cluster| async move {
        let body = body(BLOB, 82);
        cluster.put("key", &body).await;
        let (_, stored) = cluster.fragments().await.remove(0);
        let (label, blob) = (stored.label, stored.id.blob);
        let mark = MarkDegraded(FragmentNote { label: label.clone(), blob, index: 0, ..FragmentNote::default() });
        cluster.objects.metadata().submit(Route::of_label(&label), mark, cluster.deadline()).await.unwrap();
        cluster.move_first_fragment("key").await;
        cluster.take_down_others(2).await;
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_gateway_with_an_old_map_finds_a_moved_fragment_whose_former_disk_is_down() {
    on_one_group(|cluster| async move {
        let body = body(BLOB, 83);
        cluster.put("key", &body).await;
        let former = cluster.move_first_fragment("key").await;
        cluster.node(former).faults.lock().down = true;
        cluster.take_down_others(2).await;
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn a_read_that_finds_too_many_disks_down_is_not_repeated_with_the_same_map() {
    on_one_group(|cluster| async move {
        cluster.put("key", &body(BLOB, 84)).await;
        cluster.take_down_others(3).await;
        assert!(matches!(cluster.get("key").await, Err(StreamError::TooFewFragments { readable: 3, .. })));
        assert_eq!(cluster.reads_of(cluster.group().await.disks[0]), 1);
    });
}

#[test]
pub(super) fn a_place_that_moves_twice_is_read_from_all_of_its_disks() {
    on_one_group(|cluster| async move {
        let bodies: Vec<_> = (74..77).map(|seed| body(BLOB, seed)).collect();
        cluster.put("first", &bodies[0]).await;
        let former = cluster.give_first_place(SPARE).await;
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.put("second", &bodies[1]).await;
        assert_eq!(cluster.give_first_place(OTHER_SPARE).await, SPARE);
        cluster.sleep(MAP_KNOWN_MS).await;
        cluster.put("third", &bodies[2]).await;
        for (name, disk, body) in
            [("first", former, &bodies[0]), ("second", SPARE, &bodies[1]), ("third", OTHER_SPARE, &bodies[2])]
        {
            let before = (cluster.reads_of(disk), cluster.node(disk).calls.lock().cells);
            assert!(cluster.get(name).await.unwrap() == *body);
            assert_eq!(cluster.reads_of(disk), before.0 + 1, "the {name} object is read from {disk}");
            let parity = &cluster.group().await.disks[4..];
            assert!(parity.iter().all(|disk| cluster.reads_of(*disk) == 0), "{name} needs no parity");
        }
        for disk in [former, SPARE, OTHER_SPARE] {
            cluster.set_down(|place| DiskId(place as u64 + 1) == disk);
            for (name, body) in ["first", "second", "third"].into_iter().zip(&bodies) {
                assert!(cluster.get(name).await.unwrap() == *body, "{name} without {disk}");
            }
            cluster.forget_failures();
        }
        cluster.sleep(NOTED_MS).await;
        assert_eq!((cluster.verifies(), cluster.degraded().await), (0, BTreeMap::new()), "nothing is lost");
    });
}

#[test]
fn refused_blobs_are_written_under_the_new_epoch_after_one_lookup_for_all() {
    on_one_group(|cluster| async move {
        let former = cluster.give_first_place(SPARE).await;
        cluster.raise_all_epochs().await;
        let (lookups, began) = (cluster.objects.0.placement.lookups(), cluster.context.clock.now());
        let shared = &cluster;
        let puts = (0..32).map(|number| async move { shared.put(&format!("key {number}"), &body(BLOB, number)).await });
        join_all(puts).await;
        assert_eq!(cluster.objects.0.placement.lookups() - lookups, 1);
        assert!(cluster.context.clock.now() - began < Duration::from_millis(500), "no put waits for a map refresh");
        assert!(cluster.all_up(), "a refusal is not a disk failure");
        cluster.node(former).faults.lock().down = true;
        for number in 0..32 {
            let name = format!("key {number}");
            assert_eq!(cluster.blob_of(&name).await.1, Epoch(2));
            assert!(cluster.get(&name).await.unwrap() == body(BLOB, number));
        }
        assert_eq!(cluster.degraded().await, BTreeMap::new());
    });
}

#[test]
fn a_fragment_on_a_disk_that_the_recovered_map_does_not_name_counts_as_missing() {
    // That disk answers either at once, or after the blob was published.
    for delay in [Duration::ZERO, Duration::from_secs(2)] {
        on_one_group(|cluster| async move {
            let (lost, body) = (cluster.group().await, body(BLOB, 84));
            cluster.node(lost.disks[0]).faults.lock().put_delay = delay;
            let staged = cluster.stage("key", &body).await.unwrap();
            let epoch = Epoch(lost.epoch.0 - 1 + RECOVERY_VERSION_GAP);
            cluster.change_map(|map| (map.groups[0].disks[0], map.groups[0].epoch) = (SPARE, epoch)).await;
            cluster.objects.refresh_placement().await.unwrap();
            cluster.objects.put(&cluster.bucket, put("key"), &staged).await.unwrap();
            cluster.sleep(NOTED_MS).await;
            assert_eq!(cluster.degraded().await, BTreeMap::from([(1, 1)]));
            assert!(cluster.get("key").await.unwrap() == body);
        });
    }
}

#[test]
fn a_blob_refused_after_it_reached_the_floor_is_published_under_its_old_epoch() {
    // The last disk answers either during the short wait for the remaining fragments, or long after the blob was
    // published.
    for delay in [Duration::from_millis(10), Duration::from_secs(2)] {
        on_one_group(|cluster| async move {
            let last = cluster.group().await.disks[5];
            cluster.node(last).faults.lock().put_delay = delay;
            cluster.give_first_place(SPARE).await;
            cluster.raise_epochs([last]).await;
            let lookups = cluster.objects.0.placement.lookups();
            let (first, second) = (body(BLOB, 78), body(BLOB, 79));
            cluster.put("first", &first).await;
            assert_eq!(cluster.blob_of("first").await.1, Epoch(1));
            assert_eq!(cluster.degraded().await, BTreeMap::from([(1, 1)]));
            cluster.context.clock.sleep(delay).await;
            assert!(cluster.objects.0.placement.lookups() > lookups);
            cluster.put("second", &second).await;
            assert_eq!(cluster.blob_of("second").await.1, Epoch(2));
            assert!(cluster.all_up());
            assert!(cluster.get("first").await.unwrap() == first);
            assert!(cluster.get("second").await.unwrap() == second);
        });
    }
}

#[test]
fn a_slow_upload_uses_the_new_disks_if_its_group_changes_meanwhile() {
    on_one_group(|cluster| async move {
        let body = body(BLOB, 80);
        let clock = cluster.context.clock.clone();
        let slow = pieces(&body).enumerate().then(move |(number, piece)| {
            let clock = clock.clone();
            async move {
                if number == 5 {
                    clock.sleep(Duration::from_millis(2 * MAP_KNOWN_MS)).await;
                }
                piece
            }
        });
        let moving = async {
            cluster.sleep(1_000).await;
            cluster.give_first_place(SPARE).await;
            cluster.raise_all_epochs().await;
        };
        let staging = cluster.objects.stage(cluster.target("key", Some(BLOB)), slow);
        let (staged, ()) = futures::future::join(staging, moving).await;
        cluster.objects.put(&cluster.bucket, put("key"), &staged.unwrap()).await.unwrap();
        assert_eq!(cluster.blob_of("key").await.1, Epoch(2));
        let seen: BTreeSet<_> = cluster.nodes.iter().flat_map(|node| node.blobs_seen.lock().clone()).collect();
        assert_eq!(seen.len(), 1, "no disk had to refuse the blob");
        assert!(cluster.get("key").await.unwrap() == body);
    });
}

#[test]
fn the_first_attempt_at_a_refused_blob_is_collectable_before_the_body_is_published() {
    on_one_group(|cluster| async move {
        cluster.give_first_place(SPARE).await;
        cluster.raise_epochs([cluster.group().await.disks[5]]).await;
        let staged = cluster.stage("key", &body(BLOB, 81)).await.unwrap();
        cluster.objects.session().raise_floors(cluster.deadline()).await.unwrap();
        let found: BTreeMap<_, _> =
            cluster.fragments().await.into_iter().map(|(_, found)| (found.id.blob, found.label)).collect();
        let blobs = found.into_iter().map(|(blob, label)| BlobCheck { label, blob, ..BlobCheck::default() });
        let check = CheckBlobs { blobs: blobs.collect(), ..CheckBlobs::default() };
        let scope = cluster.bucket.key_scope(&key("key"));
        let Ok(checked) = cluster.objects.0.ask(&scope, check).await else { panic!("no answer") };
        assert_eq!(checked.states, [BlobState::Collectable, BlobState::Undecided]);
        drop(staged);
    });
}
