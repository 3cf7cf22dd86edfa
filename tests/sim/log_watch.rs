//! Collects the warnings and errors that the tested code writes to its log. They become part of a run's log, and an
//! unexpected error fails the run.
//!
//! `CAIRN_SIM_LOG=info` (or debug, trace) prints events to standard error as they come.

use std::cell::RefCell;
use std::fmt::{self, Write};
use std::sync::Arc;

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
    // A process asks the operator for a drive that was pulled.
    ("cairn_node::directory_use", "is missing: mount the disk"),
    // A process that joined after the last change that a recovery has kept exits, and is started again.
    ("cairn_node::restore_watch", "the restored metadata does not know it"),
];

thread_local! {
    /// Substrings of errors that this thread's run has provoked. Each excuses one line.
    static PROVOKED: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

/// Lets the next error that contains `part` pass.
pub(crate) fn expect_once(part: &'static str) {
    PROVOKED.with_borrow_mut(|parts| parts.push(part));
}

fn take_excuse(line: &str) -> bool {
    PROVOKED.with_borrow_mut(|parts| parts.extract_if(.., |part| line.contains(*part)).next().is_some())
}

/// Collects what this thread logs, until dropped.
pub(crate) struct LogWatch {
    errors: Arc<Mutex<Vec<String>>>,
    _guard: DefaultGuard,
}

impl LogWatch {
    pub(crate) fn install() -> Self {
        PROVOKED.take();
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
        if level == Level::ERROR && !EXPECTED.iter().any(is_expected) && !take_excuse(&line) {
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
