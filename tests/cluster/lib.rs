//! A small cluster in one simulated process, for the tests of `objects`, `repair` and `replication`.
//!
//! The metadata node and the fragment stores are the real ones, on simulated disks. A `FaultyNode` stands in front of
//! each store and injects the failures that a test asks for. Every function panics if the cluster cannot be set up.
//!
//! # Not here
//! Clusters of several processes with a network between them (`tests/sim`).

#![cfg(feature = "sim")]

mod cluster;
mod faulty;

pub use cluster::{
    NoTransport, StoreSizes, TestCluster, account, cluster_id, found_cluster, key, map_of_nodes, owner, set_map,
    start_metadata, start_storage,
};
pub use faulty::{CallCounts, Faults, FaultyNode};
