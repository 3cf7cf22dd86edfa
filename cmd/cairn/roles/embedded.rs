//! The role `server`: metadata, storage and gateway in one process, with the same code as in a cluster of many
//! processes.
//!
//! The parts call each other directly, without sockets or encoding. With three or more directories the metadata has
//! three members, each on a directory of its own.
//!
//! # Crash
//! If the first start crashes, the next start completes the setup. Directories are initialised as disks only after the
//! cluster has been fully created. Later starts need a majority of the metadata members. Missing disks are logged, and
//! used again when they return. Members that an operator has given up are replaced in the background.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_catalog::rows::ClusterRow;
use cairn_gateway::ClusterKey;
use cairn_metadata::MetadataClient;
use cairn_repair::{Healer, HealerSettings, grow_map};
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::ClusterId;

use super::directory_use::{Content, ExaminedDirectory};
use super::disks::{MountOptions, examine, make_space};
use super::frame::{Process, Stop};
use super::local_disks::LocalDisks;
use super::members::{Members, RunningMembers};
use super::register;
use super::registered_node::{RegisteredNode, register_node};
use super::s3_edge::{Edge, Listeners, start_edge};
use super::storage::close_stores;
use crate::config::ServerConfig;
use crate::credentials::{self, ROOT_PAIR_FILE, RootPair};
use crate::founding::{self, CLUSTER_KEY_FILE, ClusterKeySource, Founding, check_cluster_key, known_cluster_key};
use crate::root_key;

/// How long to wait for the members to elect a leader.
const START_WAIT_MAX: Duration = Duration::from_secs(15);

/// Starts all components. If the directories are empty, creates the cluster first.
pub(crate) async fn start(process: Process, config: ServerConfig) -> Result<Stop> {
    let context = process.context.clone();
    // All checks that can refuse the start come before the first write to a directory.
    let listeners = Listeners::bind(&context, config.s3.listen, config.common.admin_listen).await?;
    make_space(&config.data);
    let data = examine(&config.data).await?;
    let is_first = is_first_start(&data)?;
    let root = credentials::configured(&config.root);

    let (members, cluster, key_source) = if is_first {
        first_start(&context, &config, root?, &process.metadata).await?
    } else {
        let key_source = cluster_key_source(&config)?;
        let key = key_source.read(&context.entropy)?;
        let (members, cluster) = open(&context, &config.data, &key, &process.metadata).await?;
        warn_of_ignored(&members.client, &config, &cluster, &key, root, deadline(&context)).await;
        (members, cluster, key_source)
    };
    serve(process, config, OpenedCluster { listeners, data, members, cluster, key_source }).await
}

/// A cluster whose metadata service is running. Its disks are not mounted yet.
struct OpenedCluster {
    listeners: Listeners,
    data: Vec<ExaminedDirectory>,
    members: Members,
    cluster: ClusterRow,
    key_source: ClusterKeySource,
}

async fn serve(process: Process, config: ServerConfig, parts: OpenedCluster) -> Result<Stop> {
    let context = process.context.clone();
    let OpenedCluster { listeners, data, members, cluster, key_source } = parts;
    let profile = register::profile("server", config.s3.listen.to_string(), &["storage", "gateway"], "");
    let registered =
        register_node(&context, &members.client, cluster.cluster, &data, profile, deadline(&context)).await?;
    copy_cluster_key(&config, &key_source, &registered.usable)?;
    let disks = mount(&context, &config, &members, cluster.cluster, &registered, data).await?;
    let storage = disks.storage();
    grow_map(&members.client, deadline(&context)).await?;
    let (nodes, settings) = (process.metadata.clone(), HealerSettings { rebuild_after: config.rebuild_after });
    let leading_board = Box::new(move || nodes.leading_board());
    Healer::new(context.clone(), members.client.clone(), leading_board, settings).start();

    let edge = Edge {
        client: members.client.clone(),
        node: registered.node,
        region: cluster.region_name.clone(),
        cluster_key: key_source.read(&context.entropy)?,
        local: BTreeMap::from([(registered.node, Arc::clone(&storage))]),
        settings: config.s3.clone(),
        // No jobs to add or remove metadata nodes: here, members are added and removed together with their disks.
        jobs: BTreeMap::new(),
    };
    let services = edge.services(&context);
    disks.start(Arc::clone(&services));
    let stop_edge = start_edge(&process, edge, services, listeners).await?;
    announce(&config, &cluster);
    let completing = context.tasks.child();
    completing.spawn("metadata members", OnExit::Ignore, members.complete(config.data));
    Ok(Box::pin(async move {
        stop_edge.await;
        completing.shutdown(config.common.stop_timeout).await;
        process.metadata.stop().await;
        close_stores(storage.stores().into_iter().map(|(_, store)| store)).await;
    }))
}

