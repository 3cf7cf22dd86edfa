//! Turns a figure into samples, with the labels of one of MinIO's editions.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_admin_listener::DiskLine;
use cairn_gateway::BucketTraffic;
use cairn_runtime::Instant;
use cairn_telemetry::metrics::Page;

use super::names::{Answers, Cluster, Direction, Drive, Edition, Figure, Process, State, Stored, api_name};
use super::survey::{Amounts, Health, Usage, raw_bytes};
use crate::minio_pages::is_online;
use crate::status::{free_of_device, size_of_device};

/// The bounds that MinIO's histograms share with Cairn's, in Cairn's spelling and in MinIO's.
const BOUNDS: [(&str, &str); 7] = [
    ("0.05", "0.050"),
    ("0.1", "0.100"),
    ("0.5", "0.500"),
    ("1", "1.000"),
    ("5", "5.000"),
    ("10", "10.000"),
    ("+Inf", "+Inf"),
];

pub(super) struct Sample {
    pub(super) labels: BTreeMap<&'static str, String>,
    pub(super) value: f64,
}

impl Sample {
    fn of(value: f64) -> Self {
        Self { labels: BTreeMap::new(), value }
    }

    fn with(mut self, label: &'static str, value: impl ToString) -> Self {
        self.labels.insert(label, value.to_string());
        self
    }

    fn on(self, server: Option<&str>) -> Self {
        server.into_iter().fold(self, |sample, server| sample.with("server", server))
    }
}

pub(super) struct Facts {
    pub(super) edition: Edition,
    pub(super) now: Instant,
    /// Cairn's own metrics of this process.
    pub(super) process: Page,
    pub(super) health: Option<Arc<Health>>,
    pub(super) usage: Option<Arc<Usage>>,
    pub(super) traffic: Vec<(String, BucketTraffic)>,
}

impl Facts {
    pub(super) fn samples(&self, figure: Figure) -> Vec<Sample> {
        let one = |value: Option<f64>| value.map(Sample::of).into_iter().collect();
        let usage = self.usage.as_deref();
        match figure {
            Figure::Cluster(figure) => self.of_cluster(figure).into_iter().collect(),
            Figure::Drives(state) => self.drive_counts(state),
            Figure::Drive(figure) => self.of_drives(figure),
            Figure::Total(stored) => one(usage.and_then(|usage| amount(&usage.total, stored))),
            Figure::Bucket(stored) => {
                let buckets = usage.iter().flat_map(|usage| &usage.buckets);
                buckets.filter_map(|(name, all)| Some(Sample::of(amount(all, stored)?).with("bucket", name))).collect()
            }
            Figure::UsageAge(per_second) => {
                one(usage.map(|usage| (self.now - usage.counted).as_secs_f64() * per_second))
            }
            Figure::Requests(answers) => self.requests(answers),
            Figure::InFlight => self.by_api(self.process.sums("cairn_s3_requests_in_flight", "operation")),
            Figure::Cancelled => self.by_api(self.process.sums("cairn_s3_incomplete_answers_total", "operation")),
            Figure::FirstByte => self.first_bytes(),
            Figure::Bytes(direction) => {
                let name = direction.choose("cairn_s3_received_bytes_total", "cairn_s3_sent_bytes_total");
                let samples = self.by_api(self.process.sums(name, "operation"));
                vec![self.of_s3(Sample::of(samples.iter().fold(0.0, |sum, sample| sum + sample.value)))]
            }
            Figure::BucketRequests(answers) => self.bucket_requests(answers),
            Figure::BucketBytes(direction) => self.bucket_bytes(direction),
            Figure::Process(figure) => one(self.of_process(figure)),
        }
    }

    fn of_cluster(&self, figure: Cluster) -> Option<Sample> {
        let health = self.health.as_ref()?;
        let status = health.status.as_ref();
        let value = match figure {
            Cluster::Health | Cluster::SetHealth => health.takes_writes.into(),
            Cluster::RawTotal => raw_bytes(status?, size_of_device),
            Cluster::RawFree => raw_bytes(status?, free_of_device),
            Cluster::UsableTotal => status?.space.as_ref()?.total_bytes,
            Cluster::UsableFree => status?.space.as_ref()?.free_bytes,
            Cluster::Drives(state) => state.count(status?.disks.iter().map(is_online)),
            Cluster::SetDrives => State::Online.count(status?.disks.iter().map(is_online)),
            // The metadata members inside `cairn server` have no address, and are not processes of their own.
            Cluster::Nodes(state) => {
                state.count(status?.nodes.iter().filter(|node| !node.address.is_empty()).map(|node| node.up))
            }
        };
        let sample = Sample::of(value as f64);
        Some(match (figure, self.edition) {
            (Cluster::SetHealth | Cluster::SetDrives, Edition::V3) => sample.with("pool_id", 0).with("set_id", 0),
            (Cluster::SetHealth | Cluster::SetDrives, _) => sample.with("pool", 0).with("set", 0),
            _ => sample,
        })
    }

    fn drive_counts(&self, state: State) -> Vec<Sample> {
        let servers = self.health.iter().flat_map(|health| health.disks_by_server());
        servers
            .map(|(server, disks)| Sample::of(state.count(disks.into_iter().map(is_online)) as f64).on(server))
            .collect()
    }

