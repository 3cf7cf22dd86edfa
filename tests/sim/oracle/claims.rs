//! Judges Cairn's claims about blobs against a series of pictures.

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskHealth, Health, Redundancy};
use cairn_types::{BlobId, DiskId, UnixMillis};

use super::picture::{Blob, Defect, Picture};
use super::{Since, before};

/// Returns whether `cairn admin heal status` prints "blobs below full redundancy: 0 (all places whole, …)".
pub(crate) fn says_healed(health: &Health) -> bool {
    let is_away = |disk: &DiskHealth| disk.missing_since.is_some() || disk.state == DiskState::Removed;
    let is_whole = |disk: &DiskHealth| disk.places_not_whole == 0 && (disk.places == 0 || !is_away(disk));
    counts(health).is_some_and(|counts| counts.below_redundancy == 0) && health.disks.iter().all(is_whole)
}

/// Returns whether `cairn admin disk list` prints "drained: it can be removed".
pub(crate) fn says_drained(disk: &DiskHealth) -> bool {
    disk.state == DiskState::Draining && disk.missing_since.is_none() && disk.places == 0 && disk.successors == 0
}

struct Counts {
    unreadable: u64,
    below_redundancy: u64,
}

fn counts(health: &Health) -> Option<Counts> {
    let Redundancy::Known(blobs) = &health.redundancy else { return None };
    let below_redundancy = blobs.unreadable + blobs.by_spare_fragments.values().sum::<u64>();
    Some(Counts { unreadable: blobs.unreadable, below_redundancy })
}

/// The latest picture, and the age of everything in it.
#[derive(Default)]
pub(super) struct Truth {
    picture: Picture,
    defects: Since<(BlobId, Defect)>,
    without_rows: Since<String>,
}

impl Truth {
    pub(super) fn update(&mut self, picture: Picture, now: UnixMillis) {
        let defects = |blob: &Blob| {
            let id = blob.place.blob;
            picture.defects(blob).into_iter().map(move |defect| (id, defect))
        };
        self.defects.update(picture.blobs.iter().flat_map(defects), now);
        self.without_rows.update(picture.without_rows.iter().cloned(), now);
        self.picture = picture;
    }

    /// Checks that each acknowledged object can be put together from the drives, once all nodes run.
    pub(super) fn nothing_is_lost(&self) -> Result<(), String> {
        let is_lost = |blob: &&Blob| blob.copies.len() < usize::from(blob.place.geometry.data());
        let lost = self.picture.blobs.iter().find(is_lost);
        lost.map_or(Ok(()), |blob| Err(format!("too few fragments are left of {}", blob.describe())))
    }

    /// Checks the numbers of a summary, and its "all places whole". A defect counts if it was `lag` old when the
    /// summary was made.
    pub(super) fn counts_hold(&self, health: &Health, lag: Duration) -> Result<(), String> {
        let Some(counts) = counts(health) else { return Ok(()) };
        let known_by = before(health.made, lag);
        // Every shard has answered, so a running member has applied each acknowledged write.
        if let Some(key) = self.without_rows.already_at(known_by).next() {
            return Err(format!("the metadata has no body for {key:?}"));
        }
        let at_most = |claimed: u64, claim: &str, counts_as: fn(Defect) -> bool| {
            let old = self.defects.already_at(known_by).filter(|(_, defect)| counts_as(*defect));
            let blobs: BTreeMap<BlobId, Defect> = old.copied().collect();
            match blobs.first_key_value().filter(|_| blobs.len() as u64 > claimed) {
                Some((blob, defect)) => Err(format!(
                    "status says \"{claim} {claimed}\", but the disks show {}, such as {defect:?} in {}",
                    blobs.len(),
                    self.blob(*blob).describe()
                )),
                None => Ok(()),
            }
        };
        at_most(counts.unreadable, "unreadable now", |defect| defect == Defect::Unreadable)?;
        at_most(counts.below_redundancy, "below full redundancy", |defect| !matches!(defect, Defect::NotInPlace(_)))?;
        if says_healed(health) { at_most(0, "places not whole", |_| true) } else { Ok(()) }
    }

