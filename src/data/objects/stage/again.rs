//! Writes the bytes of a stored blob to the disks again, as a new blob for the same run. The new blob is only *staged*:
//! it is durable, but the caller still has to put it into the run.

use std::sync::Arc;

use cairn_catalog::rows::{BlobPlace, StagedRun};
use cairn_metadata::BlobTicket;
use cairn_runtime::{OnExit, trace};
use cairn_types::s3::StorageClass;
use cairn_types::{DigestBuilder, Label};
use tokio::sync::oneshot;

use super::blob::{BlobFiller, BlobMemory, FilledBlob, memory_of};
use super::group::Group;
use super::staged::{HeldRun, PublishSignal};
use super::writer::Writer;
use crate::error::{BlobError, StageError, StreamError};
use crate::limits::{ADMISSION_WAIT_MAX, REST_WAIT_MAX};
use crate::objects::Core;
use crate::read::BlobReader;

/// A durable blob that no run references yet.
pub(crate) struct StagedBlob {
    pub(crate) place: BlobPlace,
    pub(crate) held: Arc<HeldRun>,
}

impl Core {
    /// Stages the bytes of `old` as a new blob in the pool of `class`, with all of its fragments. `label` names the
    /// bucket, object key and run that the blob belongs to. The bytes are read from the disks, unless the caller has
    /// them in `known`.
    pub(crate) async fn stage_again(
        self: &Arc<Self>,
        label: &Label,
        old: &BlobPlace,
        class: StorageClass,
        known: Option<&[u8]>,
    ) -> Result<StagedBlob, StageError<StreamError>> {
        let (group, ticket) = (self.choose_target_group(class).await?, self.session.next_blob());
        let filled = self.fill_again(label, old, known, &group, &ticket).await?;
        let (publish_signal, (sender, written)) = (PublishSignal::open(), oneshot::channel());
        let (geometry, label) = (group.geometry, label.clone());
        let (run, begun) = (label.run, self.context.clock.now());
        // The new blob needs all of its fragments, so always wait the longest time for a slow disk.
        let writer = Writer { core: Arc::clone(self), label, filled, ticket, rest_wait_min: REST_WAIT_MAX };
        let writing = writer.write(group, publish_signal.watch(), sender);
        self.context.tasks.spawn("write blob", OnExit::Ignore, trace::inherit(writing));
        let written = written.await.map_err(|_| BlobError::Stopped)??;
        // If a group failed or a disk was slow, the new blob may have another geometry or lack a fragment. Such a blob
        // must not replace the old one, so fail.
        if written.place.geometry != geometry || !written.place.missing.is_empty() {
            return Err(BlobError::NoPlacement.into());
        }
        let staged = StagedRun { run, blobs: vec![written.place.clone()], ..StagedRun::default() };
        let held = Arc::new(HeldRun::new(staged, begun, vec![written.ticket], publish_signal));
        Ok(StagedBlob { place: written.place, held })
    }

    /// Reads the old blob and encodes its bytes for `group`.
    async fn fill_again(
        self: &Arc<Self>,
        label: &Label,
        old: &BlobPlace,
        known: Option<&[u8]>,
        group: &Group,
        ticket: &BlobTicket,
    ) -> Result<FilledBlob, StageError<StreamError>> {
        let memory = self.stage_budget.take(memory_of(group.geometry, old.length));
        let memory = self.context.clock.within(ADMISSION_WAIT_MAX, memory).await.map_err(|_| StageError::Busy)?;
        let mut filler = BlobFiller::new(&self.pool, ticket.blob(), group.geometry, old.length);
        let mut digest = DigestBuilder::new(old.blob.digest_seed());
        let mut push = |piece: &[u8]| {
            digest.update(piece);
            filler.push_all(piece);
        };
        if let Some(bytes) = known {
            push(bytes);
        } else {
            let mut reader = BlobReader::new(self, label, old);
            while let Some(pieces) = reader.next().await.map_err(StageError::Body)? {
                pieces.iter().for_each(|piece| push(piece));
            }
        }
        let filled = filler.finish(BlobMemory::new(memory)).filter(|_| digest.finish() == old.digest);
        filled.ok_or(StageError::Body(StreamError::Manifest))
    }
}
