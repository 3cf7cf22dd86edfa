//! Lays out a batch of records as one flush. A flush is a single write to a journal file, followed by a sync. It
//! consists of a header and the records. Each record has a *frame* (the journal's own header), then the caller's
//! *head*, then the payload.

use bytes::{Bytes, BytesMut};
use cairn_runtime::disk::SECTOR_BYTES;
use cairn_types::{Digest128, DigestBuilder};

use crate::flush::{FLUSH_HEADER_BYTES, FlushHeader};
use crate::frame::{Frame, next_frame};
use crate::limits::ALIGNED_PAYLOAD_BYTES_MIN;
use crate::position::{FileId, Position, RecordPlace};
use crate::record::{JournalRecord, RecordPayload};

/// Returns the offset of the first frame in a flush that begins at `start`.
pub(crate) const fn first_frame(start: u64) -> u64 {
    start + FLUSH_HEADER_BYTES
}

/// Returns the offset at which `record` would end, if the previous record or the flush header ends at `end`.
pub(crate) fn end_after(end: u64, record: &JournalRecord) -> u64 {
    let frame = frame_of(record, None);
    frame.payload_offset(next_frame(end)) + u64::from(frame.payload_len)
}

fn frame_of(record: &JournalRecord, payload_digest: Option<Digest128>) -> Frame {
    let payload_len = record.payload.len();
    Frame {
        kind: record.kind,
        head_len: record.head.len() as u32,
        payload_len: payload_len as u32,
        is_aligned: payload_len >= ALIGNED_PAYLOAD_BYTES_MIN,
        payload_digest,
    }
}

/// Builds the bytes of a flush. Small parts are copied into a staging buffer; whole sectors of large payloads are
/// written directly from the caller's buffers.
pub(crate) struct Composer {
    file: FileId,
    salt: u64,
    start: u64,
    end: u64,
    /// Total length of `first` and `pieces`, in bytes.
    pieces_len: u64,
    pieces: Vec<Bytes>,
    /// The first piece of the write: everything before the first payload that is written without a copy. This buffer
    /// stays mutable, because it starts with the flush header, which is filled in last.
    first: Option<BytesMut>,
    staging: BytesMut,
    records: u32,
    /// Payload bytes that were copied.
    copied: u64,
}

impl Composer {
    /// Starts a flush at offset `start` of `file`. `salt` is the file's random number, which seeds its digests.
    pub(crate) fn new(file: FileId, salt: u64, start: u64) -> Self {
        let mut composer = Self {
            file,
            salt,
            start,
            end: first_frame(start),
            pieces_len: 0,
            pieces: Vec::new(),
            first: None,
            staging: BytesMut::with_capacity(SECTOR_BYTES as usize),
            records: 0,
            copied: 0,
        };
        composer.staging.resize(FLUSH_HEADER_BYTES as usize, 0);
        composer
    }

    /// Adds a record and returns its location in the file.
    pub(crate) fn push(&mut self, record: &JournalRecord) -> RecordPlace {
        self.end = next_frame(self.end);
        self.fill_to(self.end);
        let frame = self.sealed_frame(record);
        let place = frame.place(Position { file: self.file, offset: self.end }, self.start);
        self.staging.extend_from_slice(&frame.encode(self.salt, self.end, &record.head));
        self.staging.extend_from_slice(&record.head);
        self.fill_to(place.payload_offset);
        for piece in record.payload.pieces() {
            self.push_payload(piece, frame.is_aligned);
        }
        self.end = place.end();
        debug_assert_eq!(self.written(), self.end, "the record must end at `place.end()`");
        self.records += 1;
        place
    }

    /// Returns how many payload bytes were copied into the staging buffer.
    pub(crate) fn copied(&self) -> u64 {
        self.copied
    }

    /// Returns the header and the pieces to write. The first piece already contains the header. `number` is the number
    /// of this flush, and `synced` is the number of the last flush that is known to be synced.
    pub(crate) fn finish(mut self, number: u64, synced: u64) -> (FlushHeader, Vec<Bytes>) {
        let end = self.end.next_multiple_of(SECTOR_BYTES);
        self.fill_to(end);
        let header = FlushHeader { number, len: end - self.start, synced, records: self.records, is_seal: false };
        self.cut_staging();
        let mut first = self.first.take().expect("`cut_staging` has set `first`");
        first[..FLUSH_HEADER_BYTES as usize].copy_from_slice(&header.encode(self.salt, self.start));
        self.pieces.insert(0, first.freeze());
        (header, self.pieces)
    }

    /// Returns the frame for a record that starts at `self.end`. Computes the payload digest, unless the record's head
    /// already contains digests for the payload.
    fn sealed_frame(&self, record: &JournalRecord) -> Frame {
        let RecordPayload::Plain(pieces) = &record.payload else {
            let covered = matches!(record.payload, RecordPayload::Covered(_));
            return frame_of(record, (!covered).then(Digest128::default));
        };
        let frame = frame_of(record, None);
        let mut digest = DigestBuilder::new(frame.payload_seed(self.salt, self.end));
        for piece in pieces {
            digest.update(piece);
        }
        Frame { payload_digest: Some(digest.finish()), ..frame }
    }

    /// Adds one piece of a payload. If `is_shared` is set and the piece begins at a sector boundary of the file, its
    /// whole sectors are used without a copy. All other bytes are copied.
    fn push_payload(&mut self, piece: &Bytes, is_shared: bool) {
        let sector = SECTOR_BYTES as usize;
        let whole = piece.len() / sector * sector;
        if !is_shared || whole == 0 || !self.written().is_multiple_of(SECTOR_BYTES) {
            self.copy(piece);
            return;
        }
        self.cut_staging();
        self.pieces.push(piece.slice(..whole));
        self.pieces_len += whole as u64;
        self.copy(&piece[whole..]);
    }

    fn copy(&mut self, bytes: &[u8]) {
        self.staging.extend_from_slice(bytes);
        self.copied += bytes.len() as u64;
    }

    /// Returns the file offset up to which bytes are laid out.
    fn written(&self) -> u64 {
        self.start + self.pieces_len + self.staging.len() as u64
    }

    fn fill_to(&mut self, offset: u64) {
        let missing = (offset - self.written()) as usize;
        self.staging.resize(self.staging.len() + missing, 0);
    }

    /// Turns the bytes in `staging` into a piece of the write, and starts an empty staging buffer.
    fn cut_staging(&mut self) {
        if self.staging.is_empty() {
            return;
        }
        self.pieces_len += self.staging.len() as u64;
        let part = std::mem::take(&mut self.staging);
        match self.first {
            None => self.first = Some(part),
            Some(_) => self.pieces.push(part.freeze()),
        }
    }
}