    /// Checks a claim that `disk` can be pulled: it has no fragment that readers would miss. Blobs that were published
    /// after the claim count too, because their uploads may have been under way.
    pub(super) fn is_spare(&self, disk: DiskId) -> Result<(), String> {
        let is_needed = |blob: &&Blob| {
            blob.place.geometry.indexes().any(|index| {
                let mut others = blob.group.holders(index, blob.place.group_epoch).into_iter();
                blob.has_copy(index, disk)
                    && !blob.place.missing.contains(index)
                    && !others.any(|other| other != disk && blob.has_copy(index, other))
            })
        };
        let needed = self.picture.blobs.iter().find(is_needed);
        needed
            .map_or(Ok(()), |blob| Err(format!("{disk} can be removed, Cairn says, but it holds {}", blob.describe())))
    }

    /// Checks that a machine, which was asked at `asked` and said "ready", has the fragments that belong on its drives.
    pub(super) fn has_caught_up(&self, machine: usize, asked: UnixMillis) -> Result<(), String> {
        for (blob, defect) in self.defects.already_at(asked) {
            let (Defect::Missing(index), blob) = (defect, self.blob(*blob)) else { continue };
            let holders = blob.group.holders(*index, blob.place.group_epoch);
            // A former disk that is away is the concern of its own node.
            if holders.iter().all(|disk| self.picture.served.contains_key(disk))
                && self.picture.served.get(&blob.group.disks[usize::from(index.get())]) == Some(&machine)
            {
                return Err(format!("storage node {machine} is ready, but has {defect:?} in {}", blob.describe()));
            }
        }
        Ok(())
    }

    /// Checks a claim, made at `asked`, that a machine may stop: no blob with a fragment there lacks a fragment on
    /// another machine.
    pub(super) fn may_stop(&self, machine: usize, asked: UnixMillis) -> Result<(), String> {
        let is_there = |disk: &DiskId| self.picture.served.get(disk) == Some(&machine);
        for (blob, defect) in self.defects.already_at(asked) {
            let (Defect::Missing(_), blob) = (defect, self.blob(*blob)) else { continue };
            let mut found = blob.place.geometry.indexes().map(|index| self.picture.found_on(blob, index));
            if found.any(|disks| !disks.is_empty() && disks.iter().all(is_there)) {
                return Err(format!("storage node {machine} may stop, but there is {defect:?} in {}", blob.describe()));
            }
        }
        Ok(())
    }

