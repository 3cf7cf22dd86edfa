//! Limits the rate of log lines about refusals, so that a flood of refusals does not flood the log.

use std::io;
use std::net::IpAddr;

use cairn_runtime::Instant;
use parking_lot::Mutex;

use crate::limits::{REFUSALS_LOGGED_EVERY, REFUSALS_LOGGED_MAX};

/// Rate limiters for the log, one for each kind of line.
#[derive(Default)]
pub struct RefusalLog {
    refused: Mutex<RateLimiter>,
    failed: Mutex<RateLimiter>,
    /// The rate limiter for refusals on the admin port. It is separate from those of the S3 port, so that a flood on
    /// one port cannot hide the refusals on the other.
    administrative: Mutex<RateLimiter>,
    connections: Mutex<RateLimiter>,
}

impl RefusalLog {
    /// Logs a connection that failed before its first request, unless the line would exceed the limit.
    pub fn log_connection(&self, now: Instant, from: IpAddr, error: &io::Error) {
        // Do not log these errors: load balancers cause them when they check a port by connecting and disconnecting.
        if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) {
            return;
        }
        let Some(left_out) = self.connections.lock().take_line(now) else { return };
        let left_out = (left_out > 0).then_some(left_out);
        tracing::info!(%from, error = error.to_string(), left_out, "connection refused");
    }

    /// Applies the rate limit to a log line about a refused admin request. Returns `None` to suppress the line.
    /// Otherwise returns how many lines were suppressed since the last logged line.
    pub fn take_administrative_line(&self, now: Instant) -> Option<u64> {
        self.administrative.lock().take_line(now)
    }

    /// Like [`RefusalLog::take_administrative_line`], for a refused S3 request.
    pub fn take_refused_line(&self, now: Instant) -> Option<u64> {
        self.refused.lock().take_line(now)
    }

    /// Like [`RefusalLog::take_administrative_line`], for a failed S3 request.
    pub fn take_failed_line(&self, now: Instant) -> Option<u64> {
        self.failed.lock().take_line(now)
    }
}

#[derive(Default)]
struct RateLimiter {
    period_began: Option<Instant>,
    lines: u32,
    left_out: u64,
}

impl RateLimiter {
    /// Returns `None` if the limit is reached. Otherwise returns how many lines were suppressed since the last logged
    /// line.
    fn take_line(&mut self, now: Instant) -> Option<u64> {
        if self.period_began.is_none_or(|began| now - began >= REFUSALS_LOGGED_EVERY) {
            self.period_began = Some(now);
            self.lines = 0;
        }
        if self.lines == REFUSALS_LOGGED_MAX {
            self.left_out += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::RateLimiter;
    use crate::limits::{REFUSALS_LOGGED_EVERY, REFUSALS_LOGGED_MAX};

    #[test]
    fn a_flood_of_refusals_is_counted_and_not_written() {
        sim::run(1, |context| async move {
            let mut limiter = RateLimiter::default();
            let now = context.clock.now();
            let written = (0..1_000).filter(|_| limiter.take_line(now).is_some()).count();
            assert_eq!(written, REFUSALS_LOGGED_MAX as usize);
            let left_out = 1_000 - u64::from(REFUSALS_LOGGED_MAX);
            assert_eq!(limiter.take_line(now + REFUSALS_LOGGED_EVERY), Some(left_out));
            assert_eq!(limiter.take_line(now + REFUSALS_LOGGED_EVERY), Some(0));
        });
    }
}
