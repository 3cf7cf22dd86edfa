//! Applies one gateway's share of one account's limit.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use cairn_catalog::rows::RateLimit;
use cairn_http_server::http1::{Allowance, Pacer};
use cairn_metadata::rates::{Fractions, WHOLE};
use cairn_runtime::{Clock, Instant};
use cairn_s3::{S3Error, S3ErrorCode};
use parking_lot::{Mutex, MutexGuard};

use super::flow::Flow;
use crate::limits::{
    DEMAND_KEPT_FOR, RATE_BURST, SLOWED_BODIES_MAX, SLOWED_PIECE_BYTES_MIN, SLOWED_PIECE_TIME, UPLOAD_TAIL_BYTES_MAX,
    UPLOAD_TAIL_TIME, UPLOAD_TURN_PAUSE, UPLOAD_TURN_WAIT_MAX,
};

const TOO_MANY_TRANSFERS: &str =
    "Too many transfers wait for the account's limit of bytes per second. Please use fewer connections.";

pub struct Throttle {
    clock: Clock,
    state: Mutex<State>,
}

struct State {
    requests: Flow,
    bytes: Flow,
    earned_until: Instant,
    reported: Instant,
    used: Option<Instant>,
    waiting_bodies: usize,
    /// Whether a body has waited since the last report.
    has_slowed: bool,
    /// The tail of each running or waiting upload in bytes, in the order of arrival.
    tails: BTreeMap<u64, u64>,
}

impl Throttle {
    pub(super) fn new(clock: Clock, share: Fractions) -> Self {
        let now = clock.now();
        let state = State {
            requests: Flow::default(),
            bytes: Flow::default(),
            earned_until: now,
            reported: now,
            used: None,
            waiting_bodies: 0,
            has_slowed: false,
            tails: BTreeMap::new(),
        };
        let throttle = Self { clock, state: Mutex::new(state) };
        throttle.set_share(share);
        throttle
    }

    /// Counts a request whose signature is verified.
    ///
    /// # Errors
    /// `SlowDown` if the account is over its limit.
    pub fn admit(&self) -> Result<(), S3Error> {
        self.admit_if(Flow::try_take)
    }

    /// Like [`Throttle::admit`], but leaves the counting to [`Throttle::charge`].
    pub fn admit_uncharged(&self) -> Result<(), S3Error> {
        self.admit_if(Flow::has_room)
    }

    /// Counts an admitted request. If many were admitted at once, later requests pay off the debt.
    pub fn charge(&self) {
        self.state().requests.take(1);
    }

    fn admit_if(&self, passes: fn(&mut Flow) -> bool) -> Result<(), S3Error> {
        let mut state = self.state();
        state.used = Some(state.earned_until);
        let message = if state.waiting_bodies >= SLOWED_BODIES_MAX {
            TOO_MANY_TRANSFERS
        } else if passes(&mut state.requests) {
            return Ok(());
        } else {
            "The account is over its limit of requests per second. Please reduce your request rate."
        };
        drop(state);
        Err(refuse(message))
    }

    pub fn limits_bytes(&self) -> bool {
        self.state.lock().bytes.is_limited()
    }

    /// Waits for the turn of an upload of `length` bytes. The returned pacer holds the turn until it is dropped.
    ///
    /// # Errors
    /// `SlowDown` if earlier uploads use the rate for too long.
    pub async fn begin_upload(self: Arc<Self>, length: Option<u64>) -> Result<Pacer, S3Error> {
        let (upload, arrived) = (Upload::enqueue(Arc::clone(&self), length), self.clock.now());
        while !upload.may_begin(arrived) {
            if self.clock.now() >= arrived + UPLOAD_TURN_WAIT_MAX {
                return Err(refuse(TOO_MANY_TRANSFERS));
            }
            let _waiting = Waiting::begin(&self, 0);
            self.clock.sleep(UPLOAD_TURN_PAUSE).await;
        }
        Ok(Pacer::new(Arc::new(upload)))
    }

    pub(super) fn set_limit(&self, limit: &RateLimit) {
        let mut state = self.state();
        state.requests.set_limit(limit.requests_per_second);
        state.bytes.set_limit(limit.bytes_per_second);
    }

    pub(super) fn set_share(&self, share: Fractions) {
        let mut state = self.state();
        (state.requests.share, state.bytes.share) = (share.requests, share.bytes);
    }

    /// Returns the demand since the last call, or `None` if the account has long been idle here.
    pub(super) fn take_demand(&self) -> Option<Fractions> {
        let mut state = self.state();
        let now = state.earned_until;
        let time = now - std::mem::replace(&mut state.reported, now);
        let mut demand = Fractions { requests: state.requests.take_demand(time), bytes: state.bytes.take_demand(time) };
        // A slowed body does not show how fast it could be.
        if std::mem::take(&mut state.has_slowed) || state.waiting_bodies > 0 {
            demand.bytes = WHOLE;
        }
        state.used.filter(|used| now < *used + DEMAND_KEPT_FOR).map(|_| demand)
    }

    /// Locks the state, and brings it up to the present.
    fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        let now = self.clock.now();
        let passed = now - std::mem::replace(&mut state.earned_until, now);
        state.requests.earn(passed);
        state.bytes.earn(passed);
        state
    }

    async fn take_bytes(self: Arc<Self>, wanted: usize) -> usize {
        let (bytes, ticket, mut wait) = {
            let mut state = self.state();
            if !state.bytes.is_limited() {
                return wanted;
            }
            state.used = Some(state.earned_until);
            let bytes = wanted.min(SLOWED_PIECE_BYTES_MIN.max(state.bytes.units_in(SLOWED_PIECE_TIME) as usize));
            let ticket = state.bytes.take(bytes as u64);
            (bytes, ticket, state.bytes.wait_of(ticket))
        };
        let _waiting = wait.map(|_| Waiting::begin(&self, bytes));
        while let Some(time) = wait {
            self.clock.sleep(time).await;
            wait = self.state().bytes.wait_of(ticket);
        }
        bytes
    }
}

