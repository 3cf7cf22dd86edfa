//! Decodes the framing of `aws-chunked` bodies and checks the signature of each chunk. A chunk begins with the line
//! `size in hex;chunk-signature=…`. The last chunk has size 0. It can be followed by trailers: header lines that are
//! sent after the data, such as a checksum.

use bytes::{Buf, Bytes};

use super::decoder::Tally;
use super::trailers::TrailerText;
use crate::auth::{ChunkChain, equal_in_constant_time};
use crate::checksum::BodySha256;
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{CHUNK_BYTES_MIN, CHUNK_HEADER_BYTES_MAX, PUT_BYTES_MAX};

/// Decodes the chunks of one body. The diagram shows how `State` changes:
///
/// ```text
/// Header ──size > 0──▶ Data ──last byte──▶ DataEnd ──CRLF──▶ Header
///    └────size = 0──▶ Trailers                  (with trailers: to the end of the body)
///    └────size = 0──▶ End ──CRLF──▶ done        (without trailers)
/// ```
pub(super) struct ChunkedDecoder {
    /// Computes the expected signature of each chunk from the previous signature. `None` for unsigned chunks.
    chain: Option<ChunkChain>,
    has_trailer: bool,
    /// The declared length of the payload, which is the sum of all chunks.
    len: u64,
    /// The size stated in the most recent chunk header. `None` until the first header is read.
    previous_size: Option<u64>,
    /// Number of chunks that have begun.
    begun: u64,
    state: State,
}

enum State {
    Header(ChunkHeaderLine),
    Data(Chunk),
    DataEnd(CrLf),
    End(CrLf),
    Trailers(TrailerText),
}

struct Chunk {
    left: u64,
    signature: String,
    /// `None` for unsigned chunks.
    hasher: Option<BodySha256>,
}

/// The part of a line end (`\r\n`) that has arrived so far.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CrLf {
    Nothing,
    Cr,
    Whole,
}

/// The state after the last chunk. The caller must still check the trailers, with `chain` if they are signed.
pub(super) struct ChunkedEnd {
    pub(super) chain: Option<ChunkChain>,
    /// `None` for a body without trailers.
    pub(super) trailers: Option<TrailerText>,
}

impl ChunkedDecoder {
    pub(super) fn new(chain: Option<ChunkChain>, has_trailer: bool, len: u64) -> Self {
        Self {
            chain,
            has_trailer,
            len,
            previous_size: None,
            begun: 0,
            state: State::Header(ChunkHeaderLine::default()),
        }
    }

    /// Decodes all of `input`, and appends its payload (the data of the chunks) to `out` without copying the bytes.
    /// `tally` counts and hashes the payload.
    pub(super) fn push(&mut self, mut input: Bytes, tally: &mut Tally, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
        while !input.is_empty() {
            self.step(&mut input, tally, out)?;
        }
        Ok(())
    }

    /// Ends the body, and checks that it is complete.
    pub(super) fn finish(self, tally: &Tally) -> Result<ChunkedEnd, S3Error> {
        let trailers = match self.state {
            State::End(CrLf::Whole) => None,
            State::Trailers(text) => Some(text),
            State::Header(_) | State::Data(_) | State::DataEnd(_) | State::End(_) => return Err(incomplete()),
        };
        if tally.len != self.len {
            return Err(incomplete());
        }
        Ok(ChunkedEnd { chain: self.chain, trailers })
    }