    fn blob(&self, id: BlobId) -> &Blob {
        self.picture.blobs.iter().find(|blob| blob.place.blob == id).expect("only blobs of the picture have defects")
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::BlobPlace;
    use cairn_metadata::{EndangeredBlobs, SilentShards};
    use cairn_placement::{FailureDomain, PlacementGroup};
    use cairn_types::{FragmentIndex, Geometry};

    use super::*;
    use crate::oracle::CLAIM_LAG;

    /// The time of the first picture, and the first time at which a summary must know what the picture shows.
    const FIRST: UnixMillis = UnixMillis(60_000);
    const DUE: UnixMillis = UnixMillis(FIRST.0 + CLAIM_LAG.as_secs() * 1_000);

    fn index(number: u8) -> FragmentIndex {
        FragmentIndex::new(number).unwrap()
    }

    /// Returns the truth about a blob in 2+2 after `change`. Before, fragment `n` is on disk `n` in machine `n`, and
    /// disk 4 is empty.
    fn truth(change: impl FnOnce(&mut Blob, &mut BTreeMap<DiskId, usize>)) -> Truth {
        let (geometry, disks) = (Geometry::new(2, 2).unwrap(), (0..4).map(DiskId).collect());
        let mut blob = Blob {
            key: "key".to_owned(),
            place: BlobPlace { geometry, ..BlobPlace::default() },
            group: PlacementGroup { geometry, disks, domain: FailureDomain::Node, ..PlacementGroup::default() },
            is_outgrown: false,
            copies: (0..4).map(|number| (index(number), [DiskId(number.into())].into())).collect(),
        };
        let mut served = (0..5).map(|number| (DiskId(number), number as usize)).collect();
        change(&mut blob, &mut served);
        let mut truth = Truth::default();
        truth.update(Picture { blobs: vec![blob], served, without_rows: Vec::new() }, FIRST);
        truth
    }

    fn summary(unreadable: u64, readable: u64) -> Health {
        let by_spare_fragments = [(1, readable)].into();
        let blobs = EndangeredBlobs { unreadable, by_spare_fragments, ..EndangeredBlobs::default() };
        Health { made: DUE, redundancy: Redundancy::Known(blobs), ..Health::default() }
    }

    fn accepts(truth: &Truth, health: &Health) -> bool {
        truth.counts_hold(health, CLAIM_LAG).is_ok()
    }

    #[test]
    fn zero_is_rejected_for_each_kind_of_defect() {
        assert!(accepts(&truth(|_, _| {}), &summary(0, 0)));
        let defective = [
            truth(|blob, _| drop(blob.copies.remove(&index(1)))),
            truth(|blob, _| drop(blob.copies.insert(index(1), [DiskId(4)].into()))),
            truth(|blob, _| blob.is_outgrown = true),
            truth(|_, served| served.retain(|disk, _| *disk != DiskId(1))),
            truth(|_, served| served.extend([(DiskId(1), 2)])),
        ];
        for truth in &defective {
            assert!(!accepts(truth, &summary(0, 0)) && accepts(truth, &summary(0, 1)));
        }
    }

    #[test]
    fn a_summary_may_lag_or_say_unknown() {
        let mut truth = truth(|blob, _| drop(blob.copies.remove(&index(1))));
        assert!(accepts(&truth, &Health { made: UnixMillis(DUE.0 - 1), ..summary(0, 0) }));
        assert!(accepts(&truth, &Health { redundancy: Redundancy::Unknown(SilentShards::default()), ..summary(0, 0) }));
        truth.update(truth.picture.clone(), DUE);
        assert!(!accepts(&truth, &summary(0, 0)), "a later picture does not make the defect younger");
    }

    #[test]
    fn a_blob_on_stopped_nodes_is_unreadable_but_not_lost() {
        let stopped = truth(|_, served| served.retain(|disk, _| disk.0 > 2));
        assert!(!accepts(&stopped, &summary(0, 1)) && accepts(&stopped, &summary(1, 0)));
        assert!(stopped.nothing_is_lost().is_ok());
        assert!(truth(|blob, _| blob.copies.retain(|index, _| index.get() == 0)).nothing_is_lost().is_err());
    }

    #[test]
    fn a_summary_is_rejected_if_an_object_has_no_rows() {
        let mut truth = Truth::default();
        truth.update(Picture { without_rows: vec!["key".to_owned()], ..Picture::default() }, FIRST);
        assert!(!accepts(&truth, &summary(0, 0)));
    }

    #[test]
    fn a_place_is_whole_and_its_former_disk_is_spare_only_after_the_copy() {
        let moved = |copies: &[u64]| {
            truth(|blob, _| {
                blob.group.give_place(index(1), DiskId(4));
                blob.copies.insert(index(1), copies.iter().copied().map(DiskId).collect());
            })
        };
        let filling =
            Health { disks: vec![DiskHealth { places_not_whole: 1, ..DiskHealth::default() }], ..summary(0, 0) };
        assert!(accepts(&moved(&[1]), &filling) && !accepts(&moved(&[1]), &summary(0, 0)));
        assert!(moved(&[1]).is_spare(DiskId(1)).is_err());
        assert!(accepts(&moved(&[1, 4]), &summary(0, 0)) && moved(&[1, 4]).is_spare(DiskId(1)).is_ok());
    }

    #[test]
    fn a_node_that_lacks_a_fragment_is_not_ready() {
        let truth = truth(|blob, _| drop(blob.copies.remove(&index(1))));
        assert!(truth.has_caught_up(1, FIRST).is_err() && truth.has_caught_up(2, FIRST).is_ok());
    }

    #[test]
    fn a_node_may_not_stop_while_one_of_its_blobs_lacks_a_fragment() {
        let truth = truth(|blob, _| drop(blob.copies.remove(&index(1))));
        assert!(truth.may_stop(2, FIRST).is_err());
        assert!(truth.may_stop(1, FIRST).is_ok() && truth.may_stop(4, FIRST).is_ok());
    }
}
