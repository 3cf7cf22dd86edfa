//! Starts and stops the servers that the benchmarks measure: either one `cairn server` on several directories, or a
//! cluster of processes.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use cairn_s3::auth::SecretKey;
use cairn_tls::CertificateFiles;
use rustix::process::{Pid, Signal, kill_process};

use crate::limits::{DELAY_TIMEOUT, START_TIMEOUT, STOP_TIMEOUT};
use crate::server_use::{ServerProbe, http_get, wait_until};
use crate::target::{BenchTarget, Endpoint};

const ACCESS_KEY: &str = "benchmark";
const SECRET_KEY: &str = "benchmark-secret-of-this-run-alone";
const BUCKET: &str = "benchmark";

/// A running server. Stopped when dropped.
pub(crate) struct ServerProcess {
    process: Process,
    binary: PathBuf,
    endpoint: Endpoint,
    admin: Endpoint,
}

impl ServerProcess {
    /// Starts `binary server` on `disks` directories below `directory` and waits until it is ready.
    pub(crate) fn start(binary: &Path, directory: &Path, disks: usize) -> Result<Self> {
        Self::start_with(binary, directory, disks, None)
    }

    /// Like [`Self::start`]. With a certificate, the S3 port speaks TLS.
    pub(crate) fn start_with(
        binary: &Path,
        directory: &Path,
        disks: usize,
        certificate: Option<&CertificateFiles>,
    ) -> Result<Self> {
        Self::start_with_flags(binary, directory, disks, certificate, &[])
    }

    /// Like [`Self::start_with`], with more flags for the server.
    pub(crate) fn start_with_flags(
        binary: &Path,
        directory: &Path,
        disks: usize,
        certificate: Option<&CertificateFiles>,
        flags: &[&str],
    ) -> Result<Self> {
        let (listen, admin) = (free_address()?, free_address()?);
        let disks = format!("{}/disk{{1...{disks}}}", directory.display());
        let mut command = Command::new(binary);
        command.env("CAIRN_CONSOLE_LISTEN", "off");
        command.args(["server", "--data", &disks, "--listen", &listen, "--admin-listen", &admin]).args(flags);
        if let Some(CertificateFiles { chain, key }) = certificate {
            command.arg("--tls-certificate").arg(chain).arg("--tls-key").arg(key);
        }
        let (endpoint, admin) = (format!("http://{listen}").parse()?, format!("http://{admin}").parse()?);
        let process = Process::start(command, directory, || http_get(&admin, "/health/ready").is_ok())?;
        Ok(Self { process, binary: binary.to_owned(), endpoint, admin })
    }

    /// Returns the server's address, the root key pair and the bucket of the benchmark.
    pub(crate) fn target(&self) -> BenchTarget {
        target_at(self.endpoint.clone())
    }

    /// Returns a probe that reads the server's resource usage.
    pub(crate) fn probe(&self) -> Result<ServerProbe> {
        let metrics = format!("http://{}/metrics", self.admin.address()).parse()?;
        Ok(ServerProbe { pid: Some(self.process.child.id()), metrics: Some(metrics) })
    }

    /// Fetches `path`, such as `/metrics`, from the server's admin port.
    pub(crate) fn page(&self, path: &str) -> Result<String> {
        http_get(&self.admin, path)
    }

    /// Runs `cairn admin` with `words` against the server, and returns the output.
    pub(crate) fn administer(&self, words: &[&str]) -> Result<String> {
        printed_by(words, self.admin_output(words)?)
    }

    /// Like [`Self::administer`], but leaves the exit status to the caller.
    pub(crate) fn admin_output(&self, words: &[&str]) -> Result<Output> {
        let mut command = Command::new(&self.binary);
        command.arg("admin").args(words).env("CAIRN_ADMIN_ENDPOINT", format!("http://{}", self.admin.address()));
        command.env_remove("CAIRN_CERTIFICATES");
        command.env("CAIRN_KMS_SECRET", SECRET_KEY);
        // A tier is another server of the benchmark, with the same key pair.
        command.env("CAIRN_TIER_ACCESS_KEY", ACCESS_KEY).env("CAIRN_TIER_SECRET_KEY", SECRET_KEY);
        Ok(command.env("CAIRN_ROOT_ACCESS_KEY", ACCESS_KEY).env("CAIRN_ROOT_SECRET_KEY", SECRET_KEY).output()?)
    }

