//! Lets a running node start or stop hosting a member of a shard. The shard's leader tells the node when to do so.
//!
//! # Crash
//! To start hosting a shard, the node first adds the shard to its identity file. To stop hosting it, the node deletes
//! the shard's log and rows, and only then removes the shard from that file. So after a crash the file still lists the
//! shard, and a retry deletes the remaining data. Until that retry, a restart can start the member without its log or
//! its rows. This is harmless, because the member has already been removed from the shard's Raft group.

use std::io;
use std::sync::Arc;

use cairn_types::ShardId;

use super::identity::{HostedShard, IdentityRecord, write_identity};
use super::{Node, Shard};
use crate::raft::LogIdRecord;
use crate::service::{HostCall, ServiceError};
use crate::state::ShardState;

impl Node {
    /// Starts or stops hosting a member of a shard. A repeated call changes nothing. A delayed call to stop hosting is
    /// refused if the node has received a newer call to host the shard.
    pub(super) async fn set_host(&self, call: HostCall) -> Result<(), ServiceError> {
        let _changing = self.changing.lock().await;
        let identity = self.identity.lock().clone().ok_or(ServiceError::NotMember)?;
        if call.cluster != identity.cluster || call.recipient != identity.node {
            return Err(ServiceError::Foreign);
        }
        if self.quarantine.lock().is_some() {
            return Err(ServiceError::Quarantined);
        }
        if !self.has_begun() {
            return Err(ServiceError::NotStarted);
        }
        let hosted = identity.hosted(call.shard);
        let done = match (hosted, call.is_host) {
            (None, false) => return Ok(()),
            (Some(hosted), false) if hosted.since >= call.at => return Err(ServiceError::Invalid),
            (Some(_), false) => self.give_up_shard(identity, call.shard, call.at).await,
            (None, true) => self.take_on_shard(identity, call.shard, call.at).await,
            (Some(hosted), true) => self.note_since(identity, hosted.shard, hosted.since.max(call.at)).await.map(drop),
        };
        done.map_err(|error| {
            tracing::error!(shard = %call.shard, %error, "cannot add or remove this node's copy of a shard");
            ServiceError::Unknown
        })
    }

    async fn take_on_shard(
        &self,
        mut identity: IdentityRecord,
        shard: ShardId,
        since: Option<LogIdRecord>,
    ) -> io::Result<()> {
        let hosted = HostedShard { shard, since };
        identity.shards.push(hosted);
        self.set_identity(&identity).await?;
        let state = Arc::new(ShardState::open(self.state_parts(&identity, shard)).await?);
        let member = Shard::start(self, &identity, hosted, state).await?;
        self.shards.write().insert(shard, Arc::new(member));
        tracing::info!(%shard, "this node has become a member of a shard");
        Ok(())
    }

    /// Stops the member, and deletes its log and rows. Only the vote stays.
    async fn give_up_shard(&self, identity: IdentityRecord, shard: ShardId, at: Option<LogIdRecord>) -> io::Result<()> {
        // Store `since` before deleting anything: a restart never initialises a shard with a `since` as a new Raft
        // group, even if its log is gone.
        let mut identity = self.note_since(identity, shard, at).await?;
        let member = self.shards.write().remove(&shard);
        let state = match member {
            Some(member) => {
                member.stop().await;
                Arc::clone(&member.state)
            }
            None => Arc::new(ShardState::open(self.state_parts(&identity, shard)).await?),
        };
        self.receiving.lock().await.remove(&shard);
        self.log.forget(shard).await?;
        state.give_up().await?;
        self.failed.lock().remove(&shard);
        identity.shards.retain(|hosted| hosted.shard != shard);
        self.set_identity(&identity).await?;
        tracing::info!(%shard, "this node has left a shard and deleted its copy");
        Ok(())
    }

    /// Stores `since` for the shard in the identity file. `since` is the log position that the leader sent with its
    /// call. `set_host` compares it with later calls, to recognise outdated ones.
    async fn note_since(
        &self,
        mut identity: IdentityRecord,
        shard: ShardId,
        since: Option<LogIdRecord>,
    ) -> io::Result<IdentityRecord> {
        let hosted = identity.shards.iter_mut().find(|hosted| hosted.shard == shard);
        if let Some(hosted) = hosted.filter(|hosted| hosted.since != since) {
            hosted.since = since;
            self.set_identity(&identity).await?;
        }
        Ok(identity)
    }

    pub(super) async fn set_identity(&self, identity: &IdentityRecord) -> io::Result<()> {
        write_identity(&self.disk, identity).await?;
        *self.identity.lock() = Some(identity.clone());
        Ok(())
    }
}