fn deadline(context: &Context) -> Instant {
    context.clock.now() + START_WAIT_MAX
}

/// Returns whether the cluster still has to be set up, which is the case if no directory holds a disk yet. In that case
/// an unreadable directory is an error, because it might hold a disk of an existing cluster.
fn is_first_start(data: &[ExaminedDirectory]) -> Result<bool> {
    if data.iter().any(|one| matches!(one.content, Content::Disk(_))) {
        return Ok(false);
    }
    for one in data {
        if let Content::Unreadable(reason) = &one.content {
            bail!("cannot read {}, which may be a disk of an existing cluster: {reason}", one.directory.display());
        }
    }
    Ok(true)
}

async fn first_start(
    context: &Context,
    config: &ServerConfig,
    given: Option<RootPair>,
    nodes: &RunningMembers,
) -> Result<(Members, ClusterRow, ClusterKeySource)> {
    for directory in &config.data {
        std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    }
    let key_source = match config.s3.cluster_key_source()? {
        Some(source) => source,
        None => known_cluster_key(&config.data)
            .unwrap_or_else(|| ClusterKeySource::File(config.data[0].join(CLUSTER_KEY_FILE))),
    };
    key_source.ensure(&context.entropy)?;
    let key = key_source.read(&context.entropy)?;
    copy_cluster_key(config, &key_source, &config.data)?;
    let root = match given {
        Some(pair) => pair,
        None => find_or_generate_root_pair(config, context)?,
    };
    let (members, begun, founders) = Members::open_first(context, &config.data, nodes).await?;
    let cluster = begun.unwrap_or_else(|| ClusterId(context.entropy.bytes()));
    let founding = Founding { cluster, region: config.region.clone(), founders, root: &root, key: &key };
    let cluster = founding::found_cluster(context, &members.client, founding, deadline(context)).await?;
    tracing::info!("made the new cluster {} with {} disks", cluster.cluster, config.data.len());
    Ok((members, cluster, key_source))
}

/// Returns the root key pair in the directories, or generates one and writes it to the first directory. The file is
/// written before the pair is stored in the cluster, so that a crash cannot lose the pair.
fn find_or_generate_root_pair(config: &ServerConfig, context: &Context) -> Result<RootPair> {
    for directory in &config.data {
        if let Some(pair) = credentials::read(directory)? {
            return Ok(pair);
        }
    }
    let pair = credentials::generate(&context.entropy);
    credentials::write(&config.data[0], &pair)?;
    Ok(pair)
}

/// Opens the metadata of an existing cluster, and checks the cluster key.
pub(crate) async fn open(
    context: &Context,
    data: &[PathBuf],
    key: &ClusterKey,
    nodes: &RunningMembers,
) -> Result<(Members, ClusterRow)> {
    let members = Members::open(context, data, nodes).await?;
    members.started(deadline(context)).await?;
    let cluster = register::cluster(context, &members.client, deadline(context)).await?;
    check_cluster_key(&cluster, key)?;
    Ok((members, cluster))
}

