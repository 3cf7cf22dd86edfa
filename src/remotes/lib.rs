//! The client of other S3 servers, which tiers, migrations and replication share, and the list of remotes.
//!
//! A *remote* is a named server with its keys. [`Remotes`] finds it, and [`Remote::bucket`] returns a [`RemoteBucket`],
//! which sends any [`Call`] and has methods for the usual ones.
//!
//! # Invariants
//! An object counts as missing only if the server says so with S3's error code ([`Fault`]). A listing is sorted, or it
//! fails. No redirect is followed. No error shows a secret.

mod breaker;
mod bucket;
mod call;
mod clock_offset;
mod error;
mod head;
pub mod limits;
mod listing;
mod probe;
mod provenance;
mod read;
mod remote;
mod server;
mod store;
pub mod throttle;
mod vendor;
mod write;
pub mod xml;

pub use breaker::{Breaker, Hangs};
pub use bucket::{RemoteBucket, Retry};
pub use call::{Call, Payload};
pub use clock_offset::ClockOffset;
pub use error::{CallError, Fault, Refusal, printable, printable_key};
pub use head::{ObjectHead, RemoteEncryption, md5_from_base64, md5_from_hex, version_id_of};
pub use listing::{ListCursor, ListQuery, Listed, ListedPage, Versions};
pub use probe::{Probe, Probed};
pub use provenance::{BucketIdentity, Provenance, imported_id};
pub use read::{Download, Extent, ObjectName, is_plain_key};
pub use remote::{Remote, RemoteKind, RemoteRow};
pub use server::{ListingStyle, Server, ServerSettings};
pub use store::{RemoteError, Remotes, StoredRemote};
pub use write::{Multipart, WriteRight};
