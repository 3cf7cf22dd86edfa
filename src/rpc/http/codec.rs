//! Encoding of a message as an HTTP/1.1 body.
//!
//! The body is the message's head (the encoded arguments or result) followed by its payload (bulk data, such as a
//! fragment). It always has a `content-length`. Headers:
//!
//! - `x-cairn-head`: length of the head.
//! - `x-cairn-remaining-ms`, in requests: time left until the caller's deadline.
//! - `x-cairn-kind`, in failures (status 500): error kind. The head then holds `Failure::detail`, and the payload holds
//!   `Failure::text`.

use std::pin::Pin;
use std::str::FromStr;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use cairn_runtime::buffers::{AlignedBuffer, BufferPool};
use cairn_runtime::joiner::Joiner;
use http::HeaderMap;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;

use crate::limits::{ALIGNED_PAYLOAD_BYTES_MIN, HEAD_BYTES_MAX, PAYLOAD_BYTES_MAX, RECEIVE_BUFFER_BYTES};
use crate::message::Message;

pub(super) const HEAD_LENGTH: &str = "x-cairn-head";
pub(super) const REMAINING_MS: &str = "x-cairn-remaining-ms";
pub(super) const KIND: &str = "x-cairn-kind";
pub(super) const PATH_PREFIX: &str = "/cairn/v1/";

/// A message as an HTTP body. The pieces are sent one after the other, without a copy.
pub(super) struct Pieces {
    pieces: std::vec::IntoIter<Bytes>,
    left: u64,
}

impl Pieces {
    pub(super) fn new(message: Message) -> Self {
        let Message { head, mut payload } = message;
        payload.insert(0, head);
        payload.retain(|piece| !piece.is_empty());
        let left = payload.iter().map(|piece| piece.len() as u64).sum();
        Self { pieces: payload.into_iter(), left }
    }
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let next = self.pieces.next();
        if let Some(piece) = &next {
            self.left -= piece.len() as u64;
        }
        Poll::Ready(next.map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}

/// Why an HTTP body could not be decoded as a message.
#[derive(Debug, thiserror::Error)]
pub(super) enum BodyError {
    #[error("the body is not a valid message, or is too large")]
    Malformed,
    #[error("the body ended early: {0}")]
    Truncated(String),
}

/// Returns a header's value as a number.
pub(super) fn number<N: FromStr>(headers: &HeaderMap, name: &str) -> Option<N> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

/// Returns the announced length of the body; fails if it is missing or too large.
pub(super) fn declared_bytes(headers: &HeaderMap) -> Result<u64, BodyError> {
    let total: u64 = number(headers, "content-length").ok_or(BodyError::Malformed)?;
    if total > (HEAD_BYTES_MAX + PAYLOAD_BYTES_MAX) as u64 {
        return Err(BodyError::Malformed);
    }
    Ok(total)
}

/// Reads a whole body as a message. A long payload is received into aligned buffers from `pool`, so that a disk can
/// write it without another copy.
pub(super) async fn receive<B>(headers: &HeaderMap, mut body: B, pool: &BufferPool) -> Result<Message, BodyError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let total = declared_bytes(headers)?;
    let head_bytes: u64 = number(headers, HEAD_LENGTH).ok_or(BodyError::Malformed)?;
    if head_bytes > total || head_bytes > HEAD_BYTES_MAX as u64 {
        return Err(BodyError::Malformed);
    }
    let mut parts = Parts::new(head_bytes as usize, (total - head_bytes) as usize, pool);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| BodyError::Truncated(error.to_string()))?;
        if let Ok(piece) = frame.into_data() {
            parts.push(piece)?;
        }
    }
    parts.finish()
}

/// A message that is being received.
struct Parts<'a> {
    pool: &'a BufferPool,
    head: BytesMut,
    head_missing: usize,
    /// The full buffers of a long payload.
    payload: Vec<Bytes>,
    payload_missing: usize,
    /// Collects a short payload. `None` for a long payload, which is copied into buffers of the pool.
    short_payload: Option<Joiner>,
    /// The buffer that is being filled, and the number of bytes in it.
    filling: Option<(AlignedBuffer, usize)>,
}

impl<'a> Parts<'a> {
    fn new(head_bytes: usize, payload_bytes: usize, pool: &'a BufferPool) -> Self {
        Self {
            pool,
            head: BytesMut::new(),
            head_missing: head_bytes,
            payload: Vec::new(),
            payload_missing: payload_bytes,
            short_payload: (payload_bytes < ALIGNED_PAYLOAD_BYTES_MIN).then(|| Joiner::new(payload_bytes)),
            filling: None,
        }
    }

