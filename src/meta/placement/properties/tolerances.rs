//! Checks [`tolerance`] against brute force: every set of failures is tried.

use std::collections::{BTreeMap, BTreeSet};

use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, FragmentSet, GroupCount, NodeId};
use proptest::prelude::{Just, Strategy, any, prop, proptest};

use super::{bare, cases, cluster, geometry, grown, table};
use crate::FailureDomain::{self, Disk, Node, Zone};
use crate::combinations::Combinations;
use crate::{ClusterMap, KeyCopies, Layout, MemberHome, Part, Remedy, ShardMember, tolerance};

const ZONES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn voter(home: MemberHome) -> ShardMember {
    ShardMember { home, is_voter: true, is_copy: true, takes_writes: true }
}

fn metadata_node(number: u64, zone: &str) -> MemberHome {
    MemberHome::Node { node: NodeId(100 + number), zone: zone.to_owned() }
}

/// Returns a healthy cluster with three gateways, no blobs and one shard.
fn layout(map: ClusterMap, members: Vec<ShardMember>) -> Layout {
    let disks: BTreeSet<DiskId> = map.disks.iter().map(|disk| disk.id).collect();
    Layout {
        table: table(map),
        counts: Vec::new(),
        readable: disks.clone(),
        writable: disks,
        shards: vec![members],
        key: KeyCopies::Elsewhere,
        gateways: (200..203).map(NodeId).collect(),
        allows_more_copies: true,
    }
}

/// Returns a `cairn server` with voters on its first disks.
fn server(disks: usize, voters: u64) -> Layout {
    layout(cluster(&[disks]), (1..=voters).map(|disk| voter(MemberHome::Disk(DiskId(disk)))).collect())
}

fn counts(layout: &Layout, kind: FailureDomain) -> (u8, u8) {
    let found = tolerance(layout, kind).unwrap();
    (found.without_loss.count, found.without_pause.count)
}

#[test]
fn a_single_member_makes_the_second_disk_useless() {
    let mut two = server(2, 1);
    let loss = tolerance(&two, Disk).unwrap().without_loss;
    assert_eq!((loss.count, loss.weakest), (0, Part::Metadata { copies: 1 }));
    two.allows_more_copies = false;
    assert_eq!(tolerance(&two, Disk).unwrap().without_loss.remedy, Remedy::FinishUpgrade);
}

#[test]
fn a_learner_counts_only_while_it_is_in_step() {
    let mut two = server(2, 1);
    two.shards[0].push(ShardMember { is_voter: false, ..voter(MemberHome::Disk(DiskId(2))) });
    assert_eq!(counts(&two, Disk), (1, 0));
    assert_eq!(tolerance(&two, Disk).unwrap().without_loss.remedy, Remedy::Grow { to: 3, kind: Disk });
    two.shards[0][1].is_copy = false;
    assert_eq!(counts(&two, Disk), (0, 0));
    assert_eq!(tolerance(&two, Disk).unwrap().without_loss.remedy, Remedy::MendMember);
}

#[test]
fn twelve_disks_need_five_members() {
    assert_eq!(counts(&server(12, 5), Disk), (4, 2));
    assert_eq!(counts(&server(12, 3), Disk), (2, 1));
    assert_eq!(tolerance(&server(12, 3), Disk).unwrap().without_loss.remedy, Remedy::AddMembers { to: 5, kind: Disk });
    assert_eq!(counts(&server(12, 5), Node), (0, 0));
}

#[test]
fn a_key_on_one_disk_is_the_weakest_part_but_a_key_elsewhere_is_not() {
    let mut six = server(6, 3);
    let fragments = Part::Fragments { class: StorageClass::Standard, geometry: geometry(4, 2) };
    assert_eq!(tolerance(&six, Disk).unwrap().without_loss.weakest, fragments);
    six.key = KeyCopies::OnDisks([DiskId(4)].into());
    let loss = tolerance(&six, Disk).unwrap().without_loss;
    assert_eq!((loss.count, loss.weakest, loss.remedy), (0, Part::ClusterKey { copies: 1 }, Remedy::CopyKey));
}

#[test]
fn a_zone_with_a_majority_of_a_shard_must_not_fail() {
    let with_members_in = |zones: [&str; 3]| {
        let members = (0..).zip(zones).map(|(number, zone)| voter(metadata_node(number, zone)));
        layout(grown(bare(&[1; 6], &ZONES[..3])), members.collect())
    };
    assert_eq!(counts(&with_members_in(["a", "b", "c"]), Zone), (1, 1));
    assert_eq!(counts(&with_members_in(["a", "b", "b"]), Zone), (1, 0));
    let unzoned = tolerance(&with_members_in(["", "", ""]), Zone).unwrap().without_loss;
    assert_eq!((unzoned.count, unzoned.remedy), (0, Remedy::SpreadMembersOverZones));
}

