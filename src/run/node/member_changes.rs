//! Keeps the right number of metadata members in `cairn server`, each on its own disk. This module adds new members on
//! disks without a member, and removes the members that were replaced or are too many. The root shard's leader then
//! moves the shards, as in a cluster of many processes.
//!
//! # Invariants
//! A member is given up (stopped and excluded for good) only after it has left every shard. Until then, a shard might
//! need its vote for a majority.
//!
//! # Crash
//! Each check starts from the current rows of the root shard, so a crash leaves nothing to clean up. After a
//! restart, the wait for a missing member begins again.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use bytes::Bytes;
use cairn_catalog::command::SetNodeState;
use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_catalog::query::{self, MemberNode};
use cairn_catalog::rows::{DiskRow, DiskState};
use cairn_config::MemberSettings;
use cairn_metadata::limits::{MEMBER_SILENCE_MAX, MEMBERS_CHECK_INTERVAL, VOTERS_DEFAULT, VOTERS_MAX};
use cairn_metadata::{
    MemberError, Route, ShapeFacts, ShapeReader, ShardShape, remove_member_keeping, room_for_member, wanted_shape,
};
use cairn_placement::ShardMap;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant};
use cairn_types::{MIB, NodeId, NodeState, UnixMillis};

use super::local_disks::LocalDisks;
use super::members::{CHECK_INTERVAL, FreeDisk, Members, is_working};
use crate::register;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Condition {
    Working,
    /// The member or its disk is missing, and might still return.
    Missing,
    /// The member has been missing for too long, or its disk is being drained. It stays until it has a replacement.
    Replaceable,
    /// The member or its disk was removed. It leaves even without a replacement.
    Removed,
}

#[derive(PartialEq, Eq, Debug)]
struct Changes {
    new_members: usize,
    leaving: Vec<NodeId>,
}

/// Decides the next changes for a server that should have `wanted` members.
///
/// Only `Working` and `Missing` members count towards `wanted`, and new members make up the difference. A `Replaceable`
/// member stays until its replacement exists. So if two new members are still needed, two `Replaceable` members stay,
/// and any others leave. A working member is surplus only while no member is missing.
fn decide(conditions: &BTreeMap<NodeId, Condition>, wanted: usize) -> Changes {
    let with = |condition| conditions.iter().filter(move |(_, own)| **own == condition).map(|(node, _)| *node);
    let staying = with(Condition::Working).chain(with(Condition::Missing)).count();
    let new_members = wanted.saturating_sub(staying);
    let replaced = with(Condition::Replaceable).skip(new_members);
    let is_complete = with(Condition::Missing).next().is_none();
    let surplus = with(Condition::Working).skip(wanted.max(VOTERS_DEFAULT)).filter(|_| is_complete);
    Changes { new_members, leaving: with(Condition::Removed).chain(replaced).chain(surplus).collect() }
}

/// The means of a server for a fourth and a fifth member.
#[derive(Clone, Copy)]
struct Means {
    /// Members that work, or may still return.
    members: usize,
    /// Disks that have no member, and room for one.
    roomy_disks: usize,
    has_memory: bool,
}

/// Returns why a server cannot grow to five members. A server that has begun to grow goes on.
fn obstacle_to_five(means: Means) -> Option<&'static str> {
    if means.members > VOTERS_DEFAULT {
        None
    } else if !means.has_memory {
        Some("their logs do not fit into `memory`: raise it, or lower `metadata-log-memory`")
    } else if means.members + means.roomy_disks < VOTERS_MAX {
        Some("too few disks have room for a copy: free some space, or add disks")
    } else {
        None
    }
}

/// Checks and replaces the members until shutdown. S3 is served meanwhile.
pub(super) async fn run(members: Arc<Members>, disks: Arc<LocalDisks>, settings: MemberSettings) {
    let context = Context::current();
    let mut rounds = Rounds {
        members,
        context: context.clone(),
        settings,
        missing: BTreeMap::new(),
        facts: ShapeReader::default(),
        obstacle: None,
    };
    let always = async {
        let mut logged = None;
        loop {
            let paths: Vec<PathBuf> = disks.directories().iter().map(|directory| directory.path.clone()).collect();
            rounds.members.check(&paths).await;
            let failure = rounds.change_members().await.err().map(|error| format!("{error:#}"));
            if let Some(reason) = failure.as_ref().filter(|_| failure != logged) {
                tracing::warn!("cannot check or replace the metadata members now: {reason}");
            }
            logged = failure;
            context.clock.sleep_about(CHECK_INTERVAL).await;
        }
    };
    select(context.tasks.shutdown_requested(), always).await;
}

