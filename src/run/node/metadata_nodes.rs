//! Adds metadata nodes to a running cluster, for `cairn admin metadata add`.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use async_trait::async_trait;
use bytes::Bytes;
use cairn_admin_listener::limits::MOVE_WAIT_MAX;
use cairn_admin_listener::{MetadataNodes, ProcedureError};
use cairn_catalog::rows::NodeProfile;
use cairn_metadata::{MetadataClient, MetadataError, RemoteMetadata, add_member};
use cairn_rpc::{CallError, Peer};
use cairn_runtime::{Context, Instant};
use cairn_tls::ExpectedName;
use cairn_types::{Address, ClusterId, ErrorKind, HasKind, NodeId, NodeState};

use super::trust::Trust;
use super::upgrade;
use crate::register;

/// How long to wait for the answer of a new node.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Lets the admin port of a gateway add metadata nodes.
pub(super) struct Admission {
    pub(super) context: Context,
    pub(super) client: MetadataClient,
    pub(super) trust: Trust,
}

#[async_trait]
impl MetadataNodes for Admission {
    async fn add(&self, address: &str) -> Result<NodeId, ProcedureError> {
        add_metadata_node(&self.context, &self.client, &self.trust, address).await
    }
}

/// Adds the metadata node at `address` to the cluster, and returns its id. It is safe to repeat the call.
pub async fn add_metadata_node(
    context: &Context,
    client: &MetadataClient,
    trust: &Trust,
    address: &str,
) -> Result<NodeId, ProcedureError> {
    let parsed: Address = address.parse().map_err(ProcedureError::invalid)?;
    let transport = trust.metadata_transport();
    let deadline = context.clock.now() + ANSWER_WAIT_MAX;
    let newcomer = Peer { address: parsed.clone(), name: ExpectedName::AnyEvenRemoved };
    let status = match RemoteMetadata::new(Arc::clone(&transport), newcomer).probe(deadline).await {
        Ok(status) => status,
        Err(CallError::Failed(failure)) => {
            // If the process at the address rejects the call, it is no metadata node that this cluster can use.
            let is_passing = matches!(failure.kind, ErrorKind::Busy | ErrorKind::Unavailable | ErrorKind::Unknown);
            let kind = if is_passing { failure.kind } else { ErrorKind::Conflict };
            return Err(ProcedureError::new(kind, format!("cannot call {address}: {failure}")));
        }
        Err(error) => {
            return Err(
                ProcedureError::from(error).context(format!("{address} does not answer: start `cairn metadata` there"))
            );
        }
    };
    let deadline = context.clock.now() + MOVE_WAIT_MAX;
    let cluster = register::cluster(context, client, deadline).await.map_err(step_failed)?.cluster;
    if status.cluster != ClusterId::default() && status.cluster != cluster {
        let message = format!("{address} belongs to another cluster: empty its data directory first");
        return Err(ProcedureError::conflict(message));
    }
    let registered = register::members(client, deadline).await.map_err(step_failed)?;
    if registered.nodes.iter().any(|known| known.node == status.node && known.row.state == NodeState::Removed) {
        let message =
            format!("{address} was removed, and is still setting its old state aside: try again in a few seconds");
        return Err(ProcedureError::new(ErrorKind::Busy, message));
    }
    upgrade::check_can_join(client, &status.release, deadline)
        .await
        .map_err(|error| step_failed(error).context(format!("cannot add {address}")))?;
    if !status.quarantine.is_empty() {
        let message = format!("{address} is quarantined: run `cairn admin metadata remove {}` first", status.node.0);
        return Err(ProcedureError::conflict(message));
    }
    let profile = register::profile(&status.name, address.to_owned(), &["metadata"], &status.zone);
    let node = match status.node {
        NodeId(0) => register_new(context, client, cluster, profile, deadline).await.map_err(step_failed)?,
        known => known,
    };
    // The new node may have the name of a removed node. Read the list of nodes again, so that this process stops
    // refusing that name.
    trust.read_roster(client, deadline).await.map_err(step_failed)?;
    client.directory().put_remote(node, &transport, Peer::named(parsed, &status.name));
    add_member(client, node, deadline).await?;
    Ok(node)
}

/// Converts the error of a step that asks the root shard. If the call itself succeeded, then the answer forbids the
/// step: for example, the cluster needs another release.
fn step_failed(error: anyhow::Error) -> ProcedureError {
    ProcedureError::new(error.downcast_ref::<MetadataError>().map_or(ErrorKind::Conflict, HasKind::kind), error)
}

/// Registers an empty node under a new id. The new node never inherits the id of an earlier node at this address. The
/// earlier node might have voted in a Raft election. The new node would not remember that vote, and could vote a second
/// time in the same term.
async fn register_new(
    context: &Context,
    client: &MetadataClient,
    cluster: ClusterId,
    profile: NodeProfile,
    deadline: Instant,
) -> Result<NodeId> {
    let claim = Bytes::copy_from_slice(&context.entropy.bytes::<16>());
    register::node(client, cluster, claim, profile, deadline).await
}
