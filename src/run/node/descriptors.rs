//! Keeps file descriptors free for the files of a process. An engine that finds none for a flush stops.

use cairn_http_server::limits::ADMIN_CONNECTIONS_MAX;
use cairn_runtime::files;

/// Number of S3 connections that are allowed with any limit of open files: the least value of `connections-max`.
const CONNECTIONS_MIN: usize = 16;

/// Returns how many more descriptors this process can open. Returns `None` if the system has no `/proc`.
pub(super) fn spare() -> Option<usize> {
    match files::names("/proc/self/fd".as_ref()) {
        Ok(open) => Some(files::descriptors_max().saturating_sub(open.count())),
        Err(error) => cairn_runtime::disk::is_shortage(&error).then_some(0),
    }
}

/// Returns `wanted`, or fewer S3 connections if the limit of open files is low. The admin port's connections are
/// subtracted first. Half of the rest is left for files and for the connections to other processes.
pub(super) fn fitting_connections(wanted: usize) -> usize {
    let limit = files::descriptors_max();
    let fitting = (limit.saturating_sub(ADMIN_CONNECTIONS_MAX) / 2).max(CONNECTIONS_MIN);
    if fitting < wanted {
        tracing::warn!(
            "connections-max is lowered from {wanted} to {fitting}, because this process may open only {limit} files: \
             raise that limit (`ulimit -n`, `LimitNOFILE`)"
        );
    }
    fitting.min(wanted)
}
