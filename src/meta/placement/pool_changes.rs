//! An operator's changes to pools: mapping a class, labelling disks, and accepting a narrower geometry.
//!
//! A change that succeeds also adds the groups that it needs. A change that is refused leaves the map as it was.

use std::collections::BTreeSet;

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, Geometry};

use crate::cluster_map::{ClusterMap, FailureDomain, PlacementTarget};
use crate::growth::growth;
use crate::limits::{CLASS_DATA_MAX, CLASS_PARITY_MAX, GROUPS_WITH_POOLS_MAX, LABEL_BYTES_MAX};
use crate::pool::{ClassHome, ClassMapping, ClassPool, Pool};
use crate::topology::Topology;

/// Where an operator wants the bytes of a class.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClassRequest {
    Default,
    /// An empty label means the disks without a label. Without a geometry, the pool gets the one that fits its disks.
    Pool {
        label: String,
        geometry: Option<Geometry>,
    },
    Tier(String),
}

/// Whether a pool that loses disks may change to a geometry with fewer fragments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Narrowing {
    Allowed,
    Refused,
}

/// Why a change of the pools is refused. The messages are for operators.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PoolRefusal {
    #[error("STANDARD always uses the disks without a label, in the geometry that fits them: choose another class")]
    Standard,
    #[error("{0:?} is not a label: use up to {LABEL_BYTES_MAX} of a-z, 0-9 and -, and begin with a letter")]
    BadLabel(String),
    #[error("disk {} is unknown or was removed: see `cairn admin disk list`", .0.0)]
    NoSuchDisk(DiskId),
    #[error("there are no active {}: see `cairn admin disk list` and `cairn admin disk label`", disks_text(.0))]
    NoDisks(String),
    #[error("{0} is too wide: use at most {CLASS_DATA_MAX} data and {CLASS_PARITY_MAX} parity fragments")]
    TooWide(Geometry),
    #[error("in {0}, the failure of one disk would destroy objects: use at least two disks and one parity fragment")]
    NoParity(Geometry),
    #[error("{}, and has only {}: add some, or choose a narrower geometry", .0.need(), .0.found)]
    TooFewDomains(Shortage),
    #[error("the {} are all in one node, which may fail: label disks of other nodes too", disks_text(.0))]
    OneNode(String),
    #[error("{}, {} would be left: {}", .0.need(), .0.found, .0.advice())]
    TooFewLeft(Shortage),
    #[error(
        "the cluster would have over {GROUPS_WITH_POOLS_MAX} placement groups: use a mapping that the class had before"
    )]
    TooManyGroups,
}

/// A pool has fewer failure domains than its geometry needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shortage {
    pub class: StorageClass,
    pub label: String,
    pub target: PlacementTarget,
    pub found: usize,
    /// The target that the pool could change to.
    pub narrower: Option<PlacementTarget>,
}

impl Shortage {
    fn need(&self) -> String {
        let (PlacementTarget { geometry, domain }, disks) = (self.target, disks_text(&self.label));
        let domains =
            if domain == FailureDomain::Disk { disks } else { format!("{} that have {disks}", domain.plural()) };
        format!("{} in {geometry} needs {} {domains}", self.class.as_str(), geometry.fragments())
    }

    fn advice(&self) -> String {
        match self.narrower {
            Some(PlacementTarget { geometry, domain }) => {
                format!("add some, or pass --narrower to change to {geometry} across {}", domain.plural())
            }
            None if self.class == StorageClass::Standard => "add some first".to_owned(),
            None => "add some, or first change the class with `cairn admin class`".to_owned(),
        }
    }
}

/// Names the disks with `label` in a message.
pub fn disks_text(label: &str) -> String {
    if label.is_empty() { "disks without a label".to_owned() } else { format!("disks with the label {label}") }
}

impl ClusterMap {
    /// Replaces the settings of `class`. If the class had another pool, the groups of that pool become outdated.
    pub fn set_class(
        &mut self,
        class: StorageClass,
        request: ClassRequest,
        smallest_moved: Option<u64>,
    ) -> Result<(), PoolRefusal> {
        let home = match request {
            ClassRequest::Default => ClassHome::Default,
            ClassRequest::Tier(name) => ClassHome::Tier(name),
            ClassRequest::Pool { label, geometry } => ClassHome::Pool(self.new_pool(class, label, geometry)?),
        };
        let mut changed = self.clone();
        changed.put_mapping(ClassMapping { class, home, smallest_moved, ..ClassMapping::default() })?;
        changed.add_missing_groups();
        let pool = changed.pool_of(class);
        let mut groups = changed.groups.iter().filter(|group| pool.has(group) && !changed.is_retired(group));
        if !pool.is_default() && !groups.any(|group| group.geometry == pool.target.geometry) {
            return Err(PoolRefusal::TooManyGroups);
        }
        *self = changed;
        Ok(())
    }

    /// Sets [`ClassMapping::smallest_moved`], and leaves the class where it is.
    pub fn set_smallest_moved(&mut self, class: StorageClass, smallest_moved: Option<u64>) -> Result<(), PoolRefusal> {
        self.put_mapping(ClassMapping { class, smallest_moved, ..self.mapping(class).cloned().unwrap_or_default() })
    }

