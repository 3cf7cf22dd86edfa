//! Decides how a call to a shard is retried: the deadline of each attempt, the pauses between attempts, and the final
//! error.

use std::time::Duration;

use cairn_runtime::{Entropy, Instant};
use cairn_types::ShardId;

use crate::error::MetadataError;
use crate::limits::{ATTEMPT_TIMEOUT, RETRY_PAUSE_MAX, RETRY_PAUSE_MIN, SEARCH_TIMEOUT};
use crate::service::ServiceError;

/// Counts attempts, and remembers whether one of them may have taken effect.
pub(super) struct Attempts {
    shard: ShardId,
    begun: Instant,
    deadline: Instant,
    count: usize,
    pause: Duration,
    may_have_happened: bool,
}

impl Attempts {
    pub(super) fn new(shard: ShardId, begun: Instant, deadline: Instant) -> Self {
        Self { shard, begun, deadline, count: 0, pause: RETRY_PAUSE_MIN, may_have_happened: false }
    }

    /// Returns whether an earlier attempt got no answer, and so might have taken effect.
    pub(super) fn may_have_happened(&self) -> bool {
        self.may_have_happened
    }

    pub(super) fn begun(&self) -> Instant {
        self.begun
    }

    /// Returns the deadline of the next attempt. `search_end` is the time at which to stop looking for a new leader. It
    /// is set only if the shard has lost its leader.
    pub(super) fn attempt_deadline(&self, now: Instant, search_end: Option<Instant>) -> Instant {
        let timeout = if search_end.is_some() { SEARCH_TIMEOUT } else { ATTEMPT_TIMEOUT };
        self.end(search_end).min(now + timeout)
    }

    /// Notes that an attempt failed. Returns the pause before the next attempt, or the call's error if this was the
    /// last.
    pub(super) fn failed(
        &mut self,
        error: ServiceError,
        now: Instant,
        search_end: Option<Instant>,
        entropy: &Entropy,
    ) -> Result<Duration, MetadataError> {
        self.count += 1;
        self.may_have_happened |= error == ServiceError::Unknown;
        let is_final = matches!(error, ServiceError::Invalid | ServiceError::Corrupt);
        let pause = self.next_pause(&error, entropy);
        if is_final || now + pause >= self.end(search_end) {
            return Err(self.failure(&error));
        }
        Ok(pause)
    }

    fn end(&self, search_end: Option<Instant>) -> Instant {
        search_end.map_or(self.deadline, |end| end.min(self.deadline))
    }

    /// Returns the pause before the next attempt. There is no pause if the first or second attempt was redirected to a
    /// new leader. Other pauses grow each time, and they are random so that callers do not all retry at the same time.
    fn next_pause(&mut self, error: &ServiceError, entropy: &Entropy) -> Duration {
        if self.count <= 2 && matches!(error, ServiceError::NotLeader { hint: Some(_) }) {
            return Duration::ZERO;
        }
        let pause = self.pause;
        self.pause = (self.pause * 2).min(RETRY_PAUSE_MAX);
        let half = u64::try_from(pause.as_micros() / 2).unwrap_or(u64::MAX);
        Duration::from_micros(half + entropy.below(half.max(1)))
    }

    fn failure(&self, last: &ServiceError) -> MetadataError {
        let shard = self.shard;
        if self.may_have_happened {
            return MetadataError::Unknown { shard };
        }
        match last {
            ServiceError::Busy => MetadataError::Busy { shard },
            ServiceError::Corrupt => MetadataError::Corrupt { shard },
            ServiceError::Invalid => MetadataError::UnexpectedAnswer { shard },
            ServiceError::NotLeader { .. }
            | ServiceError::NotMember
            | ServiceError::NotStarted
            | ServiceError::Quarantined
            | ServiceError::Foreign
            | ServiceError::StaleGeneration
            | ServiceError::Unreachable
            | ServiceError::Unknown => MetadataError::Unavailable { shard },
        }
    }
}
