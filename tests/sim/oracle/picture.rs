//! The truth at one moment: the blobs of the acknowledged objects, and the drives on which their fragments are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::keys::{Table, digest_key, map_key, object_prefix, prefix_range};
use cairn_catalog::rows::{BlobPlace, DigestRow, Holder, MapKind, MapRow, Row, RunRow};
use cairn_placement::{ClusterMap, FailureDomain, PlacementGroup};
use cairn_runtime::kv::KvRead;
use cairn_types::record::Record;
use cairn_types::{BlobId, BucketId, DiskId, FragmentId, FragmentIndex, ObjectKey, ShardId};

use super::drives::FrozenDrive;
use crate::cluster::SimCluster;

#[derive(Clone, Default, Debug)]
pub(super) struct Picture {
    pub(super) blobs: Vec<Blob>,
    /// Acknowledged objects for which the metadata names too few bytes.
    pub(super) without_rows: Vec<String>,
    /// The machine of each drive that a running process has open.
    pub(super) served: BTreeMap<DiskId, usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Blob {
    pub(super) key: String,
    pub(super) place: BlobPlace,
    /// The disks on which a reader looks for the blob.
    pub(super) group: PlacementGroup,
    /// Whether a new blob would survive more failures: a second one, or the failure of a whole node.
    pub(super) is_outgrown: bool,
    /// The drives with an intact copy of each fragment, in all machines, also in those that are switched off.
    pub(super) copies: BTreeMap<FragmentIndex, BTreeSet<DiskId>>,
}

/// A way in which a blob falls short.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Defect {
    /// A reader finds too few fragments.
    Unreadable,
    /// A reader does not find this fragment.
    Missing(FragmentIndex),
    /// One failure domain has the only copies of two fragments.
    Crowded,
    /// See [`Blob::is_outgrown`].
    Outgrown,
    /// The disk that has this place lacks the fragment. That is harmless while a former disk has the fragment.
    NotInPlace(FragmentIndex),
}

impl Picture {
    /// Returns the drives on which a reader finds a fragment now.
    pub(super) fn found_on(&self, blob: &Blob, index: FragmentIndex) -> Vec<DiskId> {
        let holders = blob.group.holders(index, blob.place.group_epoch).into_iter();
        holders.filter(|disk| self.served.contains_key(disk) && blob.has_copy(index, *disk)).collect()
    }

    pub(super) fn defects(&self, blob: &Blob) -> Vec<Defect> {
        let (mut defects, mut sole_domains, mut found) = (Vec::new(), BTreeSet::new(), 0);
        for (index, present) in blob.place.geometry.indexes().zip(&blob.group.disks) {
            let disks = self.found_on(blob, index);
            let domains: BTreeSet<u64> = disks.iter().map(|disk| self.domain(*disk, blob.group.domain)).collect();
            found += u8::from(!disks.is_empty());
            defects.extend(disks.is_empty().then_some(Defect::Missing(index)));
            defects.extend((!disks.contains(present)).then_some(Defect::NotInPlace(index)));
            defects.extend((domains.len() == 1 && !sole_domains.insert(domains)).then_some(Defect::Crowded));
        }
        defects.extend((found < blob.place.geometry.data()).then_some(Defect::Unreadable));
        defects.extend(blob.is_outgrown.then_some(Defect::Outgrown));
        defects
    }

    /// Numbers the failure domain in which a drive really is. The simulated nodes have no zones.
    fn domain(&self, disk: DiskId, kind: FailureDomain) -> u64 {
        if kind == FailureDomain::Disk { disk.0 } else { self.served[&disk] as u64 }
    }
}

impl Blob {
    pub(super) fn has_copy(&self, index: FragmentIndex, disk: DiskId) -> bool {
        self.copies.get(&index).is_some_and(|disks| disks.contains(&disk))
    }

    /// Describes the blob for the message of a failed check.
    pub(super) fn describe(&self) -> String {
        let Self { key, place: BlobPlace { blob, geometry, missing, .. }, group, copies, .. } = self;
        let copies: Vec<_> = copies.iter().map(|(index, disks)| (index.get(), disks)).collect();
        format!("blob {blob} of {key:?} in {geometry}, recorded as missing {missing:?}, copies {copies:?}, {group:?}")
    }
}

