//! Divides the memory budget (the configuration key `memory`) among the caches and buffers of a process.
//!
//! A quarter of the budget is set aside for the program itself, for rebuilding lost fragments and for the allocator. In
//! a process that serves S3, up to another quarter is for connections. The rest is divided among the caches and buffers
//! in [`Part`]. The operator can also set the size of each part with its own key, such as `upload-memory`.
//!
//! That first quarter is too little for a *small* process, whose budget is below [`SMALL_BELOW_BYTES`]. Such a process
//! also bounds the memory of its allocator, of its sockets and of rare large calls.

use std::fs::read_to_string;
use std::path::Path;

use cairn_fragments::limits::LEAD_CACHE_BYTES_DEFAULT;
use cairn_gateway::limits::{
    ARCHIVE_MEMORY_DEFAULT, CONNECTIONS_DEFAULT, DOCUMENT_MEMORY_DEFAULT, DOCUMENT_MEMORY_MIN, IMAGE_MEMORY_DEFAULT,
    IMAGE_MEMORY_MIN, SELECT_MEMORY_DEFAULT, SELECT_MEMORY_MIN,
};
use cairn_http_server::limits::{READ_BUFFER_BYTES_MAX, READ_BUFFER_BYTES_MIN};
use cairn_metadata::limits::{LOG_BYTES_BEFORE_FLUSH, PROPOSED_BYTES_MAX, VOTERS_DEFAULT};
use cairn_metadata::{MetadataCopies, members_for_disks};
use cairn_objects::limits::{NARROW_WINDOW_BYTES, READAHEAD_BYTES_DEFAULT, STAGE_BYTES_DEFAULT, STAGE_BYTES_MIN};
use cairn_rpc::limits::RECEIVING_BYTES_MAX;
use cairn_runtime::limits::DISK_POOL_BYTES;
use cairn_types::{GIB, KIB, MIB};

use super::key::Role;

/// Smallest budget. The minimum sizes of all parts fit into it.
pub(super) const MEMORY_BYTES_MIN: u64 = 256 * MIB;

/// A process with a smaller budget gives up some speed to save memory.
const SMALL_BELOW_BYTES: u64 = 512 * MIB;

/// Transparent huge pages cost about 4 MiB for each thread, or 440 MiB in a server with 64 cores. The undivided quarter
/// of this budget has room for that.
const HUGE_PAGES_FROM_BYTES: u64 = 2 * GIB;

/// Largest size that the operator may configure for one part.
pub(super) const PART_BYTES_MAX: u64 = 1_024 * GIB;

/// Memory that a busy connection needs in addition to its read buffer: one small piece of a download
/// (`NARROW_WINDOW_BYTES`), the state of TLS, and the state of the request.
const CONNECTION_STATE_BYTES: u64 = NARROW_WINDOW_BYTES + 64 * KIB;

/// A cache or a pool of buffers that gets a part of the memory budget.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    Uploads,
    Downloads,
    Documents,
    Archives,
    Select,
    Images,
    WriteBuffers,
    MetadataLog,
    MetadataQueue,
    Disk,
    Index,
    Receiving,
    /// The cache of the metadata. Its size is chosen last: it gets the memory that the other parts leave over, but at
    /// most its share of the budget.
    MetadataCache,
}

/// Says how the size of one part is chosen.
pub(super) struct Rule {
    /// The configuration key with which the operator can set the size.
    pub(super) key: &'static str,
    /// The smallest allowed size, in bytes.
    pub(super) least: u64,
    /// The largest default size, in bytes. More memory than this rarely helps.
    enough: u64,
    /// The part's share of the budget for each role, in units of 1/64. The order is that of `Role::ALL`: server,
    /// metadata, storage, gateway, replicator. A share of 0 means that the role has no such part.
    shares: [u64; 5],
}

impl Part {
    pub(super) const ALL: [Self; 13] = [
        Self::Uploads,
        Self::Downloads,
        Self::Documents,
        Self::Archives,
        Self::Select,
        Self::Images,
        Self::WriteBuffers,
        Self::MetadataLog,
        Self::MetadataQueue,
        Self::Disk,
        Self::Index,
        Self::Receiving,
        Self::MetadataCache,
    ];

