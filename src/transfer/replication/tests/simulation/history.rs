//! Records what the clients did and were told, and what crossed the link. The checks compare the buckets with this
//! history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::rows::{BucketAddress, VersionName};
use cairn_types::RegionNumber;
use parking_lot::Mutex;

use crate::site::calls::{Batch, Item, ItemBody};

pub(super) type SharedHistory = Arc<Mutex<History>>;

#[derive(Default)]
pub(super) struct History {
    /// The versions whose write was acknowledged.
    pub(super) written: BTreeMap<VersionName, Written>,
    /// The versions that any client has tried to delete by id, successfully or not.
    pub(super) doomed: BTreeSet<VersionName>,
    pub(super) buckets: BTreeMap<BucketAddress, BucketHistory>,
    /// Number of batches that have reached a destination.
    pub(super) batches: u64,
    /// Whether a feed has lost rows, so that only a comparison could deliver their changes.
    pub(super) has_cut_feed: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Written {
    /// `None` for a delete marker.
    pub(super) body: Option<Vec<u8>>,
    /// The destinations whose rule was acknowledged before the write began.
    pub(super) promised_to: BTreeSet<BucketAddress>,
}

#[derive(Clone, Default)]
pub(super) struct BucketHistory {
    /// The destinations of the acknowledged rules. The value says whether the rule covers existing versions.
    pub(super) rules: BTreeMap<BucketAddress, bool>,
    /// The versions that were written here, or seen here.
    pub(super) held: BTreeSet<VersionName>,
    /// The versions that were deleted by id here, or that an audit no longer found here.
    pub(super) removed: BTreeSet<VersionName>,
    /// The versions that were still here when a client of this bucket deleted them by id.
    pub(super) deleted: BTreeSet<VersionName>,
    /// The versions that a client of this bucket has tried to change or delete.
    pub(super) touched: BTreeSet<VersionName>,
    /// The tags that a client saw here and then replaced. Every tagging uses a new value.
    pub(super) replaced_tags: BTreeSet<(VersionName, Tags)>,
    /// The highest epoch of the batches that this bucket has accepted. Each bucket has a single source.
    newest_epoch: u64,
}

pub(super) type Tags = Vec<(String, String)>;

impl History {
    pub(super) fn of(&mut self, bucket: &BucketAddress) -> &mut BucketHistory {
        self.buckets.entry(bucket.clone()).or_default()
    }

    /// Checks a batch that reaches its destination: no change may go back to the bucket in which it was made (invariant
    /// G4 in docs/internals/invariants.md). Returns the highest epoch that was accepted there so far.
    pub(super) fn note_batch(&mut self, source: &BucketAddress, destination: &BucketAddress, batch: &Batch) -> u64 {
        self.batches += 1;
        for item in &batch.items.0 {
            let (name, can_create) = match item {
                Item::Removal(item) => (item.name.clone(), false),
                Item::Version(item) => {
                    let name = VersionName { key: item.key.clone(), order: item.state.order };
                    (name, !matches!(item.body, ItemBody::ChangeOnly))
                }
            };
            // A bucket may send an item about a replica only to the replica's source, and only if a client has changed
            // the replica.
            if name.order.region != region_of(source) {
                let is_own_change = !can_create && self.of(source).touched.contains(&name);
                let goes_to_source = name.order.region == region_of(destination);
                assert!(is_own_change && goes_to_source, "G4 is broken: the replica {name:?} goes to {destination:?}");
            }
        }
        self.of(destination).newest_epoch
    }

    pub(super) fn note_accepted_epoch(&mut self, destination: &BucketAddress, epoch: u64) {
        let newest = &mut self.of(destination).newest_epoch;
        *newest = epoch.max(*newest);
    }
}

impl BucketHistory {
    /// Resets the expectations about this bucket to those of `earlier`. Returns the versions that clients deleted after
    /// `earlier` was taken.
    pub(super) fn forget_since(&mut self, earlier: Self) -> BTreeSet<VersionName> {
        let forgotten = &self.deleted - &earlier.deleted;
        *self = Self { touched: std::mem::take(&mut self.touched), ..earlier };
        forgotten
    }
}

/// Returns the number of a bucket's region. Every byte of a simulated cluster's id is this number.
pub(super) fn region_of(bucket: &BucketAddress) -> RegionNumber {
    RegionNumber(bucket.cluster.0[0].into())
}
