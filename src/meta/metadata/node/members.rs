//! Changes the members of a shard; runs on the shard's leader.
//!
//! # Invariants
//! Only a member that is up to date becomes a voter. The voters change, and the leadership moves, only onto members
//! that have just answered this leader: the caller's picture may be seconds old. A node deletes its copy of a shard
//! only after its removal from the shard is committed.

use std::collections::BTreeSet;

use cairn_runtime::Instant;
use cairn_types::NodeId;
use cairn_types::planted::Bug;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, EmptyNode};

use super::{Node, Shard};
use crate::limits::{HELLO_TIMEOUT, VOTER_LAG_MAX};
use crate::raft::{LogId, LogIdRecord, Membership, RaftTypes};
use crate::root::of_host;
use crate::service::{HostCall, MemberChange, ServiceError, VoterChange};

type ChangeError = RaftError<RaftTypes, ClientWriteError<RaftTypes>>;

impl Shard {
    /// Changes the members. Fails with [`ServiceError::Busy`] if the change is not possible now. The caller should then
    /// read the current members again before it retries.
    pub(super) async fn change_members(
        &self,
        node: &Node,
        change: MemberChange,
        deadline: Instant,
    ) -> Result<(), ServiceError> {
        if !self.is_leader() {
            return Err(ServiceError::NotLeader { hint: self.leader() });
        }
        let work = async {
            match change {
                MemberChange::Add(member) => self.add(node, member).await,
                MemberChange::Remove(member) => self.remove(node, member).await,
                MemberChange::SetVoters(change) => self.set_voters(node, change).await,
                // Adding an empty set of voters makes openraft finish the membership change that is already in
                // progress.
                MemberChange::FinishChange => self.change(node, ChangeMembers::AddVoterIds(BTreeSet::new())).await,
                MemberChange::Lead(member) => self.pass_lead(node, member).await,
            }
        };
        self.clock().until(deadline, work).await.unwrap_or(Err(ServiceError::Unknown))
    }

    /// Adds a learner: a member that receives the log but does not vote. Does not wait until the learner is up to date.
    async fn add(&self, node: &Node, member: NodeId) -> Result<(), ServiceError> {
        // Give the node the id of the last applied entry. That entry is committed, so every later leader has it too.
        let at = self.state.progress().applied.map(LogIdRecord::of);
        self.tell_host(node, member, Hosting::TakeOn(at)).await?;
        if self.membership().get_node(&member).is_some() {
            return Ok(());
        }
        let added = self.raft.add_learner(member, EmptyNode {}, false).await;
        added.map(|_| ()).map_err(|error| change_error(&error))
    }

    /// Removes a learner from the shard. If `member` was already removed, tells its node to delete its copy of the
    /// shard.
    async fn remove(&self, node: &Node, member: NodeId) -> Result<(), ServiceError> {
        let membership = self.membership();
        if membership.voter_ids().any(|voter| voter == member) {
            return Err(ServiceError::Invalid);
        }
        if membership.get_node(&member).is_some() {
            return self.change(node, ChangeMembers::RemoveNodes([member].into())).await;
        }
        // Use the applied membership, which is committed. A newer membership could still be lost if this leader fails.
        let applied = self.state.progress().membership;
        if applied.membership().get_node(&member).is_some() {
            return Err(ServiceError::Busy);
        }
        let at = applied.log_id().map(LogIdRecord::of);
        let told = self.tell_host(node, member, Hosting::GiveUp(at)).await;
        if matches!(told, Err(ServiceError::Invalid)) {
            // The node refused the call as outdated, because it has already stored this log id or a later one. Either
            // it crashed while deleting its copy of the shard, or it began to host the shard but was never added as a
            // member. Commit the unchanged membership again, so that the next call has a later log id.
            self.change(node, ChangeMembers::RemoveNodes([member].into())).await?;
            return Err(ServiceError::Busy);
        }
        told
    }

    /// Replaces the voters `change.from` by `change.to`. Fails with `Busy` if the current voters differ from
    /// `change.from`, if a new voter is not up to date yet, or if `change.to` has no working majority.
    async fn set_voters(&self, node: &Node, change: VoterChange) -> Result<(), ServiceError> {
        let from: BTreeSet<NodeId> = change.from.into_iter().collect();
        let to: BTreeSet<NodeId> = change.to.into_iter().collect();
        if !Bug::SilentVotersTrusted.is_planted() && !self.has_ready_majority(node, &to).await {
            return Err(ServiceError::Busy);
        }
        // Two voters shrink to one only while both work. Raft would let the remaining voter commit that change alone.
        if from.len() == 2 && to.len() == 1 && !self.has_ready_majority(node, &from).await {
            return Err(ServiceError::Busy);
        }
        let present = self.membership();
        if present.get_joint_config()[..] != [from.clone()] || !to.difference(&from).all(|new| self.is_up_to_date(*new))
        {
            return Err(ServiceError::Busy);
        }
        // A leader that removed itself would leave the shard leaderless until the next election.
        if !to.contains(&self.node()) {
            return Err(ServiceError::Invalid);
        }
        self.change(node, ChangeMembers::ReplaceAllVoters(to)).await
    }

