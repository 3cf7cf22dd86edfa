//! Takes over the sockets that `cairn cluster up` has bound for this process. So its ports are never free for another
//! program, not even while the process starts.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::os::fd::{FromRawFd, RawFd};

use anyhow::{Context as _, Result, ensure};

/// Environment variable with the numbers of the inherited file descriptors, separated by commas.
pub const LISTENERS: &str = "CAIRN_SUPERVISED_LISTENERS";

/// Returns the inherited sockets. Call this once, before the process opens a socket of its own.
pub(super) fn listeners() -> Result<Vec<TcpListener>> {
    let Ok(numbers) = std::env::var(LISTENERS) else { return Ok(Vec::new()) };
    let numbers: BTreeSet<RawFd> = numbers.split(',').map(str::parse).collect::<Result<_, _>>().context(LISTENERS)?;
    numbers.into_iter().map(take).collect()
}

#[allow(unsafe_code, reason = "Rust has no safe way to own an inherited file descriptor")]
fn take(number: RawFd) -> Result<TcpListener> {
    let target = std::fs::read_link(format!("/proc/self/fd/{number}")).unwrap_or_default();
    let is_socket = target.to_string_lossy().starts_with("socket:");
    ensure!(number > 2 && is_socket, "{LISTENERS}: the file descriptor {number} is not an inherited socket");
    // SAFETY: the descriptor is an open socket and no standard stream. The process has opened no socket yet, so it is
    // inherited and has no other owner. Each number is taken once.
    Ok(unsafe { TcpListener::from_raw_fd(number) })
}
