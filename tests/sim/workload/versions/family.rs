//! The buckets and keys of a run with versioning. Keys are grouped into families, and each write stays within one
//! family: for example, a rename moves an object between two keys of the same family. The checks can therefore examine
//! each family's history separately.

/// The versioning of a bucket during a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Versioning {
    /// Versioning was never on.
    Off,
    /// Versioning is always on, and versions may be locked.
    On,
    /// Versioning alternates between enabled and suspended during the run.
    Switched,
}

/// Keys that one operation can change together.
#[derive(Debug)]
pub(crate) struct Family {
    pub(crate) bucket: &'static str,
    pub(crate) versioning: Versioning,
    pub(crate) keys: &'static [&'static str],
}

/// The bucket without versioning.
pub(crate) const UNVERSIONED: &str = "plain";
/// The bucket with versioning and locks.
pub(crate) const VERSIONED: &str = "kept";
/// The bucket whose versioning changes.
pub(crate) const SWITCHED: &str = "switched";

pub(crate) const BUCKETS: &[&str] = &[UNVERSIONED, VERSIONED, SWITCHED];

/// All families. Clients rename objects only in the families that have two keys.
pub(crate) const FAMILIES: &[Family] = &[
    Family { bucket: UNVERSIONED, versioning: Versioning::Off, keys: &["moved/a", "moved/b"] },
    Family { bucket: VERSIONED, versioning: Versioning::On, keys: &["locked/…"] },
    Family { bucket: VERSIONED, versioning: Versioning::On, keys: &["moved/a", "moved/a b"] },
    Family { bucket: SWITCHED, versioning: Versioning::Switched, keys: &["alone"] },
    Family { bucket: SWITCHED, versioning: Versioning::Switched, keys: &["moved/a", "moved/ä"] },
];

impl Family {
    /// Returns the index of a key in the family.
    pub(crate) fn place(&self, key: &str) -> Option<usize> {
        self.keys.iter().position(|known| *known == key)
    }

    /// Returns whether clients rename objects in this family.
    pub(crate) fn renames(&self) -> bool {
        self.keys.len() > 1
    }
}