    /// Stops the server with SIGTERM, and returns the time until it has ended.
    pub(crate) fn time_stop(self) -> Result<Duration> {
        self.process.time_stop()
    }
}

/// A running cluster, by default with three metadata nodes and six storage nodes. Stopped when dropped.
pub(crate) struct ClusterProcesses {
    supervisor: Process,
    binary: PathBuf,
    processes: Vec<ProcessEntry>,
    /// The directory of the authority, with one folder for each certificate.
    pub(crate) certificates: PathBuf,
}

/// One process in the file `cluster.json`.
#[derive(serde::Deserialize)]
pub(crate) struct ProcessEntry {
    pub(crate) name: String,
    role: String,
    /// The S3 address of a gateway, or the address at which a node serves other processes.
    pub(crate) address: String,
    admin_address: String,
    pid: u32,
}

impl ClusterProcesses {
    /// Starts `binary cluster up` below `directory` and waits until it is ready.
    pub(crate) fn start(binary: &Path, directory: &Path, gateways: usize) -> Result<Self> {
        Self::start_shaped(
            binary,
            directory,
            &["--metadata", "3", "--storage", "6", "--gateways", &gateways.to_string()],
        )
    }

    /// Like [`Self::start`]. `shape` has the options that give the numbers of processes.
    pub(crate) fn start_shaped(binary: &Path, directory: &Path, shape: &[&str]) -> Result<Self> {
        #[derive(serde::Deserialize)]
        struct ClusterFile {
            processes: Vec<ProcessEntry>,
        }

        let state = directory.join("cluster");
        let mut command = Command::new(binary);
        command.args(["cluster", "up"]).args(shape);
        command.arg("--dir").arg(&state);
        let supervisor = Process::start(command, directory, || end_of_log(directory).contains("S3 is served"))?;
        let ClusterFile { processes } = serde_json::from_slice(&fs::read(state.join("cluster.json"))?)?;
        Ok(Self { supervisor, binary: binary.to_owned(), processes, certificates: state.join("certificates") })
    }

    /// Returns the address of a gateway (the first is 0), the root key pair and the bucket of the benchmark.
    pub(crate) fn target(&self, gateway: usize) -> Result<BenchTarget> {
        Ok(target_at(self.gateway(gateway)?.endpoint()?))
    }

    /// Returns one probe for each process.
    pub(crate) fn probes(&self) -> Vec<ServerProbe> {
        self.processes.iter().map(ProcessEntry::probe).collect()
    }

    /// Returns the CPU time that all processes have used so far, with that of the supervisor.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        let supervisor = ServerProbe { pid: Some(self.supervisor.child.id()), metrics: None };
        let seconds = |probe: ServerProbe| probe.snapshot()?.cpu_seconds.context("a process has no CPU time");
        self.probes().into_iter().chain([supervisor]).map(seconds).sum()
    }

    pub(crate) fn with_role(&self, role: &str) -> impl Iterator<Item = &ProcessEntry> {
        self.processes.iter().filter(move |entry| entry.role == role)
    }

    /// Returns a command of the cluster's binary. `cairn admin` talks to the first gateway, with the root key pair.
    pub(crate) fn command(&self, words: &[&str]) -> Result<Command> {
        let mut command = Command::new(&self.binary);
        command.args(words).env("CAIRN_ADMIN_ENDPOINT", format!("http://{}", self.gateway(0)?.admin_address));
        command.env("CAIRN_ADMIN_ACCESS_KEY", ACCESS_KEY).env("CAIRN_ADMIN_SECRET_KEY", SECRET_KEY);
        command.env_remove("CAIRN_CERTIFICATES").env_remove("CAIRN_METADATA");
        Ok(command)
    }

    /// Runs `cairn admin` with `words` against the cluster, and returns the output.
    pub(crate) fn administer(&self, words: &[&str]) -> Result<String> {
        printed_by(words, self.command(&["admin"])?.args(words).output()?)
    }

    /// Stops the cluster with SIGTERM, and returns the time until its supervisor has ended.
    pub(crate) fn time_stop(self) -> Result<Duration> {
        self.supervisor.time_stop()
    }

    fn gateway(&self, number: usize) -> Result<&ProcessEntry> {
        self.with_role("gateway").nth(number).context("the cluster has too few gateways")
    }
}

