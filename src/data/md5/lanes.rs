//! Computes the MD5s of several bodies together, with vector instructions. Each body uses one *lane*: one element of
//! every vector.

use crate::block::{BLOCK_BYTES, State, compress, message};
use crate::lane::Md5Lane;
#[cfg(target_arch = "x86_64")]
use crate::x86::{compress_with_avx, has_avx2};

/// Number of MD5s that are computed together.
pub const LANES: usize = 8;

/// Updates several MD5s. Each item of `work` is an MD5 and the bytes to add to it. May reorder `work` and shorten its
/// slices.
pub fn update_all(work: &mut [(&mut Md5Lane, &[u8])]) {
    for (lane, bytes) in work.iter_mut() {
        *bytes = lane.fill_tail(bytes);
    }
    // Sort by length, longest first, so that bodies of similar length are hashed together.
    work.sort_by_key(|(_, bytes)| std::cmp::Reverse(bytes.len()));
    for group in work.chunks_mut(LANES) {
        update_group(group);
    }
}

fn update_group(group: &mut [(&mut Md5Lane, &[u8])]) {
    let mut count = group.len();
    // Each pass hashes all remaining blocks of the shortest body, and the same number of blocks of every other body.
    // The next pass leaves out the shortest body.
    while count >= vectorized_min() {
        let blocks = group[count - 1].1.len() / BLOCK_BYTES;
        if blocks > 0 {
            take_blocks(&mut group[..count], blocks);
        }
        count -= 1;
    }
    for (lane, bytes) in group {
        lane.update(bytes);
    }
}

/// Hashes the first `blocks` blocks of every body in `group`, which has at most [`LANES`] bodies.
fn take_blocks(group: &mut [(&mut Md5Lane, &[u8])], blocks: usize) {
    // If there are fewer bodies than lanes, the other lanes hash the first body again, and their results are ignored.
    let mut bodies = [group[0].1; LANES];
    let mut state: State<LANES> = [[0; LANES]; 4];
    for (lane, (md5, bytes)) in group.iter().enumerate() {
        bodies[lane] = bytes;
        for (words, word) in state.iter_mut().zip(md5.state) {
            words[lane] = word;
        }
    }
    compress_all(&mut state, &bodies, blocks);
    let taken = blocks * BLOCK_BYTES;
    for (lane, (md5, bytes)) in group.iter_mut().enumerate() {
        md5.state = state.map(|words| words[lane]);
        md5.hashed += taken as u64;
        *bytes = &bytes[taken..];
    }
}

/// Returns how many bodies are needed to make vector instructions worthwhile. Fewer bodies are hashed one by one.
fn vectorized_min() -> usize {
    #[cfg(target_arch = "x86_64")]
    if has_avx2() {
        return 2;
    }
    4
}

/// Runs [`compress`] with the best vector instructions of this processor.
fn compress_all(state: &mut State<LANES>, bodies: &[&[u8]; LANES], blocks: usize) {
    #[cfg(target_arch = "x86_64")]
    if has_avx2() {
        return compress_with_avx(state, bodies, blocks);
    }
    compress(state, blocks, |at| message(bodies, at));
}

#[cfg(test)]
mod tests {
    use md5::{Digest, Md5};
    use proptest::collection::vec;
    use proptest::prelude::{any, prop_assert_eq, proptest};

    use super::{Md5Lane, update_all};

    fn digest(bytes: &[u8]) -> [u8; 16] {
        Md5::digest(bytes).into()
    }

    #[test]
    fn the_examples_of_the_rfc_hold() {
        for (text, hex) in [
            ("", "d41d8cd98f00b204e9800998ecf8427e"),
            ("a", "0cc175b9c0f1b6a831c399e269772661"),
            ("abc", "900150983cd24fb0d6963f7d28e17f72"),
            ("message digest", "f96b697d7cb7938d525a2f31aaf161d0"),
            ("abcdefghijklmnopqrstuvwxyz", "c3fcd3d76192e4007dfb496cca67e13b"),
            (
                "12345678901234567890123456789012345678901234567890123456789012345678901234567890",
                "57edf4a22be3c955ac49da2e2107b67a",
            ),
        ] {
            let mut md5 = Md5Lane::new();
            md5.update(text.as_bytes());
            assert_eq!(hex::encode(md5.finish()), hex, "{text}");
        }
    }

    #[test]
    fn bodies_hashed_together_have_the_same_digests_as_alone() {
        for count in 0..20 {
            let bodies: Vec<Vec<u8>> = (0..count).map(|number| vec![number as u8; 1_000 + 64 * number]).collect();
            let mut lanes = vec![Md5Lane::new(); count];
            let mut work: Vec<_> = lanes.iter_mut().zip(&bodies).map(|(lane, body)| (lane, &body[..])).collect();
            update_all(&mut work);
            for (lane, body) in lanes.into_iter().zip(&bodies) {
                assert_eq!(lane.finish(), digest(body), "one of {count} bodies");
            }
        }
    }

    proptest! {
        #[test]
        fn digests_do_not_depend_on_how_bodies_are_cut_and_grouped(
            turns in vec(vec((0_usize..12, vec(any::<u8>(), 0..300)), 0..12), 0..12),
        ) {
            let mut lanes = vec![Md5Lane::new(); 12];
            let mut bodies = vec![Vec::new(); 12];
            for turn in &turns {
                let mut pieces = vec![&[][..]; 12];
                for (number, piece) in turn {
                    pieces[*number] = piece;
                }
                for (body, piece) in bodies.iter_mut().zip(&pieces) {
                    body.extend_from_slice(piece);
                }
                update_all(&mut lanes.iter_mut().zip(pieces).collect::<Vec<_>>());
            }
            for (lane, body) in lanes.into_iter().zip(&bodies) {
                prop_assert_eq!(lane.finish(), digest(body));
            }
        }
    }
}
