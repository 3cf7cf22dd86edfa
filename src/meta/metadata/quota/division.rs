//! Reads the slices of a quota, and divides the quota anew.

use cairn_catalog::command::{GiveSlice, TakeSlice};
use cairn_catalog::query::{FindAccount, FindBucket, FindSlice};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{Amount, Quota, QuotaBound, QuotaHolder, Slice};
use cairn_runtime::Instant;
use cairn_types::ShardId;
use cairn_types::planted::Bug;
use futures::future::try_join_all;

use super::plan::{self, Demand};
use crate::client::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::session::WriterSession;

/// A quota and all its slices.
pub(super) struct Survey {
    pub(super) holder: QuotaHolder,
    pub(super) quota: Amount,
    pub(super) shards: Vec<ShardId>,
    /// In the order of `shards`.
    pub(super) slices: Vec<Slice>,
}

impl Survey {
    pub(super) async fn read(
        client: &MetadataClient,
        holder: &QuotaHolder,
        deadline: Instant,
    ) -> Result<Self, MetadataError> {
        let (shards, slices) = read_slices(client, holder, deadline).await?;
        // The quota must be read after the rounds. A division of an outdated quota then cannot have a higher round
        // than the division that follows the change.
        let quota = match holder {
            QuotaHolder::Bucket(bucket) => {
                let find = FindBucket { bucket: *bucket, ..FindBucket::default() };
                Quota::of_bucket(&client.query(Route::ROOT, find, deadline).await?.row.settings)
            }
            QuotaHolder::Account(id) => {
                let find = FindAccount { id: id.clone(), ..FindAccount::default() };
                *client.query(Route::ROOT, find, deadline).await?.row.quota.unwrap_or_default()
            }
        };
        Ok(Self { holder: holder.clone(), quota: quota.amount(), shards, slices })
    }

    /// Returns whether a division has reached every shard.
    pub(super) fn is_divided(&self) -> bool {
        self.slices.iter().all(|slice| slice.round > 0)
    }

    /// Returns the bound that `added` would pass, even with the unused room of all shards.
    pub(super) fn passed_bound(&self, added: Amount) -> Option<QuotaBound> {
        let lacking = added.minus(self.quota.minus(plan::used(&self.slices)));
        match (&self.holder, lacking) {
            (_, Amount { bytes: 0, objects: 0 }) => None,
            (QuotaHolder::Bucket(_), Amount { bytes: 0, .. }) => Some(QuotaBound::BucketObjects),
            (QuotaHolder::Bucket(_), _) => Some(QuotaBound::BucketBytes),
            (QuotaHolder::Account(_), Amount { bytes: 0, .. }) => Some(QuotaBound::AccountObjects),
            (QuotaHolder::Account(_), _) => Some(QuotaBound::AccountBytes),
        }
    }

    /// Divides the quota. Returns `false` if the caller must read a new survey and try again.
    pub(super) async fn divide(
        &self,
        session: &WriterSession,
        demand: Option<Demand>,
        deadline: Instant,
    ) -> Result<bool, MetadataError> {
        metrics::counter!("cairn_quota_divisions_total").increment(1);
        let round = self.slices.iter().map(|slice| slice.round).max().unwrap_or_default() + 1;
        match (Division { survey: self, session, round, deadline }).run(demand).await {
            Ok(slices) => Ok(plan::is_within(self.quota, &slices)),
            Err(MetadataError::Refused(Refusal::DivisionOvertaken)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// Returns the shards that can hold data of `holder`, and their slices.
pub(super) async fn read_slices(
    client: &MetadataClient,
    holder: &QuotaHolder,
    deadline: Instant,
) -> Result<(Vec<ShardId>, Vec<Slice>), MetadataError> {
    let map = client.shard_map(deadline).await?;
    let shards: Vec<_> = match holder {
        QuotaHolder::Bucket(bucket) => map.shards_of(*bucket).map(|shard| shard.id).collect(),
        QuotaHolder::Account(_) => map.shards.iter().map(|shard| shard.id).collect(),
    };
    let find = |shard: &ShardId| client.query(Route::Shard(*shard), FindSlice { holder: holder.clone() }, deadline);
    let slices = try_join_all(shards.iter().map(find)).await?;
    Ok((shards, slices))
}

struct Division<'a> {
    survey: &'a Survey,
    session: &'a WriterSession,
    round: u64,
    deadline: Instant,
}

impl Division<'_> {
    /// Returns the new slices.
    async fn run(&self, demand: Option<Demand>) -> Result<Vec<Slice>, MetadataError> {
        let Survey { quota, slices, .. } = self.survey;
        let targets = plan::targets(*quota, slices, demand);
        if let Some(Demand { slice, .. }) = demand.filter(|_| Bug::SliceGivenBeforeTaken.is_planted()) {
            Division { round: slices[slice].round, ..*self }.give(slice, targets[slice]).await?;
        }
        // The first shard goes alone, and so chooses one of the divisions that have drawn the same round.
        let mut taken = vec![self.take(0, targets[0]).await?];
        taken.extend(try_join_all((1..targets.len()).map(|index| self.take(index, targets[index]))).await?);
        let enlarged = plan::enlarged(*quota, &taken, &targets);
        let growing = (0..taken.len()).filter(|index| enlarged[*index] != taken[*index]);
        try_join_all(growing.map(|index| self.give(index, enlarged[index].granted))).await?;
        Ok(enlarged)
    }

    async fn take(&self, index: usize, keep: Amount) -> Result<Slice, MetadataError> {
        let take = TakeSlice { holder: self.survey.holder.clone(), round: self.round, keep, ..TakeSlice::default() };
        self.session.submit(Route::Shard(self.survey.shards[index]), take, self.deadline).await
    }

    async fn give(&self, index: usize, granted: Amount) -> Result<(), MetadataError> {
        let give = GiveSlice { holder: self.survey.holder.clone(), round: self.round, granted, ..GiveSlice::default() };
        self.session.submit(Route::Shard(self.survey.shards[index]), give, self.deadline).await
    }
}
