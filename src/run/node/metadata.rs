//! The role `metadata`: keeps copies of metadata shards, and serves them over gRPC.
//!
//! The node registers its address at every start. If the cluster has given the node up (excluded it for good), the node
//! renames the folders with its old state. It then waits to be added again, like a new node.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cairn_activity::Board;
use cairn_admin_listener::{AdminListener, Readiness};
use cairn_catalog::rows::NodeProfile;
use cairn_config::MetadataConfig;
use cairn_directories as directories;
use cairn_directories::release;
use cairn_metadata::{MetadataClient, MetadataHandler, MetadataNode, NodeIdentity, NodeStatus};
use cairn_repair::{Healer, HealerSettings};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, OnExit, Tasks, boxed};
use cairn_types::{NodeId, NodeState, Role};
use parking_lot::Mutex;

use super::activity::WithBoard;
use super::directory_use::absolute;
use super::examine::in_directory;
use super::finder;
use super::lost_majority::{SteadyMessage, cluster_advice};
use super::open_member::{MemberOpener, OpenMember, set_aside};
use super::platform::MetadataPort;
use super::process::{Process, Stop};
use super::rehearsal::{self, Rehearsal};
use super::status::{ClusterStatus, ShardsInNeed, ask_metadata, metadata_obstacle};
use super::trust::Trust;
use super::upgrade::{self, Participant};
use crate::register;

/// Pause between two checks of the node's row in the root shard, and the longest wait for one answer.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// After the node has stopped, it waits at most this long for running calls from peers.
const CALLS_WAIT_MAX: Duration = Duration::from_secs(2);

/// Pause before a node that could not be opened again is tried once more.
const OPEN_RETRY: Duration = Duration::from_secs(10);

/// Starts the node. It serves requests at once, because a new node can join a cluster only by receiving a request.
#[boxed]
pub async fn start(mut process: Process, config: MetadataConfig) -> Result<Stop> {
    let context = process.context.clone();
    let trust = process.open_trust(&config.certificates, Role::Metadata)?;
    tracing::info!(name = trust.name(), "starting a metadata node");
    in_directory(&config.data, directories::refuse_minio_data).await?;
    in_directory(&config.data, release::check_directory).await?;
    let admin_listener = AdminListener::bind(&context, &config.common, process.credentials()).await?;
    if process.rehearsal.is_some() {
        rehearsal::mark_metadata_node(&context, &trust, &config).await?;
    }
    if in_directory(&config.data, directories::is_rehearsal).await? {
        tracing::warn!("{}", Rehearsal::WARNING);
    }
    let mut opener = MemberOpener::new(&context, config.members, &process.platform.sizes());
    opener.settings.zone.clone_from(&config.zone);
    let client = MetadataClient::new(context.clone(), opener.directory.clone());
    process.readiness.depend_on(client.clone());
    let admin = AdminListener {
        readiness: process.readiness.clone(),
        status: Arc::new(ClusterStatus::new(&process, client.clone(), None)),
        operations: None,
    };
    admin.start(&context, admin_listener);

    trust.recall_refusals(&config.data).await?;
    trust.follow_roster(client.clone(), Some(config.data.clone()));
    let stop_timeout = config.common.stop_timeout;
    let role = MetadataRole { config, trust, opener, client, readiness: process.readiness, wrong_name: Arc::default() };
    let served = role.serve().await?;
    let running = context.tasks.child();
    running.spawn("metadata node", OnExit::Abort, async move {
        if let Err(error) = role.run(served).await {
            tracing::error!("cannot start again as a new metadata node: {error:#}");
        }
    });
    Ok(Box::pin(async move { running.shutdown(stop_timeout).await }) as Stop)
}

struct MetadataRole {
    config: MetadataConfig,
    trust: Trust,
    opener: MemberOpener,
    client: MetadataClient,
    readiness: Readiness,
    /// The message for the operator if the node's row and its certificate have different names; otherwise `None`.
    wrong_name: Arc<Mutex<Option<String>>>,
}

/// A node, and the tasks that end with it.
struct ServedNode {
    member: OpenMember,
    tasks: Tasks,
    /// The tasks of the healer, a child group of `tasks`. They are stopped first, because the healer's calls would fail
    /// while the node stops.
    healer: Tasks,
}

/// The reason why a node is closed while its process goes on.
enum End {
    GivenUp(NodeId),
    /// The node has failed, and the cause seems gone.
    Failed,
}

