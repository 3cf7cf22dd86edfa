//! Limits on the number of placement groups, and the planner's thresholds for filling and balancing disks.

/// Approximate number of groups of the target geometry per disk. With 64, up to 64 × (k + m − 1) other disks share the
/// work of rebuilding a dead disk. Also, each place holds about 1/64 of a disk's data. Places of that size are small
/// enough to balance all disks to within 5 % of their capacity, even disks of a quarter of the usual size.
pub const GROUPS_PER_DISK: u64 = 64;

/// Approximate number of groups per disk for each smaller geometry. A few are enough, because they take writes only
/// while domains are down.
pub const SMALLER_GROUPS_PER_DISK: u64 = 4;

/// Minimum number of groups for each smaller geometry. A small cluster may have no more combinations of failure domains
/// than this number. In that case, every combination gets one group instead. Then, whenever enough domains are up, some
/// group has all of its disks up.
pub const SMALLER_GROUPS_MIN: u64 = 256;

/// Maximum number of groups that are built for one geometry. A group takes about 60 bytes in the map, which every
/// gateway holds.
pub const GROUPS_PER_GEOMETRY_MAX: u64 = 8192;

/// Number of random groups to look at before searching all groups for one whose disks are all up.
pub(crate) const RANDOM_TRIES: u64 = 8;

/// The planner moves data onto a disk only up to this fraction of its capacity. The rest is for new blobs and for
/// compaction.
pub const FILLED_MAX: f64 = 0.95;

/// Two disks are evened out if their fill levels differ by more than this. 0.01 is one percent of the capacity. On a
/// full disk, the planner's estimates are not more exact than that. With a lower threshold, it would move data forever
/// because of its own estimation errors.
pub const UNEVEN_MIN: f64 = 0.01;

/// The threshold for nearly empty disks: they are evened out when they differ by this fraction of the fuller disk's
/// data. So a new disk gets its share even in a cluster that is less than one percent full.
pub const UNEVEN_SHARE_MIN: f64 = 0.1;

/// Nearly empty disks must also differ by this many bytes. Smaller differences arise from a few blobs by chance.
pub const UNEVEN_BYTES_MIN: u64 = 64 * cairn_types::MIB;

const _: () = assert!(SMALLER_GROUPS_MIN <= GROUPS_PER_GEOMETRY_MAX);

/// No data moves while more than 1/N of all disks are missing, where N is this value. The likely cause is a network or
/// power failure, and the disks themselves are fine.
pub const MISSING_DISKS_MAX_DIVISOR: usize = 3;