#[test]
fn the_fallback_groups_of_two_nodes_count_only_while_they_have_blobs() {
    let mut two = layout(cluster(&[2, 2]), (0..3).map(|number| voter(metadata_node(number, ""))).collect());
    assert_eq!(counts(&two, Node), (1, 1));
    let group = two.table.map().groups.iter().find(|group| group.is_flagged()).unwrap().id;
    two.counts.push(GroupCount { group, missing: FragmentSet::EMPTY, blobs: 1 });
    assert_eq!(counts(&two, Node), (0, 0));
}

/// Returns the name of the disk, node or zone in which something is.
fn name_of(map: &ClusterMap, home: &MemberHome, kind: FailureDomain) -> String {
    match (home, kind) {
        (MemberHome::Disk(disk), Disk) => format!("disk {}", disk.0),
        (MemberHome::Disk(disk), Node) => format!("node {}", map.node_of(*disk).unwrap().id.0),
        (MemberHome::Disk(disk), Zone) => map.node_of(*disk).unwrap().zone.clone(),
        (MemberHome::Node { node, .. }, Disk | Node) => format!("node {}", node.0),
        (MemberHome::Node { zone, .. }, Zone) => zone.clone(),
    }
}

/// Plays sets of failures. Each disk, node or zone is one bit of a set.
struct Game<'a> {
    layout: &'a Layout,
    bits: BTreeMap<MemberHome, u32>,
    /// For each kind of blob: the fragments that it needs, and for each that it has, the failures that destroy it.
    blobs: BTreeSet<(usize, Vec<u32>)>,
}

impl<'a> Game<'a> {
    fn new(layout: &'a Layout, kind: FailureDomain) -> Self {
        let map = layout.table.map();
        let members = layout.shards.iter().flatten().map(|member| member.home.clone());
        let homes: Vec<MemberHome> = map.disks.iter().map(|disk| MemberHome::Disk(disk.id)).chain(members).collect();
        let names: BTreeSet<String> = homes.iter().map(|home| name_of(map, home, kind)).collect();
        let bit = |home| 1 << names.iter().position(|name| *name == name_of(map, home, kind)).unwrap();
        let bits: BTreeMap<MemberHome, u32> = homes.iter().map(|home| (home.clone(), bit(home))).collect();
        let blob = |count: &GroupCount| {
            let group = map.group(count.group).unwrap();
            let kept = group.geometry.indexes().filter(|index| !count.missing.contains(*index));
            let holders = kept.map(|index| group.holders(index, group.epoch));
            let there = holders.filter(|disks| disks.iter().all(|disk| layout.readable.contains(disk)));
            let fatal = there.map(|disks| disks.into_iter().fold(0, |set, disk| set | bits[&MemberHome::Disk(disk)]));
            let mut fatal: Vec<u32> = fatal.collect();
            fatal.sort_unstable();
            (usize::from(group.geometry.data()), fatal)
        };
        let blobs = layout.counts.iter().map(blob).collect();
        Self { layout, bits, blobs }
    }

    fn is_left(&self, home: &MemberHome, set: u32) -> bool {
        self.bits[home] & set == 0
    }

    fn loses_data(&self, set: u32) -> bool {
        let has_copy =
            |members: &Vec<ShardMember>| members.iter().any(|one| one.is_copy && self.is_left(&one.home, set));
        let has_key =
            |disk: &DiskId| self.layout.readable.contains(disk) && self.is_left(&MemberHome::Disk(*disk), set);
        matches!(&self.layout.key, KeyCopies::OnDisks(disks) if !disks.iter().any(has_key))
            || !self.layout.shards.iter().all(has_copy)
            || self.blobs.iter().any(|(needed, fatal)| fatal.iter().filter(|by| **by & set == 0).count() < *needed)
    }

    fn stops_requests(&self, set: u32) -> bool {
        let has_majority = |members: &Vec<ShardMember>| {
            let voters = || members.iter().filter(|one| one.is_voter);
            2 * voters().filter(|one| one.takes_writes && self.is_left(&one.home, set)).count() > voters().count()
        };
        let is_up = |disk| self.layout.writable.contains(&disk) && self.is_left(&MemberHome::Disk(disk), set);
        self.loses_data(set)
            || !self.layout.shards.iter().all(has_majority)
            || self.layout.table.choose(StorageClass::Standard, &is_up, &|_| 0, 0, &[]).is_none()
    }

