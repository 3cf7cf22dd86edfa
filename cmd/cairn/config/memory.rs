//! Finds out how much memory this process may use.

use std::fs::read_to_string;
use std::path::Path;

use cairn_types::{KIB, MIB};

/// Memory that is assumed on a system without `/proc`.
const ASSUMED_BYTES: u64 = 512 * MIB;

/// Returns the default of `memory`: the machine's memory, or the lowest limit among the control groups of this
/// process. `root` is the directory that contains `proc` and `sys`.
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

/// Returns the lowest limit of a control group and its parents. `line` is `0::/a/b` in version 2 of control groups, and
/// `4:memory:/a/b` in version 1.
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
    use super::{MIB, available_bytes};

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
