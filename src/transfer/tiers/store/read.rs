//! Reads ranges of the objects on a tier. Bytes are passed on only after their segment has been authenticated.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use cairn_catalog::query::GetTiers;
use cairn_catalog::rows::TierState;
use cairn_encryption::SEGMENT_BYTES;
use cairn_http_client::{AnswerBody, HttpError};
use cairn_metadata::Route;
use cairn_runtime::boxed;
use cairn_types::TierObjectId;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use tokio::sync::OwnedSemaphorePermit;

use super::sealed::{RingOpener, Seal};
use super::tier::Tier;
use crate::error::TierError;
use crate::limits::{BANDWIDTH_BURST, CLIENT_QUEUE_WAIT_MAX, FIRST_BYTES_WAIT_MAX};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// An S3 client waits. The read fails soon if the tier hangs, and ignores the tier's bandwidth.
    Client,
    /// The read waits for its turn, and stays within the tier's bandwidth.
    Background,
}

#[derive(Clone, Debug)]
pub struct TierRead {
    pub id: TierObjectId,
    /// Length of the whole body as it was given to the upload.
    pub length: u64,
    pub range: Range<u64>,
    /// Names bucket, key and version in the alarm about a missing or damaged object.
    pub about: String,
    pub purpose: Purpose,
}

impl Tier {
    /// Opens a range, and returns when its first segment has been authenticated. The stream ends after an error.
    #[boxed]
    pub async fn read(&self, read: TierRead) -> Result<BoxStream<'static, Result<Bytes, TierError>>, TierError> {
        let begun = match read.purpose {
            Purpose::Client => self.begin_for_client(&read).await,
            Purpose::Background => Download::begin(self, &read, self.gates.downloads.take().await).await,
        };
        let download = begun.inspect_err(|error| error.raise_alarm(&read.about))?;
        let pieces = stream::try_unfold(download, |mut download| async move {
            Ok::<_, TierError>(download.next().await?.map(|piece| (piece, download)))
        });
        Ok(pieces.inspect_err(move |error| error.raise_alarm(&read.about)).boxed())
    }

    /// Authenticates every byte of a new object. Also fails if the tier was closed or got another endpoint meanwhile,
    /// because the object would be left behind. Raises no alarm.
    #[boxed]
    pub async fn read_back(&self, id: TierObjectId, length: u64) -> Result<(), TierError> {
        self.authenticate(id, length, 0..length).await?;
        let list = self.parts.metadata.query(Route::ROOT, GetTiers, self.parts.deadline()).await?;
        match list.find(&self.row().name) {
            Some(row) if row.state != TierState::Closed && row.has_location_of(self.row()) => Ok(()),
            _ => Err(self.unavailable("the tier was closed or changed during the upload")),
        }
    }

    /// Reads and checks the label of an object and a range of its body.
    pub(crate) async fn authenticate(&self, id: TierObjectId, length: u64, range: Range<u64>) -> Result<(), TierError> {
        if self.label(id).await?.length != length {
            return Err(self.damaged(id));
        }
        let read = TierRead { id, length, range, about: String::new(), purpose: Purpose::Background };
        let mut download = Download::begin(self, &read, self.gates.downloads.take().await).await?;
        while download.next().await?.is_some() {}
        Ok(())
    }

    /// Reads the label and the last segment. That finds a missing object, and any bytes that were cut out or added.
    pub(crate) async fn check_end(&self, id: TierObjectId, length: u64) -> Result<(), TierError> {
        self.authenticate(id, length, length.saturating_sub(1)..length).await
    }

    async fn begin_for_client(&self, read: &TierRead) -> Result<Download, TierError> {
        let (clock, breaker) = (&self.parts.context.clock, &self.gates.breaker);
        let hangs = || self.unavailable(&format!("{} does not answer", self.row().endpoint));
        let _trial = breaker.admit().map_err(|_| hangs())?;
        let place = clock.within(CLIENT_QUEUE_WAIT_MAX, self.gates.client_reads.take()).await;
        let place = place.map_err(|_| TierError::Busy(self.row().name.clone()))?;
        let began = clock.now();
        let Ok(answered) = clock.within(FIRST_BYTES_WAIT_MAX, Download::begin(self, read, place)).await else {
            breaker.note_silence(began);
            return Err(hangs());
        };
        breaker.note_answer(clock.now());
        answered
    }
}

