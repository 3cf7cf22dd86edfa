//! Divides the work among the replicators. The *roster* is the list of running replicators, which are called its
//! *members*.

use cairn_catalog::limits::LANES;
use cairn_catalog::rows::ReplicatorRoster;
use cairn_types::{BucketId, Digest128};

/// One member's part of the work during one epoch of the roster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Assignment {
    pub epoch: u64,
    /// The member's index in the roster.
    pub place: usize,
    pub members: usize,
}

impl Assignment {
    /// Returns the assignment of the replicator `id`; `None` if the replicator is not a member.
    pub fn of(roster: &ReplicatorRoster, id: u64) -> Option<Self> {
        Some(Self { epoch: roster.epoch, place: roster.place_of(id)?, members: roster.members.len() })
    }

    /// Returns whether this member is the coordinator. The coordinator does the work that is not divided among the
    /// members, such as the daily clean-up.
    pub fn is_coordinator(self) -> bool {
        self.place == 0
    }

    /// Returns the lanes of a bucket that belong to this member, in ascending order. A hash of the bucket id picks the
    /// owner of lane 0, and the following lanes go to the following members in turn. The owner of lane 0 also compares
    /// the bucket with its destinations, so the comparisons are spread over the members.
    pub fn lanes(self, bucket: BucketId) -> Vec<u8> {
        let first = (Digest128::of(0, &bucket.0.to_be_bytes()).0 % self.members as u128) as usize;
        (0..LANES).filter(|lane| (first + usize::from(*lane)) % self.members == self.place).collect()
    }

    /// Returns whether this member is responsible for the bucket's jobs, comparisons and unused readers.
    pub fn looks_after(self, bucket: BucketId) -> bool {
        self.lanes(bucket).first() == Some(&0)
    }
}

#[cfg(test)]
mod tests {
    use super::{Assignment, BucketId, LANES};

    #[test]
    fn every_lane_has_exactly_one_owner_and_the_shares_are_even() {
        for (members, bucket) in (1..12).flat_map(|members| (1..20).map(move |id| (members, BucketId(id)))) {
            let shares: Vec<_> =
                (0..members).map(|place| Assignment { epoch: 1, place, members }.lanes(bucket)).collect();
            let mut lanes = shares.concat();
            lanes.sort_unstable();
            assert_eq!(lanes, Vec::from_iter(0..LANES));
            assert!(shares.iter().all(|share| share.len() <= usize::from(LANES).div_ceil(members)));
        }
    }

    #[test]
    fn the_members_look_after_different_buckets() {
        let first = Assignment { epoch: 1, place: 0, members: 2 };
        assert!((30..70).contains(&(0..100).filter(|id| first.looks_after(BucketId(*id))).count()));
    }
}
