//! One keep-alive connection from the benchmark to the server. It implements only the part of HTTP/1.1 that S3 needs.
//! This keeps the client's CPU use low, which matters because the server runs on the same machine.
//!
//! The benchmark avoids `cairn-http-client` on purpose. That client hands each request to a second task and chooses the
//! connection itself, and both would become part of the measured latency.
//!
//! # Cancel safety
//! Cancelling [`Connection::exchange`] can leave a request half sent. This is harmless: `exchange` takes the socket out
//! of the `Connection` and puts it back only at the end. So after a cancellation, the next exchange opens a new socket.

use anyhow::{Context, Result, bail};
use bytes::{Buf, Bytes, BytesMut};
use cairn_runtime::net::BoxStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::limits::{HEAD_BYTES_MAX, KEPT_BODY_BYTES_MAX, READ_BYTES};
use crate::pieces::Pieces;
use crate::target::Endpoint;

/// The ways to handle the body of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyHandling {
    /// The response has no body (HEAD).
    Absent,
    /// Count the bytes of the body and discard them. The body of an error response is still kept.
    Count,
    /// Keep the body.
    Keep,
}

/// A complete response.
#[derive(Debug)]
pub(crate) struct HttpAnswer {
    /// The status code.
    pub(crate) status: u16,
    /// Length of the body in bytes. For HEAD, the length that GET would return.
    pub(crate) length: u64,
    /// The body, if it was kept.
    pub(crate) body: Vec<u8>,
    /// The status line and the headers. Kept only for HEAD.
    head: Bytes,
}

impl HttpAnswer {
    /// Returns the value of a header in the answer to a HEAD request.
    pub(crate) fn header(&self, name: &str) -> Result<&str> {
        let mut headers = std::str::from_utf8(&self.head)?.lines().filter_map(|line| line.split_once(':'));
        let found = headers.find(|header| header.0.eq_ignore_ascii_case(name));
        Ok(found.with_context(|| format!("the answer has no header {name}"))?.1.trim())
    }
}

/// A connection that opens on first use and reopens after an error.
pub(crate) struct Connection {
    endpoint: Endpoint,
    socket: Option<Socket>,
}

impl Connection {
    /// Creates a connection to this endpoint without opening it.
    pub(crate) fn new(endpoint: &Endpoint) -> Self {
        Self { endpoint: endpoint.clone(), socket: None }
    }

    /// Creates a connection from a stream that is already open to this endpoint.
    pub(crate) fn over(stream: BoxStream, endpoint: &Endpoint) -> Self {
        Self { endpoint: endpoint.clone(), socket: Some(Socket::new(stream)) }
    }

    /// Opens the connection, so that the first exchange does not include a handshake.
    pub(crate) async fn open(&mut self) -> Result<()> {
        if self.socket.is_none() {
            self.socket = Some(Socket::connect(&self.endpoint).await?);
        }
        Ok(())
    }

    /// Sends a request and reads the response to its end.
    pub(crate) async fn exchange(&mut self, mut request: Pieces, handling: BodyHandling) -> Result<HttpAnswer> {
        self.open().await?;
        let mut socket = self.socket.take().context("the connection was just opened")?;
        socket.stream.write_all_buf(&mut request).await.context("could not send the request")?;
        socket.stream.flush().await.context("could not send the request")?;
        let (head, mut head_bytes) = socket.final_head().await?;
        if handling != BodyHandling::Absent {
            // Callers read headers only after a HEAD request. In all other cases, drop the header bytes now: they share
            // memory with the socket's buffer, and would prevent the reuse of that memory.
            head_bytes = Bytes::new();
        }
        let mut kept = Vec::new();
        let keeps = handling == BodyHandling::Keep || head.status >= 300;
        let length = match handling {
            BodyHandling::Absent => head.content_length.unwrap_or(0),
            _ => socket
                .body(head, keeps.then_some(&mut kept))
                .await
                .context("could not receive the body of the response")?,
        };
        let ends_with_connection = handling != BodyHandling::Absent && head.framing == Framing::UntilClose;
        if !head.closes && !ends_with_connection {
            self.socket = Some(socket);
        }
        Ok(HttpAnswer { status: head.status, length, body: kept, head: head_bytes })
    }
}

