//! The JSON document behind `cairn admin heal status`. It shows how much data is at risk, and the progress of
//! rebuilding it.

use std::collections::BTreeMap;

use cairn_catalog::rows;
use cairn_metadata::{DiskHealth, Health, NodeHealth, Notice, Redundancy, Wait, WaitReason};
use cairn_placement::FailureDomain;
use cairn_types::{NodeState, UnixMillis, size_text};
use serde::{Deserialize, Serialize};

/// The summary from the healer (the component that plans rebuilds), in the form that `--json` prints.
#[derive(Serialize, Deserialize, Default, Debug)]
pub struct HealPage {
    pub disks: Vec<DiskSummary>,
    pub nodes: Vec<NodeSummary>,
    /// Number of blobs that cannot be read now. `None` if the number is unknown, because a shard did not answer, a disk
    /// is unchecked, or a restore is unfinished.
    pub unreadable: Option<u64>,
    /// Counts of the readable blobs below full redundancy. An entry `1 => 500` means that 500 blobs can each lose one
    /// more fragment and stay readable.
    pub can_lose: Option<BTreeMap<u8, u64>>,
    /// Shards that did not answer.
    pub silent_shards: Vec<u32>,
    /// Number of all shards.
    pub shards: u64,
    /// The lowest number of live voting members in any shard. `None` if unknown.
    pub fewest_voters: Option<u64>,
    /// The number of voting members that each shard should have. `None` if unknown.
    #[serde(default)]
    pub wanted_voters: Option<u64>,
    /// Whether a shard has too few voters and is waiting for a free metadata node to become its new voter.
    pub awaits_voter: bool,
    /// Number of places (positions in placement groups) whose data still has to be copied or rebuilt.
    pub places_not_whole: u64,
    pub rebuilt_bytes: u64,
    pub left_bytes: u64,
    pub bytes_per_second: u64,
    pub left_seconds: Option<u64>,
    /// Problems that block the rebuilding, with advice for the operator.
    pub notices: Vec<String>,
    /// The reasons for which places wait.
    #[serde(default)]
    pub waits: Vec<String>,
    /// Blobs that cannot be rebuilt.
    pub stuck: Vec<StuckLine>,
}

/// A disk, as the healer sees it.
#[derive(Serialize, Deserialize, Debug)]
pub struct DiskSummary {
    pub disk: u64,
    pub node: u64,
    pub node_name: String,
    pub directory: String,
    /// `active`, `draining` (being emptied), `fenced` (only serves reads, after a failed write) or `removed`.
    pub state: String,
    /// How many minutes the disk has been missing. `None` if the disk is not missing.
    pub missing_minutes: Option<u64>,
    pub takes_writes: bool,
    pub capacity_bytes: u64,
    pub used_bytes: u64,
    /// Free space for new fragments, including the space that compaction can free. `None` if the disk is missing.
    #[serde(default)]
    pub free_bytes: Option<u64>,
    /// Number of places (positions in placement groups) assigned to the disk.
    pub places: u64,
    /// Number of the disk's places whose data still has to be copied or rebuilt.
    pub places_not_whole: u64,
    pub left_bytes: u64,
    /// Number of disks that are taking over data from this disk.
    pub successors: u64,
    /// Whether the disk has not been compared with all other disks of its groups since it was opened.
    #[serde(default)]
    pub unchecked: bool,
    /// Whether the disk is being drained, and a metadata member still keeps its files there.
    #[serde(default)]
    pub holds_metadata: bool,
    /// Whether a restore or recovery is unfinished. The disk may then hold fragments beyond its places.
    #[serde(default)]
    pub awaits_restore: bool,
    /// Empty if the disk has no label.
    #[serde(default)]
    pub label: String,
    /// Places that the disk still has to hand over because its label has changed.
    #[serde(default)]
    pub foreign_places: u64,
}

/// A node, as the healer sees it.
#[derive(Serialize, Deserialize, Debug)]
pub struct NodeSummary {
    pub node: u64,
    pub name: String,
    pub zone: String,
    /// `active`, `draining` or `removed`.
    pub state: String,
    /// Remaining minutes of planned maintenance. `None` if no maintenance is planned.
    pub held_minutes: Option<u64>,
}