    /// Gives `disks` a label, or takes their labels away if `label` is empty. The planner then moves the places of
    /// their former pools to other disks.
    pub fn label_disks(&mut self, disks: &[DiskId], label: &str, narrowing: Narrowing) -> Result<(), PoolRefusal> {
        check_label(label)?;
        if let Some(gone) = disks.iter().find(|disk| self.is_gone(**disk)) {
            return Err(PoolRefusal::NoSuchDisk(*gone));
        }
        let mut changed = self.clone();
        let mut former = BTreeSet::new();
        for disk in changed.disks.iter_mut().filter(|disk| disks.contains(&disk.id) && disk.label != label) {
            former.insert(std::mem::replace(&mut disk.label, label.to_owned()));
        }
        for pool in self.pools().filter(|pool| former.contains(pool.label)) {
            let Some(shortage) = changed.shortage(pool) else { continue };
            match shortage.narrower.filter(|_| narrowing == Narrowing::Allowed) {
                Some(target) => changed.set_target(pool.class, target),
                None => return Err(PoolRefusal::TooFewLeft(shortage)),
            }
        }
        changed.add_missing_groups();
        *self = changed;
        Ok(())
    }

    /// Lowers the target of each pool that uses one of `disks` to the best one that its active disks allow. A geometry
    /// that an operator has chosen stays.
    pub fn narrow_pools(&mut self, disks: &[DiskId]) {
        let pools = self.pools_on(disks).into_iter().filter(|pool| !pool.is_fixed);
        let targets: Vec<_> = pools.filter_map(|pool| Some((pool.class, self.fitting_target_of(pool)?))).collect();
        targets.into_iter().for_each(|(class, target)| self.set_target(class, target));
        self.add_missing_groups();
    }

    /// Returns the pools that have the label of one of `disks`, or the default pool if `disks` is empty.
    pub fn pools_on(&self, disks: &[DiskId]) -> Vec<Pool<'_>> {
        let is_on = |pool: &Pool<'_>| disks.iter().any(|disk| self.label_of(*disk) == pool.label);
        self.pools().filter(|pool| is_on(pool) || disks.is_empty() && pool.is_default()).collect()
    }

    /// Returns `None` if the active disks of `pool` are in enough failure domains for its target.
    pub fn shortage(&self, pool: Pool<'_>) -> Option<Shortage> {
        let Pool { class, label, target, is_fixed } = pool;
        let found = Topology::new(self, label, target.domain).domains.len();
        (found < usize::from(target.geometry.fragments())).then(|| {
            let narrower = self.fitting_target_of(pool).filter(|_| !is_fixed);
            Shortage { class, label: label.to_owned(), target, found, narrower }
        })
    }

    fn new_pool(&self, class: StorageClass, label: String, wanted: Option<Geometry>) -> Result<ClassPool, PoolRefusal> {
        check_label(&label)?;
        let (geometry, is_fixed) = (wanted.unwrap_or_default(), wanted.is_some());
        if geometry.data() > CLASS_DATA_MAX || geometry.parity() > CLASS_PARITY_MAX {
            return Err(PoolRefusal::TooWide(geometry));
        }
        // If the default pool survives the failure of a node, every other pool must too.
        let domain = self.target.domain.min(FailureDomain::Node);
        let least = Pool { class, label: &label, target: PlacementTarget { geometry, domain }, is_fixed };
        if let Some(shortage) = self.shortage(least).filter(|shortage| shortage.found > 0) {
            return Err(PoolRefusal::TooFewDomains(shortage));
        }
        let Some(target) = self.fitting_target_of(least) else { return Err(PoolRefusal::NoDisks(label)) };
        if target.geometry.parity() == 0 && self.target.geometry.parity() > 0 {
            return Err(PoolRefusal::NoParity(target.geometry));
        }
        if target.domain < domain {
            return Err(PoolRefusal::OneNode(label));
        }
        // Repeating a mapping must not narrow a pool that has lost a disk since.
        let present = self.pool_of(class);
        let is_repeated = !is_fixed && present == Pool { target: present.target, ..least };
        let target = if is_repeated { present.target } else { target };
        Ok(ClassPool { label, target, is_fixed, ..ClassPool::default() })
    }

    fn put_mapping(&mut self, mapping: ClassMapping) -> Result<(), PoolRefusal> {
        if mapping.class == StorageClass::Standard {
            return Err(PoolRefusal::Standard);
        }
        self.classes.retain(|other| other.class != mapping.class);
        if mapping.home != ClassHome::Default || mapping.smallest_moved.is_some() {
            self.classes.push(mapping);
            self.classes.sort_by_key(|mapping| mapping.class);
        }
        Ok(())
    }

    fn add_missing_groups(&mut self) {
        if let Some(growth) = growth(self) {
            self.grow(growth);
        }
    }
}

/// Accepts a label, or the empty text. A label begins with a letter, so that a disk's number is never mistaken for one.
fn check_label(label: &str) -> Result<(), PoolRefusal> {
    let is_allowed = |(position, byte): (usize, u8)| {
        byte.is_ascii_lowercase() || position > 0 && (byte.is_ascii_digit() || byte == b'-')
    };
    if label.len() <= LABEL_BYTES_MAX && label.bytes().enumerate().all(is_allowed) {
        return Ok(());
    }
    Err(PoolRefusal::BadLabel(label.to_owned()))
}
