//! Checks that the result does not depend on how a body is split across `push` calls.

use bytes::Bytes;
use proptest::prelude::{Just, Strategy, any, prop, prop_assert, prop_assert_eq, prop_oneof, proptest};

use super::support::{CHUNK_FRAMINGS, ChunkFraming};
use crate::error::S3Error;
use crate::payload::{PayloadDecoder, PayloadSummary};

pub(super) fn framings() -> impl Strategy<Value = ChunkFraming> {
    prop_oneof![Just(CHUNK_FRAMINGS[0]), Just(CHUNK_FRAMINGS[1]), Just(CHUNK_FRAMINGS[2])]
}

/// Generates chunks. Every chunk except the last has at least 8 KiB, the minimum chunk size.
pub(super) fn chunks() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let full = prop::collection::vec((8_192_usize..9_000, any::<u8>()), 0..3);
    (full, prop::collection::vec(any::<u8>(), 0..200)).prop_map(|(full, last)| {
        let mut chunks: Vec<Vec<u8>> = full.into_iter().map(|(len, byte)| vec![byte; len]).collect();
        if !last.is_empty() {
            chunks.push(last);
        }
        chunks
    })
}

/// Pushes `body` in pieces, split at the offsets in `cuts`. Even after an error, returns the payload that was decoded
/// until then.
pub(super) fn decode_cut(
    mut decoder: PayloadDecoder,
    body: &[u8],
    cuts: &[usize],
) -> (Vec<u8>, Result<PayloadSummary, S3Error>) {
    let mut places: Vec<usize> = cuts.iter().map(|cut| cut % (body.len() + 1)).chain([0, body.len()]).collect();
    places.sort_unstable();
    let mut out = Vec::new();
    for pair in places.windows(2) {
        if let Err(error) = decoder.push(Bytes::copy_from_slice(&body[pair[0]..pair[1]]), &mut out) {
            return (out.concat(), Err(error));
        }
    }
    (out.concat(), decoder.finish())
}

proptest! {
    #[test]
    fn any_split_decodes(framing in framings(), chunks in chunks(), cuts in prop::collection::vec(any::<usize>(), 0..40)) {
        let (body, whole) = (framing.frame(&chunks).concat(), chunks.concat());
        let (out, summary) = decode_cut(framing.decoder(whole.len()), &body, &cuts);
        prop_assert_eq!(&out, &whole);
        prop_assert_eq!(summary.expect("well-framed").len, whole.len() as u64);
    }

    #[test]
    fn a_corrupted_body_gives_the_same_result_however_it_is_split(
        framing in framings(),
        chunks in chunks(),
        place in any::<usize>(),
        byte in any::<u8>(),
        cuts in prop::collection::vec(any::<usize>(), 0..20),
    ) {
        let mut body = framing.frame(&chunks).concat();
        let place = place % body.len();
        body[place] = byte;
        let len = chunks.concat().len();
        let (whole_out, whole) = decode_cut(framing.decoder(len), &body, &[]);
        let (out, cut) = decode_cut(framing.decoder(len), &body, &cuts);
        prop_assert_eq!(whole, cut);
        prop_assert_eq!(whole_out, out);
    }
}

#[test]
fn single_bytes_decode_like_the_whole() {
    for framing in CHUNK_FRAMINGS {
        let chunks = [vec![b'a'; 8_192], vec![b'b'; 3]];
        let body = framing.frame(&chunks).concat();
        let cuts: Vec<usize> = (0..body.len()).collect();
        let (out, summary) = decode_cut(framing.decoder(8_195), &body, &cuts);
        assert_eq!(out, chunks.concat());
        assert!(summary.is_ok());
    }
    proptest!(|(body in any::<Vec<u8>>())| {
        for framing in CHUNK_FRAMINGS {
            let (out, _) = decode_cut(framing.decoder(100), &body, &[]);
            prop_assert!(out.len() <= 100);
        }
    });
}