/// A blob that cannot be rebuilt.
#[derive(Serialize, Deserialize, Debug)]
pub struct StuckLine {
    /// The bucket of the object that the blob belongs to. This server always sets `bucket` and `key`. They need not be
    /// hidden, because nobody except administrators and operators can read this page.
    pub bucket: Option<String>,
    pub key: Option<String>,
    /// The object's version id. `None` for a part of an open upload, and for an object that was renamed.
    pub version: Option<String>,
    pub blob: String,
    pub reason: String,
}

impl From<&Health> for HealPage {
    fn from(health: &Health) -> Self {
        let (unreadable, can_lose, silent) = match &health.redundancy {
            Redundancy::Known(blobs) => (Some(blobs.unreadable), Some(blobs.by_spare_fragments.clone()), &[][..]),
            Redundancy::Unknown(silent) => (None, None, &silent.shards[..]),
        };
        let rebuild = health.rebuild.clone().unwrap_or_default();
        let stuck = health.stuck.iter().map(|stuck| StuckLine {
            bucket: Some(stuck.bucket.clone()),
            version: stuck.version.clone(),
            key: Some(String::from_utf8_lossy(stuck.label.key.as_bytes()).into_owned()),
            blob: stuck.blob.to_string(),
            reason: stuck.reason.clone(),
        });
        Self {
            disks: health.disks.iter().map(|disk| disk_state(disk, health)).collect(),
            nodes: health.nodes.iter().map(|node| node_state(node, health.made)).collect(),
            unreadable,
            can_lose,
            silent_shards: silent.iter().map(|shard| shard.0).collect(),
            shards: health.shards,
            fewest_voters: health.fewest_voters,
            wanted_voters: Some(health.wanted_voters).filter(|voters| *voters > 0),
            awaits_voter: health
                .notices
                .iter()
                .any(|notice| matches!(notice, Notice::VoterNeeded(needed) if needed.is_coming)),
            places_not_whole: health.disks.iter().map(|disk| disk.places_not_whole).sum(),
            rebuilt_bytes: rebuild.done_bytes,
            left_bytes: rebuild.left_bytes,
            bytes_per_second: rebuild.bytes_per_second,
            left_seconds: rebuild.left_seconds,
            notices: health.notices.iter().map(notice).collect(),
            waits: health.waits.iter().map(wait).collect(),
            stuck: stuck.collect(),
        }
    }
}

impl HealPage {
    /// Adjusts the page for an unfinished restore or recovery. The counts come from a map that may be outdated, so a
    /// count of 0 becomes unknown.
    pub fn during_restore(mut self) -> Self {
        if self.unreadable == Some(0) && self.can_lose.as_ref().is_some_and(|counts| counts.values().all(|n| *n == 0)) {
            (self.unreadable, self.can_lose) = (None, None);
        }
        self.disks.iter_mut().for_each(|disk| disk.awaits_restore = true);
        self.notices.push(
            "the metadata was restored or recovered, so more blobs may lack fragments: run `cairn admin metadata \
             check-restore`, then `finish-restore`"
                .to_owned(),
        );
        self
    }
}

fn disk_state(disk: &DiskHealth, health: &Health) -> DiskSummary {
    let node = health.nodes.iter().find(|node| node.node == disk.node);
    let is_draining = node.is_some_and(|node| node.state == NodeState::Draining);
    let state = match disk.state {
        rows::DiskState::Active | rows::DiskState::Fenced if is_draining => "draining",
        rows::DiskState::Active => "active",
        rows::DiskState::Draining => "draining",
        rows::DiskState::Fenced => "fenced",
        rows::DiskState::Removed => "removed",
    };
    DiskSummary {
        disk: disk.disk.0,
        node: disk.node.0,
        node_name: node.map(|node| node.name.clone()).unwrap_or_default(),
        directory: disk.directory.clone(),
        state: state.to_owned(),
        missing_minutes: disk.missing_since.map(|since| minutes(since, health.made)),
        takes_writes: disk.takes_writes,
        capacity_bytes: disk.capacity_bytes,
        used_bytes: disk.used_bytes,
        free_bytes: disk.missing_since.is_none().then_some(disk.free_bytes),
        places: disk.places,
        places_not_whole: disk.places_not_whole,
        left_bytes: disk.left_bytes,
        successors: disk.successors,
        unchecked: disk.is_unchecked,
        holds_metadata: disk.holds_metadata,
        awaits_restore: false,
        label: disk.label.clone(),
        foreign_places: disk.foreign_places,
    }
}

