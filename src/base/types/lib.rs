//! The vocabulary that all crates share: ids, names, sizes, digests, error kinds, S3's basic types and the record
//! encoding.
//!
//! No async, no I/O, no clock, no randomness.

mod address;
mod blob;
mod bytesize;
mod digest;
mod error_kind;
mod foreign_id;
mod fragment_set;
mod geometry;
mod group_count;
mod hashed;
mod ids;
mod label;
mod names;
mod node_state;
pub mod planted;
mod principal;
pub mod record;
mod role;
pub mod s3;
mod time;
mod version;

pub use address::{Address, AddressError, Host};
pub use blob::{BlobId, BlobSequence, FragmentId, RunId};
pub use bytesize::{GIB, KIB, MIB, part_text, size_text};
pub use digest::{Digest128, DigestBuilder, DigestMismatch, Digested};
pub use error_kind::{ErrorKind, HasKind};
pub use foreign_id::ForeignId;
pub use fragment_set::FragmentSet;
pub use geometry::{FRAGMENTS_MAX, FragmentIndex, Geometry, GeometryError, PerFragment};
pub use group_count::GroupCount;
pub use hashed::Hashed;
pub use ids::{
    BucketId, ClusterId, ConfigVersion, DiskId, Epoch, FormatNumber, Generation, GroupId, LogIndex, NodeId,
    RegionNumber, RequestNumber, SessionId, ShardId, TierObjectId, UploadId,
};
pub use label::Label;
pub use names::{BUCKET_NAME_BYTES_MAX, BucketName, KEY_BYTES_MAX, NameError, ObjectKey, WIDE_BUCKET_NAME_RULE};
pub use node_state::NodeState;
pub use principal::{AccountId, CanonicalId};
pub use role::Role;
pub use time::UnixMillis;
pub use version::{VersionId, VersionIdError, VersionOrder};
