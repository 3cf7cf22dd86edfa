//! The simulated implementations of this crate's interfaces. They run a whole cluster in one thread, driven by one
//! seed.
//!
//! [`SimWorld::run`] runs a world of nodes, [`run()`] a single node. [`SimDisk`] and [`SimKv`] also work in any tokio
//! test.
//!
//! # Invariants
//! Nothing here asks the operating system for time or randomness, or depends on its scheduling.

pub mod disk;
mod files;
pub mod kv;
pub mod net;
mod random;
mod seeds;
pub mod world;

pub use disk::{CrashPolicy, SimDisk, SurvivingVersion, Unsynced};
pub use files::SimVolume;
pub use kv::{KvCrash, SimKv};
pub use net::SimNet;
pub use random::{Random, SeededEntropy};
pub use seeds::seeds;
pub use world::{Event, Outcome, SimNode, SimNodeState, SimWorld, log, run};
