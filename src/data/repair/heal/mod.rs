//! Decides which disks give their places to others, and tells operators how much data is in danger.
//!
//! A healer runs beside every member of the root shard and acts only while that member is the leader. It works in
//! turns, one about every `HEAL_INTERVAL`. In each turn it reads the storage nodes' reports and the shards' blob
//! counts, plans moves, and writes the new map. The storage nodes then copy or rebuild the fragments.
//!
//! # Crash
//! The healer stores only one thing, in each disk's row: the time at which the disk went missing or was fenced (closed
//! to writes after a failure). A new leader plans again from the map, the rows and new reports.

mod abandoned;
mod counts;
mod disks;
mod health;
mod plan;
mod progress;
mod repairs;
#[cfg(test)]
mod tests;
mod waits;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{DiskNote, NoteDisks};
use cairn_catalog::limits::DISKS_NOTED_MAX;
use cairn_metadata::{HealthBoard, MetadataClient, MetadataError, Route};
use cairn_placement::ClusterMap;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::NodeId;
use futures::future::join_all;

use self::abandoned::Abandoned;
use self::counts::Counts;
use self::disks::{Disks, WriteRefusals};
use self::health::Summary;
use self::plan::{plan, work};
use self::progress::{Rate, left_bytes};
use self::repairs::Repairs;
use self::waits::waits;
use crate::limits::{COUNTS_WAIT_MAX, HEAL_INTERVAL, HEAL_TURN_MAX, REBUILD_AFTER_DEFAULT};
use crate::map::{MapUpdate, current_map, members, take_members};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HealerSettings {
    /// How long to wait for a missing or fenced disk before other disks take over its places.
    pub rebuild_after: Duration,
}

impl Default for HealerSettings {
    fn default() -> Self {
        Self { rebuild_after: REBUILD_AFTER_DEFAULT }
    }
}

/// Moves places to other disks, and counts the blobs in danger. The module comment explains how.
pub struct Healer {
    context: Context,
    client: MetadataClient,
    leading_board: LeadingBoard,
    settings: HealerSettings,
}

/// The observations that a healer keeps from one turn to the next, as long as its member leads.
#[derive(Default)]
struct Memory {
    rate: Rate,
    refusals: WriteRefusals,
    repairs: Repairs,
    abandoned: Abandoned,
}

/// Returns the [`HealthBoard`] of the root shard's leader, or `None` if the leader is not in this process.
pub type LeadingBoard = Box<dyn Fn() -> Option<Arc<HealthBoard>> + Send + Sync>;

impl Healer {
    /// Creates the healer for a process that runs metadata nodes.
    pub fn new(
        context: Context,
        client: MetadataClient,
        leading_board: LeadingBoard,
        settings: HealerSettings,
    ) -> Self {
        Self { context, client, leading_board, settings }
    }

    /// Heals until shutdown, whenever a metadata node of this process leads the root shard.
    pub fn start(self) {
        let tasks = self.context.tasks.clone();
        self.context.tasks.clone().spawn("healer", OnExit::Report, async move {
            select(tasks.shutdown_requested(), self.run()).await;
        });
    }

    async fn run(self) {
        let mut memory = Memory::default();
        loop {
            self.context.clock.sleep_about(HEAL_INTERVAL).await;
            let Some(board) = (self.leading_board)() else {
                memory = Memory::default();
                continue;
            };
            if let Err(error) = self.turn(&board, &mut memory).await {
                tracing::warn!(%error, "could not plan the healing; retrying");
            }
        }
    }

