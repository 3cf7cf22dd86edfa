//! The role `server`: metadata, storage, gateway and replicator in one process, with the same code as in a cluster of
//! many processes.
//!
//! The parts call each other directly, without sockets or encoding. The metadata has up to five members, each on a
//! directory of its own.
//!
//! # Crash
//! If the server crashes during its first start, the next start finishes the work. This is possible because disks are
//! created only after the cluster is complete. As long as no directory holds a disk, every start counts as the first
//! one. Later starts wait for a majority of the metadata members. Missing disks and members are used again when they
//! return. Lost members are replaced in the background, while the server already answers S3 requests.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_admin_listener::{AdminListener, MetadataPlace};
use cairn_catalog::rows::ClusterRow;
use cairn_config::{MemberSettings, MemoryBudget, RootPairUse, ServerConfig};
use cairn_directories::CLUSTER_KEY_FILE;
use cairn_directories::cluster_key::{
    ClusterKeySource, LOST_KEY_ADVICE, known_cluster_key, unlock_cluster_key, with_lost_key_advice,
};
use cairn_directories::credentials::{self, RootPair};
use cairn_metadata::limits::REPLACE_AFTER;
use cairn_metadata::{MetadataClient, MetadataCopies, MetadataNode};
use cairn_model::ClusterKey;
use cairn_repair::{Healer, HealerSettings, grow_map};
use cairn_runtime::{Context, Instant, OnExit, boxed, files};
use cairn_storage::DiskHost;

use super::cluster_key::KeyPlace;
use super::directory_use::{Content, ExaminedDirectory};
use super::disks::MountOptions;
use super::examine::examine;
use super::local_disks::LocalDisks;
use super::members::{Members, RunningMembers};
use super::open_member::MemberOpener;
use super::platform::Sizes;
use super::process::{Process, Stop};
use super::registered_node::register_node;
use super::rehearsal::{self, Rehearsal};
use super::s3_edge::{Edge, Listeners, fragment_services, start_edge};
use super::upgrade::{self, Participant};
use super::{instructions, marker, member_changes, root_pair_copies, weak_secrets};
use crate::founding::{self, Founding};
use crate::{format0, register, root_key};

/// How long to wait for the members to elect a leader.
const START_WAIT_MAX: Duration = Duration::from_secs(15);

/// Starts all components. If the directories are empty, creates the cluster first.
#[boxed]
pub async fn start_server(process: Process, config: ServerConfig) -> Result<Stop> {
    let context = process.context.clone();
    let root = credentials::configured_even_if_weak(&config.root);
    // Check the ports and the directories before anything is written to a directory.
    let mut listeners = Listeners::bind(&process, &config.common, &config.s3).await?;
    let mut data = rehearsal::examine_server(&config.data, process.rehearsal).await?;
    let is_first = is_first_start(&data)?;
    if is_first {
        marker::check_may_create(&config)?;
    }

    if let Some(ClusterKeySource::File(file)) = config.s3.data_path.cluster_key_source()? {
        process.metadata.name_key_file(&file);
    }

    let (members, cluster, key) = if is_first {
        first_start(&process, &config, &mut listeners, root?).await?
    } else {
        let key_source = cluster_key_source(&config, &data)?;
        key_source.read(&context.entropy).map_err(with_lost_key_advice)?;
        let convert = Box::pin(convert_format_0(&context, &data, &key_source));
        AdminListener::refuse_during(&context, &listeners.admin, "the server converts its metadata\n", convert).await?;
        let opener = MemberOpener::new(&context, config.members, &process.platform.sizes());
        let open = Box::pin(Members::open(opener, &data, &process.metadata));
        let reason = waiting_reason(&process.metadata);
        let (members, cluster) =
            AdminListener::refuse_with_reasons_during(&context, &listeners.admin, reason, open).await?;
        if data.iter().any(|one| one.cluster().is_none()) {
            // Examine the directories again. During the wait for the metadata, a disk may have been mounted, or a slow
            // disk may have answered.
            data = examine(&config.data).await?;
        }
        // Read the key again: a disk that was mounted meanwhile may be the only one with the present key.
        let key = cluster_key_source(&config, &data)?.read(&context.entropy)?;
        unlock_cluster_key(&cluster, &key)?;
        let given = root.as_ref().ok().and_then(Option::as_ref);
        settle_root_pairs(&context, &members.client, &config, &mut listeners, &cluster, &key, given).await?;
        warn_of_ignored(&members.client, &config, &cluster, &key, root, deadline(&context)).await;
        (members, cluster, key)
    };
    serve(process, config, OpenedCluster { listeners, data, members, cluster, key }).await
}