    fn of_drives(&self, figure: Drive) -> Vec<Sample> {
        let mut samples = Vec::new();
        for (server, disks) in self.health.iter().flat_map(|health| health.disks_by_server()) {
            for (index, disk) in disks.into_iter().enumerate() {
                let Some(value) = of_drive(disk, figure) else { continue };
                let sample = Sample::of(value as f64).on(server);
                samples.push(match self.edition {
                    // This edition has no label for the server, so the name of the disk must be unique.
                    Edition::V1 => sample.with("disk", [server.unwrap_or_default(), &disk.directory].concat()),
                    Edition::V2 => sample.with("drive", &disk.directory),
                    Edition::V3 => sample
                        .with("drive", &disk.directory)
                        .with("drive_index", index)
                        .with("pool_index", 0)
                        .with("set_index", 0),
                });
            }
        }
        samples
    }

    fn requests(&self, answers: Answers) -> Vec<Sample> {
        let is_counted = |class: &str| match answers {
            Answers::All => true,
            Answers::Errors => class.starts_with(['4', '5']),
            Answers::ClientErrors => class.starts_with('4'),
            Answers::ServerErrors => class.starts_with('5'),
        };
        let mut counts = self.process.sums_where("cairn_s3_requests_total", "operation", "status", &is_counted);
        // As on MinIO, a series begins with its first request.
        counts.retain(|_, count| *count > 0.0);
        self.by_api(counts)
    }

    fn first_bytes(&self) -> Vec<Sample> {
        let below = |(own, theirs): &(&str, &'static str)| {
            let samples = self.by_api(self.process.counts_up_to("cairn_s3_first_byte_seconds", "operation", own));
            samples.into_iter().map(|sample| sample.with("le", theirs)).collect::<Vec<_>>()
        };
        BOUNDS.iter().flat_map(below).collect()
    }

    fn bucket_requests(&self, answers: Answers) -> Vec<Sample> {
        let of_bucket = |(bucket, traffic): &(String, BucketTraffic)| {
            let counts = traffic.requests.iter().map(|(operation, counts)| {
                let count = match answers {
                    Answers::All => counts.all,
                    Answers::Errors => counts.client_errors + counts.server_errors,
                    Answers::ClientErrors => counts.client_errors,
                    Answers::ServerErrors => counts.server_errors,
                };
                ((*operation).to_owned(), count as f64)
            });
            let samples = self.by_api(counts.filter(|(_, count)| *count > 0.0).collect());
            samples.into_iter().map(|sample| sample.with("bucket", bucket)).collect::<Vec<_>>()
        };
        self.traffic.iter().flat_map(of_bucket).collect()
    }

    fn bucket_bytes(&self, direction: Direction) -> Vec<Sample> {
        let of_bucket = |(bucket, traffic): &(String, BucketTraffic)| {
            let bytes = direction.choose(traffic.received_bytes, traffic.sent_bytes);
            self.of_s3(Sample::of(bytes as f64).with("bucket", bucket))
        };
        self.traffic.iter().map(of_bucket).collect()
    }

    /// Labels the values of operations with MinIO's names. Leaves out the calls that are not of S3.
    fn by_api(&self, values: BTreeMap<String, f64>) -> Vec<Sample> {
        let mut sums = BTreeMap::<&str, f64>::new();
        for (api, value) in values.iter().filter_map(|(operation, value)| Some((api_name(operation)?, value))) {
            *sums.entry(api).or_default() += value;
        }
        let labelled = sums.into_iter().map(|(api, value)| match self.edition {
            Edition::V1 | Edition::V2 => Sample::of(value).with("api", api.to_lowercase()),
            Edition::V3 => self.of_s3(Sample::of(value).with("name", api)),
        });
        labelled.collect()
    }

    fn of_s3(&self, sample: Sample) -> Sample {
        if self.edition == Edition::V3 { sample.with("type", "s3") } else { sample }
    }

    fn of_process(&self, figure: Process) -> Option<f64> {
        let only = |name| self.process.sums(name, "").into_values().next();
        let of_files = |name| self.process.sums(name, "limit").remove("open_files");
        match figure {
            Process::CpuSeconds => only("process_cpu_seconds_total"),
            Process::ResidentBytes => only("process_resident_memory_bytes"),
            Process::Start => only("process_start_time_seconds"),
            Process::Uptime => Some(only("cairn_clock_timestamp_seconds")? - only("process_start_time_seconds")?),
            Process::OpenFiles => of_files("cairn_limit_used"),
            Process::FileLimit => of_files("cairn_limit_capacity"),
        }
    }
}

/// Returns `None` for the size of a disk that cannot be reached.
fn of_drive(disk: &DiskLine, figure: Drive) -> Option<u64> {
    // Such a disk keeps its registered capacity and has no free bytes, so it would seem full.
    let is_measured = !matches!(disk.state.as_str(), "down" | "missing" | "failed");
    let total = is_measured.then_some(disk.capacity_bytes);
    match figure {
        Drive::Health => Some(is_online(disk).into()),
        Drive::Total => total,
        Drive::Free => total.map(|_| disk.free_bytes),
        Drive::Used => total.map(|total| total.saturating_sub(disk.free_bytes)),
    }
}

fn amount(amounts: &Amounts, stored: Stored) -> Option<f64> {
    let amount = match stored {
        Stored::Buckets => amounts.buckets,
        Stored::Bytes => amounts.bytes,
        Stored::Objects => amounts.objects,
        // For MinIO, a delete marker is a version.
        Stored::Versions => amounts.versions + amounts.markers,
        Stored::Markers => amounts.markers,
        Stored::Quota => amounts.quota_bytes?,
    };
    Some(amount as f64)
}
