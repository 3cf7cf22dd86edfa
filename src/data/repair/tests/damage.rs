//! Tests of blobs with damaged cells. Each test has one blob in 4 + 2 on the disks 1 to 6. Disk 7 is spare.

use cairn_catalog::command::{FragmentNote, MarkDegraded};
use cairn_catalog::rows::{BlobPlace, FragmentSet, StagedRun};
use cairn_erasure::limits::CELL_BYTES;
use cairn_erasure::{StripeNumber, cell_digest, codec};
use cairn_metadata::Route;
use cairn_placement::{MappedDisk, MappedNode};
use cairn_storage::{FragmentService, PutFragment, ReadCells, Traffic};
use cairn_types::{BlobId, DiskId, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, NodeId, RunId};

use super::healing::MINUTE;
use super::support::{Cluster, blob_place, on_cluster_of};
use crate::{CheckPosition, VerifiedRedundancy};

const STRIPES: usize = 4;
const BLOB_BYTES: u64 = (4 * STRIPES * CELL_BYTES) as u64;

fn geometry() -> Geometry {
    Geometry::new(4, 2).unwrap()
}

fn index(number: usize) -> FragmentIndex {
    geometry().index(number as u8).unwrap()
}

/// Returns the right bytes of the six fragments.
fn fragments() -> Vec<Vec<u8>> {
    let data = |number: usize| (0..STRIPES * CELL_BYTES).map(|at| (at / 1_000 + 7 * number) as u8).collect();
    let data: Vec<Vec<u8>> = (0..4).map(data).collect();
    let mut parity = vec![vec![0; STRIPES * CELL_BYTES]; 2];
    for cell in (0..STRIPES).map(|stripe| stripe * CELL_BYTES..(stripe + 1) * CELL_BYTES) {
        let cells: Vec<&[u8]> = data.iter().map(|fragment| &fragment[cell.clone()]).collect();
        let mut computed: Vec<&mut [u8]> = parity.iter_mut().map(|fragment| &mut fragment[cell.clone()]).collect();
        codec(geometry()).encode(&cells, &mut computed);
    }
    [data, parity].concat()
}

/// A cell with a flipped bit.
#[derive(Clone, Copy)]
struct Flip {
    fragment: usize,
    stripe: usize,
}

const APART: [Flip; 2] = [Flip { fragment: 0, stripe: 0 }, Flip { fragment: 1, stripe: 2 }];

impl Cluster {
    async fn put_damaged(&self, flips: &[Flip]) -> BlobId {
        self.edit_map(|map| {
            for number in 4..=6 {
                map.put_node(MappedNode { id: NodeId(number), ..MappedNode::default() });
                map.put_disk(MappedDisk { id: DiskId(number), node: NodeId(number), ..MappedDisk::default() });
            }
            (map.groups[0].geometry, map.groups[0].disks) = (geometry(), (1..=6).map(DiskId).collect());
            map.target.geometry = geometry();
        })
        .await;
        let ticket = self.session.next_blob();
        let blob = ticket.blob();
        for (number, mut payload) in fragments().into_iter().enumerate() {
            let digest = |(stripe, cell)| cell_digest(blob, StripeNumber(stripe), index(number), cell);
            let digests = (0..).zip(payload.chunks(CELL_BYTES)).map(digest).collect();
            flips.iter().filter(|flip| flip.fragment == number).for_each(|flip| payload[flip.stripe * CELL_BYTES] ^= 1);
            let fragment = PutFragment {
                label: self.label("a", blob),
                blob,
                index: index(number),
                geometry: geometry(),
                group: GroupId(1),
                epoch: Epoch(1),
                blob_bytes: BLOB_BYTES,
                payload: vec![payload.into()],
                digests,
                traffic: Traffic::Client,
            };
            let disk = DiskId(number as u64 + 1);
            let room = self.node(disk).reserve(disk, BLOB_BYTES / 4, self.deadline(10)).await.unwrap();
            self.node(disk).put(room, fragment, self.deadline(10)).await.unwrap();
        }
        let place = BlobPlace { geometry: geometry(), length: BLOB_BYTES, ..blob_place(blob, FragmentSet::EMPTY) };
        self.publish("a", &StagedRun { run: RunId(blob), blobs: vec![place], ..StagedRun::default() }).await;
        blob
    }

    /// Has the disk of a fragment read it back, as a client's read does when it meets damage.
    async fn reads_back(&self, blob: BlobId, fragment: usize) -> bool {
        let (disk, ids) = (DiskId(fragment as u64 + 1), vec![FragmentId::new(blob, index(fragment))]);
        self.node(disk).verify(disk, ids, self.deadline(10)).await.unwrap() == [true]
    }

