//! Reports the status of a node and its shards.

use std::collections::BTreeSet;
use std::fmt::Display;

use cairn_catalog::rows::DigestRow;
use cairn_runtime::gauges::Samples;
use cairn_runtime::limits::DURABLE_WAIT_MAX;
use cairn_types::{LogIndex, NodeId, ShardId};
use openraft::async_runtime::WatchReceiver;

use super::heartbeats::has_majority;
use super::{HostedShard, Node, Shard};
use crate::raft::{LogId, LogIdRecord, VoterSet};
use crate::service::{DigestAt, MemberStatus, NodeStatus, ShardCopy, ShardStatus};

impl Node {
    pub(super) fn present_status(&self) -> NodeStatus {
        let identity = self.identity.lock().clone().unwrap_or_default();
        NodeStatus {
            directory: self.path.get().cloned().unwrap_or_default(),
            copies: identity.shards.iter().filter_map(|hosted| self.copy_of(*hosted)).collect(),
            cluster: identity.cluster,
            node: identity.node,
            generation: identity.generation,
            is_started: *self.started.borrow() && !*self.is_leaving.borrow(),
            quarantine: self.quarantine.lock().clone().unwrap_or_default(),
            shards: self.all_shards().iter().map(|shard| shard.present_status()).chain(self.failed_shards()).collect(),
            hosted: identity.shards.iter().map(|hosted| hosted.shard).collect(),
            peers: self.directory.addresses().iter().map(ToString::to_string).collect(),
            given_up: identity.given_up,
            given_up_below: identity.given_up_below,
            is_full: self.space.is_used_up(),
            is_short: self.space.is_short(),
            is_log_slow: self.log.writes().is_slow(),
            is_log_stuck: self.log.writes().current_wait() >= DURABLE_WAIT_MAX,
            zone: self.settings.zone.clone(),
            is_rehearsal: self.settings.is_rehearsal,
            metadata_copies: self.settings.copies,
            rows_bytes: self.space.rows_bytes(),
            room_bytes: self.space.room_bytes(),
            release: self.settings.release.info(),
            directory_format: *self.directory_format.lock(),
            ..NodeStatus::default()
        }
    }

    /// Adds metrics to `samples`: how much of each limit this node uses, and the state of Raft in each of its shards.
    pub(super) fn read_gauges(&self, samples: &mut Samples) {
        self.leases.read_gauges(samples);
        samples.add("cairn_limit_capacity", &[("limit", &"metadata_log_bytes")], self.settings.log_bytes_before_flush);
        samples.add("cairn_limit_used", &[("limit", &"metadata_log_bytes")], self.log.bytes());
        let status = self.present_status();
        samples.add("cairn_metadata_device_full", &[("node", &status.node.0)], u64::from(status.is_short));
        for shard in status.shards.iter().filter(|shard| shard.failure.is_empty()) {
            let labels: [(_, &dyn Display); 2] = [("shard", &shard.shard.0), ("node", &status.node.0)];
            samples.add("cairn_raft_is_leader", &labels, u64::from(shard.leader == Some(status.node)));
            samples.add("cairn_raft_term", &labels, shard.term);
            // After a restore from a backup, the log index is so large that a float cannot show an increase by 1. So
            // report only its low bits.
            samples.add("cairn_raft_applied_entries_total", &labels, shard.applied.0 % (1 << f64::MANTISSA_DIGITS));
            samples.add("cairn_raft_unapplied_entries", &labels, shard.last.0.saturating_sub(shard.applied.0));
            samples.add("cairn_raft_log_entries", &labels, shard.last.0.saturating_sub(shard.purged.0));
        }
    }

    /// Describes this node's copy of a shard. Returns `None` if the node is still copying the shard.
    fn copy_of(&self, hosted: HostedShard) -> Option<ShardCopy> {
        let last = self.log.shard(hosted.shard).last();
        // The log of a quarantined node may be damaged, and then says nothing about the rows.
        if !hosted.is_copied(last) && self.quarantine.lock().is_none() {
            return None;
        }
        let sets = match self.shard(hosted.shard) {
            Some(shard) => shard.membership().get_joint_config().clone(),
            None => self.voters_at_start.lock().get(&hosted.shard).cloned().unwrap_or_default(),
        };
        let voters = sets.into_iter().map(|set| VoterSet { nodes: set.into_iter().collect() }).collect();
        Some(ShardCopy { shard: hosted.shard, last: last.map(LogIdRecord::of), voters, ..ShardCopy::default() })
    }

    fn failed_shards(&self) -> Vec<ShardStatus> {
        let status = |(shard, failure): (&ShardId, &String)| ShardStatus {
            shard: *shard,
            failure: failure.clone(),
            ..ShardStatus::default()
        };
        self.failed.lock().iter().map(status).collect()
    }
}

impl Shard {
    fn present_status(&self) -> ShardStatus {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let last = metrics.last_log_index.unwrap_or_default();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<NodeId> = membership.voter_ids().collect();
        let is_only_voter = voters.iter().eq([&self.node()]);
        let member = |node: NodeId| {
            let progress = metrics.replication.as_ref().and_then(|all| all.get(&node));
            let matched = progress.and_then(|matched| matched.as_ref()).map(LogId::index).unwrap_or_default();
            let is_known = metrics.replication.is_some();
            let lag = if is_known { last.saturating_sub(matched) } else { 0 };
            let is_in_step = is_known && is_only_voter && self.learners.is_in_step(node);
            MemberStatus { node, is_voter: voters.contains(&node), matched: LogIndex(matched), lag, is_in_step }
        };
        let DigestRow { index: digest_index, digest } = self.state.progress().digest;
        let is_stalled = self.state.is_stalled(self.clock().now());
        ShardStatus {
            shard: self.id,
            committed: index(metrics.local_committed),
            has_majority: has_majority(&self.raft),
            is_cut_off: self.heartbeats.is_cut_off(),
            leader: metrics.current_leader,
            term: metrics.current_term,
            last: LogIndex(last),
            applied: index(self.state.applied()),
            flushed: index(self.state.flushed()),
            purged: index(self.log.purged()),
            members: membership.nodes().map(|(node, _)| member(*node)).collect(),
            read_rounds: self.read_rounds(),
            digests: self.state.digests(),
            last_digest: DigestAt { index: digest_index, digest },
            is_joint: membership.get_joint_config().len() > 1,
            is_behind: is_stalled || !self.has_caught_up(),
            is_stalled,
            ..ShardStatus::default()
        }
    }
}

fn index(id: Option<LogId>) -> LogIndex {
    LogIndex(id.map(|id| id.index()).unwrap_or_default())
}
