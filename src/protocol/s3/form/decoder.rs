//! Decodes the body of an HTML form (`multipart/form-data`) as it arrives.
//!
//! The body consists of *parts*: one for each field, and one for the file. A part has headers and a value. Parts are
//! separated by a line that holds `--` and the *boundary*, a text that the client chose.

use bytes::{Buf, Bytes, BytesMut};

use super::part::{FileScanner, PartHead, malformed};
use super::{FormBoundary, FormFields};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::FORM_FIELDS_BYTES_MAX;

/// The decoder expects a line break before each boundary, but a body can begin directly with a boundary. So the decoder
/// puts this line break before the body.
const ADDED_LINE_BREAK: &[u8] = b"\r\n";

/// Decodes a form into its fields and then the bytes of its file. Ignores everything after the file, as S3 does.
///
/// # Invariants
///
/// After an error every further call returns the same error. No byte of the file is output before the fields are
/// complete.
pub struct FormDecoder {
    state: State,
    /// The bytes that end a part: a line break, `--` and the boundary.
    delimiter: String,
    fields: FormFields,
    /// Number of file bytes so far.
    file_bytes: u64,
    failed: Option<S3Error>,
}

enum State {
    /// Collects the fields. A field is parsed once it is complete.
    Fields {
        /// Bytes that are not yet parsed.
        pending: BytesMut,
        /// How far `pending` has already been searched for the end of `piece`.
        searched: usize,
        /// The piece of the form that `pending` begins with, such as the headers of a part or the value of a field.
        piece: Piece,
        /// Number of bytes parsed so far, including boundaries and the headers of parts.
        taken: usize,
    },
    /// Passes the file through.
    File(FileScanner),
    /// The file has ended. Holds the first two bytes after its boundary, which must be `--` or a line break.
    AfterFile(Vec<u8>),
}

enum Piece {
    /// Text before the first boundary. It is ignored.
    Preamble,
    /// The rest of the line after a boundary.
    BoundaryEnd,
    /// The headers of a part.
    Head,
    /// The value of the field with this name.
    Value(String),
}

impl FormDecoder {
    pub fn new(boundary: &FormBoundary) -> Self {
        let pending = BytesMut::from(ADDED_LINE_BREAK);
        let state = State::Fields { pending, searched: 0, piece: Piece::Preamble, taken: 0 };
        let (delimiter, fields) = (boundary.delimiter(), FormFields::default());
        Self { state, delimiter, fields, file_bytes: 0, failed: None }
    }

    /// Takes the next bytes of the body and appends the bytes of the file to `out`. The file's bytes are passed on
    /// without copying. The exception is the `input` that contains the end of the fields: up to about
    /// `FORM_FIELDS_BYTES_MAX` bytes of it are copied.
    ///
    /// # Errors
    ///
    /// `MalformedPOSTRequest`; `MaxPostPreDataLengthExceededError` if all fields together are too long;
    /// `InvalidArgument` for a field that appears twice or is not text, and for a form without a file.
    pub fn push(&mut self, input: Bytes, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let before = out.len();
        let pushed = self.advance(input, out);
        self.file_bytes += out.iter().skip(before).map(|bytes| bytes.len() as u64).sum::<u64>();
        pushed.inspect_err(|error| self.failed = Some(error.clone()))
    }

    /// Returns the fields once all of them have arrived.
    pub fn fields(&self) -> Option<&FormFields> {
        match self.state {
            State::Fields { .. } => None,
            State::File(_) | State::AfterFile(_) => Some(&self.fields),
        }
    }

    /// Returns the fields that have arrived, even after an error.
    pub fn fields_so_far(&self) -> &FormFields {
        &self.fields
    }

    /// Returns the number of file bytes so far.
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Ends the body and returns the length of the file.
    ///
    /// # Errors
    ///
    /// `MalformedPOSTRequest` if the body ends before the boundary that closes the file.
    pub fn finish(self) -> Result<u64, S3Error> {
        match (self.failed, self.state) {
            (Some(error), _) => Err(error),
            (None, State::AfterFile(first)) if matches!(first.as_slice(), b"--" | b"\r\n") => Ok(self.file_bytes),
            (None, _) => Err(malformed()),
        }
    }

