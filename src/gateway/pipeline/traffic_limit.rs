//! Slows the body of one request down to the rate that its client has asked for.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use cairn_http_server::http1::{Allowance, Pacer};
use cairn_runtime::{Clock, Instant};
use parking_lot::Mutex;

/// A grant covers at most this time, and a pause of the client earns no more credit than this.
const STEP: Duration = Duration::from_millis(100);

pub(super) struct TrafficLimit {
    pub(super) clock: Clock,
    pub(super) bytes_per_second: u64,
}

impl TrafficLimit {
    /// Returns a pacer that obeys both this limit and that of the caller's account.
    pub(super) fn pacer(&self, of_account: Option<Pacer>) -> Pacer {
        Pacer::new(Arc::new(Transfer {
            clock: self.clock.clone(),
            bytes_per_second: self.bytes_per_second as f64,
            of_account: of_account.map(Pacer::into_allowance),
            paid_until: Mutex::new(self.clock.now()),
        }))
    }
}

struct Transfer {
    clock: Clock,
    bytes_per_second: f64,
    of_account: Option<Arc<dyn Allowance>>,
    paid_until: Mutex<Instant>,
}

impl Allowance for Transfer {
    fn grant(self: Arc<Self>, wanted: usize) -> Pin<Box<dyn Future<Output = usize> + Send + Sync>> {
        Box::pin(async move {
            let mut bytes = wanted.min((self.bytes_per_second * STEP.as_secs_f64()) as usize);
            if let Some(account) = &self.of_account {
                bytes = Arc::clone(account).grant(bytes).await;
            }
            let (now, paid_until) = (self.clock.now(), *self.paid_until.lock());
            let start = if paid_until + STEP < now { now } else { paid_until };
            let end = start + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
            *self.paid_until.lock() = end;
            self.clock.sleep_until(end).await;
            bytes
        })
    }
}
