//! `cairn cluster upgrade`: shows which releases run in a cluster, and finishes an upgrade.
//!
//! # Invariants
//! The format number of a shard is raised only after every metadata node has marked its directory. To *mark* its
//! directory, the node writes the new number into the directory's file `format`. An old binary refuses a marked
//! directory, so it never opens a log or rows that it cannot read.
//!
//! # Crash
//! If `finish` is interrupted, the cluster keeps working. Running the command again completes it.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use cairn_catalog::format::BACKUPS_FORMAT;
use cairn_catalog::query::{GetOpenSessions, MemberNode};
use cairn_catalog::rows::{FormatRow, ReleaseInfo};
use cairn_directories::release;
use cairn_metadata::{MetadataClient, NodeStatus, Route, ShardStatus};
use cairn_node::backups::{UpgradeBackup, order_backup};
use cairn_node::register;
use cairn_runtime::Context;
use cairn_types::{FormatNumber, NodeState, ShardId};
use clap::{Arg, ArgAction, ArgMatches, Command};
use serde_json::{Value, json};

use super::{Contacts, certificates_argument, metadata_argument};

/// Time limit for each step of a command, such as reading the status or raising the format number.
const STEP_WAIT_MAX: Duration = Duration::from_secs(30);

/// Longest wait for the status of a metadata node.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(3);

const PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn command() -> Command {
    let verb = |name: &'static str| Command::new(name).arg(metadata_argument()).arg(certificates_argument());
    let json = Arg::new("json").long("json").action(ArgAction::SetTrue).help("print JSON, with each shard's format");
    let without_backup = Arg::new("without-backup")
        .long("without-backup")
        .action(ArgAction::SetTrue)
        .help("do not let the gateways back up the metadata first");
    Command::new("upgrade")
        .about("Shows and finishes the upgrade to a new release")
        .subcommand_required(true)
        .subcommand(verb("status").about("Shows the release of each process, and the next step").arg(json))
        .subcommand(
            verb("finish")
                .about("Raises the format to that of the new release. This cannot be undone")
                .arg(without_backup),
        )
}

pub(crate) fn run(matches: &ArgMatches) -> Result<()> {
    let (verb, matches) = matches.subcommand().expect("clap requires a subcommand");
    let contacts = Contacts::of(matches)?;
    cairn_process::run_client(async |context| {
        let client = contacts.client(&context).await?;
        let status = Status::read_until(&context, &client, STATUS_WAIT_MAX, Status::has_all_answers).await?;
        match verb {
            "finish" => {
                if !matches.get_flag("without-backup") {
                    back_up(&client, &status).await?;
                }
                finish(&context, &client, &status).await?;
            }
            _ if matches.get_flag("json") => println!("{:#}", status.to_json(&context, &client).await?),
            _ => status.print(),
        }
        Ok(())
    })
}

/// Lets the gateways take a backup, if `finish` is about to take its first step. Earlier releases have no such job.
async fn back_up(client: &MetadataClient, status: &Status) -> Result<()> {
    if !status.can_roll_back() || !status.obstacles().is_empty() || status.target().format < BACKUPS_FORMAT {
        return Ok(());
    }
    let refusal = "the upgrade is not finished, because the backup before it has failed. Mend the cause, or add \
                   --without-backup";
    match order_backup(client).await.context(refusal)? {
        UpgradeBackup::Written => println!("the metadata is backed up"),
        UpgradeBackup::Skipped(reason) => eprintln!("the metadata was not backed up: {reason}"),
    }
    Ok(())
}

