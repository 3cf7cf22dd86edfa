//! Stores every body that clients sent, keyed by its ETag, so that the results of reads can be verified.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::sim::Random;
use md5::{Digest, Md5};
use parking_lot::Mutex;

/// An ETag without quotes. All bodies of a run are random, so an ETag names one body.
pub(crate) type ETag = String;

/// The bodies of a run. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Bodies(Arc<Mutex<BTreeMap<ETag, Bytes>>>);

impl Bodies {
    /// Makes a new random body of `len` bytes.
    pub(crate) fn draw(&self, random: &mut Random, len: usize) -> (ETag, Bytes) {
        let mut bytes = vec![0; len];
        random.fill(&mut bytes);
        let body = Bytes::from(bytes);
        (self.keep(etag_of(&body), body.clone()), body)
    }

    /// Makes the parts of a new multipart body; returns the ETag of the completed object, and the parts.
    pub(crate) fn draw_parts(&self, random: &mut Random, lens: &[usize]) -> (ETag, Vec<Bytes>) {
        let parts: Vec<Bytes> = lens.iter().map(|len| self.draw(random, *len).1).collect();
        let mut digests = Md5::new();
        parts.iter().for_each(|part| digests.update(Md5::digest(part)));
        let etag = format!("{}-{}", hex::encode(digests.finalize()), parts.len());
        (self.keep(etag, parts.concat().into()), parts)
    }

    /// Generates bytes to append to the body whose ETag is `before`. Returns the ETag expected after the append, and
    /// the new bytes. That ETag is `MD5(old ETag + MD5(new bytes))`, followed by `-` and the number of pieces.
    pub(crate) fn draw_more(&self, random: &mut Random, before: &str, len: usize) -> (ETag, Bytes) {
        let more = self.draw(random, len).1;
        let body = self.get(before).expect("somebody sent it");
        let pieces = before.split_once('-').map_or(1, |(_, count)| count.parse().expect("a number of pieces"));
        let digest = Md5::new().chain_update(before).chain_update(Md5::digest(&more)).finalize();
        let etag = format!("{}-{}", hex::encode(digest), pieces + 1);
        (self.keep(etag, [body, more.clone()].concat().into()), more)
    }

    /// Returns the body with this ETag.
    pub(crate) fn get(&self, etag: &str) -> Option<Bytes> {
        self.0.lock().get(etag).cloned()
    }

    fn keep(&self, etag: ETag, body: Bytes) -> ETag {
        self.0.lock().insert(etag.clone(), body);
        etag
    }
}

/// Returns the ETag of a body that is sent in one piece.
pub(crate) fn etag_of(body: &[u8]) -> ETag {
    hex::encode(Md5::digest(body))
}