    /// Tries all sets of no failure, of one, of two and so on. Returns the size up to which none `is_fatal`.
    fn harmless_size(&self, is_fatal: impl Fn(u32) -> bool) -> u8 {
        let units = self.bits.values().fold(0, |all, bit| all | bit).count_ones() as usize;
        let set_of = |numbers: Vec<usize>| numbers.iter().fold(0, |set, number| set | 1 << number);
        let fatal = (0..=units).find(|size| Combinations::new(units, *size).map(set_of).any(&is_fatal));
        fatal.unwrap().saturating_sub(1) as u8
    }
}

fn agrees_with_brute_force(layout: &Layout) {
    for kind in [Disk, Node, Zone] {
        let game = Game::new(layout, kind);
        let tried =
            (game.harmless_size(|set| game.loses_data(set)), game.harmless_size(|set| game.stops_requests(set)));
        assert_eq!(counts(layout, kind), tried, "{kind:?}");
    }
}

/// Returns the disks of each node, at most 13 in all.
fn nodes() -> impl Strategy<Value = Vec<usize>> {
    let one = (1..=13usize).prop_map(|disks| vec![disks]);
    let equal = (2..=13usize).prop_map(|nodes| vec![1; nodes]);
    let mixed = prop::collection::vec(1..=3usize, 2..7).prop_filter("13 disks", |all| all.iter().sum::<usize>() <= 13);
    proptest::prop_oneof![one, equal, mixed, Just(vec![12]), Just(vec![1; 13])]
}

/// Builds a cluster. Most of the `dice` change nothing, so that high numbers occur too.
fn random_layout(nodes: &[usize], zones: usize, dice: &[usize]) -> Layout {
    let mut dice = dice.iter().copied();
    let mut roll = |sides: usize| dice.next().unwrap() % sides;
    let mut map = grown(bare(nodes, &ZONES[..zones]));
    let disks = map.disks.len();
    for _ in 0..roll(8).saturating_sub(4) {
        let at = roll(map.groups.len());
        let group = &mut map.groups[at];
        let to = DiskId(1 + roll(disks) as u64);
        let index = group.geometry.index(roll(group.disks.len()) as u8).unwrap();
        if !group.disks.contains(&to) {
            group.give_place(index, to);
        }
    }
    let mut shard = || -> Vec<ShardMember> {
        let size = [1, 2, 3, 3, 5, 5, 5, 5, 5, 5][roll(10)].min(if nodes.len() == 1 { disks } else { 5 });
        let first = roll(13);
        let member = |number: usize| ShardMember {
            home: match nodes.len() {
                1 => MemberHome::Disk(DiskId(1 + ((first + number) % disks) as u64)),
                _ => metadata_node(((first + number) % 6) as u64, ZONES[(first + number) % 6 % zones]),
            },
            is_voter: size != 2 || number == 0,
            is_copy: roll(24) > 0,
            takes_writes: roll(24) > 0,
        };
        (0..size).map(member).collect()
    };
    let shards = vec![shard(), shard()];
    let mut made = Layout { shards, ..layout(map, Vec::new()) };
    let groups = made.table.map().groups.iter();
    made.counts = groups.map(|group| GroupCount { group: group.id, missing: FragmentSet::EMPTY, blobs: 1 }).collect();
    if roll(6) == 0 {
        let at = roll(made.counts.len());
        made.counts[at].missing = geometry(1, 0).indexes().collect();
    }
    if roll(3) == 0 {
        made.key = KeyCopies::OnDisks(made.readable.iter().copied().filter(|_| roll(3) > 0).collect());
    }
    made.readable.retain(|_| roll(40) > 0);
    let full_of_ten = [0, 0, 3, 6][roll(4)];
    made.writable = made.readable.iter().copied().filter(|_| roll(10) >= full_of_ten).collect();
    made
}

fn layouts() -> impl Strategy<Value = (Vec<usize>, usize, Vec<usize>)> {
    (nodes(), 1..=ZONES.len(), prop::collection::vec(any::<usize>(), 100))
}

proptest! {
    #![proptest_config(cases(8))]

    #[test]
    fn both_numbers_agree_with_every_set_of_failures((nodes, zones, dice) in layouts()) {
        agrees_with_brute_force(&random_layout(&nodes, zones, &dice));
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn both_numbers_agree_in_many_maps((nodes, zones, dice) in layouts()) {
        agrees_with_brute_force(&random_layout(&nodes, zones, &dice));
    }
}
