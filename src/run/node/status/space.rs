//! Estimates how many bytes of objects fit into the default pool.

use cairn_admin_listener::{DiskLine, NodeLine, UsableSpace};
use cairn_placement::PlacementTable;
use cairn_types::{DiskId, Geometry};

pub(super) fn usable(table: &PlacementTable, nodes: &[NodeLine], disks: &[DiskLine]) -> UsableSpace {
    let map = table.map();
    let pool = map.default_pool();
    let is_in_pool = |line: &&DiskLine| line.state == "active" && map.label_of(DiskId(line.disk)) == pool.label;
    let own: Vec<&DiskLine> = disks.iter().filter(is_in_pool).collect();
    // While disks are missing, uploads take a narrower geometry.
    let chosen = table.choose(pool.class, &|disk| own.iter().any(|line| line.disk == disk.0), &|_| 0, 0, &[]);
    let geometry = chosen.map_or(pool.target.geometry, |choice| choice.group.geometry);
    UsableSpace {
        free_bytes: object_bytes(geometry, shares(nodes, &own, free_of_device)),
        total_bytes: object_bytes(geometry, shares(nodes, &own, size_of_device)),
    }
}

/// Returns the free bytes of the device that holds `disks`. Every disk reports the figures of its whole file system.
pub(crate) fn free_of_device(disks: &[&DiskLine]) -> u64 {
    disks.iter().map(|line| line.free_bytes).sum::<u64>() / disks.len() as u64
}

/// Returns the size of the device that holds `disks`. A ZFS dataset leaves the data of the pool's other datasets out of
/// its size. So the size is at least the free space and the data of all disks.
pub(crate) fn size_of_device(disks: &[&DiskLine]) -> u64 {
    let reported = disks.iter().map(|line| line.capacity_bytes).sum::<u64>() / disks.len() as u64;
    let data = disks.iter().map(|line| line.used_bytes.min(line.capacity_bytes.saturating_sub(line.free_bytes)));
    reported.max(free_of_device(disks) + data.sum::<u64>())
}

/// Returns each disk's share of a figure of its device.
pub(crate) fn shares(nodes: &[NodeLine], disks: &[&DiskLine], bytes: fn(&[&DiskLine]) -> u64) -> Vec<u64> {
    let devices = DiskLine::by_device(nodes, disks);
    devices.iter().flat_map(|lines| std::iter::repeat_n(bytes(lines) / lines.len() as u64, lines.len())).collect()
}

/// Returns the bytes of objects that fit on disks of these sizes. A disk holds at most one fragment of a blob, so a
/// part of a very large disk stays empty.
fn object_bytes(geometry: Geometry, mut sizes: Vec<u64>) -> u64 {
    if sizes.len() < usize::from(geometry.write_floor()) {
        return 0;
    }
    sizes.sort_unstable();
    let width = usize::from(geometry.fragments()).min(sizes.len());
    // Even if the `large` largest disks hold a fragment of every blob, the other disks must hold all other fragments.
    let bound = |large: usize| sizes[..sizes.len() - large].iter().sum::<u64>() / (width - large) as u64;
    (0..width).map(bound).min().unwrap_or(0) * u64::from(geometry.data())
}

#[cfg(test)]
mod tests {
    use super::{DiskLine, Geometry, NodeLine, free_of_device, object_bytes, shares, size_of_device};

    #[test]
    fn parity_and_the_excess_of_a_large_disk_are_not_usable() {
        let geometry = |data, parity| Geometry::new(data, parity).expect("a geometry");
        assert_eq!(object_bytes(geometry(4, 2), vec![100; 6]), 400);
        assert_eq!(object_bytes(geometry(4, 2), vec![100; 12]), 800);
        assert_eq!(object_bytes(geometry(1, 1), vec![1_000, 100]), 100);
        assert_eq!(object_bytes(geometry(1, 1), vec![1_000, 100, 100]), 200);
        assert_eq!(object_bytes(geometry(4, 2), vec![100; 3]), 0);
    }

    #[test]
    fn disks_on_one_device_of_one_machine_share_its_space() {
        let node = |node, address: &str| NodeLine { node, address: address.to_owned(), ..NodeLine::default() };
        let nodes = [node(1, "10.0.0.1:1"), node(2, "10.0.0.1:2"), node(3, "10.0.0.3:1")];
        let disk =
            |node| DiskLine { disk: node, node, device: "8:0".to_owned(), free_bytes: 100, ..DiskLine::default() };
        assert_eq!(shares(&nodes, &[&disk(1), &disk(2), &disk(3)], free_of_device), [50, 50, 100]);
    }

    #[test]
    fn the_size_of_a_pool_includes_the_data_of_all_its_datasets() {
        let disk = |capacity_bytes| DiskLine { capacity_bytes, free_bytes: 10, used_bytes: 30, ..DiskLine::default() };
        assert_eq!(size_of_device(&[&disk(40), &disk(40), &disk(40)]), 100);
        assert_eq!(size_of_device(&[&disk(200), &disk(200), &disk(200)]), 200, "folders of one file system");
        assert_eq!(size_of_device(&[&disk(25)]), 25, "compressed data");
    }
}
