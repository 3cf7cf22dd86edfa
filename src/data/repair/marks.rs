//! When a disk reports a lost fragment, records the loss in the shard that owns the blob.

use async_trait::async_trait;
use cairn_catalog::command::{FragmentNote, MarkDegraded};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::Context;
use cairn_storage::{LostFragment, LostFragments, Noted};

use crate::limits::SHARD_CALL_MAX;

/// Notes lost fragments in the catalog (the metadata), so that the number of blobs below full redundancy is exact.
///
/// # Invariants
/// A lost fragment counts only if its blob belongs to a version or a part (E8 in `docs/internals/invariants.md`). The
/// shard decides this.
pub struct DegradedMarks {
    context: Context,
    client: MetadataClient,
}

impl DegradedMarks {
    /// Creates a reporter that sends its commands through `client`. It needs no session to recognise retries, because
    /// marking a fragment as lost twice changes nothing.
    pub fn new(context: Context, client: MetadataClient) -> Self {
        Self { context, client }
    }
}

#[async_trait]
impl LostFragments for DegradedMarks {
    async fn note(&self, lost: &LostFragment) -> Noted {
        let note = FragmentNote {
            label: lost.label.clone(),
            blob: lost.id.blob,
            index: lost.id.index.get(),
            ..FragmentNote::default()
        };
        let deadline = self.context.clock.now() + SHARD_CALL_MAX;
        let marked = self.client.submit(Route::of_label(&lost.label), MarkDegraded(note), deadline).await;
        match marked {
            Ok(()) => Noted::Yes,
            // Treat the note as delivered. The shard would refuse it again, so retrying would forever block the scrub
            // (the disk's background search for damage).
            Err(MetadataError::Refused(refusal)) => {
                tracing::error!(
                    disk = %lost.disk,
                    blob = %lost.id.blob,
                    index = %lost.id.index,
                    ?refusal,
                    "a shard refused to record a lost fragment"
                );
                Noted::Yes
            }
            Err(error) => {
                tracing::warn!(
                    disk = %lost.disk,
                    blob = %lost.id.blob,
                    index = %lost.id.index,
                    %error,
                    "could not note a lost fragment in the catalog; the disk will report it again"
                );
                Noted::Later
            }
        }
    }
}