    fn break_sector(&self, flip: Flip) {
        let (device, offset) = (&self.nodes[flip.fragment].device, flip.stripe * CELL_BYTES + CELL_BYTES / 2);
        device.break_sector("segments/0000000000000001.journal", offset as u64).unwrap();
    }

    /// Replaces disk 3, waits for the healing, and checks the bytes of all fragments.
    async fn assert_heals_without_disk_3(&self, blob: BlobId) {
        self.heal().await;
        self.remove_disk(3).await;
        self.sleep(10).await;
        self.wait_for_zero().await;
        assert_eq!(self.health().await.stuck, []);
        for (number, (disk, right)) in self.group().await.disks.into_iter().zip(fragments()).enumerate() {
            let (index, stripes) = (index(number), STRIPES as u32);
            let cells = ReadCells { blob, index, first_stripe: 0, stripes, traffic: Traffic::Client };
            let read = self.node(disk).read_cells(disk, cells, self.deadline(10)).await.unwrap();
            assert!(read.payload == right, "fragment {number} is damaged");
        }
    }

    async fn verify_all_data(&self) -> VerifiedRedundancy {
        let (verified, next) = self.collector.verify_data(CheckPosition::default(), self.deadline(60)).await.unwrap();
        assert!(next.is_none());
        verified
    }
}

#[test]
fn a_blob_is_rebuilt_from_the_good_cells_of_damaged_fragments() {
    for is_marked in [false, true] {
        on_cluster_of(7, 91, |cluster| async move {
            let blob = cluster.put_damaged(&APART).await;
            if is_marked {
                assert!(!cluster.reads_back(blob, 0).await && !cluster.reads_back(blob, 1).await);
                cluster.faults(3).down = true;
            }
            cluster.assert_heals_without_disk_3(blob).await;
        });
    }
}

#[test]
fn a_blob_is_rebuilt_from_the_cells_beside_bad_sectors() {
    on_cluster_of(7, 92, |cluster| async move {
        let blob = cluster.put_damaged(&[]).await;
        APART.into_iter().for_each(|flip| cluster.break_sector(flip));
        cluster.assert_heals_without_disk_3(blob).await;
    });
}

#[test]
fn damage_that_a_rebuild_meets_is_healed_too() {
    on_cluster_of(7, 93, |cluster| async move {
        let blob = cluster.put_damaged(&APART[..1]).await;
        cluster.assert_heals_without_disk_3(blob).await;
    });
}

#[test]
fn a_blob_whose_damage_meets_in_one_stripe_is_named() {
    on_cluster_of(7, 94, |cluster| async move {
        cluster.put_damaged(&[0, 1].map(|fragment| Flip { fragment, stripe: 3 })).await;
        cluster.heal().await;
        cluster.remove_disk(3).await;
        cluster.sleep(MINUTE).await;
        assert_eq!((cluster.endangered().await.unreadable, cluster.health().await.stuck.len()), (1, 1));
        assert_eq!(cluster.verify_all_data().await.unreadable, 1);
    });
}

#[test]
fn reading_the_data_finds_damage_and_knows_that_the_blob_is_readable() {
    on_cluster_of(7, 95, |cluster| async move {
        cluster.put_damaged(&APART).await;
        cluster.break_sector(Flip { fragment: 2, stripe: 1 });
        assert_eq!(cluster.collector.verify_redundancy(cluster.deadline(60)).await.unwrap().can_lose.len(), 0);
        let verified = cluster.verify_all_data().await;
        assert_eq!((verified.unreadable, verified.can_lose), (0, [(0, 1)].into()));
        assert_eq!(cluster.degraded().await, 1);
    });
}

#[test]
fn damage_that_the_disk_has_forgotten_is_not_cleared_by_a_look_at_the_index() {
    on_cluster_of(7, 96, |cluster| async move {
        let blob = cluster.put_damaged(&APART[..1]).await;
        let label = cluster.label("a", blob);
        let note = FragmentNote { label: label.clone(), blob, index: 0, ..FragmentNote::default() };
        cluster.client.submit(Route::of_label(&label), MarkDegraded(note), cluster.deadline(10)).await.unwrap();
        let verified = cluster.collector.verify_redundancy(cluster.deadline(60)).await.unwrap();
        assert_eq!(verified.can_lose, [(1, 1)].into());
    });
}

#[test]
fn the_sweep_records_damage_that_only_the_disk_knows() {
    on_cluster_of(7, 97, |cluster| async move {
        let blob = cluster.put_damaged(&APART[..1]).await;
        assert!(!cluster.reads_back(blob, 0).await);
        cluster.collect().await;
        assert_eq!(cluster.degraded().await, 1);
    });
}
