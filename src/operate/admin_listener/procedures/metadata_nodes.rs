//! The server's side of `cairn admin metadata add` and `remove`.

use async_trait::async_trait;
use cairn_catalog::query::GetMembers;
use cairn_metadata::{Route, remove_member};
use cairn_model::admin::Done;
use cairn_runtime::boxed;
use cairn_types::{ErrorKind, NodeId};
use serde::{Deserialize, Serialize};

use super::{MetadataPlace, Procedure, ProcedureError, ProcessParts};
use crate::limits::MOVE_WAIT_MAX;

/// Reaches metadata nodes that are not members yet. That needs the certificate of the process.
#[async_trait]
pub trait MetadataNodes: Send + Sync + 'static {
    /// Adds the node at `address` to the cluster, and returns its id. It is safe to repeat the call.
    async fn add(&self, address: &str) -> Result<NodeId, ProcedureError>;
}

/// Adds the metadata node at an address to the cluster. It is safe to repeat the request.
#[derive(Serialize, Deserialize)]
pub struct AddMetadataNode {
    /// `HOST:PORT` of a running `cairn metadata`.
    pub address: String,
}

#[derive(Serialize, Deserialize)]
pub struct AddedNode {
    pub node: u64,
}

/// Takes a metadata node out of all shards. The answer comes when no shard has a member on the node.
#[derive(Serialize, Deserialize)]
pub struct RemoveMetadataNode {
    pub node: u64,
}

impl Procedure for AddMetadataNode {
    type Answer = AddedNode;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<AddedNode, ProcedureError> {
        match &parts.metadata {
            MetadataPlace::Nodes(nodes) => Ok(AddedNode { node: nodes.add(&self.address).await?.0 }),
            MetadataPlace::OwnDisks => Err(ProcedureError::conflict(
                "`cairn server` keeps the metadata on its own disks: use `cairn admin disk add`",
            )),
        }
    }
}

impl Procedure for RemoveMetadataNode {
    type Answer = Done;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<Done, ProcedureError> {
        let (node, deadline) = (NodeId(self.node), parts.context.clock.now() + MOVE_WAIT_MAX);
        let unreadable = |error| ProcedureError::from(error).context("cannot read the registered nodes and disks");
        let registered = parts.client.query(Route::ROOT, GetMembers, deadline).await.map_err(unreadable)?;
        if !registered.nodes.iter().any(|known| known.node == node && known.row.profile.has_role("metadata")) {
            let message = format!("node {} is not a metadata node: see `cairn admin metadata list`", self.node);
            return Err(ProcedureError::new(ErrorKind::NotFound, message));
        }
        remove_member(&parts.client, node, deadline).await?;
        Ok(Done {})
    }
}
