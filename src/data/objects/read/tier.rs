//! Reads bytes that are on a tier. The client of the tiers is in a higher layer, behind [`TierReader`].

use std::ops::Range;

use bytes::Bytes;
use cairn_catalog::rows::TierObject;
use cairn_types::{BucketId, ErrorKind, ObjectKey};
use futures::StreamExt;
use futures::stream::BoxStream;

/// Reads objects on tiers.
pub trait TierReader: Send + Sync {
    /// Streams a range of an object. Every byte is verified, and every wait has a time limit.
    fn read(&self, range: TierRange) -> BoxStream<'static, Result<Bytes, TierFailure>>;
}

/// A range of the stored bytes of a tiered version.
#[derive(Clone, Debug)]
pub struct TierRange {
    pub object: TierObject,
    pub range: Range<u64>,
    /// Bucket and key of the version, for the alarm about a missing object.
    pub bucket: BucketId,
    pub key: ObjectKey,
    /// Whether the bandwidth limit of the tier applies.
    pub is_background: bool,
}

/// Why a tier did not give the bytes. The kind is `Corrupt` if the object is missing or changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct TierFailure {
    pub kind: ErrorKind,
    pub message: String,
}

impl TierFailure {
    pub(crate) fn unavailable(message: &str) -> Self {
        Self { kind: ErrorKind::Unavailable, message: message.to_owned() }
    }
}

/// One request to a tier. It covers the rest of a read, however many parts that has.
pub(super) struct TierStream {
    pieces: BoxStream<'static, Result<Bytes, TierFailure>>,
    /// Bytes that have arrived and belong to the next part.
    ahead: Bytes,
}

impl TierStream {
    pub(super) fn new(reader: &dyn TierReader, range: TierRange) -> Self {
        Self { pieces: reader.read(range), ahead: Bytes::new() }
    }

    /// Returns the next bytes: at least one, and at most `max`.
    pub(super) async fn take(&mut self, max: u64) -> Result<Bytes, TierFailure> {
        while self.ahead.is_empty() {
            let piece = self.pieces.next().await;
            self.ahead = piece.ok_or_else(|| TierFailure::unavailable("the tier's answer ended early"))??;
        }
        Ok(self.ahead.split_to(max.min(self.ahead.len() as u64) as usize))
    }
}