/// Locates the key of an existing cluster. Uses the configured source if there is one, and otherwise searches the data
/// directories.
fn cluster_key_source(config: &ServerConfig) -> Result<ClusterKeySource> {
    match config.s3.cluster_key_source()? {
        Some(source) => Ok(source),
        None => known_cluster_key(&config.data).with_context(|| {
            format!(
                "no directory contains the file {CLUSTER_KEY_FILE}. Restore it from a copy, or name a copy with \
                 --cluster-key-file"
            )
        }),
    }
}

/// Copies the cluster key to every directory that lacks it. Does nothing if the operator has configured `cluster-key`
/// or `cluster-key-file`.
fn copy_cluster_key(config: &ServerConfig, source: &ClusterKeySource, usable: &[PathBuf]) -> Result<()> {
    let (ClusterKeySource::File(first), None) = (source, config.s3.cluster_key_source()?) else { return Ok(()) };
    let text = std::fs::read_to_string(first).with_context(|| format!("cannot read {}", first.display()))?;
    for copy in usable.iter().map(|directory| directory.join(CLUSTER_KEY_FILE)).filter(|copy| !copy.exists()) {
        credentials::write_private(&copy, &text)?;
    }
    Ok(())
}

async fn mount(
    context: &Context,
    config: &ServerConfig,
    members: &Members,
    cluster: ClusterId,
    registered: &RegisteredNode,
    data: Vec<ExaminedDirectory>,
) -> Result<LocalDisks> {
    let options = MountOptions {
        context: context.clone(),
        budget: members.budget.clone(),
        client: members.client.clone(),
        cluster,
        node: registered.node,
        segment_bytes: config.segment_bytes,
    };
    LocalDisks::mount(options, data, &registered.usable, deadline(context)).await
}

/// Warns if the configured region or root key pair differs from the cluster's. These settings take effect only when a
/// cluster is created.
async fn warn_of_ignored(
    client: &MetadataClient,
    config: &ServerConfig,
    cluster: &ClusterRow,
    key: &ClusterKey,
    root: Result<Option<RootPair>>,
    deadline: Instant,
) {
    if config.region_is_given && config.region != cluster.region_name {
        tracing::warn!(
            "region {:?} is ignored: the region of this cluster is {:?} and cannot change",
            config.region,
            cluster.region_name
        );
    }
    let is_valid = match root {
        Ok(None) => true,
        Ok(Some(pair)) => root_key::is_valid(client, key, &pair, deadline).await.unwrap_or(true),
        Err(_) => false,
    };
    if !is_valid {
        tracing::warn!(
            "root-access-key and root-secret-key are ignored: they are used only when a cluster is made, and this \
             cluster has another root key pair. If that pair is lost, stop the server and run `cairn admin root-key`"
        );
    }
}

/// Prints how to use the server.
fn announce(config: &ServerConfig, cluster: &ClusterRow) {
    let endpoint = format!("http://{}", config.s3.listen);
    println!("S3 is served at {endpoint}, the admin API at http://{}", config.common.admin_listen);
    let file = config.data.iter().map(|directory| directory.join(ROOT_PAIR_FILE)).find(|file| file.exists());
    match file {
        Some(file) => {
            println!("the root key pair is in {}", file.display());
            println!("to upload a first object, run:");
            println!(
                "  (. {file} && export AWS_ACCESS_KEY_ID=$CAIRN_ROOT_ACCESS_KEY \
                 AWS_SECRET_ACCESS_KEY=$CAIRN_ROOT_SECRET_KEY AWS_DEFAULT_REGION={region} && aws --endpoint-url \
                 {endpoint} s3 mb s3://first && aws --endpoint-url {endpoint} s3 cp /etc/hostname s3://first/hello)",
                file = file.display(),
                region = cluster.region_name,
            );
        }
        None => println!("the root key pair is the one that you set when the cluster was made"),
    }
    println!("press Ctrl-C to stop the server");
}
