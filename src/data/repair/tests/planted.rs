//! Each test here switches on a deliberate ("planted") bug in the healing code, and checks that a regular test detects
//! it. The remaining planted bugs are covered in `tests/sim` and `src/data/objects`.

use cairn_types::planted::Bug;

use super::{audits, moves, operator};

#[test]
fn a_copy_that_was_never_read_back_is_found() {
    let test = moves::a_disk_is_released_only_when_the_new_one_has_read_its_copies_back;
    Bug::CopyNotReadBack.assert_found_by(test, "disk 4 has only damaged copies");
}

#[test]
fn a_disk_that_accepts_an_older_epoch_is_found() {
    let test = moves::disks_take_no_blob_under_an_older_epoch_once_a_place_has_moved;
    Bug::OldEpochAccepted.assert_found_by(test, "no blob lacks a fragment");
}

#[test]
fn a_place_that_becomes_whole_too_early_is_found() {
    let test = moves::a_place_waits_until_no_blob_can_be_added_under_an_older_epoch;
    Bug::WholeTooEarly.assert_found_by(test, "the blob of the old map came before the last comparison");
}

#[test]
fn a_damaged_cell_in_a_rebuilt_fragment_is_found() {
    Bug::DamagedCellUsed.assert_found_by(moves::a_damaged_cell_is_not_copied, "has the bytes of its blob");
}

#[test]
fn a_sweep_that_deletes_the_only_copy_is_found() {
    let test = moves::a_moved_copy_stays_if_the_new_disk_lacks_the_fragment;
    Bug::OnlyCopySwept.assert_found_by(test, "disk 2 keeps the copies that disk 4 lacks");
}

#[test]
fn an_old_copy_of_a_disk_that_is_trusted_is_found() {
    let test = audits::the_count_is_not_zero_until_an_old_copy_of_a_disk_is_healed;
    Bug::OldDiskTrusted.assert_found_by(test, "the count is 0 although fragments lack");
}

#[test]
fn a_drain_that_leaves_staged_blobs_behind_is_found() {
    let test = operator::a_drain_moves_the_staged_blobs_of_an_outdated_group;
    Bug::StagedBlobsIgnored.assert_found_by(test, "the staged blobs have left the draining disk");
}

#[test]
fn a_moved_disk_that_nothing_notices_is_found() {
    let test = operator::a_disk_that_moved_into_the_zone_of_another_is_counted_and_healed;
    Bug::MovedDiskIgnored.assert_found_by(test, "two of three copies are in one zone");
}
