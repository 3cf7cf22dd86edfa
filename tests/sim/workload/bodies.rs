//! Stores every body that clients sent, keyed by its ETag, so that the results of reads can be verified.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::sim::Random;
use md5::{Digest, Md5};
use parking_lot::Mutex;

/// An ETag without quotes. All bodies of a run are random, so an ETag names one body. An append gives a random ETag, so
/// histories name its body by [`appended_name`] instead.
pub(crate) type ETag = String;

/// The bodies of a run. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Bodies {
    all: Arc<Mutex<BTreeMap<ETag, Bytes>>>,
    /// The ETag that the store has shown for each appended body.
    shown: Arc<Mutex<BTreeMap<ETag, ETag>>>,
}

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

    /// Generates at least `len` bytes to append to the body `before`. Returns the result's name, and the new bytes.
    pub(crate) fn draw_more(&self, random: &mut Random, before: &str, mut len: usize) -> (ETag, Bytes) {
        let body = self.get(before).expect("somebody sent it");
        let name = |len| appended_name(body.len() + len, pieces_of(before) + 1);
        while self.get(&name(len)).is_some() {
            len += 1;
        }
        let more = self.draw(random, len).1;
        (self.keep(name(len), [&body[..], &more].concat().into()), more)
    }

    /// Returns the name of the body that the store shows with this ETag and size.
    ///
    /// # Panics
    /// If nobody sent such a body, or if the store has shown another ETag for it.
    pub(crate) fn name_of(&self, etag: &str, size: usize) -> ETag {
        if self.get(etag).is_some() {
            return etag.to_owned();
        }
        let name = appended_name(size, pieces_of(etag));
        assert!(self.get(&name).is_some(), "nobody sent {size} bytes with the ETag {etag}");
        let first = self.shown.lock().entry(name.clone()).or_insert_with(|| etag.to_owned()).clone();
        assert_eq!(first, etag, "the ETag of {name} has changed");
        name
    }

    /// Returns the ETag of a body that a client has seen.
    pub(crate) fn shown_etag(&self, name: &str) -> ETag {
        self.shown.lock().get(name).map_or(name, String::as_str).to_owned()
    }

    /// Returns the body with this ETag.
    pub(crate) fn get(&self, etag: &str) -> Option<Bytes> {
        self.all.lock().get(etag).cloned()
    }

    fn keep(&self, etag: ETag, body: Bytes) -> ETag {
        self.all.lock().insert(etag.clone(), body);
        etag
    }
}

/// Returns the name of the body that an append has made. No two such bodies have the same name, so a listing identifies
/// a body even if the answer to its append was lost.
fn appended_name(size: usize, pieces: u64) -> ETag {
    format!("{size} appended bytes-{pieces}")
}

fn pieces_of(etag: &str) -> u64 {
    etag.split_once('-').map_or(1, |(_, count)| count.parse().expect("a number of pieces"))
}

/// Returns the ETag of a body that is sent in one piece.
pub(crate) fn etag_of(body: &[u8]) -> ETag {
    hex::encode(Md5::digest(body))
}