/// Finishes an upgrade in three steps. First the root shard starts to require the new release, which rules out a
/// rollback. Then the command waits until every metadata node has marked its directory with the new format. Last, it
/// raises the format number of all shards.
async fn finish(context: &Context, client: &MetadataClient, status: &Status) -> Result<()> {
    let (target, obstacles) = (status.target(), status.obstacles());
    if status.is_finished() && !has_shard_below(context, client, target.format).await? {
        println!("nothing to finish: the cluster has format {}, and no process knows a newer one", target.format);
        return Ok(());
    }
    ensure!(obstacles.is_empty(), "the upgrade cannot be finished, and nothing was changed:\n{}", obstacles.join("\n"));
    let deadline = || context.clock.now() + STEP_WAIT_MAX;
    let steps = async {
        client.require_release(target.clone(), deadline()).await?;
        let are_marked = |status: &Status| status.unmarked(&target).is_none();
        let status = Status::read_until(context, client, STEP_WAIT_MAX, are_marked).await?;
        if let Some(process) = status.unmarked(&target) {
            bail!("{} has not marked its directory with format {}: see its log", process.name(), target.format);
        }
        let map = client.refresh_shard_map(deadline()).await?;
        Ok(client.raise_format(&map, target.format, deadline()).await?)
    };
    steps.await.context("the upgrade is not finished. Remove the cause and run this command again")?;
    println!("the upgrade to release {} is finished: the cluster has format {}", target.name, target.format);
    Ok(())
}

/// Returns whether a data shard has a format number below `format`. This can happen after `cairn admin metadata
/// recover`, if the surviving member had not yet applied the upgrade.
async fn has_shard_below(context: &Context, client: &MetadataClient, format: FormatNumber) -> Result<bool> {
    let deadline = context.clock.now() + STEP_WAIT_MAX;
    let map = client.shard_map(deadline).await?;
    for shard in &map.shards {
        if client.format(shard.id, deadline).await?.format < format {
            return Ok(true);
        }
    }
    Ok(false)
}

struct Status {
    /// The root shard's row with its format number and the release that the cluster requires.
    root: FormatRow,
    /// All metadata nodes, all storage nodes, and the running gateways.
    processes: Vec<Process>,
}

struct Process {
    member: MemberNode,
    /// The status that a metadata node has sent. `None` for other roles, and if the node did not answer.
    answer: Option<NodeStatus>,
    release: ReleaseInfo,
}

impl Status {
    /// Reads the status again and again until `is_enough` accepts it, or `wait` has passed.
    async fn read_until(
        context: &Context,
        client: &MetadataClient,
        wait: Duration,
        is_enough: impl Fn(&Self) -> bool,
    ) -> Result<Self> {
        let end = context.clock.now() + wait;
        loop {
            let status = Self::read(context, client).await?;
            if is_enough(&status) || context.clock.now() >= end {
                return Ok(status);
            }
            context.clock.sleep(PAUSE).await;
        }
    }

    async fn read(context: &Context, client: &MetadataClient) -> Result<Self> {
        let deadline = context.clock.now() + STEP_WAIT_MAX;
        let members = register::members(client, deadline).await?;
        let (root, map) = (client.format(ShardId::ROOT, deadline).await?, client.refresh_shard_map(deadline).await?);
        let open = client.query(Route::ROOT, GetOpenSessions, deadline).await?;
        let answers = client.status(context.clock.now() + STATUS_WAIT_MAX).await;
        let takes_part = |member: &MemberNode| {
            let has_session = open.sessions.iter().any(|session| session.row.node == member.node);
            let is_in_use = member.row.profile.has_role("storage") || has_session;
            register::keeps_metadata(&map, member.node) || (is_in_use && member.row.state != NodeState::Removed)
        };
        let mut processes = Vec::new();
        for member in members.nodes.into_iter().filter(takes_part) {
            let answer = answers.iter().flat_map(|(_, answer)| answer).find(|answer| answer.node == member.node);
            let process = |release| Process { member: member.clone(), answer: answer.cloned(), release };
            processes.extend(release::running_on(&member, answer, &open).into_iter().map(process));
        }
        Ok(Self { root, processes })
    }

    fn metadata_nodes(&self) -> impl Iterator<Item = &Process> {
        self.processes.iter().filter(|process| register::is_metadata(&process.member))
    }

    fn has_all_answers(&self) -> bool {
        self.metadata_nodes().all(|process| process.answer.is_some())
    }

