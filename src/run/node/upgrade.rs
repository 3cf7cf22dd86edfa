//! The tasks of a running process during an upgrade.
//!
//! Every process watches the cluster's format number. When `cairn cluster upgrade finish` begins, the cluster starts to
//! require the new release. Each process then *marks* its data directories: it writes the new format into their file
//! `format`. The old release refuses a marked directory. A process of the old release exits. `cairn server` also
//! finishes its own upgrade, without a command.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cairn_catalog::command::StandIn;
use cairn_catalog::format::STAND_IN_FORMAT;
use cairn_catalog::rows::{FormatRow, ReleaseInfo};
use cairn_directories as directories;
use cairn_directories::release;
use cairn_metadata::{MetadataClient, MetadataNode, Route};
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::{NodeId, ShardId};
use futures::future::join_all;

use super::backups::Backups;
use super::examine::in_directory;
use super::local_disks::LocalDisks;
use super::platform::Platform;
use crate::register;

/// Pause between two reads of the format during an upgrade. `cairn cluster upgrade finish` may have to wait this long
/// for a process to notice the new format.
const UPGRADE_PAUSE: Duration = Duration::from_secs(1);

/// Pause between two reads of the format while no upgrade is under way.
const USUAL_PAUSE: Duration = Duration::from_secs(10);

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(10);

/// The role of a process, with the parts that an upgrade needs.
pub(super) enum Participant {
    Gateway,
    Storage(Arc<LocalDisks>),
    Metadata { node: MetadataNode, directory: PathBuf },
    Server { disks: Arc<LocalDisks>, node: NodeId, finish_after: Duration, backups: Arc<Backups> },
}

/// Fails if a process of release `running` must not join the cluster. The error names the release to install.
pub(super) async fn check_can_join(client: &MetadataClient, running: &ReleaseInfo, deadline: Instant) -> Result<()> {
    let root = client.format(ShardId::ROOT, deadline).await.context("cannot read the format of the cluster")?;
    Ok(release::check_can_join(running, &root)?)
}

/// Starts the task that watches the format of the cluster.
pub(super) fn watch(
    context: &Context,
    platform: &Arc<dyn Platform>,
    client: &MetadataClient,
    participant: Participant,
) {
    let (own, platform) = (release::own().info(), Arc::clone(platform));
    let watcher = Watcher { context: context.clone(), client: client.clone(), platform, own, participant };
    context.tasks.spawn("watch the format", OnExit::Report, async move {
        select(watcher.context.tasks.shutdown_requested(), watcher.run()).await
    });
}

struct Watcher {
    context: Context,
    client: MetadataClient,
    platform: Arc<dyn Platform>,
    own: ReleaseInfo,
    participant: Participant,
}

impl Watcher {
    async fn run(&self) {
        let mut handled = FormatRow::default();
        loop {
            // Ignore an error: other tasks already log that the root shard does not answer.
            if let Ok(root) = self.client.format(ShardId::ROOT, self.deadline()).await {
                match self.step(&root, &handled).await {
                    Ok(()) => handled = root,
                    Err(error) => {
                        tracing::warn!("cannot follow the format of the cluster; retrying: {error:#}");
                        self.context.clock.sleep(USUAL_PAUSE).await;
                    }
                }
            }
            self.context
                .clock
                .sleep_about(if handled.format < self.own.format { UPGRADE_PAUSE } else { USUAL_PAUSE })
                .await;
        }
    }

    async fn step(&self, root: &FormatRow, handled: &FormatRow) -> Result<()> {
        if root != handled {
            self.handle_change(root).await?;
        }
        if root.format < self.own.format && self.is_finish_due(root).await? {
            self.client.require_release(self.own.clone(), self.deadline()).await?;
            self.mark_directories(&FormatRow { required: Some(self.own.clone()), ..root.clone() }).await?;
            let map = self.client.refresh_shard_map(self.deadline()).await?;
            self.client.raise_format(&map, self.own.format, self.deadline()).await?;
            tracing::info!(
                "the upgrade to release {} is finished: older releases cannot start any more",
                self.own.name
            );
        }
        Ok(())
    }