    pub(super) fn rule(self) -> Rule {
        let (key, least, enough, shares) = match self {
            Self::Uploads => ("upload-memory", STAGE_BYTES_MIN, STAGE_BYTES_DEFAULT, [8, 0, 0, 12, 16]),
            Self::Downloads => ("download-memory", MIB, READAHEAD_BYTES_DEFAULT, [3, 0, 0, 6, 8]),
            Self::Documents => ("document-memory", DOCUMENT_MEMORY_MIN, DOCUMENT_MEMORY_DEFAULT, [2, 0, 0, 4, 0]),
            Self::Archives => ("archive-memory", MIB, ARCHIVE_MEMORY_DEFAULT, [2, 0, 0, 4, 0]),
            Self::Select => ("select-memory", SELECT_MEMORY_MIN, SELECT_MEMORY_DEFAULT, [1, 0, 0, 2, 0]),
            Self::Images => ("image-memory", IMAGE_MEMORY_MIN, IMAGE_MEMORY_DEFAULT, [3, 0, 0, 4, 0]),
            Self::WriteBuffers => ("write-buffer-memory", 16 * MIB, 96 * MIB, [4, 8, 6, 0, 0]),
            Self::MetadataLog => ("metadata-log-memory", 4 * MIB, LOG_BYTES_BEFORE_FLUSH, [3, 12, 0, 0, 0]),
            Self::MetadataQueue => ("metadata-queue-memory", 2 * MIB, PROPOSED_BYTES_MAX, [1, 4, 0, 0, 0]),
            Self::Disk => ("disk-memory", 0, (LEAD_CACHE_BYTES_DEFAULT + DISK_POOL_BYTES) as u64, [2, 0, 6, 0, 0]),
            Self::Index => ("index-memory", 16 * MIB, 128 * MIB, [0, 0, 6, 0, 0]),
            Self::Receiving => ("receive-memory", 32 * MIB, RECEIVING_BYTES_MAX, [0, 0, 16, 0, 0]),
            Self::MetadataCache => ("metadata-memory", 16 * MIB, PART_BYTES_MAX, [16, 16, 0, 0, 0]),
        };
        Rule { key, least, enough, shares }
    }

    /// Returns how many instances of this part a process has. Each disk has its own `Disk` part, and each metadata
    /// member has its own log and queue.
    fn copies(self, counts: PartCounts) -> u64 {
        match self {
            Self::Disk => counts.disks.max(1) as u64,
            Self::MetadataLog | Self::MetadataQueue => counts.members as u64,
            _ => 1,
        }
    }
}

/// The numbers of disks and of metadata members among which a budget is divided.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartCounts {
    disks: usize,
    members: usize,
}

