//! Decides how a call to a shard is retried: the deadline of each attempt, the pauses between attempts, and the final
//! error.

use std::time::Duration;

use cairn_runtime::limits::DURABLE_WAIT_MAX;
use cairn_runtime::pause::doubled;
use cairn_runtime::{Entropy, Instant};
use cairn_types::ShardId;

use crate::error::MetadataError;
use crate::limits::{ATTEMPT_TIMEOUT, LEADERLESS_MAX, RETRY_PAUSE_MAX, RETRY_PAUSE_MIN, SEARCH_TIMEOUT};
use crate::service::ServiceError;

/// Counts attempts, and remembers whether one of them may have taken effect.
pub(super) struct Attempts {
    shard: ShardId,
    begun: Instant,
    deadline: Instant,
    /// Slow disks can move `deadline` up to this time.
    deadline_max: Instant,
    /// When the shard last showed that it is alive and waits for disks.
    last_slow_sign: Option<Instant>,
    count: usize,
    pause: Duration,
    may_have_happened: bool,
}

impl Attempts {
    pub(super) fn new(shard: ShardId, begun: Instant, deadline: Instant) -> Self {
        Self {
            shard,
            begun,
            deadline,
            deadline_max: deadline,
            last_slow_sign: None,
            count: 0,
            pause: RETRY_PAUSE_MIN,
            may_have_happened: false,
        }
    }

    /// Like [`Attempts::new`], but the deadline moves while the shard waits for disks, up to [`DURABLE_WAIT_MAX`] after
    /// the beginning. Giving up on a command would not stop the command, but only hide its outcome.
    pub(super) fn of_command(shard: ShardId, begun: Instant, deadline: Instant) -> Self {
        Self { deadline_max: deadline.max(begun + DURABLE_WAIT_MAX), ..Self::new(shard, begun, deadline) }
    }

    pub(super) fn shard(&self) -> ShardId {
        self.shard
    }

    pub(super) fn deadline_max(&self) -> Instant {
        self.deadline_max
    }

    /// Notes that the shard is alive and waits for disks. The call keeps enough time to search for another leader.
    pub(super) fn note_slow_disks(&mut self, now: Instant) {
        self.deadline = self.deadline.max(now + LEADERLESS_MAX).min(self.deadline_max);
        self.last_slow_sign = Some(now);
    }

    pub(super) fn last_slow_sign(&self) -> Option<Instant> {
        self.last_slow_sign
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
        if error == ServiceError::Electing {
            self.note_slow_disks(now);
        }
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
        self.pause = doubled(pause, 1, RETRY_PAUSE_MAX);
        let half = u64::try_from(pause.as_micros() / 2).unwrap_or(u64::MAX);
        Duration::from_micros(half + entropy.below(half.max(1)))
    }

    fn failure(&self, last: &ServiceError) -> MetadataError {
        let shard = self.shard;
        if self.may_have_happened {
            return MetadataError::Unknown { shard };
        }
        match last {
            ServiceError::Busy | ServiceError::Electing => MetadataError::Busy { shard },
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