/// Takes pictures of one bucket.
pub(super) struct Camera {
    bucket: BucketId,
    shard: ShardId,
    /// The last cluster map, and its bytes. Decoding it for each picture would take most of the oracle's time.
    map: (Bytes, Arc<ClusterMap>),
    /// The rows of the last picture. They are the newest ones while a server is down or replays its logs.
    last_rows: Vec<Arc<dyn KvRead>>,
}

impl Camera {
    pub(super) fn new(bucket: BucketId, shard: ShardId) -> Self {
        Self { bucket, shard, map: Default::default(), last_rows: Vec::new() }
    }

    /// Forgets the rows of the last picture, because the metadata has gone back in time.
    pub(super) fn forget_rows(&mut self) {
        self.last_rows.clear();
    }

    /// Takes a picture of the objects in `lengths`. All rows and drives are frozen before the first wait.
    pub(super) async fn take(&mut self, cluster: &SimCluster, lengths: &BTreeMap<String, u64>) -> Picture {
        let members = [std::mem::take(&mut self.last_rows), cluster.metadata_rows()].concat();
        let (root, rows) = (newest(&members, ShardId::ROOT), newest(&members, self.shard));
        self.last_rows = vec![Arc::clone(root), Arc::clone(rows)];
        let (map, rows) = (self.map(root.as_ref()), rows.as_ref());
        let mut picture = Picture::default();
        for (key, length) in lengths {
            let places = self.blobs_of(rows, key);
            if places.iter().map(|place| place.length).sum::<u64>() < *length {
                picture.without_rows.push(key.clone());
            }
            picture.blobs.extend(places.into_iter().map(|place| blob(&map, key, place)));
        }
        let mut drives = Vec::new();
        for (number, machine) in cluster.machines().iter().enumerate() {
            for bay in machine.bays() {
                let Some(disk) = bay.drive.disk else { continue };
                picture.served.extend(bay.is_served.then_some((disk, number)));
                drives.push((disk, FrozenDrive::of(&bay.drive)));
            }
        }
        let mut blobs: BTreeMap<BlobId, &mut Blob> =
            picture.blobs.iter_mut().map(|blob| (blob.place.blob, blob)).collect();
        let wanted = blobs.keys().copied().collect();
        for (disk, drive) in drives {
            for FragmentId { blob, index } in drive.intact_fragments(&wanted).await {
                blobs.get_mut(&blob).expect("the blob was asked for").copies.entry(index).or_default().insert(disk);
            }
        }
        picture
    }

    fn map(&mut self, root: &dyn KvRead) -> Arc<ClusterMap> {
        let bytes = row::<MapRow>(root, &map_key(MapKind::Groups)).expect("the cluster has a map").document;
        if bytes != self.map.0 {
            self.map = (bytes.clone(), Arc::new(ClusterMap::decode(bytes).expect("the map can be decoded")));
        }
        Arc::clone(&self.map.1)
    }

    fn blobs_of(&self, rows: &dyn KvRead, key: &str) -> Vec<BlobPlace> {
        let key = ObjectKey::parse(key.to_owned()).expect("clients use good keys");
        let range = prefix_range(object_prefix(Table::Run, self.bucket, &key));
        let runs = rows.scan(&range.start[..]..&range.end[..]).map(|row| {
            RunRow::from_value(row.expect("simulated engines can be read").1).expect("stored rows can be decoded")
        });
        runs.filter(|run| matches!(run.holder, Holder::Version(_))).flat_map(|run| run.blobs).collect()
    }
}

fn blob(map: &ClusterMap, key: &str, place: BlobPlace) -> Blob {
    let group = map.group(place.group).cloned().unwrap_or_default();
    let is_outgrown = place.geometry.parity() < map.target_of(&group).geometry.parity().min(2)
        || (group.domain == FailureDomain::Disk && map.target_of(&group).domain != FailureDomain::Disk);
    Blob { key: key.to_owned(), place, group, is_outgrown, copies: BTreeMap::new() }
}

/// Returns the rows of the member that has applied the most commands of `shard`.
fn newest(members: &[Arc<dyn KvRead>], shard: ShardId) -> &Arc<dyn KvRead> {
    let applied = |rows: &&Arc<dyn KvRead>| row::<DigestRow>(rows.as_ref(), &digest_key(shard)).map(|row| row.index);
    members.iter().max_by_key(applied).expect("a metadata node runs")
}

fn row<T: Row>(rows: &dyn KvRead, key: &[u8]) -> Option<T> {
    let value = rows.get(key).expect("simulated engines can be read")?;
    Some(T::from_value(value).expect("stored rows can be decoded"))
}
