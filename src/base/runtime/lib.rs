//! The seams between Cairn and the operating system: interfaces that have both a real and a simulated implementation.
//! Other crates use these interfaces for everything that a simulation must control.
//!
//! Time, randomness, tasks, disks, sockets and the key-value engine are passed to constructors as values. They come
//! from [`production`] in a real process, and from `sim` (feature `sim`) in a simulation. The code that uses them
//! cannot tell the difference. A node finds its disks and engines through [`files`].
//!
//! # Invariants
//! The same seed always gives the same run. Therefore no crate above this one may ask the operating system for time,
//! randomness, threads, files or sockets. `clippy.toml` bans the direct calls and names the replacement in this crate.

pub mod buffers;
pub mod clock;
pub mod collections;
pub mod context;
pub mod disk;
pub mod entropy;
pub mod files;
pub mod gauges;
pub mod joiner;
pub mod kv;
pub mod limits;
pub mod net;
pub mod pause;
pub mod permits;
pub mod production;
pub mod select;
#[cfg(any(test, feature = "sim"))]
pub mod sim;
pub mod tasks;
mod threads;
pub mod trace;
pub mod watch;
pub mod write_watch;

pub use cairn_boxed::boxed;
pub use clock::{Clock, Elapsed, Instant};
pub use context::Context;
pub use entropy::Entropy;
pub use tasks::{OnExit, TaskHandle, Tasks};