/// Returns the answer of the admin port while the server waits for its metadata.
fn waiting_reason(members: &RunningMembers) -> impl Fn() -> String + Clone + Send + Sync + use<> {
    let members = members.clone();
    move || {
        let advice = members.lost_majority().unwrap_or_else(|| "If this lasts, see its log".to_owned());
        format!("the server waits for a majority of its metadata members. {advice}\n")
    }
}

/// Converts the metadata if it has format 0.
async fn convert_format_0(context: &Context, data: &[ExaminedDirectory], key: &ClusterKeySource) -> Result<()> {
    if !data.iter().any(|one| one.needs_conversion) {
        return Ok(());
    }
    let mut directories = readable(data);
    directories.retain(|directory| files::exists(directory));
    let converted = format0::convert(context, &directories, key, &[]).await?;
    converted.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    if converted.is_new {
        tracing::info!(
            "the metadata is converted from format 0, and the old release cannot start any more. The folders \
             metadata-format-0 and rows-format-0 hold the old metadata, and may be deleted"
        );
    }
    Ok(())
}

/// A cluster whose metadata service is running. Its disks are not mounted yet.
struct OpenedCluster {
    listeners: Listeners,
    data: Vec<ExaminedDirectory>,
    members: Arc<Members>,
    cluster: ClusterRow,
    key: ClusterKey,
}

async fn serve(process: Process, config: ServerConfig, parts: OpenedCluster) -> Result<Stop> {
    let context = process.context.clone();
    let OpenedCluster { listeners, data, members, cluster, key } = parts;
    let configured_key = config.s3.data_path.cluster_key_source()?;
    let profile = register::profile("server", config.s3.listen.to_string(), &["storage", "gateway"], "");
    let registered =
        register_node(&context, &members.client, cluster.cluster, &data, profile, deadline(&context)).await?;
    let options = MountOptions {
        context: context.clone(),
        platform: Arc::clone(&process.platform),
        budget: members.opener.budget.clone(),
        client: members.client.clone(),
        cluster: cluster.cluster,
        node: registered.node,
        node_claim: registered.claim,
        cluster_key: configured_key.is_none().then(|| key.clone()),
        segment_bytes: config.segment_bytes,
        limits: config.disk_limits,
    };
    let readable = readable(&data);
    let open = Box::pin(LocalDisks::open(options, data));
    let disks = AdminListener::refuse_during(&context, &listeners.admin, "the server opens its disks\n", open).await?;
    // A first start that crashes before it has made a disk must be repeatable, so the marker comes after the disks.
    marker::write(&config, cluster.cluster).await;
    if config.s3.data_path.cluster_key_source()?.is_none() {
        root_pair_copies::spread(&context, &config.data, &readable).await;
    }
    let is_rehearsal = members.opener.settings.is_rehearsal;
    let shell_file =
        instructions::write_shell_file(&context, &config, &cluster.region_name, is_rehearsal, &readable).await;
    follow_members(&process, &disks);
    grow_map(&members.client, deadline(&context)).await?;
    let (nodes, settings) = (process.metadata.clone(), HealerSettings { rebuild_after: config.rebuild_after });
    let leading_board = Box::new(move || nodes.leading_board());
    Healer::new(context.clone(), members.client.clone(), leading_board, settings).start();

    let edge = Edge {
        client: members.client.clone(),
        cluster: cluster.cluster,
        node: registered.node,
        region: cluster.region_name.clone(),
        cluster_key: key,
        key_place: configured_key.map_or_else(|| KeyPlace::Disks(Arc::clone(&disks)), KeyPlace::Configured),
        local: Some(Arc::clone(&disks)),
        settings: config.s3.clone(),
        metadata: MetadataPlace::OwnDisks,
        finish_upgrade_after: Some(config.finish_upgrade_after),
        idle_upload_limit: config.idle_upload_limit,
    };
    let local = (registered.node, disks.storage() as _);
    let services = fragment_services(&process, Some(local), cairn_rpc::limits::CONNECTIONS_PER_DISK_MAX);
    disks.start(Arc::clone(&services), &process.job_runner(members.client.clone()));
    let console_url = listeners.console.as_ref().map(|console| console.url.clone());
    let (stop_edge, backups) = start_edge(&process, edge, services, listeners).await?;
    let finish_after = config.finish_upgrade_after;
    let server = Participant::Server { disks: Arc::clone(&disks), node: registered.node, finish_after, backups };
    upgrade::watch(&context, &process.platform, &members.client, server);
    announce(&config, &readable, console_url.as_deref(), shell_file);
    if is_rehearsal {
        tracing::warn!("{}", Rehearsal::WARNING);
    }
    let completing = context.tasks.child();
    completing.spawn(
        "metadata members",
        OnExit::Ignore,
        member_changes::run(members, Arc::clone(&disks), config.members),
    );
    Ok(Box::pin(async move {
        stop_edge.await;
        completing.shutdown(config.common.stop_timeout).await;
        process.metadata.stop().await;
        disks.stop().await;
    }))
}

