//! Keeps the right number of metadata members in `cairn server`: three members, each on its own disk. A server with
//! fewer than three disks has one member. This module adds new members on disks without a member, and removes the
//! members that were replaced. The root shard's leader then moves the shards, as in a cluster of many processes.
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
use cairn_catalog::query::{self, MemberNode};
use cairn_catalog::rows::{DiskRow, DiskState};
use cairn_metadata::limits::{MEMBER_SILENCE_MAX, MEMBERS_CHECK_INTERVAL, VOTERS_MAX};
use cairn_metadata::{MemberError, Route, remove_member_keeping};
use cairn_placement::ShardMap;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant};
use cairn_types::{NodeId, NodeState, UnixMillis};

use super::local_disks::LocalDisks;
use super::members::{CHECK_INTERVAL, Members, is_working, member_count};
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
/// and any others leave.
fn decide(conditions: &BTreeMap<NodeId, Condition>, wanted: usize) -> Changes {
    let with = |condition| conditions.iter().filter(move |(_, own)| **own == condition).map(|(node, _)| *node);
    let staying = with(Condition::Working).chain(with(Condition::Missing)).count();
    let new_members = wanted.saturating_sub(staying);
    let replaced = with(Condition::Replaceable).skip(new_members);
    let surplus = with(Condition::Working).skip(VOTERS_MAX);
    Changes { new_members, leaving: with(Condition::Removed).chain(replaced).chain(surplus).collect() }
}

/// Checks and replaces the members until shutdown. S3 is served meanwhile.
pub(super) async fn run(members: Arc<Members>, disks: Arc<LocalDisks>) {
    let context = Context::current();
    let mut rounds = Rounds { members, context: context.clone(), missing: BTreeMap::new() };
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
    missing: BTreeMap<NodeId, Absence>,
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

        let wanted = member_count(registered.disks.iter().filter(|disk| disk.row.state != DiskState::Removed).count());
        let mut free = self.members.free_directories();
        free.retain(|(_, claim)| disk_of(claim, &registered).is_some_and(is_healthy));
        for member in self.members.running.all() {
            member.set_has_free_directory(wanted > 1 && !free.is_empty());
            member.set_allows_one_voter(wanted == 1);
        }
        let changes = decide(&conditions, wanted);
        for (path, claim) in free.into_iter().take(changes.new_members) {
            self.members.add(&path, claim).await;
        }
        for node in changes.leaving {
            self.remove(node, wanted).await?;
        }
        Ok(())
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
    async fn remove(&self, node: NodeId, wanted: usize) -> Result<()> {
        match remove_member_keeping(&self.members.client, node, wanted.min(2), self.deadline()).await {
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
    use super::{NodeId, decide};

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
    fn a_removed_member_leaves_at_once() {
        assert_eq!(changes(&[Working, Removed, Working]), (1, vec![2]));
    }

    #[test]
    fn a_server_returns_to_three_members_if_the_missing_one_comes_back_during_its_replacement() {
        assert_eq!(changes(&[Working, Working, Working, Working]), (0, vec![4]));
    }
}
