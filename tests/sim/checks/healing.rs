//! Checks the healer's health summary. The summary must never undercount the blobs in danger (blobs that lack a
//! fragment), and it must agree with the disks when the cluster is idle. Also checks that the healer never removes a
//! disk from the cluster merely because the disk is missing.

use std::collections::BTreeSet;

use cairn_catalog::rows::DiskState;
use cairn_metadata::{DiskHealth, Health, Redundancy};
use cairn_repair::VerifiedRedundancy;
use cairn_types::DiskId;

/// Returns whether a registered disk is missing.
pub(crate) fn is_missing(health: &Health, disk: DiskId) -> bool {
    health.disks.iter().any(|found| found.disk == disk && found.missing_since.is_some())
}

/// Returns whether healing is complete: no blob is in danger, nothing is left to rebuild, and no placement group uses a
/// missing disk.
pub(crate) fn is_healed(health: &Health) -> bool {
    let is_done = |disk: &DiskHealth| disk.places_not_whole == 0 && (disk.missing_since.is_none() || disk.places == 0);
    endangered(health) == Some(0) && health.disks.iter().all(is_done)
}

/// Returns the number of blobs below full redundancy ("in danger"); `None` if a shard did not answer.
fn endangered(health: &Health) -> Option<u64> {
    match &health.redundancy {
        Redundancy::Known(blobs) => Some(blobs.unreadable + blobs.by_spare_fragments.values().sum::<u64>()),
        Redundancy::Unknown(_) => None,
    }
}

/// Checks that the summary counts at least `lost` blobs as in danger. The caller knows that `lost` blobs had a fragment
/// on the missing disk.
pub(crate) fn blobs_of_missing_disks_count(health: &Health, lost: u64) -> Result<(), String> {
    match endangered(health) {
        Some(counted) if counted < lost => {
            Err(format!("{lost} blobs have lost a fragment, and the summary counts {counted} blobs in danger"))
        }
        _ => Ok(()),
    }
}

/// Checks that no disk is shown as removed unless it is in `removed`. The test has removed those disks by command.
pub(crate) fn only_commands_remove_disks(health: &Health, removed: &BTreeSet<DiskId>) -> Result<(), String> {
    let is_wrong = |disk: &&DiskHealth| disk.state == DiskState::Removed && !removed.contains(&disk.disk);
    match health.disks.iter().find(is_wrong) {
        Some(disk) => Err(format!("{} was removed without a command", disk.disk)),
        None => Ok(()),
    }
}

/// Checks that the disks really hold every fragment. Call it after the summary has reported full redundancy.
pub(crate) fn nothing_is_lacking(verified: &VerifiedRedundancy) -> Result<(), String> {
    if verified.unreadable == 0 && verified.can_lose.is_empty() {
        return Ok(());
    }
    Err(format!("the summary says that no blob is in danger, and the disks say {verified:?}"))
}

#[cfg(test)]
mod tests {
    use cairn_metadata::EndangeredBlobs;
    use cairn_types::UnixMillis;

    use super::*;

    /// Builds a summary with `counted` blobs in danger and one disk, which belongs to two placement groups.
    fn health(counted: u64, disk: DiskHealth) -> Health {
        let blobs = EndangeredBlobs { by_spare_fragments: [(1, counted)].into(), ..EndangeredBlobs::default() };
        let disks = vec![DiskHealth { disk: DiskId(3), places: 2, ..disk }];
        Health { redundancy: Redundancy::Known(blobs), disks, ..Health::default() }
    }

    #[test]
    fn a_cluster_is_healed_when_all_data_is_rebuilt_on_available_disks() {
        assert!(is_healed(&health(0, DiskHealth::default())));
        assert!(!is_healed(&health(1, DiskHealth::default())));
        assert!(!is_healed(&health(0, DiskHealth { places_not_whole: 1, ..DiskHealth::default() })));
        let missing = health(0, DiskHealth { missing_since: Some(UnixMillis(1)), ..DiskHealth::default() });
        assert!(is_missing(&missing, DiskId(3)) && !is_healed(&missing));
    }

    #[test]
    fn undercounts_wrongly_removed_disks_and_missing_fragments_are_detected() {
        let removed = health(4, DiskHealth { state: DiskState::Removed, ..DiskHealth::default() });
        assert!(blobs_of_missing_disks_count(&removed, 4).is_ok());
        assert!(blobs_of_missing_disks_count(&removed, 5).is_err());
        assert!(only_commands_remove_disks(&removed, &[DiskId(3)].into()).is_ok());
        assert!(only_commands_remove_disks(&removed, &BTreeSet::new()).is_err());
        let verified = VerifiedRedundancy { can_lose: [(1, 1)].into(), ..VerifiedRedundancy::default() };
        assert!(nothing_is_lacking(&VerifiedRedundancy::default()).is_ok());
        assert!(nothing_is_lacking(&verified).is_err());
    }
}
