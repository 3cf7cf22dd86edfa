//! Tasks with a name, an owner and an exit policy (`OnExit`). An owner is a group of tasks that are stopped together,
//! and `Tasks` is the handle to one owner.
//!
//! # Invariants
//! The end of a task never goes unnoticed: a panic is counted and logged, and fails a simulation. Stopping an owner
//! stops its tasks: [`Tasks::shutdown`] asks them to stop, waits until a deadline, then aborts the rest.

mod owner;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll};

use tokio::sync::oneshot;

pub(crate) use self::owner::{ExitHook, NodeParts, Owner};
use crate::files::FileSystem;

/// The future of a task.
pub type BoxFuture = Pin<Box<dyn Future<Output = ()> + Send + 'static>>;

/// Decides how the end of a task is handled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnExit {
    /// The task is expected to end, for example after one request.
    Ignore,
    /// The task should run until shutdown. An earlier end is logged as an error.
    Report,
    /// The process needs this task. If the task ends early or panics, the process aborts.
    Abort,
}

/// Runs tasks: on tokio's threads in production, on the single thread of the simulator otherwise.
pub trait Spawner: Send + Sync + 'static {
    /// Runs `future` within the context of this spawner's node.
    fn spawn(&self, name: &'static str, on_exit: OnExit, future: BoxFuture);
    /// Waits until shutdown is requested.
    fn shutdown_requested(&self) -> Pin<Box<dyn Future<Output = ()> + Send + 'static>>;
    /// Returns whether shutdown was requested.
    fn is_shutting_down(&self) -> bool;
    /// Asks all tasks of this owner to stop, waits up to `grace` for them, then aborts the rest.
    fn shutdown(&self, grace: std::time::Duration) -> Pin<Box<dyn Future<Output = ()> + Send + 'static>>;
    /// Creates a child owner. Its tasks stop with this owner's tasks, but can also be stopped separately.
    fn child(&self) -> Arc<dyn Spawner>;
    /// Returns the file system of this spawner's node. It is no field of the context, which each request clones.
    fn files(&self) -> Arc<dyn FileSystem>;
}

/// Spawns tasks for one owner. Cheap to clone.
#[derive(Clone)]
pub struct Tasks(Arc<dyn Spawner>);

impl Tasks {
    pub fn new(spawner: Arc<dyn Spawner>) -> Self {
        Self(spawner)
    }

    pub(crate) fn files(&self) -> Arc<dyn FileSystem> {
        self.0.files()
    }

    /// Runs `future` as a task. Dropping the handle does not stop the task.
    pub fn spawn<T: Send + 'static>(
        &self,
        name: &'static str,
        on_exit: OnExit,
        future: impl Future<Output = T> + Send + 'static,
    ) -> TaskHandle<T> {
        let (sender, receiver) = oneshot::channel();
        let future = Box::pin(async move {
            // The caller may have dropped the handle.
            let _ = sender.send(future.await);
        });
        self.0.spawn(name, on_exit, future);
        TaskHandle(receiver)
    }

    /// Waits until shutdown is requested.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn shutdown_requested(&self) {
        self.0.shutdown_requested().await;
    }

    /// Returns whether shutdown was requested.
    pub fn is_shutting_down(&self) -> bool {
        self.0.is_shutting_down()
    }

    /// Stops all tasks of this owner and of its children: asks them to stop, waits up to `grace`, then aborts the rest.
    /// Must not be called by one of these tasks, because it would wait for itself.
    pub async fn shutdown(&self, grace: std::time::Duration) {
        self.0.shutdown(grace).await;
    }

    /// Creates a child owner, which can be stopped separately.
    pub fn child(&self) -> Self {
        Self(self.0.child())
    }
}

/// Resolves to the result of a task.
pub struct TaskHandle<T>(oneshot::Receiver<T>);

/// The task ended without a result, because it panicked or was aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the task was stopped before it finished")]
pub struct TaskStopped;

impl<T> Future for TaskHandle<T> {
    type Output = Result<T, TaskStopped>;

    fn poll(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map(|result| result.map_err(|_| TaskStopped))
    }
}