impl ProcessEntry {
    pub(crate) fn probe(&self) -> ServerProbe {
        ServerProbe { pid: Some(self.pid), metrics: None }
    }

    pub(crate) fn endpoint(&self) -> Result<Endpoint> {
        format!("http://{}", self.address).parse()
    }

    /// Sends SIGKILL to the process.
    pub(crate) fn kill(&self) -> Result<()> {
        signal(self.pid, Signal::KILL)
    }
}

fn printed_by(words: &[&str], output: Output) -> Result<String> {
    if !output.status.success() {
        bail!("`cairn admin {}` failed: {}", words.join(" "), String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn signal(pid: u32, signal: Signal) -> Result<()> {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw).with_context(|| format!("{pid} is not a process id"))?;
    Ok(kill_process(pid, signal)?)
}

fn target_at(endpoint: Endpoint) -> BenchTarget {
    BenchTarget {
        endpoint,
        bucket: BUCKET.to_owned(),
        region: "us-east-1".to_owned(),
        access_key: ACCESS_KEY.to_owned(),
        secret_key: SecretKey::new(SECRET_KEY.to_owned()),
        session_token: None,
    }
}

/// A child process that is stopped when dropped.
struct Process {
    child: Child,
}

impl Process {
    /// Starts `command` with the root key pair and with a log in `directory`. Waits until `is_ready` returns true.
    fn start(mut command: Command, directory: &Path, is_ready: impl Fn() -> bool) -> Result<Self> {
        let log = fs::File::create(directory.join("server.log"))?;
        command.env("CAIRN_ROOT_ACCESS_KEY", ACCESS_KEY).env("CAIRN_ROOT_SECRET_KEY", SECRET_KEY);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().with_context(|| format!("could not start {}", command.get_program().display()))?;
        let mut process = Self { child };
        wait_until(START_TIMEOUT, || match process.child.try_wait()? {
            Some(status) => bail!("the server process ended with {status}"),
            None => Ok(is_ready()),
        })
        .with_context(|| format!("the server did not start; its log ends with: {}", end_of_log(directory)))?;
        Ok(process)
    }

    fn stop(&mut self) -> Result<()> {
        if self.child.try_wait()?.is_some() {
            return Ok(());
        }
        self.terminate(STOP_TIMEOUT)
    }

    /// Returns the time from SIGTERM to the end of the process. The process must still run, and must exit with 0.
    fn time_stop(mut self) -> Result<Duration> {
        ensure!(self.child.try_wait()?.is_none(), "the server ended before it was told to stop");
        let start = Instant::now();
        self.terminate(DELAY_TIMEOUT).context("the server did not stop")?;
        let status = self.child.wait()?;
        ensure!(status.success(), "the server stopped with {status}");
        Ok(start.elapsed())
    }

    fn terminate(&mut self, limit: Duration) -> Result<()> {
        signal(self.child.id(), Signal::TERM)?;
        wait_until(limit, || Ok(self.child.try_wait()?.is_some()))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Err(error) = self.stop() {
            eprintln!("the server did not stop ({error:#}); killing it");
            // This fails only if the process has already ended.
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

/// Returns a local address that is free at the moment.
pub(crate) fn free_address() -> Result<String> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string())
}

fn end_of_log(directory: &Path) -> String {
    let log = fs::read_to_string(directory.join("server.log")).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(10)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_server_start_reports_the_last_log_lines() {
        let directory = tempfile::tempdir().unwrap();
        // `ls` plays a server that fails to start: it prints an error about the option `--data` and exits.
        let error = ServerProcess::start(Path::new("/bin/ls"), directory.path(), 6).err().unwrap();
        assert!(format!("{error:#}").contains("--data"), "{error:#}");
    }

    #[test]
    fn a_binary_that_is_not_there_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        assert!(ServerProcess::start(&directory.path().join("none"), directory.path(), 6).is_err());
    }
}
