//! The checks that follow a simulated run, one file per invariant. Each check examines either the clients' history or
//! the cluster's internal state. Ids such as D1 refer to the invariants in `docs/internals/invariants.md`.

mod acknowledged_survive;
mod counters;
mod healing;
mod linearizable;
mod listings;
mod one_winner;
mod orphans;
mod read_your_writes;
mod readable;
mod run_rows;
mod search;
pub(crate) mod versions;

pub(crate) use self::acknowledged_survive::acknowledged_writes_survive;
pub(crate) use self::counters::{bucket_id, counters_equal_a_recount};
pub(crate) use self::healing::{
    blobs_of_missing_disks_count, is_healed, is_missing, nothing_is_lacking, only_commands_remove_disks,
};
pub(crate) use self::linearizable::keys_are_linearizable;
pub(crate) use self::listings::listings_are_complete_and_ordered;
pub(crate) use self::one_winner::creates_have_one_winner;
pub(crate) use self::orphans::{moved_copies_are_deleted, nothing_is_left, nothing_is_left_when_all_is_deleted};
pub(crate) use self::read_your_writes::clients_read_their_writes;
pub(crate) use self::readable::every_object_reads;
pub(crate) use self::run_rows::runs_have_one_holder;

/// Panics if the check has failed. `promise` names the invariant that was checked.
pub(crate) fn assert_kept(promise: &str, checked: Result<(), String>) {
    if let Err(how) = checked {
        panic!("{promise} is broken: {how}");
    }
}
