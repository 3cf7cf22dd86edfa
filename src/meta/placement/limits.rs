//! Limits on the number of placement groups, and thresholds for the *planner*, which decides what data moves between
//! disks. A *smaller geometry* is a fallback with fewer data fragments than the target geometry.

/// Each disk is in about this many groups of the target geometry. With 64 groups of 4 + 2, up to 64 × 5
/// other disks share the work of rebuilding a dead disk. Also, each place holds about 1/64 of a disk's data. By moving
/// places of that size, the planner can keep the disks' fill levels within 5 % of each other, even if some disks have a
/// quarter of the usual size.
pub const GROUPS_PER_DISK: u64 = 64;

/// Approximate number of groups per disk for each smaller geometry. A few are enough, because they take writes only
/// while failure domains are down.
pub const SMALLER_GROUPS_PER_DISK: u64 = 4;

/// Minimum number of groups for each smaller geometry. A small cluster gets one group for each combination of failure
/// domains instead. For example, 2 + 2 needs four nodes, and there are only 15 ways to choose four of six nodes. So
/// whenever enough domains are up, some group has all of its disks up.
pub const SMALLER_GROUPS_MIN: u64 = 256;

/// Maximum number of groups that are built for one geometry. A group takes about 60 bytes in the map, which every
/// gateway holds.
pub const GROUPS_PER_GEOMETRY_MAX: u64 = 8192;

/// A new blob needs a group whose disks are all up. This many random groups are tried before all groups are searched.
pub(crate) const RANDOM_TRIES: u64 = 8;

/// The planner moves data onto a disk only up to this fraction of its capacity. The rest is for new blobs and for
/// compaction.
pub const FILLED_MAX: f64 = 0.95;

/// Two disks are evened out if their fill levels differ by more than this. 0.01 is one percent of the capacity. For a
/// full disk, the planner's estimates can be wrong by about this much. With a lower threshold, the planner would move
/// data forever because of its own estimation errors.
pub const UNEVEN_MIN: f64 = 0.01;

/// `UNEVEN_MIN` is too coarse for nearly empty disks. They are evened out when their fill levels differ by this
/// fraction of the higher level. So a new disk gets its share even in a cluster that is less than one percent full.
pub const UNEVEN_SHARE_MIN: f64 = 0.1;

/// Nearly empty disks must also differ by this many bytes. Smaller differences arise from a few blobs by chance.
pub const UNEVEN_BYTES_MIN: u64 = 64 * cairn_types::MIB;

const _: () = assert!(SMALLER_GROUPS_MIN <= GROUPS_PER_GEOMETRY_MAX);

/// No data moves while more than 1/N of all disks are missing, where N is this value. The likely cause is a network or
/// power failure, and the disks themselves are fine.
pub const MISSING_DISKS_MAX_DIVISOR: usize = 3;

/// A gateway publishes staged blobs only under a map that it has looked up within this time. So this long after a
/// change of the map, every acknowledged blob is either counted by its shard, or was checked against the new map.
/// Gateways look up the map every 2 seconds, and this limit leaves room for an election in the root shard.
pub const MAP_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(10);

/// Longest label of a disk. Each group in the map repeats its label.
pub const LABEL_BYTES_MAX: usize = 16;

/// Most data fragments in the geometry of a class. Rebuilding one fragment reads this many others.
pub const CLASS_DATA_MAX: u8 = 16;

/// Most parity fragments in the geometry of a class. Its narrowest fallback is then 1 + 4, like that of the default
/// pool, and takes five times a blob's size in a gateway's memory.
pub const CLASS_PARITY_MAX: u8 = 4;

/// The pools of classes get no new groups beyond this number of groups in the map. The widest group takes about 110
/// bytes. So the map stays below the 4 MiB that the root shard accepts, with room for the default pool to grow.
pub const GROUPS_WITH_POOLS_MAX: usize = 24_000;

/// The number of failure domains from which a pool has its widest geometry, 8+4. More domains add no parity.
pub(crate) const DOMAINS_FOR_WIDEST: usize = 12;
