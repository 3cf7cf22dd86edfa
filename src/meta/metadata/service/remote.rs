//! Client of a metadata node in another process.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::Command;
use cairn_catalog::query::Query;
use cairn_catalog::reply::Reply;
use cairn_rpc::{CallError, Message, Method, Peer, Transport};
use cairn_runtime::Instant;
use cairn_types::record::{Field, Record, Writer};
use cairn_types::{LogIndex, ShardId};

use super::calls::OldestReads;
use super::{
    Answered, ChangeMembersCall, ExportAnswer, ExportCall, Health, HelloAnswer, HelloCall, HostCall, JoinClusterAnswer,
    JoinClusterCall, MetadataService, NodeStatus, RenewAnswer, RenewCall, ReportAnswer, ReportCall, ServiceError,
    SnapshotAnswer, SnapshotCall, TransferCall,
};
use crate::raft::{AppendAnswer, AppendCall, VoteAnswer, VoteCall};

/// Calls a node through a transport.
pub struct RemoteMetadata {
    transport: Arc<dyn Transport>,
    peer: Peer,
}

impl RemoteMetadata {
    pub fn new(transport: Arc<dyn Transport>, peer: Peer) -> Self {
        Self { transport, peer }
    }

    /// Returns the node's status. Unlike with [`MetadataService::status`], the error includes a human-readable reason.
    pub async fn probe(&self, deadline: Instant) -> Result<NodeStatus, CallError> {
        let answer = self.transport.call(&self.peer, "metadata/status", Message::default(), deadline).await?;
        NodeStatus::decode(answer.head)
            .map_err(|error| CallError::Lost { peer: self.peer.address.clone(), reason: error.to_string() })
    }

    async fn call<A: Record>(&self, method: Method, head: Bytes, deadline: Instant) -> Result<A, ServiceError> {
        decode(self.transport.call(&self.peer, method, Message::of(head), deadline).await?)
    }

    async fn call_frequent<A: Record>(
        &self,
        method: Method,
        head: Bytes,
        deadline: Instant,
    ) -> Result<A, ServiceError> {
        decode(self.transport.call_frequent(&self.peer, method, Message::of(head), deadline).await?)
    }
}

fn decode<A: Record>(answer: Message) -> Result<A, ServiceError> {
    // The call happened, but its answer cannot be read: the outcome is unknown.
    A::decode(answer.head).map_err(|_| ServiceError::Unknown)
}

/// Returns whether a query is one of the lookups that requests make all the time. Frequent calls share one stream, on
/// which a page of megabytes would delay all later answers.
fn finds_one_row(query: &Query) -> bool {
    matches!(
        query,
        Query::LookupVersion(_)
            | Query::RunBlobs(_)
            | Query::GetUpload(_)
            | Query::FindBucket(_)
            | Query::FindAccessKey(_)
            | Query::FindAccount(_)
            | Query::FindUser(_)
            | Query::FindSlice(_)
            | Query::BucketUsage(_)
            | Query::Session(_)
            | Query::Format
            | Query::Shard
    )
}

/// Returns whether processes send a query every few seconds, even in an idle cluster. On the shared stream, the queries
/// of one wake-up travel together. The maps, the counts of groups and the documents of regions stay off that
/// stream, because they can have megabytes.
fn is_polled(query: &Query) -> bool {
    matches!(
        query,
        Query::Cluster
            | Query::Members
            | Query::Roster
            | Query::Replicators
            | Query::OpenSessions
            | Query::JobOrders
            | Query::RateLimits(_)
    )
}

/// Encodes a call with a shard and one more field. The field is written from a reference, so that a shared command need
/// not be cloned.
fn shard_call(shard: ShardId, write: impl FnOnce(&mut Writer)) -> Bytes {
    let mut out = Writer::with_capacity(512);
    if !shard.is_absent() {
        shard.write(1, &mut out);
    }
    write(&mut out);
    out.into_bytes()
}

#[async_trait]
impl MetadataService for RemoteMetadata {
    async fn submit(&self, shard: ShardId, command: Arc<Command>, deadline: Instant) -> Result<Reply, ServiceError> {
        let head = shard_call(shard, |out| command.write(2, out));
        self.call_frequent("metadata/submit", head, deadline).await
    }

