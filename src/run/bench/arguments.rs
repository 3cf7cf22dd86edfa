//! The arguments of `cairn bench`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::keys::FOLDERS;
use crate::lifecycle::Part;
use crate::limits::{DIFFERENCES, RUN_TIME_MAX};
use crate::load::Workload;
use crate::payload::PayloadSigning;
use crate::server_use::MetricsAddress;
use crate::size::ByteSize;
use crate::target::Endpoint;

/// Measure an S3 server.
#[derive(Args)]
pub struct BenchArguments {
    /// What to measure.
    #[command(subcommand)]
    pub(crate) command: BenchCommand,
}

/// The subcommands of `cairn bench`.
#[derive(Subcommand)]
pub(crate) enum BenchCommand {
    /// Run one workload against any S3 endpoint. The secret key is read from AWS_SECRET_ACCESS_KEY.
    Run(Box<RunArguments>),
    /// Start a server on six directories and measure the standard table.
    Table(TableArguments),
    /// Start a server, take disks away and add one, and measure how it heals.
    Healing(HealingArguments),
    /// Start two servers, link them as regions, and measure replication between them.
    Replication(ReplicationArguments),
    /// Measure the cost of lifecycle rules: the walk, an expiration, and a move to a tier.
    Lifecycle(LifecycleArguments),
    /// Measure the cost of access logs.
    Logs(IdentityArguments),
    /// Measure the CPU time and the memory of S3 Select over CSV, and compare the time with DuckDB.
    Select(SelectArguments),
    /// Measure the cost and the precision of rate limits, and the latency beside a flooding account.
    Tenants(TenantsArguments),
    /// Measure how long a stop, a failover, a revocation and a renewal take.
    Delays(DelaysArguments),
    /// Measure the cost of a GET on the website port.
    Website(IdentityArguments),
    /// Measure the cost of the OSS dialect and of thumbnails. Needs vips and vipsthumbnail.
    Oss(IdentityArguments),
    /// Measure the same loads with and without TLS, for S3 and between processes.
    Tls(TlsArguments),
    /// Measure the cost of session tokens, groups and transit keys.
    Identity(IdentityArguments),
    /// Measure the cost, the lag and the backlog of events.
    Events(EventsArguments),
    /// Measure the best rates of this machine's cores and disk.
    Floor(FloorArguments),
}

/// Run one workload against any S3 endpoint. The secret key is read from `AWS_SECRET_ACCESS_KEY`, because everybody on
/// the machine can see a command's arguments.
#[derive(Args)]
pub(crate) struct RunArguments {
    /// The endpoint, such as http://127.0.0.1:9000.
    #[arg(long, env = "CAIRN_BENCH_ENDPOINT", default_value = "http://127.0.0.1:9000")]
    pub(crate) endpoint: Endpoint,
    /// PEM file of the authorities to trust for an endpoint with HTTPS. By default, those of the system.
    #[arg(long)]
    pub(crate) ca_file: Option<PathBuf>,
    /// The bucket. Created if it does not exist.
    #[arg(long, env = "CAIRN_BENCH_BUCKET", default_value = "benchmark")]
    pub(crate) bucket: String,
    /// The region to sign requests for.
    #[arg(long, env = "AWS_REGION", default_value = "us-east-1")]
    pub(crate) region: String,
    /// The access key.
    #[arg(long, env = "AWS_ACCESS_KEY_ID")]
    pub(crate) access_key: String,
    /// The secret key. Kept for the scripts of an earlier release.
    #[arg(long, hide = true)]
    pub(crate) secret_key: Option<String>,
    /// The kind of operations to send.
    #[arg(long, value_enum, default_value = "put")]
    pub(crate) workload: Workload,
    /// Bytes of each object.
    #[arg(long, default_value = "4KiB")]
    pub(crate) size: ByteSize,
    /// Number of objects to store in advance, for workloads that read, list or delete.
    #[arg(long, default_value_t = 10_000)]
    pub(crate) objects: u64,
    /// First part of every key. By default, each run has its own.
    #[arg(long, value_parser = prefix)]
    pub(crate) prefix: Option<String>,
    /// Number of folders below the prefix, over which the keys are spread.
    #[arg(long, default_value_t = FOLDERS, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) folders: u64,
    /// Store nothing in advance: an earlier run has put the objects under this prefix.
    #[arg(long, requires = "prefix")]
    pub(crate) stored: bool,
    /// Number of connections. Each has one request in flight.
    #[arg(long, default_value_t = 16)]
    pub(crate) connections: usize,
    /// Number of threads of this client.
    #[arg(long, default_value_t = 1)]
    pub(crate) threads: usize,
    /// Seconds to run.
    #[arg(long, default_value = "15", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Stop after this many operations, even if time is left.
    #[arg(long, conflicts_with = "rate", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) operations: Option<u64>,
    /// Start this many operations per second, however slow the server is (open loop). Latencies then count from the
    /// moment at which an operation was due.
    #[arg(long)]
    pub(crate) rate: Option<f64>,
    /// The way in which request bodies are signed.
    #[arg(long, value_enum, default_value = "chunked")]
    pub(crate) payload: PayloadSigning,
    /// Process id of the server, to report its CPU time, memory and writes.
    #[arg(long)]
    pub(crate) pid: Option<u32>,
    /// Address of the server's metrics, such as http://127.0.0.1:9002/metrics, to report its disk syncs.
    #[arg(long)]
    pub(crate) metrics_url: Option<MetricsAddress>,
    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
}

