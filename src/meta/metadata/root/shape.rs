//! Decides how many members each shard should have. The metadata should survive as many failures as the data, so it has
//! at least one copy more than the default pool has parity fragments.

use std::collections::BTreeMap;

use cairn_catalog::format::METADATA_COPIES_FORMAT;
use cairn_placement::{ClusterMap, geometry_of};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::{Record, record_enum};
use cairn_types::{Epoch, FormatNumber, ShardId};

use crate::client::MetadataClient;
use crate::error::MetadataError;
use crate::limits::{ROOM_PER_ROW_BYTE, VOTERS_DEFAULT, VOTERS_MAX};

record_enum! {
    /// The setting `metadata-copies`.
    pub enum MetadataCopies {
        /// The parity of the default pool decides.
        1 => Auto,
        2 => Three,
        3 => Five,
    }
}

/// The members that every shard should have.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ShardShape {
    Single,
    /// One voter and one *standing learner*, which has a full copy but never votes. Two voters would stop whenever
    /// either of them fails.
    Pair,
    Three,
    Five,
}

impl ShardShape {
    pub fn voters(self) -> usize {
        match self {
            Self::Single | Self::Pair => 1,
            Self::Three => VOTERS_DEFAULT,
            Self::Five => VOTERS_MAX,
        }
    }

    /// Returns the number of voters and learners.
    pub fn members(self) -> usize {
        if self == Self::Pair { 2 } else { self.voters() }
    }
}

/// The facts that decide the shape.
#[derive(Clone, Copy, Debug)]
pub struct ShapeFacts {
    /// The format of the cluster.
    pub format: FormatNumber,
    /// Number of disks of `cairn server`, or of metadata nodes.
    pub places: usize,
    /// Number of parity fragments in the default pool.
    pub parity: u8,
    pub copies: MetadataCopies,
}

/// Returns the shape that every shard should have.
pub fn wanted_shape(facts: ShapeFacts) -> ShardShape {
    let has_all_shapes = facts.format >= METADATA_COPIES_FORMAT;
    match facts.places {
        2 if has_all_shapes => ShardShape::Pair,
        0..VOTERS_DEFAULT => ShardShape::Single,
        VOTERS_MAX.. if has_all_shapes && facts.copies.asks_for_five(facts.parity) => ShardShape::Five,
        _ => ShardShape::Three,
    }
}

/// Returns the number of members that a new `cairn server` with this number of disks comes to have.
pub fn members_for_disks(disks: usize, copies: MetadataCopies) -> usize {
    let parity = geometry_of(disks).map_or(0, |geometry| geometry.parity());
    wanted_shape(ShapeFacts { format: METADATA_COPIES_FORMAT, places: disks, parity, copies }).members()
}

impl MetadataCopies {
    /// Returns whether the setting asks for five voters beside a default pool with this parity.
    fn asks_for_five(self, parity: u8) -> bool {
        match self {
            Self::Auto => usize::from(parity) >= VOTERS_DEFAULT,
            Self::Three => false,
            Self::Five => true,
        }
    }
}

/// Returns the number of places that metadata nodes in these zones offer. Five nodes as 3 + 1 + 1 count as four: five
/// voters would stop with the first zone, but three voters survive each zone.
pub(super) fn places_in_zones(zones: &[&str]) -> usize {
    let usable = |voters: usize| zones.len() - crowding(zones.iter().copied(), voters);
    if usable(VOTERS_DEFAULT) >= VOTERS_DEFAULT { usable(VOTERS_MAX) } else { zones.len() }
}

/// Counts the voters in `zones` that would have to move elsewhere, so that a shard with `voters` voters keeps its
/// majority after the loss of any zone. A node without a zone shares none with another node.
pub(super) fn crowding<'a>(zones: impl Iterator<Item = &'a str>, voters: usize) -> usize {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    zones.filter(|zone| !zone.is_empty()).for_each(|zone| *counts.entry(zone).or_default() += 1);
    counts.values().map(|count| count.saturating_sub((voters / 2).max(1))).sum()
}

