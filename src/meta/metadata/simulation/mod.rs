//! Tests of the metadata layer, with simulated disks, key-value engines and network.

mod clocks;
mod clusters;
mod deletions;
mod directories;
mod faults;
mod feeds;
mod full_disks;
mod health;
mod learners;
mod members;
mod quotas;
mod reads;
mod recoveries;
mod restarts;
mod restores;
mod retries;
mod sessions;
mod silent_voters;
mod slow_disks;
mod storage_suite;
mod support;
mod threads;
#[cfg(debug_assertions)]
mod upgrades;