    async fn query(&self, shard: ShardId, query: Arc<Query>, deadline: Instant) -> Result<Answered, ServiceError> {
        let head = shard_call(shard, |out| query.write(2, out));
        if finds_one_row(&query) || is_polled(&query) {
            self.call_frequent("metadata/query", head, deadline).await
        } else {
            self.call("metadata/query", head, deadline).await
        }
    }

    async fn renew(&self, call: RenewCall, deadline: Instant) -> Result<RenewAnswer, ServiceError> {
        self.call_frequent("metadata/renew", call.encode(), deadline).await
    }

    async fn oldest_reads(&self, deadline: Instant) -> Result<BTreeMap<ShardId, LogIndex>, ServiceError> {
        let answer: OldestReads = self.call("metadata/oldest-reads", Bytes::new(), deadline).await?;
        Ok(answer.reads)
    }

    async fn report(&self, call: ReportCall, deadline: Instant) -> Result<ReportAnswer, ServiceError> {
        self.call_frequent("metadata/report", call.encode(), deadline).await
    }

    async fn health(&self, deadline: Instant) -> Result<Health, ServiceError> {
        self.call("metadata/health", Bytes::new(), deadline).await
    }

    async fn status(&self, deadline: Instant) -> Result<NodeStatus, ServiceError> {
        self.call("metadata/status", Bytes::new(), deadline).await
    }

    async fn hello(&self, call: HelloCall, deadline: Instant) -> Result<HelloAnswer, ServiceError> {
        self.call("metadata/hello", call.encode(), deadline).await
    }

    async fn join(&self, call: JoinClusterCall, deadline: Instant) -> Result<JoinClusterAnswer, ServiceError> {
        self.call("metadata/join", call.encode(), deadline).await
    }

    async fn host(&self, call: HostCall, deadline: Instant) -> Result<(), ServiceError> {
        self.call("metadata/host", call.encode(), deadline).await
    }

    async fn change_members(&self, call: ChangeMembersCall, deadline: Instant) -> Result<(), ServiceError> {
        self.call("metadata/change-members", call.encode(), deadline).await
    }

    async fn append(&self, call: AppendCall, deadline: Instant) -> Result<AppendAnswer, ServiceError> {
        self.call_frequent("metadata/append", call.encode(), deadline).await
    }

    async fn vote(&self, call: VoteCall, deadline: Instant) -> Result<VoteAnswer, ServiceError> {
        self.call("metadata/vote", call.encode(), deadline).await
    }

    async fn pre_vote(&self, call: VoteCall, deadline: Instant) -> Result<VoteAnswer, ServiceError> {
        self.call("metadata/pre-vote", call.encode(), deadline).await
    }

    async fn snapshot(&self, call: SnapshotCall, deadline: Instant) -> Result<SnapshotAnswer, ServiceError> {
        self.call("metadata/snapshot", call.encode(), deadline).await
    }

    async fn export(&self, call: ExportCall, deadline: Instant) -> Result<ExportAnswer, ServiceError> {
        self.call("metadata/export", call.encode(), deadline).await
    }

    async fn transfer(&self, call: TransferCall, deadline: Instant) -> Result<(), ServiceError> {
        self.call("metadata/transfer", call.encode(), deadline).await
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::{GroupCounts, ListObjects, LookupVersion, Query, WalkVersions};

    use super::{finds_one_row, is_polled};

    #[test]
    fn polls_share_the_stream_unless_their_answers_can_be_large() {
        assert!([Query::Cluster, Query::Roster, Query::Members, Query::JobOrders].iter().all(is_polled));
        let large = [Query::Maps, Query::GroupCounts(GroupCounts::default()), Query::FindRegionDocument(String::new())];
        assert!(!large.iter().any(is_polled));
    }

    #[test]
    fn a_page_stays_off_the_stream_that_lookups_share() {
        assert!(finds_one_row(&Query::LookupVersion(LookupVersion::default())));
        assert!(!finds_one_row(&Query::ListObjects(ListObjects::default())));
        assert!(!finds_one_row(&Query::WalkVersions(WalkVersions::default())));
    }
}
