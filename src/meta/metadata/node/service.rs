//! Implements the metadata service. Callers in this process use it directly, and other processes call it through
//! `MetadataHandler`.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_catalog::command::Command;
use cairn_catalog::query::Query;
use cairn_catalog::reply::Reply;
use cairn_runtime::trace::Span;
use cairn_runtime::{Instant, OnExit};
use cairn_types::{LogIndex, ShardId};

use super::{Node, Shard};
use crate::raft::{AppendAnswer, AppendCall, VoteAnswer, VoteCall};
use crate::service::{
    Answered, ChangeMembersCall, ExportAnswer, ExportCall, Health, HelloAnswer, HelloCall, HostCall, JoinClusterAnswer,
    JoinClusterCall, MetadataService, NodeStatus, RenewAnswer, RenewCall, ReportAnswer, ReportCall, ServiceError,
    SnapshotAnswer, SnapshotCall, TransferCall,
};

impl Node {
    /// Returns the running member of a shard, or the reason why there is none.
    pub(super) fn running(&self, shard: ShardId) -> Result<Arc<Shard>, ServiceError> {
        if self.quarantine.lock().is_some() {
            return Err(ServiceError::Quarantined);
        }
        if let Some(shard) = self.shard(shard) {
            return Ok(shard);
        }
        if self.failed.lock().contains_key(&shard) {
            return Err(ServiceError::Quarantined);
        }
        let hosts = |identity: &super::IdentityRecord| identity.shards.iter().any(|hosted| hosted.shard == shard);
        let is_host = self.identity.lock().as_ref().is_some_and(hosts);
        Err(if is_host { ServiceError::NotStarted } else { ServiceError::NotMember })
    }
}

#[async_trait]
impl MetadataService for Node {
    async fn submit(&self, shard: ShardId, command: Arc<Command>, deadline: Instant) -> Result<Reply, ServiceError> {
        let span = Span::step("commit command").with_number("cairn.shard", shard.0);
        self.check_knows_rehearsals(&command)?;
        span.run(self.running(shard)?.submit(self, &command, deadline)).await
    }

    async fn query(&self, shard: ShardId, query: Arc<Query>, deadline: Instant) -> Result<Answered, ServiceError> {
        let span = Span::step("answer query").with_number("cairn.shard", shard.0);
        span.run(self.running(shard)?.query(query, deadline)).await.map(|answered| self.with_rehearsal_mark(answered))
    }

    async fn renew(&self, mut call: RenewCall, deadline: Instant) -> Result<RenewAnswer, ServiceError> {
        let root = self.running(ShardId::ROOT)?;
        let (session, demand) = (call.session, call.demand.take());
        let is_open = self.leases.renew(&root, &self.context.clock, call, deadline).await?;
        let share = |demand| self.leases.demands.lock().report(session, demand, self.context.clock.now());
        Ok(RenewAnswer { is_open, shares: demand.filter(|_| is_open).map(share) })
    }

    async fn oldest_reads(&self, deadline: Instant) -> Result<BTreeMap<ShardId, LogIndex>, ServiceError> {
        let root = self.running(ShardId::ROOT)?;
        root.linearize(deadline).await?;
        self.leases.oldest_reads(root.led_term(), self.context.clock.now())
    }

    async fn report(&self, call: ReportCall, deadline: Instant) -> Result<ReportAnswer, ServiceError> {
        // A node that has lost the leadership without noticing must refuse the report. Otherwise the new leader would
        // not get the report, and would count the disks as missing.
        self.running(ShardId::ROOT)?.confirm_lead(deadline).await?;
        self.health.take_report(call)
    }

    async fn health(&self, deadline: Instant) -> Result<Health, ServiceError> {
        self.running(ShardId::ROOT)?.confirm_lead(deadline).await?;
        self.health.health()
    }

    async fn status(&self, _: Instant) -> Result<NodeStatus, ServiceError> {
        Ok(self.present_status())
    }

    async fn hello(&self, call: HelloCall, _: Instant) -> Result<HelloAnswer, ServiceError> {
        self.record_hello(call).await
    }

    async fn join(&self, call: JoinClusterCall, _: Instant) -> Result<JoinClusterAnswer, ServiceError> {
        self.join_cluster(call).await
    }

    async fn host(&self, call: HostCall, _: Instant) -> Result<(), ServiceError> {
        // Run the change in one of this node's tasks. Otherwise a caller in the same process could cancel it halfway,
        // and the new member's tasks would belong to the caller's node.
        let node = self.me();
        let change =
            self.context.tasks.spawn("member of a shard", OnExit::Ignore, async move { node.set_host(call).await });
        change.await.unwrap_or(Err(ServiceError::Unknown))
    }

    async fn change_members(&self, call: ChangeMembersCall, deadline: Instant) -> Result<(), ServiceError> {
        let shard = self.running(call.shard)?;
        shard.change_members(self, call.change, deadline).await
    }

    async fn append(&self, call: AppendCall, deadline: Instant) -> Result<AppendAnswer, ServiceError> {
        self.take_append(call, deadline).await
    }

    async fn vote(&self, call: VoteCall, deadline: Instant) -> Result<VoteAnswer, ServiceError> {
        self.take_vote(call, deadline).await
    }

    async fn pre_vote(&self, call: VoteCall, _: Instant) -> Result<VoteAnswer, ServiceError> {
        self.take_pre_vote(call).await
    }

    async fn snapshot(&self, call: SnapshotCall, _: Instant) -> Result<SnapshotAnswer, ServiceError> {
        self.take_snapshot(call).await
    }

    async fn export(&self, call: ExportCall, deadline: Instant) -> Result<ExportAnswer, ServiceError> {
        self.exports.step(self.running(call.shard)?.as_ref(), call, deadline).await
    }

    async fn transfer(&self, call: TransferCall, _: Instant) -> Result<(), ServiceError> {
        self.take_transfer(call).await
    }
}