    /// Hands the leadership to `member`. Fails with `Busy` unless that member is ready: a leader that has begun to hand
    /// over accepts no commands until the next election.
    async fn pass_lead(&self, node: &Node, member: NodeId) -> Result<(), ServiceError> {
        if !self.is_ready(node, member).await {
            return Err(ServiceError::Busy);
        }
        self.raft.trigger().transfer_leader(member).await.map_err(|_| ServiceError::Unreachable)
    }

    /// Asks all `voters` at once. Returns `true` as soon as a majority of them is ready.
    async fn has_ready_majority(&self, node: &Node, voters: &BTreeSet<NodeId>) -> bool {
        let mut answers: FuturesUnordered<_> = voters.iter().map(|voter| self.is_ready(node, *voter)).collect();
        let mut ready = 0;
        while let Some(is_ready) = answers.next().await {
            ready += usize::from(is_ready);
            if 2 * ready > voters.len() {
                return true;
            }
        }
        false
    }

    /// Calls the node of `member`. Returns whether the member works and is up to date.
    async fn is_ready(&self, node: &Node, member: NodeId) -> bool {
        if member == self.node() {
            return true;
        }
        let Some(service) = node.directory.get(member) else { return false };
        let deadline = self.clock().now() + HELLO_TIMEOUT;
        let answer = self.clock().until(deadline, service.status(deadline)).await;
        let status = of_host(member, answer.unwrap_or(Err(ServiceError::Unknown)));
        status.is_some_and(|status| status.is_started && status.has_working_member(self.id))
            && self.is_up_to_date(member)
    }

    fn is_up_to_date(&self, member: NodeId) -> bool {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let last = metrics.last_log_index.unwrap_or_default();
        let progress = metrics.replication.as_ref().and_then(|all| all.get(&member));
        let matched = progress.and_then(|matched| matched.as_ref()).map(LogId::index);
        matched.is_some_and(|matched| last.saturating_sub(matched) <= VOTER_LAG_MAX)
    }

    /// Commits a membership change, then notifies the removed nodes. A node that misses the message is told again when
    /// the leader of the root shard notices that the node still has a copy of the shard.
    async fn change(&self, node: &Node, change: ChangeMembers<NodeId, EmptyNode>) -> Result<(), ServiceError> {
        let before = self.membership();
        // A voter that leaves a single voter behind stays as a learner, so that the shard keeps its second copy.
        let keeps_copy = match &change {
            ChangeMembers::ReplaceAllVoters(voters) => voters.len() == 1,
            _ => before.get_joint_config().last().is_some_and(|voters| voters.len() == 1),
        };
        let changed = self.raft.change_membership(change, keeps_copy).await.map_err(|error| change_error(&error))?;
        let after = changed.membership.unwrap_or_else(|| before.clone());
        let at = Some(LogIdRecord::of(changed.log_id));
        let removed = before.nodes().map(|(member, _)| *member).filter(|member| after.get_node(member).is_none());
        let told = removed.map(|member| async move {
            if let Err(error) = self.tell_host(node, member, Hosting::GiveUp(at)).await {
                tracing::debug!(shard = %self.id, %member, %error, "a removed member does not know of its removal yet");
            }
        });
        futures::future::join_all(told).await;
        Ok(())
    }

    async fn tell_host(&self, node: &Node, member: NodeId, hosting: Hosting) -> Result<(), ServiceError> {
        let (is_host, at) = match hosting {
            Hosting::TakeOn(at) => (true, at),
            Hosting::GiveUp(at) => (false, at),
        };
        let cluster = self.state.parts.cluster;
        let call = HostCall { cluster, recipient: member, shard: self.id, is_host, at, ..HostCall::default() };
        let service = node.directory.get(member).ok_or(ServiceError::Unreachable)?;
        let deadline = self.clock().now() + HELLO_TIMEOUT;
        self.clock().until(deadline, service.host(call, deadline)).await.unwrap_or(Err(ServiceError::Unknown))
    }

    pub(super) fn membership(&self) -> Membership {
        self.raft.server_metrics().borrow_watched().membership_config.membership().clone()
    }
}

/// Tells a node to start or stop hosting a shard. The log id lets the node recognise an outdated call.
#[derive(Clone, Copy)]
enum Hosting {
    TakeOn(Option<LogIdRecord>),
    GiveUp(Option<LogIdRecord>),
}

fn change_error(error: &ChangeError) -> ServiceError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => {
            ServiceError::NotLeader { hint: forward.leader_id }
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            error @ (ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_)),
        )) => {
            tracing::debug!(%error, "the members of a shard cannot be changed now");
            ServiceError::Busy
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            tracing::warn!(%error, "a change of a shard's members is invalid; the next check plans a new one");
            ServiceError::Busy
        }
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_) | ClientWriteError::PreconditionFailed(_))
        | RaftError::Fatal(_) => ServiceError::Unknown,
    }
}