/// An open socket, and the bytes that were read from it but not used yet.
struct Socket {
    stream: BoxStream,
    ahead: BytesMut,
    scratch: Vec<u8>,
}

impl Socket {
    async fn connect(endpoint: &Endpoint) -> Result<Self> {
        let stream =
            endpoint.connect().await.with_context(|| format!("could not connect to {}", endpoint.address()))?;
        Ok(Self::new(stream))
    }

    fn new(stream: BoxStream) -> Self {
        Self { stream, ahead: BytesMut::with_capacity(READ_BYTES), scratch: Vec::new() }
    }

    /// Returns the response's head (status line and headers), both parsed and as bytes. Skips `100 Continue`.
    async fn final_head(&mut self) -> Result<(Head, Bytes)> {
        loop {
            let bytes = self.head_bytes().await?;
            let head = Head::parse(&bytes)?;
            if head.status >= 200 {
                return Ok((with_true_framing(head), bytes));
            }
        }
    }

    async fn head_bytes(&mut self) -> Result<Bytes> {
        let mut searched = 0;
        loop {
            if let Some(end) = find(&self.ahead[searched..], b"\r\n\r\n") {
                let head = self.ahead.split_to(searched + end).freeze();
                self.ahead.advance(4);
                return Ok(head);
            }
            if self.ahead.len() > HEAD_BYTES_MAX {
                bail!("the response has a head of more than {HEAD_BYTES_MAX} bytes");
            }
            // The 4 bytes that end the head may be split between two reads. So search the last 3 bytes again.
            searched = self.ahead.len().saturating_sub(3);
            self.read_ahead().await.context("could not receive the head of the response")?;
        }
    }

    async fn read_ahead(&mut self) -> Result<()> {
        if self.stream.read_buf(&mut self.ahead).await? == 0 {
            bail!("the server closed the connection");
        }
        Ok(())
    }

    /// Reads a body to its end and returns its length. If `kept` is given, appends the bytes to it.
    async fn body(&mut self, head: Head, mut kept: Option<&mut Vec<u8>>) -> Result<u64> {
        match head.framing {
            Framing::Length(length) => self.take(length, &mut kept).await.map(|()| length),
            Framing::Chunked => self.chunks(&mut kept).await,
            Framing::UntilClose => self.rest(&mut kept).await,
        }
    }

    async fn chunks(&mut self, kept: &mut Option<&mut Vec<u8>>) -> Result<u64> {
        let mut total = 0;
        loop {
            let line = self.line().await?;
            let digits = line.split(';').next().unwrap_or_default().trim();
            let length =
                u64::from_str_radix(digits, 16).with_context(|| format!("{digits:?} is not the length of a chunk"))?;
            if length == 0 {
                // The body has ended. Skip any trailers (headers after the body), up to the empty line.
                while !self.line().await?.is_empty() {}
                return Ok(total);
            }
            self.take(length, kept).await?;
            self.line().await?;
            total += length;
        }
    }

    async fn line(&mut self) -> Result<String> {
        loop {
            if let Some(end) = find(&self.ahead, b"\r\n") {
                let line = String::from_utf8(self.ahead.split_to(end).to_vec())
                    .context("a chunk header is not valid UTF-8")?;
                self.ahead.advance(2);
                return Ok(line);
            }
            if self.ahead.len() > HEAD_BYTES_MAX {
                bail!("a chunk header has more than {HEAD_BYTES_MAX} bytes");
            }
            self.read_ahead().await?;
        }
    }

    async fn rest(&mut self, kept: &mut Option<&mut Vec<u8>>) -> Result<u64> {
        let mut total = 0;
        loop {
            let length = self.ahead.len() as u64;
            self.take(length, kept).await?;
            total += length;
            if self.stream.read_buf(&mut self.ahead).await? == 0 {
                return Ok(total);
            }
        }
    }

