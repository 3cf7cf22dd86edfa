//! Runs a stream's work in the background, so that it continues while the client pauses.

use std::future::Future;

use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit, trace};
use tokio::sync::oneshot;

use crate::error::ReadError;

/// Starts `work` in a task of its own and returns its result as a future. Calls to disks and to the catalog have
/// deadlines. Without a task, `work` would stall whenever the client stops reading, and miss these deadlines.
///
/// # Cancel safety
/// Dropping the future cancels the work.
pub(super) fn run_in_task<T, W>(context: &Context, work: W) -> impl Future<Output = Result<T, ReadError>> + use<T, W>
where
    T: Send + 'static,
    W: Future<Output = Result<T, ReadError>> + Send + 'static,
{
    let (mut sender, receiver) = oneshot::channel();
    let work = trace::inherit(work);
    context.tasks.spawn("read ahead", OnExit::Ignore, async move {
        if let Either::Right(result) = select(sender.closed(), work).await {
            // The receiver may have been dropped just now.
            let _ = sender.send(result);
        }
    });
    async move { receiver.await.unwrap_or(Err(ReadError::Stopped)) }
}
