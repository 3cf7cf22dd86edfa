//! The answer of a query is a series of messages in the event stream format of AWS. Numbers are big-endian:
//!
//! ```text
//! message = length: u32, length of headers: u32, CRC-32 so far, headers, payload, CRC-32 so far
//! header  = length: u8, name, type: u8, length: u16, value
//! ```

use std::borrow::Cow;

use bytes::{BufMut, Bytes};
use cairn_types::s3::select::SelectStats;
use crc_fast::CrcAlgorithm;

use crate::error::S3Error;

const STRING_TYPE: u8 = 7;
/// The two lengths and the two checksums.
const FRAME_BYTES: usize = 16;

pub enum SelectEvent {
    Records(Vec<u8>),
    /// Keeps the connection alive.
    Continuation,
    Progress(SelectStats),
    Stats(SelectStats),
    /// Tells the client that the result is complete.
    End,
    Error(S3Error),
}

impl SelectEvent {
    pub fn encode(&self) -> Bytes {
        let (name, content_type, payload) = match self {
            Self::Records(records) => ("Records", Some("application/octet-stream"), Cow::from(records)),
            Self::Continuation => ("Cont", None, Cow::default()),
            Self::Progress(stats) => ("Progress", Some("text/xml"), document("Progress", *stats).into()),
            Self::Stats(stats) => ("Stats", Some("text/xml"), document("Stats", *stats).into()),
            Self::End => ("End", None, Cow::default()),
            Self::Error(error) => {
                let (code, text) = (error.code.as_str(), &*error.message);
                return message(&[(":message-type", "error"), (":error-code", code), (":error-message", text)], &[]);
            }
        };
        let mut headers = vec![(":message-type", "event"), (":event-type", name)];
        headers.extend(content_type.map(|content_type| (":content-type", content_type)));
        message(&headers, &payload)
    }
}

fn document(root: &str, SelectStats { scanned, processed, returned }: SelectStats) -> Vec<u8> {
    format!(
        "<{root}><BytesScanned>{scanned}</BytesScanned><BytesProcessed>{processed}</BytesProcessed>\
         <BytesReturned>{returned}</BytesReturned></{root}>"
    )
    .into_bytes()
}

fn message(headers: &[(&str, &str)], payload: &[u8]) -> Bytes {
    let mut head = Vec::new();
    for (name, value) in headers {
        let value = &value[..value.floor_char_boundary(i16::MAX as usize)];
        head.put_u8(name.len() as u8);
        head.put_slice(name.as_bytes());
        head.put_u8(STRING_TYPE);
        head.put_u16(value.len() as u16);
        head.put_slice(value.as_bytes());
    }
    let length = FRAME_BYTES + head.len() + payload.len();
    let mut message = Vec::with_capacity(length);
    message.put_u32(length as u32);
    message.put_u32(head.len() as u32);
    append_checksum(&mut message);
    message.put_slice(&head);
    message.put_slice(payload);
    append_checksum(&mut message);
    message.into()
}

fn append_checksum(message: &mut Vec<u8>) {
    let checksum = crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, message);
    message.put_u32(checksum as u32);
}
