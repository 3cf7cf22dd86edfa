//! Measures the CPU time, memory and disk writes that a benchmark causes in the server. Reads `/proc` and the server's
//! metrics before and after each measurement.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde::Serialize;

use crate::connection::{BodyHandling, Connection};
use crate::limits::REQUEST_TIMEOUT;
use crate::pieces::Pieces;
use crate::target::Endpoint;

const SYNCS: &str = "cairn_disk_syncs_total";
const WRITTEN: &str = "cairn_disk_written_bytes_total";
const COPIED: &str = "cairn_copied_bytes_total";
const ROUNDS: &str = "cairn_metadata_read_rounds_total";

/// Reads the resource usage of a server.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerProbe {
    /// Process id, if the server runs on this machine.
    pub(crate) pid: Option<u32>,
    /// Address of the server's metrics.
    pub(crate) metrics: Option<MetricsAddress>,
}

/// The address of a metrics page: `http://host:port/path`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MetricsAddress {
    endpoint: Endpoint,
    path: String,
}

/// The server's counters at one moment. A value that cannot be read is `None`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub(crate) struct ServerSnapshot {
    /// User and system time of all threads in seconds, including threads that have ended.
    pub(crate) cpu_seconds: Option<f64>,
    /// Resident memory in bytes.
    pub(crate) resident_bytes: Option<u64>,
    /// Largest amount of resident memory so far, in bytes.
    pub(crate) peak_bytes: Option<u64>,
    /// Bytes that the process caused the kernel to write to storage.
    pub(crate) kernel_written_bytes: Option<u64>,
    /// Disk syncs, according to the server's metrics.
    pub(crate) syncs: Option<f64>,
    /// Bytes written to disks, according to the server's metrics.
    pub(crate) written_bytes: Option<f64>,
    /// Bytes of payloads and commands that the server copied before writing them to disks.
    pub(crate) copied_bytes: Option<f64>,
    /// Number of Raft heartbeat rounds for read requests. In a round, a shard's leader checks that it still leads.
    pub(crate) read_rounds: Option<f64>,
}

/// The resources that a server used between two snapshots.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub(crate) struct ServerUse {
    pub(crate) cpu_seconds: Option<f64>,
    /// Bytes written. Taken from the kernel's counter if available, otherwise from the server's metrics.
    pub(crate) written_bytes: Option<f64>,
    /// Disk syncs.
    pub(crate) syncs: Option<f64>,
    /// Bytes of payloads and commands that the server copied before writing them to disks.
    pub(crate) copied_bytes: Option<f64>,
    /// Number of Raft heartbeat rounds for read requests.
    pub(crate) read_rounds: Option<f64>,
    /// Resident memory at the end, in bytes.
    pub(crate) resident_bytes: Option<u64>,
    /// Largest amount of resident memory so far, in bytes.
    pub(crate) peak_bytes: Option<u64>,
}

impl std::str::FromStr for MetricsAddress {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let after_scheme = text.find("://").map_or(0, |at| at + 3);
        let (authority, path) = match text[after_scheme..].find('/') {
            Some(at) => text.split_at(after_scheme + at),
            None => (text, "/metrics"),
        };
        Ok(Self { endpoint: authority.parse()?, path: path.to_owned() })
    }
}

impl ServerProbe {
    /// Resets the server's peak memory counter, so that each row of the benchmark's table shows its own peak. If the
    /// kernel refuses the reset, the row shows the peak since the server started, which may be higher.
    pub(crate) fn reset_peak(&self) {
        if let Some(pid) = self.pid {
            // Writing "5" resets the high-water mark of resident memory.
            let _ = fs::write(format!("/proc/{pid}/clear_refs"), "5");
        }
    }