impl PartCounts {
    pub(super) fn of(disks: usize, copies: MetadataCopies) -> Self {
        Self { disks, members: members_for_disks(disks, copies) }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct MemoryBudget {
    pub(super) total: u64,
    /// The sum of all parts.
    assigned: u64,
    /// Number of metadata members whose parts are in `assigned`.
    members: usize,
    parts: [u64; Part::ALL.len()],
}

impl MemoryBudget {
    /// Divides `total` bytes. `given` returns the size of a part if the operator has set one.
    pub(super) fn divide(
        total: u64,
        role: Role,
        counts: PartCounts,
        mut given: impl FnMut(&Rule) -> Option<u64>,
    ) -> Self {
        let total = total.max(MEMORY_BYTES_MIN);
        let mut budget = Self { total, assigned: 0, members: counts.members, parts: [0; Part::ALL.len()] };
        let serves_s3 = matches!(role, Role::Server | Role::Gateway);
        let connections = if serves_s3 { budget.connections() * budget.connection_bytes() } else { 0 };
        for part in Part::ALL {
            let (rule, copies) = (part.rule(), part.copies(counts));
            let share = total / 64 * rule.shares[role as usize];
            if share == 0 {
                continue;
            }
            let left = (total / 4 * 3).saturating_sub(connections + budget.assigned);
            let bytes = given(&rule).unwrap_or_else(|| (share.min(left) / copies).clamp(rule.least, rule.enough));
            budget.parts[part as usize] = bytes;
            budget.assigned += bytes * copies;
        }
        budget
    }

    /// Returns a small budget for an admin command that opens the metadata of a stopped server.
    pub fn of_offline_command() -> Self {
        Self::divide(512 * MIB, Role::Server, PartCounts::of(VOTERS_DEFAULT, MetadataCopies::Three), |_| None)
    }

    /// Returns the bytes without which the process cannot start. A fourth and a fifth member are not among them,
    /// because a server adds those only if they fit.
    pub(super) fn needed(&self) -> u64 {
        self.assigned_with(self.members.min(VOTERS_DEFAULT))
    }

    /// Returns whether all parts fit into the budget with this number of metadata members.
    pub fn fits_members(&self, members: usize) -> bool {
        self.assigned_with(members) <= self.total
    }

    fn assigned_with(&self, members: usize) -> u64 {
        let each = self.bytes(Part::MetadataLog) + self.bytes(Part::MetadataQueue);
        self.assigned - each * self.members as u64 + each * members as u64
    }

    /// Returns the size of a part; 0 if the role has no such part.
    pub fn bytes(&self, part: Part) -> u64 {
        self.parts[part as usize]
    }

    pub fn has_room_for_huge_pages(&self) -> bool {
        self.total >= HUGE_PAGES_FROM_BYTES
    }

    /// Returns whether the process should give up some speed to save memory.
    pub fn is_small(&self) -> bool {
        self.total < SMALL_BELOW_BYTES
    }

    /// Returns the memory of a small process for the console's ZIP files and previews. In the smallest budget, that is
    /// enough for about 100,000 objects with short names.
    pub(super) fn console_bytes(&self) -> Option<u64> {
        self.is_small().then_some(self.total / 8)
    }

    /// Returns the default of `connections-max`.
    pub(super) fn connections(&self) -> u64 {
        (self.total / 4 / self.connection_bytes()).min(CONNECTIONS_DEFAULT as u64)
    }

    /// Returns the size of a connection's read buffer. The size grows with the budget, and reaches its maximum when the
    /// budget is 4 GiB.
    pub(super) fn connection_buffer_bytes(&self) -> usize {
        ((self.total / 16_384) as usize).clamp(READ_BUFFER_BYTES_MIN, READ_BUFFER_BYTES_MAX)
    }

    /// Returns the computed value of a configuration key, as text for a configuration file. Returns `None` if the key
    /// does not depend on the budget.
    pub(super) fn value_of(&self, key: &str) -> Option<String> {
        let bytes = match key {
            "connections-max" => return Some(self.connections().to_string()),
            "memory" => self.total,
            _ => self.bytes(Part::ALL.into_iter().find(|part| part.rule().key == key)?),
        };
        Some(format!("{}MiB", bytes / MIB))
    }

    fn connection_bytes(&self) -> u64 {
        self.connection_buffer_bytes() as u64 + CONNECTION_STATE_BYTES
    }
}

/// Returns the size that the key `gateway-memory` gives to a part, or `None` if the key does not cover the part.
pub(super) fn part_of_gateway_memory(bytes: u64, rule: &Rule) -> Option<u64> {
    match rule.key {
        "upload-memory" => Some(bytes - bytes / 4),
        "download-memory" => Some(bytes / 4),
        _ => None,
    }
}

/// The assumed size of the memory if the system has no `/proc`.
const ASSUMED_BYTES: u64 = 512 * MIB;

/// Returns the default of `memory`: the machine's memory, or less if a control group of this process sets a lower
/// limit. `root` is the directory that contains `proc` and `sys`.
pub(super) fn available_bytes(root: &Path) -> u64 {
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let limits = groups.lines().filter_map(|line| group_limit(root, line));
    limits.chain(machine_bytes(root)).min().unwrap_or(ASSUMED_BYTES)
}

fn machine_bytes(root: &Path) -> Option<u64> {
    let text = read_to_string(root.join("proc/meminfo")).ok()?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.split_whitespace().next()?.parse::<u64>().ok()? * KIB)
}

/// Returns the lowest memory limit of a control group (cgroup) and its parents. `line` comes from `/proc/self/cgroup`,
/// and looks like `0::/a/b` in version 2 of control groups, and `4:memory:/a/b` in version 1.
fn group_limit(root: &Path, line: &str) -> Option<u64> {
    let (controller, group) = line.split_once(':')?.1.split_once(":/")?;
    let file = match controller {
        "" => "memory.max",
        "memory" => "memory.limit_in_bytes",
        _ => return None,
    };
    let mount = root.join("sys/fs/cgroup").join(controller);
    let limit = |group: &Path| read_to_string(mount.join(group).join(file)).ok()?.trim().parse().ok();
    Path::new(group).ancestors().filter_map(limit).min()
}

#[cfg(test)]
mod tests {
    use super::{GIB, MIB, MemoryBudget, MetadataCopies, Part, PartCounts, Role, available_bytes};
    use crate::keys_of;