    /// Returns a metadata node that has not reported its directory as marked with the format of `target`. An older
    /// release might still open that directory.
    fn unmarked(&self, target: &ReleaseInfo) -> Option<&Process> {
        self.metadata_nodes()
            .find(|one| one.answer.as_ref().is_none_or(|answer| answer.directory_format < target.format))
    }

    /// Returns the release that the cluster is being upgraded to.
    fn target(&self) -> ReleaseInfo {
        release::upgrade_target(&self.root, self.processes.iter().map(|process| &process.release))
    }

    fn is_finished(&self) -> bool {
        self.target().format == self.root.format
    }

    fn can_roll_back(&self) -> bool {
        self.target().format > release::required_by(&self.root).format
    }

    /// Returns the reasons why the upgrade cannot be finished now.
    fn obstacles(&self) -> Vec<String> {
        let target = self.target();
        self.processes.iter().filter_map(|one| Some(format!("{} {}", one.name(), one.obstacle(&target)?))).collect()
    }

    fn print(&self) {
        println!("the cluster has format {}", self.root.format);
        for process in &self.processes {
            let (release, node) = (&process.release, process.member.node.0);
            println!("  {} (node {node}): release {}, knows format {}", process.name(), release.name, release.format);
        }
        let obstacles = self.obstacles();
        obstacles.iter().for_each(|obstacle| println!("{obstacle}"));
        if self.is_finished() {
            println!("no upgrade is under way");
        } else if !self.can_roll_back() {
            println!("`cairn cluster upgrade finish` has begun and is not complete: run it again");
        } else if obstacles.is_empty() {
            println!(
                "the old release can still come back. To make the upgrade final, run `cairn cluster upgrade finish`"
            );
        } else {
            println!("the upgrade cannot be finished yet. The old release can still come back");
        }
    }

    async fn to_json(&self, context: &Context, client: &MetadataClient) -> Result<Value> {
        let deadline = context.clock.now() + STEP_WAIT_MAX;
        let map = client.shard_map(deadline).await?;
        let mut shards = Vec::new();
        for shard in std::iter::once(ShardId::ROOT).chain(map.shards.iter().map(|shard| shard.id)) {
            let members: Vec<Value> = self.processes.iter().filter_map(|process| process.digest_json(shard)).collect();
            let format = client.format(shard, deadline).await?.format.0;
            shards.push(json!({ "shard": shard.0, "format": format, "members": members }));
        }
        Ok(json!({
            "format": self.root.format.0,
            "is_finished": self.is_finished(),
            "can_roll_back": self.can_roll_back(),
            "obstacles": self.obstacles(),
            "processes": self.processes.iter().map(Process::to_json).collect::<Vec<_>>(),
            "shards": shards,
        }))
    }
}

impl Process {
    fn name(&self) -> &str {
        &self.member.row.profile.name
    }

    fn obstacle(&self, target: &ReleaseInfo) -> Option<String> {
        let has_failed = |shard: &ShardStatus| !shard.failure.is_empty();
        match &self.answer {
            None if register::is_metadata(&self.member) => Some("does not answer: start it, or remove it".to_owned()),
            Some(answer) if !answer.quarantine.is_empty() || answer.shards.iter().any(has_failed) => {
                Some("is quarantined or has a failed shard: see `cairn admin status`".to_owned())
            }
            _ if self.release.format < target.format => {
                Some(format!("has release {}: start it with release {}", self.release.name, target.name))
            }
            _ => None,
        }
    }

    fn to_json(&self) -> Value {
        let release = &self.release;
        json!({ "node": self.member.node.0, "name": self.name(), "release": release.name, "format": release.format.0 })
    }

    /// Returns this node's digest of all writes to `shard`, and the log index up to which it was computed. Members that
    /// report the same index must report the same digest.
    fn digest_json(&self, shard: ShardId) -> Option<Value> {
        let last = self.answer.as_ref()?.shards.iter().find(|status| status.shard == shard)?.last_digest;
        Some(json!({ "node": self.member.node.0, "index": last.index.0, "digest": format!("{:032x}", last.digest.0) }))
    }
}
