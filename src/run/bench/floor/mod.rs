//! Measures the peak rates of the machine's CPU and disk (the "floor": no server can do the same work in less time).
//! The benchmarks print these rates, so that each result can be compared with the hardware's limits.

mod cores;
mod cpu;
mod disk;
mod sockets;

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use serde::Serialize;

pub(crate) use cores::aes_gcm;
pub(crate) use cpu::measure_cpu_costs;

/// Duration of the measurement of each peak rate.
pub(crate) const FLOOR_TIME: Duration = Duration::from_secs(2);

/// The peak rates of the machine. CPU rates are for one core. 1 GB is 10^9 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct Floor {
    /// MD5 of one stream.
    pub(crate) md5_gb_per_second: f64,
    pub(crate) sha256_gb_per_second: f64,
    /// Reed–Solomon in geometry 4+2 with cells of 64 KiB, counted in bytes of input.
    pub(crate) reed_solomon_gb_per_second: f64,
    /// Sequential writes of 1 MiB that overwrite an existing file, with one sync at the end.
    pub(crate) write_gb_per_second: f64,
    /// Writes of 4 KiB by one writer, each followed by a sync.
    pub(crate) synced_writes_per_second_1: f64,
    /// Writes of 4 KiB by 16 writers together. Each writer has its own file and syncs after every write.
    pub(crate) synced_writes_per_second_16: f64,
    /// Whether the file system supports direct I/O. If not, the writes went through the page cache.
    pub(crate) is_direct: bool,
}

/// Runs the six measurements, each for about `time`. Removes the temporary files from `directory` afterwards.
pub(crate) fn measure_floor(directory: &Path, time: Duration) -> Result<Floor> {
    let files = tempfile::tempdir_in(directory)?;
    let disk = disk::Disk::probe(files.path())?;
    Ok(Floor {
        md5_gb_per_second: cores::md5(time),
        sha256_gb_per_second: cores::sha256(time / 2).max(cores::sha256_of_ring(time / 2)),
        reed_solomon_gb_per_second: cores::reed_solomon(time)?,
        write_gb_per_second: disk.sequential(time)?,
        synced_writes_per_second_1: disk.synced(1, time)?,
        synced_writes_per_second_16: disk.synced(16, time)?,
        is_direct: disk.is_direct(),
    })
}

impl Floor {
    /// Returns the rates as text.
    pub(crate) fn render(&self) -> String {
        let how = if self.is_direct { "direct" } else { "buffered: no direct I/O here" };
        format!(
            "machine floor, per core: MD5 {:.2} GB/s, SHA-256 {:.2} GB/s, Reed-Solomon 4+2 {:.1} GB/s\n\
             machine floor, disk ({how}): sequential writes {:.2} GB/s, synced 4 KiB writes {:.0}/s by 1 writer, {:.0}/s by 16\n",
            self.md5_gb_per_second,
            self.sha256_gb_per_second,
            self.reed_solomon_gb_per_second,
            self.write_gb_per_second,
            self.synced_writes_per_second_1,
            self.synced_writes_per_second_16,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_peak_rates_are_measured_and_temporary_files_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let floor = measure_floor(directory.path(), Duration::from_millis(20)).unwrap();
        let rates = [
            floor.md5_gb_per_second,
            floor.sha256_gb_per_second,
            floor.reed_solomon_gb_per_second,
            floor.write_gb_per_second,
            floor.synced_writes_per_second_1,
            floor.synced_writes_per_second_16,
        ];
        assert!(rates.iter().all(|rate| *rate > 0.0), "{floor:?}");
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    }
}
