//! Names the part of the cluster that limits a number, and the step that would raise the number.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use cairn_types::s3::StorageClass;
use cairn_types::{FragmentSet, Geometry};

use super::{MemberHome, ShardMember};
use crate::cluster_map::{ClusterMap, FailureDomain, PlacementGroup};
use crate::geometry_rule::geometry_of;
use crate::limits::DOMAINS_FOR_WIDEST;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    Fragments { class: StorageClass, geometry: Geometry },
    Metadata { copies: usize },
    ClusterKey { copies: usize },
    Majority { working: usize, voters: usize },
    Gateways { running: usize },
    Uploads { class: StorageClass },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Remedy {
    Heal,
    /// The blobs have less parity than new ones, and Cairn leaves them so.
    Rewrite,
    /// The pool needs this many disks, or storage nodes, for its next geometry.
    Grow {
        to: usize,
        kind: FailureDomain,
    },
    ChooseGeometry,
    SpreadOverNodes,
    SpreadOverZones,
    MendMember,
    FinishUpgrade,
    SpreadMembersOverZones,
    /// The metadata needs this many disks of `cairn server`, or metadata nodes.
    AddMembers {
        to: usize,
        kind: FailureDomain,
    },
    CopyKey,
    AddGateway,
    AddWritableDisks,
    /// Cairn offers nothing safer.
    Nothing,
}

pub(super) fn for_fragments(
    map: &ClusterMap,
    group: &PlacementGroup,
    lost: FragmentSet,
    kind: FailureDomain,
) -> Remedy {
    let pool = map.pool_of(group.class);
    let parity = pool.target.geometry.parity();
    let has_more_parity = |domains: &usize| geometry_of(*domains).is_some_and(|next| next.parity() > parity);
    match kind {
        FailureDomain::Zone if pool.target.domain < kind => Remedy::SpreadOverZones,
        FailureDomain::Node if pool.target.domain < kind => Remedy::SpreadOverNodes,
        _ if !lost.is_empty() || !map.is_spread(group) || map.is_outdated(group) => Remedy::Heal,
        _ if group.geometry.parity() < parity || group.domain < kind => Remedy::Rewrite,
        _ if pool.is_fixed => Remedy::ChooseGeometry,
        _ => match (2..=DOMAINS_FOR_WIDEST).find(has_more_parity) {
            Some(to) => Remedy::Grow { to, kind: pool.target.domain.min(FailureDomain::Node) },
            None => Remedy::Nothing,
        },
    }
}

pub(super) fn for_metadata(members: &[ShardMember], kind: FailureDomain, allows_more_copies: bool) -> Remedy {
    let voters = members.iter().filter(|member| member.is_voter).count();
    let zones: BTreeSet<&str> = members.iter().filter_map(zone_of).collect();
    let host = if zones.is_empty() { FailureDomain::Disk } else { FailureDomain::Node };
    if members.iter().any(|member| !member.is_copy || !member.takes_writes) {
        Remedy::MendMember
    } else if kind == FailureDomain::Zone && zones.len() < members.len() {
        Remedy::SpreadMembersOverZones
    } else if voters >= 5 {
        Remedy::Nothing
    } else if !allows_more_copies && members.len() != 2 {
        Remedy::FinishUpgrade
    } else {
        Remedy::AddMembers { to: if voters < 3 { members.len().min(2) + 1 } else { 5 }, kind: host }
    }
}

fn zone_of(member: &ShardMember) -> Option<&str> {
    match &member.home {
        MemberHome::Disk(_) => None,
        MemberHome::Node { zone, .. } => Some(zone),
    }
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = |copies: &usize| if *copies == 1 { "copy" } else { "copies" };
        match self {
            Self::Fragments { class, geometry } => write!(f, "the fragments of {} ({geometry})", class.as_str()),
            Self::Metadata { copies } => write!(f, "the metadata ({copies} complete {})", noun(copies)),
            Self::ClusterKey { copies } => write!(f, "the cluster key ({copies} {} on the disks)", noun(copies)),
            Self::Majority { working, voters } => {
                write!(f, "the metadata's majority ({working} of {voters} voters work)")
            }
            Self::Gateways { running } => write!(f, "the gateways ({running} running)"),
            Self::Uploads { class } => write!(f, "the disks that take uploads to {}", class.as_str()),
        }
    }
}

impl Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Heal => "let the data heal: `cairn admin heal status` says what it needs",
            Self::Rewrite => {
                "copy the objects that are older than the pool's present geometry, and delete the originals"
            }
            Self::Grow { to, kind: FailureDomain::Disk } => return write!(f, "grow to {to} disks"),
            Self::Grow { to, .. } => return write!(f, "grow to {to} storage nodes"),
            Self::ChooseGeometry => "choose more parity with `cairn admin class set`",
            Self::SpreadOverNodes => "run a cluster with a storage node for each fragment",
            Self::SpreadOverZones => "spread the storage nodes evenly over more zones, with the setting `zone`",
            Self::MendMember => "bring the missing metadata members back, or wait until they have caught up",
            Self::FinishUpgrade => "finish the upgrade, because only then does the metadata get further copies",
            Self::SpreadMembersOverZones => "spread the metadata nodes over more zones, with the setting `zone`",
            Self::AddMembers { to, kind } => {
                let hosts = if *kind == FailureDomain::Disk { "disks" } else { "metadata nodes" };
                let setting = if *to == 5 { ", and set `metadata-copies` to 5" } else { "" };
                return write!(f, "provide {to} {hosts} with room for the metadata{setting}");
            }
            Self::CopyKey => "copy the file cluster-key into every data directory",
            Self::AddGateway => "start another gateway",
            Self::AddWritableDisks => "add disks in further failure domains, or make room on the full ones",
            Self::Nothing => "replicate to another region, because one cluster offers no more",
        })
    }
}
