//! The HTTP form of a call between regions, and of its answer (`docs/internals/formats/link.md`).
//!
//! Calls and answers consist of a *head* (a message of limited size) and a *body* (a stream of any length). The head is
//! not in the HTTP headers: the HTTP body holds first the head, then the body.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_model::other_regions::VERSIONS;
use cairn_replication::limits::LINK_HEAD_BYTES_MAX;
use cairn_replication::link::{LinkBody, LinkError};
use cairn_runtime::joiner::Joiner;
use futures::{StreamExt, TryStreamExt, stream};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body_util::BodyExt;
use hyper::body::Incoming;

use crate::limits::LINK_MESSAGE_CHARS_MAX;

/// The cluster id of the caller.
pub(super) const FROM: HeaderName = HeaderName::from_static("x-cairn-link-from");
/// The cluster id that the caller expects at this address.
pub(super) const TO: HeaderName = HeaderName::from_static("x-cairn-link-to");
/// The length of the head in bytes. The head is at the start of the HTTP body.
pub(super) const HEAD_BYTES: HeaderName = HeaderName::from_static("x-cairn-link-head-bytes");
/// The secret of an invitation. Only a call to the service `join` has this header.
pub(super) const INVITATION: HeaderName = HeaderName::from_static("x-cairn-link-invitation");

/// A range of protocol versions, written as `1-2`. Two regions speak the highest version that both know.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Versions {
    oldest: u32,
    newest: u32,
}

impl Versions {
    /// The versions of this release. A release that adds a version must still speak the previous release's version.
    pub(super) const OWN: Self = Self { oldest: 1, newest: 1 };

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.oldest.max(other.oldest) <= self.newest.min(other.newest)
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.oldest, self.newest)
    }
}

impl FromStr for Versions {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (oldest, newest) = text.split_once('-').ok_or(())?;
        Ok(Self { oldest: oldest.parse().map_err(drop)?, newest: newest.parse().map_err(drop)? })
    }
}

/// Returns a header value for a number, an id or a range of versions.
pub(super) fn value_of(value: impl fmt::Display) -> HeaderValue {
    HeaderValue::try_from(value.to_string()).expect("digits, letters and dashes are valid in a header")
}

pub(super) fn text_of<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

pub(super) fn versions_of(headers: &HeaderMap) -> Option<Versions> {
    text_of(headers, &VERSIONS)?.parse().ok()
}

/// Returns the length of the head, unless it is missing or too large.
pub(super) fn head_bytes_of(headers: &HeaderMap) -> Option<usize> {
    text_of(headers, &HEAD_BYTES)?.parse().ok().filter(|bytes| *bytes <= LINK_HEAD_BYTES_MAX)
}

/// Returns whether a body is known to have no bytes.
pub(super) fn is_empty(body: &LinkBody) -> bool {
    body.size_hint().1 == Some(0)
}

/// Returns the HTTP body for a head and a body.
pub(super) fn http_body(head: Bytes, body: LinkBody) -> ResponseBody {
    if is_empty(&body) {
        return ResponseBody::Whole(head);
    }
    ResponseBody::Unbounded(Box::pin(stream::iter([Ok(head)]).chain(body.map_err(|_| BodyCut))))
}

/// Returns the bytes of an HTTP body as they arrive.
pub(super) fn received(incoming: Incoming) -> LinkBody {
    incoming.into_data_stream().map_err(|error| broken(&error)).boxed()
}

/// Reads the head from the start of an HTTP body. Returns the head and the rest.
pub(super) async fn split_head(mut all: LinkBody, head_bytes: usize) -> Result<(Bytes, LinkBody), LinkError> {
    let mut head = Joiner::new(head_bytes);
    while head.len() < head_bytes {
        let ended = || LinkError::Unreachable("a message was cut off within its header".to_owned());
        let mut piece = all.try_next().await?.ok_or_else(ended)?;
        head.push(piece.split_to(piece.len().min(head_bytes - head.len())));
        if !piece.is_empty() {
            all = stream::iter([Ok(piece)]).chain(all).boxed();
        }
    }
    Ok((head.finish(), all))
}

pub(super) fn broken(error: &hyper::Error) -> LinkError {
    let cause = std::error::Error::source(error).map_or_else(|| error.to_string(), ToString::to_string);
    LinkError::Unreachable(format!("the connection broke: {cause}"))
}

/// Makes text received from another region safe for a terminal and for the log: short, and without control characters.
pub(super) fn printable(text: &[u8]) -> String {
    String::from_utf8_lossy(text).chars().filter(|char| !char.is_control()).take(LINK_MESSAGE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures::{FutureExt, StreamExt, TryStreamExt, stream};

    use super::{Versions, printable, split_head};

    #[test]
    fn a_release_understands_its_neighbours_only() {
        let versions = |text: &str| text.parse::<Versions>().unwrap();
        assert!(versions("1-2").overlaps(versions("2-3")));
        assert!(versions("2-3").overlaps(versions("1-2")));
        assert!(!versions("1-2").overlaps(versions("3-4")));
        assert!(!versions("3-1").overlaps(versions("1-3")));
        assert_eq!(Versions::OWN.to_string().parse(), Ok(Versions::OWN));
    }

    #[test]
    fn the_head_is_found_however_the_bytes_are_cut() {
        for piece_bytes in 1..=9 {
            let pieces = || stream::iter(b"headbody".chunks(piece_bytes).map(|piece| Ok(Bytes::from_static(piece))));
            let (head, body) = split_head(pieces().boxed(), 4).now_or_never().unwrap().unwrap();
            let body: Vec<Bytes> = body.try_collect().now_or_never().unwrap().unwrap();
            assert_eq!((&head[..], &body.concat()[..]), (&b"head"[..], &b"body"[..]));
            assert!(split_head(pieces().boxed(), 9).now_or_never().unwrap().is_err());
        }
    }

    #[test]
    fn a_region_cannot_forge_lines_or_colours() {
        assert_eq!(printable(b"full\n\x1b[31mERROR"), "full[31mERROR");
    }
}
