//! Limits the number of a server's unfinished TLS handshakes. An attacker cannot use this limit to lock out other
//! clients.
//!
//! A new handshake is never refused. At the limit, the server finds the source address with the most unfinished
//! handshakes, and ends the oldest of them. A real client finishes within milliseconds, so only stalling clients lose
//! their handshakes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::limits::HANDSHAKES_MAX;

#[derive(Default)]
pub(crate) struct Handshakes(Mutex<Unfinished>);

#[derive(Default)]
struct Unfinished {
    last_number: u64,
    /// The handshakes of each source, by their numbers. A lower number is an older handshake. Dropping a sender ends
    /// its handshake.
    by_source: BTreeMap<IpAddr, BTreeMap<u64, oneshot::Sender<()>>>,
}

pub(crate) struct HandshakePermit<'a> {
    handshakes: &'a Handshakes,
    source: IpAddr,
    number: u64,
    withdrawal: oneshot::Receiver<()>,
}

impl Handshakes {
    pub(crate) fn begin(&self, from: IpAddr) -> HandshakePermit<'_> {
        let mut unfinished = self.0.lock();
        if unfinished.by_source.values().map(BTreeMap::len).sum::<usize>() >= HANDSHAKES_MAX {
            let sources = unfinished.by_source.values_mut();
            // If several sources have equally many handshakes, choose the source with the oldest one.
            let busiest = sources.max_by_key(|own| (own.len(), Reverse(own.keys().next().copied())));
            busiest.expect("there are handshakes").pop_first();
        }
        unfinished.last_number += 1;
        let (source, number) = (source_of(from), unfinished.last_number);
        let (sender, withdrawal) = oneshot::channel();
        unfinished.by_source.entry(source).or_default().insert(number, sender);
        HandshakePermit { handshakes: self, source, number, withdrawal }
    }
}

impl HandshakePermit<'_> {
    /// Resolves when this handshake must end, because a new handshake has displaced it at the limit `HANDSHAKES_MAX`.
    pub(crate) async fn withdrawn(&mut self) {
        let _ = (&mut self.withdrawal).await;
    }
}

impl Drop for HandshakePermit<'_> {
    fn drop(&mut self) {
        let mut unfinished = self.handshakes.0.lock();
        let own = unfinished.by_source.entry(self.source).or_default();
        own.remove(&self.number);
        if own.is_empty() {
            unfinished.by_source.remove(&self.source);
        }
    }
}

/// Returns the IPv4 address, or the /64 network of an IPv6 address. One host can use all addresses of such a network.
fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        v4 @ IpAddr::V4(_) => v4,
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::{HANDSHAKES_MAX, HandshakePermit, Handshakes, IpAddr};

    fn count_running(permits: &mut [HandshakePermit<'_>]) -> usize {
        permits.len() - permits.iter_mut().filter_map(|permit| permit.withdrawn().now_or_never()).count()
    }

    #[test]
    fn a_flood_of_handshakes_only_displaces_its_own() {
        let floods: [fn(u16) -> IpAddr; 2] =
            [|number| [10, 0, 1, (number % 50) as u8].into(), |number| [0xfd00, 0, 0, 0, 0, 0, 0, number].into()];
        for stranger in floods {
            let handshakes = Handshakes::default();
            let mut real: Vec<_> = (0..10).map(|_| handshakes.begin([10, 0, 0, 1].into())).collect();
            let mut flood: Vec<_> = (0..3_000).map(|number| handshakes.begin(stranger(number))).collect();
            real.push(handshakes.begin([10, 0, 0, 2].into()));
            assert_eq!((count_running(&mut real), count_running(&mut flood)), (11, HANDSHAKES_MAX - 11));
            drop((real, flood));
            assert!(handshakes.0.lock().by_source.is_empty());
        }
    }
}