impl MetadataRole {
    async fn serve(&self) -> Result<ServedNode> {
        let context = Context { tasks: self.opener.context.tasks.child(), ..self.opener.context.clone() };
        let MetadataConfig { listen, data, metadata, rebuild_after, .. } = &self.config;
        let listener = context.net.listen(*listen).await.with_context(|| format!("cannot listen on {listen}"))?;
        let contacts =
            in_directory(data, directories::known_peers).await?.into_iter().chain(metadata.clone()).collect();
        let member = self.opener.open(data).await?;
        let node = member.node.clone();
        node.show_directory(absolute(data));
        if node.identity().is_none() {
            tracing::info!(
                "this metadata node is empty. To use it in an existing cluster, run `cairn admin metadata add {}`. For \
                 a new cluster, run `cairn cluster init`",
                self.config.advertise
            );
        }
        finder::find(&context, self.trust.clone(), contacts, Some(node.clone()), self.opener.directory.clone());

        upgrade::watch(
            &context,
            &self.trust.platform,
            &self.client,
            Participant::Metadata { node: node.clone(), directory: data.clone() },
        );

        let board = node.health_board();
        let leading_board = Box::new(move || board.is_leading().then(|| Arc::clone(&board)));
        let settings = HealerSettings { rebuild_after: *rebuild_after };
        let healer = context.tasks.child();
        let healing = Context { tasks: healer.clone(), ..context.clone() };
        Healer::new(healing, self.client.clone(), leading_board, settings).start();

        let metadata = MetadataHandler::new(node.service()).with_credentials(self.trust.credentials.clone());
        let handler = WithBoard { metadata, board: Board::new(context.clone()) };
        let (platform, security) = (Arc::clone(&self.trust.platform), self.trust.security.clone());
        let port = MetadataPort { listener, security, handler: Arc::new(handler), node: node.clone() };
        let serve = async move { platform.serve_metadata(Context::current(), port).await };
        context.tasks.spawn("metadata service", OnExit::Ignore, serve);
        let in_need = ShardsInNeed::watch(&context, self.client.clone(), node.clone());
        *self.wrong_name.lock() = None;
        let wrong_name = Arc::clone(&self.wrong_name);
        self.readiness.wait_for(move || {
            let (status, wrong_name) = (node.status(), wrong_name.lock().clone());
            wrong_name.or_else(|| metadata_obstacle(&status)).or_else(|| in_need.obstacle(&status))
        });
        Ok(ServedNode { member, tasks: context.tasks, healer })
    }

    /// Runs until shutdown. Replaces a node that was given up with an empty one, and opens a failed node again.
    async fn run(&self, mut served: ServedNode) -> Result<()> {
        let tasks = Context::current().tasks;
        loop {
            let end = select(tasks.shutdown_requested(), self.until_end(&served.member)).await;
            // Replacing the readiness check also drops the old check's reference to the node. The node cannot close its
            // files while that reference exists.
            self.readiness.wait_for(|| Some("the metadata node is stopping".to_owned()));
            let Either::Right(end) = end else {
                served.healer.shutdown(CALLS_WAIT_MAX).await;
                // Store the addresses of the peers now. A node that has just joined may not have stored them yet, and
                // could not find its peers after the restart.
                if served.member.node.has_caught_up()
                    && served.member.node.status().is_started
                    && let Err(error) = self.store_peers().await
                {
                    tracing::warn!("cannot store the addresses of the other metadata nodes: {error:#}");
                }
                served.member.node.hand_over().await;
                served.member.node.stop().await;
                served.tasks.shutdown(CALLS_WAIT_MAX).await;
                return Ok(());
            };
            served.tasks.shutdown(CALLS_WAIT_MAX).await;
            served.member.close().await;
            let End::GivenUp(old) = end else {
                let Either::Right(again) = select(tasks.shutdown_requested(), self.serve_again()).await else {
                    return Ok(());
                };
                served = again;
                continue;
            };
            set_aside(&self.config.data, old).await?;
            served = self.serve().await?;
            tracing::info!("to use this node again, run `cairn admin metadata add {}`", self.config.advertise);
        }
    }

