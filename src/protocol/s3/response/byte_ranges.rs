//! The body `multipart/byteranges`, which answers a GET with several ranges.

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, HeaderValue};

use super::ResponseHead;
use crate::range::ByteRange;

/// The layout of the body: each range follows its introduction, and `end` follows the last range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ByteRanges {
    pub parts: Vec<(Bytes, ByteRange)>,
    pub end: Bytes,
}

impl ByteRanges {
    /// Turns the head of a 206 with one range into the head for `ranges` of an object with `size` bytes. `boundary`
    /// must be random, so that the object cannot contain it.
    pub fn frame(head: &mut ResponseHead, ranges: &[ByteRange], size: u64, boundary: [u8; 16]) -> Self {
        let boundary = hex::encode(boundary);
        let own_type = format!("multipart/byteranges;boundary={boundary}").try_into().expect("the text is ASCII");
        let object_type = head.headers.insert(CONTENT_TYPE, own_type);
        let object_type = object_type.as_ref().map_or(&b"application/octet-stream"[..], HeaderValue::as_bytes);
        let introduce = |(index, range): (usize, &ByteRange)| {
            let opening = format!("{}--{boundary}\r\nContent-Type: ", if index == 0 { "" } else { "\r\n" });
            let place = range.content_range(size);
            let lines = [opening.as_bytes(), object_type, b"\r\nContent-Range: ", place.as_bytes(), b"\r\n\r\n"];
            (lines.concat().into(), *range)
        };
        let parts = ranges.iter().enumerate().map(introduce).collect();
        let body = Self { parts, end: format!("\r\n--{boundary}--").into() };
        head.headers.remove(CONTENT_RANGE);
        head.headers.insert(CONTENT_LENGTH, body.length().into());
        body
    }

    /// Returns the length of the whole body in bytes.
    pub fn length(&self) -> u64 {
        let parts = self.parts.iter().map(|(introduction, range)| range.len.saturating_add(introduction.len() as u64));
        parts.fold(self.end.len() as u64, u64::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::{ByteRange, ByteRanges, ResponseHead};

    #[test]
    fn each_range_is_introduced_and_the_length_is_exact() {
        let mut head = ResponseHead::new(StatusCode::PARTIAL_CONTENT);
        head.text("content-type", "a/b");
        head.text("content-range", "bytes 1-2/9");
        let ranges = [ByteRange { offset: 1, len: 2 }, ByteRange { offset: 8, len: 1 }];
        let body = ByteRanges::frame(&mut head, &ranges, 9, [0; 16]);
        let sent = [&body.parts[0].0[..], b"12", &body.parts[1].0, b"8", &body.end].concat();
        let expected = "--B\r\nContent-Type: a/b\r\nContent-Range: bytes 1-2/9\r\n\r\n12\r\n\
                        --B\r\nContent-Type: a/b\r\nContent-Range: bytes 8-8/9\r\n\r\n8\r\n--B--";
        assert_eq!(sent, expected.replace('B', &"0".repeat(32)).as_bytes());
        assert_eq!(head.headers["content-length"], sent.len().to_string());
        assert!(!head.headers.contains_key("content-range"));
    }
}
