//! Tests of `aws-chunked` request bodies with faulty chunk headers, line ends or chunk sizes. Most use unsigned chunks.

use super::support::{CHUNK_FRAMINGS, ChunkFraming, two_chunks};
use crate::error::S3ErrorCode;

const FRAMING: ChunkFraming = ChunkFraming::UnsignedTrailer;

#[test]
fn broken_framing_is_an_invalid_request() {
    for bad in [
        "zz\r\n",
        "\r\n",
        "1\nx\r\n",
        "10000000000000000\r\n",
        "ffffffffffffffff\r\n",
        "-1\r\n",
        "1\r\nxx\r\n",
        "1\r\nx\n0\r\n",
        "1\r\nx\rx",
    ] {
        assert_eq!(FRAMING.code(1, bad.as_bytes()), S3ErrorCode::InvalidRequest, "{bad:?}");
    }
    let flood = [b"1;".as_slice(), &vec![b'x'; 1 << 20], b"\r\n"].concat();
    for framing in CHUNK_FRAMINGS {
        assert_eq!(framing.code(1, &flood), S3ErrorCode::InvalidRequest);
    }
}

#[test]
fn extensions_of_bounded_size_are_ignored() {
    let mut body = b"1;name=value\r\nx\r\n".to_vec();
    body.extend(FRAMING.frame(&[b"x".to_vec()]).pop().expect("an end"));
    assert_eq!(FRAMING.decode(1, &body).expect("well-framed").0, b"x");
}

#[test]
fn only_the_last_chunk_may_be_small() {
    for framing in CHUNK_FRAMINGS {
        let small_first = framing.frame(&[vec![b'a'; 8_191], vec![b'b'; 1]]).concat();
        assert_eq!(framing.code(8_192, &small_first), S3ErrorCode::InvalidChunkSizeError, "{framing:?}");
        assert!(framing.decode(8_292, &framing.frame(&two_chunks()).concat()).is_ok());
    }
}

#[test]
fn a_chunk_that_exceeds_the_declared_length_is_refused_at_its_header() {
    assert_eq!(FRAMING.code(10, b"b\r\n"), S3ErrorCode::IncompleteBody);
}