/// Makes the readiness depend on the metadata members, and lets their writes count as uses of the disk.
fn follow_members(process: &Process, disks: &Arc<LocalDisks>) {
    let running = process.metadata.clone();
    process.readiness.wait_for(move || running.obstacle());
    let host = ServerParts { members: process.metadata.clone(), disks: Arc::downgrade(disks) };
    disks.storage().let_only_disk_rest(Box::new(host));
}

/// The parts of the server that decide whether its disk may sleep.
struct ServerParts {
    members: RunningMembers,
    /// Weak, because the disks own the storage node, which owns this value.
    disks: Weak<LocalDisks>,
}

impl DiskHost for ServerParts {
    fn has_one_directory(&self) -> bool {
        self.disks.upgrade().is_some_and(|disks| disks.directories().len() == 1)
    }

    fn use_mark(&self) -> u64 {
        self.members.all().iter().map(MetadataNode::log_mark).fold(0, u64::wrapping_add)
    }

    fn expect_spin_up(&self) {
        self.members.all().iter().for_each(MetadataNode::expect_spin_up);
    }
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
    process: &Process,
    config: &ServerConfig,
    listeners: &mut Listeners,
    given: Option<RootPair>,
) -> Result<(Arc<Members>, ClusterRow, ClusterKey)> {
    let (context, sizes) = (&process.context, process.platform.sizes());
    if let Some(pair) = &given {
        weak_secrets::check(pair, config, listeners)?;
    }
    // Holding the findings saves the metadata members a second probe.
    let mut findings = Vec::new();
    for directory in &config.data {
        files::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        findings.push(crate::probe_directory(directory)?);
    }
    let key_source = match config.s3.data_path.cluster_key_source()? {
        Some(source) => source,
        None => known_cluster_key(&config.data)
            .unwrap_or_else(|| ClusterKeySource::File(config.data[0].join(CLUSTER_KEY_FILE))),
    };
    key_source.ensure(&context.entropy)?;
    let key = key_source.read(&context.entropy)?;
    let root = match given {
        Some(pair) => pair,
        None => find_or_generate_root_pair(config, context)?,
    };
    let opener = MemberOpener::new(context, config.members, &sizes);
    let (members, founders) = Members::open_first(opener, &config.data, &process.metadata).await?;
    let (cluster, data_shards) = (members.cluster, sizes.data_shards);
    let founding = Founding { cluster, region: config.region.clone(), data_shards, founders, root: &root, key: &key };
    let cluster = founding::found_cluster(context, &members.client, founding, deadline(context)).await?;
    tracing::info!("made the new cluster {} with {} disks", cluster.cluster, config.data.len());
    Ok((members, cluster, key))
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

/// Opens the metadata of a stopped server for an admin command, and returns a client.
pub async fn open_metadata(context: &Context, data: &[PathBuf], nodes: &RunningMembers) -> Result<MetadataClient> {
    let settings = MemberSettings {
        memory: MemoryBudget::of_offline_command(),
        replace_after: REPLACE_AFTER,
        feed_space: None,
        copies: MetadataCopies::Auto,
    };
    let data = examine(data).await?;
    data.iter().filter(|one| one.needs_conversion).try_for_each(|one| format0::refuse(&one.directory))?;
    let open = Members::open(MemberOpener::new(context, settings, &Sizes::default()), &data, nodes);
    let opened = context.clock.within(2 * START_WAIT_MAX, open).await;
    let (members, _) = opened.context("a majority of the metadata members is missing: mount their disks first")??;
    Ok(members.client.clone())
}

/// Returns the directories that could be read. Access to any other directory might hang.
fn readable(data: &[ExaminedDirectory]) -> Vec<PathBuf> {
    let readable = data.iter().filter(|one| !matches!(one.content, Content::Unreadable(_)));
    readable.map(|one| one.directory.clone()).collect()
}

/// Finds the cluster key of an existing cluster: at the configured place, or in one of the directories.
fn cluster_key_source(config: &ServerConfig, data: &[ExaminedDirectory]) -> Result<ClusterKeySource> {
    match config.s3.data_path.cluster_key_source()? {
        Some(source) => Ok(source),
        None => known_cluster_key(&readable(data)).with_context(|| {
            format!(
                "no directory contains the file {CLUSTER_KEY_FILE}. Restore it from a copy, or name a copy with \
                 --cluster-key-file. {LOST_KEY_ADVICE}"
            )
        }),
    }
}

/// Checks the secret keys of the root account of an existing cluster. Whether a weak secret is accepted depends on the
/// addresses that the server listens on. These might have changed, so the check runs at each start. When Cairn runs as
/// `minio server`, a newly configured key pair (`given`) also replaces the stored pairs. In that mode, the function
/// fails if `given` is a stored pair that was disabled.
async fn settle_root_pairs(
    context: &Context,
    client: &MetadataClient,
    config: &ServerConfig,
    listeners: &mut Listeners,
    cluster: &ClusterRow,
    key: &ClusterKey,
    given: Option<&RootPair>,
) -> Result<()> {
    let stored = root_key::stored_pairs(client, key, &cluster.root_account, deadline(context)).await?;
    let has_other_weak_pair = stored.active.iter().any(|other| Some(other) != given && other.weakness().is_some());
    match (config.root_pair_use, given) {
        // The message does not name the access key, which might equal the secret. Secrets must never be logged
        // (invariant X5 in `docs/internals/invariants.md`).
        (RootPairUse::EveryStart, Some(pair)) if stored.disabled.contains(pair) => bail!(
            "the configured root key pair was disabled, and a start never enables it again. Set MINIO_ROOT_USER and \
             MINIO_ROOT_PASSWORD to an active key pair of the root account, or choose a new password"
        ),
        (RootPairUse::EveryStart, Some(pair)) if !stored.active.contains(pair) || has_other_weak_pair => {
            weak_secrets::check(pair, config, listeners)?;
            root_key::replace(context, client, key, pair, deadline(context)).await?;
            tracing::info!("the root key pair has changed: the earlier keys of the root account no longer work");
            Ok(())
        }
        _ => stored.active.iter().try_for_each(|pair| weak_secrets::check(pair, config, listeners)),
    }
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
fn announce(config: &ServerConfig, data: &[PathBuf], console_url: Option<&str>, shell_file: Option<PathBuf>) {
    let scheme = |certificates: &[_]| if certificates.is_empty() { "http" } else { "https" };
    let endpoint = format!("{}://{}", scheme(&config.s3.certificates), config.s3.listen);
    let admin = format!("{}://{}", scheme(&config.common.admin_certificates), config.common.admin_listen);
    println!("S3 is served at {endpoint}, the admin API at {admin}");
    if let Some(address) = config.s3.website_listen {
        let scheme = scheme(&config.s3.certificates);
        let hosts = config.s3.website_domains.first().map_or_else(
            || "under the names of `cairn admin domain add`".to_owned(),
            |domain| format!("as {scheme}://BUCKET.{domain}:{}", address.port()),
        );
        println!("websites are served at {scheme}://{address}, {hosts}");
    }
    if let Some(address) = config.s3.swift_listen {
        println!("Swift is served at {}://{address}/auth/v1.0", scheme(&config.s3.certificates));
    }
    if let Some(address) = config.s3.oci_listen {
        println!("OCI's API is served at {}://{address}", scheme(&config.s3.certificates));
    }
    if let Some(url) = console_url {
        println!("the console is at {url}");
    }
    instructions::print_first_steps(config, data, shell_file);
    println!("press Ctrl-C to stop the server");
}
