//! Slows down the addresses whose sign-ins fail.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use cairn_runtime::Instant;
use cairn_runtime::pause::doubled;
use parking_lot::Mutex;

use crate::limits::{ADDRESSES_MAX, FAILURE_WAIT_MAX, FAILURES_KEPT, FREE_FAILURES};

#[derive(Default)]
pub(crate) struct Attempts(Mutex<BTreeMap<IpAddr, Failures>>);

#[derive(Clone, Copy)]
struct Failures {
    count: u32,
    last: Instant,
}

/// An attempt that counts as failed until [`Attempts::forgive`] takes it. So guesses gain nothing by running at once.
pub(crate) struct Attempt {
    network: IpAddr,
    began: Instant,
    last_before: Instant,
}

impl Attempts {
    /// # Errors
    /// The time for which the address must still wait.
    pub(crate) fn begin(&self, address: IpAddr, now: Instant) -> Result<Attempt, Duration> {
        let (network, mut all) = (network_of(address), self.0.lock());
        let known = all.get(&network).copied().filter(|failures| now < failures.last + FAILURES_KEPT);
        let Failures { count, last } = known.unwrap_or(Failures { count: 0, last: now });
        if let Some(doublings) = count.checked_sub(FREE_FAILURES) {
            let end = last + doubled(Duration::from_secs(1), doublings, FAILURE_WAIT_MAX);
            if now < end {
                return Err(end - now);
            }
        }
        all.insert(network, Failures { count: count + 1, last: now });
        if all.len() > ADDRESSES_MAX {
            let mut times: Vec<Instant> = all.values().map(|failures| failures.last).collect();
            let median = *times.select_nth_unstable(ADDRESSES_MAX / 2).1;
            all.retain(|_, failures| failures.last > median);
        }
        Ok(Attempt { network, began: now, last_before: last })
    }

    /// Takes one attempt back. Earlier failures stay, or the owner of one key could go on guessing others.
    pub(crate) fn forgive(&self, attempt: Attempt) {
        if let Some(failures) = self.0.lock().get_mut(&attempt.network) {
            failures.count = failures.count.saturating_sub(1);
            if failures.last == attempt.began {
                failures.last = attempt.last_before;
            }
        }
    }
}

/// Returns the first 64 bits of an IPv6 address, because one machine can choose the others.
fn network_of(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::sim;

    use super::{ADDRESSES_MAX, Attempts, Duration, FAILURES_KEPT, IpAddr};

    #[test]
    fn the_wait_of_a_network_doubles_up_to_a_minute_and_is_forgotten() {
        sim::run(1, |context| async move {
            let (attempts, mut now, mut waits) = (Attempts::default(), context.clock.now(), Vec::new());
            let host = |number| IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, number]);
            for number in 0..20 {
                if let Err(wait) = attempts.begin(host(number), now) {
                    waits.push(wait.as_secs());
                    now += wait;
                    attempts.forgive(attempts.begin(host(0), now).unwrap());
                }
            }
            assert_eq!(waits, [1, 2, 4, 8, 16, 32, 60, 60]);
            assert!((0..5).all(|_| attempts.begin(host(0), now + FAILURES_KEPT).is_ok()));
        });
    }

    #[test]
    fn many_addresses_do_not_fill_the_memory() {
        sim::run(1, |context| async move {
            let attempts = Attempts::default();
            for number in 0..30_000_u32 {
                let now = context.clock.now() + Duration::from_millis(number.into());
                assert!(attempts.begin(number.to_be_bytes().into(), now).is_ok());
            }
            assert!(attempts.0.lock().len() <= ADDRESSES_MAX);
        });
    }
}
