//! Reports of storage nodes, and the healer's summary (docs/internals/formats/metadata-messages.md).
//!
//! # Invariants
//! If a shard does not answer, its count is reported as unknown, never as 0. An operator who sees 0 endangered blobs
//! would think it safe to remove another disk.

use std::collections::BTreeMap;

use cairn_catalog::rows::DiskState;
use cairn_placement::FailureDomain;
use cairn_types::record::{record, record_choice, record_enum};
use cairn_types::{BlobId, DiskId, Epoch, Geometry, GroupId, Label, NodeId, NodeState, ShardId, UnixMillis};

use crate::limits::{REPORT_PLACES_MAX, STUCK_BLOBS_MAX, STUCK_REASON_BYTES_MAX};

record! {
    /// State of a disk, as its node sees it.
    #[derive(Eq)]
    pub struct DiskReport {
        1 => pub disk: DiskId,
        2 => pub is_readable: bool,
        /// Whether the disk takes new fragments now. False if the disk is full, if its writes hang, or if `is_fenced`
        /// is set.
        3 => pub takes_writes: bool,
        /// Whether a sync failed. The disk then takes no writes until an administrator admits it again.
        4 => pub is_fenced: bool,
        /// Size of the device.
        5 => pub capacity_bytes: u64,
        /// Free space for new fragments, including the space that compaction can free.
        6 => pub free_bytes: u64,
        /// Total size of the fragments that are not deleted, counting only their payload.
        7 => pub used_bytes: u64,
        /// Number of fragments that are not deleted.
        8 => pub fragments: u64,
        /// Whether the device has not responded for some seconds, but may still recover. `is_readable` is false then.
        9 => pub is_hanging: bool,
        /// Whether the disk might lack fragments that the metadata does not list as missing. The node clears this flag
        /// when it has compared the disk with the other disks.
        10 => pub is_unchecked: bool,
        /// Whether the disk is unchecked, and was not even compared with the disks that answer.
        11 => pub awaits_audit: bool,
        /// The opening of the disk that the report is about. It changes with each start of the node; 0 if unknown.
        12 => pub opening: u64,
    }
}

record! {
    /// Identifies the assignment of a place (one position in a placement group) to a disk.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct PlaceName without unknown {
        1 => pub group: GroupId,
        /// Position in the group. For example, place 3 holds fragment 3 of every blob of the group.
        2 => pub index: u8,
        /// The group's epoch when the place was assigned to the disk. For a place that is not being filled, this is the
        /// group's current epoch.
        3 => pub since: Epoch,
    }
}

record! {
    /// Progress of a place that is being filled.
    #[derive(Eq)]
    pub struct FillReport {
        1 => pub place: PlaceName,
        /// Blobs whose fragment the disk still lacks.
        2 => pub left_blobs: u64,
        /// Bytes of these fragments.
        3 => pub left_bytes: u64,
    }
}

record! {
    /// A blob that cannot be rebuilt, because too few of its fragments are left.
    #[derive(Eq)]
    pub struct StuckBlob {
        /// The bucket and the object key that the blob was written for.
        1 => pub label: Label,
        2 => pub blob: BlobId,
        /// Human-readable explanation.
        3 => pub reason: String,
        /// Name of the bucket.
        4 => pub bucket: String,
        /// Version id as clients see it. `None` for a part of an open upload, and if the version was not found.
        5 => pub version: Option<String>,
    }
}

record! {
    /// Report of a storage node to the leader of the root shard.
    #[derive(Eq)]
    pub struct ReportCall {
        1 => pub node: NodeId,
        /// All disks that are mounted on the node.
        2 => pub disks: Vec<DiskReport>,
        /// Places that are now whole (completely filled). The node lists such a place in every report until the map
        /// shows the place as whole.
        3 => pub whole: Vec<PlaceName>,
        4 => pub filling: Vec<FillReport>,
        /// Bytes that were rebuilt after the start of the process.
        5 => pub rebuilt_bytes: u64,
        6 => pub stuck: Vec<StuckBlob>,
        /// Number of this process's earlier reports that were answered.
        7 => pub answered: u64,
    }
}

