//! Runs a `cairn server` on several directories, for the tables.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};
use cairn_s3::auth::SecretKey;
use rustix::process::{Pid, Signal, kill_process};

use crate::endpoint::Endpoint;
use crate::limits::{START_TIMEOUT, STOP_TIMEOUT};
use crate::server_use::{ServerProbe, http_get, wait_until};
use crate::target::Target;

const ACCESS_KEY: &str = "benchmark";
const SECRET_KEY: &str = "benchmark-secret-of-this-run-alone";
const BUCKET: &str = "benchmark";

/// A running server. Stopped when dropped.
pub(crate) struct ServerProcess {
    child: Child,
    binary: PathBuf,
    endpoint: Endpoint,
    admin: Endpoint,
}

impl ServerProcess {
    /// Starts `binary server` on `disks` directories below `directory` and waits until it is ready.
    pub(crate) fn start(binary: &Path, directory: &Path, disks: usize) -> Result<Self> {
        let (listen, admin) = (free_address()?, free_address()?);
        let log = fs::File::create(directory.join("server.log"))?;
        let disks = format!("{}/disk{{1...{disks}}}", directory.display());
        let mut command = Command::new(binary);
        command.args(["server", "--data", &disks, "--listen", &listen, "--admin-listen", &admin]);
        command.env("CAIRN_ROOT_ACCESS_KEY", ACCESS_KEY).env("CAIRN_ROOT_SECRET_KEY", SECRET_KEY);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().with_context(|| format!("could not start {}", binary.display()))?;
        let (endpoint, admin) = (format!("http://{listen}").parse()?, format!("http://{admin}").parse()?);
        let mut server = Self { child, binary: binary.to_owned(), endpoint, admin };
        server
            .wait_until_ready()
            .with_context(|| format!("the server did not start; its log ends with: {}", end_of_log(directory)))?;
        Ok(server)
    }

    /// Returns the server's address, root key and bucket.
    pub(crate) fn target(&self) -> Target {
        Target {
            endpoint: self.endpoint.clone(),
            bucket: BUCKET.to_owned(),
            region: "us-east-1".to_owned(),
            access_key: ACCESS_KEY.to_owned(),
            secret_key: SecretKey::new(SECRET_KEY.to_owned()),
        }
    }

    /// Returns a probe that reads the server's resource usage.
    pub(crate) fn probe(&self) -> Result<ServerProbe> {
        let metrics = format!("http://{}/metrics", self.admin.address()).parse()?;
        Ok(ServerProbe { pid: Some(self.child.id()), metrics: Some(metrics) })
    }

    /// Returns a page of the admin listener.
    pub(crate) fn page(&self, path: &str) -> Result<String> {
        http_get(&self.admin, path)
    }

    /// Runs `cairn admin` with `words` against the server.
    pub(crate) fn administer(&self, words: &[&str]) -> Result<()> {
        let mut command = Command::new(&self.binary);
        command.arg("admin").args(words).args(["--endpoint", &format!("http://{}", self.admin.address())]);
        let output =
            command.env("CAIRN_ROOT_ACCESS_KEY", ACCESS_KEY).env("CAIRN_ROOT_SECRET_KEY", SECRET_KEY).output()?;
        if !output.status.success() {
            bail!("`cairn admin {}` failed: {}", words.join(" "), String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    fn wait_until_ready(&mut self) -> Result<()> {
        wait_until(START_TIMEOUT, || {
            if let Some(status) = self.child.try_wait()? {
                bail!("the server process ended with {status}");
            }
            Ok(http_get(&self.admin, "/health/ready").is_ok())
        })
    }

    fn stop(&mut self) -> Result<()> {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).context("a child has a process id")?;
        if self.child.try_wait()?.is_some() {
            return Ok(());
        }
        kill_process(pid, Signal::TERM)?;
        wait_until(STOP_TIMEOUT, || Ok(self.child.try_wait()?.is_some()))
    }
}

impl Drop for ServerProcess {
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
fn free_address() -> Result<String> {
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
        // `ls` prints an error about our options.
        let error = ServerProcess::start(Path::new("/bin/ls"), directory.path(), 6).err().unwrap();
        assert!(format!("{error:#}").contains("--data"), "{error:#}");
    }

    #[test]
    fn a_binary_that_is_not_there_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        assert!(ServerProcess::start(&directory.path().join("none"), directory.path(), 6).is_err());
    }
}
