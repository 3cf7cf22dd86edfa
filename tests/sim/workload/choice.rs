//! Picks a client's next operation at random.

use cairn_runtime::sim::Random;
use cairn_types::{KIB, MIB};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Choice {
    Put,
    Get,
    Delete,
    List,
    /// A PUT with `If-None-Match: *`.
    Create,
    /// A PUT with `If-Match`.
    Replace,
    Copy,
    Multipart,
    /// Like `Create`, but for a key that is never overwritten or deleted, so that at most one client can win.
    Contest,
}

/// Each operation with its relative frequency.
const WEIGHTS: &[(Choice, u64)] = &[
    (Choice::Put, 26),
    (Choice::Get, 22),
    (Choice::Delete, 9),
    (Choice::List, 13),
    (Choice::Create, 8),
    (Choice::Replace, 6),
    (Choice::Copy, 5),
    (Choice::Multipart, 7),
    (Choice::Contest, 4),
];

impl Choice {
    pub(super) fn draw(random: &mut Random) -> Self {
        let total = WEIGHTS.iter().map(|(_, weight)| weight).sum();
        let mut drawn = random.below(total);
        for (choice, weight) in WEIGHTS {
            match drawn.checked_sub(*weight) {
                Some(rest) => drawn = rest,
                None => return *choice,
            }
        }
        unreachable!("the draw is below the sum")
    }
}

/// Picks a random body length. The four ranges give: a body stored with the metadata, a single cell, a few stripes, or
/// several blobs. Every body has at least 16 random bytes, so no two bodies are equal.
pub(super) fn draw_len(random: &mut Random) -> usize {
    let (low, high) = match random.below(100) {
        0..45 => (16, 4 * KIB),
        45..75 => (4 * KIB, 64 * KIB),
        75..95 => (64 * KIB, 512 * KIB),
        _ => (512 * KIB, 2 * MIB),
    };
    (low + random.below(high - low)) as usize
}