impl ReportCall {
    /// Truncates the lists to the lengths that the leader accepts. The list of disks is never truncated, because an
    /// omitted disk would count as missing.
    pub(crate) fn shorten(&mut self) {
        self.whole.truncate(REPORT_PLACES_MAX);
        self.filling.truncate(REPORT_PLACES_MAX);
        self.stuck.truncate(STUCK_BLOBS_MAX);
        for stuck in &mut self.stuck {
            stuck.reason.truncate(stuck.reason.floor_char_boundary(STUCK_REASON_BYTES_MAX));
        }
    }
}

record! {
    /// Work for a storage node.
    #[derive(Eq)]
    pub struct ReportAnswer {
        /// Places that the node must fill, the most endangered first.
        1 => pub places: Vec<PlaceName>,
        /// Whether the healer has assigned work in this leader's term. While this is false, the node ignores `places`
        /// and continues with the places that it was filling.
        2 => pub is_planned: bool,
        /// Whether the leader has seen a later report of this process. The machine was then reset to a snapshot that
        /// includes its memory, and the node must check its disks again.
        3 => pub went_back: bool,
    }
}

record! {
    /// Counts of the blobs that lack at least one fragment.
    #[derive(Eq)]
    pub struct EndangeredBlobs {
        /// Blobs that cannot be read now.
        1 => pub unreadable: u64,
        /// The other blobs, by the number of fragments that they can still lose.
        2 => pub by_spare_fragments: BTreeMap<u8, u64>,
    }
}

record! {
    /// Shards that did not say how many of their blobs are below full redundancy.
    #[derive(Eq)]
    pub struct SilentShards {
        1 => pub shards: Vec<ShardId>,
    }
}

record_choice! {
    /// Redundancy of all blobs, if every shard has answered. While a disk is unchecked, a count of 0 is unknown too.
    #[derive(Eq)]
    pub enum Redundancy {
        1 => Unknown(SilentShards),
        2 => Known(EndangeredBlobs),
    }
}

record! {
    /// A disk's entry in the summary.
    #[derive(Eq)]
    pub struct DiskHealth {
        1 => pub disk: DiskId,
        /// The node that the disk is mounted on.
        2 => pub node: NodeId,
        /// Where the node mounts the disk.
        3 => pub directory: String,
        /// The state in the disk's row, or `Fenced` if an active disk reports a failed sync.
        4 => pub state: DiskState,
        /// When the disk went missing. `None` while the disk is present.
        5 => pub missing_since: Option<UnixMillis>,
        /// Whether the disk takes new fragments now.
        6 => pub takes_writes: bool,
        7 => pub capacity_bytes: u64,
        8 => pub used_bytes: u64,
        /// Number of places that the disk has.
        9 => pub places: u64,
        /// Number of these places that are not whole (not completely filled yet).
        10 => pub places_not_whole: u64,
        /// Bytes of the fragments that the disk still lacks.
        11 => pub left_bytes: u64,
        /// Number of disks that are taking over fragments of this one.
        12 => pub successors: u64,
        /// Whether the only reason why the disk counts as missing is that its device has just begun to hang.
        13 => pub hangs_briefly: bool,
        /// Free space for new fragments, as in the disk's report.
        14 => pub free_bytes: u64,
        /// Whether the disk is present, but has not been compared with all other disks of its groups yet.
        15 => pub is_unchecked: bool,
        /// Whether the disk is being drained, and a metadata member of `cairn server` still keeps its files there.
        16 => pub holds_metadata: bool,
        /// As in the disk's report.
        17 => pub awaits_audit: bool,
        /// As in the disk's report.
        18 => pub opening: u64,
        19 => pub label: String,
        /// Places of pools with another label whose fragments the disk still has to hand over.
        20 => pub foreign_places: u64,
    }
}

