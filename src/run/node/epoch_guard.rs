//! When a placement group changes, another storage node may tell this node's disks the group's new epoch (version
//! number). This module refuses such a call if the epoch is higher than the one in the cluster map.
//!
//! A disk refuses writes with an epoch below the highest one that it has seen, and it never forgets that epoch. Without
//! this check, a thief with the certificate of a storage node could send one huge epoch, and so stop all writes for
//! ever.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_metadata::MetadataClient;
use cairn_placement::ClusterMap;
use cairn_rpc::{Caller, Failure, Handler, Message};
use cairn_runtime::Instant;
use cairn_storage::StorageHandler;
use cairn_types::{Epoch, ErrorKind, GroupId};
use parking_lot::Mutex;

/// Checks the calls that raise epochs, and passes calls on to the storage service.
pub(super) struct EpochGuard {
    storage: Arc<StorageHandler>,
    client: MetadataClient,
    /// The most recently read map. Epochs never decrease, so an outdated map cannot allow an epoch that is too high.
    map: Mutex<Option<ClusterMap>>,
}

impl EpochGuard {
    pub(super) fn new(storage: Arc<StorageHandler>, client: MetadataClient) -> Self {
        Self { storage, client, map: Mutex::default() }
    }

    /// Returns whether the cluster map has reached these epochs. Asks the root shard only if the cached map is too old
    /// to confirm this.
    async fn are_reached(&self, epochs: &BTreeMap<GroupId, Epoch>, deadline: Instant) -> Result<bool, Failure> {
        let has_reached = |map: &ClusterMap| {
            epochs.iter().all(|(group, epoch)| map.group(*group).is_some_and(|group| *epoch <= group.epoch))
        };
        if self.map.lock().as_ref().is_some_and(has_reached) {
            return Ok(true);
        }
        let read = self.client.cluster_map(deadline).await;
        let read = read.map_err(|error| Failure::plain(ErrorKind::Busy, error.to_string()))?;
        let mut cached = self.map.lock();
        *cached = read.map(|(_, map)| map);
        Ok(cached.as_ref().is_some_and(has_reached))
    }
}

#[async_trait]
impl Handler for EpochGuard {
    async fn handle(
        &self,
        caller: &Caller,
        method: &str,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, Failure> {
        if let Some(epochs) = StorageHandler::epochs_raised_by(method, &message)? {
            caller.require(self.are_reached(&epochs, deadline).await?, "raise an epoch beyond the cluster map")?;
        }
        self.storage.handle(caller, method, message, deadline).await
    }
}