    /// Opens the node after a failure. Keeps trying, because the cause of the failure may have returned.
    async fn serve_again(&self) -> ServedNode {
        loop {
            match self.serve().await {
                Ok(served) => return served,
                Err(error) => tracing::error!("cannot open the metadata node again: {error:#}"),
            }
            self.opener.context.clock.sleep(OPEN_RETRY).await;
        }
    }

    /// Regularly updates the node's row and the file `peers`. Returns only when the node must be closed.
    async fn until_end(&self, member: &OpenMember) -> End {
        let node = &member.node;
        let mut lost_majority = SteadyMessage::default();
        loop {
            if let Some(identity) = node.identity() {
                self.readiness.set_node(identity.node);
                let checked = self.check_row(node, identity).await;
                let advice = if checked.is_ok() { None } else { self.advice(node).await };
                if let Some(advice) = lost_majority.note(advice, self.opener.context.clock.now(), CHECK_INTERVAL) {
                    tracing::error!("{advice}");
                }
                match checked {
                    Ok(NodeState::Removed) => return End::GivenUp(identity.node),
                    Ok(NodeState::Active | NodeState::Draining) => {}
                    Err(error) => tracing::debug!("cannot check whether this node was removed: {error:#}"),
                }
            }
            if member.should_reopen(&self.config.data).await {
                return End::Failed;
            }
            self.opener.context.clock.sleep_about(CHECK_INTERVAL).await;
        }
    }

    /// Returns the command that continues without the missing nodes; `None` if each shard has a majority.
    async fn advice(&self, node: &MetadataNode) -> Option<String> {
        let mut answers = ask_metadata(&self.client, self.opener.context.clock.now() + CHECK_INTERVAL).await;
        // Only the calls of other processes get the node's name.
        let own = NodeStatus { name: self.trust.name(), ..node.status() };
        answers.insert(own.node, own);
        cluster_advice(&answers.values().collect::<Vec<_>>(), self.opener.data_shards)
    }

    /// Registers the node's profile, such as its zone, if it has changed, and returns the node's state. If the node is
    /// quarantined or marked as removed, the shard map decides: the result is `Draining` while the map still names the
    /// node, and `Removed` afterwards.
    async fn check_row(&self, node: &MetadataNode, identity: NodeIdentity) -> Result<NodeState> {
        let deadline = self.opener.context.clock.now() + CHECK_INTERVAL;
        let registered = register::members(&self.client, deadline).await?;
        let own = registered.nodes.into_iter().find(|member| member.node == identity.node);
        // Check the quarantine before requiring a row. After a restore, a quarantined node has no row if it joined
        // after the backup was taken.
        if node.quarantine().is_some() || own.as_ref().is_some_and(|own| own.row.state == NodeState::Removed) {
            let map = self.client.refresh_shard_map(deadline).await?;
            let is_needed = register::keeps_metadata(&map, identity.node);
            return Ok(if is_needed { NodeState::Draining } else { NodeState::Removed });
        }
        let row = own.context("the node is not registered yet")?.row;
        self.check_name(&row.profile)?;
        let address = self.config.advertise.to_string();
        let profile = register::profile(&self.trust.name(), address, &["metadata"], &self.config.zone);
        if row.profile != profile {
            register::node(&self.client, identity.cluster, row.claim, profile, deadline).await?;
        }
        self.store_peers().await?;
        Ok(row.state)
    }

    /// Fails if the node's registered name differs from the name in its certificate. The other processes refuse such a
    /// node, so it is not ready. The remedy is logged once.
    fn check_name(&self, registered: &NodeProfile) -> Result<()> {
        let checked = self.trust.check_name(registered);
        let message = checked.as_ref().err().map(|error| {
            format!(
                "{error}. Start the node with the certificate of {}. If that name is a typing error in a restore, stop \
                 all processes, repeat `cairn admin metadata restore` with `--name {} --replace`, and start them again",
                registered.name,
                self.trust.name()
            )
        });
        let previous = std::mem::replace(&mut *self.wrong_name.lock(), message.clone());
        if let (None, Some(message)) = (previous, message) {
            tracing::error!("{message}");
        }
        checked
    }

    /// Stores the addresses of the other metadata nodes. At its next start, this node uses them to find the cluster.
    async fn store_peers(&self) -> Result<()> {
        let peers = self.opener.directory.addresses();
        if peers.is_empty() {
            return Ok(());
        }
        in_directory(&self.config.data, move |data| directories::keep_peers(data, &peers)).await
    }
}