fn node_state(node: &NodeHealth, now: UnixMillis) -> NodeSummary {
    let state = match node.state {
        NodeState::Active => "active",
        NodeState::Draining => "draining",
        NodeState::Removed => "removed",
    };
    NodeSummary {
        node: node.node.0,
        name: node.name.clone(),
        zone: node.zone.clone(),
        state: state.to_owned(),
        held_minutes: node.held_until.map(|until| minutes(now, until)),
    }
}

fn minutes(since: UnixMillis, now: UnixMillis) -> u64 {
    now.0.saturating_sub(since.0) / 60_000
}

/// Describes the obstacles that keep places on their disks until an operator acts.
pub fn obstacles(health: &Health) -> Vec<String> {
    let is_obstacle = |notice: &&Notice| matches!(notice, Notice::DomainNeeded(_) | Notice::RoomNeeded(_));
    health.notices.iter().filter(is_obstacle).map(notice).collect()
}

fn labels_note(labels: &str) -> String {
    if labels.is_empty() { String::new() } else { format!(" (label {labels})") }
}

fn wait(wait: &Wait) -> String {
    let numbers: Vec<String> = wait.disks.iter().map(|disk| disk.0.to_string()).collect();
    let disks = format!("{} {}", if numbers.len() == 1 { "disk" } else { "disks" }, numbers.join(", "));
    let places = format!("{} {}", wait.places, if wait.places == 1 { "place" } else { "places" });
    match wait.reason {
        WaitReason::SharedDomain => format!(
            "{places} of {disks} share a node or zone with another place of their group: move a disk back, or add one \
             elsewhere"
        ),
        WaitReason::WritesRefused => {
            format!("writes are refused for {places} of {disks}: after a minute, other disks take over if they can")
        }
        WaitReason::GroupIsBusy => format!("other moves in the same groups come first for {places} of {disks}"),
        WaitReason::OnlyCopy => format!("no other copy exists for {places} of {disks}: bring the missing disks back"),
        WaitReason::Uploads => format!("the drain of {disks} waits some seconds for uploads that are just ending"),
        WaitReason::NoProgress => {
            format!("filling makes no progress for {places} of {disks}: the log of the storage node says why")
        }
        WaitReason::Repairs => format!("evening out the disks waits for the repairs, with {places} for {disks}"),
    }
}

fn notice(notice: &Notice) -> String {
    match notice {
        Notice::TooManyMissing(missing) => format!(
            "{} of {} disks are missing: nothing is rebuilt until some are back. Look for a failed switch or \
             power line",
            missing.missing, missing.disks
        ),
        Notice::DomainNeeded(needed) => {
            let (domains, addition) = match needed.domain {
                FailureDomain::Disk => ("disks", "a disk"),
                FailureDomain::Node => ("nodes", "a disk in another node"),
                FailureDomain::Zone => ("zones", "a disk in another zone"),
            };
            format!(
                "geometry {} needs {} {domains}, but only {} can take data: add {addition}, or bring the missing \
                 disks back{}",
                needed.geometry,
                needed.geometry.fragments(),
                needed.usable,
                labels_note(&needed.label)
            )
        }
        Notice::RoomNeeded(needed) => format!(
            "{} of data must move, but the eligible disks have room for only {}: add a disk, or delete objects{}",
            size_text(needed.needed_bytes),
            size_text(needed.free_bytes),
            labels_note(&needed.labels.join(", "))
        ),
        Notice::VoterNeeded(needed) => {
            let advice = if needed.is_coming {
                "another metadata node takes over if the missing member does not return"
            } else {
                "bring the missing member back, or add a metadata node"
            };
            format!("shard {} has only {} live metadata members: {advice}", needed.shard, needed.voters)
        }
    }
}
