//! Logs, metrics, traces and the access log of a process.

pub mod access_log;
pub mod metrics;
mod old_targets;
mod otlp;
pub mod traces;

use anyhow::{Context, Result};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::FmtSpan;

/// Starts to write logs to standard error.
pub fn start(level: &str, json: bool) -> Result<()> {
    let filter = EnvFilter::try_new(old_targets::with_moved_modules(level))
        .with_context(|| format!("log-level: {level:?} is not valid"))?;
    // Silence openraft's module `raft_inner`. During a normal stop, it logs an error for each call that still reaches a
    // member of a shard. Nothing is lost, because the callers get the same error.
    let filter = filter.add_directive("openraft::raft::raft_inner=off".parse().expect("the directive is valid"));
    // The Kafka client logs each attempt to connect. Its caller gets the error, and logs it with the target's name.
    let filter = filter.add_directive("rskafka=off".parse().expect("the directive is valid"));
    let builder =
        tracing_subscriber::fmt().with_env_filter(filter).with_span_events(FmtSpan::NONE).with_writer(std::io::stderr);
    let started = if json { builder.json().try_init() } else { builder.with_ansi(false).try_init() };
    started.map_err(|error| anyhow::anyhow!("cannot start logging: {error}"))
}