    #[test]
    fn a_quarter_of_the_budget_stays_undivided() {
        for role in Role::ALL {
            for (total, disks) in [(512 * MIB, 1), (512 * MIB, 60), (3 * GIB, 6), (256 * GIB, 24)] {
                let budget = MemoryBudget::divide(total, role, PartCounts::of(disks, MetadataCopies::Auto), |_| None);
                let connections = if budget.bytes(Part::Documents) > 0 { budget.connections() } else { 0 };
                assert!(
                    budget.assigned + connections * budget.connection_bytes() <= total / 4 * 3,
                    "{role:?} {budget:?}"
                );
            }
        }
    }

    #[test]
    fn only_a_budget_below_512_mib_is_small_and_has_room_for_one_derived_key() {
        let counts = PartCounts::of(1, MetadataCopies::Auto);
        let spare = |total| MemoryBudget::divide(total, Role::Server, counts, |_| None).console_bytes();
        assert_eq!(spare(100 * MIB), Some(32 * MIB));
        assert_eq!(spare(256 * MIB), Some(32 * MIB));
        assert!(spare(512 * MIB - 1).is_some());
        assert_eq!(spare(512 * MIB), None);
    }

    #[test]
    fn a_role_has_a_key_for_each_of_its_parts() {
        for role in Role::ALL {
            let budget = MemoryBudget::divide(GIB, role, PartCounts::of(1, MetadataCopies::Auto), |_| None);
            for part in Part::ALL {
                assert_eq!(
                    keys_of(role).any(|key| key.name == part.rule().key),
                    budget.bytes(part) > 0,
                    "{role:?} {part:?}"
                );
            }
        }
    }

    #[test]
    fn a_server_whose_logs_fit_only_three_times_starts_but_has_no_room_for_five_members() {
        let divide = |log_bytes: Option<u64>| {
            let counts = PartCounts::of(12, MetadataCopies::Auto);
            MemoryBudget::divide(GIB, Role::Server, counts, |rule| {
                log_bytes.filter(|_| rule.key == "metadata-log-memory")
            })
        };
        assert!(divide(None).fits_members(5));
        let tight = divide(Some(180 * MIB));
        assert!(tight.needed() <= GIB && !tight.fits_members(5), "{tight:?}");
    }

    #[test]
    fn the_lowest_memory_limit_counts() {
        let root = tempfile::tempdir().unwrap();
        let mib_after_writing = |name: &str, text: &str| {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
            available_bytes(root.path()) / MIB
        };
        assert_eq!(mib_after_writing("proc/self/cgroup", "4:memory:/box\n0::/slice/cairn\n"), 512);
        assert_eq!(mib_after_writing("proc/meminfo", "MemTotal:  8388608 kB\nMemFree: 1 kB\n"), 8_192);
        assert_eq!(mib_after_writing("sys/fs/cgroup/slice/cairn/memory.max", "max\n"), 8_192);
        assert_eq!(mib_after_writing("sys/fs/cgroup/slice/memory.max", "4294967296\n"), 4_096);
        assert_eq!(mib_after_writing("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n"), 1_024);
    }
}