/// A range that is being read.
struct Download {
    tier: Tier,
    id: TierObjectId,
    purpose: Purpose,
    opener: RingOpener,
    /// The encrypted bytes that have yet to arrive.
    missing: Range<u64>,
    /// An answer that has already delivered bytes.
    answer: Option<AnswerBody>,
    segments: VecDeque<Bytes>,
    /// Bytes of the first segment that lie before the range.
    skip: usize,
    /// Bytes of the range that have yet to be returned.
    left: u64,
    _place: OwnedSemaphorePermit,
}

impl Download {
    async fn begin(tier: &Tier, read: &TierRead, place: OwnedSemaphorePermit) -> Result<Self, TierError> {
        let TierRead { id, length, ref range, purpose, .. } = *read;
        if range.start > range.end || range.end > length {
            return Err(tier.damaged(id));
        }
        let keys = tier.parts.key.keys();
        let lengths = Seal { key: &keys.present, id }.cipher().lengths();
        let sealed = lengths.sealed(length);
        let missing = lengths.covering(range.clone(), sealed);
        let mut download = Self {
            tier: tier.clone(),
            id,
            purpose,
            opener: RingOpener::new(keys, id, missing.start..sealed).map_err(|_| tier.damaged(id))?,
            missing,
            answer: None,
            segments: VecDeque::new(),
            skip: (range.start % SEGMENT_BYTES) as usize,
            left: range.end - range.start,
            _place: place,
        };
        download.fill().await?;
        Ok(download)
    }

    async fn next(&mut self) -> Result<Option<Bytes>, TierError> {
        self.fill().await?;
        let Some(segment) = self.segments.pop_front() else { return Ok(None) };
        if self.purpose == Purpose::Background {
            self.tier.gates.inbound.prepay(segment.len() as u64, BANDWIDTH_BURST).await;
        }
        let mut piece = segment.slice(std::mem::take(&mut self.skip)..);
        piece.truncate(self.left.min(SEGMENT_BYTES) as usize);
        self.left -= piece.len() as u64;
        Ok(Some(piece))
    }

    /// Receives until a segment is ready or the range has ended.
    async fn fill(&mut self) -> Result<(), TierError> {
        while self.segments.is_empty() && !self.missing.is_empty() {
            let mut piece = self.receive().await?.ok_or_else(|| self.tier.damaged(self.id))?;
            piece.truncate(usize::try_from(self.missing.end - self.missing.start).unwrap_or(usize::MAX));
            self.missing.start += piece.len() as u64;
            metrics::counter!("cairn_tier_received_bytes_total").increment(piece.len() as u64);
            self.opener.push(piece, &mut self.segments).map_err(|_| self.tier.damaged(self.id))?;
        }
        Ok(())
    }

    /// Returns the next encrypted bytes. If an answer ends early, asks for the rest: servers close the connections of
    /// slow readers. Each new answer must deliver something, so this ends.
    async fn receive(&mut self) -> Result<Option<Bytes>, TierError> {
        let tier = &self.tier;
        if let Some(answer) = &mut self.answer {
            match answer.next_piece().await {
                Ok(None) | Err(HttpError::Broken(_)) => {}
                piece => return piece.map_err(|error| tier.failed(error.into())),
            }
        }
        let answer = tier.server()?.get(&tier.object_name(self.id), self.missing.clone()).await;
        let answer = self.answer.insert(answer.map_err(|error| tier.failed_read(self.id, error))?);
        answer.next_piece().await.map_err(|error| tier.failed(error.into()))
    }
}