    /// Reads all counters that are available.
    pub(crate) fn snapshot(&self) -> Result<ServerSnapshot> {
        let mut snapshot = ServerSnapshot::default();
        if let Some(pid) = self.pid {
            snapshot.read_process(pid)?;
        }
        if let Some(address) = &self.metrics {
            let page = http_get(&address.endpoint, &address.path)?;
            snapshot.syncs = counter(&page, SYNCS);
            snapshot.written_bytes = counter(&page, WRITTEN);
            snapshot.copied_bytes = counter(&page, COPIED);
            snapshot.read_rounds = counter(&page, ROUNDS);
        }
        Ok(snapshot)
    }
}

impl ServerSnapshot {
    fn read_process(&mut self, pid: u32) -> Result<()> {
        let read = |file: &str| {
            let path = format!("/proc/{pid}/{file}");
            fs::read_to_string(&path).with_context(|| format!("could not read {path}"))
        };
        self.cpu_seconds = Some(cpu_seconds(&read("stat")?)?);
        let status = read("status")?;
        self.resident_bytes = kib_field(&status, "VmRSS:");
        self.peak_bytes = kib_field(&status, "VmHWM:");
        // Only the owner of the process may read this file. If the read fails, the method `since` uses the counter from
        // the server's metrics instead.
        self.kernel_written_bytes = read("io").ok().and_then(|io| field(&io, "write_bytes:"));
        Ok(())
    }

    /// Returns the resources that the process used between the snapshot `earlier` and this one.
    pub(crate) fn since(&self, earlier: &Self) -> ServerUse {
        let difference = |now: Option<f64>, before: Option<f64>| Some(now? - before?);
        let as_float = |bytes: Option<u64>| bytes.map(|bytes| bytes as f64);
        let by_kernel = difference(as_float(self.kernel_written_bytes), as_float(earlier.kernel_written_bytes));
        ServerUse {
            cpu_seconds: difference(self.cpu_seconds, earlier.cpu_seconds),
            written_bytes: by_kernel.or_else(|| difference(self.written_bytes, earlier.written_bytes)),
            syncs: difference(self.syncs, earlier.syncs),
            copied_bytes: difference(self.copied_bytes, earlier.copied_bytes),
            read_rounds: difference(self.read_rounds, earlier.read_rounds),
            resident_bytes: self.resident_bytes,
            peak_bytes: self.peak_bytes,
        }
    }
}

/// Returns the CPU time in seconds from `/proc/<pid>/stat`: the sum of `utime` and `stime`, fields 14 and 15. The
/// process name (field 2) may contain spaces and parentheses, so the fields are counted from the last `)`.
fn cpu_seconds(stat: &str) -> Result<f64> {
    let (_, after_name) = stat.rsplit_once(')').context("/proc/<pid>/stat has no process name in parentheses")?;
    let mut times = after_name.split_whitespace().skip(11).take(2).map(str::parse::<u64>);
    let (Some(Ok(user)), Some(Ok(system))) = (times.next(), times.next()) else {
        bail!("/proc/<pid>/stat has no CPU times");
    };
    Ok((user + system) as f64 / rustix::param::clock_ticks_per_second() as f64)
}

fn field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}

fn kib_field(text: &str, name: &str) -> Option<u64> {
    field(text, name).map(|kib| kib * 1_024)
}

/// Returns the sum of a counter over all of its labels, from a page in Prometheus text format.
fn counter(page: &str, name: &str) -> Option<f64> {
    let values = page.lines().filter_map(|line| {
        let rest = line.strip_prefix(name).filter(|rest| rest.starts_with([' ', '{']))?;
        rest.rsplit_once(' ')?.1.parse::<f64>().ok()
    });
    values.reduce(|sum, value| sum + value)
}

/// Sends an unsigned GET request. A status other than 200 is an error.
pub(crate) fn http_get(endpoint: &Endpoint, path: &str) -> Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    std::thread::scope(|scope| {
        // Create the timeout inside the async block, because a tokio timer can only be created within a runtime.
        let answered = async { tokio::time::timeout(REQUEST_TIMEOUT, get(endpoint, path)).await };
        let asked = scope.spawn(|| runtime.block_on(answered));
        asked
            .join()
            .map_err(|_| anyhow::anyhow!("a thread of the client panicked"))?
            .context("the server did not answer in time")?
    })
}

