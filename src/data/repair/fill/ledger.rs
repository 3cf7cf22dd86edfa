//! Asks the shards about the blobs in the disks' lists, and records lost fragments there.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::command::{FragmentNote, MarkDegraded, TypedCommand};
use cairn_catalog::query::{BlobCheck, BlobState, CheckBlobs};
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_runtime::Instant;
use cairn_types::{DiskId, FragmentId, FragmentIndex, FragmentSet, ShardId};
use futures::{FutureExt, StreamExt, TryStreamExt};

use super::group_lists::GroupBlob;
use super::peers::Peers;
use crate::limits::{NOTES_AT_ONCE, SHARD_CALL_MAX};

/// A shard's answer about a blob.
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    pub(super) state: BlobState,
    /// The fragments that the catalog lists as missing.
    pub(super) missing: FragmentSet,
}

/// The result of [`Ledger::record_absent`].
#[derive(Default)]
pub(super) struct Recorded {
    /// Number of fragments that the catalog did not list as missing before.
    pub(super) losses: usize,
    /// Blobs that are not published, but still might be.
    pub(super) undecided: Vec<GroupBlob>,
    /// Whether a shard or a disk did not answer, so that losses may be left unrecorded.
    pub(super) is_partial: bool,
}

/// The catalog, as seen by one pass over the disks' lists.
pub(super) struct Ledger<'a> {
    peers: &'a Peers,
    client: &'a MetadataClient,
    /// Shards that did not answer. They are not asked again in this pass.
    silent: BTreeSet<ShardId>,
    /// Whether a loss was found, and the catalog could not record it.
    pub(super) has_unrecorded_loss: bool,
}

impl<'a> Ledger<'a> {
    pub(super) fn new(peers: &'a Peers, client: &'a MetadataClient) -> Self {
        Self { peers, client, silent: BTreeSet::new(), has_unrecorded_loss: false }
    }

    /// Returns each blob with the verdict of its shard, or with `None` if the shard gave none. Leaves out blobs for
    /// which no shard is responsible.
    pub(super) async fn judge(
        &mut self,
        blobs: Vec<GroupBlob>,
    ) -> Result<Vec<(GroupBlob, Option<Verdict>)>, MetadataError> {
        let mut by_shard: BTreeMap<ShardId, Vec<GroupBlob>> = BTreeMap::new();
        let map = self.client.shard_map(self.deadline()).await?;
        for blob in blobs {
            if let Some(shard) = map.shard_for(blob.label.bucket, blob.label.key.as_bytes()) {
                by_shard.entry(shard.id).or_default().push(blob);
            }
        }
        let mut judged = Vec::new();
        for (shard, blobs) in by_shard {
            let mut verdicts = vec![None; blobs.len()];
            if !self.silent.contains(&shard) {
                match self.ask(shard, &blobs).await {
                    Ok(answered) => verdicts = answered,
                    Err(error) => {
                        tracing::debug!(%shard, %error, "a shard did not say which blobs it needs");
                        self.silent.insert(shard);
                    }
                }
            }
            judged.extend(blobs.into_iter().zip(verdicts));
        }
        Ok(judged)
    }

    async fn ask(&self, shard: ShardId, blobs: &[GroupBlob]) -> Result<Vec<Option<Verdict>>, MetadataError> {
        let check = |blob: &GroupBlob| BlobCheck { label: blob.label.clone(), blob: blob.blob, ..BlobCheck::default() };
        let query = CheckBlobs { blobs: blobs.iter().map(check).collect(), ..CheckBlobs::default() };
        let checked = self.client.query(Route::Shard(shard), query, self.deadline()).await?;
        if (checked.states.len(), checked.missing.len()) != (blobs.len(), blobs.len()) {
            return Err(MetadataError::UnexpectedAnswer { shard });
        }
        if checked.states.contains(&BlobState::WrongShard) {
            // The shard map is outdated. Another shard may well reference these blobs.
            self.client.refresh_shard_map(self.deadline()).await?;
        }
        let verdict = |(state, missing)| (state != BlobState::WrongShard).then_some(Verdict { state, missing });
        Ok(checked.states.into_iter().zip(checked.missing).map(verdict).collect())
    }

    /// Records fragment `index` of each published blob in `blobs` as missing, unless one of `holders` has it.
    pub(super) async fn record_absent(
        &mut self,
        blobs: Vec<GroupBlob>,
        index: FragmentIndex,
        holders: &[DiskId],
    ) -> Result<Recorded, MetadataError> {
        let (mut recorded, mut lost) = (Recorded::default(), Vec::new());
        for (blob, verdict) in self.judge(blobs).await? {
            match verdict {
                None => recorded.is_partial = true,
                Some(Verdict { state: BlobState::Undecided, .. }) => recorded.undecided.push(blob),
                Some(Verdict { state: BlobState::Referenced, missing }) if !missing.contains(index) => lost.push(blob),
                Some(_) => {}
            }
        }
        // Ask the disks after the shards. A fragment may have arrived since the listing, and its blob been published.
        for disk in holders.iter().copied() {
            if lost.is_empty() {
                break;
            }
            let ids = lost.iter().map(|blob| FragmentId::new(blob.blob, index)).collect();
            let there = self.peers.call(disk, |service, until| async move { service.contains(disk, ids, until).await });
            let Ok(there) = there.await else { return Ok(Recorded { is_partial: true, ..recorded }) };
            lost = lost.into_iter().zip(there).filter(|(_, there)| !there).map(|(blob, _)| blob).collect();
        }
        let marks: Vec<_> = lost.iter().map(|blob| self.tell(blob, index, MarkDegraded).boxed()).collect();
        let marked = futures::stream::iter(marks).buffer_unordered(NOTES_AT_ONCE).try_collect::<()>().await;
        self.has_unrecorded_loss |= marked.is_err();
        marked.map(|()| Recorded { losses: lost.len(), ..recorded })
    }

    /// Tells the catalog that a fragment is missing, or that it is back.
    pub(super) async fn tell<C: TypedCommand<Reply = ()>>(
        &self,
        blob: &GroupBlob,
        index: FragmentIndex,
        command: fn(FragmentNote) -> C,
    ) -> Result<(), MetadataError> {
        let (label, index) = (blob.label.clone(), index.get());
        let note = FragmentNote { label: label.clone(), blob: blob.blob, index, ..FragmentNote::default() };
        self.client.submit(Route::of_label(&label), command(note), self.deadline()).await
    }

    fn deadline(&self) -> Instant {
        self.peers.clock.now() + SHARD_CALL_MAX
    }
}