    async fn turn(&self, board: &HealthBoard, memory: &mut Memory) -> Result<(), MetadataError> {
        let deadline = self.context.clock.now() + HEAL_TURN_MAX;
        // `take_members` copies the states of nodes and disks from their rows into the map. Read the map before these
        // rows, so that the rows cannot be older than the map.
        let (epoch, mut map) = current_map(&self.client, deadline).await?;
        let members = members(&self.client, deadline).await?;
        let before = map.clone();
        take_members(&mut map, &members);
        let metadata_nodes = self.metadata_nodes(&map, deadline).await?;
        let counted = self.context.clock.now();
        let counts = self.counts(counted + COUNTS_WAIT_MAX).await?;
        // Read the reports last. Otherwise they could look stale just because a shard was slow to answer.
        let Some(reports) = board.reports() else { return Ok(()) };
        let (now, wall) = (self.context.clock.now(), self.context.clock.wall());
        let disks = Disks::new(&members, &reports, now, wall).with_refusals(&mut memory.refusals);
        if disks.any_unknown() {
            // A new leader waits until it knows the state of every disk. Until then it publishes no summary, because a
            // summary might wrongly say that no blobs are in danger.
            return Ok(());
        }
        if let Err(error) = self.note(&disks, deadline).await {
            tracing::info!(%error, "could not record which disks are missing; retrying");
        }

        let plan = plan(map, &disks, &counts, &mut memory.repairs, self.settings);
        let voters = board.voters();
        let released = memory.abandoned.released(&plan.map, &plan.abandoned, counted);
        let left = left_bytes(&plan, &reports, &counts.known);
        let summary = Summary {
            wall,
            map: &plan.map,
            members: &members,
            reports: &reports,
            disks: &disks,
            danger: plan.danger.as_ref(),
            silent: &counts.silent,
            stuck: &plan.stuck,
            room_bytes: plan.room_bytes,
            // `counts.shards` leaves out the root shard.
            shards: counts.shards + 1,
            left: &left,
            released: &released,
            waits: &waits(&plan, &disks, &memory.repairs, &released),
            metadata_nodes: &metadata_nodes,
            voters: voters.as_ref(),
        };
        let progress = memory.rate.progress(&reports, left.values().sum(), now);
        let update = MapUpdate { expected: epoch, map: &plan.map };
        let is_current = if plan.map == before { Ok(true) } else { update.submit(&self.client, deadline).await };
        if is_current == Ok(false) {
            // Another process has changed the map. The next turn plans again.
            return Ok(());
        }
        // The summary describes the planned map, so publish it after storing that map. Publish it even if storing has
        // failed, because operators also need the numbers while the root shard cannot write.
        board.set_health(reports.term, summary.health(progress));
        is_current?;
        memory.abandoned.note(&plan.map, &plan.abandoned, self.context.clock.now());
        board.set_work(reports.term, work(&plan.map, &disks, plan.danger.as_ref(), &counts.known));
        Ok(())
    }

    /// Records in each disk's row when the disk went missing or was fenced, so that the next leader knows that time.
    async fn note(&self, disks: &Disks<'_>, deadline: Instant) -> Result<(), MetadataError> {
        let note = |(disk, missing_since)| DiskNote { disk, missing_since };
        let notes: Vec<DiskNote> = disks.notes().into_iter().map(note).collect();
        for some in notes.chunks(DISKS_NOTED_MAX) {
            let command = NoteDisks { disks: some.to_vec(), ..NoteDisks::default() };
            self.client.submit(Route::ROOT, command, deadline).await?;
        }
        Ok(())
    }

    /// Returns the nodes that keep metadata. Skips the call unless a disk is being drained.
    async fn metadata_nodes(&self, map: &ClusterMap, deadline: Instant) -> Result<BTreeSet<NodeId>, MetadataError> {
        if !map.disks.iter().any(|disk| map.is_draining(disk.id)) {
            return Ok(BTreeSet::new());
        }
        let map = self.client.refresh_shard_map(deadline).await?;
        let members = map.shards.iter().flat_map(|shard| &shard.members);
        Ok(map.hosts.iter().chain(&map.root_members).chain(members).copied().collect())
    }

    async fn counts(&self, deadline: Instant) -> Result<Counts, MetadataError> {
        let map = self.client.shard_map(deadline).await?;
        let asked = join_all(
            map.shards.iter().map(async |shard| (shard.id, self.client.group_counts(shard.id, deadline).await)),
        );
        let mut counts = Counts { known: Vec::new(), silent: Vec::new(), shards: map.shards.len() as u64 };
        for (shard, answer) in asked.await {
            match answer {
                Ok(some) => counts.known.extend(some),
                Err(error) => {
                    tracing::debug!(%shard, %error, "a shard did not count its blobs");
                    counts.silent.push(shard);
                }
            }
        }
        Ok(counts)
    }
}
