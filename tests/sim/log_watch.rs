//! Collects the warnings and errors that the tested code writes to its log. They become part of a run's log, and an
//! unexpected error fails the run.
//!
//! `CAIRN_SIM_LOG=info` (or debug, trace) prints events to standard error as they come.

use std::cell::RefCell;
use std::fmt::{self, Write};
use std::sync::Arc;

use cairn_runtime::Context;
use cairn_runtime::net::Net;
use cairn_runtime::sim::log;
use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::DefaultGuard;
use tracing::{Event, Level, Metadata, Subscriber};

/// Errors that do not fail a run. Each is a pair of (prefix of the log target, substring of the log line).
const EXPECTED: &[(&str, &str)] = &[
    // The operator pulls drives out of running nodes, also in the middle of a write.
    ("cairn_journal::writer", "the simulated disk lost power"),
    // Real processes never show these, because `cairn_telemetry::start` filters them out: a call has reached a member
    // that was stopped, or a change of members has met an election or an earlier change.
    ("openraft::raft::raft_inner", "error: raft stopped"),
    ("openraft::raft::raft_inner", "failed to receive from RaftCore"),
    ("openraft::raft::api::management", "step error: has to forward request to"),
    ("openraft::raft::api::management", "step error: log entry discarded on leader change"),
    ("openraft::raft::api::management", "step error: membership change is blocked"),
    ("openraft::raft::api::management", "step error: the cluster is already undergoing a configuration change"),
];

/// A warning that fails a run like an error: a store must open after every crash, with the index that it has.
const DAMAGED_INDEX: &str = "the index of the disk is damaged";

thread_local! {
    /// Substrings of the errors that single processes of this thread's run may log. Each process has a network handle
    /// of its own, which identifies it here.
    static PROVOKED: RefCell<Vec<(Net, String)>> = const { RefCell::new(Vec::new()) };
}

/// Lets one process log errors that contain `part`.
pub(crate) fn expect_from(process: &Context, part: &str) {
    PROVOKED.with_borrow_mut(|all| all.push((Arc::clone(&process.net), part.to_owned())));
}

fn is_provoked(line: &str) -> bool {
    let fits = |(net, part): &(Net, String)| line.contains(part) && Arc::ptr_eq(net, &Context::current().net);
    PROVOKED.with_borrow(|all| all.iter().any(fits))
}

/// Collects what this thread logs, until dropped.
pub(crate) struct LogWatch {
    errors: Arc<Mutex<Vec<String>>>,
    _guard: DefaultGuard,
}

impl LogWatch {
    pub(crate) fn install() -> Self {
        let errors = Arc::new(Mutex::new(Vec::new()));
        let print =
            std::env::var("CAIRN_SIM_LOG").ok().and_then(|level| level.parse().ok()).unwrap_or(LevelFilter::OFF);
        let watcher = Watcher { errors: Arc::clone(&errors), print };
        Self { errors, _guard: tracing::subscriber::set_default(watcher) }
    }

    /// Returns the unexpected errors so far.
    pub(crate) fn errors(&self) -> Vec<String> {
        self.errors.lock().clone()
    }

    /// Panics if there was an unexpected error.
    pub(crate) fn no_unexpected_errors(&self, seed: u64) {
        let errors = self.errors.lock();
        assert!(errors.is_empty(), "seed {seed}: unexpected errors in the log:\n{}", errors.join("\n"));
    }
}

impl Drop for LogWatch {
    fn drop(&mut self) {
        PROVOKED.take();
    }
}

struct Watcher {
    errors: Arc<Mutex<Vec<String>>>,
    print: LevelFilter,
}

impl Subscriber for Watcher {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && metadata.level() <= &self.print.max(LevelFilter::WARN)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.print.max(LevelFilter::WARN))
    }

    fn event(&self, event: &Event<'_>) {
        let (level, target) = (*event.metadata().level(), event.metadata().target());
        let mut text = Text::default();
        event.record(&mut text);
        let line = format!("{level} {target}: {}", text.0);
        if self.print >= level {
            eprintln!("{line}");
        }
        if level <= Level::WARN {
            log(line.clone());
        }
        let is_expected = |(begin, part): &(&str, &str)| target.starts_with(begin) && line.contains(part);
        let is_error = level == Level::ERROR || line.contains(DAMAGED_INDEX);
        if is_error && !EXPECTED.iter().any(is_expected) && !is_provoked(&line) {
            self.errors.lock().push(line);
        }
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// The message and the fields of an event.
#[derive(Default)]
struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let written = match field.name() {
            "message" => write!(self.0, "{value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
        written.expect("text can be written to a string");
    }
}