    fn step(&mut self, input: &mut Bytes, tally: &mut Tally, out: &mut Vec<Bytes>) -> Result<(), S3Error> {
        match &mut self.state {
            State::Header(line) => {
                let (taken, header) = line.push(input)?;
                input.advance(taken);
                header.map_or(Ok(()), |header| self.begin(header, tally))
            }
            State::Data(chunk) => {
                let wanted = usize::try_from(chunk.left).unwrap_or(usize::MAX);
                let data = input.split_to(input.len().min(wanted));
                chunk.take(&data);
                let finished = chunk.left == 0;
                emit(data, self.len, tally, out);
                if finished { self.end_chunk(tally) } else { Ok(()) }
            }
            State::DataEnd(seen) => {
                let missing = || malformed("A chunk does not end with CRLF");
                *seen = seen.next(input.get_u8()).ok_or_else(missing)?;
                if *seen == CrLf::Whole {
                    self.state = State::Header(ChunkHeaderLine::default());
                }
                Ok(())
            }
            State::End(seen) => {
                // More bytes here can only be a trailer that was not announced.
                let trailer = || S3Error::new(S3ErrorCode::MalformedTrailerError);
                *seen = seen.next(input.get_u8()).ok_or_else(trailer)?;
                Ok(())
            }
            State::Trailers(text) => text.push(&input.split_off(0)),
        }
    }

    /// Starts a new chunk once its header has been parsed.
    fn begin(&mut self, header: ChunkHeader, tally: &Tally) -> Result<(), S3Error> {
        // Only the last chunk with data may be smaller than `CHUNK_BYTES_MIN`. If this new chunk has data, the previous
        // chunk was not the last, so check the previous size now.
        if let Some(small) = self.previous_size.filter(|size| header.size > 0 && *size < CHUNK_BYTES_MIN) {
            return Err(S3Error::new(S3ErrorCode::InvalidChunkSizeError)
                .element("Chunk", self.begun.to_string())
                .element("BadChunkSize", small.to_string()));
        }
        self.begun += 1;
        // Check the length here only for unsigned chunks. For a signed chunk, `end_chunk` first checks the signature
        // and then the length. So a chunk that is sent twice is reported as a wrong signature, not as a wrong length.
        if self.chain.is_none() && header.size > self.len.saturating_sub(tally.len) {
            return Err(incomplete());
        }
        self.previous_size = Some(header.size);
        let hasher = self.chain.as_ref().map(|_| BodySha256::new());
        self.state = State::Data(Chunk { left: header.size, signature: header.signature, hasher });
        if header.size == 0 { self.end_chunk(tally) } else { Ok(()) }
    }

    /// Ends the chunk after its last byte, and checks its signature.
    fn end_chunk(&mut self, tally: &Tally) -> Result<(), S3Error> {
        let next = match self.previous_size {
            Some(0) if self.has_trailer => State::Trailers(TrailerText::default()),
            Some(0) => State::End(CrLf::Nothing),
            _ => State::DataEnd(CrLf::Nothing),
        };
        if let State::Data(chunk) = std::mem::replace(&mut self.state, next) {
            chunk.verify(self.chain.as_mut())?;
        }
        if tally.len > self.len { Err(incomplete()) } else { Ok(()) }
    }
}

impl Chunk {
    fn take(&mut self, data: &[u8]) {
        self.left -= data.len() as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(data);
        }
    }

    fn verify(self, chain: Option<&mut ChunkChain>) -> Result<(), S3Error> {
        let (Some(chain), Some(hasher)) = (chain, self.hasher) else { return Ok(()) };
        let expected = chain.sign_chunk(&hasher.finish());
        if equal_in_constant_time(expected.as_bytes(), self.signature.as_bytes()) {
            return Ok(());
        }
        Err(S3Error::new(S3ErrorCode::SignatureDoesNotMatch))
    }
}

impl CrLf {
    fn next(self, byte: u8) -> Option<Self> {
        match (self, byte) {
            (Self::Nothing, b'\r') => Some(Self::Cr),
            (Self::Cr, b'\n') => Some(Self::Whole),
            _ => None,
        }
    }
}

/// Counts and hashes the data, but outputs no more than the declared length, because the caller may have reserved only
/// that much space. A signed chunk that exceeds the length is refused later, after its signature is checked.
fn emit(mut data: Bytes, len: u64, tally: &mut Tally, out: &mut Vec<Bytes>) {
    let room = len.saturating_sub(tally.len);
    tally.update(&data);
    data.truncate(usize::try_from(room).unwrap_or(usize::MAX));
    if !data.is_empty() {
        out.push(data);
    }
}

fn incomplete() -> S3Error {
    S3Error::new(S3ErrorCode::IncompleteBody)
}

