//! Simulates a whole cluster in one thread: three metadata nodes, six storage nodes and two gateways. The nodes run
//! their production code, but the clock, randomness, network, disks and key-value engines are simulated. Clients speak
//! S3 to the gateways.
//!
//! # Invariants
//! The same seed always gives the same run. `checks/` has one file per invariant; `README.md` lists them.
//!
//! # Limits
//! Faults never exceed what the cluster must survive (`faults/budget.rs`, `faults/losses.rs`), so any failure is a bug.

mod checks;
mod client;
mod cluster;
mod doubts;
mod faults;
mod healing_seed;
mod lifecycle;
mod log_watch;
mod migration;
mod one_seed;
mod operator;
mod operator_seed;
mod oracle;
mod planted_seed;
mod regions;
mod runs;
mod same_log;
mod versioned_seed;
mod webhook;
mod workload;
mod zones_seed;
