//! Pools: the disks and the geometry that hold the blobs of a storage class.
//!
//! The *default pool* has the disks without a label, and holds every class that has no pool of its own. An example of
//! another pool: `STANDARD_IA` in 8+4 on the disks with the label `hdd`. Pools may share disks, but never groups. So
//! the group of a blob tells which pool the blob belongs to, also after its class was mapped anew.
//!
//! # Invariants
//! A group's class and label never change. A place moves only to a disk with the group's label, and only such disks get
//! new fragments.

use cairn_types::DiskId;
use cairn_types::record::{record, record_choice};
use cairn_types::s3::StorageClass;

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup, PlacementTarget};

record! {
    /// The settings of a storage class.
    #[derive(Eq)]
    pub struct ClassMapping {
        /// Never `STANDARD`.
        1 => pub class: StorageClass,
        2 => pub home: ClassHome,
        /// Size in bytes of the smallest object that lifecycle rules move to this class.
        3 => pub smallest_moved: Option<u64>,
    }
}

record_choice! {
    /// Where the bytes of a storage class are kept.
    #[derive(Eq)]
    pub enum ClassHome {
        /// In the default pool.
        1 => Default,
        2 => Pool(ClassPool),
        /// On the tier with this name. New objects wait in the default pool until they are moved there.
        3 => Tier(String),
    }
}

record! {
    /// The stored form of a class's own pool.
    #[derive(Eq)]
    pub struct ClassPool {
        /// The label of the pool's disks; empty for the disks without a label.
        1 => pub label: String,
        2 => pub target: PlacementTarget,
        /// Whether an operator has chosen the geometry. Otherwise it follows the number of failure domains.
        3 => pub is_fixed: bool,
    }
}

/// The default pool, or the pool of one class.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pool<'a> {
    /// Identifies the pool. The default pool has `STANDARD`.
    pub class: StorageClass,
    pub label: &'a str,
    pub target: PlacementTarget,
    /// See [`ClassPool::is_fixed`].
    pub is_fixed: bool,
}

impl Pool<'_> {
    pub fn is_default(&self) -> bool {
        self.class == StorageClass::Standard
    }

    pub fn has(&self, group: &PlacementGroup) -> bool {
        group.class == self.class && group.label == self.label
    }
}

impl ClassMapping {
    fn pool(&self) -> Option<Pool<'_>> {
        let ClassHome::Pool(pool) = &self.home else { return None };
        Some(Pool { class: self.class, label: &pool.label, target: pool.target, is_fixed: pool.is_fixed })
    }
}

impl ClusterMap {
    pub fn default_pool(&self) -> Pool<'_> {
        Pool { class: StorageClass::Standard, label: "", target: self.target, is_fixed: false }
    }

    /// Lists all pools, the default pool first.
    pub fn pools(&self) -> impl Iterator<Item = Pool<'_>> {
        std::iter::once(self.default_pool()).chain(self.classes.iter().filter_map(ClassMapping::pool))
    }

    /// Returns the pool that takes the new blobs of `class`.
    pub fn pool_of(&self, class: StorageClass) -> Pool<'_> {
        self.mapping(class).and_then(ClassMapping::pool).unwrap_or_else(|| self.default_pool())
    }

    /// Returns the target of the pool in which the blobs of `group` belong.
    pub fn target_of(&self, group: &PlacementGroup) -> PlacementTarget {
        self.pool_of(group.class).target
    }

    /// Returns whether `pool` depends on a single disk or node, although the default pool survives such a failure. A
    /// new mapping never does, but the default pool can grow later, and `pool` can be narrowed.
    pub fn is_fragile(&self, pool: Pool<'_>) -> bool {
        let lacks_parity = pool.target.geometry.parity() == 0 && self.target.geometry.parity() > 0;
        lacks_parity || pool.target.domain == FailureDomain::Disk && self.target.domain > FailureDomain::Disk
    }

    pub fn mapping(&self, class: StorageClass) -> Option<&ClassMapping> {
        self.classes.iter().find(|mapping| mapping.class == class)
    }

    /// Returns the name of the tier that `class` is mapped to.
    pub fn tier_of(&self, class: StorageClass) -> Option<&str> {
        match &self.mapping(class)?.home {
            ClassHome::Tier(name) => Some(name),
            ClassHome::Default | ClassHome::Pool(_) => None,
        }
    }

    pub fn classes_on_tier(&self, name: &str) -> Vec<StorageClass> {
        self.classes.iter().map(|mapping| mapping.class).filter(|class| self.tier_of(*class) == Some(name)).collect()
    }

    /// Returns [`ClassMapping::smallest_moved`], if an operator has set it.
    pub fn smallest_moved(&self, class: StorageClass) -> Option<u64> {
        self.mapping(class)?.smallest_moved
    }

    /// Returns the label of `disk`, which is empty if the disk has none.
    pub fn label_of(&self, disk: DiskId) -> &str {
        self.disk(disk).map_or("", |disk| &disk.label)
    }

    /// Returns whether `disk` has another label than `group`. If such a disk holds a place of the group, the disk was
    /// relabelled and must hand the place over.
    pub fn is_foreign(&self, group: &PlacementGroup, disk: DiskId) -> bool {
        self.label_of(disk) != group.label
    }

    /// Sets the target of the pool that `class` identifies, if that pool exists.
    pub(crate) fn set_target(&mut self, class: StorageClass, target: PlacementTarget) {
        let home = self.classes.iter_mut().find(|mapping| mapping.class == class).map(|mapping| &mut mapping.home);
        if let Some(ClassHome::Pool(pool)) = home {
            pool.target = target;
        } else if class == StorageClass::Standard {
            self.target = target;
        }
    }
}
