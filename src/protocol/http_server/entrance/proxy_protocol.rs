//! Reads the header with which a proxy names its client at the start of a connection. Version 1 is a line of text, and
//! version 2 is binary: <https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt>.

use std::io;
use std::net::IpAddr;

use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

use super::client::{Client, TlsVersion, Transport};
use crate::limits::PROXY_HEADER_BYTES_MAX;

/// Longest header of version 1, according to the specification.
const LINE_BYTES_MAX: usize = 107;

/// The beginning of a header of version 2. Every header of version 1 is longer than these 12 bytes, so reading 12 bytes
/// never goes past the end of a header.
const SIGNATURE: [u8; 12] = *b"\r\n\r\n\0\r\nQUIT\n";
const COMMAND_LOCAL: u8 = 0x20;
const COMMAND_PROXY: u8 = 0x21;
const FAMILY_UNSPECIFIED: u8 = 0x00;
const FAMILY_TCP4: u8 = 0x11;
const FAMILY_TCP6: u8 = 0x21;
const FIELD_TLS: u8 = 0x20;
const FIELD_TLS_VERSION: u8 = 0x21;
const FLAG_CLIENT_USES_TLS: u8 = 0x01;

/// Reads exactly one header. Returns `None` if the header names no client, as in the proxy's own health checks.
pub(super) async fn read_header(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Option<Client>> {
    let mut start = [0; SIGNATURE.len()];
    stream.read_exact(&mut start).await?;
    if start == SIGNATURE {
        return read_binary(stream).await;
    }
    if !start.starts_with(b"PROXY ") {
        let message = "proxy-protocol is on, but a trusted proxy sent no PROXY header";
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    let mut line = start.to_vec();
    stream.take((LINE_BYTES_MAX - start.len()) as u64).read_until(b'\n', &mut line).await?;
    parse_line(&String::from_utf8_lossy(&line))
}

fn parse_line(line: &str) -> io::Result<Option<Client>> {
    let words: Vec<&str> = line.strip_suffix("\r\n").ok_or_else(malformed)?.split(' ').collect();
    let address = match words[..] {
        [_, "UNKNOWN", ..] => return Ok(None),
        [_, "TCP4", source, _, _, _] => source.parse().map(IpAddr::V4),
        [_, "TCP6", source, _, _, _] => source.parse().map(IpAddr::V6),
        _ => return Err(malformed()),
    };
    Ok(Some(Client::plain(address.map_err(|_| malformed())?)))
}

async fn read_binary(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Option<Client>> {
    let (command, family) = (stream.read_u8().await?, stream.read_u8().await?);
    let length = usize::from(stream.read_u16().await?);
    if length > PROXY_HEADER_BYTES_MAX {
        return Err(malformed());
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    match (command, family) {
        (COMMAND_LOCAL, _) | (COMMAND_PROXY, FAMILY_UNSPECIFIED) => Ok(None),
        (COMMAND_PROXY, FAMILY_TCP4) => parse_body::<4>(&body).map(Some),
        (COMMAND_PROXY, FAMILY_TCP6) => parse_body::<16>(&body).map(Some),
        _ => Err(malformed()),
    }
}

/// Parses the source and destination addresses, their two ports, and the optional fields after them.
fn parse_body<const ADDRESS_BYTES: usize>(body: &[u8]) -> io::Result<Client>
where
    IpAddr: From<[u8; ADDRESS_BYTES]>,
{
    let source = body.first_chunk::<ADDRESS_BYTES>().ok_or_else(malformed)?;
    let fields = body.get(2 * (ADDRESS_BYTES + size_of::<u16>())..).ok_or_else(malformed)?;
    let transport = match find_field(fields, FIELD_TLS)? {
        // The four skipped bytes are about the client's certificate.
        Some([flags, _, _, _, _, inner @ ..]) if flags & FLAG_CLIENT_USES_TLS != 0 => {
            Transport::Tls(find_field(inner, FIELD_TLS_VERSION)?.and_then(TlsVersion::from_name))
        }
        Some(_) | None => Transport::Plain,
    };
    Ok(Client { transport, ..Client::plain(IpAddr::from(*source)) })
}

/// Returns the value of a field. Each field has a type of one byte, a length of two bytes, and a value.
fn find_field(mut fields: &[u8], wanted: u8) -> io::Result<Option<&[u8]>> {
    while let [kind, high, low, rest @ ..] = fields {
        let (value, rest) = rest.split_at_checked(u16::from_be_bytes([*high, *low]).into()).ok_or_else(malformed)?;
        if *kind == wanted {
            return Ok(Some(value));
        }
        fields = rest;
    }
    if fields.is_empty() { Ok(None) } else { Err(malformed()) }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the PROXY header is malformed or too long")
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use futures::FutureExt;
    use proptest::prelude::{any, proptest};

    use super::{Client, SIGNATURE, TlsVersion, read_header};

    const ADDRESSES: &[u8] = &[192, 0, 2, 1, 10, 0, 0, 1, 0, 1, 0, 2];

    /// Reads a header, and checks that the bytes after it stay in the stream.
    fn read(header: &[u8]) -> Result<Option<Client>, ErrorKind> {
        let bytes = [header, b"GET"].concat();
        let mut stream = &bytes[..];
        let client = read_header(&mut stream).now_or_never().unwrap().map_err(|error| error.kind())?;
        assert_eq!(stream, b"GET");
        Ok(client)
    }

    fn binary(command_and_family: [u8; 2], parts: &[&[u8]]) -> Vec<u8> {
        let body = parts.concat();
        [&SIGNATURE[..], &command_and_family, &(body.len() as u16).to_be_bytes(), &body].concat()
    }

    #[test]
    fn both_versions_name_the_client() {
        let client = |address: &str| Ok(Some(Client::plain(address.parse().unwrap())));
        assert_eq!(read(b"PROXY TCP4 192.0.2.1 10.0.0.1 1 2\r\n"), client("192.0.2.1"));
        assert_eq!(read(b"PROXY TCP6 2001:db8::1 ::1 1 2\r\n"), client("2001:db8::1"));
        assert_eq!(read(&binary([0x21, 0x11], &[ADDRESSES])), client("192.0.2.1"));
        assert_eq!(read(&binary([0x21, 0x21], &[&[0; 15], &[7], &[1; 20]])), client("::7"));
        assert_eq!(read(b"PROXY UNKNOWN\r\n"), Ok(None));
        assert_eq!(read(&binary([0x20, 0x11], &[ADDRESSES])), Ok(None));
    }

    #[test]
    fn version_2_can_describe_the_tls_of_the_client() {
        let with_flags = |flags| {
            let parts = [ADDRESSES, b"\x04\0\x01x", b"\x20\0\x0f", &[flags, 0, 0, 0, 0], b"\x21\0\x07TLSv1.1"];
            read(&binary([0x21, 0x11], &parts)).unwrap().unwrap()
        };
        assert_eq!(with_flags(1).tls_version(), Some(TlsVersion::V1_1));
        assert!(!with_flags(0).uses_tls());
    }

    #[test]
    fn missing_malformed_and_overlong_headers_are_refused() {
        for header in [
            b"GET / HTTP/1.1\r\n".to_vec(),
            b"PROXY TCP4 ::1 ::1 1 2\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.1 10.0.0.1 1 2\n".to_vec(),
            format!("PROXY UNKNOWN {}\r\n", "x".repeat(100)).into_bytes(),
            binary([0x31, 0x11], &[ADDRESSES]),
            binary([0x21, 0x21], &[ADDRESSES]),
            binary([0x21, 0x11], &[ADDRESSES, b"\x20\0\x09x"]),
            binary([0x21, 0x11], &[ADDRESSES, &[0; 6_000]]),
        ] {
            assert_eq!(read(&header), Err(ErrorKind::InvalidData), "{header:?}");
        }
    }

    proptest! {
        #[test]
        fn no_binary_header_causes_a_panic(body in any::<Vec<u8>>()) {
            let _ = read(&binary([0x21, 0x11], &[&body]));
        }
    }
}
