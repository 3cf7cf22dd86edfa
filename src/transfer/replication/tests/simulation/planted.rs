//! Proves that the checks can fail. Each test switches on a deliberate (*planted*) bug, and expects the matching check
//! to find it. Ids such as G1 name the invariants in docs/internals/invariants.md.

use cairn_types::planted::Bug;

use super::run;

/// The last seed that is tried for a bug.
const SEEDS_MAX: u64 = 12;

/// Tries seeds until a run fails with `symptom`. A run that fails in another way does not count, and the search goes
/// on.
fn is_found(bug: Bug, symptom: &str) {
    for seed in 1..=SEEDS_MAX {
        match bug.failure_of(|| drop(run(seed))) {
            Some(message) if message.contains(symptom) => return println!("{bug:?} is found by seed {seed}"),
            Some(message) => println!("{bug:?} breaks seed {seed} in another way: {message}"),
            None => {}
        }
    }
    panic!("{SEEDS_MAX} seeds do not find {bug:?} with \"{symptom}\"");
}

#[test]
fn detects_a_cursor_that_is_stored_before_the_acknowledgement() {
    is_found(Bug::CursorBeforeAck, "G1 is broken");
}

#[test]
fn detects_a_feed_that_is_trimmed_past_the_slowest_cursor() {
    is_found(Bug::FeedTrimmedTooFar, "E9 is broken");
}

#[test]
fn detects_a_late_put_after_a_delete() {
    is_found(Bug::LatePutAfterDelete, "G3 is broken");
}

#[test]
fn detects_a_replica_that_is_shipped_back() {
    is_found(Bug::ReplicaShippedBack, "G4 is broken");
}

#[test]
fn detects_that_the_order_of_arrival_decides_the_latest_version() {
    is_found(Bug::ArrivalDecidesLatest, "G2 order is broken");
}

#[test]
fn detects_older_tags_that_replace_newer_ones() {
    is_found(Bug::OlderTagsWin, "G2 tags is broken");
}

#[test]
fn detects_that_a_replaced_replicator_is_still_accepted() {
    is_found(Bug::OldReplicatorAccepted, "G5 is broken");
}

#[test]
fn detects_a_write_that_is_missed_just_after_the_rule_was_acknowledged() {
    is_found(Bug::WriteMissedAfterEnable, "G1 is broken");
}

#[test]
fn detects_a_cut_feed_that_is_read_on_as_whole() {
    is_found(Bug::CutFeedReadOn, "G1 is broken");
}

#[test]
fn detects_a_resync_that_removes_a_version_which_the_source_lacks() {
    is_found(Bug::ResyncRemovesUnsent, "durability is broken");
}
