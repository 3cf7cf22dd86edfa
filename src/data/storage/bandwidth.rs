//! Divides the bandwidth of one disk between client requests and the rebuilding of lost fragments.
//!
//! A transfer is one read or write. Transfers of clients never wait here. A transfer for rebuilding waits at most
//! `REBUILD_WAIT_MAX`. It begins earlier if one of these conditions holds:
//!
//! 1. Clients have not used the disk for a while. Then any number of transfers for rebuilding may run in parallel.
//! 2. No other transfer is running. So rebuilding uses the gaps between client requests, one transfer at a time.
//! 3. Rebuilding has used less than its share of the disk, which is a tenth of all transferred bytes.

use cairn_runtime::{Clock, Instant};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::limits::{
    CLIENT_BYTES_PER_REBUILD_BYTE, CLIENTS_QUIET_AFTER, REBUILD_CREDIT_BYTES_MAX, REBUILD_WAIT_MAX, TRANSFER_BYTES_MIN,
};
use crate::service::Traffic;

pub(crate) struct Bandwidth {
    clock: Clock,
    state: Mutex<State>,
    /// Transfers for rebuilding queue up on this lock. The first in the queue holds the lock, so it is the only one
    /// that waits for `ended`.
    line: tokio::sync::Mutex<()>,
    /// Notified whenever a transfer ends.
    ended: Notify,
}

#[derive(Default)]
struct State {
    /// Number of transfers for clients that are under way.
    clients: usize,
    /// Number of transfers for rebuilding that are under way.
    rebuilds: usize,
    last_client_end: Option<Instant>,
    /// Bytes that rebuilding may transfer although the disk is busy. Each transfer of a client adds to this credit. The
    /// credit becomes negative if a transfer for rebuilding is larger than the remaining credit.
    credit: i64,
}

/// A read or write that is under way. It ends on drop.
pub(crate) struct Transfer<'a> {
    bandwidth: &'a Bandwidth,
    traffic: Traffic,
}

impl Bandwidth {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, state: Mutex::default(), line: tokio::sync::Mutex::default(), ended: Notify::new() }
    }

    /// Waits until a read or write of `bytes` may begin. A client never waits. A transfer for rebuilding begins after
    /// `REBUILD_WAIT_MAX` at the latest, even if the disk is still busy. Safe to cancel.
    pub(crate) async fn begin(&self, traffic: Traffic, bytes: u64) -> Transfer<'_> {
        let bytes = bytes.max(TRANSFER_BYTES_MIN);
        match traffic {
            Traffic::Client => self.state.lock().begin_client(bytes),
            Traffic::Rebuild => {
                if self.clock.within(REBUILD_WAIT_MAX, self.begin_in_turn(bytes)).await.is_err() {
                    self.state.lock().rebuilds += 1;
                }
            }
        }
        Transfer { bandwidth: self, traffic }
    }

    async fn begin_in_turn(&self, bytes: u64) {
        let _first = self.line.lock().await;
        while !self.state.lock().try_begin_rebuild(bytes, self.clock.now()) {
            self.ended.notified().await;
        }
    }
}

impl State {
    fn begin_client(&mut self, bytes: u64) {
        self.clients += 1;
        let credit = self.credit.saturating_add_unsigned(bytes / CLIENT_BYTES_PER_REBUILD_BYTE);
        self.credit = credit.min(REBUILD_CREDIT_BYTES_MAX.cast_signed());
    }

    /// Begins a transfer for rebuilding if one of the three conditions at the top of this file holds. Returns whether
    /// it has begun.
    fn try_begin_rebuild(&mut self, bytes: u64, now: Instant) -> bool {
        let is_quiet = self.last_client_end.is_none_or(|end| now >= end + CLIENTS_QUIET_AFTER);
        let is_free = self.clients == 0 && (is_quiet || self.rebuilds == 0);
        if self.credit > 0 {
            self.credit = self.credit.saturating_sub_unsigned(bytes);
        } else if !is_free {
            return false;
        }
        self.rebuilds += 1;
        true
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        let mut state = self.bandwidth.state.lock();
        match self.traffic {
            Traffic::Client => {
                state.clients -= 1;
                state.last_client_end = Some(self.bandwidth.clock.now());
            }
            Traffic::Rebuild => state.rebuilds -= 1,
        }
        drop(state);
        self.bandwidth.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;
    use cairn_types::MIB;
    use futures::future::{join, join_all};

    use super::{Bandwidth, Traffic};

    /// Time that the device needs for one transfer.
    const TRANSFER: Duration = Duration::from_millis(10);

    /// Lets `clients` compete with eight rebuilding tasks, for the time of 1,000 transfers. The device does one
    /// transfer at a time. Returns the latencies of the clients, and the number of transfers for rebuilding.
    async fn compete(clients: usize, client_pause: Duration) -> (Vec<Duration>, usize) {
        let clock = Context::current().clock;
        let (bandwidth, device) = (Bandwidth::new(clock.clone()), tokio::sync::Mutex::new(()));
        let end = clock.now() + 1_000 * TRANSFER;
        let run = async |traffic, pause| {
            let mut latencies = Vec::new();
            while clock.now() < end {
                let began = clock.now();
                let held = (bandwidth.begin(traffic, MIB).await, device.lock().await);
                clock.sleep(TRANSFER).await;
                drop(held);
                latencies.push(clock.now() - began);
                clock.sleep(pause).await;
            }
            latencies
        };
        let clients = join_all((0..clients).map(|_| run(Traffic::Client, client_pause)));
        let (clients, rebuilds) = join(clients, join_all((0..8).map(|_| run(Traffic::Rebuild, Duration::ZERO)))).await;
        (clients.concat(), rebuilds.concat().len())
    }

    #[test]
    fn rebuilding_keeps_a_tenth_of_a_disk_that_clients_saturate() {
        SimWorld::run(1, |_| async {
            let (clients, rebuilds) = compete(16, Duration::ZERO).await;
            assert!(clients.len() >= 890 && rebuilds >= 100, "{} and {rebuilds}", clients.len());
        });
    }

    #[test]
    fn rebuilding_uses_the_gaps_between_clients_and_at_most_doubles_their_latency() {
        SimWorld::run(1, |_| async {
            let (clients, rebuilds) = compete(1, Duration::from_millis(35)).await;
            assert!(clients.len() + rebuilds >= 950, "{} and {rebuilds}", clients.len());
            assert!(clients.iter().all(|latency| *latency <= 2 * TRANSFER), "{clients:?}");
        });
    }

    #[test]
    fn rebuilding_never_waits_for_a_disk_without_clients() {
        SimWorld::run(1, |_| async {
            let clock = Context::current().clock;
            let (bandwidth, began) = (Bandwidth::new(clock.clone()), clock.now());
            join_all((0..8).map(|_| bandwidth.begin(Traffic::Rebuild, MIB))).await;
            assert_eq!(clock.now(), began);
        });
    }
}
