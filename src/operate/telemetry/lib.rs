//! Logs, metrics, traces and the access log of a process.

pub mod access_log;
pub mod metrics;
mod old_targets;
mod otlp;
pub mod traces;

use anyhow::{Context, Result};
use tracing::{Level, Metadata};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::fmt::format::FmtSpan;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Starts to write logs to standard error.
pub fn start(level: &str, json: bool) -> Result<()> {
    let filter = EnvFilter::try_new(old_targets::with_moved_modules(level))
        .with_context(|| format!("log-level: {level:?} is not valid"))?;
    // Silence openraft's module `raft_inner`. During a normal stop, it logs an error for each call that still reaches a
    // member of a shard. Nothing is lost, because the callers get the same error.
    let filter = filter.add_directive("openraft::raft::raft_inner=off".parse().expect("the directive is valid"));
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_span_events(FmtSpan::NONE)
        .with_writer(|| Escaping(std::io::stderr()));
    let without_routine = filter_fn(|event| !is_routine_error(event));
    let started = if json {
        builder.json().finish().with(without_routine).try_init()
    } else {
        builder.with_ansi(false).finish().with(without_routine).try_init()
    };
    started.map_err(|error| anyhow::anyhow!("cannot start logging: {error}"))
}

/// Escapes control characters, so that a path or a name in a field cannot steer the terminal that shows the log.
struct Escaping<W>(W);

impl<W: std::io::Write> std::io::Write for Escaping<W> {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        let mut escaped = Vec::with_capacity(line.len());
        for byte in line {
            if *byte < b' ' && !matches!(byte, b'\n' | b'\t') {
                escaped.extend(byte.escape_ascii());
            } else {
                escaped.push(*byte);
            }
        }
        self.0.write_all(&escaped).map(|()| line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.0.flush()
    }
}

/// Returns whether openraft logs an error that needs no operator. The modules below log no other errors.
fn is_routine_error(event: &Metadata<'_>) -> bool {
    const MODULES: [&str; 3] = [
        // A heartbeat or an append has found its member stopped. That is normal during a stop, and a member that fails
        // logs its own error.
        "openraft::core::heartbeat::worker",
        "openraft::raft::stream_append",
        // A change of members has failed, usually for an election. Its caller tries again, and warns of an invalid one.
        "openraft::raft::api::management",
    ];
    *event.level() == Level::ERROR && MODULES.contains(&event.target())
}

#[cfg(test)]
mod tests {
    use tracing::level_filters::LevelFilter;
    use tracing::{Level, enabled};

    /// `LevelFilter::current` covers the subscribers of all threads, so the tests that make one take turns.
    pub(crate) static SUBSCRIBERS: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

    #[test]
    fn a_line_cannot_steer_a_terminal() {
        let mut writer = super::Escaping(Vec::new());
        std::io::Write::write_all(&mut writer, "path=/é\x1b[2J\r\n".as_bytes()).unwrap();
        assert_eq!(writer.0, "path=/é\\x1b[2J\\r\n".as_bytes());
    }

    #[test]
    fn a_late_heartbeat_or_an_interrupted_change_of_members_is_no_error_but_a_failed_member_is() {
        let _alone = SUBSCRIBERS.lock();
        super::start("warn", false).unwrap();
        assert!(!enabled!(target: "openraft::core::heartbeat::worker", Level::ERROR));
        assert!(!enabled!(target: "openraft::raft::stream_append", Level::ERROR));
        assert!(!enabled!(target: "openraft::raft::api::management", Level::ERROR));
        assert!(enabled!(target: "openraft::core::heartbeat::worker", Level::WARN));
        assert!(enabled!(target: "openraft::core::raft_core", Level::ERROR));
        assert_eq!(LevelFilter::current(), LevelFilter::WARN);
    }
}
