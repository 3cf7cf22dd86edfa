//! Operations on nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use cairn_catalog::command::{self, SetNodeState};
use cairn_catalog::query::MemberNode;
use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskHealth, Health};
use cairn_model::admin::{AdminError, Administrator, Done, Entity, Perform};
use cairn_runtime::boxed;
use cairn_types::{DiskId, NodeId, NodeState, UnixMillis};
use serde::{Deserialize, Serialize};

use super::disk::{accept_loss, is_in_use};
use super::redundancy;

/// Maximum length of the maintenance window that `HoldNode` can announce.
const HOLD_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Announces a maintenance window for a node. During the window, its missing disks are not rebuilt elsewhere.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HoldNode {
    pub node: u64,
    /// Length of the window. 0 ends the current window immediately.
    pub seconds: u64,
}

/// Moves the data of all disks of a node elsewhere, so that the node can be removed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainNode {
    pub node: u64,
    /// Whether the cluster may change to a geometry with fewer fragments, such as from 4 + 2 to 2 + 2.
    #[serde(default)]
    pub narrower: bool,
}

/// Stops draining a node and puts it back into service.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdmitNode {
    pub node: u64,
}

/// Permanently removes a node and its disks from the cluster.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveNode {
    pub node: u64,
    /// Removing the node's disks can lose blobs. The administrator accepts the loss of at most this many.
    pub lose: u64,
}

impl Perform for HoldNode {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{} for {} s", entity(self.node), self.seconds)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        if self.seconds > HOLD_MAX.as_secs() {
            return Err(AdminError::Refused(format!(
                "planned work can be announced for at most {} days: drain the node instead",
                HOLD_MAX.as_secs() / 86_400
            )));
        }
        let now = by.model.context().clock.wall();
        let until = if self.seconds == 0 { UnixMillis(0) } else { UnixMillis(now.0 + self.seconds * 1_000) };
        let hold = command::HoldNode { node: NodeId(self.node), until };
        by.submit(hold).await.map_err(|error| AdminError::of(error, entity(self.node)))?;
        Ok(Done {})
    }
}

impl Perform for DrainNode {
    type Answer = Done;

    fn about(&self) -> String {
        entity(self.node).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (health, member) = find(by, self.node).await?;
        match member.row.state {
            NodeState::Removed if !self.narrower => {
                return Err(AdminError::Refused(format!("node {} was removed already", self.node)));
            }
            NodeState::Removed | NodeState::Draining => {}
            NodeState::Active => {
                let disks = disks_of(&health, member.node);
                if !disks.is_empty() {
                    redundancy::check_drain(by, &entity(self.node), &disks, self.narrower).await?;
                }
                set_state(by, member.node, NodeState::Draining).await?;
            }
        }
        if self.narrower {
            let disks: Vec<_> =
                health.disks.iter().filter(|disk| disk.node == member.node).map(|disk| disk.disk).collect();
            redundancy::narrow_pools(by, &disks)
                .await
                .map_err(|error| error.after(format!("node {} takes no new data", self.node)))?;
        }
        Ok(Done {})
    }
}

impl Perform for AdmitNode {
    type Answer = Done;

    fn about(&self) -> String {
        entity(self.node).to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (_, member) = find(by, self.node).await?;
        match member.row.state {
            NodeState::Active => Ok(Done {}),
            NodeState::Draining => set_state(by, member.node, NodeState::Active).await,
            NodeState::Removed => Err(AdminError::Refused(format!(
                "node {} was removed for good: to use it again as a new node, empty its directories",
                self.node
            ))),
        }
    }
}

impl Perform for RemoveNode {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{}, may lose {} blobs", entity(self.node), self.lose)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let (health, member) = find(by, self.node).await?;
        if member.row.state == NodeState::Removed {
            return Ok(Done {});
        }
        // Take the disks from their rows. The health summary may not know yet that a disk has come to this node.
        let rows = redundancy::members(by).await?.disks;
        let rows = rows.iter().filter(|disk| disk.row.node == member.node && disk.row.state != DiskState::Removed);
        let ids: BTreeSet<DiskId> = rows.map(|disk| disk.disk).collect();
        let mut lines = disks_of(&health, member.node);
        lines.retain(|line| ids.contains(&line.disk));
        if lines.len() < ids.len() {
            let refusal = format!("a disk of node {} was just added: try again in a few seconds", self.node);
            return Err(AdminError::Refused(refusal));
        }
        lines.retain(|line| line.missing_since.is_none() || line.hangs_briefly);
        if !lines.is_empty() {
            redundancy::refuse_during_restore(by, &entity(self.node)).await?;
        }
        let present = lines.iter().map(|line| line.disk).collect();
        if lines.iter().any(|line| is_in_use(line)) || redundancy::needs_any_of(by, &present).await? {
            return Err(AdminError::Refused(format!("disks of node {} are in use: drain it first", self.node)));
        }
        if redundancy::metadata_nodes(by).await?.contains(&member.node) {
            return Err(AdminError::Refused(format!(
                "node {0} keeps metadata: run `cairn admin metadata remove {0}` first",
                self.node
            )));
        }
        accept_loss(by, &ids, self.lose).await?;
        set_state(by, member.node, NodeState::Removed).await
    }
}

fn disks_of(health: &Health, node: NodeId) -> Vec<&DiskHealth> {
    health.disks.iter().filter(|disk| disk.node == node && disk.state != DiskState::Removed).collect()
}

/// Returns the cluster's health summary (the last reported state of all nodes and disks) and the node's row. If the
/// node has disks, first waits until the summary shows whether they are up.
async fn find(by: &Administrator, node: u64) -> Result<(Health, MemberNode), AdminError> {
    let health = redundancy::health(by, &BTreeSet::new()).await?;
    let has_disks = !disks_of(&health, NodeId(node)).is_empty();
    let health = if has_disks { redundancy::health(by, &BTreeSet::from([NodeId(node)])).await? } else { health };
    // The health summary may be older than the last command, so read the node's state from its row in the root shard.
    let row = redundancy::members(by).await?.nodes.into_iter().find(|row| row.node == NodeId(node));
    Ok((health, row.ok_or_else(|| AdminError::NotFound(entity(node)))?))
}

async fn set_state(by: &Administrator, node: NodeId, state: NodeState) -> Result<Done, AdminError> {
    let set = SetNodeState { node, state };
    by.submit(set).await.map_err(|error| AdminError::of(error, entity(node.0)))?;
    Ok(Done {})
}

fn entity(node: u64) -> Entity {
    Entity::Node(node.to_string())
}
