//! Fits the segments and the reserve of a disk to the size of its device.

use std::io;
use std::sync::Arc;

use cairn_journal::JournalOptions;
use cairn_runtime::disk::Disk;
use cairn_runtime::{boxed, kv};
use cairn_types::{DiskId, MIB};

use crate::lead::payload_is_good;
use crate::limits::{SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_DEFAULT_MIN, SEGMENTS_PER_DEVICE_MIN};
use crate::store::StoreOptions;

impl StoreOptions {
    /// Returns the default settings for the disk in `directory`. A small device gets smaller segments and reserves.
    #[boxed]
    pub async fn fitting(disk: DiskId, directory: &dyn Disk) -> io::Result<Self> {
        let device_bytes = directory.space().await?.total_bytes;
        let mut segment_bytes = (device_bytes / SEGMENTS_PER_DEVICE_MIN).max(SEGMENT_BYTES_DEFAULT_MIN);
        if segment_bytes < SEGMENT_BYTES_DEFAULT {
            // The reserve follows the size of a segment, and must be enough to compact the existing segments too.
            segment_bytes = segment_bytes.max(largest_segment_bytes(directory).await?);
        }
        Ok(Self {
            segment_bytes: segment_bytes.min(SEGMENT_BYTES_DEFAULT).next_multiple_of(MIB),
            index_reserve_bytes: kv::reserve_bytes(device_bytes),
            ..Self::new(disk)
        })
    }
}

async fn largest_segment_bytes(directory: &dyn Disk) -> io::Result<u64> {
    let (folder, mut largest) = (JournalOptions::for_segments(Arc::new(payload_is_good)).folder, 0);
    for name in directory.list(&folder).await? {
        largest = largest.max(directory.open(&format!("{folder}/{name}")).await?.len().await?);
    }
    Ok(largest)
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim::{SimDisk, SimWorld};
    use cairn_types::GIB;

    use super::{DiskId, MIB, StoreOptions};

    /// Returns the size of a segment and the reserve for the index, in MiB.
    async fn sizes(disk: &SimDisk, device_bytes: u64) -> (u64, u64) {
        disk.set_capacity(device_bytes);
        let options = StoreOptions::fitting(DiskId(1), disk.mount().as_ref()).await.unwrap();
        (options.segment_bytes / MIB, options.index_reserve_bytes / MIB)
    }

    #[test]
    fn a_small_device_gets_small_segments_unless_it_has_large_ones() {
        SimWorld::run(1, |_| async {
            let disk = SimDisk::new("disk", 1);
            assert_eq!(sizes(&disk, 256 * MIB).await, (32, 64));
            assert_eq!(sizes(&disk, 4 * GIB).await, (128, 256));
            assert_eq!(sizes(&disk, 4_000 * GIB).await, (1_024, 256));
            disk.mount().create("segments/0000000000000001.journal", 700 * MIB - 4_096).await.unwrap();
            assert_eq!(sizes(&disk, 4 * GIB).await, (700, 256));
        });
    }
}