/// Start a server on six directories and measure the standard table.
#[derive(Args)]
pub(crate) struct TableArguments {
    /// Directory in which the server's data is created and then removed. Use a real disk: syncs of a file system in
    /// memory mean nothing.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The server's binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Seconds for each row.
    #[arg(long, default_value = "10", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Number of keys to list.
    #[arg(long, default_value_t = 100_000)]
    pub(crate) list_keys: u64,
    /// Show only the rows whose name contains this text. Hidden rows still run if they create objects.
    #[arg(long)]
    pub(crate) only: Option<String>,
    /// The way in which request bodies are signed.
    #[arg(long, value_enum, default_value = "chunked")]
    pub(crate) payload: PayloadSigning,
    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
}

/// Measure the best rates of this machine's cores and disk.
#[derive(Args)]
pub(crate) struct FloorArguments {
    /// Directory on the disk to measure.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// Seconds for each measurement.
    #[arg(long, default_value = "2", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Print the CPU seconds that hashes, the cipher, sockets and the disk cost, as JSON, instead of the rates.
    #[arg(long)]
    pub(crate) cpu: bool,
}

/// Start a server, take disks away and add one, and measure how it heals.
#[derive(Args)]
pub(crate) struct HealingArguments {
    /// Directory in which the server's data is created and then removed. Use a real disk with 40 GiB free.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The server's binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Number of objects of 4 MiB to store first. A rebuild must take at least 15 s, or the predicted remaining time
    /// cannot be checked.
    #[arg(long, default_value_t = 3_500)]
    pub(crate) objects: u64,
}

/// Start two servers, link them as regions, and measure replication between them.
#[derive(Args)]
pub(crate) struct ReplicationArguments {
    /// Directory in which the servers' data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The servers' binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Time limit for each load, in seconds. The limit on the number of objects grows in proportion.
    #[arg(long, default_value = "10", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Number of versions that the row "verify" compares.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(DIFFERENCES..))]
    pub(crate) versions: u64,
    /// Measure only the rows whose name contains one of these texts, such as feed,backlog,lag.
    #[arg(long, value_delimiter = ',')]
    pub(crate) only: Vec<String>,
}

/// Measure the CPU time and the memory of S3 Select over CSV, and compare the time with DuckDB.
#[derive(Args)]
pub(crate) struct SelectArguments {
    /// Directory in which the server's data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The server's binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Size of the CSV file.
    #[arg(long, default_value_t = 1_024, value_parser = clap::value_parser!(u16).range(16..=4_096))]
    pub(crate) mebibytes: u16,
    /// A Python that has the package duckdb.
    #[arg(long, default_value = "python3")]
    pub(crate) python: PathBuf,
}

/// Measure the cost and the precision of rate limits, and the latency beside a flooding account.
#[derive(Args)]
pub(crate) struct TenantsArguments {
    /// Directory in which the servers' data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The servers' binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Seconds for each measurement.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
}

