//! Moves the bytes of a stripe from longer cells to shorter ones, in place.

/// Redistributes a stripe into shorter cells and pads the end with zeros. `from` is the old cell length and `to` the
/// new length. The stripe has `len` bytes. Each buffer holds one cell, which begins at `start`.
///
/// Example: 5 bytes in two cells of 4 bytes are `abcd` `e`. In cells of 3 bytes they are `abc` `de0`.
///
/// Shorter cells fill up sooner. So a byte can only move to a later cell, or to a later position in the same cell. The
/// function moves the last bytes first, and therefore never overwrites a byte that has yet to move.
pub(crate) fn resplit<B: AsMut<[u8]>>(buffers: &mut [B], start: usize, len: usize, from: usize, to: usize) {
    assert!(to <= from && len <= buffers.len() * to, "cells must not grow, and must still hold the whole stripe");
    for target in (0..buffers.len()).rev() {
        let begin = target * to;
        let mut end = len.min(begin + to);
        if from != to {
            while end > begin {
                let source = (end - 1) / from;
                let piece = begin.max(source * from);
                let (read, write) = (start + piece - source * from, start + piece - begin);
                move_piece(buffers, (source, read), (target, write), end - piece);
                end = piece;
            }
        }
        let used = len.clamp(begin, begin + to) - begin;
        buffers[target].as_mut()[start + used..start + to].fill(0);
    }
}

fn move_piece<B: AsMut<[u8]>>(buffers: &mut [B], from: (usize, usize), to: (usize, usize), len: usize) {
    if from.0 == to.0 {
        buffers[to.0].as_mut().copy_within(from.1..from.1 + len, to.1);
        return;
    }
    let (before, rest) = buffers.split_at_mut(to.0);
    let source = &before[from.0].as_mut()[from.1..from.1 + len];
    rest[0].as_mut()[to.1..to.1 + len].copy_from_slice(source);
}