    /// Reads exactly `length` bytes: first those that were read ahead, then from the socket.
    async fn take(&mut self, length: u64, kept: &mut Option<&mut Vec<u8>>) -> Result<()> {
        let ahead = usize::try_from(length).unwrap_or(usize::MAX).min(self.ahead.len());
        keep(kept, &self.ahead[..ahead])?;
        self.ahead.advance(ahead);
        let mut missing = length - ahead as u64;
        if missing > 0 && self.scratch.is_empty() {
            self.scratch.resize(READ_BYTES, 0);
        }
        while missing > 0 {
            let wanted = usize::try_from(missing).unwrap_or(usize::MAX).min(READ_BYTES);
            let read = self.stream.read(&mut self.scratch[..wanted]).await?;
            if read == 0 {
                bail!("the server closed the connection {missing} bytes before the end");
            }
            keep(kept, &self.scratch[..read])?;
            missing -= read as u64;
        }
        Ok(())
    }
}

/// Sets the body length to 0 for status 204 and 304. These responses have no body, whatever their headers say.
fn with_true_framing(mut head: Head) -> Head {
    if matches!(head.status, 204 | 304) {
        head.framing = Framing::Length(0);
    }
    head
}

fn keep(kept: &mut Option<&mut Vec<u8>>, bytes: &[u8]) -> Result<()> {
    if let Some(kept) = kept {
        if kept.len() + bytes.len() > KEPT_BODY_BYTES_MAX {
            bail!("the response has a body of more than {KEPT_BODY_BYTES_MAX} bytes");
        }
        kept.extend_from_slice(bytes);
    }
    Ok(())
}

fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}

/// The rule that determines the end of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Framing {
    /// The body has this many bytes.
    Length(u64),
    /// The body ends with an empty chunk.
    Chunked,
    /// The body ends when the server closes the connection.
    UntilClose,
}

/// The head of a response: its status line, and the headers that matter here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Head {
    /// The status code.
    pub(crate) status: u16,
    /// How to find the end of the body, if there is a body.
    pub(crate) framing: Framing,
    /// Value of `Content-Length`. The answer to a HEAD request has this header but no body.
    pub(crate) content_length: Option<u64>,
    /// Whether the server will close the connection.
    pub(crate) closes: bool,
}

impl Head {
    /// Parses a head, without the empty line that ends it.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self> {
        let text = std::str::from_utf8(bytes).context("the response head is not valid UTF-8")?;
        let mut lines = text.split("\r\n");
        let status_line = lines.next().unwrap_or_default();
        let status = status_line.strip_prefix("HTTP/1.1 ").or_else(|| status_line.strip_prefix("HTTP/1.0 "));
        let status = status.and_then(|rest| rest.get(..3)?.parse().ok());
        let status = status.with_context(|| format!("{status_line:?} is not a status line"))?;
        let mut head = Self { status, framing: Framing::UntilClose, content_length: None, closes: false };
        for line in lines {
            head.take(line)?;
        }
        Ok(head)
    }

    fn take(&mut self, line: &str) -> Result<()> {
        let Some((name, value)) = line.split_once(':') else { bail!("{line:?} is not a header") };
        let value = value.trim();
        if name.eq_ignore_ascii_case("content-length") {
            let length = value.parse().with_context(|| format!("{value:?} is not a valid Content-Length"))?;
            self.content_length = Some(length);
            if self.framing != Framing::Chunked {
                self.framing = Framing::Length(length);
            }
        } else if name.eq_ignore_ascii_case("transfer-encoding") && value.eq_ignore_ascii_case("chunked") {
            self.framing = Framing::Chunked;
        } else if name.eq_ignore_ascii_case("connection") && value.eq_ignore_ascii_case("close") {
            self.closes = true;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_body_is_known_from_its_head() {
        let head = Head::parse(b"HTTP/1.1 200 OK\r\nContent-Length: 12\r\nServer: x").unwrap();
        assert_eq!(head, Head { status: 200, framing: Framing::Length(12), content_length: Some(12), closes: false });
        let head = Head::parse(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\nconnection: close").unwrap();
        assert_eq!((head.framing, head.closes), (Framing::Chunked, true));
        let head = Head::parse(b"HTTP/1.1 503 Slow Down").unwrap();
        assert_eq!((head.status, head.framing, head.closes), (503, Framing::UntilClose, false));
    }

    #[test]
    fn invalid_heads_are_refused() {
        for bytes in
            [&b"SPDY"[..], b"HTTP/1.1 abc", b"HTTP/1.1 200 OK\r\nno colon", b"HTTP/1.1 200 OK\r\ncontent-length: x"]
        {
            assert!(Head::parse(bytes).is_err());
        }
    }
}
