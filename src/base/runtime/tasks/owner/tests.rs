use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::{ExitHook, NodeParts, Owner};
use crate::sim::{self, SimWorld};
use crate::{Context, OnExit};

const GRACE: Duration = Duration::from_secs(10);

/// An exit hook that records each call as a line of text.
#[derive(Default)]
struct Notes(Mutex<Vec<String>>);

impl ExitHook for Notes {
    fn panicked(&self, name: &'static str, on_exit: OnExit, message: &str) {
        self.0.lock().push(format!("{name} {on_exit:?} panicked: {message}"));
    }

    fn ended_early(&self, name: &'static str, on_exit: OnExit) {
        self.0.lock().push(format!("{name} {on_exit:?} ended early"));
    }
}

/// Creates a task owner in the running simulation. Also returns its exit hook, which records panics and early exits.
fn owner() -> (Arc<Owner>, Arc<Notes>) {
    let Context { clock, entropy, net, tasks } = Context::current();
    let notes = Arc::new(Notes::default());
    let hook = Arc::clone(&notes) as Arc<dyn ExitHook>;
    (Owner::root(NodeParts { clock, entropy, net, files: tasks.files() }, Handle::current(), hook), notes)
}

#[test]
fn a_panic_is_reported_whatever_the_policy_and_ends_no_other_task() {
    sim::run(1, |_| async {
        let (owner, notes) = owner();
        let tasks = owner.context().tasks;
        let bad = tasks.spawn("bad", OnExit::Ignore, async { panic!("{} beliefs", "false") });
        assert!(bad.await.is_err());
        assert_eq!(tasks.spawn("good", OnExit::Ignore, async { 3 }).await, Ok(3));
        assert_eq!(*notes.0.lock(), ["bad Ignore panicked: false beliefs"]);
    });
}

#[test]
fn an_early_exit_is_reported_unless_the_policy_is_ignore() {
    sim::run(2, |_| async {
        let (owner, notes) = owner();
        let tasks = owner.context().tasks;
        for on_exit in [OnExit::Ignore, OnExit::Report, OnExit::Abort] {
            tasks.spawn("short", on_exit, async {}).await.unwrap();
        }
        tokio::task::yield_now().await;
        assert_eq!(*notes.0.lock(), ["short Report ended early", "short Abort ended early"]);
    });
}

#[test]
fn tasks_that_stop_when_asked_are_not_reported() {
    sim::run(3, |_| async {
        let (owner, notes) = owner();
        let tasks = owner.context().tasks;
        let task = tasks.spawn("polite", OnExit::Abort, async {
            let context = Context::current();
            context.tasks.shutdown_requested().await;
            context.clock.sleep(GRACE / 2).await;
            7
        });
        tasks.shutdown(GRACE).await;
        assert!(tasks.is_shutting_down());
        assert_eq!(task.await, Ok(7));
        assert!(notes.0.lock().is_empty());
    });
}

#[test]
fn tasks_that_outlive_the_grace_period_are_aborted_also_in_child_owners() {
    SimWorld::run(4, |world| async move {
        let (owner, _) = owner();
        let tasks = owner.context().tasks;
        let child = tasks.child();
        let own = tasks.spawn("own", OnExit::Report, std::future::pending::<()>());
        let below = child.spawn("below", OnExit::Report, std::future::pending::<()>());
        tasks.shutdown(GRACE).await;
        assert_eq!(world.elapsed(), GRACE);
        assert!(child.is_shutting_down());
        assert!(own.await.is_err() && below.await.is_err());
    });
}

#[test]
fn a_child_is_stopped_without_its_parent() {
    sim::run(5, |_| async {
        let (owner, _) = owner();
        let tasks = owner.context().tasks;
        let child = tasks.child();
        let inner = child.spawn("below", OnExit::Ignore, async {
            // A task spawned by a task of the child also belongs to the child.
            Context::current().tasks.spawn("further below", OnExit::Ignore, std::future::pending::<()>()).await
        });
        let own = tasks.spawn("own", OnExit::Ignore, async { 1 });
        child.shutdown(GRACE).await;
        assert!(inner.await.is_err());
        assert!(!tasks.is_shutting_down());
        assert_eq!(own.await, Ok(1));
    });
}

#[test]
fn an_ended_task_is_forgotten() {
    sim::run(6, |_| async {
        let (owner, _) = owner();
        for _ in 0..100 {
            owner.context().tasks.spawn("short", OnExit::Ignore, async {}).await.unwrap();
        }
        tokio::task::yield_now().await;
        assert!(owner.running.lock().tasks.is_empty());
    });
}

#[test]
fn a_task_that_is_spawned_after_the_runtime_has_shut_down_is_dropped() {
    let stopped = tokio::runtime::Builder::new_current_thread().build().unwrap().handle().clone();
    sim::run(1, |_| async move {
        let Context { clock, entropy, net, tasks } = Context::current();
        let owner =
            Owner::root(NodeParts { clock, entropy, net, files: tasks.files() }, stopped, Arc::new(Notes::default()));
        assert!(owner.context().tasks.spawn("late", OnExit::Ignore, async {}).await.is_err());
    });
}