    async fn handle_change(&self, root: &FormatRow) -> Result<()> {
        metrics::gauge!("cairn_cluster_format").set(root.format.0);
        let required = release::required_by(root);
        if let Err(error) = release::check_knows(&self.own, &required) {
            // Exit at once, because an orderly stop would go on serving for a while. This is as safe as a crash.
            tracing::error!("{error}");
            match self.platform.exit().await {}
        }
        self.mark_directories(root).await?;
        // A new cluster has the first format for a moment, until its founders have raised the format.
        if required.format < self.own.format && self.client.cluster_row(self.deadline()).await?.is_some() {
            tracing::info!(
                "the upgrade to release {} is not finished: release {} can still come back",
                self.own.name,
                required.name
            );
        }
        // Only tests get here. They let a debug build act as a made-up next release, the "stand-in". That release has
        // one new command. Submitting it shows that the new format works once the upgrade is finished.
        if root.format == STAND_IN_FORMAT && matches!(self.participant, Participant::Gateway) {
            self.client.submit(Route::ROOT, StandIn, self.deadline()).await?;
            tracing::info!("the command of the stand-in release was applied");
        }
        Ok(())
    }

    /// Returns whether this process should finish the upgrade now. Only `cairn server` finishes an upgrade by itself.
    /// It does so once `finish-upgrade-after` has passed, counted from the first start of the new release. It also does
    /// so if an earlier attempt to finish was interrupted. A first attempt begins with a backup.
    async fn is_finish_due(&self, root: &FormatRow) -> Result<bool> {
        let Participant::Server { node, finish_after, backups, .. } = &self.participant else { return Ok(false) };
        let members = register::members(&self.client, self.deadline()).await?;
        let own = members.nodes.iter().find(|member| member.node == *node).context("the server is not registered")?;
        let waited = Duration::from_millis(self.context.clock.wall().0.saturating_sub(own.row.release_since.0));
        let has_begun = release::required_by(root).format == self.own.format;
        Ok(has_begun || (waited >= *finish_after && backups.before_upgrade(waited, *finish_after).await))
    }

    async fn mark_directories(&self, root: &FormatRow) -> Result<()> {
        let required = &release::required_by(root);
        match &self.participant {
            Participant::Gateway => {}
            // It is fine if no disk could be marked: a storage node might have lost all its disks. Even then an old
            // release cannot start, because a storage node checks the format with the root shard before it opens a
            // disk.
            Participant::Storage(disks) => drop(mark_disks(disks, required).await),
            // One marked directory is enough: a server of the old release then refuses to start.
            Participant::Server { disks, .. } => {
                let marked = mark_disks(disks, required).await;
                ensure!(!marked.is_empty(), "the file `format` cannot be written on any disk");
            }
            Participant::Metadata { node, directory } => {
                let mark = required.clone();
                in_directory(directory, move |directory| release::mark_directory(directory, &mark)).await?;
                node.set_directory_format(required.format);
            }
        }
        Ok(())
    }

    fn deadline(&self) -> Instant {
        self.context.clock.now() + ANSWER_WAIT_MAX
    }
}

/// Marks the disks that work, and returns their directories. Any other disk is marked when it is opened again.
async fn mark_disks(disks: &LocalDisks, required: &ReleaseInfo) -> Vec<PathBuf> {
    let mut marks = Vec::new();
    for directory in disks.directories() {
        let required = required.clone();
        marks.push(async move {
            let marked = in_directory(&directory.path, move |path| {
                ensure!(directories::known_claim(path)?.is_some(), "no disk is mounted");
                release::mark_directory(path, &required).map(|()| path.to_owned())
            });
            Context::current().clock.within(ANSWER_WAIT_MAX, marked).await.ok()?.ok()
        });
    }
    join_all(marks).await.into_iter().flatten().collect()
}