/// Returns the free bytes that a further member needs beside the reserve of its device. `rows_bytes` is the size of the
/// largest present member.
pub fn room_for_member(rows_bytes: u64) -> u64 {
    rows_bytes.saturating_mul(ROOM_PER_ROW_BYTE)
}

/// Reads the facts that the root shard stores. Remembers them, because callers ask every few seconds.
#[derive(Default)]
pub struct ShapeReader {
    format: FormatNumber,
    /// The epoch of the map that `parity` comes from.
    epoch: Option<Epoch>,
    parity: u8,
}

impl ShapeReader {
    /// Returns the format of the cluster, or an earlier format that allows the same shapes.
    #[boxed]
    pub async fn format(&mut self, client: &MetadataClient, deadline: Instant) -> Result<FormatNumber, MetadataError> {
        if self.format < METADATA_COPIES_FORMAT {
            self.format = client.format(ShardId::ROOT, deadline).await?.format;
        }
        Ok(self.format)
    }

    /// Returns the parity of the default pool. Returns 0 without a call if `places` are too few for parity to matter.
    #[boxed]
    pub async fn parity(
        &mut self,
        client: &MetadataClient,
        places: usize,
        deadline: Instant,
    ) -> Result<u8, MetadataError> {
        if places < VOTERS_MAX || self.format < METADATA_COPIES_FORMAT {
            return Ok(0);
        }
        if let Some(row) = client.maps(deadline).await?.groups.filter(|row| Some(row.epoch) != self.epoch) {
            let map = ClusterMap::decode(row.document).map_err(|_| MetadataError::Corrupt { shard: ShardId::ROOT })?;
            self.parity = map.default_pool().target.geometry.parity();
            self.epoch = Some(row.epoch);
        }
        Ok(self.parity)
    }
}

#[cfg(test)]
mod tests {
    use super::MetadataCopies::{self, Auto};
    use super::ShardShape::{Five, Pair, Single, Three};
    use super::{FormatNumber, METADATA_COPIES_FORMAT, ShapeFacts, places_in_zones, wanted_shape};

    #[test]
    fn the_shape_follows_the_places_the_parity_and_the_setting_once_the_format_allows_it() {
        for (places, parity, copies, shape, old_shape) in [
            (1, 0, Auto, Single, Single),
            (2, 1, Auto, Pair, Single),
            (2, 1, MetadataCopies::Five, Pair, Single),
            (3, 4, Auto, Three, Three),
            (4, 4, MetadataCopies::Five, Three, Three),
            (11, 2, Auto, Three, Three),
            (5, 3, Auto, Five, Three),
            (12, 4, Auto, Five, Three),
            (12, 4, MetadataCopies::Three, Three, Three),
            (5, 2, MetadataCopies::Five, Five, Three),
        ] {
            let facts = ShapeFacts { format: METADATA_COPIES_FORMAT, places, parity, copies };
            assert_eq!(wanted_shape(facts), shape, "{facts:?}");
            assert_eq!(wanted_shape(ShapeFacts { format: FormatNumber(2), ..facts }), old_shape, "{facts:?}");
        }
    }

    #[test]
    fn five_nodes_count_as_four_if_only_three_voters_can_survive_each_zone() {
        let places = |zones: &str| places_in_zones(&zones.split(',').collect::<Vec<_>>());
        assert_eq!(places("a,a,b,b,c"), 5);
        assert_eq!(places("a,a,a,b,c"), 4);
        assert_eq!(places("a,a,a,b,b"), 5, "no placement survives each zone");
        assert_eq!(places("a,a,a,a,a"), 5);
        assert_eq!(places(",,,a,b"), 5, "the nodes get their zones one by one");
        assert_eq!(places("a,a"), 2);
    }
}
