//! The arithmetic of dividing a quota. Bytes and objects are divided independently of each other.

use cairn_catalog::rows::{Amount, Slice};

/// A write that waits for room in one shard.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    /// An index into the slices.
    pub(super) slice: usize,
    pub(super) added: Amount,
}

pub(super) fn used(slices: &[Slice]) -> Amount {
    sum(slices.iter().map(|slice| slice.used))
}

/// Returns whether the shards cannot pass `quota` with these slices.
pub(super) fn is_within(quota: Amount, slices: &[Slice]) -> bool {
    let excess = sum(slices.iter().map(held)).minus(quota);
    // Above its quota, a holder must have no grant at all. Otherwise it could refill the room that a delete frees.
    excess.combine(sum(slices.iter().map(|slice| slice.granted)), u64::min) == Amount::default()
}

/// Returns the grant that each shard should have. The shard of `demand` gets room for its write, and half of the rest.
/// The other half is spread evenly. So the number of divisions grows only with the logarithm of the quota.
pub(super) fn targets(quota: Amount, slices: &[Slice], demand: Option<Demand>) -> Vec<Amount> {
    let (used, count) = (used(slices), slices.len() as u64);
    let target = |index: usize, of: fn(Amount) -> u64| {
        if of(quota) == u64::MAX {
            return u64::MAX;
        }
        let Some(free) = of(quota).checked_sub(of(used)) else { return 0 };
        let each = demand.map_or(free, |demand| free.saturating_sub(of(demand.added)) / 2) / count;
        let gets_rest = index == demand.map_or(0, |demand| demand.slice);
        of(slices[index].used) + if gets_rest { free - each * (count - 1) } else { each }
    };
    let both = |index| Amount { bytes: target(index, |all| all.bytes), objects: target(index, |all| all.objects) };
    (0..slices.len()).map(both).collect()
}

/// Moves the grants towards `targets`, as far as the quota allows. `taken` are the replies to `TakeSlice`. They can
/// leave less room than planned, because clients have written meanwhile.
pub(super) fn enlarged(quota: Amount, taken: &[Slice], targets: &[Amount]) -> Vec<Slice> {
    let mut slices = taken.to_vec();
    let measures: [fn(&mut Amount) -> &mut u64; 2] = [|all| &mut all.bytes, |all| &mut all.objects];
    for measure in measures {
        let of = |mut amount: Amount| *measure(&mut amount);
        let Some(mut free) = of(quota).checked_sub(of(sum(taken.iter().map(held)))) else { continue };
        for (slice, target) in slices.iter_mut().zip(targets) {
            let held = of(held(slice));
            let gift = of(*target).saturating_sub(held).min(free);
            free -= gift;
            *measure(&mut slice.granted) = if of(quota) == u64::MAX { u64::MAX } else { held + gift };
        }
    }
    slices
}

/// Returns the most that a shard can come to store without a new grant.
fn held(slice: &Slice) -> Amount {
    slice.used.combine(slice.granted, u64::max)
}

fn sum(amounts: impl Iterator<Item = Amount>) -> Amount {
    amounts.fold(Amount::default(), Amount::plus)
}

#[cfg(test)]
mod tests {
    use super::{Amount, Demand, Slice, enlarged, is_within, targets};

    fn bound(bytes: u64) -> Amount {
        Amount { bytes, ..Amount::UNLIMITED }
    }

    fn slices(used_and_granted: [(u64, u64); 2]) -> [Slice; 2] {
        used_and_granted
            .map(|(bytes, granted)| Slice { granted: bound(granted), ..Slice::unlimited(Amount { bytes, objects: 1 }) })
    }

    #[test]
    fn one_write_can_get_all_free_room() {
        let demand = |bytes| Some(Demand { slice: 1, added: Amount { bytes, objects: 1 } });
        assert_eq!(targets(bound(100), &slices([(10, 50), (20, 50)]), demand(70)), [bound(10), bound(90)]);
        assert_eq!(targets(bound(100), &slices([(10, 50), (20, 50)]), demand(50)), [bound(15), bound(85)]);
    }

    #[test]
    fn room_that_was_filled_during_the_division_is_not_given_away() {
        let given = enlarged(bound(100), &slices([(40, 10), (20, 50)]), &[bound(10), bound(90)]);
        assert_eq!(given, slices([(40, 40), (20, 60)]));
        assert!(is_within(bound(100), &given) && !is_within(bound(99), &given));
    }

    #[test]
    fn a_holder_above_its_quota_gets_no_grant() {
        assert_eq!(targets(bound(25), &slices([(10, 50), (20, 50)]), None), [bound(0), bound(0)]);
        let closed = slices([(10, 0), (20, 0)]);
        assert_eq!(enlarged(bound(25), &closed, &[bound(0), bound(0)]), closed);
        assert!(is_within(bound(25), &closed) && !is_within(bound(25), &slices([(10, 10), (20, 0)])));
    }
}