#[derive(PartialEq, Eq, Debug)]
pub(super) struct ChunkHeader {
    pub(super) size: u64,
    /// The chunk's signature. Empty if the line has none. A real signature is never empty.
    pub(super) signature: String,
}

/// A chunk header that arrives in pieces.
#[derive(Default)]
pub(super) struct ChunkHeaderLine(Vec<u8>);

impl ChunkHeaderLine {
    /// Takes bytes up to the end of the line. Returns the number of bytes taken, and the header once the line is
    /// complete.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Result<(usize, Option<ChunkHeader>), S3Error> {
        let end = bytes.iter().take(CHUNK_HEADER_BYTES_MAX).position(|byte| *byte == b'\n');
        let taken = end.map_or(bytes.len(), |end| end + 1);
        if self.0.len() + taken > CHUNK_HEADER_BYTES_MAX {
            return Err(malformed("The chunk header is too long"));
        }
        self.0.extend_from_slice(bytes.get(..taken).unwrap_or_default());
        let header = end.map(|_| ChunkHeader::parse(&self.0)).transpose()?;
        Ok((taken, header))
    }
}

impl ChunkHeader {
    fn parse(line: &[u8]) -> Result<Self, S3Error> {
        let line = line.strip_suffix(b"\r\n").ok_or_else(|| malformed("The chunk header does not end with CRLF"))?;
        let line = std::str::from_utf8(line).map_err(|_| malformed("The chunk header is not text"))?;
        let mut pieces = line.split(';').map(str::trim);
        let size = parse_size(pieces.next().unwrap_or_default())?;
        let mut signatures = pieces.filter_map(|extension| extension.strip_prefix("chunk-signature="));
        let signature = signatures.next().unwrap_or_default().to_owned();
        if signatures.next().is_some() {
            return Err(malformed("The chunk header has more than one signature"));
        }
        Ok(Self { size, signature })
    }
}

fn parse_size(digits: &str) -> Result<u64, S3Error> {
    let hex = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let size = hex.then(|| u64::from_str_radix(digits, 16).ok()).flatten();
    size.filter(|size| *size <= PUT_BYTES_MAX).ok_or_else(|| malformed("The chunk size is invalid"))
}

pub(super) fn malformed(words: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::InvalidRequest, words)
}

#[cfg(test)]
mod tests {

    use super::{ChunkHeader, ChunkHeaderLine};
    use crate::error::S3ErrorCode;

    #[test]
    fn a_line_is_size_and_signature() {
        let header = ChunkHeader::parse(b"10000;chunk-signature=ab\r\n").expect("valid");
        assert_eq!(header, ChunkHeader { size: 65_536, signature: "ab".to_owned() });
        let header = ChunkHeader::parse(b"aB;x=y\r\n").expect("valid");
        assert_eq!(header, ChunkHeader { size: 171, signature: String::new() });
    }

    #[test]
    fn other_lines_are_malformed() {
        for bad in [
            "\r\n",
            "10\n",
            "-1\r\n",
            "+1\r\n",
            "0x10\r\n",
            "1 0\r\n",
            "10000000000000000\r\n",
            "ffffffffffffffff\r\n",
            "140000001\r\n",
            "1;chunk-signature=a;chunk-signature=b\r\n",
        ] {
            let error = ChunkHeader::parse(bad.as_bytes()).expect_err(bad);
            assert_eq!(error.code, S3ErrorCode::InvalidRequest, "{bad:?}");
        }
    }

    #[test]
    fn an_endless_line_is_refused_early() {
        let mut line = ChunkHeaderLine::default();
        assert_eq!(line.push(&[b'0'; 1_000]), Ok((1_000, None)));
        assert_eq!(line.push(&[b'0'; 100]).expect_err("too long").code, S3ErrorCode::InvalidRequest);
        let flood = ChunkHeaderLine::default().push(&[b';'; 1 << 20]).expect_err("too long");
        assert_eq!(flood.code, S3ErrorCode::InvalidRequest);
    }
}