/// Measure how long a stop, a failover, a revocation and a renewal take.
#[derive(Args)]
pub(crate) struct DelaysArguments {
    /// Directory in which the servers' data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The servers' binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
}

/// Measure the same loads with and without TLS, for S3 and between processes.
#[derive(Args)]
pub(crate) struct TlsArguments {
    /// Directory in which the servers' data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The server's binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// A binary that was built with the cargo feature `measure-without-tls`, and so has no TLS between processes.
    #[arg(long)]
    pub(crate) binary_without_tls: PathBuf,
    /// Seconds for each of the 16 rows.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seconds: u64,
}

#[derive(Args)]
pub(crate) struct EventsArguments {
    #[command(flatten)]
    pub(crate) comparison: IdentityArguments,
    /// Waiting events while the memory is measured.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..))]
    pub(crate) backlog: u64,
}

/// Measure the cost of session tokens, groups and transit keys.
#[derive(Args)]
pub(crate) struct IdentityArguments {
    /// Directory in which the server's data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The server's binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Seconds for each side of a comparison.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seconds: u64,
}

/// Measure the cost of lifecycle rules: the walk, an expiration, and a move to a tier.
#[derive(Args)]
pub(crate) struct LifecycleArguments {
    /// Directory in which the servers' data is created and then removed. Use a real disk.
    #[arg(long)]
    pub(crate) dir: PathBuf,
    /// The servers' binary. By default, the running one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Seconds of load for each side of the rows "put" and "latency".
    #[arg(long, default_value = "20", value_parser = seconds)]
    pub(crate) seconds: Duration,
    /// Number of versions to walk. A tenth as many expire.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..))]
    pub(crate) versions: u64,
    /// Size of each of the 16 objects that move to a tier.
    #[arg(long, default_value = "64MiB")]
    pub(crate) tier_object: ByteSize,
    /// Measure only these rows, such as walk,memory.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(crate) only: Vec<Part>,
}

fn seconds(text: &str) -> Result<Duration, String> {
    let time = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.filter(|time| !time.is_zero() && *time <= RUN_TIME_MAX)
        .ok_or_else(|| format!("give a number that is greater than 0 and at most {}", RUN_TIME_MAX.as_secs()))
}

/// Accepts only characters that need no URL encoding, because the client sends keys as they are.
fn prefix(text: &str) -> Result<String, String> {
    let is_plain = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    is_plain.then(|| text.to_owned()).ok_or_else(|| "use only letters, digits and -".to_owned())
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command};

    use super::BenchArguments;

    #[test]
    fn a_time_that_cannot_be_waited_for_is_refused() {
        for command in ["run --access-key k", "table --dir d", "floor --dir d", "replication --dir d"] {
            for seconds in ["0.5", "-1", "0", "NaN", "inf", "1e19"] {
                let line = format!("bench {command} --seconds={seconds}");
                let parsed = BenchArguments::augment_args(Command::new("bench")).try_get_matches_from(line.split(' '));
                assert_eq!(parsed.is_ok(), seconds == "0.5", "{line}");
            }
        }
    }

    #[test]
    fn run_refuses_options_that_cannot_work() {
        for (options, is_valid) in [
            ("--prefix a-1 --stored --operations 5", true),
            ("--stored", false),
            ("--prefix a?b", false),
            ("--operations 0", false),
            ("--folders 16", true),
            ("--folders 0", false),
            ("--operations 5 --rate 1", false),
        ] {
            let line = format!("bench run --access-key k {options}");
            let parsed = BenchArguments::augment_args(Command::new("bench")).try_get_matches_from(line.split(' '));
            assert_eq!(parsed.is_ok(), is_valid, "{line}");
        }
    }

    #[test]
    fn delays_needs_a_directory_and_may_take_a_binary() {
        for (options, is_valid) in [("--dir d", true), ("--dir d --binary b", true), ("--binary b", false)] {
            let line = format!("bench delays {options}");
            let parsed = BenchArguments::augment_args(Command::new("bench")).try_get_matches_from(line.split(' '));
            assert_eq!(parsed.is_ok(), is_valid, "{line}");
        }
    }
}
