//! The client of other S3 servers, which tiers, migrations and replication share, and the list of remotes.
//!
//! A *remote* is a named server with its keys. [`Remotes`] finds it, and [`Remote::bucket`] returns a [`RemoteBucket`],
//! which sends any [`Call`] and has methods for the usual ones.
//!
//! # Invariants
//! Each operation names the answers that mean success and "absent" ([`Reading`], [`Writing`]), and every other answer
//! is an error. A listing is sorted, or it fails.
//! No redirect is followed. No error shows a secret.

mod breaker;
mod bucket;
mod call;
mod clock_offset;
mod credentials;
mod deletion;
mod error;
mod head;
pub mod limits;
mod listing;
mod loop_mark;
mod loss;
mod minio_identities;
mod operation;
mod probe;
mod provenance;
mod read;
mod remote;
mod server;
mod settings;
mod statement;
mod store;
mod store_signs;
pub mod throttle;
mod usage;
mod vendor;
mod write;
pub mod xml;

pub use breaker::{Breaker, Hangs};
pub use bucket::{RemoteBucket, Retry};
pub use call::{Call, Payload};
pub use clock_offset::ClockOffset;
pub use error::{CallError, Fault, Meaning, Refusal, printable, printable_key};
pub use head::{ObjectHead, RemoteEncryption, md5_from_base64, md5_from_hex, version_id_of};
pub use listing::{ListCursor, ListQuery, Listed, ListedPage, Versions};
pub use loop_mark::LoopMark;
pub use loss::Volume;
pub use operation::{Reading, RemoteSetting, Writing};
pub use probe::{Probe, Probed};
pub use provenance::{BucketIdentity, LEFT_OUT_METADATA, Provenance, imported_id};
pub use read::{Download, Extent, ObjectName, is_plain_key};
pub use remote::{Remote, RemoteKind, RemoteRow};
pub use server::{ListingStyle, Server, ServerSettings};
pub use store::{RemoteError, Remotes, StoredRemote};
pub use store_signs::{Answerer, Astray, StorePin, StoreSigns};
pub use usage::{Accuracy, BucketCount, CEPH_COUNTER, OwnCount, RemoteQuota};
pub use write::{Multipart, WriteRight};