    fn advance(&mut self, input: Bytes, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
        let mut input = Some(input);
        while let Some(bytes) = input.take() {
            match &mut self.state {
                State::Fields { pending, .. } => {
                    // Buffer one byte more than the limit, to detect when the limit is exceeded.
                    let room = (FORM_FIELDS_BYTES_MAX + ADDED_LINE_BREAK.len() + 1).saturating_sub(pending.len());
                    let mut bytes = bytes;
                    let rest = bytes.split_off(room.min(bytes.len()));
                    pending.extend_from_slice(&bytes);
                    if let Some(file_start) = self.collect()? {
                        self.state = State::File(FileScanner::new(self.delimiter.clone()));
                        self.advance(file_start, out)?;
                    } else if !rest.is_empty() {
                        self.refuse_long()?;
                    }
                    input = Some(rest).filter(|rest| !rest.is_empty());
                }
                State::File(scanner) => {
                    input = scanner.push(bytes, out);
                    if input.is_some() {
                        self.state = State::AfterFile(Vec::new());
                    }
                }
                State::AfterFile(first) => {
                    let missing = 2usize.saturating_sub(first.len());
                    first.extend(bytes.iter().take(missing));
                    if first.len() == 2 && !matches!(first.as_slice(), b"--" | b"\r\n") {
                        return Err(malformed());
                    }
                }
            }
        }
        Ok(())
    }

    /// Fails if the fields are already longer than the limit.
    fn refuse_long(&self) -> Result<(), S3Error> {
        match &self.state {
            State::Fields { pending, taken, .. }
                if taken + pending.len() > FORM_FIELDS_BYTES_MAX + ADDED_LINE_BREAK.len() =>
            {
                Err(S3ErrorCode::MaxPostPreDataLengthExceededError.into())
            }
            _ => Ok(()),
        }
    }

    /// Parses as much of `pending` as possible. Once the file part's headers are complete, returns the bytes that
    /// follow them.
    fn collect(&mut self) -> Result<Option<Bytes>, S3Error> {
        loop {
            let State::Fields { pending, searched, piece, taken } = &mut self.state else { return Ok(None) };
            let end: &[u8] = match piece {
                Piece::Preamble | Piece::Value(_) => self.delimiter.as_bytes(),
                Piece::BoundaryEnd => b"\r\n",
                Piece::Head => b"\r\n\r\n",
            };
            // `--` after a boundary ends the form, so there was no file.
            if matches!(piece, Piece::BoundaryEnd) && pending.starts_with(b"--") {
                let message = "POST requires exactly one file upload per request.";
                return Err(S3Error::invalid_argument("file", "", message));
            }
            let Some(at) = find(pending, end, *searched) else {
                *searched = pending.len().saturating_sub(end.len() - 1);
                self.refuse_long()?;
                return Ok(None);
            };
            let content = pending.split_to(at);
            pending.advance(end.len());
            *taken += at + end.len();
            *searched = 0;
            if *taken > FORM_FIELDS_BYTES_MAX + ADDED_LINE_BREAK.len() {
                return Err(S3ErrorCode::MaxPostPreDataLengthExceededError.into());
            }
            *piece = match std::mem::replace(piece, Piece::BoundaryEnd) {
                Piece::Preamble => Piece::BoundaryEnd,
                Piece::BoundaryEnd if content.iter().all(|byte| matches!(byte, b' ' | b'\t')) => Piece::Head,
                Piece::BoundaryEnd => return Err(malformed()),
                Piece::Head => {
                    let head = PartHead::parse(&content)?;
                    if head.name == "file" {
                        self.fields.set_file_name(head.file_name);
                        self.fields.file_type = head.content_type;
                        return Ok(Some(pending.split().freeze()));
                    }
                    Piece::Value(head.name)
                }
                Piece::Value(name) => {
                    self.fields.add(name, &content)?;
                    Piece::BoundaryEnd
                }
            };
        }
    }
}

fn find(haystack: &[u8], needle: &[u8], from: usize) -> Option<usize> {
    let rest = haystack.get(from..)?;
    rest.windows(needle.len()).position(|window| window == needle).map(|at| from + at)
}
