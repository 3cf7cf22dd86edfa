//! Divides the rate limits of accounts among the gateways.
//!
//! Demands and shares are fractions of a limit, so the leader of the root shard needs no rows for this. A new leader
//! begins with an empty board, and knows all demands after one second.

use std::collections::BTreeMap;

use cairn_catalog::limits::RATE_LIMITS_MAX;
use cairn_runtime::Instant;
use cairn_types::record::record;
use cairn_types::{AccountId, SessionId};

use crate::limits::DEMAND_LIFETIME;

/// A whole limit, in millionths.
pub const WHOLE: u32 = 1_000_000;

/// The part of a limit that is spread over gateways without demand, so that a new request there makes progress.
const RESERVE: u32 = WHOLE / 25;

record! {
    /// Millionths of an account's two limits.
    #[derive(Copy, Eq)]
    pub struct Fractions without unknown {
        1 => pub requests: u32,
        2 => pub bytes: u32,
    }
}

record! {
    #[derive(Eq)]
    pub struct RateDemand {
        /// The accounts with a limit that have used this gateway lately.
        1 => pub accounts: BTreeMap<AccountId, Fractions>,
        /// The same for unsigned requests to the buckets of these accounts, which have an allowance of their own.
        2 => pub unsigned: BTreeMap<AccountId, Fractions>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RateShares {
        /// The gateway's share for each account of its demand.
        1 => pub accounts: BTreeMap<AccountId, Fractions>,
        /// Number of gateways that report. All other accounts begin with an even share.
        2 => pub gateways: u32,
        /// The shares for unsigned requests. An earlier release sends none, and the gateway then uses even shares.
        3 => pub unsigned: BTreeMap<AccountId, Fractions>,
    }
}

/// The latest demand of each gateway.
#[derive(Default)]
pub(crate) struct DemandBoard(BTreeMap<SessionId, (Instant, RateDemand)>);

impl DemandBoard {
    /// Notes a gateway's demand, and returns its shares.
    pub(crate) fn report(&mut self, gateway: SessionId, mut demand: RateDemand, now: Instant) -> RateShares {
        self.0.retain(|other, (reported, _)| *other != gateway && now < *reported + DEMAND_LIFETIME);
        for accounts in [&mut demand.accounts, &mut demand.unsigned] {
            while accounts.len() > RATE_LIMITS_MAX {
                accounts.pop_last();
            }
        }
        let shares = RateShares {
            accounts: self.shares(&demand, |demand| &demand.accounts),
            unsigned: self.shares(&demand, |demand| &demand.unsigned),
            gateways: self.0.len() as u32 + 1,
            ..RateShares::default()
        };
        self.0.insert(gateway, (now, demand));
        shares
    }

    /// Divides the allowances that `part` selects, between the reporter of `demand` and the gateways on the board.
    fn shares(
        &self,
        demand: &RateDemand,
        part: fn(&RateDemand) -> &BTreeMap<AccountId, Fractions>,
    ) -> BTreeMap<AccountId, Fractions> {
        let mut shares = BTreeMap::new();
        for (account, own) in part(demand) {
            let others = self.0.values().filter_map(|(_, other)| part(other).get(account));
            let (requests, bytes) = others.map(|other| (other.requests, other.bytes)).unzip();
            let share = Fractions { requests: fair_share(own.requests, requests), bytes: fair_share(own.bytes, bytes) };
            shares.insert(*account, share);
        }
        shares
    }
}

/// Returns a max-min fair share: small demands are met, and the large ones get equal parts of the rest. If all demands
/// are met, every gateway gets an equal part of the surplus.
fn fair_share(own: u32, mut demands: Vec<u32>) -> u32 {
    demands.push(own);
    demands.sort_unstable();
    let gateways = demands.len() as u32;
    let (least, mut left) = (RESERVE / gateways, WHOLE);
    for (unserved, demand) in (1..=gateways).rev().zip(demands) {
        if demand.max(least) > left / unserved {
            return own.max(least).min(left / unserved);
        }
        left -= demand.max(least);
    }
    own.max(least) + left / gateways
}

#[cfg(test)]
mod tests {
    use super::{WHOLE, fair_share};

    fn shares(demands: &[u32]) -> Vec<u32> {
        (0..demands.len())
            .map(|own| fair_share(demands[own], [&demands[..own], &demands[own + 1..]].concat()))
            .collect()
    }

    #[test]
    fn small_demands_are_met_and_large_ones_share_the_rest() {
        assert_eq!(shares(&[0]), [WHOLE]);
        assert_eq!(shares(&[WHOLE, 0]), [980_000, 20_000]);
        assert_eq!(shares(&[100_000, 500_000]), [300_000, 700_000]);
        assert_eq!(shares(&[u32::MAX, 100_000, 600_000]), [450_000, 100_000, 450_000]);
    }

    #[test]
    fn the_shares_add_up_to_the_limit() {
        let levels = [0, 9_000, 250_000, 333_334, WHOLE];
        for choice in 0..625 {
            let demands = [1, 5, 25, 125].map(|digit| levels[choice / digit % 5]);
            assert!((WHOLE - 4..=WHOLE).contains(&shares(&demands).iter().sum()), "{demands:?}");
        }
    }
}