impl DiskHealth {
    /// Returns whether the disk could be an old copy of itself, with losses that no count shows yet. `opening` is the
    /// one that its node names now, or 0 if unknown. After a quick restart, the summary is still about an earlier one.
    pub fn may_be_old_copy(&self, opening: u64) -> bool {
        self.awaits_audit || (self.opening != opening && self.opening != 0 && opening != 0)
    }
}

record! {
    /// A node's entry in the summary.
    #[derive(Eq)]
    pub struct NodeHealth {
        1 => pub node: NodeId,
        2 => pub name: String,
        3 => pub zone: String,
        4 => pub state: NodeState,
        /// End of planned maintenance. Until then, the fragments on the node's disks are not rebuilt on other disks.
        5 => pub held_until: Option<UnixMillis>,
        /// When this leader last received a report from the node.
        6 => pub last_heard: Option<UnixMillis>,
    }
}

record! {
    /// Progress of all rebuilding and moving.
    #[derive(Eq)]
    pub struct RebuildProgress {
        1 => pub done_bytes: u64,
        2 => pub left_bytes: u64,
        3 => pub bytes_per_second: u64,
        /// Estimated time until the end. `None` while the rate is unknown.
        4 => pub left_seconds: Option<u64>,
    }
}

record! {
    /// More than a third of all disks are missing: no data is moved until some of them are back.
    #[derive(Eq)]
    pub struct TooManyMissing {
        /// Number of missing disks.
        1 => pub missing: u64,
        /// Number of all disks.
        2 => pub disks: u64,
    }
}

record! {
    /// Some places cannot be given a disk, because this geometry needs one more failure domain.
    #[derive(Eq)]
    pub struct DomainNeeded {
        1 => pub geometry: Geometry,
        /// Kind of the domain, such as a node.
        2 => pub domain: FailureDomain,
        /// Number of domains with a disk that can take fragments.
        3 => pub usable: u64,
        /// The label that the disks need.
        4 => pub label: String,
    }
}

record! {
    /// Some places cannot be given a disk, because all eligible disks are full.
    #[derive(Eq)]
    pub struct RoomNeeded {
        /// Bytes that must move.
        1 => pub needed_bytes: u64,
        /// Bytes that still fit on the eligible disks.
        2 => pub free_bytes: u64,
        /// The labels of the full disks, without the empty one.
        3 => pub labels: Vec<String>,
    }
}

record! {
    /// A shard has too few live voters (members that count for the majority).
    #[derive(Eq)]
    pub struct VoterNeeded {
        1 => pub shard: ShardId,
        /// Number of live voters.
        2 => pub voters: u64,
        /// Whether a free metadata node will become a voter. Otherwise an operator must add one.
        3 => pub is_coming: bool,
    }
}

record_choice! {
    /// A problem that delays the healing, or a resource that an operator must provide.
    #[derive(Eq)]
    pub enum Notice {
        1 => TooManyMissing(TooManyMissing),
        2 => DomainNeeded(DomainNeeded),
        3 => RoomNeeded(RoomNeeded),
        4 => VoterNeeded(VoterNeeded),
    }
}

record_enum! {
    /// Why places wait.
    pub enum WaitReason {
        /// The places are in the failure domain of another place of their group, because a disk was moved.
        1 => SharedDomain,
        /// The places lack fragments, and their disks take no writes.
        2 => WritesRefused,
        /// The places must move, but other places of their groups are still being filled.
        3 => GroupIsBusy,
        /// The places have no parity, and their disks do not answer.
        4 => OnlyCopy,
        /// The places stay on their draining disks, and a gateway might still publish a blob there.
        5 => Uploads,
        /// The places lack fragments, and no place has got one for a while.
        6 => NoProgress,
        /// The places would move to emptier disks, but repairs come first.
        7 => Repairs,
    }
}

