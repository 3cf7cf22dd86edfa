//! Clock, randomness, tasks and network of a real process.
//!
//! # Invariants
//! A panic in a task is logged and counted. If a task with [`OnExit::Abort`] ends early, the process aborts at once.
//! Without that task, the process would behave unpredictably. A restart brings it back to a known state.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use cairn_types::{ErrorKind, HasKind};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};

use super::clock::SystemWall;
use super::{RealFiles, TcpNetwork, small_process};
use crate::entropy::EntropySource;
use crate::select::select;
use crate::tasks::{BoxFuture, ExitHook, NodeParts, OnExit, Owner};
use crate::{Clock, Context, Entropy};

/// The runtime could not be started.
#[derive(Debug, thiserror::Error)]
pub enum RuntimeError {
    /// Threads or the event queue could not be created.
    #[error("cannot start the threads of the process")]
    Start(#[source] io::Error),
}

impl HasKind for RuntimeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Start(_) => ErrorKind::Unavailable,
        }
    }
}

/// Returns a source of random bytes from the operating system, for commands that run no role.
pub fn system_entropy() -> Entropy {
    Entropy::new(Arc::new(SystemEntropy))
}

/// The threads of a process and the owner of its tasks.
pub struct ProductionRuntime {
    runtime: Runtime,
    owner: Arc<Owner>,
}

impl ProductionRuntime {
    /// Starts `worker_threads` executor threads; 0 means one for each core, or fewer in a small process.
    pub fn new(worker_threads: usize) -> Result<Self, RuntimeError> {
        Self::with_listeners(worker_threads, Vec::new())
    }

    /// Like [`ProductionRuntime::new`]. To listen on the address of one of `listeners`, the network uses that socket.
    pub fn with_listeners(worker_threads: usize, listeners: Vec<std::net::TcpListener>) -> Result<Self, RuntimeError> {
        let mut builder = Builder::new_multi_thread();
        if let Some(count) = (worker_threads > 0).then_some(worker_threads).or_else(small_process::worker_threads) {
            builder.worker_threads(count);
        }
        builder.on_thread_start(small_process::begin_thread);
        let runtime = builder.thread_name("cairn").enable_all().build().map_err(RuntimeError::Start)?;
        let parts = NodeParts {
            clock: Clock::in_step_with_machine(Arc::new(SystemWall)),
            entropy: system_entropy(),
            net: Arc::new(TcpNetwork::with_listeners(listeners)),
            files: Arc::new(RealFiles),
        };
        let owner = Owner::root(parts, runtime.handle().clone(), Arc::new(LoggingHook));
        Ok(Self { runtime, owner })
    }

    /// Returns the context of the process.
    pub fn context(&self) -> Context {
        self.owner.context()
    }

    /// Runs `main` within the context of the process.
    pub fn block_on<F: Future>(&self, main: F) -> F::Output {
        self.runtime.block_on(self.context().scope(main))
    }

    /// Stops all tasks, waiting up to `grace`, and ends the threads.
    pub fn shutdown(self, grace: Duration) {
        let tasks = self.context().tasks;
        self.runtime.block_on(tasks.shutdown(grace));
        self.runtime.shutdown_timeout(crate::limits::ABORT_WAIT);
    }
}

/// Waits until the process receives SIGTERM or SIGINT.
///
/// # Cancel safety
/// Cancel-safe.
pub async fn stop_requested() -> io::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    select(terminate.recv(), interrupt.recv()).await;
    Ok(())
}

/// The random number generator of the kernel.
struct SystemEntropy;

impl EntropySource for SystemEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        // getrandom(2) without flags fails only for a bad address or on a kernel that lacks the system call. Stopping
        // the process is better than using predictable ids and salts.
        let mut filled = 0;
        while filled < bytes.len() {
            match rustix::rand::getrandom(&mut bytes[filled..], rustix::rand::GetRandomFlags::empty()) {
                Ok(count) => filled += count,
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => panic!("the kernel provides no random numbers: {error}"),
            }
        }
    }
}

/// Logs and counts failed tasks, and aborts the process if the failed task was essential.
struct LoggingHook;

impl ExitHook for LoggingHook {
    fn begins(&self, name: &'static str, future: BoxFuture) -> BoxFuture {
        // Prometheus notices the first increase of a counter only if it has seen the value 0 before.
        metrics::counter!("cairn_task_panics_total", "task" => name).increment(0);
        future
    }

    fn panicked(&self, name: &'static str, on_exit: OnExit, message: &str) {
        metrics::counter!("cairn_task_panics_total", "task" => name).increment(1);
        tracing::error!(task = name, message, "a task panicked");
        abort_if_needed(name, on_exit);
    }

    fn ended_early(&self, name: &'static str, on_exit: OnExit) {
        tracing::error!(task = name, "a task ended before shutdown");
        abort_if_needed(name, on_exit);
    }
}

fn abort_if_needed(name: &'static str, on_exit: OnExit) {
    match on_exit {
        OnExit::Ignore | OnExit::Report => {}
        OnExit::Abort => {
            tracing::error!(task = name, "aborting: the process cannot run without this task");
            std::process::abort();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ProductionRuntime;
    use crate::{Context, OnExit};

    #[test]
    fn tasks_and_main_run_within_the_context_of_the_process() {
        let runtime = ProductionRuntime::new(2).unwrap();
        let sum = runtime.block_on(async {
            let task = Context::current().tasks.spawn("one", OnExit::Ignore, async {
                let inner = Context::current().tasks.spawn("two", OnExit::Ignore, async { 2 });
                inner.await.unwrap() + 1
            });
            task.await.unwrap()
        });
        assert_eq!(sum, 3);
        runtime.shutdown(std::time::Duration::from_secs(1));
    }

    /// Runs one test alone in a new process with `CAIRN_ABORT_TEST` set.
    fn run_in_a_process(test: &str) -> std::process::Output {
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        let arguments = ["--exact", &format!("production::runtime::tests::{test}"), "--nocapture"];
        command.args(arguments).env("CAIRN_ABORT_TEST", "1").output().unwrap()
    }

    #[test]
    fn a_panic_in_an_essential_task_aborts_the_process() {
        if std::env::var_os("CAIRN_ABORT_TEST").is_none() {
            let output = run_in_a_process("a_panic_in_an_essential_task_aborts_the_process");
            let signal = std::os::unix::process::ExitStatusExt::signal(&output.status);
            assert_eq!(signal, Some(6), "{output:?}");
            return;
        }
        let runtime = ProductionRuntime::new(1).unwrap();
        runtime.block_on(async {
            Context::current().tasks.spawn("needed", OnExit::Abort, async { panic!("a false belief") });
            std::future::pending::<()>().await;
        });
    }

    #[test]
    fn clock_and_randomness_are_those_of_the_system() {
        let runtime = ProductionRuntime::new(1).unwrap();
        let context = runtime.context();
        assert!(context.clock.wall().0 > 1_700_000_000_000);
        assert_ne!(context.entropy.bytes::<16>(), context.entropy.bytes::<16>());
    }
}