struct Rounds {
    members: Arc<Members>,
    context: Context,
    settings: MemberSettings,
    missing: BTreeMap<NodeId, Absence>,
    facts: ShapeReader,
    /// The last logged reason why the server has fewer members than it should.
    obstacle: Option<&'static str>,
}

struct Absence {
    since: Instant,
    is_logged: bool,
}

impl Rounds {
    async fn change_members(&mut self) -> Result<()> {
        let registered = register::members(&self.members.client, self.deadline()).await?;
        let map = self.members.client.refresh_shard_map(self.deadline()).await?;
        let mut conditions = BTreeMap::new();
        for member in registered.nodes.iter().filter(|node| register::is_metadata(node)) {
            if member.row.state == NodeState::Removed && !register::keeps_metadata(&map, member.node) {
                self.members.given_up.lock().insert(member.node);
            } else {
                conditions.insert(member.node, self.condition(member, &registered, &map));
            }
        }
        self.missing.retain(|node, _| conditions.contains_key(node));

        let mut free = self.members.free_directories();
        free.retain(|disk| disk_of(&disk.claim, &registered).is_some_and(is_healthy));
        let staying = conditions.values().filter(|one| matches!(one, Condition::Working | Condition::Missing)).count();
        let wanted = self.wanted_shape(&registered).await?;
        let shape = self.fit(wanted, staying, &mut free);
        for member in self.members.running.all() {
            member.set_has_free_directory(shape != ShardShape::Single && !free.is_empty());
            member.set_server_shape(shape);
        }
        let changes = decide(&conditions, shape.members());
        for disk in free.into_iter().take(changes.new_members) {
            self.members.add(&disk.path, disk.claim).await;
        }
        for node in changes.leaving {
            self.remove(node, shape).await?;
        }
        Ok(())
    }

    async fn wanted_shape(&mut self, registered: &query::Members) -> Result<ShardShape> {
        let deadline = self.deadline();
        let format = self.facts.format(&self.members.client, deadline).await?;
        // A draining disk can be removed only after its member has left, so it is no place for one.
        let counts = |state| match state {
            DiskState::Active | DiskState::Fenced => true,
            DiskState::Draining => format < METADATA_COPIES_FORMAT,
            DiskState::Removed => false,
        };
        let places = registered.disks.iter().filter(|disk| counts(disk.row.state)).count();
        let parity = self.facts.parity(&self.members.client, places, deadline).await?;
        Ok(wanted_shape(ShapeFacts { format, places, parity, copies: self.settings.copies }))
    }

    /// Returns the shape that fits into the server, and drops the disks from `free` that are too full for it. A member
    /// that the shards cannot do without may use any free disk, and gets one with room if there is one.
    fn fit(&mut self, wanted: ShardShape, staying: usize, free: &mut Vec<FreeDisk>) -> ShardShape {
        let sizes = self.members.running.all().into_iter().map(|member| member.status().rows_bytes);
        let room = room_for_member(sizes.max().unwrap_or_default());
        let has_room = |disk: &FreeDisk| disk.room_bytes > room;
        free.sort_by_key(|disk| !has_room(disk));
        let roomy_disks = free.iter().filter(|disk| has_room(disk)).count();
        let has_memory = self.settings.memory.fits_members(VOTERS_MAX);
        let obstacle = match wanted {
            ShardShape::Five => obstacle_to_five(Means { members: staying, roomy_disks, has_memory }),
            ShardShape::Pair if staying == 1 && roomy_disks == 0 && !free.is_empty() => {
                free.clear();
                Some("the other disk has no room for a copy: free some space")
            }
            _ => None,
        };
        if let Some(reason) = obstacle.filter(|_| obstacle != self.obstacle) {
            let members = wanted.members();
            tracing::warn!(needed_mib = room.div_ceil(MIB), "the metadata should have {members} members, but {reason}");
        }
        self.obstacle = obstacle;
        if obstacle.is_some() { wanted.min(ShardShape::Three) } else { wanted }
    }

    fn condition(&mut self, member: &MemberNode, registered: &query::Members, map: &ShardMap) -> Condition {
        let disk = disk_of(&member.row.claim, registered);
        let has_disk_state = |state| disk.is_some_and(|disk| disk.state == state);
        let is_given_up = self.members.given_up.lock().contains(&member.node) || member.row.state == NodeState::Removed;
        if is_given_up || has_disk_state(DiskState::Removed) || !map.hosts.contains(&member.node) {
            return Condition::Removed;
        }
        if has_disk_state(DiskState::Draining) || member.row.state == NodeState::Draining {
            return Condition::Replaceable;
        }
        let running = self.members.running.all();
        let mut working =
            running.iter().filter(|node| is_working(node) && !node.status().is_full).filter_map(|node| node.identity());
        if working.any(|identity| identity.node == member.node) && disk.is_none_or(is_healthy) {
            self.missing.remove(&member.node);
            return Condition::Working;
        }
        // A missing member is not replaced while `cairn admin node hold` applies to the member or to its disk's node.
        let is_owner = |node: &&MemberNode| node.node == member.node || disk.is_some_and(|disk| disk.node == node.node);
        let is_held =
            registered.nodes.iter().filter(is_owner).any(|node| node.row.held_until > self.context.clock.wall());
        if self.note_missing(member) && !is_held { Condition::Replaceable } else { Condition::Missing }
    }