record! {
    /// Places that wait for the same reason. Waits are not [`Notice`]s, because release 0.1.0 cannot read a summary
    /// with an unknown notice.
    #[derive(Eq)]
    pub struct Wait {
        1 => pub reason: WaitReason,
        /// Number of places.
        2 => pub places: u64,
        /// The disks concerned, by id.
        3 => pub disks: Vec<DiskId>,
    }
}

record! {
    /// The healer's summary: how many blobs are at risk, the progress of rebuilds, and which resources the cluster
    /// lacks.
    #[derive(Eq)]
    pub struct Health {
        /// When the healer made the summary.
        1 => pub made: UnixMillis,
        2 => pub redundancy: Redundancy,
        /// All disks, by id.
        3 => pub disks: Vec<DiskHealth>,
        /// All nodes, by id.
        4 => pub nodes: Vec<NodeHealth>,
        /// Progress of rebuilding. `None` while nothing is rebuilt or moved.
        5 => pub rebuild: Option<RebuildProgress>,
        6 => pub notices: Vec<Notice>,
        /// Blobs that cannot be rebuilt. If there are many, only the first ones.
        7 => pub stuck: Vec<StuckBlob>,
        /// Number of shards.
        8 => pub shards: u64,
        /// The lowest number of live voters in any shard; `None` while unknown.
        9 => pub fewest_voters: Option<u64>,
        /// At most one entry for each reason.
        10 => pub waits: Vec<Wait>,
        /// The number of voters that each shard should have; 0 while unknown.
        11 => pub wanted_voters: u64,
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;
    use cairn_types::{BlobId, BlobSequence, BucketId, Epoch, GroupId, Label, NodeId, ObjectKey, RunId, SessionId};

    use super::{
        DiskHealth, DiskId, DiskReport, DiskState, DomainNeeded, EndangeredBlobs, FailureDomain, FillReport, Geometry,
        Health, NodeHealth, NodeState, Notice, PlaceName, RebuildProgress, Redundancy, ReportAnswer, ReportCall,
        RoomNeeded, ShardId, StuckBlob, TooManyMissing, UnixMillis, VoterNeeded,
    };

    fn place() -> PlaceName {
        PlaceName { group: GroupId(17), index: 3, since: Epoch(2) }
    }

    fn stuck() -> StuckBlob {
        let blob = BlobId::new(SessionId(1), BlobSequence(2));
        let key = ObjectKey::parse("k").expect("a key");
        let label = Label { bucket: BucketId(9), key, run: RunId(blob) };
        StuckBlob { label, blob, reason: "few".into(), ..StuckBlob::default() }
    }

    fn disk_report() -> DiskReport {
        DiskReport {
            disk: DiskId(4),
            is_readable: true,
            takes_writes: true,
            is_fenced: true,
            capacity_bytes: 5,
            free_bytes: 6,
            used_bytes: 7,
            fragments: 8,
            ..DiskReport::default()
        }
    }

    fn disk_health() -> DiskHealth {
        DiskHealth {
            disk: DiskId(4),
            node: NodeId(2),
            directory: "/d".into(),
            state: DiskState::Draining,
            missing_since: Some(UnixMillis(5)),
            takes_writes: true,
            capacity_bytes: 7,
            used_bytes: 8,
            places: 9,
            places_not_whole: 10,
            left_bytes: 11,
            successors: 12,
            ..DiskHealth::default()
        }
    }

    fn notices() -> Vec<Notice> {
        let geometry = Geometry::new(4, 2).expect("a geometry");
        let domain = DomainNeeded { geometry, domain: FailureDomain::Node, usable: 5, ..DomainNeeded::default() };
        vec![
            Notice::TooManyMissing(TooManyMissing { missing: 3, disks: 7, ..TooManyMissing::default() }),
            Notice::DomainNeeded(domain),
            Notice::RoomNeeded(RoomNeeded { needed_bytes: 1, free_bytes: 2, ..RoomNeeded::default() }),
            Notice::VoterNeeded(VoterNeeded {
                shard: ShardId(3),
                voters: 2,
                is_coming: true,
                ..VoterNeeded::default()
            }),
        ]
    }