    /// Takes the next bytes of the body.
    fn push(&mut self, mut piece: Bytes) -> Result<(), BodyError> {
        let of_head = piece.split_to(self.head_missing.min(piece.len()));
        self.head_missing -= of_head.len();
        self.head.extend_from_slice(&of_head);
        self.payload_missing = self.payload_missing.checked_sub(piece.len()).ok_or(BodyError::Malformed)?;
        match &mut self.short_payload {
            Some(payload) => payload.push(piece),
            None => self.copy(&piece),
        }
        Ok(())
    }

    /// Copies the next bytes of a long payload into buffers from the pool. A buffer moves to `self.payload` when it is
    /// full or holds the payload's last byte.
    fn copy(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            // `push` has already subtracted `bytes` from `payload_missing`.
            let missing = self.payload_missing + bytes.len();
            let (mut buffer, filled) =
                self.filling.take().unwrap_or_else(|| (self.pool.take(missing.min(RECEIVE_BUFFER_BYTES)), 0));
            let (now, later) = bytes.split_at(bytes.len().min(RECEIVE_BUFFER_BYTES - filled));
            let end = filled + now.len();
            buffer.as_mut()[filled..end].copy_from_slice(now);
            bytes = later;
            if end == RECEIVE_BUFFER_BYTES || missing == now.len() {
                self.payload.push(buffer.freeze(end));
            } else {
                self.filling = Some((buffer, end));
            }
        }
    }

    fn finish(mut self) -> Result<Message, BodyError> {
        self.payload.extend(self.short_payload.map(Joiner::finish).filter(|payload| !payload.is_empty()));
        match self.head_missing + self.payload_missing {
            0 => Ok(Message { head: self.head.freeze(), payload: self.payload }),
            missing => Err(BodyError::Truncated(format!("{missing} bytes are missing"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use cairn_runtime::buffers::BufferPool;
    use cairn_runtime::disk::SECTOR_BYTES;

    use super::{ALIGNED_PAYLOAD_BYTES_MIN, BodyError, Parts, RECEIVE_BUFFER_BYTES};

    fn bytes(len: usize) -> Bytes {
        (0..len).map(|place| (place * 7 % 251) as u8).collect()
    }

    #[test]
    fn head_and_payload_are_decoded_no_matter_where_the_body_is_split() {
        let (whole, pool) = (b"headpayload", BufferPool::new(0));
        for cut in 0..=whole.len() {
            let mut parts = Parts::new(4, 7, &pool);
            parts.push(Bytes::from_static(&whole[..cut])).unwrap();
            parts.push(Bytes::from_static(&whole[cut..])).unwrap();
            let message = parts.finish().unwrap();
            assert_eq!(message.head.as_ref(), b"head");
            assert_eq!(message.into_payload().as_ref(), b"payload");
        }
    }

    #[test]
    fn a_short_payload_that_arrives_byte_by_byte_keeps_no_read_buffer_alive() {
        let (body, pool) = (bytes(100), BufferPool::new(0));
        let mut parts = Parts::new(4, 96, &pool);
        (0..100).for_each(|place| parts.push(body.slice(place..=place)).unwrap());
        assert!(body.is_unique());
        assert_eq!(parts.finish().unwrap().payload, [body.slice(4..)]);
    }

    #[test]
    fn a_long_payload_is_received_into_aligned_buffers() {
        let pool = BufferPool::new(RECEIVE_BUFFER_BYTES);
        for len in [ALIGNED_PAYLOAD_BYTES_MIN, RECEIVE_BUFFER_BYTES, 3 * RECEIVE_BUFFER_BYTES, 2_500_001] {
            for step in [9_999, 65_536, 2 * RECEIVE_BUFFER_BYTES + 1] {
                let (body, mut parts) = (bytes(300 + len), Parts::new(300, len, &pool));
                for start in (0..body.len()).step_by(step) {
                    parts.push(body.slice(start..body.len().min(start + step))).unwrap();
                }
                let message = parts.finish().unwrap();
                assert!(message.head == body[..300] && message.payload.concat() == body[300..]);
                assert_eq!(message.payload.len(), len.div_ceil(RECEIVE_BUFFER_BYTES), "no more pieces than needed");
                for piece in &message.payload {
                    assert!((piece.as_ptr() as u64).is_multiple_of(SECTOR_BYTES), "a piece begins on a sector");
                }
            }
        }
    }

    #[test]
    fn a_body_that_differs_from_its_announced_length_is_refused() {
        let pool = BufferPool::new(0);
        for announced in [10, 100_000] {
            let mut short = Parts::new(4, announced, &pool);
            short.push(bytes(announced + 3)).unwrap();
            assert!(matches!(short.finish(), Err(BodyError::Truncated(_))));
            assert!(matches!(Parts::new(4, announced, &pool).push(bytes(announced + 5)), Err(BodyError::Malformed)));
        }
    }
}
