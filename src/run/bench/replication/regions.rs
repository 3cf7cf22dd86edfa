//! Starts the two servers of `cairn bench replication`, links them as regions, and controls the replication of buckets
//! from one (the source) to the other (the destination).

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use cairn_s3::header::parse_iso_date;
use cairn_types::{UnixMillis, VersionId};
use serde::Deserialize;

use crate::connection::HttpAnswer;
use crate::drive::{make_bucket, run_request};
use crate::limits::DELIVERY_TIMEOUT;
use crate::load::Load;
use crate::server_process::ServerProcess;
use crate::target::BenchTarget;

const DISKS: usize = 6;
/// The name by which the source knows the destination.
const DESTINATION: &str = "destination";
/// Pause between two polls of the status. Each poll starts a process, which takes CPU time from the servers.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct Regions {
    pub(crate) source: ServerProcess,
    pub(super) destination: ServerProcess,
}

impl Regions {
    /// Starts two servers below `directory`, and links them.
    pub(crate) fn start(binary: &Path, directory: &Path) -> Result<Self> {
        #[derive(Deserialize)]
        struct Invitation {
            token: String,
        }

        let start = |name| {
            fs::create_dir(directory.join(name))?;
            ServerProcess::start(binary, &directory.join(name), DISKS)
        };
        let (source, destination) = (start("source")?, start(DESTINATION)?);
        let url = |server: &ServerProcess| format!("https://{}", server.target().endpoint.address());
        let invitation = destination.administer(&["region", "invite", "--endpoint", &url(&destination), "--json"])?;
        let Invitation { token } = serde_json::from_str(&invitation)?;
        source.administer(&["region", "join", &token, "--name", DESTINATION, "--endpoint", &url(&source)])?;
        Ok(Self { source, destination })
    }

    /// Creates the bucket `load.name` on the source server, and turns on its replication to the destination.
    pub(crate) fn replicate(&self, load: &Load) -> Result<Route<'_>> {
        let target = |server: &ServerProcess| BenchTarget { bucket: load.name.clone(), ..server.target() };
        let route =
            Route { server: &self.source, source: target(&self.source), destination: target(&self.destination) };
        make_bucket(load, &route.source)?;
        self.source.administer(&["replication", "enable", &load.name, "--to", DESTINATION])?;
        route.wait_in_step()?;
        Ok(route)
    }

    /// Returns the bytes that both servers have written since they started.
    pub(super) fn written_bytes(&self) -> Result<f64> {
        let written = |server: &ServerProcess| -> Result<f64> {
            let now = server.probe()?.snapshot()?;
            let by_kernel = now.kernel_written_bytes.map(|bytes| bytes as f64);
            by_kernel.or(now.written_bytes).context("the bytes that the server wrote are unknown")
        };
        Ok(written(&self.source)? + written(&self.destination)?)
    }
}

/// A bucket of the source, and its copy in the destination.
pub(crate) struct Route<'a> {
    /// The server that holds the source bucket.
    server: &'a ServerProcess,
    pub(crate) source: BenchTarget,
    pub(super) destination: BenchTarget,
}

/// One route in the output of `cairn admin replication status --json`.
#[derive(Debug, Deserialize)]
struct Status {
    state: String,
    reason: Option<String>,
    lag_versions: u64,
}

/// One direction in the output of `cairn admin replication verify --json`.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Compared {
    pub(super) versions: u64,
    pub(super) in_flight: u64,
    pub(super) unequal: u64,
}

/// The time at which a version was written in the source, and the time at which its replica arrived.
pub(crate) struct Arrival {
    pub(crate) written: UnixMillis,
    pub(crate) arrived: UnixMillis,
}

impl Route<'_> {
    pub(super) fn pause(&self) -> Result<()> {
        self.server.administer(&["replication", "pause", &self.source.bucket]).map(drop)
    }

    pub(super) fn resume(&self) -> Result<()> {
        self.server.administer(&["replication", "resume", &self.source.bucket]).map(drop)
    }

    /// Checks that every object of the load still waits to be replicated. This shows that `pause` has worked.
    pub(super) fn expect_waiting(&self, load: &Load) -> Result<()> {
        let (waiting, written) = (self.status()?.lag_versions, load.keys.made());
        ensure!(waiting == written, "{written} versions were written during the pause, but {waiting} are waiting");
        Ok(())
    }

    /// Waits until every change is delivered.
    pub(crate) fn wait_in_step(&self) -> Result<()> {
        let start = Instant::now();
        loop {
            let Status { state, reason, lag_versions } = self.status()?;
            if state == "in-step" {
                return Ok(());
            }
            let reason = reason.as_deref().unwrap_or("no reason given");
            ensure!(start.elapsed() < DELIVERY_TIMEOUT, "{lag_versions} versions did not arrive: {state} ({reason})");
            thread::sleep(POLL_INTERVAL);
        }
    }

    fn status(&self) -> Result<Status> {
        #[derive(Deserialize)]
        struct Page {
            routes: [Status; 1],
        }

        let page = self.server.administer(&["replication", "status", &self.source.bucket, "--json"])?;
        let Page { routes: [status] } = serde_json::from_str(&page)?;
        Ok(status)
    }

    /// Runs `cairn admin replication verify`. Its exit status is ignored, because it is 1 if the buckets differ.
    pub(super) fn verify(&self) -> Result<Compared> {
        #[derive(Deserialize)]
        struct Page {
            directions: [Compared; 1],
        }

        let output = self.server.admin_output(&["replication", "verify", &self.source.bucket, "--json"])?;
        let Page { directions: [compared] } = serde_json::from_slice(&output.stdout)
            .with_context(|| format!("`verify` failed: {}", String::from_utf8_lossy(&output.stderr)))?;
        Ok(compared)
    }

    /// Returns two times for each object of the load: when it was written, and when its replica arrived. A missing
    /// replica is an error.
    pub(crate) fn arrivals(&self, load: &Load) -> Result<Vec<Arrival>> {
        run_request(load, &self.destination, async |worker| {
            let mut arrivals = Vec::new();
            for number in 0..load.keys.made() {
                arrivals.push(Arrival::of(&worker.describe(number).await.context("could not read a replica")?)?);
            }
            Ok(arrivals)
        })
    }
}

impl Arrival {
    /// Reads both times from the answer to a HEAD of the replica. The time of the write comes from the version id,
    /// because `Last-Modified` has only whole seconds.
    fn of(answer: &HttpAnswer) -> Result<Self> {
        let VersionId::Ordered(order) = VersionId::parse(answer.header("x-amz-version-id")?)? else {
            bail!("the replica is a null version");
        };
        let arrived = answer.header("x-cairn-replicated-at")?;
        let arrived = parse_iso_date(arrived).with_context(|| format!("{arrived:?} is not a time"))?;
        Ok(Self { written: UnixMillis(order.time), arrived })
    }
}