    fn health() -> Health {
        let node = NodeHealth {
            node: NodeId(2),
            name: "n".into(),
            zone: "z".into(),
            state: NodeState::Draining,
            held_until: Some(UnixMillis(5)),
            last_heard: Some(UnixMillis(6)),
            ..NodeHealth::default()
        };
        let blobs = EndangeredBlobs {
            unreadable: 1,
            by_spare_fragments: [(0, 2), (1, 3)].into(),
            ..EndangeredBlobs::default()
        };
        let rebuild = RebuildProgress {
            done_bytes: 1,
            left_bytes: 2,
            bytes_per_second: 3,
            left_seconds: Some(0),
            ..RebuildProgress::default()
        };
        Health {
            made: UnixMillis(1),
            redundancy: Redundancy::Known(blobs),
            disks: vec![disk_health()],
            nodes: vec![node],
            rebuild: Some(rebuild),
            notices: notices(),
            stuck: vec![stuck()],
            shards: 9,
            fewest_voters: Some(3),
            ..Health::default()
        }
    }

    fn report() -> ReportCall {
        ReportCall {
            node: NodeId(2),
            disks: vec![disk_report()],
            whole: vec![place()],
            filling: vec![FillReport { place: place(), left_blobs: 2, left_bytes: 3, ..FillReport::default() }],
            rebuilt_bytes: 5,
            stuck: vec![stuck()],
            ..ReportCall::default()
        }
    }

    #[test]
    fn a_report_encodes_to_its_golden_bytes() {
        let golden =
            b"\x08\x02\x12\x10\x08\x04\x10\x01\x18\x01\x20\x01(\x050\x068\x07@\x08\x1a\x06\x08\x11\x10\x03\x18\x02\
            \x22\x0c\x0a\x06\x08\x11\x10\x03\x18\x02\x10\x02\x18\x03(\x052\x18\x0a\x0b\x08\x09\x12\x01k\x1a\x04\
            \x08\x01\x10\x02\x12\x04\x08\x01\x10\x02\x1a\x03few";
        assert_eq!(report().encode().as_ref(), golden);
        assert_eq!(ReportCall::decode(&golden[..]), Ok(report()));
        let answer = ReportAnswer { places: vec![place()], is_planned: true, ..ReportAnswer::default() };
        assert_eq!(answer.encode().as_ref(), b"\x0a\x06\x08\x11\x10\x03\x18\x02\x10\x01");
    }

    #[test]
    fn the_summary_encodes_to_its_golden_bytes() {
        let golden =
            b"\x08\x01\x12\x10\x12\x0e\x08\x01\x12\x04\x08\x00\x10\x02\x12\x04\x08\x01\x10\x03\x1a\x1a\x08\x04\x10\
            \x02\x1a\x02/d\x20\x03(\x050\x018\x07@\x08H\x09P\x0aX\x0b`\x0c\x22\x0e\x08\x02\x12\x01n\x1a\x01z\x20\
            \x02(\x050\x06*\x08\x08\x01\x10\x02\x18\x03\x20\x002\x06\x0a\x04\x08\x03\x10\x072\x09\x12\x07\x08\
            \x82\x08\x10\x02\x18\x052\x06\x1a\x04\x08\x01\x10\x022\x08\x22\x06\x08\x03\x10\x02\x18\x01:\x18\x0a\
            \x0b\x08\x09\x12\x01k\x1a\x04\x08\x01\x10\x02\x12\x04\x08\x01\x10\x02\x1a\x03few@\x09H\x03";
        assert_eq!(health().encode().as_ref(), golden);
        assert_eq!(Health::decode(&golden[..]), Ok(health()));
    }

    #[test]
    fn a_summary_without_numbers_does_not_read_as_zero() {
        let empty = Health::decode(&b""[..]).expect("an empty record");
        assert!(matches!(empty.redundancy, Redundancy::Unknown(_)));
    }
}
