//! Runs a role (such as gateway or storage node) as a process: starts logs and metrics, starts the role, waits for a
//! signal, and stops the role.

use std::io::ErrorKind;
use std::os::fd::AsFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_config::{Common, MemoryBudget};
use cairn_node::{Process, Stop};
use cairn_runtime::production::{ProductionRuntime, declare_small_process, stop_requested};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit};
use futures::FutureExt;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::unix::pipe::Receiver;

use super::inherited;
use super::platform::RealPlatform;
use super::systemd::Systemd;

/// Marks an error that the log already contains, so that `main` does not print it again.
#[derive(Debug, thiserror::Error)]
#[error("the reason is in the log")]
pub(crate) struct AlreadyLogged;

/// Runs a role until a signal stops it. If the role fails, the reason is the last line of the log.
pub fn run_process(
    role: cairn_config::Role,
    common: &Common,
    start: impl AsyncFnOnce(Process) -> Result<Stop>,
) -> Result<()> {
    let listeners = inherited::listeners()?;
    cairn_telemetry::start(&common.log_level, common.log_json)?;
    for warning in &common.warnings {
        tracing::warn!("{warning}");
    }
    raise_descriptor_limit();
    save_memory(&common.memory);
    let runtime = ProductionRuntime::with_listeners(0, listeners).context("cannot start the process")?;
    let result = runtime.block_on(async { run_until_stopped(role, common, runtime.context(), start).await });
    runtime.shutdown(Duration::from_secs(2));
    result.map_err(|error| {
        tracing::error!("{error:#}");
        AlreadyLogged.into()
    })
}

/// Runs a command that talks to the cluster as a client.
pub fn run_client<T>(work: impl AsyncFnOnce(Context) -> Result<T>) -> Result<T> {
    let runtime = ProductionRuntime::new(1).context("cannot start the client")?;
    let result = runtime.block_on(async { work(runtime.context()).await });
    runtime.shutdown(Duration::from_secs(1));
    result
}

async fn run_until_stopped(
    role: cairn_config::Role,
    common: &Common,
    context: Context,
    start: impl AsyncFnOnce(Process) -> Result<Stop>,
) -> Result<()> {
    // The metrics start first, because components register their counters when they open disks.
    cairn_telemetry::metrics::start(&context.clock, role.name())?;
    if let Some(settings) = common.traces.clone() {
        cairn_telemetry::traces::start(&context, settings, role.name(), common.admin_listen.port())?;
    }
    let systemd = Systemd::from_environment().context("cannot use NOTIFY_SOCKET")?;
    let process = Process::new(context.clone(), Arc::new(RealPlatform), common.name.clone());
    let (readiness, metadata) = (process.readiness.clone(), process.metadata.clone());
    // Use one listener during and after the start. A signal that arrives between two listeners would be lost.
    let mut told = pin!(told_to_stop());
    let stop = match select(told.as_mut(), start(process)).await {
        Either::Left(told) => {
            metadata.stop().await;
            tracing::info!("stopped while starting");
            return told;
        }
        Either::Right(Err(error)) => {
            metadata.stop().await;
            return Err(error);
        }
        Either::Right(Ok(stop)) => stop,
    };
    readiness.set(true);
    systemd.started(&context, &readiness);
    tracing::info!("started");
    told.await?;
    // The first poll begins to listen. That must happen before anybody can see the stop and send a second signal.
    let mut second_signal = Box::pin(stop_requested().fuse());
    let _ = second_signal.as_mut().now_or_never();
    tracing::info!("stopping");
    readiness.set(false);
    systemd.stopping();
    let tasks = context.tasks.clone();
    context.tasks.spawn("second signal", OnExit::Ignore, async move {
        if let Either::Right(Ok(())) = select(tasks.shutdown_requested(), second_signal).await {
            tracing::warn!("second signal to stop: the process ends at once, without finishing requests");
            std::process::exit(130);
        }
    });
    if context.clock.within(common.stop_timeout, stop).await.is_err() {
        tracing::warn!("the stop timeout has passed: requests that still ran were cut off");
    }
    tracing::info!("stopped");
    Ok(())
}

/// Resolves when a stop signal arrives, or when the supervisor that started this process has exited.
async fn told_to_stop() -> Result<()> {
    match select(stop_requested(), supervisor_ended()).await {
        Either::Left(signal) => signal.context("cannot wait for signals"),
        Either::Right(()) => {
            tracing::info!("the supervisor of this process has ended, so this process stops too");
            Ok(())
        }
    }
}

/// Environment variable that tells a child process to stop when its standard input is closed. The input is a pipe from
/// the supervisor, so it closes when the supervisor exits.
pub const SUPERVISED: &str = "CAIRN_SUPERVISED";

/// Waits until the supervisor of this process (`cairn cluster up`) has ended. Waits forever if there is no supervisor.
async fn supervisor_ended() {
    let input = std::io::stdin().as_fd().try_clone_to_owned();
    let pipe = input.ok().filter(|_| std::env::var_os(SUPERVISED).is_some()).map(Receiver::from_owned_fd);
    let Some(Ok(pipe)) = pipe else { return std::future::pending().await };
    let is_waiting = |read: std::io::Result<usize>| read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
    while is_waiting(pipe.try_read(&mut [0])) && pipe.readable().await.is_ok() {}
}

/// Fits the allocator and the runtime to the budget. Call it before the process starts threads.
fn save_memory(budget: &MemoryBudget) {
    // Sandboxes and emulators lack this call, so its failure is no reason for a warning.
    if !budget.has_room_for_huge_pages()
        && let Err(error) = cairn_allocator::refuse_huge_pages()
    {
        tracing::info!(%error, "cannot turn transparent huge pages off");
    }
    if !budget.is_small() {
        return;
    }
    tracing::info!("the memory budget is small, so this process gives up some speed to save memory");
    if let Err(error) = cairn_allocator::return_freed_pages_at_once() {
        tracing::warn!(%error, "the allocator keeps freed pages, so the process may exceed its memory");
    }
    declare_small_process(|| {
        if let Err(error) = cairn_allocator::use_first_arena() {
            tracing::debug!(%error, "a thread keeps its own arena of the allocator");
        }
    });
}

/// The default of `fs.nr_open`, which is Linux's upper limit on file descriptors per process.
const DESCRIPTORS_MAX: u64 = 1 << 20;

/// Raises the limit of open files as far as the system allows. A connection needs one file descriptor, and a segment
/// needs two.
fn raise_descriptor_limit() {
    let hard = getrlimit(Resource::Nofile).maximum;
    let set = |limit| setrlimit(Resource::Nofile, Rlimit { current: limit, maximum: limit });
    // Only a privileged process may raise the hard limit. Any process may raise its soft limit up to the hard one.
    let raised = set(hard.map(|hard| hard.max(DESCRIPTORS_MAX))).or_else(|_| set(hard));
    if let Err(error) = raised {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}