async fn get(endpoint: &Endpoint, path: &str) -> Result<String> {
    let mut request = Pieces::default();
    let head = format!("GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", endpoint.host_header());
    request.push(head.into());
    let answer = Connection::new(endpoint).exchange(request, BodyHandling::Keep).await?;
    if answer.status != 200 {
        bail!("{path} answered with status {}", answer.status);
    }
    Ok(String::from_utf8_lossy(&answer.body).into_owned())
}

/// Waits until `ready` returns true, but at most for `limit`.
pub(crate) fn wait_until(limit: Duration, mut ready: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = std::time::Instant::now();
    while !ready()? {
        if start.elapsed() > limit {
            bail!("gave up after {} s", limit.as_secs());
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_parsed_even_if_the_process_name_contains_parentheses() {
        let stat = "7 (a) b) (c) S 1 7 7 0 -1 4194560 1 2 3 4 250 150 0 0 20 0 1 0 100";
        let seconds = cpu_seconds(stat).unwrap();
        assert!((seconds - 400.0 / rustix::param::clock_ticks_per_second() as f64).abs() < 1e-9);
        assert!(cpu_seconds("no name").is_err());
    }

    #[test]
    fn a_counter_is_matched_by_exact_name_and_summed_over_its_labels() {
        let page = "# TYPE cairn_disk_syncs_total counter\ncairn_disk_syncs_total{disk=\"a b\"} 3\ncairn_disk_syncs_total{disk=\"c\"} 4\n\
                    cairn_disk_syncs_total_other 100\n";
        assert_eq!(counter(page, SYNCS), Some(7.0));
        assert_eq!(counter(page, WRITTEN), None);
    }

    #[test]
    fn the_counters_of_this_process_can_be_read() {
        let probe = ServerProbe { pid: Some(std::process::id()), metrics: None };
        let before = probe.snapshot().unwrap();
        let after = probe.snapshot().unwrap();
        let used = after.since(&before);
        assert!(used.cpu_seconds.unwrap() >= 0.0);
        assert!(used.peak_bytes.unwrap() >= used.resident_bytes.unwrap() / 2);
        assert_eq!(used.syncs, None);
    }

    #[test]
    fn the_probe_reads_counters_from_a_metrics_page() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address: MetricsAddress = format!("http://{}/metrics", listener.local_addr().unwrap()).parse().unwrap();
        let server = std::thread::spawn(move || {
            use std::io::{Read, Write};
            let (mut stream, _) = listener.accept().unwrap();
            let mut head = Vec::new();
            let mut byte = [0];
            while !head.ends_with(b"\r\n\r\n") {
                stream.read_exact(&mut byte).unwrap();
                head.push(byte[0]);
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 26\r\n\r\ncairn_disk_syncs_total 12\n\n").unwrap();
        });
        let probe = ServerProbe { pid: None, metrics: Some(address) };
        assert_eq!(probe.snapshot().unwrap().syncs, Some(12.0));
        server.join().unwrap();
    }

    #[test]
    fn a_process_that_is_gone_is_an_error() {
        assert!(ServerProbe { pid: Some(u32::MAX), metrics: None }.snapshot().is_err());
    }

    #[test]
    fn metrics_are_at_the_usual_path_unless_the_address_has_another() {
        let address: MetricsAddress = "http://127.0.0.1:9002".parse().unwrap();
        assert_eq!(address.path, "/metrics");
        let address: MetricsAddress = "http://127.0.0.1:9002/m/x".parse().unwrap();
        assert_eq!((address.path.as_str(), address.endpoint.address().as_str()), ("/m/x", "127.0.0.1:9002"));
    }
}
