//! Starts, watches and signals the processes of a cluster on this machine.

use std::fs::OpenOptions;
use std::net::TcpListener;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use cairn_http_client::{Endpoint, HttpClient, RequestBody, Reuse, Timeouts};
use cairn_process::{LISTENERS, SUPERVISED};
use http::{Request, StatusCode};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{Pid, Signal, kill_process};

use super::file::{ProcessEntry, ProcessId};

/// How long to wait for a process to answer.
const READY_WAIT_MAX: Duration = Duration::from_secs(60);
/// The limits of each single request during that wait.
const PROBE_TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(1), tcp_handshake: None, stall: Duration::from_secs(5) };

/// Whether a child process stops together with its parent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifetime {
    /// The child stops when its parent exits or is killed.
    Supervised,
    /// The child outlives its parent.
    Independent,
}

/// Starts the process of an entry. Its output goes to its log file. The process inherits `listeners`, and this process
/// closes them.
pub(crate) fn spawn(entry: &mut ProcessEntry, lifetime: Lifetime, mut listeners: Vec<TcpListener>) -> Result<Child> {
    listeners.extend(super::ports::bind_console(entry)?);
    // No other child gets these sockets, because only one thread starts processes.
    let mut numbers = Vec::new();
    for listener in &listeners {
        fcntl_setfd(listener, FdFlags::empty()).context("cannot pass on a socket")?;
        numbers.push(listener.as_raw_fd().to_string());
    }
    let log = OpenOptions::new().create(true).append(true).open(&entry.log);
    let log = log.with_context(|| format!("cannot open {}", entry.log.display()))?;
    let binary = std::env::current_exe().context("cannot find this binary")?;
    Command::new(binary)
        .arg(&entry.role)
        .arg("--config")
        .arg(&entry.config)
        // Do not pass on the `CAIRN_` variables: each child has its own configuration file.
        .env_clear()
        .envs(std::env::vars_os().filter(|(name, _)| !name.to_string_lossy().starts_with("CAIRN_")))
        // After a rollback, the earlier release would refuse this key in the file.
        .envs(entry.console_address.as_ref().map(|address| ("CAIRN_CONSOLE_LISTEN", address)))
        .envs((lifetime == Lifetime::Supervised).then_some((SUPERVISED, "1")))
        .envs((!numbers.is_empty()).then(|| (LISTENERS, numbers.join(","))))
        // A supervised child watches its standard input, a pipe to which the parent never writes. The pipe closes when
        // the parent ends, and the child then stops.
        .stdin(if lifetime == Lifetime::Supervised { Stdio::piped() } else { Stdio::null() })
        .stdout(log.try_clone().context("cannot redirect the output to the log file")?)
        .stderr(log)
        // Use a separate process group, so that Ctrl-C reaches only the supervisor. The supervisor then stops its
        // children in order.
        .process_group(0)
        .spawn()
        .with_context(|| format!("cannot start {}", entry.name))
}

/// Waits until each process answers `path` on its admin port with 200. Fails as soon as any of them ends, or after
/// [`READY_WAIT_MAX`].
pub(crate) fn wait_for(entries: &[ProcessEntry], path: &str) -> Result<()> {
    let until = Instant::now() + READY_WAIT_MAX;
    cairn_process::run_client(async |context| {
        for entry in entries {
            while !matches!(probe(&context, entry, path).await, Ok(StatusCode::OK)) {
                entries.iter().try_for_each(refuse_ended)?;
                if Instant::now() >= until {
                    bail!("{} does not answer {path} in time: see its log {}", entry.name, entry.log.display());
                }
                context.clock.sleep(Duration::from_millis(20)).await;
            }
        }
        entries.iter().try_for_each(refuse_ended)
    })
}

/// Fails if the entry's process was started and has ended.
pub(crate) fn refuse_ended(entry: &ProcessEntry) -> Result<()> {
    if entry.process().is_some_and(|process| !is_alive(process)) {
        bail!("{} has ended: its log {} says why", entry.name, entry.log.display());
    }
    Ok(())
}

async fn probe(context: &cairn_runtime::Context, entry: &ProcessEntry, path: &str) -> Result<StatusCode> {
    let client = HttpClient::new(context, Endpoint::plain(entry.admin_address.parse()?), PROBE_TIMEOUTS, Reuse::Never);
    Ok(client.send(Request::get(path).body(RequestBody::empty())?).await?.status())
}

pub(crate) fn terminate(process: ProcessId) {
    signal(process, Signal::TERM);
}

pub(crate) fn kill(process: ProcessId) {
    signal(process, Signal::KILL);
}

fn signal(process: ProcessId, signal: Signal) {
    if !is_alive(process) {
        return;
    }
    if let Some(pid) = i32::try_from(process.pid).ok().and_then(Pid::from_raw) {
        // Ignore errors: the process may have exited since the check above.
        let _ = kill_process(pid, signal);
    }
}

/// Returns whether the process is still running. Returns `false` for a zombie, or if the process id was reused.
pub(crate) fn is_alive(process: ProcessId) -> bool {
    stat(process.pid).is_some_and(|stat| !stat.has_ended && stat.started == process.started)
}

/// Returns the identity of a running process.
pub(crate) fn process_id(pid: u32) -> Option<ProcessId> {
    stat(pid).map(|stat| ProcessId { pid, started: stat.started })
}

struct Stat {
    has_ended: bool,
    /// In ticks since boot.
    started: u64,
}

/// Reads the state, the number of threads and the start time: fields 3, 20 and 22 of `/proc/PID/stat`, see proc(5).
fn stat(pid: u32) -> Option<Stat> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The second field is the name in parentheses, which may contain spaces and parentheses itself.
    let (_, fields) = stat.rsplit_once(") ")?;
    let mut fields = fields.split(' ');
    let state = fields.next()?;
    let threads: u64 = fields.nth(16)?.parse().ok()?;
    // The state is that of the main thread. A process keeps its ports until its other threads have ended too.
    Some(Stat { has_ended: matches!(state, "Z" | "X") && threads <= 1, started: fields.nth(1)?.parse().ok()? })
}
