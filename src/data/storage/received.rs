//! Verifies fragments that came over a network.

use std::collections::VecDeque;

use bytes::{Buf, Bytes};
use cairn_erasure::{BlobLayout, cell_seed};
use cairn_types::DigestBuilder;

use crate::error::StorageError;
use crate::service::PutFragment;

/// Refuses a fragment whose cells do not match their digests: it was corrupted in transit and must not be acknowledged.
/// Hashes the payload buffers in place, without concatenating them.
pub(crate) fn verify(fragment: &PutFragment) -> Result<(), StorageError> {
    let invalid = |text: &str| StorageError::Invalid(text.to_owned());
    let layout = BlobLayout::new(fragment.geometry, fragment.blob_bytes)
        .map_err(|_| invalid("no blob has this geometry and length"))?;
    let len: usize = fragment.payload.iter().map(Bytes::len).sum();
    if len != layout.payload_len() || fragment.digests.len() != layout.stripe_count() as usize {
        return Err(invalid("the payload or the digests have the wrong length"));
    }
    let mut pieces: VecDeque<Bytes> = fragment.payload.iter().cloned().collect();
    for (stripe, digest) in layout.stripes().zip(&fragment.digests) {
        let mut builder = DigestBuilder::new(cell_seed(fragment.blob, stripe, fragment.index));
        take(&mut pieces, layout.cell_len(stripe), &mut builder);
        if builder.finish() != *digest {
            return Err(invalid("a cell does not match its digest"));
        }
    }
    Ok(())
}

/// Adds the next `len` bytes of the pieces to the digest.
fn take(pieces: &mut VecDeque<Bytes>, mut len: usize, digest: &mut DigestBuilder) {
    while len > 0
        && let Some(piece) = pieces.front_mut()
    {
        let taken = piece.len().min(len);
        digest.update(&piece[..taken]);
        piece.advance(taken);
        len -= taken;
        if piece.is_empty() {
            pieces.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::Digest128;

    use super::verify;
    use crate::tests::fragment;

    #[test]
    fn a_fragment_verifies_however_its_payload_is_split() {
        let whole = fragment(1, 0, 1_000_000);
        assert_eq!(verify(&whole), Ok(()));
        for len in [1_000, 65_536, 70_000] {
            let mut cut = whole.clone();
            let all = cut.payload.concat();
            cut.payload = all.chunks(len).map(bytes::Bytes::copy_from_slice).collect();
            assert_eq!(verify(&cut), Ok(()));
        }
    }

    #[test]
    fn a_fragment_that_was_changed_is_refused() {
        let whole = fragment(1, 0, 1_000_000);
        let mut flipped = whole.clone();
        let mut bytes = flipped.payload.concat();
        bytes[70_000] ^= 1;
        flipped.payload = vec![bytes.into()];
        assert!(verify(&flipped).is_err());
        let mut other = whole.clone();
        other.blob = fragment(2, 0, 1_000_000).blob;
        assert!(verify(&other).is_err());
        let mut short = whole.clone();
        short.payload.pop();
        assert!(verify(&short).is_err());
        let mut digests = whole;
        digests.digests.push(Digest128(1));
        assert!(verify(&digests).is_err());
    }
}
