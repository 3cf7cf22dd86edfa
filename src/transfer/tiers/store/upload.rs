//! Encrypts a body while it is sent to a tier. No part is held in memory: a failed part is read and encrypted again.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::rows::TierUpload;
use cairn_encryption::{BodyCipher, SEGMENT_BYTES, Sealer, Span};
use cairn_remotes::{CallError, Payload};
use cairn_runtime::boxed;
use cairn_types::TierObjectId;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};

use super::bucket::Server;
use super::owner::TierPermit;
use super::sealed::Seal;
use super::tier::Tier;
use crate::error::{SourceError, TierError};
use crate::limits::{BANDWIDTH_BURST, PART_SEGMENTS_MIN, PARTS_AT_ONCE, PARTS_MAX, VERSION_ID_BYTES_MAX};

type Pieces = BoxStream<'static, Result<Bytes, SourceError>>;

/// Opens a range of the body to upload. A range must give the same bytes each time, because they are encrypted with the
/// same key and nonces.
pub type Source<'a> = dyn Fn(Range<u64>) -> BoxStream<'static, Result<Bytes, SourceError>> + Sync + 'a;

/// The bytes that the tier will store.
struct SealedObject<'a> {
    cipher: BodyCipher,
    source: &'a Source<'a>,
    /// Length of the source.
    length: u64,
    trailer: Bytes,
}

impl Tier {
    /// Stores the `length` bytes of `source` with a label. `id` must be new. Trust the object only after
    /// [`Tier::read_back`].
    #[boxed]
    pub async fn upload(
        &self,
        permit: &TierPermit,
        id: TierObjectId,
        label: &[u8],
        length: u64,
        source: &Source<'_>,
    ) -> Result<TierUpload, TierError> {
        let keys = self.parts.key.keys();
        let seal = Seal { key: &keys.present, id };
        let trailer = seal.trailer(length, label, self.parts.context.entropy.bytes());
        let trailer = trailer.ok_or_else(|| TierError::Source("the label is too long".into()))?;
        let object = SealedObject { cipher: seal.cipher(), source, length, trailer };
        let (server, name, parts) = (self.server()?, self.object_name(id), object.parts());
        let sent = if let [whole] = &parts[..] {
            let _place = self.gates.uploads.take().await;
            let open = || self.paced(object.open(whole.clone()));
            server
                .put(
                    permit.outside(),
                    &name,
                    Payload::Stream { length: whole.end, open: &open },
                    &self.row().remote_class,
                )
                .await
        } else {
            let sent = self.send_parts(permit, server, &name, &object).await;
            // Also after a success: a repeated first call may have begun a second upload. `delete` tries this again.
            if let Err(error) = server.abort_uploads(permit.outside(), &name).await {
                tracing::debug!(%error, name, "unfinished uploads may be left on the tier");
            }
            sent
        };
        let version_id = sent.map_err(|error| self.failed(error))?;
        let version_id = if version_id.len() <= VERSION_ID_BYTES_MAX { version_id } else { String::new() };
        Ok(TierUpload { size: parts.last().map_or(0, |part| part.end), version_id, ..TierUpload::default() })
    }

    async fn send_parts(
        &self,
        permit: &TierPermit,
        server: &Server,
        name: &str,
        object: &SealedObject<'_>,
    ) -> Result<String, CallError> {
        let upload = &server.begin(permit.outside(), name, &self.row().remote_class).await?;
        let send = |number: u64, part: Range<u64>| async move {
            let _place = self.gates.uploads.take().await;
            let open = || self.paced(object.open(part.clone()));
            let body = Payload::Stream { length: part.end - part.start, open: &open };
            let call = upload.part(permit.outside(), number).body(body);
            upload.put_part(&call).await
        };
        let sending = stream::iter((1..).zip(object.parts())).map(|(number, part)| send(number, part));
        let etags: Vec<_> = sending.buffered(PARTS_AT_ONCE).try_collect().await?;
        server.complete(permit.outside(), name, upload, &etags).await
    }

    fn paced(&self, pieces: Pieces) -> Pieces {
        let gates = Arc::clone(&self.gates);
        let paced = pieces.and_then(move |piece| {
            let gates = Arc::clone(&gates);
            async move {
                gates.outbound.prepay(piece.len() as u64, BANDWIDTH_BURST).await;
                metrics::counter!("cairn_tier_sent_bytes_total").increment(piece.len() as u64);
                Ok(piece)
            }
        });
        paced.boxed()
    }
}

