//! Lets the tasks of one process deliver the logs of a bucket one after the other.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_types::BucketId;
use tokio::sync::{Mutex, OwnedMutexGuard};

#[derive(Default)]
pub(crate) struct Turns(parking_lot::Mutex<BTreeMap<BucketId, Arc<Mutex<()>>>>);

impl Turns {
    pub(crate) async fn take(&self, bucket: BucketId) -> OwnedMutexGuard<()> {
        self.lock_of(bucket).lock_owned().await
    }

    fn lock_of(&self, bucket: BucketId) -> Arc<Mutex<()>> {
        let mut locks = self.0.lock();
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        Arc::clone(locks.entry(bucket).or_default())
    }
}
