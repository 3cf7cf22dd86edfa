//! Lets a metadata node join a cluster, records the starts of its peers, and quarantines the node.
//!
//! Each start of a node has a higher *generation* number than the one before. A peer that announces an old generation
//! is running on an old copy of its directory, and so might have forgotten votes and log entries.

use std::sync::Arc;

use cairn_catalog::format::Release;
use cairn_runtime::OnExit;
use cairn_runtime::kv::Kv;
use cairn_types::ShardId;

use super::identity::{HostedShard, IdentityRecord, write_identity};
use super::{Node, start};
use crate::log::GenerationRecord;
use crate::service::{HelloAnswer, HelloCall, JoinClusterAnswer, JoinClusterCall, ServiceError};
use crate::state::StateParts;

impl Node {
    /// Durably stores the identity assigned by the call, and starts the node. A repeated call gets the same answer. A
    /// node that already has another identity refuses.
    pub(super) async fn join_cluster(&self, call: JoinClusterCall) -> Result<JoinClusterAnswer, ServiceError> {
        let changing = self.changing.lock().await;
        let known = self.identity.lock().clone();
        if let Some(known) = known {
            let is_same = known.cluster == call.cluster && known.node == call.node;
            let answer = JoinClusterAnswer { generation: known.generation, ..JoinClusterAnswer::default() };
            return if is_same { Ok(answer) } else { Err(ServiceError::Foreign) };
        }
        // A founder (one of the first voters of the cluster) must be given both the shards and the list of founders;
        // any other node must be given neither. A node with shards but without founders would wait forever for a
        // leader.
        let is_founder = call.founders.contains(&call.node);
        if call.node.0 == 0 || is_founder == call.shards.is_empty() || is_founder == call.founders.is_empty() {
            return Err(ServiceError::Invalid);
        }
        let identity = IdentityRecord {
            cluster: call.cluster,
            node: call.node,
            shards: call.shards.into_iter().map(|shard| HostedShard { shard, since: None }).collect(),
            founders: call.founders,
            given_up_below: call.given_up_below,
            ..IdentityRecord::default()
        };
        if let Err(error) = write_identity(&self.disk, &identity).await {
            tracing::error!(%error, "the identity file of the metadata directory could not be written");
            return Err(ServiceError::Unknown);
        }
        *self.identity.lock() = Some(identity.clone());
        drop(changing);
        self.directory.put(identity.node, self.me());
        self.context.tasks.spawn("metadata start", OnExit::Ignore, start::start(self.me()));
        Ok(JoinClusterAnswer { generation: identity.generation, ..JoinClusterAnswer::default() })
    }

    /// Durably records that a peer has started with a new generation. Refuses the peer if this node already knows of a
    /// later start, of a different start with the same generation, or of a later renewal. Also refuses a peer that was
    /// *given up* (declared lost for good), because several such members could return together and elect a second
    /// leader.
    pub(super) async fn record_hello(&self, call: HelloCall) -> Result<HelloAnswer, ServiceError> {
        if call.is_rehearsal != self.settings.is_rehearsal {
            return Err(ServiceError::Foreign);
        }
        // Renewals are frequent, so they must not queue behind a slow sync. Their sender ignores the answer.
        if call.renewals > call.renewals_at_start && self.log.note_renewal(GenerationRecord::from(&call)) {
            return Ok(HelloAnswer::default());
        }
        let _changing = self.changing.lock().await;
        let identity = self.identity.lock().clone().ok_or(ServiceError::NotMember)?;
        if self.quarantine.lock().is_some() {
            return Err(ServiceError::Quarantined);
        }
        if call.cluster != identity.cluster {
            return Err(ServiceError::Foreign);
        }
        if identity.has_given_up(call.node) {
            return Err(ServiceError::StaleGeneration);
        }
        let known = self.log.generation(call.node).unwrap_or_default();
        if known.refutes(call.generation, &call.start, call.renewals_at_start) {
            return Err(ServiceError::StaleGeneration);
        }
        // A repeated call is recorded again: the first write might have failed, or might not be durable yet.
        let start = GenerationRecord { renewals: call.renewals.max(known.renewals), ..GenerationRecord::from(&call) };
        self.log.record_generation(start).await.map_err(|_| ServiceError::Unknown)?;
        Ok(HelloAnswer { node: identity.node, generation: identity.generation, ..HelloAnswer::default() })
    }

    /// Quarantines the node for good: it neither votes nor answers, even after a restart.
    pub(super) async fn quarantine_for(&self, reason: &str) {
        tracing::error!(reason, "the metadata node is quarantined");
        *self.quarantine.lock() = Some(reason.to_owned());
        self.stop_shards().await;
        let _changing = self.changing.lock().await;
        let identity = {
            let mut identity = self.identity.lock();
            if let Some(identity) = identity.as_mut() {
                identity.quarantine = reason.to_owned();
            }
            identity.clone()
        };
        if let Some(identity) = identity
            && let Err(error) = write_identity(&self.disk, &identity).await
        {
            tracing::error!(
                %error,
                "cannot record the quarantine on disk: a restart would end the quarantine, so replace this member"
            );
        }
    }

    pub(super) fn state_parts(&self, identity: &IdentityRecord, shard: ShardId) -> StateParts {
        state_parts(identity, shard, &self.kv, self.settings.release)
    }
}

/// Collects the parts of a shard's state on this node.
pub(super) fn state_parts(identity: &IdentityRecord, shard: ShardId, kv: &Arc<dyn Kv>, release: Release) -> StateParts {
    StateParts { cluster: identity.cluster, shard, release, kv: Arc::clone(kv) }
}
