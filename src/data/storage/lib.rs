//! The storage node, which keeps fragments on its disks, and the client that other processes use to call it.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`. D2: a fragment is durable once its put has succeeded. D6: cells are
//! sent together with their digests, and the reader verifies them. A fragment that came over a network is verified
//! before it is stored. P2: a put with an outdated placement group epoch is refused.
//!
//! # Crash
//! Stored fragments survive a crash. Memory reservations for incoming fragments are lost. The node has no other state.
//!
//! # Limits
//! Each disk limits the total size of the fragments that it is receiving. See [`limits`].
//!
//! # Not here
//! Segments and their index are in `cairn-fragments`. `cairn-placement` and `cairn-objects` choose the disks of a blob.

mod ballast;
mod bandwidth;
mod directory;
mod error;
mod handler;
pub mod limits;
mod maintenance;
mod messages;
mod node;
mod probe;
mod received;
mod remote;
mod scrub;
mod service;
mod short_puts;
#[cfg(test)]
mod tests;
mod watch;

pub use ballast::{BALLAST_NAME, needs_ballast};
pub use cairn_fragments::ListedFragment;
pub use directory::StorageDirectory;
pub use error::StorageError;
pub use handler::StorageHandler;
pub use maintenance::Maintenance;
pub use node::{DiskHost, MountedDisk, StorageNode};
pub use remote::RemoteStorage;
pub use scrub::{LostFragment, LostFragments, Noted};
pub use service::{
    Cells, DiskStatus, FragmentService, FragmentServices, GroupDigest, ListRange, MovedCopies, PageCache, PutFragment,
    ReadCells, Reservation, RoomGuard, Traffic, WritePace,
};