impl SealedObject<'_> {
    /// Cuts the object into parts of whole segments. All but the last have one length, as some servers demand.
    fn parts(&self) -> Vec<Range<u64>> {
        let lengths = self.cipher.lengths();
        let total = lengths.sealed(self.length) + self.trailer.len() as u64;
        let part = total.div_ceil(lengths.segment() * PARTS_MAX).max(PART_SEGMENTS_MIN) * lengths.segment();
        (0..total.div_ceil(part)).map(|number| number * part..total.min((number + 1) * part)).collect()
    }

    /// Returns the bytes of one of the parts.
    fn open(&self, part: Range<u64>) -> Pieces {
        let (segment, body_end) = (self.cipher.lengths().segment(), self.cipher.lengths().sealed(self.length));
        let in_trailer = |offset: u64| offset.saturating_sub(body_end) as usize;
        let trailer = self.trailer.slice(in_trailer(part.start)..in_trailer(part.end));
        let trailer = stream::iter((!trailer.is_empty()).then_some(Ok(trailer)));
        if part.start >= body_end {
            return trailer.boxed();
        }
        let span = Span { first_segment: part.start / segment, ends_body: part.end >= body_end };
        let plain = span.first_segment * SEGMENT_BYTES..self.length.min(part.end.div_ceil(segment) * SEGMENT_BYTES);
        let sealer = Sealer::new(self.cipher.clone().for_span(span));
        encrypt((self.source)(plain.clone()), sealer, plain.end - plain.start).chain(trailer).boxed()
    }
}

/// Encrypts `plain`. Fails before the last segment unless `plain` has exactly `length` bytes.
fn encrypt(plain: Pieces, sealer: Sealer, length: u64) -> Pieces {
    let batches = stream::try_unfold(Some((plain, sealer, length)), |state| async move {
        let Some((mut plain, mut sealer, left)) = state else { return Ok(None) };
        match plain.try_next().await? {
            Some(piece) if piece.len() as u64 <= left => {
                let mut segments = Vec::new();
                sealer.push(&piece, &mut segments);
                Ok(Some((segments, Some((plain, sealer, left - piece.len() as u64)))))
            }
            None if left == 0 => Ok(Some((Vec::from_iter(sealer.finish()), None))),
            _ => Err(SourceError::from("the body has another length than its version")),
        }
    });
    batches.map_ok(|segments| stream::iter(segments).map(Ok)).try_flatten().boxed()
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use bytes::Bytes;
    use cairn_encryption::{SEGMENT_BYTES, WrappingKey};
    use cairn_types::{GIB, TierObjectId};
    use futures::{FutureExt, StreamExt, TryStreamExt, stream};
    use zeroize::Zeroizing;

    use super::{Pieces, SealedObject, Source};
    use crate::store::sealed::Seal;

    fn counting(range: Range<u64>) -> Pieces {
        stream::iter([Ok(range.map(|offset| (offset % 251) as u8).collect())]).boxed()
    }

    fn object<'a>(length: u64, source: &'a Source<'a>) -> SealedObject<'a> {
        let seal = Seal { key: &WrappingKey::new(Zeroizing::new([1; 32])), id: TierObjectId([2; 16]) };
        SealedObject { cipher: seal.cipher(), source, length, trailer: seal.trailer(length, b"x", [3; 12]).unwrap() }
    }

    fn read(pieces: Pieces) -> Option<Vec<u8>> {
        pieces.try_collect::<Vec<Bytes>>().now_or_never().unwrap().ok().map(|pieces| pieces.concat())
    }

    #[test]
    fn a_part_may_end_before_at_or_inside_the_trailer() {
        for length in [SEGMENT_BYTES + 1, SEGMENT_BYTES, SEGMENT_BYTES - 1, SEGMENT_BYTES - 30] {
            let object = object(length, &counting);
            let (cut, end) = (object.cipher.lengths().segment(), object.parts()[0].end);
            let halves = [0..cut, cut..end].map(|part| read(object.open(part)).unwrap());
            assert_eq!([halves[0].len() as u64, halves[1].len() as u64], [cut, end - cut]);
            assert!(Some(halves.concat()) == read(object.open(0..end)), "{length}");
        }
    }

    #[test]
    fn large_objects_fit_into_the_parts_that_s3_allows() {
        for length in [GIB, 157 * GIB, 5_120 * GIB, 49_980 * GIB] {
            let parts = object(length, &counting).parts();
            assert!(parts.len() <= 10_000 && parts[0].end <= 5 * GIB, "{length}");
        }
    }

    #[test]
    fn a_source_of_another_length_fails_the_upload() {
        for given in [99, 101] {
            let source = |_| counting(0..given);
            let object = object(100, &source);
            assert_eq!(read(object.open(object.parts()[0].clone())), None);
        }
    }
}
