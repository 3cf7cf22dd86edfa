//! Sends or drops the changes that a write-back holds, on the operator's order.

use bytes::Bytes;
use cairn_catalog::command::AdvanceReader;
use cairn_catalog::query::ListSetAside;
use cairn_catalog::rows::{SetAsideReason, SetAsideRow};
use cairn_runtime::boxed;
use cairn_types::{BucketId, UnixMillis};

use super::count::HeldOrder;
use super::held_because;
use super::store::CountStore;
use crate::Replication;
use crate::limits::BATCH_CHANGES_MAX;
use crate::site::SiteError;

/// Applies `order` to the held changes of all write-back rules of a bucket, and returns the number of these changes.
/// A later change is judged anew. A repeat completes a call that has failed.
#[boxed]
pub async fn settle_held(replication: &Replication, bucket: BucketId, order: HeldOrder) -> Result<u64, SiteError> {
    let bucket = replication.bucket_by_id(bucket).await?.ok_or(SiteError::SourceChanged)?;
    let mut changes = 0;
    for route in bucket.routes.iter().filter(|route| route.write_back.is_some()) {
        let store = CountStore { replication, bucket: &bucket, route };
        let now = replication.context.clock.wall();
        store.change(&|count| count.obey(order, now)).await?;
        changes += wake_held(store).await?;
    }
    Ok(changes)
}

/// Ends the pauses of the held changes, which can last five minutes. Their next delivery finds the order.
async fn wake_held(CountStore { replication, bucket, route }: CountStore<'_>) -> Result<u64, SiteError> {
    let client = replication.metadata();
    let bucket = bucket.view.id;
    let mut woken = 0;
    for shard in client.shards_of_bucket(bucket, replication.deadline()).await? {
        let mut next = Some(Bytes::new());
        while let Some(after) = next {
            let query = ListSetAside { bucket, reader: route.reader, after, max: BATCH_CHANGES_MAX as u32 };
            let page = client.set_aside(shard, query, replication.deadline()).await?;
            next = page.next;
            let mut set_aside = page.changes;
            set_aside.retain(|change| held_because(&change.row).is_some());
            for change in &mut set_aside {
                let reason = SetAsideReason::Slow;
                change.row = SetAsideRow { reason, attempts: 0, next_try: UnixMillis::default(), ..change.row.clone() };
            }
            if !set_aside.is_empty() {
                woken += set_aside.len() as u64;
                let command = AdvanceReader { bucket, reader: route.reader, set_aside, ..AdvanceReader::default() };
                client.advance_reader(shard, command, replication.deadline()).await?;
            }
        }
    }
    Ok(woken)
}
