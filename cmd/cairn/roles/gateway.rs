//! The role `gateway`: serves S3 from the metadata and storage nodes of a cluster.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_metadata::{Directory, MetadataClient};
use cairn_rpc::{GrpcTransport, Transport};
use cairn_types::Digest128;

use super::frame::{Process, Stop};
use super::s3_edge::{Edge, Listeners, start_edge};
use super::{finder, metadata_nodes, register};
use crate::config::GatewayConfig;
use crate::founding::check_cluster_key;

/// How long to wait for the cluster to be initialised and reachable.
const CLUSTER_WAIT_MAX: Duration = Duration::from_secs(600);

pub(crate) async fn start(process: Process, config: GatewayConfig) -> Result<Stop> {
    let context = process.context.clone();
    let listeners = Listeners::bind(&context, config.s3.listen, config.common.admin_listen).await?;
    let directory = Directory::new();
    let client = MetadataClient::new(context.clone(), directory.clone());
    let control: Arc<dyn Transport> = Arc::new(GrpcTransport::new(context.clone()));
    finder::find(&context, control, config.metadata.clone(), None, directory);
    let key_source = config.s3.cluster_key_source()?.context("neither cluster-key-file nor cluster-key is set")?;
    let cluster_key = key_source.read(&context.entropy)?;

    let deadline = context.clock.now() + CLUSTER_WAIT_MAX;
    let cluster = register::cluster(&context, &client, deadline).await?;
    check_cluster_key(&cluster, &cluster_key)?;
    // A node is identified by its claim, normally random bytes stored on disk. A gateway has no disk, so its claim is a
    // hash of its name. A restarted gateway thus keeps its node id.
    let claim = bytes::Bytes::copy_from_slice(&Digest128::of(0, config.name.as_bytes()).to_be_bytes());
    let profile = register::profile(&config.name, config.s3.listen.to_string(), &["gateway"], "");
    let node = register::node(&client, cluster.cluster, claim, profile, deadline).await?;
    let jobs = metadata_nodes::jobs_of_gateway(&context, &client);
    let edge =
        Edge { client, node, region: cluster.region_name, cluster_key, local: None, settings: config.s3.clone(), jobs };
    let services = edge.services(&context);
    start_edge(&process, edge, services, listeners).await
}
