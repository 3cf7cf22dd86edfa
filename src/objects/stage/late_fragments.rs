//! Handles fragments whose writes finish after the upload has stopped waiting for them.
//!
//! A blob may be published as soon as enough fragments are durable (the write floor). Its row then lists the other
//! fragments as missing. When one of them becomes durable after all, this module removes it from that list. This is
//! safe even if the fragment's disk has been replaced in the group meanwhile, because the new disk copies the fragment
//! from the old one.

use std::sync::Arc;

use cairn_catalog::command::{CommandBody, FragmentNote};
use cairn_metadata::Route;
use cairn_runtime::watch;
use cairn_types::{BlobId, FragmentIndex, Label};

use super::puts::Puts;
use crate::limits::LATE_WAIT_MAX;
use crate::objects::Core;

/// The fragments of one blob that are late.
pub(super) struct LateFragments {
    pub(super) core: Arc<Core>,
    pub(super) label: Label,
    pub(super) blob: BlobId,
}

impl LateFragments {
    /// Waits for the fragments that are still being written, and returns those that became durable. The wait is short,
    /// because these writes hold memory.
    pub(super) async fn gather(&self, mut puts: Puts) -> Vec<FragmentIndex> {
        let clock = &self.core.context.clock;
        let until = clock.now() + LATE_WAIT_MAX;
        let mut durable = Vec::new();
        loop {
            match clock.until(until, puts.next()).await {
                Ok(Some(end)) if end.result.is_ok() => durable.push(end.index),
                Ok(Some(_)) => {}
                Ok(None) => return durable,
                Err(_) => {
                    self.give_up(&puts);
                    return durable;
                }
            }
        }
    }

    /// Clears the "missing" marks of the `durable` fragments in the catalog, once the body is published. Unlike
    /// `gather`, this may wait long, because it holds none of the body's buffers.
    pub(super) async fn note(&self, durable: Vec<FragmentIndex>, mut publish_signal: watch::Receiver<bool>) {
        // The wait fails if the upload was abandoned.
        if durable.is_empty() || publish_signal.wait_for(|published| *published).await.is_err() {
            return;
        }
        for index in durable {
            tracing::debug!(blob = %self.blob, %index, "a late fragment is durable");
            self.clear(index).await;
        }
    }

    /// Reports disks that have not answered, so that they get no new blobs for a while.
    fn give_up(&self, puts: &Puts) {
        for disk in puts.disks() {
            tracing::warn!(
                blob = %self.blob,
                %disk,
                "a disk did not store a fragment in time: the blob is below full redundancy"
            );
            self.core.services.note(disk, false);
        }
    }

    async fn clear(&self, index: FragmentIndex) {
        let note =
            FragmentNote { label: self.label.clone(), blob: self.blob, index: index.get(), ..FragmentNote::default() };
        let body = CommandBody::ClearDegraded(note);
        let (client, deadline) = (self.core.session.client(), self.core.catalog_deadline());
        if let Err(error) = client.submit(Route::of_label(&self.label), body, deadline).await {
            // The fragment stays marked as missing for now. The garbage collector asks the disk later and clears the
            // mark.
            tracing::debug!(%error, blob = %self.blob, "could not note in the catalog that a late fragment is durable");
        }
    }
}
