//! Adds and removes metadata nodes of a running cluster, for `cairn admin metadata`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_admin_listener::Job;
use cairn_catalog::rows::NodeProfile;
use cairn_metadata::{MetadataClient, RemoteMetadata, add_member, remove_member};
use cairn_rpc::{CallError, Peer};
use cairn_runtime::{Context, Instant};
use cairn_tls::ExpectedName;
use cairn_types::{Address, ClusterId, NodeId, NodeState};
use serde::Deserialize;

use super::trust::Trust;
use super::upgrade;
use crate::register;

/// How long to wait for the answer of a new node.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(5);

/// Timeout for adding or removing a metadata node. It is long because each new member must copy all rows.
const MOVE_WAIT_MAX: Duration = Duration::from_secs(3_000);

#[derive(Deserialize)]
struct Addition {
    address: String,
}

#[derive(Deserialize)]
struct Removal {
    node: u64,
}

/// Returns the handlers (jobs) for adding and removing a metadata node, keyed by their URL path on a gateway's admin
/// port.
pub(super) fn jobs_of_gateway(context: &Context, client: &MetadataClient, trust: Trust) -> BTreeMap<&'static str, Job> {
    let (add, remove) = (adding(context.clone(), client.clone(), trust), removing(context.clone(), client.clone()));
    BTreeMap::from([("metadata/add", add), ("metadata/remove", remove)])
}

/// Returns the jobs for `cairn server`. They refuse `metadata/add`, because a server creates metadata members on its
/// own disks automatically.
pub(super) fn jobs_of_server(context: &Context, client: &MetadataClient) -> BTreeMap<&'static str, Job> {
    let refuse: Job = Arc::new(|_| {
        Box::pin(async { bail!("`cairn server` keeps the metadata on its own disks: use `cairn admin disk add`") })
    });
    BTreeMap::from([("metadata/add", refuse), ("metadata/remove", removing(context.clone(), client.clone()))])
}

/// Returns the job that adds the node at an address.
fn adding(context: Context, client: MetadataClient, trust: Trust) -> Job {
    Arc::new(move |body| {
        let (context, client, trust) = (context.clone(), client.clone(), trust.clone());
        Box::pin(async move {
            let Addition { address } = serde_json::from_slice(&body).context("the request is not valid")?;
            let node = add_metadata_node(&context, &client, &trust, &address).await?;
            Ok(serde_json::json!({ "node": node.0 }))
        })
    })
}

/// Returns the job that takes a node out of all shards.
fn removing(context: Context, client: MetadataClient) -> Job {
    Arc::new(move |body| {
        let (context, client) = (context.clone(), client.clone());
        Box::pin(async move {
            let Removal { node } = serde_json::from_slice(&body).context("the request is not valid")?;
            let deadline = context.clock.now() + MOVE_WAIT_MAX;
            let registered = register::members(&client, deadline).await?;
            if !registered.nodes.iter().any(|known| known.node == NodeId(node) && register::is_metadata(known)) {
                bail!("node {node} is not a metadata node: see `cairn admin metadata list`");
            }
            remove_member(&client, NodeId(node), deadline).await?;
            Ok(serde_json::json!({}))
        })
    })
}

/// Adds the metadata node at `address` to the cluster, and returns its id. It is safe to repeat the call.
pub async fn add_metadata_node(
    context: &Context,
    client: &MetadataClient,
    trust: &Trust,
    address: &str,
) -> Result<NodeId> {
    let parsed: Address = address.parse()?;
    let transport = trust.metadata_transport();
    let deadline = context.clock.now() + ANSWER_WAIT_MAX;
    let newcomer = Peer { address: parsed.clone(), name: ExpectedName::AnyEvenRemoved };
    let status = match RemoteMetadata::new(Arc::clone(&transport), newcomer).probe(deadline).await {
        Err(CallError::Failed(failure)) => bail!("cannot call {address}: {failure}"),
        status => status.with_context(|| format!("{address} does not answer: start `cairn metadata` there"))?,
    };
    let deadline = context.clock.now() + MOVE_WAIT_MAX;
    let cluster = register::cluster(context, client, deadline).await?.cluster;
    if status.cluster != ClusterId::default() && status.cluster != cluster {
        bail!("{address} belongs to another cluster: empty its data directory first");
    }
    let registered = register::members(client, deadline).await?;
    if registered.nodes.iter().any(|known| known.node == status.node && known.row.state == NodeState::Removed) {
        bail!("{address} was removed, and is still setting its old state aside: try again in a few seconds");
    }
    upgrade::check_can_join(client, &status.release, deadline)
        .await
        .with_context(|| format!("cannot add {address}"))?;
    if !status.quarantine.is_empty() {
        bail!("{address} is quarantined: run `cairn admin metadata remove {}` first", status.node.0);
    }
    let profile = register::profile(&status.name, address.to_owned(), &["metadata"], "");
    let node = match status.node {
        NodeId(0) => register_new(context, client, cluster, profile, deadline).await?,
        known => known,
    };
    // The new node may have the name of a removed node. Read the list of nodes again, so that this process stops
    // refusing that name.
    trust.read_roster(client, deadline).await?;
    client.directory().put_remote(node, &transport, Peer::named(parsed, &status.name));
    add_member(client, node, deadline).await?;
    Ok(node)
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
