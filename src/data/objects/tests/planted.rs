//! Tests the tests: switches on deliberate ("planted") bugs in the healing code, and checks that a test of this crate
//! catches each of them.

use cairn_types::planted::Bug;

use super::{drains, moves, reencodes};

#[test]
fn a_place_that_forgets_its_first_disk_is_found() {
    let test = moves::a_place_that_moves_twice_is_read_from_all_of_its_disks;
    Bug::FirstDiskForgotten.assert_found_by(test, "the first object is read from");
}

#[test]
fn a_blob_that_is_swapped_into_garbage_is_found() {
    Bug::SwappedIntoGarbage.assert_found_by(reencodes::a_blob_whose_object_was_overwritten_is_not_replaced, "NotUsed");
}

#[test]
fn a_body_that_is_published_without_its_disks_is_found() {
    let test = drains::an_upload_fails_if_too_many_of_its_disks_were_removed;
    Bug::StagedBlobsIgnored.assert_found_by(test, "an unreadable body must not be published");
}
