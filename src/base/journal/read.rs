//! Reads all records of a flush in order, or a single record at a known location. A *flush* is a group of records that
//! were written together. Each record consists of a *frame* (the journal's own header), the caller's *head* and a
//! payload.

use std::io;

use bytes::Bytes;
use cairn_runtime::disk::ReadMode;
use cairn_types::Digest128;

use crate::compose::first_frame;
use crate::error::{Damage, ReadJournalError};
use crate::files::OpenFile;
use crate::frame::{FRAME_BYTES, Frame, next_frame};
use crate::options::PayloadCheck;
use crate::position::{Position, RecordPlace};
use crate::walk::FlushAt;
use crate::window::Window;

/// The verified kind and head of a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// The record type, as defined by the user of the journal.
    pub kind: u16,
    pub head: Bytes,
}

/// A record found in a flush. Its frame and head are verified, its payload is not.
pub(crate) struct Found {
    pub(crate) place: RecordPlace,
    pub(crate) frame: Frame,
    pub(crate) head: Bytes,
}

/// Iterates over the records of one flush.
pub(crate) struct Records {
    flush: FlushAt,
    end: u64,
    left: u32,
}

impl Records {
    pub(crate) fn of(flush: FlushAt) -> Self {
        Self { flush, end: first_frame(flush.offset), left: flush.header.records }
    }

    /// Returns the next record, or `Ok(None)` after the last. The iteration stops at a damaged record, because the
    /// start of the next record is then unknown.
    pub(crate) async fn next(
        &mut self,
        file: &OpenFile,
        window: &mut Window,
    ) -> io::Result<Option<Result<Found, Damage>>> {
        if self.left == 0 {
            return Ok(None);
        }
        let offset = next_frame(self.end);
        match self.read(offset, file, window).await? {
            Some(found) => {
                self.left -= 1;
                self.end = found.place.end();
                Ok(Some(Ok(found)))
            }
            None => {
                self.left = 0;
                let position = Position { file: file.id, offset };
                Ok(Some(Err(Damage::Record { position, end: self.flush.end() })))
            }
        }
    }

    async fn read(&self, offset: u64, file: &OpenFile, window: &mut Window) -> io::Result<Option<Found>> {
        let flush_end = self.flush.end();
        if offset + FRAME_BYTES > flush_end {
            return Ok(None);
        }
        let fields = window.get(offset, FRAME_BYTES as usize).await?;
        let Some(frame) = fields.as_deref().and_then(Frame::decode_fields) else {
            return Ok(None);
        };
        let place = frame.place(Position { file: file.id, offset }, self.flush.offset);
        if place.end() > flush_end {
            return Ok(None);
        }
        let Some(bytes) = window.get(offset, FRAME_BYTES as usize + frame.head_len as usize).await? else {
            return Ok(None);
        };
        if !Frame::verifies(&bytes, file.salt, offset) {
            return Ok(None);
        }
        Ok(Some(Found { place, frame, head: bytes.slice(FRAME_BYTES as usize..) }))
    }
}

impl Found {
    /// Reads and verifies the payload.
    pub(crate) async fn payload(
        &self,
        file: &OpenFile,
        window: &mut Window,
        check: &PayloadCheck,
    ) -> io::Result<Result<Bytes, Damage>> {
        let damage = Damage::Payload(self.place.position);
        let payload = window.get(self.place.payload_offset, self.place.payload_len as usize).await?;
        let Some(payload) = payload else {
            return Ok(Err(damage));
        };
        let is_good = match self.frame.payload_digest {
            Some(digest) => plain_payload_is_good(&self.frame, digest, file.salt, self.place, &payload),
            None => check(self.frame.kind, &self.head, &payload),
        };
        Ok(if is_good { Ok(payload) } else { Err(damage) })
    }
}

/// Returns whether every record of `flush` is undamaged.
pub(crate) async fn flush_is_good(
    flush: FlushAt,
    file: &OpenFile,
    window: &mut Window,
    check: &PayloadCheck,
) -> io::Result<bool> {
    let mut records = Records::of(flush);
    while let Some(found) = records.next(file, window).await? {
        let Ok(found) = found else {
            return Ok(false);
        };
        if found.payload(file, window, check).await?.is_err() {
            return Ok(false);
        }
    }
    Ok(true)
}

fn plain_payload_is_good(frame: &Frame, digest: Digest128, salt: u64, place: RecordPlace, payload: &[u8]) -> bool {
    payload.is_empty() || Digest128::of(frame.payload_seed(salt, place.position.offset), payload) == digest
}

/// Reads and verifies the head at `place`.
pub(crate) async fn read_head(file: &OpenFile, place: RecordPlace, mode: ReadMode) -> Result<Head, ReadJournalError> {
    let len = FRAME_BYTES as usize + place.head_len as usize;
    let bytes = read_at(file, place.position.offset, len, place, mode).await?;
    parse_head(file, place, &bytes)
}

/// Like [`read_head`], but returns `None` if the bytes are not in memory.
pub(crate) fn try_read_head(file: &OpenFile, place: RecordPlace) -> Result<Option<Head>, ReadJournalError> {
    let len = FRAME_BYTES as usize + place.head_len as usize;
    let read = file.file.try_read_at(place.position.offset, len);
    let bytes = read.map_err(|source| ReadJournalError::Io { at: place.position, source })?;
    bytes.map(|bytes| parse_head(file, place, &bytes)).transpose()
}

/// Reads and verifies a whole record.
pub(crate) async fn read_record(
    file: &OpenFile,
    place: RecordPlace,
    mode: ReadMode,
    check: &PayloadCheck,
) -> Result<(Head, Bytes), ReadJournalError> {
    let bytes = read_at(file, place.position.offset, place.len() as usize, place, mode).await?;
    let head_end = FRAME_BYTES as usize + place.head_len as usize;
    let head = parse_head(file, place, &bytes.slice(..head_end))?;
    let payload = bytes.slice((place.payload_offset - place.position.offset) as usize..);
    let frame = Frame::decode_fields(&bytes).ok_or(ReadJournalError::Corrupt(place.position))?;
    let is_good = match frame.payload_digest {
        Some(digest) => plain_payload_is_good(&frame, digest, file.salt, place, &payload),
        None => check(frame.kind, &head.head, &payload),
    };
    if is_good { Ok((head, payload)) } else { Err(ReadJournalError::Corrupt(place.position)) }
}

fn parse_head(file: &OpenFile, place: RecordPlace, bytes: &Bytes) -> Result<Head, ReadJournalError> {
    let offset = place.position.offset;
    let frame = Frame::decode_fields(bytes)
        .filter(|frame| {
            frame.place(place.position, place.flush_offset) == place && Frame::verifies(bytes, file.salt, offset)
        })
        .ok_or(ReadJournalError::Corrupt(place.position))?;
    Ok(Head { kind: frame.kind, head: bytes.slice(FRAME_BYTES as usize..) })
}

/// Reads bytes that belong to the record at `place`.
pub(crate) async fn read_at(
    file: &OpenFile,
    offset: u64,
    len: usize,
    place: RecordPlace,
    mode: ReadMode,
) -> Result<Bytes, ReadJournalError> {
    match file.file.read_at(offset, len, mode).await {
        Ok(bytes) => Ok(bytes),
        // The file is too short for the record. Report this as damaged data, not as an I/O error of the device.
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(ReadJournalError::Corrupt(place.position)),
        Err(source) => Err(ReadJournalError::Io { at: place.position, source }),
    }
}
