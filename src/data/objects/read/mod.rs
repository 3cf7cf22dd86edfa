//! Reading versions.
//!
//! # Invariants
//! Every returned byte comes from a cell that matches its digest, or was computed from such cells (D6 in
//! docs/internals/invariants.md). All bytes of a stream belong to the version that the read began with (E6). If the
//! fragments of this version are gone, the stream ends with an error. A client may pause for any length of time. Calls
//! to disks and shards have their own tasks, so these calls finish even while the client pauses.
//! # Limits
//! A stream fetches the body in pieces called *windows*. It holds a few windows of
//! [`WINDOW_BYTES`](crate::limits::WINDOW_BYTES) while memory is free, and only one otherwise.

mod body;
mod cached;
mod cells;
mod decryptor;
mod fetch;
mod latencies;
mod lost;
mod open;
mod tier;
mod walk;

pub use body::BodyStream;
pub use decryptor::layers_of;
pub(crate) use fetch::BlobReader;
pub(crate) use latencies::Latencies;
pub(crate) use lost::{SuspectQueue, verify_suspects};
pub(crate) use open::check_readable;
pub use open::{ForeignBody, OpenVersion, ReadRequest};
pub use tier::{TierFailure, TierRange, TierReader};
