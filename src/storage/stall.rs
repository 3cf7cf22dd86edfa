//! Notices that a device has stopped writing without reporting an error.

use cairn_fragments::Appends;
use cairn_runtime::Instant;

use crate::limits::WRITE_STALL_MAX;

/// Detects a stalled disk by comparing its counts of begun and ended appends (journal writes) from one status call to
/// the next.
#[derive(Default)]
pub(crate) struct StallWatch {
    /// Number of appends that had ended by the last call.
    ended: u64,
    /// Start of the current wait without progress; `None` if all appends have ended.
    waiting_since: Option<Instant>,
}

impl StallWatch {
    /// Records the current counts, and returns whether the disk is stalled: appends have been waiting for
    /// `WRITE_STALL_MAX`, and none has ended in that time.
    pub(crate) fn note(&mut self, appends: Appends, now: Instant) -> bool {
        let since = self.waiting_since.filter(|_| appends.ended == self.ended).unwrap_or(now);
        *self = Self { ended: appends.ended, waiting_since: (appends.begun > appends.ended).then_some(since) };
        self.waiting_since.is_some_and(|since| now >= since + WRITE_STALL_MAX)
    }
}
