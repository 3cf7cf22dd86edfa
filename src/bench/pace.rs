//! Decides when operations start.
//!
//! In a closed loop, each connection starts its next operation when the previous one has ended. In an open loop,
//! operations are due at a fixed rate, however slow the server is. The latency of an operation is then measured from
//! the time at which it was due.

use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::mpsc;

/// Whether operations start as fast as possible or at a fixed rate.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Pace {
    /// Closed loop: as fast as the connections allow.
    Closed,
    /// Open loop: a fixed rate, however slow the server is.
    Open { per_second: f64 },
}

/// Sends the times at which operations are due, one every `interval`, from `start` until `end`. Needs a thread of its
/// own, because the async timer only counts whole milliseconds. If the queue is full, this function waits. Waiting does
/// not postpone the due times that follow.
pub(crate) fn send_due_times(start: Instant, end: Instant, interval: Duration, queue: &mpsc::Sender<Instant>) {
    let mut number: u32 = 0;
    loop {
        let due = start + interval * number;
        if due >= end {
            return;
        }
        if let Some(wait) = due.checked_duration_since(Instant::now()) {
            thread::sleep(wait);
        }
        if queue.blocking_send(due).is_err() {
            return;
        }
        let Some(next) = number.checked_add(1) else { return };
        number = next;
    }
}

/// Returns the time between two operations of one thread.
pub(crate) fn interval(per_second: f64, threads: usize) -> Duration {
    Duration::from_secs_f64(threads as f64 / per_second.max(0.001))
}
