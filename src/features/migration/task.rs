//! Tasks that end with their handle, so that dropping a pass stops all of its work.

use cairn_imports::ImportError;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit};
use futures::channel::oneshot;
use futures::future::BoxFuture;

pub(crate) type Task<T, E = ImportError> = BoxFuture<'static, Result<T, E>>;

/// Starts `work` at once. Dropping the result cancels it.
pub(crate) fn spawn<T, E>(name: &'static str, work: Task<T, E>) -> Task<T, E>
where
    T: Send + 'static,
    E: From<ImportError> + Send + 'static,
{
    let (alive, dropped) = oneshot::channel::<()>();
    let handle = Context::current().tasks.spawn(name, OnExit::Ignore, select(dropped, work));
    Box::pin(async move {
        let _alive = alive;
        match handle.await {
            Ok(Either::Right(result)) => result,
            _ => Err(ImportError::Outage(format!("the task '{name}' has ended early")).into()),
        }
    })
}