    /// Notes that a member is missing. Returns whether the wait for the member is over.
    fn note_missing(&mut self, member: &MemberNode) -> bool {
        let (now, replace_after) = (self.context.clock.now(), self.members.opener.settings.replace_after);
        let absence = self.missing.entry(member.node).or_insert(Absence { since: now, is_logged: false });
        if now >= absence.since + MEMBER_SILENCE_MAX && !std::mem::replace(&mut absence.is_logged, true) {
            tracing::warn!(
                "metadata member {} ({}) is missing or has failed: after {} s, a free disk takes over",
                member.node.0,
                member.row.profile.name,
                replace_after.as_secs()
            );
        }
        now.duration_since(absence.since) >= replace_after
    }

    /// Starts to take a member out of its shards. Marks the member as removed once it has left.
    async fn remove(&self, node: NodeId, shape: ShardShape) -> Result<()> {
        match remove_member_keeping(&self.members.client, node, shape.voters().min(2), self.deadline()).await {
            Err(MemberError::Unfinished { .. }) => return Ok(()),
            left => left?,
        }
        let removed = SetNodeState { node, state: NodeState::Removed };
        self.members.client.submit(Route::ROOT, removed, self.deadline()).await?;
        tracing::info!("removed metadata member {}", node.0);
        Ok(())
    }

    fn deadline(&self) -> Instant {
        self.context.clock.now() + MEMBERS_CHECK_INTERVAL
    }
}

/// Returns the disk that holds a directory or a member. `claim` is the random bytes that identify the directory or the
/// member. Both kinds of claim work, because a member's claim begins with the claim of its directory.
fn disk_of<'a>(claim: &Bytes, registered: &'a query::Members) -> Option<&'a DiskRow> {
    registered.disks.iter().map(|disk| &disk.row).find(|row| claim.starts_with(&row.claim))
}

fn is_healthy(disk: &DiskRow) -> bool {
    disk.state == DiskState::Active && disk.missing_since == UnixMillis(0)
}

#[cfg(test)]
mod tests {
    use super::Condition::{self, Missing, Removed, Replaceable, Working};
    use super::{Means, NodeId, decide, obstacle_to_five};

    fn changes(conditions: &[Condition]) -> (usize, Vec<u64>) {
        let changes = decide(&(1..).map(NodeId).zip(conditions.iter().copied()).collect(), 3);
        (changes.new_members, changes.leaving.iter().map(|node| node.0).collect())
    }

    #[test]
    fn a_missing_member_is_waited_for_and_leaves_only_when_it_has_a_replacement() {
        assert_eq!(changes(&[Missing, Working, Working]), (0, vec![]));
        assert_eq!(changes(&[Replaceable, Working, Working]), (1, vec![]));
        assert_eq!(changes(&[Replaceable, Working, Working, Working]), (0, vec![1]));
        assert_eq!(changes(&[Replaceable, Replaceable, Working, Working]), (1, vec![2]));
    }

    #[test]
    fn five_members_become_three_only_while_all_of_them_work() {
        assert_eq!(changes(&[Working; 5]), (0, vec![4, 5]));
        assert_eq!(changes(&[Missing, Working, Working, Working, Working]), (0, vec![]));
    }

    #[test]
    fn a_server_grows_to_five_members_only_if_both_fit_and_then_keeps_them() {
        let enough = Means { members: 3, roomy_disks: 2, has_memory: true };
        assert_eq!(obstacle_to_five(enough), None);
        assert!(obstacle_to_five(Means { roomy_disks: 1, ..enough }).is_some_and(|text| text.contains("room")));
        assert!(obstacle_to_five(Means { has_memory: false, ..enough }).is_some_and(|text| text.contains("memory")));
        assert_eq!(obstacle_to_five(Means { members: 4, roomy_disks: 0, has_memory: false }), None);
    }

    #[test]
    fn a_removed_member_leaves_at_once() {
        assert_eq!(changes(&[Working, Removed, Working]), (1, vec![2]));
    }

    #[test]
    fn a_server_returns_to_three_members_if_the_missing_one_comes_back_during_its_replacement() {
        assert_eq!(changes(&[Working, Working, Working, Working]), (0, vec![4]));
    }
}