impl Allowance for Throttle {
    fn grant(self: Arc<Self>, wanted: usize) -> Pin<Box<dyn Future<Output = usize> + Send + Sync>> {
        Box::pin(self.take_bytes(wanted))
    }
}

fn refuse(message: &'static str) -> S3Error {
    metrics::counter!("cairn_s3_throttled_requests_total").increment(1);
    S3Error::with_message(S3ErrorCode::SlowDown, message)
}

/// Keeps an upload's entry in `State::tails` until this value is dropped.
struct Upload {
    throttle: Arc<Throttle>,
    place: u64,
}

impl Upload {
    fn enqueue(throttle: Arc<Throttle>, length: Option<u64>) -> Self {
        let mut state = throttle.state.lock();
        let place = state.tails.last_key_value().map_or(0, |(last, _)| last + 1);
        state.tails.insert(place, length.unwrap_or(u64::MAX).min(UPLOAD_TAIL_BYTES_MAX));
        drop(state);
        Self { throttle, place }
    }

    fn may_begin(&self, arrived: Instant) -> bool {
        let state = self.throttle.state();
        let (own, room) = (state.tails[&self.place], state.bytes.units_in(UPLOAD_TAIL_TIME) as u64);
        if !state.bytes.is_limited() || own * state.tails.len() as u64 <= room {
            return true;
        }
        // Bodies share the rate evenly, so each earlier upload moves at most `own` bytes while this tail passes.
        let earlier: u64 = state.tails.range(..self.place).map(|(_, tail)| own.min(*tail)).sum();
        // Clients that send slowly must not keep others from the rate. New uploads get a moment to show their speed.
        let is_rate_unused = state.earned_until >= arrived + RATE_BURST && state.bytes.has_savings();
        earlier == 0 || earlier + own <= room || is_rate_unused
    }
}

impl Allowance for Upload {
    fn grant(self: Arc<Self>, wanted: usize) -> Pin<Box<dyn Future<Output = usize> + Send + Sync>> {
        Arc::clone(&self.throttle).grant(wanted)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.throttle.state.lock().tails.remove(&self.place);
    }
}

/// Counts a body as waiting until this value is dropped.
struct Waiting<'a>(&'a Throttle);

impl<'a> Waiting<'a> {
    fn begin(throttle: &'a Throttle, bytes: usize) -> Self {
        metrics::counter!("cairn_s3_slowed_bytes_total").increment(bytes as u64);
        let mut state = throttle.state.lock();
        state.waiting_bodies += 1;
        state.has_slowed = true;
        Self(throttle)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.state.lock().waiting_bodies -= 1;
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;
    use futures::FutureExt;
    use futures::future::{join, join_all, poll_fn};

    use super::{Allowance, Arc, Fractions, RateLimit, SLOWED_BODIES_MAX, Throttle, WHOLE};
    use crate::limits::BYTES_PER_SECOND_MIN;

    fn limited_to(bytes_per_second: u64) -> Arc<Throttle> {
        let throttle = Throttle::new(Context::current().clock, Fractions { requests: WHOLE, bytes: WHOLE });
        throttle.set_limit(&RateLimit { bytes_per_second, ..RateLimit::default() });
        Arc::new(throttle)
    }

    /// Uploads with three attempts, and returns the seconds that the successful one took.
    async fn upload(throttle: &Arc<Throttle>, length: usize) -> u64 {
        for _ in 0..3 {
            let began = throttle.clock.now();
            if let Ok(mut pacer) = Arc::clone(throttle).begin_upload(Some(length as u64)).await {
                pacer.hold(vec![0_u8; length].into());
                while poll_fn(|context| pacer.poll_release(context)).await.is_some() {}
                return (throttle.clock.now() - began).as_secs();
            }
        }
        panic!("every attempt was refused");
    }

    #[test]
    fn parallel_uploads_take_turns_and_end_before_their_clients_time_out() {
        SimWorld::run(1, |_| async {
            let throttle = limited_to(BYTES_PER_SECOND_MIN);
            let large = join_all((0..10).map(|_| upload(&throttle, 2 << 20)));
            let (large, small) = join(large, upload(&throttle, 4_096)).await;
            assert!(small == 0 && large.iter().all(|seconds| *seconds <= 45), "{small} {large:?}");
        });
    }

    #[test]
    fn an_upload_that_sends_nothing_does_not_block_the_next() {
        SimWorld::run(1, |_| async {
            let throttle = limited_to(BYTES_PER_SECOND_MIN);
            let _idle = Arc::clone(&throttle).begin_upload(None).await.unwrap();
            assert!(upload(&throttle, 4 << 20).await < 20);
        });
    }

    #[test]
    fn an_account_with_too_many_slowed_bodies_is_refused_until_they_leave() {
        SimWorld::run(1, |_| async {
            let throttle = limited_to(16_384);
            let mut bodies: Vec<_> = (0..2 * SLOWED_BODIES_MAX).map(|_| Arc::clone(&throttle).grant(4_096)).collect();
            bodies.retain_mut(|body| body.now_or_never().is_none());
            assert!(throttle.admit().is_err());
            drop(bodies);
            assert!(throttle.admit().is_ok());
        });
    }
}
