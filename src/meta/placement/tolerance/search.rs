//! Finds the worst choice of failures.

use std::cmp::Reverse;

/// Returns the fewest `sets` that together have `needed` bits, or the number of all sets if they have fewer. A set is
/// what one failure destroys, such as the places of a group on one node.
///
/// The largest sets are the answer unless sets overlap, which they do only for the few places that are being filled.
pub(super) fn fewest_to_cover(mut sets: Vec<u32>, needed: usize) -> u8 {
    sets.sort_by_key(|set| (Reverse(set.count_ones()), *set));
    sets.dedup();
    let fewest = (0..sets.len()).find(|count| can_cover(&sets, 0, *count, needed)).unwrap_or(sets.len());
    u8::try_from(fewest).unwrap_or(u8::MAX)
}

/// Returns whether `count` of the `sets`, which are ordered by falling size, bring `covered` to `needed` bits.
fn can_cover(sets: &[u32], covered: u32, count: usize, needed: usize) -> bool {
    let bits = |set: &u32| set.count_ones() as usize;
    if bits(&covered) >= needed {
        return true;
    }
    let may_suffice =
        |first: &usize| bits(&covered) + sets[*first..].iter().take(count).map(bits).sum::<usize>() >= needed;
    let mut firsts = (0..sets.len()).take_while(may_suffice);
    firsts.any(|first| can_cover(&sets[first + 1..], covered | sets[first], count - 1, needed))
}

#[cfg(test)]
mod tests {
    use super::fewest_to_cover;

    #[test]
    fn the_largest_sets_fail_first() {
        let fewest = |needed| fewest_to_cover(vec![0b1, 0b110, 0b11_1000], needed);
        assert_eq!([0, 1, 3, 4, 5, 6].map(fewest), [0, 1, 1, 2, 2, 3]);
    }

    #[test]
    fn two_smaller_sets_can_be_worse_than_the_largest_one_with_another() {
        assert_eq!(fewest_to_cover(vec![0b01_1110, 0b00_0111, 0b11_1000], 6), 2);
    }
}
