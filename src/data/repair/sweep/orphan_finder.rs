//! Finds orphans, which are fragments that nothing references. For each fragment on a disk, it asks the shard that owns
//! the fragment's object key. The shard says whether the fragment may be deleted.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::query::{BlobCheck, BlobState, CheckBlobs};
use cairn_storage::ListedFragment;
use cairn_types::{DiskId, ShardId};

use crate::error::{CollectError, ShardStep};
use crate::report::CollectionReport;
use crate::round::{Round, unexpected_answer};

/// Finds the orphans among the fragments of one disk, page by page.
pub(super) struct OrphanFinder<'a> {
    round: &'a Round,
    /// Shards that did not answer. They are not asked again for this disk.
    silent: BTreeSet<ShardId>,
    /// Number of fragments for which no shard was found, even after the shard map was refreshed.
    unowned: u64,
    failed: Vec<CollectError>,
    /// Whether a fragment was neither referenced nor an orphan, and so may become an orphan later.
    pub(super) has_pending: bool,
}

impl<'a> OrphanFinder<'a> {
    pub(super) fn new(round: &'a Round) -> Self {
        Self { round, silent: BTreeSet::new(), unowned: 0, failed: Vec::new(), has_pending: false }
    }

    /// Takes one page of the disk's listing, and returns the fragments that are unreferenced and will stay so. A
    /// fragment whose state is in doubt is not returned.
    pub(super) async fn orphans(&mut self, found: Vec<ListedFragment>) -> Vec<ListedFragment> {
        let mut orphans = Vec::new();
        let unowned = self.pass(found, &mut orphans).await;
        if unowned.is_empty() {
            return orphans;
        }
        // A shard was split or moved after the map was looked up. Ask the new owners.
        if let Err(source) = self.round.core.client.refresh_shard_map(self.round.call_deadline()).await {
            self.failed.push(CollectError::Maps(source));
        }
        self.unowned += self.pass(unowned, &mut orphans).await.len() as u64;
        orphans
    }

    /// Adds all failures to the result of the sweep.
    pub(super) fn finish(self, disk: DiskId, collected: &mut CollectionReport) {
        self.failed.into_iter().for_each(|error| collected.fail(error));
        if self.unowned > 0 {
            collected.fail(CollectError::NoOwner { disk, fragments: self.unowned });
        }
    }

    /// Asks each shard once about its fragments. The current shard map decides which shard owns a fragment. If a
    /// fragment may be deleted, adds it to `orphans`. Returns the fragments that have no shard in the map, or the wrong
    /// one.
    async fn pass(&mut self, found: Vec<ListedFragment>, orphans: &mut Vec<ListedFragment>) -> Vec<ListedFragment> {
        let (owned, mut unowned) = match self.by_owner(found).await {
            Ok(sorted) => sorted,
            Err(error) => {
                self.failed.push(error);
                return Vec::new();
            }
        };
        for (shard, fragments) in owned {
            if self.silent.contains(&shard) {
                continue;
            }
            match self.ask(shard, &fragments).await {
                Ok(states) => {
                    for (fragment, state) in fragments.into_iter().zip(states) {
                        match state {
                            BlobState::Collectable => orphans.push(fragment),
                            BlobState::WrongShard => unowned.push(fragment),
                            BlobState::Undecided | BlobState::Garbage => self.has_pending = true,
                            BlobState::Referenced => {}
                        }
                    }
                }
                Err(error) => {
                    self.silent.insert(shard);
                    self.failed.push(error);
                }
            }
        }
        unowned
    }

    /// Groups the fragments by the shard that owns their object key. The second result lists the fragments without a
    /// shard.
    async fn by_owner(
        &self,
        found: Vec<ListedFragment>,
    ) -> Result<(BTreeMap<ShardId, Vec<ListedFragment>>, Vec<ListedFragment>), CollectError> {
        let map = self.round.core.client.shard_map(self.round.call_deadline()).await.map_err(CollectError::Maps)?;
        let mut owned: BTreeMap<ShardId, Vec<ListedFragment>> = BTreeMap::new();
        let mut unowned = Vec::new();
        for fragment in found {
            match map.shard_for(fragment.label.bucket, fragment.label.key.as_bytes()) {
                Some(shard) => owned.entry(shard.id).or_default().push(fragment),
                None => unowned.push(fragment),
            }
        }
        Ok((owned, unowned))
    }

    /// Returns the state of each fragment, in the same order.
    async fn ask(&self, shard: ShardId, fragments: &[ListedFragment]) -> Result<Vec<BlobState>, CollectError> {
        let step = ShardStep::CheckFragments;
        let check = |fragment: &ListedFragment| BlobCheck {
            label: fragment.label.clone(),
            blob: fragment.id.blob,
            ..BlobCheck::default()
        };
        let query = CheckBlobs { blobs: fragments.iter().map(check).collect(), ..CheckBlobs::default() };
        let states = self.round.ask(shard, step, query).await?.answer.states;
        // States and fragments are matched by position, so an answer of the wrong length cannot be used.
        if states.len() == fragments.len() { Ok(states) } else { Err(unexpected_answer(shard, step)) }
    }
}
