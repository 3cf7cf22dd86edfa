//! Measures the CPU time of the work that no S3 server can avoid: hashes, parity, the cipher, sockets and the disk.
//! `docs/internals/benchmarks.md` says how these costs add up to the floor of one request.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::Serialize;

use super::disk::Disk;
use super::{cores, sockets};

/// CPU seconds, user and system, for one unit of each kind of work.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(crate) struct CpuCosts {
    /// MD5 of one stream or of several side by side, whichever is cheaper.
    md5_per_byte: f64,
    /// SHA-256 by the cheaper of two libraries.
    sha256_per_byte: f64,
    /// Reed–Solomon in geometry 4+2, counted in bytes of input.
    reed_solomon_per_byte: f64,
    /// AES-128-GCM at one end of a connection.
    aes_gcm_per_byte: f64,
    /// Sending over TCP on loopback, in large pieces.
    send_per_byte: f64,
    receive_per_byte: f64,
    /// One end's share of a small request and its answer over TCP on loopback.
    exchange: f64,
    /// Writing to the disk in pieces of 1 MiB, around the page cache if possible.
    write_per_byte: f64,
    read_per_byte: f64,
    /// One write of 4 KiB and its sync.
    synced_write: f64,
}

/// Measures each cost for about `time`. Removes the temporary files from `directory` afterwards.
pub(crate) fn measure_cpu_costs(directory: &Path, time: Duration) -> Result<CpuCosts> {
    let files = tempfile::tempdir_in(directory)?;
    let disk = Disk::probe(files.path())?.cpu_costs(time)?;
    let stream = sockets::stream(time)?;
    Ok(CpuCosts {
        md5_per_byte: per_byte(|| Ok(cores::md5(time)))?.min(per_byte(|| Ok(cores::md5_lanes(time)))?),
        sha256_per_byte: per_byte(|| Ok(cores::sha256(time)))?.min(per_byte(|| Ok(cores::sha256_of_ring(time)))?),
        reed_solomon_per_byte: per_byte(|| cores::reed_solomon(time))?,
        aes_gcm_per_byte: per_byte(|| Ok(cores::aes_gcm(time)))?,
        send_per_byte: stream.send_per_byte,
        receive_per_byte: stream.receive_per_byte,
        exchange: sockets::exchange(time)?,
        write_per_byte: disk.write_per_byte,
        read_per_byte: disk.read_per_byte,
        synced_write: disk.synced_write,
    })
}

/// Turns a measurement of GB/s into CPU seconds for each byte. Leaves out the time in which others had the core.
fn per_byte(gb_per_second: impl FnOnce() -> Result<f64>) -> Result<f64> {
    let (start, before) = (Instant::now(), thread_seconds()?);
    let rate = gb_per_second()?;
    let share_of_core = (thread_seconds()? - before) / start.elapsed().as_secs_f64();
    Ok(share_of_core / (rate * 1e9))
}

/// Repeats `step` for `time`, and returns the CPU seconds of this thread for one step. `step` gets its number.
pub(super) fn per_step(time: Duration, mut step: impl FnMut(u64) -> std::io::Result<()>) -> Result<f64> {
    let (start, before) = (Instant::now(), thread_seconds()?);
    let mut steps = 0;
    while steps == 0 || start.elapsed() < time {
        step(steps)?;
        steps += 1;
    }
    Ok((thread_seconds()? - before) / steps as f64)
}

/// Returns the CPU seconds that this thread has used. The times in `stat` count in steps of 10 ms, which is too coarse.
pub(super) fn thread_seconds() -> Result<f64> {
    const PATH: &str = "/proc/thread-self/schedstat";
    // The kernel updates the counter of a running thread only when its scheduler runs.
    thread::yield_now();
    let text = fs::read_to_string(PATH).with_context(|| format!("could not read {PATH}"))?;
    let nanoseconds = text.split_whitespace().next().and_then(|word| word.parse::<u64>().ok());
    Ok(nanoseconds.with_context(|| format!("{PATH} has no CPU time"))? as f64 / 1e9)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_costs_are_measured_and_temporary_files_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let costs = serde_json::to_value(measure_cpu_costs(directory.path(), Duration::from_millis(20)).unwrap());
        for (name, cost) in costs.unwrap().as_object().unwrap() {
            assert!(cost.as_f64().is_some_and(|seconds| seconds > 0.0), "{name}: {cost}");
        }
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    }
}
