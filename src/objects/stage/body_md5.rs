//! Computes the MD5 of one body. A short body is hashed directly, a long one together with others
//! ([`Hashers`](super::Hashers)).

use std::sync::Arc;

use bytes::Bytes;
use cairn_s3::checksum::{Md5, Md5Digest};

use super::hashers::{Batch, BodyHash};
use crate::limits::MD5_TASK_BYTES_MIN;
use crate::objects::Core;

pub(super) struct BodyMd5 {
    core: Arc<Core>,
    held: Vec<Batch>,
    held_bytes: usize,
    hash: Option<BodyHash>,
}

impl BodyMd5 {
    pub(super) fn new(core: Arc<Core>) -> Self {
        Self { core, held: Vec::new(), held_bytes: 0, hash: None }
    }

    /// Takes the next bytes. The first [`MD5_TASK_BYTES_MIN`] are only collected, so that short bodies need no task.
    pub(super) fn push(&mut self, batch: Batch) {
        self.held_bytes += batch.pieces.iter().map(Bytes::len).sum::<usize>();
        self.held.push(batch);
        if self.hash.is_some() || self.held_bytes >= MD5_TASK_BYTES_MIN {
            self.hand_over();
        }
    }

    /// Passes all collected bytes to the shared task. Call this before waiting for memory: the collected bytes hold
    /// memory, so two bodies could otherwise deadlock, each waiting for the other's memory.
    pub(super) fn hand_over(&mut self) {
        if self.held.is_empty() {
            return;
        }
        let hash = self.hash.get_or_insert_with(|| self.core.hashers.begin(&self.core.context));
        self.held.drain(..).for_each(|batch| hash.push(batch));
    }

    /// Returns the digest of all bytes, or `None` if the process stops.
    pub(super) async fn finish(mut self) -> Option<Md5Digest> {
        if self.hash.is_some() {
            self.hand_over();
        }
        match self.hash {
            Some(hash) => hash.finish().await,
            None => Some(digest_of(&self.held)),
        }
    }
}

fn digest_of(batches: &[Batch]) -> Md5Digest {
    let mut md5 = Md5::new();
    batches.iter().flat_map(|batch| &batch.pieces).for_each(|piece| md5.update(piece));
    md5.finish()
}
